"""Follows an event backwards along the messages that led to it, and raises the scores of what lies on that path.

A *candidate* is an event or a message that may explain a violation; those with the best scores are shown. The trace of
a replay says which simulation step recorded an event, which message triggered that step, and which step sent that
message. Example: a broker truncated its log, because it read LeaderAndIsr, which a controller sent after an election.

*Steady* messages, such as fetches and heartbeats, flow all the time. The path goes through them, but they gain nothing.
"""

from collections.abc import Sequence

from fencepost.harness.results.analysis.causes import messages
from fencepost.harness.results.analysis.causes.candidates import (
    Candidate,
    Candidates,
    weight_of,
)
from fencepost.harness.results.analysis.causes.messages import is_control, is_for_zookeeper, is_steady
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.past import record_partition
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, Event

#: The maximum number of messages that are followed backwards.
_HOPS = 14
#: The shares of the bonus for another event of a step on the path, and for the three ways to take part in a message.
_SAME_STEP = 0.6
_REQUEST_READ, _REQUEST_SENT, _RESPONSE_READ = 0.6, 0.8, 0.8
#: Each request on the path leaves this share of the bonus for what came before it.
_DECAY = 0.8
#: The response that gave a client the wrong result gets this on top of the bonus.
_ANSWER_TO_CLIENT = 2


class Paths:
    """The paths to one violation. A candidate that lies on several gets only the largest of their bonuses."""

    def __init__(self, candidates: Candidates) -> None:
        self._candidates = candidates
        self._past = candidates.past
        self._subject = candidates.subject
        self._outside_kafka = (*self._past.header.zookeepers, *self._past.header.clients)
        self._bonuses: dict[Candidate, float] = {}

    def follow(self, event: Event, bonus: float) -> None:
        """Follow a fact backwards: to the write that stated it, and along the messages that led to that write."""
        origin = self.origin(event)
        if origin is not None:
            self._prefer(self._candidates.of_event(origin), bonus)
            event = origin
        exchanges = self._candidates.exchanges
        if exchanges is None or event.index >= exchanges.trace.event_count:
            return
        trace = exchanges.trace
        step = trace.step_of(event.index)
        message = exchanges.handled(event) or trace.trigger(step, event.index)
        for hop in range(_HOPS):
            self._prefer_changes([index for index in trace.events_of(step) if index != event.index], bonus)
            if message is None:
                return
            if message.answers is None:
                if not is_steady(message) and message.source not in self._outside_kafka:
                    self._prefer_request(message, bonus)
                    bonus *= _DECAY
            elif hop == 0 and event.type != OBSERVE and message.destination == self._past.node_of(event):
                self._prefer(self._candidates.of_answer(message), bonus + _ANSWER_TO_CLIENT)
            elif self._is_informative(message, message.answers):
                self._prefer(self._candidates.of_message(message), bonus * _RESPONSE_READ)
            step = message.sent_step
            message = trace.trigger(step, trace.events_of(step).stop)

    def origin(self, event: Event) -> Event | None:
        """Return the metadata write that first stated the fact that this event repeats."""
        if isinstance(event, ev.MetadataApplied):
            # A ZooKeeper-mode controller records its write when the reply arrives, which is later.
            before = event.index if event.node in self._past.quorum else self._subject.end
            writes = self._past.earlier(before, ev.MetadataWrite)
            return next((write for write in writes if write.end_offset == event.end_offset), None)
        if isinstance(event, ev.LeaderStart | ev.FollowerStart | ev.LogOpened):
            for write in self._past.earlier(event.index, ev.MetadataWrite):
                if any(record_partition(record) == event.key for _, record in write.records):
                    return write
        return None

    def _prefer_changes(self, indexes: Sequence[int], bonus: float) -> None:
        """Prefer those of these events that came before the violation and are not routine."""
        for index in indexes:
            event = self._past.events[index]
            if index < self._subject.end and weight_of(event):
                self._prefer(self._candidates.of_event(event), bonus * _SAME_STEP * self._subject.closeness(event))

    def _prefer_request(self, request: Message, bonus: float) -> None:
        if not is_for_zookeeper(request):
            self._prefer(self._candidates.of_message(request), bonus * _REQUEST_READ)
        if not messages.is_forwarded(request):
            self._prefer(self._candidates.of_message(request, is_sent=True), bonus * _REQUEST_SENT)

    def _is_informative(self, response: Message, request: Message) -> bool:
        """Whether a response may have made a broker or a controller act, and does not only confirm its request."""
        only_confirms = is_control(request) or is_for_zookeeper(response) or messages.is_forwarded(request)
        return not (only_confirms or is_steady(response) or response.destination in self._outside_kafka)

    def _prefer(self, candidate: Candidate, bonus: float) -> None:
        before = self._bonuses.get(candidate, 0)
        if bonus > before:
            self._bonuses[candidate] = bonus
            candidate.score += bonus - before
