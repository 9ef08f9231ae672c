"""Finds who waits for what, and the last step of work that has never ended.

*Work* is a step with all that follows from it at once: messages, fsyncs and queued events, but no timeouts. Where it
ends before it is done, its last step should have led to another.
"""

from collections.abc import Iterator

from fencepost.harness.results.analysis.causes.candidates import Candidate, Candidates, notable, weight_of
from fencepost.harness.results.analysis.causes.contrast import repetitions
from fencepost.harness.results.analysis.causes.exchanges import Exchanges
from fencepost.harness.results.analysis.causes.messages import is_consensus, is_for_zookeeper, is_steady
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.past import CONTEXT, UNUSUAL, Remark, RemarkKind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE

_TAKEOVERS = ev.ControllerClaimed | ev.CoordinatorLoaded | ev.TxnCoordinatorLoaded
_LAST_STEP = Remark(CONTEXT, "its work went no further", kind=RemarkKind.WAITS)


class Waits:
    """Follows the unfinished work of one violation forwards."""

    def __init__(self, candidates: Candidates, exchanges: Exchanges) -> None:
        self._candidates, self._exchanges, self._trace = candidates, exchanges, exchanges.trace
        self._past, self._subject = candidates.past, candidates.subject

    def unanswered(self) -> Iterator[Candidate]:
        """Yield the request that a running process has owed for the longest, and its last step for that request."""
        subject, owed = self._subject, self._past.all(ev.RequestUnanswered)
        related = [one for one in owed if one in subject.evidence] or [
            one for one in owed if subject.is_overdue or one.node in subject.nodes
        ]
        request = self._request_of(min(related, key=lambda one: one.timed_out_us)) if related else None
        if request is not None:
            read = self._candidates.of_message(request)
            words = f"{self._past.names(request.source)} waited for the response, which was never sent"
            read.remarks.insert(0, Remark(UNUSUAL, words, kind=RemarkKind.WAITS))
            yield read
            own = [one for one in self._work(request.read_step, is_of_consensus=False) if one.node == read.node]
            yield from map(_as_last, own[-1:])

    def _request_of(self, owed: ev.RequestUnanswered) -> Message | None:
        for message in reversed(self._trace.messages):
            is_alike = (message.source, message.destination, type(message.content).__name__) == (
                owed.from_,
                owed.node,
                owed.request,
            )
            is_read = message.read_us is not None and message.read_us < min(owed.timed_out_us, self._subject.last_us)
            if is_alike and is_read and self._exchanges.response(message) is None:
                return message
        return None

    def last_steps(self) -> Iterator[Candidate]:
        """Yield the last step of the last work on the subject, and of the work that made it due or took it over."""
        subject, clients = self._subject, self._past.header.clients
        end = min(subject.end, self._trace.event_count)
        changes = [
            one for one in notable(subject, self._past.events[:end]) if one.node not in clients and not one.error
        ]
        repeated = set(repetitions(changes))
        changes = [one for one in changes if one.index not in repeated]
        due = [one for one in subject.evidence if one.type == OBSERVE and one.index < end]
        later = [one for one in changes if not due or one.index > due[0].index]
        heirs = [one for one in later if isinstance(one, _TAKEOVERS) and one.time_us > subject.onset_us > 0]
        for begin in (*later[-1:], *(heirs or due)[:1]):
            is_of_consensus = isinstance(begin, ev.RaftEvent) or begin.node in self._past.header.zookeepers
            work = list(self._work(self._trace.step_of(begin.index), is_of_consensus))
            own = [one for one in work if one.node in subject.nodes and subject.keys]
            yield from map(_as_last, (own or work)[-1:])

    def _work(self, first: int, is_of_consensus: bool) -> Iterator[Candidate]:
        """Yield what servers read and changed in the work that a step began. Consensus only carries other work."""
        header, trace = self._past.header, self._trace
        left_out = {*header.clients, *(() if is_of_consensus else header.zookeepers)}
        for step in trace.work_of(first):
            if trace.time_us(step) > self._subject.last_us:
                return
            for message in trace.reads_of(step):
                if message.destination not in left_out and _is_progress(message, is_of_consensus):
                    yield self._candidates.of_message(message)
            indexes = trace.events_of(step)
            for event in self._past.events[indexes.start : indexes.stop]:
                is_step = weight_of(event) or isinstance(
                    event, ev.ZkAnswered | ev.ZkWatch | ev.HighWatermark | ev.MetadataApplied
                )
                if event.type == OBSERVE and event.node not in left_out and is_step:
                    yield self._candidates.of_event(event)


def _is_progress(message: Message, is_of_consensus: bool) -> bool:
    return not (is_steady(message) or is_for_zookeeper(message)) and (is_of_consensus or not is_consensus(message))


def _as_last(candidate: Candidate) -> Candidate:
    if not any(remark.kind is RemarkKind.WAITS for remark in candidate.remarks):
        candidate.remarks.append(_LAST_STEP)
    return candidate
