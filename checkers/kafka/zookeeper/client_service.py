"""Checks that a real ensemble serves every client after the faults (ServesAfterHeal).

Each client uses its own servers. Example: the servers never agree on a leader again, or one of them no longer starts.
"""

from typing import Any

from fencepost.checkers.core.rule import ENSEMBLE, Rule
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.kafka.run.gaps import is_recovery_checked
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import OK, Event

SERVES = Rule(
    "ServesAfterHeal", "After the faults, ZooKeeper acknowledges an update of every client.", "guide", modes=(ENSEMBLE,)
)


class ClientService(BaseChecker):
    """Keeps the clients that have had a write acknowledged since the faults ended."""

    name = "service-after-heal"
    rules = (SERVES,)
    targets = (Target.REAL_ZOOKEEPER,)
    consumes = frozenset({"write", "heal", "quiet-end", "node-started", "node-stopped"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._heal: Event | None = None
        self._served: dict[int, None] = {}
        #: server -> when it exited, for servers that exited after the faults and have not started again
        self._down_us: dict[int, int] = {}

    def feed(self, event: Event) -> None:
        clients = len(self.header.get("clients") or ())
        if event.f == "heal":
            self._heal = event
        elif event.f == "node-stopped" and event.node is not None:
            if self._heal is not None:
                self._down_us[event.node] = event.time_us
        elif event.f == "node-started" and event.node is not None:
            self._down_us.pop(event.node, None)
        elif event.f == "write":
            if self._heal is not None and event.type == OK and event.process is not None:
                self._served[event.process % clients] = None
        elif self._heal is not None and is_recovery_checked(self.header):
            down = "".join(
                f". ZooKeeper server {node} exited by itself at {seconds(down_us)}"
                for node, down_us in self._down_us.items()
            )
            for client in range(clients):
                if client not in self._served:
                    self.report(
                        SERVES,
                        f"No write of client {client} was acknowledged from the end of the faults at "
                        f"{seconds(self._heal.time_us)} to the end of the run{down}",
                        event,
                        (self._heal.index,),
                    )
