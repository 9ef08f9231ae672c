"""Chooses at most six steps that lead to a violation, and puts them into sentences.

A *step* is one event or message. What its node did in the same moment becomes a remark below it.

`choose` takes a traced candidate, or else the best. It adds those of the same moment to its step, lowers the scores
of candidates that would repeat it, and goes on. `Wording` then writes each step:
"broker 1 became the leader ... at 6.100 s".
"""

import re
from collections.abc import Sequence
from typing import Any

from fencepost.harness.results.analysis.causes.candidates import Candidate, notable, weight_of
from fencepost.harness.results.analysis.causes.exchanges import Exchanges
from fencepost.harness.results.analysis.causes.messages import (
    details_of,
    error_of,
    is_consensus,
    is_forwarded,
    is_late,
    is_steady,
    name_of,
    words_of,
)
from fencepost.harness.results.analysis.causes.scope import Closeness, Scope
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.history_index import (
    CONTRARY,
    EXCHANGES,
    UNUSUAL,
    HistoryIndex,
    Remark,
    RemarkKind,
    fields_of,
    records_of,
)
from fencepost.harness.results.analysis.sentences import event_sentence, records_words, without_topic_ids
from fencepost.harness.results.violations.explanation import ExplanationStep
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, Event
from fencepost.histories.text.durations import rounded_duration, seconds

MAX_STEPS = 6
#: What one node does within this time is one step. Two things that are both important must be closer to be one.
_BURST_US, _INSTANT_US = 5_000, 100
#: The maximum number of events in a step (one more if that one is unusual), and of remarks about it.
_MAX_CLAUSES, _MAX_REMARKS = 2, 3
#: A candidate with a lower score is no step, and is not added to one.
_MIN_SCORE = 2.0
#: Only this many of the best candidates are considered, and all faults.
_CONSIDERED = 200
#: A candidate with more than this share of the best score is important by itself.
_IMPORTANT_SHARE = 0.7
#: The factors by which a chosen step lowers the score of a candidate that would repeat it.
_SAME_MESSAGE, _SAME_ON_OTHER_NODE, _SAME_ON_SAME_NODE, _SAME_REMARK, _FURTHER_RETRY = 0.85, 0.75, 0.6, 0.6, 0.3
#: A clause may be this much less close to the scope than the closest of its step.
_CLOSENESS_MARGIN = 0.15
#: If something is overdue, a silence that is longer than this is worth a remark.
_SILENCE_US = 1_000_000

_Record = tuple[str, ev.RecordFields]


def _is_fault(candidate: Candidate) -> bool:
    return candidate.event is not None and candidate.event.type == FAULT


def _has_retry(remarks: Sequence[Remark]) -> bool:
    return any(remark.kind is RemarkKind.RETRIED for remark in remarks)


def _shows_own_epochs(event: Event | None) -> bool:
    """Return whether the sentence about an event gives the node's epochs beside those of the request."""
    return isinstance(event, ev.RequestAccepted) and "current_member_of_instance" not in fields_of(event)


def _kind(candidate: Candidate) -> tuple[Any, ...]:
    """Return a key that is equal for an event or a message and its repetitions."""
    event = candidate.event
    if event is None:
        return type(candidate.message and candidate.message.content), candidate.error
    fields = map(fields_of(event).get, ("step", "state", "how"))
    return event.f, event.key, event.error, *fields, *(kind for kind, _ in records_of(event)[:1])


def _belongs(other: Candidate, best: Candidate, share: float) -> bool:
    """Return whether two possible causes happened on one node at one moment, and so form one step.

    share: the score of `other` divided by that of `best`. A much weaker candidate may be a little further away in time.
    """
    if _is_fault(other) or _is_fault(best) or other.node != best.node:
        return False
    apart_us = abs(other.time_us - best.time_us)
    return apart_us <= _INSTANT_US or (not other.is_traced and share <= _IMPORTANT_SHARE and apart_us <= _BURST_US)


def choose(ranked: Sequence[Candidate], max_faults: int) -> list[list[Candidate]]:
    """Group the likeliest causes into the steps of an explanation, in time order.

    If any injected fault has a high enough score, at least one of the steps is a fault.
    """
    considered = [
        *ranked[:_CONSIDERED],
        *(candidate for candidate in ranked[_CONSIDERED:] if candidate.is_traced or _is_fault(candidate)),
    ]
    scores = {candidate: candidate.score for candidate in considered if candidate.score >= _MIN_SCORE}
    steps: list[list[Candidate]] = []
    while scores and len(steps) < MAX_STEPS:
        faults_left = list(filter(_is_fault, scores))
        fault_steps = [step for step in steps if _is_fault(step[0])]
        needs_fault = faults_left and not fault_steps and len(steps) == MAX_STEPS - 1
        best = max(
            faults_left if needs_fault else scores, key=lambda candidate: (candidate.is_traced, scores[candidate])
        )
        best_score = scores.pop(best)
        if best_score < _MIN_SCORE:
            break
        if _is_fault(best) and len(fault_steps) >= max_faults:
            continue
        step = [best]
        for other in list(scores):
            if _belongs(other, best, scores[other] / best_score):
                step.append(other)
                del scores[other]
            elif not other.is_traced:
                scores[other] *= _novelty(other, best)
        steps.append(step)
    return sorted(steps, key=lambda step: (step[0].time_us, step[0].position))


def up_to_last_change(steps: list[list[Candidate]]) -> list[list[Candidate]]:
    """Leave out the last steps as far as they are ordinary, and came after the partition had got stuck."""

    def is_ordinary(candidate: Candidate) -> bool:
        is_nearby = candidate.event is not None and candidate.closeness < Closeness.IN_SCOPE
        return is_nearby and not (candidate.is_traced or candidate.remarks or _is_fault(candidate))

    return steps[
        : max((number for number, step in enumerate(steps, 1) if not all(map(is_ordinary, step))), default=None)
    ]


def _novelty(other: Candidate, chosen: Candidate) -> float:
    """Return the factor for a possible cause's score: 1 if it is new, and less if it repeats a chosen step."""
    is_retry = _has_retry(chosen.remarks)
    if chosen.message is not None and other.message is chosen.message:
        return _SAME_MESSAGE
    if _kind(other) == _kind(chosen) and not _is_fault(other):
        if is_retry:
            return _FURTHER_RETRY
        return _SAME_ON_SAME_NODE if other.node == chosen.node else _SAME_ON_OTHER_NODE
    if is_retry and chosen.error is not None and chosen.error == (other.event or other).error:
        return _FURTHER_RETRY
    said = {remark.words for remark in chosen.remarks if remark.weight}
    return _SAME_REMARK if any(remark.words in said for remark in other.remarks) else 1


def _is_implied(candidate: Candidate, others: Sequence[Candidate]) -> bool:
    """Return whether another event or message of the same step says the same better. There are three cases:

    - A coordinator's bare request or response (EXCHANGES) gives way to an event that names the error.
    - An event that only records a request to ZooKeeper or a broker gives way to the sent message, with its fields.
    - A received message gives way to an event that it caused, if the event has at least half of the message's score.
      But the message stays if a remark says that its sender still waits for the response.
    """
    if candidate.event is not None and candidate.event.f in EXCHANGES:
        return any(other.event is not None and other.event.f not in EXCHANGES and other.event.error for other in others)
    if candidate.event is not None:
        return candidate.event.f in ("zk-answered", "control-request") and any(other.is_sent for other in others)
    events = [other for other in others if other.event is not None and other.event.f != "zk-answered"]
    scores = [other.score for other in events if other.message is candidate.message]
    is_owed = any(remark.kind is RemarkKind.WAITS for remark in candidate.remarks)
    return not (candidate.is_sent or is_owed) and any(score >= candidate.score * 0.5 for score in scores)


def _clauses(candidates: Sequence[Candidate]) -> list[Candidate]:
    """Return the events and messages that a step's sentence names: the likeliest cause, and those close to it."""
    top = candidates[0].score
    min_closeness = (
        max(candidate.closeness for candidate in candidates if candidate.score >= top / 2) - _CLOSENESS_MARGIN
    )
    best_first = sorted(candidates, key=lambda candidate: (not candidate.is_traced, -candidate.score))
    best, *others = [candidate for candidate in best_first if not _is_implied(candidate, candidates)]
    shown = {_kind(best): best}
    for other in others:
        if other.closeness < min_closeness and other.message is not best.message:
            continue
        adds_remark = any(remark.weight >= UNUSUAL and remark not in best.remarks for remark in other.remarks)
        # Something new and unusual needs a lower score than a plain change of state, and may add one clause more.
        if adds_remark and other.closeness >= Closeness.INVOLVED:
            deserves_clause = other.score >= top / 4 and len(shown) <= _MAX_CLAUSES
        else:
            is_change = other.event is not None and weight_of(other.event) > 0
            is_near = abs(other.time_us - best.time_us) <= _BURST_US / 4
            deserves_clause = is_change and is_near and other.score >= top / 2 and len(shown) < _MAX_CLAUSES
        if deserves_clause:
            shown.setdefault(_kind(other), other)
    return sorted(shown.values(), key=lambda candidate: (candidate.position, candidate.event is not None))


def _strongest_remarks(clauses: Sequence[Candidate], candidates: Sequence[Candidate]) -> list[Remark]:
    """Return the most important remarks to print below a step, in the order of the step's events."""
    messages = [clause.message for clause in clauses]
    sources = [
        *clauses,
        *(candidate for candidate in candidates if candidate.event is None and candidate.message in messages),
    ]
    remarks = list({remark.words: remark for candidate in sources for remark in candidate.remarks}.values())
    strongest = sorted(remarks, key=lambda remark: -remark.weight)[:_MAX_REMARKS]
    return [remark for remark in remarks if remark in strongest]


def _journey(message: Message | None) -> tuple[int, int, int, int] | None:
    if message is None or message.read_us is None:
        return None
    return message.source, message.sent_us, message.destination, message.read_us


class Wording:
    """Puts the steps of one violation into sentences."""

    def __init__(self, history_index: HistoryIndex, scope: Scope, exchanges: Exchanges | None) -> None:
        self._history_index, self._scope, self._exchanges = history_index, scope, exchanges

    def steps(self, chosen: Sequence[Sequence[Candidate]]) -> list[ExplanationStep]:
        """Return the steps with their sentences. After a missed deadline, the last says how long nothing followed."""
        sent = [step[0].message for step in chosen if step[0].is_sent]
        written = [self._step(candidates, sent, [step[0].time_us for step in chosen]) for candidates in chosen]
        steps, scope = [step for step, _ in written], self._scope
        if scope.is_overdue and scope.keys and steps and not any(_has_retry(remarks) for _, remarks in written):
            before = (event for event in notable(scope, self._history_index.events) if event.index < scope.end)
            last_us = max([steps[-1].time_us, *(event.time_us for event in before if scope.closeness(event) == 1)])
            if (quiet_us := scope.time_us - last_us) > _SILENCE_US:
                quiet = f"nothing but routine traffic concerned {scope.keys[0]} for {rounded_duration(quiet_us)}"
                steps[-1].remarks.append(f"from {seconds(last_us)} on, {quiet}")
        return steps

    def _step(
        self, candidates: Sequence[Candidate], sent: Sequence[Message | None], times_us: Sequence[int]
    ) -> tuple[ExplanationStep, list[Remark]]:
        """Put the events and messages of one step into a sentence. Return the step and its remarks.

        sent: the messages that other steps describe.
        times_us: the times of all steps.
        """
        best = candidates[0]
        if best.event is not None and best.event.type == FAULT:
            words = self.sentence(best.event)
            return ExplanationStep(
                time_us=best.time_us,
                node=best.node,
                kind="fault",
                words=words,
                remarks=[],
                events=[best.position],
                position=best.position,
                message=None,
            ), []

        def jumps_over_a_step(candidate: Candidate) -> bool:
            return any(
                min(candidate.time_us, best.time_us) < other < max(candidate.time_us, best.time_us)
                for other in times_us
            )

        clauses = _clauses(
            [
                candidate
                for candidate in candidates
                if candidate.score > _IMPORTANT_SHARE * best.score or not jumps_over_a_step(candidate)
            ]
        )
        main = max(clauses, key=self._importance)
        words = self._clause(main)
        remarks = _strongest_remarks(clauses, candidates)
        is_contrary = any(remark.weight >= CONTRARY - 1 for remark in remarks)
        shows_own_epochs = any(_shows_own_epochs(clause.event) for clause in clauses)
        lines = [remark.words for remark in remarks if not (shows_own_epochs and remark.kind is RemarkKind.OTHER_EPOCH)]
        has_trigger = False
        main_remark = without_topic_ids(lines[0]) if lines else None
        message = next((clause.message for clause in clauses if clause.event is None), None)
        if message is None and (handled := self._handled(clauses, is_contrary)) is not None:
            message = handled
            if handled not in sent:
                sender = self._history_index.names(handled.source)
                has_trigger = is_consensus(handled)
                start = "it acted on" if has_trigger else "it was handling"
                lines.insert(0, f"{start} {words_of(handled, self._scope.topics)} from {sender}")
                main_remark = main_remark or (without_topic_ids(lines[0]) if best.is_traced else None)
        lines += self._beside(main, clauses)
        trace = self._exchanges and self._exchanges.trace  # the debugger can show only the messages of a complete one
        step = ExplanationStep(
            time_us=best.time_us,
            node=best.node,
            kind="contrary" if is_contrary else "event",
            words=without_topic_ids(f"{words} at {seconds(best.time_us)}"),
            remarks=[*map(without_topic_ids, lines)],
            main_remark=main_remark,
            has_trigger=has_trigger,
            is_traced=best.is_traced,
            events=[
                clause.position
                for clause in sorted(clauses, key=lambda clause: clause is main)
                if clause.event is not None
            ],
            position=max(clause.position - (1 if clause.event is None else 0) for clause in clauses),
            message=_journey(message),
            message_number=trace.messages.index(message) if trace and trace.is_complete and message else None,
        )
        return step, remarks

    def _importance(self, clause: Candidate) -> tuple[bool, bool, bool, bool, float]:
        """Return the sort key by which a step is about the harm, the violation's event, or the likeliest event."""
        last = self._scope.harm or next(reversed(self._scope.evidence), None)
        is_event = clause.event is not None
        # A remark on a sender that still waits makes sense only below its request.
        is_owed = not (is_event or clause.is_sent) and any(remark.kind is RemarkKind.WAITS for remark in clause.remarks)
        return is_event and clause.event is last, is_owed, is_event, clause.is_traced, clause.score

    def _beside(self, main: Candidate, clauses: Sequence[Candidate]) -> list[str]:
        """Return the remarks on what else a step's node did in that moment."""
        words, place = self._clause(main), clauses.index(main)
        who = re.match(r"\D*\d+ |", words)[0]  # type: ignore[index]  # the pattern always matches
        lines = {}
        for position, other in enumerate(map(self._clause, clauses)):
            told = f"it {other.removeprefix(who)}" if who and other.startswith(who) else other
            lines[other] = f"{'just before' if position < place else 'just after'}, {told}"
        of_brokers = self._records(main.event)[1] if main.event else []
        same_write = [f"the same write had {records_words(of_brokers)}"] if of_brokers else []
        return [line for other, line in lines.items() if other != words] + same_write

    def _records(self, event: Event) -> tuple[list[_Record], list[_Record]]:
        """Return the records of a metadata write that describe it, and the others that concern the scope's brokers."""
        scope, records = self._scope, list(records_of(event))
        own = [record for record in records if scope.has_record(record[1])]
        of_brokers = [record for record in records if scope.has_broker(record[1].get("broker_id"))]
        if not scope.keys:
            return records, []
        return (own, of_brokers) if own else (of_brokers or records, [])

    def _handled(self, clauses: Sequence[Candidate], is_contrary: bool) -> Message | None:
        """Return the message that the node was handling in a step, or None if it is not worth showing.

        A Raft or Zab message that made the node act is always shown.
        """
        for clause in sorted(clauses, key=lambda clause: -clause.score):
            if self._exchanges is not None and (message := self._exchanges.acted_on(clause.event)) is not None:
                return message
        for clause in clauses:
            if (
                clause.is_traced
                and clause.message
                and clause.message.source not in self._history_index.header.zookeepers
            ):
                return clause.message
        handled = clauses[-1].message
        return handled if handled is not None and self._matters(handled, is_contrary) else None

    def _matters(self, handled: Message, is_contrary: bool) -> bool:
        """Return whether the message that a node was handling says more than the node's events do."""
        if handled.source in self._history_index.header.zookeepers:
            return False
        if handled.answers is not None:
            return error_of(handled) is not None
        if is_late(handled):
            return True
        if is_steady(handled):
            return is_contrary and name_of(handled) not in ("RaftFetch", "Produce", "BeginQuorumEpoch")
        return not is_forwarded(handled)  # a forwarded request says what the write says

    def _clause(self, candidate: Candidate) -> str:
        if candidate.event is not None:
            return self.sentence(candidate.event)
        message, names = candidate.message, self._history_index.names
        assert message is not None
        assert self._exchanges is not None
        words, response = words_of(message, self._scope.topics), self._exchanges.response(message)
        error = error_of(response)
        if candidate.is_sent and message.answers is not None:
            outcome = error_of(message) or words.replace(name_of(message), "success", 1)
            request = words_of(message.answers, self._scope.topics)
            return f"{names(message.source)} answered {request} from {names(message.destination)} with {outcome}"
        if candidate.is_sent:
            got = f" and got {error}" if error and response and response.read_us is not None else ""
            return f"{names(message.source)} sent {words} to {names(message.destination)}{got}"
        details = "" if response is None else details_of(response, self._scope.topics)
        answer = "" if response is None else f" and answered {error or f'without an error{details}'}"
        return f"{names(message.destination)} received {words} from {names(message.source)}{answer}"

    def sentence(self, event: Event) -> str:
        """Describe an event. Of a metadata write, describe only the records that concern the violation."""
        records, _ = self._records(event)
        if records and isinstance(event, ev.MetadataApplied):
            return f"{self._history_index.names(event.node)} committed {records_words(records)}"
        if records:
            event = event._replace(value={**event.value, "records": records})
        return event_sentence(event, self._history_index)
