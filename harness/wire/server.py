"""Serves a simulated cluster on real TCP ports, in real time, so that any Kafka client can connect to it.

The simulation is a `WireExecution`, which has no sockets. One thread gives it each new connection and all received
bytes (`take`), runs the events that are due, sends the responses, and sleeps until the next event or input.

Virtual time follows the wall clock. If the machine cannot keep up, virtual time does not catch up beyond
`MAX_CATCH_UP_US`. Otherwise brokers would expire the sessions of clients whose heartbeats wait in our sockets.
"""

import contextlib
import selectors
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any, Protocol, Self

from fencepost.harness.runtime.clock import Clock
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.ports import Port, Ports
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.security.tls import ABANDONED, CLIENT_NAME, Authority, TlsConnection
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault

LOOPBACK = "127.0.0.1"
MAX_CATCH_UP_US = 200_000

#: Events this close run without a sleep, which would take longer than the few hops of a request.
AHEAD_US = 3_000
_READ_BYTES = 1 << 20


@dataclass(slots=True)
class Lag:
    """How far the simulation was behind the wall clock.

    max_us: the longest delay of an event or a request.
    skipped_us: the real time that virtual time has left out.
    """

    max_us: int = 0
    skipped_us: int = 0


@dataclass(slots=True, eq=False)
class _Client:
    number: int
    socket: socket.socket
    tls: TlsConnection | None
    #: None for a connection on which Fencepost writes.
    instance: int | None
    unsent: bytearray = field(default_factory=bytearray)
    is_closing: bool = False


class SocketWatcher(Protocol):
    """Sees the sockets of one instance's clients. It is called with the cluster's lock."""

    def on_connection(self, connection: socket.socket) -> None: ...
    def on_data(self, connection: socket.socket) -> None: ...


class WireServer:
    """A simulated cluster that Kafka clients can connect to. As a context manager it serves in a thread of its own.

    spec: or a run that has begun, and has no open connection.
    host: the address to listen on.
    advertised_host: the one that clients are given, if it differs.
    port: the first of consecutive ports, one for each instance and broker; 0 takes free ones.
    clock: that of the clients, if it is not the machine's. The server closes it.
    authority: set it before `start` to make clients use TLS.
    watchers: by instance. They do not see Fencepost's own connections.
    identify: returns the instance that a new connection belongs to, given that of its port.
    has_unseen_clients: `identify` sets it if it had only the port to go by.
    error: the exception that stopped the cluster, if any. It is a bug in Fencepost.
    Raises InputError if the cluster cannot start or listen.
    """

    is_real_time = True

    def __init__(
        self,
        spec: WireSpec | WireExecution,
        host: str = LOOPBACK,
        port: int = 0,
        advertised_host: str | None = None,
        clock: Clock | None = None,
    ) -> None:
        self.clock = clock or Clock()
        self.execution = WireExecution(spec) if isinstance(spec, WireSpec) else spec
        self.lag = Lag()
        self.error: Exception | None = None
        self.authority: Authority | None = None
        self.watchers: dict[int | None, list[SocketWatcher]] = {}
        self.identify: Callable[[socket.socket, int], int] = lambda _, instance: instance
        self.has_unseen_clients = False
        #: What the cluster has to send: (connection, bytes), or (connection, None) to close it.
        self._output = self.execution.gateway.output = list[tuple[int, bytes | None]]()
        self._selector = selectors.DefaultSelector()
        self._ports = Ports(self.execution, self.clock, self._selector, host, advertised_host or host, port)
        self._clients: dict[int, _Client] = {}
        self._accepted = 0
        self._lock = threading.RLock()
        self._thread = threading.Thread(target=self._serve, name="fencepost cluster", daemon=True)
        self._is_stopping = False
        #: When the thread wakes by itself, on the clock of `_next_real_us`.
        self._wakes_us = 0
        self._woken, self._waker = socket.socketpair()
        self._waker.setblocking(False)
        self._selector.register(self._woken, selectors.EVENT_READ)
        self._set_clock()
        try:
            self._ports.update()
        except InputError:
            self._close_sockets()
            raise

    # --- for other threads --------------------------------------------------------------------------------------------

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def start(self) -> None:
        """Begin to serve."""
        self._set_clock()
        self._thread.start()

    def stop(self) -> None:
        """Close all sockets. Afterwards `execution` is the caller's, for example to `finish` it."""
        if not self._is_stopping:
            with self.locked():
                self._is_stopping = True
            if self._thread.ident is not None:
                self._thread.join()
            self._close_sockets()
            self.execution.gateway.output = None

    def bootstrap_servers(self, instance: int = 0) -> str:
        """Return the value of bootstrap.servers for an application instance, counted from 0."""
        name, ports = self._ports.advertised_host, self._ports.of_brokers.values()
        host = f"[{name}]" if ":" in name else name
        with self._lock:
            return ",".join(f"{host}:{port.number}" for port in ports if port.instance == instance)

    def entry(self, instance: int) -> tuple[str, int]:
        """Return the one host and port through which an instance reaches a live broker. Raises InputError."""
        with self._lock:
            number = self._ports.entry(instance).number
            self._wake()  # to select on a new port
            return self._ports.advertised_host, number

    def address(self, instance: int, broker_id: int) -> tuple[str, int]:
        """Return the host and the port on which a broker listens for an instance."""
        with self._lock:
            return self._ports.host, self._ports.of_brokers[instance, broker_id].number

    def connect(self, instance: int, broker_id: int) -> socket.socket:
        """Return a connection for Fencepost's own requests, which needs no TLS and no login. Raises OSError."""
        with self.locked() as execution:
            if self._is_stopping or self.error is not None or execution.refuses(instance, broker_id):
                raise ConnectionRefusedError(f"broker {broker_id} does not listen")
            ours, theirs = socket.socketpair()
            execution.trust(self._add_client(theirs, self._ports.of_brokers[instance, broker_id], None, is_own=True))
        return ours

    def sockets_of(self, instance: int) -> list[socket.socket]:
        """Return the cluster's end of each connection of an instance, without Fencepost's own."""
        with self._lock:
            return [client.socket for client in self._clients.values() if client.instance == instance]

    @contextlib.contextmanager
    def locked(self) -> Iterator[WireExecution]:
        """Hold the cluster at the current time, to read or change it. Keep the block short, because clients wait."""
        with self._lock:
            is_serving = self._thread.is_alive() and not self._is_stopping and self.error is None
            is_serving = is_serving and threading.current_thread() != self._thread
            try:
                if is_serving:
                    self._catch_up()
                yield self.execution
                if is_serving:
                    # A stall during the block counts as lag too.
                    self._catch_up()
                    self._run_due()
                    self._ports.update()
            finally:
                if self._is_stopping or self._output or self._next_real_us() < self._wakes_us:
                    self._wake()

    def inject(self, faults: Sequence[Fault | dict[str, Any]]) -> None:
        """Add faults, whose times count from now. Those at time 0 have begun on return. Raises InputError."""
        with self.locked() as execution:
            execution.inject(faults)

    def end_faults(self) -> None:
        """End all faults, and cancel those that have not begun."""
        with self.locked() as execution:
            execution.take(Kind.END_FAULTS)

    def skip(self, time_us: int) -> None:
        """Let this much virtual time pass at once. No client should be connected, because its timers do not follow."""
        with self.locked() as execution:
            execution.run_until(execution.cluster.now_us + time_us)
            self._set_clock()

    def ask(self, instance: int, broker_id: int, request: bytes, timeout_s: float) -> bytes:
        """Send a frame on a new connection, and return the frame that answers it. Raises OSError."""
        with (
            self.connect(instance, broker_id) as connection,
            connection.makefile("rb") as responses,
            self.clock.limiting(connection, timeout_s),
        ):
            connection.sendall(request)
            length = int.from_bytes(head := responses.read(4))
            response = responses.read(length)
        if not length or len(response) < length:
            raise ConnectionError("the connection was closed")
        return head + response

    def monotonic_s(self) -> float:
        """Return the monotonic time on which the clients' timeouts count."""
        return self.clock.monotonic_ns() / 1e9

    def time_ms(self) -> int:
        """Return the clients' wall clock."""
        return self.clock.time_ns() // 1_000_000

    def sleep(self, seconds: float) -> None:
        """Let this much time pass."""
        self.clock.sleep(seconds)

    def in_background(self, work: Callable[[], None]) -> threading.Thread:
        """Begin work that waits only in `sleep` and `ask`."""
        thread = threading.Thread(target=work, name="fencepost background", daemon=True)
        thread.start()
        return thread

    # --- time ---------------------------------------------------------------------------------------------------------

    def _set_clock(self) -> None:
        """Make the current virtual time the current real time."""
        self._clock_set_us = self.execution.cluster.now_us
        self._zero_us = self.clock.monotonic_ns() // 1000 - self._clock_set_us
        self.execution.take(Kind.CLOCK, data=self.time_ms())

    def _now_us(self) -> int:
        return self.clock.monotonic_ns() // 1000 - self._zero_us

    def _next_real_us(self) -> int:
        """Return when the next event is due, on the clients' monotonic clock."""
        return self.execution.cluster.simulation.scheduler.next_us + self._zero_us

    def _catch_up(self, due_us: int | None = None) -> None:
        """Advance to the wall clock.

        due_us: when this should have happened, if that is before the next event.
        """
        cluster, now_us = self.execution.cluster, self._now_us()
        next_us = cluster.simulation.scheduler.next_us
        late_us = now_us - (next_us if due_us is None else min(next_us, due_us))
        self.lag.max_us = max(self.lag.max_us, late_us)
        if late_us > MAX_CATCH_UP_US:
            skipped_us = late_us - MAX_CATCH_UP_US // 2
            self.lag.skipped_us += skipped_us
            self._zero_us += skipped_us
            real_ms = self.time_ms()
            cluster.run_until(max(cluster.now_us, now_us - skipped_us))
            self.execution.take(Kind.CLOCK, data=real_ms)
        elif now_us > cluster.now_us:
            cluster.run_until(now_us)

    def _run_due(self) -> None:
        scheduler = self.execution.cluster.simulation.scheduler
        end_us = self._now_us() + AHEAD_US
        while (next_us := scheduler.next_us) <= end_us:
            scheduler.run_until(next_us)

    def _wake(self) -> None:
        with contextlib.suppress(OSError):
            self._waker.send(b"\0")

    def _serve(self) -> None:
        scheduler, events = self.execution.cluster.simulation.scheduler, self.execution.recorder.events
        ready: list[tuple[selectors.SelectorKey, int]] = []
        try:
            while True:
                woken_us = self._now_us()
                with self._lock:
                    if self._is_stopping:
                        return
                    known = len(events)
                    self._catch_up(max(woken_us, self._clock_set_us))
                    self._handle(ready)
                    self._run_due()
                    # The cluster's own heartbeats wake no client. A signal to a process comes with an event.
                    while (
                        not self._output
                        and len(events) == known
                        and self.clock.jump_quietly(1000 * self._next_real_us())
                    ):
                        self._run_due()
                    self._send_output()
                    self._ports.update()
                    sleep_us, self._wakes_us = scheduler.next_us - self._now_us(), self._next_real_us()
                ready = self.clock.select(self._selector, max(0, sleep_us) / 1_000_000)
        except Exception as error:
            with self._lock:
                self.error = error
                self.execution.context.note_gap(f"the simulated cluster crashed: {type(error).__name__}: {error}")
                self._close_sockets()

    # --- connections --------------------------------------------------------------------------------------------------

    def _handle(self, ready: list[tuple[selectors.SelectorKey, int]]) -> None:
        for key, events in ready:
            if isinstance(key.data, Port):
                self._accept(key.data)
            elif key.data is None:
                self._woken.recv(_READ_BYTES)
            else:
                if events & selectors.EVENT_WRITE:
                    self._flush(key.data)
                if events & selectors.EVENT_READ and key.data.number in self._clients:
                    self._read(key.data)

    def _accept(self, port: Port) -> None:
        try:
            accepted = port.socket.accept()[0]
        except OSError as error:
            if port.is_listening and not isinstance(error, BlockingIOError | ConnectionError):
                self.execution.context.note_gap(f"a connection could not be accepted: {error.strerror}")
                self._ports.switch(port)  # this resets the waiting connections
            return
        with contextlib.suppress(OSError):
            accepted.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.clock.on_connection(accepted)
        instance = self.identify(accepted, port.instance)
        broker_id = self.execution.live_broker(instance) if port.broker_id is None else port.broker_id
        # If all brokers refuse it, the simulated network closes the connection.
        own = self._ports.of_brokers[instance, self.execution.cluster.brokers[0] if broker_id is None else broker_id]
        self._add_client(accepted, own, None if self.authority is None else TlsConnection(self.authority))

    def _add_client(self, connected: socket.socket, port: Port, tls: TlsConnection | None, is_own: bool = False) -> int:
        connected.setblocking(False)
        self._accepted += 1
        client = self._clients[self._accepted] = _Client(
            self._accepted, connected, tls, None if is_own else port.instance
        )
        for watcher in self.watchers.get(client.instance, ()):
            watcher.on_connection(connected)
        self._selector.register(connected, selectors.EVENT_READ, client)
        self.execution.take(Kind.OPEN, client.number, [port.instance, port.broker_id])
        return client.number

    def _read(self, client: _Client) -> None:
        try:
            data = client.socket.recv(_READ_BYTES)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if data:
            for watcher in self.watchers.get(client.instance, ()):
                watcher.on_data(client.socket)
        if not data:
            if client.tls is not None and client.tls.is_shaking_hands:
                self.execution.context.shut_out[ABANDONED] = None
            self._close(client)
        elif client.tls is not None and not client.is_closing:
            self._decrypt(client, client.tls, data)
        elif not client.is_closing:
            self.execution.take(Kind.DATA, client.number, data)

    def _decrypt(self, client: _Client, tls: TlsConnection, data: bytes) -> None:
        had_certificate, plain = tls.has_certificate, tls.decrypt(data)
        if tls.has_certificate and not had_certificate:
            self.execution.take(Kind.IDENTITY, client.number, [f"User:CN={CLIENT_NAME}", False])
        self.execution.take(Kind.DATA, client.number, plain)
        if tls.problem:
            self.execution.context.refuse_client(tls.problem)
        if tls.problem is not None:
            client.is_closing = True
            self.execution.take(Kind.CLOSE, client.number)
        client.unsent += tls.encrypt(b"")
        self._flush(client)

    def _send_output(self) -> None:
        output = list(self._output)
        self._output.clear()
        limit = self.execution.wire_spec.limits.unsent_bytes
        for number, data in output:
            client = self._clients.get(number)
            if client is not None and len(client.unsent) > limit:
                self.execution.context.note_gap(f"a client left more than {limit:,} bytes of responses unread")
                self._close(client)
            elif client is not None:
                client.unsent += (data or b"") if client.tls is None else client.tls.encrypt(data)
                client.is_closing |= data is None
                self._flush(client)

    def _flush(self, client: _Client) -> None:
        try:
            if client.unsent:
                del client.unsent[: client.socket.send(client.unsent)]
        except BlockingIOError:
            pass
        except OSError:
            client.unsent.clear()  # the requests that the client sent before it closed are still to be read
        if client.is_closing and not client.unsent:
            self._close(client)
        else:
            events = selectors.EVENT_READ | (selectors.EVENT_WRITE if client.unsent else 0)
            self._selector.modify(client.socket, events, client)

    def _close(self, client: _Client) -> None:
        del self._clients[client.number]
        self._selector.unregister(client.socket)
        client.socket.close()
        if not client.is_closing:
            self.execution.take(Kind.CLOSE, client.number)

    def _close_sockets(self) -> None:
        for client in self._clients.values():
            client.socket.close()
        self._clients.clear()
        self._ports.close()
        self._woken.close()
        self._waker.close()
        self._selector.close()
        self.clock.close()
