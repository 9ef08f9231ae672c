"""The hooks that fail a test with a cluster if all its assertions are in handlers, and none of them has run."""

import mmap
import os
import sys
from collections.abc import Generator, Sequence
from types import CodeType

import pytest

from fencepost.harness.property.context import context
from fencepost.harness.property.plugin import fixtures, settings
from fencepost.harness.property.plugin.assertion_search import Assertion, assertions_of
from fencepost.harness.runtime.frameworks import of_pytest

#: The slots of `sys.monitoring`, those first that no debugger, coverage tool or profiler expects. Hypothesis takes 3.
_TOOLS = (4, 5, 2, 0, 1)


class _Watch:
    """Notices whether any of some assertions runs, in any thread or fork of this process."""

    def __init__(self, assertions: Sequence[Assertion], tool: int) -> None:
        self.assertions, self._tool = assertions, tool
        self._lines = {(assertion.file, line) for assertion in assertions for line in assertion.lines}
        # Forks share this byte, so it survives one that a fault kills.
        self._has_run = mmap.mmap(-1, 1)
        sys.monitoring.use_tool_id(tool, "fencepost")
        events = sys.monitoring.events
        sys.monitoring.register_callback(tool, events.LINE, self._on_line)
        # A function on one line has no event for that line.
        sys.monitoring.register_callback(
            tool, events.PY_START, lambda code, _: self._on_line(code, code.co_firstlineno)
        )
        sys.monitoring.set_events(tool, events.LINE | events.PY_START)
        sys.monitoring.restart_events()  # an earlier test has disabled the lines that it ran

    def _on_line(self, code: CodeType, line: int) -> object:
        # The code that defines a function on one line runs that line too.
        if (code.co_filename, line) in self._lines and any(
            assertion.function == code.co_name and line in assertion.lines for assertion in self.assertions
        ):
            self._has_run[0] = 1
        return sys.monitoring.DISABLE

    @property
    def has_run(self) -> bool:
        return bool(self._has_run[0])

    def stop(self) -> None:
        sys.monitoring.set_events(self._tool, sys.monitoring.events.NO_EVENTS)
        sys.monitoring.free_tool_id(self._tool)


_WATCH = pytest.StashKey[_Watch]()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_setup(item: pytest.Item) -> Generator[None]:
    """Begin to watch before the test's fixtures are set up, because they may call its handlers."""
    may_have_cluster = "fencepost.testing" in sys.modules or settings.requested(item)
    if isinstance(item, pytest.Function) and may_have_cluster:
        definitions = [own[-1] for own in of_pytest.definitions_of(item).values() if own]
        assertions = assertions_of(
            item.obj,
            item.callspec.params.values() if hasattr(item, "callspec") else (),
            [definition.func for definition in definitions if definition.scope == "function"],
            [definition.func for definition in definitions if definition.scope != "function"],
        )
        tool = next((tool for tool in _TOOLS if sys.monitoring.get_tool(tool) is None), None)
        if tool is not None and any(assertion.is_due for assertion in assertions):
            item.stash[_WATCH] = _Watch(assertions, tool)
    return (yield)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None]:
    """Fail a test that has passed without running any of its assertions."""
    yield
    watch = item.stash.get(_WATCH, None)
    has_cluster = fixtures.in_use(item) or any(cluster.is_used_by(item) for cluster in context.clusters)
    if watch is not None and has_cluster and not watch.has_run:
        file, lines, function, _ = next(assertion for assertion in watch.assertions if assertion.is_due)
        pytest.fail(
            f"UNKNOWN: no assertion of this test ran, such as that of {function}() at {os.path.basename(file)}:"
            f"{lines.start}. Make sure that it is called, or assert after the run. In a handler that must never be "
            "called, write pytest.fail(...).",
            pytrace=False,
        )


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item: pytest.Item) -> Generator[None]:
    """Stop watching."""
    if _WATCH in item.stash:
        item.stash[_WATCH].stop()
        del item.stash[_WATCH]
    return (yield)
