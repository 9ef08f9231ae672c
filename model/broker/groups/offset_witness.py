"""The evidence about committed offsets: the records that a group coordinator hands to its log."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Any, Literal, NamedTuple
from zlib import crc32

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer_records import GROUP, ConsumerKey
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition, KeyValue
from fencepost.model.broker.groups.records import GroupKey, OffsetKey, OffsetValue
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.consumer_group import CONSUMER
from fencepost.model.protocol.group import TopicPartition, partition_name
from fencepost.model.protocol.records import Record

#: The reason that a coordinator gives for a tombstone. The checkers verify it.
Removal = Literal["expiry", "topic", "offsets", "group"]


class Decision(NamedTuple):
    """Where and when a coordinator has decided to write some records.

    partition, epoch: those of the coordinator. why: of the tombstones.
    time_us: set if the records may have waited in a batch since then.
    """

    partition: int
    epoch: int
    why: Removal
    time_us: int | None = None


def attachments(commits: Iterable[tuple[TopicPartition, int, str]]) -> dict[str, Any]:
    """Return the field `attached` for (partition, leader epoch, metadata), or nothing if no offset has either."""
    attached = {
        partition_name(partition): [epoch, crc32(text.encode())]
        for partition, epoch, text in commits
        if epoch >= 0 or text
    }
    return {"attached": attached} if attached else {}


class WitnessedLog:
    """The coordinator's only access to its `CoordinatorLog`. shards: its state, by partition."""

    def __init__(self, node: Node, log: CoordinatorLog, shards: Mapping[int, GroupPartition]) -> None:
        self._node, self._log, self._shards = node, log, shards

    @property
    def read_log(self) -> Callable[..., tuple[str | None, tuple[Record, ...], int]]:
        return self._log.read_log

    verify = property(attrgetter("_log.verify"))
    append_marker = property(attrgetter("_log.append_marker"))

    def append_records(
        self,
        topic: str,
        index: int,
        records: list[KeyValue],
        epoch: int,
        *rest: Any,
        transaction: TransactionalWrite | None = None,
        why: Removal = "offsets",
        needs_min_isr: bool = True,
    ) -> int:
        """Like `CoordinatorLog.append_records`. The context must end with the `Write`."""
        base_offset = self._log.append_records(
            topic, index, records, epoch, *rest, transaction=transaction, needs_min_isr=needs_min_isr
        )
        shard = self._shards.get(index)
        decision = Decision(index, shard.epoch if shard else epoch, why)
        if base_offset >= 0:
            find_group = shard.find_group if shard else dict[str, AnyGroup]().get
            record_commits(self._node, decision, records, base_offset, find_group, transaction)
        error = rest[-1].error if base_offset < 0 else None
        record_tombstones(self._node, decision._replace(epoch=epoch), records, base_offset, error)
        return base_offset


def record_tombstones(
    node: Node, decision: Decision, records: Sequence[KeyValue], base_offset: int, error: str | None
) -> None:
    """Record the tombstones of offsets and groups among the records. error: that of a refused append."""
    for position, (key, stored) in enumerate(records, base_offset):
        if stored is not None:
            continue
        if isinstance(key, OffsetKey):
            _record_tombstone(node, decision, key.group, partition_name(key.partition), position, error)
        # The record of a group is also removed when the group changes its protocol.
        elif decision.why in ("group", "expiry") and (
            isinstance(key, GroupKey) or (isinstance(key, ConsumerKey) and key.table == GROUP)
        ):
            _record_tombstone(node, decision, key.group, None, position, error)


def _record_tombstone(
    node: Node, decision: Decision, group: str, of: str | None, offset: int, error: str | None
) -> None:
    value = {
        "of": of,
        "partition": f"{OFFSETS_TOPIC}-{decision.partition}",
        "record_offset": offset if error is None else -1,
        **_earlier(node, decision),
    }
    if decision.why != "expiry":
        node.observe("offset-deleted", group, {**value, "why": decision.why}, error, coordinator_epoch=decision.epoch)
    elif error is None:
        node.observe("offset-expired", group, value, coordinator_epoch=decision.epoch)


def record_commits(
    node: Node,
    decision: Decision,
    records: Sequence[KeyValue],
    base_offset: int,
    find_group: Callable[[str], AnyGroup | None],
    transaction: TransactionalWrite | None,
) -> None:
    """Record each member's offsets among the appended records. find_group: gives a group as the decision saw it."""
    commits: dict[tuple[str, str, str | None, int], list[tuple[TopicPartition, OffsetValue, int]]] = {}
    for position, (key, stored) in enumerate(records, base_offset):
        if isinstance(key, OffsetKey) and isinstance(stored, OffsetValue):
            committer = key.group, stored.member_id, stored.instance_id, stored.generation
            commits.setdefault(committer, []).append((key.partition, stored, position))
    for (name, member, instance, generation), offsets in commits.items():
        group = find_group(name) or Group(name)
        value: dict[str, Any] = {
            "member": member,
            "instance": instance,
            "current_member_of_instance": None if instance is None else group.static_members.get(instance),
            "offsets": {partition_name(partition): stored.offset for partition, stored, _ in offsets},
            "record_offsets": {partition_name(partition): position for partition, _, position in offsets},
            "partition": f"{OFFSETS_TOPIC}-{decision.partition}",
            **attachments((partition, stored.leader_epoch, stored.metadata) for partition, stored, _ in offsets),
            **_earlier(node, decision),
        }
        if transaction is not None:
            value["producer"] = [transaction.producer_id, transaction.producer_epoch]
        if isinstance(group, ConsumerGroup):
            value["protocol"] = CONSUMER
        node.observe(
            "offset-commit-accepted" if transaction is None else "txn-offsets-accepted",
            name,
            value,
            generation=generation,
            current_generation=group.generation_of(member),
            coordinator_epoch=decision.epoch,
        )


def _earlier(node: Node, decision: Decision) -> dict[str, int]:
    return {} if decision.time_us is None or decision.time_us == node.now_us else {"batched_us": decision.time_us}
