"""Finds the values of a setting that the writes of a history have met, where the user's operations or faults set one.

Only the writes during the faults count, unless there are none. Later ones show the recovery, and may have a topic of
their own.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.model.configuration.known import MODELLED_OF_TOPICS


class TopicValue(NamedTuple):
    """A value that a write to a topic has met. `text` is empty if nothing had replaced the user's setting."""

    topic: str
    text: str


def values_at_writes(name: str, spec: RunSpec, events: Sequence[Event], has_own_topics: bool) -> list[TopicValue]:
    """Return the different values of a topic's setting. A change counts from its request, unless that has failed.

    A write meets the value of its partition's leader.
    has_own_topics: the user has written the creations, so their values count too.
    """
    changed = _written_changes(name, spec)
    if not changed and not has_own_topics:
        return []
    failed = _failed_requests(events)
    of_topics: dict[str, str] = {}
    of_brokers: dict[str, str] = {}
    leaders: dict[str, int] = {}
    values: dict[TopicValue, None] = {}
    for event in _until_heal(events):
        if event.type == INVOKE and event.index not in failed:
            if isinstance(event, ev.CreateTopic) and has_own_topics:
                of_topics[event.key] = str((event.configs or {}).get(name, ""))
            elif isinstance(event, ev.AlterConfig) and (event.f, event.key, event.name) in changed:
                of_topics[event.key] = (
                    "no own value" if event.value_ is None and name in spec.topic_config else event.value_ or ""
                )
            elif isinstance(event, ev.AlterBrokerConfig) and (event.f, event.key, event.name) in changed:
                of_brokers[event.key] = event.value_ or ""
        if isinstance(event, ev.LeaderStart):
            leaders[event.key] = event.node
        for partition in _written_partitions(event):
            topic = topic_of(partition)
            brokers = [leaders[partition]] if partition in leaders else spec.shape.broker_ids()
            texts = [of_brokers.get(str(broker)) or of_brokers.get(ev.ALL_BROKERS, "") for broker in brokers]
            values |= dict.fromkeys(TopicValue(topic, (of_topics.get(topic) or text).lower()) for text in texts)
    return list(values)


def replicas_at_writes(events: Sequence[Event]) -> list[TopicValue]:
    """Return the number of replicas with which each topic was created."""
    creations = {event.key: event for event in events if isinstance(event, ev.CreateTopic) and event.type == INVOKE}
    topics = dict.fromkeys(topic_of(key) for event in _until_heal(events) for key in _written_partitions(event))
    return [TopicValue(topic, _replicas(creations[topic])) for topic in topics if topic in creations]


def _replicas(creation: ev.CreateTopic) -> str:
    replicas = len(creation.assignments[0]) if creation.assignments else creation.replication_factor
    return str(replicas) if replicas > 0 else ""


def _written_changes(name: str, spec: RunSpec) -> set[tuple[str, str, str]]:
    """Return the kind, key and setting of each change that was not generated. A topic's own value hides a broker's."""
    names = {
        ev.AlterConfig.F: name,
        ev.AlterBrokerConfig.F: None if name in spec.topic_config else MODELLED_OF_TOPICS[name],
    }
    is_generated = any(operation.quiet == "load" for operation in spec.operations)
    written = spec.operations if not is_generated or any(operation.asked for operation in spec.operations) else ()
    changes = {(operation.f, operation.key, operation.name) for operation in written}
    changes |= {
        (fault.kind, fault.topic, fault.setting.partition("=")[0])
        for fault in spec.schedule
        if fault.topic and fault.setting and not fault.is_generated
    }
    return {(kind, key, setting) for kind, key, setting in changes if names.get(kind) == setting}


def _failed_requests(events: Sequence[Event]) -> set[int]:
    """Return the indexes of the invocations that have had no effect."""
    begun: dict[int | None, int] = {}
    failed = set()
    for event in events:
        if event.type == INVOKE:
            begun[event.process] = event.index
        elif event.type == FAIL and event.process in begun:
            failed.add(begun[event.process])
    return failed


def _until_heal(events: Sequence[Event]) -> Iterator[Event]:
    has_writes = False
    for event in events:
        if isinstance(event, ev.Heal) and has_writes:
            return
        has_writes = has_writes or bool(_written_partitions(event))
        yield event


def _written_partitions(event: Event) -> list[str]:
    if isinstance(event, ev.Produce):
        return [event.key]
    return [send[0] for send in event.sends] if isinstance(event, ev.Txn) and event.type == OK else []
