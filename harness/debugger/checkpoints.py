"""Copies of a run in the making, so that a look back costs what a look ahead costs.

A copy is the pickled `Execution` without its history, which all copies of one run share, and without whoever watches
it. Taking one and making it a run again take some 20 ms each, and it needs less than a megabyte: `copy.deepcopy` takes
ten times as long, and would leave both runs drawing from the same random streams.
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

from fencepost.harness.analysis.causes.trace import Trace
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.event import Event
from fencepost.histories.recorder import Recorder
from fencepost.model.kernel.composition import Composer

#: How many copies are kept; then every second one goes, and the next are taken half as often.
MOST = 64
#: So many events lie between two copies, at least.
EVENTS_BETWEEN = 1_000
#: Nodes, their components and timers refer to each other in chains of some hundreds.
_DEPTH = 20_000


class _Checkpoint(NamedTuple):
    time_us: int
    events: int
    pickled: bytes


class Checkpoints:
    """Those of one run, in the order of time."""

    def __init__(self) -> None:
        self._taken: list[_Checkpoint] = []
        self._events_between = EVENTS_BETWEEN

    def offer(self, execution: Execution) -> None:
        """Take a copy if enough has happened since the last one."""
        events = len(execution.recorder.events)
        if self._taken and events - self._taken[-1].events < self._events_between:
            return
        self._taken.append(_Checkpoint(execution.cluster.now_us, events, _pickled(execution)))
        if len(self._taken) > MOST:
            del self._taken[1::2]
            self._events_between *= 2

    def run_before(self, time_us: int, events: list[Event]) -> Execution:
        """The last copy at or before a time, as a run that can go on. events: the run's whole history."""
        place = bisect_right(self._taken, time_us, key=lambda checkpoint: checkpoint.time_us)
        checkpoint = self._taken[max(0, place - 1)]
        execution: Execution = pickle.loads(checkpoint.pickled)  # written above, and never stored
        execution.recorder.events.extend(events[:checkpoint.events])
        return execution


@contextmanager
def deep_recursion() -> Iterator[None]:
    """Raise the recursion limit inside the block, so that a simulated cluster can be pickled."""
    depth = sys.getrecursionlimit()
    sys.setrecursionlimit(max(depth, _DEPTH))
    try:
        yield
    finally:
        sys.setrecursionlimit(depth)


def _pickled(execution: Execution) -> bytes:
    file = io.BytesIO()
    with deep_recursion():
        _Pickler(file, protocol=5).dump(execution)
    return file.getvalue()


class _Pickler(pickle.Pickler):
    dispatch_table = MappingProxyType(
        {**copyreg.dispatch_table, Recorder: lambda _: (Recorder, ()), Trace: lambda _: (_nobody, ())})

    def reducer_override(self, instance: Any) -> Any:
        """A component with known bugs has a class that stands in no module: the composer has made it."""
        if isinstance(instance, type) and instance.__module__ == Composer.__module__ and instance is not Composer:
            return _composed, (instance.__name__, instance.__bases__, instance.__doc__)
        return NotImplemented


def _nobody() -> None:
    """In place of whoever watches a run."""


@cache
def _composed(name: str, patches: tuple[type, ...], doc: str) -> type:
    return type(name, patches, {"__doc__": doc})
