"""The header of a run with a user's program, and the screen of its failure."""

import io
from dataclasses import replace
from pathlib import Path

import pytest

from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.tools.applications.results.header import header_of
from fencepost.harness.wire.spec import wire_spec

STORED = Path(__file__).parents[3] / "compatibility" / "application_1"


def report_with(properties: dict[str, str], **facts: object) -> RunReport:
    report = stored_report(STORED)
    report.application = replace(report.application_facts, **{"kafka_version": "4.0", **facts})
    return replace(report, run=report.run._replace(cluster=cluster_under_test(wire_spec(properties=properties).run)))


@pytest.mark.parametrize("properties", [{}, {"min.insync.replicas": "1"}])
def test_only_the_users_settings_are_named(properties: dict[str, str]) -> None:
    rows = {row.label: row.lines for row in header_of(report_with(properties))}
    assert rows["engine"][0].startswith("the model of Kafka")
    assert rows.get("config") == (["given: min.insync.replicas=1"] if properties else None)
    assert ("risk" in rows) == bool(properties)


def test_real_brokers_are_not_called_a_model() -> None:
    (row,) = header_of(report_with({}, real_kafka="4.1.0"))
    assert row.lines == ["real servers in real time, release 4.1.0"]


def test_a_programs_failure_fits_one_screen_and_ends_with_the_retest() -> None:
    report = report_with({}, notes=[f"note {number}" for number in range(40)])
    summary.add_result(screen := Screen(Printer(text := io.StringIO(), 100)), report)
    screen.retest("pytest test_it.py")
    screen.show()
    lines = text.getvalue().splitlines()
    assert (lines[0].split()[0], len(lines) <= 30) == ("INVALID", True)
    assert [line.split()[0] for line in lines[-2:]] == ["more", "retest"]
