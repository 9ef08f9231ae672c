"""Continues a run from a given time with one change: without a fault, or with another setting.

A changed setting applies wherever the cluster reads it from then on. A value that a process read at startup, such as
some timeouts, stays in effect until that process restarts.

This is the debugger's command `what-if`. It restores a copy of the simulation from a checkpoint, changes it, runs it to
its end, and checks the new history. The stored run stays as it is.
"""

from collections.abc import Sequence
from dataclasses import fields, replace
from itertools import zip_longest
from typing import NamedTuple

from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.runs.result import check_events
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import config_of
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event
from fencepost.histories.header import Header
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.user_rule import require_code
from fencepost.model.configuration.known import modelled_fields


class WhatIfResult(NamedTuple):
    """The original run compared with the changed one.

    was, now: the violations after the change in each run, as (rule, time_us, message).
    first: the first events that differ, (original, changed). An element is None if that history has ended; both are
    None if nothing differs.
    """

    was: list[tuple[str, int, str]]
    now: list[tuple[str, int, str]]
    first: tuple[Event | None, Event | None]


def without_fault(run: StoredRun, time_us: int, index: int, watch: ProgressListener) -> WhatIfResult:
    """Continue without the fault at this index of the schedule. Raises InputError if the fault has already ended."""
    copy = _copy(run, time_us)
    if not copy.injector.leave_out(index):
        raise InputError(f"fault {index} has already ended; go back to a time before its end")
    return _run_to_end(run, time_us, copy, copy.header, watch)


def with_setting(run: StoredRun, time_us: int, name: str, value: str, watch: ProgressListener) -> WhatIfResult:
    """Continue with another value of a Kafka property. Raises InputError for an unknown name or an invalid value."""
    if name not in modelled_fields():
        raise InputError(
            f"{name}: the model has no such property; "
            f"{did_you_mean(name, modelled_fields(), listed_by='docs/reference/configuration.md')}"
        )
    spec = replace(run.spec, properties={**run.spec.properties, name: value})
    config, copy = config_of(spec), _copy(run, time_us)
    # The nodes hold references to these frozen objects, so change them in place.
    for old, new in ((copy.cluster.config, config.kafka), (copy.cluster.clients[0].config, config.client)):
        for field in fields(old):
            object.__setattr__(old, field.name, getattr(new, field.name))
    return _run_to_end(run, time_us, copy, copy.header.updated(Header(properties=config.properties)), watch)


def _copy(run: StoredRun, time_us: int) -> Execution:
    require_code(run.spec.user_rules, "what-if")
    copy = run.checkpoints.run_before(time_us, list(run.events))
    copy.run_until(time_us)
    return copy


def _run_to_end(run: StoredRun, time_us: int, copy: Execution, header: Header, watch: ProgressListener) -> WhatIfResult:
    copy.with_progress(watch).run_to_end()
    events = copy.recorder.events
    violations = [
        violation
        for result in check_events(header, events, watch, run.spec.user_rules)
        for violation in result.violations
    ]
    was = [
        (violation.rule, violation.time_us, violation.message)
        for violation in run.reported
        if violation.time_us > time_us
    ]
    now = [
        (violation.rule, violation.time_us, violation.message)
        for violation in violations
        if violation.time_us > time_us
    ]
    return WhatIfResult(was, sorted(now, key=lambda violation: violation[1]), _first_difference(run.events, events))


def _first_difference(stored: Sequence[Event], now: Sequence[Event]) -> tuple[Event | None, Event | None]:
    """Return the first events that differ, ignoring fault events."""
    pairs = zip_longest(*([event for event in events if event.type != FAULT] for events in (stored, now)))
    # An event is a tuple that begins with its index. That is not compared, because a missing fault shifts it.
    return next(
        ((original, other) for original, other in pairs if not original or not other or original[1:] != other[1:]),
        (None, None),
    )
