"""JUnit XML of the commands: a case for each verdict, and the replay line in each failure."""

from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest
from suite.command_line import Command, in_process
from workers import pool_tasks

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.run.requested_faults import NO_FAULT_INJECTED
from fencepost.harness.cli.commands.campaign.export import junit_cases
from fencepost.harness.results.runs.report import CheckerSummary, RunReport
from fencepost.harness.results.terminal.junit import JunitCase, case_of, write_junit
from fencepost.harness.results.violations.reported import ReportedLoss, ReportedViolation
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import TIME_IS_UP, UNLIMITED, Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def read(path: Path | str) -> tuple[list[str], dict[str, tuple[str, str]]]:
    """Return the suite's counts, and for each case its outcome and text."""
    (suite,) = ElementTree.parse(path).getroot()
    return [suite.attrib[name] for name in ("tests", "failures", "errors", "skipped")], {
        case.attrib["name"]: next(
            ((child.tag, child.text or "") for child in case if child.tag != "system-out"), ("passed", "")
        )
        for case in suite.iter("testcase")
    }


def test_any_text_gives_well_formed_xml(tmp_path: Path) -> None:
    text = '<&"]]>\x00\x1b[2J\ud800\uffff'
    write_junit(tmp_path / "junit.xml", "check", lambda: [JunitCase(text, "invalid", text, (text, "two"))])
    escaped = '<&"]]>\\x00\\x1b[2J\ufffd\ufffd'
    assert read(tmp_path / "junit.xml") == (["1", "1", "0", "0"], {escaped: ("failure", f"{escaped}\ntwo")})


def test_a_campaign_has_a_case_for_each_seed(tmp_path: Path) -> None:
    config = CampaignConfig(SimulatedSeeds(RunSpec(seed=0)), 6, 4, 1, tmp_path)
    campaign = Campaign(
        config,
        [
            *(pool_tasks.fake_seed((config, seed, ())) for seed in (6, 7)),
            SeedOutcome(8, "unknown", gaps=[Gap(GapKind.WORKER_DIED, "it died")]),
            SeedOutcome(9, "unknown", gaps=[NO_FAULT_INJECTED]),
        ],
    )
    write_junit(tmp_path / "junit.xml", "campaign", lambda: junit_cases(campaign, {}))
    counts, cases = read(tmp_path / "junit.xml")
    assert counts == ["4", "1", "1", "1"]
    assert cases["kraft seed 7"][1].endswith("replay: fencepost replay store/kraft-7")
    assert cases["kraft seed 8"] == ("error", "it died\nreplay: fencepost run --mode kraft --seed 8")


def test_an_interrupted_campaign_does_not_pass(tmp_path: Path) -> None:
    config = CampaignConfig(SimulatedSeeds(RunSpec(seed=0)), 6, 1, 1, tmp_path)
    campaign = Campaign(replace(config, seeds=2), [pool_tasks.fake_seed((config, 6, ()))])
    campaign.interrupted = True
    assert [case.verdict for case in junit_cases(campaign, {})] == ["valid", "unknown"]


def test_run_and_check_give_the_replay_line(fencepost: Command) -> None:
    failing = ("--bug", "VOTE-NOT-FSYNCED", "--duration", "1s", "--clients", 1)
    assert fencepost("run", *failing, "--junit", "a/b.xml")[0] == 1
    assert fencepost("check", "--junit", "check.xml")[0] == 1
    for path in ("a/b.xml", "check.xml"):
        ((outcome, text),) = read(path)[1].values()
        assert outcome == "failure"
        assert text.startswith("DurableBeforePromised: ")
        assert text.endswith("replay: fencepost replay store/kraft-VOTE-NOT-FSYNCED-1")


@pytest.mark.parametrize(("value", "outcome"), [(1, "passed"), (2, "failure"), (None, "error")])
def test_a_history_against_a_model(fencepost: Command, value: int | None, outcome: str) -> None:
    lines = [
        "{:process 0 :type :invoke :f :write :value 1}",
        "{:process 0 :type :ok :f :write :value 1}",
        "{:process 0 :type :invoke :f :read}",
        f"{{:process 0 :type :ok :f :read :value {value}}}",
    ]
    Path("history.edn").write_text("\n".join(lines if value else lines[:2]))
    fencepost("check", "history.edn", "--model", "register", "--junit", "junit.xml")
    assert read("junit.xml")[1]["history.edn"][0] == outcome


@pytest.mark.parametrize(
    "arguments",
    [
        ("campaign", "--runs", "x"),
        ("run", "--bug", "NOPE"),
        ("campaign", "--time-limit", "0"),
        ("check", "missing"),
        ("campaign", "--dask", "no address"),
    ],
)
def test_a_refused_command_changes_no_file(fencepost: Command, arguments: tuple[str, ...]) -> None:
    write_junit(Path("junit.xml"), "run", lambda: [JunitCase("earlier", "valid")])
    assert fencepost(arguments[0], "--junit", "junit.xml", *arguments[1:])[0] == 254
    assert fencepost(arguments[0], "--junit", "new/junit.xml", *arguments[1:])[0] == 254
    assert list(read("junit.xml")[1]) == ["earlier"]
    assert not Path("new").exists()


@pytest.mark.parametrize(
    ("command", "work"), [("run", "judging.run.run_with_triage"), ("campaign", "search.campaign.run_campaign")]
)
def test_a_command_that_crashes_leaves_no_earlier_results(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, command: str, work: str
) -> None:
    write_junit(Path("junit.xml"), "run", lambda: [JunitCase("earlier", "valid")])
    monkeypatch.setattr(f"fencepost.harness.{work}", lambda *_, **__: 1 / 0)
    assert fencepost(command, "--junit", "junit.xml")[0] == 255
    assert not Path("junit.xml").exists()


def test_a_check_that_crashes_leaves_no_earlier_results(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    write_junit(Path("junit.xml"), "run", lambda: [JunitCase("earlier", "valid")])
    Path("history.edn").write_text("{:process 0 :type :invoke :f :read}\n{:process 0 :type :ok :f :read :value 1}")
    monkeypatch.setattr("fencepost.harness.results.history_check.HistoryResult", lambda *_: 1 / 0)
    assert fencepost("check", "history.edn", "--model", "register", "--junit", "junit.xml")[0] == 255
    assert not Path("junit.xml").exists()


@pytest.mark.parametrize(
    "text",
    ["{:process 0}", "<project/>", '<?xml version="1.0" encoding="utf-8"?><testsuites><testsuite name="pytest"/>'],
)
def test_another_file_is_not_overwritten(fencepost: Command, text: str) -> None:
    Path("pom.xml").write_text(text)
    code, _, err = fencepost("run", "--duration", "1s", "--junit", "pom.xml")
    assert (code, Path("pom.xml").read_text()) == (254, text)
    assert "is not a JUnit report that Fencepost wrote" in " ".join(err.split())


def test_a_case_has_its_duration_and_its_notes(tmp_path: Path) -> None:
    checkers = [
        CheckerSummary("evidence", "valid", {}, ["poll never succeeded"]),
        CheckerSummary("x", "valid", {}, ["minor"]),
    ]
    report = RunReport("valid", losses_by_design=[ReportedLoss("", "", "wiped-disk", "")], checkers=checkers)
    write_junit(tmp_path / "junit.xml", "run", lambda: [case_of("one", report, "", 1.5)])
    assert ElementTree.parse(tmp_path / "junit.xml").findtext(".//testcase/system-out") == (
        "note: poll never succeeded\nnote: by design: 1 finding because a voter lost its disk"
    )
    assert (tmp_path / "junit.xml").read_text().count('time="1.500"') == 2


@pytest.mark.parametrize(("seeds", "skipped"), [(1000, ["999 seeds not run"]), (UNLIMITED, [])])
def test_seeds_that_the_time_limit_left_out_are_skipped(tmp_path: Path, seeds: int, skipped: list[str]) -> None:
    config = CampaignConfig(SimulatedSeeds(RunSpec(seed=0)), 6, seeds, 1, tmp_path)
    campaign = Campaign(config, [pool_tasks.fake_seed((config, 6, ()))])
    campaign.stopped = TIME_IS_UP
    cases = [case for case in junit_cases(campaign, {}) if case.verdict == "skipped"]
    assert [case.name for case in cases] == skipped
    assert all("time limit" in case.message for case in cases)


def test_a_failure_is_named_after_the_broken_guarantee() -> None:
    violations = [
        ReportedViolation("ReplicationQuorumSuperset", "early", "replication", 1),
        ReportedViolation("NoAckedRecordLost", "late", "records", 2),
    ]
    case = case_of("one", RunReport("invalid", violations=violations), "")
    assert case.message.startswith("NoAckedRecordLost")
