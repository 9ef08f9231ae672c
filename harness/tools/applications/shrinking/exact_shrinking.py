"""The smaller runs that are tried for a failure that repeats exactly, beside the removal of faults.

They keep only the faults near the violation, or fewer instances of the application. Or they begin the faults earlier,
or replace them by the error responses that they caused.

A fault begins at a time (`at_us`), or at a step of the application such as its
third commit (`at_point`). Its target is a fixed node, or a role such as `here`, the broker that served that step. The
history has an `Injected` event for each fault that happened, with its index, its real time and its node.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import Injected
from fencepost.nemesis.core.faults import Fault, at_time

#: A fault is near a moment if it was active so long before or after it.
_NEAR_US = 5_000_000
#: A schedule that is moved to the front leaves the application this long to start.
_START_US = 2_000_000
#: The targets that would mean another node without the steps, instances and faults that are removed.
_RELATIVE = ("here", "peer", "client", "struck", "previous")

type Faults = list[Fault]


def began_us(violation: ReportedViolation, events: Sequence[Event]) -> int:
    """Return the time of the first event or step that a violation cites.

    The violation's own time says little, because most violations are detected only at the end of the run.
    """
    times_us = [events[index].time_us for index in violation.events if index < len(events)]
    times_us += [step.time_us for step in violation.explanation.steps]
    return min([violation.time_us, *times_us])


def near_violation(violation: ReportedViolation, events: Sequence[Event]) -> list[int]:
    """Return the indexes of the faults that were active about when a violation began."""
    time_us = began_us(violation, events)
    return [
        index
        for index, fault in _injected(events).items()
        if fault.time_us - _NEAR_US <= time_us <= fault.time_us + fault.duration_us + _NEAR_US
    ]


def with_fewer_instances(
    faults: Sequence[Fault], result: ApplicationResult, instances: Sequence[int]
) -> dict[int, Fault]:
    """Adapt the faults to a run that has only these instances, and return them by their old indexes.

    The instances are numbered from 0 again, and faults on the removed ones are dropped. A removed instance's request
    may have triggered a fault. So each fault is fixed to the time at which it began, and to the node that it hit.
    """
    hosts = ApplicationHeader.of(result.run.header).hosts  # the node id of each instance
    from_us = result.report.application_facts.faults_from_us or 0  # `at_us` counts from here
    # Old node id -> new one, or None if the instance is removed.
    new_ids: dict[int | None, int | None] = dict.fromkeys(hosts)
    new_ids.update((hosts[old], hosts[new]) for new, old in enumerate(instances))
    fixed = {}
    for index, event in _injected(result.events).items():
        hit_removed_instance = event.node in hosts and new_ids[event.node] is None
        if index < len(faults) and not hit_removed_instance:
            fault = at_time(faults[index], event.time_us - from_us)
            if event.node is not None and fault.target.get("role") in _RELATIVE:
                fault = replace(fault, target=f"node {new_ids.get(event.node, event.node)}")
            fixed[index] = fault
    return fixed


def moved_to_front(faults: Faults) -> Faults:
    """Return faults with fixed times without the wait before the first; none if there is no such wait."""
    wait_us = min((fault.at_us or 0 for fault in faults), default=0) - _START_US
    return [at_time(fault, fault.begin_us - wait_us) for fault in faults] if wait_us > 0 else []


def as_errors(faults: Faults, errors: Iterable[Fault]) -> Faults:
    """Replace faults by the error responses that they have caused, over the same span of time.

    errors: one fault of the kind `fail` for each response, without its times.
    Returns nothing if a fault waits for an event or is permanent, because the span is then not known.
    """
    if not faults or any(fault.at_us is None or fault.remains for fault in faults):
        return []
    start_us = min(fault.begin_us for fault in faults)
    duration_us = max(fault.begin_us + fault.duration_us for fault in faults) - start_us
    # `draws` numbers the random stream of a generated fault. The new faults get unused numbers.
    first = 1 + max(fault.draws or 0 for fault in faults)
    return [
        replace(error, at_us=start_us, duration_us=duration_us, draws=number)
        for number, error in enumerate(errors, first)
    ]


def _injected(events: Iterable[Event]) -> dict[int, Injected]:
    happened = (event for event in events if isinstance(event, Injected) and event.error is None)
    return dict(sorted({fault.fault: fault for fault in happened if fault.fault is not None}.items()))
