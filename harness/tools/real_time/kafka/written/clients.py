"""A real client that runs the operations which the conductor hands it, and compares their outcomes."""

import queue
import threading
import time
from collections.abc import Callable

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.harness.engines.servers.pace import Pace
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.written.cluster import FollowingCluster, placed
from fencepost.harness.tools.real_time.kafka.written.rehearsal import Ending, Invoke, RehearsedOutcome
from fencepost.histories.event import FAIL, OK
from fencepost.histories.text.durations import seconds
from fencepost.histories.transaction_steps import SendPositions
from fencepost.histories.workload import Op
from fencepost.model.client.classification import READS

_IDLE_S, _BACKOFF_S = 0.05, 0.2


class FollowingClient:
    """One client in its own thread.

    finished, pauses: how many operations have ended, and how many pauses have begun.
    succeeded: the number of its last operation that has succeeded and is no read, from 1.
    differs: takes the words for an outcome that the simulation did not have.
    """

    def __init__(
        self,
        application: Application,
        cluster: FollowingCluster,
        pace: Pace,
        stopping: threading.Event,
        differs: Callable[[str], None],
    ) -> None:
        self._application, self._cluster, self._pace = application, cluster, pace
        self._stopping, self._differs = stopping, differs
        self._steps: queue.SimpleQueue[Invoke | None] = queue.SimpleQueue()
        self._resumed = 0
        self.finished = self.pauses = self.succeeded = 0
        self.failure: Exception | None = None
        assert application.transactions is not None
        self._transactions = application.transactions
        self._transactions.timeout_s = cluster.connector.producers.max_block_us / 1_000_000
        self._transactions.pause = self._pause
        self._is_ending = False
        self._busy_until_s = 0.0

    def begin(self, step: Invoke) -> None:
        """Run the operation after those that were handed over before."""
        self._steps.put(step)

    def resume(self) -> None:
        """End the oldest pause, even if it has not begun yet."""
        self._resumed += 1

    def end(self) -> None:
        """End the thread after the last operation."""
        self._is_ending = True
        self._steps.put(None)

    def serve(self) -> None:
        """Be the client's thread."""
        try:
            while not self._stopping.is_set():
                try:
                    step = self._steps.get(timeout=_IDLE_S)
                except queue.Empty:
                    if time.monotonic() >= self._busy_until_s:
                        self._transactions.member.take_part()  # as a simulated client does between its operations
                    continue
                if step is None:
                    return
                self._run(step)
        except Exception as failure:
            self.failure = failure

    def _run(self, step: Invoke) -> None:
        operation, wanted = self._for_real_client(step), step.outcome
        until_s = time.monotonic() + self._cluster.connector.clients.default_api_timeout_us / 1_000_000
        while True:
            outcome, may_repeat = self._attempt(operation)
            # A simulated client repeats a request that had no effect, for example with new metadata.
            is_expected = wanted is not None and wanted.ending is Ending.SUCCEEDED
            if not (may_repeat and is_expected) or time.monotonic() > until_s or self._stopping.wait(_BACKOFF_S):
                break
            operation = operation.without("restart")
        # While it joins its group, a simulated poll times out, and a real one returns nothing.
        is_empty_poll = operation.f == "poll" and wanted is not None and not (outcome.polled or wanted.polled)
        if wanted not in (None, outcome) and not is_empty_poll:
            self._differs(f"{step} at {seconds(step.at_us)} {outcome}; in the simulation it {wanted}")
        self._busy_until_s = time.monotonic() + (step.operation.busy_us or 0) * self._pace.factor / 1_000_000
        self.finished += 1
        if outcome.ending is Ending.SUCCEEDED and operation.f not in READS:
            self.succeeded = self.finished

    def _for_real_client(self, step: Invoke) -> Op:
        operation = placed(self._pace.operation(step.operation), step.placement).without("busy_us")
        if operation.f == "txn" and operation.group and SendPositions() not in operation.steps:
            operation |= Op(steps=[*operation.steps, SendPositions()])
        if (
            operation.f in ("poll", "subscribe", "txn")
            and step.outcome is not None
            and step.outcome.ending is Ending.SUCCEEDED
        ):
            operation |= Op(awaited=step.outcome.polled)
        return operation

    def _attempt(self, operation: Op) -> tuple[RehearsedOutcome, bool]:
        """Return the outcome, and whether the operation has certainly had no effect and may succeed later."""
        application = self._application
        if application.is_administration(operation) and (broker := self._cluster.serving_broker()) is not None:
            application.administer_through(broker)
        before = application.last_completion
        error = application.do(operation)
        if (completion := application.last_completion) is None or completion is before:
            return RehearsedOutcome(Ending.SKIPPED), False
        if operation.output and completion.type != OK:
            self._transactions.member.return_to_committed()  # as a simulated worker does
        return RehearsedOutcome.of(completion), completion.type == FAIL and operation.f != "txn" and not is_refusal(
            error
        )

    def _pause(self, _time_us: int) -> None:
        self.pauses += 1
        while self._resumed < self.pauses and not self._is_ending and not self._stopping.wait(_IDLE_S / 5):
            pass
