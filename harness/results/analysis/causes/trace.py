"""The trace of a repeated run: each step with the step that caused it, and each message with its send and arrival.

Explanations and the debugger follow these causes backwards. The model and whole Kafka each have a subclass.
"""

from abc import ABC, abstractmethod
from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, ClassVar

from fencepost.histories.event import Event

#: The pseudo-step in which the cluster was built.
START = -1
#: The longest time for which work in a node's queues and fsyncs counts as the handling of a message.
_HANDLING_US = 30_000
#: Work is followed for at most this long, because steady traffic carries it on for ever.
_WORK_US = 200_000


@dataclass(slots=True, eq=False)
class Message:
    """A message between two nodes.

    arrived_us, arrived_step: when it reached the receiver's socket, where it may still be unread; None if it was lost.
    answers: for a response, its request.
    read_us, read_step: when the receiver read it; None if it never did.
    read_event: the number of events before that.
    """

    source: int
    destination: int
    content: Any
    sent_us: int
    sent_step: int
    answers: Message | None = None
    arrived_us: int | None = None
    arrived_step: int | None = None
    read_us: int | None = None
    read_step: int = START
    read_event: int = 0


class Trace(ABC):
    """The steps and the messages of one run.

    is_complete: it has every message and the cause of every step, so it also shows what a node did not do.
    messages: in the order in which they were sent.
    """

    is_complete: ClassVar[bool]

    def __init__(self) -> None:
        self._times_us = array("q")
        #: step that a pause delayed -> the paused node
        self._paused: dict[int, int] = {}
        self._event_steps = array("q")
        self._arrivals: dict[int, Message] = {}
        self._reads: dict[int, list[Message]] = {}
        self.messages: list[Message] = []

    # --- recording ----------------------------------------------------------------------------------------------------

    @property
    def _step(self) -> int:
        return len(self._times_us) - 1

    @abstractmethod
    def _scheduled_by(self, step: int) -> int:
        """Return the cause of a step in which no message arrived, or START."""

    def _read(self, message: Message) -> None:
        message.read_us, message.read_event = self._times_us[-1], len(self._event_steps)
        message.read_step = self._step
        self._reads.setdefault(message.read_step, []).append(message)

    def feed(self, event: Event) -> None:
        """Assign the next event of the history to the current step."""
        self._event_steps.append(self._step)

    # --- queries ------------------------------------------------------------------------------------------------------

    @property
    def event_count(self) -> int:
        """The number of events that are traced. A replay may end before the run did."""
        return len(self._event_steps)

    @property
    def end_us(self) -> int:
        """The time of the last step."""
        return self.time_us(len(self._times_us) - 1)

    def step_of(self, event: int) -> int:
        """Return the step that recorded the event with this index."""
        return self._event_steps[event]

    def events_of(self, step: int) -> range:
        """Return the indexes of the events that a step recorded."""
        return range(bisect_left(self._event_steps, step), bisect_right(self._event_steps, step))

    def last_step(self, time_us: int) -> int:
        """Return the last step at or before a time."""
        return bisect_right(self._times_us, time_us) - 1

    def time_us(self, step: int) -> int:
        return self._times_us[step] if step >= 0 else 0

    def message_of(self, step: int) -> Message | None:
        """Return the message that arrived in a step, if any."""
        return self._arrivals.get(step)

    def cause_of(self, step: int) -> int:
        """Return the step that triggered this one by sending the message or setting the timer."""
        message = self._arrivals.get(step)
        return message.sent_step if message is not None else self._scheduled_by(step)

    def trigger(self, step: int, event: int) -> Message | None:
        """Return the message whose handling led to a step, or None if a timer or a fault did.

        event: the index of an event. Messages that were read after it do not count.
        """
        time_us = self.time_us(step)
        while step > START and time_us - self.time_us(step) <= _HANDLING_US:
            read = [message for message in self._reads.get(step, ()) if message.read_event <= event]
            if read:
                return read[-1]
            step = self.cause_of(step)
        return None

    def reads_of(self, step: int) -> list[Message]:
        """Return the messages that were read in a step."""
        return self._reads.get(step, [])

    def work_of(self, first: int) -> Iterator[int]:
        """Yield a scheduler step and the steps that it triggers, directly or not, without waiting for a timeout."""
        work, last_us = {first}, self.time_us(first)
        yield first
        for step in range(first + 1, len(self._times_us)):
            time_us, cause = self._times_us[step], self.cause_of(step)
            if time_us > min(last_us + _HANDLING_US, self.time_us(first) + _WORK_US):
                return
            if cause in work and time_us - self.time_us(cause) <= _HANDLING_US:
                work.add(step)
                last_us = time_us
                yield step

    def followed_us(self, first: int, until_us: int) -> int:
        """Return the time up to which `work_of` is complete, if the steps after `until_us` are ignored."""
        return min(until_us, self.end_us, self.time_us(first) + _WORK_US) - _HANDLING_US

    def paused_node(self, step: int) -> int | None:
        """Return the node whose pause delayed a step, if any."""
        return self._paused.get(step)
