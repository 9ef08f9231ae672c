"""Explains a missed deadline: finds the request that was never answered, and where the work on it stopped.

*Work* is a step with all that follows from it at once: messages, fsyncs and queued events, but no timeouts. Where it
ends before it is done, its last step should have led to another.
"""

from collections.abc import Iterator
from itertools import takewhile

from fencepost.harness.results.analysis.causes.candidates import Candidate, Candidates, notable, weight_of
from fencepost.harness.results.analysis.causes.contrast import repetitions
from fencepost.harness.results.analysis.causes.exchanges import Exchanges
from fencepost.harness.results.analysis.causes.messages import is_consensus, is_control, is_for_zookeeper, is_steady
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.history_index import CONTEXT, UNUSUAL, Remark, RemarkKind
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OBSERVE, Event

_TAKEOVERS = ev.ControllerClaimed | ev.CoordinatorLoaded | ev.TxnCoordinatorLoaded
_OF_CONSENSUS = ev.RaftState | ev.RaftVoteGranted | ev.RaftTruncate | ev.RaftVoters | ev.ZkState | ev.ZkTruncate
#: Routine events that are steps of work all the same.
_PROGRESS = ev.ZkAnswered | ev.ZkWatch | ev.HighWatermark | ev.MetadataApplied
_RESIGNATIONS = (ev.CoordinatorUnloaded, ev.TxnCoordinatorUnloaded, ev.ControllerRenounced)
#: A ZooKeeper server that has not answered after this long will not.
_SILENCE_US = 500_000
_LAST_STEP = Remark(CONTEXT, "its work went no further", kind=RemarkKind.WAITS)


class Waits:
    """Follows unfinished work forwards through a replay, to find where a stuck cluster stopped making progress."""

    def __init__(self, candidates: Candidates, exchanges: Exchanges) -> None:
        self._candidates, self._exchanges, self._trace = candidates, exchanges, exchanges.trace
        self._history_index, self._scope = candidates.history_index, candidates.scope
        #: The steps at which work may have gone on beyond what was followed.
        self._cut_off: set[Candidate] = set()

    def unanswered(self) -> Iterator[Candidate]:
        """Yield the oldest request that a running server never answered, and that server's last step for it."""
        scope, owed = self._scope, self._history_index.all(ev.RequestUnanswered)
        related = [unanswered for unanswered in owed if unanswered in scope.evidence] or [
            unanswered for unanswered in owed if scope.is_overdue or unanswered.node in scope.nodes
        ]
        request = self._request_of(min(related, key=lambda unanswered: unanswered.timed_out_us)) if related else None
        if request is not None:
            read = self._candidates.of_message(request)
            read.remarks.insert(0, self._waiting(request))
            yield read
            own = [
                candidate
                for candidate in self._work(request.read_step, is_of_consensus=False)
                if candidate.node == read.node
            ]
            # A node that gives up its role must answer all that waits.
            ends = self._history_index.later(request.read_event, *_RESIGNATIONS, node=read.node)
            end = next(
                (
                    resignation
                    for resignation in ends
                    if resignation.time_us < min(each.timed_out_us for each in related)
                ),
                None,
            )
            yield from map(self._as_last, own[-1:])
            yield from [self._candidates.of_event(end)] if end and end.index < scope.end else ()

    def _waiting(self, request: Message) -> Remark:
        words = f"{self._history_index.names(request.source)} waited for the response in vain"
        return Remark(UNUSUAL, words, kind=RemarkKind.WAITS)

    def _request_of(self, owed: ev.RequestUnanswered) -> Message | None:
        for message in reversed(self._trace.messages):
            is_alike = (message.source, message.destination, type(message.content).__name__) == (
                owed.from_,
                owed.node,
                owed.request,
            )
            is_read = message.read_us is not None and message.read_us < min(owed.timed_out_us, self._scope.last_us)
            if is_alike and is_read and self._exchanges.response(message) is None:
                return message
        return None

    def refusal(self) -> Iterator[Candidate]:
        """Yield the first error response to a request that keeps failing; of several, the likeliest cause."""
        for candidate in self._candidates.ranked():
            if candidate.message and any(remark.kind is RemarkKind.RETRIED for remark in candidate.remarks):
                if (response := self._exchanges.response(candidate.message)) is not None:
                    yield self._candidates.of_answer(response)
                return

    def _unanswered_by_zookeeper(self) -> Message | None:
        """Return the first request after the faults that ZooKeeper never answered. Only a replay shows it."""
        history_index, ensemble = self._history_index, self._history_index.header.zookeepers
        calm_us = max((history_index.fault_span_us(fault)[1] for fault in history_index.faults), default=0)
        serving = [state for state in history_index.all(ev.ZkState) if state.state != "looking"]
        if not serving:
            return None
        waiting: dict[tuple[int, int], Message] = {}
        for message in self._trace.messages:
            oldest = next(iter(waiting.values()), None)
            if oldest is not None and message.sent_us - oldest.sent_us > _SILENCE_US:
                return oldest
            if message.source in ensemble:
                waiting.pop((message.destination, message.source), None)
            elif message.destination in ensemble and (message.read_us or 0) > max(calm_us, serving[-1].time_us):
                waiting.setdefault((message.source, message.destination), message)
        return None

    def _first_step(self, event: Event) -> int:
        """Return the simulation step that began an event's work: its invocation, or its request to ZooKeeper."""
        if event.type != OBSERVE:
            own = (
                earlier
                for earlier in self._history_index.earlier(event.index, type(event))
                if earlier.process == event.process
            )
            event = event if event.type == INVOKE else next(own, event)
        step = self._trace.step_of(event.index)
        # A write to ZooKeeper also fires watches, so its work begins before its response.
        response = self._trace.trigger(step, event.index) if isinstance(event, ev.ZkAnswered) else None
        return step if response is None else (response.answers or response).sent_step

    def last_steps(self) -> Iterator[Candidate]:
        """Yield the last things that nodes did for the stuck partition, group or node before progress stopped.

        The replay is followed forwards from two events: the latest state change, and the first takeover of a role since
        the wait began (without a takeover, the checker's first evidence). If ZooKeeper has left a request unanswered,
        that request is followed instead.
        """
        if (request := self._unanswered_by_zookeeper()) is not None:
            read = self._candidates.of_message(request)
            read.remarks.append(self._waiting(request))
            work = list(self._work(request.read_step, is_of_consensus=True))
            yield from (
                read,
                *map(
                    self._as_last, [*[candidate for candidate in work if candidate.node == read.node][-1:], *work[-1:]]
                ),
            )
            return
        scope, clients = self._scope, self._history_index.header.clients
        end = min(scope.end, self._trace.event_count)
        changes = [
            event
            for event in notable(scope, self._history_index.events[:end])
            if event.node not in clients and not event.error
        ]
        repeated = set(repetitions(changes))
        changes = [event for event in changes if event.index not in repeated]
        due = [event for event in scope.evidence if event.type == OBSERVE and event.index < end]
        due += [event for event in scope.evidence if event.type != OBSERVE and event.index < end]
        later = [event for event in changes if not due or event.index > due[0].index]
        heirs = [event for event in later if isinstance(event, _TAKEOVERS) and event.time_us > scope.onset_us > 0]
        for begin in (*later[-1:], *(heirs or due)[:1]):
            is_of_consensus = isinstance(begin, _OF_CONSENSUS) or not begin.time_us  # a cluster first forms a quorum
            work = list(self._work(self._first_step(begin), is_of_consensus))
            own = [candidate for candidate in work if candidate.node in scope.nodes and scope.keys]
            yield from map(self._as_last, (own or work)[-1:])

    def _work(self, first: int, is_of_consensus: bool) -> Iterator[Candidate]:
        """Yield the messages and state changes that follow from a simulation step; those of Raft or Zab if asked."""
        header, trace = self._history_index.header, self._trace
        left_out = {*header.clients, *(() if is_of_consensus else header.zookeepers)}
        #: Neither a retry nor polling is progress, so only the first of equal steps counts.
        progress: dict[object, Candidate] = {}
        for step in takewhile(lambda step: trace.time_us(step) <= self._scope.last_us, trace.work_of(first)):
            for message in trace.reads_of(step):
                if message.destination not in left_out and _is_progress(message, is_of_consensus):
                    progress.setdefault(
                        (message.destination, repr(message.content)), self._candidates.of_message(message)
                    )
            indexes = trace.events_of(step)
            for event in self._history_index.events[indexes.start : indexes.stop]:
                if (
                    event.type == OBSERVE
                    and event.node not in left_out
                    and (weight_of(event) or isinstance(event, _PROGRESS))
                ):
                    what = (
                        (event.node, event.operation, event.path) if isinstance(event, ev.ZkAnswered) else event.index
                    )
                    progress.setdefault(what, self._candidates.of_event(event))
        followed_us = trace.followed_us(first, self._scope.last_us)
        self._cut_off.update(candidate for candidate in progress.values() if candidate.time_us > followed_us)
        yield from progress.values()

    def _as_last(self, candidate: Candidate) -> Candidate:
        if candidate not in self._cut_off and not any(remark.kind is RemarkKind.WAITS for remark in candidate.remarks):
            candidate.remarks.append(_LAST_STEP)
        return candidate


def _is_progress(message: Message, is_of_consensus: bool) -> bool:
    if is_consensus(message) or is_of_consensus:
        return is_consensus(message) and is_of_consensus
    is_receipt = message.answers is not None and is_control(message.answers)
    return not (is_steady(message) or is_for_zookeeper(message) or is_receipt)
