"""Late closes, lost assignments, and commits that pass a record."""

import pytest
from written.application_history import HOST, SECOND_US
from written.driver_history import DriverRun

from fencepost.histories.event import INVOKE

LISTED = {"is_case": True, "calls": ["close", "on-lost"]}


def broken(run, **facts):
    return list(run.result(**LISTED | facts).counts)


def closing(run, timeout_ms):
    return run.say("call", method="close", is_endless=False, is_close=True, timeout_ms=timeout_ms)


def closed(run, timeout_ms, seconds, is_silent=False):
    return closing(run, timeout_ms).wait(seconds, is_silent).say("return", method="close", message=None)


def hit(run, kind, node, seconds=1):
    run.recorder.fault(run.now_us, kind, node, {"fault": 0, "nodes": [node], "duration_us": seconds * SECOND_US})
    return run


@pytest.mark.parametrize("role", ["producer", "consumer", "pipeline"])
def test_a_close_ends_within_its_timeout_also_under_a_fault(role):
    rule = f"{role.title()}Closes"
    assert broken(closed(DriverRun(role).fault(20), 1000, 5)) == [rule]
    assert broken(closing(DriverRun(role).fault(20), 1000).wait(5)) == [rule]
    timely = closed(DriverRun(role).fault(20), 1000, 4).result(**LISTED)
    assert (list(timely.counts), timely.compared[rule]) == ([], 1)


def test_the_time_of_the_machine_a_pause_or_a_callback_does_not_count():
    assert not broken(closed(DriverRun("consumer"), 1000, 9, is_silent=True))
    assert not broken(closed(hit(DriverRun("consumer"), "pause", HOST, 9), 1000, 9))
    assert closed(DriverRun("consumer"), 1000, 9).result("too slow", **LISTED).verdict == "unknown"
    assert not broken(closing(DriverRun("consumer"), 1000).call("commit").wait(9))
    quick_commit = closing(DriverRun("consumer"), 1000).call("commit").say("return", method="commit", message=None)
    assert broken(quick_commit.wait(9)) == ["ConsumerCloses"]


def test_without_a_timeout_a_producer_has_a_limit_only_if_it_is_idle():
    assert broken(closed(DriverRun("producer").deliver("a"), None, 14)) == ["ProducerCloses"]
    assert not broken(closed(DriverRun("producer"), None, 13))
    assert not broken(closed(DriverRun("producer"), None, 14), has_own_timeouts=True)
    assert not broken(closed(DriverRun("producer").send("a"), None, 14))


@pytest.mark.parametrize(("close_s", "down_s", "is_late"), [(34, 31, True), (33, 31, False), (34, 29, False)])
def test_without_a_timeout_a_consumer_must_not_wait_for_a_cluster_that_is_down(close_s, down_s, is_late):
    rules = broken(closed(DriverRun("consumer"), None, close_s), serving=[[0, False], [down_s * SECOND_US, True]])
    assert rules == (["ConsumerCloses"] if is_late else [])


@pytest.mark.parametrize(("closes", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_case_about_closing_needs_a_close(closes, verdict):
    run = DriverRun("producer").fault().wait(2).deliver("a").deliver("b", 1).deliver("c", 2)
    assert (closed(run, 1000, 0) if closes else run).result(**LISTED, must_close=True).verdict == verdict


def joining(run):
    value = {"instance": 0, "connection": 1, "client_id": "app", "broker": 1, "topics": ["fed"]}
    run.recorder.client(run.now_us, INVOKE, "app-join", 0, "consumers", value)
    return run


@pytest.mark.parametrize(
    ("before", "has_cause"),
    [
        (lambda run: run, False),
        (lambda run: hit(run, "kill", 1).poll(15), True),
        (lambda run: hit(run, "kill", 1).poll(17), False),
        (lambda run: hit(run, "pause", HOST), True),
        (lambda run: hit(run, "kill", HOST + 1), False),
        (lambda run: run.wait(3), True),
        (lambda run: run.wait(2), False),
        (lambda run: joining(run).poll(4), True),
        (lambda run: joining(run).poll(3), False),
        (lambda run: closing(run, None), True),
        (lambda run: closed(run, None, 0), False),
    ],
)
def test_a_lost_assignment_needs_a_cause(before, has_cause):
    run = before(DriverRun("consumer").poll(1)).say("rebalance", partitions=["fed-0"], is_assigned=False, is_lost=True)
    assert broken(run, facts={"hosts": [HOST, HOST + 1]}) == ([] if has_cause else ["AssignmentKept"])


def test_a_revocation_is_no_loss():
    assert not broken(DriverRun("consumer").poll(1).say("rebalance", partitions=["fed-0"], is_assigned=False))


@pytest.mark.parametrize(("offset", "rules"), [(2, []), (3, ["NoSkippedRecord"])])
def test_a_commit_passes_only_records_that_were_fetched(offset, rules):
    run = DriverRun("consumer").produce("ab", to="fed-0").fetch(of="fed-0").commit(offset, "consumers", of="fed-0")
    assert broken(run.produce("c", to="fed-0")) == rules
