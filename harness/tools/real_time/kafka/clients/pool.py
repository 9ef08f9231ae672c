"""Runs the operations of all clients of real Kafka in threads.

At the operation `BARRIER`, each client waits for all others, so that nobody still writes during the final reads.
"""

import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import closing
from typing import Protocol

from fencepost.harness.engines.servers.clients.final_reads import FinalReadGate, is_final_read
from fencepost.harness.engines.servers.clients.workload import (
    delayed,
    is_repeatable,
)
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.runtime.deadlines import stop_clients
from fencepost.harness.simulation.further_reads import outdated_reads
from fencepost.harness.spec.generators.clients import Operations
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.clients.plan import WorkloadPlan
from fencepost.harness.tools.real_time.kafka.clients.transactions_workload import BARRIER
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxCluster
from fencepost.histories.event import Event

_BARRIER_POLL_S = 0.1

type StartThread = Callable[..., threading.Thread]


class Procedure(Protocol):
    """An operator's work on the cluster, such as an upgrade. The load goes on for as long as it does."""

    def start(self) -> None: ...

    @property
    def is_under_way(self) -> bool: ...

    def stop(self) -> None: ...


class KafkaClients:
    """All clients of a run. Implements `run.execution.Clients`.

    Each client writes its load in a second thread, so that a rebalance or a slow admin request does not hold it up.

    start_threads: each client's node id -> a function that starts a thread on its host.
    afterwards: called once the clients have ended.
    """

    def __init__(
        self,
        work: WorkloadPlan,
        connector: Connector,
        cluster: SandboxCluster,
        start_threads: Mapping[int, StartThread],
        afterwards: Callable[[], None] | None = None,
        procedure: Procedure | None = None,
    ) -> None:
        nodes, planned = list(start_threads), work.operations()
        self._operations = [[operation for operation in own if not operation.sizes] for own in planned]
        self._start_threads = list(start_threads.values())
        # Each client's load becomes a further client on the same host.
        if any(writes := [[operation for operation in own if operation.sizes] for own in planned]):
            self._operations += writes
            self._start_threads += start_threads.values()
        clients = len(self._operations)
        self._afterwards = afterwards
        self._procedure = procedure
        self._times = work.times
        self._clock, self._recorder = cluster.clock, cluster.recorder
        self._ending = threading.Lock()
        self._last_events: list[Event] = []
        self._healed_us: int | None = None
        self._stopping = threading.Event()
        self._gate = FinalReadGate(cluster, self._stopping)
        self._applications = [
            Application(
                index=index,
                clients=clients,
                connector=connector,
                clock=cluster.clock,
                recorder=cluster.recorder,
                stopping=self._stopping,
                prefix=work.prefix,
                node=nodes[index % len(nodes)] if work.choice.needs_librdkafka else None,
                is_tiered=work.choice.is_tiered,
            )
            for index in range(clients)
        ]
        #: How many barriers each client has reached. One that has ended holds nobody up.
        self._arrived = [0] * clients
        self._threads: list[threading.Thread] = []
        self._failures: dict[int, Exception] = {}

    def prepare(self) -> None:
        """Do nothing: the first operations create the topics."""

    def start(self) -> None:
        for number, start in enumerate(self._start_threads):
            self._threads.append(start(self._run_client, number))
        if self._procedure is not None:
            self._procedure.start()

    @property
    def delays_heal(self) -> bool:
        return self._procedure is not None and self._procedure.is_under_way

    def begin_recovery(self) -> None:
        self._healed_us = self._clock.now_us

    @property
    def have_ended(self) -> bool:
        return not any(thread.is_alive() for thread in self._threads)

    def stop(self, limit_s: float) -> list[str]:
        self._stopping.set()
        if self._procedure is not None:
            self._procedure.stop()
        return stop_clients(self._threads, self._failures.get, limit_s)

    def afterwards(self) -> None:
        if self._afterwards is not None:
            self._afterwards()

    def _run_until_healed(self, application: Application, operations: Operations) -> Operations:
        """Run a client's operations up to the heal. Return the remaining ones, postponed by as much as the heal was.

        An upgrade can postpone the heal. The client then repeats its ordinary operations, so that the load goes on.
        """
        times = self._times
        early = [operation for operation in operations if operation.at_us < times.heal_us]
        application.run_all(early)
        while self._healed_us is None:
            if self._stopping.wait(_BARRIER_POLL_S):
                return []
            # The procedure has outlasted the planned operations. Repeat the ordinary ones, shifted to begin now.
            for operation in delayed(filter(is_repeatable, early), self._clock.now_us - times.faults_us):
                if self._healed_us is None:
                    application.run_all([operation])
        return delayed(operations[len(early) :], self._healed_us - times.heal_us)

    def _await_others(self, number: int) -> None:
        self._arrived[number] += 1
        while min(self._arrived) < self._arrived[number] and not self._stopping.is_set():
            self._stopping.wait(_BARRIER_POLL_S)

    def _read_again(self, number: int, operations: Operations) -> None:
        """Wait until all clients have finished, and repeat those of this client's final reads that began too early."""
        self._arrived[number] = sys.maxsize - 1
        self._await_others(number)
        self._applications[number].run_all(outdated_reads(operations, self._events_at_end()))

    def _events_at_end(self) -> list[Event]:
        """Return the history from before any repeated read, so that all clients decide alike."""
        with self._ending:
            self._last_events = self._last_events or list(self._recorder.events)
            return self._last_events

    def _run_client(self, number: int) -> None:
        operations = self._operations[number]
        try:
            with closing(self._applications[number]) as application:
                if self._procedure is not None:
                    operations = self._run_until_healed(application, operations)
                for operation in operations:
                    if operation.f == BARRIER:
                        self._await_others(number)
                        continue
                    if is_final_read(operation):
                        self._gate.wait(operation.at_us)
                    application.run_all([operation])
                self._read_again(number, operations)
        except Exception as failure:
            self._failures[number] = failure
        finally:
            self._arrived[number] = sys.maxsize
