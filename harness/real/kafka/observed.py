"""What the nemesis may ask of any real Kafka cluster, answered from what its brokers say, and its operators."""

import queue
import threading
from typing import Any

from fencepost.harness.real.cluster import RealCluster
from fencepost.harness.real.kafka.application import Application
from fencepost.harness.real.kafka.connector import Connector
from fencepost.harness.real.kafka.observer import Observer
from fencepost.harness.real.kafka.workload import renamed
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.model.cluster.simulated_cluster import OPERATORS_PROCESS


class Operators:
    """Operators who do what a schedule asks for, one thing after the other, in a thread of their own.

    A fault of theirs counts as injected only once the cluster has answered ok.
    """

    def __init__(self, connector: Connector, clock: WallClock, recorder: WallRecorder) -> None:
        self._stopping = threading.Event()
        self._application = Application(OPERATORS_PROCESS, 1, connector.patient(), clock, recorder, self._stopping)
        self._recorder = recorder
        #: Operations, each with the index of its fault's event; None ends the thread.
        self._asked: queue.SimpleQueue[tuple[dict[str, Any], int | None] | None] = queue.SimpleQueue()
        self._thread = threading.Thread(target=self._work, name="operators", daemon=True)
        self._failure: Exception | None = None

    def do(self, operation: dict[str, Any]) -> None:
        """Do it as soon as what was asked for before is done. What undoes a fault is repeated until it is answered."""
        fault = self._recorder.fault_under_way
        if fault is not None:
            self._recorder.amend_fault(fault, "the request was not answered before the run ended")
        self._asked.put(({**operation, "insist": True} if operation.get("retry") else operation, fault))
        if self._thread.ident is None:
            self._thread.start()

    def stop(self) -> list[str]:
        """Begin nothing any more; a sentence if they have failed."""
        self._stopping.set()
        self._asked.put(None)
        return [] if self._failure is None else [
            f"the client that injects faults failed: {type(self._failure).__name__}: {self._failure}"]

    def _work(self) -> None:
        try:
            while (asked := self._asked.get()) is not None and not self._stopping.is_set():
                operation, fault = asked
                error = self._application.do(operation)
                if fault is not None:
                    self._recorder.amend_fault(fault, error and f"the request ended with {error}")
        except Exception as failure:
            self._failure = failure


class ObservedCluster(RealCluster):
    """observer, operators: to be set by the subclass, as soon as brokers can be asked.

    prefix: what the topics' names begin with; schedules leave it out.
    """

    observer: Observer
    operators: Operators
    prefix = ""

    def look(self) -> None:
        """See `RealCluster`."""
        super().look()
        self.observer.look()

    def roles(self) -> dict[str, list[int]]:
        """See `Cluster`: of controllers only the one is known that brokers believe in."""
        active = [] if self.observer.controller is None else [self.observer.controller]
        return {"active-controller": active, "raft-leader": active}

    def leaders_of(self, partition: str) -> list[int]:
        """See `Cluster`."""
        leader = self.observer.leaders.get(self._name(partition))
        return [] if leader is None else [leader]

    def replicas_of(self, partition: str) -> list[int]:
        """See `Cluster`."""
        return self.observer.replicas.get(self._name(partition), [])

    def _name(self, partition: str) -> str:
        return partition if partition.startswith("__") else self.prefix + partition

    def administer(self, operation: dict[str, Any]) -> None:
        """See `Cluster`."""
        for one in renamed([operation], self.prefix) if self.prefix else [operation]:
            self.operators.do(one)

    def restore(self) -> None:
        """See `RealCluster`."""
        self.give_up(*self.operators.stop())

    def describe(self) -> dict[str, Any]:
        """See `RealCluster`: nothing that clients were not told."""
        return {"nodes": {}}
