"""The exact chain of simulation steps that led to an event.

Each step was triggered by exactly one earlier step, which sent the message or set the timer. So the causes of an event
form a chain, and the chain is correct by construction. Routine steps, such as ZooKeeper responses and metadata
replication, are only counted.

A step is one callback of the simulator's scheduler. The `Trace` of a replay knows each step's cause, its events, and
the message that arrived in it. The debugger prints the chain, such as: a broker became leader, because the
controller wrote a new leader, because a fault killed the old one. An event's `key` is its partition or group; events
about other keys are left out.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.harness.results.analysis.causes.trace import START, Message, Trace
from fencepost.harness.results.analysis.history_index import ROUTINE, HistoryIndex, record_partition
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import is_partition
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.model.metadata.records import NO_LEADER_CHANGE
from fencepost.model.protocol.data import FetchRequest, FollowerFetchRequest
from fencepost.model.protocol.raft import RaftFetchRequest

_ROUTINE = ROUTINE | {"group-member-expired"}
_LONG_POLLS = (FetchRequest, FollowerFetchRequest, RaftFetchRequest)


class Cause(NamedTuple):
    """One link in the chain of causes that the debugger's `why` prints.

    event: the index of the event that the sentence describes, if any.
    between: in a chain, the number of messages between this cause and its effect.
    """

    time_us: int
    words: str
    event: int | None = None
    between: int = 0

    @property
    def gap(self) -> str:
        """A suffix that counts the messages in between; empty if the effect followed directly."""
        return f" ({count(self.between, 'message')} in between)" if self.between > 1 else ""


class StepChain:
    """Follows a simulation backwards from an event, through the messages and timers that triggered it."""

    def __init__(self, history_index: HistoryIndex, trace: Trace) -> None:
        self._history_index, self._trace, self._events, self._names = (
            history_index,
            trace,
            history_index.events,
            history_index.names,
        )

    def to(self, effect: Event | Message) -> Iterator[Cause]:
        """Yield the steps that led to an event or to the arrival of a message, the latest first."""
        trace = self._trace
        # `before` limits the first step to the events that precede the effect.
        if isinstance(effect, Message):
            yield Cause(effect.sent_us, f"{self._names(effect.source)} sent it")
            step, before, key = effect.sent_step, None, None
        else:
            step, before, key = trace.step_of(effect.index), effect.index, effect.key
            decision = self._leader_decision(effect)
            if decision is not None:
                yield self._cause(decision.time_us, [decision], key)
                step, before = trace.step_of(decision.index), decision.index
        between = 0
        while step > START:
            notable = self._notable_events(step, before, key)
            if notable:
                yield self._cause(trace.time_us(step), notable, key, between)
                between = 0
            if any(event.type in (FAULT, INVOKE) for event in notable):
                return  # faults and client operations have no cause inside the cluster
            cause, node = trace.cause_of(step), trace.paused_node(step)
            if node is not None:
                resumed = f"{self._names(node)} resumed and handled work that its pause had delayed"
                words = f"{resumed}; that work was triggered at {seconds(trace.time_us(cause))}"
                yield Cause(trace.time_us(step), words, between=between)
                between = 0
            message = trace.message_of(step)
            if message is not None:
                between += 1
                request = message.answers
                # This response was released by other work. Follow its request instead of that work.
                if key is not None and request is not None and not self._leads_to(request, cause):
                    yield from self._served(request, cause, key)
                    cause = request.sent_step
            step, before = cause, None

    def _leader_decision(self, effect: Event) -> Event | None:
        """If a broker became leader or follower, return the controller's metadata write that chose the leader.

        In KRaft mode a broker learns this from its next metadata fetch, and the chain of that fetch explains nothing.
        """
        if isinstance(effect, ev.LeaderStart | ev.FollowerStart):
            for write in self._history_index.earlier(effect.index, ev.MetadataWrite):
                records = _records_about(write, effect.key)
                if any(record.get("leader", NO_LEADER_CHANGE) != NO_LEADER_CHANGE for _, record in records):
                    return write
        return None

    def _leads_to(self, request: Message, step: int) -> bool:
        """Return whether the arrival of a request caused a simulation step, directly or through other steps.

        If it did not cause the step that sent the response, the response had waited for something else. A fetch always
        counts as the cause: it waits too, but only for the data that it has requested.
        """
        if isinstance(request.content, _LONG_POLLS):
            return True
        arrived = request.arrived_step or START
        while step > arrived:
            step = self._trace.cause_of(step)
        return step == arrived

    def _served(self, request: Message, until: int, key: str) -> Iterator[Cause]:
        """Yield what the receiver of a request did with `key` before it responded, the latest first."""
        trace = self._trace
        first = trace.events_of(request.arrived_step or START).start
        for index in range(trace.events_of(until).stop - 1, first - 1, -1):
            event = self._events[index]
            if event.key == key and event.node == request.destination and event.f not in _ROUTINE:
                yield Cause(event.time_us, event_sentence(event, self._history_index), event=event.index)

    def _notable_events(self, step: int, before: int | None, key: str | None) -> list[Event]:
        """Return the events of a step, without routine ones and without those of other partitions or groups."""
        events = [self._events[index] for index in self._trace.events_of(step) if before is None or index < before]
        return [event for event in events if event.f not in _ROUTINE and (key is None or _concerns(event, key))]

    def _cause(self, time_us: int, notable: list[Event], key: str | None, between: int = 0) -> Cause:
        """Describe a step by its most informative event: a fault, else an event about `key`, else the last event."""
        faults = [event for event in notable if event.type == FAULT]
        same = faults or [event for event in notable if key is not None and event.key == key] or notable
        more = f", and {count(len(notable) - 1, 'more event')}" if len(notable) > 1 else ""
        event = same[-1]
        if isinstance(event, ev.MetadataWrite) and key is not None and (about := _records_about(event, key)):
            event = event._replace(value={**event.value, "records": about})
        return Cause(time_us, event_sentence(event, self._history_index) + more, event.index, between)


def _concerns(event: Event, key: str) -> bool:
    """Whether an event can be about a partition or a group. A group also depends on the offsets topic."""
    is_offsets = str(event.key).startswith(OFFSETS_TOPIC)
    return event.key in (None, key) or event.type == FAULT or (is_offsets and not is_partition(key))


def _records_about(event: ev.MetadataWrite, partition: str) -> list[tuple[str, ev.RecordFields]]:
    """Return the records of a metadata write that concern one topic-partition."""
    return [(kind, record) for kind, record in event.records if record_partition(record) == partition]
