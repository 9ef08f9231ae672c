"""A group's coordinator is compared with the requests that it got. Each test changes a correct run."""

from functools import cache

import pytest
from small_runs.group_runs import group_run, member
from written.checked_history import broken_rules, result_of, with_change

from fencepost.checkers.kafka.groups.classic_requests import ClassicRequests
from fencepost.checkers.kafka.groups.consumer_requests import ConsumerRequests
from fencepost.checkers.kafka.groups.coordinators import ConsumerGroupStates
from fencepost.checkers.kafka.groups.sessions import Sessions
from fencepost.checkers.kafka.offsets.commit_requests import CommitRequests
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.event import Event
from fencepost.model.broker.groups.loader import GroupLoader

FOLLOWS, TRUE, SPURIOUS = "GroupFollowsRequests", "GroupResponseIsTrue", "NoSpuriousMemberFencing"
STALE = "CommittedOffsetNeverOverwrittenByStaleGeneration"
REQUEST, RESPONSE = "group-request", "group-response"


@cache
def run(protocol: str) -> Execution:
    """A second consumer joins and leaves. The first commits, and crashes at 3.5 s."""
    return group_run(
        {"group.protocol": protocol, "enable.auto.commit": "true"},
        member(1, 0, "subscribe"),
        member(1.8, 0),
        member(1.9, 0, "commit-offsets"),
        member(2, 1, "subscribe"),
        member(2.7, 0),
        member(2.8, 0, "commit-offsets"),
        member(3, 1, "unsubscribe"),
        member(3.5, 0, "subscribe", restart="crash"),
    )


def broken(protocol: str, events: list[Event]) -> set[str]:
    return {*broken_rules(run(protocol).header, events, ClassicRequests, ConsumerRequests, Sessions, CommitRequests)}


def answer_to(protocol: str, api: str) -> dict:
    """Return the fields that select the response to the last such request that has succeeded."""
    events = run(protocol).recorder.events
    asked = {one.value["request"] for one in events if one.f == REQUEST and one.value["api"] == api}
    answered = [one.value["request"] for one in events if one.f == RESPONSE and one.error is None]
    return {"request": max(asked.intersection(answered))}


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_correct_run_breaks_no_rule(protocol):
    assert broken(protocol, run(protocol).recorder.events) == set()


@pytest.mark.parametrize(
    ("protocol", "f", "having", "change", "rule"),
    [
        ("classic", REQUEST, "heartbeat", {"generation": 0}, TRUE),
        ("classic", REQUEST, "heartbeat", {"member": "other"}, TRUE),
        ("classic", RESPONSE, "heartbeat", {"error": "ILLEGAL_GENERATION"}, SPURIOUS),
        ("classic", REQUEST, "join", {"topics": ["other"]}, TRUE),
        ("classic", RESPONSE, "join", {"generation": 1}, TRUE),
        ("classic", RESPONSE, "join", {"leader": "other"}, TRUE),
        ("classic", RESPONSE, "sync", {"assignment": ["other-0"]}, TRUE),
        ("classic", "group-assignment", {}, {"assignment": {}}, FOLLOWS),
        ("classic", REQUEST, "leave", {"member": "other"}, FOLLOWS),
        ("classic", "group-member-removed", {"why": "left"}, {"member": "other"}, TRUE),
        ("classic", "offset-commit-accepted", {}, {"member": "other"}, STALE),
        ("classic", REQUEST, "commit", {"offsets": {"orders-0": 9}}, "CommitAppendedAsSent"),
        ("classic", "group-member-expired", {}, {"waited_us": 1}, "NoEarlyTimeout"),
        ("consumer", REQUEST, "consumer-heartbeat", {"generation": 99}, TRUE),
        ("consumer", REQUEST, "consumer-heartbeat", {"topics": ["other"]}, TRUE),
        ("consumer", RESPONSE, "consumer-heartbeat", {"generation": 99}, TRUE),
        ("consumer", RESPONSE, "consumer-heartbeat", {"assignment": ["other@1-0"]}, TRUE),
        ("consumer", RESPONSE, "commit", {"error": "UNKNOWN_MEMBER_ID"}, SPURIOUS),
        ("consumer", REQUEST, {"generation": -1}, {"generation": -2}, FOLLOWS),
    ],
)
def test_a_difference_breaks_a_rule(protocol, f, having, change, rule):
    having = answer_to(protocol, having) if isinstance(having, str) else having
    assert rule in broken(protocol, with_change(run(protocol).recorder.events, f, having, change))


def test_a_partition_is_released_only_when_its_owner_has_confirmed_that():
    events = [
        one._replace(value={**one.value, "owned": None}) if one.f == REQUEST and one.value["generation"] > 0 else one
        for one in run("consumer").recorder.events
    ]
    assert FOLLOWS in broken("consumer", events)


def test_a_member_of_a_generation_has_joined_again():
    events = [
        one._replace(value={**one.value, "member": ""}) if one.f == REQUEST and one.value["api"] == "join" else one
        for one in run("classic").recorder.events
    ]
    assert FOLLOWS in broken("classic", events)


def test_an_assignment_is_committed_before_it_is_given_out():
    events = [one for one in run("classic").recorder.events if one.f != "high-watermark"]
    assert "DecidedBeforeUsed" in broken("classic", events)


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_silent_member_must_be_removed(protocol):
    events = run(protocol).recorder.events
    expiry = next(one for one in events if one.f == "group-member-expired")
    late = expiry._replace(time_us=expiry.time_us + 1_000_000)
    assert broken(protocol, [*(one for one in events if one.time_us < expiry.time_us), late]) == {"SilentMemberRemoved"}


@pytest.mark.parametrize("reason", ["tight-timing", "postponed-by-fault"])
def test_a_late_removal_is_counted_under_simulated_work_or_below_the_minimum_isr(reason):
    events, header = run("classic").recorder.events, run("classic").header
    expiry = next(one for one in events if one.f == "group-member-expired")
    events = [*(one for one in events if one.time_us < expiry.time_us), expiry._replace(time_us=expiry.time_us + 10**6)]
    if reason == "tight-timing":
        header = {**header, "properties": {**header["properties"], "fencepost.work.request.ms": "1"}}
    else:
        events = [
            one._replace(value={**one.value, "min_isr": 9}) if "min_isr" in (one.value or ()) else one for one in events
        ]
    result = result_of(header, events, Sessions)
    assert (result.violations, result.unchecked) == ([], {("SilentMemberRemoved", reason): 1})


@pytest.mark.parametrize(
    ("change", "earlier", "is_caught"),
    [
        ({"topics": [], "regex": "o.*"}, None, False),
        ({"topics": ["other"], "regex": "o.*"}, None, True),
        ({"topics": []}, "another member", True),
        ({"topics": []}, "removed", True),
        ({"topics": []}, "kept", False),
    ],
)
def test_a_regular_expression_explains_only_further_topics_of_its_member(change, earlier, is_caught):
    events = list(run("consumer").recorder.events)
    answered = {one.value["request"] for one in events if one.f == RESPONSE and one.error is None}
    requests = [one for one in events if one.f == REQUEST and one.value["request"] in answered]
    beats = [one for one in requests if one.value["api"] == "consumer-heartbeat" and one.value["generation"] > 0]
    own = [one for one in beats if one.value["member"] == beats[0].value["member"]]
    changes = [(own[-1], change)]
    if earlier == "another member":
        changes.append((next(one for one in beats if one not in own), {"regex": "o.*"}))
    elif earlier is not None:
        changes += [(own[0], {"regex": "o.*"}), (own[1], {"regex": "" if earlier == "removed" else None})]
    for event, fields in changes:
        events[event.index] = event._replace(value={**event.value, **fields})
    result = result_of(run("consumer").header, events, ConsumerRequests)
    assert (TRUE in result.counts, bool(result.unchecked)) == (is_caught, not is_caught)


@pytest.mark.parametrize(("limit", "rules"), [("1", []), ("2", [SPURIOUS]), (None, [SPURIOUS])])
def test_only_a_full_group_refuses_a_new_member(limit, rules):
    events, header = run("consumer").recorder.events, run("consumer").header
    group = next(one for one in events if one.f == "consumer-group-changed" and one.value["members"])
    value = {"member": "new", "instance": None, "owned": None}
    refusal = group._replace(
        f="member-refused", value=value, error="GROUP_MAX_SIZE_REACHED", epochs={"member_epoch": 0}
    )
    header = {**header, "properties": {"group.consumer.max.size": limit} if limit else {}}
    assert broken_rules(header, [*events[: group.index + 1], refusal], ConsumerGroupStates) == rules


@pytest.mark.parametrize(("early_us", "rules"), [(1000, set()), (1001, {"OffsetKeptForRetention"})])
def test_an_offset_expires_only_after_its_retention(early_us, rules):
    events, header = run("consumer").recorder.events, run("consumer").header
    commit = next(one for one in events if one.f == "offset-commit-accepted")
    value = {"of": min(commit.value["offsets"]), "partition": commit.value["partition"], "record_offset": 99}
    at_us = commit.time_us + header["timing"]["offsets_retention_us"] - early_us
    expiry = commit._replace(f="offset-expired", value=value, time_us=at_us)
    assert {*broken_rules(header, [*events[: commit.index + 1], expiry], CommitRequests)} == rules


@pytest.mark.parametrize(
    ("after", "partition", "rules"),
    [
        ("group-generation", "other-0", {"OffsetInUseNeverExpires"}),
        ("group-assignment", "orders-9", {"OffsetInUseNeverExpires"}),
        ("group-assignment", "other-0", set()),
    ],
)
def test_an_offset_expires_only_in_a_stable_group_that_does_not_read_its_topic(after, partition, rules):
    events, header = run("classic").recorder.events, run("classic").header
    last = next(one for one in events if one.f == after)
    expiry = last._replace(f="offset-expired", value={"of": partition, "partition": "", "record_offset": 99})
    assert {*broken_rules(header, [*events[: last.index + 1], expiry], ClassicRequests)} == rules


@pytest.mark.parametrize("refuses", [True, False])
def test_a_removal_is_not_due_while_a_raised_minimum_isr_refuses_its_record(monkeypatch, refuses):
    """Coordinators refuse the append only before 4.0."""
    monkeypatch.setattr(GroupLoader, "needs_min_isr_to_append", lambda _: refuses)
    raised = {"f": "alter-broker-config", "key": "default", "name": "min.insync.replicas", "value": "3"}
    execution = group_run(
        {"group.protocol": "consumer"},
        member(1, 0, "subscribe"),
        member(1.8, 0),
        member(3, 0, "subscribe", restart="crash", group="other"),
        {"at_us": 3_200_000, "client": 2, **raised},
        faults=[{"kind": "shutdown", "at_us": 700_000, "duration_us": 7_300_000, "target": "broker 3"}],
    )
    result = result_of(execution.header, execution.recorder.events, Sessions)
    assert not result.violations
    assert (("SilentMemberRemoved", "postponed-by-fault") in result.unchecked) == refuses


def test_a_heartbeat_is_judged_by_the_group_at_its_arrival():
    """Its response may wait for earlier writes. Here another member's JoinGroup arrives meanwhile."""
    events = run("classic").recorder.events
    asked = next(one for one in events if one.f == REQUEST and one.value["api"] == "heartbeat")
    answer = events[asked.index + 1]
    join = asked._replace(value={**asked.value, "request": 999, "api": "join", "member": ""})

    def rules(*last: Event) -> list[str]:
        numbered = [one._replace(index=index) for index, one in enumerate(last, asked.index)]
        return broken_rules(run("classic").header, [*events[: asked.index], *numbered], ClassicRequests)

    assert (answer.f, answer.error) == (RESPONSE, None)
    assert rules(asked, join, answer) == []
    assert rules(join, asked, answer) == [TRUE]
