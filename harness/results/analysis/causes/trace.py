"""The trace of a simulation: each step with the step that scheduled it, and each message with its send and arrival.

A step is one callback of the scheduler. The scheduler numbers its entries consecutively. So the trace stores only the
counter at the start of each step, which is enough to find the step that scheduled any entry.

Example: the counter is 10 when step 3 starts, and 14 when step 4 starts. So step 3 has scheduled the entries 11 to 14,
and is the cause of the steps that run them. Explanations and the debugger follow these causes backwards.
"""

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from fencepost.harness.simulation.execution.execution import Execution
from fencepost.histories.event import Event
from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.scheduler import ARGS, INCARNATION, NODE, SEQUENCE, Scheduler, Timer
from fencepost.model.kernel.transport import TO_SERVER, Item, Transport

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
    answers: "Message | None" = None
    arrived_us: int | None = None
    arrived_step: int | None = None
    read_us: int | None = None
    read_step: int = START
    read_event: int = 0


class Trace:
    """Records the scheduler's callbacks and the messages of one simulation. It is the kernel's `Tracer`.

    messages: in the order in which they were sent.
    """

    def __init__(self, scheduler: Scheduler) -> None:
        self._scheduler = scheduler
        self._times_us = array("q")
        #: For each step: the scheduler's counter at its start, and the number of its own entry.
        self._scheduled = array("q")
        self._entry_numbers = array("q")
        #: step that a pause delayed -> the paused node
        self._paused: dict[int, int] = {}
        self._event_steps = array("q")
        self._arrivals: dict[int, Message] = {}
        #: Keyed by `id(item)`. The item is kept while it is in flight, so that the id stays unique.
        self._in_flight: dict[int, tuple[Item, Message]] = {}
        #: (connection, correlation id) -> the request
        self._requests: dict[tuple[Transport, int], Message] = {}
        #: (receiver, id of the content) -> a message that waits for a paused or slow process
        self._unread: dict[tuple[int, int], Message] = {}
        self._reads: dict[int, list[Message]] = {}
        self.messages: list[Message] = []

    @classmethod
    def of(cls, execution: Execution) -> "Trace":
        """Begin to trace a run that has not yet advanced."""
        scheduler = execution.cluster.simulation.scheduler
        trace = scheduler.tracer = cls(scheduler)
        for event in execution.recorder.events:
            trace.feed(event)
        execution.recorder.subscribe(trace.feed)
        return trace

    # --- recording ----------------------------------------------------------------------------------------------------

    def ran(self, entry: Timer) -> None:
        """Begin a new step, in which the scheduler runs this entry."""
        self._times_us.append(self._scheduler.now_us)
        self._scheduled.append(self._scheduler.sequence)
        # An entry that a pause has delayed was scheduled again. It has its original number in a further field.
        original = entry[INCARNATION + 1 :][:1]
        if original:
            self._paused[len(self._entry_numbers)] = entry[NODE].node_id
        self._entry_numbers.append(original[0] if original else entry[SEQUENCE])
        node = entry[NODE]
        if self._unread and node is not None:
            # The step reads a message that has waited if that is an argument of its callback. A slow node takes its
            # work from `waiting`, a queue of (callback, arguments).
            is_queued = node.waiting and node.takes_queued_message(entry)
            for argument in node.waiting[0][1] if is_queued else entry[ARGS]:
                if (message := self._unread.pop((node.node_id, id(argument)), None)) is not None:
                    self._read(message)

    def sent(self, connection: Transport, direction: int, item: Item) -> None:
        """Record a message, and link a response to its request by their correlation id."""
        correlation_id, content = item
        if content is not None:
            source, destination = connection.routes[direction]
            message = Message(source, destination, content, self._scheduler.now_us, len(self._entry_numbers) - 1)
            if correlation_id >= 0 and direction == TO_SERVER:
                self._requests[connection, correlation_id] = message
            elif correlation_id >= 0:
                message.answers = self._requests.pop((connection, correlation_id), None)
            self.messages.append(message)
            self._in_flight[id(item)] = item, message

    def arrived(self, connection: Transport, direction: int, item: Item) -> None:
        """Record that a message has reached its socket. The receiver reads it now, unless it is paused or slow."""
        _, message = self._in_flight.get(id(item), (None, None))
        if message is None:
            return
        if message.arrived_us is None:
            message.arrived_us, message.arrived_step = self._scheduler.now_us, len(self._entry_numbers) - 1
            self._arrivals[message.arrived_step] = message
        if isinstance(connection, Connection) and connection.stuck[direction] is not None:
            return  # it is delivered again when the reader resumes
        del self._in_flight[id(item)]
        receiver, incarnation = (
            (connection.server, connection.server_incarnation)
            if direction == TO_SERVER
            else (connection.client, connection.client_incarnation)
        )
        if receiver.paused or receiver.waiting is not None:
            self._unread[receiver.node_id, id(message.content)] = message
        elif receiver.incarnation == incarnation:
            self._read(message)

    def _read(self, message: Message) -> None:
        message.read_us, message.read_event = self._scheduler.now_us, len(self._event_steps)
        message.read_step = len(self._entry_numbers) - 1
        self._reads.setdefault(message.read_step, []).append(message)

    def feed(self, event: Event) -> None:
        """Assign the next event of the history to the current step."""
        self._event_steps.append(len(self._entry_numbers) - 1)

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
        return message.sent_step if message is not None else bisect_left(self._scheduled, self._entry_numbers[step]) - 1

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
