"""Where one stands in a run, and how one gets from there to the next event or message of a kind, or back."""

import re
from bisect import bisect_right
from collections.abc import Callable, Sequence
from typing import NamedTuple

from fencepost.harness.analysis.causes import Causes
from fencepost.harness.analysis.causes.trace import Message
from fencepost.harness.analysis.sentences import event_sentence, message_sentence
from fencepost.harness.debugger.stored_run import StoredRun
from fencepost.histories.event import FAULT, Event

_PARTITION_CHANGES = (
    "leader-start", "follower-start", "isr-changed", "replica-stopped", "log-truncate", "alter-partition")
_LEADING = ("leader", "leading", "candidate")

#: What one can step by, besides messages.
KINDS: dict[str, Callable[[Event], bool]] = {
    "event": lambda event: True,
    "fault": lambda event: event.type == FAULT,
    "election": lambda event: event.f in ("controller-claimed", "leader-start") or (
        event.f in ("raft-state", "zk-state") and event.value.get("state") in _LEADING),
    "partition": lambda event: event.f in _PARTITION_CHANGES,
}
MESSAGE = "message"


class Place(NamedTuple):
    """A place in a run: after so many events and so many arrivals of messages. at: the event or message one stands on,
    None where one stands at a time."""

    time_us: int
    events: int
    arrivals: int
    at: Event | Message | None = None


class Places:
    """The places of one run. explainer: puts its events into words."""

    def __init__(self, run: StoredRun) -> None:
        self._events: Sequence[Event] = run.events
        self.messages = run.trace.messages
        self._trace = run.trace
        self.causes = Causes(run.header, run.events)
        self.describer = self.causes.describer
        #: In the order in which they arrived.
        self.arrivals: list[Message] = sorted(
            (message for message in run.trace.messages if message.arrived_step is not None),
            key=lambda message: message.arrived_step or 0)
        self._arrival_steps = [message.arrived_step or 0 for message in self.arrivals]

    def at_time(self, time_us: int) -> Place:
        """After all that happened up to and including a time."""
        step = self._trace.last_step(time_us)
        return Place(time_us, self._trace.events_of(step).stop, bisect_right(self._arrival_steps, step))

    def at_event(self, index: int) -> Place:
        """On an event."""
        event = self._events[index]
        arrivals = bisect_right(self._arrival_steps, self._trace.step_of(index))
        return Place(event.time_us, index + 1, arrivals, event)

    def _at_arrival(self, position: int) -> Place:
        message = self.arrivals[position]
        step = self._arrival_steps[position]
        return Place(self._trace.time_us(step), self._trace.events_of(step).start, position + 1, message)

    def on_the_way(self, time_us: int) -> list[Message]:
        """What was sent by then and had not arrived, the last sent last; what never arrives counts for a second."""
        sent = self.messages[:bisect_right(self.messages, time_us, key=lambda message: message.sent_us)]
        return [message for message in sent
                if (message.sent_us + 1_000_000 if message.arrived_us is None else message.arrived_us) > time_us]

    def next(self, place: Place, kind: str, words: Sequence[str]) -> Place | None:
        """The next event or message of a kind whose sentence has all the words; None: there is none."""
        if kind == MESSAGE:
            found = range(place.arrivals, len(self.arrivals))
            return next((self._at_arrival(position) for position in found if self._says(position, words)), None)
        ahead = range(place.events, len(self._events))
        return next((self.at_event(index) for index in ahead if self._fits(index, kind, words)), None)

    def back(self, place: Place, kind: str, words: Sequence[str]) -> Place | None:
        """The one before."""
        if kind == MESSAGE:
            last = place.arrivals - (1 if isinstance(place.at, Message) else 0)
            found = range(last - 1, -1, -1)
            return next((self._at_arrival(position) for position in found if self._says(position, words)), None)
        last = place.events - (1 if isinstance(place.at, Event) else 0)
        behind = range(last - 1, -1, -1)
        return next((self.at_event(index) for index in behind if self._fits(index, kind, words)), None)

    def _fits(self, index: int, kind: str, words: Sequence[str]) -> bool:
        event = self._events[index]
        return KINDS[kind](event) and (not words or has_words(
            f"{event.f} {event_sentence(event, self.describer)}", words))

    def _says(self, position: int, words: Sequence[str]) -> bool:
        return not words or has_words(self.message_words(self.arrivals[position]), words)

    def message_words(self, message: Message) -> str:
        """From whom to whom, and what it says."""
        names = self.describer.names
        return f"{names(message.source)} -> {names(message.destination)}  {message_sentence(message.content)}"


def has_words(text: str, words: Sequence[str]) -> bool:
    """Whether a text has all the words, in any case; `broker-2` is `broker 2`, and not `broker 21`."""
    plain = text.lower().replace("-", " ")
    return all(re.search(re.escape(word.lower().replace("-", " ")) + r"(?!\d)", plain) for word in words)
