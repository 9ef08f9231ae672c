"""Hypothesis does not trace a simulation, and other tracers are unaffected."""

import shlex
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import CodeType

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from fencepost.harness.property.untraced import untraced


class Tracer:
    """Notes which files are run, as Hypothesis's own tracer does."""

    def __init__(self) -> None:
        self.files: set[str] = set()

    def line(self, code: CodeType, number: int) -> None:
        self.files.add(code.co_filename)


@contextmanager
def traced(name: str) -> Iterator[Tracer]:
    """Install a tracer with this name."""
    tracer = Tracer()
    monitoring = sys.monitoring
    tool = next(tool for tool in (4, 3, 2) if monitoring.get_tool(tool) is None)
    monitoring.use_tool_id(tool, name)
    monitoring.register_callback(tool, monitoring.events.LINE, tracer.line)
    monitoring.set_events(tool, monitoring.events.LINE)
    try:
        yield tracer
    finally:
        monitoring.set_events(tool, monitoring.events.NO_EVENTS)
        monitoring.register_callback(tool, monitoring.events.LINE, None)
        monitoring.free_tool_id(tool)


def test_hypothesis_does_not_trace_a_simulation() -> None:
    with traced("hypothesis") as tracer:
        with untraced():
            shlex.split("one two")
        assert shlex.__file__ not in tracer.files
        shlex.split("one two")
    assert shlex.__file__ in tracer.files


def test_other_tracers_are_unaffected() -> None:
    with traced("debugger") as tracer, untraced():
        shlex.split("one two")
    assert shlex.__file__ in tracer.files


def test_the_installed_hypothesis_tracer_is_recognised() -> None:
    """With the installed Hypothesis, nothing traces the untraced part of a failed test."""
    seen: list[bool] = []

    @settings(max_examples=20, derandomize=True, database=None, deadline=None, suppress_health_check=list(HealthCheck))
    @given(st.integers())
    def fails(number: int) -> None:
        with untraced():
            seen.append(followed())
        assert number < 5

    if followed():
        pytest.skip("something else follows this run")
    with pytest.raises(AssertionError):
        fails()
    assert seen
    assert not any(seen)


def followed() -> bool:
    """Return whether any tracer is active."""
    return any(sys.monitoring.get_tool(tool) and sys.monitoring.get_events(tool) for tool in range(6))
