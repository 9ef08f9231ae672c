"""What has Kafka's own code done in a run, and which violations come from its known flaws, or from a patch?"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.java.kafka_code.part import Act
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.controller_flaws import FlawSearch
from fencepost.harness.judging.questions.patch_harm import unless_only_patch_harms
from fencepost.harness.judging.triggers import flaws_in_parts, flaws_in_run, triggered_flaws
from fencepost.harness.judging.variants import timings_of, without_patch
from fencepost.harness.results.analysis.baseline.inherited import inherited_subjects
from fencepost.harness.results.runs.extra_run import Answer, ExtraRun
from fencepost.harness.results.runs.result import FlawsBySubject
from fencepost.harness.results.violations.order import is_guarantee
from fencepost.harness.results.violations.reported import Subject, subjects_of, violations_of


def ask_about_kafka_code(run: Examination, extra_runs: ExtraRuns, acts: Sequence[Act]) -> FlawsBySubject:
    """Return the known flaws of Kafka's code behind each violation. Note the rules that a patch breaks and fixes."""
    if (findings := run.performed.findings) is None:
        return {}
    own = subjects_of(run.results)
    flaws: FlawsBySubject = dict.fromkeys(own)
    if run.crash is None:
        unpatched = extra_runs.of(without_patch(run.spec)) if run.header.different_decisions else None
        usual = own if unpatched is None else unpatched.subjects
        if run.spec.abilities.has_repairs:
            flaws, both, unclear = _by_repairs(run, extra_runs, acts, unpatched)
        else:
            flaws, both, unclear = _by_timings(run, extra_runs, findings)
        findings = findings._replace(unclear=_rules(unclear))
        if run.spec.has_patch:
            fixed = [rule for rule in _rules(usual) if rule not in _rules(own)] if run.is_finished else []
            findings = findings._replace(broke=_rules({*own} - {*both, *unclear}), fixed=fixed, both=_rules(both))
    if new := next((one for one in findings.exceptions if one.is_new), None):
        run.leave_open(GapKind.COMMAND_FAILED, f"the patch throws where its baseline does not: {new.message}")
    elif missed := run.performed.missed_stop:
        run.leave_open(GapKind.COMMAND_FAILED, missed)
    run.header.kafka_findings = findings.to_data()
    return flaws


class _Causes(NamedTuple):
    """Why a run's rules broke. both: they break without the patch too. unclear: extra runs have not shown why."""

    flaws: FlawsBySubject
    both: list[Subject]
    unclear: list[Subject]


def _by_repairs(run: Examination, extra_runs: ExtraRuns, acts: Sequence[Act], unpatched: ExtraRun | None) -> _Causes:
    """In the model, a known flaw of Kafka's code can be repaired in an extra run."""
    own = subjects_of(run.results)
    flaws: FlawsBySubject = dict.fromkeys(own)
    usual = own if unpatched is None else unpatched.subjects
    if own and not run.header.plugin_gaps:
        flaws = FlawSearch(run, extra_runs, acts, usual).flaws()
        if unpatched is not None:
            harms = {one.rule for one in violations_of(run.results) if is_guarantee(one)}
            flaws = unless_only_patch_harms(run.spec, extra_runs, flaws, harms)
        for subject, found in _by_triggers(run, extra_runs).items():
            flaws[subject] = flaws[subject] or found
    unclear = [one for one in own if flaws[one] is None or (unpatched and unpatched.answer(one) is Answer.OPEN)]
    return _Causes(flaws, [one for one in own if one in usual or flaws[one]], unclear)


def _by_timings(run: Examination, extra_runs: ExtraRuns, findings: CodeFindings) -> _Causes:
    """On whole Kafka, the patch has broken a rule if the baseline keeps it in each timing."""
    own, usual = subjects_of(run.results), without_patch(run.spec)
    if (baseline := extra_runs.of(usual)).crash:
        return _Causes(dict.fromkeys(own), [], own)
    inherited = inherited_subjects(run.results, run.events, findings.first_difference, baseline.subjects)
    answers = {rule: extra_runs.in_any_timing(usual, rule) for rule in _rules({*own} - inherited)}
    # A known flaw is so rare in one schedule that the baseline's timings often miss it.
    explained = triggered_flaws(flaws_in_run(run.spec), violations_of(run.results), run.header, run.events)
    unexplained = _rules({*own} - explained.keys())
    broke = [one for one in own if answers.get(one[0]) is Answer.HELD and one[0] in unexplained]
    both = [one for one in own if one in inherited or answers[one[0]] is Answer.BROKE]
    # After the first difference, a rule that the baseline breaks too may still have been broken by the patch.
    flaws: FlawsBySubject = {one: () if one in broke else None for one in own}
    return _Causes(flaws, both, [one for one in own if one not in (*broke, *both)])


def _rules(subjects: Iterable[Subject]) -> list[str]:
    return sorted({rule for rule, _ in subjects})


def _by_triggers(run: Examination, extra_runs: ExtraRuns) -> FlawsBySubject:
    """Return the flaws behind the violations that follow a trigger, and nothing about the others.

    The history must show the flaw's trigger on the same object before the violation, and the unpatched build must break
    the same rule on that object after the same trigger, in one of the timings. With the trigger alone, the cause is
    open.
    """
    violations = violations_of(run.results)
    triggered = triggered_flaws(flaws_in_parts(run.spec.kafka_code), violations, run.header, run.events)
    if not run.header.different_decisions:
        return dict(triggered)

    def is_usual(subject: Subject, flaw: str) -> bool:
        unpatched = map(extra_runs.of, timings_of(without_patch(run.spec)))
        return any(flaw in one.triggered.get(subject, ()) for one in unpatched)

    def is_listed_in_full(rule: str) -> bool:
        return sum(one.rule == rule for one in violations) >= sum(one.counts.get(rule, 0) for one in run.results)

    return {
        subject: flaws if is_listed_in_full(subject[0]) and all(is_usual(subject, flaw) for flaw in flaws) else None
        for subject, flaws in triggered.items()
    }
