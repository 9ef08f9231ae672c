"""Checks that a real ensemble keeps acknowledged updates (NoAckedUpdateLost).

*NoAckedUpdateLost.* Example: a write of version 7 is acknowledged. A server that never had it becomes the leader, and
all clients then read version 6.

*NoAckedUpdateLost.* A read counts only if its session has written since the faults ended, because such a read cannot be
stale. The verdict is UNKNOWN if an updated znode has no such read.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ENSEMBLE, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

LOST = Rule(
    "NoAckedUpdateLost",
    "After the faults, each znode has its last acknowledged version or a later one.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)


class ClientLosses(BaseChecker):
    """Checks that a real ensemble loses no acknowledged update.

    Keeps the newest acknowledged version and the newest version read of each znode.
    """

    name = "znode-losses"
    claim = ClaimKind.CONSISTENCY
    rules = (LOST,)
    due = MappingProxyType({LOST: ev.ZnodeWrite | ev.ZnodeCas})
    targets = (HistorySource.REAL_ZOOKEEPER,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._is_healed = False
        self._acknowledged: dict[str, ev.ZnodeOperation] = {}
        self._found: dict[str, ev.ZnodeOperation] = {}
        #: Sessions that have written since the heal.
        self._fresh: set[int] = set()

    @handles()
    def _on_heal(self, event: ev.Heal) -> None:
        self._is_healed = True

    @handles(OK)
    def _on_update(self, event: ev.ZnodeWrite | ev.ZnodeCas) -> None:
        _keep_newest(self._acknowledged, event)
        if self._is_healed and event.session is not None:
            self._fresh.add(event.session)

    @handles(OK)
    def _on_read(self, event: ev.ZnodeRead) -> None:
        if event.session in self._fresh:
            _keep_newest(self._found, event)

    def finish(self) -> Result:
        for key, found in self._found.items():
            update = self._acknowledged.get(key)
            if update is None:
                continue
            self.compared(LOST)
            if found.version < update.version:
                self.report(
                    LOST,
                    f"Version {update.version} of {key} is lost. It was acknowledged to process "
                    f"{update.process} at {seconds(update.time_us)}, but the newest version read after the faults is "
                    f"{found.version}.",
                    found,
                    (update.index,),
                )
        unread = [key for key in self._acknowledged if key not in self._found]
        if unread:
            more = f" and {len(unread) - 1} more" if len(unread) > 1 else ""
            self.gap(f"acknowledged updates were not read back after the faults: {unread[0]}{more}")
        elif self._is_healed and not self._acknowledged:
            self.gap("no update was acknowledged, so no loss could have been seen")
        return super().finish()


def _keep_newest(events: dict[str, ev.ZnodeOperation], event: ev.ZnodeOperation) -> None:
    before = events.get(event.key)
    if before is None or before.version < event.version:
        events[event.key] = event
