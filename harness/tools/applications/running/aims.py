"""Aims each scenario at the work of each service and group. Otherwise it would hit only whoever comes first.

The aims come from the profile, and have the topics of their work.

Example: two services each have one group. `crash-after-commit` then runs twice, as `crash-after-commit:billing` and
`crash-after-commit:shipping`. If one of them never commits, its run is marked as not applicable.

The `output` of an aim is the topic whose writes count. None means any topic, and "" that it has no output in Kafka.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.harness.tools.applications.deployment.description import Deployment, Service
from fencepost.harness.tools.applications.deployment.scenarios import (
    GROUPS,
    PRODUCING,
    SCENARIOS,
    WRITING,
    ScenarioAim,
    Schedule,
)
from fencepost.harness.tools.applications.results.profile import Profile, WorkingGroup
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.events import APPLICATION, CALLING


class Aimed(NamedTuple):
    """A schedule of faults for one service or consumer group.

    not_applicable: why it cannot happen to that work, or None.
    """

    schedule: Schedule
    not_applicable: str | None = None


def aimed(schedule: Schedule, deployment: Deployment, profile: Profile | None) -> list[Aimed]:
    """Return a schedule once for each service and consumer group that it can hit.

    Raises InputError if the user has named one that does not exist.

    profile: that of a run without faults, if there was one.
    """
    if schedule.name not in SCENARIOS:
        return [Aimed(schedule)]
    if profile is None:
        return [Aimed(schedule._replace(aim=deployment.aim_at(deployment.services[0])))]
    aims = [aim for service in deployment.services for aim in _aims_of(service, deployment, profile)]
    if SCENARIOS[schedule.name].hits_dependency:
        aims = [dependency_aim for aim in aims for dependency_aim in _for_each_dependency(aim, deployment, profile)]
    if label := schedule.aim.label:
        aims = _named(schedule, aims, deployment, profile)
    variants = [
        Aimed(schedule._replace(aim=aim), _why_not_applicable(schedule.name, aim, deployment, profile)) for aim in aims
    ]
    # A scenario that the user has named must happen. Its run shows why it does not.
    if all(variant.not_applicable for variant in variants) and (
        label or len(variants) == 1 or not schedule.is_optional
    ):
        return [Aimed(variants[0].schedule)]
    return [
        Aimed(variant.schedule) if _must_be_hit(variant.schedule, deployment, profile) else variant
        for variant in variants
    ]


def _must_be_hit(schedule: Schedule, deployment: Deployment, profile: Profile) -> bool:
    """Whether a crash scenario must hit this pipeline's service, and may not be skipped as not applicable.

    With `--schedule all`, it may be skipped if the service fetches, writes or calls a dependency, because other
    scenarios can then hit that service.
    """
    instances = deployment.instances_of(schedule.aim)
    if SCENARIOS[schedule.name].requires is not WRITING or not deployment.instances[instances[0]].pipelines:
        return False
    is_working = any(profile.times_of(point, instances) for point in (f"{APPLICATION}working", CALLING))
    return not (schedule.is_optional and is_working)


def _for_each_dependency(aim: ScenarioAim, deployment: Deployment, profile: Profile) -> Iterator[ScenarioAim]:
    """Yield a scenario's target once for each server that the application calls beside Kafka, such as its database."""
    only_calls = not profile.times_of(APPLICATION + aim.narrowed("working"), deployment.instances_of(aim))
    for dependency in deployment.dependencies:
        label = f"{aim.label}/{dependency.name}".lstrip("/") if deployment.dependencies[1:] else aim.label
        yield aim._replace(label=label, dependency=dependency.name, only_calls=only_calls)


def _named(
    schedule: Schedule, aims: Sequence[ScenarioAim], deployment: Deployment, profile: Profile
) -> list[ScenarioAim]:
    """Return the targets that NAME in `--schedule SCENARIO:NAME` means: a service, a dependency or a group."""
    by_name: dict[str, list[ScenarioAim]] = {}
    for aim in aims:
        groups = [aim.group] if aim.group else [group.name for group in _groups_of(aim, deployment, profile)]
        for name in dict.fromkeys(filter(None, (aim.label, aim.service, aim.dependency, *groups))):
            by_name.setdefault(name, []).append(aim)
    if schedule.aim.label not in by_name:
        hint = did_you_mean(schedule.aim.label, by_name) if by_name else "leave the name out"
        raise InputError(f"--schedule {schedule.title}: no service or working group has that name; {hint}")
    return by_name[schedule.aim.label]


def _groups_of(aim: ScenarioAim, deployment: Deployment, profile: Profile) -> list[WorkingGroup]:
    instances = set(deployment.instances_of(aim))
    return [group for group in profile.groups if instances.intersection(group.instances)]


def _aims_of(service: Service, deployment: Deployment, profile: Profile) -> Iterator[ScenarioAim]:
    """Yield a scenario's target for each consumer group of a service, or for the whole service if it has none."""
    whole = deployment.aim_at(service)
    groups, numbers = _groups_of(whole, deployment, profile), deployment.instances_of(whole)
    if not groups:
        yield whole
    for group in groups:
        aim = _with_topics(whole, group, deployment, profile)
        if len(groups) > 1:
            members = [number for number in numbers if number in group.instances]
            label = f"{whole.label}/{group.name}" if whole.label else group.name
            aim = aim._replace(label=label, group=group.name, instances=members if len(members) < len(numbers) else ())
        yield aim


def _with_topics(aim: ScenarioAim, group: WorkingGroup, deployment: Deployment, profile: Profile) -> ScenarioAim:
    """Narrow a scenario's target to the group's input topic, and to the busiest output of that topic's pipeline."""

    def writes(topic: str) -> int:
        return profile.times_of(f"{APPLICATION}producing:{topic}", group.instances)

    service_pipelines = deployment.instances[deployment.instances_of(aim)[0]].pipelines
    for inputs, outputs in (*service_pipelines, *deployment.expected.pipelines):
        read = [topic for topic in inputs if topic in group.topics]
        if read and (not outputs or any(map(writes, outputs))):
            return aim._replace(input=read[0], output=max(outputs, key=writes, default=""))
    # No pipeline fits. Prefer an input that Fencepost writes, and then the one that the group itself writes least.
    topic = min(group.topics, key=lambda topic: (topic not in deployment.fed, writes(topic)))
    others = [other for other in profile.groups if other != group and set(other.instances) & set(group.instances)]
    if others:
        # Beside another group, a write may be that group's, and only a commit is surely its own.
        return aim._replace(input=topic, output="")
    return aim._replace(input=topic, output=aim.output if writes(aim.output or "") else None)


def _why_not_applicable(name: str, aim: ScenarioAim, deployment: Deployment, profile: Profile) -> str | None:
    scenario, instances = SCENARIOS[name], deployment.instances_of(aim)
    if scenario.requires is GROUPS and not profile.times_of(f"{APPLICATION}assigned", instances):
        return GROUPS.not_applicable
    if aim.dependency and not profile.times_of(f"{CALLING}:{aim.dependency}", instances):
        return f"it does not call {aim.dependency}"
    if not profile.times_of(scenario.point(aim), instances):
        return scenario.requires.not_applicable if scenario.requires else "it neither reads nor writes"
    if (
        scenario.requires is PRODUCING
        and aim.group
        and aim.output == ""
        and any(pipeline.outputs for pipeline in deployment.expected.pipelines)
    ):
        return "no pipeline names its output"
    if 0 < len(aim.instances) < scenario.instances:
        return "only one instance does its work"
    if scenario.deletes_input and profile.times_of(f"{APPLICATION}producing:{aim.input}"):
        return "its input is the application's own output"
    return None
