"""The base class of real Kafka clusters, whose roles are observed from outside, and the client for admin faults.

A fault names its victim by a role, such as the leader of a partition. Real brokers report nothing by themselves, so
a `MetadataObserver` polls their metadata, and `ObservedCluster` answers from what it saw last. An admin fault is an
operator's request, such as a reassignment.
"""

import queue
import threading
from collections.abc import Callable, Iterable
from typing import Any

from fencepost.checkers.kafka.black_box.returns import absences
from fencepost.checkers.state.event_index import EventIndex
from fencepost.harness.real.kafka.clients.application import Application
from fencepost.harness.real.kafka.clients.workload import renamed
from fencepost.harness.real.kafka.connection.connector import Connector
from fencepost.harness.real.kafka.observation.observer import MetadataObserver
from fencepost.harness.real.run.cluster import RealCluster
from fencepost.harness.real.run.wall_clock import WallClock, WallRecorder
from fencepost.histories.event import OK, Event
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.vocabulary import Heal
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors


def goal_holds(operation: Op, error: str, events: Iterable[Event]) -> bool:
    """Return whether the cluster refused an admin request only because it is in the requested state already.

    A missing topic counts as deleted only if the run has created it, because its name may be misspelt.
    """
    match operation.f, error:
        case ("elect-leader", errors.ELECTION_NOT_NEEDED) | ("create-topic", errors.TOPIC_ALREADY_EXISTS):
            return True
        case "delete-topic", errors.UNKNOWN_TOPIC_OR_PARTITION:
            return any((event.type, event.f, event.key) == (OK, "create-topic", operation.key) for event in events)
    return False


class Operators:
    """Sends the admin requests of a schedule, one at a time, in its own thread.

    Such a fault counts as injected only once the cluster has answered it without an error, or if its goal holds.

    choose_broker: returns the broker for the next request, or None to leave that to the library.
    """

    def __init__(
        self,
        connector: Connector,
        clock: WallClock,
        recorder: WallRecorder,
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


class ObservedCluster(RealCluster):
    """A Kafka cluster whose roles come from a `MetadataObserver`. The subclass sets `observer` and `operators`.

    prefix: of the run's topics. Schedules name topics without it.
    """

    observer: MetadataObserver
    operators: Operators
    prefix = ""

    def poll_state(self) -> None:
        super().poll_state()
        self.observer.poll_state(self.brokers)

    def has_recovered(self) -> bool:
        """Whether the history shows every broker to be back since the heal, which is the end of all faults."""
        events = EventIndex()
        events.take_all(list(self.recorder.events))
        return not absences(events, events.all(Heal)[-1], self.brokers)

    def roles(self) -> dict[str, list[int]]:
        """Return the active controller that the brokers report. Deposed controllers are not known."""
        active = [] if self.observer.controller is None else [self.observer.controller]
        return {"active-controller": active, "raft-leader": active}

    def serving_broker(self) -> int | None:
        """Return a broker that can take admin requests because it runs and answers, or None.

        In ZooKeeper mode only the controller qualifies, because other brokers do not forward such requests.
        """
        brokers = [broker for broker in self.brokers if not self.zookeepers or broker == self.observer.controller]
        return next((broker for broker in brokers if self.is_working(broker) and self.observer.answers(broker)), None)

    def leaders_of(self, partition: str) -> list[int]:
        leader = self.observer.leaders.get(self._name(partition))
        return [] if leader is None else [leader]

    def replicas_of(self, partition: str) -> list[int]:
        return self.observer.replicas.get(self._name(partition), [])

    def _name(self, partition: str) -> str:
        return partition if partition.startswith("__") else self.prefix + partition

    def administer(self, operation: Op) -> None:
        for one in renamed([operation], self.prefix) if self.prefix else [operation]:
            self.operators.do(one)

    def restore(self) -> None:
        self.give_up(*self.operators.stop())

    def describe(self) -> dict[str, Any]:
        """Return no state, because only the clients' view is known."""
        return {"nodes": {}}
