"""Waits with a limit. The client libraries have calls without one, such as a TLS handshake with a paused broker."""

import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future
from typing import TypeVar

T = TypeVar("T")


def within(limit_s: float, work: Callable[[], T]) -> T:
    """What `work` returns or raises. Raises TimeoutError after the limit, and leaves its thread to itself."""
    result: Future[T] = Future()

    def run() -> None:
        try:
            result.set_result(work())
        except BaseException as error:
            result.set_exception(error)

    # An executor's threads would keep Python from ending.
    threading.Thread(target=run, name="limited", daemon=True).start()
    return result.result(limit_s)


def still_running(threads: Sequence[threading.Thread], limit_s: float) -> list[int]:
    """Wait for the threads, at most `limit_s` in all; the places of those that have not ended."""
    deadline_s = time.monotonic() + limit_s
    for thread in threads:
        thread.join(max(0, deadline_s - time.monotonic()))
    return [place for place, thread in enumerate(threads) if thread.is_alive()]


def stop_clients(
    threads: Sequence[threading.Thread], failure_of: Callable[[int], Exception | None], limit_s: float
) -> list[str]:
    """Wait for clients that were asked to stop; a sentence for each that does not, and for each kind of failure.

    failure_of: what the client with that number has raised, if anything.
    """
    stuck = still_running(threads, limit_s)
    failed: dict[str, int] = {}
    for number in range(len(threads)):
        if (failure := failure_of(number)) is not None:
            failed.setdefault(f"{type(failure).__name__}: {failure}", number)
    return [*(f"client {number} failed: {words}" for words, number in failed.items()),
            *(f"client {number} did not stop within {limit_s:g} s and was given up" for number in stuck)]
