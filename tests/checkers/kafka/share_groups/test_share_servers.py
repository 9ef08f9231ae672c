"""Each rule of simulated share groups holds in a run, and breaks if one guard of the model or one event is wrong."""

import pytest
from written.checked_history import broken_rules, with_change
from written.share_history import OF_SIMULATION, at, simulated

from fencepost.model.broker.share.coordinator import ShareCoordinator
from fencepost.model.broker.share.partition import SharePartition

EARLIEST = at(700, "alter-group-config", name="share.auto.offset.reset", value="earliest")
#: Member 0 holds two records past their lock, and acknowledges them while member 1 holds them. A reload follows.
STORY = (
    EARLIEST,
    at(800, "alter-group-config", name="share.isolation.level", value="read_committed"),
    at(900, "produce", count=2),
    at(1000, "txn", end="abort"),
    at(4000, "share-poll"),
    at(4500, "share-acknowledge", answers=["renew"]),
    at(5700, "share-poll", 1),
    at(6200, "share-poll", 1),
    at(6400, "share-acknowledge", answers=["accept"]),
    at(6500, "share-acknowledge", 1, answers=["release", "accept"]),
    at(6600, "share-close"),
    at(6700, "share-close", 1, crash=True),
    at(11_000, "share-poll", final=True),
)


def deliveries(run):
    polls = [one for one in run.recorder.events if one.f == "share-poll" and one.type == "ok" and one.records]
    return [[(offset, count) for offset, _, count in one.records["orders-0"]] for one in polls]


def broken(run, events=None):
    return set(broken_rules(run.header, events or run.recorder.events, *OF_SIMULATION))


@pytest.fixture(scope="module")
def story():
    return simulated(*STORY)


def test_the_story_breaks_no_rule(story):
    assert deliveries(story) == [[(0, 1), (1, 1)], [(0, 2), (1, 2)], [(0, 3)]]
    events = story.recorder.events
    assert [one.error for one in events if one.f == "share-acknowledge" and one.error] == ["INVALID_RECORD_STATE"]
    assert [one.member for one in events if one.f == "share-group-changed" and one.why == "session"] == ["share-1.1"]
    assert not broken(story)


@pytest.mark.parametrize(
    ("guard", "wrong", "rule"),
    [
        ("may_acknowledge", lambda *_: True, "ShareHolderAcknowledges"),
        ("has_expired", lambda _, record: record.holder is not None, "ShareLockEnds"),
        ("aborted_offsets", lambda *_: set(), "ShareReadsCommitted"),
        ("aborted_offsets", lambda *_: {0, 2}, "ShareRecordDelivered"),
        ("_is_used_up", lambda *_: True, "ShareRecordDelivered"),
        ("_write", lambda _, __, then: then(None), "ShareAcknowledgementKept"),
        ("load", lambda *_: None, "ShareGroupServed"),
    ],
)
def test_a_wrong_leader(guard, wrong, rule, monkeypatch):
    monkeypatch.setattr(SharePartition, guard, wrong)
    assert rule in broken(simulated(*STORY, at(15_000, "share-poll")))


@pytest.mark.parametrize(
    ("f", "having", "change", "rule"),
    [
        ("share-acquired", {}, {"ranges": [[0, 1, 6]]}, "ShareDeliveryLimit"),
        ("share-released", {"why": "expiry"}, {"ranges": []}, "ShareOneHolder"),
        ("share-drained", {}, {"end_offset": 99}, "ShareRecordDelivered"),
        ("share-loaded", {"reset": None}, {"start_offset": 1}, "ShareRecordDelivered"),
        ("share-group-changed", {}, {"assignable": ["orders@1-0"]}, "SharePartitionsAssigned"),
        ("share-group-changed", {}, {"assignment": ["other@2-0"]}, "SharePartitionsAssigned"),
        ("share-states-pruning", {}, {"needed_offset": 99}, "ShareStatePruned"),
    ],
)
def test_a_wrong_event(story, f, having, change, rule):
    assert rule in broken(story, with_change(story.recorder.events, f, having, change))


def test_a_lock_that_never_expires(monkeypatch):
    monkeypatch.setattr(SharePartition, "has_expired", lambda *_: False)
    assert broken(simulated(*STORY[:5])) == {"ShareLockEnds"}


@pytest.mark.parametrize("is_fenced", [True, False])
def test_a_deposed_leader_stores_nothing(is_fenced, monkeypatch):
    if not is_fenced:
        monkeypatch.setattr(ShareCoordinator, "is_stale_leader", lambda *_: False)
    run = simulated(
        EARLIEST,
        at(800, "alter-group-config", name="share.record.lock.duration.ms", value="30000"),
        at(900, "produce"),
        at(4000, "share-poll"),
        at(7000, "produce", 1),  # this finds the new leader
        at(8000, "share-poll", 1, times=4, every="200ms"),
        at(14_000, "share-acknowledge", answers=["accept"]),
        brokers=3,
        faults=[
            {
                "kind": "cut-roles",
                "at": "4500ms",
                "duration": "10s",
                "target": "leader orders-0",
                "others": "controllers",
            }
        ],
    )
    assert [records[0] for records in deliveries(run)[:2]] == [(0, 1), (0, 1)]
    assert broken(run) == (set() if is_fenced else {"ShareLeaderFenced"})


def test_by_duration_waits_for_a_record_that_is_new_enough():
    reset = at(700, "alter-group-config", name="share.auto.offset.reset", value="by_duration:PT1S")
    polls = at(4000, "share-poll", final=True), at(6200, "share-poll")
    run = simulated(reset, at(900, "produce"), polls[0], at(6000, "produce"), polls[1])
    assert "OFFSET_NOT_AVAILABLE" in [event.error for event in run.recorder.events if event.f == "share-unloaded"]
    assert deliveries(run) == [[(1, 1)]]
    assert not broken(run)


@pytest.mark.parametrize(("kept", "error"), [("leader", None), ("follower", "UNKNOWN_TOPIC_OR_PARTITION")])
def test_locks_outlive_a_new_epoch_only_at_the_same_leader(kept, error):
    long_lock = at(800, "alter-group-config", name="share.record.lock.duration.ms", value="30000")
    start = EARLIEST, long_lock, at(900, "produce"), at(4000, "share-poll")
    [leader] = [event.node for event in simulated(*start, brokers=2).recorder.events if event.f == "share-acquired"]
    replicas = [leader if kept == "leader" else 3 - leader]
    move = {"at": "5s", "client": 1, "f": "reassign", "key": "orders-0", "replicas": replicas}
    run = simulated(*start, move, at(8000, "share-acknowledge", answers=["accept"]), brokers=2)
    events = run.recorder.events
    assert max(event.leader_epoch for event in events if event.f == "leader-start" and event.key == "orders-0") > 0
    assert [event.error for event in events if event.f == "share-acknowledge"][-1] == error
    assert not broken(run)
