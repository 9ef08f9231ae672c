"""A node: one process on one host, with a disk that outlives the process.

A node stops in one of three ways:

- `shut_down`: the process exits by itself.
- `kill`: the process dies. The host and its page cache survive, and peers see their connections close.
- `power_off`: the host dies. Unsynced data is lost, and peers are not notified.

A paused node (GC pause, SIGSTOP) handles nothing. Its due timers and incoming messages wait in a backlog. When it
resumes, a random choice decides whether timers or messages run first. If timers run first, the node acts on stale
state. It reads its sockets in random order, but keeps the order within each socket.

If the disk fails, the process ends at its next write, as Kafka and ZooKeeper do. A broker halts when its only log
directory fails (LogManager.handleLogDirFailure), a Raft replica calls its fatal fault handler, and a ZooKeeper server
treats a failed log write as unrecoverable. The model does not restart the process until the disk is repaired. A real
supervisor would restart it, and it would fail again.
"""

from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.disk import BROKEN, Disk, LogFile
from fencepost.model.kernel.long_poll import OnIdleEnd
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.process import Process
from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.scheduler import CALLBACK, UnreadMessage
from fencepost.model.kernel.simulation import Simulation

#: A process ends within this time after its disk fails. It may still send responses until then.
HALT_US = 4_000


class Node(Process):
    """A process with an id. Subclasses build their in-memory state in `on_start` and drop it in `on_stop`."""

    __slots__ = ("_disk_has_failed", "disk", "handlers", "name", "network", "send_witnesses", "simulation")

    def __init__(self, node_id: int, name: str, simulation: Simulation, network: Network) -> None:
        super().__init__(node_id, simulation.scheduler)
        self.name = name
        self.simulation = simulation
        self.network = network
        self.disk: Disk = simulation.disk(node_id)
        self.handlers: dict[type, Callable[[Any, Reply], None]] = {}
        #: The type of a request -> what records it, with its destination, as it leaves this process.
        self.send_witnesses: dict[type, Callable[[int, Any], None]] = {}
        self._disk_has_failed = False
        self.disk.on_failure = self._on_disk_failure
        network.add(self)

    def take_over_host(self, former: Node) -> None:
        """Replace the stopped node `former` on its host. The disk, the clock and the active faults carry over."""
        assert self.node_id == former.node_id
        assert not former.running
        self.incarnation, self.powered, self.power_losses = former.incarnation, former.powered, former.power_losses
        self.wall_offset_us, self.message_us, self.waiting = former.wall_offset_us, former.message_us, former.waiting
        self.stalls = former.stalls
        self.network.node_replaced(former, self)

    # --- lifecycle ------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start the process, and the host if it was off. Do nothing if the process is running."""
        if self.running:
            return
        self.incarnation += 1
        self.running = True
        self.powered = True
        self._disk_has_failed = False
        self.observe("node-started", incarnation=self.incarnation)
        self.on_start()

    def kill(self) -> None:
        """Kill the process (SIGKILL). The page cache survives, and peers see their connections close."""
        self._stop("kill")

    def shut_down(self) -> None:
        """Exit the process. For peers this looks like `kill`."""
        self._stop("shutdown")

    def restart_in(self, delay_us: int) -> None:
        """Restart the process after `delay_us`, as a supervisor does, unless it is started or powered off earlier."""
        self.scheduler.schedule(delay_us, self._restart, self.incarnation)

    def _restart(self, incarnation: int) -> None:
        node = self.network.nodes[self.node_id]  # another node may have taken over the host
        if node.incarnation == incarnation and node.powered:
            node.start()

    def power_off(self, torn: bool = False) -> None:
        """Cut the host's power. Unsynced data is lost, and peers are not notified.

        torn: the power fails in the middle of a write, so each log loses only its last write.
        """
        if self.running:
            self._stop("power-loss")
        elif not self.powered:
            return
        self.powered = False
        self.power_losses += 1
        self._observe_lost(self.disk.power_loss(torn))
        self.disk.undo_changes()

    def lose_disk(self) -> None:
        """Replace the host with one that has an empty disk. The new host is powered off."""
        self.power_off()
        self._observe_lost(self.disk.wipe())

    def lose_files(self, names: list[str]) -> None:
        """Lose these files permanently, because one of the host's disks has failed."""
        self._observe_lost(self.disk.wipe(names))

    def lose_log_directory(self) -> None:
        """Fail the log directory. The process ends, and unsynced data is lost."""
        self._end_by_disk("log directory", BROKEN)

    def pause(self) -> None:
        """Stop handling timers and messages. Do nothing if the process is paused or not running."""
        if self.running and not self.paused:
            self.network.links.wake()
            self.paused = True
            self.observe("node-paused")

    def resume(self) -> None:
        """End a pause and handle the backlog."""
        if not self.paused:
            return
        self.paused = False
        self.observe("node-resumed")
        backlog = [entry for entry in self.backlog if entry[CALLBACK] is not None]
        self.backlog = []
        timers = [entry for entry in backlog if not isinstance(entry, UnreadMessage)]
        messages = [entry for entry in backlog if isinstance(entry, UnreadMessage)]
        stream = self.simulation.streams(f"node {self.node_id}")
        unread = dict.fromkeys(message.connection for message in messages)
        of_plugins = [
            connection for connection in unread if isinstance(connection, Connection) and connection.is_plugins
        ]
        connections = stream.shuffled([connection for connection in unread if connection not in of_plugins])
        for plugin_connection in of_plugins:  # they must not change the order of the others
            connections.insert(
                self.simulation.streams(f"plugin node {self.node_id}").between(0, len(connections)), plugin_connection
            )
        reading_order = {connection: position for position, connection in enumerate(connections)}
        messages.sort(key=lambda message: reading_order[message.connection])
        for entry in [*timers, *messages] if stream.bits(1) else [*messages, *timers]:
            self.scheduler.reschedule(entry)

    def slow_down(self, delay_us: int) -> None:
        """Add `delay_us` to the time that each message takes. A negative value removes it again."""
        self.network.links.wake()
        self.message_us = max(0, self.message_us + delay_us)
        if self.message_us and self.waiting is None:
            self.waiting = deque()
        elif not self.message_us and not self.waiting:
            self.waiting = None

    def move_clock(self, by_us: int) -> None:
        """Move the wall clock forward, or backward if `by_us` is negative."""
        self.network.links.wake()
        self.wall_offset_us += by_us

    def _stop(self, how: str) -> None:
        if not self.running:
            return
        self.network.links.wake()
        self.observe_derived_state()
        self.on_stop(how)
        self.running = False
        self.paused = False
        self.incarnation += 1
        self.backlog.clear()
        self.waiting = deque() if self.message_us else None
        self.handlers.clear()
        self.send_witnesses.clear()
        self.observe("node-stopped", value={"how": how})
        self.network.node_stopped(self, closes_sockets=how != "power-loss")
        self.disk.drop_stalled_fsyncs()
        self.recover_logs()

    def recover_logs(self) -> None:
        """Truncate the logs at the corrupt entries that a starting process finds."""
        if any(isinstance(file, LogFile) and file.damaged for file in self.disk.files.values()):
            self._observe_lost(self.disk.recover(self.first_checked_offsets()))

    def first_checked_offsets(self) -> Mapping[str, int]:
        """Return the logs that a starting process does not check whole, and where it begins with each."""
        return {}

    @property
    def log_jitter(self) -> Stream:
        """The jitter of the fsyncs in a broker's log directories. The quorum's fsyncs do not depend on their number."""
        return self.simulation.streams(f"log directories {self.node_id}")

    def _on_disk_failure(self, file: str) -> None:
        if not self._disk_has_failed:
            self._disk_has_failed = True
            soon_us = self.simulation.streams(f"node {self.node_id}").below(HALT_US)
            self.schedule(soon_us, self._end_by_disk, file, self.disk.failure)

    def _end_by_disk(self, file: str, failure: str) -> None:
        """End the process, if it is running, because a write to the file has failed."""
        if self.running:
            self.observe("disk-failed", key=file, value={"failure": failure})
            self.kill()
            self._observe_lost(self.disk.lose_failed(file, failure))
            if self.disk.failure is None:
                self.restart_in(HALT_US)  # the disk was repaired before the process ended

    def _observe_lost(self, losses: list[tuple[str, dict[str, Any]]]) -> None:
        for file, lost in losses:
            self.observe("disk-lost", key=file, value=lost)

    def on_start(self) -> None:
        """Build the in-memory state from the disk."""
        raise NotImplementedError

    def on_stop(self, how: str) -> None:
        """Called just before the process ends. It must not send messages. `how`: kill, shutdown or power-loss."""

    # --- messages -------------------------------------------------------------------------------------------------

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
        """Send a request and call `callback(response, *context)` once. After a disconnect or timeout, response is None.

        on_idle_end: pass this if the client repeats the same request after an empty response. The poll may then become
        idle (see `long_poll`). When the idle period ends, this is called with the time of the last response.

        Requests for one (destination, channel) share an ordered connection, like those of one NetworkClient in Kafka.
        """
        if type(request) in self.send_witnesses:
            self.send_witnesses[type(request)](destination, request)
        self.network.request(self, destination, channel, request, timeout_us, callback, context, on_idle_end)

    def request_at(
        self,
        destination: int,
        address: str,
        channel: str,
        request: Any,
        timeout_us: int,
        *call: Any,
        on_idle_end: Callable[[int], None] | None = None,
    ) -> None:
        """Like `request`, to an address. It times out if the node is not there. call: the callback and its context."""
        node = self.network.nodes.get(destination)
        if node is not None and node.address == address:
            self.request(destination, channel, request, timeout_us, *call, on_idle_end=on_idle_end)
        else:
            self.schedule(timeout_us, call[0], None, *call[1:])

    def send(self, destination: int, channel: str, request: Any) -> None:
        """Send a request that has no response (acks=0)."""
        self.network.request(self, destination, channel, request, 0, None, (), None)

    def end_stream(self, connection: Connection) -> None:
        """Call `on_stream_end` after the messages that are already queued."""
        if self.waiting is not None:
            self.enqueue_message(self.on_stream_end, connection)
        else:
            self.on_stream_end(connection)

    def on_stream_end(self, connection: Connection) -> None:
        """Called when the client of a stream (`Network.open`) has closed it or has died. See `Reply.when_closed`."""
        if connection.on_close is not None:
            connection.on_close(connection)

    def deliver(self, request: Any, reply: Reply) -> None:
        """Pass a request to its handler. Without a handler, refuse the connection like a port that is not open yet."""
        if self.stalls is not None and self.stalls.enqueue_if_blocked(self, request, reply):
            return
        handler = self.handlers.get(type(request))
        if handler is None:
            reply.connection.refuse()
            return
        if reply.correlation >= 0 and reply.connection.alive:
            reply.connection.unanswered[reply.correlation] = request
        witness = self.network.links.witnesses.get(type(request))
        if witness is None:
            handler(request, reply)
        else:
            witness.request(self.node_id, handler, request, reply)

    # --- recording the history ------------------------------------------------------------------------------------

    def observe(
        self, f: str, key: str | None = None, value: Any = None, error: str | None = None, **epochs: int
    ) -> None:
        """Record an observation in the history. `fencepost.histories.vocabulary` lists the names and fields."""
        scheduler = self.scheduler
        if scheduler.due_witnesses:
            scheduler.record_changes()
        self.simulation.recorder.observe(scheduler.now_us, f, self.node_id, key, value, error, epochs or None)
        if scheduler.probes is not None and f in scheduler.probes.observations:
            scheduler.probes.observed(f, self.node_id)

    def observe_derived_state(self) -> None:
        """Record the process's indexes and other derived state. Called before it stops, and at the end of the run."""

    def observe_caches(self) -> None:
        """Record the caches that follow their source with a delay. Called at the end of the run."""

    @property
    def late_answers(self) -> int:
        """The number of requests that timed out, and that this node has answered since."""
        return sum(correlation not in connection.unanswered for connection, correlation, _ in self.overdue)

    def observe_unanswered(self) -> None:
        """Record the requests that timed out and that this process still has not answered. Called at the end."""
        for connection, correlation, time_us in self.overdue:
            request = connection.unanswered.get(correlation)
            if request is not None and connection.server_incarnation == self.incarnation:
                self.observe(
                    "request-unanswered",
                    value={
                        "request": type(request).__name__,
                        "from": connection.client.node_id,
                        "timed_out_us": time_us,
                    },
                )

    def observe_promise(self, what: str, promised: Any, durable: Any) -> None:
        """Record a promise in a message that is being sent, and how much of it a power loss would leave."""
        self.observe("promise", value={"what": what, "promised": promised, "durable": durable})

    def at_point(self, name: str) -> None:
        """Report that the node has hit a failpoint. The nemesis may have a fault waiting for it.

        The fault is injected after the current event, so a crash never interrupts a handler.
        """
        failpoint_hook = self.simulation.failpoint_hook
        if failpoint_hook is not None:
            failpoint_hook(name, self.node_id)
