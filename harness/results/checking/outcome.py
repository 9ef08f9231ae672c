"""The state of one check of a history: its results so far, and what a report needs of it."""

import gc
from collections.abc import Hashable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.decision import Evidence, verdict_of
from fencepost.checkers.core.verdict import Verdict
from fencepost.checkers.linearizability.analysis import Analysis
from fencepost.checkers.linearizability.counterexample import Counterexample
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.foreign.time_units import TimeWriter
from fencepost.histories.pairing import Call

if TYPE_CHECKING:
    from fencepost.checkers.anomalies.report import Anomaly, AnomalyReport

#: The engine of a check that has not finished.
NO_ENGINE = "none"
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
class CheckSummary:
    """What is printed about a history's check, beside its violations and its evidence.

    history: the name of its file.
    words: the main text. Each finding is a line, followed by indented lines with its proof.
    notes: they follow that text.
    is_undecided: the search of some key has met a limit.
    """

    model: str = ""
    history: str = ""
    operations: int = 0
    engine: str = NO_ENGINE
    words: str = ""
    notes: list[str] = field(default_factory=list)
    is_undecided: bool = False
    elapsed_s: float = 0.0


@dataclass(slots=True)
class CheckOutcome:
    """The results of a history's check so far. They are kept even if the check ends early.

    analysis: what the search or the anomaly checker has found; None until it has finished.
    is_doubted: its violations are not shown, because they may rest on a wrong reading of the history.
    claim: in the end, that the history is consistent.
    nemesis: the history's lines about faults, by their positions among all events.
    """

    summary: CheckSummary = field(default_factory=CheckSummary)
    analysis: Analysis | AnomalyReport | None = None
    is_doubted: bool = False
    evidence: Evidence = field(default_factory=Evidence)
    violated: bool = False
    claim: Claim = field(default_factory=lambda: Claim(ClaimKind.CONSISTENCY))
    is_read: bool = False
    is_recording: bool = False
    nemesis: dict[int, HistoryOp] = field(default_factory=dict)
    searched: SearchedHistory | None = None

    @property
    def verdict(self) -> Verdict:
        return verdict_of([self.claim])

    @property
    def anomalies(self) -> Sequence[Anomaly]:
        """All that an anomaly checker has found, including the allowed ones."""
        return () if self.analysis is None or isinstance(self.analysis, Analysis) else self.analysis.anomalies

    @property
    def shown_anomalies(self) -> list[Anomaly]:
        """The anomalies that are reported as violations."""
        return [] if self.is_doubted else [anomaly for anomaly in self.anomalies if anomaly.allowed is None]

    @property
    def violations(self) -> int:
        """The number of violations that are reported."""
        if isinstance(self.analysis, Analysis) and not self.is_doubted:
            return len(self.analysis.counterexamples)
        return len(self.shown_anomalies)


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
