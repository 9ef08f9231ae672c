"""Gives a campaign's cases to the workers, round by round, and passes their outcomes on to be counted."""

import itertools
from collections.abc import Callable, Iterator
from dataclasses import replace

from fencepost.harness.runtime.pool import NotYet, TaskPool, TaskResult
from fencepost.harness.search.cases import Case, Round
from fencepost.harness.search.ordering import OrderedOutcomes
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.resuming import Resumption
from fencepost.harness.search.suspects import Suspects
from fencepost.harness.search.time_limit import TimeLimit
from fencepost.harness.search.worker import Task, outcome_of_task
from fencepost.histories.errors import FencepostError

#: At most this many outcomes wait for that of an earlier case.
_MOST_AHEAD = 20_000


class Dispatcher:
    """Numbers the cases in the order in which they are yielded, and knows which are running."""

    def __init__(
        self,
        campaign: Campaign,
        resumption: Resumption,
        time_limit: TimeLimit,
        suspects: Suspects,
        outcomes: OrderedOutcomes,
    ) -> None:
        self._campaign = campaign
        self._config = campaign.config
        self._resumption = resumption
        self._time_limit = time_limit
        self._suspects = suspects
        self._outcomes = outcomes
        self._running: dict[int, Case] = {}
        #: The cases whose workers have died, and the numbers of those that have had their second try.
        self._orphans: list[tuple[Case, int]] = []
        self._retried: set[int] = set()

    def tasks(self, on_round: Callable[[Campaign], None]) -> Iterator[Task | NotYet]:
        """Yield the task of each case, or `NotYet` while the next case must wait for an earlier one."""
        campaign = self._campaign
        for round_ in self._config.subject.rounds(campaign):
            campaign.round = round_
            campaign.planned += round_.size if round_.title else 0
            on_round(campaign)
            yield from self._tasks_of(self._time_limit.within_share(round_, self._resumption))
            if round_.title is None:  # Seeds are the last round, so idle workers can exit unless a seed may need them.
                yield from self._until_idle() if self._retries_cases else ()
                return
            yield from self._until_idle()
            yield from self._repetitions()
            if campaign.stopped is not None:
                return

    def _tasks_of(self, round_: Round) -> Iterator[Task | NotYet]:
        numbers = itertools.count(self._campaign.next_number)
        for case in round_.cases:
            yield from self._second_tries()
            yield from self._repetitions()
            if self._outcomes.has_enough_failures:
                return
            if isinstance(case, NotYet):
                yield case
                continue
            number = next(numbers)
            while number - _MOST_AHEAD >= self._campaign.next_number:
                yield from self._second_tries()
                yield NotYet()
            if (outcome := self._resumption.take(case.name, number)) is not None:
                self._campaign.resumed += 1
                self._outcomes.add(case, outcome)
            elif round_.is_limited and self._time_limit.stop_if_reached():
                if not self._resumption.named:  # otherwise a later case may have a result, perhaps a failure
                    return
            else:
                if failure := self._resumption.unconfirmed.pop(case.name, None):
                    self._suspects.resume(number, failure)
                yield self._begin(case, number)

    def _repetitions(self) -> Iterator[Task | NotYet]:
        """Repeat each case that failed beside other runs, while nothing else is running."""
        while self._suspects.waiting and not self._outcomes.has_enough_failures:
            yield from self._until_idle()
            if self._time_limit.stop_if_reached():
                return
            case, outcome = self._suspects.waiting.pop(0)
            if self._suspects.begin_repetition(outcome):
                yield self._begin(case, outcome.seed)
                yield from self._until_idle()
            else:
                self._outcomes.add(case, outcome)

    def _begin(self, case: Case, number: int) -> Task:
        self._running[number] = case
        return Task(case, number, self._config.store_policy)

    def _second_tries(self) -> Iterator[Task]:
        while self._orphans:
            yield self._begin(*self._orphans.pop(0))

    def _until_idle(self) -> Iterator[Task | NotYet]:
        while self._running:
            yield from self._second_tries()
            yield NotYet()

    def receive(self, result: TaskResult) -> None:
        """Take a worker's result. Raises the FencepostError that its case has raised."""
        if result.error is not None:
            raise result.error
        case, number, store_policy = result.item
        if result.is_part:  # a failure that the worker is still confirming
            self._suspects.note(replace(result.value, seed=number, case=case.name))
            return
        if self._gets_second_try(result):
            self._orphans.append((case, number))
            self._retried.add(number)
            self._campaign.retried.append(case.name or f"seed {number}")
            return
        outcome = self._suspects.settled(case, outcome_of_task(result, self._config.store), self._running.keys())
        del self._running[number]
        if outcome is None:
            return
        is_undecided = outcome.verdict == "unknown" and not store_policy.sets_aside(outcome)
        if is_undecided and self._config.subject.about.cuts_runs_off:
            self._time_limit.stop_if_reached()
        self._outcomes.add(case, outcome)

    @property
    def _retries_cases(self) -> bool:
        """Whether a dead worker's case runs again. An inexact run may have been failing, and Dask retries itself."""
        return self._config.subject.about.is_exact and not self._config.is_remote

    def _gets_second_try(self, result: TaskResult) -> bool:
        is_dead = result.death is not None and result.overdue is None
        return is_dead and self._retries_cases and result.item.number not in self._retried

    def require_all_ended(self, pool: TaskPool) -> None:
        """Raise FencepostError if a case is still running, because the pool has given up at its deadline."""
        if self._running:
            number = min(self._running)
            name = self._running[number].name or f"seed {number}"
            why = "" if pool.workers else ", because the cluster has no worker"
            raise FencepostError(f"{name} had not ended {self._time_limit.grace_s:g} s after the time limit{why}")
