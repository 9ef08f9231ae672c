"""Checkpoints of a simulation, so that going back in time is as fast as going forward.

A checkpoint is the pickled `Execution` without its trace and without its history, which all checkpoints of a run share.
Saving or restoring one takes about 20 ms, and its size is below a megabyte. `copy.deepcopy` is ten times slower, and
both copies would share their random streams.
"""

import copyreg
import io
import pickle
import sys
from bisect import bisect_right
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.harness.results.analysis.causes.scheduler_trace import SchedulerTrace
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.event import Event
from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.change_activity import ChangeActivity, watched
from fencepost.model.kernel.changes import component_of
from fencepost.model.kernel.composition import Composer

#: Above this number, every second checkpoint is dropped and the interval doubles.
MAX_CHECKPOINTS = 64
#: The initial minimum number of events between two checkpoints.
EVENTS_BETWEEN = 1_000
#: A long run gets about so many, because a checkpoint takes longer as the logs grow. But no query should take a second.
_PLANNED, _MOST_BETWEEN = 16, 4_000
#: The recursion limit for pickling. Nodes, components and timers form reference chains of several hundred objects.
_DEPTH = 20_000


class _Checkpoint(NamedTuple):
    time_us: int
    events: int
    pickled: bytes


class Checkpoints:
    """The checkpoints of one run, in time order. events: how many the run will have, if that is known."""

    def __init__(self, events: int = 0) -> None:
        self._taken: list[_Checkpoint] = []
        self._events_between = max(EVENTS_BETWEEN, min(events // _PLANNED, _MOST_BETWEEN))

    def __len__(self) -> int:
        return len(self._taken)

    def offer(self, execution: Execution) -> None:
        """Save a checkpoint if enough events have happened since the last one, and the cluster can be pickled."""
        events = len(execution.recorder.events)
        if self._taken and events - self._taken[-1].events < self._events_between:
            return
        try:
            pickled = _WithoutHistory.dumps(execution)
        except pickle.PicklingError, AttributeError:
            # A pending callback is a local function. Running on from the previous checkpoint gives the same state.
            if self._taken:
                return
            raise
        self._taken.append(_Checkpoint(execution.cluster.now_us, events, pickled))
        if len(self._taken) > MAX_CHECKPOINTS:
            del self._taken[1::2]
            self._events_between *= 2

    def run_before(self, time_us: int, events: list[Event]) -> Execution:
        """Restore the last checkpoint at or before a time.

        events: the run's whole history.
        """
        position = bisect_right(self._taken, time_us, key=lambda checkpoint: checkpoint.time_us)
        checkpoint = self._taken[max(0, position - 1)]
        execution: Execution = pickle.loads(checkpoint.pickled)  # our own data; it never leaves memory
        execution.recorder.events.extend(events[: checkpoint.events])
        return execution


@contextmanager
def _deep_recursion() -> Iterator[None]:
    """Raise the recursion limit inside the block, so that a simulated cluster can be pickled."""
    depth = sys.getrecursionlimit()
    sys.setrecursionlimit(max(depth, _DEPTH))
    try:
        yield
    finally:
        sys.setrecursionlimit(depth)


class ClusterPickler(pickle.Pickler):
    """Pickles an object that holds a simulated cluster."""

    @classmethod
    def dumps(cls, holder: object) -> bytes:
        """Return the pickle. Raises PicklingError or AttributeError if a pending callback is a local function."""
        file = io.BytesIO()
        with _deep_recursion():
            cls(file, protocol=5).dump(holder)
        return file.getvalue()

    def reducer_override(self, instance: Any) -> Any:
        """Pickle the classes that `Composer` creates for bugs and changes. They cannot be imported from a module."""
        if isinstance(instance, type) and instance.__module__ == Composer.__module__ and instance is not Composer:
            if activity := vars(instance).get("change_activity"):
                return _with_changes, (instance.__name__, instance.__bases__, activity)
            return _composed, (instance.__name__, instance.__bases__, instance.__doc__)
        if isinstance(instance, type) and instance.__module__ == watched.__module__ and component_of(instance):
            return watched, instance.__bases__
        return NotImplemented


class _WithoutHistory(ClusterPickler):
    dispatch_table = MappingProxyType(
        {**copyreg.dispatch_table, Recorder: lambda _: (Recorder, ()), SchedulerTrace: lambda _: (_no_trace, ())}
    )


def _no_trace() -> None:
    """Stand in for the message trace in a restored checkpoint, which does not need one."""


@cache
def _composed(name: str, patches: tuple[type, ...], doc: str) -> type:
    return type(name, patches, {"__doc__": doc})


def _with_changes(name: str, patches: tuple[type, ...], activity: ChangeActivity) -> type:
    return type(name, patches, {"__module__": Composer.__module__, "change_activity": activity})
