"""The event loop on which a user's `async` system runs when `exercise` calls it from several threads."""

import asyncio
import inspect
import threading
from collections.abc import Awaitable
from concurrent.futures import Future
from typing import Any


class SystemLoop:
    """One event loop for `start`, all calls and `stop`. It runs in its own thread from its first use."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._started: Future[asyncio.AbstractEventLoop] = Future()
        self._closing = asyncio.Event()

    def result_of(self, returned: Any) -> Any:
        """Return the result of one of the system's methods, after awaiting it if necessary. Raises what it raises."""
        if not inspect.isawaitable(returned):
            return returned
        with self._lock:
            if self._thread is None:
                self._thread = threading.Thread(target=lambda: asyncio.run(self._serve()), daemon=True)
                self._thread.start()
        return asyncio.run_coroutine_threadsafe(_awaited(returned), self._started.result()).result()

    def close(self, timeout_s: float) -> None:
        """Cancel the tasks that are left. A loop that one of them blocks is abandoned after the timeout."""
        if self._thread is not None and self._thread.is_alive():
            self._started.result().call_soon_threadsafe(self._closing.set)
            self._thread.join(timeout_s)

    async def _serve(self) -> None:
        self._started.set_result(asyncio.get_running_loop())
        await self._closing.wait()


async def _awaited(awaitable: Awaitable[Any]) -> Any:
    return await awaitable
