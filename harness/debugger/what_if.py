"""The same run from a moment on, but for one thing: without a fault, or with another setting.

A setting counts from then on wherever the cluster looks it up. What a process took over when it started, as it does
with some time-outs, stays until it starts again.
"""

from collections.abc import Sequence
from dataclasses import fields, replace
from typing import Any, NamedTuple

from fencepost.harness.debugger.stored_run import StoredRun
from fencepost.harness.runs.run import check_events
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import config_of
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event
from fencepost.histories.suggestions import did_you_mean
from fencepost.model.configuration.known import modelled_fields


class Outcome(NamedTuple):
    """How it would have gone.

    was, now: the violations after that moment, as (rule, time_us, message). first: the first events that differ, that
    of the stored run and the new one; None where a history has ended, or both where nothing differs.
    """

    was: list[tuple[str, int, str]]
    now: list[tuple[str, int, str]]
    first: tuple[Event | None, Event | None]


def without_fault(run: StoredRun, time_us: int, index: int, watch: ProgressListener) -> Outcome:
    """Without a fault, by its index in the schedule, from a time on. Raises InputError if it is over by then."""
    copy = _copy(run, time_us)
    if not copy.injector.leave_out(index):
        raise InputError(f"fault {index} is over by now; go back to before it, or to while it lasts")
    return _gone_on(run, time_us, copy, copy.header, watch)


def with_setting(run: StoredRun, time_us: int, name: str, value: str, watch: ProgressListener) -> Outcome:
    """With another value of a property of Kafka's from a time on. Raises InputError for what is none."""
    if name not in modelled_fields():
        raise InputError(f"{name}: the model knows no such property; "
                         f"{did_you_mean(name, modelled_fields(), listed_by='docs/reference/configuration.md')}")
    spec = replace(run.spec, properties={**run.spec.properties, name: value})
    config, copy = config_of(spec), _copy(run, time_us)
    for old, new in ((copy.cluster.config, config.kafka), (copy.cluster.clients[0].config, config.client)):
        for each in fields(old):
            object.__setattr__(old, each.name, getattr(new, each.name))
    return _gone_on(run, time_us, copy, {**copy.header, "properties": config.properties}, watch)


def _copy(run: StoredRun, time_us: int) -> Execution:
    copy = run.checkpoints.run_before(time_us, list(run.events))
    copy.run_until(time_us)
    return copy


def _gone_on(run: StoredRun, time_us: int, copy: Execution, header: dict[str, Any], watch: ProgressListener) -> Outcome:
    copy.with_progress(watch).run_to_end()
    events = copy.recorder.events
    found = [violation for result in check_events(header, events, watch) for violation in result.violations]
    return Outcome(
        [(one["rule"], one["time_us"], one["message"]) for one in run.violations if one["time_us"] > time_us],
        [(one.rule, one.time_us, one.message) for one in sorted(found, key=lambda one: one.time_us)
         if one.time_us > time_us],
        _first_difference(run.events, events))


def _first_difference(stored: Sequence[Event], now: Sequence[Event]) -> tuple[Event | None, Event | None]:
    """The first events that are not the same, besides faults."""
    one, other = ([event for event in events if event.type != FAULT] for events in (stored, now))
    place = next((place for place, (was, becomes) in enumerate(zip(one, other, strict=False))
                  if was[1:] != becomes[1:]), min(len(one), len(other)))
    return (one[place] if place < len(one) else None, other[place] if place < len(other) else None)
