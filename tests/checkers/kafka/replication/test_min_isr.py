"""The min.insync.replicas rules: each with a history that violates it, and a similar one that does not."""

import pytest
from written.partition_history import INVOKE, KEY, OK, PartitionHistory
from written.tolerated_history import forked

ACKS, HIGH_WATERMARK = "AcksAllNeedsMinIsr", "HighWatermarkNeedsMinIsr"


def alone(isr: tuple[int, ...] = (1,), **header: object) -> PartitionHistory:
    """Broker 1 leads orders-0 in epoch 1 with this ISR, and min.insync.replicas is 2."""
    history = PartitionHistory(**header)
    history.commit(history.change(isr, 1))
    history.leads(1, 1, isr)
    return history


@pytest.mark.parametrize(("isr", "broken"), [((1,), True), ((1, 2), False)])
def test_a_produce_is_answered_with_enough_replicas_only(isr: tuple[int, ...], broken: bool) -> None:
    history = alone(isr)
    history.everyone_writes(1, "r0", nodes=isr)
    history.answers(1, 1, 0, "r0")
    assert history.rules() == ({ACKS: 1} if broken else {})
    if broken:
        assert "orders-0 in epoch 1, acknowledged r0 at offset 0" in history.message(ACKS)
        assert "Its ISR was [1], but min.insync.replicas requires 2" in history.message(ACKS)


@pytest.mark.parametrize(("acks", "broken"), [(-1, True), (1, False)])
def test_what_was_sent_with_acks_all_is_appended_with_enough_replicas_only(acks: int, broken: bool) -> None:
    history = alone()
    history.add(INVOKE, "produce", process=1, key=KEY, value={"records": ["r0"], "acks": acks, "idempotent": False})
    history.writes(1, 1, "r0", role="leader")
    assert history.rules() == ({ACKS: 1} if broken else {})


@pytest.mark.parametrize(("isr", "broken"), [((1,), True), ((1, 2), False)])
def test_the_high_watermark_moves_with_enough_replicas_only(isr: tuple[int, ...], broken: bool) -> None:
    history = alone(isr)
    history.everyone_writes(1, "r0", nodes=isr)
    history.reaches(1, 1, 1, isr)
    assert history.rules() == ({HIGH_WATERMARK: 1} if broken else {})


def test_the_configured_minimum_counts_if_the_leader_uses_a_lower_one() -> None:
    history = alone()
    history.min_isr = 1
    history.writes(1, 1, "r0")
    history.reaches(1, 1, 1, (1,))
    assert history.rules() == {HIGH_WATERMARK: 1}


@pytest.mark.parametrize(("first", "then", "broken"), [("3", "2", False), ("2", "3", False), ("3", "3", True)])
def test_a_leader_may_not_have_heard_of_the_last_change(first: str, then: str, broken: bool) -> None:
    """Two members are enough wherever the minimum has ever been 2."""
    history = alone((1, 2), properties={"min.insync.replicas": first})
    history.commit(
        (
            "ConfigRecord",
            {"resource_type": "topic", "resource_name": "orders", "name": "min.insync.replicas", "value": then},
        )
    )
    history.everyone_writes(1, "r0", nodes=(1, 2))
    history.answers(1, 1, 0, "r0")
    assert history.rules() == ({ACKS: 1} if broken else {})


def test_a_partition_with_fewer_replicas_needs_no_more() -> None:
    history = PartitionHistory(isr=(1,), replicas=(1,))
    history.leads(1, 0, (1,))
    history.writes(1, 0, "r0")
    history.reaches(1, 0, 1, (1,))
    history.answers(1, 0, 0, "r0")
    assert history.rules() == {}


@pytest.mark.parametrize("acknowledged_alone", [False, True])
def test_the_last_replica_standing_excuses_nothing_that_it_acknowledged_alone(acknowledged_alone: bool) -> None:
    """Broker 1, the last ISR member, loses r0. That is expected only if r0 was acknowledged with two members."""
    history = PartitionHistory()
    isr = (1,) if acknowledged_alone else (1, 2)
    history.commit(history.change(isr, 1))
    history.leads(1, 1, isr)
    history.everyone_writes(1, "r0", nodes=isr)
    history.answers(1, 1, 0, "r0")
    if not acknowledged_alone:
        history.commit(history.change((1,)))
        history.sees_isr(1, 1, 2, (1,))
    history.dies(1, lost_from=0)
    history.register(1, True, history.change((1,), -1))
    history.opened(1, 0)
    history.commit(history.unfence(1), history.change((1,), 1))
    history.leads(1, 3, (1,))
    rules = history.rules()
    if acknowledged_alone:
        assert {ACKS, "LeaderCompleteness", "NoAckedRecordLost"} <= rules.keys()
        assert history.reasons() == []
        assert "acknowledged while the leader's ISR was [1]" in history.message("LeaderCompleteness")
    else:
        assert (rules, history.reasons()) == ({}, ["last-replica-standing"])


def test_a_record_that_was_read_too_early_and_lost_is_no_skip_in_a_poll() -> None:
    """Leader 1 commits x and y alone, with acks=1, and one poll returns them. Then it loses them and r1.

    y is retried and gets its old offset, after other records. The lone commit is reported, but no skip in the poll.
    """
    history = PartitionHistory()
    for record in ("r0", "r1", "x", "y"):
        history.add(INVOKE, "produce", process=1, key=KEY, value={"records": [record], "acks": 1, "idempotent": False})
        history.completes("produce", KEY, OK, {"records": [record], "acks": 1}, 1)
    history.commit(history.change((1, 2), 1))
    history.leads(1, 1, (1, 2))
    history.everyone_writes(1, "r0", "r1", nodes=(1, 2))
    history.reaches(1, 1, 2, (1, 2))
    history.commit(history.change((1,)))
    history.sees_isr(1, 1, 2, (1,))
    history.writes(1, 1, "x", "y")
    history.reaches(1, 1, 4, (1,))
    shown = [[0, "r0"], [1, "r1"], [2, "x"], [3, "y"]]
    history.asks("poll", None, {"group": "g"}, OK, {"records": {KEY: shown}}, 2)
    history.dies(1, lost_from=1)
    history.register(1, True, history.change((1,), -1))
    history.opened(1, 1)
    history.commit(history.unfence(1), history.change((1, 2), 1))
    history.leads(1, 3, (1, 2))
    history.truncates(2, 1, 3)
    history.everyone_writes(3, "z", "w", "y", nodes=(1, 2))
    history.reaches(1, 3, 4, (1, 2))
    history.asks("poll", None, {"group": "g"}, OK, {"records": {KEY: [[0, "r0"], [1, "z"], [2, "w"], [3, "y"]]}}, 2)
    assert history.rules() == {HIGH_WATERMARK: 1}
    assert history.reasons() == ["last-replica-standing"]


@pytest.mark.parametrize(
    ("isr", "eligible", "broken"), [((), "false", True), ((), "true", False), ((1,), "false", False)]
)
def test_an_isr_keeps_its_last_member(isr: tuple[int, ...], eligible: str, broken: bool) -> None:
    history = PartitionHistory(properties={"eligible.leader.replicas.enable": eligible})
    history.commit(history.change(isr, -1))
    assert history.rules() == ({"IsrNeverEmpty": 1} if broken else {})
    if broken:
        assert "committed ISR of orders-0 became empty" in history.message("IsrNeverEmpty")


@pytest.mark.parametrize(("end", "broken"), [(1, True), (2, False)])
def test_only_a_replica_that_has_caught_up_is_proposed(end: int, broken: bool) -> None:
    """The leader's high watermark is 2. Replica 3 has caught up when the change is committed."""
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0", "r1", nodes=(1, 2))
    history.reaches(1, 0, 2, (1, 2))
    history.writes(3, 0, *("r0", "r1")[:end])
    history.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    history.writes(3, 0, *("r0", "r1")[end:] or ("r2",))
    assert history.rules() == ({"OnlyInSyncReplicasJoin": 1} if broken else {})
    if broken:
        assert "proposed replica 3 for the ISR" in history.message("OnlyInSyncReplicasJoin")


@pytest.mark.parametrize(("is_resent", "is_void"), [(True, True), (True, False), (False, True)])
def test_only_a_resent_proposal_that_is_void_may_have_a_replica_that_lags(is_resent: bool, is_void: bool) -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0")
    if is_resent:
        history.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    if is_void:
        history.commit(history.change((1,)))
    history.everyone_writes(0, "r1", nodes=(1, 2))
    history.reaches(1, 0, 2, (1, 2))
    history.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    assert ("OnlyInSyncReplicasJoin" in history.rules()) is not (is_resent and is_void)


@pytest.mark.parametrize("replaced", [True, False])
def test_a_replaced_leader_cannot_know_what_its_followers_have_truncated(replaced: bool) -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2))
    if replaced:
        history.commit(history.change((2,), 2))
        history.leads(2, 1, (2,))
    history.truncates(3, 1, 1)
    history.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    assert ("OnlyInSyncReplicasJoin" in history.rules()) is not replaced


@pytest.mark.parametrize("knows", [False, True])
def test_a_single_replica_may_commit_until_it_learns_of_a_reassignment(knows: bool) -> None:
    history = PartitionHistory(isr=(1,), replicas=(1,))
    history.leads(1, 0, (1,))
    history.commit(history.change(replicas=[1, 2], adding_replicas=[2]))
    if knows:
        history.sees_isr(1, 0, 1, (1,))
    history.writes(1, 0, "r0")
    history.reaches(1, 0, 1, (1,))
    assert history.rules() == ({HIGH_WATERMARK: 1} if knows else {})


@pytest.mark.parametrize(("end", "is_wrong"), [(1, False), (2, True)])
def test_a_proposed_replica_may_end_only_where_replicas_may_differ(end: int, is_wrong: bool) -> None:
    history = forked()
    history.sees_isr(1, 0, 0, (1, 2))
    history.truncates(3, end, 0)
    history.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    assert ("OnlyInSyncReplicasJoin" in history.rules()) is is_wrong
