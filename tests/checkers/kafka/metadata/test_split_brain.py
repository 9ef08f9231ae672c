"""NoSplitBrain, in the quorum and on ZooKeeper."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.invariants import single_controller
from fencepost.checkers.kafka.metadata.split_brain import SplitBrain


def is_split(history: WrittenHistory) -> bool:
    """Return the checker's answer, which must be that of the invariant's statement."""
    is_broken = bool(broken_rules(history.header, history.recorder.events, SplitBrain))
    assert is_broken == any(single_controller(history.header, history.recorder.events))
    return is_broken


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("successor append commit", True),
        ("append successor commit", False),
        ("successor append", False),
        ("successor append earlier", False),
        ("follower append commit", False),
    ],
)
def test_a_deposed_leader_commits_only_what_it_had_appended_before(steps: str, expected: bool) -> None:
    history = WrittenHistory()
    actions = {
        "successor": lambda: history.high_watermark(2, 8, 5, "leader"),
        "follower": lambda: history.high_watermark(2, 7, 5, "follower"),
        "append": lambda: history.append(1, 4, (7, 4, "write")),
        "commit": lambda: history.high_watermark(1, 8, 4, "leader"),
        "earlier": lambda: history.high_watermark(1, 7, 4, "leader"),
    }
    for step in steps.split():
        actions[step]()
    assert is_split(history) == expected


def write(history: WrittenHistory, node: int, epoch: int, offset: int) -> None:
    value = {"base_offset": offset, "end_offset": offset + 1, "records": []}
    history.observe("metadata-write", node, value, controller_epoch=epoch)


@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize(("offset", "expected"), [(6_000, True), (4_000, False), (-1, False)])
def test_zookeepers_order_decides_and_not_that_of_the_responses(order: int, offset: int, expected: bool) -> None:
    history = WrittenHistory(mode="zk", zookeepers=[201])
    for one in [(11, 1, offset), (12, 2, 5_000)][::order]:
        write(history, *one)
    assert is_split(history) == expected


def test_the_sides_of_a_migration_have_their_own_epochs() -> None:
    history = WrittenHistory(mode="migration", zookeepers=[201])
    write(history, 11, 7, 5)
    history.append(1, 1, (9, 1, "write"))
    write(history, 1, 1, 9)
    history.high_watermark(1, 10, 1, "leader")
    write(history, 11, 7, 5_000)
    assert not is_split(history)
