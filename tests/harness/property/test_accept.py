"""The marker's `accept` lets a test pass whose run has failed only because of a known flaw."""

from pathlib import Path

import pytest
from hypothesis import given, settings, strategies

from fencepost.harness.property.cluster.fixture import ClusterFailure
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.harness.property.context import FencepostWarning
from fencepost.histories.errors import InputError

STUCK = {"as_released": True, "schedule": "REASSIGNMENT-STUCK"}
pytestmark = pytest.mark.filterwarnings("ignore::fencepost.harness.property.context.FencepostWarning")


@pytest.mark.slow
@pytest.mark.fencepost(**STUCK, accept="known")
def test_an_accepted_run_passes_with_a_warning(cluster) -> None:
    with pytest.warns(FencepostWarning, match="it failed only because of REASSIGNMENT-STUCK"):
        run = cluster.run()
    assert run.assert_valid().verdict == "invalid"


@pytest.mark.slow
@pytest.mark.fencepost(**STUCK, accept=["ELR-CLEARED"])
def test_another_flaw_still_fails(cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fencepost.harness.property.context.context.folder", tmp_path)
    with pytest.raises(ClusterFailure, match="REASSIGNMENT-STUCK explains"):
        cluster.run().assert_valid()


@pytest.mark.slow
@pytest.mark.fencepost(**STUCK, accept="REASSIGNMENT-STUCK")
@settings(max_examples=1, database=None, deadline=None, derandomize=True)
@given(strategies.just(1))
def test_an_accepted_example_is_no_failure_to_shrink(cluster, seed: int) -> None:
    assert cluster.run(seed=seed).assert_valid().rules == ["ReassignmentEnds"]


@pytest.mark.parametrize(
    ("arguments", "words"),
    [({"accept": "known"}, "add as_released=True"), ({"as_released": True, "accept": "NO-SUCH"}, "no such flaw")],
)
def test_accept_refuses_what_is_no_flaw_of_the_release(arguments: dict[str, object], words: str) -> None:
    with pytest.raises(InputError, match=f"here: accept.*{words}"):
        specs_of(arguments, None, "here")
