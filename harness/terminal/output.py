"""What single commands print: for people as text, for programs as one JSON object."""

import json
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import asdict
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.kafka.clients.evidence import ServedClients
from fencepost.checkers.suite.beyond import BeyondPromises
from fencepost.checkers.suite.registry import ENSEMBLE
from fencepost.harness.analysis.outages.totals import outage_lines
from fencepost.harness.analysis.skips import skip_line
from fencepost.harness.text.plain import say
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import count, joined
from fencepost.histories.durations import duration, seconds
from fencepost.histories.store import REPORT
from fencepost.model.bugs.registry import KnownBug

if TYPE_CHECKING:
    from fencepost.harness.cli.options import RunOptions
    from fencepost.harness.runs.cluster_under_test import ClusterUnderTest
    from fencepost.harness.runs.run import RunResult
    from fencepost.harness.search.soak import Total

COLOURS = {"valid": "green", "invalid": "bold red", "unknown": "yellow", "not-applicable": "dim"}
#: How many violations, refused orders and skipped faults of one run are told without --verbose.
MAX_SHOWN = 3


def print_json(data: Any) -> None:
    """One JSON value on standard output."""
    print(json.dumps(data, indent=2))


def warn_unstored(lines: Iterable[str]) -> None:
    """What could not be stored and why, a line each on stderr; the report itself goes on."""
    for line in lines:
        say(f"fencepost: {line}", err=True)


def replay_line(run_directory: str) -> str:
    """The line that replays a stored run."""
    return f"fencepost replay {shlex.quote(run_directory)}"


def debug_line(replay: str) -> str:
    """The line that steps through the run that a line replays."""
    return replay.replace("fencepost replay", "fencepost debug", 1)


def print_run(result: "RunResult", data: dict[str, Any], verbose: bool = False) -> None:
    """A run's verdict and how it came about; with `verbose`, all that there is to say."""
    page = Printer()
    spec, reached = result.spec, data["coverage"]
    page.line(f"{spec.mode}  seed {spec.seed}  {spec.nodes}  "
              f"{duration(spec.duration_us)} of faults, {duration(result.end_us)} in all  "
              f"{count(data['events'], 'event')}", hang=9)
    turns = "" if spec.mode == ENSEMBLE else (
        f"{count(reached['controller_fail_overs'], 'controller fail-over')}, "
        f"{count(reached['isr_changes'], 'ISR change')}, ")
    page.listed("reached", [
        f"{count(sum(reached['faults'].values()), 'fault')} ({', '.join(reached['faults']) or 'none'}), {turns}"
        f"{count(len(reached['errors']), 'error code')}"])
    page.listed("ended", list(reached.get("migrations", ())))
    for label, lines in data.get("figures", {}).items():
        page.listed(label, lines)
    page.listed("away", outage_lines(data["away"], verbose, data["judged"]["times_divided_by"]))
    page.listed("fenced", shortened(data["fenced"], "order", verbose))
    page.listed("skipped", shortened([skip_line(skip) for skip in data["skipped"]], "fault", verbose))
    print_verdict(page, data, verbose)
    stored = data["run_directory"] is not None
    page.listed("stored", [data["run_directory"]] if stored else [], 2)
    print_replay_lines(page, data["replay"], stored and bool(data["violations"]))
    print_report_line(page, data["run_directory"])
    if verbose:
        page.listed("digest", [data["digest"]], 2)


def shortened(lines: list[str], what: str, verbose: bool) -> list[str]:
    """As many lines as are read; --verbose tells the rest."""
    if verbose or len(lines) <= MAX_SHOWN:
        return lines
    return [*lines[:MAX_SHOWN], f"and {count(len(lines) - MAX_SHOWN, f'more {what}')} (--verbose tells all)"]


def print_check(data: dict[str, Any]) -> None:
    """The verdict on a stored history."""
    page = Printer()
    page.line(f"{data['history']}  {count(data['events'], 'event')}")
    page.listed("note", data["notes"], 2, "yellow")
    print_verdict(page, data, verbose=True)
    judged: dict[str, list[str]] = {}
    for checker in data["checkers"]:
        judged.setdefault(checker["verdict"], []).append(checker["checker"])
    for verdict, checkers in judged.items():
        page.listed(f"{verdict:<14}", [", ".join(checkers)], 2, COLOURS[verdict])


def print_verdict(page: Printer, data: dict[str, Any], verbose: bool = False, label: str = "") -> None:
    """Verdict (after a label), violations, what could not be judged, and what was excused."""
    violations = data["violations"]
    told = f"  {joined(rules(violations))}" if violations else ""
    page.line(label, (data["verdict"].upper(), COLOURS[data["verdict"]]), told, hang=9)
    for violation in violations if verbose else violations[:MAX_SHOWN]:
        print_violation(page, violation)
    if len(violations) > MAX_SHOWN and not verbose:
        page.line(f"  and {count(len(violations) - MAX_SHOWN, 'more violation')} (results.json has them)")
    print_evidence(page, data, verbose)
    page.listed("beyond", [
        note for checker in data["checkers"] if checker["checker"] == BeyondPromises.name for note in checker["notes"]
    ], 2)
    print_excused(page, data["excused"], verbose, 2)


def print_evidence(page: Printer, data: dict[str, Any], verbose: bool) -> None:
    """Why a run is not valid, and which kinds of operation never succeeded; with `verbose`, what was left out."""
    # Results that an earlier version stored have no `evidence`.
    evidence = data.get("evidence") or {"left_out": {}, "gaps": [
        f"{checker['checker']}: {note}" for checker in data["checkers"] if checker["verdict"] == "unknown"
        for note in checker["notes"]]}
    page.listed("unknown", evidence["gaps"], 2)
    if data["verdict"] == "valid":
        page.listed("note", [
            note for checker in data["checkers"] if checker["checker"] == ServedClients.name
            for note in checker["notes"]], 2)
    if verbose and evidence["left_out"]:
        page.listed("left out", [", ".join(f"{what}: {number}" for what, number in evidence["left_out"].items())], 2)


def print_excused(page: Printer, excused: Iterable[Mapping[str, Any]], verbose: bool, indent: int = 0) -> None:
    """Losses that Kafka as configured can have: how many for which reason, or with `verbose` each."""
    by_reason: dict[str, list[str]] = {}
    for excuse in excused:
        by_reason.setdefault(excuse["reason"], []).append(excuse["message"])
    if verbose:
        page.listed(
            "excused", [f"{reason}: {message}" for reason, told in by_reason.items() for message in told], indent)
    elif by_reason:
        page.listed("excused", [
            f"{len(told)} x {reason} (--verbose tells more)" for reason, told in by_reason.items()], indent)


def print_violation(page: Printer, violation: dict[str, Any]) -> None:
    """A violation in words: the rule, what happened, what led to it."""
    page.line(("  " + violation["rule"], "bold"), f" at {seconds(violation['time_us'])}")
    page.line(f"    {violation['message']}")
    page.listed("because", violation["because"], 4)


def print_replay_lines(page: Printer, replay: str, explains: bool, indent: int = 2) -> None:
    """The command that runs it again, and the one that steps back from its violation, if there is one."""
    page.command("replay", replay, indent)
    if explains and debug_line(replay) != replay:
        page.command("explain", debug_line(replay), indent)


def report_file(run_directory: str | Path | None) -> Path | None:
    """The page that shows a stored run, if there is one."""
    path = None if run_directory is None else Path(run_directory) / REPORT
    return path if path is not None and path.is_file() else None


def print_report_line(
    page: Printer, run_directory: str | Path | None, indent: int = 2, shown: Path | None = None
) -> None:
    """Where the page is that shows a stored run, if there is one. shown: how to write the directory."""
    path = report_file(run_directory)
    if path is not None:
        page.listed("report", [str(path if shown is None else shown / REPORT)], indent)


def may_matter(asked: "RunOptions") -> list[str]:
    """The settings given that might change the verdict if they were modelled, a line each."""
    return [f"{name}: {does}; this may matter, and is not modelled" for name, does in asked.may_decide.items()]


def print_config(judged: "ClusterUnderTest", asked: "RunOptions", names: bool = True) -> None:
    """What is about to be judged, and which of the properties given have no effect on it; without names the harmless
    ones are left out."""
    page = Printer()
    page.listed("judged", judged.lines())
    page.listed("note", judged.surprises, style="yellow")
    page.listed("but not", may_matter(asked), style="yellow")
    if not names:
        return
    harmless = [name for name in asked.not_modelled if name not in asked.may_decide and name not in asked.plugins]
    for what, unused in (("not modelled (accepted, without effect)", harmless),
                         ("unknown to Kafka (left to plug-ins)", asked.plugins)):
        if unused:
            page.line(f"{what}: {', '.join(unused)}", hang=2, style="dim")


def rules(violations: Iterable[dict[str, Any]]) -> list[str]:
    """The rules broken, each once, in the order of their first violation."""
    return list(dict.fromkeys(violation["rule"] for violation in violations))


def print_ledger(sums: Mapping[tuple[str, str, int], "Total"]) -> None:
    """What a soak has gathered so far, by mode, commit and duration."""
    page = Printer()
    for (mode, commit, duration_us), total in sums.items():
        counts = {**total.verdicts, "excused": sum(total.excused.values())}
        shown = "   ".join(f"{name} {number}" for name, number in counts.items())
        reasons = ", ".join(f"{number} x {reason}" for reason, number in sorted(total.excused.items()))
        unnoted = f"not noted for {count(total.unnoted, 'seed')}" if total.unnoted else ""
        notes = "; ".join(note for note in (reasons, unnoted) if note)
        seeds = count(sum(total.verdicts.values()), "seed")
        page.line(f"{mode:<6} {commit:<14} {duration(duration_us):<6} {seeds}   {shown}"
                  + (f" ({notes})" if notes else ""), hang=7)


# --- bugs -------------------------------------------------------------------------------------------------------------


def print_bugs(bugs: Iterable[KnownBug], as_json: bool) -> None:
    """The list of known bugs."""
    if as_json:
        print_json([
            {**{name: value for name, value in asdict(bug).items() if name != "patches"},
             "consumer_config": dict(bug.consumer_config), "kafka_config": dict(bug.kafka_config)} for bug in bugs])
        return
    page = Printer()
    for bug in bugs:
        also = f"; breaks {joined(bug.also)} too" if bug.also else ""
        page.line((f"{bug.bug_id}", "bold"), f"  ({bug.mode})  caught by {joined(bug.rules)}{also}", hang=4)
        page.line(f"    {bug.what_went_wrong}")
        page.line(f"    {bug.source}", style="dim")
