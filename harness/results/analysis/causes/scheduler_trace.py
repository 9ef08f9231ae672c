"""The trace of a simulation, in which a step is one callback of the scheduler.

The scheduler numbers its entries consecutively. So the trace stores only the counter at the start of each step, which
is enough to find the step that scheduled any entry.

Example: the counter is 10 when step 3 starts, and 14 when step 4 starts. So step 3 has scheduled the entries 11 to 14,
and is the cause of the steps that run them.
"""

from array import array
from bisect import bisect_left

from fencepost.harness.results.analysis.causes.trace import Message, Trace
from fencepost.harness.simulation.execution import Execution
from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.scheduler import ARGS, INCARNATION, NODE, SEQUENCE, Scheduler, Timer
from fencepost.model.kernel.transport import TO_SERVER, Item, Transport


class SchedulerTrace(Trace):
    """Records the scheduler's callbacks and the messages of one simulation. It is the kernel's `Tracer`."""

    is_complete = True

    def __init__(self, scheduler: Scheduler) -> None:
        super().__init__()
        self._scheduler = scheduler
        #: For each step: the scheduler's counter at its start, and the number of its own entry.
        self._scheduled = array("q")
        self._entry_numbers = array("q")
        #: Keyed by `id(item)`. The item is kept while it is in flight, so that the id stays unique.
        self._in_flight: dict[int, tuple[Item, Message]] = {}
        #: (connection, correlation id) -> the request
        self._requests: dict[tuple[Transport, int], Message] = {}
        #: (receiver, id of the content) -> a message that waits for a paused or slow process
        self._unread: dict[tuple[int, int], Message] = {}

    @classmethod
    def of(cls, execution: Execution) -> SchedulerTrace:
        """Begin to trace a run that has not yet advanced."""
        scheduler = execution.cluster.simulation.scheduler
        trace = scheduler.tracer = cls(scheduler)
        for event in execution.recorder.events:
            trace.feed(event)
        execution.recorder.subscribe(trace.feed)
        return trace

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
            message = Message(source, destination, content, self._scheduler.now_us, self._step)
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
            message.arrived_us, message.arrived_step = self._scheduler.now_us, self._step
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

    def _scheduled_by(self, step: int) -> int:
        return bisect_left(self._scheduled, self._entry_numbers[step]) - 1
