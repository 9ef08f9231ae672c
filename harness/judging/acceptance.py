"""Decides whether `--accept` covers a failing run, so that known flaws of a release do not fail a campaign or a test.

Each violation must be explained by an accepted flaw, or lie within that flaw's damage. Example: with `--accept
GAP-AFTER-ROLL`, a run passes in which this flaw loses records of orders-0. A run that also loses records of another
partition, for no known reason, still fails.

With a patch, `--accept known` also covers the violations that the run without the patch (its baseline) has too.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.suite.settlement import DOUBTED, named_gap
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.known_flaws import recognised_in
from fencepost.harness.judging.variants import with_flaws, without_any_change, without_flaws, without_patch
from fencepost.harness.results.analysis.baseline.measures import COMPARISON_RULES
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import Subject, every_violation, subjects_of
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.run_spec import RunSpec, is_own_build
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.model.bugs.released import client_flaws_of, flaws_of

#: As a value of `--accept`: every flaw of the release.
KNOWN = "known"
#: The kinds of gap that a failure can cause, as when a hanging transaction blocks the final reads.
_AFTER_FAILURE = (GapKind.NOT_CHECKED, GapKind.UNFINISHED, GapKind.UNSETTLED, GapKind.IDLE_WORKLOAD)


def accepted_comparisons(names: Sequence[str]) -> tuple[str, ...]:
    """Return the rules of the comparison with the baseline that the values of `--accept` name."""
    ids = _ids_in(names)
    return tuple(rule for rule in COMPARISON_RULES if rule.upper() in ids)


def _ids_in(names: Sequence[str]) -> list[str]:
    return [name.strip().upper() for value in names for name in value.split(",")]


def accepted_flaws(names: Sequence[str], spec: RunSpec) -> tuple[str, ...]:
    """Return the ids that the values of `--accept` stand for, and with a patch `KNOWN` itself. Raises InputError."""
    if not (ids := [name for name in _ids_in(names) if name not in map(str.upper, COMPARISON_RULES)]):
        return ()
    is_whole_kafka = spec.abilities.has_real_servers
    if is_own_build(spec) and not spec.has_patch:
        raise InputError("--accept: the flaws of your own build are not known; use --kafka-code with --kafka-baseline")
    if spec.flaws is None and spec.kafka_code is None and not is_whole_kafka:
        raise InputError("--accept: the repaired model has no flaws to accept; add --as-released")
    release = exact_release(spec)
    acceptable = [flaw.bug.bug_id for flaw in flaws_of(release, spec.mode) if flaw.is_simulated or is_whole_kafka]
    acceptable += [flaw.bug.bug_id for flaw in client_flaws_of(release, spec.mode) if is_whole_kafka]
    for name in ids:
        if name not in (*acceptable, KNOWN.upper()):
            hint = did_you_mean(name, [*acceptable, KNOWN], listed_by=f"fencepost bugs --kafka-version {release}")
            raise InputError(f"--accept {name!r:.60}: Kafka {release} as released has no such flaw; {hint}")
    if KNOWN.upper() in ids:
        return (*acceptable, KNOWN) if spec.has_patch else tuple(acceptable)
    return tuple(flaw for flaw in acceptable if flaw in ids)


def acceptance_of(result: RunResult, accepted: Collection[str]) -> list[Gap]:
    """Return what a campaign or a test counts in place of a failure; nothing if the run still fails.

    The first gap of an accepted run names its flaws. The others are the run's own gaps that the damage does not
    explain, and they count as in any run. With Kafka's own code, a failure whose cause the extra runs could not
    determine gets a gap that makes the campaign UNKNOWN.
    """
    has_failed = result.verdict == INVALID or result.header.doubted_rules
    if not accepted or not has_failed or result.stopped_at is not None:
        return []
    if any(checker.crashed for checker in result.results):
        return []  # it may have missed another failure, also in the baseline
    if any(
        sum(checker.counts.values()) > len(checker.violations) + len(checker.unlisted) for checker in result.results
    ):
        return []  # a user's rule keeps only its first violations
    inherited = result.inherited if KNOWN in accepted else set()
    violations = every_violation(result.results)
    subjects = {(violation.rule, violation.key) for violation in violations} - inherited
    flaws_of_kafka_code = {subject: flaws for subject, flaws in result.controller_flaws.items() if flaws != ()}
    causes = [flaws_of_kafka_code.get(subject, result.flaws_by_subject.get(subject) or ()) for subject in subjects]
    if not all(flaws is None or (flaws and set(flaws) <= set(accepted)) for flaws in causes):
        return []
    # On whole Kafka, no second run can show whether a flaw is the only cause.
    needs_reruns = subjects and result.spec.abilities.has_repairs
    if None in causes or (
        needs_reruns and not _has_no_other_cause(result, subjects - flaws_of_kafka_code.keys(), accepted)
    ):
        rules = joined(sorted({rule for rule, _ in subjects}))
        why = f"it broke {rules}, and further runs did not show whether a known flaw is the only cause; shrink it"
        return [] if result.header.kafka_code is None else [Gap(GapKind.NOT_CHECKED, why)]
    named = sorted({flaw for flaws in causes for flaw in flaws or ()}) + (["its baseline"] if inherited else [])
    gaps = _gaps_outside_damage(result, accepted)
    if inherited and result.header.different_decisions == 0:  # the baseline's run is the same, with the same gaps
        gaps = [gap for gap in gaps if gap.kind not in _AFTER_FAILURE or list(gap) in result.header.plugin_gaps]
    return [Gap(GapKind.ACCEPTED_FLAW, f"it failed only because of {joined(named)}, which --accept covers"), *gaps]


def _gaps_outside_damage(result: RunResult, accepted: Collection[str]) -> list[Gap]:
    def is_damaged(subject: str) -> bool:
        return any(flaw in accepted for flaw in result.account.flaws_behind_gap(subject))

    within = {
        named_gap(checker.checker, gap)
        for checker in result.results
        for gap, subjects in checker.gap_subjects.items()
        if all(map(is_damaged, subjects))
    }
    # A failing run's `gaps` omit that no fault was injected, so that gap is taken from its claims.
    without_fault = (gap for claim in result.claims for gap in claim.gaps if gap.kind == GapKind.NO_FAULT)
    return [gap for gap in (*result.gaps, *without_fault) if gap != DOUBTED and gap not in within]


def _has_no_other_cause(result: RunResult, of_model: set[Subject], accepted: Collection[str]) -> bool:
    """Return whether nothing else in the run breaks the same rules: another flaw, a bug, a change or a setting.

    `attribution` cannot tell apart two violations on one object, nor a real cause from a flaw that only shifts the
    timing. So the run is repeated with only the accepted flaws, and without them.
    of_model: the violations that are attributed to flaws of the model, and not to flaws of Kafka's own classes.
    """
    spec, extra_runs = result.spec, ExtraRuns.after(result)
    released = with_flaws(replace(without_any_change(spec), bugs=()), accepted)
    if not set(subjects_of(result.results)) <= set(extra_runs.of(released).subjects):
        return False
    patch_differs = of_model and result.header.different_decisions
    if patch_differs and not of_model <= set(extra_runs.of(without_patch(released)).subjects):
        return False
    # Even the repaired model has KAFKA-17754, so the violations that are attributed to it would recur in every run.
    rules = sorted({rule for rule, _ in of_model - recognised_in(result)})
    return all(
        extra_runs.answer(without_flaws(spec, accepted), rule) is Answer.HELD
        and extra_runs.in_any_timing(with_flaws(spec, ()), rule) is Answer.HELD
        for rule in rules
    )
