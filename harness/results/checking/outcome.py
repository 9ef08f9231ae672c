"""The state of one check of a history: its results so far, and what a report needs of it."""

import gc
from collections.abc import Hashable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.analysis import Analysis
from fencepost.checkers.linearizability.counterexample import Counterexample
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.foreign.time_units import TimeWriter
from fencepost.histories.pairing import Call

#: Fewer new objects cost the garbage collector little.
_MANY_OBJECTS = 20_000
_OBJECTS_PER_COLLECTION = 500_000


@dataclass(frozen=True, slots=True)
class SearchedHistory:
    """A history that was checked for linearizability.

    is_whole: the operations were checked as one object, and not split by key with the model's `partition`.
    is_users: the model has code of the user.
    has_indexes: False if the file's operations are known only by their lines.
    counterexamples: one for each key that is not linearizable. Like `calls` and `operations`, they have the logical
        times that the search uses.
    analysis: the result for the user, whose counterexamples have the times of the file.
    """

    calls: Sequence[Call]
    operations: Sequence[Operation]
    model: Model
    is_whole: bool
    is_users: bool
    has_indexes: bool
    counterexamples: dict[Hashable, Counterexample]
    analysis: Analysis
    time: TimeWriter


@dataclass(slots=True)
class CheckOutcome:
    """The results of a history's check so far. They are kept even if the check ends early.

    data: in the end, the report as `--json` prints it.
    nemesis: the history's lines about faults, by their positions among all events.
    """

    data: dict[str, Any]
    evidence: Evidence = field(default_factory=Evidence)
    violated: bool = False
    is_read: bool = False
    is_recording: bool = False
    nemesis: dict[int, HistoryOp] = field(default_factory=dict)
    searched: SearchedHistory | None = None


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Disable garbage collection. The history and its analysis stay alive, and scanning them takes half of the time."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            if gc.get_count()[0] > _MANY_OBJECTS:
                gc.freeze()
            gc.enable()


@contextmanager
def gc_delayed() -> Iterator[None]:
    """Collect garbage rarely. A search keeps its states, but a user's model may leave cycles behind."""
    thresholds = gc.get_threshold()
    gc.set_threshold(_OBJECTS_PER_COLLECTION)
    try:
        yield
    finally:
        gc.set_threshold(*thresholds)
