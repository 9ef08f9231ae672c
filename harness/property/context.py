"""The state that the pytest plugin shares with code that no fixture can reach, such as a state machine.

There is one `context` for each process. The plugin's hooks write the options and the running test into it. Clusters and
runs register themselves there, so that the hooks can fail a test that would otherwise pass without evidence:

- `unread`, `clusters`: the test has made a run or a cluster, and never looked at its verdict.
- `examples`: too few examples of a Hypothesis test have exercised a subject, such as "faults" or "operations". An
  example that has not, for instance because its list of faults was empty, is set aside.
- `required`: no example or run of the test has exercised a subject, such as a fault that its system declares.
"""

from collections import Counter, deque
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    import pytest

    from fencepost.checkers.core.series import Series
    from fencepost.harness.property.defaults import ClusterSettings, GeneratedCluster
    from fencepost.harness.property.progress import ExampleProgress
    from fencepost.harness.property.session import SessionSummary

#: A test that fails after more runs gets the replay commands of only the last ones.
_REPLAYED_RUNS = 3


class FencepostWarning(UserWarning):
    """A test passes, but did not test all that it seems to. The command line prints the same as a note."""


@dataclass(slots=True)
class Requirements:
    """What at least one example or run of a test must exercise, such as a fault.

    reasons: by subject, why none has so far, or None once one has.
    examples: the number of Hypothesis examples that have tried.
    test, example: the Hypothesis test and its example that have tried last.
    """

    reasons: dict[Hashable, str | None] = field(default_factory=dict)
    examples: int = 0
    test: object = None
    example: object = None

    @property
    def unmet(self) -> list[str]:
        return [why for why in self.reasons.values() if why is not None]


class Unread(NamedTuple):
    """A run that no test has looked at, a function that describes it, and what the test should do."""

    run: object
    describe: Callable[[], str]
    advice: str


@dataclass(frozen=True, slots=True)
class Examples:
    """How many examples of a Hypothesis test have exercised one subject, such as the faults.

    series: counts the examples that tested it and those that were set aside, and decides whether that is enough.
    reasons: why some were set aside.
    """

    series: Series
    reasons: Counter[str]


@dataclass(slots=True)
class UnreadRuns:
    """The runs and recordings that are not known to be valid, and that no test has looked at.

    is_watched: the pytest plugin is loaded, and will fail the test for such a run.
    runs: by their `id`.
    shared: the ids of the runs of a fixture that later tests get too.
    """

    is_watched: bool = False
    runs: dict[int, Unread] = field(default_factory=dict)
    shared: set[int] = field(default_factory=set)

    def add(self, run: object, describe: Callable[[], str], advice: str) -> None:
        """Remember a run until a test looks at it."""
        if self.is_watched:
            self.runs[id(run)] = Unread(run, describe, advice)

    def has(self, run: object) -> bool:
        """Return whether no test has looked at the run yet."""
        return id(run) in self.runs

    def discard(self, run: object) -> None:
        """Note that a test has looked at the run."""
        self.runs.pop(id(run), None)
        self.shared.discard(id(run))

    def take(self) -> list[Unread]:
        """Remove and return the runs that no later test can look at."""
        return [self.runs.pop(run) for run in list(self.runs) if run not in self.shared]


@dataclass(slots=True, eq=False)
class OpenedCluster:
    """A cluster that the plugin checks when the test or the fixture that made it has ended.

    why_failed: checks it unless its verdict was read, and returns the message of a failure.
    is_running: whether clients can still connect; None for a cluster that is driven by steps.
    test: the id of the test during which it was made.
    fixture: the name of the fixture that made it, if several tests can get that.
    is_held: that fixture has not ended.
    may_fail: its test has failed or was skipped.
    """

    why_failed: Callable[[], str | None]
    is_running: Callable[[], bool] | None = None
    test: str = ""
    fixture: str | None = None
    is_held: bool = False
    may_fail: bool = False

    @property
    def is_live(self) -> bool:
        """Whether the cluster serves real clients."""
        return self.is_running is not None

    def is_used_by(self, item: pytest.Item) -> bool:
        """Return whether this test has made the cluster, or takes the fixture that has."""
        return self.test == item.nodeid or self.fixture in getattr(item, "fixturenames", ())

    def release(self) -> None:
        """Note that the fixture which made the cluster has ended."""
        self.is_held = False


@dataclass(slots=True)
class PytestContext:
    """The plugin's options and the running test.

    seed: the value of `--fencepost-seed`, if given.
    store: where failing runs are stored, relative to `folder`.
    folder: the directory in which pytest was started.
    test: pytest's id of the running test.
    width: the terminal's columns that a failure message may use; None without a terminal.
    examples: the evidence of the running test's Hypothesis examples, by subject (see `property.examples`).
    required: what some example or run of the running test must exercise.
    notes: the notes that all runs of these examples have had; None before the first run.
    summary: what the valid runs of the session have shown; None before the first run.
    progress: the progress line of the running test; None without a terminal.
    item: the running test.
    users: by marker, the name of the state machine that has read the marker during the test.
    clusters: the clusters that have yet to be checked.
    on_live: is called when the test opens a cluster for real clients.
    after_test: each is called after the teardown of the test's fixtures, the last first.
    settings: the settings of the running test's `cluster`, for the strategies.
    generated: the cluster that a strategy has chosen for the running example.
    unmatched: what some example must find, such as a partition or a call of a plugin's change. The value is the test's
        error, or None once it was found.
    on_failure: each adds to the test's exception how to replay a run that the test has used.
    """

    seed: int | None = None
    store: Path = Path(".fencepost")
    folder: Path = Path()
    test: str = ""
    width: int | None = None
    examples: dict[Hashable, Examples] | None = None
    required: Requirements = field(default_factory=Requirements)
    notes: list[str] | None = None
    summary: SessionSummary | None = None
    progress: ExampleProgress | None = None
    item: pytest.Item | None = None
    users: dict[str, str] = field(default_factory=dict)
    clusters: list[OpenedCluster] = field(default_factory=list)
    on_live: Callable[[], None] | None = None
    after_test: list[Callable[[], None]] = field(default_factory=list)
    unread: UnreadRuns = field(default_factory=UnreadRuns)
    settings: ClusterSettings | None = None
    generated: GeneratedCluster | None = None
    unmatched: dict[str, str | None] = field(default_factory=dict)
    on_failure: deque[Callable[[BaseException], None]] = field(default_factory=lambda: deque(maxlen=_REPLAYED_RUNS))

    def explain_failure(self, error: BaseException | None) -> None:
        """End a test or an example: call `on_failure` if it has an error, and forget its runs."""
        if error is not None:
            for explain in list(self.on_failure):
                explain(error)
        self.on_failure.clear()

    def found(self, path: str | Path, fits: Callable[[Path], bool] = Path.is_file) -> Path:
        """Find a file in the test's folder or one above it, so that it does not matter where pytest runs."""
        folders = () if self.item is None else self.item.path.parents
        return next((folder / path for folder in folders if fits(folder / path)), Path(path).absolute())

    def watch(self, cluster: OpenedCluster) -> None:
        """Register a cluster, so that the pytest plugin checks it at the end. Without the plugin, nothing checks it."""
        if self.unread.is_watched:
            cluster.test = self.test
            self.clusters.append(cluster)
        if cluster.is_live and self.on_live is not None:
            self.on_live()


context = PytestContext()
