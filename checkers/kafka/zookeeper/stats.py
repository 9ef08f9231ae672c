"""ZkStatCurrent: a znode's stat shows every change up to the zxid of the response.

A server that a client reconnects to decides by mzxid and pzxid whether a watch must fire. If all servers forget to
update them, their trees are still equal, but the client never hears of the change. Example: session 7 is closed at zxid
0x105, which removes /brokers/ids/2. A response at zxid 0x108 shows /brokers/ids with the pzxid 0x103.
"""

from typing import Any

from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import WITH_ZOOKEEPER, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

CURRENT = Rule(
    "ZkStatCurrent",
    "A response's `mzxid` and `pzxid` reflect every change up to its zxid.",
    "guide",
    modes=WITH_ZOOKEEPER,
)

_WRITES = frozenset({"Create", "SetData", "Delete"})


class ZooKeeperStats(BaseChecker):
    """Knows the changes that have a path in the history: single writes, and the ends of sessions."""

    name = "zookeeper-stats"
    rules = (CURRENT,)
    views = (View.ZOOKEEPER,)
    needs = frozenset({"zk-answered"})
    consumes = needs | {"zk-session"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: path -> (zxid, event index) of the last known change of its data; of its children
        self._data: dict[str, tuple[int, int]] = {}
        self._children: dict[str, tuple[int, int]] = {}

    def handler_for(self, event: Event) -> Handler | None:
        return self._on_session if event.f == "zk-session" else self._on_answered

    def _on_session(self, event: Event) -> None:
        for path in event.value.get("removed", ()):
            _note(self._children, _parent(path), event)

    def _on_answered(self, event: Event) -> None:
        value = event.value
        path = value["path"]
        # The response to a write has the zxid of that write.
        if value["operation"] in _WRITES and event.error is None:
            if value["operation"] != "SetData":
                _note(self._children, _parent(path), event)
            if value["operation"] != "Delete":
                _note(self._data, path, event)
        if path in self._children and "pzxid" in value and value["pzxid"] < self._children[path][0] <= value["zxid"]:
            self._report(event, "pzxid", "children", self._children[path])
        if path in self._data and "mzxid" in value and value["mzxid"] < self._data[path][0] <= value["zxid"]:
            self._report(event, "mzxid", "data", self._data[path])

    def _report(self, event: Event, field: str, what: str, known: tuple[int, int]) -> None:
        value = event.value
        self.report(
            CURRENT,
            f"At {seconds(event.time_us)} a response at zxid {value['zxid']:#x} showed {value['path']} with "
            f"the {field} {value[field]:#x}, although its {what} had changed at {known[0]:#x}",
            event,
            (known[1],),
        )


def _note(changes: dict[str, tuple[int, int]], path: str, event: Event) -> None:
    zxid = event.value["zxid"]
    if path not in changes or changes[path][0] < zxid:
        changes[path] = zxid, event.index


def _parent(path: str) -> str:
    return path.rpartition("/")[0] or "/"
