"""Check a run while it executes, and stop it when a rule is violated."""

from collections.abc import Collection

from fencepost.checkers.core.findings import Result
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.histories.event import Event


class OnlineChecker:
    """Feeds the checkers and stops the run at the first violation of one of `rules` (of any rule, if it is empty).

    batch_events: how many events are buffered before the checkers get them.
    """

    def __init__(self, execution: Execution, rules: Collection[str], batch_events: int = 1) -> None:
        self._execution = execution
        self._rules = rules
        self._checkers = CheckerSet(execution.header, user_rules=execution.spec.user_rules)
        self._batch_events = batch_events
        self._batch: list[Event] = list(execution.recorder.events)
        self.failed = False
        execution.recorder.subscribe(self._gather)

    def results(self) -> list[Result]:
        """Return the result of each checker. Call it after the run has ended."""
        self._feed()
        return self._checkers.finish()

    def _gather(self, event: Event) -> None:
        if self.failed:
            return
        self._batch.append(event)
        if len(self._batch) >= self._batch_events:
            self._feed()
            if self._checkers.violated(self._rules):
                self.failed = True
                self._execution.stop()

    def _feed(self) -> None:
        self._checkers.feed_all(self._batch)
        self._batch.clear()
