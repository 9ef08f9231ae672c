"""A campaign: the cases of one subject, run in parallel. Every command that performs many runs uses this loop.

Cases are numbered in the order in which the subject yields them. Workers finish in any order, but their results are
counted in that of the numbers. So the campaign's result does not depend on the number of workers. Each result also goes
into the *journal*, a file from which an interrupted campaign resumes.

A seed may try *branches*: copies of its run that go on with further faults, in search of rare protocol states. `Rarity`
knows which states are common. It uses only much lower seeds for that, and a seed waits until those are counted.

With `until_failure` the campaign ends at the lowest failing seed. With known bugs switched on, it ends at the lowest
seed that breaks one of the rules that must catch them; other failures are reported too.
"""

import os
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.results.runs.store import check_store
from fencepost.harness.runtime.pool import MakePool, NotYet, Pool, TaskPool, TaskResult, set_deadline
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.search import journal as journals
from fencepost.harness.search.branching.rarity import Guidance, Rarity
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.overdue import overdue_outcome
from fencepost.harness.search.results import TIME_IS_UP, UNLIMITED, Campaign, CampaignConfig
from fencepost.harness.search.subject import Case, Round, StorePolicy
from fencepost.harness.search.summary import options, store_campaign
from fencepost.harness.search.suspects import Suspects
from fencepost.histories.errors import FencepostError, StoreError

#: A worker's task in a simulation: the campaign, the seed, and what earlier seeds have shown.
Item = tuple[CampaignConfig, int, Guidance]
Progress = Callable[[Campaign], None]

#: At most this many results wait for that of a lower seed.
_MOST_AHEAD = 20_000
#: After the time limit, the seeds that have begun get this long to end.
_GRACE_S, _GRACE_PER_BRANCH_S = 120, 10
#: A seed of the model gets this long, and so many times the simulated duration of its run and its branches.
_SEED_S, _SLOWDOWN = 600, 10
_DIED = "its worker process died"


class Task(NamedTuple):
    """A worker's task for any other subject."""

    case: Case
    number: int
    store_policy: StorePolicy


def available_cpus() -> int:
    """Return the number of CPUs that this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def run_campaign(
    config: CampaignConfig,
    progress: Progress,
    *,
    make_pool: MakePool = Pool,
    resume: bool = False,
    counted: Callable[[SeedOutcome], None] = lambda _: None,
    on_round: Progress = lambda _: None,
    confirms_alone: bool = False,
) -> Campaign:
    """Run a campaign, and call `progress` after every case.

    The campaign ends early, with its results so far, on Ctrl-C, at the time limit, or on an error after the first
    result.
    resume: begin with the results of an interrupted run of this campaign, if there is one.
    counted: gets each result in the order of the seeds, up to the first that is missing.
    on_round: is called when a round begins.
    confirms_alone: a failure beside other runs counts only once its cause has recurred without them.
    Raises StoreError if the store is not writable at the start, and InputError if the spec cannot be run. A later
    failure to store a file is only noted in `unstored`.
    """
    check_store(config.store)
    pool = make_pool(config.jobs, run_seed if config.is_simulation else run_case)
    search = _Search(replace(config, is_remote=pool.is_remote), counted, resume, confirms_alone)
    campaign = search.campaign
    try:
        search.run(pool, progress, on_round)
    except KeyboardInterrupt:
        campaign.interrupted, campaign.stopped = True, "interrupted"
    except FencepostError as error:
        if not campaign.done and not search.early:
            raise
        campaign.interrupted, campaign.stopped, campaign.error = True, str(error), error
    finally:
        pool.end()
    search.finish()
    return campaign


class _Search:
    """The state of `run_campaign`.

    early: by number, the results that wait for that of an earlier case.
    """

    def __init__(
        self, config: CampaignConfig, counted: Callable[[SeedOutcome], None], resume: bool, confirms_alone: bool
    ) -> None:
        self.campaign = campaign = Campaign(config)
        campaign.started = time.monotonic()
        self._config, self._about, self._counted = config, config.subject.about, counted
        self._resumed_from: list[Path] = []
        # A search that only measures how soon a known bug is found has no journal and no summary.
        if self._about.has_journal and not config.search_only:
            # Without seeds, how it ends does not matter for the results.
            key = options(config) if config.seeds else {"subject": config.subject.identity(), "keep": config.keep}
            campaign.journal = journals.Journal(config.store, f"campaign-{config.name}", key)
            if resume:
                self._resumed_from = campaign.journal.earlier()
            elif not self._about.is_exact:  # an older pass must not replace a failure when this campaign is resumed
                journals.delete(*campaign.journal.earlier())
        self._earlier = journals.Earlier(self._resumed_from, config.store_policy)
        self.early: dict[int, SeedOutcome] = {}
        #: By number, the cases that are running.
        self._begun: dict[int, Case] = {}
        self._suspects = Suspects(campaign)
        self._confirms_alone = confirms_alone
        #: With that, the running cases that have had another beside them.
        self._crowded: set[int] = set()
        self._rarity = Rarity(config.first, config.plain_seeds)
        #: No case starts after this monotonic time. None until the first for which the time limit counts.
        self._last_start: float | None = None
        #: How much of the time limit a round with a share has used.
        self._spent_s = 0.0
        #: The failing case at which the campaign ends, as far as is known, and whether all earlier ones are done too.
        self._failure: int | None = None
        self._failing: list[int] = []
        self._is_over = False

    @property
    def _next_number(self) -> int:
        return self._config.first + self.campaign.done

    def run(self, pool: TaskPool, progress: Progress, on_round: Progress) -> None:
        """Run the cases."""
        campaign, limit_s = self.campaign, self._config.time_limit_s
        grace_s = _GRACE_S + self._about.overtime_s + _GRACE_PER_BRANCH_S * self._config.branches
        deadline = None if limit_s is None else time.monotonic() + limit_s + grace_s
        for result in pool.run(self._items(on_round), deadline):
            if result.error is not None:
                raise result.error
            self._receive(result)
            campaign.deaths = pool.deaths
            campaign.workers = pool.workers if pool.is_remote else None
            progress(campaign)
            if self._is_over:
                return
        if self._begun:
            why = "" if pool.workers else ", because the cluster has no worker"
            name = self._begun[number := min(self._begun)].name or f"seed {number}"
            raise FencepostError(f"{name} had not ended {grace_s:g} s after the time limit{why}")

    def _receive(self, result: TaskResult) -> None:
        _, number, _ = result.item
        if result.is_part:
            self._suspects.note(replace(result.value, seed=number, case=self._begun[number].name))
            return
        if self._confirms_alone and len(self._begun) > 1:
            self._crowded.update(self._begun)
        case = self._begun.pop(number)
        outcome = self._suspects.settled(case, self._outcome(case, number, result), number not in self._crowded)
        self._crowded.discard(number)
        if outcome is None:
            return
        is_open = outcome.verdict == "unknown" and not self._config.store_policy.sets_aside(outcome)
        if is_open and self._about.cuts_runs_off and self._is_late():
            self.campaign.stopped = TIME_IS_UP
        self._take(case, outcome)

    def _repetitions(self) -> Iterator[Task | NotYet]:
        """Run the failures that came beside other runs again, one at a time, once those have ended."""
        while self._suspects.waiting and self._failure is None:
            while self._begun:
                yield NotYet()
            if self._is_late():
                self.campaign.stopped = TIME_IS_UP
                return
            case, outcome = self._suspects.waiting.pop(0)
            if not self._suspects.begin_repetition(outcome):
                self._take(case, outcome)
                continue
            self._begun[outcome.seed] = case
            yield Task(case, outcome.seed, self._config.store_policy)
            while self._begun:
                yield NotYet()

    def _items(self, on_round: Progress) -> Iterator[Item | Task | NotYet]:
        """Yield the task of each case, or `NotYet` while it must wait for the result of an earlier one."""
        campaign = self.campaign
        for one in self._config.subject.rounds(campaign):
            campaign.round = one
            campaign.planned += one.size if one.title else 0
            on_round(campaign)
            yield from self._items_of(one if one.share == 1 else self._within_share(one))
            # Seeds are the last round, so their workers need not stay.
            if one.title is None:
                return
            while self._begun:
                yield NotYet()
            yield from self._repetitions()
            if campaign.stopped is not None:
                return

    def _within_share(self, one: Round) -> Round:
        """Return the round without the cases that come after its share of the time, unless they have a result."""
        limit_s, began_s = self._config.time_limit_s, time.monotonic()
        assert limit_s is not None
        # More cases would take the numbers of the earlier seeds, whose results are then dropped.
        end_s = began_s + (0 if self._earlier.has_failed_seed() else one.share * limit_s)

        def cases() -> Iterator[Case]:
            yield from (case for case in one.cases if time.monotonic() < end_s or case.name in self._earlier.named)
            self._spent_s = min(time.monotonic() - began_s, one.share * limit_s)

        return one._replace(cases=cases(), is_limited=False)

    def _items_of(self, one: Round) -> Iterator[Item | Task | NotYet]:
        config, campaign = self._config, self.campaign
        for number, case in enumerate(one.cases, self._next_number):
            yield from self._repetitions()
            # The last case that must be counted before this one starts.
            needed = self._rarity.awaited(number) if config.branches else number - _MOST_AHEAD
            while needed >= self._next_number and self._failure is None:
                yield NotYet()
            if self._failure is not None:
                return
            if (outcome := self._earlier.take(case.name, number)) is not None:
                campaign.resumed += 1
                self._take(case, outcome)
            elif one.is_limited and self._is_late():
                campaign.stopped = TIME_IS_UP
                if not self._earlier.named:  # otherwise a later case may have a result, perhaps a failure
                    return
            else:
                self._begun[number] = case
                if failure := self._earlier.unconfirmed.pop(case.name, None):
                    self._suspects.resume(number, failure)
                is_seed = case.perform is None
                yield (
                    (config, number, self._rarity.guidance(number))
                    if is_seed
                    else Task(case, number, config.store_policy)
                )

    def _is_late(self) -> bool:
        """Whether the time is up. It begins with the first call, so one case runs however short the limit is."""
        if self._last_start is None and self._config.time_limit_s is not None:
            self._last_start = time.monotonic() + self._config.time_limit_s - self._spent_s
            return False
        return self._last_start is not None and time.monotonic() > self._last_start

    def _outcome(self, case: Case, number: int, result: TaskResult) -> SeedOutcome:
        if (overdue := result.overdue) is not None:
            files = {"stacks-and-logs.txt": overdue.text}
            return overdue_outcome(number, case.name, overdue.limit_s, files, self._config.store)
        if result.death is not None:
            gap = Gap(GapKind.WORKER_DIED, f"{_DIED} ({result.death})")
            return SeedOutcome(number, "unknown", gaps=[gap], case=case.name)
        assert isinstance(result.value, SeedOutcome)
        return result.value

    def _take(self, case: Case, outcome: SeedOutcome) -> None:
        """Store the runs of a result that has arrived. Then count all results that wait for no earlier case."""
        campaign, config = self.campaign, self._config
        if self._failure is not None and outcome.seed > self._failure:
            return  # it will not be counted, and a large cluster sends hundreds of them
        # A remote worker cannot reach the store, so it has sent the whole run.
        if outcome.has_runs:
            from fencepost.harness.search.seed import store_runs

            store_runs(config, outcome)
        elif case.perform is not None and config.is_remote and config.stores(outcome) and not outcome.run_directory:
            # Such a case sends no run. It uses remote workers only if its runs repeat exactly, so run it again here.
            again = case.perform(config.store_policy._replace(is_remote=False))
            outcome.run_directory, outcome.unstored = again.run_directory, again.unstored
        self.early[outcome.seed] = outcome
        if (most := self._most_failures) and campaign.is_found(outcome):
            # An earlier failure may still arrive, and then moves the end forward.
            self._failing = sorted([*self._failing, outcome.seed])[:most]
            self._failure = self._failing[-1] if len(self._failing) == most else None
        while self._next_number in self.early and not self._is_over:
            self._count(self.early.pop(self._next_number))
        if self._failure is not None and case.name is not None and not self._about.is_exact:
            # Such results vary anyway, so a slow case need not hold up the verdict.
            for number in sorted(self.early):
                self._count(self.early.pop(number))
        campaign.waiting = len(self.early)

    @property
    def _most_failures(self) -> int | None:
        """How many failures end the campaign; None if there is no limit, or this round does not count."""
        config, current = self._config, self.campaign.round
        if config.until_failure:
            return 1
        return config.most_failures if current is not None and current.is_limited else None

    def _count(self, outcome: SeedOutcome) -> None:
        campaign = self.campaign
        campaign.add(outcome)
        self._counted(outcome)
        self._rarity.add(outcome.states)
        if outcome.seed == self._failure:
            rules = campaign.sought_rules(outcome)
            found = "a failure was found" if self._config.until_failure else f"{len(self._failing)} seeds have failed"
            campaign.stopped = f"{outcome.name} broke {joined(rules)}" if rules else found
            self._is_over = True

    def finish(self) -> None:
        """Count the results beyond a missing case, so that no failure is lost, and store the summary."""
        config, campaign, journal = self._config, self.campaign, self.campaign.journal
        if not self._is_over:
            self.early |= {outcome.seed: outcome for outcome in self._suspects.left()}
            for number in sorted(self.early):
                campaign.add(self.early[number])
        campaign.ended = time.monotonic()
        if journal is None:
            return
        has_end = config.seeds != UNLIMITED or config.subject.untested(campaign.done) is not None
        is_unfinished = campaign.interrupted or (campaign.stopped == TIME_IS_UP and has_end)
        # After an edit, its results are partly those of other code than the journal names.
        is_unfinished = is_unfinished and not config.subject.has_changed()
        campaign.can_resume = is_unfinished and bool(campaign.done) and journal.error is None
        if not is_unfinished:
            journals.delete(*journal.earlier(), journal.path)
        elif journal.error is None and self._earlier.is_used_up():
            journals.delete(*self._resumed_from)
        try:
            campaign.summary = store_campaign(campaign) if campaign.done and self._about.has_summary else None
        except StoreError as error:
            campaign.unwritten.append(str(error))


def run_seed(item: Item) -> SeedOutcome:
    """Simulate one seed in a worker. Raises FencepostError; any other exception becomes an `unknown` result."""
    from fencepost.harness.search.seed import simulate_seed

    config, seed, _ = item
    simulated_s = (1 + config.branches) * config.spec.duration_us / 1_000_000
    set_deadline(_SEED_S + _SLOWDOWN * simulated_s + config.subject.about.overtime_s)
    return _guarded(seed, lambda: for_parent(config, simulate_seed(*item)))


def run_case(task: Task) -> SeedOutcome:
    """Like `run_seed`, for a case of another subject."""
    (name, perform), number, store_policy = task
    assert perform is not None
    return replace(_guarded(number, lambda: perform(store_policy)), seed=number, case=name)


def _guarded(number: int, perform: Callable[[], SeedOutcome]) -> SeedOutcome:
    try:
        return perform()
    except FencepostError:
        raise
    except Exception as error:
        where = traceback.extract_tb(error.__traceback__)[-1]
        crash = f"{type(error).__name__}: {error} in {Path(where.filename).name} line {where.lineno}"
        return SeedOutcome(number, "unknown", gaps=[Gap(GapKind.CRASH, f"fencepost crashed: {crash}")])


def for_parent(config: CampaignConfig, outcome: SeedOutcome) -> SeedOutcome:
    """Return the outcome. A remote worker adds its line of the journal, unless the parent will change it."""
    if config.is_remote and not config.search_only and not outcome.has_runs:
        outcome.text = outcome.to_json()
    return outcome
