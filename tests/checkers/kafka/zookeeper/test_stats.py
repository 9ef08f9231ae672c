"""A stat shows every change up to the zxid of its response."""

from typing import Any

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.zookeeper.stats import ZooKeeperStats

#: name -> the field of /a that a change at zxid 5 sets, and the event that shows the change
CHANGES: dict[str, tuple[str, str, dict[str, Any]]] = {
    "session": ("pzxid", "zk-session", {"what": "closed", "removed": ["/a/b"]}),
    "create": ("pzxid", "zk-answered", {"operation": "Create", "path": "/a/b", "mzxid": 5, "pzxid": 5}),
    "delete": ("pzxid", "zk-answered", {"operation": "Delete", "path": "/a/b"}),
    "set": ("mzxid", "zk-answered", {"operation": "SetData", "path": "/a", "mzxid": 5, "pzxid": 1}),
}


@pytest.mark.parametrize("name", CHANGES)
@pytest.mark.parametrize(
    ("zxid", "shown", "error", "is_broken"),
    [(5, 5, None, False), (4, 1, None, False), (5, 1, None, True), (9, 7, None, False), (9, 1, "NONODE", False)],
)
def test_only_an_older_response_may_lack_a_change(
    name: str, zxid: int, shown: int, error: str | None, is_broken: bool
) -> None:
    field, f, change = CHANGES[name]
    history = WrittenHistory(mode="zk")
    history.observe(
        f,
        201,
        {"zxid": 5, **change}
        if error is None
        else {"zxid": 5, "operation": "Delete", "path": "/a/b", "what": "created"},
        error=error,
    )
    stat = {"mzxid": 1, "pzxid": 1, field: shown}
    history.observe("zk-answered", 1, {"operation": "GetData", "path": "/a", "zxid": zxid, **stat})
    assert broken_rules(history.header, history.recorder.events, ZooKeeperStats) == ["ZkStatCurrent"] * is_broken
