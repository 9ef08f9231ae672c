"""One run: spec -> cluster -> history -> checkers -> verdict. The result is a pure function of the spec.

The spec describes the cluster, its faults and its workload. `SpecRun` simulates and checks it, for a single run, a
campaign and the shrinker alike. `run` is the public function around it.
"""

from functools import cached_property, partial
from typing import TYPE_CHECKING

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import Verdict
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.checked_run.kafka_code_checks import CodeExamination
from fencepost.harness.checked_run.known_flaws import confirm_flaw, examine_doubts
from fencepost.harness.checked_run.online_checker import OnlineChecker
from fencepost.harness.checked_run.plugin_checks import add_baseline, examine_plugins
from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.runs.result import RunResult, check_events, finish, gap_of_crash
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution.crash import Crash, drive
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.plugins.interrupts import ignoring_breakpoints
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

    from fencepost.harness.simulation.spec.spec import RunSpec
    from fencepost.histories.event import Event

#: The checkers get events in batches, because switching between model and checkers at every event slows both.
_SEARCH_BATCH_EVENTS = 512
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
        return SpecRun(spec, stops_at, is_one_of_many=is_one_of_many, watch=watch).result(examines_doubts=True)


def run_alone(spec: "RunSpec") -> RunResult:
    """Run a spec only to see which rules it breaks, without the extra runs of plugins and of Kafka's code."""
    with infrequent_gc():
        return SpecRun(spec, is_one_of_many=True).result(examines_plugins=False)


class SpecRun:
    """The simulation of one spec, with its checkers. It starts when `result` or `breaks` is called.

    stops_at: the run stops at a violation of one of these rules, or of any rule if this is empty. None never stops it.
    is_one_of_many: as for `run`.
    is_search: the run belongs to a campaign. It then counts how often each fencing check refuses a request. Its
        checkers get the events in batches, which is faster, so it may go on a little beyond a violation.
    Raises InputError if the spec cannot be run.
    """

    def __init__(
        self,
        spec: "RunSpec",
        stops_at: "Collection[str] | None" = None,
        *,
        is_one_of_many: bool = False,
        is_search: bool = False,
        watch: ProgressListener = NO_PROGRESS,
    ) -> None:
        self.execution = Execution(spec, is_one_of_many or is_search, counts_refusals=is_search).with_progress(watch)
        self.execution.header = with_claims(self.execution.header)
        batch_events = _SEARCH_BATCH_EVENTS if is_search else 1
        self._checker = None if stops_at is None else OnlineChecker(self.execution, stops_at, batch_events)
        self._watch = watch
        self._crash: Crash | None = None

    def breaks(self, rule: str, until_us: int | None = None) -> bool:
        """Run, and return whether the rule is violated; False if the model crashes. This is cheaper than `result`.

        until_us: the virtual time at which to give up. Use None for a rule that is checked only at the end of a run.
        """
        self._advance(until_us)
        if self._crash is not None or not (self._has_stopped or self.execution.finished):
            return False
        return any(violation.rule == rule for result in self._results for violation in result.violations)

    def result(self, examines_plugins: bool = True, repeats: bool = True, examines_doubts: bool = False) -> RunResult:
        """Run to the end, and return the result. Call it once.

        examines_plugins: if the spec has plugins or Kafka's code, make their extra runs, such as the baseline.
        repeats: these include a repetition, which checks determinism. A failure always has one.
        examines_doubts: a failure is UNKNOWN if it needs one of the spec's `doubted_flaws`.
        """
        self._advance()
        results = self._results
        baseline = of_code = None
        if examines_plugins and self.execution.spec.plugins:
            has_failed = any(result.violations for result in results)
            baseline = examine_plugins(self.execution, has_failed, self._crash is not None, repeats, self._check_extra)
        if examines_plugins and self.execution.spec.kafka_code is not None:
            of_code = CodeExamination(self.execution, results, self._check_extra)
            of_code.examine(self._crash, repeats)
        confirm_flaw(self.execution, results, self._verdict_on)
        if examines_doubts:
            examine_doubts(self.execution, results, self._verdict_on)
        result = self._checked()
        if baseline is not None:
            add_baseline(result, baseline)
        if of_code is not None:
            of_code.add_to(result)
        return result

    @classmethod
    def _check_extra(cls, spec: "RunSpec") -> RunResult:
        with ignoring_breakpoints():
            return cls(spec, is_one_of_many=True)._checked()

    @classmethod
    def _verdict_on(cls, spec: "RunSpec") -> Verdict:
        return cls._check_extra(spec).verdict

    @property
    def _has_stopped(self) -> bool:
        return self._checker is not None and self._checker.failed

    def _advance(self, until_us: int | None = None) -> None:
        if self._crash is None and not self._has_stopped and not self.execution.finished:
            self._crash = drive(self.execution, until_us)

    @cached_property
    def _results(self) -> list[Result]:
        if self._checker is not None:
            return self._checker.results()
        execution = self.execution
        return check_events(execution.header, execution.recorder.events, self._watch, execution.spec.user_rules)

    def _checked(self) -> RunResult:
        self._advance()
        results, execution = self._results, self.execution
        # The cluster is full of cycles. Without its reference, the history is freed without the slow cycle collector.
        events, execution.recorder.events = execution.recorder.events, []
        gaps = []
        if self._crash is not None:
            gaps.append(gap_of_crash(self._crash))
        elif not execution.finished and not any(result.violations for result in results):
            gaps.append(Gap(GapKind.UNFINISHED, "the run was stopped before its end"))
        make = partial(
            RunResult,
            execution.spec,
            kernel_events=execution.cluster.simulation.scheduler.events,
            end_us=execution.cluster.now_us,
            crash=self._crash,
            away=partial(_downtime, execution.header, events),
            stopped_at=len(events) if self._has_stopped else None,
        )
        return finish(make, execution.header, events, gaps, results=results)


def injects_no_fault(spec: "RunSpec") -> bool:
    """Return whether every fault of the spec is skipped; False if the model crashes. Runs up to the first fault."""
    execution = Execution(spec)
    for until_us in range(_STEP_US, execution.phases.heal_us + _STEP_US, _STEP_US):
        if drive(execution, until_us) is not None or injected_faults(execution.recorder.events):
            return False
    return True


def _downtime(header: Header, events: "Sequence[Event]") -> OutageStats:
    written = [event.key for event in events if isinstance(event, ev.Produce)]
    written += [
        send[0] for event in events if isinstance(event, ev.Txn) and event.type != INVOKE for send in event.sends
    ]
    return OutageStats.of(outages(header, events), set(map(topic_of, written)))
