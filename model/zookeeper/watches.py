"""A server's watches (WatchManager). Each watch fires once, and each event goes to a connection once.

A data watch is on a znode, which need not exist. A child watch is on a znode's list of children.
"""

from collections.abc import Callable, Iterable

from fencepost.model.protocol.zookeeper import CHILD, DELETED, WatchEvent


class Watches[C]:
    """Watches by path, for connections of type C. It calls `notify(connection, event)` for each watch that fires."""

    def __init__(self, notify: Callable[[C, WatchEvent], None]) -> None:
        self._notify = notify
        self._data: dict[str, dict[C, None]] = {}
        self._child: dict[str, dict[C, None]] = {}

    def add_data(self, path: str, connection: C) -> None:
        """Watch for the znode's creation, change or deletion."""
        self._data.setdefault(path, {})[connection] = None

    def add_child(self, path: str, connection: C) -> None:
        """Watch for a change of the znode's children, or for its deletion."""
        self._child.setdefault(path, {})[connection] = None

    def trigger(self, events: Iterable[WatchEvent]) -> None:
        """Fire the watches for these events in order. A connection with both kinds of watch gets a deletion once."""
        for event in events:
            path = event.path
            if path not in self._data and path not in self._child:
                continue
            due = {} if event.type == CHILD else self._data.pop(path, {})
            if event.type in (CHILD, DELETED):
                due.update(self._child.pop(path, {}))
            for connection in due:
                self._notify(connection, event)

    def forget(self, connection: C) -> None:
        """Remove all watches of a connection."""
        for index in (self._data, self._child):
            for path in [path for path, watching in index.items() if connection in watching]:
                del index[path][connection]
                if not index[path]:
                    del index[path]
