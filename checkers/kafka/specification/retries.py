"""Checks that an idempotent producer's later batches never make the retry of an earlier one impossible.

A leader refuses each such retry with OUT_OF_ORDER_SEQUENCE_NUMBER, until the write times out. That can end within the
time that a fault explains, so NoLastingFailure does not see it.

*BatchCanBeRetried.* Example: a producer sends five more batches while the response to one is lost, so the leader
forgets that one (KAFKA-18905). Or a partition that never had a record takes a producer's second batch before its first
(KAFKA-15591). Only Java's producer on whole Kafka is checked. A partition with records cannot tell an overtaking batch
from that of a producer which it has forgotten (KAFKA-14359), so that case is left to the rules about refusals.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

RETRIED = Rule(
    "BatchCanBeRetried",
    "An idempotent write does not time out because of its producer's later batches.",
    "KIP-98",
    layer=Layer.CLIENTS,
)

#: A leader remembers so many of a producer's batches (ProducerStateEntry.NUM_BATCHES_TO_RETAIN).
REMEMBERED_BATCHES = 5


class Retries(BaseChecker):
    """Compares each idempotent write that has timed out with what the leaders appended meanwhile."""

    name = "retries"
    claim = ClaimKind.RECOVERY
    rules = (RETRIED,)
    targets = (HistorySource.REAL_KAFKA,)
    consumes = frozenset({ev.Produce.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.is_tapped

    def feed(self, event: Event) -> None:
        """Do nothing: the writes are checked at the end."""

    def finish(self) -> Result:
        for write in self.state.calls.of(ev.Produce):
            if write.asked.idempotent:
                self.compared(RETRIED)
                if write.answer.error == "TIMED_OUT":
                    self._check(write)
        return super().finish()

    def _check(self, write: ClientCall[ev.Produce]) -> None:
        records = write.asked.records
        later = self.state.timeline.later(write.asked.index, ev.LogAppend, key=write.asked.key)
        appends = [append for append in later if append.role == "leader" and append < write.answer and append.producer]
        own = [append for append in appends if not set(records).isdisjoint(append.records)]
        if not own:
            return
        if has_overtaken(own[0]) and records[0] not in own[0].records:
            self._report(write, own[0], f"the empty partition had taken {own[0].records[0]} before {records[0]}")
        elif records[-1] in own[-1].records and len(followers := _followers(own[-1], appends)) >= REMEMBERED_BATCHES:
            why = f"its producer had sent {len(followers)} more batches, so the leader had forgotten this one"
            self._report(write, followers[REMEMBERED_BATCHES - 1], why)

    def _report(self, write: ClientCall[ev.Produce], append: ev.LogAppend, why: str) -> None:
        message = (
            f"The write to {write.asked.key} that began at {seconds(write.asked.time_us)} timed out at "
            f"{seconds(write.answer.time_us)}. No retry could succeed after {seconds(append.time_us)}, because {why}"
        )
        self.report(RETRIED, message, write.answer, (write.asked.index, append.index), key=write.asked.key)


def has_overtaken(append: ev.LogAppend) -> bool:
    """Return whether a partition begins with a later batch. After a batch has expired, the next has sequence 0."""
    return append.base_offset == 0 and append.producer is not None and append.producer[2] > 0


def _followers(batch: ev.LogAppend, appends: list[ev.LogAppend]) -> list[ev.LogAppend]:
    """Return one append of each batch with a higher sequence number in the same producer epoch."""
    assert batch.producer is not None
    session, sequence = batch.producer[:2], batch.producer[2]
    by_sequence = {
        append.producer[2]: append
        for append in appends
        if append.producer and append.producer[:2] == session and append.producer[2] > sequence
    }
    return list(by_sequence.values())
