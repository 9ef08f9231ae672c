"""What has Kafka's own code done in a run, and which violations come from its known flaws, or from a patch?"""

from collections.abc import Iterable, Sequence

from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.suite.damage import Relation
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.java.kafka_code.part import Act
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.controller_flaws import FlawSearch
from fencepost.harness.judging.questions.patch_harm import unless_only_patch_harms
from fencepost.harness.judging.variants import without_patch
from fencepost.harness.results.analysis.baseline.inherited import inherited_subjects
from fencepost.harness.results.runs.extra_run import Answer, ExtraRun
from fencepost.harness.results.runs.result import FlawsBySubject
from fencepost.harness.results.violations.order import is_guarantee
from fencepost.harness.results.violations.reported import Subject, subjects_of, violations_of


def ask_about_kafka_code(run: Examination, extra_runs: ExtraRuns, acts: Sequence[Act]) -> FlawsBySubject:
    """Return the known flaws of Kafka's code behind each violation. Note the rules that a patch breaks and fixes."""
    if (findings := run.performed.findings) is None:
        return {}
    violated = subjects_of(run.results)
    flaws: FlawsBySubject = dict.fromkeys(violated)
    if run.crash is None:
        # A bridge compares each decision, so without a difference the run is its own baseline.
        may_differ = run.header.different_decisions or not run.spec.abilities.sees_memory
        unpatched = extra_runs.of(without_patch(run.spec)) if may_differ else None
        flaws = _known_causes(run, extra_runs, acts, unpatched)
        answers = _without_patch(run, extra_runs, findings, unpatched, flaws)
        if (
            not run.spec.abilities.has_repairs
        ):  # The two runs diverge, so only a baseline that passes shows that the patch is the cause.
            flaws = {
                subject: flaws[subject] or (() if answers[subject] is Answer.HELD else None) for subject in violated
            }
        in_both = {subject for subject in violated if answers[subject] is Answer.BROKE}
        unclear = {subject for subject in violated if answers[subject] is Answer.OPEN}
        unclear |= {subject for subject in violated if flaws[subject] is None and run.spec.abilities.has_repairs}
        findings = findings._replace(unclear=_rules(unclear))
        if run.spec.has_patch:
            in_baseline = violated if unpatched is None else unpatched.subjects
            fixed = [rule for rule in _rules(in_baseline) if rule not in _rules(violated)] if run.is_finished else []
            findings = findings._replace(
                broke=_rules({*violated} - in_both - unclear), fixed=fixed, both=_rules(in_both)
            )
    if new := next((exception for exception in findings.exceptions if exception.is_new), None):
        run.leave_open(GapKind.COMMAND_FAILED, f"the patch throws where its baseline does not: {new.message}")
    elif missed := run.performed.missed_stop:
        run.leave_open(GapKind.COMMAND_FAILED, missed)
    run.header.kafka_findings = findings.to_data()
    return flaws


def _known_causes(
    run: Examination, extra_runs: ExtraRuns, acts: Sequence[Act], unpatched: ExtraRun | None
) -> FlawsBySubject:
    """Return the flaws that the account of damage names, and those that a repair of Kafka's controller shows."""
    violated = subjects_of(run.results)
    flaws: FlawsBySubject = dict.fromkeys(violated)
    if violated and run.spec.abilities.has_repairs:
        if run.header.plugin_gaps:
            return flaws
        flaws = FlawSearch(run, extra_runs, acts, violated if unpatched is None else unpatched.subjects).flaws()
        if unpatched is not None:
            harms = {violation.rule for violation in violations_of(run.results) if is_guarantee(violation)}
            flaws = unless_only_patch_harms(run.spec, extra_runs, flaws, harms)
    known = run.account.flaws_by_subject
    return {subject: flaws[subject] or known.get(subject, flaws[subject]) for subject in violated}


def _without_patch(
    run: Examination, extra_runs: ExtraRuns, findings: CodeFindings, unpatched: ExtraRun | None, flaws: FlawsBySubject
) -> dict[Subject, Answer]:
    """Return whether each rule breaks without the patch too. It does if a known flaw is behind its violations."""
    if unpatched is None or unpatched.crash:
        return dict.fromkeys(flaws, Answer.BROKE if unpatched is None else Answer.OPEN)
    inherited = inherited_subjects(run.results, run.events, findings.first_difference, unpatched.subjects)
    suspected = {found[:2] for found, standing in run.account.standings.items() if standing.relation is Relation.MAY_BE}

    def answer(subject: Subject) -> Answer:
        if flaws[subject] or subject in inherited:
            return Answer.BROKE
        if run.spec.abilities.sees_memory:
            usual = unpatched.answer(subject)
        else:  # On whole Kafka a patch shifts the timing of all later events, so one baseline run proves little.
            usual = extra_runs.in_any_timing(without_patch(run.spec), subject[0])
        # A known flaw is so rare in one schedule that the baseline's timings often miss it.
        return Answer.OPEN if usual is Answer.HELD and subject in suspected else usual

    return {subject: answer(subject) for subject in flaws}


def _rules(subjects: Iterable[Subject]) -> list[str]:
    return sorted({rule for rule, _ in subjects})
