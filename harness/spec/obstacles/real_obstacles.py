"""Finds the parts of a spec that real servers or clients would skip or ignore, so that they would run another test.

`fencepost real kafka --schedule` refuses a spec with such a part. `virtual_obstacles` does the same for virtual time.
"""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import replace

from fencepost.harness.spec.as_released import as_released
from fencepost.harness.spec.run_spec import SHORTCUTS, RunSpec, config_of, uses_tiered_topics
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.group_partitions import ABSOLUTE
from fencepost.histories.transaction_steps import LoseGroup, Send, SendOffset, step_to_data
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import SHORTENED
from fencepost.model.configuration.known import (
    KAFKA_VERSION,
    RELEASES,
    TRANSACTION_VERSION,
    client_fields,
    definitions,
)
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.targets import members
from fencepost.nemesis.kinds import KINDS

#: Kind of fault -> why no real server gets it.
NOT_ON_SERVERS: Mapping[str, str] = {
    **dict.fromkeys(kinds_with(Trait.SIMULATION_ONLY), "only the simulation can inject this fault"),
    **dict.fromkeys(kinds_with(Trait.FAILS_LOG_DIRECTORY), "real brokers run with one log directory"),
}
#: The further kinds that a Kafka cluster which Fencepost starts does not get.
NOT_ON_BROKERS: Mapping[str, str] = {
    "power-loss": "Kafka may lose unsynced data, and real brokers do not report which",
    **dict.fromkeys(kinds_with(Trait.CHANGES_BROKERS), "brokers are neither added nor removed here"),
    **dict.fromkeys(kinds_with(Trait.CHANGES_VOTERS), "the voters do not change here"),
}
ELIGIBLE_LEADERS = "eligible.leader.replicas.enable"
#: librdkafka has only version 1 of the transaction protocol.
CLIENT_PROTOCOL = {"fencepost.client.transaction.version": "1"}
#: The prefixes of the settings of features that a written workload cannot use on real brokers.
UNUSED_FEATURES = ("authorizer.", "remote.", "log.local.", "share.", "group.share.")

#: One client writes the input, one transforms it, and one runs the other transactions.
LEAST_CLIENTS = 3

_MEMBER = ("group", "topics", "instance", "isolation_level")
#: The operations of real clients, with the fields that they obey.
FIELDS: Mapping[str, tuple[str, ...]] = {
    "produce": ("topic", "partition", "count", "acks", "idempotent"),
    "poll": (*_MEMBER, "restart", "busy_us"),
    "subscribe": (*_MEMBER, "restart"),
    "commit-offsets": _MEMBER,
    "fetch-offsets": ("group", "partitions", "require_stable"),
    "final-offsets": ("group", "partitions", "require_stable"),
    "describe-group": ("group",),
    "delete-records": ("topic", "partition", "offset"),
    "final-read": ("topic", "partition", "isolation_level"),
    "init-transactions": ("key", "timeout_us", "attempts"),
    "txn": (*_MEMBER, "restart", "key", "timeout_us", "attempts", "steps", "end", "output"),
    "create-topic": ("key", "partition_count", "replication_factor", "configs", "assignments"),
    "delete-topic": ("key",),
    "describe-topics": (),
    "describe-config": ("key",),
    "alter-config": ("key", "name", "value"),
    "alter-group-config": ("key", "name", "value"),
    "alter-broker-config": ("key", "name", "value"),
    "elect-leader": ("key", "election_type"),
    "reassign": ("key", "replicas"),
}
#: These say when and how often an operation runs. The real run takes that from the simulation.
_TIMING = ("f", "at_us", "client", "asked", "quiet", "pause_us", "retry", "repeat_until_us")
#: The settings that real clients obey. Each operation has its own `acks` and idempotence.
_OF_CLIENTS = (
    "acks",
    "enable.idempotence",
    "transactional.id",
    "request.timeout.ms",
    "delivery.timeout.ms",
    "default.api.timeout.ms",
    "max.block.ms",
    "transaction.timeout.ms",
    "session.timeout.ms",
    "heartbeat.interval.ms",
    "max.poll.interval.ms",
    "max.poll.records",
    "fetch.max.wait.ms",
    "group.protocol",
    "group.remote.assignor",
    "partition.assignment.strategy",
    "isolation.level",
)
#: The model's own names for the release and for feature levels, and a switch that changes only its speed.
_TRANSLATED = (KAFKA_VERSION, TRANSACTION_VERSION, ELIGIBLE_LEADERS, SHORTCUTS)
_STRETCH = 4
#: The shortest transaction.timeout.ms of librdkafka.
_LEAST_TIMEOUT_US = 1_000_000
_STOPS_CLIENTS = ("process", "clock", "disk")


def real_obstacles(spec: RunSpec) -> list[str]:
    """Return the name of each part of a spec with a workload that real brokers cannot follow in real time."""
    if spec.mode != "kraft":
        return [f"the mode {spec.mode}"]
    found = [*_of_faults(spec), *_of_operations(spec), *_of_clients(spec), *_of_settings(spec)]
    return list(dict.fromkeys([*_of_cluster(spec), *found]))


def stretch_factor(spec: RunSpec) -> int:
    """Return how many times longer the spec's times are on real brokers. Kafka's own timeouts need no stretching."""
    return _STRETCH if spec.profile in ("campaign", SHORTENED) else 1


def for_real_brokers(spec: RunSpec, release: str) -> RunSpec:
    """Return the spec as this release with its known flaws, for real clients. Raises InputError."""
    spec = replace(spec, producer_properties=spec.producer_properties | CLIENT_PROTOCOL, coordinator_hash=ABSOLUTE)
    return as_released(spec.with_release(release))


def _of_cluster(spec: RunSpec) -> Iterator[str]:
    shape = spec.shape
    numbered = replace(shape, own_broker_ids=(), own_controller_ids=())
    parts = {
        "a procedure": spec.procedure is not None,
        "a plugin": bool(spec.plugins or spec.user_rules),
        "--kafka-code": spec.kafka_code is not None,
        "racks": bool(shape.node_racks()),
        "node ids of its own": (shape.broker_ids(), shape.controller_ids())
        != (numbered.broker_ids(), numbered.controller_ids()),
        "tiered topics": uses_tiered_topics(spec),
    }
    return (name for name, is_used in parts.items() if is_used)


def _of_faults(spec: RunSpec) -> Iterator[str]:
    for fault in spec.schedule:
        kind = KINDS.get(fault.kind)
        if kind is None or fault.kind in NOT_ON_SERVERS or fault.kind in NOT_ON_BROKERS:
            yield f"the fault {fault.kind}"
        elif kind.plane in _STOPS_CLIENTS and (
            fault.others == "clients"
            or any(
                target.get("role") == "client" or target.get("id") in spec.shape.client_ids()
                for target in members(fault.target)
            )
        ):
            yield f"the fault {fault.kind} of a client"
        for name, trigger in fault.triggers.items():
            if trigger.point not in (FAULT_BEGAN, FAULT_ENDED):
                yield f"{name} {trigger.point}"


def ignored_fields(operation: Op, fields: Mapping[str, tuple[str, ...]]) -> Iterator[str]:
    """Yield the operation, or those of its fields, that clients with these `fields` would ignore."""
    if operation.f not in fields:
        yield f"the operation {operation.f}"
        return
    for name, value in vars(operation.without(*_TIMING, *fields[operation.f])).items():
        if value != getattr(Op, name):
            yield f"the field {name} of {operation.f}"


def _of_operations(spec: RunSpec) -> Iterator[str]:
    for operation in spec.operations:
        yield from ignored_fields(operation, FIELDS)
        if 0 < operation.timeout_us * stretch_factor(spec) < _LEAST_TIMEOUT_US:
            yield f"a transaction timeout below {_LEAST_TIMEOUT_US // stretch_factor(spec) // 1_000} ms"
        for step in operation.steps:
            if isinstance(step, SendOffset):
                yield "the step offsets with an offset"
            elif isinstance(step, LoseGroup) or (isinstance(step, Send) and step.is_too_large):
                yield f"the step {step_to_data(step)[0]}"


def _of_clients(spec: RunSpec) -> Iterator[str]:
    """A real client has one transactional producer and one consumer."""
    for client in sorted({operation.client for operation in spec.operations}):
        own = [operation for operation in spec.operations if operation.client == client]
        if len({operation.key for operation in own if operation.f in ("txn", "init-transactions")}) > 1:
            yield f"several transactional ids in client {client}"
        reading = [operation for operation in own if operation.f in ("poll", "subscribe", "txn") and operation.topics]
        if len({bool(operation.output) for operation in reading}) > 1:
            yield f"a pipeline's worker beside another consumer in client {client}"
        if len({operation.isolation_level for operation in reading if operation.f != "subscribe"}) > 1:
            yield f"several isolation levels in client {client}"


def _of_settings(spec: RunSpec) -> Iterator[str]:
    return (f"the setting {name}" for name in ignored_settings(spec, _OF_CLIENTS, CLIENT_PROTOCOL))


def ignored_settings(spec: RunSpec, obeyed: Collection[str], fixed: Mapping[str, str]) -> Iterator[str]:
    """Yield the names of the settings that neither Kafka's servers have, nor are among `obeyed`.

    fixed: the values that the clients have in any case.
    A setting that only repeats the value which the run would have without it is no obstacle.
    """
    named = {name: value for name, value in spec.properties.items() if name == KAFKA_VERSION}
    usual = {**config_of(RunSpec(seed=0, mode=spec.mode, profile=spec.profile, properties=named)).properties, **fixed}
    of_brokers = definitions("broker", spec.release.name if spec.release else RELEASES[-1])
    for given in (spec.properties, spec.producer_properties, spec.consumer_properties):
        for name, value in given.items():
            is_of_servers = name in _TRANSLATED or (name in of_brokers and not name.startswith(UNUSED_FEATURES))
            is_obeyed = name in obeyed or (is_of_servers and name not in client_fields())
            if not is_obeyed and value != usual.get(name):
                yield name
