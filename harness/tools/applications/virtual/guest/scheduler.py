"""Runs an application's threads one at a time, and lets the simulation (the host) advance when all of them wait.

A thread waits in `block`. The scheduler then chooses one of the threads that are due, by the seed, and releases the
lock on which that thread waits. If none is due, it sends the host WAIT with the earliest time at which one will be. The
host answers with the new time and its messages, such as a broker's bytes or a signal.
"""

import _thread
import contextlib
import os
import random
import signal
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

from . import channel, frames
from .unsupported import NATIVE_THREAD, Unsupported

#: A thread that reads the clock this often without waiting is waiting for the clock.
_READS_PER_STEP = 1_000


class Runner:
    """A thread of the application, as the deterministic scheduler knows it.

    wake_us: when it is to go on; None if only another thread or the host can wake it.
    is_idle: the host may wake it a little late.
    baton: the real lock on which it waits for its turn.
    """

    def __init__(self) -> None:
        self.ident = _thread.get_ident()
        self.wake_us: int | None = 0
        self.is_idle = False
        self.baton = _thread.allocate_lock()
        self.baton.acquire()


class Scheduler:
    """Keeps one application process in lockstep with the simulation.

    now_us: the virtual time.
    random: decides all that the seed varies in this process.
    handlers: what to do with each kind of message from the host.
    has_sent: the host has yet to act on a message.
    on_resume: is called in each thread that has waited.
    on_wait: is called before the host lets others run.
    """

    def __init__(self) -> None:
        self.now_us = 0
        self.random = random.Random(0)
        self.main = self.current = Runner()
        self.runners = [self.main]
        self.handlers: dict[str, Callable[..., None]] = {channel.SIGNAL: self._on_signal}
        self.has_sent = False
        self.on_resume: Callable[[], None] | None = None
        self.on_wait: Callable[[], None] | None = None
        self._host: channel.Channel | None = None
        self._signals: list[int] = []
        self._reads = 0
        self._has_waited = self._is_clock_stopped = False

    def attach(self, host: channel.Channel) -> str:
        """Join the simulation, and return the seed of this process."""
        self._host, self._reads, self.main.ident = host, 0, _thread.get_ident()
        self.now_us, seed = self._ask(channel.HELLO)
        self.random.seed(f"{seed} scheduler")
        return str(seed)

    def send(self, *message: Any) -> None:
        """Queue a message for the simulation. It is sent when the process waits or ends."""
        self.has_sent = True
        if self._host is not None:
            self._host.add(*message)

    def tell(self, *message: Any) -> None:
        """Send a message to the simulation at once."""
        if self._host is not None:
            self._host.add(*message)
            self.flush()

    def flush(self) -> None:
        """Send the queued messages to the simulation."""
        if self._host is not None:
            try:
                self._host.flush()
            except OSError:
                os._exit(1)

    def refuse(self, what: Unsupported, has_place: bool = False) -> NoReturn:
        """End the process, because it does what cannot be simulated. An exception could be caught and ignored."""
        stack = [(frame.f_code.co_filename, frame.f_lineno) for frame in frames.callers()]
        self.tell(channel.UNSUPPORTED, *(what if has_place else what.at(frames.place(stack))))
        os._exit(1)

    def refusing(self, what: Unsupported) -> Callable[..., NoReturn]:
        """Return a function that ends the process, with the message that `what` cannot be simulated."""
        return lambda *_, **__: self.refuse(what)

    def read_clock_us(self) -> int:
        """Return the virtual time. As with a real clock, a later reading is a little later."""
        if self._is_clock_stopped:
            return self.now_us
        self._reads += 1
        # What libraries do when they are imported must not matter, because some are imported before the run.
        if self._has_waited:
            self.now_us += 1
        if self._reads >= _READS_PER_STEP and self._host is not None and _thread.get_ident() == self.current.ident:
            self._exchange(self.now_us + _READS_PER_STEP, is_idle=False)
        return self.now_us

    @contextlib.contextmanager
    def stopped_clock(self) -> Iterator[None]:
        """Let Fencepost's own work in this process read the clock without changing the run."""
        was_stopped, self._is_clock_stopped = self._is_clock_stopped, True
        try:
            yield
        finally:
            self._is_clock_stopped = was_stopped

    def deadline_us(self, seconds: float | None) -> int | None:
        """Return the time after so many seconds, or None for no limit."""
        return None if seconds is None else self.now_us - int(-seconds * 1_000_000 // 1)  # rounded up

    def sleep(self, seconds: float) -> None:
        """Sleep in virtual time. It replaces `time.sleep`."""
        if seconds < 0:
            raise ValueError("sleep length must be non-negative")
        end_us = max(self.deadline_us(seconds) or 0, self.now_us + 1)
        while self.now_us < end_us:
            self.block(end_us)

    def block(self, until_us: int | None, is_idle: bool = True) -> None:
        """Block the current thread until this virtual time, or until `wake`. A handled signal also ends the wait."""
        me = self.current
        self.require_known_thread()
        me.wake_us, me.is_idle = until_us, is_idle
        if self._pass_on() is not me:
            me.baton.acquire()
        if self.on_resume is not None:
            self.on_resume()
        while me is self.main and self._signals:
            signal.raise_signal(self._signals.pop(0))

    def wake(self, runner: Runner, delay_us: int = 0) -> None:
        """End a thread's `block` after this delay, at the latest."""
        self.require_known_thread()
        if runner.wake_us is None or runner.wake_us > self.now_us + delay_us:
            runner.wake_us, runner.is_idle = self.now_us + delay_us, False

    def leave(self) -> None:
        """Note that the current thread ends."""
        self.runners.remove(self.current)
        self._pass_on()

    def is_another_due(self) -> bool:
        """Return whether a thread other than the current one could run."""
        return len(self.runners) > 1 and any(runner is not self.current for runner in self._due())

    def require_known_thread(self) -> None:
        """Refuse a thread that `threading` has not started."""
        if _thread.get_ident() != self.current.ident:
            self.refuse(NATIVE_THREAD)

    def _due(self) -> list[Runner]:
        return [runner for runner in self.runners if runner.wake_us is not None and runner.wake_us <= self.now_us]

    def _pass_on(self) -> Runner:
        """Choose the thread that runs next, and start it unless it is this one."""
        while not (due := self._due()):
            timed = [(runner.wake_us, runner.is_idle) for runner in self.runners if runner.wake_us is not None]
            until_us, is_idle = min(timed, default=(None, True))
            self._exchange(until_us, is_idle)
        chosen = due[0] if len(due) == 1 else self.random.choice(due)
        if chosen is not self.current:
            self.current = chosen
            chosen.baton.release()
        return chosen

    def _exchange(self, until_us: int | None, is_idle: bool) -> None:
        """Let the simulation run until this time, or until it has messages. Then update the clock and handle them."""
        if self.on_wait is not None:
            self.on_wait()
        now_us, messages = self._ask(channel.WAIT, until_us, is_idle)
        self.now_us = max(self.now_us, now_us)
        self.has_sent = False
        self._reads = 0
        self._has_waited = True
        for kind, *fields in messages:
            self.handlers[kind](*fields)

    def _ask(self, *message: Any) -> channel.Message:
        self.tell(*message)
        with contextlib.suppress(EOFError):
            if self._host is not None:
                return self._host.receive()
        os._exit(1)

    def _on_signal(self, number: int) -> None:
        self._signals.append(number)
        self.wake(self.main)


#: The one of this process.
scheduler = Scheduler()
