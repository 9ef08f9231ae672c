"""The operations that the clients of a run on real Kafka get.

A run has a warm-up, a period of faults that ends with the heal, a quiet period, and final reads. `WorkloadPlan`
generates each client's operations from the seed. The load is extra writes at a fixed rate, which have `sizes`.
"""

from dataclasses import dataclass, field

from fencepost.harness.engines.servers.clients.choice import ClientChoice
from fencepost.harness.engines.servers.clients.workload import (
    for_real_clients,
    group_descriptions,
    load,
    renamed,
    with_load,
    without_conflicting_admin,
)
from fencepost.harness.engines.servers.connection.codecs import installed_codecs
from fencepost.harness.engines.servers.connection.consumer_settings import ISOLATION
from fencepost.harness.spec.generators.clients import Operations, generate_workload, sent_as_configured
from fencepost.harness.spec.timing import Phases
from fencepost.harness.tools.real_time.kafka.clients.share_workload import ShareWorkload
from fencepost.harness.tools.real_time.kafka.clients.transactions_workload import TransactionsWorkload
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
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
        """The phases of the run."""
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
                    self.spec.seed,
                    index,
                    pause_us,
                    self.config.producer,
                    self.times.faults_us,
                    self.spec.duration_us,
                    installed_codecs(),
                ),
            )
        return renamed(generated, self.prefix) if self.prefix else generated


def _takes_replica_for_good(fault: Fault) -> bool:
    """Whether the fault would destroy a partition without replication, and block its transactions, on any release."""
    return bool(fault.remains) or has_trait(fault.kind, Trait.WIPES_DISK) or fault.kind == "power-loss"
