"""Computes what the cluster's metadata must be at any offset, by applying the committed metadata records in order.

It shares no code with the model's image. Brokers and partitions come from the metadata view, which merges their
change records.

This replay gives the rows with which the nodes' own copies of the metadata are compared. It remembers each change, so
it can go back to the offset that a node had reached.
"""

from dataclasses import dataclass
from typing import Any

from fencepost.checkers.kafka.derived.rows import Rows
from fencepost.checkers.state.metadata_branches import Branch
from fencepost.checkers.state.metadata_view import BrokerChange, MetadataView, PartitionChange
from fencepost.histories.event import Event
from fencepost.histories.header import Header

_ACL_FIELDS = ("principal", "operation", "permission", "resource_type", "resource_name")


@dataclass(slots=True)
class RowChange:
    """A record at `offset` changed a row.

    before: its value until then, or None.
    """

    offset: int
    event: Event
    name: str
    before: Any


class MetadataReplay:
    """Builds the metadata from the committed records, independently of the nodes' images.

    rows: the state after all committed records.
    changes: every change of a row, in order.
    on_zookeeper: the records stand for znodes. There a topic's settings are deleted separately.
    """

    def __init__(self, on_zookeeper: bool) -> None:
        self._on_zookeeper = on_zookeeper
        self.rows: Rows = {}
        self.changes: list[RowChange] = []

    def take(self, event: Event, view: MetadataView) -> None:
        """Apply the records of a `metadata-applied` that were new to the view."""
        # The view has turned the records of brokers and partitions into new states. Interleave their rows with those of
        # the other records, so that `self.changes` stays in the order of offsets.
        changes = view.changes.order if view.changes else ()
        updates = [(offset, name, value) for change in changes for offset, name, value in _rows_of_change(change)]
        merged = iter(updates)
        update = next(merged, None)
        for offset, kind, fields in view.new_records:
            for name, value in self._rows_of_record(kind, fields).items():
                self._set(offset, event, name, value)
            while update is not None and update[0] == offset:
                _, name, value = update
                self._set(offset, event, name, value)
                update = next(merged, None)

    def at(self, next_offset: int) -> Rows:
        """Return the rows after the records below `next_offset`."""
        rows = dict(self.rows)
        for change in reversed(self.changes):
            if change.offset < next_offset:
                break
            rows[change.name] = change.before
        return {name: value for name, value in rows.items() if value is not None}

    def _set(self, offset: int, event: Event, name: str, value: Any) -> None:
        before = self.rows.get(name)
        if value == before:
            return
        self.changes.append(RowChange(offset, event, name, before))
        if value is None:
            del self.rows[name]
        else:
            self.rows[name] = value

    def _rows_of_record(self, kind: str, fields: dict[str, Any]) -> Rows:
        """Return the rows that a record sets, except those of brokers and partitions. None removes a row."""
        match kind:
            case "TopicRecord":
                topic_id, name = fields["topic_id"], fields["name"]
                return {f"topic/{name}": topic_id, f"topic name/{topic_id}": name, f"partition count/{topic_id}": 0}
            case "PartitionRecord":
                count = f"partition count/{fields['topic_id']}"
                return {count: max(self.rows.get(count, 0), fields["partition"] + 1)}
            case "RemoveTopicRecord":
                return self._without_topic(fields["topic_id"])
            case "ConfigRecord":
                return {f"config/{fields['resource_type']}/{fields['resource_name']}/{fields['name']}": fields["value"]}
            case "ClientQuotaRecord":
                return {f"config/{fields['entity_type']}/{fields['entity_name']}/{fields['key']}": fields["value"]}
            case "UserScramCredentialRecord" | "RemoveUserScramCredentialRecord":
                return {f"config/user/{fields['name']}/{fields['mechanism']}": fields.get("salt")}
            case "AccessControlEntryRecord" | "RemoveAccessControlEntryRecord":
                row = "/".join(["acl", *(fields[part] for part in _ACL_FIELDS)])
                return {row: True if kind == "AccessControlEntryRecord" else None}
            case "OfflineReplicasRecord":
                return {f"offline/{fields['broker_id']}": [list(replica) for replica in fields["replicas"]]}
            case "RegisterBrokerRecord" if fields["fenced"]:
                return {f"offline/{fields['broker_id']}": None}
            case "ProducerIdsRecord":
                return {"scalar/next_producer_id": fields["next_producer_id"]}
            case "FeatureLevelRecord":
                return {f"scalar/feature {fields['name']}": fields["level"]}
            case "SupportedLevelRecord":
                return {"scalar/{role} {node_id} supports {name}".format_map(fields): fields["level"] or None}
            case "ZkBrokerRecord":
                return {f"scalar/zk broker {fields['broker_id']}": 1 if fields["is_migrating"] else None}
            case "ZkMigrationStateRecord":
                return {"scalar/zk migration state": fields["zk_migration_state"]}
        return {}

    def _without_topic(self, topic_id: str) -> Rows:
        name = self.rows.get(f"topic name/{topic_id}")
        settings = () if self._on_zookeeper else (row for row in self.rows if row.startswith(f"config/topic/{name}/"))
        return dict.fromkeys((f"topic/{name}", f"topic name/{topic_id}", f"partition count/{topic_id}", *settings))


def replay_branch(branch: Branch) -> Rows:
    """Return the rows after all batches of a branch of a quorum's log."""
    view, replay = MetadataView(Header()), MetadataReplay(on_zookeeper=False)
    for event in branch:
        view.take(event)
        replay.take(event, view)
    return replay.rows


def _rows_of_change(change: BrokerChange | PartitionChange) -> list[tuple[int, str, Any]]:
    """Return (offset, row, value or None) for a broker's or a partition's new state."""
    values: tuple[Any, ...] = (None, None, None)
    if isinstance(change, BrokerChange):
        tables = ("broker", "broker state")
        key = str(change.broker)
        broker = change.after
        if broker is not None:
            values = (broker.broker_epoch, [broker.incarnation, broker.fenced, broker.in_controlled_shutdown])
        return [(change.offset, f"{table}/{key}", value) for table, value in zip(tables, values, strict=False)]
    if (state := change.after) is not None:
        elr = [list(state.eligible_leader_replicas), list(state.last_known_elr)]
        values = (
            [list(state.replicas), list(state.adding), list(state.removing)],
            [state.leader, state.leader_epoch, state.partition_epoch, list(state.isr)],
            elr if any(elr) else None,
        )
    return [
        (change.offset, f"{table}/{change.partition}", value)
        for table, value in zip(("replicas", "leadership", "elr"), values, strict=True)
    ]
