"""Positions in a run, and the search for the next or previous event or message.

The debugger steps through two sequences at once: the events of the history, and the arrivals of messages between nodes,
which only the trace of a replay has. The trace numbers the steps of the simulation, and so orders the two against each
other. A `Position` is a place in both.
"""

import re
from bisect import bisect_right
from collections.abc import Callable, Sequence
from typing import NamedTuple

from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.messages import is_for_zookeeper
from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.kafka_names import api_of
from fencepost.harness.results.analysis.sentences import event_sentence, message_sentence
from fencepost.harness.results.debugger.recorded_run import RecordedRun
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.violations.explanation import ExplanationStep
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

_PARTITION_CHANGES = ev.LeaderStart | ev.FollowerStart | ev.IsrChanged | ev.ReplicaStopped | ev.LogTruncate
_LEADING = ("leader", "leading", "candidate")

#: The kinds of event that `next` and `back` accept, in addition to `MESSAGE`.
KINDS: dict[str, Callable[[Event], bool]] = {
    "event": lambda event: True,
    "fault": lambda event: isinstance(event, ev.Injected),
    "step": lambda event: isinstance(event, ev.StepBegan),
    "election": lambda event: (
        isinstance(event, ev.ControllerClaimed | ev.LeaderStart)
        or (isinstance(event, ev.RaftState | ev.ZkState) and event.state in _LEADING)
    ),
    "partition": lambda event: isinstance(event, _PARTITION_CHANGES | ev.AlterPartition),
}
MESSAGE = "message"


class Position(NamedTuple):
    """The debugger's position in a run: a time, and the event or message at which it stands.

    events, arrivals: the number of events and of message arrivals up to here.
    at: the current event or message; None if the position is only a time.
    """

    time_us: int
    events: int
    arrivals: int
    at: Event | Message | None = None


class _StepsOfEvents:
    """Stands in for the trace of a run that is not simulated. Each event is a step of its own."""

    def __init__(self, events: Sequence[Event]) -> None:
        self._events = events

    def step_of(self, event: int) -> int:
        return event

    def events_of(self, step: int) -> range:
        return range(step, step + 1)

    def last_step(self, time_us: int) -> int:
        return bisect_right(self._events, time_us, key=lambda event: event.time_us) - 1

    def time_us(self, step: int) -> int:
        return self._events[step].time_us


class Positions:
    """Finds the debugger's positions in one run: by time, by event, or by searching forwards and back."""

    def __init__(self, run: RecordedRun) -> None:
        trace = run.trace if isinstance(run, StoredRun) else None
        self._events: Sequence[Event] = run.events
        self.messages = [] if trace is None else trace.messages
        self._trace = trace or _StepsOfEvents(run.events)
        self.causes = Causes(run.header, run.events, trace)
        self.history_index = self.causes.history_index
        #: The messages that arrived, in the order of arrival.
        arrived = (message for message in self.messages if message.arrived_step is not None)
        self.arrivals: list[Message] = sorted(arrived, key=lambda message: message.arrived_step or 0)
        self._arrival_steps = [message.arrived_step or 0 for message in self.arrivals]

    def at_time(self, time_us: int) -> Position:
        """Return the position after everything that happened at or before a time."""
        step = self._trace.last_step(time_us)
        return Position(time_us, self._trace.events_of(step).stop, bisect_right(self._arrival_steps, step))

    def at_event(self, index: int) -> Position:
        event = self._events[index]
        arrivals = bisect_right(self._arrival_steps, self._trace.step_of(index))
        return Position(event.time_us, index + 1, arrivals, event)

    def at_step(self, step: ExplanationStep) -> Position:
        """Return the position of a step of an explanation, as `results.json` has it."""
        if step.events and step.events[-1] < len(self._events):
            return self.at_event(step.events[-1])
        number = step.message_number
        message = self.messages[number] if number is not None and number < len(self.messages) else None
        return self.at_time(step.time_us)._replace(at=message)

    def _at_arrival(self, number: int) -> Position:
        message = self.arrivals[number]
        step = self._arrival_steps[number]
        return Position(self._trace.time_us(step), self._trace.events_of(step).start, number + 1, message)

    def in_flight(self, time_us: int) -> list[Message]:
        """Return the messages in flight at a time, oldest first. A lost message is in flight for one second."""
        sent = self.messages[: bisect_right(self.messages, time_us, key=lambda message: message.sent_us)]
        return [
            message
            for message in sent
            if (message.sent_us + 1_000_000 if message.arrived_us is None else message.arrived_us) > time_us
        ]

    def next(self, position: Position, kind: str, words: Sequence[str]) -> Position | None:
        """Return the next event or message of a kind whose sentence has all the words, or None."""
        if kind == MESSAGE:
            numbers = range(position.arrivals, len(self.arrivals))
            return next((self._at_arrival(number) for number in numbers if self._message_matches(number, words)), None)
        ahead = range(position.events, len(self._events))
        return next((self.at_event(index) for index in ahead if self._event_matches(index, kind, words)), None)

    def back(self, position: Position, kind: str, words: Sequence[str]) -> Position | None:
        """Return the previous event or message of a kind whose sentence has all the words, or None."""
        if kind == MESSAGE:
            # The counts include the current message or event, which must not be found again.
            last = position.arrivals - (1 if isinstance(position.at, Message) else 0)
            numbers = range(last - 1, -1, -1)
            return next((self._at_arrival(number) for number in numbers if self._message_matches(number, words)), None)
        last = position.events - (1 if isinstance(position.at, Event) else 0)
        behind = range(last - 1, -1, -1)
        return next((self.at_event(index) for index in behind if self._event_matches(index, kind, words)), None)

    def _event_matches(self, index: int, kind: str, words: Sequence[str]) -> bool:
        event = self._events[index]
        return KINDS[kind](event) and (
            not words or has_words(f"{event.f} {event_sentence(event, self.history_index)}", words)
        )

    def _message_matches(self, number: int, words: Sequence[str]) -> bool:
        return not words or has_words(self.message_words(self.arrivals[number]), words)

    def message_words(self, message: Message) -> str:
        """Describe a message with its sender and receiver, and with Kafka's name if the model has another."""
        names, words = self.history_index.names, message_sentence(message.content)
        # In a response, `answers` is its request.
        api = api_of((message.answers or message).content)
        if api not in type(message.content).__name__ and not is_for_zookeeper(message):
            words = f"{api}{'Request' if message.answers is None else 'Response'} as {words}"
        return f"{names(message.source)} -> {names(message.destination)}  {words}"


def has_words(text: str, words: Sequence[str]) -> bool:
    """Return whether a text contains all the words, ignoring case. `broker-2` matches "broker 2", not "broker 21"."""
    plain = text.lower().replace("-", " ")
    return all(re.search(re.escape(word.lower().replace("-", " ")) + r"(?!\d)", plain) for word in words)
