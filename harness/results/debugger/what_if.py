"""Continues a run from a given time with one change: without a fault, or with another setting.

A changed setting applies wherever the cluster reads it from then on. A value that a process read at startup, such as
some timeouts, stays in effect until that process restarts.

This is the debugger's command `what-if`. It restores a copy of the simulation from a checkpoint, changes it, runs it to
its end, and checks the new history. The stored run stays as it is.
"""

from collections.abc import Sequence
from dataclasses import fields, replace
from functools import partial
from itertools import zip_longest
from typing import Any, NamedTuple, Self

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.runs.result import RunResult, check_events, finish, gap_of_crash
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.procedure_setup import node_config
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event
from fencepost.histories.header import Header
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.user_rule import require_code
from fencepost.model.configuration.known import modelled_fields
from fencepost.nemesis.core.faults import Fault


class WhatIfChange(NamedTuple):
    """What the user asks about: the index of a fault to leave out, or else a setting's name and value."""

    words: str
    fault: int | None = None
    name: str = ""
    value: str = ""

    @classmethod
    def of(cls, words: Sequence[str], faults: Sequence[Fault]) -> Self:
        """Read the command's arguments. Raises InputError."""
        name, equals, value = (text := " ".join(words)).partition("=")
        if equals:
            return cls(text, None, name.strip(), value.strip())
        if len(words) == 2 and words[0] == "without" and words[1].isdecimal() and int(words[1]) < len(faults):
            return cls(f"without fault {int(words[1])} ({faults[int(words[1])].kind})", int(words[1]))
        raise InputError(
            "what-if: give `without` and a fault's number (`faults` lists them), or a setting, "
            "such as min.insync.replicas=1"
        )


class WhatIfResult(NamedTuple):
    """The original run compared with the changed one.

    changed: the result of the changed run, which includes what happened before the change.
    first: the first events that differ, (original, changed). An element is None if that history has ended; both are
    None if nothing differs.
    """

    changed: RunResult
    first: tuple[Event | None, Event | None]


def without_fault(run: StoredRun, time_us: int, index: int, watch: ProgressListener) -> WhatIfResult:
    """Continue without the fault at this index of the schedule. Raises InputError if the fault has already ended."""
    copy = _copy(run, time_us)
    if not copy.leave_out(index):
        raise InputError(f"fault {index} has already ended; go back to a time before its end")
    return _run_to_end(run, copy, watch)


def spec_with_setting(spec: RunSpec, name: str, value: str) -> RunSpec:
    """Return the spec with another value of a Kafka property. Raises InputError for an unknown name."""
    if name not in modelled_fields():
        raise InputError(
            f"{name}: the model has no such property; "
            f"{did_you_mean(name, modelled_fields(), listed_by='docs/reference/configuration.md')}"
        )
    return replace(spec, properties={**spec.properties, name: value})


def with_setting(run: StoredRun, time_us: int, name: str, value: str, watch: ProgressListener) -> WhatIfResult:
    """Continue with another value of a Kafka property. Raises InputError for an unknown name or an invalid value."""
    spec = spec_with_setting(run.spec, name, value)
    config, copy = config_of(spec), _copy(run, time_us)
    changes: list[tuple[Any, Any]] = [
        (copy.cluster.config, config.kafka),
        (copy.cluster.clients[0].config, config.client),
    ]
    if spec.procedure is not None and copy.operator is not None:
        hosts = copy.operator.hosts
        hosts.config_of = partial(node_config, spec, config)
        changes += [
            (node.config, replace(hosts.config_of(node.settings).kafka, quorum_dynamic=node.config.quorum_dynamic))
            for node in copy.cluster.servers.values()
            if not node.settings.is_zookeeper
        ]
    # The nodes hold references to these frozen objects, so change them in place.
    for old, new in changes:
        for field in fields(old):
            object.__setattr__(old, field.name, getattr(new, field.name))
    copy.header.properties = config.properties
    return _run_to_end(run, copy, watch)


def _copy(run: StoredRun, time_us: int) -> Execution:
    require_code(run.spec.user_rules, "what-if")
    copy = run.checkpoints.run_before(time_us, list(run.events))
    copy.run_until(time_us)
    return copy


def _run_to_end(run: StoredRun, copy: Execution, watch: ProgressListener) -> WhatIfResult:
    crash, events = drive(copy.with_progress(watch)), copy.recorder.events
    gaps = [] if crash is None else [gap_of_crash(crash)]
    if run.has_application:
        gaps.append(Gap(GapKind.NOT_CHECKED, "recorded requests cannot react, so only the cluster was checked"))
    # The stored run was compared with its baseline, and this one is not.
    compared = Header(history_changed_by=run.header.history_changed_by, plugin_gaps=run.header.plugin_gaps)
    header = with_claims(copy.header.updated(compared) if run.header.plugins or run.spec.kafka_code else copy.header)
    results = check_events(header, events, watch, run.spec.user_rules)
    changed = finish(partial(RunResult, copy.spec), header, events, gaps, results=results)
    return WhatIfResult(changed, first_different_events(run.events, events))


def first_different_events(stored: Sequence[Event], now: Sequence[Event]) -> tuple[Event | None, Event | None]:
    """Return the first events that differ, ignoring fault events."""
    pairs = zip_longest(*([event for event in events if event.type != FAULT] for events in (stored, now)))
    # An event is a tuple that begins with its index. That is not compared, because a missing fault shifts it.
    return next(
        ((original, other) for original, other in pairs if not original or not other or original[1:] != other[1:]),
        (None, None),
    )
