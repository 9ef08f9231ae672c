"""Known bugs of the group coordinator: real ones, and checks that are removed on purpose."""

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_loads import Load
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.classic_state import Group, Member
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition, Offsets
from fencepost.model.broker.groups.records import GroupValue, OffsetValue
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.configuration.modelled import BYTES_PER_RECORD
from fencepost.model.protocol.group import OffsetFetchRequest


class NoCommitFencing(GroupCoordinator):
    """Commits are accepted from any instance, member and generation."""

    def is_fenced_instance(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        return False

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        return False

    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        return False


class NoGenerationCheck(GroupCoordinator):
    """Commits are accepted with any generation."""

    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        return False


class NoMemberAndGenerationCheck(GroupCoordinator):
    """Commits are accepted from removed members. The generation check is removed too, because it would hide that."""

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        return False

    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        return False


class NoInstanceAndMemberCheck(GroupCoordinator):
    """Commits are accepted from static members that were replaced."""

    def is_fenced_instance(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        return False

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        return False


class ReordersRoleChanges(GroupCoordinator):
    """An election or a resignation can overtake one that waits for a busy thread."""

    def keeps_order(self) -> bool:
        return False


class NoCoordinatorEpoch(GroupCoordinator):
    """Elections and resignations are applied in any order, and a loaded partition is never reloaded."""

    def is_overtaken(self, partition: int, epoch: int) -> bool:
        return False

    def is_cache_current(self, shard: GroupPartition, epoch: int) -> bool:
        return True


class ServeAfterPartialLoad(GroupCoordinator):
    """A partition is served after the first step of its load."""

    def is_loaded(self, position: int, end_offset: int, error: str | None) -> bool:
        return True


class CompleteByOffsetOnly(GroupCoordinator):
    """A high watermark completes pending writes even if it belongs to another leader epoch."""

    def is_from_other_epoch(self, shard: GroupPartition, leader_epoch: int) -> bool:
        return False


_STALE = "CommittedOffsetNeverOverwrittenByStaleGeneration"
_SOURCE = "GroupCoordinator.validateOffsetCommit; KIP-345 commits 0f995ba6be1, 9fa331b811d"


class ExpiresOffsetsInUse(GroupCoordinator):
    """An offset's retention counts from its commit, even while the group's members read the partition."""

    def unused_since_us(self, group: AnyGroup, topic: str, commit: OffsetValue) -> int | None:
        return commit.commit_us


class NeverGrowsLoadBuffer(GroupCoordinator):
    """A load makes no progress at a batch that is larger than offsets.load.buffer.size."""

    def _read(self, load: Load[GroupPartition]) -> None:
        _, first_batch, _ = self._log.read_log(OFFSETS_TOPIC, load.shard.index, load.position, 1)
        if len(first_batch) * BYTES_PER_RECORD <= self._config.offsets_load_buffer_size:
            super()._read(load)


class StoresOldStaticMember(GroupMembership):
    """The new member id of a returning static member is only in memory."""

    @staticmethod
    def _with_replacement(group: Group, old: Member, new: Member) -> GroupValue:
        return GroupMembership._with_replacement(group, old, old)


class DeletesGroupWithPendingOffsets(GroupCoordinator):
    """The expiry of offsets deletes an empty group whose only offsets are in an open transaction.

    A fetch then finds no group, until a member or another commit creates it again. In Kafka that outlasts a failover.
    """

    #: The pending offsets of the groups that were deleted.
    _orphans: tuple[OffsetValue, ...] = ()

    def _expire(self, shard: GroupPartition) -> None:
        super()._expire(shard)
        committed = {group_id for group_id, _ in shard.latest}
        for offsets in shard.pending.values():
            for key, (_, commit) in offsets.items():
                if key.group not in committed and not shard.group(key.group).members:
                    self._orphans = (*self._orphans, commit)

    def visible_offsets(self, shard: GroupPartition, request: OffsetFetchRequest) -> Offsets:
        offsets = super().visible_offsets(shard, request)
        own = [commit for (group_id, _), commit in offsets.items() if group_id == request.group]
        is_deleted = own and all(commit in self._orphans for commit in own) and not shard.group(request.group).members
        return {} if is_deleted else offsets


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "OFFSET-COMMIT-FENCING",
        "any",
        "The coordinator does not fence offset commits at all. It accepts old generations and replaced static members, "
        "so a zombie consumer overwrites its successor's position.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"),
        (NoCommitFencing,),
        releases=Affected(
            note="The coordinator has always checked the generation, and it checks the instance id since 2.3.0 "
            "added static members."
        ),
    ),
    KnownBug(
        "OFFSET-COMMIT-FENCING-GENERATION",
        "any",
        "The coordinator accepts an offset commit from a member's old generation.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"),
        (NoGenerationCheck,),
        releases=Affected(note="GroupCoordinator.validateOffsetCommit has this check."),
    ),
    KnownBug(
        "OFFSET-COMMIT-FENCING-MEMBER",
        "any",
        "The coordinator accepts an offset commit from a removed member.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"),
        (NoMemberAndGenerationCheck,),
        releases=Affected(note="GroupCoordinator.validateOffsetCommit has this check."),
    ),
    KnownBug(
        "OFFSET-COMMIT-FENCING-INSTANCE",
        "any",
        "The coordinator accepts an offset commit from a replaced static member. Another member now holds its "
        "group.instance.id.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"),
        (NoInstanceAndMemberCheck,),
        releases=Affected(note="The check came with static members, in 2.3.0 (KIP-345)."),
    ),
    KnownBug(
        "KAFKA-10614",
        "any",
        "A group coordinator handles elections and resignations out of order. A late resignation wipes its cache, or "
        "it serves a stale cache in a new epoch.",
        "commit c72ce005e70",
        ("CommittedOffsetReadable", "GroupEventuallyJoined"),
        (NoCoordinatorEpoch, ReordersRoleChanges),
        ("CommitEventuallyReadable",),
        releases=Affected(fixed=("2.8.1", "3.0.0")),
    ),
    KnownBug(
        "KAFKA-16030",
        "any",
        "A group coordinator serves a partition that it loaded only partly. It returns old offsets as the committed "
        "ones.",
        "commit 46132860765",
        ("CommittedOffsetReadable",),
        (ServeAfterPartialLoad,),
        releases=Affected(note="Only the early access of the new group coordinator had it, before 3.7.0."),
    ),
    KnownBug(
        "KAFKA-20634",
        "any",
        "A deposed group coordinator acknowledges an offset commit that was truncated. It only checks that the high "
        "watermark, now the new leader's, has passed the offset of the record.",
        "PR apache/kafka#22444",
        ("CommittedOffsetReadable", "NoAckedRecordLost"),
        (CompleteByOffsetOnly,),
        kafka_config=(("offsets.commit.timeout.ms", "5000"),),
        releases=Affected(first="4.0", fixed=("4.2.2", "4.3.1")),
        condition=Condition.REPLICATED_OFFSETS,
        harm="a deposed coordinator acknowledges a commit that is lost",
        stake=Stake.DELIVERY,
    ),
    KnownBug(
        "KAFKA-4682",
        "any",
        "The committed offsets of an active group expire. A consumer of a quiet partition loses its position at the "
        "next rebalance.",
        "KIP-211; commit 418a91b5d4e",
        ("OffsetInUseNeverExpires",),
        (ExpiresOffsetsInUse,),
        releases=Affected(fixed=("2.1.0",)),
    ),
    KnownBug(
        "KAFKA-7286",
        "any",
        "A coordinator never finishes loading a batch that exceeds its buffer. Its groups get "
        "COORDINATOR_LOAD_IN_PROGRESS for ever.",
        "commit 4a5cba87bcd",
        ("CoordinatorBoundedTime", "NamedStateExists"),
        (NeverGrowsLoadBuffer,),
        releases=Affected(fixed=("2.0.1", "2.1.0")),
    ),
    KnownBug(
        "KAFKA-10284",
        "any",
        "The new id of a restarted static member is not stored. The next coordinator loads the old id, and fences the "
        "running member.",
        "commit 7ca299b8c0f",
        ("GroupStateMatchesLog",),
        (StoresOldStaticMember,),
        releases=Affected(first="2.3", fixed=("2.6.1", "2.7.0")),
    ),
    KnownBug(
        "GROUP-KEPT-CACHE",
        "any",
        "A group coordinator keeps its cache after a gap in its epochs. Kafka relies on the order of a partition's "
        "events, which the model keeps only from 4.0 on.",
        "CoordinatorRuntime.scheduleLoadOperation",
        (),
        (),
        releases=Affected(first="0.9", read=("3.9", "4.0")),
        condition=Condition.REPLICATED_OFFSETS,
        harm="a coordinator that missed an epoch does not reload; no harm is known",
    ),
    KnownBug(
        "GROUP-UNFENCED-APPEND",
        "any",
        "A coordinator's append does not check the leader epoch. Kafka relies on the order of a partition's events, "
        "which the model does not keep.",
        "CoordinatorPartitionWriter.append",
        (),
        (),
        releases=Affected(first="0.9", read=("3.9", "4.0")),
        condition=Condition.REPLICATED_OFFSETS,
        harm="a coordinator can write in a later epoch than its own; no harm is known",
    ),
    KnownBug(
        "GROUP-PARTIAL-LOAD",
        "any",
        "The classic group coordinator serves a partition whose load has stopped early. KAFKA-16030 fixed that in the"
        " new coordinator.",
        "GroupMetadataManager.doLoadGroupsAndOffsets",
        (),
        (),
        releases=Affected(first="0.9", fixed=("4.0.0",), read=("3.9",)),
        harm="a coordinator returns old offsets after a failed load",
        stake=Stake.DELIVERY,
    ),
    KnownBug(
        "GROUP-UNREPLICATED-DELETION",
        "any",
        "The classic group coordinator acknowledges a deletion of offsets before it is replicated. It appends the "
        "tombstones without waiting, as for an expiry, so its successor can load the offsets again.",
        "GroupMetadataManager.cleanupGroupMetadata",
        (),
        (),
        also=("CommittedOffsetReadable", "DeletedOffsetStaysDeleted"),
        releases=Affected(first="1.1", fixed=("4.0.0",), seen=("3.9.1",), caveat="in virtual time only", read=("3.9",)),
        condition=Condition.REPLICATED_OFFSETS,
        harm="deleted offsets return after a failover, so a consumer resumes from them",
        stake=Stake.DELIVERY,
        trigger="A deletion is acknowledged without the promise of copies, and the next leader of its partition lacks "
        "the tombstone. It concerns the reads that miss that deletion.",
    ),
    KnownBug(
        "GROUP-PENDING-DELETION",
        "any",
        "The classic group coordinator deletes an offset of an open transaction only from memory. It writes a "
        "tombstone only if the partition has a committed offset, so its log and its answers differ after the commit.",
        "GroupMetadata.removeOffsets; the new coordinator writes that tombstone (KAFKA-14505); JIRA was not searched",
        (),
        (),
        also=("StableOffsetFetch",),
        releases=Affected(
            first="2.4",
            fixed=("4.0.0",),
            seen=("3.9.1",),
            caveat="in virtual time only",
            read=("3.9",),
            note="Its schedule ends before the failover that brings the offset back.",
        ),
        harm="an offset that is deleted during its transaction stays in the log, so a failover can bring it back",
        workaround="stop a group's transactional producers before you delete its offsets",
        stake=Stake.DELIVERY,
        trigger="A deletion of an offset is acknowledged without a tombstone while the offset's transaction is open. "
        "It concerns the reads that miss that offset.",
        feature="transactions",
    ),
    KnownBug(
        "LATE-SYNC-GROUP",
        "any",
        "A coordinator accepts a late SyncGroup for its predecessor's generation. A generation is stored only with its "
        "assignment, so its number is used again. The members that it omits get no bytes, and their polls throw.",
        "GroupCoordinator.doSyncGroup and ConsumerCoordinator.onJoinComplete in 3.9",
        (),
        (),
        also=("NoSpuriousFatalError",),
        releases=Affected(first="0.9", seen=("3.9.1",), caveat="in virtual time only"),
        harm="after a coordinator's failover, a consumer can end with IllegalStateException",
        symptom="the coordinator logs `Setting empty assignments for members`",
        stake=Stake.SERVICE,
        trigger="A SyncGroup assigns to the members of an earlier generation with the present one's number. It "
        "concerns the group's next IllegalStateExceptions, one for each omitted member.",
    ),
    KnownBug(
        "KAFKA-19163",
        "kraft",
        "The expiry of offsets deletes a group whose only offsets are in an open transaction. After the commit, a "
        "fetch finds no group, and returns no offset.",
        "PR apache/kafka#19496; OffsetMetadataManager.cleanupExpiredOffsets",
        ("CommittedOffsetReadable", "StableOffsetFetch", "CommittedOffsetLinearizable"),
        (DeletesGroupWithPendingOffsets,),
        kafka_config=(("offsets.retention.check.interval.ms", "500"),),
        workload="transactions",
        releases=Affected(first="4.0", fixed=("4.0.1", "4.1.0"), seen=("4.0.0",), caveat="only in virtual time"),
        condition=Condition.TRANSACTIONS,
        harm="the first offsets that a transaction commits for a group without members can be lost",
        stake=Stake.DELIVERY,
        trigger="A group expires between a transaction's offsets and its marker. It concerns that group.",
    ),
)
