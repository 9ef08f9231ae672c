"""min.insync.replicas: broken at the moment when a leader goes on with fewer members, and kept by its innocent twin."""

import pytest
from partition_history import INVOKE, KEY, OK, Story

ACKS, HIGH_WATERMARK = "AcksAllNeedsMinIsr", "HighWatermarkNeedsMinIsr"


def alone(isr: tuple[int, ...] = (1,), **header: object) -> Story:
    """Broker 1 leads orders-0 in epoch 1 with this ISR, and min.insync.replicas is 2."""
    story = Story(**header)
    story.commit(story.change(isr, 1))
    story.leads(1, 1, isr)
    return story


@pytest.mark.parametrize(("isr", "broken"), [((1,), True), ((1, 2), False)])
def test_a_produce_is_answered_with_enough_replicas_only(isr: tuple[int, ...], broken: bool) -> None:
    story = alone(isr)
    story.everyone_writes(1, "r0", nodes=isr)
    story.answers(1, 1, 0, "r0")
    assert story.rules() == ({ACKS: 1} if broken else {})
    if broken:
        assert "answered the produce of r0 at offset 0 of orders-0 with ok" in story.words(ACKS)
        assert "while its ISR was [1]: min.insync.replicas asks for 2" in story.words(ACKS)


@pytest.mark.parametrize(("acks", "broken"), [(-1, True), (1, False)])
def test_what_was_sent_with_acks_all_is_appended_with_enough_replicas_only(acks: int, broken: bool) -> None:
    story = alone()
    story.add(INVOKE, "produce", process=1, key=KEY, value={"records": ["r0"], "acks": acks, "idempotent": False})
    story.writes(1, 1, "r0", role="leader")
    assert story.rules() == ({ACKS: 1} if broken else {})


@pytest.mark.parametrize(("isr", "broken"), [((1,), True), ((1, 2), False)])
def test_the_high_watermark_moves_with_enough_replicas_only(isr: tuple[int, ...], broken: bool) -> None:
    story = alone(isr)
    story.everyone_writes(1, "r0", nodes=isr)
    story.reaches(1, 1, 1, isr)
    assert story.rules() == ({HIGH_WATERMARK: 1} if broken else {})


def test_a_leader_that_takes_the_minimum_for_less_is_no_excuse() -> None:
    story = alone()
    story.min_isr = 1
    story.writes(1, 1, "r0")
    story.reaches(1, 1, 1, (1,))
    assert story.rules() == {HIGH_WATERMARK: 1}


@pytest.mark.parametrize(("first", "then", "broken"), [("3", "2", False), ("2", "3", False), ("3", "3", True)])
def test_a_leader_may_not_have_heard_of_the_last_change(first: str, then: str, broken: bool) -> None:
    """Two members are enough wherever the minimum has ever been 2."""
    story = alone((1, 2), properties={"min.insync.replicas": first})
    story.commit(("ConfigRecord", {
        "resource_type": "topic", "resource_name": "orders", "name": "min.insync.replicas", "value": then}))
    story.everyone_writes(1, "r0", nodes=(1, 2))
    story.answers(1, 1, 0, "r0")
    assert story.rules() == ({ACKS: 1} if broken else {})


def test_a_partition_with_fewer_replicas_needs_no_more() -> None:
    story = Story(isr=(1,), replicas=(1,))
    story.leads(1, 0, (1,))
    story.writes(1, 0, "r0")
    story.reaches(1, 0, 1, (1,))
    story.answers(1, 0, 0, "r0")
    assert story.rules() == {}


@pytest.mark.parametrize("acknowledged_alone", [False, True])
def test_the_last_replica_standing_excuses_nothing_that_it_acknowledged_alone(acknowledged_alone: bool) -> None:
    """Broker 1 loses r0 in a power cut, as the last member: excused if two members had it when it was acknowledged."""
    story = Story()
    isr = (1,) if acknowledged_alone else (1, 2)
    story.commit(story.change(isr, 1))
    story.leads(1, 1, isr)
    story.everyone_writes(1, "r0", nodes=isr)
    story.answers(1, 1, 0, "r0")
    if not acknowledged_alone:
        story.commit(story.change((1,)))
        story.sees_isr(1, 1, 2, (1,))
    story.dies(1, lost_from=0)
    story.register(1, True, story.change((1,), -1))
    story.opened(1, 0)
    story.commit(story.unfence(1), story.change((1,), 1))
    story.leads(1, 3, (1,))
    rules = story.rules()
    if acknowledged_alone:
        assert {ACKS, "LeaderCompleteness", "NoAckedRecordLost"} <= rules.keys()
        assert story.reasons() == []
        assert "acknowledged while the leader's ISR was [1]" in story.words("LeaderCompleteness")
    else:
        assert (rules, story.reasons()) == ({}, ["last-replica-standing"])


def test_what_was_shown_too_early_and_lost_is_no_gap_in_a_poll() -> None:
    """Leader 1 commits x and y alone, with acks=1; one poll shows them, and then 1 loses them and r1 with its disk. y
    is sent again and lies at its offset, behind others. That 1 went on alone is told, and no gap in the poll."""
    story = Story()
    for record in ("r0", "r1", "x", "y"):
        story.add(INVOKE, "produce", process=1, key=KEY, value={"records": [record], "acks": 1, "idempotent": False})
        story.completes("produce", KEY, OK, {"records": [record]}, 1)
    story.commit(story.change((1, 2), 1))
    story.leads(1, 1, (1, 2))
    story.everyone_writes(1, "r0", "r1", nodes=(1, 2))
    story.reaches(1, 1, 2, (1, 2))
    story.commit(story.change((1,)))
    story.sees_isr(1, 1, 2, (1,))
    story.writes(1, 1, "x", "y")
    story.reaches(1, 1, 4, (1,))
    shown = [[0, "r0"], [1, "r1"], [2, "x"], [3, "y"]]
    story.asks("poll", None, {"group": "g"}, OK, {"records": {KEY: shown}}, 2)
    story.dies(1, lost_from=1)
    story.register(1, True, story.change((1,), -1))
    story.opened(1, 1)
    story.commit(story.unfence(1), story.change((1, 2), 1))
    story.leads(1, 3, (1, 2))
    story.cuts(2, 1, 3)
    story.everyone_writes(3, "z", "w", "y", nodes=(1, 2))
    story.reaches(1, 3, 4, (1, 2))
    story.asks("poll", None, {"group": "g"}, OK, {"records": {KEY: [[0, "r0"], [1, "z"], [2, "w"], [3, "y"]]}}, 2)
    assert story.rules() == {HIGH_WATERMARK: 1}
    assert story.reasons() == ["last-replica-standing"]


@pytest.mark.parametrize(("isr", "eligible", "broken"), [
    ((), "false", True), ((), "true", False), ((1,), "false", False)])
def test_an_isr_keeps_its_last_member(isr: tuple[int, ...], eligible: str, broken: bool) -> None:
    story = Story(properties={"eligible.leader.replicas.enable": eligible})
    story.commit(story.change(isr, -1))
    assert story.rules() == ({"IsrNeverEmpty": 1} if broken else {})
    if broken:
        assert "the quorum's ISR of orders-0 is empty" in story.words("IsrNeverEmpty")


@pytest.mark.parametrize(("end", "broken"), [(1, True), (2, False)])
def test_only_who_is_in_sync_is_asked_for(end: int, broken: bool) -> None:
    """The leader's high watermark is 2; replica 3 has caught up by the time at which the change is committed."""
    story = Story(isr=(1, 2))
    story.leads(1, 0, (1, 2))
    story.everyone_writes(0, "r0", "r1", nodes=(1, 2))
    story.reaches(1, 0, 2, (1, 2))
    story.writes(3, 0, *("r0", "r1")[:end])
    story.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    story.writes(3, 0, *("r0", "r1")[end:] or ("r2",))
    assert story.rules() == ({"OnlyInSyncReplicasJoin": 1} if broken else {})
    if broken:
        assert "asked for replica 3 in the ISR" in story.words("OnlyInSyncReplicasJoin")


@pytest.mark.parametrize("replaced", [True, False])
def test_a_leader_that_was_replaced_cannot_know_what_its_followers_have_cut_off(replaced: bool) -> None:
    story = Story(isr=(1, 2))
    story.leads(1, 0, (1, 2))
    story.everyone_writes(0, "r0", "r1")
    story.reaches(1, 0, 2, (1, 2))
    if replaced:
        story.commit(story.change((2,), 2))
        story.leads(2, 1, (2,))
    story.cuts(3, 1, 1)
    story.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    assert ("OnlyInSyncReplicasJoin" in story.rules()) is not replaced
