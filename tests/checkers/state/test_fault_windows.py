"""A fault that its `until` has ended suspends no rule afterwards."""

from typing import Any

import pytest
from written.written_history import WrittenHistory

from fencepost.checkers.state.fault_windows import FaultWindows
from fencepost.checkers.state.voters import VoterSets
from fencepost.histories.header import Header

SECOND = 1_000_000


def with_fault(kind: str, **more: Any) -> WrittenHistory:
    """Fault 0 is to affect node 1 from 1 s to 9 s."""
    history = WrittenHistory()
    history.fault(kind, {"fault": 0, "nodes": [1], "duration_us": 8 * SECOND, **more}, at_us=SECOND, node=1)
    return history


def windows_of(history: WrittenHistory) -> FaultWindows:
    windows = FaultWindows(VoterSets(Header()))
    for event in history.recorder.events:
        windows.feed(event)
    return windows


@pytest.mark.parametrize(("ended", "since_s"), [(0, 5), (1, 9), (2, 9)])
def test_a_window_lasts_until_its_last_fault_has_ended(ended: int, since_s: int) -> None:
    history = with_fault("link", links=[[1, 2]])
    history.fault("hold", {"fault": 1, "nodes": [1], "links": [[1, 2]], "duration_us": 3 * SECOND}, at_us=2 * SECOND)
    history.fault("ended-early", {"ended": ended}, at_us=3 * SECOND)
    windows = windows_of(history)
    assert windows.healthy_since([1, 2]) == since_s * SECOND
    assert windows.describe(4 * SECOND) == f"{'link' if ended else 'hold'} on nodes [1, 2]"


@pytest.mark.parametrize(("receiver", "since_s"), [(1, 9), (2, 0)])
def test_a_held_message_disturbs_a_node_alone_only_if_it_is_also_the_receiver(receiver: int, since_s: int) -> None:
    windows = windows_of(with_fault("hold-message", links=[[1, receiver]]))
    assert windows.healthy_since([1, 3]) == since_s * SECOND
    assert windows.healthy_since([2, 3]) == 0


def test_the_effect_of_a_fault_outlasts_its_early_end() -> None:
    history = with_fault("slow-fsync", delay_us=SECOND)
    history.fault("ended-early", {"ended": 0}, at_us=3 * SECOND)
    assert windows_of(history).healthy_since([1]) == 4 * SECOND


@pytest.mark.parametrize("ended", [0, 1])
def test_a_log_directory_is_repaired_at_the_early_end(ended: int) -> None:
    history = with_fault("log-directory-failure", partitions=["a-0"])
    history.fault("ended-early", {"ended": ended}, at_us=3 * SECOND)
    history.start(1)
    assert windows_of(history).is_offline("a-0/id", 1) == bool(ended)
    assert windows_of(history).directories.until_us == {1: (9 if ended else 3) * SECOND}
