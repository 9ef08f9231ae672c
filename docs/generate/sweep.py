"""The tables of cases in `sweep.md`. The rest of that page is written by hand."""

from importlib import import_module
from pathlib import Path

from docs.generate.markdown import table
from fencepost.harness.tools.applications.sweep.cases import MANUAL
from fencepost.harness.tools.applications.sweep.input_cases import INPUTS

_BEGIN = "<!-- `make docs` writes these two tables. -->"
_END = "<!-- end -->"


def render() -> str:
    import_module("fencepost.harness.tools.applications.sweep.planner")  # it imports all rows
    text = (Path(__file__).parents[1] / "reference/sweep.md").read_text(encoding="utf-8")
    rows = table(["Row", "Cases"], [(f"`{row}`", MANUAL[row]) for row in sorted(MANUAL)])
    inputs = table(
        ["Input", "What is written", "What is right"],
        [(f"`{case.column}`", case.written, case.right) for case in INPUTS],
    )
    return "\n\n".join([text.partition(_BEGIN)[0] + _BEGIN, rows, inputs, _END + text.partition(_END)[2]])
