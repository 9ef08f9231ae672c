"""Print the verdict of a run, as text or as JSON."""

import shlex
import sys
from collections import Counter
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.rule import ENSEMBLE
from fencepost.harness.analysis.outages.totals import outage_lines
from fencepost.harness.analysis.skips import skip_line
from fencepost.harness.terminal.notes import expected_losses, notes_of, skipped_checks
from fencepost.harness.text.plain import say
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import joined
from fencepost.histories.durations import duration, seconds
from fencepost.histories.plurals import count
from fencepost.histories.store import REPORT
from fencepost.histories.streamed_json import json_chunks

if TYPE_CHECKING:
    from fencepost.harness.runs.cluster_under_test import ClusterUnderTest
    from fencepost.harness.runs.run import RunResult

COLOURS = {"valid": "green", "invalid": "bold red", "unknown": "yellow", "not-applicable": "dim"}
#: How many violations, fenced requests and skipped faults of a run are shown without --verbose.
MAX_SHOWN = 3


def print_json(data: Any) -> None:
    """Print one JSON value on standard output."""
    sys.stdout.writelines(json_chunks(data, 2))


def warn_unstored(lines: Iterable[str | None]) -> None:
    """Print on stderr which files could not be stored and why, each once. This does not fail the command."""
    for line in dict.fromkeys(filter(None, lines)):
        say(f"fencepost: {line}", err=True)


def replay_line(run_directory: str) -> str:
    """Return the command that replays a stored run."""
    return f"fencepost replay {shlex.quote(run_directory)}"


def debug_line(replay: str) -> str:
    """Turn a `fencepost replay` command into the `fencepost debug` command for the same run."""
    return replay.replace("fencepost replay", "fencepost debug", 1)


def print_run(result: "RunResult", data: dict[str, Any], verbose: bool = False) -> None:
    """Print the verdict of a run with its cause, then the details."""
    print_run_verdict(data, verbose)
    print_run_details(result, data, verbose)


def print_run_verdict(data: dict[str, Any], verbose: bool, caveats: Iterable[str] = ()) -> None:
    """Print the verdict, the violations, the user's settings that had no effect, and the commands that show more."""
    page = Printer()
    print_verdict(page, data, verbose)
    print_caveats(page, caveats)
    stored = data["run_directory"] is not None
    page.listed("stored", [data["run_directory"]] if stored else [], 2)
    print_replay_lines(page, data["replay"], stored and bool(data["violations"]))
    print_report_line(page, data["run_directory"])
    page.line()


def print_caveats(page: Printer, caveats: Iterable[str]) -> None:
    """Print, below a verdict, which of the user's settings it does not cover."""
    page.listed("warning", caveats, 2, "yellow")


def print_run_details(result: "RunResult", data: dict[str, Any], verbose: bool) -> None:
    """Print the size of the run, its coverage, its downtime, and the faults that were skipped."""
    page = Printer()
    spec, coverage = result.spec, data["coverage"]
    times = f"{duration(spec.duration_us)} of faults, {duration(result.end_us)} in all"
    print_detail(
        page, "run", [f"{spec.mode}, seed {spec.seed}, {spec.nodes}; {times}; {count(data['events'], 'event')}"]
    )
    covered = [f"{count(sum(coverage['faults'].values()), 'fault')} ({', '.join(coverage['faults']) or 'none'})"]
    if spec.mode != ENSEMBLE:
        covered.append(count(coverage["controller_fail_overs"], "controller failover"))
        covered.append(count(coverage["isr_changes"], "ISR change"))
    print_detail(page, "coverage", [", ".join([*covered, count(len(coverage["errors"]), "error code")])])
    print_detail(page, "migration", coverage.get("migrations", ()))
    for label, lines in data.get("figures", {}).items():
        print_detail(page, label, lines)
    print_detail(page, "downtime", outage_lines(data["away"], verbose, data["judged"]["times_divided_by"]))
    print_detail(page, "fenced", shortened(data["fenced"], "request", verbose))
    print_detail(page, "skipped", shortened([skip_line(skip) for skip in data["skipped"]], "fault", verbose))
    if verbose:
        print_detail(page, "digest", [data["digest"]])


def print_detail(page: Printer, label: str, lines: Iterable[str], style: str = "") -> None:
    """Print labelled lines, aligned with the other details of a run or a campaign."""
    page.listed(f"{label:<9}", lines, style=style)


def print_cluster(cluster: "ClusterUnderTest", warnings: Iterable[str] = ()) -> None:
    """Print the configuration, its unexpected effects, and warnings about it."""
    page = Printer()
    print_detail(page, "config", cluster.lines())
    print_detail(page, "note", cluster.surprises, "yellow")
    print_detail(page, "warning", warnings, "yellow")


def shortened(lines: list[str], what: str, verbose: bool) -> list[str]:
    """Return the first lines and the number of the others; with `verbose`, all lines."""
    if verbose or len(lines) <= MAX_SHOWN:
        return lines
    return [*lines[:MAX_SHOWN], f"and {count(len(lines) - MAX_SHOWN, f'more {what}')} (--verbose shows all)"]


def print_check(data: dict[str, Any]) -> None:
    """Print the verdict on a stored run, then the verdict of each checker."""
    page = Printer()
    print_verdict(page, data, verbose=True)
    page.listed("history", [f"{data['history']}, {count(data['events'], 'event')}"], 2)
    page.listed("note", data["notes"], 2, "yellow")
    by_verdict: dict[str, list[str]] = {}
    for checker in data["checkers"]:
        by_verdict.setdefault(checker["verdict"], []).append(checker["checker"])
    for verdict, checkers in by_verdict.items():
        page.listed(f"{verdict:<14}", [", ".join(checkers)], 2, COLOURS[verdict])


def print_verdict(page: Printer, data: dict[str, Any], verbose: bool = False, label: str = "") -> None:
    """Print the verdict after `label`, then the violations, the reasons for UNKNOWN, and the expected losses."""
    violations = data["violations"]
    broken = f"  {joined(rules(violations))}" if violations else ""
    page.line(label, (data["verdict"].upper(), COLOURS[data["verdict"]]), broken, hang=9)
    for place, violation in enumerate(violations if verbose else violations[:MAX_SHOWN]):
        print_violation(page, violation if verbose or not place else {**violation, "steps": []})
    if len(violations) > MAX_SHOWN and not verbose:
        page.line(f"  and {count(len(violations) - MAX_SHOWN, 'more violation')} (results.json has them)")
    print_evidence(page, data, verbose)
    print_excused(page, data["excused"], verbose, 2)
    page.listed("skipped", skipped_checks(data.get("unchecked", ())), 2)


def print_evidence(page: Printer, data: dict[str, Any], verbose: bool) -> None:
    """Print why a run is unknown and what its workload did not test; with `verbose`, what was not checked."""
    # Results that an earlier version stored have no `evidence`.
    undecided = [checker for checker in data.get("checkers", ()) if checker["verdict"] == "unknown"]
    gaps = [f"{checker['checker']}: {note}" for checker in undecided for note in checker["notes"]]
    evidence = data.get("evidence") or {"left_out": {}, "gaps": gaps}
    page.listed("unknown", evidence["gaps"], 2)
    page.listed("note", notes_of(data), 2)
    if verbose and evidence["left_out"]:
        page.listed("left out", [", ".join(f"{what}: {number}" for what, number in evidence["left_out"].items())], 2)


def print_excused(page: Printer, excused: Iterable[Mapping[str, Any]], verbose: bool, indent: int = 0) -> None:
    """Print the losses that are expected with this configuration: a count for each reason, or each with `verbose`."""
    if not verbose:
        print_excused_counts(page, Counter(excuse["reason"] for excuse in excused), indent)
        return
    by_reason: dict[str, list[str]] = {}
    for excuse in excused:
        by_reason.setdefault(excuse["reason"], []).append(f"{excuse['reason']}: {excuse['message']}")
    page.listed("tolerated", [line for lines in by_reason.values() for line in lines], indent)


def print_excused_counts(page: Printer, reasons: Mapping[str, int], indent: int = 0) -> None:
    """Print the number of expected losses for each reason."""
    lines = expected_losses(Counter(reasons).elements())
    page.listed("tolerated", [f"{line} (--verbose shows more)" for line in lines], indent)


def print_violation(page: Printer, violation: dict[str, Any]) -> None:
    """Print the rule, what happened, the steps that led to it, and what the experiments showed."""
    page.line(("  " + violation["rule"], "bold"), f" at {seconds(violation['time_us'])}")
    page.line(f"    {violation['message']}")
    print_explanation(page, violation)


def print_explanation(page: Printer, violation: dict[str, Any]) -> None:
    """Print the steps to a violation, each with its remarks, then the experiments and where the runs part."""
    if "steps" not in violation:  # an earlier version stored it
        page.listed("because", violation.get("because", ()), 4)
    for number, step in enumerate(violation.get("steps", ()), 1):
        page.line((f"    {'because' if number == 1 else '':<9}", "bold"), f"{number}. {step['words']}", hang=16)
        for remark in step["remarks"]:
            page.line(f"{'':<16}{remark}", hang=18, style="yellow" if step["kind"] == "contrary" else "dim")
    for label, outcome in (("passes ", "passes"), ("fails  ", "fails"), ("differs", "fails otherwise")):
        for_label = [one for one in violation.get("experiments", ()) if one["outcome"] == outcome]
        breaks = [f": breaks {joined(one['rules'])}" if label == "differs" else "" for one in for_label]
        page.listed(label, [one["change"] + rules for one, rules in zip(for_label, breaks, strict=True)], 4)
    if parting := violation.get("parting"):
        lines = [f"at {seconds(parting['time_us'])} from the run {parting['run']}"]
        lines += [f"only here: {line}" for line in parting["failing"][:1]]
        lines += [f"only there: {line}" for line in parting["passing"][:1]]
        page.listed("parts  ", lines, 4)


def print_replay_lines(page: Printer, replay: str, explains: bool, indent: int = 2) -> None:
    """Print the replay command and, if `explains`, the command that opens the run in the debugger."""
    page.command("replay", replay, indent)
    if explains and debug_line(replay) != replay:
        page.command("explain", debug_line(replay), indent)


def report_file(run_directory: str | Path | None) -> Path | None:
    """Return the HTML report of a stored run, or None if it has none."""
    path = None if run_directory is None else Path(run_directory) / REPORT
    return path if path is not None and path.is_file() else None


def print_report_line(
    page: Printer, run_directory: str | Path | None, indent: int = 2, shown: Path | None = None
) -> None:
    """Print the path of a run's HTML report, if it has one. shown: the directory to print instead of the real one."""
    path = report_file(run_directory)
    if path is not None:
        page.listed("report", [str(path if shown is None else shown / REPORT)], indent)


def rules(violations: Iterable[dict[str, Any]]) -> list[str]:
    """Return the violated rules, each once, in the order of their first violation."""
    return list(dict.fromkeys(violation["rule"] for violation in violations))
