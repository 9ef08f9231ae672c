"""Checks the reads and writes of metadata that clients make.

Examples of violations:

- CommittedMetadataRead: `describe-topics` at offset 40 lists "orders", which was removed at offset 35.
- MonotonicMetadataRead: a broker answers from offset 40, restarts, and answers the same client from offset 30. A
  correct broker serves no client before it has applied its new registration, which has a later offset.
- AcknowledgedMetadataWrite: a controller acknowledges `create-topic` before the record is committed, and is deposed.

A ZooKeeper-mode broker reports offset -1, so its reads are not checked.

A write that changes nothing creates no record, and a deposed controller may acknowledge it from a stale state. The
checker therefore only requires that the written value was committed at some earlier time. For the same reason it does
not check deletions of ACLs, quotas and credentials.
"""

from bisect import bisect_right
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import WITH_QUORUM, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

COMMITTED = Rule(
    "CommittedMetadataRead",
    "A read of metadata may be stale, but returns the committed state at the offset that it names.",
    "KIP-631", modes=WITH_QUORUM)
MONOTONIC = Rule(
    "MonotonicMetadataRead",
    "A broker never gives a client older metadata than it gave that client before, even after a restart.",
    "KIP-631", modes=WITH_QUORUM)
ACKNOWLEDGED = Rule(
    "AcknowledgedMetadataWrite", "An acknowledged change of a topic, setting, quota, credential or ACL is committed.",
    "manual")


READS = frozenset({"describe-topics", "describe-config"})
WRITES = frozenset({"create-topic", "delete-topic", "alter-config", "alter-client", "create-acl"})


class Versions:
    """All versions of a table, by metadata offset."""

    __slots__ = ("_offsets", "_tables")

    def __init__(self) -> None:
        self._offsets: list[int] = []
        self._tables: list[dict[str, Any]] = []

    def set(self, offset: int, key: str, value: Any) -> None:
        """Add a version in which one entry is set, or removed if `value` is None."""
        table = {**self._tables[-1]} if self._tables else {}
        if value is None:
            table.pop(key, None)
        else:
            table[key] = value
        self.replace(offset, table)

    def replace(self, offset: int, table: dict[str, Any]) -> None:
        """Add a version that replaces the whole table."""
        self._offsets.append(offset)
        self._tables.append(table)

    def ever_lacked(self, key: str) -> bool:
        """Return whether any version lacks the entry."""
        return any(key not in table for table in self._tables)

    def at(self, offset: int) -> dict[str, Any]:
        """Return the table after the record at `offset` was applied."""
        position = bisect_right(self._offsets, offset)
        return self._tables[position - 1] if position else {}


class MetadataReads(BaseChecker):
    """Checks writes and the order of reads at once, and the contents of reads at the end."""

    name = "metadata-reads"
    rules = (COMMITTED, MONOTONIC, ACKNOWLEDGED)
    needs = frozenset({"metadata-applied"})
    consumes = READS | WRITES | {"metadata-applied"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: A process id modulo this number is its client.
        self._clients = max(1, len(header.get("clients") or ()))
        self._names: dict[str, str] = {}
        self._topics = Versions()
        self._configs: dict[str, Versions] = {}
        #: (operation, its arguments...) -> event index, for every write that was ever committed
        self._committed: dict[tuple[str, ...], int] = {}
        self._reads: list[Event] = []
        self._reads_without_offset = 0
        #: process -> the value of its open invocation
        self._invoked: dict[int, Any] = {}
        #: (client, broker) -> offset and event of its last read
        self._last: dict[tuple[int, int], tuple[int, int]] = {}

    def feed(self, event: Event) -> None:
        if event.process is None:
            for offset, kind, fields in self.state.metadata.new_records:
                self._apply(offset, kind, fields, event.index)
        elif event.type == INVOKE:
            self._invoked[event.process] = event.value
        elif event.type == OK:
            invoked = self._invoked.pop(event.process, None) or {}
            if event.f in READS and event.value["offset"] < 0:
                self._reads_without_offset += 1
            elif event.f in READS:
                self._reads.append(event)
                self._check_order(event, event.process % self._clients)
            else:
                self._check_write(event, {**invoked, **(event.value or {})})

    def finish(self) -> Result:
        for event in self._reads:
            self._check_read(event)
        if self._reads_without_offset:
            self.notes.append(f"{self._reads_without_offset} reads name no metadata offset: "
                              f"{COMMITTED.name} and {MONOTONIC.name} were not checked")
        return super().finish()

    # --- the committed records --------------------------------------------------------------------------------------

    def _apply(self, offset: int, kind: str, fields: dict[str, Any], index: int) -> None:
        if kind == "TopicRecord":
            self._names[fields["topic_id"]] = fields["name"]
            self._topics.set(offset, fields["name"], fields["topic_id"])
            self._committed[("create-topic", fields["name"], fields["topic_id"])] = index
        elif kind == "RemoveTopicRecord":
            name = self._names.get(fields["topic_id"], "")
            self._topics.set(offset, name, None)
            self._configs.setdefault(name, Versions()).replace(offset, {})
            self._committed[("delete-topic", name, fields["topic_id"])] = index
        elif kind == "ConfigRecord" and fields["resource_type"] == "topic":
            topic, name, value = fields["resource_name"], fields["name"], fields["value"]
            self._configs.setdefault(topic, Versions()).set(offset, name, value)
            self._committed[("alter-config", topic, name, str(value))] = index
        elif kind == "ClientQuotaRecord":
            entity = f"{fields['entity_type']}:{fields['entity_name']}"
            self._committed[("alter-client", entity, fields["key"], str(fields["value"]))] = index
        elif kind == "UserScramCredentialRecord":
            self._committed[("alter-client", f"user:{fields['name']}", fields["mechanism"], fields["salt"])] = index
        elif kind == "AccessControlEntryRecord":
            resource = f"{fields['resource_type']}:{fields['resource_name']}"
            acl = (fields["principal"], fields["operation"], fields["permission"])
            self._committed[("create-acl", resource, *acl)] = index

    # --- reads ------------------------------------------------------------------------------------------------------

    def _check_order(self, event: Event, client: int) -> None:
        broker, offset = event.value["node"], event.value["offset"]
        before = self._last.get((client, broker))
        self._last[(client, broker)] = (offset, event.index)
        if before is not None and offset < before[0]:
            self.report(
                MONOTONIC,
                f"At {seconds(event.time_us)} broker {broker} answered client {client}'s {event.f} from metadata "
                f"offset {offset}, after an answer from offset {before[0]} (event {before[1]}). The offset must "
                "never decrease.", event, (before[1],), node=broker)

    def _check_read(self, event: Event) -> None:
        offset = event.value["offset"]
        if event.f == "describe-topics":
            shown, committed = event.value["topics"], self._topics.at(offset)
        else:
            versions = self._configs.get(event.key or "")
            shown, committed = event.value["entries"], {} if versions is None else versions.at(offset)
        if shown != committed:
            differing = sorted(
                name for name in {**shown, **committed} if shown.get(name) != committed.get(name))
            what = ", ".join(f"{name}: {shown.get(name)} instead of {committed.get(name)}" for name in differing[:3])
            self.report(
                COMMITTED,
                f"At {seconds(event.time_us)} broker {event.value['node']} answered {event.f}"
                f"{f' of {event.key}' if event.key else ''} from metadata offset {offset}. The answer differs from the "
                f"committed metadata at that offset: {what}.", event, node=event.value["node"])

    # --- writes -----------------------------------------------------------------------------------------------------

    def _check_write(self, event: Event, value: dict[str, Any]) -> None:
        key = event.key or ""
        names = {
            "create-topic": ("topic_id",), "delete-topic": ("topic_id",), "alter-config": ("name", "value"),
            "alter-client": ("name", "value"), "create-acl": ("principal", "operation", "permission"),
        }[event.f]
        what = (event.f, key, *(str(value.get(name)) for name in names))
        if what not in self._committed and not self._was_unset(event.f, key, value):
            described = ", ".join(f"{name} {value.get(name)}" for name in names)
            self.report(
                ACKNOWLEDGED,
                f"At {seconds(event.time_us)} process {event.process}'s {event.f} of {key} ({described}) was "
                "acknowledged, but no committed record makes that change. A write must be committed before it is "
                "acknowledged.", event)

    def _was_unset(self, f: str, topic: str, value: dict[str, Any]) -> bool:
        """Return whether this deletes a setting that may not have existed. Such a write creates no record."""
        if f == "alter-client":
            return value.get("value") is None
        if f != "alter-config" or value.get("value") is not None or topic not in self._names.values():
            return False
        return topic not in self._configs or self._configs[topic].ever_lacked(value["name"])
