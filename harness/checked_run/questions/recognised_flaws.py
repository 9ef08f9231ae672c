"""Recognises in a run on whole Kafka the known flaws that generated seeds meet most often.

Nothing can repair a flaw there, so no second run proves the cause. A violation is attributed only if the history shows
the flaw's own trigger on the same object, and the catalogue says that the flaw can break that rule.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from fencepost.checkers.kafka.quorum.log import MAJORITY
from fencepost.checkers.kafka.specification.settings import normalised
from fencepost.checkers.state.metadata_view import MetadataView, PartitionMetadata
from fencepost.harness.checked_run.triggers import explained_by
from fencepost.harness.kafka_code.part import Act
from fencepost.harness.kafka_code.raft.triggers import UNSYNCED_START, raft_triggers
from fencepost.harness.results.violations.reported import ReportedViolation, Subject
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.model.bugs.catalogue import is_known_for
from fencepost.model.bugs.released import flaws_of

_DELETED_SETTINGS, _REMOVED_REPLICA, _CLEARED = "DELETED-TOPIC-SETTINGS", "ELR-REMOVED-REPLICA", "ELR-CLEARED"
#: A controller commits what a request asks for within this time.
_HANDLING_US = 1_000_000


def known_flaws_in(
    violations: Sequence[ReportedViolation], events: Sequence[Event], release: str, mode: Mode
) -> dict[Subject, tuple[str, ...]]:
    """Return the flaws for each subject whose violations all follow a trigger. Only those of KRaft are recognised."""
    if mode != "kraft":  # ZooKeeper's metadata appears as the same records
        return {}
    scan = _MetadataScan()
    for event in events:
        scan.take(event)
    # The history lacks the events that end the other triggers of Raft.
    of_raft = [act for act in raft_triggers(events, release) if act.flaw == UNSYNCED_START]
    known = {flaw.bug.bug_id for flaw in flaws_of(release, mode)}
    explained = explained_by([act for act in (*of_raft, *scan.acts()) if act.flaw in known], violations, events)
    if any(act.until_us is None for act in of_raft):  # committed metadata is lost, which can break any rule
        return explained
    return {subject: flaws for subject, flaws in explained.items() if all(_can_break(one, subject[0]) for one in flaws)}


def _can_break(flaw: str, rule: str) -> bool:
    """A leader that counts an unsynced promise commits without a majority."""
    return is_known_for(flaw, rule) or (flaw, rule) == (UNSYNCED_START, MAJORITY.name)


class _MetadataScan:
    """One pass over the committed metadata, and the reads of settings."""

    def __init__(self) -> None:
        self._view = MetadataView(Header())
        self._acts: list[Act] = []
        #: By topic name, the (setting, value) pairs of its present life, and those of its deleted lives.
        self._written, self._deleted = (defaultdict[str, set[tuple[str, str]]](set) for _ in range(2))
        self._existing: set[str] = set()
        #: The indexes of the events that have emptied lists of eligible leader replicas.
        self._clearings: set[int] = set()
        self._times_us: dict[int, int] = {}
        self._late: list[ev.LateRequest] = []

    def take(self, event: Event) -> None:
        if isinstance(event, ev.MetadataApplied):
            self._on_commit(event)
        elif isinstance(event, ev.DescribeConfig) and event.type == OK:
            self._on_read(event)
        elif isinstance(event, ev.LateRequest):
            self._late.append(event)

    def _on_commit(self, event: ev.MetadataApplied) -> None:
        self._view.feed(event)
        self._times_us[event.index] = event.time_us
        self._late = [late for late in self._late if event.time_us <= late.time_us + _HANDLING_US]
        for _, kind, fields in self._view.new_records:
            for late in self._late:
                self._acts += self._granted(late, kind, fields)
            if kind == "ConfigRecord" and fields["resource_type"] == "topic":
                self._written[fields["resource_name"]].add((fields["name"], normalised(fields["value"])))
            elif kind == "TopicRecord":
                self._existing.add(fields["name"])
            elif kind == "RemoveTopicRecord":
                self._existing.discard(fields["topic_name"])
                self._deleted[fields["topic_name"]] |= self._written.pop(fields["topic_name"], set())
            elif kind == "ClearElrRecord":
                self._clearings.add(event.index)

    def _granted(self, late: ev.LateRequest, kind: str, fields: Mapping[str, Any]) -> Iterator[Act]:
        """Yield the acts of a flaw if this record is what the late request has asked for."""
        if (late.api, kind) == ("Envelope", "RemoveTopicRecord"):
            topic = fields["topic_name"]
            keys = {key_of(name) for name in self._view.states if topic_of(key_of(name)) == topic}
            yield from (Act(late.time_us, "LATE-FORWARDED-REQUEST", key) for key in (topic, *sorted(keys)))
        elif (late.api, kind) == ("AlterPartition", "PartitionChangeRecord") and fields.get("isr"):
            if late.key == f"{self._view.name_of(fields['topic_id'])}-{fields['partition']}":
                yield Act(late.time_us, "LATE-ALTER-PARTITION", late.key)
        elif (late.api, kind) == ("BrokerRegistration", "RegisterBrokerRecord") and fields["broker_id"] == late.from_:
            yield Act(late.time_us, "LATE-REGISTRATION", f"broker {late.from_}")

    def _on_read(self, read: ev.DescribeConfig) -> None:
        """A read has all committed settings of a topic, and further ones that only its predecessors had."""
        shown = {(name, normalised(read.entries.get(name))) for name in read.overrides or ()}
        committed = {(name, normalised(value)) for name, value in self._view.own_settings("topic", read.key).items()}
        if read.key in self._existing and committed < shown and shown - committed <= self._deleted[read.key]:
            self._acts.append(Act(read.time_us, _DELETED_SETTINGS, read.key, read.time_us))

    def acts(self) -> Iterator[Act]:
        yield from self._acts
        for name, states in self._view.states.items():
            yield from self._while_offline(key_of(name), states)

    def _while_offline(self, key: str, states: Sequence[tuple[int, PartitionMetadata]]) -> Iterator[Act]:
        """A partition has no leader, and none of its replicas is eligible. That lasts until it has a leader."""
        for place, (index, state) in enumerate(states[1:], 1):
            before, eligible = states[place - 1][1], state.eligible_leader_replicas
            if state.leader >= 0 or state.isr or not set(eligible).isdisjoint(state.replicas):
                continue
            until_us = next((self._times_us[later] for later, one in states[place:] if one.leader >= 0), None)
            if eligible:
                yield Act(self._times_us[index], _REMOVED_REPLICA, key, until_us)
            elif before.eligible_leader_replicas and index in self._clearings:
                yield Act(self._times_us[index], _CLEARED, key, until_us)
