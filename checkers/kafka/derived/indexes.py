"""IndexMatchesSource: an index that is updated step by step equals a scan of the data that it indexes.

The history has neither a broker's metadata log nor the data of znodes, so the node reports the scan with the index.
Example: a voter truncates its log, and its epoch index keeps the removed epoch.

A ZooKeeper server's sessions are compared with the history: a tree has no session that was closed.
"""

from typing import Any

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.derived.rows import DERIVED_STATE, RowChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event

INDEX = Rule(
    "IndexMatchesSource",
    "Raft's epoch index and voters, ZooKeeper's ephemerals and sessions, and other indexes equal their source.",
    "KIP-595, Zab",
)


class Indexes(RowChecker):
    """Each report costs time in proportion to its rows and to the number of sessions."""

    name = "derived-indexes"
    rules = (INDEX,)
    views = (View.WHOLE,)
    consumes = frozenset({DERIVED_STATE, "zk-session"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: session -> the zxid that closed it
        self._closed: dict[int, int] = {}

    def feed(self, event: Event) -> None:
        value = event.value
        if event.f == "zk-session":
            if value["what"] == "closed":
                self._closed[value["session"]] = value["zxid"]
        elif "source" in value:
            self.compare(INDEX, event, value["rows"], value["source"], "a scan of its source")
            if "sessions" in value:
                self._check_sessions(event, value["sessions"], value["offset"])

    def _check_sessions(self, event: Event, sessions: list[int], zxid: int) -> None:
        rows = {f"session/{session}": "open" for session in sessions if self._closed.get(session, zxid + 1) <= zxid}
        self.compare(INDEX, event, rows, {}, "the transactions that it has applied")
