"""What the report of a run says about the user's program."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

from fencepost.checkers.core.outcomes import OutcomeCount


class Confirmation(StrEnum):
    """The result of repeating in real time a run that has failed with `--skip-waits`."""

    FAILED = "failed"
    PASSED = "passed"
    UNDECIDED = "undecided"
    #: It was not repeated, because another failure of its cause has returned.
    SAME_CAUSE = "same-cause"


class Durations(NamedTuple):
    """How long a run with `--skip-waits` took, on the programs' clock and on the real one.

    clock_us: the run's duration on the clock of its programs.
    real_us: its duration on the machine's clock.
    real_rate_us: for how long the programs' clock could not jump. Both durations include this time.
    reason: the main reason why it could not jump; None if that time was short.
    may_mislead: the clock has jumped, and a program has called a server that keeps real time. Such a call can time out
        without any fault.
    confirmation: if `may_mislead` is set and the run has failed, the result of confirming that in real time.
    rules: the rules that the run broke with skipped waits, if it was then repeated.
    """

    clock_us: int
    real_us: int
    real_rate_us: int
    reason: str | None
    may_mislead: bool = False
    confirmation: Confirmation | None = None
    rules: Sequence[str] = ()


@dataclass(frozen=True, slots=True)
class ApplicationFacts:
    """The figures and notes about an application's run. The field names are those of `application` in `--json`.

    missed_scenarios: those whose moment never came.
    samples: for each topic that was fed from a file of samples, how that file was read.
    refusals: a line for each request or connection that the cluster could not serve.
    checked, not_checked: phrases for what the checks have covered, and what they have not.
    failures: a line for each command that failed.
    output: the last lines that the commands printed.
    waits: where a stalled application waits.
    acknowledged, fetched: numbers of records.
    faults_from_us: the time from which the times of the schedule count.
    real_kafka: the release of the real brokers; None on the simulated cluster.
    missing_fixes: the number of fixes that the model has, and its release of Kafka lacks.
    unsupported: why the application cannot be checked on its clock.
    not_connected: why the application never reached the cluster.
    max_lag_us, stalled_us: how far the cluster fell behind the clock, and how much time it skipped to catch up.
    has_records, identity: whether the stored run has the application's records, and a hash of what was tested. Both are
        None until the run is stored.
    """

    pipelines: Sequence[Sequence[str]] = ()
    allow: Sequence[str] = ()
    expect: str | None = None
    scenarios: Sequence[str] = ()
    missed_scenarios: Sequence[str] = ()
    faults: Sequence[str] = ()
    notes: Sequence[str] = ()
    samples: Mapping[str, str] = field(default_factory=dict)
    refusals: Sequence[str] = ()
    outcomes: Sequence[OutcomeCount] = ()
    checked: Sequence[str] = ()
    not_checked: Sequence[str] = ()
    failures: Sequence[str] = ()
    output: Sequence[str] = ()
    waits: Sequence[str] = ()
    services: Sequence[str] = ()
    restarts: int = 0
    acknowledged: int = 0
    fetched: int = 0
    unacknowledged_batches: int = 0
    commits: int = 0
    transactions_committed: int = 0
    transactions_aborted: int = 0
    requests: int = 0
    requests_used: Sequence[str] = ()
    faults_from_us: int | None = None
    real_kafka: str | None = None
    kafka_version: str | None = None
    missing_fixes: int | None = None
    virtual_time: bool = False
    skip_waits: Durations | None = None
    unsupported: str | None = None
    not_connected: str | None = None
    max_lag_us: int = 0
    stalled_us: int = 0
    has_records: bool | None = None
    identity: str | None = None
