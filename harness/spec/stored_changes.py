"""What differs between a stored run and the run that the user makes of it."""

from collections.abc import Iterator

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_share_groups, uses_tiered_topics, uses_transactions
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.run_spec import PLAIN, SHARE, TIERED, TRANSACTIONS, RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.histories.text.durations import duration
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.known import KAFKA_VERSION

#: The fields of a spec that have settings, and what a note calls their owners.
SETTINGS = {
    "properties": "",
    "topic_config": "topics' ",
    "zookeeper_properties": "ZooKeeper's ",
    "producer_properties": "producers' ",
    "consumer_properties": "consumers' ",
    "consumer_config": "consumers' ",
}
_MOST_SHOWN = 12


def kind_of_workload(spec: RunSpec) -> str:
    """Return the value of `--workload` that generates such operations as the spec's."""
    if uses_tiered_topics(spec):
        return TIERED
    return SHARE if uses_share_groups(spec) else TRANSACTIONS if uses_transactions(spec) else PLAIN


def with_missing_reads(spec: RunSpec, source: str) -> tuple[RunSpec, list[str]]:
    """Return a run that is to try a change with a final read of all that it writes, and a note if it lacked one.

    Shrinking removes the reads that the failure does not need. Without them, a change would pass and still lose data.
    """
    if spec.workload is None or spec.procedure is not None:
        return spec, []
    times = phases(spec.mode, spec.duration_us, config_of(spec), spec.shape)
    operations = with_final_reads(list(spec.operations), spec.shape.clients, times)
    if not (added := len(operations) - len(spec.operations)):
        return spec, []
    return spec.with_operations(operations), [f"{source}: added {count(added, 'final read')}, so that a loss shows"]


def changes_from(stored: RunSpec, spec: RunSpec, source: str) -> list[str]:
    """Return a note on all that differs from the stored run, or none. Plugins and Kafka's code have their own."""
    found = [f"{what} {new} instead of {old}" for what, old, new in _compared(stored, spec) if old != new]
    if len(found) > _MOST_SHOWN:
        found[_MOST_SHOWN:] = [f"and {len(found) - _MOST_SHOWN} more"]
    if spec.workload is None and stored.workload is not None:
        found.append("so the seed generates new operations")
    return [f"{source}: changed from the stored run: {'; '.join(found)}"] if found else []


def _compared(stored: RunSpec, spec: RunSpec) -> Iterator[tuple[str, object, object]]:
    """Yield each part of a run, with its stored and its new value. Settings that are gone come last."""
    both = stored, spec
    yield "mode", stored.mode, spec.mode
    yield "seed", stored.seed, spec.seed
    yield "profile", stored.profile, spec.profile
    for name in ("brokers", "controllers", "zookeepers", "clients", "combined"):
        yield name, str(getattr(stored.shape, name)).lower(), str(getattr(spec.shape, name)).lower()
    if stored.shape.brokers == spec.shape.brokers:
        yield "broker ids", list(stored.shape.broker_ids()), list(spec.shape.broker_ids())
        yield "racks", list(stored.shape.racks) or "none", list(spec.shape.racks) or "none"
    yield "duration", duration(stored.duration_us), duration(spec.duration_us)
    yield "workload", kind_of_workload(stored), spec.workload_kind or kind_of_workload(spec)
    yield "bugs", ", ".join(stored.bugs) or "none", ", ".join(spec.bugs) or "none"
    yield "Kafka", _release(stored), _release(spec)
    old, new = ("repaired" if run_spec.flaws is None else "as released" for run_spec in both)
    yield "the model", old, new
    old, new = ("tolerated" if run_spec.excuses else "violations" for run_spec in both)
    yield "losses by design", old, new
    settings = [(field, name) for field in SETTINGS for name in getattr(stored, field) | getattr(spec, field)]
    for field, name in sorted(settings, key=lambda pair: pair[1] not in getattr(spec, pair[0])):
        if name != KAFKA_VERSION:
            old, new = (getattr(run_spec, field).get(name, "the default") for run_spec in both)
            yield f"{SETTINGS[field]}{name}", old, new


def _release(spec: RunSpec) -> str:
    return f"{spec.properties[KAFKA_VERSION]}.{spec.kafka_patch}" if KAFKA_VERSION in spec.properties else "the default"
