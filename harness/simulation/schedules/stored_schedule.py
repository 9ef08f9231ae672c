"""Rebuilds a stored run for `--schedule`, from its whole `spec.json` or from the list of faults copied out of it.

The aim is the same run again, so that a user can take one fault out and see what it changes. That also needs the run's
cluster and workload. `with_stored_run` takes them from `spec.json`. For a bare list, `with_generated_faults` generates
them again, which gives the same run only with the same seed and options.

A `RunSpec` describes a simulated run completely. Where its `workload` or its `faults` are None, they are generated from
its seed; `workload_kind` then chooses plain or transactional clients. `bugs` are the known Kafka bugs to switch on.
`excuses` tolerates the losses that Kafka's design allows, and is false under `--strict`. `steady` turns random
latencies off, and `sources` says where each property came from.
"""

from dataclasses import replace
from typing import Any

from fencepost.harness.simulation.execution.execution import complete
from fencepost.harness.simulation.spec.as_released import repaired
from fencepost.harness.simulation.spec.generated_cluster import GENERATED, with_generated_cluster
from fencepost.harness.simulation.spec.spec import (
    PLAIN,
    SHARE,
    TIERED,
    TRANSACTIONS,
    RunSpec,
    config_of,
    uses_share_groups,
    uses_tiered_topics,
    uses_transactions,
    with_required_quorum,
)
from fencepost.harness.simulation.spec.timing import phases
from fencepost.harness.simulation.spec_reading import spec_from_data
from fencepost.histories.group_partitions import ABSOLUTE
from fencepost.nemesis.core.faults import Fault


def with_stored_run(
    given: RunSpec, data: dict[str, Any], source: str, *, has_seed: bool, has_cluster: bool, has_duration: bool
) -> tuple[RunSpec, list[str]]:
    """Return the stored run with the changes from the options, and a note if that makes it a different run.

    given: the spec from the options alone, with the stored faults. has_*: whether the options set that part.
    Raises InputError if the stored spec cannot be read.
    """
    if "target" in data:
        return given, []  # A run on real servers: only its faults can be simulated.
    stored = spec_from_data({**data, "faults": given.faults}, source)
    duration_us = given.duration_us if has_duration else stored.duration_us
    same_mode = given.mode == stored.mode
    stored_kind = SHARE if uses_share_groups(stored) else TRANSACTIONS if uses_transactions(stored) else PLAIN
    if uses_tiered_topics(stored):
        stored_kind = TIERED
    changes: dict[str, Any] = {
        "workload_kind": given.workload_kind or stored_kind,
        "seed": given.seed if has_seed else stored.seed,
        "bugs": given.bugs or (stored.bugs if same_mode else ()),
        "excuses": given.excuses and stored.excuses,
        "duration_us": duration_us,
        "user_rules": stored.user_rules,
        "plugins": stored.plugins,
        "kafka_code": stored.kafka_code,
        "procedure": stored.procedure,
        "flaws": stored.flaws,
        "doubted_flaws": stored.doubted_flaws,
        "coordinator_hash": stored.coordinator_hash,
    }
    # Some faults switch on a dynamic quorum. The stored spec has that setting, so add it before comparing.
    if not same_mode or (has_cluster and _cluster(with_required_quorum(given)) != _cluster(stored)):
        note = f"{source}: the options describe another cluster, so this is another run with the stored faults"
        return replace(given, **changes), [note]
    # In the next two cases the cluster stays, but the stored operations no longer fit, and are generated again.
    # First case: the options add or change a consumer property.
    if not given.consumer_properties.items() <= stored.consumer_properties.items():
        spec = _with_consumers(stored, given.consumer_properties)
        return replace(spec, **changes, workload=None), [another_run(source, "--consumer-property")]
    if duration_us != stored.duration_us or changes["workload_kind"] != stored_kind:
        option = "--duration" if duration_us != stored.duration_us else "--workload"
        return replace(stored, **changes, workload=None), [another_run(source, option)]
    # The stored operations are used, so no kind of workload is to be generated.
    return replace(stored, **{**changes, "workload_kind": ""}), []


def another_run(source: str, option: str) -> str:
    """Return the note that an option changes the stored run."""
    return f"{source}: {option} differs from the stored one, so this is another run with the stored faults"


def _with_consumers(stored: RunSpec, given: dict[str, str]) -> RunSpec:
    """Return the stored spec with the given consumer properties, and without those that its seed generated.

    The generated ones fit only the stored protocol: KIP-848 refuses session.timeout.ms, for example.
    """
    generated = {name for name in stored.consumer_properties if stored.sources.get(name) == GENERATED}
    own = {name: value for name, value in stored.consumer_properties.items() if name not in generated}
    return replace(
        stored,
        consumer_properties=own | given,
        sources={name: origin for name, origin in stored.sources.items() if name not in generated},
    )


def with_generated_faults(generating: RunSpec, faults: list[Fault], source: str) -> tuple[RunSpec, list[str]]:
    """Return the run that the options generate, with these faults instead of its own.

    The second result is a note if the faults seem to come from another run.
    generating: the spec from the same options without a schedule.
    """
    spec = with_required_quorum(with_generated_cluster(generating))
    config = config_of(spec)
    # Generate the seed's own workload and faults. The faults serve only to see whether the given ones are among them.
    spec = complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape))
    if any(fault in spec.schedule for fault in faults):
        return spec.with_schedule(faults), []
    note = (
        f"{source}: seed {spec.seed} with these options generates other faults, so this may be another run than the "
        "one they are from; give that run's whole spec.json to repeat it"
    )
    return spec.with_schedule(faults), [note]


def _cluster(spec: RunSpec) -> RunSpec:
    """Return the spec with fixed values for all but the cluster and its clients, so that `==` compares only those."""
    blank = replace(spec, seed=0, duration_us=1, bugs=(), excuses=True, steady=False, sources={}, kafka_code=None)
    blank = replace(blank, coordinator_hash=ABSOLUTE)
    return replace(
        repaired(blank), workload=None, faults=None, workload_kind="", user_rules=(), plugins=(), procedure=None
    )
