"""Finds the triggers of the flaws that undo the change or the removal of a setting."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from itertools import groupby
from typing import NamedTuple

from fencepost.checkers.kafka.metadata.served_metadata import outdated
from fencepost.checkers.kafka.specification.settings import normalised
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.state.admin_requests import AdminRequests
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    SeenMetadataRecord,
    Sign,
    early_deletion,
    finds,
    index_of,
    only,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INFO, INVOKE, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.partition_names import topic_of
from fencepost.histories.zxids import QUORUM_BASE

_DELETED, _REVIVED = "DELETED-TOPIC-SETTINGS", "REVIVED-SETTING"
_OF_DIGESTS = ("StateMachineDeterminism", "SnapshotEquivalence")
_OF_IMAGES = (*_OF_DIGESTS, "MetadataMatchesRecords", "IndexMatchesSource")
_OF_DELETIONS = ("NoAckedRecordLost", "RetainedRecordsKept", "OnlyExpiredPrefixDeleted")
#: The settings of topics and brokers by which a broker deletes records.
_RETENTION = {
    prefix + name for prefix in ("", "log.") for name in ("retention.ms", "retention.bytes", "cleanup.policy")
}


class _Stale(NamedTuple):
    """A removed setting that a node has from `start` to `end`.

    topic: None for one of the broker.
    is_shown: if not, the node only may have it, which explains nothing but a read of that very value.
    """

    flaw: str
    node: int
    topic: str | None
    name: str
    value: str
    start: Event
    end: Event | None
    is_shown: bool = True

    def lasts_at(self, event: Event) -> bool:
        return self.start.index < event.index < index_of(self.end)


@finds(_DELETED, _REVIVED)
def _stale_settings(history: History) -> Iterator[Sign]:
    stale = [*_of_deleted_topics(history), *_revived(history)]
    for kept in (kept for kept in stale if kept.is_shown):
        # Whole Kafka shows an image only in a snapshot, whose differences are predicted below.
        is_proof = kept.flaw == _REVIVED or not _shows_differences(history)
        sign = Sign(
            kept.start, kept.flaw, WHOLE_CLUSTER, None, time_of(kept.end), kept.node, _OF_IMAGES, is_proof=is_proof
        )
        if kept.flaw == _DELETED and (reports := history.all(ev.DerivedState, node=kept.node)):
            yield from _narrowed_to_rows(history, sign, kept, reports)
        else:
            yield sign
        raises = history.later(kept.start.index, ev.LogStart, node=kept.node) if kept.name in _RETENTION else ()
        for raised in filter(kept.lasts_at, raises):
            topic = topic_of(raised.key)
            is_overridden = kept.name.removeprefix("log.") in history.metadata.view.own_settings("topic", topic)
            if kept.topic in (None, topic) and not is_overridden and _allows(history, kept, raised):
                yield early_deletion(kept.flaw, raised)._replace(rules=_OF_DELETIONS)
        for write in _dual_writes(history, kept):
            yield Sign(write, kept.flaw, kept.topic or "", events=only(write), rules=("WrittenBehind",))
    for snapshot in history.all(ev.RaftSnapshotCreated):
        if _has_stale_settings(snapshot, stale):
            yield Sign(snapshot, _DELETED, WHOLE_CLUSTER, rules=_OF_IMAGES, events=only(snapshot))
    for read in history.all(ev.DescribeConfig):
        if read.type == OK and _shows_only(history, read, [kept for kept in stale if kept.lasts_at(read)]):
            yield Sign(read, _DELETED, read.key, until_us=read.time_us)
    for described in history.all(ev.BrokerDescribed):
        own = [kept for kept in stale if kept.node == described.node and kept.lasts_at(described)]
        for flaw in _explaining(history, described, own):
            yield Sign(described, flaw, WHOLE_CLUSTER, events=only(described))


def _narrowed_to_rows(
    history: History, sign: Sign, stale: _Stale, reports: Iterable[ev.DerivedState]
) -> Iterator[Sign]:
    """The model's nodes report the rows of their images, so a wrong image is this flaw's only if it has the setting."""
    yield sign._replace(rules=_OF_DIGESTS)
    for report in (report for report in reports if report.what in ("image", "snapshot")):
        has_setting = report.rows.get(f"config/topic/{stale.topic}/{stale.name}") == stale.value
        if has_setting and _committed_value(history, stale, report) != stale.value:
            yield sign._replace(events=only(report))


def _committed_value(history: History, stale: _Stale, report: ev.DerivedState) -> str | None:
    """Return the value that the records below a report's offset give a topic's setting."""
    value: str | None = None
    for record in history.records("ConfigRecord", "RemoveTopicRecord"):
        fields = record.fields
        # In a migration, the records from ZooKeeper precede those of the quorum, whatever their offsets.
        is_below = record.event.node in history.header.zookeepers or record.offset % QUORUM_BASE < report.offset
        if record.event.index > report.index or not is_below:
            continue
        if record.kind == "RemoveTopicRecord":
            value = None if fields["topic_name"] == stale.topic else value
        elif (fields["resource_type"], fields["resource_name"], fields["name"]) == ("topic", stale.topic, stale.name):
            value = fields["value"]
    return value


def _allows(history: History, stale: _Stale, raised: ev.LogStart) -> bool:
    """Return whether a stale value lets retention delete these records. Only whole Kafka shows their age and size."""
    if stale.name.endswith("cleanup.policy"):
        return "delete" in map(str.strip, stale.value.split(","))
    if not stale.value.isdecimal():  # -1 keeps everything
        return False
    if raised.batch_age_us is None:
        return True
    if stale.name.endswith("retention.bytes"):
        return int(stale.value) <= raised.file_bytes
    faults = history.earlier(raised.index, ev.Injected)
    has_wrong_clock = any(has_trait(fault.f, Trait.MOVES_CLOCK) and raised.node in fault.nodes for fault in faults)
    return has_wrong_clock or int(stale.value) * 1_000 <= raised.batch_age_us


def _shows_differences(history: History) -> bool:
    """Return whether a snapshot's event lists where the snapshot differs from the committed records."""
    return history.header.is_tapped and history.header.mode == "kraft"


def _entry(topic: str | None, name: str, value: str | None) -> tuple[str | None, ...]:
    """Return a topic's setting in the form of `_wrong_entries`."""
    return "config", "topic", topic, name, value


def _wrong_entries(snapshot: ev.RaftSnapshotCreated) -> set[tuple[str | None, ...]]:
    return {(*entry, value) for entry, value, _ in snapshot.differences}


def _has_stale_settings(snapshot: ev.RaftSnapshotCreated, stale: list[_Stale]) -> bool:
    """Return whether a snapshot differs from the committed metadata, and only by its node's stale settings."""
    own = (setting for setting in stale if setting.node == snapshot.node and setting.start < snapshot)
    return bool(snapshot.differences) and _wrong_entries(snapshot) <= {
        _entry(kept.topic, kept.name, kept.value) for kept in own
    }


def _dual_writes(history: History, stale: _Stale) -> Iterator[ev.MetadataApplied]:
    """Yield each write in which a migrating controller gives ZooKeeper a stale setting of a topic."""
    if history.header.mode != "migration":
        return
    for write in history.later(stale.start.index, ev.MetadataApplied):
        # The driver can still be busy with the image from before the end.
        if stale.end is not None and write.time_us > stale.end.time_us + HANDLING_US:
            return
        claim = history.last(write.index, ev.MigrationClaimed)
        if write.node in history.header.zookeepers and claim is not None and claim.node == stale.node:
            settings = (fields for _, kind, fields in write.records if kind == "ConfigRecord")
            written = {
                (setting["resource_type"], setting["resource_name"], setting["name"], setting["value"])
                for setting in settings
            }
            if ("topic", stale.topic, stale.name, stale.value) in written:
                yield write


@finds("ZK-LOST-SETTING")
def _overwritten_settings(history: History) -> Iterator[Sign]:
    last: dict[tuple[str, str], int] = {}
    records = (record for record in history.records("ConfigRecord") if record.fields["resource_type"] == "topic")
    for (event, topic), together in groupby(records, lambda record: (record.event, record.fields["resource_name"])):
        values = {record.fields["name"]: record.fields["value"] for record in together}
        calls = [call for call in history.earlier(event.index, ev.AlterConfig, key=topic) if call.type == INVOKE]
        writers = [
            call for call in calls if (call.name, call.value_) in values.items() and _is_open(history, call, event)
        ]
        if any(last.get((topic, name), -1) > call.index for call in writers for name in values if name != call.name):
            yield Sign(event, "ZK-LOST-SETTING", topic)
        last |= {(topic, name): event.index for name in values}


def _is_open(history: History, call: ev.AlterConfig, write: Event) -> bool:
    """Whether a request can still have caused a write. The history can show the write just after the response."""
    ends = history.later(call.index, ev.AlterConfig, key=call.key)
    end = next((end for end in ends if end.process == call.process), None)
    return end is None or end.type == INFO or end.may_act_later or write.time_us <= end.time_us + HANDLING_US


def _snapshot_end(history: History, start: ev.NodeStarted) -> int:
    snapshot = history.last(start.index, ev.RaftSnapshotCreated, node=start.node)
    return 0 if snapshot is None else snapshot.end_offset


def _of_deleted_topics(history: History) -> Iterator[_Stale]:
    written = defaultdict[str, dict[str, SeenMetadataRecord]](dict)
    records = history.records("ConfigRecord", "RemoveTopicRecord")
    for record in records:
        fields = record.fields
        if record.kind == "ConfigRecord":
            if fields["resource_type"] == "topic":
                written[fields["resource_name"]][fields["name"]] = record
            continue
        topic = fields["topic_name"]
        settings = written.pop(topic, {}).values()
        in_snapshot = [*_with_settings_in_snapshot(history, settings, record)] if settings else []
        for setting in settings:
            name, value = setting.fields["name"], setting.fields["value"]
            if value is None:
                continue
            removals = [other for other in records if other.offset > record.offset and _removes(other, topic)]
            end = removals[0].event if removals else None
            nodes = dict.fromkeys((*history.header.controllers, *history.header.brokers))
            late = (node for node in nodes if node in in_snapshot or _applies_at_once(history, node, setting, record))
            for node in late:
                # A later removal that it applies in the same delta leaves the setting too.
                apart = (removal.event for removal in removals if not _applies_at_once(history, node, setting, removal))
                yield _Stale(_DELETED, node, topic, name, value, record.event, next(apart, None))
            for node in _with_busy_loader(history, setting):
                yield _Stale(_DELETED, node, topic, name, value, record.event, None)
            for node in _with_unseen_logs(history, record):
                yield _Stale(_DELETED, node, topic, name, value, record.event, end, is_shown=False)
            for start in history.all(ev.NodeStarted):
                # A starting broker has caught up when it is unfenced.
                caught_up = _unfenced_after(history, start) or start
                if record.event.index < caught_up.index and _snapshot_end(history, start) <= setting.offset:
                    later = (other for other in records if other.event.index > caught_up.index)
                    end = next((other.event for other in later if _removes(other, topic)), None)
                    yield _Stale(_DELETED, start.node, topic, name, value, start, end)


def _applies_at_once(history: History, node: int, setting: SeenMetadataRecord, removal: SeenMetadataRecord) -> bool:
    """Return whether both are committed together, or a node has fetched nothing beyond the first before the second."""
    last = history.last(removal.event.index, ev.RaftAppend, node=node)
    has_missed = last is not None and last.end_offset <= setting.offset + 1 < removal.offset
    return setting.event is removal.event or has_missed


def _with_busy_loader(history: History, setting: SeenMetadataRecord) -> Iterator[int]:
    """Yield the brokers that have applied a setting and all later deletions of its topic at once, though up to date.

    They do if their metadata thread is busy for that long. It shows in what they describe at the end.
    """
    topic, name, value = (setting.fields[field] for field in ("resource_name", "name", "value"))
    removal = [record for record in history.records("RemoveTopicRecord") if _removes(record, topic)][-1]
    is_soon = removal.event.time_us - setting.event.time_us <= HANDLING_US
    if is_soon and name not in history.metadata.view.own_settings("topic", topic):
        for described in history.later(removal.event.index, ev.BrokerDescribed):
            if normalised(described.topics.get(topic, {}).get(name)) == normalised(value):
                yield described.node


def _with_settings_in_snapshot(
    history: History, settings: Collection[SeenMetadataRecord], removal: SeenMetadataRecord
) -> Iterator[int]:
    """Yield the brokers of whole Kafka whose next snapshot still has these settings, unlike that of another node.

    Their metadata thread was busy since before the first setting, which the history does not show.
    """
    kept = {
        _entry(removal.fields["topic_name"], setting.fields["name"], setting.fields["value"])
        for setting in settings
        if setting.fields["value"] is not None
    }
    has_kept: dict[int, bool] = {}
    for snapshot in history.later(removal.event.index, ev.RaftSnapshotCreated):
        if snapshot.end_offset > removal.offset:
            has_kept.setdefault(snapshot.node, kept <= _wrong_entries(snapshot))
    if not all(has_kept.values()):
        yield from (node for node in history.header.brokers if has_kept.get(node))


def _with_unseen_logs(history: History, removal: SeenMetadataRecord) -> list[int]:
    """Return the KRaft brokers of a migration on whole Kafka. Its history does not show how far they have fetched."""
    if history.header.mode != "migration":
        return []
    earlier = (record for record in history.records("RegisterBrokerRecord") if record.offset < removal.offset)
    return [
        broker
        for broker, last in {registration.fields["broker_id"]: registration for registration in earlier}.items()
        if last.event.node in history.header.controllers and not last.fields.get("is_migrating")
        if not history.all(ev.RaftAppend, node=broker)
    ]


def _removes(record: SeenMetadataRecord, topic: str) -> bool:
    return record.kind == "RemoveTopicRecord" and record.fields["topic_name"] == topic


def _unfenced_after(history: History, start: ev.NodeStarted) -> Event | None:
    """Return the event in which this process is first unfenced."""
    registered, stop = history.registration_after(start.node, start.index), history.following(start, ev.NodeStopped)
    for event, change in history.metadata.registrations:
        is_unfenced = change.broker == start.node and change.after is not None and not change.after.fenced
        if is_unfenced and index_of(registered) <= event.index < index_of(stop):
            return event
    return None


def _revived(history: History) -> Iterator[_Stale]:
    records = [record for record in history.records("ConfigRecord") if record.fields["resource_type"] == "broker"]
    for start in history.all(ev.NodeStarted):
        for resource in ("", str(start.node)):
            own = [record for record in records if record.fields["resource_name"] == resource]
            if _settings_after([record for record in own if record.event.index < start.index]):
                continue
            stop = history.following(start, ev.NodeStopped)
            end = next((record.event for record in own if start.index < record.event.index < index_of(stop)), stop)
            in_snapshot = _settings_after([record for record in own if record.offset < _snapshot_end(history, start)])
            yield from (_Stale(_REVIVED, start.node, None, *setting, start, end) for setting in in_snapshot.items())


def _settings_after(records: list[SeenMetadataRecord]) -> dict[str, str]:
    values = {record.fields["name"]: record.fields["value"] for record in records}
    return {name: value for name, value in values.items() if value is not None}


def _shows_only(history: History, read: ev.DescribeConfig, stale: list[_Stale]) -> bool:
    """Return whether a read has all committed settings of a topic, and further ones that are all stale."""
    if not (removed := {(setting.name, normalised(setting.value)) for setting in stale if setting.topic == read.key}):
        return False
    earlier = [record for record in history.metadata.records if record.event.index < read.index]
    lives = [
        record
        for record in earlier
        if _removes(record, read.key) or (record.kind, record.fields.get("name")) == ("TopicRecord", read.key)
    ]
    if not lives or lives[-1].kind != "TopicRecord":
        return False
    own = [
        record
        for record in earlier
        if record.kind == "ConfigRecord" and record.offset > lives[-1].offset
        if (record.fields["resource_type"], record.fields["resource_name"]) == ("topic", read.key)
    ]
    committed = {(name, normalised(value)) for name, value in _settings_after(own).items()}
    shown = {(name, normalised(read.entries.get(name))) for name in read.overrides or ()}
    return committed < shown and shown - committed <= removed


def _explaining(history: History, described: ev.BrokerDescribed, stale: list[_Stale]) -> list[str]:
    """Return the flaws behind a broker's description, if stale settings are all that is wrong with it."""
    view, flaws = history.metadata.view, dict[tuple[str | None, str], str]()
    of_broker = view.own_settings("broker", "") | view.own_settings("broker", str(described.node))
    for kept in stale:
        shown = described.settings if kept.topic is None else described.topics.get(kept.topic, {})
        committed = of_broker if kept.topic is None else view.own_settings("topic", kept.topic)
        # A broker's own revived setting also hides the committed default of the cluster.
        is_removed = kept.name not in committed or (kept.topic is None and committed[kept.name] != kept.value)
        if kept.name in shown and is_removed and normalised(shown[kept.name]) == normalised(kept.value):
            flaws[kept.topic, kept.name] = kept.flaw
    differences = list(outdated(described, view, False, AdminRequests(history.header, view))) if flaws else []
    return sorted(set(flaws.values())) if len(differences) == len(flaws) else []
