"""The consumer: membership, positions, and commits with a possibly stale generation."""

from typing import Any

import pytest
from model_parts.scripted_brokers import REFUSED, ScriptedClient

from fencepost.histories.event import Event
from fencepost.model.client.client_node import ClientNode
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.protocol import errors, group
from fencepost.model.protocol.data import (
    FetchRequest,
    FetchResponse,
    OffsetsForLeaderEpochRequest,
    OffsetsForLeaderEpochResponse,
)
from fencepost.model.protocol.records import Record

SECOND = 1_000_000


def consume(f: str, at_us: int = 0, **fields: Any) -> dict[str, Any]:
    return {"at_us": at_us, "f": f, "group": "billing", "topics": ["orders"], "instance": None, **fields}


def completions(events: list[Event]) -> list[tuple[str, str, str | None]]:
    return [(event.type, event.f, event.error) for event in events if event.type != "invoke"]


def test_a_poll_joins_reads_and_a_commit_names_what_was_read() -> None:
    setup = ScriptedClient([consume("poll"), consume("commit-offsets", SECOND)])
    poll, commit = [event for event in setup.run_until(2 * SECOND) if event.type == "ok"]
    assert poll.value == {"group": "billing", "records": {"orders-0": [[0, "p1-0"], [1, "p1-1"]]}}
    assert setup.broker.assignment == (("orders", 0), ("orders", 1))
    assert (commit.key, commit.epochs) == ("billing", {"coordinator_epoch": 5})
    assert commit.value == {
        "offsets": {"orders-0": 2},
        "member": "m1",
        "generation": 1,
        "record_offset": 40,
        "partition": "__consumer_offsets-1",
    }
    assert [fetch.current_leader_epoch for fetch in setup.broker.of(FetchRequest)] == [3, 3]


def test_a_poll_names_the_partitions_that_it_did_not_reach() -> None:
    setup = ScriptedClient([consume("poll")])
    setup.broker.leaders = {"orders": ("orders@1", [(1, 3), (-1, 3)])}
    assert setup.run_until(SECOND)[-1].value["unreached"] == ["orders-1"]


def test_a_new_member_reads_on_from_the_committed_offset() -> None:
    setup = ScriptedClient([consume("poll")])
    setup.broker.committed[("orders", 0)] = 1
    assert setup.run_until(SECOND)[-1].value["records"] == {"orders-0": [[1, "p1-1"]]}


def test_a_position_out_of_range_begins_again_at_the_log_start() -> None:
    setup = ScriptedClient([consume("poll"), consume("poll", SECOND)])
    setup.broker.leaders = {"orders": ("orders@1", [(1, 3)])}
    setup.broker.committed[("orders", 0)] = 9
    setup.broker.answers[FetchRequest] = [FetchResponse(errors.OFFSET_OUT_OF_RANGE, 2, 1)]
    first, second = [event for event in setup.run_until(3 * SECOND) if event.type == "ok"]
    assert first.value["records"] == {}
    assert second.value["records"] == {"orders-0": [[1, "p1-1"]]}


def test_a_consumer_rereads_from_the_truncation_offset() -> None:
    """KIP-320: the new leader has other records at the offsets that the consumer has read."""
    setup = ScriptedClient(
        [consume("poll"), consume("commit-offsets", SECOND), consume("poll", 2 * SECOND), consume("poll", 3 * SECOND)]
    )
    setup.broker.leaders = {"orders": ("orders@1", [(1, 3)])}
    setup.run_until(2 * SECOND - 1)
    assert setup.broker.read_in == {("orders", 0): 3}
    assert setup.broker.of(OffsetsForLeaderEpochRequest) == []
    setup.broker.leaders = {"orders": ("orders@1", [(1, 4)])}
    setup.client.metadata.forget_leader("orders", 0)
    setup.broker.logs["orders", 0] = (Record(0, 3, None, "p1-0"), Record(1, 4, None, "p9-9"))
    setup.broker.answers[OffsetsForLeaderEpochRequest] = [OffsetsForLeaderEpochResponse(None, 3, 1)]
    assert setup.run_until(3 * SECOND - 1)[-1].value["records"] == {"orders-0": [[1, "p9-9"]]}
    setup.run_until(4 * SECOND)
    assert [
        (asked.current_leader_epoch, asked.leader_epoch) for asked in setup.broker.of(OffsetsForLeaderEpochRequest)
    ] == [(4, 3)], "once for each leader epoch"


def test_a_committed_offset_is_validated_and_an_unknown_epoch_resets_it() -> None:
    setup = ScriptedClient([consume("poll")])
    setup.broker.leaders = {"orders": ("orders@1", [(1, 3)])}
    setup.broker.committed["orders", 0], setup.broker.read_in["orders", 0] = 2, 2
    setup.broker.answers[OffsetsForLeaderEpochRequest] = [OffsetsForLeaderEpochResponse(None, -1, -1)]
    assert setup.run_until(SECOND)[-1].value["records"] == {"orders-0": [[0, "p1-0"], [1, "p1-1"]]}


def test_a_leader_older_than_the_committed_offset_does_not_reset_it() -> None:
    setup = ScriptedClient([consume("poll"), consume("poll", SECOND)])
    setup.broker.leaders = {"orders": ("orders@1", [(1, 2)])}
    setup.broker.committed["orders", 0], setup.broker.read_in["orders", 0] = 1, 3
    setup.broker.answers[OffsetsForLeaderEpochRequest] = [
        OffsetsForLeaderEpochResponse(None, -1, -1),
        OffsetsForLeaderEpochResponse(None, 3, 2),
    ]
    assert setup.run_until(SECOND - 1)[-1].value["records"] == {}
    setup.broker.leaders = {"orders": ("orders@1", [(1, 3)])}
    assert setup.run_until(2 * SECOND)[-1].value["records"] == {"orders-0": [[1, "p1-1"]]}


def test_the_backoff_grows_while_no_coordinator_is_found() -> None:
    """KIP-580."""
    setup = ScriptedClient([consume("poll")])
    setup.broker.answers[group.FindCoordinatorRequest] = [
        group.FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE)
    ] * 20
    setup.run_until(SECOND)
    asked = len(setup.broker.of(group.FindCoordinatorRequest))
    assert 3 <= asked <= 5, "after 100, 200 and 400 ms"


def test_records_that_a_poll_did_not_return_are_read_again() -> None:
    setup = ScriptedClient([consume("poll"), consume("commit-offsets", 20 * SECOND), consume("poll", 21 * SECOND)])
    setup.broker.logs[("orders", 1)] = (Record(0, 3, None, "p1-2"),)
    setup.broker.silent_on = ("orders", 1)
    assert completions(setup.run_until(15 * SECOND)) == [("fail", "poll", errors.TIMED_OUT)]
    setup.broker.silent_on = None
    events = setup.run_until(30 * SECOND)
    assert [event.f for event in events if event.type == "invoke"] == ["poll", "poll"], "nothing to commit yet"
    assert sorted(events[-1].value["records"]) == ["orders-0", "orders-1"]


def test_a_commit_with_nothing_to_commit_is_never_invoked() -> None:
    setup = ScriptedClient([consume("commit-offsets")])
    assert setup.run_until(SECOND) == []
    assert setup.client.idle


def test_a_commit_is_sent_once_and_an_indeterminate_one_ends_the_membership() -> None:
    setup = ScriptedClient(
        [
            consume("poll"),
            consume("commit-offsets", SECOND),
            consume("commit-offsets", 2 * SECOND),
            consume("poll", 3 * SECOND),
        ]
    )
    setup.broker.answers[group.OffsetCommitRequest] = [group.OffsetCommitResponse(errors.COORDINATOR_NOT_AVAILABLE)]
    events = setup.run_until(5 * SECOND)
    assert completions(events) == [
        ("ok", "poll", None),
        ("info", "commit-offsets", errors.COORDINATOR_NOT_AVAILABLE),
        ("ok", "poll", None),
    ]
    assert events[-1].process == 8
    assert len(setup.broker.of(group.OffsetCommitRequest)) == 1
    assert [request.member_id for request in setup.broker.of(group.JoinGroupRequest)] == ["", ""]


def test_a_commit_without_a_coordinator_is_never_sent() -> None:
    setup = ScriptedClient([consume("poll"), consume("commit-offsets", SECOND)])
    setup.run_until(SECOND // 2)
    setup.broker.answers[group.FindCoordinatorRequest] = [
        group.FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE)
    ] * 20_000
    setup.broker.answers[group.GroupHeartbeatRequest] = [group.GroupResponse(errors.NOT_COORDINATOR)]
    setup.client.coordinators.note_answer("billing", 1, errors.NOT_COORDINATOR)
    events = setup.run_until(2 * SECOND + setup.client.config.default_api_timeout_us)
    assert completions(events)[-1] == ("fail", "commit-offsets", errors.NEVER_SENT)
    assert events[-1].process == 2


def test_a_partly_refused_commit_records_the_committed_offsets() -> None:
    refused = {"clicks": errors.TOPIC_AUTHORIZATION_FAILED}
    both = ["orders", "clicks"]
    setup = ScriptedClient(
        [consume("poll", topics=both), *(consume("commit-offsets", SECOND, topics=both) for _ in range(2))]
    )
    setup.broker.logs[("clicks", 1)] = setup.broker.logs[("orders", 0)]
    setup.broker.answers[group.OffsetCommitRequest] = [
        group.OffsetCommitResponse(None, 5, 40, "__consumer_offsets-1", refused),
        group.OffsetCommitResponse(None, refused={**refused, "orders": errors.TOPIC_AUTHORIZATION_FAILED}),
    ]
    invocation, partly, _, none = setup.run_until(2 * SECOND)[-4:]
    assert invocation.value["offsets"] == {"clicks-1": 2, "orders-0": 2}
    assert (partly.type, partly.value["offsets"], partly.value["refused"]) == ("ok", {"orders-0": 2}, refused)
    assert (none.type, none.error) == ("fail", errors.TOPIC_AUTHORIZATION_FAILED)


# --- stale membership -------------------------------------------------------------------------------------------------


def test_a_busy_consumer_sends_heartbeats_and_stays_a_member() -> None:
    config = ClientConfig()
    busy_us = 2 * config.session_timeout_us
    setup = ScriptedClient([consume("poll", busy_us=busy_us), consume("commit-offsets", 1)])
    setup.run_until(busy_us - SECOND)
    assert len(setup.broker.of(group.GroupHeartbeatRequest)) >= busy_us // config.heartbeat_interval_us - 1
    events = setup.run_until(busy_us + SECOND)
    assert completions(events)[-1] == ("ok", "commit-offsets", None)


@pytest.mark.parametrize(("instance", "goodbyes"), [(None, 1), ("i1", 0)])
def test_a_consumer_that_does_not_poll_for_max_poll_interval_ms_leaves(instance: str | None, goodbyes: int) -> None:
    config = ClientConfig()
    setup = ScriptedClient(
        [
            consume("poll", busy_us=config.max_poll_interval_us + 10 * SECOND, instance=instance),
            consume("commit-offsets", 1, instance=instance),
        ]
    )
    setup.run_until(config.max_poll_interval_us)
    assert setup.broker.of(group.LeaveGroupRequest) == []
    setup.run_until(config.max_poll_interval_us + 20 * SECOND)
    assert len(setup.broker.of(group.LeaveGroupRequest)) == goodbyes, "a static member only stops its heartbeats"
    last_us = len(setup.broker.of(group.GroupHeartbeatRequest))
    setup.run_until(config.max_poll_interval_us + 60 * SECOND)
    assert len(setup.broker.of(group.GroupHeartbeatRequest)) == last_us
    assert setup.broker.of(group.OffsetCommitRequest) == [], "it knows that it is no member"


def test_a_paused_client_commits_under_its_old_generation_when_it_resumes() -> None:
    setup = ScriptedClient([consume("poll"), consume("commit-offsets", 2 * SECOND)])
    setup.run_until(SECOND)
    setup.client.pause()
    setup.run_until(100 * SECOND)
    setup.client.resume()
    setup.run_until(101 * SECOND)
    assert [request.generation for request in setup.broker.of(group.OffsetCommitRequest)] == [1]


def test_an_idle_member_rejoins_with_its_id_when_a_heartbeat_reports_a_rebalance() -> None:
    interval_us = ClientConfig().heartbeat_interval_us
    setup = ScriptedClient([consume("poll")])
    setup.run_until(SECOND)
    setup.broker.answers[group.GroupHeartbeatRequest] = [group.GroupResponse(errors.REBALANCE_IN_PROGRESS)]
    setup.run_until(interval_us + SECOND)
    assert [request.member_id for request in setup.broker.of(group.JoinGroupRequest)] == ["", "m1"]


def test_a_busy_member_commits_with_its_old_generation_and_rejoins_at_its_next_poll() -> None:
    interval_us = ClientConfig().heartbeat_interval_us
    setup = ScriptedClient(
        [
            consume("poll", busy_us=interval_us + SECOND),
            consume("commit-offsets", interval_us + SECOND),
            consume("poll", interval_us + SECOND),
        ]
    )
    setup.run_until(SECOND)
    setup.broker.answers[group.GroupHeartbeatRequest] = [group.GroupResponse(errors.REBALANCE_IN_PROGRESS)]
    setup.run_until(interval_us + 3 * SECOND)
    assert [request.generation for request in setup.broker.of(group.OffsetCommitRequest)] == [1], "the old generation"
    assert [request.member_id for request in setup.broker.of(group.JoinGroupRequest)] == ["", "m1"]


def test_heartbeats_follow_the_group_to_its_new_coordinator_without_joining_again() -> None:
    interval_us = ClientConfig().heartbeat_interval_us
    setup = ScriptedClient([consume("poll")], brokers=2)
    for broker in setup.brokers:
        broker.coordinator = 1
    setup.run_until(SECOND)
    for broker in setup.brokers:
        broker.coordinator = 2
    setup.brokers[0].answers[group.GroupHeartbeatRequest] = [group.GroupResponse(errors.NOT_COORDINATOR)]
    setup.run_until(3 * interval_us)
    heartbeats = setup.brokers[1].of(group.GroupHeartbeatRequest)
    assert len(heartbeats) >= 1
    assert {(request.member_id, request.generation) for request in heartbeats} == {("m1", 1)}
    assert sum(len(broker.of(group.JoinGroupRequest)) for broker in setup.brokers) == 1


def test_a_member_that_was_removed_comes_back_as_another_one() -> None:
    interval_us = ClientConfig().heartbeat_interval_us
    setup = ScriptedClient(
        [consume("poll"), consume("commit-offsets", interval_us + SECOND), consume("poll", interval_us + SECOND)]
    )
    setup.run_until(SECOND)
    setup.broker.answers[group.GroupHeartbeatRequest] = [group.GroupResponse(errors.UNKNOWN_MEMBER_ID)]
    setup.run_until(interval_us + 3 * SECOND)
    assert setup.broker.of(group.OffsetCommitRequest) == [], "it knows that it has no generation"
    assert [request.member_id for request in setup.broker.of(group.JoinGroupRequest)] == ["", ""]


def test_a_join_goes_on_in_the_background_and_the_next_poll_waits_for_it() -> None:
    setup = ScriptedClient([consume("poll"), consume("poll", 20 * SECOND)])
    setup.broker.answers[group.JoinGroupRequest] = [None]
    events = setup.run_until(21 * SECOND)
    assert completions(events) == [("fail", "poll", errors.TIMED_OUT)]
    assert len(setup.broker.of(group.JoinGroupRequest)) == 1


def test_a_static_member_that_is_fenced_fails_its_poll_and_takes_over_at_the_next() -> None:
    setup = ScriptedClient([consume("poll", instance="i1"), consume("poll", SECOND, instance="i1")])
    setup.broker.answers[group.JoinGroupRequest] = [group.JoinGroupResponse(errors.FENCED_INSTANCE_ID)]
    events = setup.run_until(3 * SECOND)
    assert completions(events) == [("fail", "poll", errors.FENCED_INSTANCE_ID), ("ok", "poll", None)]
    assert [request.instance_id for request in setup.broker.of(group.JoinGroupRequest)] == ["i1", "i1"]


def test_a_restarted_consumer_leaves_the_group_unless_it_crashed() -> None:
    setup = ScriptedClient(
        [consume("poll"), consume("poll", SECOND, restart="leave"), consume("poll", 2 * SECOND, restart="crash")]
    )
    setup.run_until(3 * SECOND)
    assert [request.member_id for request in setup.broker.of(group.LeaveGroupRequest)] == ["m1"]
    assert [request.member_id for request in setup.broker.of(group.JoinGroupRequest)] == ["", "", ""]


def test_a_static_member_never_sends_leave_group() -> None:
    setup = ScriptedClient([consume("poll", instance="i1"), consume("poll", SECOND, restart="leave", instance="i1")])
    setup.run_until(2 * SECOND)
    assert setup.broker.of(group.LeaveGroupRequest) == []


# --- other operations -------------------------------------------------------------------------------------------------


def test_subscribe_records_the_assignment() -> None:
    ok = ScriptedClient([consume("subscribe")]).run_until(SECOND)[-1]
    assert (ok.type, ok.key, ok.epochs) == ("ok", "billing", {"generation": 1})
    assert ok.value == {"topics": ["orders"], "assignment": ["orders-0", "orders-1"], "member": "m1"}


def test_a_subscription_without_an_answer_is_in_doubt_and_a_refused_one_is_not() -> None:
    doubtful = ScriptedClient([consume("subscribe")])
    doubtful.broker.answers[group.SyncGroupRequest] = [None] * 9
    assert completions(doubtful.run_until(100 * SECOND)) == [("info", "subscribe", errors.TIMED_OUT)]
    refused = ScriptedClient([consume("subscribe")])
    refused.broker.answers[group.JoinGroupRequest] = [group.JoinGroupResponse(errors.GROUP_AUTHORIZATION_FAILED)]
    assert completions(refused.run_until(SECOND)) == [("fail", "subscribe", errors.GROUP_AUTHORIZATION_FAILED)]


def test_a_denied_find_coordinator_fails_at_once_and_the_administrator_is_allowed() -> None:
    for operation in (consume("subscribe"), consume("poll"), fetch_offsets()):
        setup = ScriptedClient([operation])
        setup.broker.answers[group.FindCoordinatorRequest] = [
            group.FindCoordinatorResponse(errors.GROUP_AUTHORIZATION_FAILED)
        ]
        assert completions(setup.run_until(SECOND)) == [("fail", operation["f"], errors.GROUP_AUTHORIZATION_FAILED)]
        assert len(setup.broker.of(group.FindCoordinatorRequest)) == 1
    setup = ScriptedClient([fetch_offsets("final-offsets")])
    setup.run_until(SECOND)
    asked = [request.principal for request in setup.broker.of(group.FindCoordinatorRequest)]
    assert asked == [request.principal for request in setup.broker.of(group.OffsetFetchRequest)] != ["User:client0"]


def test_partitions_are_assigned_to_the_subscribers_of_their_topic() -> None:
    setup = ScriptedClient([consume("poll", topics=["clicks", "orders"])])
    setup.broker.answers[group.JoinGroupRequest] = [
        group.JoinGroupResponse(None, 1, "m1", "m1", (("m2", ("orders",)), ("m1", ("clicks", "orders"))))
    ]
    setup.run_until(SECOND)
    assert dict(setup.broker.of(group.SyncGroupRequest)[0].assignments) == {
        "m1": (("clicks", 0), ("clicks", 1), ("orders", 0)),
        "m2": (("orders", 1),),
    }


def fetch_offsets(f: str = "fetch-offsets", **fields: Any) -> dict[str, Any]:
    return {"f": f, "group": "billing", "partitions": [["orders", 0], ["orders", 1]], **fields}


def test_committed_offsets_are_asked_for_until_the_coordinator_answers() -> None:
    setup = ScriptedClient([fetch_offsets(require_stable=False)])
    setup.broker.committed[("orders", 1)] = 4
    setup.broker.answers[group.OffsetFetchRequest] = [
        group.OffsetFetchResponse(errors.COORDINATOR_LOAD_IN_PROGRESS),
        REFUSED,
        group.OffsetFetchResponse(errors.UNSTABLE_OFFSET_COMMIT),
    ]
    invoke, ok = setup.run_until(SECOND)
    assert invoke.value == {"partitions": ["orders-0", "orders-1"], "require_stable": False}
    assert (ok.value["offsets"], ok.epochs) == ({"orders-0": -1, "orders-1": 4}, {"coordinator_epoch": 5})
    assert len(setup.broker.of(group.OffsetFetchRequest)) == 4


def test_the_final_offsets_are_read_as_an_administrator() -> None:
    setup = ScriptedClient([fetch_offsets(), fetch_offsets("final-offsets")])
    setup.run_until(SECOND)
    assert [r.principal for r in setup.broker.of(group.OffsetFetchRequest)] == ["User:client2", "User:admin"]


def test_unanswered_reads_fail_in_time() -> None:
    setup = ScriptedClient([fetch_offsets()])
    setup.broker.answers[group.OffsetFetchRequest] = [None] * 99
    limit_us = setup.client.config.default_api_timeout_us
    assert completions(setup.run_until(limit_us)) == [("fail", "fetch-offsets", errors.TIMED_OUT)]


def test_clients_of_one_seed_behave_alike() -> None:
    operations = [consume("poll"), consume("commit-offsets", SECOND)]
    first, second = ScriptedClient(operations, brokers=2), ScriptedClient(operations, brokers=2)
    assert isinstance(first.client, ClientNode)
    assert first.run_until(5 * SECOND) == second.run_until(5 * SECOND)


def test_a_member_says_that_it_sends_heartbeats_again_after_a_refused_one() -> None:
    setup = ScriptedClient([consume("poll")])
    setup.broker.answers[group.GroupHeartbeatRequest] = [group.GroupResponse(errors.GROUP_AUTHORIZATION_FAILED)]
    setup.run_until(3 * ClientConfig().heartbeat_interval_us)
    events = setup.recorder.events
    assert [one.value["sending"] for one in events if one.f == "group-heartbeats"] == [True, False, True]
