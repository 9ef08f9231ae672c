"""A run of a reproduction: its cluster, its settings and its script.

A reproduction shows one known flaw on real Kafka. Its script is a function that drives the clients and injects the
faults step by step. The control is the same script without the decisive step, and must pass.
"""

from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.harness.engines.servers.clients.choice import SHARE_LOCK, ClientChoice, require_share_consumer
from fencepost.harness.java.class_paths import is_before, release_of
from fencepost.harness.tools.real_time.kafka.managed.dynamic_quorum import DynamicQuorumCluster
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget
from fencepost.harness.tools.real_time.kafka.reproductions.counted_twice import counted_twice
from fencepost.harness.tools.real_time.kafka.reproductions.elected_twice import TWO_LONG_PARTITIONS, elected_twice
from fencepost.harness.tools.real_time.kafka.reproductions.late_end_txn import late_end_txn
from fencepost.harness.tools.real_time.kafka.reproductions.late_join import late_join
from fencepost.harness.tools.real_time.kafka.reproductions.missed_voters import IDLE_QUORUM, missed_voters
from fencepost.harness.tools.real_time.kafka.reproductions.partial_load import SMALL_READS, partial_load
from fencepost.harness.tools.real_time.kafka.reproductions.stage import Stage
from fencepost.harness.tools.real_time.kafka.reproductions.unreplicated_decision import unreplicated_decision
from fencepost.harness.tools.real_time.kafka.reproductions.unstored_start import LOCK_MS, unstored_start
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

#: The faults end after this time, even if the script has not ended them.
LIMIT_US = 600_000_000
#: Kafka's default timeouts, in place of the short ones of other runs. One partition fixes each coordinator.
_SETTINGS = {
    "broker.heartbeat.interval.ms": "2000",
    "broker.session.timeout.ms": "9000",
    "replica.lag.time.max.ms": "30000",
    "replica.socket.timeout.ms": "30000",
    "controller.socket.timeout.ms": "30000",
    "controller.quorum.fetch.timeout.ms": "2000",
    "controller.quorum.request.timeout.ms": "2000",
    "group.consumer.heartbeat.interval.ms": "5000",
    "group.consumer.session.timeout.ms": "45000",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "10000",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}
_PRODUCER = {"transaction.timeout.ms": "60000", "delivery.timeout.ms": "60000"}


class Reproduction(NamedTuple):
    """A script, and the cluster and clients that it needs."""

    script: Callable[[Stage], None]
    shape: Shape
    choice: ClientChoice
    cluster: type[KafkaCluster] = KafkaCluster
    settings: Mapping[str, str] = MappingProxyType({})


REPRODUCTIONS: Mapping[str, Reproduction] = {
    "late-end-txn": Reproduction(
        late_end_txn, Shape(controllers=1, brokers=3, clients=1, combined=True), ClientChoice(has_transactions=True)
    ),
    "unreplicated-decision": Reproduction(
        unreplicated_decision, Shape(controllers=1, brokers=4, clients=2), ClientChoice(has_transactions=True)
    ),
    "partial-load": Reproduction(
        partial_load,
        Shape(controllers=1, brokers=3, clients=1),
        ClientChoice(has_transactions=True),
        settings=SMALL_READS,
    ),
    "elected-twice": Reproduction(
        elected_twice,
        Shape(controllers=1, brokers=2, clients=2, combined=True),
        ClientChoice(),
        settings=TWO_LONG_PARTITIONS,
    ),
    "late-join": Reproduction(
        late_join,
        Shape(controllers=1, brokers=1, clients=3, combined=True),
        ClientChoice(consumer={"group.protocol": "consumer", "max.poll.interval.ms": "300000"}),
    ),
    "unstored-start": Reproduction(
        unstored_start,
        Shape(controllers=1, brokers=1, clients=3, combined=True),
        ClientChoice(has_share_groups=True),
        settings={SHARE_LOCK: str(LOCK_MS)},
    ),
    "counted-twice": Reproduction(
        counted_twice, Shape(controllers=1, brokers=1, clients=1, combined=True), ClientChoice(is_tiered=True)
    ),
    "missed-voters": Reproduction(
        missed_voters, Shape(controllers=4, brokers=1, clients=2), ClientChoice(), DynamicQuorumCluster, IDLE_QUORUM
    ),
}


class ReproductionTarget(KafkaTarget):
    """Starts real brokers as its base class does, but runs a script in place of random operations and faults.

    name: of one of `REPRODUCTIONS`.
    Raises InputError if the release is too old.
    """

    def __init__(self, name: str, is_control: bool, class_path: str, setup: dict[str, Any]) -> None:
        self._reproduction, self._is_control = REPRODUCTIONS[name], is_control
        shape, choice = self._reproduction.shape, self._reproduction.choice
        if choice.consumer and is_before(release_of(class_path), "4"):  # those settings choose KIP-848
            raise InputError(f"--flaw {name}: needs Kafka 4.0 or later")
        self.kraft_cluster = self._reproduction.cluster
        is_dynamic = self.kraft_cluster is DynamicQuorumCluster
        if (choice.is_tiered or is_dynamic) and is_before(release_of(class_path), "3.9"):
            raise InputError(f"--flaw {name}: needs Kafka 3.9 or later")
        if choice.has_share_groups:
            require_share_consumer()
            if is_before(release_of(class_path), "4.2"):
                raise InputError(f"--flaw {name}: needs Kafka 4.2 or later")
        super().__init__(
            mode="kraft",
            shape=shape,
            class_path=class_path,
            own={**_SETTINGS, **self._reproduction.settings},
            topic_config={},
            producer=_PRODUCER,
            per_second=0,
            setup=setup,
            choice=choice,
        )
        self._load = choice.header

    def clients(self, cluster: KafkaCluster, spec: RealRunSpec) -> Stage:
        return Stage(self._reproduction.script, self._is_control, cluster, spec)

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        """Return no faults: the script injects its own."""
        return []
