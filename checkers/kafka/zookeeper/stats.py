"""ZkStatCurrent: a znode's stat shows every change up to the zxid of the response.

*ZkStatCurrent.* A server that a client reconnects to decides by mzxid and pzxid whether a watch must fire. If all
servers forget to update them, their trees are still equal, but the client never hears of the change. Example: session 7
is closed at zxid 0x105, which removes /brokers/ids/2. A response at zxid 0x108 shows /brokers/ids with the pzxid 0x103.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

CURRENT = Rule(
    "ZkStatCurrent",
    "A response's `mzxid` and `pzxid` reflect every change up to its zxid.",
    "guide",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)

_WRITES = frozenset({"Create", "SetData", "Delete"})


class ZooKeeperStats(BaseChecker):
    """Checks that a znode's stat shows every change up to the zxid of the response.

    Knows the changes that have a path in the history: single writes, and the ends of sessions.
    """

    name = "zookeeper-stats"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (CURRENT,)
    due = MappingProxyType({CURRENT: ev.BrokerRegistered})
    views = (View.ZOOKEEPER,)
    needs = frozenset({"zk-answered"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: path -> (zxid, event index) of the last known change of its data; of its children
        self._data: dict[str, tuple[int, int]] = {}
        self._children: dict[str, tuple[int, int]] = {}

    @handles()
    def _on_session(self, event: ev.ZkSession) -> None:
        for path in event.removed:
            _note(self._children, _parent(path), event)

    @handles()
    def _on_answered(self, event: ev.ZkAnswered) -> None:
        path = event.path
        if path is None:
            return
        # The response to a write has the zxid of that write.
        if event.operation in _WRITES and event.error is None:
            if event.operation != "SetData":
                _note(self._children, _parent(path), event)
            if event.operation != "Delete":
                _note(self._data, path, event)
        if event.mzxid is not None or event.pzxid is not None:
            self.compared(CURRENT)
        if path in self._children:
            self._check(event, "pzxid", event.pzxid, "children", self._children[path])
        if path in self._data:
            self._check(event, "mzxid", event.mzxid, "data", self._data[path])

    def _check(self, event: ev.ZkAnswered, name: str, shown: int | None, what: str, known: tuple[int, int]) -> None:
        changed_zxid, changed_in = known
        if shown is not None and shown < changed_zxid <= event.zxid:
            self.report(
                CURRENT,
                f"At {seconds(event.time_us)} a response at zxid {event.zxid:#x} showed {event.path} with "
                f"the {name} {shown:#x}, although its {what} had changed at {changed_zxid:#x}",
                event,
                (changed_in,),
            )


def _note(changes: dict[str, tuple[int, int]], path: str, event: ev.ZkSession | ev.ZkAnswered) -> None:
    zxid = event.zxid
    if path not in changes or changes[path][0] < zxid:
        changes[path] = zxid, event.index


def _parent(path: str) -> str:
    return path.rpartition("/")[0] or "/"
