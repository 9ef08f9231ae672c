"""ConsumerProgress and ProducerProgress. The time limit is 30 s with a group, and 10 s without one."""

from typing import Any

import pytest
from written.application_history import Run, consumer

from fencepost.checkers.kafka.application.groups import lag_of
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import FAIL, INFO
from fencepost.histories.header import Header

SERVICE, CATCHING_UP = {"was_stopped": True}, {"must_catch_up": True}
CLOSED = {"closed_us": {"g": 29_000_000}}


def looping() -> Run:
    run = consumer()
    for _ in range(4):
        run.wait(8).leave().join().fetch()
    return run


def one_partition_stuck() -> Run:
    run = Run().produce("a", to="in-0").produce("b", to="in-1").join("in-0", "in-1").fetch().fetch(of="in-1")
    for number in range(1, 9):
        run.commit(number).wait(5).produce([f"new {number}"], to="in-0")
    return run


def slow() -> Run:
    run = consumer("abcdefgh").fault()
    for number in range(1, 5):
        run.wait(20).commit(number)
    return run


@pytest.mark.parametrize(
    ("run", "facts", "verdict", "words"),
    [
        (consumer().fault().commit(6).wait(99), SERVICE, "valid", ""),
        (
            consumer()
            .commit(6, transactional=True)
            .end(True, INFO)
            .kill()
            .ask("app-fetch-offsets", "g", offsets={"in-0": 6})
            .wait(99),
            SERVICE,
            "valid",
            "",
        ),
        (consumer().commit(2).fault().wait(31), SERVICE, "invalid", "fetched, but not committed"),
        (consumer().commit(2).fault().wait(31), {}, "invalid", "4 records left, the first at offset 2 of in-0"),
        (consumer().commit(2).fault().leave().wait(31), SERVICE, "invalid", "its last consumer left the group"),
        (consumer().fault().leave().wait(31), SERVICE, "invalid", "its last consumer left the group"),
        (consumer().fault().commit(2).leave().wait(31), SERVICE, "invalid", "made no progress"),
        (Run().produce("a", to="in-0").end_setup().join().fault().wait(31), SERVICE, "invalid", "were not fetched"),
        (consumer().commit(2).fault().wait(29), SERVICE, "unknown", "no progress since the last fault"),
        (consumer().commit(2).fault().wait(1), {}, "unknown", "no progress since the last fault"),
        (consumer().commit(2).fault(20).wait(49), SERVICE, "unknown", "4 records left"),
        (consumer().commit(2).fault(kind="power-loss").wait(49), SERVICE, "unknown", "4 records left"),
        (
            consumer().commit(2).fault().wait(6),
            {**SERVICE, "recover_within_us": 5_000_000},
            "invalid",
            "--recover-within",
        ),
        (consumer().fault().commit(2).wait(9), SERVICE, "unknown", "--until-caught-up"),
        (consumer().fault().commit(2).leave(), {}, "valid", "had 4 records left when the application ended"),
        (consumer().fault().commit(2).leave(), {"is_service": True}, "unknown", "had 4 records left"),
        (consumer().fault().commit(2).leave().wait(99), {}, "valid", "had 4 records left"),
        (consumer().commit(2).leave().fault().wait(99), {}, "valid", "had 4 records left"),
        (consumer().fault().commit(2).leave(), CATCHING_UP, "invalid", "had not caught up when the application exited"),
        (consumer().fault().commit(2).leave(), {**CATCHING_UP, "has_failed": True}, "unknown", "4 records left"),
        (consumer().fault().fetch(connection=2).produce("x").leave(), {}, "valid", "had 6 records left"),
        (consumer().fault().wait(99), SERVICE, "unknown", "committed no offset"),
        (consumer().commit(2).fetch(2).fetch(2).wait(31), SERVICE, "invalid", "fetches that record again and again"),
        (consumer().commit(6), SERVICE, "valid", ""),
        (consumer().commit(2).wait(99), CLOSED, "valid", "had 4 records left"),
        (consumer().commit(2).wait(99), SERVICE | CLOSED, "valid", "had 4 records left"),
        (consumer().commit(2).wait(40).fault().wait(99), CLOSED, "valid", "had 4 records left"),
        (consumer().commit(2).fault().wait(99), CLOSED, "invalid", "made no progress"),
        (consumer().commit(2).wait(99), CATCHING_UP | CLOSED, "invalid", "made no progress"),
        (consumer().commit(2).wait(99), {"closed_us": {"g": 31_000_000}}, "invalid", "made no progress"),
        (consumer().commit(7), SERVICE, "invalid", "committed offset 7 of in-0, which ends at 6"),
        (consumer().fault().produce("x").commit(99), SERVICE, "unknown", "beyond the end of in-0"),
        (
            Run().produce("a", to="in-0").end_setup().produce("x"),
            {**SERVICE, **CATCHING_UP},
            "unknown",
            "never read in",
        ),
        (
            consumer().commit(6).produce("x", to="in-0").ask("app-wait", "in-0", offset=7).wait(99),
            SERVICE,
            "invalid",
            "went on behind records that it had not fetched",
        ),
        (looping(), SERVICE, "invalid", "rebalanced 4 times"),
        (looping(), {}, "invalid", "max.poll.interval.ms"),
        (one_partition_stuck(), SERVICE, "invalid", "offset 0 of in-1"),
        (slow(), SERVICE, "valid", "was still working"),
        (
            Run().produce("a", to="in-0").end_setup().join().ask("app-wait", "in-0", offset=1).produce("x").wait(99),
            SERVICE,
            "valid",
            "",
        ),
        (Run().produce("a").fault().produce("b", INFO, None).wait(11), SERVICE, "invalid", "it hangs, or has given up"),
        (Run().produce("a").fault().produce("b", INFO, None).wait(9), SERVICE, "unknown", "had not succeeded again"),
        (Run().produce("a").fault().produce("b", INFO, None).produce("c").wait(99), SERVICE, "valid", ""),
        (Run().produce("a").produce("b", INFO, None).kill().wait(99), SERVICE, "valid", ""),
        (Run().produce("a").produce("b", FAIL, None, error="MESSAGE_TOO_LARGE").wait(99), SERVICE, "valid", ""),
        (
            Run().fault().produce("b", FAIL, None).wait(11).produce("b", FAIL, None).produce("x", to="log-0"),
            {},
            "invalid",
            "kept writing to out without success",
        ),
        (
            Run().produce("a").produce("b", state="aborted", transactional=True).fault().wait(11),
            SERVICE,
            "invalid",
            "left a transaction open",
        ),
        (Run().produce("b", transactional=True).fault().end(True).wait(99), SERVICE, "valid", ""),
    ],
)
def test_progress(run: Run, facts: dict[str, Any], verdict: str, words: str) -> None:
    result = run.check(pipelines=[], **facts)
    assert result.verdict == verdict
    assert words in " ".join([*result.notes, *(one.message for one in result.violations)])
    assert all(one.rule.endswith(("Progress", "BeyondEnd")) for one in result.violations)


def test_a_history_without_the_end_of_the_application_is_not_checked_for_progress() -> None:
    assert consumer().produce("x").commit(2).wait(99).check(pipelines=[], ended_us=None).verdict == "valid"
    assert consumer().produce("ab").commit(2).fault().wait(99).check(ended_us=None).verdict == "unknown"


@pytest.mark.parametrize(("outputs", "verdict"), [("abcdef", "valid"), ("ab", "invalid")])
def test_a_pipeline_shows_the_progress_of_a_group_that_never_commits(outputs: str, verdict: str) -> None:
    assert consumer().produce(outputs).fault().wait(31).check(**SERVICE).verdict == verdict


def test_a_partition_of_the_input_that_nobody_reads_is_a_stall() -> None:
    run = Run().produce("b", to="in-1").produce("a", to="in-0").end_setup().fetch().produce("a").commit(1).wait(11)
    (violation,) = run.check(**SERVICE).violations
    assert (violation.rule, "offset 0 of in-1" in violation.message) == ("ConsumerProgress", True)


def test_a_consumer_that_rejoins_has_no_partitions_yet() -> None:
    def is_assigned(run: Run) -> bool:
        header = Header.of({"application": {"hosts": [1001]}})
        reader = ApplicationReader(header, SharedState(header, Policy(header)))
        run.check()
        for event in run.recorder.events:
            reader.feed(event)
        return lag_of(reader, reader.groups["g"], run.now_us, 0).is_assigned

    assert is_assigned(consumer())
    assert not is_assigned(consumer().kill())
    assert not is_assigned(consumer().kill().ask("app-join", "g", topics=["in"]))


@pytest.mark.parametrize(("fed", "verdict"), [(["in"], "valid"), (["in", "other"], "unknown")])
def test_each_fed_topic_must_be_read(fed: list[str], verdict: str) -> None:
    result = consumer().commit(6).check(pipelines=[], fed=fed, **SERVICE)
    assert (result.verdict, "never read other" in str(result.gaps)) == (verdict, verdict == "unknown")


def with_changelog() -> Run:
    run = Run().produce("ab", to="in-0").end_setup()
    run.ask("app-join", "g", topics=["in", "log"], session_timeout_ms=6000, rebalance_timeout_ms=14_000)
    return run.ask("app-assignment", "g", partitions=["in-0", "log-0"]).fetch().produce("xy", to="log-0")


def repeating(records: list[str], pause_s: float, to: str = "dead-0", is_read: bool = True) -> Run:
    run = consumer("ab").produce("ab").commit(2)
    for record in records:
        run.wait(pause_s).produce([record], to=to)
    return run.fetch(of=to) if is_read else run


STALL, LOOP = ["ConsumerProgress"], ["OutputEnds"]
NO_PIPELINE: dict[str, Any] = {"pipelines": []}


@pytest.mark.parametrize(
    ("run", "facts", "rules", "words"),
    [
        (with_changelog().commit(2).wait(99), NO_PIPELINE, [], "never committed log"),
        (with_changelog().commit(2).wait(99), {**NO_PIPELINE, "fed": ["log"]}, STALL, "of log-0"),
        (with_changelog().commit(2).wait(99), {"pipelines": [["log", "out"]]}, STALL, "of log-0"),
        (with_changelog().commit(2).commit(1, of="log-0").wait(99), NO_PIPELINE, STALL, "offset 1 of log-0"),
        (with_changelog().wait(99), NO_PIPELINE, STALL, "4 records left"),
        (consumer().commit(6).commit(2).wait(99), NO_PIPELINE, [], "set in-0 back"),
        (consumer().commit(5).commit(2).wait(99), NO_PIPELINE, STALL, "offset 5 of in-0"),
        (consumer().commit(6).commit(2).fetch(2).wait(99), NO_PIPELINE, STALL, "offset 2 of in-0"),
        (
            repeating(["a"] * 9, 4),
            {},
            LOOP,
            "to dead does not end. After the input had ended, one record was written 9",
        ),
        (repeating(["a"] * 9, 4, "out-0", is_read=False), {}, LOOP, "keeps repeating its output"),
        (repeating(list("stuvwxyz"), 5, "out-0"), {}, LOOP, "4 records with other ids"),
        (repeating(["a"] * 2000, 0), {}, LOOP, "2,000 times"),
        (repeating(["a"] * 9, 4).wait(13), {}, [], ""),
        (repeating(["a"] * 9, 4), {"was_stopped": False}, [], ""),
        (repeating(["heartbeat"] * 9, 4), {}, [], ""),
        (repeating(["a"] * 9, 4, "snapshots-0", is_read=False), {}, [], ""),
    ],
)
def test_what_counts_as_work(run: Run, facts: dict[str, Any], rules: list[str], words: str) -> None:
    result = run.check(allow=["duplicates"], **SERVICE | facts)
    assert (result.verdict, [one.rule for one in result.violations]) == ("invalid" if rules else "valid", rules)
    assert words in " ".join([*result.notes, *(one.message for one in result.violations)])


def test_a_run_that_ends_in_a_young_loop_is_unknown() -> None:
    assert repeating(["a"] * 9, 1).check(allow=["duplicates"], **SERVICE).verdict == "unknown"


@pytest.mark.parametrize(
    ("fetched", "has_fault", "wait_s", "rules"),
    [("1", True, 31, STALL), ("1", True, 29, []), ("1", False, 31, []), ("01", True, 31, []), ("", True, 31, [])],
)
def test_a_consumer_that_is_stuck_before_the_feed(fetched: str, has_fault: bool, wait_s: int, rules: list[str]) -> None:
    run = Run().elect().join("out-0", "out-1")
    for index in fetched:
        run.ask("app-wait", f"out-{index}", offset=0)
    result = (run.fault() if has_fault else run).wait(wait_s).check(fed=["out"], **SERVICE)
    assert [one.rule for one in result.violations] == rules


@pytest.mark.parametrize(
    ("has_offset", "words"),
    [
        (False, "A setting or the application is at fault: no offset was committed"),
        (True, "The application is at fault"),
    ],
)
def test_a_restart_at_the_end_may_be_the_setting_only_without_an_offset(has_offset: bool, words: str) -> None:
    run = consumer("a").produce("a")
    (run.commit(1) if has_offset else run).kill().produce("bc", to="in-0").join().fetch(2).produce("c").commit(3)
    assert words in run.check(**SERVICE).violations[0].message


@pytest.mark.parametrize(
    ("rounds", "fetches", "after_fault_s", "facts", "is_stall"),
    [
        (6, True, None, {}, True),
        (5, True, None, {}, False),
        (6, False, None, {}, False),
        (6, True, None, {"recover_within_us": 100_000_000}, False),
        (6, True, 58, {}, False),
        (6, True, 60, {}, True),
    ],
)
def test_a_crash_loop_at_one_record_is_a_stall_after_six_rounds(
    rounds: int, fetches: bool, after_fault_s: int | None, facts: dict[str, Any], is_stall: bool
) -> None:
    run = consumer().commit(1).ask("app-join", "g", topics=["in"], rebalance_timeout_ms=300_000)
    if after_fault_s is not None:
        run.fault().wait(after_fault_s)
    exits = []
    for connection in range(rounds):
        run.wait(1).join()
        if fetches:
            run.fetch(1, connection=connection)
        exits.append([0, len(run.recorder.events)])
    violations = run.check(pipelines=[], exits=exits, **SERVICE, **facts).violations
    assert ["exited 6 times at one record" in violation.message for violation in violations] == [True] * is_stall
    assert all("again, and exited" in violation.message for violation in violations)
