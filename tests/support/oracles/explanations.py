"""Checks the explanation of a failure against its history and logs, and that it fits one screen."""

from collections.abc import Sequence

from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.violations.explanation import LogLine
from fencepost.harness.results.violations.order import lowest_first
from fencepost.histories.event import Event
from fencepost.histories.header import PROBING_HOSTS

#: A step may have several events of one node, which are this close together.
_ONE_MOMENT_US = 5_000


def assert_explained(report: RunReport, events: Sequence[Event], logged: Sequence[LogLine] = ()) -> None:
    """Every step is in the history, before its violation and in time order. Every quoted line is in the logs."""
    lines = {(line.time_us, " ".join(line.text.split())) for line in logged}
    for violation in report.violations:
        explanation = violation.explanation
        times_us = [step.time_us for step in explanation.steps]
        assert times_us == sorted(times_us), violation.rule
        for step in explanation.steps:
            assert step.events or step.message, step.words
            assert step.time_us <= violation.time_us, step.words
            assert all(abs(events[index].time_us - step.time_us) <= _ONE_MOMENT_US for index in step.events), step.words
            is_about_probe = not set(step.events).isdisjoint(violation.events)
            assert is_about_probe or not any(f"node {host}" in step.line for host in PROBING_HOSTS), step.words
        for quote in (*explanation.log_lines, *explanation.frequent_lines):
            beginning = quote.text.removesuffix("...")
            assert any(time_us == quote.time_us and text.startswith(beginning) for time_us, text in lines), quote


def assert_fits_screen(report: RunReport, screen: str) -> None:
    """What was printed with COLUMNS=100 has at most 30 lines, and still the rule, every step and the replay command."""
    assert sum(max(1, -(-len(line) // 100)) for line in screen.splitlines()) <= 30, screen
    first, words = lowest_first(report.violations)[0], " ".join(screen.split())
    assert words.startswith(f"INVALID {first.rule}")
    for number, step in enumerate(first.explanation.steps, 1):
        assert f" {number}. {' '.join(step.words.split()[:4])}" in words, screen
    assert "replay fencepost replay" in words
