"""The scenarios of `--schedule all` as cases, so that a sweep finds whatever they find.

Other cases hit a service that has worked for a while. These keep the timing of `--schedule`: they wait from the start,
with steady input, and so also meet a group that has not committed yet.
"""

from collections.abc import Iterator

from fencepost.harness.tools.applications.deployment.scenarios import GROUPS, SCENARIOS, Scenario, Schedule
from fencepost.harness.tools.applications.running.campaign import applicable
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, Row, SweepCase, in_manual
from fencepost.harness.tools.applications.sweep.target import SweptService

#: What these do is in no other likely case: a write that only its leader has, a kill with writes in memory or before
#: the first commit, a SIGTERM, and an instance that goes on after its partitions have moved.
_LIKELY = ("unreplicated-tail", "crash-before-send", "crash-before-commit", "deploy", "zombie")


@in_manual(
    "scenario",
    "Each scenario of `--schedule all` but `retention`, with its timing: it waits from the start, while input "
    "comes at a steady rate.",
)
def of_scenarios(swept: SweptService) -> Iterator[SweepCase]:
    """Yield each scenario that applies to the service, for each of its groups and dependencies."""
    # Steady input leaves nothing for `retention` to delete. The row `brokers` has it, with a backlog.
    wanted = [
        Schedule(name, [name], is_optional=True) for name, scenario in SCENARIOS.items() if not scenario.deletes_input
    ]
    for schedule in applicable(swept.plan, swept.reference, wanted)[0]:
        scenario, aim = SCENARIOS[schedule.name], schedule.aim
        if aim.service != swept.name:
            continue
        faults = swept.reference.run_of(swept.plan, schedule, swept.seed, turn=swept.seed).faults
        yield SweepCase(
            row=Row(swept.name, ":".join(filter(None, ("scenario", aim.group, aim.dependency)))),
            column=schedule.name,
            what=f"the scenario {schedule.name} happens",
            area=_area_of(scenario),
            run=swept.run(scripts.steady() if swept.deployment.feeds else [], faults, schedule.instances),
            likelihood=Likelihood.HIGH if schedule.name in _LIKELY else Likelihood.LOW,
            is_slow=scenario.outlasts_timeouts or scenario.hits_dependency,
            can_provoke=False,
        )


def _area_of(scenario: Scenario) -> Area:
    if scenario.hits_dependency:
        return Area.CALL
    if scenario.hits_brokers:
        return Area.BROKERS
    if scenario.requires is GROUPS:
        return Area.REBALANCE
    return Area.RESTART if scenario.kills else Area.WRITE
