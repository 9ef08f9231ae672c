"""Whether an ensemble keeps what it acknowledged.

*NoAckedUpdateLost.* After the faults everybody finds each znode as the last acknowledged update left it, or changed
since. Example: a client is told that its write made version 7; a server that never had it becomes the leader, and from
then on all see version 6. Reads count that come after a write of the same session, for these cannot be old.
The verdict is `unknown` if an updated znode has no such read.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    ENSEMBLE,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import OK, Event

LOST = Rule(
    "NoAckedUpdateLost", "After the faults, each znode has its last acknowledged version or a later one.",
    "guide", modes=(ENSEMBLE,))



class ClientLosses(BaseChecker):
    """Checks the rule above; knows the last acknowledged update of each znode, and the newest that was found."""

    name = "znode-losses"
    rules = (LOST,)
    targets = (Target.REAL_ZOOKEEPER,)
    consumes = frozenset({"write", "cas", "read", "heal"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._is_healed = False
        self._told: dict[str, Event] = {}
        self._found: dict[str, Event] = {}
        #: Sessions that have written since the heal.
        self._fresh: dict[int | None, None] = {}

    def feed(self, event: Event) -> None:
        if event.f == "heal":
            self._is_healed = True
        elif event.type == OK:
            session = (event.epochs or {}).get("session")
            if event.f != "read":
                _keep_newest(self._told, event)
                if self._is_healed and session is not None:
                    self._fresh[session] = None
            elif session in self._fresh:
                _keep_newest(self._found, event)

    def finish(self) -> Result:
        """Compare them."""
        for key, found in self._found.items():
            told = self._told.get(key)
            if told is not None and _version(found) < _version(told):
                self.report(
                    LOST, f"version {_version(told)} of {key}, which process {told.process} was told at "
                    f"{seconds(told.time_us)} to have written, is gone: after the faults everybody finds version "
                    f"{_version(found)}", found, (told.index,), key=key)
        unread = [key for key in self._told if key not in self._found]
        if unread:
            more = f" and {len(unread) - 1} more" if len(unread) > 1 else ""
            self.gap(f"acknowledged updates were not read back after the faults: {unread[0]}{more}")
        elif self._is_healed and not self._told:
            self.gap("no update was acknowledged, so no loss could have been seen")
        return super().finish()


def _keep_newest(events: dict[str, Event], event: Event) -> None:
    before = events.get(str(event.key))
    if before is None or _version(before) < _version(event):
        events[str(event.key)] = event


def _version(event: Event) -> int:
    return (event.epochs or {})["version"]
