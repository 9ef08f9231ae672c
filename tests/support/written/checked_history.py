"""Runs chosen checkers on a history that a test has written."""

from collections.abc import Iterable, Sequence
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import Event


def results_of(header: dict[str, Any], events: Iterable[Event], *checkers: type[BaseChecker]) -> list[Result]:
    """The results of the checkers. Fails the test if none is given, or if one of them crashed."""
    assert checkers, "name at least one checker: without one, every history passes"
    results = run_checkers(header, events, checkers)
    crashes = [result.notes for result in results if result.crashed]
    assert not crashes, crashes
    return results


def result_of(header: dict[str, Any], events: Iterable[Event], checker: type[BaseChecker]) -> Result:
    """The result of one checker."""
    (result,) = results_of(header, events, checker)
    return result


def broken_rules(header: dict[str, Any], events: Iterable[Event], *checkers: type[BaseChecker]) -> list[str]:
    """The rule of each violation that the checkers report."""
    return [violation.rule for result in results_of(header, events, *checkers) for violation in result.violations]


def with_change(events: Sequence[Event], f: str, having: dict[str, Any], change: dict[str, Any]) -> list[Event]:
    """Return the events, of which the first with this name and these fields is changed. `error` counts as a field."""
    event = next(one for one in events if one.f == f and having.items() <= {**one.value, "error": one.error}.items())
    value = {**event.value, "error": event.error, **change}
    changed = event._replace(error=value.pop("error"), value=value)
    return [changed if one is event else one for one in events]
