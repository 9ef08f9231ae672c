"""Compare a stored run with its repetition event by event, or show the cluster at one moment.

The model changes between versions, and runs change with it. Such a difference is not a failure of determinism, so the
stored violations and history are shown instead.
"""

import contextlib
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Literal

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap
from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.checkers.suite.requested import user_rules_of
from fencepost.harness.java.kafka_code.choice import KafkaCode, kafka_code_in
from fencepost.harness.results.analysis.known_state import state_at
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.results.runs.loading import load_run, stored_report
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.order import explained_first
from fencepost.harness.results.violations.reported import (
    ReportedViolation,
    violations_of,
)
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.plugins.plugin import Plugin, change_names, changed_words
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.virtual_time_format import in_current_format
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.history import read_history
from fencepost.histories.recorder import digest, event_line
from fencepost.histories.store import HISTORY, RECORDING, RESULTS, SPEC, read_json, run_file

#: How many events are shown before a moment, or for a violation.
LAST_EVENTS = 5
DETERMINISM_ADVICE = "use no real clock, no `random`, no order of a set of texts, and no state outside of `self`"
UNREPEATABLE = f"the plugin is not deterministic, or a file that it reads was edited; {DETERMINISM_ADVICE}"
#: How the model that wrote a run compares with the current one. Unknown: the run has no fingerprint.
SAME, CHANGED, UNKNOWN_MODEL = "same", "changed", "unknown"
#: Why a replay may differ from the stored run.
SINCE = {
    CHANGED: "the model has changed since this run was stored",
    UNKNOWN_MODEL: "this run does not record which version of the model wrote it",
}


@dataclass(frozen=True, slots=True)
class Replay:
    """The comparison of a stored run with its repetition.

    difference: the index of the first event that differs, or None.
    stored, replayed: the two events at that index, as lines; None where a history has ended.
    notes: irregularities in the stored history.
    model: `same`, `changed` or `unknown`.
    refused: why the current model cannot run the spec, or None. If it is set, nothing was replayed.
    header, report: those of the stored run.
    breaking: the stored events of the first violation.
    again: the new run, if it was checked too. That is so if the user's program or an edited plugin ran.
    gaps: why even an identical history is no pass, such as an added rule that failed or checked nothing.
    logs: the folder in which `--log` has kept the new run's logs.
    """

    events: int
    digest: str | None
    stored_digest: str
    difference: int | None
    stored: str | None
    replayed: str | None
    notes: tuple[str, ...]
    model: str
    report: RunReport
    header: Header
    breaking: list[Event]
    refused: str | None = None
    again: RunResult | None = None
    gaps: Sequence[Gap] = ()
    logs: Path | None = None

    @property
    def run_verdict(self) -> Verdict:
        """The verdict on the run itself: that of the new run if it was checked, or else the stored one."""
        return self.report.verdict if self.again is None else self.again.verdict

    @property
    def violations(self) -> list[ReportedViolation]:
        """The violations behind `run_verdict`, the explained one first."""
        return explained_first(self.report.violations if self.again is None else violations_of(self.again.results))

    @property
    def program(self) -> Literal["ran", "recorded"] | None:
        """Whether the user's program ran again, or only its recorded requests did. None if the run had no program."""
        if self.report.application is None:
            return None
        return "recorded" if self.again is None else "ran"

    @property
    def is_identical(self) -> bool:
        """Whether the run was repeated, with the same history."""
        return self.difference is None and self.refused is None

    @property
    def verdict(self) -> Verdict:
        """`valid` if the runs are identical, `invalid` if they differ with the same model, otherwise `unknown`.

        With a patch of Kafka, a run that is not valid passes its verdict on, so that `valid` never means "still fails".
        """
        code = self.report.kafka_code if self.again is None else kafka_code_in(self.again.header)
        is_known = self.is_identical or self.again is not None
        if code is not None and code.baseline is not None and is_known and self.run_verdict != VALID:
            return self.run_verdict
        return conclusion_of_replay(self.is_identical, self.model == SAME, self.gaps).verdict


def conclusion_of_replay(is_identical: bool, has_same_code: bool, gaps: Sequence[Gap] = ()) -> Conclusion:
    """Conclude whether a run can be repeated. A difference refutes that only if the same code has run."""
    return Conclusion.of_comparison(int(is_identical), int(has_same_code and not is_identical), gaps)


@dataclass(frozen=True, slots=True)
class Moment:
    """The state of every node at one moment of a run.

    why: a description of the moment.
    is_replayed: False if the replay differs from the stored run; the state then comes from the stored history.
    """

    time_us: int
    why: str
    state: dict[str, Any]
    header: Header
    last_events: list[Event]
    is_replayed: bool = True


def stored_spec(run_directory: Path) -> RunSpec:
    """Read the spec of a stored run. Raises InputError."""
    path = run_file(run_directory, SPEC)
    return spec_from_data(read_json(path), str(path))


def stored_execution(
    run_directory: Path, report: RunReport, plugins: Sequence[Plugin] = (), kafka_code: KafkaCode | None = None
) -> Execution:
    """Return a stored run, ready to start again; an application's uses its recorded requests. Raises InputError."""
    if report.application is None:
        return Execution(stored_spec(run_directory).with_plugins(plugins).with_kafka_code(kafka_code))
    if change_names(plugins):
        raise InputError(f"{run_directory}: the run of an application cannot have a changed model; take out --plugin")
    from fencepost.harness.wire.execution import WireExecution
    from fencepost.harness.wire.recording import read_recording

    if not (run_directory / RECORDING).is_file():
        raise InputError(
            f"{run_directory}: this run was stored without the application's records, so it cannot be "
            "repeated; `fencepost report` and `fencepost check` work without them"
        )
    return WireExecution.replaying(read_recording(run_directory / RECORDING))


def is_of_real_servers(run_directory: Path) -> bool:
    """Return whether the run is of real servers, in real or in virtual time. Raises InputError."""
    data = read_json(run_file(run_directory, SPEC))
    return isinstance(data, dict) and ("target" in data or "whole_kafka" in data or is_of_java_program(run_directory))


def is_of_whole_kafka(run_directory: Path) -> bool:
    """Return whether the run is one of whole Kafka in virtual time. Raises InputError."""
    path = run_file(run_directory, SPEC)
    return isinstance(data := in_current_format(read_json(path), str(path)), dict) and "whole_kafka" in data


def is_virtual(run_directory: Path) -> bool:
    """Return whether a stored run is that of an application in virtual time. Raises InputError."""
    about = stored_report(run_directory).application if (run_directory / RESULTS).is_file() else None
    return about is not None and about.virtual_time is True


def is_of_java_program(run_directory: Path) -> bool:
    """Return whether a stored run is that of a Java program beside whole Kafka. Raises InputError."""
    return is_virtual(run_directory) and stored_report(run_directory).application_facts.real_kafka is not None


def model_of(report: RunReport, fingerprint: str | None = None) -> str:
    """Compare the code that wrote the results with the current one: `same`, `changed` or `unknown`.

    fingerprint: that of the run's engine. The default is the model's.
    """
    if report.written_by is None or not report.written_by.model:
        return UNKNOWN_MODEL
    return SAME if report.written_by.model == (fingerprint or written_by().model) else CHANGED


def comparison(
    run_directory: Path, events: Sequence[Event], watch: ProgressListener = NO_PROGRESS, again: RunResult | None = None
) -> Replay:
    """Compare a stored history with the events of its repetition. Raises InputError without a complete run.

    again: the repetition, if it was checked.
    """
    watch.begin(f"reading {run_directory}")
    report, history = load_run(run_directory)
    watch.begin("comparing")
    difference = first_difference(history.events, events)
    broken = next((violation.events for violation in report.violations), ())
    return Replay(
        events=len(events),
        digest=digest(events),
        stored_digest=history.digest,
        difference=difference,
        stored=_line(history.events, difference),
        replayed=_line(events, difference),
        notes=(*history.notes, *_rule_notes(run_directory, history.header)),
        model=model_of(report),
        report=report,
        header=history.header,
        breaking=[event for event in history.events if event.index in broken][-LAST_EVENTS:],
        again=again,
    )


def _rule_notes(run_directory: Path, header: Header) -> list[str]:
    commands = [
        shlex.join(["fencepost", "check", str(run_directory), "--plugin", file])
        for file in dict.fromkeys(rule.file for rule in user_rules_of(header))
    ]
    return [f"a replay runs no rule of yours; `{command}` does" for command in commands]


def first_difference(stored: Sequence[Event], replayed: Sequence[Event]) -> int | None:
    """Return the position of the first event that differs between the histories, or None."""
    for position, (event, other) in enumerate(zip(stored, replayed, strict=False)):
        if event != other and event_line(event) != event_line(other):
            return position
    return None if len(stored) == len(replayed) else min(len(stored), len(replayed))


def moment(
    run_directory: Path,
    at: str,
    time_us: int | None,
    watch: ProgressListener = NO_PROGRESS,
    plugins: Sequence[Plugin] = (),
    kafka_code: KafkaCode | None = None,
) -> Moment:
    """Run a stored spec up to a moment, and return the state of every node.

    time_us: the moment; None means the first violation.
    at: the moment as the user wrote it. If the model has changed and the replay differs, or the servers were real,
        the state comes from the stored history.
    Raises InputError if the directory has no complete run, or if `time_us` is None and the run has no violation.
    """
    report = stored_report(run_directory)
    why, is_real = f"at {at}", is_of_real_servers(run_directory)
    if time_us is None:
        violations = report.violations
        if not violations:
            raise InputError(f"{run_directory}: this run has no violation; give --at a time, such as 12.5s")
        time_us = violations[0].time_us
        why = f"at the first violation: {violations[0].rule}: {violations[0].message}"
    why += changed_words(plugins, kafka_code or report.kafka_code)
    if model_of(report) == SAME and not is_real:
        return _replayed_moment(
            stored_execution(run_directory, report, plugins, kafka_code).with_progress(watch, time_us), time_us, why
        )
    history = read_history(run_file(run_directory, HISTORY))
    with contextlib.suppress(Exception):  # the current model may be unable to run this spec, as with real servers
        execution = stored_execution(run_directory, report, plugins, kafka_code).with_progress(watch, time_us)
        replayed = _replayed_moment(execution, time_us, why)
        pairs = zip(history.events, execution.recorder.events, strict=False)
        if all(event == other or event_line(event) == event_line(other) for event, other in pairs):
            return replayed
    known = [event for event in history.events if event.time_us <= time_us]
    return Moment(
        time_us, why, state_at(history.header, known), history.header, known[-LAST_EVENTS:], is_replayed=False
    )


def _replayed_moment(execution: Execution, time_us: int, why: str) -> Moment:
    execution.run_until(time_us)
    cluster = execution.cluster
    return Moment(cluster.now_us, why, cluster.describe(), execution.header, execution.recorder.events[-LAST_EVENTS:])


def _line(events: Sequence[Event], position: int | None) -> str | None:
    return event_line(events[position]) if position is not None and position < len(events) else None
