"""Whole Kafka with the user's classes. Each run is repeated on the baseline, in a second JVM, and compared with it.

Both runs have the same seed, faults and operations, so they are equal until the patch sends or writes something else.
"""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from itertools import chain, zip_longest
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN
from fencepost.harness.checked_run.variants import TIMINGS
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.exceptions import Logged, logged_exceptions, new_exceptions
from fencepost.harness.engines.kafka.jvms import Agent
from fencepost.harness.engines.kafka.known_flaws import known_flaws_in
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.kafka.target import VirtualTarget
from fencepost.harness.jvm.trace import Difference, Output, first_difference
from fencepost.harness.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.kafka_code.choice import Build, KafkaCode
from fencepost.harness.kafka_code.class_files import class_path_of, was_rebuilt
from fencepost.harness.kafka_code.coverage.changes import changes_of
from fencepost.harness.kafka_code.coverage.hits import Accounts, Hits
from fencepost.harness.kafka_code.coverage.tools import agent_option, tools_class_path
from fencepost.harness.kafka_code.findings import CodeFindings, DifferentDecision, JavaException
from fencepost.harness.kafka_code.measurement import coverage_header, measured_classes
from fencepost.harness.kafka_code.parts import reported_packages
from fencepost.harness.real.run.execution import RealRunResult, check_run
from fencepost.harness.real.run.lifecycle import perform_again
from fencepost.harness.results.analysis.baseline.inherited import inherited_subjects
from fencepost.harness.results.runs.result import finish
from fencepost.harness.results.runs.trial import Answer
from fencepost.harness.results.violations.reported import subjects_of, violations_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.errors import FencepostError
from fencepost.histories.header import Header
from fencepost.histories.recorder import event_line
from fencepost.histories.text.durations import seconds

_NOT_REPRODUCED = Gap(
    GapKind.NOT_TRIGGERED,
    "the schedule fails in the simulation, but not with the baseline in this timing, so the run does not show that "
    "the patch repairs it; try more seeds with --runs",
)
_accounts = WeakKeyDictionary[VirtualJvm, Accounts]()


class Measured(NamedTuple):
    """What one run has done in its JVM. origin_us: the JVM's time at the beginning of the history."""

    hits: Hits
    trace: list[str]
    origin_us: int
    exceptions: list[Logged]


class MeasuredTarget(VirtualTarget):
    """A build whose classes have JaCoCo's probes. last: what its last run has done."""

    def __init__(
        self, virtual: VirtualSetup, setup: dict[str, Any], build: Build, classes: tuple[str, ...], is_baseline: bool
    ) -> None:
        super().__init__(virtual, class_path_of(build), setup)
        options = agent_option(classes), "-Dfencepost.instrument=true"
        self._agent = Agent(options, tools_class_path(), build.digest + build.stamp, is_baseline)
        self._build, self.last = build, Measured(Hits(), [], 0, [])

    @contextmanager
    def open_cluster(self, seed: int, is_fresh: bool = False) -> Iterator[VirtualCluster]:
        with super().open_cluster(seed, is_fresh) as cluster:
            _hits_in(cluster.clock.jvm)  # those of the last run's end
            cluster.clock.jvm.begin_trace()
            yield cluster

    def header(self, cluster: VirtualCluster) -> Header:
        jvm = cluster.clock.jvm
        self.last = Measured(_hits_in(jvm), jvm.trace(), cluster.clock.origin_us or 0, [])
        for node in cluster.hosts:
            self.last.exceptions.extend(logged_exceptions(node, jvm.log_of(node)))
        if was_rebuilt(self._build):
            cluster.distrust(f"{self._build.name} was rebuilt or removed during the test; repeat the command")
        return super().header(cluster)

    def run_like(self, result: RealRunResult, timing: int, interrupted: threading.Event) -> RealRunResult:
        """Perform and check another run's faults and operations. Timing 0 is that run's. Raises FencepostError."""
        with self.open_cluster(result.spec.seed + timing) as cluster:
            perform_again(self, cluster, result.spec, NO_PROGRESS, interrupted)
            header = self.header(cluster).updated(Header(excuses=result.header.excuses))
            return check_run(cluster, result.spec, header, NO_PROGRESS)


def _hits_in(jvm: VirtualJvm) -> Hits:
    """Return what has run since the last call, with all initialisers. After an escape, nothing counts."""
    accounts, hits = _accounts.setdefault(jvm, Accounts()), Hits()
    if (measurements := jvm.measurements()) is None:
        return hits
    accounts.current = hits
    accounts.book(json.loads(measurements))
    return accounts.with_initialisers(hits)


class PatchedTarget(MeasuredTarget):
    """Implements `run.lifecycle.ComparedTarget`. Raises InputError."""

    def __init__(
        self, virtual: VirtualSetup, kafka_code: KafkaCode, setup: dict[str, Any], fits_themes: bool = False
    ) -> None:
        code = self.kafka_code = kafka_code
        # Whole Kafka performs its syncs, so their lines are like any other.
        self._changes = [one for one in changes_of(code.build, code.baseline) if not one.is_sync]
        reported = chain.from_iterable(reported_packages(()).values()) if code.reports_coverage else ()
        self._expects_failure = virtual.expects_failure
        if code.baseline is not None:  # it is the baseline that must fail
            virtual = replace(virtual, expects_failure=False)
        added, removed = (measured_classes(self._changes, is_removed) for is_removed in (False, True))
        super().__init__(virtual, setup, code.build, (*reported, *added), is_baseline=False)
        self._fits_themes = fits_themes
        usual = code.baseline
        self._baseline = MeasuredTarget(virtual, setup, usual, removed, is_baseline=True) if usual else None

    def choose_cluster(self, seed: int) -> None:
        super().choose_cluster(seed)
        if self._baseline is not None:
            self._baseline.choose_cluster(seed)

    def header(self, cluster: VirtualCluster) -> Header:
        header = super().header(cluster).updated(Header(kafka_code=self.kafka_code.to_data()))
        return header.updated(coverage_header(self.kafka_code, (), self.last.hits, None))

    def beside_baseline(
        self, result: RealRunResult, is_one_of_many: bool, watch: ProgressListener, interrupted: threading.Event
    ) -> RealRunResult:
        if (baseline := self._baseline) is None:
            return result
        watch.begin("running the baseline")
        if isinstance(usual := self._usual_run(result, 0, interrupted), str):
            return _with(result, Header(plugin_gaps=[[GapKind.NOT_CHECKED, f"the run has no baseline: {usual}"]]))
        difference = first_difference(self.last.trace, baseline.last.trace)
        first = difference and _decision(difference, result, self.last, usual)
        header = coverage_header(self.kafka_code, self._changes, self.last.hits, baseline.last.hits)
        header.different_decisions, header.is_one_of_many = int(first is not None), is_one_of_many
        header.may_differ_by_stall = difference is not None and difference.may_be_stall
        if self._expects_failure and INVALID not in (usual.verdict, result.verdict):
            header.plugin_gaps = [list(_NOT_REPRODUCED)]
        new = new_exceptions(self.last.exceptions, baseline.last.exceptions, self._changes)
        if thrown := [_described(self.last, one) for one in new]:
            words = f"the patch throws where its baseline does not: {thrown[0].message}"
            header.plugin_gaps = [[GapKind.COMMAND_FAILED, words], *header.plugin_gaps]
        subjects = subjects_of(result.results)
        inherited = inherited_subjects(result.results, result.events, first, subjects_of(usual.results))
        later = sorted({rule for rule, key in subjects if (rule, key) not in inherited})
        answers = self._in_any_timing(result, usual, later, watch, interrupted)
        # A known flaw is so rare in one schedule that the baseline's timings often miss it.
        explained = known_flaws_in(
            violations_of(result.results), result.events, self.kafka_code.release, self._virtual.mode
        )
        for rule in later:
            if answers[rule] is Answer.HELD and all(one in explained for one in subjects if one[0] == rule):
                answers[rule] = Answer.OPEN
        broke, both, unclear = (
            [rule for rule in later if answers[rule] is answer] for answer in (Answer.HELD, Answer.BROKE, Answer.OPEN)
        )
        fixed = [rule for rule in sorted(usual.broken_rules) if rule not in result.broken_rules]
        both = sorted({*both, *(rule for rule, _ in inherited)})
        header.kafka_findings = CodeFindings(first, thrown, broke, fixed, both, unclear).to_data()
        result = _with(result, header)
        # After the first difference, a rule that the baseline breaks too may still have been broken by the patch.
        result.controller_flaws = {one: () if one[0] in broke else None for one in subjects}
        result.inherited = inherited
        return result

    def _usual_run(self, result: RealRunResult, timing: int, interrupted: threading.Event) -> RealRunResult | str:
        """Return the baseline's run, or why it is no comparison."""
        assert self._baseline is not None
        try:
            usual = None if interrupted.is_set() else self._baseline.run_like(result, timing, interrupted)
        except FencepostError as error:
            return str(error)
        if usual is None or interrupted.is_set():
            return "it was interrupted"
        return usual.header.doubts[0] if usual.header.doubts else usual

    def _in_any_timing(
        self,
        result: RealRunResult,
        usual: RealRunResult,
        rules: list[str],
        watch: ProgressListener,
        interrupted: threading.Event,
    ) -> dict[str, Answer]:
        """Return what becomes of these rules with the baseline. One has held only if it does in each timing."""
        answers = dict.fromkeys(rules, Answer.HELD)
        for timing in range(TIMINGS):
            if not (unbroken := [rule for rule in rules if answers[rule] is not Answer.BROKE]):
                break
            watch.begin(f"running the baseline in timing {timing + 1} of {TIMINGS}")
            other = self._usual_run(result, timing, interrupted) if timing else usual
            for rule in unbroken:
                if isinstance(other, str):
                    answers[rule] = Answer.OPEN
                elif rule in other.broken_rules:
                    answers[rule] = Answer.BROKE
                elif other.verdict == UNKNOWN and not any(rule in one.compared for one in other.results):
                    answers[rule] = Answer.OPEN
        return answers


def _with(result: RealRunResult, fields: Header) -> RealRunResult:
    """Return the result with the verdict that follows from these further fields of its header."""
    make = partial(RealRunResult, result.spec, end_us=result.end_us, explained=result.explained)
    return finish(make, result.header.updated(fields), result.events, results=result.results)


def _decision(difference: Difference, result: RealRunResult, own: Measured, usual: RealRunResult) -> DifferentDecision:
    """Describe the first different message or write, with the first different event after it."""
    outputs = difference.outputs
    earliest = min(filter(None, outputs))
    events = next((pair for pair in zip_longest(result.events, usual.events) if pair[0] != pair[1]), (None, None))

    def lines(side: int) -> list[str]:
        output, event = outputs[side], events[side]
        later = f" at {seconds(_since(own, output))}" if output and output.time_us > earliest.time_us else ""
        return [*([output.words + later] if output else []), *([f"then {event_line(event):.300}"] if event else [])]

    what = "a message" if earliest.kind == "SENT" else "a write"
    what += ", while the servers started" if earliest.time_us < own.origin_us else ""
    what += ", possibly only because one build takes more locks" if difference.may_be_stall else ""
    return DifferentDecision(_since(own, earliest), earliest.host, what, lines(0), lines(1), role="node")


def _described(run: Measured, logged: Logged) -> JavaException:
    frames = [f"{place.class_name.rpartition('/')[2]}.{place.method}:{place.line}" for place in logged.places]
    when = _since(run, logged), logged.node
    return JavaException(*when, "", logged.message, frames, "logged an exception", is_new=True, role="node")


def _since(run: Measured, output: Output | Logged) -> int:
    return max(0, output.time_us - run.origin_us)
