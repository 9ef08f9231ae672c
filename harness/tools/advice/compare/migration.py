"""Times each step of a migration from ZooKeeper to KRaft, in virtual time.

The operator never waits between steps, so the figures are the time that the cluster needs. The steps:

- start: the controllers are started.
- enable: each broker is restarted, still on ZooKeeper, and registers with the quorum.
- take-over: the quorum claims /controller and copies the metadata.
- restart: each broker is restarted in KRaft mode.
- finalise: each controller is restarted without the migration.
"""

from collections.abc import Callable
from dataclasses import dataclass

from fencepost.harness.simulation.stepping import Stepper
from fencepost.harness.tools.advice.compare import assumptions
from fencepost.harness.tools.advice.compare.benchmark import TIMEOUT_US, ListeningRecorder
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import FencepostError
from fencepost.histories.text.durations import SECOND_US
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.cluster.initial_topics.ensemble import KEEPING_STATES, write_zookeeper_topics
from fencepost.model.cluster.initial_topics.topics import striped_topics
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig, OldConsumerConfig, ZooKeeperConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.migration.driver import BECOME_CONTROLLER, DUAL_WRITE
from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT
from fencepost.model.procedures.migration_cluster import MigrationCluster
from fencepost.model.procedures.migration_steps import FINALISE, START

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


class Migration(Stepper):
    """A running migration.

    begun_us: the start time of each step, and of "end".
    leaderless_us: the longest time that a partition had no leader.
    frozen_us: the longest time in which metadata could not be changed.
    """

    cluster: MigrationCluster

    def __init__(self, setup: BenchmarkCluster) -> None:
        self.begun_us: dict[str, int] = {}
        self.leaderless_us = self.frozen_us = 0
        #: Since when metadata cannot be changed: the quorum has claimed /controller, or the controller was killed.
        self._frozen_since_us: int | None = None
        self._leaders: dict[str, int | None] = {}
        self._leaderless_since_us: dict[str, int] = {}
        recorder = ListeningRecorder()
        recorder.listeners = {
            ev.MigrationStep: self._on_step,
            ev.MigrationState: self._on_state,
            ev.MigrationClaimed: self._on_claimed,
            ev.ControllerClaimed: self._on_controller,
            ev.ControllerReady: self._on_controller,
            ev.LeaderStart: self._on_leader,
            ev.FollowerStart: self._on_no_leader,
            ev.ReplicaStopped: self._on_no_leader,
            ev.NodeStopped: self._on_stopped,
        }
        composer = composer_with((), "migration", KEEPING_STATES)
        cluster = MigrationCluster(
            ClusterSetup(setup.seed, setup.shape, setup.kafka, ClientConfig(), assumptions.world(), composer, recorder),
            setup.zookeeper,
            OldConsumerConfig(),
            0,
        )
        super().__init__(cluster, _POLL_US)
        self.cluster.simulation.reports_copies = False
        for server in self.cluster.ensemble.values():
            server.on_committed = None  # only checkers need this callback
        per_topic, factor = -(-setup.partitions // setup.topics), setup.kafka.default_replication_factor
        topics = striped_topics(setup.partitions, per_topic, setup.shape.broker_ids(), factor, setup.shape.node_racks())
        write_zookeeper_topics(self.cluster, topics)
        self.cluster.start()
        self._settle()

    def _settle(self) -> None:
        """Hold the migration until the ZooKeeper-mode controller has finished its startup work."""
        self.cluster.hold_migration(None, True)
        self.wait_until(lambda: self.cluster.roles()["active-controller"], TIMEOUT_US, SECOND_US)
        self.sleep(_REST_US)
        self.cluster.hold_migration(None, False)

    # --- time ---------------------------------------------------------------------------------------------------------

    def run_to(self, step: str) -> None:
        """Run until a step, or "end", has begun. Raises FencepostError if it never does."""

        def has_begun() -> bool:
            if self.cluster.plan.is_done:
                self.begun_us.setdefault("end", self.now_us)
            return step in self.begun_us

        self._wait_for(has_begun, step)

    def run_to_claim(self) -> None:
        """Run until the quorum has claimed /controller during the take-over. Raises FencepostError if it never does."""
        self._wait_for(lambda: self._frozen_since_us is not None or "restart" in self.begun_us, "take-over")

    def _wait_for(self, condition: Callable[[], bool], step: str) -> None:
        if not self.wait_until(condition, TIMEOUT_US):
            raise FencepostError(
                f"a migration did not reach the step {step} in {TIMEOUT_US // SECOND_US} virtual seconds; "
                "please report it"
            )

    def kill(self, node: int, controls: bool) -> None:
        """Kill a node, hold the migration, and start to measure downtime from zero.

        controls: the node is the active controller, so metadata is frozen until there is a new one.
        """
        self.cluster.hold_migration(None, True)
        self.leaderless_us = self.frozen_us = 0
        if controls and self._frozen_since_us is None:
            self._frozen_since_us = self.now_us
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
        """Return the time without a partition leader (`leaderless_us`), including outages that have not ended."""
        return max([self.leaderless_us, *(self.now_us - since_us for since_us in self._leaderless_since_us.values())])

    def frozen(self) -> int:
        """Return the time in which metadata could not change (`frozen_us`), including a freeze that has not ended."""
        return max(self.frozen_us, 0 if self._frozen_since_us is None else self.now_us - self._frozen_since_us)

    @property
    def has_outage(self) -> bool:
        """Whether a partition has no leader, or metadata cannot be changed."""
        return bool(self._leaderless_since_us) or self._frozen_since_us is not None

    # --- listeners ----------------------------------------------------------------------------------------------------

    def _on_step(self, event: ev.MigrationStep) -> None:
        step = _BEGUN_BY.get(event.step)
        if step == "start" and step not in self.begun_us:
            self.leaderless_us = 0  # the cluster's startup is not downtime
        if step is not None:
            self.begun_us.setdefault(step, event.time_us)

    def _on_state(self, event: ev.MigrationState) -> None:
        if event.state == BECOME_CONTROLLER:
            self.begun_us.setdefault("take-over", event.time_us)
        elif event.state == DUAL_WRITE:
            self._thaw(event.time_us)

    def _on_controller(self, event: ev.ControllerEvent) -> None:
        """End the metadata freeze when a controller becomes active.

        Before the take-over that is a ZooKeeper-mode controller, and after it a KRaft one.
        """
        is_kraft = event.node in self.cluster.controllers
        is_in_charge = "restart" in self.begun_us if is_kraft else "take-over" not in self.begun_us
        if is_in_charge:
            self._thaw(event.time_us)

    def _thaw(self, time_us: int) -> None:
        if self._frozen_since_us is not None:
            self.frozen_us = max(self.frozen_us, time_us - self._frozen_since_us)
            self._frozen_since_us = None

    def _on_claimed(self, event: ev.MigrationClaimed) -> None:
        if self._frozen_since_us is None:
            self._frozen_since_us = event.time_us

    def _on_leader(self, event: ev.LeaderStart) -> None:
        self._leaders[event.key] = event.node
        since_us = self._leaderless_since_us.pop(event.key, event.time_us)
        self.leaderless_us = max(self.leaderless_us, event.time_us - since_us)

    def _on_no_leader(self, event: ev.ReplicaEvent) -> None:
        if self._leaders.get(event.key) == event.node:
            self._lose_leader(event.key, event.time_us)

    def _on_stopped(self, event: ev.NodeStopped) -> None:
        for name in [name for name, leader in self._leaders.items() if leader == event.node]:
            self._lose_leader(name, event.time_us)

    def _lose_leader(self, partition: str, time_us: int) -> None:
        self._leaders[partition] = None
        self._leaderless_since_us[partition] = time_us


def time_migration(setup: BenchmarkCluster) -> dict[str, int]:
    """Run one migration without faults, and return its `Migration.figures_us`."""
    migration = Migration(setup)
    migration.run_to("end")
    return migration.figures_us()
