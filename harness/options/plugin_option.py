"""Applies `--plugin` to a spec and to the schedule, and says what of a plugin would have no effect."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.simulation.plugin_use import check_plugins, is_unused, unused_parts
from fencepost.harness.spec.fault_times import fit, ready_at, ready_with_files
from fencepost.harness.spec.generators.own_workload import with_workload_file
from fencepost.harness.spec.obstacles.virtual_obstacles import CLIENT_PROTOCOL
from fencepost.harness.spec.plugins.plugin import Plugin, changes_in, other_code
from fencepost.harness.spec.run_spec import DEFAULT_DURATION_US, RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import scenario_named
from fencepost.harness.spec.schedules.schedule_file import (
    GivenSchedule,
    content_of,
    given_schedule,
    own_duration_us,
    schedule_of,
)
from fencepost.histories.errors import InputError
from fencepost.histories.store import SPEC
from fencepost.histories.user_rule import require_code
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.schedule.line_fields import SLOW_START


def read_schedule_option(options: SimulationOptions) -> GivenSchedule | None:
    """Read `--schedule` and `--fault`, which may name the plugins' faults and targets. Raises InputError."""
    if options.schedule is None and not options.fault:
        return None
    if options.schedule is not None and (stored := _other_spec(options.schedule)) is not None:
        if options.fault:
            raise InputError(f"--fault: {options.schedule} has its own faults; leave one of them out")
        return schedule_of(*stored)
    # The cluster depends on the schedule, so a plugin's fault learns only what the options say. A written schedule is
    # the same for all seeds.
    shape = Shape(brokers=options.brokers or Shape().brokers, clients=options.clients)
    duration_us = options.duration or DEFAULT_DURATION_US
    spec = RunSpec(0, options.mode or "kraft", shape=shape, duration_us=duration_us, plugins=options.plugins)
    of_plugins = spec if options.plugins else None

    def read(ready: str) -> GivenSchedule:
        if options.schedule is None:
            return schedule_of(list(options.fault), "--fault", of_plugins, ready)
        return given_schedule(options.schedule, takes_steps=True, spec=of_plugins, lines=options.fault, ready=ready)

    schedule = read(ready_at(options.profile))
    if not schedule.has_lines:
        return schedule
    # The file's duration, which decides when a line begins, is known only now.
    given_us = options.duration or (None if schedule.is_example else own_duration_us(schedule.data, schedule.source))
    has_files = options.has_own_cluster and options.profile is None
    is_late = given_us and ready_at(options.profile) == SLOW_START and not fit(schedule.of_lines, spec, given_us)
    return (
        read(ready_with_files(spec, given_us, lambda ready: read(ready).of_lines)) if has_files or is_late else schedule
    )


def _other_spec(given: Path) -> tuple[dict[str, Any], str] | None:
    """Return the spec of a known bug, or that which a run in real time has followed, with its name."""
    path = given / SPEC if given.is_dir() else given
    if (scenario := scenario_named(path)) is not None:
        return scenario.to_data(), str(given)
    data = content_of(path) if path.is_file() else None
    if not isinstance(data, dict) or "target" not in data or data.get("workload") is None:
        return None
    # Until 0.10, real time followed written workloads too. Its clients had only version 1 of the protocol.
    followed = data["follows"] if isinstance(data.get("follows"), dict) else {}
    if isinstance(producers := followed.get("producer_properties"), dict):
        producers.pop(CLIENT_PROTOCOL, None)
    return followed | {"workload": data["workload"]}, str(path)


def with_plugins(spec: RunSpec, plugins: Sequence[Plugin], is_stored_run: bool = False) -> tuple[RunSpec, list[str]]:
    """Return the spec with the plugins, and notes about them.

    Raises InputError if the run needs code that was not given, or would use nothing of a plugin.
    """
    stored, spec = spec.plugins, spec.with_plugins(plugins)
    require_code(spec.user_rules, "--schedule")
    changes_in(spec.plugins)  # only to raise InputError
    check_plugins(spec.plugins, spec.schedule)
    if is_stored_run:
        return spec, other_code(stored, plugins)
    if unused := [plugin for plugin in plugins if is_unused(spec, plugin)]:
        with_workload_file(spec)  # a misspelt workload is the better message
        raise InputError(f"--plugin {unused_parts(spec, unused[0])[-1]}")
    return spec, [note for plugin in plugins for note in unused_parts(spec, plugin)]
