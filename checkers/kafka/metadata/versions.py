"""The committed versions of a metadata table, and the oldest offset that a server can still answer from.

The checkers of metadata reads and writes use both. A response may be stale, so they accept any value that an entry has
had since the offset which all servers had applied when the request began. A table is, for example, the settings of one
topic.
"""

from bisect import bisect_right
from typing import Any

from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.zxids import RECORDS_PER_TRANSACTION


class Versions:
    """The content of a table from each offset on. It is empty before the first."""

    __slots__ = ("_offsets", "_tables")

    def __init__(self) -> None:
        self._offsets: list[int] = []
        self._tables: list[dict[str, Any]] = [{}]

    @property
    def latest(self) -> dict[str, Any]:
        return self._tables[-1]

    def set(self, offset: int, key: str, value: Any) -> None:
        """Set an entry with the record at `offset`. None removes it."""
        table = {**self.latest, key: value}
        if value is None:
            del table[key]
        self.replace(offset, table)

    def replace(self, offset: int, table: dict[str, Any]) -> None:
        """Replace the whole table with the record at `offset`."""
        self._offsets.append(offset)
        self._tables.append(table)

    def at(self, offset: int) -> dict[str, Any]:
        """Return the table after the record at `offset` is applied."""
        return self._tables[bisect_right(self._offsets, offset)]

    def values_since(self, offset: int, key: str) -> list[Any]:
        """Return the values that an entry had at `offset` and later. None means that it was absent."""
        return [table.get(key) for table in self._tables[bisect_right(self._offsets, offset) :]]


class AppliedEverywhere:
    """Tracks the last offset that every running controller or ZooKeeper server has applied.

    A deposed controller or an isolated server answers from an old state, but from none before this offset. One that
    restarts catches up before it answers. In a migration the offset stops at the handover to KRaft, because ZooKeeper
    lags behind from then on.
    """

    def __init__(self, header: Header) -> None:
        self._offset = -1
        self._ensemble = tuple(header.zookeepers)
        self._applied: dict[int | None, int] = dict.fromkeys(self._ensemble, -1)

    def take(
        self, event: ev.MetadataApplied | ev.ZkApply | ev.ControllerClaimed | ev.NodeStarted | ev.NodeStopped
    ) -> None:
        """Follow the ZooKeeper servers if there are any, and otherwise the KRaft controllers."""
        if isinstance(event, ev.ZkApply):
            # The history gives each ZooKeeper transaction a fixed range of offsets. This is the last of its range.
            self._applied[event.node] = (event.zxid + 1) * RECORDS_PER_TRANSACTION - 1
        elif event.f == "node-stopped":
            self._applied.pop(event.node, None)
        elif self._ensemble:
            if event.f == "node-started" and event.node in self._ensemble:
                self._applied[event.node] = self.offset()
        elif event.f == "controller-claimed":
            self._applied.setdefault(event.node, self.offset())
        elif isinstance(event, ev.MetadataApplied) and event.role == "controller":
            self._applied[event.node] = event.end_offset - 1

    def offset(self) -> int:
        """Return the offset. It never decreases, and is -1 until every server has applied something."""
        self._offset = max(self._offset, min(self._applied.values(), default=-1))
        return self._offset
