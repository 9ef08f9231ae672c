"""Checks that a broker's own session owns its znode in /brokers/ids (RegisteredImpliesOwnedByLiveSession).

Example: broker 2 crashes and restarts before its old session expires. It finds /brokers/ids/2 and considers itself
registered. The old session expires 10 s later, and the znode is deleted (KAFKA-7165, KAFKA-1387, KAFKA-992).
"""

from typing import Any

from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_CLOCKS, WITH_ZOOKEEPER, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.vocabulary import BrokerRegistered, ZkSession

OWNED_BY_SESSION = Rule(
    "RegisteredImpliesOwnedByLiveSession",
    "A broker considers itself registered only if its current session owns its znode.",
    "KAFKA-7165",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_CLOCKS,
)


class ZkRegistration(BaseChecker):
    """Takes constant time for each event."""

    name = "zk-registration"
    rules = (OWNED_BY_SESSION,)
    views = (View.ZOOKEEPER,)
    needs = frozenset({"broker-registered", "zk-session"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: session -> event of its end
        self._closed: dict[int, int] = {}

    @handles()
    def _on_session(self, event: ZkSession) -> None:
        if event.what == "closed":
            self._closed.setdefault(event.session, event.index)

    @handles()
    def _on_registered(self, event: BrokerRegistered) -> None:
        broker, own, owner = event.node, event.session, event.owner
        if owner != own:
            ended = self._closed.get(owner)
            others = () if ended is None else (ended,)
            fate = "has ended" if ended is not None else "will be deleted when that session ends"
            subject = "That session" if ended is not None else "The znode"
            self.report(
                OWNED_BY_SESSION,
                f"At {seconds(event.time_us)} broker {broker} considered itself registered with broker epoch "
                f"{event.broker_epoch}. Its session is {own:#x}, but its znode belongs to "
                f"session {owner:#x}. {subject} {fate}.",
                event,
                others,
            )
