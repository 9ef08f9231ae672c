"""Generates the listings of groups and transactional ids with which a monitor keeps asking all brokers."""

from collections.abc import Iterator

from fencepost.harness.spec.operations.kinds import TRANSACTIONAL
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

_LISTINGS = 12


def listings(spec: RunSpec, times: Phases) -> Iterator[Op]:
    """Yield them for the time of the faults. spec: has the other operations."""
    rng = Stream(spec.seed, "listings")
    ids = sorted({operation.key for operation in spec.operations if operation.f in TRANSACTIONAL})
    reads = [Op("list-groups")]
    reads += [Op("describe-transactions"), Op("describe-transactions", key=rng.choice(ids))] if ids else []
    for _ in range(_LISTINGS):
        when = Op(at_us=rng.between(times.faults_us, times.heal_us - 1), client=rng.below(spec.shape.clients))
        yield rng.choice(reads) | when | Op(queue="listings")
