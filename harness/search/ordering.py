"""Counts a campaign's outcomes in the order of their cases, so that the number of workers does not change the result.

With `until_failure` the campaign ends at the lowest failing seed. With known bugs switched on, it ends at the lowest
seed that breaks one of the rules that must catch them; other failures are reported too.
"""

from collections.abc import Callable, Iterable

from fencepost.harness.runtime.text.words import joined
from fencepost.harness.search.cases import Case
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign


class OrderedOutcomes:
    """Holds each outcome until all earlier cases are counted.

    is_complete: the failure at which the campaign ends is counted, so no running case matters any more.
    """

    def __init__(self, campaign: Campaign, on_counted: Callable[[SeedOutcome], None]) -> None:
        self._campaign = campaign
        self._on_counted = on_counted
        self._waiting: dict[int, SeedOutcome] = {}
        #: The numbers of the earliest failing cases, and that of the one which ends the campaign.
        self._failing: list[int] = []
        self._last_number: int | None = None
        self.is_complete = False

    @property
    def has_enough_failures(self) -> bool:
        """Whether the campaign has the failures at which it ends, so that no further case needs to start."""
        return self._last_number is not None

    def add(self, case: Case, outcome: SeedOutcome) -> None:
        """Take an outcome, and count all those that wait for no earlier case."""
        campaign, config = self._campaign, self._campaign.config
        if self._last_number is not None and outcome.seed > self._last_number:
            return  # it will not be counted, and a large cluster sends hundreds of them
        config.subject.store_for_worker(config, case, outcome)
        self._waiting[outcome.seed] = outcome
        if (most := self._most_failures) and campaign.is_found(outcome):
            # An earlier failure may still arrive, and then moves the end forward.
            self._failing = sorted([*self._failing, outcome.seed])[:most]
            self._last_number = self._failing[-1] if len(self._failing) == most else None
        while campaign.next_number in self._waiting and not self.is_complete:
            self._count(self._waiting.pop(campaign.next_number))
        if self.has_enough_failures and case.name is not None and not config.subject.about.is_exact:
            # Such results vary anyway, so a slow case need not hold up the verdict.
            for number in sorted(self._waiting):
                self._count(self._waiting.pop(number))
        campaign.waiting = len(self._waiting)

    def count_remaining(self, unconfirmed: Iterable[SeedOutcome]) -> None:
        """At an early end, count the outcomes after a missing case too, so that no failure is lost."""
        if not self.is_complete:
            self._waiting |= {outcome.seed: outcome for outcome in unconfirmed}
            for number in sorted(self._waiting):
                self._campaign.add(self._waiting[number])

    @property
    def _most_failures(self) -> int | None:
        """How many failures end the campaign; None if there is no limit, or this round does not count."""
        config, current = self._campaign.config, self._campaign.round
        if config.until_failure:
            return 1
        return config.most_failures if current is not None and current.is_limited else None

    def _count(self, outcome: SeedOutcome) -> None:
        campaign = self._campaign
        campaign.add(outcome)
        self._on_counted(outcome)
        if campaign.round is not None and campaign.round.on_counted is not None:
            campaign.round.on_counted(outcome)
        if outcome.seed == self._last_number:
            campaign.stopped = self._why_stopped(outcome)
            self.is_complete = True

    def _why_stopped(self, last: SeedOutcome) -> str:
        if rules := self._campaign.sought_rules(last):
            return f"{last.name} broke {joined(rules)}"
        return (
            "a failure was found" if self._campaign.config.until_failure else f"{len(self._failing)} seeds have failed"
        )
