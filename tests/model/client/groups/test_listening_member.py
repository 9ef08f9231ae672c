"""How consumers give up and take partitions, with each protocol and assignor."""

import pytest
from small_runs.group_runs import group_run, member

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.simulation.execution import Execution

NEW, AUTO_COMMIT = {"group.protocol": "consumer"}, {"enable.auto.commit": "true"}
STRATEGY = "partition.assignment.strategy"
STYLES = {"consumer": NEW, "cooperative": {STRATEGY: "cooperative-sticky"}, "eager": {STRATEGY: "range"}}


def changes(run: Execution, consumer: str) -> list[tuple[str, int]]:
    assert not [one for result in run_checkers(run.header, run.recorder.events) for one in result.violations]
    return [
        (event.value["how"], len(event.value["partitions"]))
        for event in run.recorder.events
        if event.f == "consumer-rebalanced" and event.value["consumer"] == consumer and event.value["partitions"]
    ]


@pytest.mark.parametrize(
    ("style", "expected"),
    [("consumer", [("revoked", 1)]), ("cooperative", [("revoked", 1)]), ("eager", [("revoked", 2), ("assigned", 1)])],
)
def test_a_second_member_gets_a_partition_and_repeats_nothing(style, expected):
    run = group_run(
        STYLES[style] | AUTO_COMMIT,
        member(1, 0, "subscribe"),
        member(3, 0),
        member(3.1, 1, "subscribe"),
        member(5, 0),
        member(5, 1),
    )
    assert (changes(run, "0.1"), changes(run, "1.1")) == ([("assigned", 2), *expected], [("assigned", 1)])
    polls = [event.value["records"] for event in run.recorder.events if (event.f, event.type) == ("poll", "ok")]
    assert list(map(len, polls)) == [2, 0, 0]


@pytest.mark.parametrize("style", ["consumer", "cooperative"])
def test_a_member_that_stops_polling_loses_its_partitions_and_returns(style):
    run = group_run(
        STYLES[style] | {"max.poll.interval.ms": "10000"}, member(1, 0, "subscribe"), member(3, 0, busy_us=2_000_000)
    )
    assert changes(run, "0.1") == [("assigned", 2), ("lost", 2), ("assigned", 2)]


def test_a_second_consumer_with_the_same_instance_id_fails():
    run = group_run(NEW, member(1, 0, "subscribe", instance="a"), member(3, 1, instance="a"))
    assert [event.error for event in run.recorder.events if (event.f, event.type) == ("poll", "fail")] == [
        "UNRELEASED_INSTANCE_ID"
    ]
    assert changes(run, "0.1") == [("assigned", 2)]
