"""Checks the reads and writes of one object against `objects`, with the relaxations of writes and of reads."""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from operator import attrgetter
from typing import Any, ClassVar

from fencepost.checkers.core.claims import Count
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.searching_checker import FailedSearch, SearchingChecker
from fencepost.checkers.kafka.specification.objects import KafkaObject
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause, Reason
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: Each repetition of a write multiplies the orders that the search may have to try.
_MOST_REPETITIONS = 2


@dataclass(slots=True)
class Write:
    """A function of an object, which took effect between two events. Unless it is certain, it may do so later or never.

    words: what it has done, as a clause.
    may_repeat: it may take effect again between those events. A broker resends a request that it forwards to the
        controller, after NOT_CONTROLLER or a lost connection (NodeToControllerRequestThread).
    """

    f: str
    argument: Any
    began: Event
    ended: Event
    words: str = ""
    is_certain: bool = True
    may_repeat: bool = False


@dataclass(slots=True)
class Sighting:
    """What a client has seen of an object between two events.

    rule: the one that it can break.
    words: what it has shown, as a clause.
    disturbances: those in which it may be stale.
    is_of_copy: it may also lack a write that is still spreading.
    is_final: the verdict needs it, so it may not be stale. Only a write that is still spreading leaves that open.
    doubt: why the history cannot tell a violation, if nothing explains the read. The verdict is then UNKNOWN.
    """

    f: str
    argument: Any
    began: Event
    ended: Event
    rule: Rule
    words: str
    disturbances: Sequence[Span] = ()
    is_of_copy: bool = False
    is_final: bool = False
    doubt: str = ""


def uses_specification(header: Header) -> bool:
    """Whether the history has all requests of all clients, and the cluster has the header's settings throughout."""
    is_scheduled = bool(header.scheduled_operations and header.recovery_us)
    return header.is_real_kafka or (is_scheduled and header.application is None and not header.steps)


def answering(state: SharedState, answer: Event) -> set[int]:
    """Return the brokers that a simulated client can have asked. Empty if the history does not show them."""
    if state.timeline.header.is_real_kafka:
        return set()
    if isinstance(answer, ev.Produce):
        # A broker checks the ACLs before it looks for the partition, so any broker may deny a write.
        return {start.node for start in state.timeline.all(ev.LeaderStart, key=answer.key) if answer.type == OK}
    return {answer.node_} if isinstance(answer, ev.MetadataRead) and answer.type == OK else set()


class ObjectChecker(SearchingChecker):
    """Checks objects at the end of the history. A subclass fills `writes` and `reads` in `collect`."""

    targets: ClassVar[tuple[HistorySource, ...]] = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    has_index_moments = True

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.writes: dict[Any, list[Write]] = defaultdict(list)
        self.reads: dict[Any, list[Sighting]] = defaultdict(list)
        #: By rule and event, whether a finding of an earlier checker is a violation.
        self._reported: dict[tuple[str, int], bool] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return uses_specification(header)

    def collect(self) -> None:
        """Turn the clients' operations into writes and reads."""
        raise NotImplementedError

    def cause_of(self, subject: Any, read: Sighting, missed: Write | None) -> Cause:
        """Return the loss that explains a read which fits no order. missed: the last write that it had to show."""
        return NO_CAUSE

    def lacks_evidence(self, subject: Any, read: Sighting) -> bool:
        """Whether a write that the history does not show can explain such a read."""
        return False

    def note_finding(self, subject: Any, read: Sighting, missed: Write | None, reason: Reason | None) -> None:
        """Learn that such a read was reported. reason: why it is a loss by design."""

    def add_write(
        self, subject: KafkaObject, f: str, argument: Any, call: ClientCall[ev.KafkaOperation], words: str
    ) -> None:
        """Add what an operation has done, and what its attempts without a definite answer may do."""
        if call.is_ok:
            is_forwarded = isinstance(call.asked, ev.Administration) and bool(self.header.controllers)
            self.writes[subject].append(Write(f, argument, call.asked, call.answer, words, may_repeat=is_forwarded))
        if call.may_act_later:
            self.writes[subject].append(Write(f, argument, call.asked, call.answer, words, is_certain=False))

    def review(self, earlier: Sequence[Result]) -> None:
        """Note the reads that the servers' witnesses have shown to be wrong, so that each is reported once."""
        for result in earlier:
            self._reported |= {(loss.rule, loss.events[-1]): False for loss in result.excused if loss.events}
            self._reported |= {
                (violation.rule, violation.events[-1]): True for violation in result.violations if violation.events
            }

    def finish(self) -> Result:
        self.collect()
        for subject, reads in self.reads.items():
            self._check(subject, reads)
        self.conclude()
        return super().finish()

    def conclude(self) -> None:
        """Leave the claim open for the writes that no final read has shown."""

    def _check(self, subject: KafkaObject, reads: Sequence[Sighting]) -> None:
        """Search for an order. After a read that is no violation, go on without it."""
        writes = self.writes[subject]
        placed = {_operation(read, self._oldest(subject, read, writes), read.ended.index): read for read in reads}
        for operation, read in placed.items():
            self.claim_of(read.rule).count(Count.READS)
            self.claim_of(read.rule).count(Count.STRICT_READS, int(operation.call == read.began.index))
        operations = [
            _operation(write, write.began.index, write.ended.index if write.is_certain else None)
            for write in writes
            for _ in range(1 + _repetitions(write, writes))
        ]
        while placed:
            failed = self.search(reads[0].rule, str(subject), [*operations, *placed], subject)
            if failed is None or self._is_violation(subject, placed.pop(failed.counterexample.operation), failed):
                return

    def _oldest(self, subject: KafkaObject, read: Sighting, writes: Sequence[Write]) -> int:
        """Count a read, and return the earliest moment whose state it may show."""
        self.compared(read.rule)
        if read.is_final:
            return read.began.index
        span = _overlapped(read)
        since_us = read.began.time_us if span is None else min(span.from_us, read.began.time_us)
        spread_us = self.state.limits.spread_us if read.is_of_copy else 0
        # Staleness matters only if there is a write to miss.
        missable = [
            write for write in writes if write.began < read.began and write.ended.time_us + spread_us >= since_us
        ]
        if not missable or (span is None and not read.is_of_copy):
            return read.began.index
        about, first = str(subject), min(missable, key=lambda sighting: sighting.began.index)
        if span is None:
            last = max(sighting.ended.time_us for sighting in missable)
            found = exemptions.not_yet_due(about, first.began, last + spread_us)
        else:
            found = exemptions.recent_fault(about, span.until_us, first.began.index)
        if not self.is_exempt(read.rule, found, read.ended, about, began=read.began):
            return read.began.index
        return min(read.began.index, self.moment(since_us - spread_us))

    def moment(self, time_us: int) -> int:
        """Return the index of the first event of a client at this time or later, or NEVER."""
        place = bisect_left(self._events, time_us, key=attrgetter("time_us"))
        return self._events[place].index if place < len(self._events) else NEVER

    @cached_property
    def _events(self) -> Sequence[Event]:
        return self.state.timeline.all(ev.KafkaOperation)

    def _is_violation(self, subject: KafkaObject, read: Sighting, failed: FailedSearch) -> bool:
        """Report a read that fits no order, unless the history leaves that open."""
        oldest = failed.counterexample.operation.call
        earlier = [
            write for write in self.writes[subject] if write.is_certain and write.words and write.ended.index < oldest
        ]
        missed = max(earlier, key=lambda sighting: sighting.ended.index, default=None)
        doubt = read.doubt or self._too_soon(subject, read)
        if doubt or self.lacks_evidence(subject, read):
            self.withdraw(read.rule, NOT_OBSERVED)
            if doubt and self.is_new(subject):
                self.gap(doubt)
            return False
        if (is_violation := self._reported.get((read.rule.name, read.ended.index))) is not None:
            return is_violation
        message = f"At {seconds(read.ended.time_us)} {read.words}. {' '.join(self._history(subject, read, missed))}"
        shown = (read.began.index, *((missed.began.index, missed.ended.index) if missed else ()))
        cause = self.cause_of(subject, read, missed)
        rule = self.rule_of(read, missed)
        reason = self.report(rule, message, read.ended, shown, key=self.key_of(subject, read), cause=cause)
        self.note_finding(subject, read, missed, reason)
        if reason is None:
            self.keep_violation(rule, failed)
        return reason is None

    def rule_of(self, read: Sighting, missed: Write | None) -> Rule:
        """Return the rule that such a read breaks."""
        return read.rule

    def key_of(self, subject: Any, read: Sighting) -> str | None:
        """Return the key of a finding; by default that of the read's event."""
        return None

    def _too_soon(self, subject: KafkaObject, read: Sighting) -> str:
        since_us = read.began.time_us - self.state.limits.spread_us
        is_spreading = any(
            write.began < read.began and write.ended.time_us >= since_us for write in self.writes[subject]
        )
        is_open = read.is_final and read.is_of_copy and is_spreading
        return (
            f"the last read of {subject} missed a write, but came too soon after it to show a loss" if is_open else ""
        )

    def _history(self, subject: KafkaObject, read: Sighting, missed: Write | None) -> Iterator[str]:
        """Yield the sentences about what came before a wrong read."""
        if missed is None:
            yield "No earlier request of a client explains that."
        else:
            yield f"But {missed.words} at {seconds(missed.ended.time_us)}, and no later request explains that."
        since = missed.ended.index if missed else -1
        seen = [sighting for sighting in self.reads[subject] if since < sighting.ended.index < read.began.index]
        if seen and (seen[-1].f, seen[-1].words) != (read.f, read.words):
            yield f"At {seconds(seen[-1].ended.time_us)} {seen[-1].words}."


def _repetitions(write: Write, writes: Sequence[Write]) -> int:
    """Return how often a write may visibly take effect again: once after each other write that overlaps it."""
    if not write.may_repeat:
        return 0
    rivals = (other for other in writes if other.began is not write.began and other.began < write.ended)
    return min(sum(write.began < other.ended or not other.is_certain for other in rivals), _MOST_REPETITIONS)


def _overlapped(read: Sighting) -> Span | None:
    began_us, ended_us = read.began.time_us, read.ended.time_us
    return next((span for span in read.disturbances if span.from_us <= ended_us and began_us <= span.until_us), None)


def _operation(step: Sighting | Write, call: int, ret: int | None) -> Operation:
    return Operation(call, ret, step.f, step.argument, process=step.ended.process)
