"""Compares the user's settings with a history: what the servers started with, and what the clients sent.

A setting is used if its node or client started with it, and nothing overrode it. Example: the brokers have
min.insync.replicas=2, but each topic that got a record was created with 1.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress

from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.given_settings import consumer_uses
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.overridden_settings import OverriddenSetting
from fencepost.histories.partition_names import topic_of
from fencepost.model.configuration.effective import TIME_UNITS
from fencepost.model.configuration.key_settings import KEY_SETTINGS
from fencepost.model.configuration.known import GROUP_PROTOCOLS, KAFKA_DEFAULT_ORIGIN, MODELLED_OF_TOPICS, server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import check_value

#: The source of the settings in a schedule's `simulation`. Its author has fitted them to its operations.
OF_SCHEDULE = "the schedule"
#: The source of the consumers' settings, which a spec does not keep.
OF_CONSUMERS = "consumer config"
_NOT_USERS = (GENERATED, KAFKA_DEFAULT_ORIGIN, OF_SCHEDULE)
_REPLICAS = "default.replication.factor"
_IDEMPOTENCE, _TRANSACTIONAL_ID = "enable.idempotence", "transactional.id"
_MOST_TOPICS = 3


def overridden_settings(spec: RunSpec, header: Header, events: Sequence[Event]) -> list[OverriddenSetting]:
    """Return the user's settings in whose place the history shows another value."""
    sources = {name: source for name, source in spec.sources.items() if source not in _NOT_USERS}
    if not sources:
        return list(_by_consumers(spec, events))
    servers = {name: text for name, text in spec.properties.items() if name in sources and name in server_fields()}
    producers = {name: text for name, text in spec.producer_properties.items() if name in sources}
    differences = (
        *_at_start(servers, header),
        *_by_topics(servers, spec.topic_config, header, events),
        *_by_writes(producers, spec, events),
    )
    given = producers | servers
    return [
        *(OverriddenSetting(name, given[name], sources[name], used, decides) for name, used, decides in differences),
        *_by_consumers(spec, events),
    ]


def _is_same(name: str, given: str, used: str) -> bool:
    """Compare values in any spelling, such as "TRUE" and "true". Only whole Kafka can have one that the model lacks."""
    with suppress(PropertyError):
        return check_value(Property(name, given, "given")) == check_value(Property(name, used, "used"))
    return given == used


def _at_start(given: Mapping[str, str], header: Header) -> Iterator[tuple[str, str, bool]]:
    """Times and classes are left out: the result names their scale, and the engine each one that it replaces."""
    for name, text in given.items():
        used, is_time = header.properties.get(name), server_fields()[name].metadata["unit"] in TIME_UNITS
        is_plain = text.isdecimal() or text.lower() in ("true", "false") or name == GROUP_PROTOCOLS
        if used and is_plain and not is_time and not _is_same(name, text, used):
            yield name, f"{used} on the servers", name in KEY_SETTINGS


def _by_topics(
    given: Mapping[str, str], topic_config: Mapping[str, str], header: Header, events: Sequence[Event]
) -> Iterator[tuple[str, str, bool]]:
    """The user's settings of topics win over those of brokers, as in Kafka. A written operation's may be a mistake."""
    topics = _written_topics(events)
    for name, text in given.items():
        own = next((own for own, of_brokers in MODELLED_OF_TOPICS.items() if of_brokers == name), None)
        if own is not None and own in topic_config:
            if not _is_same(name, text, topic_config[own]):
                yield name, f"the topics' {own}={topic_config[own]}", False
        elif header.asked_operations and (own or name == _REPLICAS):
            values = {topic: _value_in(creation, own) for topic, creation in topics.items()}
            if others := {topic: value for topic, value in values.items() if value and value != text.lower()}:
                words = [f"{value} on topic {topic}" for topic, value in others.items()]
                yield name, joined(words[:_MOST_TOPICS]), name in KEY_SETTINGS and len(others) == len(topics)


def _written_topics(events: Sequence[Event]) -> dict[str, ev.CreateTopic]:
    """Return the creation of each topic that got a record during the faults, or else afterwards.

    The writes after the heal only show the recovery, and may have a topic of their own.
    """
    creations = {event.key: event for event in events if isinstance(event, ev.CreateTopic) and event.type == INVOKE}
    written: dict[str, None] = {}
    for event in events:
        if isinstance(event, ev.Heal) and written:
            break
        if isinstance(event, ev.Produce):
            written[topic_of(event.key)] = None
        elif isinstance(event, ev.Txn) and event.type == OK:
            written |= dict.fromkeys(topic_of(send[0]) for send in event.sends)
    return {topic: creations[topic] for topic in written if topic in creations}


def _value_in(creation: ev.CreateTopic, name: str | None) -> str:
    """Return a topic's own value of a setting, or with None its replicas. It is empty if the brokers' value applies."""
    if name is not None:
        return str((creation.configs or {}).get(name, "")).lower()
    replicas = len(creation.assignments[0]) if creation.assignments else creation.replication_factor
    return str(replicas) if replicas > 0 else ""


def _by_writes(given: Mapping[str, str], spec: RunSpec, events: Sequence[Event]) -> Iterator[tuple[str, str, bool]]:
    if not given:
        return
    producer = config_of(spec).producer
    writes = [event for event in events if isinstance(event, ev.Produce) and event.type == INVOKE]
    sent = sorted({write.acks for write in writes})
    if "acks" in given and sent and producer.required_acks not in sent:
        yield "acks", f"{joined(['all' if acks == -1 else str(acks) for acks in sent])} in its writes", True
    if _IDEMPOTENCE in given and {write.idempotent for write in writes} == {not producer.enable_idempotence}:
        yield _IDEMPOTENCE, f"{str(not producer.enable_idempotence).lower()} in its writes", True
    retrying = {write.idempotent or write.retries for write in writes if write.acks}
    if "retries" in given and producer.required_acks and retrying == {not producer.retries}:
        yield "retries", "no retry in its writes" if producer.retries else "retries in its writes", True
    if _TRANSACTIONAL_ID in given and not any(isinstance(event, ev.Txn) for event in events):
        yield _TRANSACTIONAL_ID, "no transaction", False


def _by_consumers(spec: RunSpec, events: Sequence[Event]) -> Iterator[OverriddenSetting]:
    """A history shows whether a consumer ran, and the operations show the values that it started with.

    A generated workload has further consumers with settings of their own, such as a pipeline's. They are no surprise.
    """
    for use in consumer_uses(spec.operations if spec.workload else (), spec):
        if not any(isinstance(event, ev.Poll | ev.Subscribe | ev.CommitOffsets) or _reads(event) for event in events):
            yield OverriddenSetting(use.name, use.given, OF_CONSUMERS, "no consumer", False)
        elif use.others and not use.is_used:
            yield OverriddenSetting(use.name, use.given, OF_CONSUMERS, f"{joined(use.others)} in its consumers", True)
        elif use.others and any(operation.asked for operation in spec.operations):
            yield OverriddenSetting(use.name, use.given, OF_CONSUMERS, f"{joined(use.others)} in some consumers", False)


def _reads(event: Event) -> bool:
    return isinstance(event, ev.Txn) and event.group is not None
