"""Writes a run's report as JSON data, and reads it. No other module knows the keys of `results.json`.

Stored reports come from every release, and can be edited. A part that a command must trust, such as a violation, is
refused if it is malformed. A part that only describes the run is then left out.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, fields, replace
from functools import partial
from typing import Any

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.outcomes import OutcomeCount
from fencepost.checkers.core.verdict import UNKNOWN, VERDICTS, verdict_word
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.coverage import Coverage
from fencepost.harness.results.analysis.outages.totals import Downtime
from fencepost.harness.results.analysis.skips import SkippedFault
from fencepost.harness.results.runs.application_facts import ApplicationFacts, Durations
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest
from fencepost.harness.results.runs.fingerprint import Writer
from fencepost.harness.results.runs.report import (
    CheckerSummary,
    RunFacts,
    RunReport,
    SkippedChecks,
    StoredAt,
)
from fencepost.harness.results.violations.reported import MALFORMED_VIOLATION, ReportedLoss, ReportedViolation
from fencepost.harness.runtime.private_state import keep_command
from fencepost.harness.simulation.crash import Crash
from fencepost.harness.spec.plugins.plugin import Plugin
from fencepost.histories.errors import InputError

_MALFORMED = (*MALFORMED_VIOLATION, ValueError)
_KEYS = frozenset(
    (
        *("verdict", "digest", "mode", "seed", "bugs", "events", "violations", "excused", "unchecked", "checkers"),
        *("claims", "evidence", "gaps", "plugins", "coverage", "away", "skipped", "fenced", "not_modelled"),
        *("virtual_us", "kernel_events", "judged", "written_by", "baseline", "stopped_at", "crash", "application"),
        *("test", "shrunk_from", "partly_shrunk", "retest", "retest_signature", "kafka_code", "kafka_findings"),
        *StoredAt._fields,
    )
)
_FACTS = tuple(field.name for field in fields(ApplicationFacts))


def report_to_data(report: RunReport) -> dict[str, Any]:
    """Return a report as `results.json` and `--json` have it."""
    optional = {
        "plugins": [plugin.to_data() for plugin in report.plugins] or None,
        "kafka_code": report.kafka_code and report.kafka_code.to_data(),
        "kafka_findings": report.kafka_findings and report.kafka_findings.to_data(),
        "written_by": report.written_by and report.written_by._asdict(),
        "baseline": report.baseline.to_data() if report.baseline else None,
        "stopped_at": report.stopped_at,
        "crash": report.crash and asdict(report.crash),
        "application": report.application and application_to_data(report.application),
        "test": report.test,
        "shrunk_from": report.shrunk_from,
        "partly_shrunk": report.is_partly_shrunk or None,
        "retest": report.retest,
        "retest_signature": report.retest_signature,
    }
    return {
        "verdict": report.verdict,
        "digest": report.digest,
        "mode": report.mode,
        "seed": report.seed,
        "events": report.events,
        "violations": [violation.to_data() for violation in report.violations],
        "excused": [loss.to_data() for loss in report.losses_by_design],
        "unchecked": [
            {"rule": skip.rule, "checker": skip.checker, "reason": skip.reason, "count": skip.number}
            for skip in report.skipped_checks
        ],
        "checkers": [checker._asdict() for checker in report.checkers],
        "claims": [claim.to_json() for claim in report.claims or ()],
        "evidence": {"checked": dict(report.checked), "left_out": dict(report.left_out), "gaps": list(report.reasons)},
        "gaps": [gap.to_json() for gap in report.gaps],
        **(_run_to_data(report.run) if report.run else {}),
        **{key: value for key, value in optional.items() if value is not None},
        **(report.stored_at._asdict() if report.stored_at else {}),
        **report.further_json,
    }


def _run_to_data(run: RunFacts) -> dict[str, Any]:
    return {
        "bugs": list(run.bugs),
        "coverage": run.coverage.to_data(),
        "away": run.downtime.to_data(),
        "skipped": [skip._asdict() for skip in run.skipped],
        "fenced": list(run.fenced),
        "not_modelled": list(run.not_modelled),
        "virtual_us": run.virtual_us,
        "kernel_events": run.kernel_events,
        "judged": run.cluster and run.cluster.to_data(),
    }


def application_to_data(facts: ApplicationFacts) -> dict[str, Any]:
    """Return the field `application` of a report."""
    data = {name: list(value) if type(value := getattr(facts, name)) is tuple else value for name in _FACTS}
    if facts.has_records is None:
        del data["has_records"], data["identity"]
    outcomes = [outcome._asdict() for outcome in facts.outcomes]
    return data | {"outcomes": outcomes, "skip_waits": facts.skip_waits and facts.skip_waits._asdict()}


def application_from_data(data: Mapping[str, Any]) -> ApplicationFacts:
    """Read the field `application`, or a part of it. Raises TypeError or AttributeError if it is malformed."""
    facts = ApplicationFacts(**{name: value for name, value in data.items() if name in _FACTS})
    durations = Durations(**data["skip_waits"]) if data.get("skip_waits") else None
    return replace(
        facts, outcomes=[OutcomeCount(**outcome) for outcome in data.get("outcomes", ())], skip_waits=durations
    )


def retest_to_data(command: str) -> dict[str, Any]:
    """Return the field that is added to a stored report for the command that tests a fix. The command stays private."""
    return {"retest_signature": keep_command(command)}


def report_from_data(data: object, where: str) -> RunReport:
    """Read a report that any release has stored. A verdict that is missing or misspelt becomes UNKNOWN.

    where: the file, for messages.
    Raises InputError.
    """
    if not isinstance(data, dict):
        raise InputError(f"{where}: a run's results are a JSON object, not {type(data).__name__}")
    if (stopped_at := data.get("stopped_at")) is not None and not _is_count(stopped_at):
        raise InputError(f"{where}: stopped_at is {stopped_at!r:.60}; it must be a whole number from 0, or null")
    report = RunReport(
        verdict=verdict_word(data["verdict"] if data.get("verdict") in VERDICTS else UNKNOWN),
        digest=str(data["digest"]) if "digest" in data else None,
        mode=_of_type(str, data.get("mode")),
        seed=_of_type(int, data.get("seed")),
        events=_of_type(int, data.get("events")) or 0,
        violations=_violations(data.get("violations", []), where),
        losses_by_design=_each(ReportedLoss.from_data, data.get("excused")) or (),
        skipped_checks=_each(_skipped_checks, data.get("unchecked")) or (),
        checkers=_each(_checker, data.get("checkers")) or (),
        claims=_each(Claim.from_json, data.get("claims")),
        gaps=_each(lambda gap: Gap(GapKind(gap["kind"]), gap["message"]), data.get("gaps")) or (),
        plugins=Plugin.all_from_data(data.get("plugins") or (), where),
        kafka_code=KafkaCode.from_data(data.get("kafka_code"), where),
        kafka_findings=CodeFindings.from_data(data.get("kafka_findings")),
        run=_run_facts(data) if "coverage" in data else None,
        written_by=_part(lambda writer: Writer(writer.get("fencepost"), writer["model"]), data.get("written_by")),
        baseline=_part(BaselineComparison.from_data, data.get("baseline")) or BaselineComparison(),
        stopped_at=stopped_at,
        crash=_part(_crash, data.get("crash")),
        test=_of_type(str, data.get("test")),
        shrunk_from=_of_type(str, data.get("shrunk_from")),
        is_partly_shrunk=data.get("partly_shrunk") is True,
        retest=_of_type(str, data.get("retest")),
        retest_signature=_of_type(str, data.get("retest_signature")),
        further_json={key: value for key, value in data.items() if key not in _KEYS},
    )
    if "application" in data:
        report.application = _part(application_from_data, data["application"]) or ApplicationFacts()
    if "run_directory" in data:
        report.stored_at = StoredAt(*(_of_type(str, data.get(key)) for key in StoredAt._fields))
    # Early releases stored no evidence. The notes of their undecided checkers are the reasons for UNKNOWN.
    undecided = [
        f"{checker.checker}: {note}"
        for checker in report.checkers
        if checker.verdict == UNKNOWN
        for note in checker.notes
    ]
    report.checked, report.left_out, report.reasons = _part(_evidence, data.get("evidence")) or ({}, {}, undecided)
    return report


def _violations(violations: object, where: str) -> list[ReportedViolation]:
    if not isinstance(violations, list):
        raise InputError(f"{where}: violations is {violations!r:.60}; it must be a list")
    for number, violation in enumerate(violations):
        if not (
            isinstance(violation, dict)
            and isinstance(violation.get("rule"), str)
            and isinstance(violation.get("message"), str)
            and _is_count(violation.get("time_us"))
        ):
            raise InputError(f"{where}: violation {number} must be an object with a rule, a message and a time_us")
        events = violation.get("events") or []
        if not (isinstance(events, list) and all(map(_is_count, events))):
            raise InputError(
                f"{where}: the events of violation {number} are {events!r:.60}; they must be a list of whole numbers"
            )
    try:
        return list(map(ReportedViolation.from_data, violations))
    except MALFORMED_VIOLATION:
        raise InputError(
            f"{where}: a violation's explanation is malformed; `fencepost check` checks the run's history file again"
        ) from None


def _run_facts(data: Mapping[str, Any]) -> RunFacts:
    return RunFacts(
        bugs=_each(str, data.get("bugs")) or (),
        coverage=_part(Coverage.from_data, data.get("coverage")) or Coverage(),
        downtime=_part(Downtime.from_data, data.get("away")) or Downtime({}),
        skipped=_each(lambda skip: SkippedFault(**skip), data.get("skipped")) or (),
        fenced=_each(str, data.get("fenced")) or (),
        not_modelled=_each(str, data.get("not_modelled")) or (),
        virtual_us=_of_type(int, data.get("virtual_us")) or 0,
        kernel_events=_of_type(int, data.get("kernel_events")) or 0,
        cluster=_part(partial(_under_test, _each(str, data.get("bugs")) or ()), data.get("judged")),
    )


def _under_test(bugs: Sequence[str], data: Mapping[str, Any]) -> ClusterUnderTest | ServersUnderTest:
    """Releases before 0.11.0 stored the bugs only beside the header."""
    return ClusterUnderTest.from_data({"bugs": tuple(bugs), **data}) if "settings" in data else ServersUnderTest(**data)


def _skipped_checks(data: Mapping[str, Any]) -> SkippedChecks:
    return SkippedChecks(data["rule"], data["checker"], data["reason"], data["count"])


def _checker(data: Mapping[str, Any]) -> CheckerSummary:
    return CheckerSummary(data["checker"], data["verdict"], dict(data.get("counts", {})), list(data["notes"]))


def _evidence(data: Mapping[str, Any]) -> tuple[dict[str, int], dict[str, int], list[str]]:
    return dict(data.get("checked", {})), dict(data.get("left_out", {})), list(map(str, data["gaps"]))


def _crash(data: Mapping[str, Any]) -> Crash:
    error, where, details = (str(data.get(key, "")) for key in ("error", "where", "details"))
    return Crash(error, where, _of_type(int, data.get("time_us")) or 0, details, bool(data.get("is_of_plugin")))


def _part[T](read: Callable[[Any], T], data: object) -> T | None:
    """Return what `read` makes of a part, or None if that is missing or malformed."""
    try:
        return None if data is None else read(data)
    except _MALFORMED:
        return None


def _each[T](read: Callable[[Any], T], data: object) -> list[T] | None:
    return _part(lambda items: list(map(read, items)), data if isinstance(data, list) else None)


def _of_type[T](kind: type[T], value: object) -> T | None:
    return value if isinstance(value, kind) else None


def _is_count(value: object) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0
