"""Combine the outcomes of runs into rows, and decide the verdicts of rows and of CI gates."""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from fencepost.checkers.core.decision import VALID, Evidence, decide
from fencepost.harness.advice.outcome import UNTIL_REPAIRED_US, DataLoss, FailureOutcome

#: Row -> the rows in which the same nodes lose their disks. Other rows that stop nodes have no such counterpart.
_WITH_DISK_LOSS = {
    "rolling-restart": ("disk", "controller-disk"),
    "broker": ("disk",),
    "power": ("disk",),
    "controller": ("controller-disk",),
    "rack": ("rack-disks",),
    **dict.fromkeys(
        (
            "crash-during-maintenance",
            "power-during-maintenance",
            "disk-during-maintenance",
            "two-nodes",
            "two-nodes-power",
        ),
        ("two-nodes-disk",),
    ),
}
#: These rows stop no node, or already include the loss of its disk.
_AS_SIMULATED = ("isolation", "log-dir", "disk", "controller-disk", "rack-disks", "two-nodes-disk")
EPHEMERAL = "a node on ephemeral storage can lose its disk when it stops, but these runs kept it"


@dataclass(frozen=True, slots=True)
class RowResult:
    """The runs of one row. Each property is the worst of all runs; None if no run measured it."""

    outcomes: tuple[FailureOutcome, ...]

    @property
    def evidence(self) -> Evidence:
        """What the runs checked, with every gap. At most half of them may be set aside."""
        evidence = Evidence.combined(outcome.evidence for outcome in self.outcomes)
        set_aside = [outcome for outcome in self.outcomes if outcome.is_set_aside]
        if 2 * len(set_aside) > len(self.outcomes):
            evidence.gap("most runs of the row random had no fault; raise --duration")
        return evidence

    @property
    def runs(self) -> int:
        """The number of runs that checked something."""
        return sum(bool(outcome.evidence.checked) for outcome in self.outcomes)

    @property
    def losing(self) -> list[FailureOutcome]:
        """The runs that lost data, worst first."""
        return sorted((outcome for outcome in self.outcomes if outcome.loss), key=lambda outcome: -outcome.loss)

    @property
    def records(self) -> DataLoss:
        """The worst loss of acknowledged records."""
        return max((outcome.records for outcome in self.outcomes), default=DataLoss.KEPT)

    @property
    def offsets(self) -> DataLoss | None:
        """The worst loss of committed offsets."""
        return max((outcome.offsets for outcome in self.outcomes if outcome.offsets is not None), default=None)

    @property
    def loss(self) -> DataLoss:
        """The worse of records and offsets."""
        return max(self.records, self.offsets or DataLoss.KEPT)

    @property
    def duplicates(self) -> bool:
        """Whether a record was in the log twice."""
        return any(outcome.duplicates for outcome in self.outcomes)

    @property
    def writes_us(self) -> int | None:
        """The longest time without writes."""
        return _longest(outcome.writes_us for outcome in self.outcomes)

    @property
    def groups_us(self) -> int | None:
        """The longest time in which groups could not commit."""
        return _longest(outcome.groups_us for outcome in self.outcomes)

    @property
    def controller_us(self) -> int | None:
        """The longest time without an active controller."""
        return _longest(outcome.controller_us for outcome in self.outcomes)

    @property
    def verdict(self) -> str:
        """Whether the data survives."""
        return decide(bool(self.loss), self.evidence)

    @property
    def writable(self) -> str:
        """Whether writes resume without a repair."""
        evidence = Evidence(gaps=self.evidence.gaps)
        evidence.check("runs that tried to write", sum(outcome.writes_us is not None for outcome in self.outcomes))
        return decide((self.writes_us or 0) >= UNTIL_REPAIRED_US, evidence)


Table = Mapping[str, RowResult]


def _longest(times_us: Iterable[int | None]) -> int | None:
    return max((time_us for time_us in times_us if time_us is not None), default=None)


def merged(tables: Sequence[Table], names: Iterable[str]) -> dict[str, RowResult]:
    """The named rows with the runs of all tables."""
    return {
        name: RowResult(tuple(outcome for table in tables if name in table for outcome in table[name].outcomes))
        for name in names
        if any(name in table for table in tables)
    }


def on_ephemeral_storage(table: Table) -> dict[str, RowResult]:
    """The table for nodes that can lose their disk at any stop: a row has a gap unless that loss is survived, too."""

    def holds(name: str) -> bool:
        if name in _AS_SIMULATED:
            return True
        return name in _WITH_DISK_LOSS and all(
            other in table and table[other].verdict == VALID for other in _WITH_DISK_LOSS[name]
        )

    gap = Evidence(gaps=[EPHEMERAL])
    return {
        name: row
        if holds(name)
        else RowResult(
            tuple(replace(outcome, evidence=Evidence.combined((outcome.evidence, gap))) for outcome in row.outcomes)
        )
        for name, row in table.items()
    }


def verdict_of(table: Table, must_survive: Iterable[str], must_stay_writable: Iterable[str] = ()) -> str:
    """One verdict for these rows. Every row needs its own evidence."""
    evidence, violated = Evidence(), False
    for name in must_survive:
        violated |= bool(table[name].loss)
        evidence.check("rows")
        evidence.gap(*table[name].evidence.reasons)
    for name in must_stay_writable:
        violated |= (table[name].writes_us or 0) >= UNTIL_REPAIRED_US
        evidence.check("rows")
        evidence.gap(*table[name].evidence.reasons)
    return decide(violated, evidence)
