"""Chooses the clock of `exec` and `client`: real time, `--skip-waits` or `--virtual-time`.

These commands run the user's program against a simulated cluster, and their `ApplicationPlan` says how a run is
performed. With `--skip-waits` the clock jumps forward whenever the programs and the cluster all sleep. With
`--virtual-time` a Python program runs inside the simulation, or a Java program beside whole Kafka. The plan then
`is_exact`: its runs repeat exactly.

An option is either typed on the command line or comes from `fencepost.toml`. `refuse` raises InputError only for a
typed one.
"""

import contextlib
import os
from collections.abc import Iterator

from fencepost.harness.cli.commands.application.options import ApplicationOptions, ExecOptions
from fencepost.harness.cli.options import refuse, typed_parameters
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.skipped_waits import may_gain, why_not_skipped, with_skipped_waits
from fencepost.histories.errors import InputError

#: `--skip-waits` is suggested after runs that took this long, and used less than this share of one CPU.
_LONG_S, _IDLE_SHARE = 45, 0.25


def on_its_clock(
    plan: ApplicationPlan, options: ApplicationOptions, arguments: list[str] | None = None
) -> ApplicationPlan:
    """Return the plan with the clock that the options ask for. A typed option overrides the file. Raises InputError.

    arguments: those of `fencepost`, for `replay`.
    """
    if options.skip_waits and typed_parameters(["skip_waits"]):
        refuse(["virtual_time"], "it has a clock of its own; leave out --skip-waits")
    elif options.virtual_time:
        return _in_virtual_time(plan, options, arguments)
    if not options.skip_waits:
        return plan
    if (why := why_not_skipped(plan.deployment)) is not None:
        remark(f"waits are not skipped: {why}")
        return plan
    if options.quick and not (typed_parameters(["skip_waits"]) or may_gain(plan.deployment)):
        remark("waits are not skipped: a Go program cannot use the clock")
        return plan
    return with_skipped_waits(plan)


def _in_virtual_time(
    plan: ApplicationPlan, options: ApplicationOptions, arguments: list[str] | None
) -> ApplicationPlan:
    from fencepost.harness.tools.applications.processes.java_command import is_java
    from fencepost.harness.tools.applications.virtual.virtual_time import in_virtual_time

    are_java = [is_java(service.command) for service in plan.deployment.services]
    if not any(are_java) or not isinstance(options, ExecOptions):
        return in_virtual_time(plan, arguments)
    if not all(are_java):
        raise InputError("--virtual-time: the services must be all Java or all Python; use --skip-waits")
    from fencepost.harness.cli.commands.application.real import refuse_needs_of_model
    from fencepost.harness.tools.applications.java.java_time import JavaTime

    plan = in_virtual_time(plan, arguments, JavaTime)
    refuse_needs_of_model(plan, options, "--virtual-time")
    return plan


@contextlib.contextmanager
def suggesting_skips(plan: ApplicationPlan, options: ApplicationOptions) -> Iterator[None]:
    """Suggest `--skip-waits` if the runs of the block were in real time, and mostly slept."""
    before = os.times()
    yield
    *cpu_s, elapsed_s = (now - then for now, then in zip(os.times(), before, strict=True))
    has_chosen = plan.is_exact or options.real_kafka or options.skip_waits or typed_parameters(["skip_waits"])
    has_slept = elapsed_s > _LONG_S and sum(cpu_s) < _IDLE_SHARE * elapsed_s
    if has_slept and not has_chosen and may_gain(plan.deployment):
        remark("most of this time was spent asleep; --skip-waits leaves that out")
