"""Turns a run's result into its report, and stores the run."""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Layer
from fencepost.checkers.core.verdict import INVALID
from fencepost.checkers.suite.damage import Relation, Standing
from fencepost.checkers.suite.layers import layer_of
from fencepost.harness.java.kafka_code.choice import kafka_code_in
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.quotes import frequent_lines, quotes, statement_counts
from fencepost.harness.results.analysis.sentences import fenced_requests
from fencepost.harness.results.analysis.skips import skipped_faults
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.report import CheckerSummary, RunFacts, RunReport, SkippedChecks
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.result import RunResult, cluster_of
from fencepost.harness.results.runs.server_logs import merged_lines
from fencepost.harness.results.runs.state_difference import StartRun, add_state_differences
from fencepost.harness.results.violations.explanation import Explanation
from fencepost.harness.results.violations.reported import (
    BaselineViolation,
    ReportedLoss,
    ReportedViolation,
    violations_of,
)
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.plugins.plugin import plugins_in
from fencepost.harness.spec.reading import StoredFailure
from fencepost.harness.spec.run_spec import VERSION
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.histories.modes import Mode
from fencepost.histories.store import FAILURE, THREADS, RunWriter, store_logs
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.released import Flaw

if TYPE_CHECKING:
    from fencepost.histories.event import Event

#: Later violations of a rule mostly repeat the first. So only the first of each key gets steps, for this many keys.
_EXPLAINED_PER_RULE = 3


def store_run(
    result: RunResult,
    store: Path,
    not_modelled: Sequence[str] = (),
    name: str | None = None,
    test: str | None = None,
    shrunk_from: str | None = None,
) -> Path:
    """Write a run into the store and return its directory. The default name is that of the spec.

    test: the id of the test that made the run. The run then replaces the earlier run of this test, not of this spec.
    shrunk_from: the digest of the run that this one was shrunk from.
    Raises StoreError.
    """
    report = replace(report_of(result, not_modelled), test=test, shrunk_from=shrunk_from)
    return store_with_report(result, report, store, name)


def store_with_report(result: RunResult, report: RunReport, store: Path, name: str | None = None) -> Path:
    """Like `store_run`, for a result whose report has been built."""
    test = report.test

    def is_of_test(directory: Path) -> bool:
        try:
            return stored_report(directory).test == test
        except InputError:
            return False

    is_earlier = None if test is None else is_of_test
    # In virtual time, a local build of Kafka may have changed. A test names a release.
    can_replay = result.header.target is None or (result.header.virtual_time and test is not None)
    with RunWriter(store, name or result.spec.name, _spec_data(result), is_earlier, can_replay=can_replay) as writer:
        result.digest = writer.history(result.header, result.events)
        result.run_directory = writer.finish(report_to_data(report), result.spec.replay_command)
    logs = {name: text for name, text in result.logs.items() if not (result and name.endswith(THREADS))}
    store_logs(result.run_directory, logs)
    return result.run_directory


def _spec_data(result: RunResult) -> dict[str, Any]:
    """Return the content of `spec.json`. That of a failure of either engine says so, because it may be copied alone."""
    data, header = result.spec.to_data(), result.header
    if result.verdict != INVALID or header.application is not None or "target" in data:
        return data
    rules = list(dict.fromkeys(str(violation.rule) for violation in violations_of(result.results)))
    del data["version"]
    return {"version": VERSION, FAILURE: StoredFailure(rules, written_by().model)._asdict(), **data}


def bare_report(result: RunResult) -> RunReport:
    """Return as much of a run's report as its headline needs: the verdict, and violations without explanations."""
    header, violations = result.header, violations_of(result.results)
    add_known_causes(violations, result)
    report = RunReport(result.verdict, "", header.mode, header.seed, len(result.events), violations)
    report = replace(report, plugins=plugins_in(header), kafka_code=kafka_code_in(header))
    return report.with_conclusion(result.conclusion)


def report_of(result: RunResult, not_modelled: Sequence[str] = ()) -> RunReport:
    """Return the verdict of a run with its evidence, and with an explanation of its violations."""
    is_simulation = result.header.target is None and result.header.application is None
    start = partial(Execution, result.spec) if is_simulation else None
    report = verdict_report(
        result.conclusion, result.digest, result.header, result.events, result.results, result.explained, start
    )
    add_known_causes(report.violations, result)
    _add_log_lines(report.violations, result)
    has_ended = result.crash is None and result.stopped_at is None
    facts = RunFacts(
        bugs=result.spec.bugs,
        coverage=result.coverage,
        downtime=result.away.summary(),
        skipped=skipped_faults(result.spec.schedule, result.events, result.spec.duration_us, has_ended),
        fenced=fenced_requests(result.header, result.events),
        not_modelled=not_modelled,
        virtual_us=result.end_us,
        kernel_events=result.kernel_events,
        cluster=cluster_of(result),
    )
    return replace(
        report,
        mode=result.spec.mode,
        seed=result.spec.seed,
        run=facts,
        written_by=written_by()._replace(model=result.fingerprint or written_by().model),
        baseline=BaselineComparison.of(result.spec.seed, result.figures, result.header.much_worse),
        stopped_at=result.stopped_at,
        crash=result.crash,
    )


def _add_log_lines(violations: Sequence[ReportedViolation], result: RunResult) -> None:
    first = {violation.rule: violation for violation in reversed(violations)}
    explained = [
        violation for violation in violations if violation.explanation.steps or first[violation.rule] is violation
    ]
    if explained and (lines := merged_lines(result.header, result.logs)):
        causes, frequency = Causes(result.header, result.events), statement_counts(lines)
        names = causes.history_index.names
        for violation in explained:
            scope = causes.scope(violation)
            quoted = quotes(lines, frequency, scope, violation.explanation.steps, names)
            frequent = frequent_lines(lines, scope, names)
            violation.explanation = replace(violation.explanation, log_lines=quoted, frequent_lines=frequent)


def verdict_report(
    conclusion: Conclusion,
    digest_: str,
    header: Header,
    events: Sequence[Event],
    results: Sequence[Result],
    explained: dict[int, Explanation] | None = None,
    start: StartRun | None = None,
) -> RunReport:
    """Return the part of a report that any history has: verdict, violations, losses by design and checkers' notes.

    explained: the explanations that are already known, by the violation's position. Missing ones are added to it.
    start: begins a replay of the run. If two nodes' metadata has different digests, the replay finds the entries that
        differ.
    """
    return RunReport(
        conclusion.verdict,
        digest_,
        header.mode or None,
        header.seed,
        len(events),
        _explained_violations(header, events, results, {} if explained is None else explained, start),
        losses_by_design=[
            ReportedLoss(loss.rule, result.checker, loss.reason, loss.message, loss.events)
            for result in results
            for loss in result.excused
        ],
        skipped_checks=[
            SkippedChecks(rule, result.checker, reason, number)
            for result in results
            for (rule, reason), number in result.unchecked.items()
        ],
        baseline=BaselineComparison(much_worse=dict(header.much_worse)),
        checkers=[
            CheckerSummary(result.checker, result.verdict, dict(result.counts), list(result.notes))
            for result in results
        ],
        plugins=plugins_in(header),
        kafka_code=kafka_code_in(header),
        kafka_findings=CodeFindings.from_data(header.kafka_findings),
    ).with_conclusion(conclusion)


def _explained_violations(
    header: Header,
    events: Sequence[Event],
    results: Sequence[Result],
    explained: dict[int, Explanation],
    start: StartRun | None,
) -> list[ReportedViolation]:
    causes, violations = Causes(header, events), violations_of(results)
    unexplained = [violation for position, violation in enumerate(violations) if position not in explained]
    add_state_differences(unexplained, events, start)
    findings = CodeFindings.from_data(header.kafka_findings)
    keys_by_rule: dict[str, list[str | None]] = {}
    for position, violation in enumerate(violations):
        explained_keys = keys_by_rule.setdefault(violation.rule, [])
        is_new = violation.key not in explained_keys and len(explained_keys) < _EXPLAINED_PER_RULE
        if is_new:
            explained_keys.append(violation.key)
            violation.kafka_findings = findings
        if position not in explained:
            explained[position] = _explanation(causes, violation) if is_new else violation.explanation
        violation.explanation = explained[position]
        if header.target is not None:
            violation.faults = causes.faults(violation) if is_new else []
    return violations


def _explanation(causes: Causes, violation: ReportedViolation) -> Explanation:
    steps = causes.steps(violation)
    # A mistake of a user's program is no decision of a server.
    if not steps or layer_of(violation.rule, violation.checker) is Layer.PROGRAM:
        return replace(violation.explanation, steps=steps)
    return replace(violation.explanation, steps=steps, is_about_servers=True, before=causes.before(violation, steps))


def _flaw_in(flaw: str, release: str, upgrade_to: str | None, mode: Mode) -> Flaw:
    """In an upgrade, a flaw is one of the new release unless only the old one has it."""
    bug = all_entries()[flaw]
    return Flaw(bug, upgrade_to if upgrade_to and bug.releases.includes(upgrade_to) else release, mode)


def add_known_causes(violations: Sequence[ReportedViolation], result: RunResult) -> None:
    """Attach to each violation of a result what extra runs have shown: its flaws, and its like in the baseline."""
    spec, header = result.spec, result.header
    for violation in violations:
        flaws = result.flaws_by_subject.get(violation.subject)
        match result.account.standings.get(violation.identity) if result.flaws_by_subject else None:
            case Standing(Relation.EXPLAINED, causes):
                flaws = causes
            case Standing(Relation.AFTER, causes):
                flaws = violation.after = causes
            case Standing(Relation.MAY_BE, causes) if not flaws:
                violation.may_be = causes
            case Standing(Relation.SETTING, causes):
                flaws, violation.setting = (), causes[0]
        if flaws is not None:
            release = header.release if header.is_real_kafka and header.release else exact_release(spec)
            violation.flaws = [_flaw_in(flaw, release, header.upgrade_to, spec.mode).to_data() for flaw in flaws]
        violation.without_change = result.rules_without_change
        violation.in_baseline = BaselineViolation.nearest(violation, result.violations_without_change)
