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
        "A controller is told that it leads before it has replayed what was committed before its epoch, and decides "
        "from an old state.",
        "commit 3f4816dd3ea", ("ControllerStateIsPrefix",), (ClaimsBeforeItHasReplayed,)),
    KnownBug(
        "KAFKA-17333", "kraft",
        "A controller that is started again becomes active in the epoch that it led before, which is over for it.",
        "commit 7b6d4fbc572", ("SingleControllerPerEpoch",), (ClaimsWhatItHadBefore,)),
    KnownBug(
        "KAFKA-14457", "kraft",
        "The controller answers what changes nothing from its own uncommitted state; a new leader without that record "
        "makes it a state that never was.",
        "ControllerWriteEvent of QuorumController; commit 44b3177a087",
        ("AcknowledgedMetadataWrite",), (ShowsWhatIsNotCommitted,)),
    KnownBug(
        "KAFKA-13114", "kraft",
        "A controller that loses its leadership keeps what it had applied and what was never committed.",
        "commit 4efd9bf0cfd", ("StateMachineDeterminism",), (KeepsWhatIsNotCommitted,)),
    KnownBug(
        "KAFKA-13104", "kraft",
        "A controller gives up after an exception, but its replica goes on leading the quorum: nobody controls the "
        "cluster. (To be found it takes the fault controller-exception.)",
        "commit 56ef910358e", ("ControllerAvailability",), (StaysTheQuorumsLeader,),
        ("ControllerBoundedTime",), faults=("controller-exception",)),
    KnownBug(
        "KAFKA-14618", "kraft",
        "A snapshot is named by the last offset in it, not by the one after that: whoever loads it applies the last "
        "record twice.",
        "commit 058d8d530b0", ("SnapshotEquivalence",), (NamesSnapshotsByTheirLastOffset,)),
    KnownBug(
        "KAFKA-14238", "kraft",
        "The metadata log is deleted past the latest snapshot, so that a part of the metadata is nowhere.",
        "commit b166ac43cb6", ("SnapshotAtLogStart",), (DeletesPastSnapshots,)),
    KnownBug(
        "KAFKA-13968", "kraft",
        "A broker that starts writes a snapshot of the metadata after each batch that it applies, until it is let in.",
        "PR apache/kafka#12265; commit 98726c2bac8", ("NoSnapshotWhileStarting",), (SnapshotsWhileItStarts,)),
    KnownBug(
        "KAFKA-20839", "kraft",
        "The first controller of a new cluster is deposed before its first records are committed. Active again, it "
        "takes the log for one that has them: the cluster has no metadata.version.",
        "PR apache/kafka#22954, review", ("BootstrapRecordsPresent",), (RemembersWhatItTookBack,)),
)
