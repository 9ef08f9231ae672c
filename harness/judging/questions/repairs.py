"""Finds a repair that Kafka lacks, and that alone has kept a plugin's change from breaking a rule.

The default model has fixes for Kafka's known flaws. A change that relies on one is not safe in Kafka. So a changed run
that passes is repeated as released. A rule that breaks then counts against the change only if the baseline keeps it.

Flaws also break rules without any change, and timing decides when. So the schedule is tried with several timings:
the baseline must keep the rule in all of them. If a flaw is known to break this rule, the change must break it in all.
"""

from dataclasses import replace

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns, fewest
from fencepost.harness.judging.variants import timings_of, with_flaws, without_any_change
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.as_released import as_released, exact_release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import all_entries, composer_with


def ask_about_repairs(run: Examination, extra_runs: ExtraRuns) -> None:
    """Leave a run open that has passed, unless its changes are shown to need no repair for that."""
    spec, usual = run.spec, without_any_change(run.spec)
    if run.has_failed or run.crash or run.header.plugin_gaps or spec.flaws is not None or usual is spec:
        return
    if extra_runs.of(usual).differs and (why := _reliance(spec, extra_runs)):
        run.leave_open(GapKind.UNREALISTIC_CHANGE, why)


def _reliance(spec: RunSpec, extra_runs: ExtraRuns) -> str | None:
    """Return on which repair the changes rely, or why that is open."""
    flaws = tuple(flaw for flaw in as_released(replace(spec, workload_kind="")).flaws or () if _fits(spec, flaw))
    released = replace(spec, flaws=flaws)
    if (first := extra_runs.of(released)).crash or not (first.is_whole or first.rules):
        return _open_words(first.crash or "it did not reach its end")
    known = {rule for flaw in flaws for rule in (*all_entries()[flaw].rules, *all_entries()[flaw].also)}
    rules, crashes = first.rules, []
    for changed in timings_of(released):
        if rules:
            usual = extra_runs.of(without_any_change(changed))
            rules = [rule for rule in rules if usual.answer(rule) is not Answer.BROKE]
            crashes.append(usual.crash)
        if known.intersection(rules):
            again = extra_runs.of(changed)
            rules = [rule for rule in rules if rule not in known or again.answer(rule) is not Answer.HELD]
            crashes.append(again.crash)
    if not rules:
        return None
    if crash := next(filter(None, crashes), None):
        return _open_words(crash)
    needed = fewest(flaws, lambda some: extra_runs.answer(with_flaws(released, some), rules[0]) is Answer.BROKE)
    return (
        f"only the repair of {joined(needed)}, which Kafka {exact_release(spec)} lacks, kept the change from "
        f"breaking {rules[0]}; see that with --as-released, and make the repair a part of your change"
    )


def _open_words(why: str) -> str:
    return (
        f"the change may rely on a repair that Kafka lacks, because a run as released failed: {why}; try --as-released"
    )


def _fits(spec: RunSpec, flaw: str) -> bool:
    """Return whether a flaw can be switched on beside the bugs of --bug."""
    try:
        return not spec.bugs or bool(composer_with(spec.bugs, spec.mode, [flaw], exact_release(spec)))
    except InputError:
        return False
