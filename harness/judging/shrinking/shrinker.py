"""The shrinker: it runs smaller specs and keeps each one that still breaks the rule, with no less harm.

Removing something shifts all later random choices, so a smaller spec may fail only with another seed. The last rounds
therefore try a few seeds. Faults and operations are fixed: the seed affects only latencies, timeouts and choices.

A spec is the whole input of a run; a complete one lists its faults and operations. The shrinking passes
propose changes to it, as in `shrinker.accepts(faults=fewer)`. This module only tries them and remembers the best.
"""

import json
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import asdict, dataclass, field, replace
from typing import Any

from fencepost.checkers.suite.checker_set import is_found_on_the_way
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.judging import extra_runs
from fencepost.harness.judging.shrinking.harm import harm_of, with_topics
from fencepost.harness.judging.variants import without_patch
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.in_force import faults_in_force
from fencepost.harness.results.analysis.causes.scope import Closeness
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import ReportedViolation, violations_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.spec.generated_cluster import release_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.vocabulary import Injected
from fencepost.nemesis.core.faults import stream_number
from fencepost.nemesis.schedule.reading import parse_fault, without_dangling

#: If the rule is detected during the run, a candidate gets this much extra time to break it.
_LATER_US = 2_000_000


@dataclass(frozen=True, slots=True)
class CandidateSpec:
    """A spec to run until it breaks the rule.

    until_us: the virtual time at which to give up; None means the end.
    """

    spec: RunSpec
    rule: str
    until_us: int | None = None


@dataclass(frozen=True, slots=True)
class FailedRun:
    """A run that broke the rule.

    spec: the complete spec.
    end_us: when the run ended.
    detected_early: that was at the violation.
    injected: the time and the node of each fault that was injected, by its position in the schedule.
    harm: what the violation did beyond breaking the rule.
    subject: the topics, groups and transactional ids that it is about.
    messages: the type of the message at which each such fault hit, by its position.
    needs_end: the rule is checked only in the end, although it was broken early.
    related: the positions of the earlier faults on the violation's partitions, groups and nodes, the likeliest first.
    """

    spec: RunSpec
    end_us: int
    detected_early: bool
    injected: dict[int, tuple[int, int | None]]
    harm: frozenset[str] = frozenset()
    subject: frozenset[str] = frozenset()
    messages: dict[int, str] = field(default_factory=dict)
    related: tuple[int, ...] = ()
    needs_end: bool = False


def attempt(candidate: CandidateSpec) -> FailedRun | None:
    """Run a candidate. Return None if it does not break the rule or cannot be run."""
    try:
        check_spec(candidate.spec, candidate.spec.name)
        with infrequent_gc():
            run = engine_of(candidate.spec).begin(candidate.spec, stops_at=[candidate.rule])
            return _failure(run.concluded(), candidate.rule) if run.breaks(candidate.rule, candidate.until_us) else None
    except FencepostError:  # such as a smaller cluster of whole Kafka that does not start
        return None


def _failure(result: RunResult, rule: str) -> FailedRun:
    faults = {
        event.fault: event
        for event in result.events
        if isinstance(event, Injected) and event.error is None and event.fault is not None
    }
    violations = violations_of(result.results)
    of_rule = [violation for violation in violations if violation.rule == rule]
    of_patch = _only_with_patch(result, of_rule)
    violation = (of_patch or of_rule)[0]
    causes = Causes(result.header, result.events)
    scope = causes.scope(violation)
    # Those in force come first, and then the latest. A fault after the state went wrong is no cause of it.
    in_force = {fault.fault for fault in faults_in_force(causes.history_index, scope, effects={})}
    related = [
        place
        for place, fault in faults.items()
        if fault.time_us <= scope.time_us and scope.closeness(fault) >= Closeness.NODE
    ]
    related.sort(
        key=lambda place: (place not in in_force, faults[place].time_us > scope.onset_us, -faults[place].time_us)
    )
    end_us, is_early, needs_end = result.end_us, result.stopped_at is not None, False
    harm = harm_of(violation, violations, result.events) | ({"needs the patch"} if of_patch else set())
    if not result.spec.abilities.stops_early:
        broken_us = max([violation.time_us, *(result.events[index].time_us for index in violation.events)])
        needs_end = not is_found_on_the_way(result.header, result.events, rule, result.spec.user_rules)
        if broken_us < result.spec.duration_us or not needs_end:
            end_us, is_early = broken_us, True
        harm |= with_topics(result.events)
    return FailedRun(
        spec=result.spec,
        end_us=end_us,
        detected_early=is_early,
        injected={place: (fault.time_us, fault.node) for place, fault in faults.items() if fault.time_us <= end_us},
        harm=harm,
        subject=frozenset(scope.topics),
        messages={place: fault.message for place, fault in faults.items() if fault.message},
        related=tuple(related),
        needs_end=needs_end,
    )


def _only_with_patch(result: RunResult, of_rule: list[ReportedViolation]) -> list[ReportedViolation]:
    """Return the violations that the baseline lacks that long. A smaller run then cannot drift to a flaw of Kafka."""
    if not result.spec.has_patch:
        return []
    rule, until_us = of_rule[0].rule, None if result.stopped_at is None else result.end_us + _LATER_US
    baseline, _ = extra_runs.attempt(without_patch(result.spec), lambda run: run.concluded(until_us), stops_at=rule)
    if baseline.crash:
        return []
    return [
        violation
        for violation in of_rule
        if rule not in baseline.rules or baseline.answer(violation.subject) is Answer.HELD
    ]


class CandidateRunner(Workers[CandidateSpec, FailedRun | None]):
    """Runs smaller specs in parallel, and returns their results in order. One whose worker died counts as passing."""

    def __init__(self, jobs: int = 1) -> None:
        super().__init__(attempt, jobs)


@dataclass(frozen=True, slots=True)
class Size:
    """The size of a failure: faults, client operations, nodes (without clients), duration and steps.

    release: the run's release, which shrinking can change from the one that the seed chose.
    """

    faults: int
    operations: int
    nodes: int
    duration_us: int
    steps: int = 0
    release: str = field(default="", compare=False)


def size_of(spec: RunSpec) -> Size:
    """Return the size of a complete spec."""
    shape = spec.shape
    controllers = 0 if shape.combined or spec.mode == "zk" else shape.controllers  # combined nodes count as brokers
    zookeepers = 0 if spec.mode == "kraft" else shape.zookeepers
    nodes = shape.brokers + controllers + zookeepers
    steps = len(spec.procedure.steps) if spec.procedure else 0
    return Size(len(spec.schedule), len(spec.operations), nodes, spec.duration_us, steps, release_of(spec))


@dataclass(slots=True)
class Shrinker:
    """Holds the smallest failing run so far, and tries changes of it within a budget.

    best: the smallest failure so far.
    began, budget_seconds: the start and the limit in wall-clock time.
    runs, most_runs: the number of runs so far, and its limit.
    first_seed, seeds: each candidate is tried with `seeds` seeds from `first_seed` on; the best run's seed comes first.
    kinds: the kinds of fault that the user has asked for. A fault is replaced by a milder one only among these.
    """

    rule: str
    best: FailedRun
    budget_seconds: float
    progress: Callable[[Shrinker], None]
    before: Size
    runner: CandidateRunner
    began: float = field(default_factory=time.monotonic)
    runs: int = 1
    first_seed: int = 0
    seeds: int = 1
    most_runs: int | None = None
    kinds: frozenset[str] = frozenset()
    _tried: set[str] = field(default_factory=set)

    @property
    def spec(self) -> RunSpec:
        """The spec of the smallest failure so far."""
        return self.best.spec

    @property
    def size(self) -> Size:
        """The size of the smallest failure so far."""
        return size_of(self.best.spec)

    @property
    def seconds_left(self) -> float:
        """The remaining wall-clock time; 0 when either limit is reached."""
        if self.most_runs is not None and self.runs >= self.most_runs:
            return 0.0
        return max(0.0, self.began + self.budget_seconds - time.monotonic())

    def accepts(self, **changes: Any) -> bool:
        """Try the best spec with these changes. If it still breaks the rule, make it the best and return True."""
        return self.first_accepted([changes]) is not None

    def first_accepted(self, candidates: Iterable[dict[str, Any]]) -> int | None:
        """Try several changes of the best spec in order, and make the first that still breaks the rule the best.

        Return its index, or None if there is none.
        """
        if not self.seconds_left:
            return None  # A pass may have thousands of changes left, and even to prepare them takes time.
        begun: list[tuple[int, str]] = []
        outcomes = self.runner.run(self._untried(candidates, begun))
        for position, failure in enumerate(outcomes):
            # Several processes begin more candidates than are used. Only these count as tried.
            number, key = begun[position]
            self._tried.add(key)
            self.runs += 1
            self.progress(self)
            if failure is not None and failure.harm >= self.best.harm:
                self.best = failure
                return number
        return None

    def _untried(self, candidates: Iterable[dict[str, Any]], begun: list[tuple[int, str]]) -> Iterator[CandidateSpec]:
        """Yield untried candidates until the time is over, and append each one's index and key to `begun`."""
        best, keys = self.best, set[str]()
        until_us = best.end_us + best.end_us // 4 + _LATER_US if best.detected_early and not best.needs_end else None
        for number, changes in enumerate(candidates):
            changed = _changed(best.spec, changes)
            if changed is None:
                continue
            others = [seed for seed in range(self.first_seed, self.first_seed + self.seeds) if seed != best.spec.seed]
            for seed in [best.spec.seed, *others][: self.seeds]:
                if not self.seconds_left:
                    return
                candidate = CandidateSpec(replace(changed, seed=seed), self.rule, until_us)
                key = json.dumps(candidate.spec.to_data(), sort_keys=True)
                if key not in self._tried and key not in keys:
                    keys.add(key)
                    begun.append((number, key))
                    yield candidate


def _changed(spec: RunSpec, changes: dict[str, Any]) -> RunSpec | None:
    """Return the changed spec, or None if the remaining faults are not a valid schedule."""
    fields = dict(changes)
    if "workload" in fields:
        spec = spec.with_operations(fields.pop("workload"))
    if "faults" in fields:
        try:
            # A milder kind may lack a field that it needs, or have another default target.
            spec = spec.with_schedule(
                without_dangling(parse_fault(fault, "shrinking") for fault in fields.pop("faults"))
            )
        except InputError:
            return None
    return replace(spec, **fields)


@dataclass(frozen=True, slots=True)
class Shrunk:
    """The result of shrinking.

    result: the smallest failing run, run to its end and stored.
    finished: no pass made more progress.
    interrupted: Ctrl-C ended it. If neither is set, the time limit was reached.
    unstored: why the result could not be stored, or None.
    """

    rule: str
    result: RunResult
    before: Size
    after: Size
    runs: int
    elapsed_s: float
    finished: bool
    interrupted: bool = False
    unstored: str | None = None

    def to_data(self) -> dict[str, Any]:
        """Return the object that `--json` prints."""
        directory = self.result.run_directory
        return {
            "rule": self.rule,
            "run_directory": None if directory is None else str(directory),
            "unstored": self.unstored,
            "runs": self.runs,
            "elapsed_s": round(self.elapsed_s, 3),
            "finished": self.finished,
            "interrupted": self.interrupted,
            "before": asdict(self.before),
            "after": asdict(self.after),
        }


def begin(
    spec: RunSpec,
    rule: str,
    budget_seconds: float,
    progress: Callable[[Shrinker], None],
    runner: CandidateRunner,
    selected: Collection[str] = (),
) -> Shrinker:
    """Create a shrinker for a complete spec. Raises FencepostError if the spec does not break the rule.

    selected: the kinds of fault that the result may have, beside those of the spec.
    """
    # `draws` is the number of a fault's random stream, by default its position. Pin it, so that removing one fault does
    # not change the random choices of the others.
    numbered = [replace(fault, draws=stream_number(fault, position)) for position, fault in enumerate(spec.schedule)]
    began = time.monotonic()
    failure = attempt(CandidateSpec(spec.with_schedule(numbered), rule))
    if failure is None:
        engine_of(spec).fingerprint(spec)  # only to raise InputError for missing code
        raise FencepostError(f"{spec.name}: the replay does not break {rule}; `fencepost replay` shows what differs")
    size, kinds = size_of(failure.spec), frozenset(fault.kind for fault in failure.spec.schedule).union(selected)
    return Shrinker(rule, failure, budget_seconds, progress, size, runner, began, first_seed=spec.seed, kinds=kinds)
