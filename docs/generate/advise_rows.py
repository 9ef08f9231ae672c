"""Generates `advise-rows.md`."""

from docs.generate.markdown import page, table
from fencepost.harness.tools.advice.results.rows import ROWS


def render() -> str:
    rows = [(f"`{row.name}`", row.failure, row.needs.removeprefix("needs ")) for row in ROWS.values()]
    return page(
        "The rows of advise",
        "[`advise`](advise.md) gives a cluster the rows that apply to it, mildest first. Their names are stable, so "
        "`--must-survive` and `--must-stay-writable` can name them.",
        table(("Row", "Failure", "It needs"), rows),
    )
