"""When GroupEventuallyConverges begins to count. The faults end at 10 s, and a group has 2 s to converge."""

import pytest
from written.checked_history import broken_rules, results_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.groups.convergence import Convergence
from fencepost.checkers.kafka.groups.told_assignments import ToldAssignments

SECOND = 1_000_000
RULE = "GroupEventuallyConverges"


def with_consumer(state: str) -> WrittenHistory:
    """The consumer has been in this state since 1 s. Its JoinGroup may take 12 s."""
    history = WrittenHistory(
        reports_rebalances=True,
        recovery_us={"groups": SECOND, "clients": SECOND},
        properties={"max.poll.interval.ms": "10000"},
    )
    partition = {"topic_id": "o", "partition": 0, "replicas": [11], "isr": [11], "leader": 11}
    history.applied(
        1,
        2,
        "two",
        (0, "TopicRecord", {"name": "__consumer_offsets", "topic_id": "o"}),
        (1, "PartitionRecord", {**partition, "leader_epoch": 0, "partition_epoch": 0}),
    )
    history.observe("consumer-state", 1001, consumer_state(state), "g", at_us=SECOND)
    return history


def consumer_state(state: str) -> dict[str, object]:
    return {"consumer": "0.1", "member": "a", "protocol": "classic", "topics": [], "state": state}


def heal(history: WrittenHistory) -> None:
    history.fault("heal", {"quiet_us": 10 * SECOND}, at_us=10 * SECOND)


def rules_at(history: WrittenHistory, second: int) -> list[str]:
    history.fault("quiet-end", {"nodes": {}}, at_us=second * SECOND)
    return broken_rules(history.header, history.recorder.events, Convergence)


@pytest.mark.parametrize(("member", "second", "expected"), [("a", 20, []), ("a", 22, [RULE]), ("b", 20, [RULE])])
def test_a_repeated_join_has_its_own_timeout(member, second, expected):
    history = with_consumer("joining")
    request = {"request": 1, "api": "join", "member": member, "instance": None}
    history.observe("group-request", 11, request, "g", at_us=9 * SECOND)
    heal(history)
    assert rules_at(history, second) == expected


@pytest.mark.parametrize(
    ("parts", "regex", "second", "expected"),
    [
        (["coordinator"], "t", 20, []),
        (["coordinator"], "t", 21, [RULE]),
        (["coordinator"], "", 20, [RULE]),
        (["controller"], "t", 20, [RULE]),
    ],
)
def test_only_kafkas_coordinator_gets_ten_seconds_to_resolve_a_regex(parts, regex, second, expected):
    history = with_consumer("subscribed")
    history.header.kafka_code = {"parts": parts}
    partition = {"topic_id": "t", "partition": 0, "replicas": [11], "isr": [11], "leader": 11}
    topic = (2, "TopicRecord", {"name": "t", "topic_id": "t"})
    history.applied(1, 4, "four", topic, (3, "PartitionRecord", {**partition, "leader_epoch": 0, "partition_epoch": 0}))
    history.observe("consumer-state", 1001, consumer_state("joined") | {"topics": ["t"]}, "g", at_us=2 * SECOND)
    request = {"request": 1, "api": "consumer-heartbeat", "member": "a", "instance": None, "regex": regex}
    history.observe("group-request", 11, request, "g", at_us=9 * SECOND)
    heal(history)
    assert rules_at(history, second) == expected


@pytest.mark.parametrize(("loaded", "second", "expected"), [(0, 15, []), (0, 17, [RULE]), (1, 15, [RULE])])
def test_a_new_coordinator_of_the_group_starts_the_sessions_again(loaded, second, expected):
    history = with_consumer("subscribed")
    heal(history)
    history.observe("coordinator-loaded", 11, {}, f"__consumer_offsets-{loaded}", at_us=14 * SECOND)
    assert rules_at(history, second) == expected


@pytest.mark.parametrize(("state", "expected"), [("joined", []), ("subscribed", [RULE])])
def test_a_group_that_was_only_slow_is_checked_again(state, expected):
    history = with_consumer("subscribed")
    history.header.slow = [[RULE, 15 * SECOND, None, "g", "That happened 1 s late"]]
    heal(history)
    history.observe("coordinator-loaded", 11, {}, "__consumer_offsets-1", at_us=15 * SECOND)
    history.observe("consumer-state", 1001, consumer_state("joined"), "g", at_us=16 * SECOND)
    history.observe("consumer-state", 1001, consumer_state(state), "g", at_us=17 * SECOND)
    assert rules_at(history, 20) == expected


@pytest.mark.parametrize("groups", [[], ["g", "g", "h"]])
def test_each_group_is_counted_in_a_run_whose_consumers_report_nothing(groups):
    history = WrittenHistory()
    for group in groups:
        history.client("ok", "poll", None, {"group": group, "records": {}})
    (result,) = results_of(history.header, history.recorder.events, Convergence, ToldAssignments)
    assert result.unchecked.get((RULE, "not-observed"), 0) == len({*groups})


@pytest.mark.parametrize(
    ("told", "seconds", "is_emptied", "is_broken"),
    [
        (["t-1"], 4, False, False),
        ([], 4, False, True),
        (["t-0", "t-1"], 4, False, True),
        ([], 1, False, False),
        ([], 4, True, False),
    ],
)
def test_consumers_that_report_nothing_own_what_they_were_told(told, seconds, is_emptied, is_broken):
    history = WrittenHistory(recovery_us={"groups": SECOND, "clients": SECOND})

    def exchange(second, api, member, asked, answered):
        request = {"request": 1, "api": api, "member": member, "instance": None, **asked}
        history.observe("group-request", 11, request, "g", at_us=second * SECOND)
        history.observe("group-response", 11, {"request": 1, **answered}, "g", at_us=second * SECOND)

    exchange(1, "sync", "a", {"assignment": {"a": ["t-0"], "b": ["t-1"]}}, {"assignment": ["t-0"]})
    exchange(1, "sync", "b", {}, {"assignment": told})
    if is_emptied:  # as after the deletion of the topic
        exchange(2, "sync", "a", {"assignment": {"a": [], "b": []}}, {"assignment": []})
    for member in "ab":
        history.observe("group-heartbeats", 1001, {"member": member, "sending": True}, "g")
    heal(history)
    for member in "ab":
        exchange(10 + seconds, "heartbeat", member, {}, {})
    assert broken_rules(history.header, history.recorder.events, ToldAssignments) == [RULE] * is_broken
    (result,) = results_of(history.header, history.recorder.events, ToldAssignments)
    assert result.unchecked.get((RULE, "not-observed"), 0) == is_emptied


@pytest.mark.parametrize(("effect", "expected"), [(None, [RULE]), ("other", [RULE]), ("t", []), ("replica", [])])
def test_a_partition_needs_an_owner_until_its_deletion_has_begun(effect, expected):
    history = with_consumer("joined")
    history.header.mode = "zk"
    partition = {"topic_id": "i", "partition": 0, "replicas": [11], "isr": [11], "leader": 11, "leader_epoch": 0}
    topic = (2, "TopicRecord", {"name": "t", "topic_id": "i"})
    history.applied(1, 4, "four", topic, (3, "PartitionRecord", partition | {"partition_epoch": 0}))
    history.observe("consumer-state", 1001, consumer_state("joined") | {"topics": ["t"]}, "g")
    for type_ in ("invoke", "info"):
        history.client(type_, "delete-topic", "t", {})
    if effect == "replica":
        history.observe("replica-stopped", 11, {"topic_id": "i", "deleted": True}, "t-0")
    elif effect:
        answer = {"session": 1, "xid": 1, "zxid": 1, "operation": "Create", "path": f"/admin/delete_topics/{effect}"}
        history.observe("zk-answered", 11, answer)
    heal(history)
    assert rules_at(history, 20) == expected
