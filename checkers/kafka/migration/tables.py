"""Turns metadata records into a table, so that ZooKeeper and the quorum can be compared entry by entry.

An entry is ("topic", name), ("replicas", topic id, partition), ("state", topic id, partition), ("config", type, name,
key), ("quota", type, name, key), ("credential", user, mechanism), ("acl", *fields) or ("producer-ids",). A partition
has two entries, because ZooKeeper keeps it in two znodes. Partition epochs are left out, because each side counts its
own writes.
"""

from typing import Any

from fencepost.checkers.state.metadata_view import PRE_MIGRATION

type Entry = tuple[Any, ...]

#: The value of PartitionChangeRecord.leader that keeps the leader and its epoch.
_NO_LEADER_CHANGE = -2
_REPLICAS = ("replicas", "adding_replicas", "removing_replicas")
_STATE = ("leader", "leader_epoch", "isr", "leader_recovery_state")
_ACL = ("principal", "operation", "permission", "resource_type")


class MetadataTables:
    """The metadata of one side of a migration, in a form that can be compared with the other side's.

    entries: the current value of each entry.
    topics: topic id -> name, including deleted topics.
    """

    def __init__(self) -> None:
        self.entries: dict[Entry, Any] = {}
        self.topics: dict[str, str] = {}

    def apply(self, kind: str, fields: dict[str, Any]) -> list[Entry]:
        """Apply a record, and return the entries that it changed or removed."""
        if kind == "TopicRecord":
            self.topics[fields["topic_id"]] = fields["name"]
        if kind == "RemoveTopicRecord":
            return self._remove_topic(fields["topic_id"])
        pairs = self._changed(fields) if kind == "PartitionChangeRecord" else entries_of(kind, fields)
        changed = [entry for entry, value in pairs if self.entries.get(entry) != value]
        for entry, value in pairs:
            if value is None:
                self.entries.pop(entry, None)
            else:
                self.entries[entry] = value
        return changed

    def holds(self, kind: str, fields: dict[str, Any]) -> bool:
        """Return whether the record sets entries, all to the values that they already have."""
        pairs = entries_of(kind, fields)
        return bool(pairs) and all(self.entries.get(entry) == value for entry, value in pairs)

    def owner_of(self, entry: Entry) -> str:
        """Return the name of the topic that an entry belongs to, or else a name such as "client:reports"."""
        match entry:
            case ("topic", name) | ("config", "topic", name, _):
                return str(name)
            case ("replicas" | "state", topic_id, _):
                return self.topics.get(topic_id, "")
            case ("acl", *_, resource_type, name):
                return f"acl {resource_type}:{name}"
        return ":".join(entry[1:3]) or str(entry[0])

    def describe(self, entry: Entry) -> str:
        """Describe an entry for a message, such as "the state of orders-0"."""
        if entry[0] in ("replicas", "state"):
            return f"the {entry[0]} of {self.topics.get(entry[1], entry[1].rpartition('@')[0])}-{entry[2]}"
        return f"the {entry[0]} {' '.join(str(part) or '<default>' for part in entry[1:])}".strip()

    def _changed(self, fields: dict[str, Any]) -> list[tuple[Entry, Any]]:
        partition = (fields["topic_id"], fields["partition"])
        before = dict(zip(_REPLICAS, self.entries[("replicas", *partition)], strict=True))
        before |= zip(_STATE, self.entries[("state", *partition)], strict=True)
        after = before | {name: fields[name] for name in before if fields.get(name) is not None}
        if fields["leader"] == _NO_LEADER_CHANGE:
            after["leader"] = before["leader"]
        else:
            after["leader_epoch"] = before["leader_epoch"] + 1
        return _partition(*partition, after)

    def _remove_topic(self, topic_id: str) -> list[Entry]:
        name = self.topics.get(topic_id, "")
        gone = [entry for entry in self.entries if entry[1:2] == (topic_id,) or entry[:3] == ("config", "topic", name)]
        if self.entries.get(("topic", name)) == topic_id:
            gone.append(("topic", name))
        for entry in gone:
            del self.entries[entry]
        return gone


def entries_of(kind: str, fields: dict[str, Any]) -> list[tuple[Entry, Any]]:
    """Return the (entry, value) pairs that a record sets. A value of None removes the entry.

    The list is empty for records whose effect depends on the table, such as PartitionChangeRecord.
    """
    if kind == "TopicRecord":
        return [(("topic", fields["name"]), fields["topic_id"])]
    if kind == "PartitionRecord":
        return _partition(fields["topic_id"], fields["partition"], fields)
    if kind == "ConfigRecord":
        return [(("config", fields["resource_type"], fields["resource_name"], fields["name"]), fields["value"])]
    if kind == "ClientQuotaRecord":
        return [(("quota", fields["entity_type"], fields["entity_name"], fields["key"]), fields["value"])]
    if kind in ("UserScramCredentialRecord", "RemoveUserScramCredentialRecord"):
        return [(("credential", fields["name"], fields["mechanism"]), fields.get("salt"))]
    if kind in ("AccessControlEntryRecord", "RemoveAccessControlEntryRecord"):
        entry = "acl", *(fields[name] for name in _ACL), fields.get("pattern", fields["resource_name"])
        return [(entry, True if kind == "AccessControlEntryRecord" else None)]
    return [(("producer-ids",), fields["next_producer_id"])] if kind == "ProducerIdsRecord" else []


def takes_over(kind: str, fields: dict[str, Any]) -> bool:
    """Return whether this is the record with which the quorum takes over the metadata."""
    return kind == "ZkMigrationStateRecord" and bool(fields["zk_migration_state"] != PRE_MIGRATION)


def _partition(topic_id: str, index: int, fields: dict[str, Any]) -> list[tuple[Entry, Any]]:
    fields = {"leader_recovery_state": "RECOVERED", **fields}  # whole Kafka's evidence lacks it
    return [
        ((name, topic_id, index), tuple(_plain(fields[field]) for field in parts))
        for name, parts in (("replicas", _REPLICAS), ("state", _STATE))
    ]


def _plain(value: Any) -> Any:
    return tuple(value) if isinstance(value, list) else value
