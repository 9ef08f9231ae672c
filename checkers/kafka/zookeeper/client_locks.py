"""Checks ephemeral znodes, which the clients of a real ensemble use as locks.

Examples of violations:

- LockExclusion: a session creates a lock's znode between its creation and its last successful update by another one.
- EphemeralLasts: the holder of a lock updates its znode and gets NoNode, although its session is alive.
- EphemeralEnds: the lock of a crashed client is never released.

*EphemeralEnds.* It is checked only at the end. If the leader that expired a session fails before the other
servers know, the next leader gives the session a full timeout again.
"""

from itertools import pairwise
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ENSEMBLE, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

EXCLUSION = Rule(
    "LockExclusion",
    "Two sessions never hold the same ephemeral znode at once.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)
LASTS = Rule(
    "EphemeralLasts",
    "An ephemeral znode exists until its session ends or its owner deletes it.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)
ENDS = Rule(
    "EphemeralEnds",
    "At the end of the run, no znode belongs to an expired session.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)


class _Hold(NamedTuple):
    """One period in which a lock was held: from its creation to the holder's last successful update."""

    taken: ev.ZnodeOperation
    renewed: ev.ZnodeOperation


class ClientLocks(BaseChecker):
    """Checks that a lock (an ephemeral znode) has one holder at a time, until its release or its session's end.

    Keeps every period in which a lock was held, and the expired sessions.
    """

    name = "znode-locks"
    claim = ClaimKind.CONSISTENCY
    rules = (EXCLUSION, LASTS, ENDS)
    due = MappingProxyType({EXCLUSION: ev.LockAcquire, ENDS: ev.LockOwner})
    targets = (HistorySource.REAL_ZOOKEEPER,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._holds: dict[str, list[_Hold]] = {}
        self._open: dict[tuple[int | None, str], _Hold] = {}
        #: session -> the event that reported its end; znode -> the last read of its owner
        self._expired: dict[int, Event] = {}
        self._owned: dict[str, ev.ZnodeOperation] = {}

    @handles(OK)
    def _on_close(self, event: ev.SessionClose) -> None:
        if event.session is None:
            raise ValueError("the event has no session")
        self._expired[event.session] = event

    @handles(OK)
    def _on_owner(self, event: ev.LockOwner) -> None:
        self._owned[event.key] = event

    @handles()
    def _on_release(self, event: ev.LockRelease) -> None:
        self._open.pop((event.process, event.key), None)

    @handles()
    def _on_lock_operation(self, event: ev.LockAcquire | ev.LockRenew) -> None:
        key = event.key
        hold = self._open.get((event.process, key))
        if event.f == "acquire" and event.type == OK:
            self._open[event.process, key] = _Hold(event, event)
            self._holds.setdefault(key, []).append(self._open[event.process, key])
        elif event.type == OK and hold is not None:
            self.compared(LASTS)
            self._holds[key].remove(hold)
            self._open[event.process, key] = _Hold(hold.taken, event)
            self._holds[key].append(self._open[event.process, key])
        elif event.f == "renew" and event.type == FAIL and hold is not None and event.session is not None:
            self.compared(LASTS)
            self.report(
                LASTS,
                f"Process {event.process} held {key} and updated it with the expected version. It got "
                f"{event.error}, although its session is alive.",
                event,
                (hold.taken.index, hold.renewed.index),
            )

    def finish(self) -> Result:
        """Check the final owner of each lock, and that the periods in which it was held do not overlap."""
        for key, event in self._owned.items():
            self.compared(ENDS)
            ended = self._expired.get(event.owner)
            if ended is not None:
                self.report(
                    ENDS,
                    f"At {seconds(event.time_us)} {key} still belongs to an expired session. Process "
                    f"{ended.process} learned of the expiry at {seconds(ended.time_us)}.",
                    event,
                    (ended.index,),
                )
        for key, holds in self._holds.items():
            self.compared(EXCLUSION, len(holds))
            holds.sort(key=lambda hold: hold.taken.zxid)
            for before, after in pairwise(holds):
                if after.taken.zxid < before.renewed.zxid:
                    self.report(
                        EXCLUSION,
                        f"Process {after.taken.process} took {key} at zxid {after.taken.zxid:#x}, but "
                        f"process {before.taken.process} held it from {before.taken.zxid:#x} to "
                        f"{before.renewed.zxid:#x}",
                        after.taken,
                        (before.taken.index, before.renewed.index),
                    )
        return super().finish()
