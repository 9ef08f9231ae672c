"""The explanations of the known bugs' schedules. Only these tests know where a bug decides wrongly.

A step *names* a decision if it is no fault, is on the same node, and is at most 10 ms of virtual time away.
"""

import io
import json
import re
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from mistakes.wrong_decisions import Decision, wrong_decisions
from reports.report_data import violations_on
from reports.reported import reported
from suite.command_line import in_process
from suite.documents import words

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging import explanation
from fencepost.harness.judging.explanation import explain
from fencepost.harness.judging.run import judge, run
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs

pytestmark = pytest.mark.explains
_TOLERANCE_US = 10_000


@cache
def _explained(bug_id: str) -> tuple[RunResult, dict[str, Any]]:
    result = run(bug_reproduction(bug_id).run)
    explain(result)
    return result, lowest_first(report_of(result).violations)[0].to_data()


def _names(violation: dict[str, Any], decision: Decision) -> bool:
    assert sum(step["kind"] != "fault" for step in violation["steps"]) <= 6
    return any(
        step["kind"] != "fault"
        and step["node"] == decision.node
        and abs(step["time_us"] - decision.time_us) <= _TOLERANCE_US
        for step in violation["steps"]
    )


def _decisions(bug_id: str, result: RunResult, violation: dict[str, Any]) -> list[Decision]:
    return wrong_decisions(all_bugs()[bug_id], result.spec, result.events, violation["time_us"])


@pytest.mark.soak
@pytest.mark.parametrize("bug_id", Path(__file__).with_name("explained_bugs.txt").read_text().split())
def test_a_bug_stays_explained(bug_id: str) -> None:
    result = judge(CheckedExecution(bug_reproduction(bug_id).run, (), is_search=True))
    explain(result)
    violation = lowest_first(report_of(result).violations)[0].to_data()
    assert _names(violation, _decisions(bug_id, result, violation)[0])


def test_a_request_without_a_response_shows_who_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    spec = replace(bug_reproduction("KAFKA-7164").run_without_bug, faults=[], workload=[])
    monkeypatch.setattr("fencepost.model.controller.state_machine._answer", lambda *_, **__: None)
    explain(result := run(spec))
    steps = lowest_first(report_of(result).violations)[0].to_data()["steps"]
    traced = " ".join(f"{step['words']} {step['remarks']}" for step in steps if step["is_traced"])
    assert re.search(r"received BrokerRegistration .* from (broker \d).*\1 waited for the response", traced)
    assert "its work went no further" in traced


@pytest.mark.soak
def test_the_debugger_names_the_handler_of_each_step(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    command = in_process(monkeypatch, capsys)
    command("bugs", "replay", "LATE-REGISTRATION", "--store", tmp_path)
    monkeypatch.setattr("sys.stdin", io.StringIO("step\n" * 9))
    code, printed, error = command("debug", *tmp_path.glob("kraft-*"))
    steps = re.split(r"^\d\. ", printed, flags=re.MULTILINE)[1:]
    assert "handler" not in next(step for step in steps if "was killed" in step)
    assert "model/controller/state_machine.py:" in next(step for step in steps if "registered broker 1" in step)
    assert "model/broker/lifecycle.py:" in next(step for step in steps if "sent BrokerHeartbeat" in step)
    assert (code, "the steps are numbered from 1 to 8" in error) == (254, True)


@pytest.mark.parametrize(
    ("bug_id", "said"),
    [
        ("KAFKA-7164", "it had not truncated before it fetched"),
        ("KAFKA-14616", "wrote the deletion of the topic orders"),
        ("KAFKA-15221", "broker 1 proposed the ISR [1, 2]"),
        ("LATE-ALTER-PARTITION", "a newer one had overtaken it"),
        ("KAFKA-10661", "before that it was the leader of epoch"),
        ("ZK-LOST-NEW-PARTITION", "the reply to that write was lost"),
    ],
)
def test_the_steps_name_the_first_wrong_decision(bug_id: str, said: str) -> None:
    result, violation = _explained(bug_id)
    first = _decisions(bug_id, result, violation)[0]
    assert _names(violation, first)
    assert not _names(violation, first._replace(node=999))
    assert said.lower() in " ".join(violation["because"]).lower()


@pytest.mark.parametrize(
    ("bug_id", "message"),
    [
        ("KAFKA-10661", r"Vote \(candidate epoch \d"),
        ("KAFKA-16530", r"RaftFetch \(current leader epoch \d"),
        ("ZOOKEEPER-3911", r"NewLeader \(zxid \w+ of epoch \d"),
    ],
)
def test_a_wrong_step_in_raft_or_zab_has_its_message_and_that_has_its_epoch(bug_id: str, message: str) -> None:
    assert re.search(f"It acted on {message}", _explained(bug_id)[1]["because"][-1])


def test_the_steps_of_a_torn_transaction_name_its_missing_marker() -> None:
    result = run(bug_reproduction("KAFKA-20734").run)
    torn = next(one for one in report_of(result).violations if one.rule == "TxnAtomicity")
    remarks = [remark for step in Causes(result.header, result.events).steps(torn) for remark in step.remarks]
    assert [remark for remark in remarks if "got no marker" in remark] == [
        "its records had got no marker in payments-0",
        "it ended p0-1, whose transaction had committed at 3.207 s and got no marker in payments-0",
    ]


@pytest.mark.slow
def test_a_loss_is_explained_up_to_the_truncation(monkeypatch, capsys, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    loss = "--producer-property=acks=1", "--fault=partition leader orders-0 from servers at 3s for 3s", "--duration=7s"
    violation = json.loads(in_process(monkeypatch, capsys)("run", *loss, "--json")[1])["violations"][0]
    assert violation["steps"][-1]["events"][-1] == violation["details"]["harm"]
    assert " truncated orders-0 from offset " in violation["steps"][-1]["words"]
    assert not any(", then " in step["words"] for step in violation["steps"])


def test_a_liveness_failure_says_what_is_retried_since_when() -> None:
    (line,) = [line for line in _explained("LATE-REGISTRATION")[1]["because"] if "retried" in line]
    assert "broker 1 sent BrokerHeartbeat" in line
    assert " got STALE_BROKER_EPOCH " in line
    assert " times, from " in line


@pytest.mark.parametrize("bug_id", ["KAFKA-7164", "KAFKA-14616", "LATE-REGISTRATION"])
def test_the_steps_do_not_depend_on_the_message(bug_id: str) -> None:
    result, violation = _explained(bug_id)
    causes = Causes(result.header, result.events)
    reworded = violation | {"message": "Broker 3 has been without offset 1 of payments-0 since 0.100 s"}
    assert causes.steps(reported(violation)) == causes.steps(reported(reworded)) != []


def test_experiments_tell_what_is_needed_from_what_is_not() -> None:
    spec = bug_reproduction("KAFKA-14616").run
    idle = {"kind": "pause", "at_us": 200_000, "duration_us": 1_000, "target": {"role": "node", "id": 1}}
    result = run(replace(spec, faults=[*(spec.faults or ()), idle]))
    explain(result)
    violation = lowest_first(report_of(result).violations)[0].to_data()
    outcomes = {one["change"]: one["outcome"] for one in violation["experiments"]}
    assert outcomes["without the pause fault of broker 1 at 0.200 s"] == "fails"
    assert outcomes["without the kill fault of broker 2 at 1.500 s"] == "passes"
    assert outcomes["without delete-topic at 2.700 s"] == "passes"
    assert not any("paused" in line for line in violation["because"])
    assert violation["parting"]["passing"]


@pytest.mark.soak
def test_the_steps_leave_out_what_is_no_mistake_and_what_says_nothing_new() -> None:
    stray, rejoin = (_explained(bug_id)[1]["steps"] for bug_id in ("KAFKA-13127", "KAFKA-19233"))
    (mistake,) = [step for step in stray if step["kind"] == "contrary"]
    assert "the broker itself removed 1 committed record" in mistake["main_remark"]
    assert rejoin[-1]["words"].count("FENCED_MEMBER_EPOCH") == 1


@pytest.mark.soak
def test_of_several_waiting_proposals_a_step_shows_its_own(monkeypatch, capsys, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    line = "--fault=power-loss brokers for 2s"
    said = " ".join(in_process(monkeypatch, capsys)("run", "--kafka-version=4.4", "--verbose", line)[1].split())
    proposal = re.search(
        r"proposed the ISR (\[.*?]) for \S+ at .*? just after, it sent AlterPartition \(.*?new isr (\[.*?])", said
    )
    assert proposal, said
    assert proposal[1] == proposal[2]


def test_the_id_of_the_bug_is_not_used(monkeypatch: pytest.MonkeyPatch) -> None:
    """The same mistake, patched into the model without a known bug, gets the same explanation."""
    result, violation = _explained("KAFKA-7164")
    (patch,) = all_bugs()["KAFKA-7164"].patches
    monkeypatch.setattr(patch.__base__, "must_truncate_first", vars(patch)["must_truncate_first"])
    anonymous = run(bug_reproduction("KAFKA-7164").run_without_bug)
    explain(anonymous)
    assert (anonymous.spec.bugs, anonymous.digest) == ((), result.digest)
    assert lowest_first(report_of(anonymous).violations)[0].to_data() == violation


def test_without_a_budget_for_experiments_none_is_claimed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(explanation, "WORK", 1_000)
    result = run(bug_reproduction("KAFKA-7164").run)
    explain(result)
    violation = lowest_first(report_of(result).violations)[0].to_data()
    assert (violation["experiments"], violation["parting"]) == ([], None)
    assert violation["untried"] > 0
    assert violation["steps"]


def test_the_terminal_the_debugger_and_the_page_have_the_same_steps(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    command = in_process(monkeypatch, capsys)
    _, printed, _ = command("bugs", "replay", "KAFKA-14616", "--store", tmp_path, "--verbose")
    (directory,) = tmp_path.glob("kraft-*")
    steps = json.loads((directory / "results.json").read_text())["violations"][0]["steps"]
    chain = " ".join(" ".join([f"{number}. {step['words']}", *step["remarks"]]) for number, step in enumerate(steps, 1))
    monkeypatch.setattr("sys.stdin", io.StringIO("why"))
    assert len(steps) > 3
    assert chain in words(printed)
    assert chain in words(command("debug", directory)[1])
    shown = violations_on(directory / "report.html")[0]["steps"]
    assert [(step["words"], step["remarks"]) for step in shown] == [(step["words"], step["remarks"]) for step in steps]


def test_the_steps_say_what_each_tier_had() -> None:
    remarks = str([step["remarks"] for step in _explained("KAFKA-16890")[1]["steps"]])
    assert "its disk had offset 3, and the remote store offsets 0 to 2 in 3 segments" in remarks


def test_the_debugger_shows_both_tiers(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    command = in_process(monkeypatch, capsys)
    command("bugs", "replay", "KAFKA-16890", "--store", tmp_path)
    monkeypatch.setattr("sys.stdin", io.StringIO("show orders-0\n"))
    printed = command("debug", *tmp_path.glob("kraft-*"))[1]
    assert re.findall("the remote store has (.*)", printed) == ["offsets 0 to 1, offset 3 in 3 segments"]
    assert re.search(r"broker 2 +2 +offset 3 +3", printed)


@pytest.mark.soak
def test_the_state_of_a_group_is_that_before_the_decision_of_its_member() -> None:
    rejoin = _explained("KAFKA-12983")[1]
    assert "sent JoinGroup" in rejoin["steps"][rejoin["before"]["step"] - 1]["words"]
    assert "orders-0 belongs to billing_client1" in _explained("ZK-OFFSETS")[1]["before"]["state"][0]
