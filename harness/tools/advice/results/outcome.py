"""What one simulated failure did to the data and to the service.

`fencepost advise` gets one `FailureOutcome` from each run, and shows the worst for each kind of failure.
"""

from dataclasses import dataclass, field, replace
from enum import IntEnum

from fencepost.checkers.core.decision import Evidence
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.spec.run_spec import RunSpec

#: Markers for downtimes that no timeout ends. They exceed every real downtime, so `max` gives the worst.
UNTIL_REPAIRED_US, PERMANENT_US = 1 << 60, 1 << 61
NOTHING_ACKNOWLEDGED = "no record was acknowledged, so none could be lost"


class DataLoss(IntEnum):
    """What happened to acknowledged data, from best to worst."""

    KEPT = 0
    #: A replica still had it, but Kafka elected one without it.
    COPY_LEFT = 1
    #: The quorum permanently lost its metadata or its majority, and with it the topic.
    METADATA = 2
    NO_COPY = 3


@dataclass(frozen=True, slots=True)
class FailureOutcome:
    """The result of one run. Times are virtual microseconds.

    evidence: what the run checked, and its gaps: the reasons why finding no loss would prove nothing.
    downtime: statistics of all its outages.
    offsets: None if no offset was committed.
    writes_us, groups_us, controller_us: the longest downtime; None if it was not measured.
    copies: the fewest brokers that held a record when it was acknowledged.
    example: one loss, in words.
    spec: repeats the run, if it lost data.
    rule: the rule that the loss broke, if checkers read the run.
    other_rules: rules that a run without a loss broke.
    faults: the kinds of random faults before a loss.
    is_set_aside: none of its random faults was injected.
    """

    evidence: Evidence
    records: DataLoss = DataLoss.KEPT
    offsets: DataLoss | None = None
    duplicates: bool = False
    writes_us: int | None = None
    groups_us: int | None = None
    controller_us: int | None = None
    copies: int | None = None
    example: str | None = None
    spec: RunSpec | None = None
    rule: str | None = None
    other_rules: tuple[str, ...] = ()
    faults: tuple[str, ...] = ()
    downtime: OutageStats = field(default_factory=OutageStats)
    is_set_aside: bool = False

    @property
    def loss(self) -> DataLoss:
        """The worse of the loss of records and the loss of committed offsets."""
        return max(self.records, self.offsets or DataLoss.KEPT)


def worse_of(first: FailureOutcome, second: FailureOutcome) -> FailureOutcome:
    """Merge two runs of one scenario into one outcome with the losses, downtimes and gaps of both."""
    worse, other = (second, first) if second.loss > first.loss else (first, second)
    worse.evidence.gap(*worse.evidence.reasons, *other.evidence.reasons)
    return replace(
        worse,
        records=max(first.records, second.records),
        writes_us=_longer(first.writes_us, second.writes_us),
        groups_us=_longer(first.groups_us, second.groups_us),
        offsets=max((side.offsets for side in (first, second) if side.offsets is not None), default=None),
    )


def _longer(first_us: int | None, second_us: int | None) -> int | None:
    return max((time_us for time_us in (first_us, second_us) if time_us is not None), default=None)


def unknown(reason: str) -> FailureOutcome:
    """The outcome of a run that proves nothing."""
    return FailureOutcome(Evidence(gaps=[reason]))
