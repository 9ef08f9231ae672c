"""What `fencepost conform` prints: what agrees in one line each, and a table of what does not."""

from dataclasses import asdict
from pathlib import Path
from typing import Any

from fencepost.checkers.core.findings import INVALID, VALID
from fencepost.harness.conform.comparison import ERRORS, RECOVERIES, ROLES, Comparison
from fencepost.harness.conform.real_run import RealRun
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import count, shape_words

_AGREED = {
    ERRORS: "what clients were answered: {of} by operation", ROLES: "who had which role after a fault: {of}",
    RECOVERIES: "how long it took until all was back: {of}"}
_THINGS = {ERRORS: "answer", ROLES: "course", RECOVERIES: "recovery time"}
_HEADS = {ERRORS: "answers", ROLES: "roles", RECOVERIES: "recovery times"}


def comparison_data(run_directory: Path, real: RealRun, comparison: Comparison) -> dict[str, Any]:
    """The comparison as plain data."""
    return {
        "verdict": comparison.verdict, "run_directory": str(run_directory), "mode": real.spec.mode,
        "release": real.header.get("release"), "seeds": comparison.seeds, "faults": len(real.struck),
        "tolerance_us": comparison.tolerance_us, "agreed": comparison.agreed,
        "differences": [asdict(difference) for difference in comparison.differences], "untold": comparison.untold}


def print_comparison(run_directory: Path, real: RealRun, comparison: Comparison) -> None:
    """The comparison for people."""
    page, shape = Printer(), real.spec.shape
    page.listed("run", [f"{run_directory}: Kafka {real.header.get('release')}, {shape_words(real.spec.mode, shape)}, "
                        f"{count(len(real.struck), 'fault')}"])
    page.listed("model", [f"{count(comparison.seeds, 'seed')}; recovery times may differ by "
                          f"{comparison.tolerance_us / 1_000_000:.1f} s, as late as this machine was seen to answer"])
    page.listed("agrees", [_AGREED[kind].format(of=count(number, _THINGS[kind]))
                           for kind, number in comparison.agreed.items() if number], style="green")
    page.listed("unknown", comparison.untold, style="yellow")
    for kind, head in _HEADS.items():
        rows = [[one.what, one.real, one.model, "" if one.event is None else f"event {one.event}"]
                for one in comparison.differences if one.kind == kind]
        if rows:
            page.line()
            page.table([head, "real", "model", "look at"], rows)
    page.line()
    if comparison.verdict == VALID:
        page.line(("CONFORMS", "bold green"), "  the model could have done this")
    elif comparison.verdict == INVALID:
        differences = count(len(comparison.differences), "thing")
        page.line(("DIFFERS", "bold red"), f"  {differences} outside of what the model did")
        page.listed("look at", [f"the events of {run_directory / 'history.jsonl'}, and what the servers said, in "
                                f"{run_directory / 'logs'}"], 2)
    else:
        page.line(("UNKNOWN", "bold yellow"), "  too little can be compared")
