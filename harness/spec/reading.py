"""Reads `spec.json`, which has all the input of a run. It is the inverse of `RunSpec.to_data`.

Users edit this file, so every field is checked. `reader.take(name, type, default)` returns one field, which is
required if it has no default. `whole(1)` accepts an integer of at least 1.
`reader.finish()` refuses the fields that were not taken. `where` names the file in error messages.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.plugins.plugin import Plugin
from fencepost.harness.spec.procedures.reading import stored_procedure
from fencepost.harness.spec.renumbered_nodes import RenumberedNode
from fencepost.harness.spec.run_spec import ON_ZOOKEEPER, VERSION, RunSpec
from fencepost.harness.spec.shape_checks import RACK_FIELDS
from fencepost.harness.spec.validation import check_spec, in_stored_form
from fencepost.harness.spec.virtual_time_format import in_current_format
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import ABSOLUTE, MASKED, CoordinatorHash
from fencepost.histories.modes import MODES, Mode
from fencepost.histories.store import FAILURE
from fencepost.histories.user_rule import UserRule
from fencepost.histories.values import (
    BOOLEAN,
    LIST,
    LIST_OF_TEXTS,
    OBJECT,
    OBJECT_OF_TEXTS,
    TEXT,
    WHOLE_NUMBERS,
    FieldReader,
    one_of,
    or_null,
    whole,
)
from fencepost.model.configuration.effective import PROFILES
from fencepost.model.configuration.shape import Shape

_LIST_OR_NULL = or_null(LIST).described_as("a list or null")


def spec_from_data(data: Any, where: str) -> RunSpec:
    """Read a spec. Raises InputError for a field that is missing, unknown or out of range."""
    data = in_current_format(data, where)
    # Only the spec of a run in real time has a `target`: the system that it tested.
    if isinstance(data, dict) and "target" in data:
        raise InputError(
            f"{where}: a run on real servers cannot be replayed, because it is not deterministic; "
            f"`fencepost real {data['target']} --schedule RUN_DIR` injects the same faults again"
        )
    reader = FieldReader(data, where, "a spec")
    if reader.take("version", whole(1), VERSION) > VERSION:
        raise InputError(f"{where}: version {data['version']} cannot be read; this Fencepost reads up to {VERSION}")
    mode = reader.take("mode", one_of(*MODES), "kraft")
    shape = _shape(reader.take("shape", OBJECT, {}), mode, where)
    procedure, whole_kafka = (reader.take(name, OBJECT, None) for name in ("procedure", "whole_kafka"))
    # A spec that was stored without the formula aims at the partitions of the earlier one. Each has its version.
    unnamed_hash: CoordinatorHash = MASKED if "version" in data else ABSOLUTE
    spec = RunSpec(
        seed=reader.take("seed", whole(0)),
        mode=mode,
        # The set of defaults for the settings that the spec does not give.
        profile=reader.take("profile", one_of(*PROFILES), "campaign"),
        shape=shape,
        duration_us=reader.take("duration_us", whole(1), 0),  # 0 selects the default duration
        properties=reader.take("properties", OBJECT_OF_TEXTS, {}),
        topic_config=reader.take("topic_config", OBJECT_OF_TEXTS, {}),
        # For the ZooKeeper-based consumers before Kafka 0.9. Current ones have `consumer_properties`.
        consumer_config=reader.take("consumer_config", OBJECT_OF_TEXTS, {}),
        zookeeper_properties=reader.take("zookeeper_properties", OBJECT_OF_TEXTS, {}) if mode in ON_ZOOKEEPER else {},
        bugs=tuple(reader.take("bugs", LIST_OF_TEXTS, [])),
        flaws=tuple(reader.take("flaws", LIST_OF_TEXTS)) if "flaws" in data else None,
        doubted_flaws=tuple(reader.take("doubted_flaws", LIST_OF_TEXTS, [])),
        kafka_patch=reader.take("kafka_patch", whole(0), 0),
        # Whether the losses that Kafka's design allows are tolerated.
        excuses=reader.take("excuses", BOOLEAN, True),
        # If one of these two is null, it is generated from the seed.
        workload=reader.take("workload", _LIST_OR_NULL, None),
        faults=reader.take("faults", _LIST_OR_NULL, None),
        # Whether every latency is its minimum instead of random.
        steady=reader.take("steady", BOOLEAN, False),
        coordinator_hash=reader.take("coordinator_hash", one_of(ABSOLUTE, MASKED), unnamed_hash),
        # The file or option from which each property came.
        sources=reader.take("sources", OBJECT_OF_TEXTS, {}),
        producer_properties=reader.take("producer_properties", OBJECT_OF_TEXTS, {}),
        consumer_properties=reader.take("consumer_properties", OBJECT_OF_TEXTS, {}),
        assignments=reader.take("assignments", OBJECT, {}),
        user_rules=UserRule.all_from_data(reader.take("user_rules", LIST, []), where),
        plugins=Plugin.all_from_data(reader.take("plugins", LIST, []), where),
        kafka_code=KafkaCode.from_data(reader.take("kafka_code", OBJECT, None), where),
        procedure=None if procedure is None else stored_procedure(procedure, where),
        whole_kafka=None if whole_kafka is None else WholeKafka.from_data(whole_kafka, where),
        further=FurtherSettings.from_data(reader.take("further_settings", OBJECT, {}), where),
        expects_failure=reader.take("expects_failure", BOOLEAN, False),
        has_program=reader.take("has_program", BOOLEAN, False),
        renumbered_nodes=tuple(
            RenumberedNode.from_data(node, where) for node in reader.take("renumbered_nodes", LIST, [])
        ),
    )
    failure_in_data(reader.take(FAILURE, OBJECT, None), where)  # it is no input of the run
    reader.finish()
    if procedure is not None and "load_period_us" not in procedure and spec.workload == []:
        spec = replace(spec, workload=None)  # Release 0.5.0 did not store the operations of a procedure.
    if data.get("version") == 1 and spec.workload == [] and spec.profile == "kafka-defaults":
        # Version 1 does not say that a program was the workload, but only its clusters had this setting.
        spec = replace(spec, has_program="fencepost.raft.max.fetch.wait.ms" in spec.properties)
    # Expand hand-written short forms, such as "at": "2s".
    spec = in_stored_form(spec, where)
    check_spec(spec, where)
    return spec


class StoredFailure(NamedTuple):
    """The rules that a stored run has broken, and the fingerprint of the model that has stored it."""

    rules: Sequence[str]
    model: str


def failure_in_data(data: object, where: str) -> StoredFailure | None:
    """Read the field `failure` of a spec, which may be None. Raises InputError."""
    if data is None:
        return None
    reader = FieldReader(data, where, FAILURE)
    failure = StoredFailure(reader.take("rules", LIST_OF_TEXTS), reader.take("model", TEXT))
    reader.finish()
    return failure


def _shape(data: dict[str, Any], mode: Mode, where: str) -> Shape:
    """Read the numbers, ids and racks of the nodes. A count that the mode does not have is refused as unknown."""
    reader = FieldReader(data, where, "shape")
    default = Shape()
    brokers = reader.take("brokers", whole(1), default.brokers)
    clients = reader.take("clients", whole(1), default.clients)
    broker_ids = tuple(reader.take("broker_ids", WHOLE_NUMBERS, []))
    if mode == "zk":
        zookeepers = reader.take("zookeepers", whole(1), default.zookeepers)
        shape = Shape(brokers=brokers, clients=clients, zookeepers=zookeepers, own_broker_ids=broker_ids)
    else:
        controllers = reader.take("controllers", whole(1), default.controllers)
        combined, zookeepers = default.combined, default.zookeepers
        if mode == "migration":
            zookeepers = reader.take("zookeepers", whole(1), zookeepers)
        else:
            combined = reader.take("combined", BOOLEAN, combined)
        controller_ids = tuple(reader.take("controller_ids", WHOLE_NUMBERS, []))
        shape = Shape(
            controllers=controllers,
            brokers=brokers,
            clients=clients,
            combined=combined,
            zookeepers=zookeepers,
            own_broker_ids=broker_ids,
            own_controller_ids=controller_ids,
        )
    racks: dict[str, Any] = {name: tuple(reader.take(name, LIST, [])) for name in RACK_FIELDS}
    reader.finish()
    return replace(shape, **racks)
