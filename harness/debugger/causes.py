"""Why something happened: the steps of the run that led to it, from the nearest back, each in a sentence.

Every step of a simulation was set off by one earlier step: the one that sent the message, or set the timer. So the past
of an event is a chain, and it is true by construction. Steps that say little (answers of ZooKeeper, replication of the
metadata) are counted, not told.
"""

from collections.abc import Iterator, Sequence
from typing import Any, NamedTuple

from fencepost.harness.analysis.explain import Explainer
from fencepost.harness.analysis.sentences import event_sentence
from fencepost.harness.debugger.trace import START, Message, Trace
from fencepost.harness.text.words import count
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.protocol.data import FetchRequest, FollowerFetchRequest
from fencepost.model.protocol.raft import RaftFetchRequest

#: Observations that follow from others, or happen all the time.
_SMALL = frozenset((
    "raft-append", "raft-fetch", "raft-high-watermark", "metadata-applied", "high-watermark", "authorised",
    "zk-append", "zk-apply", "zk-answered", "zk-session", "zk-session-attached", "zk-watch"))

_LONG_POLLS = (FetchRequest, FollowerFetchRequest, RaftFetchRequest)


class Cause(NamedTuple):
    """A sentence about a step. between: how many messages lie between it and the one told before, its effect.
    event: the index of the event that is told, if it is one."""

    time_us: int
    words: str
    between: int = 0
    event: int | None = None

    @property
    def gap(self) -> str:
        """The messages between, in words; nothing where the one told before follows at once."""
        return f" ({count(self.between, 'message')} between)" if self.between > 1 else ""


class Causes:
    """Tells the past of the events of one run."""

    def __init__(self, events: Sequence[Event], trace: Trace, explainer: Explainer) -> None:
        self._events = events
        self._trace = trace
        self._explainer = explainer
        self._names = explainer.names

    def of(self, at: Event | Message) -> Iterator[Cause]:
        """What led to an event or to the arrival of a message, the nearest first."""
        trace = self._trace
        if isinstance(at, Message):
            yield Cause(at.sent_us, f"{self._names(at.source)} sent it")
            step, before, key = at.sent_step, None, None
        else:
            step, before, key = trace.step_of(at.index), at.index, at.key
            decision = self._decision(at)
            if decision is not None:
                yield self._cause(decision.time_us, [decision], key)
                step, before = trace.step_of(decision.index), decision.index
        between = 0
        while step > START:
            told = self._told(step, before, key)
            if told:
                yield self._cause(trace.time_us(step), told, key, between)
                between = 0
            if any(event.type in (FAULT, INVOKE) for event in told):
                return  # somebody outside wanted it so
            cause, node = trace.cause_of(step), trace.paused_node(step)
            if node is not None:
                yield Cause(
                    trace.time_us(step), f"{self._names(node)}, back from a pause, did what had fallen due meanwhile; "
                    f"that had begun at {seconds(trace.time_us(cause))}", between)
                between = 0
            message = trace.message_of(step)
            if message is not None:
                between += 1
                request = message.answers
                if key is not None and request is not None and not self._leads_to(request, cause):
                    yield from self._served(request, cause, key)
                    cause = request.sent_step
            step, before = cause, None

    def _decision(self, at: Event) -> Event | None:
        """Of a broker that begins to lead or to follow: where the controller wrote down who leads. In a quorum brokers
        hear of that by their next fetch, which says nothing of why."""
        if at.f not in ("leader-start", "follower-start"):
            return None
        for index in range(at.index - 1, -1, -1):
            event = self._events[index]
            if event.f == "metadata-write" and any(
                    record.get("leader", NO_LEADER_CHANGE) != NO_LEADER_CHANGE
                    for _, record in _records_about(event, str(at.key))):
                return event
        return None

    def _leads_to(self, request: Message, step: int) -> bool:
        """Whether a step was set off by the arrival of a request; else its answer had to wait for something else, which
        of a fetch is what it asked for."""
        if isinstance(request.content, _LONG_POLLS):
            return True
        arrived = request.arrived_step or START
        while step > arrived:
            step = self._trace.cause_of(step)
        return step == arrived

    def _served(self, request: Message, until: int, key: str) -> Iterator[Cause]:
        """What the receiver of a request did about a thing before it answered, the last first."""
        trace = self._trace
        first = trace.events_of(request.arrived_step or START).start
        for index in range(trace.events_of(until).stop - 1, first - 1, -1):
            event = self._events[index]
            if event.key == key and event.node == request.destination and event.f not in _SMALL:
                yield Cause(event.time_us, event_sentence(event, self._explainer), event=event.index)

    def _told(self, step: int, before: int | None, key: str | None) -> list[Event]:
        """The events of a step that say something, and nothing of other partitions or groups than the one concerned."""
        events = [self._events[index] for index in self._trace.events_of(step) if before is None or index < before]
        return [event for event in events if event.f not in _SMALL and (
            key is None or event.key is None or event.key == key or event.type == FAULT
            or (event.key.startswith(OFFSETS_TOPIC) and not _is_partition(key)))]

    def _cause(self, time_us: int, told: list[Event], key: str | None, between: int = 0) -> Cause:
        """By the event that says most: a fault, or one about the same thing, if there is one, else the last."""
        same = [event for event in told if event.type == FAULT] or [
            event for event in told if key is not None and event.key == key] or told
        more = f", and {count(len(told) - 1, 'more thing')}" if len(told) > 1 else ""
        event = same[-1]
        if event.f == "metadata-write" and key is not None:
            about = _records_about(event, key)
            event = event._replace(value={**event.value, "records": about or event.value["records"]})
        return Cause(time_us, event_sentence(event, self._explainer) + more, between, event.index)


def _records_about(event: Event, partition: str) -> list[tuple[str, dict[str, Any]]]:
    """Those records of a write that are about a topic-partition."""
    return [(kind, record) for kind, record in event.value["records"] if "partition" in record
            and f"{str(record.get('topic_id')).partition('@')[0]}-{record['partition']}" == partition]


def _is_partition(key: str) -> bool:
    return key.rpartition("-")[2].isdecimal()
