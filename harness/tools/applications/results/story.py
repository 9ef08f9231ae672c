"""Adds the application's source lines and logged errors to the steps that explain what happened to a record."""

from bisect import bisect_right
from collections.abc import Sequence
from operator import attrgetter

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.story import Act, StoryStep
from fencepost.checkers.kafka.application.header import instance_name
from fencepost.harness.results.violations.explanation import StoryLine
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.call_sites import CallSite
from fencepost.harness.tools.applications.processes.probe.call_sites import SEEK, THREAD_END
from fencepost.harness.wire.server import AHEAD_US
from fencepost.histories.event import Event

#: The programs' clock is known to a millisecond.
_PRECISION_US = 1_000
#: An error that was logged this long before a step is about something else.
_EARLIER_US = 1_000_000
_MOST_PLACES = 3
_MOST_SEEKS = 2
#: A step that comes so soon after the end of a thread is shown before that end.
_THREAD_END_US = 50_000


def story_lines(story: Sequence[StoryStep], events: Sequence[Event], run_record: LiveClusterRecord) -> list[StoryLine]:
    """Return what happened to a record, with the application's source lines and the steps that no request shows."""
    lines: list[StoryLine] = []
    for step in story:
        first_us, last_us = events[step.first].time_us, events[step.last].time_us
        # The cluster's clock runs a little ahead of a real one. So the poll that follows a fetch response can seem to
        # precede it, although the poll before that has returned the records.
        lead_us = AHEAD_US + 2 * _PRECISION_US if step.act is Act.FETCH and not run_record.clock.is_virtual else 0
        places = _places(step, first_us - lead_us, last_us - lead_us, run_record.processes.call_sites)
        lines.append(
            StoryLine(
                kind=step.act.value,
                time_us=first_us,
                events=sorted({step.first, step.last}),
                instance=step.instance,
                failed=step.has_failed,
                places=places,
                words=step.words + (f" ({', '.join(places)})" if places else ""),
            )
        )
    for site in _unseen_steps(story, events, run_record):
        who = instance_name(site.instance, run_record.deployment.instances[site.instance].name)
        text = f"{who} seeked to {site.topic}" if site.act == SEEK else f"the thread that polled in {who} ended"
        # Both follow a response, which the cluster's clock may show a little later than the program's.
        latest_us = site.time_us + (_PRECISION_US if site.act == SEEK else _THREAD_END_US)
        lines.insert(
            bisect_right(lines, latest_us, key=attrgetter("time_us")),
            StoryLine(
                kind=site.act,
                time_us=site.time_us,
                events=[bisect_right(events, site.time_us, key=attrgetter("time_us")) - 1],
                instance=site.instance,
                failed=site.act == THREAD_END,
                places=[site.place] if site.place else [],
                words=text + (f" ({site.place})" if site.place else ""),
            ),
        )
    return lines


def _unseen_steps(story: Sequence[StoryStep], events: Sequence[Event], run_record: LiveClusterRecord) -> list[CallSite]:
    """Return the seeks and the end of a polling thread while a record was processed. No request shows them."""
    if not story:
        return []
    instances = {step.instance for step in story}.union(run_record.services.backlog.instances)
    begin_us = events[story[0].first].time_us
    end_us = min(events[story[-1].last].time_us, (run_record.processes.ended_us or NEVER) - _PRECISION_US)
    sites = [
        site
        for site in run_record.processes.call_sites
        if site.instance in instances and begin_us <= site.time_us <= end_us
    ]
    seeks = [site for site in sites if site.act == SEEK]
    ends = [site for site in sites if site.act == THREAD_END]
    return [*seeks[:_MOST_SEEKS], *ends[-1:]]


def _places(step: StoryStep, first_us: int, last_us: int, sites: Sequence[CallSite]) -> list[str]:
    matching = [
        site
        for site in sites
        if (site.instance, site.act) == (step.instance, step.act) and step.topic in ("", site.topic)
    ]
    before = [site for site in matching if site.time_us <= first_us]
    during = [site for site in matching if first_us < site.time_us <= last_us + _PRECISION_US]
    # A client fetches in the background, perhaps before the first poll.
    chosen = [*before[-1:], *during] or (matching[:1] if step.act is Act.FETCH else [])
    return list(dict.fromkeys(site.place for site in chosen if site.place))[:_MOST_PLACES]


def nearest_error(story: Sequence[StoryStep], events: Sequence[Event], run_record: LiveClusterRecord) -> list[str]:
    """Return the error that the application logged nearest to a record's first failed step, or to the fault."""
    if not story:
        return []
    step = min(story, key=lambda step: (not step.has_failed, step.act is not Act.FAULT))
    time_us, instances = events[step.first].time_us, run_record.deployment.instances
    services = (
        dict.fromkeys(instances[step.instance].name for step in story if step.instance is not None)
        or run_record.processes.logged
    )
    errors = [
        error
        for name in services
        for error in run_record.processes.logged.get(name, ())
        if error.time_us >= time_us - _EARLIER_US
    ]
    return min(errors, key=lambda error: abs(error.time_us - time_us)).lines if errors else []
