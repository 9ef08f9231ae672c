"""What has Kafka's own code done in a run, and which violations come from its known flaws, or from a patch?"""

from collections.abc import Iterable, Sequence

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.checked_run.checking import CheckedExecution
from fencepost.harness.checked_run.questions.controller_flaws import FlawSearch
from fencepost.harness.checked_run.questions.patch_harm import unless_only_patch_harms
from fencepost.harness.checked_run.questions.triggered_flaws import ask_about_triggers
from fencepost.harness.checked_run.trials import Trials
from fencepost.harness.checked_run.variants import without_patch
from fencepost.harness.kafka_code.jvm import BridgeError
from fencepost.harness.kafka_code.part import Act
from fencepost.harness.results.runs.result import FlawsBySubject
from fencepost.harness.results.runs.trial import Answer
from fencepost.harness.results.violations.order import is_guarantee
from fencepost.harness.results.violations.reported import Subject, subjects_of, violations_of


def note_code_activity(run: CheckedExecution) -> None:
    """Put into the header what Kafka's code has done. Call it before any extra run."""
    if (activity := run.execution.code_activity) is not None:
        run.header.kafka_findings = activity.findings.to_data()
        try:
            run.header.update(activity.in_header())
        except BridgeError as error:
            if run.crash is None:
                run.leave_open(GapKind.PLUGIN_FAILED, str(error))


def ask_about_kafka_code(run: CheckedExecution, trials: Trials, acts: Sequence[Act]) -> FlawsBySubject:
    """Return the known flaws of Kafka's code behind each violation. Note the rules that a patch breaks and fixes."""
    if (activity := run.execution.code_activity) is None:
        return {}
    own, findings = subjects_of(run.results), activity.findings
    flaws: FlawsBySubject = dict.fromkeys(own)
    if run.crash is None:
        unpatched = trials.of(without_patch(run.spec)) if run.header.different_decisions else None
        usual = own if unpatched is None else unpatched.subjects
        if own and not run.header.plugin_gaps:
            flaws = FlawSearch(run, trials, acts, usual).flaws()
            if unpatched is not None:
                harms = {one.rule for one in violations_of(run.results) if is_guarantee(one)}
                flaws = unless_only_patch_harms(run.spec, trials, flaws, harms)
            for subject, found in ask_about_triggers(run, trials).items():
                flaws[subject] = flaws[subject] or found
        unclear = [one for one in own if flaws[one] is None or (unpatched and unpatched.answer(one) is Answer.OPEN)]
        findings = findings._replace(unclear=_rules(unclear))
        if run.spec.has_patch:
            both = [one for one in own if one in usual or flaws[one]]
            fixed = [rule for rule in _rules(usual) if rule not in _rules(own)] if run.execution.finished else []
            findings = findings._replace(broke=_rules({*own} - {*both, *unclear}), fixed=fixed, both=_rules(both))
    if new := next((one for one in findings.exceptions if one.is_new), None):
        run.leave_open(GapKind.COMMAND_FAILED, f"the patch throws where its baseline does not: {new.message}")
    elif missed := activity.missed_stop:
        run.leave_open(
            GapKind.COMMAND_FAILED, f"Kafka's code would have stopped {missed.role} {missed.node}: {missed.message}"
        )
    run.header.kafka_findings = findings.to_data()
    return flaws


def _rules(subjects: Iterable[Subject]) -> list[str]:
    return sorted({rule for rule, _ in subjects})
