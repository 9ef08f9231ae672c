"""The rules about a client library, on hand-written histories."""

from collections.abc import Callable
from typing import Any

import pytest
from written.application_history import HOST
from written.checked_history import result_of
from written.driver_history import LIMIT_S, DriverRun

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.application.checker import Application
from fencepost.checkers.kafka.application.known_bugs import Suspect
from fencepost.checkers.kafka.client_library.rules import GUARANTEES, RETRIES, SURVIVES
from fencepost.histories.event import INFO, OK

LATE_S = LIMIT_S + 1


def producer() -> DriverRun:
    return DriverRun("producer")


def consumer() -> DriverRun:
    return DriverRun("consumer").produce("abcdef", to="fed-0").told(-1)


def committed(offset: int = 2) -> DriverRun:
    """A second response is left over, at which the consumer has not started."""
    return consumer().told(-1).returns(0, 1).commit(offset, "consumers", of="fed-0")


def reassigned(run: DriverRun) -> DriverRun:
    return run.join("fed-0").say("rebalance", partitions=["fed-0"], is_assigned=True)


def pipeline() -> DriverRun:
    return DriverRun("pipeline").produce("ab", to="input-0")


def aborted_output() -> DriverRun:
    """The log has a committed record, an aborted one, and a committed one."""
    run = DriverRun("consumer").told(-1, "output-0")
    for record, state in zip("abc", ("committed", "aborted", "committed"), strict=True):
        run.produce(record, OK, state, to="output-0", transactional=True).end(state == "committed")
    return run


def behind_a_transaction() -> DriverRun:
    """After a fault, the consumer has gone on with its other topics, and `output` has got a committed record."""
    run = DriverRun("consumer").call("run", True).told(-1, "output-0").fault().consume_new()
    return run.produce("a", to="output-0", transactional=True).end(True)


def fetched(run: DriverRun) -> DriverRun:
    return run.ask("app-fetch", "output-0", offset=0, read_committed=True, batches=[["b0", 0, 1]])


def commit_line(run: DriverRun, offset: int, success: bool = True) -> DriverRun:
    return run.say("commit", offsets={"fed-0": offset}, success=success)


def everywhere(run: DriverRun, records: str) -> DriverRun:
    for partition, record in enumerate(records):
        run.deliver(record, partition)
    return run


def failing(run: DriverRun) -> DriverRun:
    everywhere(run, "xy")
    for number in range(LATE_S):
        run.send([str(number)], 2).answer(str(number), error="OutOfOrderSequenceNumber").wait(1)
    return run


def broken(result: Result) -> list[str]:
    return [one.rule for one in result.violations]


VIOLATIONS = [
    (producer().deliver("a").send("b").answer("b"), ["NoLostSend"], "lacks 1 record"),
    (producer().deliver("a").send("b", 1).answer("b"), ["NoLostSend"], "produced-1 lacks"),
    (
        producer().deliver("a").send("b").write("b", state=None, producer=[7, 0, 0], offset=0).answer("b", 0),
        ["NoLostSend"],
        "different records under the sequence number 0",
    ),
    (producer().deliver("a").send("b").write("b").answer("b", 0), ["SendOffset"], "the record is at offset 1"),
    (producer().send("a").write("a", 0, INFO).write("a").answer("a", 1), ["NoDuplicateSend"], "offsets 0 and 1"),
    (producer().send("ab").write("ba").answer("b", 0).answer("a", 1), ["SendOrder"], "out of order"),
    (consumer().returns(0, 1, records="ax"), ["ReturnedAsCommitted"], "another key or value"),
    (aborted_output().returns(0, 1, 2, key="output-0"), ["ReturnedAsCommitted"], "no committed record"),
    (consumer().returns(0, 2), ["NoSkippedRecord"], "offset 2 of fed-0 after offset 0"),
    (consumer().returns(1), ["NoSkippedRecord"], "offset 1 of fed-0 first"),
    (consumer().returns(0).told(3).returns(3), ["NoSkippedRecord"], "no consumer ever returned offset 1"),
    (consumer().returns(0, 1, 0), ["NoRepeatedRecord"], "offset 0 of fed-0 after offset 1"),
    (consumer().returns(0, 1, 2).told(2).returns(1), ["NoRepeatedRecord"], "last told the committed offset 2"),
    (committed().kill().say("start").join("fed-0").returns(0), ["NoRepeatedRecord"], "had committed offset 2"),
    (committed().returns(2, 0), ["NoRepeatedRecord"], "had committed offset 2"),
    (reassigned(committed()).returns(1), ["NoRepeatedRecord"], "had committed offset 2"),
    (reassigned(committed(4)).returns(2), ["NoRepeatedRecord", "NoSkippedRecord"], "had committed offset 4"),
    (consumer().returns(0, 1).told(1).returns(1, 1), ["NoRepeatedRecord"], "after offset 1"),
    (commit_line(consumer().returns(0, 1).commit(1, of="fed-0"), 2), ["CommitAccepted"], "offset 2 of fed-0"),
    (pipeline().copy("ab", "t", "aborted"), ["CommittedVisible"], "2 of its 2 records are not committed"),
    (pipeline().copy("ab", "t", reported=False), ["AbortedInvisible"], "was aborted"),
    (pipeline().copy("a", "t", reported=None).copy("ab", "u"), ["CopiedOnce"], "twice"),
    (pipeline().copy("b", "t").commit(2, "pipeline", of="input-0"), ["CopiedOnce"], "skipped 1 record"),
    (producer().deliver("a").send("b").fault().wait(LATE_S), ["ProducerRecovers"], "record b was sent"),
    (failing(producer().fault()), ["ProducerRecovers"], "OutOfOrderSequenceNumber"),
    (failing(producer().stay_down()), ["ProducerFailsOver"], "while broker 1 stayed down: no send to produced-2"),
    (DriverRun("consumer").fault().consume_new(partitions=0).poll(LATE_S), ["ConsumerRecovers"], "no consumer"),
    (fetched(behind_a_transaction()).wait(LATE_S), ["ConsumerRecovers"], "the records of output-0"),
    (consumer().call("close").fault().wait(LATE_S), ["ConsumerRecovers"], "close was called"),
    (consumer().call("run", True).stay_down().consume_new(partitions=0).wait(LATE_S), ["ConsumerFailsOver"], "fed-0"),
    (DriverRun("pipeline").fault().consume_new("input", 2).poll(LATE_S), ["PipelineRecovers"], "records of input-2"),
    (
        DriverRun("pipeline").fault().consume_new("input", 2).wait(3).call("commit").wait(LIMIT_S - 2),
        ["PipelineRecovers"],
        "; commit was called",
    ),
    (pipeline().copy("a", "t").stay_down().call("commit").wait(LATE_S), ["PipelineFailsOver"], "did not return"),
]


@pytest.mark.parametrize(("run", "rules", "words"), VIOLATIONS)
def test_a_violation_is_found(run: DriverRun, rules: list[str], words: str) -> None:
    result = run.result()
    assert broken(result) == rules
    assert words in result.violations[0].message


def test_every_rule_has_a_violation_above() -> None:
    own = GUARANTEES.keys() - {*RETRIES.values(), *SURVIVES.values()}  # see test_giving_up.py
    own -= {rule for rule, guarantee in GUARANTEES.items() if guarantee.usage}  # see test_usage.py
    assert {name for _, names, _ in VIOLATIONS for name in names} == {rule.name for rule in own}


@pytest.mark.parametrize(
    ("run", "unsupported", "rule"),
    [
        (producer().send("abc").write("b").answer("b", 0).write("a").answer("a", error="timeout"), [], "SendOrder"),
        (producer().send("a").write("a").answer("a"), [], "NoLostSend"),
        (producer().send("a").write("a").kill().answer("a", 0), [], "NoLostSend"),
        (producer().send("ab").write("ba").answer("b", 0).answer("a", 1), ["ordering"], "NoLostSend"),
        (producer().send("a").write("a", 0, INFO).write("a").answer("a", 1), ["idempotence"], "SendOffset"),
        (consumer().returns(0, 1, 2).told(1).returns(1, 2, 3), [], "NoRepeatedRecord"),
        (reassigned(committed().returns(2, 3)).returns(2), [], "NoRepeatedRecord"),
        (reassigned(committed()).told(-1).returns(0), [], "NoRepeatedRecord"),
        (reassigned(committed(1)).told(1).commit(2, "consumers", of="fed-0").returns(1), [], "NoRepeatedRecord"),
        (consumer().returns(0).told(1).returns(1, 2, 1), [], "NoRepeatedRecord"),
        (consumer().returns(0, 1).kill().say("start").told(-1).returns(0), [], "NoRepeatedRecord"),
        (
            consumer().returns(0, 1).say("rebalance", partitions=["fed-0"], is_assigned=True).returns(1),
            [],
            "NoRepeatedRecord",
        ),
        (aborted_output().returns(0, 2, key="output-0"), [], "NoSkippedRecord"),
        (commit_line(commit_line(consumer().commit(2, of="fed-0"), 1), 5, success=False), [], "CommitAccepted"),
        (pipeline().copy("ab", "t", "aborted", False).copy("ab", "u"), [], "AbortedInvisible"),
        (pipeline().copy("a", "t", reported=None).copy("b", "u"), [], "CopiedOnce"),
        (DriverRun("consumer").call("run", True).fault().consume_new().wait(LATE_S), [], "ConsumerRecovers"),
        (fetched(behind_a_transaction().wait(LATE_S)).returns(0, key="output-0"), [], "ConsumerRecovers"),
        (DriverRun("pipeline").stay_down().consume_new("input").poll(LATE_S), [], "PipelineFailsOver"),
    ],
)
def test_what_is_allowed_is_checked_and_passes(run: DriverRun, unsupported: list[str], rule: str) -> None:
    result = run.result(unsupported=unsupported)
    assert broken(result) == []
    assert result.checks[rule].compared


def hanging() -> DriverRun:
    return producer().deliver("a").send("b").fault()


@pytest.mark.parametrize(
    ("run", "facts", "words"),
    [
        (hanging().wait(LATE_S, is_silent=True), {}, "did not print `alive`"),
        (hanging().wait(LATE_S), {"doubt": "the machine was too slow"}, "the machine was too slow"),
        (hanging().wait(LATE_S), {"serving": [[0, False]]}, "ProducerRecovers was not checked"),
        (hanging().wait(LIMIT_S - 1), {}, "ProducerRecovers was not checked"),
        (hanging().fault(LATE_S, "pause").wait(LATE_S), {}, "ProducerRecovers was not checked"),
        (hanging().say("exit", code=0).wait(LATE_S), {}, "exited with code 0"),
        (producer().deliver("a").send("b").wait(LATE_S), {}, "no fault was injected"),
        (producer().deliver("a").fault().wait(LATE_S), {}, "got or sent no records"),
        (consumer().fault().consume_new(partitions=0).wait(LATE_S), {}, "stopped calling its library"),
        (producer().deliver("a").answer("a"), {}, "had reported before"),
        (producer().deliver("a").send("a").answer("a", 9), {}, "the key a a second time"),
        (producer().send("a", 3), {}, "partition 3"),
        (producer().deliver("a").returns(0), {}, "only a consumer has"),
        (consumer().returns(0).say("nonsense", message="it rambled").returns(2), {}, "it rambled"),
        (pipeline().say("end", transaction="t", is_committed=True), {}, "did not begin the transaction"),
        (pipeline().call("close").say("exit", code=-9), {}, "was ended by signal 9 in close"),
        (producer().deliver("a").send("bc").fault().wait(20).answer("b", error="late").wait(20), {}, "not checked"),
        (producer().deliver("a").write("b"), {}, "1 record of no producer_send"),
        (producer().send("a").write("aa", producer=None).answer("a"), {}, "did not use idempotence"),
        (producer().send("a").write("a", state=None).answer("a", 0), {}, "The cluster is at fault"),
        (behind_a_transaction().wait(LATE_S), {}, "an open transaction may have held them back"),
        (fetched(behind_a_transaction().wait(LATE_S)).wait(1), {}, "ConsumerRecovers was not checked"),
        (producer().send("a").write("a").answer("a"), {}, "SendOffset was not checked"),
        (everywhere(everywhere(producer(), "abc").stay_down(), "def"), {}, "ProducerRecovers was not checked"),
        (consumer(), {}, "NoSkippedRecord was not checked"),
    ],
)
def test_the_library_is_not_blamed_for_others(run: DriverRun, facts: dict[str, Any], words: str) -> None:
    result = run.result(**facts)
    assert result.verdict == "unknown"
    assert any(words in gap for gap in result.gaps), result.gaps


def test_reports_without_any_request_are_not_believed() -> None:
    run = producer()
    del run.recorder.events[1:]
    assert run.send("a").answer("a", 0).result().gaps == [
        "the driver did not work as a producer: the cluster got no such request from it"
    ]


def test_a_pipeline_may_exit_after_a_fatal_error() -> None:
    run = pipeline().say("error", message="fenced", is_fatal=True).say("exit", code=75)
    assert not [gap for gap in run.result().gaps if "exited" in gap]


def test_a_run_is_valid_only_with_both_kinds_of_progress() -> None:
    def recovered() -> DriverRun:
        return everywhere(producer().fault(), "abc")

    assert everywhere(recovered().stay_down(), "def").result(unsupported=["consumer"]).verdict == "valid"
    assert recovered().result(unsupported=["consumer"]).verdict == "unknown"
    assert recovered().result(unsupported=["consumer"], can_fail_over=False).verdict == "valid"


STUCK = Suspect("stuck", "lib", "stops", "Restart it", ["ConsumerProgress"], ["consumers"])
RENUMBERS = Suspect("renumbers", "lib", "renumbers", "Wait", ["NoDuplicateWrite"], ["produced"], needs_proof=True)


def stalled() -> DriverRun:
    return DriverRun("consumer").fault().consume_new(partitions=0).poll(LATE_S)


def test_the_symptom_of_a_stall_is_its_call_and_not_its_time() -> None:
    def symptom(run: DriverRun) -> tuple[str, ...]:
        return run.fault().wait(LATE_S).result().violations[0].details.symptom

    assert symptom(consumer().call("close")) == symptom(consumer().wait(1).call("close"))
    assert symptom(consumer().call("close")) != symptom(consumer().call("commit"))


def renumbered() -> DriverRun:
    run = producer().send("a").write("a", 0, INFO, producer=[1, 0, 0])
    return run.write("a", producer=[1, 1, 0]).answer("a", 1)


@pytest.mark.parametrize(
    ("run", "bug", "is_named"),
    [
        (stalled, STUCK, True),
        (stalled, STUCK._replace(subjects=["pipeline"]), False),
        (stalled, STUCK._replace(partitions=["fed-0"]), False),
        (lambda: consumer().call("close").fault().wait(LATE_S), STUCK, False),
        (renumbered, RENUMBERS, True),
        (renumbered, RENUMBERS._replace(rules=["NoLostWrite"]), False),
    ],
)
def test_a_known_bug_is_named_and_accepted_only_for_what_it_explains(
    run: Callable[[], DriverRun], bug: Suspect, is_named: bool
) -> None:
    [violation] = run().result(facts={"suspects": [list(bug)]}).violations
    assert (violation.client_bug == bug.name, f"--accept {bug.name}" in violation.message) == (is_named, is_named)
    accepted = run().result(facts={"suspects": [list(bug)], "accepted": [bug.name]})
    assert accepted.verdict == ("unknown" if is_named else "invalid")


def test_a_library_may_lack_the_offsets_of_its_sends() -> None:
    result = (
        producer().send("a").write("a").answer("a").result(unsupported=["consumer", "send_offsets"], has_faults=False)
    )
    assert result.verdict == "valid"


@pytest.mark.parametrize(("commits", "rule"), [(True, "AbortedInvisible"), (False, "CommittedVisible")])
def test_a_delayed_end_is_the_protocols_flaw_for_libraries_and_applications(commits: bool, rule: str) -> None:
    run = DriverRun("pipeline").produce("ab", to="input-0").fetch(of="input-0").fault().copy_with_late_end("a", commits)
    result = run.copy("ab" if commits else "b", "next").commit(2, "pipeline", of="input-0").result()
    assert (result.violations, {one.rule for one in result.excused}) == ([], {rule, "CopiedOnce"})
    header = {"application": {"hosts": [HOST], "pipelines": [["input", "output"]]}}
    violations = result_of(header, run.recorder.events, Application).violations
    assert len(violations) == (1 if commits else 2)
    assert all("KAFKA-17754" in one.message and "protocol is at fault" in one.message for one in violations)
