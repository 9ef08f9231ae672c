"""A campaign: many seeds of one spec, run in parallel.

A *spec* describes a run, and a run is a pure function of it. Workers finish in any order, but their results are counted
in the order of the seeds. So the campaign's result does not depend on the number of workers. Each result also goes into
the *journal*, a file from which an interrupted campaign resumes.

A seed may try *branches*: copies of its run that go on with further faults, in search of rare protocol states. `Rarity`
knows which states are common. It uses only much lower seeds for that, and a seed waits until those are counted.

With `until_failure` the campaign ends at the lowest failing seed. With known bugs switched on, it ends at the lowest
seed that breaks one of the rules that must catch them; other failures are reported too.

A *subject*, such as the user's application, performs the runs in place of the model's own clients. The first
`leading_seeds` count neither for the time limit nor for `most_failures`.
"""

import os
import time
import traceback
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runs.store import check_store
from fencepost.harness.runtime.pool import MakePool, NotYet, Pool, TaskPool, TaskResult
from fencepost.harness.search import journal as journals
from fencepost.harness.search.branching.rarity import Rarity, last_known_seed
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import TIME_IS_UP, UNLIMITED, Campaign, CampaignConfig
from fencepost.harness.search.summary import options, store_campaign
from fencepost.harness.text.words import joined
from fencepost.histories.errors import FencepostError, StoreError

#: A worker's task: the campaign, the seed, and the states that the campaign has often seen.
Item = tuple[CampaignConfig, int, frozenset[int]]
Progress = Callable[[Campaign], None]

#: At most this many results wait for that of a lower seed.
_MOST_AHEAD = 20_000
#: After the time limit, the seeds that have begun get this long to end.
_GRACE_S, _GRACE_PER_BRANCH_S = 120, 10
_DIED = "its worker process died"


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
) -> Campaign:
    """Run a campaign, and call `progress` after every seed.

    The campaign ends early, with its results so far, on Ctrl-C, at the time limit, or on an error after the first
    result.
    resume: begin with the results of an interrupted run of this campaign, if there is one.
    counted: gets each result in the order of the seeds, up to the first that is missing.
    Raises StoreError if the store is not writable at the start, and InputError if the spec cannot be run. A later
    failure to store a file is only noted in `unstored`.
    """
    check_store(config.store)
    pool = make_pool(min(config.jobs, config.seeds), run_seed)
    search = _Search(replace(config, is_remote=pool.is_remote), counted)
    campaign = search.campaign
    try:
        if resume:
            search.resume()
        search.run(pool, progress)
    except KeyboardInterrupt:
        campaign.interrupted, campaign.stopped = True, "interrupted"
    except FencepostError as error:
        if not campaign.done and not search.early:
            raise
        campaign.interrupted, campaign.stopped = True, str(error)
    finally:
        pool.end()
    search.finish()
    return campaign


class _Search:
    """The state of `run_campaign`.

    early: by seed, the results that wait for that of a lower seed.
    """

    def __init__(self, config: CampaignConfig, counted: Callable[[SeedOutcome], None]) -> None:
        self.campaign = campaign = Campaign(config)
        campaign.started = time.monotonic()
        # A search that only measures how soon a known bug is found has no journal and no summary.
        if not config.search_only:
            campaign.journal = journals.Journal(config.store, f"campaign-{config.name}", options(config))
        self.early: dict[int, SeedOutcome] = {}
        self._config, self._counted = config, counted
        self._rarity = Rarity(config.first)
        #: The failing seed at which the campaign ends, as far as is known, and whether all lower seeds are done too.
        self._failure: int | None = None
        self._failing: list[int] = []
        self._is_over = False

    @property
    def _next_seed(self) -> int:
        return self._config.first + self.campaign.done

    def resume(self) -> None:
        """Take over the results of the longest earlier journal."""
        journal = self.campaign.journal
        assert journal is not None
        earlier = journal.earlier()
        if earlier:
            for outcome in journals.read_journal(earlier[0]):
                is_missing = outcome.run_directory is not None and not Path(outcome.run_directory).is_dir()
                has_died = any(gap.kind == GapKind.WORKER_DIED for gap in outcome.gaps)
                if outcome.seed != self._next_seed or has_died or is_missing:
                    break
                self._take(outcome)
        self.campaign.resumed = self.campaign.done
        if journal.error is None:
            for path in earlier:
                journals.delete(path)

    def run(self, pool: TaskPool, progress: Progress) -> None:
        """Run the remaining seeds."""
        campaign, limit_s = self.campaign, self._config.time_limit_s
        begun: set[int] = set()
        grace_s = _GRACE_S + (0 if self._config.subject is None else self._config.subject.longest_s)
        grace_s += _GRACE_PER_BRANCH_S * self._config.branches
        deadline = None if limit_s is None else time.monotonic() + limit_s + grace_s * (1 + self._config.leading_seeds)
        for result in pool.run(self._items(begun), deadline):
            if result.error is not None:
                raise result.error
            _, seed, _ = result.item
            begun.remove(seed)
            self._take(_seed_outcome(result))
            campaign.deaths = pool.deaths
            campaign.workers = pool.workers if pool.is_remote else None
            progress(campaign)
            if self._is_over:
                return
        if begun:
            why = "" if pool.workers else ", because the cluster has no worker"
            raise FencepostError(f"seed {min(begun)} had not ended {grace_s:g} s after the time limit{why}")
        if campaign.done < self._config.seeds and not self._is_over:
            campaign.stopped = TIME_IS_UP

    def _items(self, begun: set[int]) -> Iterator[Item | NotYet]:
        """Yield the task of each seed, or `NotYet` while it must wait for the result of a lower one.

        begun: the seeds that are running. Each seed that is yielded is added.
        """
        config, last_start = self._config, None
        for seed in range(self._next_seed, config.first + config.seeds):
            if last_start is None and config.time_limit_s is not None and seed >= config.first + config.leading_seeds:
                last_start = time.monotonic() + config.time_limit_s
            # The highest seed that must be counted before this one starts.
            needed = last_known_seed(config.first, seed) if config.branches else seed - _MOST_AHEAD
            while needed >= self._next_seed and self._failure is None:
                yield NotYet()
            # However short the time limit is, one seed runs.
            is_late = last_start is not None and time.monotonic() > last_start and (begun or self.campaign.done)
            if self._failure is not None or is_late:
                return
            begun.add(seed)
            yield config, seed, self._rarity.common(seed)

    def _take(self, outcome: SeedOutcome) -> None:
        """Store the runs of a result that has arrived. Then count all results that wait for no lower seed."""
        campaign, config = self.campaign, self._config
        if self._failure is not None and outcome.seed > self._failure:
            return  # it will not be counted, and a large cluster sends hundreds of them
        # A remote worker cannot reach the store, so it has sent the whole run.
        if outcome.has_runs:
            from fencepost.harness.search.seed import store_runs

            store_runs(config, outcome)
        elif config.subject is not None and config.is_remote and config.stores(outcome):
            # A subject sends no run. It uses remote workers only if its runs repeat exactly, so run it again here.
            again = config.subject.run_seed(replace(config, is_remote=False), outcome.seed)
            outcome.run_directory, outcome.unstored = again.run_directory, again.unstored
        self.early[outcome.seed] = outcome
        most = self._most_failures(outcome.seed)
        if most and campaign.is_found(outcome):
            # A lower failing seed may still arrive, and then moves the end forward.
            self._failing = sorted([*self._failing, outcome.seed])[:most]
            self._failure = self._failing[-1] if len(self._failing) == most else None
        while self._next_seed in self.early and not self._is_over:
            self._count(self.early.pop(self._next_seed))

    def _most_failures(self, seed: int) -> int | None:
        """Return how many failing seeds end the campaign; None if there is no limit, or this seed does not count."""
        config = self._config
        if config.until_failure:
            return 1
        return None if seed < config.first + config.leading_seeds else config.most_failures

    def _count(self, outcome: SeedOutcome) -> None:
        campaign = self.campaign
        campaign.add(outcome)
        self._counted(outcome)
        self._rarity.add(outcome.states)
        if outcome.seed == self._failure:
            rules = campaign.sought_rules(outcome)
            found = "a failure was found" if self._config.until_failure else f"{len(self._failing)} seeds have failed"
            campaign.stopped = f"seed {outcome.seed} broke {joined(rules)}" if rules else found
            self._is_over = True

    def finish(self) -> None:
        """Count the results beyond a missing seed, so that no failure is lost, and store the summary."""
        campaign, journal = self.campaign, self.campaign.journal
        if not self._is_over:
            for seed in sorted(self.early):
                campaign.add(self.early[seed])
        campaign.ended = time.monotonic()
        if journal is None:
            return
        is_unfinished = campaign.interrupted or (campaign.stopped == TIME_IS_UP and self._config.seeds != UNLIMITED)
        campaign.can_resume = is_unfinished and bool(campaign.done) and journal.error is None
        if not is_unfinished:
            for path in (*journal.earlier(), journal.path):
                journals.delete(path)
        try:
            campaign.summary = store_campaign(campaign) if campaign.done else None
        except StoreError as error:
            campaign.unwritten.append(str(error))


def _seed_outcome(outcome: TaskResult) -> SeedOutcome:
    if outcome.death is None:
        assert isinstance(outcome.value, SeedOutcome)
        return outcome.value
    _, seed, _ = outcome.item
    return SeedOutcome(seed, "unknown", gaps=[Gap(GapKind.WORKER_DIED, f"{_DIED} ({outcome.death})")])


def run_seed(item: Item) -> SeedOutcome:
    """Run one seed in a worker. Raises FencepostError; any other exception becomes an `unknown` result."""
    try:
        config, seed, _ = item
        if config.subject is not None:
            return config.subject.run_seed(config, seed)
        from fencepost.harness.search.seed import simulate_seed

        return for_parent(config, simulate_seed(*item))
    except FencepostError:
        raise
    except Exception as error:
        where = traceback.extract_tb(error.__traceback__)[-1]
        crash = f"{type(error).__name__}: {error} in {Path(where.filename).name} line {where.lineno}"
        return SeedOutcome(item[1], "unknown", gaps=[Gap(GapKind.CRASH, f"fencepost crashed: {crash}")])


def for_parent(config: CampaignConfig, outcome: SeedOutcome) -> SeedOutcome:
    """Return the outcome. A remote worker adds its line of the journal, unless the parent will change it."""
    if config.is_remote and not config.search_only and not outcome.has_runs:
        outcome.text = outcome.to_json()
    return outcome
