"""Lets Ctrl-C, SIGTERM and SIGHUP end a run of real servers cleanly.

By default Python exits at once on SIGTERM and SIGHUP, without running `finally` blocks. `timeout`, a cancelled CI job
and a closed terminal send these signals, and would leave the user's brokers paused.
"""

import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any


def ending_signals() -> list[signal.Signals]:
    """Return the signals that end a run. Under `nohup`, SIGHUP is not among them."""
    hang_up = getattr(signal, "SIGHUP", None)
    is_handled = hang_up is not None and signal.getsignal(hang_up) != signal.SIG_IGN
    return [signal.SIGINT, signal.SIGTERM, *([signal.SIGHUP] if is_handled else [])]


@contextmanager
def interruptible() -> Iterator[None]:
    """Make Ctrl-C, SIGTERM and SIGHUP raise KeyboardInterrupt inside the block."""
    with _handled(signal.default_int_handler):
        yield


@contextmanager
def deferred() -> Iterator[threading.Event]:
    """Make Ctrl-C, SIGTERM and SIGHUP only set an event inside the block, so that they cannot interrupt a cleanup.

    Every wait in the block must have a time limit.
    """
    interrupted = threading.Event()
    # The handler runs in the main thread, which must therefore never `wait` for the event: that takes its lock.
    seen: list[int] = []

    def note(number: int, _frame: Any) -> None:
        seen.append(number)
        if len(seen) == 1:
            interrupted.set()

    with _handled(note):
        yield interrupted


@contextmanager
def _handled(handler: Callable[[int, Any], Any]) -> Iterator[None]:
    before = {number: signal.signal(number, handler) for number in ending_signals()}
    try:
        yield
    finally:
        for number, former in before.items():
            signal.signal(number, former)
