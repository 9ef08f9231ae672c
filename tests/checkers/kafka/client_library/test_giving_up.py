"""A library must not abort, nor give up after one retriable error."""

from typing import Any

import pytest
from written.driver_history import LIMIT_S, DriverRun

ROLES = ("producer", "consumer", "pipeline")
CASE = {"is_case": True, "retriable_error": "EndTxn:NOT_COORDINATOR"}


def broken(run: DriverRun, **facts: Any) -> list[str]:
    return list(run.result(**facts).counts)


def fatal(run: DriverRun) -> DriverRun:
    return run.say("error", message="no coordinator", is_fatal=True)


def failed_call(role: str) -> DriverRun:
    return DriverRun(role).fault().call("commit").say("return", method="commit", message="no coordinator")


@pytest.mark.parametrize("role", ROLES)
def test_only_a_fatal_error_after_the_fault_breaks_the_rule(role: str) -> None:
    assert broken(fatal(DriverRun(role).fault()), **CASE) == [f"{role.title()}Retries"]
    assert broken(fatal(DriverRun(role)).fault(), **CASE) == broken(failed_call(role), **CASE) == []


@pytest.mark.parametrize(
    ("facts", "rules"),
    [
        ({}, ["ProducerRetries"]),
        ({"documented": ["EndTxn:OTHER", "Produce"]}, ["ProducerRetries"]),
        ({"documented": ["EndTxn"]}, []),
        ({"documented": ["EndTxn:NOT_COORDINATOR"]}, []),
        ({"retriable_error": None}, []),
        ({"doubt": "the machine was too slow"}, []),
    ],
)
def test_a_failed_send(facts: dict[str, Any], rules: list[str]) -> None:
    assert broken(DriverRun("producer").send("a").fault().answer("a", error="no"), **CASE | facts) == rules


def test_a_pipeline_without_group_metadata_may_exit_by_itself() -> None:
    facts = CASE | {"unsupported": ["group_metadata"]}
    assert broken(fatal(DriverRun("pipeline").fault()), **facts) == []
    assert broken(fatal(failed_call("pipeline")), **facts) == ["PipelineRetries"]


def test_after_a_final_error_a_send_may_fail_but_not_hang() -> None:
    facts = {"is_case": True, "has_final_error": True}
    assert broken(DriverRun("producer").fault().send("a").wait(LIMIT_S + 1), **facts) == ["ProducerRecovers"]
    failing = DriverRun("producer").fault().send("a").answer("a", error="denied").wait(LIMIT_S + 1)
    assert failing.result(**facts).verdict == "valid"


@pytest.mark.parametrize("role", ROLES)
def test_an_abort_in_a_call_or_under_a_fault_is_the_librarys(role: str) -> None:
    for run in (DriverRun(role).call("poll").say("exit", code=-6), DriverRun(role).fault().say("exit", code=139)):
        assert broken(run) == [f"{role.title()}Survives"]
    for run in (DriverRun(role).say("exit", code=-6), DriverRun(role).fault().call("poll").say("exit", code=-9)):
        assert run.result().verdict == "unknown"


def working() -> DriverRun:
    return DriverRun("pipeline").say("begin", transaction="t", ids=["a"], content="t")


@pytest.mark.parametrize(
    ("run", "facts", "is_broken"),
    [
        (working().fault(2, "shutdown").wait(3), {}, True),
        (working().fault(60, "kill").wait(1), {}, True),
        (DriverRun("pipeline").fault(9, "pause").wait(25).fault(), {}, True),
        (working().fault(4, "shutdown").wait(5), {}, False),
        (working().fault(2, "kill").wait(2).fault(2, "kill").wait(2), {}, False),
        (working().fault(1, "kill").wait(5), {"serving": [[0, False], [4_000_000, True]]}, False),
        (working().fault(1, "pause").fault(), {}, False),
        (working().fault().wait(11), {}, False),
        (working().fault().ask("app-join", "pipeline"), {}, False),
        (working().fault(), {"patient": []}, False),
        (working().fault(), {"documented": ["EndTxn"]}, False),
    ],
)
def test_giving_up_after_a_short_condition_in_any_run(run: DriverRun, facts: dict[str, Any], is_broken: bool) -> None:
    assert broken(fatal(run), **{"patient": [0]} | facts) == ["PipelineRetries"] * is_broken


@pytest.mark.parametrize(("waited_s", "rules"), [(1, ["ProducerRetries"]), (4, [])])
def test_a_send_may_time_out_after_a_short_condition(waited_s: int, rules: list[str]) -> None:
    assert broken(DriverRun("producer").send("a").fault().wait(waited_s).answer("a", error="no"), patient=[0]) == rules


def test_a_restart_does_not_hide_a_programming_error() -> None:
    def restarted() -> DriverRun:
        run = DriverRun("pipeline").say("error", message="KeyError(3)", is_fatal=False, is_internal=True)
        return fatal(run).say("exit", code=75).say("start")

    assert broken(restarted()) == ["PipelineSurvives"]
    assert broken(restarted(), has_faults=False) == ["PipelineSurvives"]
    assert restarted().result(facts={"last_event": 0}, has_faults=False).verdict == "unknown"


def test_after_an_unlisted_error_a_consumer_may_stop_only_if_it_says_so() -> None:
    def stalled() -> DriverRun:
        return DriverRun("consumer").fault().consume_new(partitions=0).poll(LIMIT_S + 1)

    facts = {"is_case": True, "has_unlisted_error": True}
    assert (broken(stalled(), **facts), broken(fatal(stalled()), **facts)) == (["ConsumerRecovers"], [])


@pytest.mark.parametrize(
    ("error_s", "waited_s", "retrying", "verdict"),
    [(0, 1, [0], "invalid"), (0, 1, [], "unknown"), (2, 1, [0], "unknown"), (0, 3, [0], None)],
)
def test_a_fatal_error_after_a_retriable_one_in_a_hurried_job(
    error_s: int, waited_s: int, retrying: list[int], verdict: str | None
) -> None:
    run = working()
    fields = {"fault": 0, "nodes": [1], "duration_us": error_s * 10**6, "request": "EndTxn", "error": "BUSY"}
    run.recorder.fault(run.now_us, "fail", 1, fields)
    result = fatal(run.wait(waited_s)).result(retriable=["EndTxn:BUSY"], retrying=retrying)
    assert list(result.counts) == ["PipelineRetries"] * (verdict == "invalid")
    assert any("gave up" in str(gap) for gap in result.gaps) == (verdict == "unknown")
