"""Refuses a run that cannot fit into the machine's memory, before it takes any."""

from fencepost.harness.runtime.concurrency_limit import total_bytes
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_share_groups, uses_transactions
from fencepost.harness.spec.run_spec import RunSpec, has_short_timeouts, names_own_workload
from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import duration

#: What the model and its checkers need for a replica, and for a second of a generated workload with and without
#: faults. Whole Kafka needs more. With Kafka's own timeouts, a generated workload is a tenth as dense.
_REPLICA_BYTES, _SECOND_BYTES, _CALM_SECOND_BYTES, _SPARSER = 20_000, 500_000, 250_000, 10
_GIB = 2**30


def _needs(spec: RunSpec) -> dict[str, int]:
    """Return each part of the input that takes much memory -> its estimated bytes."""
    kafka, needs = config_of(spec).kafka, {}
    internal = ["offsets.topic.num.partitions"]
    internal += ["transaction.state.log.num.partitions"] if uses_transactions(spec) else []
    internal += ["share.coordinator.state.topic.num.partitions"] if uses_share_groups(spec) else []
    replicas = min(kafka.offsets_topic_replication_factor, spec.shape.brokers)
    for name in internal:
        if (partitions := spec.properties.get(name, "").strip()).isdecimal():
            needs[f"{name}={partitions}"] = int(partitions) * replicas * _REPLICA_BYTES
    # The duration of a procedure is only a limit.
    if spec.workload is None and spec.procedure is None and not names_own_workload(spec):
        per_second = _CALM_SECOND_BYTES if spec.faults == [] else _SECOND_BYTES
        per_second //= 1 if has_short_timeouts(spec) else _SPARSER
        needs[f"a duration of {duration(spec.duration_us)}"] = spec.duration_us // 1_000_000 * per_second
    return needs


def check_memory(spec: RunSpec) -> None:
    """Raise InputError if the run needs more memory than this process may ever have."""
    needs = _needs(spec)
    refuse_beyond_memory(sum(needs.values()), max(needs, key=needs.__getitem__, default=""))


def refuse_beyond_memory(needed_bytes: int, cause: str) -> None:
    """Raise InputError if the machine has less memory. cause: the part of the input that needs most of it."""
    if needed_bytes > (limit := total_bytes()):
        raise InputError(
            f"with {cause}, the run needs about {needed_bytes / _GIB:,.1f} GiB of memory, and this machine allows "
            f"{limit / _GIB:,.1f} GiB; give a smaller value"
        )
