"""The event loop: asyncio's own, with the simulation's clock and connections.

`scheduler.block` lets the host and the other threads run, and `scheduler.refuse` ends the process because it does
something that cannot be simulated. A *turn* is one iteration of the loop.

The seed varies what asyncio leaves open: the order of timers that are due at the same time, the order of connections
that have data, when a thread's result arrives, and how late the loop wakes up. Callbacks of `call_soon` keep their
order, because asyncio promises that.
"""

import asyncio
import errno
import gc
import signal
from typing import Any

from . import frames, unsupported
from .connections import GuestConnection, Server, broker_at, other_service
from .patching import rebind, set_attribute
from .scheduler import Runner, scheduler

#: A loop may take this many turns without waiting for anything.
MOST_BUSY_TURNS = 200_000
#: A turn takes this long. After so many without waiting it takes longer, so that a loop that polls gets somewhere.
_TURN_US, _QUICK_TURNS, _SLOW_TURN_US = 10, 1_024, 1_000
#: The host gets its turn after at most so many.
_TURNS_PER_STEP = 16
#: Delays count from the next tick, as with a coarse clock. So equal ones that begin together end at the same time.
_TICK_US = 1_000
#: Timers for the same time are spread over this, which is less than the clock's resolution.
_TIE_S, _RESOLUTION_S = 1e-7, 5e-7
_MOST_WAKE_UP_US = 100
#: Refusals in a row take longer and longer, because aiokafka connects again without a pause, which is costly to run.
_HANDSHAKE_S, _SLOWEST_REFUSAL_S = 0.0001, 0.05
#: (generation, turns between its garbage collections). Python would count allocations, which differ between processes.
_COLLECTIONS = ((2, 16_384), (1, 1_024), (0, 64))
#: What the other ways to do input and output are used for.
_UNSUPPORTED = {
    unsupported.WATCHED_FILE: (
        *("add_reader", "add_writer", "connect_read_pipe", "connect_write_pipe", "connect_accepted_socket"),
        *("sock_accept", "sock_recv", "sock_recv_into", "sock_recvfrom", "sock_sendall", "sock_sendto"),
    ),
    unsupported.OTHER_SERVICE.with_detail("by UDP"): ("create_datagram_endpoint",),
    unsupported.OTHER_SERVICE.with_detail("by a Unix socket"): ("create_unix_connection",),
    unsupported.CHILD_PROCESS: ("subprocess_exec", "subprocess_shell"),
    unsupported.TLS: ("start_tls",),
}


class VirtualLoop(asyncio.BaseEventLoop):
    """An asyncio event loop with the simulation's clock and connections.

    `BaseEventLoop` leaves the waiting to its `_selector`, which is the loop itself here.
    """

    _ready: Any

    def __init__(self) -> None:
        super().__init__()
        self._selector, self._clock_resolution = self, _RESOLUTION_S
        self._readable: list[GuestConnection] = []
        self._waiting: Runner | None = None
        self._signals: set[int] = set()
        self._turns = self._busy_turns = self._refusals = 0

    def time(self) -> float:
        return scheduler.now_us / 1_000_000

    def call_later(self, delay: float, callback: Any, *args: Any, context: Any = None) -> Any:  # type: ignore[override]
        tick_us = -(-scheduler.now_us // _TICK_US) * _TICK_US if delay > 0 else scheduler.now_us
        return self.call_at(tick_us / 1_000_000 + delay, callback, *args, context=context)

    def call_at(self, when: float, callback: Any, *args: Any, context: Any = None) -> Any:  # type: ignore[override]
        return super().call_at(when + scheduler.random.random() * _TIE_S, callback, *args, context=context)

    def select(self, timeout_s: float | None) -> list[GuestConnection]:
        """Wait for at most this time, and return the connections that have input."""
        self._turns += 1
        if self._turns % _COLLECTIONS[-1][1] == 0:
            gc.collect(next(generation for generation, turns in _COLLECTIONS if self._turns % turns == 0))
        if timeout_s == 0 or self._readable or self._ready:
            self._take_turn()
        else:
            self._busy_turns, self._waiting = 0, scheduler.current
            try:
                scheduler.block(scheduler.deadline_us(timeout_s and max(timeout_s - _TIE_S, _TIE_S)))
            finally:
                self._waiting = None
        readable, self._readable = self._readable, []
        if len(readable) > 1:
            scheduler.random.shuffle(readable)
        return readable

    def _take_turn(self) -> None:
        """Count an iteration of the event loop that does not wait.

        Some of those let virtual time pass, because a busy loop would otherwise stop the clock.
        """
        self._busy_turns += 1
        if self._busy_turns > MOST_BUSY_TURNS:
            stack = [
                (frame.f_code.co_filename, frame.f_lineno)
                for handle in self._ready
                if isinstance(task := getattr(handle._callback, "__self__", None), asyncio.Task)
                for frame in task.get_stack()
            ]
            limit = f"the limit is {MOST_BUSY_TURNS:,} turns in a row"
            scheduler.refuse(unsupported.BUSY_LOOP.at(frames.place(stack)).with_detail(limit), has_place=True)
        if self._busy_turns % _TURNS_PER_STEP == 0:
            turn_us = _TURN_US if self._busy_turns < _QUICK_TURNS else _SLOW_TURN_US
            scheduler.block(scheduler.now_us + _TURNS_PER_STEP * turn_us, is_idle=False)
        elif scheduler.has_sent or scheduler.is_another_due():
            scheduler.block(scheduler.now_us + _TURN_US, is_idle=False)

    def _process_events(self, readable: list[GuestConnection]) -> None:
        for connection in readable:
            self.call_soon(connection.deliver)

    def _on_input(self, connection: GuestConnection) -> None:
        if connection not in self._readable:
            self._readable.append(connection)
        if self._waiting is not None:
            scheduler.wake(self._waiting)

    def _write_to_self(self) -> None:
        """Wake the event loop after a seeded delay, because another thread has added a callback."""
        scheduler.require_known_thread()
        if self._waiting is not None:
            scheduler.wake(self._waiting, scheduler.random.randint(1, _MOST_WAKE_UP_US))

    async def create_connection(self, protocol_factory: Any, host: Any = None, port: Any = None, **options: Any) -> Any:
        if (broker := broker_at(host)) is None:
            scheduler.refuse(other_service(host or "a socket of its own", port))
        if options.get("ssl"):
            scheduler.refuse(unsupported.TLS)
        connection = GuestConnection(self, broker, self._on_input)
        try:
            is_accepted = await connection.accepted
            self._refusals = 0 if is_accepted else self._refusals + 1
            await asyncio.sleep(min(_HANDSHAKE_S * max(1, self._refusals**2), _SLOWEST_REFUSAL_S))
            if not is_accepted:
                address = connection.get_extra_info("peername")
                raise ConnectionRefusedError(errno.ECONNREFUSED, f"Connect call failed {address}")
            connection.set_protocol(protocol := protocol_factory())
            protocol.connection_made(connection)
        except BaseException:
            connection.close()
            raise
        return connection, protocol

    async def sock_connect(self, sock: Any, address: Any) -> None:
        sock.connect(address)  # `guards` refuses it, and says why

    async def create_server(self, protocol_factory: Any, host: Any = None, port: Any = None, **_: Any) -> Any:
        return Server(self, port)

    async def create_unix_server(self, *_: Any, **__: Any) -> Any:
        return Server(self, None)

    def add_signal_handler(self, sig: int, callback: Any, *args: Any) -> None:  # type: ignore[override]
        try:
            signal.signal(sig, lambda *_: self.call_soon_threadsafe(callback, *args))
        except (OSError, ValueError) as error:
            raise RuntimeError(str(error)) from None
        self._signals.add(sig)

    def remove_signal_handler(self, sig: int) -> bool:
        if sig not in self._signals:
            return False
        self._signals.remove(sig)
        signal.signal(sig, signal.default_int_handler if sig == signal.SIGINT else signal.SIG_DFL)
        return True

    def close(self) -> None:
        super().close()
        for number in list(self._signals):
            self.remove_signal_handler(number)


def install() -> None:
    """Make every loop that asyncio creates a virtual one, and refuse to run any other."""
    for what, names in _UNSUPPORTED.items():
        for name in names:
            setattr(VirtualLoop, name, scheduler.refusing(what))
    real_loop, events = asyncio.SelectorEventLoop, asyncio.events
    for policy in vars(asyncio.unix_events).values():
        if getattr(policy, "_loop_factory", None) is real_loop:
            set_attribute(policy, "_loop_factory", VirtualLoop)
    real_set_running = events._set_running_loop

    def set_running(loop: asyncio.AbstractEventLoop | None) -> None:
        if loop is not None and not isinstance(loop, VirtualLoop):
            scheduler.refuse(unsupported.OTHER_LOOP.with_detail(type(loop).__module__.partition(".")[0]))
        real_set_running(loop)

    rebind({real_loop: VirtualLoop, real_set_running: set_running})
