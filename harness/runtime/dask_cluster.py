"""Run the tasks of a pool on a Dask cluster. Scheduling, retries and scaling are Dask's.

An *item* is one piece of work, such as a seed. A Dask task runs the pool's function on a batch of items. `DaskPool`
keeps enough tasks outstanding for all workers, and polls for their results.

Dask is imported only by `DaskCluster.connect`. Tasks and results travel as bytes, so the scheduler does not need
Fencepost. Every task first compares the worker's version with the client's, because workers can join at any time.
A worker that sends no heartbeat is frozen. Dask removes it only after minutes, so its tasks go to the other workers.
"""

import contextlib
import logging
import math
import pickle
import re
import time
import warnings
from collections import deque
from collections.abc import Callable, Iterator
from itertools import count, islice, takewhile
from typing import Any, NamedTuple

from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.pool import NotYet, TaskResult, WorkersLostError, interrupts_ignored
from fencepost.histories.errors import FencepostError, InputError

#: The address that starts a cluster on loopback.
LOCAL = "local"
#: The scheduler must answer within this time. Dask's setting `distributed.comm.timeouts.connect` overrides it.
_ANSWER_S = 15
#: The interval between two looks at the outstanding tasks. It grows with their items, because results and new tasks
#: cost less in batches.
_POLL_S, _POLL_PER_ITEM_S, _LONGEST_POLL_S = 0.01, 0.0002, 1.0
#: The interval between two counts of the workers.
_COUNT_S = 1.0
#: A worker is frozen after this time without a heartbeat. A large cluster gets more, because its heartbeats are rarer.
_SILENCE_S, _SILENCE_PER_WORKER_S = 15.0, 0.02
#: The number of outstanding tasks: so many for each thread that none waits for the client, and some more. Those let
#: an adaptive cluster grow.
_TASKS_PER_THREAD, _SPARE_TASKS = 2, 4
#: A task costs the scheduler and the client milliseconds. So it has one more item for each so many threads, if it then
#: still ends within this time.
_THREADS_PER_ITEM, _LONGEST_TASK_S = 100, 5.0


class _Call(NamedTuple):
    """A function call that is made when this object is unpickled.

    So a task is `pickle.loads` of bytes, which any scheduler can handle.
    """

    function: Callable[..., Any]
    arguments: tuple[Any, ...]

    def __reduce__(self) -> tuple[Callable[..., Any], tuple[Any, ...]]:
        return self.function, self.arguments


class DaskCluster:
    """The connection to a scheduler. `pool` has the signature of `Pool`.

    version: a module-level function that names the code of a process.
    say: prints a line for the user.
    item_s: by function, how long its items have recently taken on a worker.
    frozen: the addresses of the frozen workers.
    usable: those of the others, or None while no worker is frozen.
    """

    def __init__(self, client: Any, address: str, version: Callable[[], str], say: Callable[[str], None]) -> None:
        self.client = client
        self.version = version
        self.workers = self.threads = 0
        self.item_s: dict[Callable[[Any], Any], float] = {}
        self._option = f"--dask {address}"
        self._say = say
        self._counted: float | None = None
        self.frozen: set[str] = set()
        self.usable: set[str] | None = None
        #: address -> its last heartbeat by the scheduler's clock, and when we first saw that
        self._heartbeats: dict[str, tuple[float, float]] = {}
        self._watched = -math.inf

    @classmethod
    @contextlib.contextmanager
    def connect(
        cls, address: str, jobs: int, version: Callable[[], str], say: Callable[[str], None]
    ) -> Iterator[DaskCluster]:
        """Connect to the scheduler at `address`, or start `jobs` workers if it is `LOCAL`.

        Raises InputError without Dask, for an unreachable scheduler, and for a worker with another version.
        """
        with contextlib.ExitStack() as stack:
            cluster = cls(_client(address, jobs, stack), address, version, say)
            cluster.count_workers()
            cluster.watch_heartbeats()
            versions = {}
            # This waits for every worker. Tasks compare the versions too, so a timeout leaves nothing unchecked.
            with cluster.asking(), contextlib.suppress(TimeoutError):
                versions = cluster.client.run(
                    pickle.loads, pickle.dumps(_Call(version, ())), on_error="return", callback_timeout=_SILENCE_S
                )
            cluster.watch_heartbeats()
            for worker, theirs in sorted(versions.items()):
                if theirs != version() and not isinstance(theirs, OSError):  # that worker has just left
                    raise cluster.refusal(f"the worker {worker}", theirs)
            yield cluster

    def pool(self, jobs: int, task: Callable[[Any], Any]) -> DaskPool:
        """Return a pool that uses all workers, whatever `jobs` is."""
        return DaskPool(self, task)

    def count_workers(self) -> None:
        """Update `workers` and `threads`, unless they are recent. Raises WorkersLostError without a scheduler."""
        is_first = self._counted is None
        if self._counted is not None and time.monotonic() < self._counted + _COUNT_S:
            return
        with self.asking():
            threads = self.client.nthreads(callback_timeout=2 * _ANSWER_S)
        if not threads and (is_first or self.workers):
            self._say(f"{self._option}: the scheduler has no worker; waiting for one")
        self.workers, self.threads, self._counted = len(threads), sum(threads.values()), time.monotonic()

    def watch_heartbeats(self) -> None:
        """Update `frozen` and `usable`, unless they are recent. Raises WorkersLostError if every worker is frozen."""
        now, silence_s = time.monotonic(), max(_SILENCE_S, _SILENCE_PER_WORKER_S * self.workers)
        if now < self._watched + silence_s / 3:
            return
        # The scheduler lists only a few workers unless it is asked for all.
        with self.asking():
            identity = self.client.sync(self.client.scheduler.identity, callback_timeout=2 * _ANSWER_S, n_workers=-1)
        workers, known, self._watched = identity["workers"], self._heartbeats, now
        self._heartbeats = {}
        for address, worker in workers.items():
            heartbeat, since = known.get(address, (None, now))
            is_new = worker["last_seen"] != heartbeat
            self._heartbeats[address] = (worker["last_seen"], now if is_new else since)
        frozen = {address for address, (_, since) in self._heartbeats.items() if now >= since + silence_s}
        why = f"is frozen (no heartbeat for {silence_s:.0f} s)"
        if frozen and len(frozen) == len(workers):
            others = ", and so are all others" if len(frozen) > 1 else ""
            raise WorkersLostError(f"{self._option}: the worker {min(frozen)} {why}{others}; restart the workers")
        for address in sorted(frozen - self.frozen):
            self._say(f"{self._option}: the worker {address} {why}; the others take over")
        self.frozen, self.usable = frozen, workers.keys() - frozen if frozen else None

    @contextlib.contextmanager
    def asking(self) -> Iterator[None]:
        """Raise WorkersLostError if a request to the scheduler fails. Dask has no common type for such errors."""
        try:
            yield
        except Exception as error:
            raise self.lost(_reason(error)) from None

    def lost(self, why: str) -> WorkersLostError:
        """Return the error for a scheduler that is gone."""
        return WorkersLostError(f"{self._option}: the connection to the scheduler was lost ({why})")

    def refusal(self, worker: str, theirs: object) -> InputError:
        """Return the error for a worker that has the version `theirs`, or that raised it."""
        has = theirs if isinstance(theirs, str) else f"no Fencepost, or another version ({_reason(theirs)})"
        return InputError(
            f"{self._option}: {worker} has {has}, but this command has {self.version()}; install the "
            "same version on all workers, and restart them"
        )


class DaskPool:
    """Runs `task(item)` on the cluster's workers, as `Pool` does on local ones. It has no intermediate results."""

    is_remote = True

    def __init__(self, cluster: DaskCluster, task: Callable[[Any], Any]) -> None:
        self._cluster = cluster
        self._task = task
        self._keys = (f"fencepost-{cluster.client.id[-12:]}{time.monotonic_ns():x}-{number}" for number in count())
        self._outstanding: dict[Any, list[Any]] = {}
        #: Dask blames every task that waits at a dying worker. So each blamed item runs again, one at a time.
        self._suspects: deque[Any] = deque()
        self._retried: Any = None
        #: The workers on which the outstanding tasks may run; None for any.
        self._allowed = cluster.usable
        self.deaths = 0

    @property
    def workers(self) -> int:
        """The number of workers."""
        return max(0, self._cluster.workers - len(self._cluster.frozen))

    @property
    def capacity(self) -> int:
        """The number of tasks that keep all workers busy."""
        return _TASKS_PER_THREAD * self._cluster.threads + _SPARE_TASKS

    def run(self, items: Iterator[Any], deadline: float | None = None) -> Iterator[TaskResult]:
        """Yield results in the order of completion, until the monotonic `deadline`. Raises WorkersLostError."""
        try:
            self._fill(items)
            while self._outstanding and (deadline is None or time.monotonic() < deadline):
                poll_s = _POLL_PER_ITEM_S * sum(map(len, self._outstanding.values()))
                next_look = time.monotonic() + min(max(_POLL_S, poll_s), _LONGEST_POLL_S)
                yield from self._results([future for future in self._outstanding if future.done()])
                self._cluster.count_workers()
                self._avoid_frozen_workers()
                self._fill(items)
                time.sleep(max(0.0, next_look - time.monotonic()))
        finally:
            self.end()

    def _avoid_frozen_workers(self) -> None:
        """Submit the outstanding tasks again if one of them may be waiting for a worker that cannot be used."""
        self._cluster.watch_heartbeats()
        before, usable = self._allowed, self._cluster.usable
        self._allowed = usable
        if before != usable:
            batches = list(self._outstanding.values())
            self.end()
            self._submit(batches)

    def end(self) -> None:
        """Cancel the outstanding tasks. Dask cannot stop one that has begun."""
        self._release(list(self._outstanding))
        self._outstanding.clear()

    def _release(self, futures: list[Any]) -> None:
        """Let Dask forget the tasks. Its own thread does that, because any other would wake it for each task."""
        if futures:
            with contextlib.suppress(RuntimeError):  # that thread has ended
                self._cluster.client.loop.add_callback(lambda: [future.release() for future in futures])

    def _fill(self, items: Iterator[Any]) -> None:
        if self._suspects and self._retried not in self._outstanding:
            [self._retried] = self._submit([[self._suspects.popleft()]])
        free = max(0, self.capacity - len(self._outstanding))
        ready = list(islice(takewhile(lambda item: not isinstance(item, NotYet), items), free * self._items_per_task()))
        # Tasks are smaller if there are too few items for all workers.
        size = math.ceil(len(ready) / free) if ready else 1
        self._submit([ready[first : first + size] for first in range(0, len(ready), size)])

    def _items_per_task(self) -> int:
        item_s = self._cluster.item_s.get(self._task, _LONGEST_TASK_S)
        return max(1, min(self._cluster.threads // _THREADS_PER_ITEM, int(_LONGEST_TASK_S / max(item_s, 0.001))))

    def _submit(self, batches: list[list[Any]]) -> list[Any]:
        if not batches:
            return []
        version = self._cluster.version
        calls = [
            pickle.dumps(_Call(_work, (version, version(), pickle.dumps((self._task, batch))))) for batch in batches
        ]
        with self._cluster.asking():
            futures = list(
                self._cluster.client.map(
                    pickle.loads,
                    calls,
                    key=[next(self._keys) for _ in calls],
                    pure=False,
                    workers=None if self._allowed is None else sorted(self._allowed),
                )
            )
        self._outstanding.update(zip(futures, batches, strict=True))
        return futures

    def _results(self, done: list[Any]) -> Iterator[TaskResult]:
        """Yield the results of these tasks.

        An answer is the pickled results, the version of a worker with other code, or an exception.
        """
        answers = self._answers(done)
        self._release([future for future, _ in answers])
        for future, answer in answers:
            batch = self._outstanding.pop(future)
            if isinstance(answer, bytes):
                results, took_s = pickle.loads(answer)
                item_s, known = took_s / len(batch), self._cluster.item_s
                known[self._task] = 0.9 * known.get(self._task, item_s) + 0.1 * item_s  # a moving average
                yield from (TaskResult(item, *result) for item, result in zip(batch, results, strict=True))
            elif isinstance(answer, str | ImportError | AttributeError):
                raise self._cluster.refusal("a worker that has joined", answer)
            elif type(answer).__name__ != "KilledWorker" and len(batch) == 1:
                yield TaskResult(batch[0], death=_reason(answer))
            elif future is self._retried:
                self.deaths += 1
                yield TaskResult(batch[0], death="every time that Dask ran it")
            else:
                self._suspects.extend(batch)

    def _answers(self, done: list[Any]) -> list[tuple[Any, object]]:
        """Return each future with its result or its exception. Dask runs a task again whose result was lost."""
        if any(future.cancelled() for future in done):
            raise self._cluster.lost("it has dropped the tasks")
        finished = [future for future in done if future.status == "finished"]
        with self._cluster.asking():
            answers = [(future, future.exception(_ANSWER_S)) for future in done if future.status == "error"]
            # If a worker dies now, `gather` waits until another one has run its tasks. The next call gets them.
            with contextlib.suppress(TimeoutError):
                client = self._cluster.client
                results = (
                    client.sync(client.gather, finished, errors="skip", callback_timeout=_ANSWER_S) if finished else []
                )
                if len(results) == len(finished):
                    answers += zip(finished, results, strict=True)
        return answers


def _work(version: Callable[[], str], wanted: str, task_and_items: bytes) -> bytes | str:
    """Run a task in a worker, or return the worker's version if that is not `wanted`.

    The pickled result has (value, error) for each item, and the seconds that they took.
    """
    if version() != wanted:
        return version()
    task, items = pickle.loads(task_and_items)
    results: list[tuple[Any, FencepostError | None]] = []
    started = time.monotonic()
    with infrequent_gc():
        for item in items:
            try:
                results.append((task(item), None))
            except FencepostError as error:
                results.append((None, error))
    return pickle.dumps((results, time.monotonic() - started))


def _client(address: str, jobs: int, stack: contextlib.ExitStack) -> Any:
    """Return a client that `stack` closes. TLS is configured in Dask's own settings."""
    if address != LOCAL and not re.fullmatch(r"((tcp|tls|ws|wss)://)?[^/@\s]+:\d{1,5}/?", address):
        shown = "ADDRESS" if "@" in address else address
        raise InputError(f"--dask {shown}: give the scheduler as tcp://HOST:PORT or tls://HOST:PORT, or say `local`")
    try:
        import dask.config
        import distributed
    except ImportError:
        raise InputError("--dask: Dask is not installed; install Fencepost with the extra `dask`") from None

    class Client(distributed.Client):  # type: ignore[misc]
        def __del__(self) -> None:
            """Do nothing. Dask's finalizer would wait 30 s for a failed connection, and then print a traceback."""

    # Our own errors say what Dask would log with a traceback.
    for name in ("distributed", "tornado", "asyncio"):
        logging.getLogger(name).setLevel(logging.CRITICAL + 1)
    warnings.filterwarnings("ignore", module=r"distributed\.")
    connect = "distributed.comm.timeouts.connect"
    if dask.config.get(connect) == dask.config.get(connect, config=dask.config.merge(*dask.config.defaults)):
        stack.enter_context(dask.config.set({connect: f"{_ANSWER_S}s"}))
    try:
        scheduler: Any = address
        if address == LOCAL:
            stack.enter_context(
                dask.config.set(
                    {
                        "distributed.worker.profile.enabled": False,
                        "distributed.admin.system-monitor.interval": "10s",
                        "distributed.admin.system-monitor.gil.enabled": False,
                        "distributed.admin.tick.interval": "1s",
                    }
                )
            )
            with interrupts_ignored():
                scheduler = distributed.LocalCluster(
                    n_workers=jobs,
                    threads_per_worker=1,
                    host="127.0.0.1",
                    dashboard_address=None,
                    memory_limit=0,
                    silence_logs=logging.CRITICAL + 1,
                    scheduler_kwargs={"dashboard_address": "127.0.0.1:0"},
                )
            stack.callback(_close, scheduler)
        client = Client(scheduler, set_as_default=False)
    except Exception as error:
        raise InputError(
            f"--dask {address}: the scheduler cannot be reached ({_reason(error)}); check the address, "
            "and Dask's TLS settings if it uses TLS"
        ) from None
    stack.callback(_close, client)
    return client


def _close(closable: Any) -> None:
    with contextlib.suppress(Exception):  # the scheduler may be gone
        closable.close(timeout=5)


def _reason(error: object) -> str:
    return f"{type(error).__name__}: {error}".removesuffix(": ")[:200]
