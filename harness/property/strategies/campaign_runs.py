"""Turns the runs that `fencepost campaign` generates into examples of a property test.

Small examples shrink best, but many bugs need a steady load and a series of faults. So Hypothesis also draws a seed,
from which the campaign's generators make a cluster, faults and operations. For each fault and each group of operations
it then draws whether to keep it. A new example keeps everything, and shrinking leaves parts out.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Any

from hypothesis import strategies as st

from fencepost.harness.property.defaults import BEGIN_US, SIZES, ClusterSettings
from fencepost.harness.property.strategies.random_source import part_of
from fencepost.harness.property.untraced import untraced
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.generators.clients import Operations, membership
from fencepost.harness.spec.generators.generation import complete
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.histories.workload import Op
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import kinds_of, without_dangling

#: Operations are dropped in this many slices of time.
_SLICES = 12
#: With one of these arguments of the marker, the seed chooses no settings.
_SETTINGS = ("properties", "topic_config", "profile")


@dataclass(frozen=True, slots=True)
class CampaignRun:
    """The cluster, faults and operations that a campaign generates from one seed.

    load: the operations that shrinking may leave out.
    frame: the operations that always stay. They prepare the cluster, test its recovery, and read everything back.
    """

    spec: RunSpec
    faults: Sequence[Fault]
    load: Operations
    frame: Operations

    def portable_faults(self, faults: Sequence[Fault]) -> list[Fault]:
        """Return the faults without the generated ones that work only on this run's own cluster."""
        kinds = kinds_of(self.spec.mode)
        bound = [
            (fault.kind, fault.draws)
            for fault in self.faults
            if fault.kind not in kinds or fault.replicas or fault.remains or _names_node(fault)
        ]
        return without_dangling(fault for fault in faults if (fault.kind, fault.draws) not in bound)

    def portable_workload(self, workload: Iterable[Any], spec: RunSpec) -> Iterator[Any]:
        """Yield the workload, adapted to the cluster of another spec.

        Of this run's generated operations, only plain writes, polls and commits stay.
        """
        own = [operation.to_data() for operation in self.load]
        for entry in workload:
            if entry not in own:
                yield entry
                continue
            operation = Op.from_data(entry)
            if not BEGIN_US <= operation.at_us < spec.duration_us:
                continue
            plain = operation.only("at_us", "f") | Op(client=operation.client % spec.shape.clients)
            if operation.f == "produce" and operation.topic in TOPICS and 0 <= operation.partition < PARTITIONS:
                yield plain | operation.only("topic", "partition", "count", "acks", "idempotent") | Op(asked=False)
            elif operation.f in ("poll", "commit-offsets"):
                yield plain | membership(plain.client) | Op(asked=False)


def _names_node(fault: Fault) -> bool:
    """Return whether a fault has a node's id, as those of a seed's theme do. Another cluster may lack that node."""
    triggers = fault.triggers.values()
    targets = (fault.target, fault.other or {}, *(trigger.on or {} for trigger in triggers))
    return any("id" in target for target in targets) or any(trigger.peers for trigger in triggers)


@lru_cache(maxsize=4)
def campaign_run(settings: ClusterSettings, seed: int) -> CampaignRun:
    """Return the run that a campaign with the test's settings generates from this seed."""
    with untraced():
        spec = with_required_quorum(_cluster_of(settings, seed))
        config = config_of(spec)
        spec = complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape))
        run = CampaignRun(replace(spec, faults=None, workload=None), spec.schedule, [], [])
        for operation in spec.operations:
            is_load = operation.at_us < spec.duration_us and not operation.retry
            (run.load if is_load else run.frame).append(operation)
    return run


def _cluster_of(settings: ClusterSettings, seed: int) -> RunSpec:
    marked = settings.spec
    sizes = {name: getattr(marked.shape, name) for name in SIZES if name in settings.given}
    spec = replace(
        marked,
        seed=seed,
        keeps_theme=True,
        shape=Shape(**sizes),
        duration_us=marked.duration_us if "duration" in settings.given else 0,
        workload_kind=marked.workload_kind if "workload" in settings.given else "",
    )
    if settings.given.isdisjoint(_SETTINGS):
        varied = with_generated_cluster(replace(spec, draws_cluster=True), keeps_release=True)
        if replace(varied.shape, **sizes) == varied.shape:
            return varied
    return with_generated_cluster(spec)


def kept_faults(draw: st.DrawFn, run: CampaignRun) -> list[Fault]:
    """Draw which of the run's faults the example keeps."""
    return without_dangling(draw(part_of(run.faults)))


def kept_operations(draw: st.DrawFn, run: CampaignRun) -> Operations:
    """Draw which of the run's operations the example keeps.

    Shrinking tries one run for each draw. So operations are drawn in groups: by function, by time and by client.
    """
    groupings: list[Callable[[Op], Hashable]] = [
        lambda operation: operation.f,
        lambda operation: operation.at_us * _SLICES // run.spec.duration_us,
        lambda operation: operation.client,
    ]
    operations = run.load
    for group_of in groupings:
        groups = draw(part_of(list(dict.fromkeys(map(group_of, run.load)))))
        operations = [operation for operation in operations if group_of(operation) in groups]
    return operations
