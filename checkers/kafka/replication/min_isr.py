"""Checks that a leader stops committing when its ISR is below min.insync.replicas.

*AcksAllNeedsMinIsr.* Example: the ISR of orders-0 has shrunk to {1}, and min.insync.replicas is 2. Broker 1
acknowledges "p1-7", which no other replica has.

*HighWatermarkNeedsMinIsr.* Example: with the ISR {1}, the high watermark passes "p1-7", which was written with acks=1.
A consumer reads the record, and then broker 1 loses it in a power loss.

The rules use the committed ISR as the leader knows it. The minimum is the configured value, but at most the number of
replicas. If the setting was changed, the topic's lowest value counts, because a broker may not know the latest one.
"""

from typing import Any

from fencepost.checkers.core.observations import (
    ACKS_ALL,
    HighWatermark,
    LogAppend,
    OptionalEpochs,
    ProduceAnswered,
    ProduceRequest,
)
from fencepost.checkers.core.rule import Rule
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
    """Takes constant time per event. Reports a leader once for each ISR that was too small."""

    name = "min-isr"
    rules = (ACKS, HIGH_WATERMARK)
    needs = frozenset({"leader-start", "isr-changed", "high-watermark", "metadata-applied"})
    consumes = frozenset({"produce", "log-append", "produce-answered", "high-watermark"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: The records that clients sent with acks=all.
        self._sent: dict[str, None] = {}
        self._reported: dict[tuple[Rule, str, int, int, tuple[int, ...]], None] = {}

    def feed(self, event: Event) -> None:
        if event.f == "produce":
            if event.type == INVOKE and (request := ProduceRequest(event)).acks == ACKS_ALL:
                self._sent.update(dict.fromkeys(request.records))
        elif event.f == "log-append":
            append = LogAppend(event)
            if append.role == "leader" and (
                append.records[0] in self._sent or (event.key or "").startswith(f"{OFFSETS_TOPIC}-")
            ):
                self._check(ACKS, f"appended the acks=all write {append.records[0]}", event)
        elif event.f == "produce-answered":
            response = ProduceAnswered(event)
            if event.error is None and response.acks == ACKS_ALL and response.records:
                self._check(ACKS, f"acknowledged {response.records[0]} at offset {response.base_offset}", event)
        elif (moved := HighWatermark(event)).role == "leader":
            self._check(HIGH_WATERMARK, f"moved the high watermark to {moved.high_watermark}", event)

    def _check(self, rule: Rule, action: str, event: Event) -> None:
        partition = self.state.ledger.of(event)
        leader = partition.leaders.get(event.node or 0)
        if leader is None or leader.epoch != OptionalEpochs(event).leader_epoch:
            return
        required = self.state.ledger.required_isr_size(partition, leader)
        if len(leader.isr) >= required:
            return
        key = (rule, partition.name, leader.node, leader.epoch, leader.isr)
        if key in self._reported:
            return
        self._reported[key] = None
        self.report(
            rule, f"Broker {leader.node}, the leader of {partition.key} in epoch {leader.epoch}, {action} at "
            f"{seconds(event.time_us)}. Its ISR was {list(leader.isr)}, but min.insync.replicas requires {required} "
            "members", event, (leader.event,), leader.node, partition.key)
