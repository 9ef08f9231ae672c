"""Rules about the entries of a resource: its settings, quotas, credentials and ACLs.

The checker replays the committed records into one table for each resource, and keeps the table's content at every
offset (`Versions`). Each read and acknowledged write of a client is compared with those versions, and each removal with
the clients' requests.

*CommittedMetadataRead.* A read that names an offset returns the entries at that offset. In ZooKeeper mode a read names
none. It then returns only values that were committed, and none that every ZooKeeper server had already replaced. ACLs
come from a broker's cache, which can be older than that.

*AcknowledgedMetadataWrite.* After an acknowledged write the entry has that value, or is absent, and a new topic has
only the settings that it was created with. A write that changes nothing has no record, and a deposed controller can
acknowledge it. So any state counts that a server could still have had when the write began. Example: `delete-acl` of
a resource's last ACL is acknowledged, and no record removes it.

*DeletionRequested.* A record removes an entry only if a client asked for that. Example: `delete-acl` of one ACL also
removes the resource's other ACL. Each attempt of a request explains one removal of an entry, and a broker that has
missed ZooKeeper's response makes one more. In ZooKeeper, a topic's settings go after the topic, but before
the controller turns to its next event.
"""

from collections import Counter
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.metadata.reads import ACKNOWLEDGED, COMMITTED, differences
from fencepost.checkers.kafka.metadata.versions import AppliedEverywhere, Versions
from fencepost.checkers.state.late_effects import LateEffects, Unanswered
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_writes import is_answered, is_cleaned_up
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.zxids import QUORUM_BASE

REQUESTED = Rule(
    "DeletionRequested", "Settings, quotas, credentials, ACLs and offsets are deleted only on request.", "manual"
)

#: The table that each operation reads or writes. Its key is the resource.
_TABLES = {
    "describe-config": "settings",
    "alter-config": "settings",
    "create-topic": "settings",
    "describe-client": "quotas and credentials",
    "alter-client": "quotas and credentials",
    "describe-acls": "ACLs",
    "create-acl": "ACLs",
    "delete-acl": "ACLs",
}
#: (table, resource)
_Resource = tuple[str, str]


@dataclass(slots=True)
class _Request:
    """A client's operation.

    oldest_offset: the metadata offset that all servers had applied when the operation began. Its response cannot
        reflect an older state.
    completion: None while it is open.
    removals: by entry, how many removals only this request can have made while it was open.
    """

    invocation: ev.Administration
    oldest_offset: int
    completion: ev.Administration | None = None
    removals: Counter[str] = field(default_factory=Counter)


class MetadataEntries(BaseChecker):
    """Checks the reads, writes and removals of settings, quotas, credentials and ACLs against the metadata log.

    Reads with an offset are checked at the end, because a broker may report it first.
    """

    name = "metadata-entries"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (COMMITTED, ACKNOWLEDGED, REQUESTED)
    due = MappingProxyType({COMMITTED: ev.EntriesRead, ACKNOWLEDGED: ev.SettingChange | ev.AclChange | ev.CreateTopic})
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._ensemble = tuple(header.zookeepers)
        self._applied = AppliedEverywhere(header)
        self._was_migrated = False
        self._topic_names: dict[str, str] = {}
        self._tables: dict[_Resource, Versions] = {}
        #: (resource, entry) -> the index of the event that last set it
        self._set_by: dict[tuple[_Resource, str], int] = {}
        self._open: dict[int, _Request] = {}
        self._writes: dict[_Resource, list[_Request]] = {}
        self._reads: list[ev.EntriesRead] = []
        self._late_removals = LateEffects()
        #: (resource, entry) -> the event and the offset of each of its removals in ZooKeeper
        self._znode_removals: dict[tuple[_Resource, str], list[tuple[Event, int]]] = {}

    @handles()
    def _on_observation(
        self, event: ev.MetadataApplied | ev.ZkApply | ev.ControllerClaimed | ev.NodeStarted | ev.NodeStopped
    ) -> None:
        if isinstance(event, ev.MetadataApplied):
            if self.state.branches.is_new_after_fork(event):  # It may reuse the offsets that earlier reads name.
                self._check_reads()
            for offset, kind, fields in self.state.metadata.new_records:
                self._apply(offset, kind, fields, event)
            self._was_migrated = self._was_migrated or self.state.metadata.is_migrated
        if not self._was_migrated:
            self._applied.take(event)

    @property
    def has_pending_checks(self) -> bool:
        return bool(self._reads)

    def finish(self) -> Result:
        self._check_reads()
        return super().finish()

    def _check_reads(self) -> None:
        for event in self._reads:
            self.compared(COMMITTED)
            different = differences(event.entries, self._table(_resource(event)).at(event.offset))
            if different:
                self._report_read(event, f"at metadata offset {event.offset}: {different}")
        self._reads.clear()

    def _table(self, resource: _Resource) -> Versions:
        return self._tables.get(resource) or self._tables.setdefault(resource, Versions())

    # --- committed records ------------------------------------------------------------------------------------------

    def _apply(self, offset: int, kind: str, fields: dict[str, Any], event: Event) -> None:
        if kind == "TopicRecord":
            self._topic_names[fields["topic_id"]] = fields["name"]
        elif kind == "RemoveTopicRecord" and event.node not in self._ensemble:
            # In ZooKeeper the settings have a znode of their own, and so records of their own.
            self._table(("settings", self._topic_names.get(fields["topic_id"], ""))).replace(offset, {})
        elif (change := _change(kind, fields)) is not None:
            resource, name, value = change
            if value is not None:
                self._set_by[resource, name] = event.index
            elif name in self._table(resource).latest:
                self._check_removal(resource, name, offset, event)
            self._table(resource).set(offset, name, value)

    def _check_removal(self, resource: _Resource, name: str, offset: int, event: Event) -> None:
        set_by = self._set_by[resource, name]
        self.compared(REQUESTED)
        is_requested = self._is_requested(resource, name, offset)
        if event.node in self._ensemble:
            self._znode_removals.setdefault((resource, name), []).append((event, offset % QUORUM_BASE))
        if not is_requested:
            self.report(
                REQUESTED,
                f"At {seconds(event.time_us)} a committed record removed '{name}' from the {resource[0]} of "
                f"{resource[1]}, but no client had asked for that since it was set",
                event,
                (set_by,),
                key=resource[1],
            )

    def _is_requested(self, resource: _Resource, name: str, offset: int) -> bool:
        """Whether a client's request, or the deletion of the topic, explains the removal of this entry.

        One attempt of a request explains only one removal. So if it is clear which attempt caused this one, it is
        marked as used.
        """
        if self._late_removals.explain(self._cleanups(resource), (resource, name), offset) is not None:
            return True
        requests = [request for request in self._writes.get(resource, ()) if self._removes(request.invocation, name)]
        under_way = [request for request in requests if request.completion is None]
        unanswered = [left for request in requests if (left := self._attempts_left(request, name)) is not None]
        if len(under_way) == 1 and not unanswered:
            under_way[0].removals[name] += 1
        return bool(under_way) or self._late_removals.explain(unanswered, (resource, name), offset) is not None

    def _removes(self, invocation: ev.Administration, name: str) -> bool:
        """Return whether a write may remove the entry. On ZooKeeper, a topic's creation replaces all its settings."""
        if isinstance(invocation, ev.CreateTopic):
            return bool(self._ensemble) and name not in _written(invocation)
        return _written(invocation) == {name: None}

    def _cleanups(self, resource: _Resource) -> list[Unanswered]:
        """Return the deletions of this topic after which a controller may still remove its settings.

        In ZooKeeper mode, the controller deletes a topic's settings in a separate write, after the topic.
        """
        table, topic = resource
        metadata = self.state.metadata
        return [
            Unanswered(metadata.removed[topic_id].event, 1)
            for topic_id in metadata.ids_of(topic)
            if table == "settings" and topic_id in metadata.removed and not is_cleaned_up(self.state.timeline, topic_id)
        ]

    def _attempts_left(self, request: _Request, name: str) -> Unanswered | None:
        """Return how often a request that has ended can still remove the entry; None if it has no open attempt."""
        invocation, completion = request.invocation, request.completion
        if completion is None or completion.type == FAIL or not completion.open_attempts:
            return None
        acknowledged = 1 if completion.type == OK else 0
        used = max(0, request.removals[name] - acknowledged)
        resent = sum(
            removal.index > invocation.index and not is_answered(self.state.timeline, offset)
            for removal, offset in self._znode_removals.get((_resource(invocation), name), ())
        )
        return self.state.requests.forwarded(invocation.f, invocation.index, completion.open_attempts + resent - used)

    # --- clients ----------------------------------------------------------------------------------------------------

    @handles()
    def _on_operation(self, event: ev.EntriesRead | ev.SettingChange | ev.AclChange | ev.CreateTopic) -> None:
        process = event.process
        is_read = isinstance(event, ev.EntriesRead)
        if event.type == INVOKE:
            self._open[process] = _Request(event, self._applied.offset())
            if not is_read:
                self._writes.setdefault(_resource(event), []).append(self._open[process])
            return
        request = self._open.pop(process, None)
        if request is None:
            return
        request.completion = event
        if event.type == OK and isinstance(event, ev.EntriesRead):
            self._check_read(request, event)
        elif event.type == OK:
            self._check_write(request, event)

    def _check_read(self, request: _Request, event: ev.EntriesRead) -> None:
        if event.offset >= 0:
            self._reads.append(event)
            return
        table = self._table(_resource(event))
        shown = event.entries
        oldest_offset = -1 if event.f == "describe-acls" else request.oldest_offset
        self.compared(COMMITTED)
        for name in {**shown, **table.latest}:
            if shown.get(name) not in table.values_since(oldest_offset, name):
                different = f"{name}: {shown.get(name)} instead of {table.latest.get(name)}"
                self._report_read(event, f"on any ZooKeeper server: {different}")

    def _report_read(self, event: ev.EntriesRead, where: str) -> None:
        self.report(
            COMMITTED,
            f"At {seconds(event.time_us)} broker {event.node_} answered {event.f} of {event.key} "
            f"with a state that was not committed {where}",
            event,
            node=event.node_,
        )

    def _check_write(self, request: _Request, event: ev.Administration) -> None:
        self.compared(ACKNOWLEDGED)
        table = self._table(_resource(event))
        expected = _written(request.invocation)
        if event.f == "create-topic":
            expected = {**dict.fromkeys(table.latest), **expected}
        words = f"At {seconds(event.time_us)} process {event.process}'s {event.f} of {event.key} was acknowledged, but"
        if event.f == "alter-config" and event.key not in self._topic_names.values():
            self.report(ACKNOWLEDGED, f"{words} no committed record created that topic", event)
            return
        for name, value in expected.items():
            if value not in table.values_since(request.oldest_offset, name):
                self.report(
                    ACKNOWLEDGED,
                    f"{words} in the committed metadata '{name}' is {table.latest.get(name)} instead of {value}",
                    event,
                    (request.invocation.index,),
                )


def _resource(operation: ev.Administration) -> _Resource:
    return _TABLES[operation.f], operation.key


def _text(value: Any) -> str | None:
    return None if value is None else str(value)


def _written(invocation: Event) -> dict[str, str | None]:
    """Return the entries that a write sets, with None for one that it removes."""
    match invocation:
        case ev.CreateTopic():
            return {name: _text(setting) for name, setting in (invocation.configs or {}).items()}
        case ev.AclChange():
            acl = f"{invocation.principal} {invocation.operation} {invocation.permission}"
            return {acl: invocation.permission if isinstance(invocation, ev.CreateAcl) else None}
        case ev.SettingChange():
            return {invocation.name: _text(invocation.value_)}
    return {}


def _change(kind: str, fields: dict[str, Any]) -> tuple[_Resource, str, str | None] | None:
    """Return the resource, the entry and the value that a record sets, or None if it concerns no entry."""
    if kind == "ConfigRecord" and fields["resource_type"] == "topic":
        return ("settings", fields["resource_name"]), fields["name"], _text(fields["value"])
    if kind == "ClientQuotaRecord":
        entity = f"{fields['entity_type']}:{fields['entity_name']}"
        return (_TABLES["alter-client"], entity), fields["key"], _text(fields["value"])
    if kind in ("UserScramCredentialRecord", "RemoveUserScramCredentialRecord"):
        return (_TABLES["alter-client"], f"user:{fields['name']}"), fields["mechanism"], fields.get("salt")
    if kind in ("AccessControlEntryRecord", "RemoveAccessControlEntryRecord"):
        value = fields["permission"] if kind == "AccessControlEntryRecord" else None
        acl = f"{fields['principal']} {fields['operation']} {fields['permission']}"
        return ("ACLs", f"{fields['resource_type']}:{fields['resource_name']}"), acl, value
    return None
