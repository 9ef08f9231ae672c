"""The events and messages that could be steps to a violation, each with a score.

A score adds up independent signs of a cause: the checker named the event, it lies on the path of messages to the
violation, it contradicts the state of the cluster, it came late, it keeps failing, no passing run has it, or it is
among the last things that happened to the subject. The scores only rank the candidates. They prove nothing.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice

from fencepost.harness.analysis.causes import messages
from fencepost.harness.analysis.causes.contrast import PassingRun, repetitions, unmatched
from fencepost.harness.analysis.causes.exchanges import Exchanges
from fencepost.harness.analysis.causes.messages import error_of, is_control, is_for_zookeeper, is_late, is_steady
from fencepost.harness.analysis.causes.subject import Subject
from fencepost.harness.analysis.causes.trace import Message, Trace
from fencepost.harness.analysis.facts.application import handling
from fencepost.harness.analysis.facts.remarks import remarks_on
from fencepost.harness.analysis.past import (
    CONTRARY,
    EXCHANGES,
    RECORD_TRAFFIC,
    ROUTINE,
    UNUSUAL,
    Past,
    Remark,
    RemarkKind,
    producer_of,
    record_partition,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.plurals import count

#: How much an observation says by its kind alone. Those that are not listed are state changes, and get `_CHANGE`.
_CHANGE = 2.0
_WEIGHTS = {
    **dict.fromkeys(ROUTINE | RECORD_TRAFFIC, 0.0),
    **dict.fromkeys(("node-stopped", "node-paused", "node-resumed", "broker-state", "zk-snapshot"), 0.0),
    **dict.fromkeys(("request-accepted", "stale-obeyed", "control-request", "controller-ready"), 0.0),
    **dict.fromkeys(("stable-read", "member-epoch-sent"), 0.0),
    **dict.fromkeys(("node-started", "log-opened", "follower-start", "isr-changed"), 1.0),
    **dict.fromkeys(("raft-vote-granted", "raft-voters", "raft-snapshot-created", "raft-log-start"), 1.0),
    **dict.fromkeys(
        ("migration-state", "migration-written", "broker-list", "broker-changed", "broker-registered"), 1.0
    ),
    **dict.fromkeys(("coordinator-loading", "offset-commit-accepted", "group-member-expired", "consumer-state"), 1.0),
    **dict.fromkeys(("controller-claimed", "migration-claimed", "leader-start", "leader-seen"), 3.0),
    **dict.fromkeys(("disk-lost", "log-truncate"), 3.0),
}
#: Routine events that only repeat what others say.
_UNREMARKABLE = EXCHANGES | {"raft-append", "raft-fetch", "metadata-applied", "authorised", "zk-append", "zk-apply"}
#: Clients get these errors all the time, and retry.
_PASSING_ERRORS = (
    "NOT_COORDINATOR",
    "COORDINATOR_NOT_AVAILABLE",
    "COORDINATOR_LOAD_IN_PROGRESS",
    "MEMBER_ID_REQUIRED",
    "CONCURRENT_TRANSACTIONS",
)
#: The operations of administrators begin with these words.
_ADMINISTRATION = ("delete-", "alter-", "reassign", "elect-", "add-", "remove-", "unregister-", "create-acl")
#: The operations that change a group or a transaction.
_MEMBERSHIP = ("txn", "init-transactions", "subscribe", "unsubscribe")
#: The number of routine events and of others that are examined, counted back from the violation.
_EXAMINED = 300
#: A request that fails this often is being retried.
_RETRIES = 4
#: Retries for this long are not normal, whatever ends them.
_LONG_US = 3_000_000
#: The maximum number of messages that are followed backwards.
_HOPS = 14


@dataclass(slots=True)
class Candidate:
    """An event, or a message that left no event.

    position: the index of the event, or the number of events before the message.
    message: the one that the node was handling; with `is_sent`, the one that it sent.
    error: that of its response.
    """

    time_us: int
    node: int | None
    position: int
    score: float = 0
    event: Event | None = None
    message: Message | None = None
    is_sent: bool = False
    remarks: list[Remark] = field(default_factory=list)
    error: str | None = None
    closeness: float = 1


def weight_of(event: Event) -> float:
    """Return how much an event says by its kind and its error; 0 for a routine event."""
    if event.type != OBSERVE:
        if event.type == INVOKE:
            return 0.0
        return 2.0 if event.f.startswith(_ADMINISTRATION) else 1.0 if event.f in _MEMBERSHIP else 0.0
    if isinstance(event, ev.LogAppend) and producer_of(event) is not None:
        return 2.0 if event.marker else 1.5
    if isinstance(event, ev.RaftState) and not event.voter:
        return 0.5
    is_refusal = event.error not in (None, "NONODE", "NODEEXISTS")
    is_deletion = isinstance(event, ev.MetadataWrite) and any(kind.startswith("Remove") for kind, _ in event.records)
    return _WEIGHTS.get(event.f, _CHANGE) + (1.5 if is_refusal else 0) + (3 if is_deletion else 0)


def _is_setup(event: Event) -> bool:
    """Return whether an event only prepares the cluster: a controller, a broker, a topic or its first leader."""
    if isinstance(event, ev.MetadataWrite):
        return not any(kind in ("PartitionChangeRecord", "RemoveTopicRecord") for kind, _ in event.records)
    is_first = event.f.endswith(("-start", "-opened", "-loaded", "-loading")) and not any((event.epochs or {}).values())
    return is_first or isinstance(event, ev.ControllerClaimed | ev.BrokerRegistration | ev.BrokerChanged)


def notable(subject: Subject, events: Sequence[Event]) -> list[Event]:
    """Return the state changes and refusals that concern the subject."""
    return [one for one in events if one.type == OBSERVE and weight_of(one) and subject.closeness(one) >= 0.7]


class Candidates:
    """Scores the candidates of one violation.

    needed: for each fault that was left out in an experiment, whether the violation needs it.
    """

    def __init__(
        self,
        past: Past,
        subject: Subject,
        traced: tuple[Trace, Exchanges] | None,
        passing: Sequence[PassingRun],
        needed: Mapping[int, bool],
    ) -> None:
        self._past, self._subject, self._traced, self._needed = past, subject, traced, needed
        self._events = [event for event in past.events if event.index < subject.end]
        self._found: dict[int | tuple[Message, bool], Candidate] = {}
        self._add_events()
        self._add_faults()
        if traced is not None:
            self._add_requests(traced[1])
        elif subject.is_overdue:
            self._add_repeated_errors()
        self._followed: dict[int, float] = {}
        # A final read only shows what went wrong earlier.
        evidence = [event for event in subject.evidence if not event.f.startswith("final-")]
        if subject.input is not None:
            evidence = self._add_input(*subject.input, evidence)
        for event in evidence:
            is_last = event is evidence[-1] and not subject.is_overdue
            if event.f != "metadata-applied" or self._origin(event) is None:
                self._of_event(event).score += 1 if event.type == INVOKE else 5 if is_last else 3
            if event.type != INVOKE:
                self._follow(event, 4 if is_last else 2.5)
        # What is wrong spreads, so the first node that contradicts the cluster's state is the likeliest origin.
        contrary = [one for one in self._found.values() if one.closeness == 1 and _strength(one.remarks) >= CONTRARY]
        if contrary:
            min(contrary, key=lambda one: one.position).score += 3
        takeovers = list(past.earlier(subject.end, ev.ControllerClaimed))
        if subject.is_overdue and len(takeovers) > 1:
            self._of_event(takeovers[0]).score += 2.5
        self._add_recency()
        for strong in self.ranked()[:2]:
            if strong.event is not None and strong.event.type == OBSERVE and strong.event not in subject.evidence:
                self._follow(strong.event, 2)
        cited = (remark.cites for strong in self.ranked()[:3] for remark in strong.remarks if remark.cites is not None)
        for event in {event.index: event for event in cited}.values():
            self._of_event(event).score += 3
        own = notable(subject, self._events) if passing else []
        for run in passing:
            for event in unmatched(own, notable(subject, run.events)):
                self._of_event(event).score += 1.5 / len(passing)

    def ranked(self) -> list[Candidate]:
        """Return the candidates, the best first."""
        return sorted(self._found.values(), key=lambda one: (-one.score, one.position))

    def _of_event(self, event: Event) -> Candidate:
        if event.index not in self._found:
            remarks, message = remarks_on(self._past, event, self._subject.partitions), None
            if self._traced is not None and event.type == OBSERVE:
                message = self._traced[1].handled(event)
                remarks += self._traced[1].remarks(message) if message is not None else ()
            closeness = self._subject.closeness(event)
            score, node = (weight_of(event) + _strength(remarks)) * closeness, self._past.node_of(event)
            self._found[event.index] = Candidate(
                event.time_us, node, event.index, score, event, message, remarks=remarks, closeness=closeness
            )
        return self._found[event.index]

    def _add_events(self) -> None:
        subject = self._subject
        observed = [event for event in self._events if event.type != FAULT]
        changes = [event for event in observed if weight_of(event) and subject.closeness(event) >= 0.3]
        # Every real broker reports each leadership. Only the first report is a change.
        firsts = {(one.key, str(one.epochs)): one for one in reversed(changes) if one.f == "leader-seen"}
        changes = [one for one in changes if one.f != "leader-seen" or firsts[one.key, str(one.epochs)] is one]
        repeated = set(repetitions(changes[-_EXAMINED:]))
        is_set_up_first = subject.has_coordinator or self._past.header.application is not None
        for event in changes[-_EXAMINED:]:
            candidate = self._of_event(event)
            if is_set_up_first and _is_setup(event) and not candidate.remarks:
                candidate.score *= 0.3
            elif event.index in repeated:
                candidate.score *= 0.5
            elif any(abs(event.time_us - one) <= 500 for one in subject.times_us):
                candidate.score += 1.5
            if (
                isinstance(event, ev.MetadataWrite)
                and not subject.keys
                and any(event.base_offset <= one < event.end_offset for one in subject.offsets)
            ):
                candidate.score += 3
        # A routine event is a candidate only because of a remark.
        routine = (one for one in reversed(observed) if one.type == OBSERVE and not weight_of(one))
        remarkable = (one for one in routine if one.f not in _UNREMARKABLE and subject.closeness(one) >= 0.5)
        for event in islice(remarkable, _EXAMINED):
            self._of_event(event)

    def _add_input(self, partition: str, offset: int, evidence: Sequence[Event]) -> list[Event]:
        """Add what an application did with an input record. Returns the evidence that is about the record's output."""
        requests = list(handling(self._past, partition, offset, self._subject.end))
        for event, remarks in requests:
            candidate = self._of_event(event)
            candidate.remarks += remarks
            candidate.score += 7
        if not requests:
            return list(evidence)
        for candidate in self._found.values():
            seen = candidate.event
            if candidate.position < min(event.index for event, _ in requests):
                candidate.score *= 0.3  # the application was only starting
            elif seen and seen.type == OBSERVE and str(seen.key).startswith((partition + "/", "__")):
                candidate.score *= 0.3  # the record was delivered, so the files of its output matter more
        return [event for event in evidence if event.key != partition and event.f != "app-commit"]

    def _add_faults(self) -> None:
        faults = [fault for fault in self._past.faults if fault.time_us <= self._subject.last_us]
        for age, fault in enumerate(reversed(faults)):
            is_needed = None if fault.fault is None else self._needed.get(fault.fault)
            closeness = self._subject.closeness(fault)
            score = 0 if is_needed is False else 4 + 2 * closeness if is_needed else 5.5 * closeness
            self._found[fault.index] = Candidate(fault.time_us, fault.node, fault.index, score * 0.97**age, fault)

    def _of_message(self, message: Message, is_sent: bool = False) -> Candidate:
        """Return the candidate for the reading of a request, or for its sending. A refused one counts when it fails."""
        assert self._traced is not None
        trace, exchanges = self._traced
        if (message, is_sent) not in self._found:
            response = exchanges.response(message)
            if not is_sent:
                made = Candidate(message.read_us or 0, message.destination, message.read_event)
                made.remarks += exchanges.remarks(message)
            elif response is not None and response.read_us is not None and error_of(response):
                made = Candidate(response.read_us, message.source, response.read_event)
            else:
                made = Candidate(message.sent_us, message.source, trace.events_of(message.sent_step).stop)
                made.remarks += exchanges.sender_remarks(message)
            if response is not None and not is_late(response):
                made.remarks += exchanges.remarks(response)
            made.message, made.is_sent, made.error = message, is_sent, error_of(response)
            self._found[message, is_sent] = made
        return self._found[message, is_sent]

    def _of_answer(self, response: Message) -> Candidate:
        """Return the candidate for the sending of a response to a client."""
        assert self._traced is not None
        if (response, True) not in self._found:
            answer = self._of_message(response, is_sent=True)
            answer.remarks = list(self._traced[1].answer_remarks(response, self._subject.partitions))
            answer.score, answer.error = _strength(answer.remarks), error_of(response)
        return self._found[response, True]

    def _closeness(self, request: Message, topics: Collection[str]) -> float:
        subject = self._subject
        is_of_other_group = getattr(request.content, "group", None) not in (None, *subject.keys)
        if is_of_other_group and not hasattr(request.content, "transactional_id"):
            return 0.2
        if messages.creates_topic(request) and messages.mentions(request, (OFFSETS_TOPIC, TRANSACTIONS_TOPIC)):
            return 0.2  # every broker asks for these when it first needs them
        if messages.mentions(request, subject.topics) or subject.producers & messages.producers_of(request):
            return 1
        if request.source in self._past.header.clients or messages.mentions(request, topics):
            return 0.2
        if is_for_zookeeper(request):
            return 0.8 if not subject.keys and request.source in subject.nodes else 0.3
        if request.source in subject.nodes or request.destination in subject.nodes:
            return 0.8
        return 0.6 if subject.has_broker(request.source) or subject.has_broker(request.destination) else 0.3

    def _add_requests(self, exchanges: Exchanges) -> None:
        subject, topics = self._subject, {topic_of(event.key) for event in self._past.all(ev.LogOpened)}
        last_orders: dict[tuple[int, type], tuple[Message, float]] = {}
        for request, series in exchanges.notable():
            if (request.read_us or 0) > subject.last_us:
                continue
            error, closeness = error_of(exchanges.response(request)), self._closeness(request, topics)
            if error == "STALE_CONTROLLER_EPOCH" and exchanges.is_resent_state(request):
                error, closeness = None, closeness * 0.8
            elif error in _PASSING_ERRORS:
                closeness *= 0.5
            elif error == "NODEEXISTS" and closeness < 1:
                error, closeness = None, 0.2
            is_order = is_control(request) and type(request.content).__name__ != "UpdateMetadataRequest"
            weight = 0 if is_steady(request) else 2 if is_order else 0.7
            if error is not None:
                weight *= 2
            if error:
                weight += 1
            candidate = self._of_message(request, is_sent=is_for_zookeeper(request))
            candidate.closeness = closeness
            candidate.score += (weight + _strength(candidate.remarks)) * closeness
            if messages.claims_partitions(request):
                self._of_message(request, is_sent=True).score += CONTRARY * closeness + 1
            if closeness >= 0.5:
                self._add_response(request, closeness)
            if error in subject.errors and closeness >= 0.5:
                self._add_named_error(request, series)
            if subject.is_overdue:
                self._add_stuck(request, series, error, closeness)
            if is_control(request) and request.destination in subject.nodes and closeness >= 0.8:
                last_orders[request.destination, type(request.content)] = request, 2.5 if is_order else 1
        if subject.is_overdue:
            for request, bonus in last_orders.values():
                self._of_message(request).score += bonus
                self._of_message(request, is_sent=True).score += bonus + 1.5

    def _add_response(self, request: Message, closeness: float) -> None:
        """Add a response that was read late, or that a deposed coordinator sent."""
        assert self._traced is not None
        exchanges, response = self._traced[1], self._traced[1].response(request)
        if response is None or response.sent_us > self._subject.last_us:
            return
        if is_late(response) and not is_steady(request) and (response.read_us or 0) <= self._subject.last_us:
            self._of_message(response).score += 4 * closeness
        if closeness == 1 and any(exchanges.coordinator_remarks(response, self._subject.partitions)):
            self._of_answer(response)

    def _add_named_error(self, request: Message, series: list[Message]) -> None:
        """Prefer the first and the last response with an error that the violation names."""
        assert self._traced is not None
        response = self._traced[1].response(request)
        if response is not None and request in (series[0], series[-1]) and response.sent_us <= self._subject.last_us:
            is_at_once = response.sent_step == request.read_step
            (self._of_message(request) if is_at_once else self._of_answer(response)).score += 5 if is_at_once else 7

    def _add_stuck(self, request: Message, series: list[Message], error: str | None, closeness: float) -> None:
        """If something is overdue, look for a request that keeps failing, that was given up, or that gets nowhere."""
        assert self._traced is not None
        subject, exchanges = self._subject, self._traced[1]
        times_us = [one.sent_us for one in series] if request is series[0] else []
        until_us = min(subject.time_us, self._traced[0].end_us)
        if closeness >= 0.5 and subject.has_coordinator and times_us and times_us[-1] - times_us[0] > _LONG_US:
            until_us = min(until_us, times_us[-1])  # the client may go on with another request that fails alike
        for remark in _retries(times_us, error, until_us):
            previous = exchanges.previous_failure(request)
            if previous is not None and closeness >= 0.5:
                self._of_answer(previous).score += 6
            retried = self._of_message(request, is_sent=True)
            retried.remarks.append(remark)
            retried.score += remark.weight * max(closeness, 0.6) + 1
        is_old = self._traced[0].event_count >= subject.end and subject.time_us - request.sent_us > _LONG_US / 3
        is_repeated = len(series) >= _RETRIES or is_control(request) or hasattr(request.content, "request")
        is_close = closeness >= (0.5 if error in _PASSING_ERRORS else 1)
        if error and is_close and is_old and exchanges.is_last(request) and not is_repeated:
            abandoned = self._of_message(request, is_sent=True)
            abandoned.remarks.append(Remark(UNUSUAL, "it never sent that request again"))
            abandoned.score += 3 + _strength(abandoned.remarks)
        is_waiting = not subject.keys and request.source in subject.nodes and "Heartbeat" in messages.name_of(request)
        if is_waiting and not error and _lasts(times_us, until_us):
            waiting = self._of_message(next(filter(_has_caught_up, series), request))
            words = f"it gave that answer {count(len(times_us), 'time')}, until {seconds(times_us[-1])}"
            waiting.remarks.append(Remark(UNUSUAL, words))
            waiting.score += CONTRARY

    def _add_repeated_errors(self) -> None:
        series: dict[tuple[object, ...], list[Event]] = {}
        for event in self._events:
            if event.error not in (None, "NONODE") and event.type != FAULT and self._subject.closeness(event) >= 0.7:
                path = event.path if isinstance(event, ev.ZkAnswered) else None
                series.setdefault((event.node, event.f, event.key, event.error, path), []).append(event)
        for first, *others in series.values():
            remarks = list(_retries([one.time_us for one in (first, *others)], first.error, self._subject.time_us))
            self._of_event(first).remarks += remarks
            self._of_event(first).score += _strength(remarks)

    def _on_path(self, candidate: Candidate, bonus: float) -> None:
        """Prefer a candidate on a path to the violation. Of several paths, only the best counts."""
        before = self._followed.get(id(candidate), 0)
        self._followed[id(candidate)] = max(before, bonus)
        candidate.score += max(0, bonus - before)

    def _follow(self, event: Event, bonus: float) -> None:
        """Follow a fact backwards: to the write that stated it, and along the messages that led to that write."""
        origin = self._origin(event)
        if origin is not None:
            self._on_path(self._of_event(origin), bonus)
            event = origin
        if self._traced is None or event.index >= self._traced[0].event_count:
            return
        trace = self._traced[0]
        step, position = trace.step_of(event.index), event.index
        for hop in range(_HOPS):
            message = (None if hop else self._traced[1].handled(event)) or trace.trigger(step, position)
            for index in trace.events_of(step):
                other = self._past.events[index]
                if index != event.index and index < self._subject.end and weight_of(other):
                    self._on_path(self._of_event(other), bonus * 0.6 * self._subject.closeness(other))
            if message is None:
                return
            outside = (*self._past.header.zookeepers, *self._past.header.clients)
            if not is_steady(message) and message.answers is None and message.source not in outside:
                if not is_for_zookeeper(message):
                    self._on_path(self._of_message(message), bonus * 0.6)
                if not hasattr(message.content, "request"):  # a broker only forwards those
                    self._on_path(self._of_message(message, is_sent=True), bonus * 0.8)
                bonus *= 0.8
            elif message.answers is not None:
                is_control_traffic = is_control(message.answers) or is_for_zookeeper(message)
                is_forwarded = hasattr(message.answers.content, "request")
                if not hop and event.type != OBSERVE and message.destination == self._past.node_of(event):
                    self._on_path(self._of_answer(message), bonus + 2)
                elif not (is_steady(message) or is_control_traffic or is_forwarded or message.destination in outside):
                    self._on_path(self._of_message(message), bonus * 0.8)
            step, position = message.sent_step, trace.events_of(message.sent_step).stop

    def _origin(self, event: Event) -> Event | None:
        """Return the event that first stated the fact that this event repeats."""
        if isinstance(event, ev.MetadataApplied):
            # A ZooKeeper-mode controller records its write when the reply arrives, which is later.
            before = event.index if event.node in self._past.quorum else self._subject.end
            writes = self._past.earlier(before, ev.MetadataWrite)
            return next((one for one in writes if one.end_offset == event.end_offset), None)
        if isinstance(event, ev.LeaderStart | ev.FollowerStart | ev.LogOpened):
            for write in self._past.earlier(event.index, ev.MetadataWrite):
                if any(record_partition(record) == event.key for _, record in write.records):
                    return write
        return None

    def _add_recency(self) -> None:
        """Prefer what happened to the subject just before and after it went wrong. Events within 20 ms count as one."""
        onset_us = self._subject.onset_us
        found = [one for one in self._found.values() if one.score >= 1.4 and not isinstance(one.event, ev.Injected)]
        found.sort(key=lambda one: abs(one.time_us - onset_us))
        for side in (True, False):
            bonus, last_us = 3.0, None
            for one in (one for one in found if (one.time_us <= onset_us + 1_000) == side):
                if last_us is not None and abs(last_us - one.time_us) > 20_000:
                    bonus *= 0.7
                last_us = one.time_us
                one.score += bonus * min(1, one.score / 2)


def _has_caught_up(heartbeat: Message) -> bool:
    """A broker has caught up when it has applied its own registration, whose offset is its epoch."""
    return getattr(heartbeat.content, "current_metadata_offset", -1) >= getattr(heartbeat.content, "broker_epoch", 0)


def _strength(remarks: Sequence[Remark]) -> float:
    """Return the weight of the strongest remark, and a little for the others."""
    weights = sorted((remark.weight for remark in remarks), reverse=True)
    return weights[0] + min(UNUSUAL, 0.3 * sum(weights[1:])) if weights else 0


def _lasts(times_us: Sequence[int], until_us: int) -> bool:
    """Return whether something was repeated until shortly before the violation."""
    return len(times_us) >= _RETRIES and until_us - times_us[-1] < (until_us - times_us[0]) / 2


def _retries(times_us: Sequence[int], error: str | None, until_us: int) -> Iterator[Remark]:
    """Remark on a request that failed again and again."""
    times_us = [time_us for time_us in times_us if time_us <= until_us]
    if error not in (None, "NONODE") and _lasts(times_us, until_us):
        span = f"from {seconds(times_us[0])} to {seconds(times_us[-1])}"
        words = f"the request was retried, and got {error} {count(len(times_us), 'time')}, {span}"
        yield Remark(CONTRARY, words, kind=RemarkKind.RETRIED)
