"""A listed end offset lies between the writes before it and those after it."""

import pytest
from real_history import KEY, ClientHistory


@pytest.mark.parametrize(("listed", "is_wrong"), [(0, True), (1, False), (2, True)])
def test_the_end_offset_is_that_of_the_next_record(listed: int, is_wrong: bool) -> None:
    history = ClientHistory(virtual_time=True, clients=[1001], observations=None)
    history.produce("a", 0)
    history.ask("list-offsets", KEY, {"timestamp": "latest"}, {"offset": listed})
    history.produce("b", 1)
    assert [one.rule for one in history.results()["kept-logs"].violations] == ["LatestOffsetCommitted"] * is_wrong
