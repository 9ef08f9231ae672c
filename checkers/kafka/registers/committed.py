"""Replays the committed records into registers.

An *entry* is the smallest part of the metadata that a client can change, such as one ACL or one setting of a topic. Its
*register* is the list of its *versions*. Version 0 is the absence of the entry, and each later one changes its value.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import Any, NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event


class Kind(StrEnum):
    """The kinds of entries."""

    TOPIC = "topic"
    ASSIGNMENT = "assignment"
    #: Quotas and credentials are the settings of users and clients.
    SETTING = "setting"
    ACL = "ACL"
    VOTER = "voter"
    REGISTRATION = "registered broker"


class RegisterKey(NamedTuple):
    """The key of a register.

    resource: `type:name` for a setting or an ACL, the topic id for an assignment, and otherwise "".
    name: that of the topic or setting, the partition's number, the node's id, or `principal operation permission`.
    """

    kind: Kind
    resource: str
    name: str

    def __str__(self) -> str:
        if self.kind == Kind.ASSIGNMENT:
            return f"the assignment of partition {self.name} of {self.resource}"
        resource = self.resource + ("<default>" if self.resource.endswith(":") else "")
        return f"the {self.kind} '{self.name}' of {resource}" if resource else f"the {self.kind} {self.name}"


class Assignment(NamedTuple):
    """The replicas of a partition, and those that a reassignment is adding and removing."""

    replicas: tuple[int, ...] = ()
    adding_replicas: tuple[int, ...] = ()
    removing_replicas: tuple[int, ...] = ()

    @property
    def target(self) -> tuple[int, ...]:
        """The replicas once the reassignment is complete."""
        return tuple(replica for replica in self.replicas if replica not in self.removing_replicas)

    @property
    def origin(self) -> tuple[int, ...]:
        """The replicas if the reassignment is cancelled."""
        return tuple(replica for replica in self.replicas if replica not in self.adding_replicas)

    def __str__(self) -> str:
        moves = f" (adding {list(self.adding_replicas)}, removing {list(self.removing_replicas)})"
        return str(list(self.replicas)) + ("" if self.origin == self.target else moves)


@dataclass(slots=True)
class Version:
    """One value of an entry.

    number: its place in the register.
    value, before: the entry's value from now on and until now. None means that it is absent.
    offset, record: the offset and the type of its record.
    event: the event that first showed that record as committed. Version 0 has none.
    is_of_new_topic: it is a setting of a topic that has no partition yet.
    duty: why it needs no request, if so.
    """

    number: int = 0
    value: Any = None
    before: Any = None
    offset: int = -1
    record: str = ""
    event: Event | None = None
    is_of_new_topic: bool = False
    duty: str | None = None

    @property
    def index(self) -> int:
        """The index of its event."""
        return -1 if self.event is None else self.event.index


class Registers:
    """The versions of all entries.

    topic_names: by topic id, including those of deleted topics.
    """

    def __init__(self) -> None:
        self.topic_names: dict[str, str] = {}
        self._tables: dict[tuple[Kind, str], dict[str, list[Version]]] = {}

    def __iter__(self) -> Iterator[RegisterKey]:
        return (RegisterKey(*table, name) for table, names in self._tables.items() for name in names)

    def versions(self, entry: RegisterKey) -> list[Version]:
        """Return an entry's register."""
        return self._tables.get((entry.kind, entry.resource), {}).get(entry.name) or [Version()]

    def entries(self, kind: Kind, resource: str) -> list[RegisterKey]:
        """Return the entries that a resource has or has had."""
        return [RegisterKey(kind, resource, name) for name in self._tables.get((kind, resource), ())]

    def ids_of(self, topic: str) -> list[str]:
        """Return the ids that topics of this name have had, the oldest first."""
        return [version.value for version in self.versions(RegisterKey(Kind.TOPIC, "", topic)) if version.value]

    def table_at(self, kind: Kind, resource: str, offset: int) -> dict[str, Any]:
        """Return a resource's entries by their names, after the record at this offset."""
        values = {
            name: next((version.value for version in reversed(versions) if version.offset <= offset), None)
            for name, versions in self._tables.get((kind, resource), {}).items()
        }
        return {name: value for name, value in values.items() if value is not None}

    def apply(
        self, event: Event, offset: int, record: str, fields: ev.RecordFields, on_zookeeper: bool = False
    ) -> list[tuple[RegisterKey, Version]]:
        """Apply a committed record, and return the versions that it creates."""
        created = []
        for entry, value in self._values(record, fields, on_zookeeper).items():
            versions = self.versions(entry)
            if value != versions[-1].value:
                is_of_new_topic = self._is_of_new_topic(entry)
                versions.append(
                    Version(len(versions), value, versions[-1].value, offset, record, event, is_of_new_topic)
                )
                self._tables.setdefault((entry.kind, entry.resource), {})[entry.name] = versions
                created.append((entry, versions[-1]))
        return created

    def topic_of(self, entry: RegisterKey) -> str | None:
        """Return the name of the topic that an entry belongs to, if any."""
        if entry.kind == Kind.SETTING and entry.resource.startswith("topic:"):
            return entry.resource.removeprefix("topic:")
        return entry.name if entry.kind == Kind.TOPIC else self.topic_names.get(entry.resource)

    def _is_of_new_topic(self, entry: RegisterKey) -> bool:
        if entry.kind != Kind.SETTING or (topic := self.topic_of(entry)) is None:
            return False
        return (Kind.ASSIGNMENT, self.versions(RegisterKey(Kind.TOPIC, "", topic))[-1].value) not in self._tables

    def _values(self, record: str, fields: ev.RecordFields, on_zookeeper: bool) -> dict[RegisterKey, Any]:
        match record:
            case "TopicRecord":
                self.topic_names[fields["topic_id"]] = fields["name"]
                return {RegisterKey(Kind.TOPIC, "", fields["name"]): fields["topic_id"]}
            case "RemoveTopicRecord":
                name = self.topic_names.get(fields["topic_id"], "")
                # In ZooKeeper the settings have a znode of their own, and so records of their own.
                settings = [] if on_zookeeper else self.entries(Kind.SETTING, f"topic:{name}")
                return dict.fromkeys([RegisterKey(Kind.TOPIC, "", name), *settings])
            case "PartitionRecord" | "PartitionChangeRecord":
                given = {name: tuple(fields[name]) for name in Assignment._fields if fields.get(name) is not None}
                entry = RegisterKey(Kind.ASSIGNMENT, fields["topic_id"], str(fields["partition"]))
                return {entry: (self.versions(entry)[-1].value or Assignment())._replace(**given)} if given else {}
            case "ConfigRecord":
                resource = f"{fields['resource_type']}:{fields['resource_name']}"
                return {RegisterKey(Kind.SETTING, resource, fields["name"]): as_text(fields["value"])}
            case "ClientQuotaRecord":
                resource = f"{fields['entity_type']}:{fields['entity_name']}"
                return {RegisterKey(Kind.SETTING, resource, fields["key"]): as_text(fields["value"])}
            case "UserScramCredentialRecord" | "RemoveUserScramCredentialRecord":
                return {RegisterKey(Kind.SETTING, f"user:{fields['name']}", fields["mechanism"]): fields.get("salt")}
            case "AccessControlEntryRecord" | "RemoveAccessControlEntryRecord":
                acl = f"{fields['principal']} {fields['operation']} {fields['permission']}"
                entry = RegisterKey(Kind.ACL, f"{fields['resource_type']}:{fields['resource_name']}", acl)
                return {entry: fields["permission"] if record == "AccessControlEntryRecord" else None}
            case "RegisterBrokerRecord" | "UnregisterBrokerRecord":
                entry = RegisterKey(Kind.REGISTRATION, "", str(fields["broker_id"]))
                return {entry: "registered" if record == "RegisterBrokerRecord" else None}
            case "VotersRecord":
                voters = {
                    RegisterKey(Kind.VOTER, "", str(node)): str(directory) for node, directory, _ in fields["voters"]
                }
                return {**dict.fromkeys(self.entries(Kind.VOTER, "")), **voters}
        return {}


def as_text(value: object) -> str | None:
    """Return a setting's value as Kafka stores it."""
    return None if value is None else str(value)
