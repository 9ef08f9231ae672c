"""The output of `fencepost conform`: the verdict, a table of the differences, and counts of what agrees."""

from dataclasses import asdict
from pathlib import Path
from typing import Any

from fencepost.checkers.core.verdict import INVALID, VALID
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import shape_words
from fencepost.harness.tools.real_time.conform.comparison import ERRORS, RECOVERIES, ROLES, ModelComparison
from fencepost.harness.tools.real_time.conform.real_run import RealRun
from fencepost.histories.text.plurals import count

_HEADS = {ERRORS: "responses", ROLES: "leader sequences", RECOVERIES: "recovery times"}


def comparison_data(run_directory: Path, real: RealRun, comparison: ModelComparison) -> dict[str, Any]:
    """Return the comparison as plain data, for --json."""
    return {
        "verdict": comparison.verdict,
        "run_directory": str(run_directory),
        "mode": real.spec.mode,
        "release": real.header.release,
        "seeds": comparison.seeds,
        "faults": len(real.faults),
        "tolerance_us": comparison.tolerance_us,
        "agreed": comparison.agreed,
        "differences": [asdict(difference) for difference in comparison.differences],
        "untold": comparison.not_compared,
    }


def print_comparison(run_directory: Path, real: RealRun, comparison: ModelComparison) -> None:
    page = Printer()
    if comparison.verdict == VALID:
        page.line(("CONFORMS", "bold green"), "  the model could have done this")
    elif comparison.verdict == INVALID:
        page.line(("DIFFERS", "bold red"), f"  {count(len(comparison.differences), 'difference')} from the model")
    else:
        page.line(("UNKNOWN", "bold yellow"), "  too little can be compared")
    for kind, head in _HEADS.items():
        rows = [
            [
                difference.what,
                difference.real,
                difference.model,
                "" if difference.event is None else f"event {difference.event}",
            ]
            for difference in comparison.differences
            if difference.kind == kind
        ]
        if rows:
            page.line()
            page.table([head, "real", "model", "see"], rows)
    page.line()
    nodes, faults = shape_words(real.spec.mode, real.spec.shape), count(len(real.faults), "fault")
    page.listed("run", [f"{run_directory}: Kafka {real.header.release}, {nodes}, {faults}"])
    tolerance = f"{comparison.tolerance_us / 1_000_000:.1f} s, because of polling and this machine's load"
    page.listed("model", [f"{count(comparison.seeds, 'seed')}; recovery times may differ by {tolerance}"])
    agreed = [f"{_HEADS[kind]}: {number:,}" for kind, number in comparison.agreed.items() if number]
    page.listed("agrees", agreed, style="green")
    page.listed("unknown", comparison.not_compared, style="yellow")
    if comparison.verdict == INVALID:
        history, logs = run_directory / "history.jsonl", run_directory / "logs"
        page.listed("see", [f"the events in {history}, and the servers' logs in {logs}"])
