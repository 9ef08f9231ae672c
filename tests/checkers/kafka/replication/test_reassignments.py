"""A reassignment adds first, and removes afterwards."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import PartitionHistory

from fencepost.checkers.kafka.replication.reassignments import Reassignments


@pytest.mark.parametrize(
    ("replicas", "isr", "broken"),
    [
        ([1, 3], (1, 3), []),
        ([1, 2], (1, 2), []),
        ([1, 3], (1,), ["ReassignmentKeepsCopies"]),
        ([1, 3], (1, 2, 3), ["ReassignmentKeepsCopies"]),
    ],
)
def test_a_move_is_completed_in_sync_or_cancelled(replicas: list[int], isr: tuple[int, ...], broken: list[str]) -> None:
    history = PartitionHistory(isr=(1, 2), replicas=(1, 2))
    history.commit(history.change(replicas=[1, 3, 2], adding_replicas=[3], removing_replicas=[2]))
    history.commit(history.change(isr, replicas=replicas, adding_replicas=[], removing_replicas=[]))
    assert broken_rules(history.header, history.events, Reassignments) == broken
