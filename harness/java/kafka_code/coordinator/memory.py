"""Copies of Kafka's memory in the model's classes, for the history and the debugger. No decision reads them."""

from collections.abc import Iterable, Mapping
from typing import Any

from fencepost.harness.java.kafka_code.coordinator import records
from fencepost.harness.java.kafka_code.coordinator.topic_ids import TopicIds
from fencepost.model.broker.groups import consumer_records as rows
from fencepost.model.broker.groups.classic_state import Group, Member
from fencepost.model.broker.groups.consumer.store import ConsumerProtocolUse
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition
from fencepost.model.broker.groups.records import OffsetKey, OffsetValue
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.consumer_group import CLASSIC


class HashedTopics(dict[tuple[str, str], tuple[rows.SubscribedTopic, ...]]):
    """For one run: (group, hash) -> the subscribed topics in the image of the broker that first had this hash."""


class CopiedGroup(ConsumerGroup):
    """A consumer group with the state that Kafka gives it, and with the regular expressions that it has resolved."""

    __slots__ = ("_state",)

    def __init__(self, group_id: str, state: str) -> None:
        super().__init__(group_id)
        self._state = state

    @property
    def state(self) -> str:
        return self._state

    def topics_of(self, member_id: str) -> list[str]:
        member = self.members[member_id]
        matches = self.tables[records.REGEX].get(member.regex, records.NO_TOPICS)
        return list(dict.fromkeys((*member.topics, *matches.names)))

    def awaits_matches(self, member_id: str) -> bool:
        regex = self.members[member_id].regex
        return bool(regex) and regex not in self.tables[records.REGEX]


class Copier:
    """Reads what `Memory.java` tells about one broker. image: the broker's live image."""

    def __init__(self, node: Node, image: MetadataImage) -> None:
        self._simulation, self._image = node.simulation, image
        self._ids = node.simulation.shared(TopicIds)

    def group(self, name: str, data: Mapping[str, Any]) -> AnyGroup:
        """Return a group of either protocol."""
        group = _classic_group(name, data) if data["protocol"] == CLASSIC else self._consumer_group(name, data)
        group.static_members = data["instances"]
        return group

    def existing_topics(self, names: Iterable[str]) -> tuple[rows.SubscribedTopic, ...]:
        """Return those of the topics that the broker knows."""
        ids, counts = self._image.topics, self._image.partition_counts
        known = (name for name in sorted(set(names)) if name in ids)
        return tuple(rows.SubscribedTopic(name, ids[name], counts.get(ids[name], 0)) for name in known)

    def _consumer_group(self, name: str, data: Mapping[str, Any]) -> ConsumerGroup:
        self._simulation.shared(ConsumerProtocolUse).is_used = True
        group, ids = CopiedGroup(name, data["state"]), self._ids
        hashed, existing = self._simulation.shared(HashedTopics), self.existing_topics(data["subscribed"])
        topics = hashed.setdefault((name, data["metadataHash"]), existing)
        group.tables[rows.GROUP][""] = records.StoredEpoch(data["epoch"], topics)
        group.tables[rows.TARGET_EPOCH][""] = rows.TargetEpoch(data["targetEpoch"])
        group.tables[records.REGEX] = {regex: records.topic_list(names) for regex, names in data["regexes"].items()}
        if data["topicMetadata"] is not None:
            sizes = (f"{ids.topic_id(topic['id'])}*{topic['numPartitions']}" for topic in data["topicMetadata"])
            group.tables[records.TOPICS] = {"": records.topic_list(sizes)}
        for member_id, target in data["targets"].items():
            group.targets[member_id] = rows.MemberTarget(ids.partitions(target))
        for member_id, member in data["members"].items():
            subscription = member["topics"], member["regex"], member["assignor"]
            group.members[member_id] = records.member_row(member["instanceId"], *subscription, member["isClassic"])
            held = ids.partitions(member["assigned"]), ids.partitions(member["revoking"])
            group.current[member_id] = records.current_row(
                member["epoch"], member["previousEpoch"], member["state"], *held
            )
        # Kafka's index has an epoch for each held partition, and no member.
        holders = {partition: member_id for member_id, current in group.current.items() for partition in current.held}
        group.held = {
            partition: holders.get(partition, "a former member") for partition in ids.partitions(data["held"])
        }
        return group


def _classic_group(name: str, data: Mapping[str, Any]) -> Group:
    group = Group(name, data["state"], generation=data["generation"], leader_id=data["leader"])
    for member_id, member in data["members"].items():
        assignment = records.named_partitions(member["assignment"])
        identity, topics = (member_id, member["instanceId"]), tuple(member["topics"])
        group.members[member_id] = Member(*identity, 0, 0, topics, assignment, protocols=(), client_id="")
    return group


def copy_offsets(shard: GroupPartition, data: Mapping[str, Any]) -> None:
    """Replace a partition's offsets, and its place in the log, with those that `Memory.java` tells."""
    shard.high_watermark, shard.end_offset = data["committed"], data["written"]
    shard.latest, shard.stable = dict(_offsets(data["latest"])), dict(_offsets(data["stable"]))
    shard.pending = {
        int(producer_id): {key: (-1, value) for key, value in _offsets(pending)}
        for producer_id, pending in data["pending"].items()
    }


def _offsets(commits: Iterable[tuple[str, str, int, int, int]]) -> list[tuple[OffsetKey, OffsetValue]]:
    return [
        (OffsetKey(group, (topic, index)), records.StoredOffset(offset, -1, "", -1, records.wall_us_of(commit_ms)))
        for group, topic, index, offset, commit_ms in sorted(commits)
    ]
