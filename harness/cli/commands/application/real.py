"""`--real-kafka`: makes `exec` and `client` run the user's program against real brokers instead of simulated ones.

These commands first build an `ApplicationPlan`, which says how a run is performed. Its `time` is the part that provides
the cluster and the clock, and is replaced here. Options and faults that only the simulated cluster (the model) has are
refused.
"""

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
            raise InputError(f"{flag}: it needs the simulated cluster; leave it or --real-kafka out")
    require_packages("kafka-python", "kazoo")
    from fencepost.harness.tools.applications.real_brokers.plan import OnRealKafka
    from fencepost.harness.tools.applications.real_brokers.stand_ins import why_needs_model

    # Check the faults that the user asked for: the kinds in --faults (`draw_from`), and the faults of schedule files.
    # One that was generated for an earlier run is no reason to refuse.
    named = [Fault(kind, duration_us=0) for kind in map(str.strip, plan.draw_from.split(",")) if kind in KINDS]
    listed = [fault for schedule in options.schedules for fault in schedule.faults if isinstance(fault, Fault)]
    if why := why_needs_model([*named, *(fault for fault in listed if not fault.is_generated)]):
        raise InputError(f"--real-kafka: {why}; leave one of them out")
    return replace(
        plan, name=f"real-{plan.name}", time=OnRealKafka(class_path_for(options, plan.deployment.cluster.mode))
    )
