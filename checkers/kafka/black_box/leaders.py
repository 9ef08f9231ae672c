"""Rules about what brokers say of partitions' leaders. They are asked again and again; not every epoch need be seen.

*AtMostOneLeaderPerLeaderEpoch.* Whoever names a partition's leader in an epoch names the same one. Example: broker 1
says that 2 leads orders-0 in epoch 7, and broker 3 says that 3 does.

*MetadataGoesForward.* Until it is started anew, a broker that has named a leader names none of an earlier epoch.
Example: broker 3 has said that 1 leads orders-0 in epoch 8; later it sends clients to 2, which led in epoch 7.
"""

from typing import Any

from fencepost.checkers.core.rule import (
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.kafka.replication.isr_membership import ONE_LEADER
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

FORWARD = Rule(
    "MetadataGoesForward",
    "Until it restarts, a broker never reports an older leader epoch of a partition than it reported before.",
    "KIP-320")



class ToldLeaders(BaseChecker):
    """Checks the rule in constant time per event."""

    name = "told-leaders"
    rules = (ONE_LEADER,)
    targets = (Target.REAL_KAFKA,)
    needs = frozenset({"leader-seen"})
    consumes = frozenset({"leader-seen"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: (partition, topic id, epoch) -> who was named first
        self._named: dict[tuple[str | None, str, int], Event] = {}

    def feed(self, event: Event) -> None:
        epoch = (event.epochs or {})["leader_epoch"]
        first = self._named.setdefault((event.key, event.value.get("topic_id") or "", epoch), event)
        if first.node != event.node:
            self.report(
                ONE_LEADER, f"At {seconds(event.time_us)} broker {event.value['told_by']} said that {event.node} leads "
                f"{event.key} in epoch {epoch}; at {seconds(first.time_us)} broker {first.value['told_by']} said that "
                f"{first.node} does. An epoch has one leader.", event, (first.index,))


class ToldEpochs(BaseChecker):
    """Checks the second rule, where it is known when brokers were started."""

    name = "told-epochs"
    rules = (FORWARD,)
    targets = (Target.REAL_KAFKA,)
    needs = frozenset({"leader-seen", "node-started"})
    consumes = frozenset({"leader-seen", "node-started"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: broker -> (partition, topic id) -> the newest epoch that it told of
        self._told: dict[int, dict[tuple[str | None, str], Event]] = {}

    def feed(self, event: Event) -> None:
        if event.f == "node-started":
            self._told.pop(event.node or 0, None)
            return
        told = self._told.setdefault(event.value["told_by"], {})
        about = event.key, event.value.get("topic_id") or ""
        newest = told.setdefault(about, event)
        epoch, before = (event.epochs or {})["leader_epoch"], (newest.epochs or {})["leader_epoch"]
        if epoch >= before:
            told[about] = event
            return
        self.report(
            FORWARD, f"At {seconds(event.time_us)} broker {event.value['told_by']} said that {event.node} leads "
            f"{event.key} in epoch {epoch}, though at {seconds(newest.time_us)} it had said that {newest.node} does in "
            f"epoch {before}. It has gone back to old metadata, and sends clients to where the leader was.", event,
            (newest.index,), event.value["told_by"])
