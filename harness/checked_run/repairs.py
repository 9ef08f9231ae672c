"""Finds a repair that Kafka lacks, and that alone has kept a plugin's change from breaking a rule.

The default model has fixes for Kafka's known flaws. A change that relies on one is not safe in Kafka. So a changed run
that passes is repeated as released. A rule that breaks then counts against the change only if the baseline keeps it.

Flaws also break rules without any change, and timing decides when. So the schedule is tried with further seeds: the
baseline must keep the rule in all of them. If a flaw is known to break this rule, the change must break it in all.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.simulation.execution.plugin_use import without_changes
from fencepost.harness.simulation.spec.as_released import as_released, exact_release
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import all_entries, composer_with

_FURTHER_SEEDS = 4


def repair_gaps(spec: RunSpec, broken_by: Callable[[RunSpec], Sequence[str]]) -> list[Gap]:
    """Return a gap if the changes of a spec that has passed need a repair to do so.

    broken_by: runs a spec, and returns the rules that it breaks.
    """
    if spec.flaws is not None:
        return []
    flaws = as_released(replace(spec, workload_kind="")).flaws or ()
    released = replace(spec, flaws=tuple(flaw for flaw in flaws if _fits(spec, flaw)))
    rules = list(broken_by(released))
    seeds = [replace(released, seed=spec.seed + number) for number in range(_FURTHER_SEEDS + 1)]
    known = {rule for flaw in flaws for rule in (*all_entries()[flaw].rules, *all_entries()[flaw].also)}
    for one in seeds:
        if rules:
            of_kafka = broken_by(without_changes(one))
            rules = [rule for rule in rules if rule not in of_kafka]
        if one is not seeds[0] and known.intersection(rules):
            again = broken_by(one)
            rules = [rule for rule in rules if rule in again or rule not in known]
    if not rules:
        return []
    needed = _fewest(released.flaws or (), lambda flaws: rules[0] in broken_by(replace(spec, flaws=flaws)))
    return [
        Gap(
            GapKind.UNREALISTIC_CHANGE,
            f"only the repair of {joined(needed)}, which Kafka {exact_release(spec)} lacks, kept the change from "
            f"breaking {rules[0]}; see that with --as-released, and make the repair a part of your change",
        )
    ]


def _fits(spec: RunSpec, flaw: str) -> bool:
    """Return whether a flaw can be switched on beside the bugs of --bug."""
    try:
        return not spec.bugs or bool(composer_with(spec.bugs, spec.mode, [flaw], exact_release(spec)))
    except InputError:
        return False


def _fewest(flaws: tuple[str, ...], breaks: Callable[[tuple[str, ...]], bool]) -> tuple[str, ...]:
    """Leave out ever smaller groups of the flaws while the rule still breaks, and return the rest."""
    size = len(flaws)
    while size > 1:
        size = (size + 1) // 2
        for group in [flaws[start : start + size] for start in range(0, len(flaws), size)]:
            others = tuple(flaw for flaw in flaws if flaw not in group)
            if others and breaks(others):
                flaws = others
    return flaws
