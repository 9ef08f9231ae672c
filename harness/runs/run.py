"""One run, left to right: spec, cluster, events, history, checkers, verdict. A pure function of the spec."""

import traceback
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.core.findings import Result
from fencepost.checkers.suite.conclusion import Conclusion, conclude, injected_faults
from fencepost.checkers.suite.registry import run_checkers
from fencepost.harness.analysis.causes import Causes
from fencepost.harness.analysis.coverage import Coverage, coverage
from fencepost.harness.analysis.fencing import fenced_requests
from fencepost.harness.analysis.outages.measurement import outages
from fencepost.harness.analysis.outages.totals import OutageStats
from fencepost.harness.analysis.skips import skipped_faults
from fencepost.harness.runs.cluster_under_test import cluster_under_test
from fencepost.harness.runs.fingerprint import written_by
from fencepost.harness.runs.online_checker import OnlineChecker
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.durations import seconds
from fencepost.histories.errors import InputError
from fencepost.histories.recorder import digest
from fencepost.histories.store import RESULTS, RunWriter, read_json, run_file

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from fencepost.harness.simulation.spec import RunSpec
    from fencepost.histories.event import Event

#: Model and checkers are both slower where they take turns at every event.
_SEEKING_BATCH_EVENTS = 512
#: How often `injects_no_fault` looks at the history.
_LOOK_US = 500_000


@dataclass(frozen=True, slots=True)
class Crash:
    """The model itself failed: what, where, and when in virtual time. The run's verdict is `unknown`."""

    error: str
    where: str
    time_us: int
    details: str

    def words(self) -> str:
        """In one line."""
        return f"the model crashed at {seconds(self.time_us)}: {self.error} in {self.where}"


class HistoryDigest:
    """The digest of a result's history, worked out when it is first asked for: many runs never are."""

    def __get__(self, result: "RunResult | None", _: type | None = None) -> str:
        if result is None:
            return ""
        own = vars(result)
        own["_digest"] = own["_digest"] or digest(result.events)
        return str(own["_digest"])

    def __set__(self, result: "RunResult", value: str) -> None:
        vars(result)["_digest"] = value


@dataclass
class RunResult:
    """What a run gave.

    spec: the complete one. digest: of the history. kernel_events: callbacks that the scheduler ran.
    stopped_at: the number of events after which `until_failure` ended the run, or None when it ran to its end.
    away: for how long what clients need was not there.
    evidence: what was checked and left out, and in `reasons` why the verdict cannot be `valid`.
    """

    spec: "RunSpec"
    header: dict[str, Any]
    events: "Sequence[Event]"
    results: list[Result]
    verdict: str
    coverage: Coverage
    kernel_events: int
    end_us: int
    crash: Crash | None = None
    stopped_at: int | None = None
    notes: list[str] = field(default_factory=list)
    run_directory: Path | None = None
    away: OutageStats = field(default_factory=OutageStats)
    digest: HistoryDigest = HistoryDigest()
    evidence: Evidence = field(default_factory=Evidence)

    def under_test(self) -> dict[str, Any]:
        """The cluster that was judged, as plain data."""
        return cluster_under_test(self.spec).to_data()


def run(
    spec: "RunSpec", *, until_failure: bool = False, until_rules: "Collection[str]" = (),
        watch: ProgressListener = NO_PROGRESS
) -> RunResult:
    """Run a spec and judge its history.

    until_failure: end the run at the first violation that a checker can tell then and there.
    until_rules: the same, for a violation of one of these rules only. watch: told how far the run is.
    Raises InputError when the spec cannot be run. A failure of the model itself is a result (`crash`), not an error.
    """
    with infrequent_gc():
        return _run(spec, until_failure, until_rules, watch)


def run_seeking(spec: "RunSpec", rules: "Collection[str]") -> RunResult:
    """As `run` with `until_rules`, for runs of which few break them: it is faster, and ends a little later."""
    with infrequent_gc():
        execution = Execution(spec)
        stopper = OnlineChecker(execution, rules, _SEEKING_BATCH_EVENTS)
        crash = _drive(execution)
        return _result(execution, stopper.results(), crash, stopper)


def run_until_broken(spec: "RunSpec", rule: str, until_us: int | None = None) -> RunResult | None:
    """Run a spec up to where it breaks the rule; None if it does not, or the model itself fails.

    until_us: virtual time at which to give up. A rule that is told at the end of runs only needs None.
    Raises InputError when the spec cannot be run.
    """
    with infrequent_gc():
        execution = Execution(spec)
        stopper = OnlineChecker(execution, (rule,))
        crash = _drive(execution, until_us)
        if crash is not None or not (stopper.failed or execution.finished):
            return None
        results = stopper.results()
        if not any(violation.rule == rule for result in results for violation in result.violations):
            return None
        return _result(execution, results, None, stopper)


def injects_no_fault(spec: "RunSpec") -> bool:
    """Whether every fault of a spec is skipped. It is run up to its first fault. False if the model crashes."""
    execution = Execution(spec)
    for until_us in range(_LOOK_US, execution.phases.heal_us + _LOOK_US, _LOOK_US):
        if _drive(execution, until_us) is not None or injected_faults(execution.recorder.events):
            return False
    return True


def _run(spec: "RunSpec", until_failure: bool, until_rules: "Collection[str]", watch: ProgressListener) -> RunResult:
    execution = Execution(spec).with_progress(watch)
    stopper = OnlineChecker(execution, until_rules) if until_failure or until_rules else None
    crash = _drive(execution)
    results = check_events(execution.header, execution.recorder.events, watch) if stopper is None else stopper.results()
    return _result(execution, results, crash, stopper)


def check_events(header: dict[str, Any], events: "Sequence[Event]", watch: ProgressListener) -> list[Result]:
    """What every checker finds in a whole history."""
    return run_checkers(header, _told(events, watch))


def _told(events: "Sequence[Event]", watch: ProgressListener) -> "Iterator[Event]":
    if watch is NO_PROGRESS:
        yield from events
        return
    watch.begin("judging", "events", len(events))
    yield from watch.each(events)
    watch.begin("judging what clients saw")


def _drive(execution: Execution, until_us: int | None = None) -> Crash | None:
    """Drive a run to its end or to a moment; what the model itself failed with."""
    try:
        execution.run_to_end() if until_us is None else execution.run_until(until_us)
    except Exception as error:
        return _crash(error, execution.cluster.now_us)
    return None


def _result(execution: Execution, results: list[Result], crash: Crash | None,
    stopper: OnlineChecker | None) -> RunResult:
    events = execution.recorder.events
    gaps = [] if crash is None else [crash.words()]
    if crash is None and not execution.finished and not any(result.violations for result in results):
        gaps.append("the run was stopped before its end")
    verdict, evidence = conclude(execution.header, events, results, gaps)
    return RunResult(
        execution.spec, execution.header, events, results, verdict,
        coverage(events), execution.cluster.simulation.scheduler.events, execution.cluster.now_us,
        crash, len(events) if stopper is not None and stopper.failed else None,
        away=OutageStats.of(outages(execution.header, events)), evidence=evidence,
    )


def store_run(
    result: RunResult, store: Path, not_modelled: "Sequence[str]" = (), name: str | None = None,
    test: str | None = None, shrunk_from: str | None = None,
) -> Path:
    """Write a run into the store, under its spec's name or another, and return its directory.

    test: the test that the run is of; it replaces what the same test stored before, instead of what the same spec did.
    shrunk_from: the digest of the run that this one was shrunk from.
    Raises StoreError, in one line.
    """
    def is_of_test(directory: Path) -> bool:
        try:
            results = read_json(run_file(directory, RESULTS))
        except InputError:
            return False
        return isinstance(results, dict) and results.get("test") == test

    data = report(result, not_modelled)
    if test is not None:
        data["test"] = test
    if shrunk_from is not None:
        data["shrunk_from"] = shrunk_from
    with RunWriter(
        store, name or result.spec.name, result.spec.to_data(), None if test is None else is_of_test
    ) as writer:
        writer.history(result.header, result.events)
        result.run_directory = writer.finish(data, result.spec.replay_command)
    return result.run_directory


def report(result: RunResult, not_modelled: "Sequence[str]" = ()) -> dict[str, Any]:
    """The verdict and everything that led to it, as plain data: `results.json`, and what `--json` prints."""
    conclusion = Conclusion(result.verdict, result.evidence)
    data = verdict_report(conclusion, result.digest, result.header, result.events, result.results)
    data = {
        "verdict": data.pop("verdict"), "digest": data.pop("digest"), "mode": result.spec.mode,
        "seed": result.spec.seed, "bugs": list(result.spec.bugs), **data,
        "coverage": result.coverage.to_data(), "away": result.away.to_data(), "skipped": _skipped(result),
        "fenced": fenced_requests(result.header, result.events),
        "not_modelled": list(not_modelled), "virtual_us": result.end_us, "kernel_events": result.kernel_events,
        "judged": result.under_test(), "written_by": written_by(),
    }
    if result.stopped_at is not None:
        data["stopped_at"] = result.stopped_at
    if result.crash is not None:
        data["crash"] = {
            "error": result.crash.error, "where": result.crash.where, "time_us": result.crash.time_us,
            "details": result.crash.details,
        }
    return data


def _skipped(result: RunResult) -> list[dict[str, Any]]:
    ended = result.crash is None and result.stopped_at is None
    return skipped_faults(result.spec.faults or (), result.events, result.spec.duration_us, ended)


def verdict_report(
    conclusion: Conclusion, digest_: str, header: dict[str, Any], events: "Sequence[Event]",
    results: "Sequence[Result]",
) -> dict[str, Any]:
    """What can be said of any history: verdict, violations with their explanation, excused losses, checkers' notes."""
    causes = Causes(header, events)
    violations = [
        {
            "rule": violation.rule, "checker": result.checker, "message": violation.message,
            "time_us": violation.time_us, "node": violation.node, "key": violation.key,
            "events": list(violation.events),
            "because": [
                cause.words
                for cause in causes.summary(violation.time_us, violation.node, violation.key, violation.events)],
        }
        for result in results for violation in result.violations
    ]
    violations.sort(key=lambda violation: (violation["time_us"], violation["rule"]))
    excused = [
        {"rule": excuse.rule, "checker": result.checker, "reason": excuse.reason, "message": excuse.message,
         "events": list(excuse.events)}
        for result in results for excuse in result.excused
    ]
    checkers = [
        {"checker": result.checker, "verdict": result.verdict, "counts": dict(result.counts),
         "notes": list(result.notes)}
        for result in results
    ]
    return {"verdict": conclusion.verdict, "digest": digest_, "events": len(events), "violations": violations,
            "excused": excused, "checkers": checkers, "evidence": conclusion.evidence.to_json()}


def _crash(error: Exception, time_us: int) -> Crash:
    frames = traceback.extract_tb(error.__traceback__)
    last = frames[-1]
    where = f"{'/'.join(Path(last.filename).parts[-2:])} line {last.lineno} ({last.name})"
    return Crash(f"{type(error).__name__}: {error}", where, time_us, "".join(traceback.format_exception(error)))
