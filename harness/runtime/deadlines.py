"""Waits with a time limit. Some calls of client libraries have none, such as a TLS handshake with a paused broker."""

import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import Future


def within[T](limit_s: float, work: Callable[[], T]) -> T:
    """Return or raise what `work` does. After the limit, raise TimeoutError and abandon its thread."""
    result: Future[T] = Future()

    def run() -> None:
        try:
            result.set_result(work())
        except BaseException as error:
            result.set_exception(error)

    # The threads of an executor would keep Python from exiting.
    threading.Thread(target=run, name="limited", daemon=True).start()
    return result.result(limit_s)


def still_running(threads: Sequence[threading.Thread], limit_s: float) -> list[int]:
    """Wait for the threads, at most `limit_s` in total. Return the indexes of those that still run."""
    deadline_s = time.monotonic() + limit_s
    for thread in threads:
        thread.join(max(0, deadline_s - time.monotonic()))
    return [index for index, thread in enumerate(threads) if thread.is_alive()]


def stop_clients(
    threads: Sequence[threading.Thread], failure_of: Callable[[int], Exception | None], limit_s: float
) -> list[str]:
    """Wait for clients that were asked to stop. Return one sentence for each stuck client and each kind of failure.

    failure_of: returns the exception of the client with that number, if any.
    """
    stuck = still_running(threads, limit_s)
    failed: dict[str, int] = {}
    for number in range(len(threads)):
        if (failure := failure_of(number)) is not None:
            failed.setdefault(f"{type(failure).__name__}: {failure}", number)
    return [
        *(f"client {number} failed: {words}" for words, number in failed.items()),
        *(f"client {number} did not stop within {limit_s:g} s and was abandoned" for number in stuck),
    ]
