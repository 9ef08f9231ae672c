"""The header of a run with a user's program, and the screen of its failure."""

import io
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.wire.spec import wire_spec

STORED = Path(__file__).parents[3] / "compatibility" / "application_1"


@pytest.mark.parametrize("properties", [{}, {"min.insync.replicas": "1"}])
def test_only_the_users_settings_are_named(properties: dict[str, str]) -> None:
    header = header_rows(cluster_under_test(wire_spec(properties=properties).run))
    rows = {row.label: row.lines for row in header if not row.is_background}
    assert rows["engine"][0].endswith("timeouts for quick failovers")
    assert rows.get("config") == (["given: min.insync.replicas=1"] if properties else None)
    assert ("risk" in rows) == bool(properties)


def test_a_programs_failure_fits_one_screen_and_ends_with_the_retest() -> None:
    report = stored_report(STORED)
    report.application = replace(report.application_facts, notes=[f"note {number}" for number in range(40)])
    summary.add_result(screen := Screen(Printer(text := io.StringIO(), 100)), report)
    screen.retest("pytest test_it.py")
    screen.show()
    lines = text.getvalue().splitlines()
    assert (lines[0].split()[0], len(lines) <= 30) == ("INVALID", True)
    assert [line.split()[0] for line in lines[-2:]] == ["more", "retest"]
