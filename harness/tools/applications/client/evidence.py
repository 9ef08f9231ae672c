"""Chooses the few requests, responses, calls and faults that led to a violation.

For a wrong record, these are the requests that had it, and the errors just before. For a stall, they are the requests
from the last success on. Equal ones are shown once, with their number.

This serves `fencepost client`, in which each instance of a driver program uses the library under test. An *exchange*
is one request with its response and its events. A `DriverLine` is what the driver printed about a call.

A violation lists the history's events that prove it (`involved`), and the last of them is the `decisive` one. Its `key`
is the partition or the topic. The result is a list of `ExplanationStep`s: the numbered lines that are printed below it.
"""

from bisect import bisect_right
from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from fencepost.checkers.kafka.client_library.facts import INPUT, OUTPUT, TOPICS, ClientFacts
from fencepost.checkers.kafka.client_library.rules import (
    CLOSES,
    FAILS_OVER,
    GUARANTEES,
    KEPT,
    RECOVERS,
    RETRIES,
    SURVIVES,
)
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.violations.explanation import Explanation, ExplanationStep
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.tools.applications.client.transcript import CLOSED, Exchange
from fencepost.histories.event import FAULT, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import (
    AppAssignment,
    AppCommit,
    AppEndTransaction,
    AppFetch,
    AppFetchOffsets,
    AppInitProducer,
    AppProduce,
    AppRequest,
    AppWait,
    DriverLine,
)

#: How many are shown: of the first and of the last requests, of the faults, and of the errors before a wrong record.
_FIRST, _LAST, _FAULTS, _ERRORS = 4, 5, 3, 2
#: An error or a fault that ended longer ago is not shown.
_RECENT_US = 5_000_000
#: The time of a response is shown if it took longer.
_LATE_US = 100_000
#: A request that was sent this shortly before the end may lack its response for that reason.
_CUT_SHORT_US = 1_000_000
#: Without an error, these say nothing about a stall.
_ROUTINE = ("ApiVersions", "Heartbeat", "ConsumerGroupHeartbeat", "GetTelemetrySubscriptions", "Fetch")
_OF_TRANSACTIONS = ("InitProducerId", "AddPartitionsToTxn", "TxnOffsetCommit", "EndTxn")
#: The rules that are violated if the library makes no progress after a fault.
_STALLS = {rule.name for rule in (*RECOVERS.values(), *FAILS_OVER.values())}
#: Those that are violated if it gives up on a retriable error, crashes, closes late or loses its assignment.
_GIVE_UPS = {rule.name for rule in (*RETRIES.values(), *SURVIVES.values(), *CLOSES.values(), KEPT)}
_ROLES = {rule.name: guarantee.role for rule, guarantee in GUARANTEES.items()}


class ExchangeSummary(NamedTuple):
    """A request and its response.

    sent_us: when it and the equal ones after it were sent.
    """

    instance: int
    broker: int
    api: str
    version: int
    request: str
    response: str
    sent_us: list[int]
    answered_us: int | None
    events: list[int]

    @property
    def words(self) -> str:
        sent_us, answered_us = self.sent_us, self.answered_us
        late = f" at {seconds(answered_us)}" if answered_us and answered_us - sent_us[0] > _LATE_US else ""
        again = f" ({count(len(sent_us), 'time')} until {seconds(sent_us[-1])})" if len(sent_us) > 1 else ""
        request = f"{self.api} v{self.version} to broker {self.broker}{self.request and f' ({self.request})'}"
        return f"instance {self.instance}: {request} -> {self.response}{late}{again}"


class ViolationSteps:
    """Finds the faults, calls and requests that led to each violation of one run."""

    def __init__(self, header: Header, events: Sequence[Event], exchanges: Sequence[Exchange]) -> None:
        self._facts, self._events, self._exchanges = ClientFacts.of(header), events, exchanges
        self._past = HistoryIndex(header, events)

    def explain(self, violation: ReportedViolation) -> None:
        """Add to a violation the faults, calls and requests that led to it."""
        involved = [self._events[index] for index in violation.events]
        decisive, key = involved[-1], violation.key
        partition = key if topic_of(str(key)) in TOPICS else None
        groups = self._requests(violation.rule, involved, key, partition)
        summaries = [_summary(group, partition) for group in groups]
        steps = [self._step(summary.sent_us[0], summary.words, summary.events, summary.broker) for summary in summaries]
        first_us = min([decisive.time_us, *(step.time_us for step in steps)])
        others = [event for event in involved if isinstance(event, DriverLine)]
        for event in (*others, *self._faults(first_us, decisive.time_us, involved)):
            steps.append(self._step(event.time_us, event_sentence(event, self._past), [event.index], event.node))
        steps.sort(key=lambda step: step.time_us)
        violation.explanation = Explanation(steps)
        violation.requests = [summary._asdict() for summary in summaries]

    def _requests(
        self, rule: str, involved: list[Event], key: str | None, partition: str | None
    ) -> list[list[Exchange]]:
        """Return the requests that explain a violation. Equal ones form a group."""
        decisive = involved[-1]
        instances = [decisive.instance] if isinstance(decisive, DriverLine) else self._facts.instances(_ROLES[rule])
        exchanges = [exchange for exchange in self._exchanges if exchange.session.instance in instances]
        exchanges = [
            exchange for exchange in exchanges if _concerns(exchange, partition) and not self._is_cut_short(exchange)
        ]
        if rule in _STALLS:
            groups = _since_last_success(exchanges, decisive)
        elif rule in _GIVE_UPS:
            notable = [
                exchange for exchange in exchanges if _is_notable(exchange) and exchange.sent_us <= decisive.time_us
            ]
            groups = [[exchange] for exchange in notable[-_LAST:]]
        else:
            groups = [[exchange] for exchange in self._with_record(exchanges, involved, key)]
        return groups if len(groups) <= _FIRST + _LAST else groups[:_FIRST] + groups[-_LAST:]

    def _is_cut_short(self, exchange: Exchange) -> bool:
        """Whether the end of the run has come between a request and its response."""
        end_us = self._facts.checked_us
        return exchange.sent_us > end_us - _CUT_SHORT_US and (exchange.ended_us or end_us) >= end_us

    def _step(self, time_us: int, text: str, events: list[int], node: int | None) -> ExplanationStep:
        position = bisect_right(self._events, time_us, key=lambda event: event.time_us) - 1
        kind = "fault" if events and self._events[events[0]].type == FAULT else "event"
        return ExplanationStep(
            time_us=time_us,
            node=node,
            kind=kind,
            words=text if kind == "fault" else f"{seconds(time_us)} {text}",
            remarks=[],
            events=events,
            position=position,
            message=None,
        )

    def _with_record(self, exchanges: list[Exchange], involved: list[Event], key: str | None) -> list[Exchange]:
        """Return the requests that had a wrong record, the last errors before them, and those of its transaction."""
        indexes, decisive = {event.index for event in involved}, involved[-1]
        chosen = [exchange for exchange in self._exchanges if any(event.index in indexes for event in exchange.events)]
        lines_us = [event.time_us for event in involved if isinstance(event, DriverLine)]
        times_us = lines_us or [exchange.sent_us for exchange in chosen if exchange in exchanges] or [decisive.time_us]
        before = [exchange for exchange in exchanges if min(times_us) - _RECENT_US <= exchange.sent_us <= max(times_us)]
        chosen += [exchange for exchange in before if exchange.errors and exchange not in chosen][-_ERRORS:]
        if key == OUTPUT:  # the topic that the transactional pipeline writes
            chosen += [
                exchange
                for exchange in before
                if exchange.api in _OF_TRANSACTIONS and exchange.sent_us >= min(times_us)
            ]
        return sorted(dict.fromkeys(chosen), key=lambda exchange: exchange.sent_us)

    def _faults(self, first_us: int, last_us: int, involved: list[Event]) -> list[Event]:
        """Return the faults that were active during a violation's requests or just before, the nearest first."""
        recent = [
            fault
            for fault in self._past.faults
            if fault.time_us <= last_us + _RECENT_US and self._past.fault_span_us(fault)[1] >= first_us - _RECENT_US
        ]
        nearest = sorted(recent, key=lambda fault: abs(fault.time_us - first_us))[:_FAULTS]
        return [fault for fault in self._past.faults if fault in nearest or fault in involved]


def _about(event: AppRequest, partition: str | None) -> bool:
    """Whether an event matters for this partition. One that concerns no partition, such as a join, always does."""
    if partition is None:
        return True
    if isinstance(event, AppCommit | AppFetchOffsets):
        return partition in event.offsets
    # The writes of a pipeline concern every partition that it reads.
    is_write = isinstance(event, AppProduce) and not partition.startswith(INPUT)
    return event.key == partition or not (is_write or isinstance(event, AppFetch | AppWait))


def _concerns(exchange: Exchange, partition: str | None) -> bool:
    return not exchange.events or any(_about(event, partition) for event in exchange.events)


def _is_notable(exchange: Exchange) -> bool:
    return bool(exchange.errors) or exchange.api not in _ROUTINE


def _since_last_success(exchanges: list[Exchange], decisive: Event) -> list[list[Exchange]]:
    """Return the last success before a stall, and the notable or unanswered requests since, equal ones grouped."""
    successes = [exchange for exchange in exchanges if exchange.is_progress and exchange.sent_us <= decisive.time_us]
    last_successes = []
    if successes:
        start = successes[-1]
        if any(exchange.api == "Produce" for exchange in successes):
            # A pipeline can fetch ahead while its producer is stuck.
            start = next(exchange for exchange in reversed(successes) if exchange.api != "Fetch")
        last_successes = [start, successes[-1]]
        exchanges = exchanges[exchanges.index(start) :]
    groups: dict[object, list[Exchange]] = {}
    for exchange in exchanges:
        if exchange in last_successes:
            groups[exchange] = [exchange]
        elif _is_notable(exchange) or exchange.ended_us is None:
            groups.setdefault(_signature(exchange), []).append(exchange)
    return list(groups.values())


def _signature(exchange: Exchange) -> tuple[object, ...]:
    """Return what requests must have in common to be shown as one."""
    is_for_any_broker = exchange.api in ("Metadata", "FindCoordinator")
    broker = None if is_for_any_broker else exchange.session.broker_id
    first_event = next(iter(exchange.events), None)
    is_commit = first_event.commit if isinstance(first_event, AppEndTransaction) else None
    return broker, exchange.api, exchange.coordinator, is_commit, tuple(exchange.errors), exchange.ended_us is None


def _summary(group: list[Exchange], partition: str | None) -> ExchangeSummary:
    first = group[0]
    events = [event for event in first.events if _about(event, partition)]
    request = "; ".join(filter(None, (_request(event) for event in events if event.type == INVOKE)))
    results = [result for event in events if event.type == OK for result in _results(event, partition)]
    if first.coordinator is not None:
        results.append(f"broker {first.coordinator}")
    # The other partitions of a Produce request have errors of their own.
    is_own = first.errors != [CLOSED] and any(isinstance(event, AppProduce) for event in events)
    errors = list(dict.fromkeys(event.error for event in events if event.error)) if is_own else first.errors
    return ExchangeSummary(
        instance=first.session.instance,
        broker=first.session.broker_id,
        api=first.api,
        version=first.version,
        request=request,
        response="no response" if first.ended_us is None else "; ".join([*errors, *results]) or "ok",
        sent_us=[exchange.sent_us for exchange in group],
        answered_us=first.ended_us,
        events=[event.index for event in events],
    )


def _request(event: AppRequest) -> str:
    match event:
        case AppProduce():
            numbers = ", producer {}, epoch {}, sequence {}".format(*event.producer) if event.producer else ""
            return f"{event.key}: {count(event.count_, 'record')}{numbers}"
        case AppFetch() | AppWait():
            return f"{event.key} from offset {event.offset}"
        case AppCommit():
            return f"generation {event.generation}, {_offsets(event.offsets, None)}"
        case AppEndTransaction():
            return f"{'commit' if event.commit else 'abort'}, producer {event.producer[0]}, epoch {event.producer[1]}"
    return ""


def _results(event: AppRequest, partition: str | None) -> Iterator[str]:
    match event:
        case AppProduce():
            yield f"base offset {event.base_offset}"
        case AppFetch():
            _, base_offset, _ = event.batches[0]
            _, _, end_offset = event.batches[-1]
            yield f"offsets {base_offset} to {end_offset - 1}"
        case AppFetchOffsets():
            yield _offsets(event.offsets, partition)
        case AppAssignment():
            yield f"generation {event.generation}, {count(len(event.partitions), 'partition')}"
        case AppInitProducer():
            yield "producer {}, epoch {}".format(*event.producer)


def _offsets(offsets: Mapping[str, int], partition: str | None) -> str:
    return ", ".join(f"{key} at {offset}" for key, offset in offsets.items() if partition in (None, key))
