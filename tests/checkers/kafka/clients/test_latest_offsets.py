"""ListOffsets returns the end of the committed records."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.clients.latest_offsets import LatestOffsets


@pytest.mark.parametrize(
    ("offset", "epoch", "is_violation"),
    [(1, 1, False), (2, 1, False), (3, 1, True), (0, 1, True), (0, 2, True), (0, 0, False)],
)
def test_the_offset_covers_what_was_committed_before_the_request(offset: int, epoch: int, is_violation: bool) -> None:
    history = PartitionHistory()
    history.leads(1, 1, (1, 2, 3))
    history.writes(1, 1, "r0", "r1", "r2", role="leader")
    history.reaches(1, 1, 1, (1, 2, 3))
    history.add("invoke", "list-offsets", process=0, key=KEY, value={})
    history.reaches(1, 1, 2, (1, 2, 3))
    history.completes("list-offsets", KEY, result={"offset": offset}, leader_epoch=epoch)
    assert broken_rules(history.header, history.events, LatestOffsets) == ["LatestOffsetCommitted"] * is_violation
