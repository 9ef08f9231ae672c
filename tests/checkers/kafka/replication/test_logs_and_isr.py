"""The rules for replicas' logs and ISRs: each with a history that violates it, and a similar one that does not."""

import pytest
from written.partition_history import KEY, PartitionHistory


def led(**header: object) -> PartitionHistory:
    """Leader 1 has written r0 and r1 to all replicas in epoch 0."""
    history = PartitionHistory(**header)
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1")
    return history


# --- WeakIsr and StrongIsr --------------------------------------------------------------------------------------------


def test_a_high_watermark_above_a_members_log_breaks_both() -> None:
    history = led()
    history.writes(1, 0, "r2", role="leader")
    history.writes(2, 0, "r2")
    history.reaches(1, 0, 3, (1, 2, 3))
    assert history.rules() == {"WeakIsr": 1, "StrongIsr": 1, "LeaderCandidateCompleteness": 1}
    assert "Replica 3 is in the leader's ISR at 0.020 s, but its log ends at offset 2" in history.message("WeakIsr")


@pytest.mark.parametrize(("holds", "broken"), [(False, True), (True, False)])
def test_a_high_watermark_waits_for_members_that_a_pending_change_may_add(holds: bool, broken: bool) -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0")
    history.proposes(1, 0, 0, (1, 2, 3), (0, 0, 0))
    history.everyone_writes(0, "r1", nodes=(1, 2, 3) if holds else (1, 2))
    history.reaches(1, 0, 2, (1, 2), maximal=(1, 2, 3))
    assert history.rules() == ({"WeakIsr": 1} if broken else {})


def test_a_high_watermark_that_every_member_holds_breaks_nothing() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.follower_reaches(2, 0, 2)
    assert history.rules() == {}


def test_a_member_with_another_record_breaks_both() -> None:
    history = led()
    history.writes(1, 0, "r2", role="leader")
    history.writes(2, 0, "r2")
    history.writes(3, 0, "x")
    history.reaches(1, 0, 3, (1, 2, 3))
    assert "but it has x at offset 2 of epoch 0" in history.message("StrongIsr")


def test_only_the_committed_isr_counts_for_strong_isr() -> None:
    """The leader does not wait for replica 3 of the committed ISR. That also violates ReplicationQuorumSuperset."""
    history = led()
    history.sees_isr(1, 0, 0, (1, 2))
    history.writes(1, 0, "r2", role="leader")
    history.writes(2, 0, "r2")
    history.reaches(1, 0, 3, (1, 2))
    assert history.rules() == {"StrongIsr": 1, "LeaderCandidateCompleteness": 1, "ReplicationQuorumSuperset": 1}


def test_a_leader_of_an_older_epoch_is_not_compared_with_the_committed_isr() -> None:
    history = led()
    history.commit(history.change((2, 3), 2))
    history.sees_isr(1, 0, 0, (1, 2))
    history.truncates(3, 1, 1)
    history.reaches(1, 0, 2, (1, 2))
    assert history.rules() == {}


def test_a_leader_ahead_of_the_controllers_reports_waits_for_them() -> None:
    """The leader applied the removal of 3 before any controller reported it."""
    for reported in (True, False):
        history = led()
        history.sees_isr(1, 0, 1, (1, 2))
        history.writes(1, 0, "r2", role="leader")
        history.writes(2, 0, "r2")
        history.reaches(1, 0, 3, (1, 2))
        assert history.rules() == {}
        history.commit(history.change((1, 2) if reported else (1, 2, 3)))
        assert ("StrongIsr" in history.rules()) is not reported


def test_a_leader_that_has_shown_a_newer_isr_but_not_its_epoch_waits_too() -> None:
    history = led()
    history.writes(1, 0, "r2", role="leader")
    history.writes(2, 0, "r2")
    history.reaches(1, 0, 3, (1, 2))
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    assert history.rules() == {}


@pytest.mark.parametrize(("deleted_below", "is_broken"), [(2, False), (1, True)])
def test_a_member_may_truncate_only_what_it_had_deleted(deleted_below: int, is_broken: bool) -> None:
    """A kill can take a follower's log start back, and with it the last epoch. It then truncates to a checkpoint."""
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.expires(2, deleted_below)
    history.truncates(2, 0, 0)
    assert ("LeaderCandidateCompleteness" in history.rules()) == is_broken


def test_a_member_that_truncates_below_the_high_watermark_breaks_them() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.truncates(2, 1, 0)
    assert history.rules() == {"WeakIsr": 1, "StrongIsr": 1, "LeaderCandidateCompleteness": 1}


def test_a_member_that_truncates_above_the_high_watermark_breaks_nothing() -> None:
    history = led()
    history.reaches(1, 0, 1, (1, 2, 3))
    history.truncates(2, 1, 0)
    assert history.rules() == {}


def test_a_replica_that_was_deleted_is_not_compared() -> None:
    history = led()
    history.about("replica-stopped", 3, {"deleted": True}, leader_epoch=0)
    history.reaches(1, 0, 2, (1, 2, 3))
    assert history.rules() == {}


@pytest.mark.parametrize("replaced", [True, False])
def test_a_replaced_leader_may_list_a_replica_that_was_deleted_and_begins_again(replaced: bool) -> None:
    history = led()
    if replaced:
        history.commit(history.change((2, 3), 2))
    history.about("replica-stopped", 3, {"deleted": True}, leader_epoch=1)
    history.opened(3, 0)
    history.follows(3, 1, 0)
    history.reaches(1, 0, 2, (1, 2, 3))
    assert ("WeakIsr" in history.rules()) is not replaced


@pytest.mark.parametrize(("adding", "isr", "is_wrong"), [([3], (2,), False), ([], (2,), True), ([3], (2, 3), True)])
def test_so_may_it_if_the_replica_was_deleted_by_a_restart(adding: list[int], isr: tuple[int], is_wrong: bool) -> None:
    history = led()
    history.commit(history.change(isr, 2, adding_replicas=adding))
    history.opened(3, 0)
    history.reaches(1, 0, 2, (1, 2, 3))
    assert ("WeakIsr" in history.rules()) is is_wrong


# --- the exemption after a disk fault ---------------------------------------------------------------------------------


def test_a_member_that_lost_its_tail_in_a_disk_fault_is_exempt() -> None:
    history = led()
    history.dies(3, lost_from=1)
    history.reaches(1, 0, 2, (1, 2, 3))
    assert history.rules() == {}


def test_a_member_that_lost_its_tail_in_no_disk_fault_is_not_exempt() -> None:
    history = led()
    history.dies(3)
    history.opened(3, 1)
    history.reaches(1, 0, 2, (1, 2, 3))
    assert history.rules() == {"WeakIsr": 1, "StrongIsr": 1, "LeaderCandidateCompleteness": 1}


def test_the_exemption_ends_when_the_tail_has_been_refetched() -> None:
    history = led()
    history.dies(3, lost_from=1)
    history.opened(3, 1)
    history.writes(3, 0, "r1")
    history.everyone_writes(0, "r2", nodes=(1, 2))
    history.reaches(1, 0, 3, (1, 2, 3))
    assert history.rules() == {"WeakIsr": 1, "StrongIsr": 1, "LeaderCandidateCompleteness": 1}


def test_the_exemption_ends_when_the_replica_left_the_isr() -> None:
    history = led()
    history.dies(3, lost_from=1)
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.reaches(1, 0, 2, (1, 2))
    assert history.rules() == {}
    history.commit(history.change((1, 2, 3)))
    history.sees_isr(1, 0, 2, (1, 2, 3))
    rules = history.rules()
    assert {"WeakIsr", "StrongIsr", "LeaderCandidateCompleteness"} <= rules.keys()


def test_a_replica_outside_the_isr_is_not_exempt_once_it_joins() -> None:
    """KIP-903: it lost its tail outside the ISR."""
    history = led()
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.reaches(1, 0, 2, (1, 2))
    history.dies(3, lost_from=1)
    history.commit(history.change((1, 2, 3)))
    assert history.rules() == {
        "StrongIsr": 1,
        "LeaderCandidateCompleteness": 1,
        "UncleanReplicaExcluded": 1,
        "ReplicationQuorumSuperset": 1,
    }


def test_a_replica_that_was_about_to_join_is_exempt() -> None:
    """The proposal was on its way when the disk failed, and the controller commits it before the broker is back."""
    history = led()
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.reaches(1, 0, 2, (1, 2))
    history.proposes(1, 0, 1, (1, 2, 3), (0, 1, 2))
    history.dies(3, lost_from=1)
    history.commit(history.change((1, 2, 3)))
    assert history.rules() == {}


@pytest.mark.parametrize(("registered", "broken"), [(False, False), (True, True)])
def test_a_replica_may_join_because_of_a_fetch_from_before_the_fault(registered: bool, broken: bool) -> None:
    """The leader processes the fetch late. No controller knows of the fault until the broker registers again."""
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.dies(3, lost_from=1)
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    if registered:
        history.register(3, False)
    history.proposes(1, 0, 1, (1, 2, 3), (0, 1, 2))
    history.commit(history.change((1, 2, 3)))
    history.sees_isr(1, 0, 2, (1, 2, 3))
    assert ({"WeakIsr", "StrongIsr", "LeaderCandidateCompleteness"} <= history.rules().keys()) is broken
    assert bool(history.rules()) is broken


def test_a_new_leader_starts_with_a_member_that_joined_because_of_a_late_fetch() -> None:
    """Replica 3 lost its tail outside the ISR, and rejoined it because of an earlier fetch."""
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.dies(3, lost_from=1)
    history.proposes(1, 0, 1, (1, 2, 3), (0, 1, 2))
    history.commit(history.change((1, 2, 3)))
    history.sees_isr(1, 0, 2, (1, 2, 3))
    history.dies(1)
    history.commit(history.unfence(1, fenced=True), history.change((2, 3), 2))
    history.leads(2, 1, (2, 3), high_watermark=2, partition_epoch=3)
    assert history.rules() == {}


def test_a_new_leader_begins_with_an_exempt_member() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.dies(3, lost_from=1)
    history.dies(1)
    history.commit(history.unfence(1, fenced=True), history.change((2, 3), 2))
    history.leads(2, 1, (2, 3), high_watermark=2)
    assert history.rules() == {}


# --- LeaderCandidateCompleteness --------------------------------------------------------------------------------------


def test_a_member_that_joins_without_a_committed_record_is_no_candidate() -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0", "r1", nodes=(1, 2))
    history.writes(3, 0, "r0")
    history.reaches(1, 0, 2, (1, 2))
    history.sees_isr(1, 0, 0, (1, 2), (1, 2, 3))
    history.commit(history.change((1, 2, 3)))
    assert history.rules() == {"LeaderCandidateCompleteness": 1, "StrongIsr": 1}
    assert "Replica 3" in history.message("LeaderCandidateCompleteness")


def test_a_member_that_joins_with_everything_is_a_candidate() -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2))
    history.sees_isr(1, 0, 0, (1, 2), (1, 2, 3))
    history.commit(history.change((1, 2, 3)))
    assert history.rules() == {}


def test_an_eligible_leader_replica_is_a_candidate() -> None:
    for complete in (True, False):
        history = PartitionHistory(isr=(1, 2))
        history.leads(1, 0, (1, 2))
        history.everyone_writes(0, "r0", nodes=(1, 2, 3) if complete else (1, 2))
        history.reaches(1, 0, 1, (1, 2))
        history.commit(history.change(None, eligible_leader_replicas=[3]))
        assert history.rules() == ({} if complete else {"LeaderCandidateCompleteness": 1})


# --- LogMatching ------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("high_watermark", "broken"), [(2, False), (3, True)])
def test_logs_are_alike_below_both_high_watermarks(high_watermark: int, broken: bool) -> None:
    history = led()
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.everyone_writes(0, "r2", nodes=(1, 2))
    history.reaches(1, 0, 3, (1, 2))
    history.writes(3, 1, "x")
    history.follower_reaches(3, 1, high_watermark)
    assert ("LogMatching" in history.rules()) is broken


def test_the_high_watermark_of_a_dead_replica_is_not_compared() -> None:
    history = led()
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.follower_reaches(3, 0, 2)
    history.dies(3)
    history.everyone_writes(0, "r2", nodes=(1, 2))
    history.reaches(1, 0, 3, (1, 2))
    assert history.rules() == {}


# --- MonotonicHighWatermark -------------------------------------------------------------------------------------------


def test_a_leaders_high_watermark_does_not_decrease() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.reaches(1, 0, 1, (1, 2, 3))
    assert history.rules() == {"MonotonicHighWatermark": 1}


def test_a_new_leaders_high_watermark_may_lag() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.commit(history.change(None, 2))
    history.leads(2, 1, (1, 2, 3), high_watermark=0)
    history.reaches(2, 1, 1, (1, 2, 3))
    assert history.rules() == {}


@pytest.mark.parametrize("settled", [True, False])
def test_a_followers_high_watermark_may_decrease_with_its_first_fetch_only(settled: bool) -> None:
    history = led()
    history.commit(history.change(None, 2))
    history.follows(3, 2, 1, high_watermark=2)
    history.follower_reaches(3, 1, 2)
    history.writes(3, 1, "s0")
    history.follower_reaches(3, 1, 1)
    if settled:
        history.follower_reaches(3, 1, 0)
    assert history.rules() == ({"MonotonicHighWatermark": 1} if settled else {})


def test_a_followers_high_watermark_may_decrease_when_its_log_is_truncated() -> None:
    history = led()
    history.follower_reaches(3, 0, 2)
    history.truncates(3, 1, 0)
    history.follower_reaches(3, 0, 1)
    assert history.rules() == {}


# --- leaders and ISR members ------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("node", "broken"), [(1, False), (2, True)])
def test_one_leader_leads_in_an_epoch(node: int, broken: bool) -> None:
    history = led()
    history.leads(node, 0, (1, 2, 3))
    assert ("AtMostOneLeaderPerLeaderEpoch" in history.rules()) is broken


@pytest.mark.parametrize(("leader", "broken"), [(2, False), (1, True), (-1, False)])
def test_the_leader_is_in_the_isr(leader: int, broken: bool) -> None:
    history = led()
    history.commit(history.change((2, 3), leader))
    assert history.rules() == ({"LeaderInIsr": 1} if broken else {})


@pytest.mark.parametrize(("isr", "broken"), [((1, 2), False), ((1, 2, 3), True), ((3,), False)])
def test_a_fenced_broker_is_in_no_isr_but_as_the_last_member(isr: tuple[int, ...], broken: bool) -> None:
    history = led()
    history.commit(history.unfence(3, fenced=True), history.change(isr, isr[0]))
    assert ("NoFencedBrokerInIsr" in history.rules()) is broken


def test_with_eligible_leader_replicas_the_last_member_leaves_too() -> None:
    history = led(properties={"eligible.leader.replicas.enable": "true"})
    history.commit(history.unfence(3, fenced=True), history.change((3,), 3))
    assert "NoFencedBrokerInIsr" in history.rules()


@pytest.mark.parametrize(("replicas", "is_wrong"), [([3, 2], False), ([2, 3], True)])
def test_a_cancelled_reassignment_may_restore_only_its_first_replica(replicas: list[int], is_wrong: bool) -> None:
    history = PartitionHistory(properties={"eligible.leader.replicas.enable": "true"})
    history.commit(history.unfence(3, fenced=True), history.change((1,), adding_replicas=[1]))
    history.commit(history.change((3,), -1, replicas=replicas, adding_replicas=[]))
    assert ("NoFencedBrokerInIsr" in history.rules()) is is_wrong


def test_a_broker_that_is_shutting_down_or_unregistered_is_in_no_isr() -> None:
    history = led()
    history.commit(
        (
            "BrokerRegistrationChangeRecord",
            {"broker_id": 3, "broker_epoch": 2, "fenced": None, "in_controlled_shutdown": True},
        )
    )
    assert "is shutting down" in history.message("NoFencedBrokerInIsr")
    history = led()
    history.commit(("UnregisterBrokerRecord", {"broker_id": 3, "broker_epoch": 2}))
    assert "is not registered" in history.message("NoFencedBrokerInIsr")


@pytest.mark.parametrize(("limit", "isr", "broken"), [(2, (1, 2), False), (2, (1, 2, 3), True), (3, (1, 2), True)])
def test_only_a_shutdown_that_fills_its_batch_may_end_in_the_next(
    limit: int, isr: tuple[int, ...], broken: bool
) -> None:
    history = led(properties={"fencepost.controller.max.records.per.batch": str(limit)})
    shutdown = {"broker_id": 3, "broker_epoch": 2, "fenced": None, "in_controlled_shutdown": True}
    history.commit(("BrokerRegistrationChangeRecord", shutdown), history.change((1, 2, 3), 1))
    history.commit(history.change(isr, 1))
    assert ("NoFencedBrokerInIsr" in history.rules()) is broken


@pytest.mark.parametrize("stale", [True, False])
def test_a_proposal_that_meant_an_earlier_incarnation_is_not_committed(stale: bool) -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    old = history.offset
    history.register(3, fenced=False)
    if stale:
        history.proposes(1, 0, 0, (1, 2, 3), (0, 1, old - 1))
    else:
        history.proposes(1, 0, 0, (1, 2, 3), (0, 1, old))
    history.commit(history.change((1, 2, 3)))
    assert history.rules() == ({"UncleanReplicaExcluded": 1} if stale else {})


def test_a_stale_proposal_that_is_not_committed_breaks_nothing() -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.proposes(1, 0, 0, (1, 2, 3), (0, 1, 2))
    history.register(3, fenced=False)
    assert history.rules() == {}


def test_a_replica_that_is_back_in_the_isr_with_what_it_lost_is_clean() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.dies(3, lost_from=1)
    history.register(3, True, history.change((1, 2)))
    history.opened(3, 1)
    history.writes(3, 0, "r1")
    history.sees_isr(1, 0, 1, (1, 2), (1, 2, 3))
    history.commit(history.unfence(3), history.change((1, 2, 3)))
    assert history.rules() == {}


@pytest.mark.parametrize(("maximal", "broken"), [((1, 2, 3), False), ((1, 2), True)])
def test_a_leader_counts_the_committed_isr(maximal: tuple[int, ...], broken: bool) -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.sees_isr(1, 0, 0, (1, 2), maximal)
    history.commit(history.change((1, 2, 3)))
    assert history.rules() == ({"ReplicationQuorumSuperset": 1} if broken else {})


def test_a_leader_that_was_deposed_or_died_counts_nothing() -> None:
    for dead in (True, False):
        history = PartitionHistory(isr=(1, 2))
        history.leads(1, 0, (1, 2))
        if dead:
            history.dies(1)
        history.commit(history.change((1, 2, 3)) if dead else history.change((2, 3), 2))
        assert history.rules() == {}


# --- the ledger itself ------------------------------------------------------------------------------------------------


def test_a_history_that_contradicts_itself_is_unknown() -> None:
    history = led()
    history.about("log-append", 2, {"base_offset": 9, "records": ["r9"], "role": "follower"}, leader_epoch=0)
    history.reaches(1, 0, 2, (1, 2, 3))
    verdicts = {result.checker: result.verdict for result in history.results()}
    assert verdicts["committed-records"] == verdicts["replication"] == "unknown"


def test_without_observations_nothing_applies() -> None:
    history = led(observations=[])
    assert {result.verdict for result in history.results()} == {"not-applicable"}


def test_partitions_are_distinguished_by_topic_id() -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    history.observe("log-opened", 1, KEY, {"topic_id": "orders@2f", "end_offset": 0, "high_watermark": 0})
    history.observe(
        "leader-start",
        1,
        KEY,
        {
            "topic_id": "orders@2f",
            "isr": [1],
            "replicas": [1],
            "epoch_start_offset": 0,
            "high_watermark": 0,
            "end_offset": 0,
            "min_isr": 1,
        },
        leader_epoch=5,
        partition_epoch=0,
    )
    assert history.rules() == {}


def test_a_broker_that_never_registered_is_not_checked() -> None:
    history = PartitionHistory(isr=(1, 2, 7), replicas=(1, 2, 7))
    history.commit(history.change((1, 2, 7)))
    assert history.rules() == {}


@pytest.mark.parametrize(
    ("known", "leader", "rules"),
    [
        (1, -2, {}),
        (0, -2, {"IsrComparedAndSet": 1}),
        (0, 1, {}),
    ],
)
def test_with_zookeeper_an_isr_is_written_over_the_state_that_its_leader_knew(
    known: int, leader: int, rules: dict[str, int]
) -> None:
    """A change with a new leader epoch comes from a controller, and needs no proposal."""
    history = PartitionHistory(mode="zk")
    history.leads(1, 0, (1, 2, 3))
    history.commit(history.change((1, 3), leader=1))
    history.proposes(1, known, known, (1,), (0,))
    history.commit(history.change((1,), leader=leader))
    assert {rule: count for rule, count in history.rules().items() if rule == "IsrComparedAndSet"} == rules
    if rules:
        stale = "partition epoch 1. Broker 1 had proposed it for leader epoch 0 and partition epoch 0"
        assert stale in history.message("IsrComparedAndSet")


@pytest.mark.parametrize(("high_watermark", "is_broken"), [(1, False), (2, True)])
def test_a_truncated_member_need_not_have_what_it_had_compacted(high_watermark: int, is_broken: bool) -> None:
    history = led()
    history.reaches(1, 0, high_watermark, (1, 2, 3))
    history.about("log-compacted", 2, {"end_offset": 2, "removed": [0]})
    history.truncates(2, 0, 0)
    assert ("WeakIsr" in history.rules()) is is_broken


@pytest.mark.parametrize(("lost_from", "is_reported"), [(1, False), (0, True)])
def test_an_isr_member_may_lack_a_lost_record_only_at_a_forked_offset(lost_from: int, is_reported: bool) -> None:
    """Leader 1 loses r1 unnoticed, and resumes its epoch. After a migration, broker 3 rejoins without records."""
    history = led(mode="zk")
    history.reaches(1, 0, 2, (1, 2, 3))
    history.dies(1, lost_from=1)
    brokers = [[1, history.offset], [2, 1], [3, 2]]
    history.register(1, fenced=False)
    history.observe("broker-list", 9, None, {"brokers": brokers, "dead": [], "bounced": []}, controller_epoch=2)
    history.leads(1, 0, (1, 2, 3))
    history.commit(("ZkMigrationStateRecord", {"zk_migration_state": 1}))
    history.commit(history.change((2, 3), 2))
    history.leads(2, 1, (2, 3))
    history.reaches(2, 1, 2, (2, 3))
    history.commit(history.change((2,)))
    history.sees_isr(2, 1, 2, (2,))
    history.dies(3, lost_from=lost_from)
    history.commit(history.change((2, 3)))
    assert ("UncleanReplicaExcluded" in history.rules()) is is_reported


def after_an_unclean_election() -> PartitionHistory:
    """Broker 3 leads epoch 1 without the committed r1, and has committed n1 in its place."""
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0")
    history.everyone_writes(0, "r1", nodes=(1, 2))
    history.reaches(1, 0, 2, (1, 2))
    history.add("invoke", "elect-leader", process=7, key="orders-0", value={"election_type": "unclean"})
    history.elects_uncleanly(3)
    history.leads(3, 1, (3,), 1)
    history.writes(3, 1, "n1", role="leader")
    return history


@pytest.mark.parametrize("has_fetched", [False, True])
def test_a_replica_keeps_a_lost_record_only_until_it_fetches(has_fetched: bool) -> None:
    history = after_an_unclean_election()
    if has_fetched:
        history.writes(1, 1, "n2")
    history.reaches(3, 1, 2, (3,))
    assert ("LogMatching" in history.rules()) is has_fetched


def test_a_member_need_not_have_a_record_whose_loss_was_reported() -> None:
    history = after_an_unclean_election()
    history.truncates(2, 1, 1)
    history.everyone_writes(0, "r2", nodes=(1,))
    history.reaches(1, 0, 2, (1, 2))
    assert "WeakIsr" not in history.rules()
    assert any(("WeakIsr", "lost-with-log") in result.unchecked for result in history.results())


@pytest.mark.parametrize(("start", "differs"), [(4, False), (3, True)])
def test_a_follower_may_have_diverged_only_in_what_it_and_its_leader_have_deleted(start: int, differs: bool) -> None:
    history = led()
    history.commit(history.change((2, 3), 2))
    history.leads(2, 1, (2, 3), 2)
    history.follows(3, 2, 1)
    history.writes(1, 0, "x", "y", role="leader")
    history.everyone_writes(1, "a", "b", nodes=(2, 3))
    history.reaches(2, 1, 4, (2, 3))
    history.follows(1, 2, 1)
    for node in (2, 1):
        history.expires(node, start)
    history.commit(history.change((1, 2, 3)))
    assert ("LeaderCandidateCompleteness" in history.rules()) == differs


@pytest.mark.parametrize(("reopened_end", "is_followed"), [(2, True), (3, False)])
def test_ledger_follows_a_replica_that_opens_its_copy_in_another_log_directory(
    reopened_end: int, is_followed: bool
) -> None:
    history = led()
    history.reaches(1, 0, 2, (1, 2, 3))
    for end_offset in (0, reopened_end, 0, reopened_end):
        history.about("log-opened", 3, {"end_offset": end_offset, "high_watermark": 0, "log_start_offset": 0})
    history.everyone_writes(0, "r2")
    assert any(result.crashed for result in history.results()) != is_followed
