"""Published bugs of share groups (KIP-932), in leaders, group coordinators and share coordinators."""

from itertools import takewhile

from fencepost.model.broker.share.administration import ShareGroups
from fencepost.model.broker.share.coordinator import ShareCoordinator
from fencepost.model.broker.share.partition import SharePartition
from fencepost.model.broker.share.state_log import StateShard
from fencepost.model.bugs.registry import KnownBug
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


def _bug(ticket: int, pull_request: int, what: str, rule: str, patch: type, also: tuple[str, ...] = ()) -> KnownBug:
    source = f"apache/kafka pull request {pull_request}"
    return KnownBug(f"KAFKA-{ticket}", "kraft", what, source, (rule,), (patch,), also, workload="share")


BUGS = (
    _bug(
        17796,
        17580,
        "A share coordinator forgets the epoch of a new leader. It keeps the epoch of a read only in memory, so its "
        "successor accepts the writes of the deposed leader.",
        "ShareStateMatchesLog",
        KeepsEpochInMemory,
        ("ShareLeaderFenced",),
    ),
    _bug(
        19337,
        19843,
        "A share coordinator forgets a new state epoch. It writes an update, which has no field for it. In Kafka a "
        "write brought that epoch; in the model, where no write does, an initialisation brings it.",
        "ShareStateMatchesLog",
        UpdatesStateEpoch,
        ("ShareLeaderFenced", "ShareRecordDelivered"),
    ),
    _bug(
        19695,
        20516,
        "The state topic of share groups grows for ever. The last snapshot of a deleted topic holds back its pruning.",
        "ShareStatePruned",
        KeepsDeletedSnapshot,
    ),
    _bug(
        19953,
        21050,
        "A closed share consumer keeps records locked. Their release stops at the first record of another member.",
        "ShareLockEnds",
        StopsReleasingEarly,
    ),
    _bug(
        19954,
        21051,
        "A share group gets finished records again. After a reload with the start offset inside a batch, the leader "
        "acquires that batch from its first offset.",
        "ShareOneHolder",
        AcquiresWholeBatch,
    ),
    _bug(
        20742,
        22714,
        "A share group skips the first records of an added partition. The partition starts at `latest`, although the "
        "group was reading its topic already.",
        "ShareRecordDelivered",
        ResetsAddedPartition,
    ),
)
