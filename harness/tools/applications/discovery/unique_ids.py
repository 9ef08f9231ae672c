"""Finds by trying which ids of the input must be unique, so that each input can be followed to its effects.

An event may have an `event_id` that is never stored, and an `order_id` that is. No name tells them apart. So one more
field is made unique for each short run, until the tokens arrive. A change is taken back if the service then rejects the
record, as it would with an unknown `product_id`.
"""

from dataclasses import dataclass, replace
from pathlib import Path

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.discovery.sample import repeating_ids, with_unique
from fencepost.harness.tools.applications.effects.traces import REQUESTS
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase, run_directory

_MOST_FIELDS = 8


@dataclass(frozen=True, slots=True)
class ShortRun:
    """One run without faults."""

    plan: ApplicationPlan
    result: ApplicationResult

    @property
    def has_finished(self) -> bool:
        record = self.result.record
        return record.observed is not None and not (record.failures or record.services.backlog.instances)

    @property
    def changed_places(self) -> set[str]:
        """The topics, tables and files to which the services have written, except for logs and dead letters."""
        if (observed := self.result.record.observed) is None:
            return set()
        traces = observed.control.traces
        return {place for place in traces.new if observed.demands.is_work(place) and traces.is_written(place)}

    def traced_places(self, *feeds: Feed) -> set[str]:
        """Return those `changed_places` that contain the unique ids of at least two inputs of these feeds.

        One is not enough: a single row that each input overwrites also has the id of the last input.
        """
        if (observed := self.result.record.observed) is None:
            return set()
        traces = observed.control.traces
        sources = {REQUESTS if feed.endpoint else feed.topic for feed in feeds}
        numbers = {fed.number for fed in traces.inputs if fed.source in sources}
        return {place for place in self.changed_places if len(numbers.intersection(traces.at(place))) > 1}

    def lacks_tokens(self, feed: Feed) -> bool:
        """Return whether some output cannot be matched with the feed's input, so another unique field may help."""
        if not self.traced_places(feed):
            return True
        # The ids that repeat in several real samples are meant to. With one sample, nobody knows.
        return len(feed.samples) < 2 and self.changed_places != self.traced_places(*self.plan.deployment.feeds)


def run_briefly(plan: ApplicationPlan, run: RunCase, patience_us: int | None, progress: ProgressListener) -> ShortRun:
    """Perform a run whose verdict does not count. Raises InputError.

    patience_us: how long a service may be without progress, unless the user has said that; None for the usual time.
    """
    expected = plan.deployment.expected
    expected = replace(expected, recover_within_us=expected.recover_within_us or patience_us)
    limited = replace(plan, deployment=replace(plan.deployment, expected=expected))
    with run_directory() as directory:
        return ShortRun(plan, plan.perform(limited, run._replace(directory=Path(directory)), progress))


def with_arriving_tokens(best: ShortRun, run: RunCase, patience_us: int, progress: ProgressListener) -> ShortRun:
    """Return the first run in which tokens reach the most places. That may be the given one. Raises InputError."""
    for index, feed in enumerate(best.plan.deployment.feeds):
        # A change that shows nothing by itself stays: a service may drop each record whose `event_id` it has seen.
        accepted = best
        for name in repeating_ids(feed)[:_MOST_FIELDS]:
            feeds = list(accepted.plan.deployment.feeds)
            if not best.lacks_tokens(feed) or name not in repeating_ids(feeds[index]):
                continue
            feeds[index] = with_unique(feeds[index], name)
            plan = replace(best.plan, deployment=replace(best.plan.deployment, feeds=tuple(feeds)))
            short_run = run_briefly(plan, run, patience_us, progress)
            if short_run.has_finished and short_run.changed_places >= accepted.changed_places:
                accepted = short_run
                if short_run.traced_places(feed) > best.traced_places(feed):
                    best = short_run
    return best
