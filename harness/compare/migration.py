"""Times each step of a migration from ZooKeeper to KRaft, in virtual time.

The operator never waits between steps, so the figures are the time that the cluster needs. The steps:

- start: the controllers are started.
- enable: each broker is restarted, still on ZooKeeper, and registers with the quorum.
- take-over: the quorum claims /controller and copies the metadata.
- restart: each broker is restarted in KRaft mode.
- finalise: each controller is restarted without the migration.
"""

from dataclasses import dataclass
from typing import Any

from fencepost.harness.compare import assumptions
from fencepost.harness.compare.benchmark import SECOND_US, TIMEOUT_US, ListeningRecorder
from fencepost.histories.errors import FencepostError
from fencepost.model.cluster.initial_topics.ensemble import write_zookeeper_topics
from fencepost.model.cluster.initial_topics.topics import striped_topics
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.composition import Composer
from fencepost.model.migration.driver import BECOME_CONTROLLER, DUAL_WRITE
from fencepost.model.migration.migration_cluster import MigrationCluster
from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT
from fencepost.model.migration.steps import FINALISE, START

STEPS = ("start", "enable", "take-over", "restart", "finalise")
#: the operator's action -> the step that it starts. The take-over starts automatically.
_BEGUN_BY = {START: "start", HYBRID: "enable", KRAFT: "restart", FINALISE: "finalise"}
#: The polling interval for the end of a step.
_POLL_US = SECOND_US // 50
#: The time between the election of the ZooKeeper-mode controller and the first step.
_REST_US = 10 * SECOND_US


@dataclass(frozen=True, slots=True)
class BenchmarkCluster:
    """The cluster to migrate. The partitions are spread evenly over `topics` topics."""

    shape: Shape
    kafka: KafkaConfig
    zookeeper: ZooKeeperConfig
    partitions: int
    topics: int
    seed: int = 0


def standard_cluster(partitions: int, seed: int) -> BenchmarkCluster:
    """Return the cluster that `fencepost compare` migrates."""
    shape = Shape(assumptions.VOTERS, assumptions.BROKERS, 0, zookeepers=assumptions.VOTERS)
    topics = -(-partitions // assumptions.PARTITIONS_PER_TOPIC)
    return BenchmarkCluster(shape, assumptions.kafka_config(), assumptions.zookeeper_config(), partitions, topics, seed)


class Migration:
    """A running migration.

    begun_us: the start time of each step, and of "end". leaderless_us: the longest time that a partition had no leader.
    frozen_us: the longest time in which metadata could not be changed.
    """

    def __init__(self, setup: BenchmarkCluster) -> None:
        self.begun_us: dict[str, int] = {}
        self.leaderless_us = self.frozen_us = 0
        self._claimed_us: int | None = None
        self._leaders: dict[str, int | None] = {}
        self._leaderless_since_us: dict[str, int] = {}
        watch = ListeningRecorder()
        watch.listeners.update(
            {
                "migration-step": self._on_step,
                "migration-state": self._on_state,
                "migration-claimed": self._on_claimed,
                "controller-claimed": self._on_controller,
                "controller-ready": self._on_controller,
                "leader-start": self._on_leader,
                "follower-start": self._on_no_leader,
                "replica-stopped": self._on_no_leader,
                "node-stopped": self._on_stopped,
            }
        )
        self.cluster = MigrationCluster(
            ClusterSetup(setup.seed, setup.shape, setup.kafka, ClientConfig(), assumptions.world(), Composer(), watch),
            setup.zookeeper,
            OldConsumerConfig(),
            0,
        )
        for server in self.cluster.ensemble.values():
            server.on_committed = None  # only checkers need this callback
        write_zookeeper_topics(
            self.cluster,
            striped_topics(
                setup.partitions,
                -(-setup.partitions // setup.topics),
                setup.shape.broker_ids(),
                setup.kafka.default_replication_factor,
                setup.shape.node_racks(),
            ),
        )
        self.cluster.start()
        self._settle()

    def _settle(self) -> None:
        """Hold the migration until the ZooKeeper-mode controller has finished its startup work."""
        self.cluster.hold_migration(None, True)
        while not self.cluster.roles()["active-controller"] and self.cluster.now_us < TIMEOUT_US:
            self.run(SECOND_US)
        self.run(_REST_US)
        self.cluster.hold_migration(None, False)

    # --- time ---------------------------------------------------------------------------------------------------------

    def run_to(self, step: str) -> None:
        """Run until a step, or "end", has begun. Raises FencepostError if it never does."""
        operator = self.cluster.operator
        assert operator is not None
        while step not in self.begun_us:
            if self.cluster.now_us >= TIMEOUT_US:
                raise FencepostError(
                    f"a migration did not reach the step {step} in {TIMEOUT_US // SECOND_US} virtual "
                    "seconds; please report it"
                )
            self.run(_POLL_US)
            if operator.is_done:
                self.begun_us.setdefault("end", self.cluster.now_us)

    def run(self, duration_us: int) -> None:
        """Let virtual time pass."""
        self.cluster.run_until(self.cluster.now_us + duration_us)

    def run_to_claim(self) -> None:
        """Run until the quorum has claimed /controller during the take-over."""
        while self._claimed_us is None and "restart" not in self.begun_us:
            self.run(_POLL_US)

    def kill(self, node: int, controls: bool) -> None:
        """Kill a node, hold the migration, and start to measure downtime from zero.

        controls: the node is the active controller, so metadata is frozen until there is a new one.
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
        """Return the duration of each step, the total and the downtimes. Call it after the migration has ended."""
        moments = [self.begun_us[step] for step in (*STEPS, "end")]
        took = {step: end - begin for step, begin, end in zip(STEPS, moments, moments[1:], strict=False)}
        return {**took, "total": moments[-1] - moments[0], "frozen": self.frozen_us, "leaderless": self.leaderless()}

    def leaderless(self) -> int:
        """Return `leaderless_us`, including partitions that still have no leader."""
        return max(
            [self.leaderless_us, *(self.cluster.now_us - since_us for since_us in self._leaderless_since_us.values())]
        )

    def frozen(self) -> int:
        """Return `frozen_us`, including a freeze that has not ended."""
        return max(self.frozen_us, 0 if self._claimed_us is None else self.cluster.now_us - self._claimed_us)

    @property
    def has_outage(self) -> bool:
        """Whether a partition has no leader, or metadata cannot be changed."""
        return bool(self._leaderless_since_us) or self._claimed_us is not None

    # --- listeners ----------------------------------------------------------------------------------------------------

    def _on_step(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        step = _BEGUN_BY.get(value["step"])
        if step == "start" and step not in self.begun_us:
            self.leaderless_us = 0  # the cluster's startup is not downtime
        if step is not None:
            self.begun_us.setdefault(step, time_us)

    def _on_state(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        if value["state"] == BECOME_CONTROLLER:
            self.begun_us.setdefault("take-over", time_us)
        elif value["state"] == DUAL_WRITE:
            self._thaw(time_us)

    def _on_controller(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        """A new controller ends a freeze: a ZooKeeper-mode one before the take-over, a KRaft one after it."""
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
        self.leaderless_us = max(self.leaderless_us, time_us - self._leaderless_since_us.pop(key, time_us))

    def _on_no_leader(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        if key is not None and self._leaders.get(key) == node:
            self._leaders[key] = None
            self._leaderless_since_us[key] = time_us

    def _on_stopped(self, time_us: int, node: int | None, key: str | None, value: Any) -> None:
        for name in [name for name, leader in self._leaders.items() if leader == node]:
            self._on_no_leader(time_us, node, name, value)


def time_migration(setup: BenchmarkCluster) -> dict[str, int]:
    """Run one migration without faults, and return its `Migration.figures_us`."""
    migration = Migration(setup)
    migration.run_to("end")
    return migration.figures_us()
