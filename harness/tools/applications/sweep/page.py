"""Writes the results of `exec --sweep` as an HTML page beside the stored runs.

A sweep fails each request of an application in each way, one run for each case. Its grid has a row for each request and
a column for each way. A cell is a case with its result, and links to the report of its run. `causes` groups the
failures that probably come from one mistake. This module only collects the data; `sweep.js` draws it in the browser.
"""

import os
from pathlib import Path
from typing import Any
from urllib.parse import quote

from fencepost.harness.results.report.page import page
from fencepost.harness.results.terminal.output import report_file
from fencepost.harness.runtime.output_files import OutputKind, output_file
from fencepost.harness.tools.applications.sweep import words
from fencepost.harness.tools.applications.sweep.cases import COLUMNS
from fencepost.harness.tools.applications.sweep.cells import Cell
from fencepost.harness.tools.applications.sweep.grid import Grid

_TITLE = "Fencepost sweep"
#: An existing file is overwritten only if it matches this pattern.
_PAGE = OutputKind("the page of a sweep", rb"(?s)<!DOCTYPE html>.*?<title>" + _TITLE.encode() + rb"</title>")


def write_page(grid: Grid, path: Path) -> None:
    """Write the page. Raises InputError if another file has its name, and StoreError if it cannot be written."""

    def data_of(cell: Cell) -> dict[str, Any]:
        case, report = cell.case, report_file(cell.run_directory)
        link = report and quote(os.path.relpath(report, path.parent))
        return {
            "name": case.name,
            "column": case.shown_column,
            "what": cell.what,
            "mark": words.mark_of([cell]),
            "state": cell.state,
            "reason": cell.reason,
            "report": link,
        }

    conclusion = grid.conclusion()
    data = {
        "verdict": conclusion.verdict,
        "totals": grid.totals_words(),
        "notes": [
            *(gap.message for gap in conclusion.gaps),
            *(f"Not checked: {limit}" for limit in grid.limits),
            *(f"Not tried: {phrase}" for phrase in grid.untried_words()),
            *grid.left_words(),
        ],
        "columns": COLUMNS,
        "groups": [{"title": what, "headings": headings} for (what, _), headings in words.GROUPS.items()],
        "legend": [words.legend(grid.cases), *words.explanations(grid.cases)],
        "rows": [row._asdict() | {"cells": list(map(data_of, cells))} for row, cells in grid.rows().items()],
        "causes": [{"title": str(cause), "cells": list(map(data_of, cells))} for cause, cells in grid.causes().items()],
    }
    with output_file(path, _PAGE) as file:
        file.write(page(_TITLE, data, "store.html", ("words.js", "sweep.js")))
