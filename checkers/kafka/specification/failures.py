"""Checks that valid requests fail or wait only for a reason, and only for a limited time.

A cluster that refuses everything breaks no safety rule. So each failure needs a cause, such as a fault, that affects
the partitions or coordinators which the request needs.

Examples of violations:

- NoLastingFailure: no fault is active, and a leader refuses a write with NOT_ENOUGH_REPLICAS. Or a consumer's polls
  keep returning nothing, although an acknowledged record waits at its position.
- NoSpuriousFatalError: a poll of Java's consumer throws a plain KafkaException, because one of its topics was deleted.

*NoLastingFailure.* Outside of disturbances, one failed attempt breaks the rule. So does a wait of more than twice the
time in which a change spreads, plus one fetch backoff. In real time both are only notes, because a busy machine stalls
too. A client may still learn of an earlier disturbance from an error such as NOT_LEADER_OR_FOLLOWER, once for each
broker. A fault on a client explains only such errors and timeouts, and only a disk fault explains KAFKA_STORAGE_ERROR.
In KRaft mode, NOT_ENOUGH_REPLICAS needs a fault on the partition's replicas or on the controllers. A transaction's wait
counts from its request to commit. Whole Kafka's Admin has no retries, and reports a former leader or coordinator as a
timeout within 100 ms. That timeout counts like NOT_LEADER_OR_FOLLOWER.

*NoLastingFailure.* A producer whose last write was acknowledged knows its leader. In KRaft mode, its next write may
fail or wait only after a fault on a replica of one of its partitions, or after a change of such a partition.

*NoLastingFailure.* A request may also fail while its topic may not exist, or while a transaction that it waits for may
be open. A member's requests may fail until the deadline of a rebalance (see GroupEventuallyConverges). While a broker
is absent without having closed its connections, a client's requests may fail for as long as it needs to give up one
connection. The failures of a transactional id are a loss by design if a log had lost that id's committed state, records
or markers before they began, and the id has not committed in a new epoch since. The failures of a share consumer are a
loss by design if `__share_group_state` had lost all records of one of its share-partitions.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import groupby, starmap
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind, Count
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.rule import Layer
from fencepost.checkers.kafka.black_box.refusals import is_denied
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.kafka.recovery.remaining_faults import loss_of_id
from fencepost.checkers.kafka.refusals.allowed import COMMIT_TOO_LARGE, MOVED, OF_STALE_MEMBERS, RETRIABLE, SILENCE
from fencepost.checkers.kafka.share_groups.rules import loss_of_whole_state
from fencepost.checkers.kafka.specification.checker import uses_specification
from fencepost.checkers.kafka.specification.explanations import Call, Causes, Explanations
from fencepost.checkers.kafka.specification.polls import Polls
from fencepost.checkers.kafka.specification.services import SERVICE_OF, Service, group_of, is_prompt, key_of
from fencepost.checkers.kafka.transactions.timeouts import SPURIOUS
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.spans import Span, merged, outside, overlapping
from fencepost.checkers.state.time_limits import BUSY_US
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.fault_traits import TRAITS_BY_PLANE
from fencepost.histories.header import Header
from fencepost.histories.storms import Storm
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

LASTING = timed_rule(
    "NoLastingFailure", "Outside of a disturbance, no valid request fails or waits for long.", layer=Layer.CLIENTS
)
#: Only a disk fault causes these.
_OF_DISKS = ("KAFKA_STORAGE_ERROR", "CORRUPT_MESSAGE")
#: A leader gives these because of its own ISR.
_OF_REPLICAS = ("NOT_ENOUGH_REPLICAS", "NOT_ENOUGH_REPLICAS_AFTER_APPEND")
#: The errors that a valid request may get only during a disturbance. Any other error says that the request or its
#: client is at fault, and the rules about refusals check that.
_FAILURES = frozenset(
    {*RETRIABLE, *_OF_DISKS, "UNKNOWN_SERVER_ERROR", "NOT_CONTROLLER", "UNKNOWN_TOPIC_OR_PARTITION"}
    | {"UNSTABLE_OFFSET_COMMIT", "CONCURRENT_TRANSACTIONS", "INVALID_GROUP_ID"}
)
#: With these, a client learns that its metadata or its connection is out of date.
_OF_STALE_CLIENTS = frozenset({*MOVED, "DISCONNECTED", "NOT_CONTROLLER", "UNKNOWN_TOPIC_OR_PARTITION"})
#: The exceptions without an error code that the documentation of KafkaConsumer.poll gives a cause.
_DOCUMENTED = ("NoOffsetForPartitionException", "OffsetOutOfRangeException", "LogTruncationException")
#: A healthy network carries a request and its response within this time, and no timeout of a client is as short.
_AT_ONCE_US = 100_000
#: Only the longest stalls and the largest storms (requests repeated without a backoff) get a note. Many would bury the
#: other notes.
_SHOWN_NOTES = 3
#: Clients see the end of one stall up to this far apart, because each has its own backoff.
_SAME_END_US = 5_000_000


class _Attempt(NamedTuple):
    """One try of a client's request. is_prompt: it may not take long, even if it succeeds."""

    began: Event
    ended: Event
    has_failed: bool
    is_prompt: bool = False

    @property
    def span(self) -> Span:
        return Span(self.began.time_us, self.ended.time_us)


class _Stall(NamedTuple):
    """A time outside of disturbances in which all attempts have failed or waited."""

    what: str
    span: Span
    attempts: Sequence[_Attempt]
    key: str | None


def _is_same_stall(span: Span, reported: Span) -> bool:
    return span.overlaps(reported) and span.until_us <= reported.until_us + _SAME_END_US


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
        storms = sorted(starmap(Storm, self.header.storms), key=lambda storm: -storm.requests)
        self.notes += (Note.of(NoteKind.STORM, storm.api, storm.words) for storm in storms[:_SHOWN_NOTES])
        stalls = [*self._of_requests(), *self._of_polls()]
        if not self.header.has_virtual_clock:
            self._note([*stalls, *self._of_brokers()])
            return super().finish()
        reported = defaultdict[Hashable, list[Span]](list)
        for what, span, attempts, key in stalls:
            first, last = attempts[0], attempts[-1]
            when = "the last time " if len(attempts) > 1 else ""
            how = f", {when}with {last.ended.error}" if last.ended.error else ""
            message = (
                f"From {seconds(span.from_us)} to {seconds(span.until_us)} {what}. It tried "
                f"{count(len(attempts), 'time')}{how}"
            )
            if (cause := self._loss_before(first, last)) is NO_CAUSE:
                message += ". No fault and no change of an administrator explains that"
            # A stall that a loss by design or a known flaw explains must not hide another stall of the same key.
            alike = reported[last.ended.f, key, cause.reason]
            if not any(_is_same_stall(span, other) for other in alike):
                alike.append(span)
                needed = self.state.needed_by(last.ended) if isinstance(last.ended, ev.Txn) else ()
                details = Details(keys=tuple(needed))
                self.report(LASTING, message, last.ended, (first.began.index,), key=key, cause=cause, details=details)
        return super().finish()

    def _loss_before(self, first: _Attempt, last: _Attempt) -> Cause:
        """Return the loss of a coordinator's records that explains a stall, or `NO_CAUSE`.

        For example, a transaction coordinator that has lost its last producer epoch writes markers with an older one.
        The leaders fence those, so the transactional id stays stuck.
        """
        if isinstance(failure := last.ended, ev.SharePoll):
            return loss_of_whole_state(self.state, failure.key, failure.topics, failure)
        if not isinstance(failure, ev.TransactionalOperation):
            return NO_CAUSE
        return loss_of_id(self.state, failure.key, self.state.needed_by(failure), last.began, first.ended.index)

    def _note(self, found: list[_Stall]) -> None:
        longest: dict[str, _Stall] = {}
        for stall in sorted(found, key=lambda stall: -stall.span.length_us):
            longest.setdefault(stall.what, stall)
        stalls = list(longest.values())
        for what, span, _, _ in stalls[:_SHOWN_NOTES]:
            words = f"a stall without a fault: {what} from {seconds(span.from_us)} to {seconds(span.until_us)}"
            self.notes.append(Note.of(NoteKind.STALL, what, words))
        if shorter := len(stalls[_SHOWN_NOTES:]):
            self.notes.append(Note.of(NoteKind.STALL, "", f"{count(shorter, 'shorter stall')} without a fault"))

    def _check_exceptions(self) -> None:
        """Report each undocumented exception of Java's consumer. Without an error code, its class is the error."""
        if not self.header.virtual_time:
            return
        for call in self.state.calls.of(ev.Poll, ev.Subscribe, ev.Txn):
            error, group = call.answer.error or "", key_of(call.asked)
            if isinstance(call.answer, ev.Txn) and isinstance(call.asked, ev.Txn):
                # A transaction's `error` may come from its producer. Only `poll_error` is certainly the consumer's.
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

    # --- requests -----------------------------------------------------------------------------------------------------

    def _of_requests(self) -> Iterator[_Stall]:
        series: dict[tuple[str, str | None, int | None, object], list[Call]] = defaultdict(list)
        for call in self.state.calls.of(ev.KafkaOperation):
            asked = call.asked
            # A client has several producers, and each has its own metadata.
            producer = (asked.acks, asked.idempotent, asked.sender) if isinstance(asked, ev.Produce) else None
            expects_answer = call.answer.type != INVOKE and not (isinstance(asked, ev.Produce) and asked.acks == 0)
            # An empty name is invalid.
            if expects_answer and key_of(asked) != "" and not self._was_overtaken(call):
                series[asked.f, key_of(asked), call.client, producer].append(call)
        for (f, key, client, _), calls in series.items():
            what = f"no {f'{f} {key}' if key else f} succeeded" + (f" for client {client}" if client else "")
            yield from (_Stall(what, span, attempts, key) for span, attempts in self._of_series(calls))

    def _of_series(self, calls: Sequence[Call]) -> Iterator[tuple[Span, Sequence[_Attempt]]]:
        """Yield the stalls among the operations of one kind that a client has made on one key."""
        asked, explanations = calls[0].asked, self._explanations
        causes, attempts = explanations.causes_of(calls), [self._attempt_of(call) for call in calls]
        disturbed, silences = causes.of_client_errors, causes.silences
        self._count(attempts, merged([*disturbed, *silences]))
        limit_us, group = self._limit_us(asked), next(filter(None, map(group_of, calls)), None)
        if group is not None:
            yield from self._too_long(attempts, disturbed, silences, limit_us + explanations.rebalances.limit_us(group))
        else:
            yield from self._too_long(attempts, disturbed, silences, limit_us)
            yield from self._unexplained(attempts, causes)
        if any(map(_waits_for_rebalance, calls)):
            rebalances, group = explanations.rebalances, group or key_of(asked) or ""
            refused = [_Attempt(call.asked, call.answer, _waits_for_rebalance(call)) for call in calls]
            tolerated = merged([*disturbed, *rebalances.of(group)])
            yield from self._too_long(refused, tolerated, silences, rebalances.limit_us(group))

    def _attempt_of(self, call: Call) -> _Attempt:
        """Return a call as an attempt. Of a transaction only the commit is timed, because its application may pause."""
        if call.is_ok and isinstance(call.answer, ev.Txn) and call.answer.end_us is not None:
            return _Attempt(call.asked._replace(time_us=call.answer.end_us), call.answer, False, is_prompt=True)
        return _Attempt(call.asked, call.answer, self._has_failed(call), is_prompt(call))

    def _count(self, attempts: Sequence[_Attempt], tolerated: Sequence[Span]) -> None:
        claim = self.claim_of(LASTING)
        strict = [attempt for attempt in attempts if overlapping(attempt.span, tolerated) is None]
        self.compared(LASTING)
        claim.count(Count.ATTEMPTS, len(attempts))
        claim.count(Count.STRICT_ATTEMPTS, len(strict))
        claim.count(Count.FAILED_ATTEMPTS, sum(bool(attempt.ended.error) for attempt in attempts))
        claim.count(Count.STRICT_FAILED_ATTEMPTS, sum(bool(attempt.ended.error) for attempt in strict))

    def _unexplained(self, attempts: Sequence[_Attempt], causes: Causes) -> Iterator[tuple[Span, Sequence[_Attempt]]]:
        """Yield each failed attempt whose error has no cause."""
        explained, disturbed, silences = causes
        last_success_us, stale_errors = -1, 0
        for attempt in attempts:
            error = attempt.ended.error
            if not attempt.has_failed:
                last_success_us, stale_errors = attempt.began.time_us, 0
                continue
            is_of_client = error in SILENCE or error in _OF_STALE_CLIENTS
            is_silent = overlapping(attempt.span, silences) is not None
            if error in _OF_DISKS and not self._has_had_disk_fault(attempt.ended):
                yield attempt.span, [attempt]
            elif (is_silent or self._was_cut_off(attempt)) and error in SILENCE:
                continue
            elif error in _OF_REPLICAS and isinstance(attempt.began, ev.Produce):
                if overlapping(attempt.span, self._of_replicas(attempt.began.key)) is None:
                    yield attempt.span, [attempt]
            elif overlapping(attempt.span, disturbed if is_of_client else explained) is None:
                # A client may get one error from each broker because its metadata is stale. It may get more while it
                # asks a silent broker for new metadata, and `_too_long` limits that time.
                stale_errors += 0 if is_silent else 1
                is_of_stale_client = error in _OF_STALE_CLIENTS or self._has_had_no_retry(attempt)
                may_be_stale = is_of_stale_client and stale_errors <= len(self.header.brokers)
                is_changed = may_be_stale and overlapping(Span(last_success_us, attempt.began.time_us), disturbed)
                self.compared(LASTING)
                stale = exemptions.stale_client(attempt.ended.f, attempt.ended) if is_changed else ()
                if not self.is_exempt(LASTING, stale, attempt.ended, attempt.ended.f, began=attempt.began):
                    yield attempt.span, [attempt]

    def _has_had_no_retry(self, attempt: _Attempt) -> bool:
        """Whether Java's Admin has given up at once. Without retries, it reports stale metadata as a timeout."""
        kinds = ev.DeleteRecords | ev.ListOffsets | ev.OffsetFetch
        is_of_admin = self.header.virtual_time and isinstance(attempt.began, kinds)
        return is_of_admin and attempt.span.length_us < _AT_ONCE_US and attempt.ended.error == "TIMED_OUT"

    def _was_cut_off(self, attempt: _Attempt) -> bool:
        """Whether the harness stopped a Java client during the attempt, because the recovery period had ended."""
        heal = self.state.faults.heal
        return self.header.is_tapped and heal is not None and attempt.ended.time_us > heal.time_us + heal.quiet_us

    def _of_replicas(self, key: str) -> list[Span]:
        return merged([*self.state.disturbances.of_replicas(key), *self._explanations.missing(key)])

    def _has_had_disk_fault(self, failure: Event) -> bool:
        return any(fault < failure and fault.f in TRAITS_BY_PLANE["disk"] for fault in self.state.timeline.faults)

    def _limit_us(self, asked: ev.KafkaOperation) -> int:
        """Return how long a healthy cluster may take for an operation."""
        if isinstance(asked, ev.Produce):
            longer_us = round(float(self.header.producer_properties.get("linger.ms", 0)) * 1_000)
        else:
            longer_us = 0 if SERVICE_OF[type(asked)] is Service.PARTITION else BUSY_US
        return self.state.limits.response_us + longer_us

    def _was_overtaken(self, call: Call) -> bool:
        write, end = call.asked, call.answer
        if not (isinstance(write, ev.Produce) and end.error == "TIMED_OUT" and len(write.records) > 1):
            return False
        self.compared(LASTING)
        return self.is_exempt(LASTING, exemptions.overtaken_batch(self.state, write, end), end, began=write)

    def _has_failed(self, call: Call) -> bool:
        """Whether a call got an error that needs a cause.

        In a group that never has a member, that is any refusal of a commit without a generation, except by an ACL
        or for its size.
        """
        asked, error = call.asked, call.answer.error
        if isinstance(asked, ev.CommitOffsets) and not asked.member and asked.key not in self._groups_with_members:
            return error not in (None, COMMIT_TOO_LARGE) and not is_denied(error) and (asked.generation or 0) <= 0
        return error in _FAILURES

    @cached_property
    def _groups_with_members(self) -> set[str | None]:
        calls = self.state.calls.of(ev.Poll, ev.Subscribe, ev.Txn, ev.SharePoll)
        return {call.answer.group if isinstance(call.answer, ev.Txn) else key_of(call.asked) for call in calls}

    # --- waits --------------------------------------------------------------------------------------------------------

    def _of_polls(self) -> Iterator[_Stall]:
        for own, polls in Polls(self.header, self.state).idle.items():
            self.compared(LASTING)
            if any(is_behind for _, is_behind in polls):
                attempts = [_Attempt(call.asked, call.answer, is_behind) for call, is_behind in polls]
                what = f"consumer {own.consumer} of group {own.group} got none of its waiting records of {own.key}"
                explained = merged(self._explanations.of_empty_polls(own, polls[-1][0]))
                silences = self.state.disturbances.silences
                stalls = self._too_long(attempts, explained, silences, self.state.limits.response_us)
                yield from (_Stall(what, span, within, own.key) for span, within in stalls)

    def _of_brokers(self) -> Iterator[_Stall]:
        disturbances = self.state.disturbances
        explained = merged([*disturbances.of_servers(()), *disturbances.of_absent_brokers()])
        for broker in self.header.brokers:
            polls = self.state.timeline.all(ev.BrokerPolled, node=broker)
            attempts = [_Attempt(poll, poll, poll.error is not None) for poll in polls]
            stalls = self._too_long(attempts, explained, disturbances.silences, self.state.limits.response_us)
            yield from (_Stall(f"broker {broker} did not answer", span, within, None) for span, within in stalls)

    def _too_long(
        self, attempts: Sequence[_Attempt], explained: Sequence[Span], silences: Sequence[Span], limit_us: int
    ) -> Iterator[tuple[Span, Sequence[_Attempt]]]:
        """Yield the times between the explained ones in which a client was not served for too long."""
        for waiting in _waiting(attempts):
            whole = Span(waiting[0].began.time_us, waiting[-1].ended.time_us)
            if whole.length_us <= limit_us:
                continue
            for calm in outside(whole, explained):
                silence_us = self.state.limits.silence_us if overlapping(calm, silences) else 0
                if stall := _stall_in(calm, waiting, limit_us + silence_us):
                    yield stall

    @cached_property
    def _explanations(self) -> Explanations:
        return Explanations(self.header, self.state)


def _waits_for_rebalance(call: Call) -> bool:
    """Whether a call got an error that must stop once the group's rebalance has ended.

    UNKNOWN_MEMBER_ID does not count for a client that is not a member, because a group refuses its commits as long as
    it has members.
    """
    is_of_member = isinstance(call.asked, ev.Poll | ev.Subscribe) or (
        isinstance(call.asked, ev.CommitOffsets) and bool(call.asked.member)
    )
    return call.answer.error in (OF_STALE_MEMBERS if is_of_member else ("REBALANCE_IN_PROGRESS",))


def _waiting(attempts: Iterable[_Attempt]) -> Iterator[list[_Attempt]]:
    """Yield the attempts that have failed in a row. A client that retries by itself shows that only by a long wait."""
    for has_failed, series in groupby(attempts, lambda attempt: attempt.has_failed):
        if has_failed:
            yield list(series)
        else:
            yield from ([attempt] for attempt in series if attempt.is_prompt)


def _stall_in(calm: Span, waiting: Sequence[_Attempt], limit_us: int) -> tuple[Span, list[_Attempt]] | None:
    """Return the time and the attempts within a span, if they exceed the limit.

    With one or two attempts, only their own durations count, because the client may have been idle between them. With
    three or more, the client is retrying, so the time between them counts too.
    """
    within = [attempt for attempt in waiting if attempt.span.overlaps(calm)]
    times = merged(
        Span(max(calm.from_us, attempt.began.time_us), min(calm.until_us, attempt.ended.time_us)) for attempt in within
    )
    if not times:
        return None
    whole = Span(times[0].from_us, times[-1].until_us)
    lasted_us = whole.length_us if len(within) > 2 else sum(time.length_us for time in times)
    return (whole, within) if lasted_us > limit_us else None
