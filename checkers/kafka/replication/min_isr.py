"""Rules about min.insync.replicas, judged at the moment at which a leader goes on with fewer.

*AcksAllNeedsMinIsr.* A produce with acks=all is appended, and answered ok, only while the leader's ISR has at least
min.insync.replicas members; committed offsets are written so, too. Example: the ISR of orders-0 has shrunk to {1},
min.insync.replicas is 2, and broker 1 answers ok, for its own log holds "p1-7". Nobody else has it.

*HighWatermarkNeedsMinIsr.* Nor does the high watermark move with fewer, for what lies below it is shown to consumers
(KAFKA-15583). Example: with the ISR {1} the high watermark passes "p1-7", written with acks=1; a consumer is shown it,
and then broker 1 loses its tail.

The ISR is the committed one, as the leader knows it, and the minimum what was configured, at most the number of
replicas. Where the setting was changed the lowest value that the topic has had counts, for a broker may not have heard
of the last one.
"""

from typing import Any

from fencepost.checkers.core.observations import ACKS_ALL
from fencepost.checkers.core.rule import (
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC

ACKS = Rule(
    "AcksAllNeedsMinIsr",
    "A leader appends and acknowledges an `acks=all` write or an offset commit only while its ISR has "
    "`min.insync.replicas` members.",
    "manual", assumes=())
HIGH_WATERMARK = Rule(
    "HighWatermarkNeedsMinIsr", "The high watermark advances only while the ISR has `min.insync.replicas` members.",
    "KAFKA-15583", assumes=())



class MinIsr(BaseChecker):
    """Checks the rules above in constant time per event; a leader is told of once for each ISR that was too small."""

    name = "min-isr"
    rules = (ACKS, HIGH_WATERMARK)
    needs = frozenset({"leader-start", "isr-changed", "high-watermark", "metadata-applied"})
    consumes = frozenset({"produce", "log-append", "produce-answered", "high-watermark"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: What clients sent with acks=all.
        self._sent: dict[str, None] = {}
        self._reported: dict[tuple[Rule, str, int, int, tuple[int, ...]], None] = {}

    def feed(self, event: Event) -> None:
        value = event.value
        if event.f == "produce":
            if event.type == INVOKE and value["acks"] == ACKS_ALL:
                self._sent.update(dict.fromkeys(value["records"]))
        elif event.f == "log-append":
            asked = value["records"][0] in self._sent or (event.key or "").startswith(f"{OFFSETS_TOPIC}-")
            if value.get("role") == "leader" and asked:
                self._check(ACKS, f"appended {value['records'][0]} to {{}}, sent with acks=all,", event)
        elif event.f == "produce-answered":
            if event.error is not None or value.get("acks", ACKS_ALL) != ACKS_ALL or not value["records"]:
                return
            what = f"answered the produce of {value['records'][0]} at offset {value['base_offset']} of {{}} with ok"
            self._check(ACKS, what, event)
        elif value.get("role") == "leader":
            self._check(HIGH_WATERMARK, f"moved the high watermark of {{}} to {value['high_watermark']}", event)

    def _check(self, rule: Rule, what: str, event: Event) -> None:
        partition = self.state.ledger.of(event)
        leader = partition.leaders.get(event.node or 0)
        if leader is None or leader.epoch != (event.epochs or {}).get("leader_epoch"):
            return
        least = self.state.ledger.least_isr(partition, leader)
        if len(leader.isr) >= least:
            return
        key = (rule, partition.name, leader.node, leader.epoch, leader.isr)
        if key in self._reported:
            return
        self._reported[key] = None
        self.report(
            rule, f"broker {leader.node}, leader of {partition.key} in epoch {leader.epoch}, "
            f"{what.format(partition.key)} at {seconds(event.time_us)}, while its ISR was {list(leader.isr)}: "
            f"min.insync.replicas asks for {least}", event, (leader.event,), leader.node, partition.key)
