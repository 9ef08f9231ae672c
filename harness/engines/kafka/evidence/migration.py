"""What only a migration shows: the states of its drivers, and the quorum's claim and dual writes in ZooKeeper.

The states come from `java/logging/DriverStates.java`. All else is in ZooKeeper's committed transactions.
"""

import json
from collections.abc import Mapping, Sequence

from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.quorum import Quorum
from fencepost.harness.engines.servers.transaction_log import ZnodeChange
from fencepost.histories import vocabulary as ev
from fencepost.model.migration.driver import BECOME_CONTROLLER, DUAL_WRITE, INACTIVE, NO_EPOCH, STATE_POINTS
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.metadata_records import offset_of

#: As in `DriverStates.java`, which reports in the name of this host.
DRIVERS_HOST = 65_021
_CLUSTER_ID = "/cluster/id"


class MigrationEvidence:
    """Records it, and answers the operator's questions.

    cluster_id, controller_epoch, migration: the committed content of these znodes.
    is_claimed: /controller is that of a KRaft controller.
    """

    def __init__(self, journal: Journal, quorum: Quorum, voters: Sequence[int]) -> None:
        self.cluster_id, self.controller_epoch, self.migration = "", 0, znodes.MigrationZnode()
        self.is_claimed = self.has_migration_znode = False
        self._journal, self._quorum, self._voters = journal, quorum, voters
        self._states: dict[int, str] = {}
        #: The last value of /controller_epoch that each controller has written.
        self._claimed_epochs: dict[int, int] = {}
        #: The quorum's writes of metadata since the last `migration-written`.
        self._writes = 0

    @property
    def metadata(self) -> MetadataView:
        """The committed metadata of the side that decides."""
        return self._journal.metadata

    @property
    def last_committed_offset(self) -> int:
        """That of the quorum's last record that changes metadata."""
        return self._quorum.last_committed_offset

    def is_voter(self, node: int | None) -> bool:
        """Return whether a node is a KRaft controller."""
        return node in self._voters

    def dual_writers(self) -> list[int]:
        """Return the controllers whose driver is in DUAL_WRITE."""
        return [node for node in self._voters if self._states.get(node) == DUAL_WRITE]

    def leaders(self) -> list[int]:
        """Return the newest leader of the quorum, if it runs."""
        return list(filter(self._quorum.is_newest_leader, self._voters))

    def follows_leader(self, node: int) -> bool:
        """Return whether a controller's process is the newest leader, or knows it."""
        return self._quorum.replica(node).leader in self.leaders()

    def epoch_of(self, node: int) -> int:
        """Return the last quorum epoch that a controller has stored."""
        return self._quorum.replica(node).epoch

    def is_near(self, point: str) -> bool:
        """Return whether the next message may lead to this point. The JVM stops at a driver's state anyway."""
        match point:
            case "migration.claim-committed" | "migration.claimed":
                return BECOME_CONTROLLER in self._states.values()
            case "migration.written":
                return self.is_claimed and any(state != INACTIVE for state in self._states.values())
        return point not in STATE_POINTS.values()

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        self._states.pop(node, None)

    def take_driver_state(self, report: tuple[int, str]) -> None:
        """Take a report of `DriverStates`."""
        node, state = report
        if self._states.get(node, INACTIVE) != state:
            self._states[node] = state
            epoch = NO_EPOCH if state == INACTIVE else self.epoch_of(node)
            self._journal.add(ev.MigrationState, node, None, {"state": state}, leader_epoch=epoch)

    def before_commit(self) -> None:
        """The driver of the only voter writes what that has committed, but not yet synced."""
        if len(self._voters) == 1 and self._states.get(self._voters[0], INACTIVE) != INACTIVE:
            self._quorum.commit_alone(self._voters[0])

    def take_transaction(self, server: int, changes: Sequence[ZnodeChange], has_records: bool) -> None:
        """Take a committed transaction, after its metadata records."""
        written: Mapping[str, bytes | None] = {change.path: change.data for change in changes}
        first, end = offset_of(changes[0].zxid), offset_of(changes[0].zxid + 1)
        if self.is_claimed and has_records:
            self._writes += 1
        if data := written.get(_CLUSTER_ID):
            self.cluster_id = json.loads(data)["id"]
        if data := written.get(znodes.CONTROLLER_EPOCH):
            self.controller_epoch = int(data)
        if znodes.CONTROLLER in written:
            self._take_controller(server, written[znodes.CONTROLLER], first, end)
        if znodes.MIGRATION in written:
            self._take_migration(written[znodes.MIGRATION], first, end)

    def _take_controller(self, server: int, data: bytes | None, first: int, end: int) -> None:
        owner = None if data is None else json.loads(data)["brokerid"]
        was_claimed, self.is_claimed = self.is_claimed, owner in self._voters
        if owner is not None and self.is_claimed:
            self._claimed_epochs[owner] = epoch = self.controller_epoch
            value = {"next_offset": end, "epoch_start_offset": first}
            self._journal.add(ev.MigrationClaimed, owner, None, value, controller_epoch=epoch)
        elif was_claimed:
            self._journal.release(server)

    def _take_migration(self, data: bytes | None, first: int, end: int) -> None:
        self.has_migration_znode = data is not None
        if data is None:
            return
        held, before = json.loads(data), self.migration.kraft_metadata_offset
        self.migration = znodes.MigrationZnode(*(held[name] for name in znodes.MigrationZnode._fields))
        node, offset = self.migration.kraft_controller_id, self.migration.kraft_metadata_offset
        # The offset also advances with each no-op record of the quorum.
        if offset > before and (self._writes or before < self.last_committed_offset) and node in self._claimed_epochs:
            value = {"offset": offset, "writes": self._writes, "base_offset": first, "end_offset": end}
            self._journal.add(ev.MigrationWritten, node, None, value, controller_epoch=self._claimed_epochs[node])
            self._writes = 0
