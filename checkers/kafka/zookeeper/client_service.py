"""Checks that a real ensemble serves every client after the faults (ServesAfterHeal).

*ServesAfterHeal.* Each client uses its own servers. Example: the servers never agree on a leader again, or one of them
no longer starts.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ENSEMBLE, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.deadlines import is_recovery_checked
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

SERVES = Rule(
    "ServesAfterHeal",
    "After the faults, ZooKeeper acknowledges an update of every client.",
    "guide",
    modes=(ENSEMBLE,),
    layer=Layer.METADATA,
)


class ClientService(BaseChecker):
    """Checks that every client has a write acknowledged after the faults have ended."""

    name = "service-after-heal"
    claim = ClaimKind.RECOVERY
    rules = (SERVES,)
    due = MappingProxyType({SERVES: ev.QuietEnd})
    targets = (HistorySource.REAL_ZOOKEEPER,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._heal: Event | None = None
        self._clients = len(header.clients)
        self._served: set[int] = set()
        #: server -> when it exited, for servers that exited after the faults and have not started again
        self._down_us: dict[int, int] = {}

    @handles()
    def _on_heal(self, event: ev.Heal) -> None:
        self._heal = event

    @handles()
    def _on_process(self, event: ev.NodeStarted | ev.NodeStopped) -> None:
        if isinstance(event, ev.NodeStarted):
            self._down_us.pop(event.node, None)
        elif self._heal is not None:
            self._down_us[event.node] = event.time_us

    @handles(OK)
    def _on_write(self, event: ev.ZnodeWrite) -> None:
        if self._heal is not None:
            self._served.add(event.process % self._clients)

    @handles()
    def _on_end(self, event: ev.QuietEnd) -> None:
        if self._heal is None:
            return
        self.compared(SERVES, len(self._served))
        down = "".join(
            f". ZooKeeper server {node} exited by itself at {seconds(us)}" for node, us in self._down_us.items()
        )
        for client in sorted(set(range(self._clients)) - self._served):
            if not is_recovery_checked(self.header):
                self.skip(SERVES, NOT_OBSERVED)
                continue
            self.compared(SERVES)
            self.report(
                SERVES,
                f"No write of client {client} was acknowledged from the end of the faults at "
                f"{seconds(self._heal.time_us)} to the end of the run{down}",
                event,
                (self._heal.index,),
            )
