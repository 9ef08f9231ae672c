"""A leader that loses data and restarts unnoticed forks the transaction log. Later states still reach all replicas."""

import pytest
from small_runs.stored_specs import spec_named

from fencepost.harness.judging.run import run


@pytest.mark.soak
def test_a_coordinator_may_confirm_a_state_that_it_has_copied_behind_a_fork():
    result = run(spec_named("forked-transaction-log"))
    assert any(excuse.key == "__transaction_state-1" for checked in result.results for excuse in checked.excused)
    assert {violation.rule for checked in result.results for violation in checked.violations} == {
        "NoEpochResumedWithLoss"
    }
    assert "unknown" not in {checked.verdict for checked in result.results}
