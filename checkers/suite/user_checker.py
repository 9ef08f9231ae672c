"""Runs one rule of the user over a history, and settles its claim.

The claim stays open if the rule's code is missing, raises, or compares nothing. The policy does not apply: it cannot
know which losses the user expects.
"""

import pickle
import sys
from collections.abc import Callable, Iterable
from contextlib import redirect_stdout
from functools import cached_property
from typing import Any

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.findings import KEPT_PER_RULE, Result, Violation
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.histories.errors import error_words
from fencepost.histories.event import Event
from fencepost.histories.user_rule import ON_END, RULE_LOG, UserRule
from fencepost.histories.vocabulary import QuietEnd

#: The name of the result of each such rule.
USER_CHECKER = "user-rule"


class UserChecker:
    """Runs one rule of the user on the events of one history."""

    def __init__(self, rule: UserRule) -> None:
        self.violations: list[Violation] = []
        self.has_raised = False
        self._rule = rule
        self._claim = Claim(ClaimKind.USER_RULE, rule.name)
        self._checks = self._claim.checks(rule.name)
        self._events: list[Event] = []

    def feed(self, event: Event) -> None:
        """Take the next event."""
        self._events.append(event)
        if self._rule.is_class:
            self._call(lambda: self._instance.on_event(_copy(event), self.check))

    def finish(self) -> Result:
        """Return the result. Call it once, after the last event."""
        name = self._rule.name
        RULE_LOG.checked.add(self._rule.definition)
        if self._rule.code is None:
            self._claim.leave_open(Gap(GapKind.NOT_CHECKED, self._rule.missing_words))
        elif any(isinstance(event, QuietEnd) for event in reversed(self._events)):
            self._call(self._end)
        else:
            # A rule that waits for something would blame a run that was only stopped early.
            self._claim.leave_open(Gap(GapKind.UNSETTLED, f"the run ended before the rule {name} had seen all of it"))
        if not self._claim.gaps and not self._checks.compared:
            self._claim.leave_open(Gap(GapKind.IDLE_RULE, f"the rule {name} compared nothing: it never called check"))
        crashed = self.has_raised and not self.violations
        return Result(USER_CHECKER, self.violations, claims=[self._claim], crashed=crashed)

    def check(self, holds: bool, event: Event, message: str = "", earlier: Iterable[Event] = ()) -> None:
        """Implements `Check`. The types are strict, because most wrong arguments would be true."""
        if not isinstance(holds, bool) or not isinstance(event, Event):
            raise TypeError(f"check takes a bool and an event, not {type(holds).__name__} and {type(event).__name__}")
        others = [earlier] if isinstance(earlier, Event) else earlier
        indexes = (*sorted({other.index for other in others} - {event.index}), event.index)
        self._checks.compared += 1
        if holds:
            return
        self._checks.violated += 1
        if len(self.violations) < KEPT_PER_RULE:
            words = str(message) or f"Event {event.index} ({event.f}) breaks the rule. {self._rule.statement}".strip()
            self.violations.append(Violation(self._rule.name, words, indexes, event.time_us, event.node, event.key))

    @cached_property
    def _instance(self) -> Any:
        assert self._rule.code is not None
        return self._rule.code()

    def _end(self) -> object:
        assert self._rule.code is not None
        if not self._rule.is_class:
            return self._rule.code(_copy(self._events), self.check)
        return self._instance.on_end(self.check) if hasattr(self._instance, ON_END) else None

    def _call(self, step: Callable[[], object]) -> None:
        """Run the user's code, unless it has failed before. What it prints must not get into the output of --json."""
        if self.has_raised:
            return
        try:
            with redirect_stdout(sys.stderr):
                returned = step()
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # `sys.exit(0)` and `pytest.skip` would end in a pass
            advice = "; to report a violation, call check" if isinstance(error, AssertionError) else ""
            self._fail(f"raised {error_words(error, self._rule.file)}{advice}")
        else:
            if returned is not None:
                self._fail(f"returned a {type(returned).__name__}; it must call check, and return nothing")

    def _fail(self, how: str) -> None:
        self.has_raised = True
        self._claim.leave_open(Gap(GapKind.COMMAND_FAILED, f"the rule {self._rule.name} {how}"))


def _copy(events: Event | list[Event]) -> Any:
    """Return a deep copy of the events, so that a rule which sorts a list in place cannot change the history."""
    return pickle.loads(pickle.dumps(events))
