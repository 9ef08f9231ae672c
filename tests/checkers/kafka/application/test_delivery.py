"""Delivery and progress of consumers whose output is not known."""

import pytest
from written.application_history import HOST, SECOND_US, Run

from fencepost.histories.vocabulary import DependencyCall
from fencepost.nemesis.kinds.dependencies import RefuseCalls

FED = {"fed": ["in"], "pipelines": [], "is_service": True, "was_stopped": True}


def fed(state: str = "committed") -> Run:
    return (
        Run()
        .produce("ab", state=state, to="in-0", transactional=state == "aborted")
        .produce("cd", to="in-0")
        .end_setup()
    )


@pytest.mark.parametrize(
    ("start", "facts", "skips"),
    [
        (0, {}, 0),
        (1, {}, 1),
        (2, {"allow": ["skips:in"]}, 0),
        (2, {"allow": ["skips:other"]}, 1),
        (2, {"log": {"log_start_offset": 2}}, 0),
        (2, {"log": {"log_start_offset": 1}}, 1),
        (2, {"fed": []}, 0),
    ],
)
def test_a_group_must_be_sent_each_fed_record_that_it_commits_past(start: int, facts: dict, skips: int) -> None:
    result = fed().join().fetch(start).commit(4).check(**FED | facts)
    assert (result.verdict, result.counts.get("NoSkippedInput", 0)) == ("invalid" if skips else "valid", skips)


def test_delivery_does_not_cover_aborted_records_or_the_commits_of_the_setup() -> None:
    assert fed("aborted").join().fetch(2).commit(4).check(**FED).verdict == "valid"
    assert fed().commit(2).end_setup().join().fetch(2).commit(4).check(**FED).verdict == "valid"


@pytest.mark.parametrize("other", [{"instance": 1}, {"client_id": "audit"}])
def test_a_delivery_to_another_group_does_not_count(other: dict) -> None:
    run = fed().ask("app-assignment", "audit", partitions=["in-0"], **other)
    run.ask("app-fetch", "in-0", offset=0, read_committed=False, batches=[["b0", 0, 4]], **other)
    [violation] = run.join().fetch(2).commit(4).check(**FED, hosts=[1001, 1002]).violations
    assert "Group g committed past 2 records of in that no member was sent" in violation.message


def test_a_pipeline_reports_an_undelivered_record_once() -> None:
    [violation] = fed().join().fetch(2).produce("cd").commit(4).check(fed=["in"]).violations
    assert "The pipeline" in violation.message


def exiting(starts: list[int], pause_s: float = 1) -> tuple[Run, list[list[int]]]:
    """Return a run with a process for each of these first offsets, and their exits."""
    run, exits = fed(), []
    for start in starts:
        exits.append([0, len(run.wait(pause_s).fetch(start).recorder.events)])
    return run, exits


@pytest.mark.parametrize(
    ("starts", "facts", "is_stalled"),
    [
        ([0] * 6, {}, True),
        ([0] * 5, {}, False),
        ([0, 0, 1, 1, 2, 2, 3, 3], {}, False),
        ([0] * 6, {"recover_within_us": 5 * SECOND_US}, False),
        ([0] * 7, {"recover_within_us": 5 * SECOND_US}, True),
    ],
)
def test_a_crash_loop_without_a_group_is_a_stall(starts: list[int], facts: dict, is_stalled: bool) -> None:
    run, exits = exiting(starts)
    assert ("ConsumerProgress" in run.check(**FED | facts, exits=exits).counts) == is_stalled


def test_idle_exits_and_rare_crashes_without_a_group_are_no_stall() -> None:
    run, exits = exiting([0] * 6)
    assert not run.check(**FED, exits=exits, clean_exits=exits).violations
    run, exits = exiting([0] * 6, pause_s=60)
    assert not run.check(**FED, exits=exits).violations


def test_a_repeated_fetch_does_not_renew_the_wait_for_an_unread_partition() -> None:
    run = fed().produce("e", to="in-1").end_setup().fetch().wait(8).fetch().wait(8)
    assert "ConsumerProgress" in run.check(**FED, reading=["in-0", "in-1"]).counts


def two_groups() -> Run:
    return fed().ask("app-assignment", "audit", connection=2, partitions=["in-0"]).join()


def commit_both(run: Run) -> Run:
    return run.commit(4).ask("app-commit", "audit", connection=2, offsets={"in-0": 4}, producer=None)


@pytest.mark.parametrize(
    ("fetches", "verdict"),
    [
        ([(0, 3), (0, 4)], "valid"),
        ([(0, 3), (2, 4)], "unknown"),
        ([(0, 3), (0, 3)], "unknown"),
        ([(2, 3), (0, 4), (0, 5)], "unknown"),
        ([(0, 1), (0, 2)], "valid"),
        ([(2, 1), (0, 2)], "invalid"),
    ],
)
def test_groups_with_one_client_id_need_their_own_fetches(fetches: list[tuple[int, int]], verdict: str) -> None:
    run = two_groups()
    for offset, connection in fetches:
        run.fetch(offset, connection=connection)
    assert commit_both(run).check(**FED).verdict == verdict


@pytest.mark.parametrize("pipelines", [[], [["in", "out"]]])
@pytest.mark.parametrize(("start", "verdict"), [(3, "invalid"), (4, "valid"), (5, "invalid")])
def test_a_group_may_begin_at_the_end_before_the_feed(start: int, verdict: str, pipelines: list) -> None:
    run = fed().join().produce("ef", to="in-0").fetch(start).produce("abcdef"[start:]).commit(6)
    result = run.check(**FED | {"pipelines": pipelines})
    assert (result.verdict, "after 4 earlier records" in str(result.notes)) == (verdict, start > 3)


def test_a_group_with_an_offset_must_not_begin_at_the_end() -> None:
    run = fed().commit(1).end_setup().join().produce("e", to="in-0").fetch(4).commit(5)
    assert run.check(**FED).verdict == "invalid"


def test_a_seek_after_a_restart_is_not_blamed_on_a_filter_or_a_setting() -> None:
    run = fed().join().fetch().produce("a").commit(1).kill().join().fetch(3).produce("d").commit(4)
    [violation] = run.check().violations
    assert "went on at offset 3 of in-0, although its group had committed only offset 1" in violation.message


def test_a_write_after_a_restart_is_not_blamed_on_a_retry() -> None:
    [violation] = Run().produce("a").kill().produce("a").check().violations
    assert "after its restart" in violation.message


@pytest.mark.parametrize(
    ("calls_again", "waited_s", "stalls"), [(False, 820, False), (False, 900, True), (True, 820, True)]
)
def test_a_backoff_that_outlasts_a_refusal_is_no_stall(calls_again: bool, waited_s: int, stalls: bool) -> None:
    run = fed().join().fetch().commit(1).fault(500, RefuseCalls.name)
    for wait_s in (0, 140, 280, 100)[: 3 + calls_again]:
        call = {"instance": 0, "connection": 1, "cut": wait_s != 100}
        run.wait(wait_s).recorder.observe(run.now_us, DependencyCall.F, HOST, "db", call, None, None)
    assert ("ConsumerProgress" in run.wait(waited_s).check(**FED, recover_within_us=None).counts) == stalls


def test_a_consumer_with_offsets_in_its_database_is_not_told_to_keep_them_there() -> None:
    [violation] = fed().fetch().produce("a").kill().fetch(3).produce("d").check().violations
    assert violation.message.rstrip(".").endswith("instance 0 went on at offset 3 of in-0")
    assert "no offset was committed for that partition yet" in violation.message
