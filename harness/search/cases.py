"""The cases that a campaign gets from its *subject*, the system under test.

A case is one run, and has a name. A seed is a case that goes by its number. Cases come in *rounds*. A round begins when
the one before it is done, so the subject can plan it from the results so far:

    def rounds(self, campaign):
        yield Round.of("sweep", [Case("Produce/lost", partial(perform, ...))])
        yield from super().rounds(campaign)  # the seeds

The subject stays in the parent process. Only its cases go to the workers.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import NamedTuple, Self

from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.series import is_by_chance
from fencepost.harness.runtime.pool import NotYet
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.modes import HistoryMode


class StorePolicy(NamedTuple):
    """Which runs go into the store.

    keeps_all: also those that pass.
    by_chance: the kinds of gap for which a run is set aside.
    is_remote: the worker cannot reach the store.
    """

    keeps_all: bool = False
    by_chance: tuple[GapKind, ...] = ()
    is_remote: bool = False

    def sets_aside(self, outcome: SeedOutcome) -> bool:
        """Whether a run does not count, because chance kept it from testing anything."""
        return outcome.verdict == "unknown" and is_by_chance(outcome.gaps, self.by_chance)

    def stores(self, outcome: SeedOutcome) -> bool:
        """Whether the run with this outcome is stored."""
        return self.keeps_all or outcome.is_accepted or (outcome.verdict != "valid" and not self.sets_aside(outcome))


class Case(NamedTuple):
    """One run of a campaign.

    name: unique in its campaign; None for a seed.
    perform: performs, checks and stores the run in a worker. It must pickle.
    """

    name: str | None
    perform: Callable[[StorePolicy], SeedOutcome]


class AnnouncedFailure(NamedTuple):
    """The line that is printed for a failure while the campaign runs. Only the first of each cause is printed."""

    cause: Hashable
    words: str


class Round(NamedTuple):
    """Cases that can run side by side.

    title: for the progress line; None if they are seeds, which come last.
    cases: each is taken when a worker is free for it. `NotYet` says that the next must wait for an outcome.
    size: the most cases that it has.
    is_limited: they count for the time limit and for `most_failures`.
    share: the fraction of the campaign's time limit that this round may use. Cases that have not started by then are
        left out, and the next round gets at least the remaining fraction.
    on_counted: gets each outcome, in the order of the cases.
    """

    title: str | None
    cases: Iterable[Case | NotYet]
    size: int
    is_limited: bool = True
    share: float = 1
    on_counted: Callable[[SeedOutcome], None] | None = None

    @classmethod
    def of(cls, title: str, cases: Sequence[Case], is_limited: bool = True) -> Self:
        """Return a round of named cases."""
        return cls(title, cases, len(cases), is_limited)


class SystemInfo(NamedTuple):
    """What a campaign must know of the system under test.

    name: used in the names of the campaign's files and JUnit cases.
    mode, bugs: the cluster's mode, and the known bugs that are switched on.
    draw_from: the kinds from which faults are generated, as `--faults` names them; None if the faults are given.
    is_exact: a case always has the same result.
    has_summary: the campaign stores a summary of its seeds.
    has_journal: the campaign writes each result to a journal, so it can be resumed.
    overtime_s: how long the runs may go on after the time limit.
    cuts_runs_off: runs that are still going at the time limit are stopped, and are UNKNOWN.
    prefers_this_process: a single job needs no worker, which would repeat a slow start of this process.
    spec: what each seed of a simulation runs; None for any other system under test.
    """

    name: str
    mode: HistoryMode
    bugs: Sequence[str] = ()
    draw_from: str | None = None
    is_exact: bool = False
    has_summary: bool = True
    has_journal: bool = True
    overtime_s: float = 0
    cuts_runs_off: bool = False
    prefers_this_process: bool = False
    spec: RunSpec | None = None
