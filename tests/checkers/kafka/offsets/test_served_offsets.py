"""The offsets that a coordinator of whole Kafka returns, against its own log."""

import pytest
from tolerance_pairs.offsets import TappedGroup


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
