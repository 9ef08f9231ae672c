"""Makes all extra runs, on either engine. A question gives it a variant of the spec, and gets an `ExtraRun`.

Whatever goes wrong in such a run makes its answers open. It never ends the examined run, and never counts as a pass.
"""

from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr
from dataclasses import replace
from io import StringIO
from typing import Self

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.engines.engine import EngineRun, Repetition
from fencepost.harness.judging.damage.account import account_of
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.triggers import flaws_to_recognise
from fencepost.harness.judging.variants import as_extra_run, timings_of
from fencepost.harness.results.analysis.baseline.measures import measured
from fencepost.harness.results.runs.extra_run import Answer, ExtraRun
from fencepost.harness.results.runs.result import RunResult, extra_runs_of
from fencepost.harness.results.violations.reported import Subject, violations_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.crash import crash_of
from fencepost.harness.spec.plugins.interrupts import ignoring_breakpoints
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import FencepostError
from fencepost.histories.event import Event


class ExtraRuns:
    """The extra runs that examine the run with these events. made: those so far, to which it adds."""

    def __init__(
        self, events: Sequence[Event], made: list[ExtraRun] | None = None, watch: ProgressListener = NO_PROGRESS
    ) -> None:
        self._events, self._made, self._watch = events, [] if made is None else made, watch

    @classmethod
    def after(cls, result: RunResult) -> Self:
        """Return the executor for later questions about a result. It knows the runs that the verdict has needed."""
        return cls(result.events, extra_runs_of(result))

    def hand_over(self, run: EngineRun, result: RunResult) -> None:
        """Leave these runs with the result of the examined run, which can answer questions too."""
        extra_runs_of(result).extend([_summary(run, result), *self._made])

    def of(self, spec: RunSpec, baseline_of: Examination | None = None, is_measured: bool = False) -> ExtraRun:
        """Run and check a spec to its end, unless that was done.

        baseline_of: the run whose baseline this is.
        is_measured: also take the measures for a comparison with a baseline.
        Both apply only when a spec is run for the first time.
        """

        def perform(run: EngineRun) -> RunResult:
            run.advance()
            if baseline_of is not None:
                baseline_of.header.update(baseline_of.performed.compared_with(run))
            return run.concluded()

        spec = as_extra_run(spec)
        if (extra_run := next((made for made in self._made if made.spec == spec), None)) is None:
            if spec.abilities.is_costly:
                self._watch.begin(f"running the baseline with seed {spec.seed}")
            extra_run, result = attempt(spec, perform)
            if result is not None:
                has_measures = (baseline_of or is_measured) and not extra_run.crash
                measures = measured(result.header, result.events, result.claims) if has_measures else {}
                extra_run = replace(
                    extra_run, differs=self._first_missing(result.events) is not None, measures=measures
                )
                if baseline_of is not None and spec.has_patch:
                    account = account_of(flaws_to_recognise(spec), result.results, result.header, result.events)
                    extra_run = replace(extra_run, flaws=account.flaws)
            self._made.append(extra_run)
        return extra_run

    def answer(self, spec: RunSpec, about: str | Subject) -> Answer:
        """Return what becomes of a rule in a spec: anywhere, or on one object."""
        return self.of(spec).answer(about)

    def in_any_timing(self, spec: RunSpec, about: str | Subject) -> Answer:
        """Like `answer`, but the rule has held only if it does in each timing."""
        answers = []
        for timing in timings_of(spec):
            answers.append(self.answer(timing, about))
            if answers[-1] is Answer.BROKE:
                return Answer.BROKE
        return Answer.OPEN if Answer.OPEN in answers else Answer.HELD

    def repeat(self, spec: RunSpec) -> tuple[Event | None, Repetition]:
        """Perform the examined run once more, without the checkers. Return the first event that it lacks, and it."""
        if spec.abilities.is_costly:
            self._watch.begin("repeating the run in a fresh JVM")
        try:
            with _quietly(spec):
                again = engine_of(spec).repeat(as_extra_run(spec), self._events[-1].time_us + 1)
        except Exception as error:
            again = Repetition((), _words_of(error, spec))
        return self._first_missing(again.events), again

    def _first_missing(self, other: Sequence[Event]) -> Event | None:
        return next(
            (event for index, event in enumerate(self._events) if index == len(other) or event != other[index]), None
        )


def attempt(
    spec: RunSpec, perform: Callable[[EngineRun], RunResult], stops_at: str | None = None
) -> tuple[ExtraRun, RunResult | None]:
    """Make one extra run. Return it with its result, unless it has raised an exception outside the simulation.

    Nothing of it is kept. So call this directly only for a run that `perform` cuts short or alters.
    """
    try:
        with _quietly(spec):
            # Only a run that may stop gains from the batches of a search.
            run = engine_of(spec).begin(
                as_extra_run(spec), stops_at and [stops_at], is_one_of_many=True, is_search=bool(stops_at)
            )
            result = perform(run)
    except Exception as error:  # A change may not even start without one of its methods.
        return ExtraRun(spec, crash=_words_of(error, spec)), None
    return replace(_summary(run, result), spec=spec), result


def fewest(flaws: Sequence[str], breaks: Callable[[tuple[str, ...]], bool]) -> tuple[str, ...]:
    """Leave out ever smaller groups of the flaws, the last first, while the rule still breaks. Return the rest."""
    needed, size = tuple(flaws), len(flaws)
    while size > 1:
        size = (size + 1) // 2
        for group in [needed[start : start + size] for start in reversed(range(0, len(needed), size))]:
            others = tuple(flaw for flaw in needed if flaw not in group)
            if others and breaks(others):
                needed = others
    return needed


def _summary(run: EngineRun, result: RunResult) -> ExtraRun:
    """Summarise a run. What other extra runs have put into its header is no crash of its own."""
    gaps = [gap for gap in result.gaps if list(gap) not in result.header.plugin_gaps]
    crashes = (gap.message for gap in gaps if gap.kind.reported in (GapKind.CRASH, GapKind.COMMAND_FAILED))
    violations = violations_of(result.results)
    return ExtraRun(
        as_extra_run(result.spec),
        result.verdict,
        crash=next(iter([*result.header.doubts, *crashes]), None),
        is_whole=run.is_finished
        and not result.header.doubts
        and not any(gap.kind.reported == GapKind.UNFINISHED for gap in gaps),
        violations=violations,
        counts={rule: number for checker in result.results for rule, number in checker.counts.items()},
        compared=frozenset(rule for checker in result.results for rule in checker.compared),
        acted=run.acted_flaws,
        is_idle=is_idle(result.results),
        differs=False,
    )


def is_idle(results: Sequence[Result]) -> bool:
    """Return whether a checker has found that a part of the workload tested nothing."""
    return any(gap.kind == GapKind.IDLE_WORKLOAD for result in results for claim in result.claims for gap in claim.gaps)


def _words_of(error: Exception, spec: RunSpec) -> str:
    is_of_servers = spec.abilities.has_real_servers and isinstance(error, FencepostError)
    return str(error) if is_of_servers else crash_of(error).words()


@contextmanager
def _quietly(spec: RunSpec) -> Iterator[None]:
    """What a plugin prints has been shown once, and the user has stopped at its breakpoints."""
    with infrequent_gc(), ignoring_breakpoints(), ExitStack() as stack:
        if spec.plugins:
            stack.enter_context(redirect_stderr(StringIO()))
        yield
