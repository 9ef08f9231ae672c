"""Applies `--plugin` to a spec and to the schedule, and says what of a plugin would have no effect."""

from collections.abc import Sequence

from fencepost.harness.run_options.given import SimulationOptions
from fencepost.harness.simulation.execution.plugin_use import check_plugins, is_unused, unused_parts
from fencepost.harness.simulation.plugins.plugin import Plugin, changes_in, other_code
from fencepost.harness.simulation.schedules.schedule_file import (
    GivenSchedule,
    given_schedule,
    own_duration_us,
    schedule_of,
)
from fencepost.harness.simulation.spec.fault_times import ready_at, ready_with_files
from fencepost.harness.simulation.spec.spec import DEFAULT_DURATION_US, RunSpec
from fencepost.harness.simulation.workload.own_workload import with_workload_file
from fencepost.histories.errors import InputError
from fencepost.histories.user_rule import require_code
from fencepost.model.configuration.shape import Shape


def read_schedule_option(options: SimulationOptions) -> GivenSchedule | None:
    """Read `--schedule` and `--fault`, which may name the plugins' faults and targets. Raises InputError."""
    if options.schedule is None and not options.fault:
        return None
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
    if options.has_own_cluster and options.profile is None and schedule.has_lines:
        # The file's duration, which decides when a line begins, is known only now.
        own_us = None if schedule.is_example else own_duration_us(schedule.data, schedule.source)
        return read(ready_with_files(spec, options.duration or own_us, lambda ready: read(ready).of_lines))
    return schedule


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
