"""When a service counts as done."""

import pytest

from fencepost.harness.tools.applications.cluster.waiting import Wait, WaitingState, awaited

POSSIBLE = [Wait(WaitingState.SETTLING, 1), Wait(WaitingState.OWES_OUTPUT, 60)]


@pytest.mark.parametrize(
    ("quiet_us", "state"), [(0, WaitingState.OWES_OUTPUT), (59, WaitingState.OWES_OUTPUT), (60, WaitingState.DONE)]
)
def test_possible_work_expires(quiet_us: int, state: WaitingState) -> None:
    assert awaited(POSSIBLE, quiet_us).state is state


def test_known_work_never_expires() -> None:
    assert (
        awaited([*POSSIBLE, Wait(WaitingState.BEHIND), Wait(WaitingState.JOINING)], 10**15).state is WaitingState.BEHIND
    )
