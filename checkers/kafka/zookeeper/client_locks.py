"""What ZooKeeper promises to who holds an ephemeral znode: it lasts as long as the session, and no longer.

*LockExclusion.* Nobody creates a znode between its creation by another session and that session's last successful
change of it. Example: two clients hold one lock, and both can show it.

*EphemeralLasts.* An ephemeral znode is there until its session ends or its owner deletes it. Example: a client that
holds a lock changes its znode, and is told that there is none, though its session lives.

*EphemeralEnds.* In the end there is no znode of a session of which a client was told that it has expired. Example: the
lock of a client that has crashed is never given free. It need not be free at once: if the leader that ended the session
fails before the others know, the next one gives the session its whole time-out again.
"""

from itertools import pairwise
from typing import Any, NamedTuple

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    ENSEMBLE,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, OK, Event

EXCLUSION = Rule(
    "LockExclusion", "Two sessions never hold the same ephemeral znode at once.",
    "guide", modes=(ENSEMBLE,))
LASTS = Rule(
    "EphemeralLasts", "An ephemeral znode exists until its session ends or its owner deletes it.",
    "guide", modes=(ENSEMBLE,))
ENDS = Rule(
    "EphemeralEnds", "At the end of the run, no znode belongs to an expired session.",
    "guide", modes=(ENSEMBLE,))



class _Hold(NamedTuple):
    """A lock from its creation to the last time that its holder showed that it has it."""

    taken: Event
    shown: Event


class ClientLocks(BaseChecker):
    """Checks the rules above; holds every time that a lock was held, and the sessions that have ended."""

    name = "znode-locks"
    rules = (EXCLUSION, LASTS, ENDS)
    targets = (Target.REAL_ZOOKEEPER,)
    consumes = frozenset({"acquire", "renew", "release", "owner", "close"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._holds: dict[str, list[_Hold]] = {}
        self._open: dict[tuple[int | None, str], _Hold] = {}
        #: Session -> the event by which its end was told; znode -> the last answer to whose it is.
        self._over: dict[int, Event] = {}
        self._owned: dict[str, Event] = {}

    def feed(self, event: Event) -> None:
        epochs = event.epochs or {}
        if event.f == "close":
            if event.type == OK:
                self._over[epochs["session"]] = event
        elif event.f == "owner":
            if event.type == OK:
                self._owned[str(event.key)] = event
        elif event.f == "release":
            self._open.pop((event.process, str(event.key)), None)
        elif event.f in ("acquire", "renew"):
            self._held(event, str(event.key), epochs)

    def _held(self, event: Event, key: str, epochs: dict[str, int]) -> None:
        hold = self._open.get((event.process, key))
        if event.f == "acquire" and event.type == OK:
            self._open[event.process, key] = _Hold(event, event)
            self._holds.setdefault(key, []).append(self._open[event.process, key])
        elif event.type == OK and hold is not None:
            self._holds[key].remove(hold)
            self._open[event.process, key] = _Hold(hold.taken, event)
            self._holds[key].append(self._open[event.process, key])
        elif event.f == "renew" and event.type == FAIL and hold is not None and "session" in epochs:
            self.report(
                LASTS, f"process {event.process} held {key} and changed it under the version that it knew, but was "
                f"told {event.error}, though its session lives", event, (hold.taken.index, hold.shown.index), key=key)

    def finish(self) -> Result:
        """Compare the holds of each lock in the order of their creation, and see who still has one."""
        for key, event in self._owned.items():
            ended = self._over.get((event.epochs or {}).get("owner", 0))
            if ended is not None:
                self.report(
                    ENDS, f"{key} still belongs at {seconds(event.time_us)} to a session of which process "
                    f"{ended.process} was told at {seconds(ended.time_us)} that it has expired", event,
                    (ended.index,), key=key)
        for key, holds in self._holds.items():
            holds.sort(key=lambda hold: _zxid(hold.taken))
            for before, after in pairwise(holds):
                if _zxid(after.taken) < _zxid(before.shown):
                    self.report(
                        EXCLUSION, f"process {after.taken.process} took {key} at zxid {_zxid(after.taken):#x}, but "
                        f"process {before.taken.process} held it from {_zxid(before.taken):#x} to "
                        f"{_zxid(before.shown):#x}",
                        after.taken, (before.taken.index, before.shown.index), key=key)
        return super().finish()


def _zxid(event: Event) -> int:
    return (event.epochs or {})["zxid"]
