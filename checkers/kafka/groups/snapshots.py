"""Reads `consumer-group-changed`. Its partitions are named by topic id and index, such as `orders@1f-0`."""

from typing import Any

from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

GROUP_CHANGED = "consumer-group-changed"


class GroupSnapshot:
    """A consumer group as one coordinator has it after one change. partition: its partition of __consumer_offsets."""

    __slots__ = ("assignment_epoch", "epoch", "event", "held", "members", "partition", "state", "topics", "why")

    def __init__(self, event: Event) -> None:
        value, epochs = event.value, event.epochs or {}
        self.event = event
        self.why: str = value["why"]
        self.state: str = value["state"]
        self.partition: str = value["partition"]
        self.topics: dict[str, tuple[str, int]] = value["topics"]
        self.members: dict[str, dict[str, Any]] = value["members"]
        self.held: dict[str, str] = value["held"]
        self.epoch = epochs["group_epoch"]
        self.assignment_epoch = epochs["assignment_epoch"]

    @property
    def is_dropped(self) -> bool:
        """Whether the group is no longer a consumer group."""
        return self.why in ("downgrade", "deletion")

    @property
    def words(self) -> str:
        """The subject of a message about it."""
        event = self.event
        return f"At {seconds(event.time_us)} group {event.key} (epoch {self.epoch}, coordinator {event.node})"

    def by_id(self, partition: str) -> str:
        """Return the name that this snapshot has for a partition such as `orders-0`."""
        topic, _, index = partition.rpartition("-")
        return f"{self.topics[topic][0]}-{index}" if topic in self.topics else partition

    def owner_name(self, member_id: str) -> str:
        """Return the instance id of a static member, because its replacement is the same owner; else the member id."""
        return self.members[member_id]["instance"] or member_id

    def subscribers(self) -> dict[str, list[str]]:
        """Return the members that subscribe to each partition that has some."""
        return {
            f"{topic_id}-{index}": members
            for topic, (topic_id, count) in self.topics.items()
            if (members := [name for name, member in self.members.items() if topic in member["topics"]])
            for index in range(count)
        }

    def members_by_partition(self, *fields: str) -> dict[str, list[str]]:
        """Return the members that have each partition in one of these lists."""
        found: dict[str, list[str]] = {}
        for name, member in self.members.items():
            for partition in (partition for field in fields for partition in member[field]):
                found.setdefault(partition, []).append(name)
        return found
