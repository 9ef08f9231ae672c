"""Print the verdict of a run, as text or as JSON.

The `add_` functions put rows on a screen. The `print_` functions print at once.
"""

import shlex
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from fencepost.checkers.core.claims import Claim, ClaimKind, Count
from fencepost.checkers.core.plugin_claims import patch_lines, waived_words
from fencepost.checkers.core.rule import ENSEMBLE
from fencepost.checkers.core.series import damaged_share
from fencepost.checkers.core.verdict import Verdict
from fencepost.checkers.kafka.recovery.liveness import LEADER_ELECTED
from fencepost.checkers.policy.causes import MAJORITY_LOST
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.results.analysis.baseline.measures import COMPARISON_RULES
from fencepost.harness.results.analysis.baseline.patch import finding_rows
from fencepost.harness.results.analysis.baseline.words import waiver_advice
from fencepost.harness.results.analysis.coverage import checked_words
from fencepost.harness.results.analysis.fault_effects import FaultEffect, target_hints
from fencepost.harness.results.analysis.flaw_lines import damage_lines
from fencepost.harness.results.analysis.outages.totals import (
    Downtime,
    OutageStats,
    outage_words,
    scale_notes,
    start_notes,
)
from fencepost.harness.results.analysis.upgrade_phases import phases_in
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.on_real_brokers import real_command
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.result import cluster_of
from fencepost.harness.results.terminal import guarantees, totals
from fencepost.harness.results.terminal.baseline import add_comparison
from fencepost.harness.results.terminal.notes import notes_of
from fencepost.harness.results.terminal.own_failure import add_own_failure, has_crashed
from fencepost.harness.results.terminal.screen import SCREEN_LINES, Screen, Shown
from fencepost.harness.results.terminal.summary import Summary, summary_of
from fencepost.harness.results.terminal.unknown_reasons import causes_and_consequences
from fencepost.harness.results.terminal.violations import add_explanation, add_flaws, add_message, rules_words
from fencepost.harness.results.violations.order import lowest_first, rules
from fencepost.harness.results.violations.reported import ReportedLoss
from fencepost.harness.runtime.text.plain import say
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.results import COLOURS as COLOURS
from fencepost.harness.runtime.text.results import MAX_SHOWN as MAX_SHOWN
from fencepost.harness.runtime.text.results import print_json as print_json
from fencepost.harness.spec.plugins.plugin import Plugin, changed_words, plugin_options
from fencepost.harness.spec.run_spec import has_short_timeouts
from fencepost.histories.store import REPORT
from fencepost.histories.text.durations import duration
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary.procedures import StepBegan

if TYPE_CHECKING:
    from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest
    from fencepost.harness.results.runs.recheck import Rechecked
    from fencepost.harness.results.runs.result import RunResult
    from fencepost.harness.spec.run_spec import RunSpec

_IN_RESULTS = "results.json has them"


def warn_unstored(lines: Iterable[str | None]) -> None:
    """Print on stderr which files could not be stored and why, each once. This does not fail the command."""
    for line in dict.fromkeys(filter(None, lines)):
        say(f"fencepost: {line}", err=True)


def replay_line(
    run_directory: str, can_replay: bool = True, plugins: Iterable[Plugin] = (), code: KafkaCode | None = None
) -> str:
    """Return the command that replays a stored run.

    can_replay: False for a run that was stored without its records. The command then checks its history again.
    """
    options = plugin_options(plugins, code)
    return f"fencepost {'replay' if can_replay else 'check'} {shlex.quote(run_directory)}{options}"


def debug_line(replay: str) -> str:
    """Turn a `fencepost replay` command into the `fencepost debug` command for the same run."""
    return replay.replace("fencepost replay", "fencepost debug", 1)


def print_headline(report: RunReport) -> None:
    """Print the first line of `print_run`, so that the user need not wait for the explanation."""
    screen = Screen()
    _add_headline(screen, report)
    screen.show()


def print_run(
    result: RunResult,
    report: RunReport,
    verbose: bool = False,
    cluster: ClusterUnderTest | None = None,
    warnings: Iterable[str] = (),
    setup: Screen | None = None,
    effects: Sequence[FaultEffect] | None = None,
    figures: Mapping[str, Sequence[str]] | None = None,
    is_generated: bool = False,
    given: RunSpec | None = None,
    has_headline: bool = True,
) -> None:
    """Print the verdict of a run with its cause, what was checked, and the commands that show more.

    warnings: about the user's settings that had no effect.
    setup: has the rows about a real cluster.
    effects: if the user has written the faults, what they did.
    figures: further lines about a real cluster, by label.
    is_generated: the user has added nothing to the run.
    given: a simulation's spec as the user has given it, before the seed completed it.
    has_headline: False after `print_headline`.
    """
    screen, verdict = Screen(verbose=verbose), report.verdict
    _add_headline(headline := screen if has_headline else Screen(), report)
    if verdict == "invalid":
        screen.fit(SCREEN_LINES - (0 if has_headline else headline.height))
    _add_findings(screen, report, asked_guarantees(given) if given else ())
    if effects is not None:
        with screen.at_most(Shown.BACKGROUND):  # the steps have the faults that matter
            screen.listed("fault", shortened([effect.words() for effect in effects], "fault", verbose), hang=2)
            add_written_notes(screen, result.spec)
    add_caveats(screen, verdict, "warning", warnings, "yellow")
    add_caveats(screen, verdict, "note", cluster.surprises if cluster else (), "yellow")
    if result.header.steps:
        with screen.verbose_if(verdict == "invalid"):
            screen.listed("downtime", _downtime_of_steps(result))
    if cluster is not None and given is not None and is_brief(screen, verdict, result.claims):
        screen.listed("written", (figures or {}).get("written", ()))
        _add_passed_run(screen, result, report, cluster)
        screen.show()
        return
    with screen.verbose_if(verdict == "invalid"):
        screen.extend(setup or Screen())
    with screen.verbose_if(verdict != "valid"):
        _add_run(screen, result, with_nodes=cluster is None)
    _add_run_header(screen, result, cluster)
    details = {label: lines for label, lines in (figures or {}).items() if label != "release"}
    screen.listed("harm", details.pop("harm", ()), Shown.USEFUL)  # it qualifies the verdict of a confirmation
    with screen.verbose_if(verdict == "invalid"):
        _add_run_details(screen, result, report, details)
    add_commands(screen, report.replay or "", report.run_directory, bool(report.violations))
    if result.header.is_real_kafka and report.run_directory and any(found.is_new for found in report.violations):
        screen.command("send", f"fencepost convert {shlex.quote(report.run_directory)} --to bug-report", Shown.USEFUL)
    if is_generated and (verdict == "invalid" or has_crashed(report.gaps)):
        add_own_failure(screen, report.run_directory)
    guarantees.add_rule_table(screen, result.claims)
    screen.show()


def _downtime_of_steps(result: RunResult) -> list[str]:
    """Return the worst outage that each step of a procedure has caused."""
    steps, worst = [event.words for event in result.events if isinstance(event, StepBegan)], result.away.worst_by_cause
    lines = [outage_words(worst[step], result.header.times_divided_by) for step in steps if step in worst]
    scale = [*start_notes(result.header, result.events), *scale_notes(result.header.times_divided_by)] if lines else []
    if len(lines) < len(steps):
        lines.append("none from the other steps" if lines else "none from any step")
    return lines + scale


def asked_guarantees(spec: RunSpec) -> list[ClaimKind]:
    """Return the guarantees that a spec's workload can be about, if the user has chosen or written that workload."""
    return [ClaimKind.TRANSACTIONS, ClaimKind.SHARE_GROUPS] if spec.workload_kind or spec.workload else []


def is_brief(screen: Screen, verdict: Verdict, claims: Sequence[Claim]) -> bool:
    """Return whether a result takes the short form: that of a simulation which has passed, without --verbose."""
    return verdict == "valid" and not screen.verbose and guarantees.is_of_simulation(claims)


def _add_passed_run(screen: Screen, result: RunResult, report: RunReport, cluster: ClusterUnderTest) -> None:
    """Add what was simulated and where the details are. Written faults and steps also get their downtime."""
    assert report.run is not None
    if result.header.steps or not all(fault.is_generated for fault in result.spec.schedule):
        if result.spec.schedule or not result.header.steps:
            add_downtime_in_use(screen, result.away, cluster.times_divided_by)
        screen.listed("fenced", shortened(list(report.run.fenced), "request", verbose=False))
    _add_run_header(screen, result, cluster)
    screen.command("replay", report.replay or "")
    if report.run_directory is not None:
        screen.command("details", f"fencepost report {shlex.quote(report.run_directory)}")


def _add_run_header(screen: Screen, result: RunResult, cluster: ClusterUnderTest | None) -> None:
    """Add the header, and what the clients saw in each phase of an upgrade."""
    add_header(screen, cluster or cluster_of(result))
    screen.listed("phases", [phase.words for phase in phases_in(result.events)], Shown.BACKGROUND, hang=2)


def add_header(screen: Screen, cluster: ClusterUnderTest | ServersUnderTest | None) -> None:
    """Add what was tested: the engine, the releases, an upgrade or a migration, and the settings."""
    for label, lines, is_background in header_rows(cluster, screen.verbose):
        shown = Shown.BACKGROUND if is_background else Shown.ALWAYS
        screen.listed(label, lines, shown, "yellow" if label == "risk" else "")


def add_written_notes(screen: Screen, spec: RunSpec) -> None:
    """Add what may surprise the author of a schedule: an ambiguous target, and timeouts that are scaled."""
    screen.listed("hint", target_hints(spec.schedule))
    if has_short_timeouts(spec):
        scaled = "timeouts are a tenth of Kafka's, but your faults' times are not scaled"
        screen.listed("note", [f"{scaled}; --profile kafka-timeouts has Kafka's own"])


def _add_run(screen: Screen, result: RunResult, with_nodes: bool) -> None:
    """Add what was checked, and the size of the run.

    with_nodes: also say how many nodes the cluster had. Set it if the header does not say so.
    """
    spec, coverage = result.spec, result.coverage
    operations = count(sum(coverage.operations.values()), "operation")
    with screen.verbose_if(result.verdict == "valid" and result.header.mode != ENSEMBLE):
        screen.listed("checked", [operations if result.header.mode == ENSEMBLE else checked_words(coverage.checked)])
    if shares := _strict_shares(sum((claim.counts for claim in result.claims), Counter[Count]())):
        screen.listed("strict", shares, Shown.VERBOSE)
    faults = f"{count(sum(coverage.faults.values()), 'fault')} in {duration(spec.duration_us)}"
    if result.header.steps:
        faults = f"{count(len(result.header.steps), 'step')}, {duration(result.end_us)}"
    nodes = f", {spec.nodes}" if with_nodes else ""
    screen.listed("run", [f"{spec.mode}, seed {spec.seed}{nodes}; {faults}"])


def _add_run_details(
    screen: Screen, result: RunResult, report: RunReport, figures: Mapping[str, Sequence[str]]
) -> None:
    """Add the coverage of a run, its downtime, and the faults that were skipped."""
    facts, coverage = report.run, result.coverage
    assert facts is not None
    for label, lines in figures.items():
        screen.listed(label, lines)
    with screen.verbose_if(report.verdict == "unknown"):
        add_downtime(screen, facts.downtime, facts.cluster.times_divided_by if facts.cluster else 1)
    screen.listed("faults", [", ".join(sorted(coverage.faults))] if coverage.faults else [], Shown.VERBOSE)
    covered = [f"{count(report.events, 'event')} in {duration(result.end_us)}"]
    if result.header.mode != ENSEMBLE:
        covered.append(count(coverage.fail_overs, "new controller epoch"))
        covered.append(count(coverage.isr_changes, "ISR change"))
    screen.listed("coverage", [", ".join([*covered, count(len(coverage.errors), "error code")])], Shown.VERBOSE)
    screen.listed("fenced", shortened(list(facts.fenced), "request", screen.verbose))
    # They may be the reason for UNKNOWN.
    skipped = shortened([skip.words() for skip in facts.skipped], "fault", screen.verbose)
    screen.listed("skipped", skipped, Shown.ALWAYS if report.verdict == "unknown" else Shown.VERBOSE)
    screen.listed("digest", [result.digest], Shown.VERBOSE)


def add_downtime(screen: Screen, downtime: Downtime, times_divided_by: int) -> None:
    """Add the longest outage; with --verbose, the figures and the longest outage of every service."""
    lines = downtime.lines(screen.verbose, times_divided_by)
    screen.listed("downtime", lines[:1], Shown.VERBOSE)
    screen.listed("downtime", lines[1:])


def add_downtime_in_use(screen: Screen, stats: OutageStats, times_divided_by: int) -> None:
    """Add the longest outage that a client could notice, if there was one."""
    screen.listed("downtime", [outage_words(stats.worst_in_use, times_divided_by)] if stats.worst_in_use else [])


def add_caveats(screen: Screen, verdict: Verdict, label: str, lines: Iterable[str], style: str = "") -> None:
    """Add lines that qualify a verdict. Beside a violation, only notes and warnings need no --verbose."""
    with screen.verbose_if(verdict == "invalid" and label not in ("note", "warning")):
        screen.listed(label, lines, Shown.ALWAYS if label == "warning" else Shown.USEFUL, style)


def add_commands(screen: Screen, replay: str, run_directory: str | Path | None, has_failed: bool) -> None:
    """Add the command that replays a run, and for a failure those for the debugger and real brokers, and the report."""
    if run_directory is not None and shlex.quote(str(run_directory)) not in replay:
        screen.path("stored", run_directory)
    screen.command("replay", replay)
    if has_failed and debug_line(replay) != replay:
        screen.command("debug", debug_line(replay))
        if run_directory is not None and (real := real_command(Path(run_directory))) is not None:
            screen.command("confirm", real)
    if (path := report_file(run_directory)) is not None:
        screen.path("report", path)


def print_detail(page: Printer, label: str, lines: Iterable[str], style: str = "") -> None:
    """Print labelled lines, aligned with the other details of a run or a campaign."""
    page.listed(f"{label:<9}", lines, style=style)


def print_cluster(cluster: ClusterUnderTest, warnings: Iterable[str] = ()) -> None:
    """Print the configuration, its unexpected effects, and warnings about it."""
    page = Printer()
    print_detail(page, "config", cluster.lines())
    print_detail(page, "model", [cluster.model.words("run --as-released")] if cluster.model else [])
    print_detail(page, "note", cluster.surprises, "yellow")
    print_detail(page, "warning", warnings, "yellow")


def shortened(lines: list[str], what: str, verbose: bool) -> list[str]:
    """Return the first lines and the number of the others; with `verbose`, all lines."""
    if verbose or len(lines) <= MAX_SHOWN:
        return lines
    return [*lines[:MAX_SHOWN], f"and {count(len(lines) - MAX_SHOWN, f'more {what}')} (--verbose shows all)"]


def print_check(checked: Rechecked, verbose: bool = False, page: Path | None = None) -> None:
    """Print the verdict on a stored run, then how many checkers came to each verdict; name those that object."""
    report = checked.report
    add_verdict(screen := Screen(verbose=verbose), report, shown_by="--verbose shows them")
    add_header(screen, checked.cluster)
    screen.listed("history", [f"{checked.history}, {count(report.events, 'event')}"])
    screen.listed("note", checked.notes, style="yellow")
    by_verdict: dict[str, list[str]] = {}
    for checker in report.checkers:
        by_verdict.setdefault(checker.verdict, []).append(checker.checker)
    each = [
        f"{len(names)} {verdict}" + (f" ({', '.join(names)})" if verdict in ("invalid", "unknown") else "")
        for verdict, names in sorted(by_verdict.items())
    ]
    screen.listed("checkers", [", ".join(each)] if each else [])
    if page is not None:
        screen.path("report", page)
    guarantees.add_rule_table(screen, report.claims or ())
    screen.show()


def print_verdict(page: Printer, report: RunReport, verbose: bool = False, label: str = "") -> None:
    """Print a run's verdict with its violations and notes."""
    add_verdict(screen := Screen(page, verbose), report, label)
    screen.show()


def add_verdict(
    screen: Screen,
    report: RunReport,
    label: str = "",
    shown_by: str = _IN_RESULTS,
    asked: Collection[ClaimKind] = (),
) -> None:
    """Add the verdict after `label`, then the violations, the reasons for UNKNOWN, and what qualifies the verdict.

    shown_by: where the user finds all violations.
    asked: the guarantees that the user's workload is about.
    """
    if report.verdict == "invalid":
        screen.fit()
    _add_headline(screen, report, label)
    _add_findings(screen, report, asked, shown_by)


def _add_headline(screen: Screen, report: RunReport, label: str = "") -> None:
    violations, verdict = lowest_first(report.violations), report.verdict
    claims, summary = report.claims or (), summary_of(report)
    names = rules_words(violations) if violations else ", ".join(_comparisons(claims))
    broken = f"  {names}" if names else ""
    shown = ""
    if verdict == "valid" and claims:
        shown = f": {summary.size}{summary.losses}{guarantees.unchecked_words(claims)}"
    if any(claim.counts[Count.ENDS_WITHOUT_CONTROLLER] for claim in claims):
        shown += "; the run ended without a controller"
    changed = changed_words(report.plugins, report.kafka_code) + waived_words(claims)
    screen.heading(label, (verdict.upper(), COLOURS[verdict]), broken, shown, changed, hang=9)


def _comparisons(claims: Sequence[Claim]) -> list[str]:
    """Return the rules that the comparison with the baseline has found broken."""
    return [rule for rule in COMPARISON_RULES if any(claim.refuted_by[rule] for claim in claims)]


def _add_findings(screen: Screen, report: RunReport, asked: Collection[ClaimKind], shown_by: str = _IN_RESULTS) -> None:
    violations, verdict = lowest_first(report.violations), report.verdict
    claims, summary = report.claims or (), summary_of(report)
    add_guarantees(screen, verdict, claims, asked)
    for position, violation in enumerate(violations if screen.verbose else violations[:MAX_SHOWN]):
        is_repeated = violation.rule in rules(violations[:position])
        add_message(screen, violation, Shown.VERBOSE if is_repeated else Shown.USEFUL if position else Shown.ALWAYS)
        if screen.verbose or position == 0:
            add_explanation(screen, violation)
    add_flaws(screen, violations)
    screen.listed("damage", damage_lines(damaged_share(claims)))
    screen.listed("worse", list(report.baseline.much_worse.values()), style="yellow")
    if worse := _comparisons(claims):
        screen.listed("waive", [waiver_advice(worse, bool(report.plugins))])
    code, first = report.kafka_code, report.kafka_findings and report.kafka_findings.first_difference
    if code and code.is_refactoring and first and not violations:
        screen.listed("decision", first.lines(), hang=2)
    for name, lines in finding_rows(report.kafka_findings):
        screen.listed(name, lines, hang=2)
    if len(violations) > 1 and not screen.verbose:
        screen.listed("in all", [f"{count(len(violations), 'violation')} ({shown_by})"], Shown.BACKGROUND)
    _add_evidence(screen, report)
    if verdict != "valid":
        screen.listed("invariants", guarantees.invariant_lines(claims), Shown.VERBOSE)
    if is_brief(screen, verdict, claims):
        screen.listed("by design", summary.by_design())
        stranded = LEADER_ELECTED.name, MAJORITY_LOST.name
        screen.listed(
            "quorum", [loss.message for loss in report.losses_by_design if (loss.rule, loss.reason) == stranded]
        )
    else:
        add_tolerated(screen, verdict, report.losses_by_design, claims)
        with screen.verbose_if(verdict == "unknown"):
            add_unchecked(screen, verdict, claims)
    add_comparison(screen, report.baseline, bool(violations))


def add_guarantees(
    screen: Screen, verdict: Verdict, claims: Sequence[Claim], asked: Collection[ClaimKind] = ()
) -> None:
    """Add what a valid result has shown. Beside the user's program, only --verbose has the cluster's guarantees."""
    if verdict == "valid":
        Summary(claims).add_guarantees(screen, asked)
    else:
        screen.listed("patch", patch_lines(claims))
    screen.listed("slow", totals.slow_lines(claims))


def add_unchecked(screen: Screen, verdict: Verdict, claims: Sequence[Claim]) -> None:
    """Add the rules of which a notable share of the checks was skipped."""
    add_caveats(screen, verdict, "not checked", guarantees.notable_skips(guarantees.leading(claims)))


def _add_evidence(screen: Screen, report: RunReport) -> None:
    """Add why a run is unknown and what its workload did not test; with --verbose, what was left out."""
    causes, consequences = causes_and_consequences(report)
    screen.listed("unknown", causes, Shown.USEFUL)  # beside a violation, they say what else may have been missed
    if consequences and not screen.verbose:
        consequences = [f"and {count(len(consequences), 'consequence')} (--verbose shows all)"]
    with screen.at_most(Shown.BACKGROUND):
        screen.listed("unknown", consequences)
        add_caveats(screen, report.verdict, "note", notes_of(report))
    left_out = ", ".join(f"{what}: {number}" for what, number in report.left_out.items())
    screen.listed("left out", [left_out] if left_out else [], Shown.VERBOSE)


def add_tolerated(
    screen: Screen, verdict: Verdict, losses: Iterable[ReportedLoss], claims: Sequence[Claim] = ()
) -> None:
    """Add the losses that are expected with this configuration: their number by reason, or each with --verbose."""
    if not screen.verbose:
        add_caveats(
            screen, verdict, "by design", Summary(claims, tolerated=(loss.reason for loss in losses)).by_design()
        )
        return
    by_reason: dict[str, list[str]] = {}
    for loss in losses:
        by_reason.setdefault(loss.reason, []).append(f"{loss.reason}: {loss.message}")
    screen.listed("by design", [line for lines in by_reason.values() for line in lines])


def print_replay_lines(page: Printer, replay: str, explains: bool, indent: int = 2) -> None:
    """Print the replay command and, if `explains`, the command that opens the run in the debugger."""
    page.command("replay", replay, indent)
    if explains and debug_line(replay) != replay:
        page.command("debug", debug_line(replay), indent)


def report_file(run_directory: str | Path | None) -> Path | None:
    """Return the HTML report of a stored run, or None if it has none."""
    path = None if run_directory is None else Path(run_directory) / REPORT
    return path if path is not None and path.is_file() else None


def print_report_line(
    page: Printer, run_directory: str | Path | None, indent: int = 2, shown: Path | None = None
) -> None:
    """Print the path of a run's HTML report, if it has one.

    shown: the directory to print instead of the real one.
    """
    path = report_file(run_directory)
    if path is not None:
        page.listed("report", [str(path if shown is None else shown / REPORT)], indent)


def _strict_shares(counts: Counter[Count]) -> list[str]:
    """Return how many reads and attempts were judged without the allowance of a disturbance."""
    shares = (
        (Count.STRICT_READS, Count.READS, "read", "could not be stale"),
        (Count.STRICT_ATTEMPTS, Count.ATTEMPTS, "attempt", "had to succeed"),
        (Count.STRICT_FAILED_ATTEMPTS, Count.FAILED_ATTEMPTS, "failed attempt", "overlapped no disturbance"),
    )
    return [
        f"{counts[part]:,} of {count(counts[whole], noun)} {verb}"
        for part, whole, noun, verb in shares
        if counts[whole]
    ]
