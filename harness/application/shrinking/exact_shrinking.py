"""The smaller runs that are tried for a failure that repeats exactly, beside the removal of faults.

They keep only the faults near the violation, or fewer instances of the application. Or they begin the faults earlier,
or replace them by the error responses that they caused.

A fault is an object of a schedule file. It begins at a time (`at_us`), or at a step of the application such as its
third commit (`at_point`). Its target is a fixed node, or a role such as `here`, the broker that served that step. The
history has an `Injected` event for each fault that happened, with its index, its real time and its node.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from fencepost.checkers.kafka.application.facts import Facts
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import Injected

#: A fault is near a moment if it was active so long before or after it.
_NEAR_US = 5_000_000
#: A schedule that is moved to the front leaves the application this long to start.
_START_US = 2_000_000
#: The targets that would mean another node without the steps, instances and faults that are removed.
_RELATIVE = ("here", "peer", "client", "struck", "previous")

Faults = list[dict[str, Any]]


def began_us(violation: Mapping[str, Any], events: Sequence[Event]) -> int:
    """Return the time of the first event or step that a violation cites. It is mostly found only at the run's end."""
    times_us = [events[index].time_us for index in violation.get("events") or () if index < len(events)]
    times_us += [step["time_us"] for step in violation.get("steps") or () if type(step.get("time_us")) is int]
    return int(min([violation["time_us"], *times_us]))


def near_violation(violation: Mapping[str, Any], events: Sequence[Event]) -> list[int]:
    """Return the indexes of the faults that were active about when a violation began."""
    time_us = began_us(violation, events)
    return [
        index
        for index, one in _injected(events).items()
        if one.time_us - _NEAR_US <= time_us <= one.time_us + one.duration_us + _NEAR_US
    ]


def with_fewer_instances(
    faults: Sequence[Mapping[str, Any]], result: ApplicationResult, instances: Sequence[int]
) -> dict[int, dict[str, Any]]:
    """Return by their indexes the faults for a run with only these instances, which are numbered from 0 again.

    The steps of the others are gone, so each fault gets the time at which it began, and the node that its step chose.
    """
    hosts = Facts.of(result.run.header).hosts  # the node id of each instance
    from_us = result.data["application"]["faults_from_us"]  # `at_us` counts from here
    # Old node id -> new one, or None if the instance is removed.
    new_ids: dict[int | None, int | None] = dict.fromkeys(hosts)
    new_ids.update((hosts[old], hosts[new]) for new, old in enumerate(instances))
    fixed = {}
    for index, event in _injected(result.events).items():
        hit_removed_instance = event.node in hosts and new_ids[event.node] is None
        if index < len(faults) and not hit_removed_instance:
            fault = fixed[index] = {name: value for name, value in faults[index].items() if name != "at_point"}
            fault["at_us"] = event.time_us - from_us
            if event.node is not None and fault.get("target", {}).get("role") in _RELATIVE:
                fault["target"] = {"role": "node", "id": new_ids.get(event.node, event.node)}
    return fixed


def moved_to_front(faults: Faults) -> Faults:
    """Return faults with fixed times without the wait before the first; none if there is no such wait."""
    wait_us = min((one.get("at_us", 0) for one in faults), default=0) - _START_US
    return [one | {"at_us": one["at_us"] - wait_us} for one in faults] if wait_us > 0 else []


def as_errors(faults: Faults, errors: Iterable[Mapping[str, Any]]) -> Faults:
    """Replace faults by the error responses that they have caused, over the same span of time.

    errors: the fields of one fault of the kind `fail` for each response.
    Returns nothing if a fault waits for an event or is permanent, because the span is then not known.
    """
    if not faults or any("at_us" not in one or one.get("remains") for one in faults):
        return []
    start_us = min(one["at_us"] for one in faults)
    when = {"at_us": start_us, "duration_us": max(one["at_us"] + one["duration_us"] for one in faults) - start_us}
    # `draws` numbers the random stream of a generated fault. The new faults get unused numbers.
    first = 1 + max(one.get("draws", 0) for one in faults)
    return [{"kind": "fail", **when, **fields, "draws": number} for number, fields in enumerate(errors, first)]


def _injected(events: Iterable[Event]) -> dict[int, Injected]:
    happened = (one for one in events if isinstance(one, Injected) and one.error is None)
    return dict(sorted({one.fault: one for one in happened if one.fault is not None}.items()))
