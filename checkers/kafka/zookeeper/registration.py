"""RegisteredImpliesOwnedByLiveSession (ZooKeeper mode): a broker is registered by its own, present session.

The znode in /brokers/ids lives as long as the session that created it. A broker that takes another session's for its
own is registered until that one runs out, and then not at all. Example: broker 2 crashes and is back before its session
has run out; it finds /brokers/ids/2, believes to be registered, and vanishes 10 s later (KAFKA-7165, KAFKA-1387,
KAFKA-992).
"""

from typing import Any

from fencepost.checkers.core.rule import (
    INTACT_CLOCKS,
    WITH_ZOOKEEPER,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

RULE = Rule(
    "RegisteredImpliesOwnedByLiveSession",
    "A broker considers itself registered only if its current session owns its znode.",
    "KAFKA-7165", modes=WITH_ZOOKEEPER, assumes=INTACT_CLOCKS)



class ZkRegistration(BaseChecker):
    """Checks the rule in constant time per event."""

    name = "zk-registration"
    rules = (RULE,)
    views = (View.ZOOKEEPER,)
    needs = frozenset({"broker-registered", "zk-session"})
    consumes = frozenset({"broker-registered", "zk-session"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: session -> event of its end
        self._closed: dict[int, int] = {}

    def feed(self, event: Event) -> None:
        value = event.value
        if event.f == "zk-session":
            if value["what"] == "closed":
                self._closed.setdefault(value["session"], event.index)
            return
        broker, own, owner = event.node, value["session"], value["owner"]
        if owner != own:
            ended = self._closed.get(owner)
            others = () if ended is None else (ended,)
            when = "ended" if ended is not None else "ends"
            self.report(
                RULE,
                f"At {seconds(event.time_us)} broker {broker} took itself for registered under broker epoch "
                f"{(event.epochs or {}).get('broker_epoch')}, but its znode is session {owner:#x}'s, and its own "
                f"session is {own:#x}: when that one {when} the znode goes.", event, others)
