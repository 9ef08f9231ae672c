"""The migration driver (KRaftMigrationDriver). Every KRaft controller has one; only the active controller's runs.

    INACTIVE -> WAIT_FOR_CONTROLLER_QUORUM -> WAIT_FOR_BROKERS -> BECOME_CONTROLLER -> ZK_MIGRATION -> SYNC_KRAFT_TO_ZK
    -> KRAFT_CONTROLLER_TO_BROKER_COMM -> DUAL_WRITE

If the metadata is already copied, a new leader skips WAIT_FOR_BROKERS and ZK_MIGRATION. In SYNC_KRAFT_TO_ZK it writes
what its predecessor had committed but not written (KAFKA-15010). A driver that loses leadership becomes INACTIVE.

The driver's thread blocks on ZooKeeper, and uses the event queue of the ZooKeeper-mode controller. A step that is
rejected or has no session is retried at the next poll. Events from another quorum epoch are skipped.

The model differs from Kafka 3.9 in these ways:

- It waits for a registered broker that is about to be unfenced, so that the broker can stay in its ISRs. Kafka copies
  at once, and leaves the broker in the ISRs anyway (MIG-LEADER-GONE).
- After a failed write it resynchronizes everything. Kafka announces that, but continues with the next change
  (MIG-SKIPPED-RESYNC).
- If a controller dies after committing the copy but before updating /migration, the next one continues. Kafka stays
  INACTIVE forever (MIG-UNRECORDED-COPY).
- The copy is one batch, so no abort can leave a broker fenced (MIG-ABORTED-UNFENCING).

"Plan:" marks a method that queues its work as steps of the driver's running event (see `zk_controller.event_manager`).
"""

from collections.abc import Callable
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.delta import MetadataChanges
from fencepost.model.metadata.image import MIGRATION_STATE, MetadataImage
from fencepost.model.metadata.records import MIGRATION, PRE_MIGRATION
from fencepost.model.migration import mirror
from fencepost.model.migration.controller import MigratingController
from fencepost.model.migration.migration_zk import MigrationZk, Write
from fencepost.model.migration.propagator import HybridContext, HybridRequestBatch, MigrationPropagator
from fencepost.model.migration.zookeeper_metadata import Found, ZooKeeperMetadata
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import AdminResponse
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.channel_manager import ControllerChannelManager
from fencepost.model.zk_controller.event_manager import ControllerEventManager
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.persistent_paths import create_persistent_paths
from fencepost.model.zk_controller.witness import record_control_requests

INACTIVE, WAIT_FOR_CONTROLLER_QUORUM, WAIT_FOR_BROKERS, BECOME_CONTROLLER = (
    "INACTIVE",
    "WAIT_FOR_CONTROLLER_QUORUM",
    "WAIT_FOR_BROKERS",
    "BECOME_CONTROLLER",
)
ZK_MIGRATION, SYNC_KRAFT_TO_ZK, KRAFT_CONTROLLER_TO_BROKER_COMM, DUAL_WRITE = (
    "ZK_MIGRATION",
    "SYNC_KRAFT_TO_ZK",
    "KRAFT_CONTROLLER_TO_BROKER_COMM",
    "DUAL_WRITE",
)

#: The failpoint that is hit on entering each state.
STATE_POINTS = {
    INACTIVE: "migration.inactive",
    WAIT_FOR_CONTROLLER_QUORUM: "migration.wait-for-controller-quorum",
    WAIT_FOR_BROKERS: "migration.wait-for-brokers",
    BECOME_CONTROLLER: "migration.become-controller",
    ZK_MIGRATION: "migration.zk-migration",
    SYNC_KRAFT_TO_ZK: "migration.sync-kraft-to-zk",
    KRAFT_CONTROLLER_TO_BROKER_COMM: "migration.kraft-controller-to-broker-comm",
    DUAL_WRITE: "migration.dual-write",
}

_CREATE_MIGRATION = zk.CreateOp(znodes.MIGRATION, znodes.MigrationZnode())

#: The epoch of a driver whose node does not lead.
NO_EPOCH = -1
_POLLS_BETWEEN_READS = 50


class MigrationDriver:
    """The driver of one process. A loader keeps the committed metadata in `image`, and calls `publish` on changes."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        client: KafkaZkClient,
        image: MetadataImage,
        controller: MigratingController,
        composer: Composer,
    ) -> None:
        self._node = node
        self._client = client
        self._image = image
        self._controller = controller
        self._poll_us = config.controller_channel_retry_backoff_us
        self._events = ControllerEventManager(node)
        self._context = HybridContext()
        self._zk = composer(MigrationZk)(node, config, client, self._events, self._context)
        self._metadata = composer(ZooKeeperMetadata)(self._zk)
        record_control_requests(node)
        channels = composer(ControllerChannelManager)(node, config, _ignore_answer)
        batch = composer(HybridRequestBatch)(node, self._context, channels)
        self._propagator = composer(MigrationPropagator)(self._context, batch, channels)
        self._epoch = NO_EPOCH
        #: The brokers in the last read of ZooKeeper, and the deadline for the next read.
        self._awaited: list[int] = []
        self._read_again_us = 0
        #: The changes since the last write to ZooKeeper. After a failed write, everything must be compared.
        self._changes: dict[tuple[str, Any], None] = {}
        self._is_behind = False
        #: The last known content of /migration.
        self._written = znodes.MigrationZnode()
        self.state = INACTIVE
        self._steps: dict[str, Callable[[], None]] = {
            WAIT_FOR_CONTROLLER_QUORUM: self._wait_for_quorum,
            WAIT_FOR_BROKERS: self._wait_for_brokers,
            BECOME_CONTROLLER: self._become_controller,
            ZK_MIGRATION: self._migrate,
            SYNC_KRAFT_TO_ZK: self._synchronise,
            KRAFT_CONTROLLER_TO_BROKER_COMM: self._update_brokers,
            DUAL_WRITE: self._write_behind,
        }

    def start(self) -> None:
        """Connect to ZooKeeper, create /migration if it is missing, and start polling."""
        self._client.start()
        create_persistent_paths(self._client, _ignore)
        self._client.request_all([_CREATE_MIGRATION], _ignore)
        self._poll()

    def describe(self) -> dict[str, Any]:
        """The driver's state as plain data."""
        return {"state": self.state, "zk_controller_epoch": self._context.epoch, "behind": len(self._changes)}

    @property
    def session_id(self) -> int:
        """The id of its ZooKeeper session."""
        return self._client.session_id

    def is_caught_up(self, end_offset: int | None) -> bool:
        """Whether ZooKeeper holds all metadata up to that offset (ZkWriteBehindLag is 0)."""
        is_idle = not self._changes and not self._is_behind and not self._events.size
        return self.state == DUAL_WRITE and is_idle and self._image.next_offset == end_offset

    # --- events from the quorum ---------------------------------------------------------------------------------------

    def on_leader_change(self, leads: bool, epoch: int) -> None:
        """Record whether this node leads the quorum in that epoch, whatever the driver's state."""
        self._epoch = epoch if leads else NO_EPOCH
        self._events.put(self._begin, self._epoch)

    def publish(self, changes: MetadataChanges) -> None:
        """Collect metadata changes. Earlier changes are covered by the full comparison in SYNC_KRAFT_TO_ZK."""
        if self.state in (SYNC_KRAFT_TO_ZK, KRAFT_CONTROLLER_TO_BROKER_COMM, DUAL_WRITE):
            self._changes.update(changes.keys)
        if self.state == DUAL_WRITE:
            self._plan_step()

    @fencing_check
    def is_outdated(self, epoch: int) -> bool:
        """Whether an event was queued in another quorum epoch."""
        return epoch != self._epoch

    def _poll(self) -> None:
        if self.state not in (INACTIVE, DUAL_WRITE) or self._changes or self._is_behind:
            self._plan_step()
        self._node.schedule(self._poll_us, self._poll)

    def _plan_step(self) -> None:
        if not self._events.size:
            self._events.put(self._step, self._epoch)

    def _step(self, epoch: int) -> None:
        """Run the step of the current state."""
        step = self._steps.get(self.state)
        if step is not None and not self.is_outdated(epoch):
            step()

    def _enter(self, state: str) -> None:
        if state != self.state:
            self.state = state
            self._node.observe("migration-state", value={"state": state}, leader_epoch=self._epoch)
            self._node.at_point(STATE_POINTS[state])

    # --- the states, in their order -----------------------------------------------------------------------------------

    def _begin(self, epoch: int) -> None:
        if self.is_outdated(epoch):
            return
        self._propagator.stop()
        self._zk.migration_version = -1
        self._enter(INACTIVE)
        if epoch != NO_EPOCH:
            self._enter(WAIT_FOR_CONTROLLER_QUORUM)

    def _wait_for_quorum(self) -> None:
        state = self._image.scalars.get(MIGRATION_STATE)
        if state == PRE_MIGRATION:
            self._enter(WAIT_FOR_BROKERS)
        elif state == MIGRATION:
            self._enter(BECOME_CONTROLLER)
        elif state is not None:
            self._enter(INACTIVE)

    def _wait_for_brokers(self) -> None:
        """Reread ZooKeeper when the missing brokers have joined, and periodically, because they may be removed."""
        if self._node.now_us >= self._read_again_us or all(map(self._has_joined, self._awaited)):
            self._read_again_us = self._node.now_us + _POLLS_BETWEEN_READS * self._poll_us
            self._metadata.read_brokers(self._on_brokers)

    def _on_brokers(self, broker_ids: list[int]) -> None:
        """Continue if all brokers known to ZooKeeper have registered with the quorum as ZooKeeper-mode brokers."""
        self._awaited = broker_ids
        if broker_ids and all(map(self._has_joined, broker_ids)):
            self._enter(BECOME_CONTROLLER)

    def _has_joined(self, broker_id: int) -> bool:
        return (
            broker_id in self._image.brokers
            and self._image.is_on_zookeeper(broker_id)
            and (not self._controller.is_about_to_join(broker_id))
        )

    def _become_controller(self) -> None:
        self._zk.ask([_CREATE_MIGRATION, zk.GetDataOp(znodes.MIGRATION)], self._claim)

    def _claim(self, outcomes: list[ZkOutcome]) -> None:
        """Take over /migration, whichever controller wrote it last, and claim /controller."""
        found = outcomes[1].result.value or znodes.MigrationZnode()
        self._zk.migration_version = -1 if outcomes[1].result.stat is None else outcomes[1].result.stat.version
        self._written = found._replace(kraft_controller_id=self._node.node_id, kraft_controller_epoch=self._epoch)
        self._zk.claim(self._epoch, self._on_claimed)

    def _on_claimed(self) -> None:
        self._zk.learn_version(
            self._written, self._enter, self.state_after_failover() if self._is_taken_over else ZK_MIGRATION
        )

    def state_after_failover(self) -> str:
        """A new controller first writes to ZooKeeper what its predecessor may have missed (KAFKA-15010)."""
        return SYNC_KRAFT_TO_ZK

    @property
    def _is_taken_over(self) -> bool:
        return self._image.scalars.get(MIGRATION_STATE) == MIGRATION

    def _migrate(self) -> None:
        if self._is_taken_over:
            self._enter(SYNC_KRAFT_TO_ZK)
        else:
            self._metadata.read_records(self._take_over)

    def _take_over(self, records: list[Any], in_sync: dict[int, str]) -> None:
        self._events.block()
        self._controller.take_over(records, in_sync, self._on_taken_over)

    def _on_taken_over(self, response: AdminResponse) -> None:
        """Resume the thread. The next poll finds the new state in the image, or retries."""
        self._events.unblock(_nothing)

    # --- dual writes --------------------------------------------------------------------------------------------------

    def _synchronise(self) -> None:
        """Compare all metadata with ZooKeeper, whatever /migration says."""
        self._is_behind = True
        if self.must_learn_version_again():
            self._zk.learn_version(self._written, self._read_names)
        else:
            self._read_names()

    def must_learn_version_again(self) -> bool:
        """A write that seems to have failed may have changed /migration."""
        return True

    def _read_names(self) -> None:
        self._metadata.read_names(self._read_present, self._enter, KRAFT_CONTROLLER_TO_BROKER_COMM)

    def _read_present(self, names: list[str], then: Callable[..., None], *context: Any) -> None:
        self._changes.clear()
        self._compare({**dict.fromkeys(names), **mirror.everything(self._image)}, then, *context)

    def _compare(self, paths: dict[str, None], then: Callable[..., None], *context: Any) -> None:
        """Plan: update these znodes to match the current image."""
        image = self._image
        target = mirror.wanted(image, paths, self._written.kraft_controller_epoch)
        progress = self._written._replace(kraft_metadata_offset=image.next_offset - 1, kraft_metadata_epoch=image.epoch)
        epochs = mirror.partition_epochs(image, paths)
        self._metadata.read(list(paths), self._write, target, epochs, progress, then, context)

    def times_to_write(self, changes: int) -> int:
        """Return how often to write a partition state that changed `changes` times: once per change."""
        return changes

    def writes_between(self, present: Found, target: mirror.Znodes, epochs: dict[str, int]) -> list[Write]:
        """Return the writes that delete each former topic, and then create or update all znodes of the image."""
        return mirror.writes(present, target, epochs, self.times_to_write)

    def _write(
        self,
        present: Found,
        target: mirror.Znodes,
        epochs: dict[str, int],
        progress: znodes.MigrationZnode,
        then: Callable[..., None],
        context: tuple[Any, ...],
    ) -> None:
        operations = self.writes_between(present, target, epochs)
        self._zk.write_behind(operations, progress, self._on_written, progress, then, context)

    def _on_written(self, progress: znodes.MigrationZnode, then: Callable[..., None], context: tuple[Any, ...]) -> None:
        self._written = progress
        self._is_behind = False
        then(*context)

    def _update_brokers(self) -> None:
        self._propagator.send_full_state(self._image)
        self._enter(DUAL_WRITE)

    def _write_behind(self) -> None:
        """Write the changes to ZooKeeper, then send them to the ZooKeeper-mode brokers."""
        if self._is_behind:
            self._enter(SYNC_KRAFT_TO_ZK)
        elif self._changes:
            changes, self._changes = self._changes, {}
            if self.can_write(changes):
                self._is_behind = True
                self._compare(mirror.paths_of(self._image, changes), self._send_changes, changes)

    def _send_changes(self, written: dict[tuple[str, Any], None]) -> None:
        """Send the changes that were written to ZooKeeper to the ZooKeeper-mode brokers.

        Include the newer changes, so that a restarted broker does not get the roles of its previous process.
        """
        self._propagator.send_changes(self._image, {**written, **self._changes})

    def can_write(self, changes: dict[tuple[str, Any], None]) -> bool:
        """Every change can be written, including one that leaves an entity empty."""
        return True


def _ignore_answer(broker_id: int, request: Any, response: Any) -> None:
    """Ignore the response. If a request was fenced, the controller with the newer epochs sends the state again."""


def _ignore(outcome: Any) -> None:
    """Ignore the result: other processes create the same paths."""


def _nothing() -> None:
    """Do nothing: the driver's state decides the next step."""
