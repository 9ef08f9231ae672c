"""Refuses faults that are impossible in a spec's cluster."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.procedures.validation import all_settings
from fencepost.harness.spec.run_spec import ON_ZOOKEEPER, RunSpec
from fencepost.harness.spec.topics import EXTRA_TOPICS, PARTITIONS, TOPICS
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError, WrongFaultError
from fencepost.nemesis.schedule.lint import check_hand_written
from fencepost.nemesis.schedule.occurrences import occurrences
from fencepost.nemesis.schedule.validation import Topology, check_schedule


def check_generated(spec: RunSpec, faults: list[Fault], where: str) -> None:
    """Raise InputError if faults that a plugin has generated are impossible in the spec's cluster."""
    check_schedule_fits(spec.with_schedule(faults), config_of(spec), where, hand_written=False)


def _created_topics(spec: RunSpec) -> dict[str, int]:
    """Return the number of partitions of each topic that the workload creates, or more."""
    creations = [operation for operation in spec.operations if operation.f == "create-topic"]
    return {creation.key: max(creation.partition_count, PARTITIONS) for creation in creations}


def topology_of(spec: RunSpec, config: EffectiveConfig, where: str) -> Topology:
    """Return the nodes of the spec's cluster, with those that a procedure adds. Raises InputError."""
    shape = spec.shape
    topology = Topology(
        spec.mode,
        () if spec.mode == "zk" else shape.controller_ids(),
        shape.broker_ids(),
        shape.zookeeper_ids() if spec.mode in ON_ZOOKEEPER else (),
        shape.client_ids(),
        shape.rack_members(),
        config.kafka.log_directories,
    )
    if spec.procedure is not None:
        nodes = list(all_settings(spec, where))
        topology = replace(
            topology,
            controllers=tuple(sorted({node for node, settings in nodes if settings.is_controller})),
            brokers=tuple(sorted({node for node, settings in nodes if settings.is_broker})),
            zookeepers=tuple(sorted({node for node, settings in nodes if settings.is_zookeeper})),
            steps=len(spec.procedure.steps),
        )
    return topology


def plain_schedule(spec: RunSpec) -> list[Fault]:
    """Return the spec's faults with the seed's times from their ranges, and their repetitions. Raises InputError."""
    return occurrences(spec.schedule, partial(Stream, spec.seed), None if spec.procedure else spec.duration_us)


def check_schedule_fits(
    spec: RunSpec, config: EffectiveConfig, where: str, hand_written: bool, groups: Sequence[str] | None = None
) -> None:
    """Raise InputError if the schedule is impossible in the spec's cluster. groups: those of its workload."""
    faults, topology = spec.schedule, topology_of(spec, config, where)
    plain_schedule(spec)  # only to raise InputError
    try:
        check_schedule(faults, topology, where)
        if hand_written:
            partitions = {
                **dict.fromkeys((*TOPICS, *EXTRA_TOPICS), PARTITIONS),
                **_created_topics(spec),
                OFFSETS_TOPIC: config.kafka.offsets_topic_num_partitions,
                TRANSACTIONS_TOPIC: config.kafka.transaction_state_log_num_partitions,
                SHARE_TOPIC: config.kafka.share_num_partitions,
            }
            if config.kafka.remote_storage_enable:
                partitions[REMOTE_METADATA_TOPIC] = config.kafka.remote_metadata_partitions
            check_hand_written(faults, topology, partitions, spec.duration_us, where, groups)
    except FaultError as error:
        raise WrongFaultError.of(error) from None
