"""Known bugs of the group coordinator: what it did, or would do without one of its guards."""

from fencepost.model.broker.group_coordinator import GroupCoordinator
from fencepost.model.broker.group_partition import GroupPartition
from fencepost.model.broker.group_state import Group
from fencepost.model.bugs.registry import KnownBug


class NoCommitFencing(GroupCoordinator):
    """Commits are taken from any instance, member and generation."""

    def is_fenced_instance(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Never."""
        return False

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Never."""
        return False

    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        """Never."""
        return False


class NoGenerationCheck(GroupCoordinator):
    """Commits are taken from members in any generation."""

    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        """Never."""
        return False


class NoMemberAndGenerationCheck(GroupCoordinator):
    """Commits are taken from members that were removed: without the second check, the first is masked."""

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Never."""
        return False

    def is_illegal_generation(self, group: Group, generation: int) -> bool:
        """Never."""
        return False


class NoInstanceAndMemberCheck(GroupCoordinator):
    """Commits are taken from static members whose instance id another member holds by now."""

    def is_fenced_instance(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Never."""
        return False

    def is_unknown_member(self, group: Group, instance_id: str | None, member_id: str) -> bool:
        """Never."""
        return False


class NoCoordinatorEpoch(GroupCoordinator):
    """Elections and resignations are obeyed in whatever order they are handled; what is owned is not loaded again."""

    def is_overtaken(self, partition: int, epoch: int) -> bool:
        """Never."""
        return False

    def is_cache_current(self, shard: GroupPartition, epoch: int) -> bool:
        """Always."""
        return True


class ServeAfterPartialLoad(GroupCoordinator):
    """A partition is served though its loading stopped early."""

    def is_loaded(self, position: int, end_offset: int, error: str | None) -> bool:
        """After the first step already."""
        return True


class CompleteByOffsetOnly(GroupCoordinator):
    """A high watermark completes writes whatever log it is of."""

    def is_from_other_epoch(self, shard: GroupPartition, leader_epoch: int) -> bool:
        """Nobody looks."""
        return False


_STALE = "CommittedOffsetNeverOverwrittenByStaleGeneration"
_SOURCE = "GroupCoordinator.validateOffsetCommit; KIP-345 commits 0f995ba6be1, 9fa331b811d"

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "OFFSET-COMMIT-FENCING", "any",
        "The coordinator does not fence offset commits at all. It accepts old generations and replaced static members, "
        "so a zombie consumer overwrites its successor's position.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"), (NoCommitFencing,),
    ),
    KnownBug(
        "OFFSET-COMMIT-FENCING-GENERATION", "any",
        "The coordinator accepts an offset commit from a member's old generation.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"), (NoGenerationCheck,),
    ),
    KnownBug(
        "OFFSET-COMMIT-FENCING-MEMBER", "any",
        "The coordinator accepts an offset commit from a removed member.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"), (NoMemberAndGenerationCheck,),
    ),
    KnownBug(
        "OFFSET-COMMIT-FENCING-INSTANCE", "any",
        "The coordinator accepts an offset commit from a replaced static member. Another member now holds its "
        "group.instance.id.",
        _SOURCE,
        (_STALE, "AtMostOnceOwner"), (NoInstanceAndMemberCheck,),
    ),
    KnownBug(
        "KAFKA-10614", "any",
        "A group coordinator handles elections and resignations out of order. A late resignation wipes its cache, or "
        "it serves a stale cache in a new epoch.",
        "commit c72ce005e70",
        ("CommittedOffsetReadable", "GroupEventuallyJoined"), (NoCoordinatorEpoch,), ("CommitEventuallyReadable",),
    ),
    KnownBug(
        "KAFKA-16030", "any",
        "A group coordinator serves a partition that it loaded only partly. It returns old offsets as the committed "
        "ones.",
        "commit 46132860765",
        ("CommittedOffsetReadable",), (ServeAfterPartialLoad,),
    ),
    KnownBug(
        "KAFKA-20634", "any",
        "A deposed group coordinator acknowledges an offset commit that was truncated. It only checks that the high "
        "watermark, now the new leader's, has passed the offset of the record.",
        "PR apache/kafka#22444",
        ("CommittedOffsetReadable", "NoAckedRecordLost"), (CompleteByOffsetOnly,),
        kafka_config=(("offsets.commit.timeout.ms", "5000"),),
    ),
)
