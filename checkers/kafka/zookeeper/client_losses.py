"""Checks that a real ensemble keeps acknowledged updates (NoAckedUpdateLost).

Example: a write of version 7 is acknowledged. A server that never had it becomes the leader, and all clients then read
version 6.

A read counts only if its session has written since the faults ended, because such a read cannot be stale. The verdict
is UNKNOWN if an updated znode has no such read.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import ENSEMBLE, Rule
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import OK, Event

LOST = Rule(
    "NoAckedUpdateLost",
    "After the faults, each znode has its last acknowledged version or a later one.",
    "guide",
    modes=(ENSEMBLE,),
)


class ClientLosses(BaseChecker):
    """Keeps the newest acknowledged version and the newest version read of each znode."""

    name = "znode-losses"
    rules = (LOST,)
    targets = (Target.REAL_ZOOKEEPER,)
    consumes = frozenset({"write", "cas", "read", "heal"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._is_healed = False
        self._acknowledged: dict[str, Event] = {}
        self._found: dict[str, Event] = {}
        #: Sessions that have written since the heal.
        self._fresh: dict[int | None, None] = {}

    def feed(self, event: Event) -> None:
        if event.f == "heal":
            self._is_healed = True
        elif event.type == OK:
            session = (event.epochs or {}).get("session")
            if event.f != "read":
                _keep_newest(self._acknowledged, event)
                if self._is_healed and session is not None:
                    self._fresh[session] = None
            elif session in self._fresh:
                _keep_newest(self._found, event)

    def finish(self) -> Result:
        for key, found in self._found.items():
            update = self._acknowledged.get(key)
            if update is not None and _version(found) < _version(update):
                self.report(
                    LOST,
                    f"Version {_version(update)} of {key} is lost. It was acknowledged to process "
                    f"{update.process} at {seconds(update.time_us)}, but the newest version read after the faults is "
                    f"{_version(found)}.",
                    found,
                    (update.index,),
                    key=key,
                )
        unread = [key for key in self._acknowledged if key not in self._found]
        if unread:
            more = f" and {len(unread) - 1} more" if len(unread) > 1 else ""
            self.gap(f"acknowledged updates were not read back after the faults: {unread[0]}{more}")
        elif self._is_healed and not self._acknowledged:
            self.gap("no update was acknowledged, so no loss could have been seen")
        return super().finish()


def _keep_newest(events: dict[str, Event], event: Event) -> None:
    before = events.get(str(event.key))
    if before is None or _version(before) < _version(event):
        events[str(event.key)] = event


def _version(event: Event) -> int:
    return (event.epochs or {})["version"]
