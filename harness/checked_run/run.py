"""One run: spec -> cluster -> history -> checkers -> verdict. The result is a pure function of the spec.

The spec describes the cluster, its faults and its workload. `SpecRun` simulates and checks it, for a single run, a
campaign and the shrinker alike. `run` is the public function around it.
"""

from typing import TYPE_CHECKING

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.checked_run.checking import CheckedExecution
from fencepost.harness.checked_run.kafka_code_checks import CodeExamination
from fencepost.harness.checked_run.plugin_checks import add_baseline, examine_plugins, first_missing_event
from fencepost.harness.checked_run.questions.known_flaws import ask_about_doubted_flaws, ask_about_late_end
from fencepost.harness.checked_run.questions.repairs import ask_about_repairs
from fencepost.harness.checked_run.trials import Trials
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution.crash import drive
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.plugins.interrupts import ignoring_breakpoints

if TYPE_CHECKING:
    from collections.abc import Collection

    from fencepost.harness.simulation.spec.spec import RunSpec

#: The interval, in virtual time, at which `injects_no_fault` inspects the history.
_STEP_US = 500_000


def run(
    spec: "RunSpec",
    *,
    until_failure: bool = False,
    until_rules: "Collection[str]" = (),
    watch: ProgressListener = NO_PROGRESS,
    is_one_of_many: bool = False,
) -> RunResult:
    """Run a spec and check its history.

    until_failure: stop at the first violation that a checker detects during the run.
    until_rules: stop only at a violation of one of these rules.
    watch: receives progress reports.
    is_one_of_many: the run need not inject each kind of fault that `draw_from` names, because other runs may.
    Raises InputError if the spec cannot be run. An exception in the model is returned in `crash`, not raised.
    """
    with infrequent_gc():
        stops_at = until_rules if until_failure or until_rules else None
        return SpecRun(spec, stops_at, is_one_of_many=is_one_of_many, watch=watch).result()


def run_alone(spec: "RunSpec") -> RunResult:
    """Run a spec only to see which rules it breaks, without the extra runs of plugins and of Kafka's code."""
    with infrequent_gc():
        return CheckedExecution(spec, is_one_of_many=True).concluded()


class SpecRun(CheckedExecution):
    """The simulation of one spec, with its checkers and with the extra runs that its verdict needs."""

    def result(self, examines_plugins: bool = True, repeats: bool = True) -> RunResult:
        """Run to the end, and return the result. Call it once."""
        self.advance()
        results, trials = self.results, Trials(self.execution.recorder.events)
        baseline = of_code = None
        if examines_plugins and self.spec.plugins:
            baseline = examine_plugins(self.execution, self.has_failed, self.crash is not None, repeats, _check_extra)
            if baseline is not None and first_missing_event(self.execution.recorder.events, baseline.events):
                ask_about_repairs(self, trials)
        if examines_plugins and self.spec.kafka_code is not None:
            of_code = CodeExamination(self.execution, results, _check_extra)
            of_code.examine(self.crash, repeats)
        ask_about_late_end(self, trials)
        ask_about_doubted_flaws(self, trials)
        result = self.concluded()
        trials.hand_over(self, result)
        if baseline is not None:
            add_baseline(result, baseline)
        if of_code is not None:
            of_code.add_to(result)
        return result


def _check_extra(spec: "RunSpec") -> RunResult:
    with ignoring_breakpoints():
        return CheckedExecution(spec, is_one_of_many=True).concluded()


def injects_no_fault(spec: "RunSpec") -> bool:
    """Return whether every fault of the spec is skipped; False if the model crashes. Runs up to the first fault."""
    execution = Execution(spec)
    for until_us in range(_STEP_US, execution.phases.heal_us + _STEP_US, _STEP_US):
        if drive(execution, until_us) is not None or injected_faults(execution.recorder.events):
            return False
    return True
