"""The records that Kafka's coordinator writes, as the log holds them and as the history names them."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.coordinator.topic_ids import TopicIds
from fencepost.model.broker.groups import consumer_records as rows
from fencepost.model.broker.groups.records import GroupKey, GroupValue, MemberValue, OffsetKey, OffsetValue
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.group import TopicPartition

#: The tables that only Kafka has: the topics of each regular expression and, in 4.0, the subscribed topics.
REGEX, TOPICS = "regex", "topics"
_TABLES = {
    "ConsumerGroupMetadataKey": rows.GROUP,
    "ConsumerGroupTargetAssignmentMetadataKey": rows.TARGET_EPOCH,
    "ConsumerGroupMemberMetadataKey": rows.MEMBER,
    "ConsumerGroupTargetAssignmentMemberKey": rows.TARGET,
    "ConsumerGroupCurrentMemberAssignmentKey": rows.CURRENT,
    "ConsumerGroupRegularExpressionKey": REGEX,
    "ConsumerGroupPartitionMetadataKey": TOPICS,
}
_MEMBER_STATES = {0: rows.STABLE, 1: rows.UNREVOKED, 2: rows.UNRELEASED}
_CLASSIC_MEMBER = rows.ClassicMetadata(0, ())
#: The simulated wall clock starts at 0, and Kafka refuses a negative time. So its clock is ahead by this much.
CLOCK_OFFSET_US = 1_700_000_000_000_000
Key = OffsetKey | GroupKey | rows.ConsumerKey


@dataclass(frozen=True, slots=True)
class Encoded:
    """A key or a value in the log. data: Kafka's bytes in Base64, which are all that a load and compaction read."""

    data: str
    text: str = field(compare=False)

    def __str__(self) -> str:
        return self.text


class StoredOffset(OffsetValue):
    """Kafka stores neither the member nor its generation."""

    __slots__ = ()

    def __str__(self) -> str:
        return f"{self.offset}(at {self.commit_us})"


class StoredEpoch(rows.GroupEpoch):
    """Kafka stores only a hash of the topics."""

    __slots__ = ()

    def __str__(self) -> str:
        return f"e{self.epoch}"


class TopicList(NamedTuple):
    """A row of REGEX or TOPICS."""

    names: tuple[str, ...]

    def __str__(self) -> str:
        return "+".join(self.names) or "none"


NO_TOPICS = TopicList(())


class Written(NamedTuple):
    """One record of a batch.

    call, operation, time_us: the request that has made it, if any; the runtime's name for that work; and its time.
    """

    key: Key
    value: object
    encoded: tuple[Encoded, Encoded | None]
    call: int | None
    operation: str
    time_us: int


def written_record(data: Mapping[str, Any], ids: TopicIds) -> Written:
    """Read a record as `Writer.java` describes it."""
    key, origin = _key(data["type"], data["key"]), data["origin"]
    value = None if data["value"] is None else _value(key, data["value"], ids)
    encoded = Encoded(data["keyBytes"], str(key)), None if value is None else Encoded(data["valueBytes"], str(value))
    return Written(key, value, encoded, origin["call"], origin["operation"], origin["timeUs"])


def _key(kind: str, key: Mapping[str, Any]) -> Key:
    if kind == "OffsetCommitKey":
        return OffsetKey(key["group"], (key["topic"], key["partition"]))
    if kind == "GroupMetadataKey":
        return GroupKey(key["group"])
    return rows.ConsumerKey(key["groupId"], _TABLES[kind], key.get("memberId", key.get("regularExpression", "")))


def _value(key: Key, value: Mapping[str, Any], ids: TopicIds) -> object:
    if isinstance(key, OffsetKey):
        commit_us = wall_us_of(value["commitTimestamp"])
        return StoredOffset(value["offset"], value["leaderEpoch"], "", -1, commit_us, None, value["metadata"])
    if isinstance(key, GroupKey):
        members = (
            MemberValue(member["memberId"], member["groupInstanceId"], 0, 0, (), named_partitions(member["assignment"]))
            for member in value["members"]
        )
        return GroupValue(value["generation"], value["leader"], tuple(members))
    return _row(key.table, value, ids)


def _row(table: str, value: Mapping[str, Any], ids: TopicIds) -> object:
    match table:
        case rows.GROUP:
            return StoredEpoch(value["epoch"])
        case rows.TARGET_EPOCH:
            return rows.TargetEpoch(value["assignmentEpoch"])
        case rows.TARGET:
            return rows.MemberTarget(ids.listed_partitions(value["topicPartitions"]))
        case rows.MEMBER:
            subscription = value["subscribedTopicNames"], value["subscribedTopicRegex"], value["serverAssignor"]
            return member_row(value["instanceId"], *subscription, value["classicMemberMetadata"] is not None)
        case rows.CURRENT:
            held = value["assignedPartitions"], value["partitionsPendingRevocation"]
            epochs = value["memberEpoch"], value["previousMemberEpoch"]
            return current_row(*epochs, value["state"], *map(ids.listed_partitions, held))
    if table == REGEX:
        return topic_list(value["topics"])
    return topic_list(f"{ids.topic_id(topic['topicId'])}*{topic['numPartitions']}" for topic in value["topics"])


def wall_us_of(timestamp_ms: int) -> int:
    """Return the simulated wall-clock time for a timestamp of Kafka."""
    return timestamp_ms * 1000 - CLOCK_OFFSET_US


def named_partitions(pairs: Iterable[tuple[str, int]]) -> tuple[TopicPartition, ...]:
    """Return the partitions in a classic assignment or subscription."""
    return tuple((topic, index) for topic, index in pairs)


def member_row(
    instance_id: str | None, topics: Iterable[str], regex: str | None, assignor: str | None, is_classic: bool
) -> rows.MemberMetadata:
    """Return those fields of a member's metadata that the history shows."""
    classic = _CLASSIC_MEMBER if is_classic else None
    return rows.MemberMetadata(instance_id, 0, tuple(sorted(topics)), regex or "", assignor or "", "", classic)


def current_row(
    epoch: int, previous_epoch: int, state: int, *assigned_and_revoking: Iterable[TopicIdPartition]
) -> rows.CurrentAssignment:
    """Return those fields of a member's current assignment that the history shows."""
    assigned, revoking = (tuple((partition, epoch) for partition in partitions) for partitions in assigned_and_revoking)
    return rows.CurrentAssignment(epoch, previous_epoch, _MEMBER_STATES.get(state, "UNKNOWN"), assigned, revoking)


def topic_list(names: Iterable[str]) -> TopicList:
    """Return a row of REGEX or TOPICS."""
    return TopicList(tuple(sorted(names)))
