"""All clients of a run on real Kafka, and the operations that they get.

A run has a warm-up, a period of faults that ends with the heal, a quiet period, and final reads. `WorkloadPlan`
generates each client's operations from the seed. The load is extra writes at a fixed rate, which
have `sizes`. `KafkaClients` runs the operations in threads. At the operation `BARRIER`, each client waits for all
others, so that nobody still writes during the final reads.
"""

import sys
import threading
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from typing import Protocol

from fencepost.harness.real.kafka.clients.application import Application
from fencepost.harness.real.kafka.clients.choice import ClientChoice
from fencepost.harness.real.kafka.clients.final_reads import FinalReadGate, is_final_read
from fencepost.harness.real.kafka.clients.share_workload import ShareWorkload
from fencepost.harness.real.kafka.clients.transactions_workload import BARRIER, TransactionsWorkload
from fencepost.harness.real.kafka.clients.workload import (
    delayed,
    for_real_clients,
    group_descriptions,
    is_repeatable,
    load,
    renamed,
    with_load,
    without_conflicting_admin,
)
from fencepost.harness.real.kafka.connection.connector import Connector
from fencepost.harness.real.kafka.connection.consumer_settings import ISOLATION
from fencepost.harness.real.run.cluster import RealCluster
from fencepost.harness.real.run.spec import RealRunSpec
from fencepost.harness.real.system.deadlines import stop_clients
from fencepost.harness.simulation.execution.further_reads import outdated_reads
from fencepost.harness.simulation.spec.timing import Phases
from fencepost.harness.simulation.workload.clients import Operations, generate_workload, sent_as_configured
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault

#: Faults and load begin after this time, so that even on a slow machine all brokers know the topics.
WARM_UP_US = 5_000_000
#: How long clients continue after the faults, before everything is read back.
_QUIET_US = 12_000_000
_BARRIER_POLL_S = 0.1

StartThread = Callable[..., threading.Thread]


class Procedure(Protocol):
    """An operator's work on the cluster, such as an upgrade. The load goes on for as long as it does."""

    def start(self) -> None: ...

    @property
    def is_under_way(self) -> bool: ...

    def stop(self) -> None: ...


@dataclass(frozen=True, slots=True)
class WorkloadPlan:
    """What the clients of a run do.

    spec: gives the seed and the faults.
    per_second: the rate of the extra load, of all clients together.
    prefix: of the names of topics and groups.
    as_configured: producers use the user's settings.
    share_lock_us: how long the brokers lock a record for a member of a share group.
    has_own_servers: Fencepost has started the cluster.
    """

    spec: RealRunSpec
    shape: Shape
    config: EffectiveConfig
    topic_config: dict[str, str]
    per_second: int
    prefix: str = ""
    as_configured: bool = False
    choice: ClientChoice = field(default_factory=ClientChoice)
    share_lock_us: int = 0
    has_own_servers: bool = False

    @property
    def times(self) -> Phases:
        """The phases in real time."""
        heal_us = self.spec.duration_us
        final_us = heal_us + _QUIET_US
        return Phases(min(WARM_UP_US, heal_us // 2), heal_us, final_us, final_us)

    @property
    def load_header(self) -> Header:
        """The header's entries for the clients, and for the extra load: its rate per second, beginning and end."""
        times = self.times
        if self.choice.has_transactions:
            return self.choice.header
        load = {"rate": self.per_second, "begin_us": times.faults_us, "end_us": times.heal_us}
        return self.choice.header.updated(Header(load=load))

    def operations(self) -> list[Operations]:
        """Return the operations of each client, generated from the seed."""
        times, config, clients = self.times, self.config, self.shape.clients
        replicas = min(config.kafka.default_replication_factor, self.shape.brokers)
        if self.choice.has_share_groups:
            workload = ShareWorkload(self.spec.seed, clients, times, self.per_second, self.share_lock_us)
            generated = workload.operations(replicas, self.topic_config)
            return [[operation for operation in generated if operation.client == index] for index in range(clients)]
        if self.choice.has_transactions:
            generated = TransactionsWorkload(
                self.spec.seed,
                clients,
                times,
                self.per_second,
                config.client.max_poll_interval_us,
                self.choice.consumer[ISOLATION],
                config.producer.transactional_id or "worker",
                has_unreplicated=self.has_own_servers and not any(map(_takes_replica_for_good, self.spec.schedule)),
            ).operations(replicas, self.topic_config)
            generated = renamed(generated, self.prefix)
            return [[operation for operation in generated if operation.client == index] for index in range(clients)]
        generated = generate_workload(
            Stream(self.spec.seed, "workload"), self.shape, config.kafka, config.client, times, self.topic_config
        )
        if self.as_configured:
            generated = sent_as_configured(generated, config.producer)
        generated = for_real_clients(without_conflicting_admin(generated, self.spec.schedule, times), clients, times)
        if self.choice.needs_librdkafka:
            generated = with_load(generated, group_descriptions(times))
        return [
            self._with_extras(index, [operation for operation in generated if operation.client == index])
            for index in range(clients)
        ]

    def _with_extras(self, index: int, generated: Operations) -> Operations:
        if self.per_second:
            pause_us = 1_000_000 * self.shape.clients // self.per_second
            generated = with_load(
                generated,
                load(
                    self.spec.seed, index, pause_us, self.config.producer, self.times.faults_us, self.spec.duration_us
                ),
            )
        return renamed(generated, self.prefix) if self.prefix else generated


def _takes_replica_for_good(fault: Fault) -> bool:
    """Whether the fault would destroy a partition without replication, and block its transactions, on any release."""
    return bool(fault.remains) or has_trait(fault.kind, Trait.WIPES_DISK)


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
        cluster: RealCluster,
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
