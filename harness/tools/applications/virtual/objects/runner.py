"""In a fork: notices what the coroutine tells pytest, Hypothesis or unittest, and the test would never hear.

These libraries run the test, so their objects are not copied back. A use that needs their answer, such as a draw, is
refused at once. Other changes are found by comparing the test's state at the end. Both fail the test with the reason.
"""

import operator
import unittest
from contextlib import ExitStack, nullcontext
from typing import NoReturn

import pytest

from fencepost.harness.runtime.frameworks import of_hypothesis, of_pytest
from fencepost.harness.tools.applications.virtual.guest import frames
from fencepost.harness.tools.applications.virtual.guest.patching import set_attribute
from fencepost.harness.tools.applications.virtual.guest.scheduler import scheduler
from fencepost.harness.tools.applications.virtual.objects.calls import DeferredCall

_IN_THE_TEST = "do that in the test, before or after the run"
#: The hooks that set up a test or report its outcome, by their beginning.
_HOOKS = {"pytest_fixture_": "requested a fixture", "pytest_runtest_": "reported an outcome"}


class RunnerWatch:
    """Notices in a fork the calls to pytest, Hypothesis or unittest that the test's process would miss.

    item: the running test.
    """

    def __init__(self, item: pytest.Item) -> None:
        self._item, self._before = item, of_pytest.state_of(item)
        self._refused: dict[str, None] = {}
        self._scope = ExitStack()
        self._remarks = of_hypothesis.collect_remarks(self._scope)
        of_hypothesis.forbid_draws(
            lambda: self._refuse("drew from Hypothesis", "draw before the run, and use the value")
        )
        item.config.pluginmanager.add_hookcall_monitoring(self._before_hook, lambda *_: None)
        set_attribute(pytest.CaptureFixture, "readouterr", lambda _: self._refuse("read the output", _IN_THE_TEST))
        # A subtest cannot be reported from here, so its failure ends the coroutine, and its success needs no report.
        set_attribute(unittest.TestCase, "subTest", lambda *_, **__: nullcontext())
        if (subtests := getattr(pytest, "Subtests", None)) is not None:  # since pytest 9
            set_attribute(subtests, "test", lambda *_, **__: nullcontext())

    def actions(self) -> list[DeferredCall]:
        """Return the calls to Hypothesis that the test's process must repeat."""
        return (
            [DeferredCall(scheduler.now_us, of_hypothesis.repeat_remarks, tuple(self._remarks))]
            if self._remarks
            else []
        )

    def problems(self) -> list[str]:
        """Return a sentence for each use of the test framework in the fork that cannot reach the test."""
        return list(self._refused) or [
            _words(what, _IN_THE_TEST)
            for what, now in of_pytest.state_of(self._item).items()
            if len(now) != len(self._before[what]) or not all(map(operator.is_, now, self._before[what], strict=False))
        ]

    def _before_hook(self, name: str, *_: object) -> None:
        for start, what in _HOOKS.items():
            if name.startswith(start):
                self._refuse(what, _IN_THE_TEST)

    def _refuse(self, what: str, advice: str) -> NoReturn:
        """Raise RuntimeError for a call that cannot work in a fork, and remember it in case that is caught."""
        sentence = _words(
            what + frames.place([(frame.f_code.co_filename, frame.f_lineno) for frame in frames.callers()]), advice
        )
        self._refused[sentence] = None
        raise RuntimeError(sentence)


def _words(what: str, advice: str) -> str:
    return f"the coroutine {what}, but runs in another process than the test; {advice}"
