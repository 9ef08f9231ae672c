"""The simulation of one spec with its checkers, and without any extra run."""

from collections import Counter
from collections.abc import Collection, Sequence
from functools import cached_property, partial

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.checked_run.online_checker import OnlineChecker
from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.runs.result import RunResult, check_events, finish, gap_of_crash
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution.crash import Crash, drive
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

#: The checkers get events in batches, because switching between model and checkers at every event slows both.
_SEARCH_BATCH_EVENTS = 512


class CheckedExecution:
    """An execution with its checkers. It starts when `advance`, `breaks` or `concluded` is called.

    stops_at: the run stops at a violation of one of these rules, or of any rule if this is empty. None never stops it.
    is_one_of_many: other runs may inject the kinds of fault that `draw_from` names, and test a plugin or a patch.
    is_search: the run belongs to a campaign. It then counts how often each fencing check refuses a request. Its
        checkers get the events in batches, which is faster, so it may go on a little beyond a violation.
    Raises InputError if the spec cannot be run.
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
        self.crash: Crash | None = None
        batch_events = _SEARCH_BATCH_EVENTS if is_search else 1
        self._checker = None if stops_at is None else OnlineChecker(self.execution, stops_at, batch_events)
        self._watch = watch

    def advance(self, until_us: int | None = None) -> None:
        """Run to the end or to this time, unless a crash or a violation has ended the run."""
        if self.crash is None and not self._has_stopped and not self.execution.finished:
            self.crash = drive(self.execution, until_us)

    def breaks(self, rule: str, until_us: int | None = None) -> bool:
        """Run, and return whether the rule is violated; False if the model crashes. This is cheaper than a result.

        until_us: the virtual time at which to give up. Use None for a rule that is checked only at the end of a run.
        """
        self.advance(until_us)
        if self.crash is not None or not (self._has_stopped or self.execution.finished):
            return False
        return any(violation.rule == rule for result in self.results for violation in result.violations)

    @cached_property
    def results(self) -> list[Result]:
        """What the checkers have found. Read it after the run has ended."""
        if self._checker is not None:
            return self._checker.results()
        return check_events(self.header, self.execution.recorder.events, self._watch, self.spec.user_rules)

    @property
    def has_failed(self) -> bool:
        """Whether the run, which has ended, has broken a rule."""
        return any(result.violations for result in self.results)

    def leave_open(self, kind: GapKind, why: str) -> None:
        """Note in the header why a run with a plugin or with Kafka's code cannot be VALID."""
        self.header.plugin_gaps = [*self.header.plugin_gaps, [kind, why]]

    def concluded(self, until_us: int | None = None) -> RunResult:
        """Run to the end or to this time, and return the verdict on the history and its header. Call it once."""
        self.advance(until_us)
        results, execution = self.results, self.execution
        # The cluster is full of cycles. Without its reference, the history is freed without the slow cycle collector.
        events, execution.recorder.events = execution.recorder.events, []
        gaps = []
        if self.crash is not None:
            gaps.append(gap_of_crash(self.crash))
        elif not execution.finished and not self.has_failed:
            gaps.append(Gap(GapKind.UNFINISHED, "the run was stopped before its end"))
        make = partial(
            RunResult,
            self.spec,
            kernel_events=execution.cluster.simulation.scheduler.events,
            end_us=execution.cluster.now_us,
            crash=self.crash,
            away=partial(_downtime, self.header, events),
            stopped_at=len(events) if self._has_stopped else None,
        )
        return finish(make, self.header, events, gaps, results=results)

    @property
    def _has_stopped(self) -> bool:
        return self._checker is not None and self._checker.failed


def _downtime(header: Header, events: Sequence[Event]) -> OutageStats:
    written = [event.key for event in events if isinstance(event, ev.Produce)]
    written += [
        send[0] for event in events if isinstance(event, ev.Txn) and event.type != INVOKE for send in event.sends
    ]
    return OutageStats.of(outages(header, events), set(map(topic_of, written)))
