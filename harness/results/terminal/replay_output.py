"""The output of `fencepost replay`: the result of the comparison, or the state of every node at one moment.

A replay simulates a stored run again, and compares the two histories; a digest is a history's hash. The verdict of a
`Replay` is about that comparison, not about Kafka. It is valid if they are identical, and invalid if they differ. It is
unknown if they differ and the model may have changed since the run was stored. Then the stored `report` is shown
instead, with the events of the violation (`breaking`).

A `Moment` is the state of the cluster at the time that `replay --at` names.
"""

from typing import TYPE_CHECKING, Any

from fencepost.harness.java.kafka_code.choice import kafka_code_in
from fencepost.harness.results.terminal.event_lines import facts, numbered_lines, plain
from fencepost.harness.results.terminal.output import COLOURS, add_verdict
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.violations import add_difference, add_message, rules_words
from fencepost.harness.results.violations.order import rules
from fencepost.harness.runtime.private_state import kept_command
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.harness.spec.plugins.plugin import changed_words, plugins_in
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

if TYPE_CHECKING:
    from fencepost.harness.results.runs.replay import Moment, Replay

#: Without --verbose, this much of a digest is shown.
_DIGEST_DIGITS = 16
_PARTITION_FACTS = ("role", "leader_epoch", "partition_epoch", "isr", "high_watermark", "log_end_offset")


def replay_data(result: Replay) -> dict[str, Any]:
    """Return the JSON of a replay. If the model has changed and the replay differs, it has the stored violations."""
    shows_stored = result.verdict == "unknown"
    return {
        "verdict": result.verdict,
        "identical": result.is_identical,
        "run_verdict": result.run_verdict,
        "rules": rules(result.violations),
        "program": result.program,
        "retest": _retest(result),
        "model": result.model,
        "written_by": result.report.written_by and result.report.written_by._asdict(),
        "refused": result.refused,
        "digest": result.digest,
        "stored_digest": result.stored_digest,
        "events": result.events,
        "violations": result.report.violations if shows_stored else [],
        "excused": [loss.to_data() for loss in result.report.losses_by_design] if shows_stored else [],
        "difference": result.difference,
        "stored": result.stored,
        "replayed": result.replayed,
        "notes": list(result.notes),
        **({} if result.logs is None else {"logs": str(result.logs)}),
    }


def print_replay(result: Replay, verbose: bool = False) -> None:
    """Print "identical" or the first difference, the run's own verdict, and whether the user's program ran."""
    screen = Screen(verbose=verbose)
    if result.verdict == "unknown":
        _add_stored(screen, result)
    else:
        add_comparison(screen, result)
        _add_run_verdict(screen, result)
    if result.program == "recorded":
        _add_recorded(screen, result)
    if result.logs is not None:
        screen.path("logs", result.logs)
    screen.show()


def _add_run_verdict(screen: Screen, result: Replay) -> None:
    """Add the stored verdict with its reason. It is also that of the replay only if the two are identical."""
    verdict, violations = result.run_verdict, result.violations
    broken = f"  {rules_words(violations)}" if violations else ""
    whose = "still " if result.difference is None else "the stored run was "
    screen.heading(whose, (verdict.upper(), COLOURS[verdict]), broken, hang=9)
    if violations:
        add_message(screen, violations[0])
        add_difference(screen, violations[0].explanation.difference)
    elif verdict == "unknown":
        screen.listed("unknown", result.report.reasons[:1])


def _retest(result: Replay) -> str | None:
    """Return the command that tests a fix, if this user has it."""
    kept = kept_command(result.report.retest_signature)
    return kept if isinstance(kept, str) else result.report.retest


def _add_recorded(screen: Screen, result: Replay) -> None:
    """Say that the user's program did not run, and how to run it."""
    screen.listed(
        "program", ["did not run; a replay uses its recorded requests, and cannot test a fix"], style="yellow"
    )
    if (retest := _retest(result)) is not None:
        screen.retest(retest)
    elif result.run_verdict != "valid":
        screen.listed("retest", ["repeat the command or the test that made this run"])


def add_comparison(screen: Screen, result: Replay) -> None:
    """Add "identical", or the first difference."""
    changed = changed_words(plugins_in(result.header), kafka_code_in(result.header))
    if result.difference is None:
        digest = result.digest if screen.verbose else f"{result.digest:.{_DIGEST_DIGITS}}"
        screen.heading(
            ("identical", "green" if result.run_verdict == "valid" else ""),
            f"  {count(result.events, 'event')}  digest {digest}",
            changed,
            hang=11,
        )
    else:
        screen.heading(("different", "bold red"), f"  from event {result.difference} on", changed)
        for what, event in (("stored", result.stored), ("replayed", result.replayed)):
            screen.listed(what, [event if event is not None else "(the history ends here)"])
    screen.listed("note", result.notes, style="yellow")


def _add_stored(screen: Screen, result: Replay) -> None:
    """Add why the replay is not the stored run, then the stored verdict."""
    from fencepost.harness.results.runs.replay import SINCE

    now = (
        f"this version cannot run it again: {result.refused}"
        if result.refused is not None
        else f"the replay differs from event {result.difference} on"
    )
    if result.header.virtual_time and result.report.application is None:
        screen.heading(("UNKNOWN", COLOURS["unknown"]), f"  {result.refused or now}", hang=9)
    else:
        screen.heading(f"{SINCE[result.model]}; {now}", style="yellow", hang=0)
    screen.listed("note", result.notes, style="yellow")
    add_verdict(screen, result.report, label="stored   ")
    names = NodeNames(result.header)
    screen.quote("events", map(str.strip, numbered_lines(result.breaking, names)))


def moment_data(moment: Moment) -> dict[str, Any]:
    """Return the JSON of `replay --at`."""
    return {"time_us": moment.time_us, "why": moment.why, "replayed": moment.is_replayed, **moment.state}


def print_moment(moment: Moment) -> None:
    """Print every node's roles, epochs, ISRs, high watermarks and log end offsets."""
    page = Printer()
    names = NodeNames(moment.header)
    page.line((f"{seconds(moment.time_us)}", "bold"), f"  {moment.why}", hang=2)
    if not moment.is_replayed and moment.header.target is None:
        page.line(
            "the model has changed and the replay differs; this state comes from the stored history:", style="yellow"
        )
    _print_nodes(page, moment.header, moment.state)
    page.line()
    page.line("last events")
    for line in numbered_lines(moment.last_events, names):
        page.line(f"  {line}", hang=24)


def _print_nodes(page: Printer, header: Header, cluster: dict[str, Any]) -> None:
    """Print the state of each node, and a table of the replicas."""
    names = NodeNames(header)
    rows: list[tuple[str, ...]] = []
    for node_id, node in cluster["nodes"].items():
        name = names(int(node_id))
        if node.get("paused"):
            process = "paused"
        elif node.get("running"):
            process = "running"
        else:
            process = "stopped"
        page.line((f"{name:<22}", "bold"), process)
        broker = dict(node.get("broker") or {})
        partitions = broker.pop("partitions", None) or {}
        known = broker.pop("cache", None)
        if known is not None:
            # The whole metadata cache would fill the screen; --json has it.
            broker |= {"knows_controller": known["controller"], "knows_brokers": known["brokers"]}
        for part, state in (("quorum", node.get("raft")), ("controller", node.get("controller")), ("broker", broker)):
            if state:
                page.line(f"  {part:<14}{facts(state)}", hang=16)
        for partition, state in partitions.items():
            shown = state if state.get("role") == "leader" else {**state, "isr": None}  # only a leader maintains an ISR
            rows.append((partition, name, *(plain(shown.get(fact)) for fact in _PARTITION_FACTS)))
    if rows:
        page.line()
        page.table(("partition", "node", *(fact.replace("_", " ") for fact in _PARTITION_FACTS)), sorted(rows))
