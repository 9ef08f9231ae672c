"""Checks the requests that fail: a valid one may keep failing only during a disturbance.

Examples of violations:

- NoLastingFailure: no fault is active, and a leader refuses each write with NOT_ENOUGH_REPLICAS for 20 s. Or a
  consumer's polls return nothing, although an acknowledged record waits at its position.
- NoSpuriousFatalError: a poll of Java's consumer throws a plain KafkaException, because one of its topics was deleted.

*NoLastingFailure.* Outside of disturbances, a client's request keeps failing if it has failed three times or has waited
for an answer, for twice as long as a change needs to spread. In real time that is only a note, because
a busy machine stalls too. The state explains a failure if a topic may not exist or may have fewer replicas than
`min.insync.replicas`, while a transaction is open, and while a member may wait for the members of other clients.
The failures of a transactional id are a loss by design if a log had lost that id's committed state, records or markers
before they began, and the id has not committed in a new epoch since.
"""

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property, partial
from itertools import groupby, pairwise
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.black_box.refusals import is_denied
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.recovery.remaining_faults import loss_of_id
from fencepost.checkers.kafka.refusals.allowed import RETRIABLE
from fencepost.checkers.kafka.refusals.lasting import LASTING
from fencepost.checkers.kafka.specification.checker import uses_specification
from fencepost.checkers.kafka.specification.explanations import (
    Explanations,
    OfController,
    OfGroup,
    OfMember,
    OfPartition,
    key_of,
)
from fencepost.checkers.kafka.specification.polls import Polls
from fencepost.checkers.kafka.transactions.timeouts import SPURIOUS
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.disturbances import BUSY_US, Span, merged
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

#: The errors that no valid request gets for long. Any other states a fact about the request or its client.
_FAILURES = frozenset(
    {*RETRIABLE, "UNKNOWN_SERVER_ERROR", "KAFKA_STORAGE_ERROR", "CORRUPT_MESSAGE", "NOT_CONTROLLER"}
    | {"UNSTABLE_OFFSET_COMMIT", "CONCURRENT_TRANSACTIONS", "INVALID_GROUP_ID", "UNKNOWN_TOPIC_OR_PARTITION"}
)
#: The exceptions without an error code that the documentation of KafkaConsumer.poll gives a cause.
_DOCUMENTED = ("NoOffsetForPartitionException", "OffsetOutOfRangeException", "LogTruncationException")
#: This lasts only as long as a rebalance may.
_REBALANCING = "REBALANCE_IN_PROGRESS"
#: Only the longest stalls get a note. A busy machine causes many, which would bury the other notes.
_SHOWN_STALLS = 3


#: Returns the times in which something explains a failure. Most operations never need them.
Spans = Callable[[], Iterable[Span]]


class _Attempt(NamedTuple):
    """One try of a client's request. is_prompt: it may not take long, even if it succeeds."""

    began: Event
    ended: Event
    has_failed: bool
    is_prompt: bool = False


class _Stall(NamedTuple):
    """A time outside of disturbances in which all attempts have failed."""

    what: str
    span: Span
    attempts: Sequence[_Attempt]
    key: str | None


class Failures(BaseChecker):
    """Looks at the failed operations of each client at the end of the history."""

    name = "failures"
    claim = ClaimKind.RECOVERY
    rules = (LASTING, SPURIOUS)
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    due = MappingProxyType({LASTING: ev.Produce})
    consumes = frozenset[str]()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return uses_specification(header)

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.Produce) and event.type == OK and bool(event.acks)

    def finish(self) -> Result:
        self._check_exceptions()
        stalls = [*self._of_requests(), *self._of_polls()]
        if self.header.is_real_kafka and not self.header.virtual_time:
            self._note([*stalls, *self._of_brokers()])
            return super().finish()
        for what, span, attempts, key in stalls:
            first, last = attempts[0], attempts[-1]
            how = f", the last time with {last.ended.error}" if last.ended.error else ""
            message = (
                f"From {seconds(span.from_us)} to {seconds(span.until_us)} {what}. It tried "
                f"{count(len(attempts), 'time')}{how}"
            )
            if (cause := self._loss_before(first, last)) is NO_CAUSE:
                message += ". No fault and no change of an administrator explains that"
            # A stall that a loss explains must not hide another one of the same id.
            if self.is_new(last.ended.f, key, cause.reason):
                needed = self.state.needed_by(last.ended) if isinstance(last.ended, ev.Txn) else ()
                details = Details(keys=tuple(needed))
                self.report(LASTING, message, last.ended, (first.began.index,), key=key, cause=cause, details=details)
        return super().finish()

    def _loss_before(self, first: _Attempt, last: _Attempt) -> Cause:
        """A coordinator that has gone back to an old epoch writes markers that are fenced, so its id stays stuck."""
        if not isinstance(failure := last.ended, ev.TransactionalOperation):
            return NO_CAUSE
        return loss_of_id(self.state, failure.key, self.state.needed_by(failure), last.began, first.ended.index)

    def _note(self, stalls: list[_Stall]) -> None:
        stalls.sort(key=lambda stall: stall.span.from_us - stall.span.until_us)
        for what, span, _, _ in stalls[:_SHOWN_STALLS]:
            words = f"a stall without a fault: {what} from {seconds(span.from_us)} to {seconds(span.until_us)}"
            self.notes.append(Note.of(NoteKind.STALL, what, words))
        if shorter := len(stalls[_SHOWN_STALLS:]):
            self.notes.append(Note.of(NoteKind.STALL, "", f"{count(shorter, 'shorter stall')} without a fault"))

    def _check_exceptions(self) -> None:
        """Java's clients name an exception by its class if it has no error code."""
        if not self.header.virtual_time:
            return
        for call in self.state.calls.of(ev.Poll, ev.Subscribe, ev.Txn):
            error, group = call.answer.error or "", key_of(call.asked)
            if isinstance(call.answer, ev.Txn) and isinstance(call.asked, ev.Txn):
                # Its own error may be the producer's.
                error, group = call.answer.poll_error or "", call.asked.group
                if group is None:
                    continue
            self.compared(SPURIOUS)
            if error.endswith(("Exception", "Error")) and error not in _DOCUMENTED:
                message = (
                    f"At {seconds(call.answer.time_us)} a consumer of group {group} threw a fatal {error}, which has "
                    "no cause that Kafka documents"
                )
                self.report(SPURIOUS, message, call.answer, (call.asked.index,), key=group)

    # --- what has stood still -----------------------------------------------------------------------------------------

    def _of_requests(self) -> Iterator[_Stall]:
        series: dict[tuple[str, str | None, int | None, int], list[ClientCall[ev.KafkaOperation]]] = defaultdict(list)
        kinds = OfPartition | OfGroup | OfMember | OfController | ev.MetadataRead | ev.TransactionalOperation
        for call in self.state.calls.of(*kinds.__args__):
            acks = call.asked.acks if isinstance(call.asked, ev.Produce) else ev.ACKS_ALL
            if call.answer.type != INVOKE and acks != 0 and not self._was_overtaken(call):
                series[call.asked.f, key_of(call.asked), call.client, acks].append(call)
        for (f, key, client, _), calls in series.items():
            self.compared(LASTING)
            what = f"no {f'{f} {key}' if key else f} succeeded" + (f" for client {client}" if client else "")
            if key == "":  # An empty name is invalid.
                continue
            attempts = [_Attempt(one.asked, one.answer, self._has_failed(one), _is_prompt(one)) for one in calls]
            yield from self._of_series(what, calls, attempts, isinstance(calls[0].asked, OfMember))
            if any(one.answer.error == _REBALANCING for one in calls):
                attempts = [_Attempt(one.asked, one.answer, one.answer.error == _REBALANCING) for one in calls]
                yield from self._of_series(what, calls, attempts, is_of_member=True)

    def _of_series(
        self,
        what: str,
        calls: Sequence[ClientCall[ev.KafkaOperation]],
        attempts: Sequence[_Attempt],
        is_of_member: bool,
    ) -> Iterator[_Stall]:
        asked, longer_us = calls[0].asked, 0
        if isinstance(asked, OfGroup | OfMember | ev.TransactionalOperation):
            longer_us = BUSY_US + (self._session_us if is_of_member else 0)
        elif isinstance(asked, ev.Produce):
            longer_us = round(float(self.header.producer_properties.get("linger.ms", 0)) * 1_000)
        explained = partial(self._explanations.of_requests, calls, is_of_member)
        return self._stalls(what, key_of(asked), attempts, explained, longer_us)

    def _was_overtaken(self, call: ClientCall[ev.KafkaOperation]) -> bool:
        write, end = call.asked, call.answer
        if not (isinstance(write, ev.Produce) and end.error == "TIMED_OUT" and len(write.records) > 1):
            return False
        self.compared(LASTING)
        return self.is_exempt(LASTING, exemptions.overtaken_batch(self.state, write, end), end, began=write)

    def _has_failed(self, call: ClientCall[ev.KafkaOperation]) -> bool:
        """A group that never has a member has no reason to refuse a commit, except for its ACLs."""
        asked, error = call.asked, call.answer.error
        if isinstance(asked, ev.CommitOffsets) and not asked.member and asked.key not in self._groups_with_members:
            return error is not None and not is_denied(error) and (asked.generation or 0) <= 0
        return error in _FAILURES

    @cached_property
    def _groups_with_members(self) -> set[str | None]:
        calls = self.state.calls.of(ev.Poll, ev.Subscribe, ev.Txn, ev.SharePoll)
        return {call.answer.group if isinstance(call.answer, ev.Txn) else key_of(call.asked) for call in calls}

    def _of_polls(self) -> Iterator[_Stall]:
        for own, polls in Polls(self.header, self.state).idle.items():
            self.compared(LASTING)
            attempts = [_Attempt(call.asked, call.answer, is_behind) for call, is_behind in polls]
            what = f"consumer {own.consumer} of group {own.group} got none of its waiting records of {own.key}"
            yield from self._stalls(
                what, own.key, attempts, partial(self._explanations.of_empty_polls, own, polls[-1][0])
            )

    def _of_brokers(self) -> Iterator[_Stall]:
        explained = partial(self.state.disturbances.of_requests, None, ())
        for broker in self.header.brokers:
            polls = self.state.timeline.all(ev.BrokerPolled, node=broker)
            attempts = [_Attempt(poll, poll, poll.error is not None) for poll in polls]
            yield from self._stalls(f"broker {broker} did not answer", None, attempts, explained)

    def _stalls(
        self, what: str, key: str | None, attempts: Sequence[_Attempt], explained: Spans, longer_us: int = 0
    ) -> Iterator[_Stall]:
        """Yield the times between the explained ones in which the attempts have failed for too long."""
        limit_us = self._patience_us + longer_us
        for failed in _failing(attempts):
            if _too_long(failed, Span(0, NEVER), limit_us) is None:
                continue
            spans = merged([Span(0, 0), *explained(), Span(NEVER, NEVER)])
            calm = (Span(before.until_us, after.from_us) for before, after in pairwise(spans))
            found = [stall for span in calm if (stall := _too_long(failed, span, limit_us))]
            faults = () if found else exemptions.recent_fault(what, failed[-1].ended.time_us)
            if not self.is_exempt(LASTING, faults, failed[-1].ended, what, began=failed[0].began):
                whole = Span(failed[0].began.time_us, failed[-1].ended.time_us)
                yield from (_Stall(what, span, within, key) for span, within in found or [(whole, failed)])

    @cached_property
    def _explanations(self) -> Explanations:
        return Explanations(self.header, self.state)

    @cached_property
    def _patience_us(self) -> int:
        times = self.state.disturbances
        return 2 * times.spread_us + times.setting_us("replica.fetch.backoff.ms", 1_000)

    @cached_property
    def _session_us(self) -> int:
        """The time in which a group forgets a client's former consumer."""
        setting_us = partial(self.state.disturbances.setting_us, default_ms=45_000)
        session_us = max(setting_us("session.timeout.ms"), setting_us("group.consumer.session.timeout.ms"))
        return session_us + setting_us("group.initial.rebalance.delay.ms", default_ms=3_000)


def _failing(attempts: Sequence[_Attempt]) -> Iterator[list[_Attempt]]:
    """Yield the attempts that have failed in a row. A client that retries by itself shows that only by a long wait."""
    for has_failed, series in groupby(attempts, lambda attempt: attempt.has_failed):
        if has_failed:
            yield list(series)
        else:
            yield from ([attempt] for attempt in series if attempt.is_prompt)


def _too_long(failed: Sequence[_Attempt], span: Span, limit_us: int) -> tuple[Span, list[_Attempt]] | None:
    """Return the time and the attempts within a span, if they exceed the limit. Two failures may be chance."""
    within = [one for one in failed if span.from_us < one.ended.time_us and one.began.time_us < span.until_us]
    times = merged(Span(max(span.from_us, one.began.time_us), min(span.until_us, one.ended.time_us)) for one in within)
    if not times:
        return None
    whole = Span(times[0].from_us, times[-1].until_us)
    lasted_us = sum(one.until_us - one.from_us for one in ([whole] if len(within) > 2 else times))
    return (whole, within) if lasted_us > limit_us else None


def _is_prompt(call: ClientCall[ev.KafkaOperation]) -> bool:
    """Whether a healthy cluster answers at once. Several batches wait for each other."""
    if isinstance(call.answer, ev.Produce):
        return call.is_ok and call.answer.offsets is None
    return isinstance(call.answer, ev.CommitOffsets | ev.FetchOffsets | ev.AclChange | ev.AlterConfig)
