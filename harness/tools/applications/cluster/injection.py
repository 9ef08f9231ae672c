"""Adds faults to a running cluster, in each of the forms in which a user can give them.

A fault is a typed line such as "kill leader orders-0 for 5s", an object as in a schedule file, or a scenario. An
`Occurrence` is a scenario with its aim. All become entries of the cluster's schedule.

A `FaultRecord` says which entries belong to which scenario. So the verdict can say whether each scenario has happened.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from fencepost.harness.tools.applications.cluster.control import SkippedFaultError
from fencepost.harness.tools.applications.dependencies.running import require_dependency
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.planned_faults import GivenFault, planned_faults
from fencepost.harness.tools.applications.deployment.run_records import FaultRecord
from fencepost.harness.tools.applications.deployment.scenarios import (
    SCENARIOS,
    Occurrence,
    PlannedFault,
    RunLayout,
    ScenarioAim,
)
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.results.missed_faults import unknown_partition
from fencepost.harness.tools.applications.results.profile import timeouts_us_of
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.vocabulary import TOKEN_ENDPOINT, Injected
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, as_requested
from fencepost.nemesis.schedule.occurrences import occurrences


class FaultScheduler:
    """Adds the faults of one run to the cluster's schedule, and keeps their `record`. Any thread may call it."""

    def __init__(self, server: ClusterServer, plan: LiveClusterPlan) -> None:
        self._server = server
        self._plan = plan
        #: It is replaced only under the server's lock.
        self.record = FaultRecord(is_seeded=plan.is_scripted)

    def inject(self, faults: Sequence[GivenFault]) -> None:
        """Add faults. Raises InputError if one is invalid, or is due now and cannot happen."""
        if faults and self._plan.expected.needs_baseline and self._plan.baseline is None:
            raise InputError(
                f"expect={self._plan.expected.expect!r} with faults needs baseline=: the result().outputs() of a "
                "cluster without faults"
            )
        with self._server.locked() as execution:
            first = len(execution.spec.schedule)  # the schedule index of the first new fault
            earlier_events = len(execution.recorder.events)
            try:
                self._add(execution, planned_faults(faults, first), first)
            except InputError as error:
                # The places in the whole schedule mean nothing to a caller with one fault.
                text = str(error).removeprefix(f"the faults: fault {first}: ") if len(faults) == 1 else str(error)
                raise InputError(text) from None
        with self._server.locked() as execution:
            # A fault that was due at once has left an event by now, with an error if it was skipped.
            for event in execution.recorder.events[earlier_events:]:
                if isinstance(event, Injected) and event.error and event.fault is not None and event.fault >= first:
                    self.record = replace(self.record, refused=self.record.refused | {event.fault})
                    others = "; the other faults were accepted" if len(faults) > 1 else ""
                    why = unknown_partition(execution, execution.spec.schedule[event.fault]) or event.error
                    raise SkippedFaultError(f"{event.f} was not injected: {why}{others}")

    def _add(self, execution: WireExecution, faults: Sequence[PlannedFault], first: int) -> None:
        """Expand the faults to schedule entries, which get the indexes from `first` on."""
        deployment = self._plan.deployment
        is_seeded = self.record.is_seeded
        added: list[Fault] = []
        scenarios = []  # the name of each, with the indexes of its entries
        aimed = {}  # the index of a scenario's first entry -> the application instances that it is to hit
        for fault in [resolved for given in faults for resolved in _with_scenarios(given, deployment)]:
            begin = first + len(added)
            added += _faults_of(execution, deployment, fault, f"{begin}:")
            if isinstance(fault, Occurrence):
                scenarios.append((fault.name, range(begin, first + len(added))))
                # A seed has chosen a later moment, such as the 17th commit, so the fault may come late.
                is_seeded |= fault.number > 1
                if fault.aim is not None and fault.aim.label:
                    aimed[begin] = deployment.instances_of(fault.aim)
        added = occurrences(added, partial(Stream, execution.spec.seed), None, first)
        for entry in added:
            # A fault for the calls to a dependency, such as a database, needs one that is configured.
            if has_trait(entry.kind, Trait.MEETS_CALLS):
                names = [dependency.name for dependency in deployment.dependencies]
                require_dependency(entry.dependency, [*names, TOKEN_ENDPOINT] if deployment.cluster.oauth else names)
        is_seeded |= any(entry.is_generated for entry in added)
        self.record = replace(self.record, is_seeded=is_seeded, from_us=self.record.from_us or execution.cluster.now_us)
        execution.inject([as_requested(entry) for entry in added])
        self.record = replace(
            self.record, scenarios=(*self.record.scenarios, *scenarios), aimed={**self.record.aimed, **aimed}
        )


def _with_scenarios(fault: PlannedFault, deployment: Deployment) -> Sequence[Fault | Occurrence]:
    """Turn a scenario's name into its occurrences, each aimed at a service or a group. Other faults stay as they are.

    The forms are `SCENARIO`, `SCENARIO:SERVICE`, `SCENARIO:DEPENDENCY` and `SCENARIO:GROUP`. A crash scenario in the
    first form occurs once for each service that has a pipeline.
    """
    if not isinstance(fault, str):
        return [fault]
    name, _, label = fault.partition(":")
    scenario, services = SCENARIOS[name], {service.name: service for service in deployment.services}
    if label and label in services:
        return [Occurrence(name, aim=deployment.aim_at(services[label]))]
    if label and scenario.hits_dependency:
        return [Occurrence(name, aim=ScenarioAim(dependency=label))]
    if label:
        # The label can only be a consumer group. Refuse it if the scenario's trigger is the same without the group.
        aim = ScenarioAim(label, group=label, output="")
        if scenario.point(aim) == scenario.point(aim._replace(group=None)):
            raise InputError(f"{fault!r:.80}: there is no such service, and only a commit can be chosen by its group")
        return [Occurrence(name, aim=aim)]
    working = [service for service in deployment.services if service.pipelines]
    is_for_each = scenario.kills and not scenario.deletes_input
    chosen = working if is_for_each else working[:1]
    return [Occurrence(name, aim=deployment.aim_at(service)) for service in chosen] or [Occurrence(name)]


def _layout(execution: WireExecution, deployment: Deployment, aim: ScenarioAim | None, prefix: str) -> RunLayout:
    """Return the node ids and the times that a scenario needs to build its faults. `prefix` goes before their names."""
    aim = aim or ScenarioAim(output=deployment.aim_at(deployment.services[0]).output)
    numbers = deployment.instances_of(aim)
    return RunLayout(
        execution.cluster.brokers,
        [execution.hosts[number].node_id for number in numbers],
        aim,
        prefix,
        timeout_us=max(timeouts_us_of(execution.recorder.events), default=None),
        grace_us=max(deployment.instances[number].command.grace_us for number in numbers),
        has_other_hosts=len(numbers) < len(execution.hosts),
    )


def _faults_of(execution: WireExecution, deployment: Deployment, fault: Fault | Occurrence, prefix: str) -> list[Fault]:
    if isinstance(fault, Fault):
        return [fault]
    layout = _layout(execution, deployment, fault.aim, prefix)
    if len(layout.hosts) < SCENARIOS[fault.name].instances:
        raise InputError(f"{fault.name}: this scenario needs {SCENARIOS[fault.name].instances} instances")
    return fault.faults(layout)
