"""Gives a test the changes that its coroutine has made, and keeps the application's state from reaching other tests.

The coroutine runs in a fork. Before it, the inventory lists the objects that the test can reach. After it, the fork's
changes are applied to them. Those to the application's own modules are undone when the test or its example ends.

This serves the fixture `virtual_cluster`. Example: the coroutine appends to a list of the test, and the test then
asserts on that list. Without this module, the list would change only in the fork.
"""

import sys
import warnings
from collections.abc import Callable
from functools import partial

import pytest
from hypothesis import currently_in_test_context

from fencepost.harness.property.context import FencepostWarning, context
from fencepost.harness.runtime.frameworks import of_hypothesis, of_pytest
from fencepost.harness.tools.applications.virtual.objects.inventory import Inventory
from fencepost.harness.tools.applications.virtual.objects.merging import bring_back
from fencepost.harness.tools.applications.virtual.supervisor import Observed

type _Steps = list[Callable[[], None]]
#: What must be reset before the next run, and at the end of the running Hypothesis example.
_before_run: _Steps = []
_after_example: _Steps = []


class SharedObjects:
    """A context manager that copies the changes of a forked coroutine back into the test's objects.

    Its exit raises AssertionError if a change cannot be copied.
    """

    def __init__(self, application: object) -> None:
        _undo(_before_run)
        assert context.item is not None
        self.inventory = Inventory(application, context.item)
        self._has_capsys = pytest.CaptureFixture in map(type, of_pytest.fixture_values(context.item).values())
        #: What the run collects from the fork, including its `changes`. None until `follow` is called.
        self._observed: Observed | None = None
        #: What the fork has printed, by file descriptor.
        self._output = {1: bytearray(), 2: bytearray()}

    def follow(self, observed: Observed) -> None:
        """Choose the run whose changes are copied back. The repetition of a failed run is ignored."""
        if self._observed is None:
            self._observed = observed
            if self._has_capsys or _is_redirected(sys.stdout) or _is_redirected(sys.stderr):
                # The test captures output in objects of this process, so collect it, and write it there at the end.
                observed.output = self._output

    def __enter__(self) -> None:
        pass

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        """Copy the changes back, also after a failed run, because the test may expect the failure."""
        __tracebackhide__ = True
        if self._observed is None:
            return
        outcome = bring_back(self.inventory, self._observed.changes)
        for stream, data in zip((sys.stdout, sys.stderr), self._output.values(), strict=True):
            if data:
                stream.write(data.decode(errors="replace"))
        # Some changed objects are of no use to another run as they are, and are reset before it.
        _before_run.extend(outcome.undo_before_run)
        steps: _Steps = [*outcome.undo_after_test, partial(_undo, _before_run)]
        if currently_in_test_context():
            _after_example.extend(steps)
            of_hypothesis.after_example(partial(_undo, _after_example))
        else:
            context.after_test.extend(steps)
        if outcome.unheard:
            # This is no AssertionError, because the test may expect one of the run.
            words = "\n".join(f"virtual_cluster.run: {warning}" for warning in dict.fromkeys(outcome.unheard))
            raise pytest.fail.Exception(words) from None
        if outcome.problems and error_type is None:
            raise AssertionError(
                "\n".join(f"virtual_cluster.run: {problem}" for problem in dict.fromkeys(outcome.problems))
            )
        for warning in dict.fromkeys(outcome.warnings):
            warnings.warn(f"virtual_cluster.run: {warning}", FencepostWarning, stacklevel=3)


def _is_redirected(stream: object) -> bool:
    return stream not in (sys.__stdout__, sys.__stderr__) and not of_pytest.is_built_in(type(stream))


def _undo(steps: _Steps) -> None:
    while steps:
        steps.pop()()
