"""A generated workload reads back whatever its generators have written or committed."""

import pytest

from fencepost import RunSpec, run
from fencepost.checkers.core.claims import Count
from fencepost.checkers.policy.causes import NO_FINAL_READ


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", [7, 8, 9, 10])
def test_nothing_is_waived_for_lack_of_a_final_read(seed: int) -> None:
    result = run(RunSpec(seed, "kraft", draws_cluster=True))
    balances = [claim for claim in result.claims if claim.counts[Count.ACKNOWLEDGED]]
    assert result
    assert [claim.waived[NO_FINAL_READ.name] for claim in balances] == [0, 0]
