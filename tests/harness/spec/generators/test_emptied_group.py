"""In a seed whose offsets expire, a group becomes empty, and a new coordinator decides about its expiry."""

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generated_cluster import expires_offsets, with_generated_cluster
from fencepost.harness.spec.generators.emptied_group import EMPTIED_GROUP
from fencepost.harness.spec.run_spec import RunSpec


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_the_offsets_survive_the_move_and_expire_after_it(mode):
    specs = (RunSpec(seed, mode, draws_cluster=True) for seed in range(1000))
    expiring = (Execution(spec).spec for spec in specs if expires_offsets(with_generated_cluster(spec)))
    spec = next(one for one in expiring if sum(step.group == EMPTIED_GROUP for step in one.operations) >= 8)
    leaps = [fault for fault in spec.schedule if fault.kind == "clock-jump" and fault.offset_us == 60_000_000]
    result = run(spec.with_schedule(leaps))
    left = next(event for event in result.events if (event.f, event.key) == ("group-member-removed", EMPTIED_GROUP))
    expired = next(event for event in result.events if (event.f, event.key) == ("offset-expired", EMPTIED_GROUP))
    between = result.events[left.index : expired.index]
    assert (expired.node, expired.partition) in {
        (one.node, one.key) for one in between if one.f == "coordinator-loaded"
    }
    assert result.verdict == "valid"
