"""The shrinking pass that removes steps from a procedure.

Almost any procedure fails if the right step is left out, so a shorter one that breaks the same rule may show another
mistake. Three things prevent that. A wait stays with the step before it. The same step must be blamed, for the same
reason (`harm_of`). And a failure that needs a fault, a bug or a flaw must still need it.
"""

from collections.abc import Collection
from dataclasses import replace
from itertools import chain

from fencepost.harness.judging.shrinking.shrinker import CandidateSpec, Shrinker, attempt
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.procedures.steps import Action
from fencepost.nemesis.core.events import STEP
from fencepost.nemesis.schedule.reading import without_dangling


def drop_steps(shrinker: Shrinker) -> None:
    """Try to remove each step with its waits, from the last to the first; then two, such as a stop and its start."""
    for together in (1, 2):
        for position in reversed(range(len(_with_waits(shrinker.spec)))):
            groups = _with_waits(shrinker.spec)
            if not shrinker.seconds_left or len(groups) <= together:
                return
            shorter = _without(shrinker.spec, list(chain(*groups[position : position + together])))
            if shorter != shrinker.spec and not _fails_by_itself(shorter, shrinker):
                shrinker.accepts(procedure=shorter.procedure, faults=shorter.schedule)


def _with_waits(spec: RunSpec) -> list[list[int]]:
    """Group the numbers of the steps, so that each step is with the waits that follow it."""
    groups: list[list[int]] = []
    for number, step in enumerate(spec.procedure.steps if spec.procedure else (), 1):
        if step.action is not Action.WAIT or not groups:
            groups.append([])
        groups[-1].append(number)
    return groups


def _without(spec: RunSpec, dropped: Collection[int]) -> RunSpec:
    """Remove the steps with these numbers, and the faults that wait for them. Other faults keep their steps."""
    assert spec.procedure is not None
    kept = {number: step for number, step in enumerate(spec.procedure.steps, 1) if number not in dropped}
    points = {f"{STEP}{old}": f"{STEP}{new}" for new, old in enumerate(kept, 1)}
    faults = []
    for fault in spec.schedule:
        trigger = fault.at_point
        if trigger is None or not trigger.point.startswith(STEP):
            faults.append(fault)
        elif trigger.point in points:
            faults.append(replace(fault, at_point=replace(trigger, point=points[trigger.point])))
    shorter = replace(spec, procedure=replace(spec.procedure, steps=tuple(kept.values())))
    return shorter.with_schedule(without_dangling(faults))


def _fails_by_itself(shorter: RunSpec, shrinker: Shrinker) -> bool:
    """Whether the shorter procedure breaks the rule without faults, bugs and flaws, and the longer one does not."""

    def alone(spec: RunSpec) -> CandidateSpec:
        return CandidateSpec(replace(spec, bugs=(), flaws=()).with_schedule([]), shrinker.rule)

    longer = alone(shrinker.spec)
    return longer.spec != shrinker.spec and attempt(alone(shorter)) is not None and attempt(longer) is None
