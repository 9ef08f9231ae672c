"""The extra runs of a run with Kafka's own code: a repetition, a patch's baseline, and the search for known flaws."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.checked_run.controller_flaws import FlawSearch, subjects_of
from fencepost.harness.checked_run.plugin_checks import add_figures, first_missing_event
from fencepost.harness.checked_run.variants import in_experiment, without_patch
from fencepost.harness.kafka_code.choice import Experiment
from fencepost.harness.kafka_code.findings import CodeFindings
from fencepost.harness.kafka_code.flaw_tracing import Act
from fencepost.harness.kafka_code.jvm import BridgeError
from fencepost.harness.results.runs.result import FlawsBySubject, RunResult
from fencepost.harness.results.violations.reported import Subject
from fencepost.harness.simulation.execution.crash import Crash, drive
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.execution.plugin_use import without_changes
from fencepost.harness.simulation.plugins.plugin import change_names
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.text.durations import seconds


class CodeExamination:
    """Examines a run that has ended. check: runs and checks another spec."""

    def __init__(self, execution: Execution, results: Sequence[Result], check: Callable[[RunSpec], RunResult]) -> None:
        assert execution.code_activity is not None
        self._execution, self._spec, self._activity = execution, execution.spec, execution.code_activity
        self._results, self._check = results, check
        self._gaps: list[Gap] = []
        self._flaws: FlawsBySubject = dict.fromkeys(subjects_of(results))
        self._baseline: RunResult | None = None

    def examine(self, crash: Crash | None, repeats: bool) -> None:
        """Make the extra runs, and put what they show into the header. repeats: also repeat a patch that has passed."""
        header, findings = self._execution.header, self._activity.findings
        try:
            header.update(self._activity.in_header())
            if crash is None or (self._flaws and not crash.is_of_plugin):
                findings = self._with_rules(findings, repeats)
        except BridgeError as error:
            self._gaps += [] if crash else [Gap(GapKind.PLUGIN_FAILED, str(error))]
        if new := next((one for one in findings.exceptions if one.is_new), None):
            why = f"the patch throws where its baseline does not: {new.message}"
            self._gaps.append(Gap(GapKind.COMMAND_FAILED, why))
        header.kafka_findings = findings.to_data()
        header.plugin_gaps = [*header.plugin_gaps, *map(list, self._gaps)]

    def add_to(self, result: RunResult) -> None:
        """Put the known flaws and the baseline's figures into the run's result."""
        result.controller_flaws = self._flaws
        if result.crash is not None:
            return
        if self._baseline is not None:
            add_figures(result, self._baseline)
        elif self._spec.has_patch and not (self._activity.differences or result.figures):
            add_figures(result, result)

    def _with_rules(self, findings: CodeFindings, repeats: bool) -> CodeFindings:
        own = usual = subjects_of(self._results)
        acts = self._repeat(traces=bool(own)) if own or (repeats and self._spec.has_patch) else []
        if self._activity.differences:
            self._baseline = self._whole(without_patch(self._spec))
            usual = subjects_of(self._baseline.results)
            if change_names(self._spec.plugins):  # the figures must show what either of the two loses
                self._baseline = self._whole(without_changes(without_patch(self._spec)))
        if own and not self._gaps:
            self._flaws = FlawSearch(self._execution, self._results, acts, usual, self._whole).flaws()
        unclear = {subject for subject, flaws in self._flaws.items() if flaws is None}
        if not self._spec.has_patch:
            return findings._replace(unclear=_rules(unclear))
        both = {subject for subject in own if subject in usual or self._flaws.get(subject)}
        fixed = [rule for rule in _rules(usual) if rule not in _rules(own)] if self._execution.finished else []
        return findings._replace(
            broke=_rules(own - both - unclear), fixed=fixed, both=_rules(both), unclear=_rules(unclear)
        )

    def _whole(self, spec: RunSpec) -> RunResult:
        result = self._check(replace(spec, doubted_flaws=()))
        if result.crash is not None:
            raise BridgeError(f"a run for comparison did not end: {result.crash.words()}")
        return result

    def _repeat(self, traces: bool) -> list[Act]:
        """Repeat the run without the checkers, and return the acts of known flaws in it."""
        events = self._execution.recorder.events
        again = Execution(in_experiment(self._spec, Experiment(traces=traces)))
        if (crash := drive(again, events[-1].time_us + 1)) is not None and crash.is_of_plugin:
            raise BridgeError(f"the run could not be repeated: {crash.words()}")
        if (event := first_missing_event(events, again.recorder.events)) is not None:
            why = (
                f"{self._activity.code.build.words} is not deterministic: a second run differs from "
                f"{seconds(event.time_us)} on; use Kafka's Time, and no thread, unseeded Random or static state"
            )
            self._gaps.append(Gap(GapKind.NOT_DETERMINISTIC, why))
        assert again.code_activity is not None
        return again.code_activity.acts


def _rules(subjects: Collection[Subject]) -> list[str]:
    return sorted({rule for rule, _ in subjects})
