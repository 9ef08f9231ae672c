"""Lets written operations inherit the user's settings of producers, consumers and topics, and refuses contradictions.

An operation's own field would otherwise win silently, and the result would name a setting that the run never had.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.renumbered_nodes import RunIds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration
from fencepost.histories.workload import Op
from fencepost.model.configuration.known import KAFKA_DEFAULT_ORIGIN
from fencepost.model.configuration.modelled import ClientConfig, assignor_names

type _Fields = dict[str, Any]

#: The fields of a produce that follow from the producers' settings.
OF_PRODUCER = ("acks", "idempotent", "retries")
_NAMES = {"acks": "acks", "idempotent": "enable.idempotence"}
_RETRIES, _TRANSACTION_TIMEOUT = "retries", "transaction.timeout.ms"
#: A consumer's setting -> the field that replaces it.
_OF_CONSUMER = {
    "group.protocol": "protocol",
    "enable.auto.commit": "auto_commit",
    "isolation.level": "isolation_level",
    "partition.assignment.strategy": "assignor",
    "group.remote.assignor": "assignor",
}


def _producer(spec: RunSpec) -> ClientConfig:
    return config_of(replace(spec, workload=[])).producer


def _configured(spec: RunSpec) -> _Fields:
    """Return the fields of a produce that the spec's producers send."""
    producer = _producer(spec)
    has_retries = producer.retries and producer.required_acks and not producer.enable_idempotence
    fields = {"acks": producer.required_acks, "idempotent": producer.enable_idempotence}
    return fields | ({"retries": True} if has_retries else {})


def _is_given(spec: RunSpec, name: str) -> bool:
    """Return whether the user has given a setting of the producers."""
    return name in spec.producer_properties and spec.sources.get(name) not in (GENERATED, KAFKA_DEFAULT_ORIGIN)


def _is_produce(operation: object) -> bool:
    return isinstance(operation, Mapping) and operation.get("f") == "produce"


def with_producer_fields(written: Any, spec: RunSpec) -> Any:
    """Give each produce the fields that it leaves to the spec's producer settings. All else is left for the reader."""
    if not spec.producer_properties or not isinstance(written, list | tuple):
        return written
    has_retries = _is_given(spec, _RETRIES)
    inherited = {*_NAMES, _RETRIES} if has_retries else set(_NAMES)
    if not any(_is_produce(operation) and not inherited <= operation.keys() for operation in written):
        return written
    configured = _configured(spec)
    beside_own_acks = {name: value for name, value in configured.items() if name in inherited}
    return [
        {**(beside_own_acks if "acks" in operation else configured), **operation}
        if _is_produce(operation)
        else operation
        for operation in written
    ]


def left_to_producers(written: Any, spec: RunSpec) -> Any:
    """Return a scenario's operations without the fields that the user's producers decide, if the user has given any."""
    if not spec.producer_properties or not isinstance(written, list):
        return written
    return [_without_producer_fields(operation) if _is_produce(operation) else operation for operation in written]


def _without_producer_fields(write: Mapping[str, Any]) -> _Fields:
    return {name: value for name, value in write.items() if name not in OF_PRODUCER}


def without_producer_fields(spec: RunSpec) -> list[_Fields] | None:
    """Return the spec's workload without what `with_producer_fields` gives back, so that it follows edited settings."""
    if spec.workload is None or not spec.producer_properties:
        return spec.workload
    configured = _configured(spec)
    return [
        _without_producer_fields(operation)
        if _is_produce(operation) and {name: operation[name] for name in OF_PRODUCER if name in operation} == configured
        else operation
        for operation in spec.workload
    ]


def following_settings(operations: list[Op], spec: RunSpec, where: str) -> list[Op]:
    """Return written operations with the run's ids of nodes, and whose new topics have the spec's topic settings too.

    Raises InputError if a produce contradicts a given setting, or if no consumer or topic would have one.
    """
    for conflicts in (_of_producers, _of_consumers, _of_topics):
        if conflict := next(conflicts(operations, spec), None):
            setting, own = conflict
            raise InputError(f"{where}: {own} contradicts {setting}; take one of them out")
    in_run = map(RunIds(spec.renumbered_nodes, where).in_operation, operations)
    return [with_topic_settings(operation, spec) for operation in in_run]


def with_topic_settings(operation: Op, spec: RunSpec) -> Op:
    """Give a create-topic the spec's settings of topics, except those that it has itself."""
    if operation.f != "create-topic" or not spec.topic_config:
        return operation
    return operation | Op(configs={**spec.topic_config, **operation.configs})


def _of_producers(operations: list[Op], spec: RunSpec) -> Iterator[tuple[str, str]]:
    def setting(name: str) -> str:
        return f"{name}={spec.producer_properties[name]} of {spec.sources.get(name, "the producers' settings")}"

    writes = [operation for operation in operations if operation.f == "produce"]
    for field, name in _NAMES.items():
        if _is_given(spec, name):
            for value in sorted({getattr(write, field) for write in writes} - {_configured(spec)[field]}):
                yield setting(name), f"a produce with {field}={_text(value)}"
    if _is_given(spec, _RETRIES):
        may_retry = bool(_producer(spec).retries)
        for write in writes:
            if write.acks and bool(write.idempotent or write.retries) != may_retry:
                field = "idempotent" if write.idempotent else _RETRIES
                yield setting(_RETRIES), f"a produce with {field}={_text(not may_retry)}"
    timeouts_us = [operation.timeout_us for operation in operations if operation.f == "txn"]
    has_own_timeouts = _is_given(spec, _TRANSACTION_TIMEOUT) and timeouts_us and all(timeouts_us)
    if has_own_timeouts and _producer(spec).transaction_timeout_us not in timeouts_us:
        yield setting(_TRANSACTION_TIMEOUT), f"timeout={duration(timeouts_us[0])} in each txn"


def _of_consumers(operations: list[Op], spec: RunSpec) -> Iterator[tuple[str, str]]:
    """One consumer may differ from the others on purpose, as in a group with both protocols."""
    for use in consumer_uses(operations, spec):
        if use.others and not use.is_used:
            yield f"the consumers' {use.name}={use.given}", f"{use.others[0]} in each {use.kind}"


class ConsumerUse(NamedTuple):
    """How a workload treats one of the user's settings of consumers.

    is_used: some operation has the given value, as its own or by inheritance.
    others: each other value that operations have, as `field=value`.
    kind: the `f` of the first such operation.
    """

    name: str
    given: str
    is_used: bool
    others: list[str]
    kind: str


def consumer_uses(operations: Sequence[Op], spec: RunSpec) -> Iterator[ConsumerUse]:
    """Yield the use of each given setting that an operation can replace."""
    reading = [
        operation for operation in operations if operation.topics and operation.f in ("poll", "subscribe", "txn")
    ]
    for name, field in _OF_CONSUMER.items():
        if name not in spec.consumer_properties or spec.sources.get(name) == GENERATED:
            continue
        text = spec.consumer_properties[name]
        differing = [
            (operation.f, f"{field}={_text(value)}")
            for operation in reading
            if (value := getattr(operation, field)) is not None and not _is_same(field, _text(value), text)
        ]
        others = list(dict.fromkeys(words for _, words in differing))
        yield ConsumerUse(name, text, len(differing) < len(reading), others, differing[0][0] if differing else "")


def _of_topics(operations: list[Op], spec: RunSpec) -> Iterator[tuple[str, str]]:
    creations = [operation for operation in operations if operation.f == "create-topic"]
    for name, text in spec.topic_config.items():
        if creations and all(str(creation.configs.get(name, text)) != text for creation in creations):
            yield f"the topics' {name}={text}", f"{name}={creations[0].configs[name]} in each create-topic"


def _is_same(field: str, own: str, given: str) -> bool:
    return assignor_names(own) == assignor_names(given) if field == "assignor" else own.lower() == given.lower()


def _text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else "all" if value == -1 else str(value)
