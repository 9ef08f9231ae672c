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
from fencepost.harness.spec.run_spec import PLAIN, RunSpec, has_short_timeouts
from fencepost.harness.spec.topic_values import TopicValue, replicas_at_writes, values_at_writes
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.overridden_settings import OverriddenSetting
from fencepost.model.configuration.effective import SHORTENED_BY, TIME_UNITS
from fencepost.model.configuration.key_settings import KEY_SETTINGS
from fencepost.model.configuration.known import (
    GROUP_PROTOCOLS,
    KAFKA_DEFAULT_ORIGIN,
    MODELLED_OF_TOPICS,
    client_fields,
    server_fields,
)
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import check_value

#: The sources of the settings in a `simulation`: a scenario's, whose author has fitted them to its operations, or the
#: user's own.
OF_SCHEDULE, OF_OWN_SCHEDULE = "the schedule", "your schedule"
#: The sources of the consumers' and the topics' settings, which a spec does not keep.
OF_CONSUMERS, OF_TOPICS = "consumer config", "topic config"
_NOT_USERS = (GENERATED, KAFKA_DEFAULT_ORIGIN, OF_SCHEDULE)
_REPLICAS = "default.replication.factor"
_IDEMPOTENCE, _TRANSACTIONAL_ID = "enable.idempotence", "transactional.id"
#: The writes themselves show these.
_OF_WRITES = ("acks", "retries")
#: Admin clients and final reads have the consumers' values of these.
_OF_ALL_CLIENTS = (
    *("request.timeout.ms", "default.api.timeout.ms", "metadata.max.age.ms"),
    *("retry.backoff.ms", "retry.backoff.max.ms"),
)
_MOST_TOPICS = 3


def overridden_settings(spec: RunSpec, header: Header, events: Sequence[Event]) -> list[OverriddenSetting]:
    """Return the user's settings in whose place the history shows another value."""
    sources = {name: source for name, source in spec.sources.items() if source not in _NOT_USERS}
    servers = {name: text for name, text in spec.properties.items() if name in sources and name in server_fields()}
    producers = {name: text for name, text in spec.producer_properties.items() if name in sources}
    differences = (
        *_at_start(servers, header),
        *_by_topics(servers, spec, header, events),
        *_of_clients(producers, header.producer_properties, spec, "producers"),
        *_by_writes(producers, spec, events),
    )
    given = producers | servers
    return [
        *(OverriddenSetting(name, given[name], sources[name], used, decides) for name, used, decides in differences),
        *_of_topic_config(spec, events),
        *_by_consumers(spec, header, events),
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


def _of_clients(
    given: Mapping[str, str], started: Mapping[str, str], spec: RunSpec, clients: str
) -> Iterator[tuple[str, str, bool]]:
    """Yield the times and limits with which clients have not started. Short timeouts divide the times, to whole ms."""
    for name, text in given.items():
        used = started.get(name) if name in client_fields() else None
        if used is None or not text.isdecimal() or name in _OF_WRITES:
            continue
        of_field = client_fields()[name].metadata
        value = check_value(Property(name, text, "given")) / of_field["scale"]
        is_shortened = has_short_timeouts(spec) and of_field["unit"] in TIME_UNITS
        if all(abs(float(used) - value / divisor) >= 1 for divisor in ((1, SHORTENED_BY) if is_shortened else (1,))):
            yield name, f"{used} in its {clients}", True


def _by_topics(
    given: Mapping[str, str], spec: RunSpec, header: Header, events: Sequence[Event]
) -> Iterator[tuple[str, str, bool]]:
    """The user's settings of topics win over those of brokers, as in Kafka. A written operation's may be a mistake."""
    for name, text in given.items():
        own = next((own for own, of_brokers in MODELLED_OF_TOPICS.items() if of_brokers == name), None)
        if own is not None and own in spec.topic_config:
            if not _is_same(name, text, spec.topic_config[own]):
                yield name, f"the topics' {own}={spec.topic_config[own]}", False
        elif own is not None:
            yield from _differences(name, text, values_at_writes(own, spec, events, bool(header.asked_operations)))
        elif name == _REPLICAS and header.asked_operations:
            yield from _differences(name, text, replicas_at_writes(events))


def _of_topic_config(spec: RunSpec, events: Sequence[Event]) -> Iterator[OverriddenSetting]:
    """A new topic inherits these settings, and a written alter-config can replace them."""
    for name, text in spec.topic_config.items():
        if name in MODELLED_OF_TOPICS:
            values = values_at_writes(name, spec, events, has_own_topics=False)
            for _, used, decides in _differences(MODELLED_OF_TOPICS[name], text, values):
                yield OverriddenSetting(name, text, OF_TOPICS, used, decides)


def _differences(name: str, given: str, values: Sequence[TopicValue]) -> Iterator[tuple[str, str, bool]]:
    """Yield the other values of a brokers' setting that writes have met. They decide if none has met the given one."""
    if others := [value for value in values if value.text and value.text != given.lower()]:
        words = [f"{value.text} on topic {value.topic}" for value in others]
        yield name, joined(words[:_MOST_TOPICS]), name in KEY_SETTINGS and len(others) == len(values)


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
        yield _TRANSACTIONAL_ID, "no transaction", spec.workload_kind != PLAIN


def _by_consumers(spec: RunSpec, header: Header, events: Sequence[Event]) -> Iterator[OverriddenSetting]:
    """A history shows whether a consumer ran, and the operations show the values that it started with.

    A generated workload has further consumers with settings of their own, such as a pipeline's. They are no surprise.
    """
    settings = spec.consumer_properties | spec.consumer_config
    given = {name: text for name, text in settings.items() if spec.sources.get(name) != GENERATED}
    if spec.workload is None or spec.has_program or not given:
        return
    if not any(isinstance(event, ev.Poll | ev.Subscribe | ev.CommitOffsets) or _reads(event) for event in events):
        for name, text in given.items():
            if name not in _OF_ALL_CLIENTS:
                yield OverriddenSetting(name, text, OF_CONSUMERS, "no consumer", False)
        return
    started = header.properties if header.shows_server_state else header.consumer_properties
    for name, used, decides in _of_clients(given, started, spec, "consumers"):
        yield OverriddenSetting(name, given[name], OF_CONSUMERS, used, decides)
    for use in consumer_uses(spec.operations, spec):
        if use.others and not use.is_used:
            yield OverriddenSetting(use.name, use.given, OF_CONSUMERS, f"{joined(use.others)} in its consumers", True)
        elif use.others and any(operation.asked for operation in spec.operations):
            yield OverriddenSetting(use.name, use.given, OF_CONSUMERS, f"{joined(use.others)} in some consumers", False)


def _reads(event: Event) -> bool:
    return isinstance(event, ev.Txn) and event.group is not None
