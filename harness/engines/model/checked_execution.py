"""The simulation of one spec with its checkers, and without any extra run."""

from collections import Counter
from collections.abc import Collection, Sequence
from functools import cached_property

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.engines.engine import EngineRun
from fencepost.harness.engines.recording import Recording
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.harness.results.runs.result import check_events, gap_of_crash
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.model.bugs.catalogue import all_entries

#: The checkers get events in batches, because switching between model and checkers at every event slows both.
_SEARCH_BATCH_EVENTS = 512


class CheckedExecution(EngineRun):
    """An execution with its checkers. The arguments are those of `Engine.begin`.

    In a search, the checkers get the events in batches, which is faster, so it may go on a little beyond a violation.
    """

    def __init__(
        self,
        spec: RunSpec,
        stops_at: Collection[str] | None = None,
        *,
        is_one_of_many: bool = False,
        is_search: bool = False,
        watch: ProgressListener = NO_PROGRESS,
    ) -> None:
        # A failing run would otherwise be repeated, only to learn which flaws have acted in it.
        acts = Counter[type]() if spec.flaws else None
        self.execution = Execution(spec, is_one_of_many or is_search, is_search, acts).with_progress(watch)
        self.spec = self.execution.spec
        self.header = self.execution.header = with_claims(self.execution.header)
        batch_events = _SEARCH_BATCH_EVENTS if is_search else 1
        self._checker = None if stops_at is None else OnlineChecker(self.execution, stops_at, batch_events)
        self._watch = watch

    def advance(self, until_us: int | None = None) -> None:
        if self.crash is None and not self.has_stopped and not self.execution.finished:
            self.crash = drive(self.execution, until_us)

    @property
    def events(self) -> Sequence[Event]:
        return self.execution.recorder.events

    @property
    def is_finished(self) -> bool:
        return self.execution.finished

    @property
    def has_stopped(self) -> bool:
        return self._checker is not None and self._checker.failed

    @property
    def acted_flaws(self) -> tuple[str, ...]:
        acts = self.execution.acts
        return tuple(flaw for flaw in self.spec.flaws or () if acts and any(map(acts.get, all_entries()[flaw].patches)))

    @property
    def findings(self) -> CodeFindings | None:
        return activity.findings if (activity := self.execution.code_activity) else None

    def code_activity(self) -> Header:
        if (activity := self.execution.code_activity) is None:
            return Header()
        header = Header(kafka_findings=activity.findings.to_data())
        try:
            header.update(activity.in_header())
        except BridgeError as error:
            if self.crash is None:
                header.plugin_gaps = [*self.header.plugin_gaps, [GapKind.PLUGIN_FAILED, str(error)]]
        return header

    @property
    def missed_stop(self) -> str | None:
        missed = self.execution.code_activity and self.execution.code_activity.missed_stop
        return f"Kafka's code would have stopped {missed.role} {missed.node}: {missed.message}" if missed else None

    @property
    def refusals(self) -> Counter[str]:
        return self.execution.refusals.copy()

    @cached_property
    def results(self) -> list[Result]:
        if self._checker is not None:
            return self._checker.results()
        return check_events(self.header, self.execution.recorder.events, self._watch, self.spec.user_rules)

    def recording(self, until_us: int | None = None) -> Recording:
        self.advance(until_us)
        results, execution = self.results, self.execution
        # The cluster is full of cycles. Without its reference, the history is freed without the slow cycle collector.
        events, execution.recorder.events = execution.recorder.events, []
        gaps = []
        if self.crash is not None:
            gaps.append(gap_of_crash(self.crash))
        elif not execution.finished and not self.has_failed:
            gaps.append(Gap(GapKind.UNFINISHED, "the run was stopped before its end"))
        return Recording(
            spec=self.spec,
            header=self.header,
            events=events,
            results=results,
            end_us=execution.cluster.now_us,
            gaps=gaps,
            crash=self.crash,
            kernel_events=execution.cluster.simulation.scheduler.events,
            stopped_at=len(events) if self.has_stopped else None,
        )


class OnlineChecker:
    """Feeds the checkers and stops the run at the first violation of one of `rules` (of any rule, if it is empty).

    batch_events: how many events are buffered before the checkers get them.
    """

    def __init__(self, execution: Execution, rules: Collection[str], batch_events: int = 1) -> None:
        self._execution = execution
        self._rules = rules
        self._checkers = CheckerSet(execution.header, user_rules=execution.spec.user_rules)
        self._batch_events = batch_events
        self._batch: list[Event] = list(execution.recorder.events)
        self.failed = False
        execution.recorder.subscribe(self._gather)

    def results(self) -> list[Result]:
        """Return the result of each checker. Call it after the run has ended."""
        self._feed()
        return self._checkers.finish()

    def _gather(self, event: Event) -> None:
        if self.failed:
            return
        self._batch.append(event)
        if len(self._batch) >= self._batch_events:
            self._feed()
            if self._checkers.violated(self._rules):
                self.failed = True
                self._execution.stop()

    def _feed(self) -> None:
        self._checkers.feed_all(self._batch)
        self._batch.clear()
