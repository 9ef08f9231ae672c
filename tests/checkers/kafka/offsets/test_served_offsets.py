"""The offsets that a coordinator of whole Kafka returns, against its own log."""

import pytest
from tolerances.tolerance_pairs.offsets import TappedGroup
from written.partition_history import KEY


@pytest.mark.parametrize(
    ("offset", "leader_epoch", "is_reloaded", "broken"),
    [
        (7, -1, False, []),
        (7, -1, True, []),
        (5, -1, False, ["CommittedOffsetReadable"]),
        (6, -1, False, ["CommittedOffsetReadable"]),
        (-1, -1, False, ["CommittedOffsetReadable"]),
        (5, -1, True, ["GroupStateMatchesLog"]),
        (7, 3, False, ["OffsetKeepsLeaderEpoch"]),
    ],
)
def test_an_answer_is_the_last_commit(offset: int, leader_epoch: int, is_reloaded: bool, broken: list[str]) -> None:
    history = TappedGroup()
    history.acknowledges(5)
    history.acknowledges(7)
    if is_reloaded:
        history.coordinates(1, 1, [1, 2])
    history.serves(offset, leader_epoch=leader_epoch)
    assert [one.rule for result in history.checked("served-offsets") for one in result.violations] == broken


@pytest.mark.parametrize(("epoch", "broken"), [(0, ["CommittedOffsetReadable"]), (1, [])])
def test_a_commit_is_not_acknowledged_by_a_successor_that_has_its_retry_at_that_offset(
    epoch: int, broken: list[str]
) -> None:
    history = TappedGroup()
    history.acknowledges(5)
    history.accepts(7, (1,))
    retry = {"base_offset": 1, "records": [f"g/{KEY}=7"]}
    history.at_home("log-append", 2, epoch, **retry)
    history.at_home("produce-answered", 1 + epoch, epoch, end_offset=2, **retry)
    history.serves(5)
    assert [one.rule for result in history.checked("served-offsets") for one in result.violations] == broken
