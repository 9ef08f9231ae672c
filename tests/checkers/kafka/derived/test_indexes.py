"""Indexes are compared with a scan of their source, and sessions with the history."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.derived.rows import Indexes


@pytest.mark.parametrize(("rows", "is_wrong"), [({"epoch/1": 0}, False), ({"epoch/1": 0, "epoch/2": 4}, True)])
def test_an_index_equals_the_scan(rows: dict[str, int], is_wrong: bool) -> None:
    history = WrittenHistory()
    history.observe("derived-state", 1, {"what": "metadata log index", "rows": rows, "source": {"epoch/1": 0}})
    assert broken_rules(history.header, history.recorder.events, Indexes) == ["IndexMatchesSource"] * is_wrong


@pytest.mark.parametrize(("zxid", "is_wrong"), [(8, False), (9, True)])
def test_a_tree_drops_a_closed_session(zxid: int, is_wrong: bool) -> None:
    history = WrittenHistory(mode="zk")
    history.observe("zk-session", 201, {"session": 77, "what": "closed", "zxid": 9})
    history.observe("derived-state", 202, {"what": "tree", "rows": {}, "source": {}, "offset": zxid, "sessions": [77]})
    assert broken_rules(history.header, history.recorder.events, Indexes) == ["IndexMatchesSource"] * is_wrong
