"""Replays the records of a group of the consumer protocol (KIP-848), and describes it as the simulation does.

A coordinator applies each record to its memory as it writes it, so the replay is its state at that place of the log.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from fencepost.checkers.state.metadata_view import MetadataView, identity
from fencepost.harness.engines.kafka.evidence.coordinator_records import CONSUMER_GROUP, CoordinatorRecord
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import split_partition

EPOCH, MEMBER = f"{CONSUMER_GROUP}Metadata", f"{CONSUMER_GROUP}MemberMetadata"
CURRENT, _TARGET = f"{CONSUMER_GROUP}CurrentMemberAssignment", f"{CONSUMER_GROUP}TargetAssignmentMember"
_TARGET_EPOCH, _REGEX = f"{CONSUMER_GROUP}TargetAssignmentMetadata", f"{CONSUMER_GROUP}RegularExpression"
#: By the numbers of MemberState.
_STATES = {0: "STABLE", 1: "UNREVOKED_PARTITIONS", 2: "UNRELEASED_PARTITIONS"}


def topic_label(metadata: MetadataView, topic_id: str) -> str:
    """Return a topic's id in the simulation's form, such as `orders@1f...`."""
    name = metadata.name_of(topic_id) if topic_id in metadata.created else "topic"
    return f"{name}@{topic_id.replace('-', '')[:16]}"


class ConsumerGroup:
    """The last value of each of a group's keys."""

    def __init__(self) -> None:
        #: (kind, member id or regular expression) -> the value
        self._rows: dict[tuple[str, str], Mapping[str, Any]] = {}

    def take(self, record: CoordinatorRecord) -> None:
        row = record.kind, "".join(list(record.key.values())[1:])
        if record.fields is None:
            self._rows.pop(row, None)
        else:
            self._rows[row] = record.fields

    def epoch_of(self, member: str) -> int:
        return int(self._rows.get((CURRENT, member), {}).get("MemberEpoch", ev.JOIN_EPOCH))

    def described(self, metadata: MetadataView) -> tuple[dict[str, Any], dict[str, int]]:
        """Return the value and the epochs of a `consumer-group-changed`."""
        members = {name: self._member(metadata, name) for kind, name in self._rows if kind == MEMBER}
        # Until the first target is stored, its epoch is Kafka's default, which a member then has too.
        of_members = max([0, *(member["epoch"] for member in members.values())])
        assignment_epoch = self._rows.get((_TARGET_EPOCH, ""), {}).get("AssignmentEpoch", of_members)
        group_epoch = self._rows.get((EPOCH, ""), {}).get("Epoch", assignment_epoch)
        if not members:
            state = "Empty"
        elif assignment_epoch < group_epoch:
            state = "Assigning"
        else:
            is_stable = all(
                (member["state"], member["epoch"]) == ("STABLE", assignment_epoch) for member in members.values()
            )
            state = "Stable" if is_stable else "Reconciling"
        targets = [partition for member in members.values() for partition in member["target"]]
        value = {"state": state, "members": members, "topics": _topics(metadata, targets), "held": None}
        return value, {"group_epoch": group_epoch, "assignment_epoch": assignment_epoch}

    def _member(self, metadata: MetadataView, name: str) -> ev.GroupMember:
        def named(topics: Iterable[Mapping[str, Any]]) -> list[str]:
            return sorted(
                f"{topic_label(metadata, str(topic['TopicId']))}-{index}"
                for topic in topics
                for index in topic["Partitions"]
            )

        own, current = self._rows[MEMBER, name], self._rows.get((CURRENT, name), {})
        regex = own["SubscribedTopicRegex"]
        matches = self._rows.get((_REGEX, regex))
        member = ev.GroupMember(
            epoch=self.epoch_of(name),
            previous_epoch=current.get("PreviousMemberEpoch", -1),
            state=_STATES.get(current.get("State", -1), "UNKNOWN"),
            protocol="classic" if own.get("ClassicMemberMetadata") else "consumer",
            instance=own["InstanceId"],
            topics=sorted({*own["SubscribedTopicNames"], *(matches["Topics"] if matches else ())}),
            target=named(self._rows.get((_TARGET, name), {}).get("TopicPartitions", ())),
            assigned=named(current.get("AssignedPartitions", ())),
            revoking=named(current.get("PartitionsPendingRevocation", ())),
        )
        if regex and matches is None:
            member["awaits_matches"] = True
        return member


def _topics(metadata: MetadataView, targets: Iterable[str]) -> dict[str, tuple[str, int]]:
    """Return the id and the size of each topic in a target.

    How far the coordinator's metadata has come is not visible. So the size is the least that was ever committed and
    that has the target's partitions.
    """
    highest: dict[str, int] = {}
    for label, index in map(split_partition, targets):
        highest[label] = max(int(index), highest.get(label, 0))
    topics = {}
    for label, last in highest.items():
        name = label.rpartition("@")[0]
        for topic_id in (topic_id for topic_id in metadata.ids_of(name) if topic_label(metadata, topic_id) == label):
            size = 0
            while (states := metadata.states.get(identity(f"{name}-{size}", topic_id))) and (
                size <= last or states[0][0] == metadata.states[identity(f"{name}-{size - 1}", topic_id)][0][0]
            ):
                size += 1
            topics[name] = label, size
    return topics
