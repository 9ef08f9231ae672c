"""A real Kafka cluster in real time, which kafka-python polls, and the client for its admin faults."""

import queue
import threading
from collections.abc import Callable

from fencepost.harness.engines.servers.clients.workload import renamed
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.observation.cluster import ObservedCluster, goal_holds
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.observation.observer import MetadataObserver
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxCluster
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.workload import Op


class Operators:
    """Sends the admin requests of a schedule, one at a time, in its own thread.

    Such a fault counts as injected only once the cluster has answered it without an error, or if its goal holds.

    choose_broker: returns the broker for the next request, or None to leave that to the library.
    """

    def __init__(
        self,
        connector: Connector,
        clock: WallClock,
        recorder: RunRecorder,
        choose_broker: Callable[[], int | None] = lambda: None,
    ) -> None:
        self._choose_broker = choose_broker
        self._stopping = threading.Event()
        self._application = Application(OPERATORS_PROCESS, 1, connector.patient(), clock, recorder, self._stopping)
        self._recorder = recorder
        #: Operations, each with the index of its fault's event. None ends the thread.
        self._queue: queue.SimpleQueue[tuple[Op, int | None] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._work, name="operators", daemon=True)
        self._failure: Exception | None = None
        self._queued = self._ended = 0

    @property
    def is_idle(self) -> bool:
        """Whether every request has ended."""
        return self._ended == self._queued

    def do(self, operation: Op) -> None:
        """Queue the operation. One that undoes a fault is repeated until it is answered."""
        # The index of the fault's event, or None for an undo. The event has an error until `_work` gets an answer.
        fault = self._recorder.fault_under_way
        if fault is not None:
            self._recorder.amend_fault(fault, "the request was not answered before the run ended")
        self._queued += 1
        self._queue.put((operation | Op(insist=True) if operation.retry else operation, fault))
        if self._thread.ident is None:
            self._thread.start()

    def stop(self) -> list[str]:
        """Begin no further operation. Return a sentence if the thread has failed."""
        self._stopping.set()
        self._queue.put(None)
        return (
            []
            if self._failure is None
            else [f"the client that injects faults failed: {type(self._failure).__name__}: {self._failure}"]
        )

    def _work(self) -> None:
        try:
            while (entry := self._queue.get()) is not None and not self._stopping.is_set():
                operation, fault = entry
                if (broker := self._choose_broker()) is not None:
                    self._application.administer_through(broker)
                error = self._application.do(operation)
                if error and goal_holds(operation, error, list(self._recorder.events)):
                    error = None
                if fault is not None:
                    self._recorder.amend_fault(fault, error and f"the request ended with {error}")
                self._ended += 1
        except Exception as failure:
            self._failure = failure


class PolledCluster(SandboxCluster, ObservedCluster):
    """The subclass sets `observer` and `operators`."""

    observer: MetadataObserver
    operators: Operators

    def poll_state(self) -> None:
        super().poll_state()
        self.observer.poll_state(self.brokers)

    def administer(self, operation: Op) -> None:
        for step in renamed([operation], self.prefix) if self.prefix else [operation]:
            self.operators.do(step)

    def restore(self) -> None:
        self.give_up(*self.operators.stop())
