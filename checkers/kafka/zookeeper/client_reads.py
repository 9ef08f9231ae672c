"""Checks the reads of a real ensemble. They may be stale, but a session never goes back in time.

Examples of violations:

- SessionOrder: a client reads version 5 of `/a`, its server dies, and the next server returns version 4. The order also
  holds across znodes, and a session has seen its own updates.
- OneValue: after an election, two servers have different transactions for the same version.
- OnlyWrittenValues: a compare-and-set fails with BadVersion, but a read returns its value. Version 0 is not checked.
"""

from bisect import bisect_right
from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ENSEMBLE, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

SESSION_ORDER = Rule(
    "SessionOrder",
    "After a session has seen a zxid, it reads no older state of any znode.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)
ONE_VALUE = Rule(
    "OneValue",
    "All clients see the same value and zxid for one version of a znode.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)
WRITTEN = Rule(
    "OnlyWrittenValues",
    "Each version of a znode comes from an update that was not refused, and no update creates two versions.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)


class ClientReads(BaseChecker):
    """Checks that reads of znodes return written values, and that no session goes back in time.

    Keeps all successful responses, and every version that a client saw.
    """

    name = "session-order"
    claim = ClaimKind.CONSISTENCY
    rules = (SESSION_ORDER, ONE_VALUE, WRITTEN)
    due = MappingProxyType({ONE_VALUE: ev.ZnodeWrite | ev.ZnodeCas, WRITTEN: ev.ZnodeWrite | ev.ZnodeCas})
    targets = (HistorySource.REAL_ZOOKEEPER,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._responses: list[ev.ZnodeOperation] = []
        #: znode -> version -> the first response that showed it
        self._versions: dict[str, dict[int, ev.ZnodeOperation]] = {}
        #: (znode, value) -> the number of updates that may have written it; process -> its open update
        self._updates: dict[tuple[str | None, Any], int] = {}
        self._open: dict[int | None, tuple[str | None, Any]] = {}

    @handles()
    def _on_operation(self, event: ev.ZnodeRead | ev.ZnodeSyncRead | ev.ZnodeWrite | ev.ZnodeCas) -> None:
        if event.f in ("write", "cas") and event.type == INVOKE:
            update = self._open[event.process] = event.key, event.value
            self._updates[update] = self._updates.get(update, 0) + 1
        elif event.f in ("write", "cas") and event.type == FAIL and event.process in self._open:
            self._updates[self._open.pop(event.process)] -= 1
        if event.type != OK or event.epochs is None:
            return
        self._responses.append(event)
        version = event.version
        first = self._versions.setdefault(event.key, {}).setdefault(version, event)
        self.compared(ONE_VALUE)
        if (first.value, first.zxid) != (event.value, event.zxid):
            self.report(
                ONE_VALUE,
                f"Process {event.process} saw version {version} of {event.key} as {event.value} (zxid "
                f"{event.zxid:#x}), but process {first.process} saw it as {first.value} (zxid {first.zxid:#x}).",
                event,
                (first.index,),
            )

    def finish(self) -> Result:
        """Check each session's responses in order. This needs all versions, so it happens at the end."""
        known = {key: sorted(versions) for key, versions in self._versions.items()}
        highest: dict[int, ev.ZnodeOperation] = {}
        for event in self._responses:
            session = event.session
            if session is None:
                continue
            seen = highest.get(session)
            if seen is not None:
                self._check_session_order(event, seen, known[event.key])
            if seen is None or event.zxid > seen.zxid:
                highest[session] = event
        for key, versions in known.items():
            for version in versions:
                if version:
                    self._claim_update(self._versions[key][version], version)
        return super().finish()

    def _claim_update(self, event: ev.ZnodeOperation, version: int) -> None:
        """Match a version with an update that wrote its value. Each update can explain only one version."""
        update = event.key, event.value
        self.compared(WRITTEN)
        if self._updates.get(update):
            self._updates[update] -= 1
            return
        why = "no client wrote it"
        if update in self._updates:
            why = "each update that wrote it was refused or made another version"
        self.report(
            WRITTEN,
            f"Process {event.process} saw the value {event.value} in version {version} of {event.key}, but {why}",
            event,
        )

    def _check_session_order(self, event: ev.ZnodeOperation, seen: ev.ZnodeOperation, versions: list[int]) -> None:
        """Report a response if a newer version already existed at the highest zxid that the session had seen."""
        version = event.version
        place = bisect_right(versions, version)
        self.compared(SESSION_ORDER)
        if place == len(versions):
            return
        later = self._versions[event.key][versions[place]]
        if later.zxid <= seen.zxid:
            self.report(
                SESSION_ORDER,
                f"Process {event.process} got the stale version {version} of {event.key}. Its session "
                f"had already seen zxid {seen.zxid:#x} ({seen.f} of {seen.key} at {seconds(seen.time_us)}). Version "
                f"{versions[place]} has existed since zxid {later.zxid:#x}, as process {later.process} saw at "
                f"{seconds(later.time_us)}.",
                event,
                (seen.index, later.index),
            )
