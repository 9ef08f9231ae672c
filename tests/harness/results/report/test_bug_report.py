"""`fencepost convert --to bug-report`."""

import json
import re
import shlex
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.judging.run import run
from fencepost.harness.results.report.bug_report import bug_report
from fencepost.harness.results.report.writing import stored_run
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.violations.explanation import FrequentLine, Quote
from fencepost.harness.spec.further_settings import FurtherSettings, Reason
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def failure(tmp_path_factory: pytest.TempPathFactory) -> Path:
    spec = bug_reproduction("KAFKA-1211").run
    settings, sources = (
        {"log.cleaner.backoff.ms": "777"},
        {"log.cleaner.backoff.ms": "/secret/place/s.properties line 1"},
    )
    further = FurtherSettings(withheld={"ssl.keystore.password": Reason.SECURITY})
    spec = replace(spec, properties=spec.properties | settings, sources=sources, further=further)
    return store_run(run(spec), tmp_path_factory.mktemp("s"))


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def block(report: str, language: str) -> str:
    return re.findall(rf"(?ms)^```{language}\n(.*?)^```$", report)[0]


def test_the_report_alone_repeats_the_run(fencepost: Command, failure: Path) -> None:
    code, report, _ = fencepost("convert", failure, "--to", "bug-report")
    assert code == 0
    assert re.findall("(?m)^## (.*)", report) == [
        *("Expected", "Release and cluster", "Settings that differ from Kafka's defaults"),
        *("Steps", "Log lines", "How to repeat it"),
    ]
    for words in ("was not shrunk", "may need short timeouts", "in a model of Kafka", "but with KAFKA-1211"):
        assert words in report
    settings = block(report, "properties").splitlines()
    assert {"log.cleaner.backoff.ms=777", "broker.session.timeout.ms=900"} <= set(settings)
    assert not [line for line in settings if line.startswith(("fencepost.", "unclean.leader.election.enable=false"))]
    assert ("/secret/place" in report, str(failure.parent) in report) == (False, False)
    Path("spec.json").write_text(block(report, "json"))
    _, out, _ = fencepost(*shlex.split(block(report, "sh"))[1:], "--json")
    assert json.loads(out)["digest"] == stored_run(failure).report.digest


def test_log_lines_lose_secrets_and_paths_and_stay_text(failure: Path) -> None:
    stored = stored_run(failure)
    stored.report.shrunk_from = "digest"
    error = f"ERROR ``` in {failure}/1.log and /home/ann/kafka/libs, for /brokers/ids/1: password=hunter2secret"
    for violation in stored.report.violations:
        violation.message = "<script>*a*"
        violation.explanation = replace(
            violation.explanation,
            frequent_lines=[FrequentLine(165, 1_000_000, "broker 1", error)],
            log_lines=[Quote(2, 2_000_000, "broker 2", "INFO Truncating")],
        )
    report = bug_report(stored)
    cleaned = "ERROR ``` in <path> and <path>, for /brokers/ids/1: password=***"
    assert f"````text\n[1.000 s] broker 1, 165 times: {cleaned}\n[2.000 s] broker 2, near step 2: INFO" in report
    assert r"\<script\>\*a\*" in report
    assert "The run was shrunk to " in report


@pytest.mark.parametrize(
    ("logged", "shown"),
    [
        ("dirs=/kafka/acme/d1,/nfs/d2", "dirs=<path>,<path>"),
        ("read /home/ann/acme corp/k.jks: denied", "read <path>: denied"),
        (r"at C:\Users\Ann Lee\kafka, file:///builds/acme/a.jar", "at <path>, file:<path>"),
        ("in ~/acme", "in <path>"),
        *((same, same) for same in ("/controller on /10.0.0.1:9092", "1/2 of orders-0/0.log, PLAINTEXT://b:9092")),
    ],
)
def test_a_path_in_any_folder_is_local(failure: Path, logged: str, shown: str) -> None:
    stored = stored_run(failure)
    for violation in stored.report.violations:
        violation.explanation = replace(violation.explanation, log_lines=[Quote(1, 0, "broker 2", logged)])
    assert f"near step 1: {shown}\n" in bug_report(stored)


def test_a_long_spec_is_in_the_report_too(failure: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fencepost.harness.results.report.bug_report._LONGEST_SPEC", 10)
    report = bug_report(stored_run(failure))
    assert "belongs in an attachment" in report
    assert json.loads(block(report, "json"))["sources"] == {"log.cleaner.backoff.ms": "s.properties line 1"}


def test_a_run_without_a_failure_is_refused(fencepost: Command, failure: Path) -> None:
    assert fencepost("run", "--fault", "pause broker 1 at 1s for 10ms", "--duration", "2s", "--clients", 2)[0] == 0
    for given, why in (("store/kraft-1", "broke no rule"), (failure / "history.jsonl", "give a run directory")):
        code, out, err = fencepost("convert", given, "--to", "bug-report")
        assert (code, out, err.count("\n"), why in err) == (254, "", 1, True)
