"""Published bugs of share groups (KIP-932), in leaders, group coordinators and share coordinators."""

from functools import partial
from itertools import takewhile

from fencepost.model.broker.share.administration import ShareGroups
from fencepost.model.broker.share.coordinator import ShareCoordinator
from fencepost.model.broker.share.partition import SharePartition
from fencepost.model.broker.share.state_log import StateShard
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.protocol.records import RecordBatch
from fencepost.model.protocol.share_group import UNSET, ShareKey, ShareState


class KeepsEpochInMemory(ShareCoordinator):
    """A read writes nothing."""

    def store_leader_epoch(self, shard: StateShard, key: ShareKey, state: ShareState) -> str | None:
        shard.states[key] = state
        return None


class UpdatesStateEpoch(ShareCoordinator):
    """Only the number of updates decides about a snapshot."""

    def fits_update(self, old: ShareState, new: ShareState) -> bool:
        return True


class KeepsDeletedSnapshot(ShareCoordinator):
    """A tombstone leaves the offset of the key's snapshot."""

    def forget(self, shard: StateShard, key: ShareKey) -> None:
        shard.states.pop(key, None)


class StopsReleasingEarly(SharePartition):
    """The search for a member's records ends at the first one of another member."""

    def held_by(self, member: str) -> list[int]:
        held = sorted(offset for offset, record in self.records.items() if record.holder is not None)
        return list(takewhile(lambda offset: self.records[offset].holder == member, held))


class AcquiresWholeBatch(SharePartition):
    """While only loaded ranges are in flight, the first batch is acquired from its base offset."""

    def first_candidate(self, offset: int, batch: RecordBatch) -> int:
        is_just_loaded = bool(self.records) and not any(record.until_us for record in self.records.values())
        return min(offset, batch.base_offset) if is_just_loaded else offset


class ResetsAddedPartition(ShareGroups):
    """Every new partition follows share.auto.offset.reset."""

    def first_offset(self, is_added: bool) -> int:
        return UNSET


class InitializesAgain(ShareCoordinator):
    """Every initialisation replaces the state, unless its epoch is lower."""

    def may_overwrite(self, state: ShareState, state_epoch: int) -> bool:
        return state_epoch >= state.state_epoch


_bug = partial(KnownBug, workload="share", condition=Condition.SHARE_GROUPS)


BUGS = (
    _bug(
        "KAFKA-17796",
        "kraft",
        "A share coordinator forgets the epoch of a new leader. It keeps the epoch of a read only in memory, so its "
        "successor accepts the writes of the deposed leader.",
        "apache/kafka pull request 17580",
        ("ShareStateMatchesLog",),
        (KeepsEpochInMemory,),
        ("ShareLeaderFenced",),
        releases=Affected(note="Fixed during the development of 4.0."),
    ),
    _bug(
        "KAFKA-19337",
        "kraft",
        "A share coordinator forgets a new state epoch. It writes an update, which has no field for it. In Kafka a "
        "write brought that epoch; in the model, where no write does, an initialisation brings it.",
        "apache/kafka pull request 19843",
        ("ShareStateMatchesLog",),
        (UpdatesStateEpoch,),
        ("ShareLeaderFenced", "ShareRecordDelivered"),
        releases=Affected(note="Fixed during the development of 4.1."),
    ),
    _bug(
        "KAFKA-19695",
        "kraft",
        "The state topic of share groups grows for ever. The last snapshot of a deleted topic holds back its pruning.",
        "apache/kafka pull request 20516",
        ("ShareStatePruned",),
        (KeepsDeletedSnapshot,),
        releases=Affected(first="4.1", fixed=("4.1.1", "4.2.0")),
        harm="the state topic of share groups grows for ever",
    ),
    _bug(
        "KAFKA-19953",
        "kraft",
        "A closed share consumer keeps records locked. Their release stops at the first record of another member.",
        "apache/kafka pull request 21050",
        ("ShareLockEnds",),
        (StopsReleasingEarly,),
        releases=Affected(first="4.1", fixed=("4.2.0",)),
        harm="a closed share consumer keeps records locked",
    ),
    _bug(
        "KAFKA-19954",
        "kraft",
        "A share group gets finished records again. After a reload with the start offset inside a batch, the leader "
        "acquires that batch from its first offset.",
        "apache/kafka pull request 21051",
        ("ShareOneHolder",),
        (AcquiresWholeBatch,),
        releases=Affected(first="4.1", fixed=("4.2.0",)),
        harm="a share group gets finished records again",
        stake=Stake.DELIVERY,
    ),
    _bug(
        "KAFKA-20742",
        "kraft",
        "A share group skips the first records of an added partition. The partition starts at `latest`, although the "
        "group was reading its topic already.",
        "apache/kafka pull request 22714",
        ("ShareRecordDelivered",),
        (ResetsAddedPartition,),
        releases=Affected(first="4.1", fixed=("4.4.0",)),
        harm="a share group skips the first records of an added partition",
        stake=Stake.DELIVERY,
    ),
    _bug(
        "SHARE-LATE-INIT",
        "kraft",
        "A repeated or late initialisation replaces a share-partition's newer state.",
        "ShareCoordinatorShard.initializeState",
        (),
        (InitializesAgain,),
        releases=Affected(
            first="4.1",
            seen=("4.4.0",),
            caveat="only in virtual time",
            read=("4.1.0", "4.3.1"),
            ticket="KAFKA-21516",
            merged=("trunk",),
        ),
        harm="a share group skips records, or gets finished ones again",
        stake=Stake.DELIVERY,
        also=("ShareAcknowledgementKept", "ShareRecordDelivered"),
        trigger="A share-partition gets a state without any progress after a confirmed accept or reject, and no reset "
        "is between them. It concerns that group and partition.",
    ),
    _bug(
        "SHARE-LATE-WRITE",
        "kraft",
        "A late write or deletion undoes a share-partition's newer state. The last start offset wins.",
        "ShareCoordinatorShard.writeState and deleteState",
        (),
        (),
        releases=Affected(first="4.1", read=("4.1.0", "4.3.1")),
        harm="a share group gets finished records again",
        stake=Stake.DELIVERY,
    ),
    _bug(
        "SHARE-RESET-FENCE",
        "kraft",
        "A reset stores no leader epoch. After pruning and a failover, the share coordinator accepts a deposed leader.",
        "ShareGroupOffset.fromRequest and ShareCoordinatorShard.leaderEpochMap",
        (),
        (),
        releases=Affected(first="4.1", read=("4.3.0",)),
        condition=Condition.SHARE_GROUPS,
        harm="after a reset, a deposed leader can overwrite a share group's state",
        stake=Stake.DELIVERY,
    ),
    _bug(
        "SHARE-STATE-RETENTION",
        "kraft",
        "The brokers' log.retention.bytes applies to __share_group_state.",
        "ShareCoordinatorService.shareGroupStateTopicConfigs",
        (),
        (),
        releases=Affected(first="4.1", seen=("4.4.0",), read=("4.1.0", "4.3.1")),
        harm="retention deletes a share group's state, and after the next load the group gets no records",
        workaround="set retention.bytes=-1 on that topic",
        stake=Stake.DELIVERY,
        also=("ShareRecordDelivered", "ShareAcknowledgementKept", "ShareMemberIsServed"),
        trigger="A replica of __share_group_state loses its start while it exceeds its broker's log.retention.bytes. "
        "It concerns the partitions whose state it stores.",
    ),
)
