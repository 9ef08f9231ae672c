"""A client process: it runs the operations of each queue one at a time, and records them in the history.

Each operation is invoked at its time, or when the previous one of its queue is done. A service test also waits for the
earlier operations of the other queues. An operation completes within a bounded time as `ok`, `fail` or `info`
(indeterminate). After an `info` the client takes a new process id, and drops the state that is in doubt: the producer
epoch or the group membership. The open operations of a killed client end like those that timed out. A paused client
resumes with stale state: the zombie consumer.

An operation with `repeat_until_us` is invoked again if it is abandoned before that time.
"""

from bisect import bisect_right
from collections.abc import Callable, Sequence
from operator import attrgetter
from typing import Any

from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.record_keys import keyed_id
from fencepost.histories.recorder import Recorder
from fencepost.histories.workload import Op
from fencepost.model.client.classification import FINAL_READS, JOIN, READS, is_definite, outcome, outcome_without_answer
from fencepost.model.client.connections import Connections
from fencepost.model.client.metadata import Metadata
from fencepost.model.client.operation import BackgroundOperations, Operation, ProcessIds
from fencepost.model.client.queues import MAIN, Queue, by_queue, in_order
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.long_poll import OnIdleEnd
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import MetadataRequest, MetadataResponse
from fencepost.model.protocol.group import FindCoordinatorRequest, FindCoordinatorResponse

#: The client gives up after this many metadata responses in a row without the partition (in Kafka: max.block.ms).
ABSENCES = 7
#: The errors after which a client looks for the coordinator again.
COORDINATOR_MOVED = (errors.NOT_COORDINATOR, errors.COORDINATOR_NOT_AVAILABLE, errors.DISCONNECTED)


class ClientProcess(Node):
    """The operations and connections of one client. `ClientNode` adds the producers and consumers that run them.

    index: the client's number, and its first process id.
    clients: the number of clients, and so the step between the process ids of one.
    process: the process id of the main queue.
    principal, administrator: the principals for reads and writes, and for admin requests.
    producer_config: the settings of its producer.
    composer: adds the run's known bugs to its components.
    controller_addresses: the address in the properties file of each controller that was moved.
    transactional_producers, consumers_made: how many of these it has made.
    begun: how many operations of each kind it has invoked.
    busy_until_us: the main queue starts no operation before this time.
    has_finished: only the last reads of the run are left, so its consumers no longer commit at intervals, and
        repeat no commit before a revocation.
    """

    # With those of `Node` there are too many attributes for Python's compact instance dictionaries.
    __slots__ = ("__dict__", "_main", "_queues", "config", "connections", "coordinators", "metadata")

    def __init__(
        self,
        node_id: int,
        name: str,
        simulation: Simulation,
        network: Network,
        index: int,
        config: ClientConfig,
        bootstrap: tuple[int, ...],
        recorder: Recorder,
        clients: int,
    ) -> None:
        super().__init__(node_id, name, simulation, network)
        self.index = index
        self.config = self.producer_config = config
        self.bootstrap = bootstrap
        self.process = index
        self.principal = f"User:client{index}"
        self.administrator = "User:admin"
        self.stream = simulation.streams(f"client {index}")
        self.begun: dict[str, int] = {}
        self.busy_until_us = 0
        #: The beginning and the end of each pause in a transaction. The history does not show them.
        self.pauses: list[tuple[int, int]] = []
        self.has_finished = False
        self.composer = Composer()
        self.controller_addresses: dict[int, str] = {}
        self._recorder = recorder
        self._ids = ProcessIds(index, clients)
        self._main = Queue()
        self._queues = {MAIN: self._main}
        #: A service test is due, and waits for the other queues.
        self._is_test_waiting = False
        self._produced = 0
        self.transactional_producers = self.consumers_made = 0
        self.background = BackgroundOperations(self, recorder, self._ids)
        self._runners: dict[str, Callable[[Operation], None]] = {}
        self._when_polling: list[Callable[[], None]] = []

    def _queue(self, name: str) -> Queue:
        if name not in self._queues:
            self._queues[name] = Queue()
        return self._queues[name]

    def load(self, operations: Sequence[Op]) -> None:
        """Set the operations to run, sorted by time."""
        for name, own in by_queue(operations).items():
            self._queue(name).operations = own

    def do(self, operation: Op) -> None:
        """Append an operation. It starts now if its queue is idle."""
        queue = self._queue(operation.queue)
        is_idle = queue.open is None and queue.upcoming is None
        queue.operations = [*queue.operations, operation]
        if is_idle and self.running:
            self._schedule_next(queue)

    def insert(self, operation: Op) -> None:
        """Add a future operation, with the same effect as if `load` had had it."""
        queue = self._queue(operation.queue)
        if queue.upcoming is None:
            self.do(operation)
            return
        index = bisect_right(queue.operations, operation.at_us, lo=queue.next, key=attrgetter("at_us"))
        queue.operations = [*queue.operations[:index], operation, *queue.operations[index:]]
        if index == queue.next and queue.open is None and queue.alarm is not None:
            self.move_timer(queue.alarm, self._begin_us(queue, operation))

    def withdraw(self, operation: Op) -> None:
        """Remove an operation of `do` that has not started. `at_us` is ignored when operations are compared."""
        queue = self._queue(operation.queue)
        kept = (other for other in queue.remaining if other | Op(at_us=0) != operation | Op(at_us=0))
        queue.operations = [*queue.started, *kept]

    @property
    def started(self) -> Sequence[Op]:
        """The operations that have begun."""
        return in_order([queue.started for queue in self._queues.values()])

    @property
    def remaining(self) -> Sequence[Op]:
        """The operations that have not begun."""
        return in_order([queue.remaining for queue in self._queues.values()])

    @property
    def open_operations(self) -> list[Operation]:
        """The operations that are running: at most one of each queue."""
        return [queue.open for queue in self._queues.values() if queue.open is not None]

    def reload(self, operations: Sequence[Op]) -> None:
        """Replace the operations that have not started; the new ones must be sorted by time."""
        self._is_test_waiting = False
        for name, own in ({name: list[Op]() for name in self._queues} | by_queue(operations)).items():
            queue = self._queue(name)
            queue.operations = [*queue.started, *own]
            cancel(queue.alarm)
            if queue.open is None and self.running:
                self._schedule_next(queue)

    @property
    def idle(self) -> bool:
        """Whether every operation has completed."""
        return all(queue.open is None and queue.upcoming is None for queue in self._queues.values())

    @property
    def is_free(self) -> bool:
        """Whether the consumers' application has no other work, and so is in its poll loop."""
        return self._main.open is None and self.scheduler.now_us >= self.busy_until_us

    @property
    def is_polling(self) -> bool:
        """Whether that application is free, and none of its operations can begin."""
        return self.is_free and (self._is_test_waiting or self._main.is_done_until(self.now_us))

    def when_polling(self, callback: Callable[[], None]) -> None:
        """Call back once, when `is_polling` next becomes true."""
        self._when_polling.append(callback)
        if self._main.open is None:
            self.schedule(max(0, self.busy_until_us - self.now_us), self._resume_polling)

    def _resume_polling(self) -> None:
        if self.is_polling:
            callbacks, self._when_polling = self._when_polling, []
            for callback in callbacks:
                callback()

    # --- life -----------------------------------------------------------------------------------------------------

    def on_start(self) -> None:
        """Start with empty caches."""
        self.connections = Connections(self, self.config, self.stream)
        self._when_polling = []
        self.metadata = Metadata(self.config.metadata_max_age_us)
        self.coordinators = Coordinators(self)

    def on_stop(self, how: str) -> None:
        """Abandon the open operations."""
        self.background.abandon(errors.DISCONNECTED)
        for operation in self.open_operations:
            self.abandon(operation, errors.DISCONNECTED)

    # --- one operation after the other ----------------------------------------------------------------------------

    def _start_queues(self) -> None:
        self._is_test_waiting = False
        for queue in self._queues.values():
            self._schedule_next(queue)

    def _begin_us(self, queue: Queue, operation: Op) -> int:
        return max(operation.at_us, self.busy_until_us) if queue is self._main else operation.at_us

    def _schedule_next(self, queue: Queue) -> None:
        if queue is self._main:
            if self._when_polling:
                self.schedule(max(0, self.busy_until_us - self.now_us), self._resume_polling)
        elif self._is_test_waiting:
            cancel(self._main.alarm)
            self._main.alarm = self.schedule(0, self.begin_next, MAIN)
        if (upcoming := queue.upcoming) is not None:
            delay_us = max(0, self._begin_us(queue, upcoming) - self.scheduler.now_us)
            queue.alarm = self.schedule(delay_us, self.begin_next, upcoming.queue)

    def begin_next(self, name: str = MAIN) -> None:
        """Start the next operation of a queue, if there still is one."""
        queue = self._queues[name]
        if queue.open is not None or (data := queue.upcoming) is None:
            return
        if queue is self._main:
            self._is_test_waiting = data.quiet == "service" and not all(
                other is queue or other.is_done_until(data.at_us) for other in self._queues.values()
            )
            if self._is_test_waiting:
                self._resume_polling()
                return
        operation = queue.open = Operation(data)
        operation.process = self.process if queue is self._main else self._ids.borrow()
        queue.next += 1
        self._runners[operation.f](operation)

    def skip(self) -> None:
        """Skip a consumer's operation without invoking it, for example a commit with nothing to commit."""
        self._main.open = None
        self._schedule_next(self._main)

    def repeat(self, operation: Operation) -> None:
        """Run an open operation again after it has completed."""
        self._queues[operation.data.queue].next -= 1

    def invoke(self, operation: Operation, key: str | None, value: dict[str, Any], timeout_us: int) -> None:
        """Record the invocation. The operation's runner calls this once, before its first request."""
        if operation.data.entry is not None:
            value = {**value, "entry": operation.data.entry}
        operation.key, operation.value = key, value
        if operation.owner is None:
            self.begun[operation.f] = self.begun.get(operation.f, 0) + 1
            self._recorder.client(self.scheduler.now_us, INVOKE, operation.f, operation.process, key, value)
        operation.timer = self.schedule(timeout_us, self.abandon, operation, errors.TIMED_OUT)

    def complete(
        self,
        operation: Operation,
        type_: str,
        value: dict[str, Any] | None = None,
        error: str | None = None,
        **epochs: int,
    ) -> None:
        """Record the completion and schedule the next operation. Does nothing if the operation is complete."""
        if not operation.is_open:
            return
        operation.is_open = False
        cancel(operation.timer)
        whole = operation.value if value is None else {**operation.value, **value}
        if operation.owner is not None:
            operation.owner(whole)
            return
        if type_ == OK and operation.open_attempts and operation.f not in READS:
            whole = {**whole, "unanswered": operation.open_attempts}
        elif type_ == INFO and operation.open_attempts and operation.in_doubt > 1:
            whole = {**whole, "unanswered": operation.in_doubt}
        queue = self._queues[operation.data.queue]
        queue.open = None
        self._recorder.client(
            self.scheduler.now_us, type_, operation.f, operation.process, operation.key, whole, error, epochs or None
        )
        if type_ == INFO:
            self._retire(operation)
        elif queue is not self._main:
            self._ids.give_back(operation.process)
        self._schedule_next(queue)

    def _retire(self, operation: Operation) -> None:
        """After an indeterminate operation, continue as a new process that does not depend on its outcome."""
        if not operation.data.queue:
            self.process = self._ids.new()

    def new_records(self, operation: Operation, count: int, key: str = "", deletes: bool = False) -> list[str]:
        """Return `count` unused record ids, which are named after the operation's process and their key."""
        first = self._produced
        self._produced += count
        return [keyed_id(key, f"p{operation.process}-{number}", deletes) for number in range(first, first + count)]

    # --- attempts, and what their answers mean --------------------------------------------------------------------

    def attempt(
        self,
        operation: Operation,
        destination: int,
        channel: str,
        request: Any,
        callback: Callable[..., None],
        *context: Any,
    ) -> None:
        """Send a request that may change something; `callback(response or None, operation, *context)` follows once."""
        operation.in_doubt += 1
        config = self.producer_config if operation.f == "produce" else self.config
        self.request(destination, channel, request, config.request_timeout_us, callback, operation, *context)

    def settle(self, operation: Operation, request: str, error: str) -> bool:
        """Record the error of an attempt, and return whether it proves that the attempt wrote nothing."""
        definite = is_definite(request, error)
        if definite:
            operation.in_doubt -= 1
            operation.refusal = error
        else:
            operation.open_attempts += 1
        return definite

    def refuse(self, operation: Operation, request: str, error: str) -> None:
        """Complete with the error of the last attempt. Call `settle` for that attempt first."""
        in_doubt = operation.in_doubt > 0 and operation.f not in READS
        self.complete(operation, outcome(request, error, in_doubt), None, error)

    def abandon(self, operation: Operation, error: str) -> None:
        """Complete without a response, after a timeout or when further attempts are useless."""
        type_ = outcome_without_answer(operation.f, operation.in_doubt > 0)
        if not operation.in_doubt and operation.f not in READS:
            error = operation.refusal or errors.NEVER_SENT
        if operation.is_open and self.now_us < operation.data.repeat_until_us:
            self.repeat(operation)
        self.complete(operation, type_, None, error)

    # --- the cluster as this client knows it ----------------------------------------------------------------------

    def any_broker(self) -> int:
        """Return a broker for a request that any broker can answer."""
        return self.connections.least_loaded(self.bootstrap)

    def request(
        self,
        destination: int,
        channel: str,
        request: Any,
        timeout_us: int,
        callback: Callable[..., None],
        *context: Any,
        on_idle_end: OnIdleEnd | None = None,
    ) -> None:
        """Send a request, and track the state of the connection."""
        if channel == "join":  # a join lasts a whole rebalance, and has a connection of its own
            self.network.request(self, destination, channel, request, timeout_us, callback, context, None)
            return
        self.connections.note_request(destination)
        context = destination, callback, context
        self.network.request(self, destination, channel, request, timeout_us, self._on_answer, context, on_idle_end)

    def ask(self, destination: int, channel: str, request: Any, callback: Callable[..., None], *context: Any) -> None:
        """Send a request that is safe to repeat. Its short timeout leaves an operation time for further attempts."""
        self.request(destination, channel, request, self.config.request_timeout_us // 3, callback, *context)

    def _on_answer(self, response: Any, broker: int, callback: Callable[..., None], context: tuple[Any, ...]) -> None:
        self.connections.note_answer(broker, response is not None)
        callback(response, *context)

    def ask_metadata(self, then: Callable[..., None], *args: Any) -> None:
        """Request metadata, then call `then(*args)`, with or without a response."""
        self.ask(self.any_broker(), "metadata", MetadataRequest(), self._on_metadata, then, args)

    def _on_metadata(self, response: MetadataResponse | None, then: Callable[..., None], args: tuple[Any, ...]) -> None:
        if response is not None:
            self.metadata.update(response, self.scheduler.now_us)
        then(*args)

    def try_later(self, operation: Operation, step: Callable[..., None], *args: Any) -> None:
        """Call `step(*args)` after a backoff, which grows with each consecutive failure."""
        self.schedule(self.config.backoff_us(operation.lookups), step, *args)
        operation.lookups += 1

    def with_leader(
        self, operation: Operation, topic: str, partition: int, then: Callable[..., None], *args: Any
    ) -> None:
        """Call `then(leader, leader epoch, *args)` when the leader is known, if the operation is still open.

        The backoff keeps growing while metadata names a leader that does not answer (KIP-580).
        """
        if not operation.is_open:
            return
        leader, epoch = self.metadata.leader_of(topic, partition, self.scheduler.now_us)
        if leader >= 0:
            operation.absences = 0
            then(leader, epoch, *args)
        elif operation.absences >= ABSENCES:
            operation.refusal = errors.UNKNOWN_TOPIC_OR_PARTITION
            self.abandon(operation, errors.UNKNOWN_TOPIC_OR_PARTITION)
        else:
            self.try_later(operation, self._look_for_leader, operation, topic, partition, then, args)

    def _look_for_leader(
        self, operation: Operation, topic: str, partition: int, then: Callable[..., None], args: tuple[Any, ...]
    ) -> None:
        if operation.is_open:
            place = topic, partition
            self.ask(self.any_broker(), "metadata", MetadataRequest(), self._on_looked, operation, place, then, args)

    def _on_looked(
        self,
        response: MetadataResponse | None,
        operation: Operation,
        place: tuple[str, int],
        then: Callable[..., None],
        args: tuple[Any, ...],
    ) -> None:
        topic, partition = place
        if response is not None:
            self.metadata.update(response, self.scheduler.now_us)
            is_absent = partition >= (self.metadata.partitions_of(topic) or 0)
            operation.absences = operation.absences + 1 if is_absent else 0
        self.with_leader(operation, topic, partition, then, *args)


class Coordinators:
    """A client's cache of the brokers that coordinate its groups."""

    def __init__(self, client: ClientProcess) -> None:
        self._client = client
        self._known: dict[str, int] = {}

    def find(self, group: str, operation: Operation | None, then: Callable[..., None], *args: object) -> None:
        """Call `then(coordinator id, *args)`. On a cache miss, ask any broker; the id is None if that fails.

        operation: the operation that needs the coordinator. It fails if the client may not describe the group
        (GroupAuthorizationException).
        """
        known = self._known.get(group)
        if known is not None:
            then(known, *args)
            return
        client = self._client
        by_administrator = operation is not None and operation.f in FINAL_READS
        client.ask(
            client.any_broker(),
            "coordinator",
            FindCoordinatorRequest(group, client.administrator if by_administrator else client.principal),
            self._on_found,
            group,
            operation,
            then,
            args,
        )

    def _on_found(
        self,
        response: FindCoordinatorResponse | None,
        group: str,
        operation: Operation | None,
        then: Callable[..., None],
        args: tuple[object, ...],
    ) -> None:
        if response is None or response.error is not None:
            is_denied = response is not None and response.error == errors.GROUP_AUTHORIZATION_FAILED
            if is_denied and operation is not None and operation.is_open:
                self._client.refuse(operation, JOIN, errors.GROUP_AUTHORIZATION_FAILED)
            then(None, *args)
            return
        self._known[group] = response.coordinator_id
        then(response.coordinator_id, *args)

    def note_answer(self, group: str, broker: int, error: str | None) -> None:
        """Forget the coordinator if the error shows that it has moved."""
        if error in COORDINATOR_MOVED and self._known.get(group) == broker:
            del self._known[group]
