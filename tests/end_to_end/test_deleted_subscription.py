"""A consumer rejoins its group although one of its topics was deleted."""

import pytest

from fencepost import RunSpec, run


@pytest.mark.slow
def test_the_deletion_of_a_subscribed_topic_breaks_no_rule() -> None:
    result = run(RunSpec(1, duration_us=15_000_000, faults=["delete-topic payments at 2s"]))
    assert (result.verdict, list(result.gaps)) == ("valid", [])
