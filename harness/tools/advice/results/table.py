"""Combine the outcomes of runs into rows, and decide the verdicts of rows and of CI gates.

A row is simulated several times, and each run gives a `FailureOutcome`: what was lost, and for how long the cluster
stood still.

A row is INVALID if a run lost data. It is VALID only if its `Evidence` shows that something was checked, and has no
gap. Otherwise it is UNKNOWN.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace

from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, Series
from fencepost.checkers.core.verdict import UNKNOWN, Verdict
from fencepost.checkers.kafka.run.requested_faults import NO_FAULT_INJECTED
from fencepost.harness.tools.advice.results.outcome import UNTIL_REPAIRED_US, DataLoss, FailureOutcome


@dataclass(frozen=True, slots=True)
class RowResult:
    """The runs for one kind of failure, which is a row of the table.

    Each property is the worst of all runs; None if no run measured it.
    """

    outcomes: tuple[FailureOutcome, ...]
    #: Why the row cannot pass whatever its runs show: a fact that it lacks, or a problem.
    caveats: tuple[str, ...] = ()
    #: The same for its writes alone.
    write_caveats: tuple[str, ...] = ()

    def with_caveat(self, caveat: str) -> RowResult:
        """The row with one more reason why it cannot pass."""
        return replace(self, caveats=(*self.caveats, caveat))

    @property
    def evidence(self) -> Evidence:
        """What the runs checked, with every gap and caveat."""
        return Evidence.combined((self.evidence_of_runs, Evidence(gaps=list(self.caveats))))

    @property
    def doubts_about_downtime(self) -> list[str]:
        """Why the service may stop for longer than its runs show."""
        return [*self.evidence.reasons, *self.write_caveats]

    @property
    def evidence_of_runs(self) -> Evidence:
        """What the runs checked and what they could not check, without the row's caveats.

        A random run in which no fault was injected is set aside: it counts neither way. `Series` counts such runs,
        and more than half of them are a gap.
        """
        evidence = Evidence.combined(outcome.evidence for outcome in self.outcomes)
        series = Series(OF_GENERATED_FAULTS, share=0.5)
        for outcome in self.outcomes:
            if outcome.is_set_aside:
                series.add(UNKNOWN, [NO_FAULT_INJECTED])
            else:
                series.add(decide(bool(outcome.loss), outcome.evidence))
                # Each scenario is another failure, so the comparisons of one cannot stand in for those of another.
                evidence.gap(*outcome.evidence.reasons)
        if series.has_too_many_set_aside:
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
        """The worse of the loss of records and the loss of committed offsets."""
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
    def stops_metadata(self) -> bool:
        """Whether no leader can be elected, no topic created and no broker started until a repair."""
        return (self.controller_us or 0) >= UNTIL_REPAIRED_US

    @property
    def metadata_can_change(self) -> bool | None:
        """The opposite of `stops_metadata`; None if the runs do not show it."""
        if self.stops_metadata:
            return False
        return None if self.controller_us is None or self.doubts_about_downtime else True

    @property
    def verdict(self) -> Verdict:
        """Whether the data survives."""
        return decide(bool(self.loss), self.evidence)

    @property
    def writable(self) -> Verdict:
        """Whether writes resume without a repair."""
        evidence = Evidence(gaps=[*self.evidence.gaps, *self.write_caveats])
        evidence.check("runs that tried to write", sum(outcome.writes_us is not None for outcome in self.outcomes))
        return decide((self.writes_us or 0) >= UNTIL_REPAIRED_US, evidence)


Table = Mapping[str, RowResult]


def _longest(times_us: Iterable[int | None]) -> int | None:
    return max((time_us for time_us in times_us if time_us is not None), default=None)


def merged(tables: Sequence[Table], names: Iterable[str]) -> dict[str, RowResult]:
    """The named rows with the runs of all tables."""
    rows = {}
    for name in names:
        if parts := [table[name] for table in tables if name in table]:
            outcomes = tuple(outcome for part in parts for outcome in part.outcomes)
            rows[name] = RowResult(
                outcomes,
                tuple(caveat for part in parts for caveat in part.caveats),
                tuple(caveat for part in parts for caveat in part.write_caveats),
            )
    return rows


def verdict_of(table: Table, must_survive: Iterable[str], must_stay_writable: Iterable[str] = ()) -> Verdict:
    """One verdict for these rows. Every row needs its own evidence."""
    evidence, violated = Evidence(), False
    for name in must_survive:
        violated |= bool(table[name].loss)
        evidence.check("rows")
        evidence.gap(*table[name].evidence.reasons)
    for name in must_stay_writable:
        violated |= (table[name].writes_us or 0) >= UNTIL_REPAIRED_US
        evidence.check("rows")
        evidence.gap(*table[name].doubts_about_downtime)
    return decide(violated, evidence)
