"""The verdict about an application, and the stored run.

`check_application` runs the checkers over a finished run, and adds the figures about the application to the report.
The execution is the simulated cluster with its history. Its record has what was noted beside the history, such as the
expectations, the commands' output and the gaps: the reasons against VALID.
"""

import io
import json
import os
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import Verdict
from fencepost.checkers.kafka.application.rules import VERIFIED
from fencepost.checkers.suite.settlement import OWN_CHECKERS
from fencepost.harness.results.report.writing import CheckedRun, write_report
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.report import RunReport, StoredAt
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.result import RunResult, finish
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.violations.reported import ReportedViolation, earliest_first
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.spec.as_released import model_of
from fencepost.harness.tools.applications.deployment.cluster_plan import Outputs
from fencepost.harness.tools.applications.deployment.headers import final_header
from fencepost.harness.tools.applications.deployment.run_records import ClockRecord, LiveClusterRecord
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.tools.applications.results.idle_services import idle_service_gaps, idle_service_notes
from fencepost.harness.tools.applications.results.missed_faults import missed_faults, unaimed_notes
from fencepost.harness.tools.applications.results.missed_processes import has_survivor, process_notes
from fencepost.harness.tools.applications.results.queues import growing_queue_notes
from fencepost.harness.tools.applications.results.records import disagreement, keys_of, outputs_of
from fencepost.harness.tools.applications.results.story import nearest_error, story_lines
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Recording, write_recording
from fencepost.harness.wire.server import Lag
from fencepost.histories.errors import FencepostError
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.store import RECORDING, RunWriter, store_logs
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppCommit, AppEndTransaction, AppFetch, AppProduce


@dataclass(slots=True)
class ApplicationResult:
    """The result of one run of an application."""

    report: RunReport
    _run: RunResult
    _execution: WireExecution
    _record: LiveClusterRecord
    _lag: Lag

    @property
    def data(self) -> dict[str, Any]:
        """The verdict with its violations and evidence, as `fencepost exec --json` prints it."""
        return report_to_data(self.report)

    @property
    def verdict(self) -> Verdict:
        """`valid`, `invalid` or `unknown`. Only `valid` is true."""
        return self._run.verdict

    @property
    def events(self) -> Sequence[Event]:
        """The events of the run's history."""
        return self._run.events

    @property
    def run(self) -> RunResult:
        """The checked run, with its header and its spec."""
        return self._run

    @property
    def record(self) -> LiveClusterRecord:
        """What the harness knows about the run, beside its history."""
        return self._record

    @property
    def recording(self) -> Recording:
        """All bytes that the clients have sent, for a replay."""
        return self._execution.recording

    @property
    def is_interrupted(self) -> bool:
        """Whether Ctrl-C has ended the run."""
        return self._record.is_interrupted

    @property
    def has_survivor(self) -> bool:
        """Whether a Kafka client may have gone on after a signal that was to kill or pause it."""
        return has_survivor(self._execution, self._record)

    def __bool__(self) -> bool:
        """Whether the verdict is `valid`, so that `assert cluster.result()` checks the run."""
        return bool(self._run)

    def outputs(self) -> Outputs:
        """Return the records of the pipelines' outputs, to serve as the baseline of another run."""
        return outputs_of(self._execution, self._record)

    def disagreement(self, other: Outputs) -> str | None:
        """Return why this run and another without faults cannot serve as a baseline, or None if they agree."""
        return disagreement(self._record, other, self.outputs())

    def with_gap(self, gap: Gap) -> ApplicationResult:
        """Return the result of the same run with one more reason against VALID."""
        return check_application(self._execution, self._record.with_gaps(gap), self._lag)

    @property
    def routes(self) -> Mapping[str, Sequence[str]]:
        """The output topic or other outcome of each test input, by pipeline."""
        return {name: routes for result in self._run.results for name, routes in result.routes.items()}

    def with_control(self, control: ApplicationResult) -> ApplicationResult:
        """Return the result of the same run, compared with one that had the same input and no faults."""
        return check_application(self._execution, replace(self._record, control=control.routes), self._lag)

    def with_effects(self, effects: ExpectedEffects) -> ApplicationResult:
        """Check this run without faults again, now that it is known where the input must arrive."""
        plan = replace(self._record.plan, effects=effects)
        return check_application(self._execution, replace(self._record, plan=plan), self._lag)

    def with_clock(self, clock: ClockRecord) -> ApplicationResult:
        """Return the same verdict with another record of the run's clock."""
        report = replace(self.report, application=_with_clock(self.report.application_facts, clock))
        return replace(self, report=report, _record=replace(self._record, clock=clock))

    def shown_violations(self) -> list[ReportedViolation]:
        """Return the violations for printing. One that the application has caused omits the brokers' events."""
        keeps_records = self._record.deployment.keeps_records  # they go into a journal
        return summary.shown_violations(self.report if keeps_records else without_records(self.report))

    def store(self, store: Path, name: str, with_records: bool, subject: str = "") -> None:
        """Store the run with its report. `data` then has `run_directory`, or says in `unstored` why not.

        Without the records, their keys and the output of the commands are not stored either.
        subject: what was tested, such as the command. Only a run of the same subject and spec is replaced.
        """
        run, report = self._run, self.report
        with_records = with_records and self._execution.is_repeatable  # they serve only a replay
        identity = sha256(json.dumps([subject, run.spec.to_data()], sort_keys=True).encode()).hexdigest()[:16]
        report.application = replace(report.application_facts, has_records=with_records, identity=identity)
        kept = report if with_records else without_records(report)
        try:
            with RunWriter(
                store,
                f"{name}-{run.spec.seed}",
                run.spec.to_data(),
                partial(_has_identity, identity),
                can_replay=self._execution.is_repeatable,
            ) as writer:
                writer.history(run.header, run.events)
                files = dict(self._record.clock.files)
                if self._execution.is_simulated:
                    files[RECORDING] = partial(write_recording, self.recording)
                if with_records:
                    for file, write in files.items():
                        writer.add(file, write)
                directory = writer.finish(
                    report_to_data(kept), "fencepost replay" if with_records else "fencepost check"
                )
            if with_records:
                store_logs(directory, self._record.clock.logs)
            report.stored_at = StoredAt(str(directory), output.replay_line(str(directory), with_records))
            write_report(CheckedRun(directory, kept, run.header, run.events))
        except FencepostError as error:
            report.stored_at = StoredAt(report.run_directory, report.replay, str(error))

    def details(self) -> list[str]:
        """Return the keys of the records that the violations are about, and the end of the commands' output."""
        return list(map(str, summary.details(self.report)))

    def add_rows(self, screen: Screen) -> None:
        """Add the verdict and what was checked to the screen."""
        summary.add_result(screen, self.report, self.quoted_notes())

    def quoted_notes(self) -> list[str]:
        """Return the notes on refused connections that a reason for UNKNOWN already quotes."""
        reasons = zip(self._execution.gateway.first_refused(), self.report.application_facts.refusals, strict=False)
        return [line for why, line in reasons if why in self._record.quoted_refusals]

    def words(self) -> str:
        """Return the verdict, what was checked, and where the run is stored."""
        text = io.StringIO()
        self.add_rows(screen := Screen(Printer(text), in_test=True))
        summary.add_stored(screen, self.report)
        # pytest sets this variable to "ID (call)" while a test runs.
        if self._run.verdict == "invalid" and (test := os.environ.get("PYTEST_CURRENT_TEST", "").rpartition(" ")[0]):
            screen.retest(shlex.join(["pytest", test]))
        screen.show()
        return text.getvalue()


def _has_identity(identity: str, directory: Path) -> bool:
    try:
        return stored_report(directory).application_facts.identity == identity
    except FencepostError:
        return False


def without_records(report: RunReport) -> RunReport:
    """Return a report without the record keys and the output of the application, which may be secret."""
    violations = [violation.without_records() for violation in report.violations]
    return replace(report, application=replace(report.application_facts, output=(), waits=()), violations=violations)


def _fetched(events: Sequence[Event]) -> int:
    """Return the number of different records that the application's consumers got."""
    batches = {
        (event.key, base, end)
        for event in events
        if isinstance(event, AppFetch) and event.client_id != OWN_CLIENT_ID
        for name, base, end in event.batches
        if name is not None
    }
    return sum(end - base for _, base, end in batches)


def check_application(
    execution: WireExecution, run_record: LiveClusterRecord, lag: Lag, watch: ProgressListener = NO_PROGRESS
) -> ApplicationResult:
    """Run the checkers over the finished run of an application, and return its result.

    watch: receives progress reports.
    """
    cluster, events = execution.cluster, execution.recorder.events
    missed, fault_gaps = missed_faults(execution, run_record)
    fault_gaps = [*idle_service_gaps(execution, run_record), *fault_gaps]
    limits = [Gap(GapKind.ENVIRONMENT, gap) for gap in execution.context.gaps]
    make = partial(RunResult, execution.spec, kernel_events=cluster.simulation.scheduler.events, end_us=cluster.now_us)
    with infrequent_gc():
        run = finish(
            make, final_header(execution, run_record, [*run_record.gaps, *limits, *fault_gaps]), events, watch=watch
        )
        report = report_of(run)
    checker_result = next(result for result in run.results if result.checker in OWN_CHECKERS)
    for violation, (checker, original) in zip(report.violations, earliest_first(run.results), strict=True):
        is_own = checker == checker_result.checker
        violation.client_bug = original.client_bug if is_own else None
        violation.keys = keys_of(execution, run_record, original.records if is_own else ())
        story = original.story if is_own else ()
        violation.story = story_lines(story, events, run_record)
        violation.logged = nearest_error(story, events, run_record)
        if violation.rule == VERIFIED.name and run_record.checks.verification is not None:
            violation.output = run_record.checks.verification.output
    about = ApplicationFacts(
        pipelines=[pipeline.sides for pipeline in run_record.expected.pipelines],
        allow=list(run_record.expected.allow),
        expect=run_record.expected.expect,
        scenarios=[name for name, _ in run_record.faults.scenarios],
        missed_scenarios=missed,
        faults=list(run.coverage.faults),
        notes=_notes(execution, run_record, run, checker_result),
        samples={feed.topic: feed.samples.reading for feed in run_record.setup.feeds if feed.samples},
        refusals=execution.gateway.refusals(),
        outcomes=checker_result.outcomes,
        checked=checker_result.covered,
        not_checked=checker_result.not_covered,
        failures=list(run_record.failures),
        output=list(run_record.output),
        waits=run_record.processes.waits,
        services=[service.name for service in run_record.deployment.instances if service.name],
        restarts=run_record.processes.restarts,
        requests=execution.gateway.requests.total(),
        requests_used=sorted(run_record.used_apis),
        faults_from_us=run_record.faults.from_us,
        real_kafka=None if execution.is_simulated else execution.header.release,
        kafka_version=execution.wire_spec.release.name if execution.is_simulated else execution.header.release,
        missing_fixes=model_of(execution.spec).missing_fixes if execution.is_simulated else None,
        not_connected=run_record.not_connected,
        max_lag_us=lag.max_us,
        stalled_us=lag.skipped_us,
    )
    report.application = _with_clock(_with_traffic(about, events[run_record.application_span]), run_record.clock)
    report.stored_at = StoredAt()
    return ApplicationResult(report, run, execution, run_record, lag)


def _with_clock(facts: ApplicationFacts, clock: ClockRecord) -> ApplicationFacts:
    return replace(facts, virtual_time=clock.is_virtual, skip_waits=clock.durations, unsupported=clock.unsupported)


def _notes(
    execution: WireExecution, run_record: LiveClusterRecord, run: RunResult, checker_result: Result
) -> list[str]:
    """Return what qualifies the verdict. `checker_result` is the result of the application's checker."""
    notes = list(execution.gateway.refusals())
    if run.verdict != "valid":
        notes += execution.gateway.denials.lines
    notes += execution.context.unused_settings.lines()
    notes += run_record.notes
    notes += idle_service_notes(execution, run_record)
    notes += unaimed_notes(execution, run_record)
    notes += growing_queue_notes(run_record)
    notes += process_notes(execution, run_record)
    return notes + [note for note in checker_result.notes if note not in checker_result.gaps]


def _with_traffic(facts: ApplicationFacts, events: Sequence[Event]) -> ApplicationFacts:
    """Add the numbers of the application's records, commits and transactions."""
    answers = [
        event
        for event in events
        if event.type != INVOKE
        and isinstance(event, AppProduce | AppCommit | AppEndTransaction)
        and event.client_id != OWN_CLIENT_ID
    ]
    produces = [event for event in answers if isinstance(event, AppProduce)]
    ends = [event.commit for event in answers if isinstance(event, AppEndTransaction) and event.type == OK]
    return replace(
        facts,
        acknowledged=sum(event.count_ for event in produces if event.type == OK),
        fetched=_fetched(events),
        unacknowledged_batches=sum(event.type != OK for event in produces),
        commits=sum(isinstance(event, AppCommit) and event.type == OK for event in answers),
        transactions_committed=ends.count(True),
        transactions_aborted=ends.count(False),
    )
