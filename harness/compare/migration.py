"""A cluster with topics that moves from ZooKeeper to KRaft, timed step by step in virtual time.

Nobody waits between two steps: what is told is what the cluster needs, not its operator. The steps:

- start: the controllers are started.
- enable: each broker is restarted, still on ZooKeeper, and registers with the quorum.
- take-over: the quorum claims /controller and copies the metadata.
- restart: each broker is restarted in KRaft mode.
- finalise: each controller is restarted without the migration.
"""

from dataclasses import dataclass
from typing import Any

from fencepost.harness.compare import assumptions
from fencepost.harness.compare.benchmark import PATIENCE_US, SECOND_US, Watch
from fencepost.histories.errors import FencepostError
from fencepost.model.cluster.initial_topics.ensemble import write_zookeeper_topics
from fencepost.model.cluster.initial_topics.topics import striped_topics
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.migration.driver import BECOME_CONTROLLER, DUAL_WRITE
from fencepost.model.migration.migration_cluster import MigrationCluster
from fencepost.model.migration.steps import FINALISE, HYBRID, KRAFT, START

STEPS = ("start", "enable", "take-over", "restart", "finalise")
#: What the operator begins -> the step. The take-over begins by itself.
_BEGUN_BY = {START: "start", HYBRID: "enable", KRAFT: "restart", FINALISE: "finalise"}
#: How often the end is looked for.
_LOOK_US = SECOND_US // 50
#: Between the election of ZooKeeper's controller and the first step.
_REST_US = 10 * SECOND_US


@dataclass(frozen=True, slots=True)
class BenchmarkCluster:
    """The cluster that migrates. topics: how many the partitions are spread over, evenly."""

    shape: Shape
    kafka: KafkaConfig
    zookeeper: ZooKeeperConfig
    partitions: int
    topics: int
    seed: int = 0


def standard_cluster(partitions: int, seed: int) -> BenchmarkCluster:
    """The cluster of a comparison."""
    shape = Shape(assumptions.VOTERS, assumptions.BROKERS, 0, zookeepers=assumptions.VOTERS)
    topics = -(-partitions // assumptions.PARTITIONS_PER_TOPIC)
    return BenchmarkCluster(shape, assumptions.kafka_config(), assumptions.zookeeper_config(), partitions, topics, seed)


class Migration:
    """One migration under way.

    begun_us: when each step began, and "end". leaderless_us: the longest time that a partition had no leader.
    frozen_us: the longest time that nobody could change metadata.
    """

    def __init__(self, plant: BenchmarkCluster) -> None:
        self.begun_us: dict[str, int] = {}
        self.leaderless_us = self.frozen_us = 0
        self._claimed_us: int | None = None
        self._leaders: dict[str, int | None] = {}
        self._away: dict[str, int] = {}
        watch = Watch()
        watch.listeners.update({
            "migration-step": self._on_step, "migration-state": self._on_state, "migration-claimed": self._on_claimed,
            "controller-claimed": self._on_controller, "controller-ready": self._on_controller,
            "leader-start": self._on_leader, "follower-start": self._on_no_leader,
            "replica-stopped": self._on_no_leader, "node-stopped": self._on_stopped})
        self.cluster = MigrationCluster(
            plant.seed, plant.shape, plant.kafka, ClientConfig(), plant.zookeeper, OldConsumerConfig(),
            assumptions.world(), Composer(), watch, 0)
        for server in self.cluster.ensemble.values():
            server.on_committed = None  # evidence for checkers, of which there are none here
        write_zookeeper_topics(self.cluster, striped_topics(
            plant.partitions, -(-plant.partitions // plant.topics), plant.shape.broker_ids(),
            plant.kafka.default_replication_factor, plant.shape.node_racks()))
        self.cluster.start()
        self._come_to_rest()

    def _come_to_rest(self) -> None:
        """The operator waits until ZooKeeper's controller has done all that there was to do."""
        self.cluster.hold_migration(None, True)
        while not self.cluster.roles()["active-controller"] and self.cluster.now_us < PATIENCE_US:
            self.run(SECOND_US)
        self.run(_REST_US)
        self.cluster.hold_migration(None, False)

    # --- time ---------------------------------------------------------------------------------------------------------

    def run_to(self, step: str) -> None:
        """Go on until a step has begun, or to the "end". Raises FencepostError when that never comes."""
        operator = self.cluster.operator
        assert operator is not None
        while step not in self.begun_us:
            if self.cluster.now_us >= PATIENCE_US:
                raise FencepostError(f"a migration did not come to its {step} in {PATIENCE_US // SECOND_US} virtual "
                                     "seconds; please report it")
            self.run(_LOOK_US)
            if operator.is_done:
                self.begun_us.setdefault("end", self.cluster.now_us)

    def run(self, duration_us: int) -> None:
        """Let virtual time pass."""
        self.cluster.run_until(self.cluster.now_us + duration_us)

    def run_to_claim(self) -> None:
        """Go on until the quorum has claimed /controller, while it takes over."""
        while self._claimed_us is None and "restart" not in self.begun_us:
            self.run(_LOOK_US)

    def kill(self, node: int, controls: bool) -> None:
        """A node dies, and the operator takes no further step; what is away is counted from now on.

        controls: it is the active controller, so that nobody can change metadata until there is another.
        """
        self.cluster.hold_migration(None, True)
        self.leaderless_us = self.frozen_us = 0
        if controls and self._claimed_us is None:
            self._claimed_us = self.cluster.now_us
        self.cluster.kill(node)

    def led_by(self, broker_id: int) -> int:
        """How many partitions a broker leads."""
        return list(self._leaders.values()).count(broker_id)

    def figures_us(self) -> dict[str, int]:
        """What each step took, the whole, and for how long something was away; call it at the end."""
        moments = [self.begun_us[step] for step in (*STEPS, "end")]
        took = {step: end - begin for step, begin, end in zip(STEPS, moments, moments[1:], strict=False)}
        return {**took, "total": moments[-1] - moments[0], "frozen": self.frozen_us, "leaderless": self.leaderless()}

    def leaderless(self) -> int:
        """See the class; a partition that still has none counts up to now."""
        return max([self.leaderless_us, *(self.cluster.now_us - since_us for since_us in self._away.values())])

    def frozen(self) -> int:
        """See the class; if nobody can change metadata yet, up to now."""
        return max(self.frozen_us, 0 if self._claimed_us is None else self.cluster.now_us - self._claimed_us)

    @property
    def has_outage(self) -> bool:
        """Whether a partition has no leader, or nobody can change metadata."""
        return bool(self._away) or self._claimed_us is not None

    # --- what is observed ---------------------------------------------------------------------------------------------

    def _on_step(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        step = _BEGUN_BY.get(value["step"])
        if step == "start" and step not in self.begun_us:
            self.leaderless_us = 0  # nobody counts how long the cluster took to start
        if step is not None:
            self.begun_us.setdefault(step, time_us)

    def _on_state(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        if value["state"] == BECOME_CONTROLLER:
            self.begun_us.setdefault("take-over", time_us)
        elif value["state"] == DUAL_WRITE:
            self._thaw(time_us)

    def _on_controller(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        """Before the take-over ZooKeeper's controller decides, once it is elected; after it the quorum's."""
        if ("restart" in self.begun_us) if node in self.cluster.controllers else ("take-over" not in self.begun_us):
            self._thaw(time_us)

    def _thaw(self, time_us: int) -> None:
        if self._claimed_us is not None:
            self.frozen_us = max(self.frozen_us, time_us - self._claimed_us)
            self._claimed_us = None

    def _on_claimed(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        if self._claimed_us is None:
            self._claimed_us = time_us

    def _on_leader(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        assert key is not None
        self._leaders[key] = node
        self.leaderless_us = max(self.leaderless_us, time_us - self._away.pop(key, time_us))

    def _on_no_leader(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        if key is not None and self._leaders.get(key) == node:
            self._leaders[key] = None
            self._away[key] = time_us

    def _on_stopped(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        for name in [name for name, leader in self._leaders.items() if leader == node]:
            self._on_no_leader(time_us, node, name, value)


def time_migration(plant: BenchmarkCluster) -> dict[str, int]:
    """The figures of one undisturbed migration, in virtual microseconds: see `Migration.figures_us`."""
    migration = Migration(plant)
    migration.run_to("end")
    return migration.figures_us()
