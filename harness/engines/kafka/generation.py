"""Completes a spec of whole Kafka from its seed, with the model's generator."""

from collections.abc import Iterator
from dataclasses import replace
from operator import attrgetter

from fencepost.harness.engines.kafka.generated_calls import with_java_calls
from fencepost.harness.engines.kafka.generated_settings import with_cluster_of_seed, with_default_settings
from fencepost.harness.engines.kafka.listings import listings
from fencepost.harness.engines.kafka.principals import IS_OPEN, denial, principals_of
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers.clients.workload import group_descriptions, sized_write
from fencepost.harness.engines.servers.node_settings import AUTHORIZER
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.generators.generation import complete, suited_to_settings
from fencepost.harness.spec.generators.invalid_requests import NO_BROKER
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.harness.spec.obstacles.virtual_obstacles import refuse_obstacles
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases, phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.spec.validation import in_stored_form
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

_CODECS = ("none", "gzip", "lz4", "snappy", "zstd")


def completed(spec: RunSpec) -> RunSpec:
    """Return the spec with its cluster, faults and operations. Those that it lacks are generated. Raises InputError."""
    given = in_stored_form(with_own_operations(spec), "the spec")
    refuse_obstacles(given, "--real-kafka")
    spec = with_required_quorum(with_cluster_of_seed(given))
    config, kafka = config_of(spec), VirtualSetup(spec).kafka
    times = phases(spec.mode, spec.duration_us, config, spec.shape)
    drawn, spec = spec, complete(spec, config, times)
    if given.faults is None:
        kafka = replace(kafka, has_generated_faults=True)
        refuse_obstacles(spec.with_operations([]), "--plugin")  # the user has written its faults, so none is left out
    has_acls = any(operation.f == "create-acl" for operation in spec.operations)
    if given.draws_cluster or (has_acls and given.workload is not None and not kafka.has_generated_load):
        of_model = config.kafka  # whose brokers have an authorizer by default
        allows = str(of_model.allow_everyone_if_no_acl_found).lower()
        spec = with_default_settings(spec, {AUTHORIZER: of_model.authorizer_class_name, IS_OPEN: allows})
    if given.workload is None:
        kafka = replace(kafka, has_generated_load=True)
        added = suited_to_settings(list(_further_writes(VirtualSetup(drawn), times)), drawn, config)
        added += [group_description | Op(queue="descriptions") for group_description in group_descriptions(times)]
        added += listings(spec, times)
        added += denial(times.faults_us, next(iter(TOPICS))) if principals_of(spec) else []
        kept = [
            operation for operation in spec.operations if spec.mode != "migration" or _suits_migration(operation, given)
        ]
        spec = spec.with_operations(sorted([*kept, *added], key=attrgetter("at_us")))
        spec = with_java_calls(spec, config, times, may_mix=given.draws_cluster and not given.consumer_properties)
    return replace(spec, whole_kafka=kafka)


def _suits_migration(operation: Op, given: RunSpec) -> bool:
    """Leave out what would fail a migration without any fault.

    ZooKeeper mode accepts a topic on a broker that does not exist, and the quorum then waits for that broker forever.
    The removal of a quota (MIG-QUOTA-REMOVAL) stays only beside generated faults.
    """
    if any(NO_BROKER in replicas for replicas in operation.assignments or ()):
        return False
    return given.faults is None or operation.f != "alter-client" or operation.value is not None


def _further_writes(setup: VirtualSetup, times: Phases) -> Iterator[Op]:
    """Yield the writes of `--rate`. Unlike the model's, they have sizes and compression."""
    spec, rate, codec = setup.spec, setup.kafka.rate, setup.producer.get("compression.type")
    rng, codecs = Stream(spec.seed, "load"), [codec.lower()] if codec else _CODECS
    for number, at_us in enumerate(range(times.faults_us, times.heal_us, 1_000_000 // rate) if rate else ()):
        client = number % spec.shape.clients
        write = sized_write(rng, at_us, client, setup.config.producer, codecs[(spec.seed + client) % len(codecs)])
        yield write | Op(count=len(write.sizes), queue=f"load {write.topic}-{write.partition}")
