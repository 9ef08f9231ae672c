"""Known bugs of how a controller, its state and the metadata log go together: who may claim, who must resign, what is
committed, and what a snapshot holds."""

from fencepost.model.broker.metadata_loader import MetadataLoader
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.protocol.raft import RaftBatch, SnapshotId
from fencepost.model.raft.core import LEADER
from fencepost.model.raft.replica import RaftReplica


class ClaimsBeforeItHasReplayed(RaftReplica):
    """The controller beside a new leader becomes active at once, whatever it has yet to replay."""

    def may_claim(self, next_offset: int, epoch_start_offset: int) -> bool:
        """Always."""
        return True


class ClaimsWhatItHadBefore(RaftReplica):
    """A restarted leader, which resigns, is announced as the leader that it was."""

    def may_notify_listeners(self, state: str) -> bool:
        """Of everybody but a new leader."""
        return state != LEADER


class ShowsWhatIsNotCommitted(QuorumController):
    """An operation that writes nothing is answered at once, from the optimistic state."""

    def must_wait_for_pending(self) -> bool:
        """Never."""
        return False


class KeepsWhatIsNotCommitted(QuorumController):
    """A deposed controller goes on with a state that never was. Kafka's did where an operation was committed in part,
    for it could go back to whole operations only; the operations of campaigns fit into one batch, so here it always
    does."""

    def roll_back_uncommitted(self) -> None:
        """Nothing."""


class RemembersWhatItTookBack(QuorumController):
    """That the log was empty is noted outside of the state that goes back: records that never were count, too."""

    _has_applied = False

    def has_bootstrap_records(self) -> bool:
        """As soon as any record was applied, committed or not."""
        had_applied, self._has_applied = self._has_applied, True
        return had_applied or super().has_bootstrap_records()


class SnapshotsWhileItStarts(MetadataLoader):
    """Nothing is published yet, so that each batch seems to bring another metadata.version, which takes a snapshot."""

    def is_snapshot_due(self, batch: RaftBatch) -> bool:
        """After each batch until then."""
        return super().is_snapshot_due(batch) or (not self._publishing and self._snapshots.is_committed(batch))


class StaysTheQuorumsLeader(QuorumController):
    """A controller that gives up says so to nobody, and nobody else can take over while its replica leads."""

    def resign_from_quorum(self, epoch: int) -> None:
        """Nothing."""


class NamesSnapshotsByTheirLastOffset(QuorumController):
    """A snapshot's name is one lower than the log takes it for."""

    def snapshot_end(self, batch: RaftBatch) -> int:
        """Inclusive."""
        return batch.end_offset - 1


class DeletesPastSnapshots(RaftReplica):
    """The log is kept short by its size, as a topic's is."""

    def delete_old_records(self, latest: SnapshotId) -> bool:
        """Everything committed goes, whether a snapshot holds it or not."""
        assert self.high_watermark is not None, "a snapshot was made, so something is committed"
        self.log.delete_records_before(self.high_watermark)
        return True


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-15345", "kraft",
        "A controller becomes active before it has replayed the committed log. It then makes decisions from stale "
        "state.",
        "commit 3f4816dd3ea",
        ("ControllerStateIsPrefix",), (ClaimsBeforeItHasReplayed,),
    ),
    KnownBug(
        "KAFKA-17333", "kraft",
        "A restarted controller becomes active again in its old epoch. Its Raft replica has already resigned from that "
        "epoch.",
        "commit 7b6d4fbc572",
        ("SingleControllerPerEpoch",), (ClaimsWhatItHadBefore,),
    ),
    KnownBug(
        "KAFKA-14457", "kraft",
        "The controller answers a no-op request from uncommitted state. If the next leader lacks that record, the "
        "client has seen a state that never existed.",
        "ControllerWriteEvent of QuorumController; commit 44b3177a087",
        ("AcknowledgedMetadataWrite",), (ShowsWhatIsNotCommitted,),
    ),
    KnownBug(
        "KAFKA-13114", "kraft",
        "A deposed controller keeps changes that were never committed.",
        "commit 4efd9bf0cfd",
        ("StateMachineDeterminism",), (KeepsWhatIsNotCommitted,),
    ),
    KnownBug(
        "KAFKA-13104", "kraft",
        "A controller steps down after an exception but stays Raft leader. The cluster then has no active controller. "
        "Finding this needs the fault controller-exception.",
        "commit 56ef910358e",
        ("ControllerAvailability",), (StaysTheQuorumsLeader,), ("ControllerBoundedTime",),
        faults=("controller-exception",),
    ),
    KnownBug(
        "KAFKA-14618", "kraft",
        "The end offset of a snapshot is off by one. It names the last included record, so a node that loads the "
        "snapshot applies that record twice.",
        "commit 058d8d530b0",
        ("SnapshotEquivalence",), (NamesSnapshotsByTheirLastOffset,),
    ),
    KnownBug(
        "KAFKA-14238", "kraft",
        "The metadata log is deleted beyond the latest snapshot. Part of the metadata is then in neither the log nor a "
        "snapshot.",
        "commit b166ac43cb6",
        ("SnapshotAtLogStart",), (DeletesPastSnapshots,),
    ),
    KnownBug(
        "KAFKA-13968", "kraft",
        "A starting broker writes a metadata snapshot after every batch. It stops only when it first publishes its "
        "metadata.",
        "PR apache/kafka#12265; commit 98726c2bac8",
        ("NoSnapshotWhileStarting",), (SnapshotsWhileItStarts,),
    ),
    KnownBug(
        "KAFKA-20839", "kraft",
        "A new cluster can end up without metadata.version. Its first controller is deposed before the bootstrap "
        "records are committed. When it is active again, it assumes that the log has them.",
        "PR apache/kafka#22954, review",
        ("BootstrapRecordsPresent",), (RemembersWhatItTookBack,),
    ),
)
