"""`--real-kafka`: makes `exec` and `client` run the user's program against real brokers instead of simulated ones.

These commands first build an `ApplicationPlan`, which says how a run is performed. Its `time` is the part that provides
the cluster and the clock, and is replaced here. Options and faults that only the simulated cluster (the model) has are
refused.
"""

from collections.abc import Callable
from dataclasses import replace

from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.real.command import require_packages
from fencepost.harness.cli.commands.real.servers import class_path_for
from fencepost.harness.cli.options import refuse
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS


def on_real_kafka(plan: ApplicationPlan, options: ApplicationOptions) -> ApplicationPlan:
    """Return the plan with real brokers. Raises InputError for whatever needs the model, before any server starts."""
    refuse(["virtual_time", "skip_waits"], "real brokers keep real time; leave it or --real-kafka out")
    _refuse_options_of_model(options, "--real-kafka")
    require_packages("kafka-python", "kazoo")
    from fencepost.harness.tools.applications.real_brokers.plan import OnRealKafka
    from fencepost.harness.tools.applications.real_brokers.stand_ins import why_needs_model

    _refuse_faults_of_model(plan, options, "--real-kafka", why_needs_model)
    return replace(
        plan, name=f"real-{plan.name}", time=OnRealKafka(class_path_for(options, plan.deployment.cluster.mode))
    )


def refuse_needs_of_model(plan: ApplicationPlan, options: ApplicationOptions, chosen_by: str) -> None:
    """Raise InputError for whatever the plan's real brokers lack. chosen_by: the option that has asked for those."""
    _refuse_options_of_model(options, chosen_by)
    _refuse_faults_of_model(plan, options, chosen_by, plan.time.why_not)


def _refuse_options_of_model(options: ApplicationOptions, chosen_by: str) -> None:
    # These may come from `fencepost.toml`, where `refuse` would not see them.
    for flag, value in (
        ("--bug", options.bugs),
        ("--user", options.users),
        ("--client-certs", options.client_certs),
        ("--oauth", options.oauth),
        ("--sweep", options.sweep),
        ("--quick", options.quick),
    ):
        if value:
            raise InputError(f"{flag}: it needs the simulated cluster; leave it or {chosen_by} out")


def _refuse_faults_of_model(
    plan: ApplicationPlan, options: ApplicationOptions, chosen_by: str, why_not: Callable[[list[Fault]], str | None]
) -> None:
    # Check the faults that the user asked for: the kinds in --faults (`draw_from`), and the faults of schedule files.
    # One that was generated for an earlier run is no reason to refuse.
    named = [Fault(kind, duration_us=0) for kind in map(str.strip, plan.draw_from.split(",")) if kind in KINDS]
    listed = [fault for schedule in options.schedules for fault in schedule.faults if isinstance(fault, Fault)]
    if why := why_not([*named, *(fault for fault in listed if not fault.is_generated)]):
        raise InputError(f"{chosen_by}: {why}; leave one of them out")
