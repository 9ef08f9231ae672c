"""Committed records and their loss: each rule, and each cause of a loss by design, with and without a violation."""

import pytest
from written.partition_history import FAIL, INFO, KEY, OK, TOPIC, TOPIC_ID, PartitionHistory


def committed(**header: object) -> PartitionHistory:
    """Leader 1 commits r0 and r1 on all replicas in epoch 0, and acknowledges them."""
    history = PartitionHistory(**header)
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2, 3))
    history.answers(1, 0, 0, "r0", "r1")
    return history


def fail_over(history: PartitionHistory, leader: int, isr: tuple[int, ...], **change: object) -> None:
    """Broker 1 dies, and the controller elects another leader in epoch 1."""
    history.dies(1)
    history.commit(history.unfence(1, fenced=True), history.change(isr, leader, **change))
    history.leads(leader, 1, isr)


# --- LeaderCompleteness -----------------------------------------------------------------------------------------------


def test_a_leader_that_lacks_a_committed_record_is_incomplete() -> None:
    history = committed()
    history.truncates(2, 1, 0)
    fail_over(history, 2, (2, 3))
    rules = history.rules()
    assert rules["LeaderCompleteness"] == 1
    assert rules["NoAckedRecordLost"] == 1
    assert "NoCommittedRecordLostGlobally" not in rules
    assert "Broker 2 became the leader of orders-0 in epoch 1" in history.message("LeaderCompleteness")
    assert "r1 at offset 1 of epoch 0" in history.message("LeaderCompleteness")


def test_a_leader_that_holds_everything_is_complete() -> None:
    history = committed()
    fail_over(history, 2, (2, 3))
    assert history.rules() == {}
    assert history.reasons() == []


def test_uncommitted_records_may_be_lost() -> None:
    history = committed()
    history.writes(1, 0, "r2", role="leader")
    fail_over(history, 2, (2, 3))
    assert history.rules() == {}


def test_a_high_watermark_of_a_too_small_isr_commits_nothing() -> None:
    history = PartitionHistory()
    history.commit(history.change((1,)))
    history.leads(1, 0, (1,), partition_epoch=1)
    history.writes(1, 0, "r0")
    history.reaches(1, 0, 1, (1,))
    history.commit(history.change((1, 2)))
    history.dies(1)
    history.commit(history.change((2,), 2))
    history.leads(2, 1, (2,), partition_epoch=3)
    assert "LeaderCompleteness" not in history.rules()


def test_the_new_leader_must_have_a_record_that_a_deposed_leader_acknowledges() -> None:
    history = committed()
    history.writes(1, 0, "r2", role="leader")
    history.writes(2, 0, "r2")
    history.commit(history.change((2, 3), 3))
    history.leads(3, 1, (2, 3))
    history.answers(1, 0, 2, "r2")
    assert history.rules() == {"LeaderCompleteness": 1, "NoAckedRecordLost": 1}


def test_a_record_that_a_deposed_leader_acknowledges_is_fine_where_the_new_one_began_with_it() -> None:
    history = committed()
    history.everyone_writes(0, "r2")
    history.commit(history.change((2, 3), 3))
    history.leads(3, 1, (2, 3))
    history.answers(1, 0, 2, "r2")
    assert history.rules() == {}


@pytest.mark.parametrize(("retry", "is_required"), [("r2", True), ("a real client's retry", False)])
def test_the_acknowledgement_of_a_duplicate_counts_if_it_names_the_record(retry: str, is_required: bool) -> None:
    history = committed()
    history.writes(1, 0, "r2", role="leader")
    history.commit(history.change((2, 3), 3))
    history.leads(3, 1, (2, 3))
    history.answers(1, 0, 2, retry, duplicate=True)
    assert history.rules() == ({"LeaderCompleteness": 1, "NoAckedRecordLost": 1} if is_required else {})


def test_the_check_waits_until_the_controller_reports_the_election() -> None:
    history = committed()
    history.asks("elect-leader", KEY, {"election_type": "unclean"})
    history.truncates(3, 0, 0)
    assert "LeaderCandidateCompleteness" in history.rules()
    history = committed()
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.truncates(3, 0, 0)
    history.asks("elect-leader", KEY, {"election_type": "unclean"}, INFO)
    history.dies(1)
    history.leads(3, 1, (3,), partition_epoch=2)
    history.elects_uncleanly(3)
    assert history.rules() == {}
    assert history.reasons() == ["unclean-election-asked-for"]


# --- NoCommittedRecordLostGlobally ------------------------------------------------------------------------------------


def test_a_committed_record_that_no_replica_has_is_lost_globally() -> None:
    history = committed()
    for node in (1, 2, 3):
        history.truncates(node, 1, 0)
    fail_over(history, 2, (2, 3))
    assert history.rules()["NoCommittedRecordLostGlobally"] == 1


# --- NoAckedRecordLost ------------------------------------------------------------------------------------------------


def final_read(history: PartitionHistory, *records: str, topic_id: str = TOPIC_ID) -> None:
    history.asks(
        "final-read",
        KEY,
        None,
        OK,
        {
            "records": [[offset, record] for offset, record in enumerate(records)],
            "log_start_offset": 0,
            "topic_id": topic_id,
        },
    )


def test_a_final_read_that_shows_another_record_is_a_loss() -> None:
    history = committed()
    history.writes(1, 0, "r2")
    final_read(history, "r0", "r2")
    rules = history.rules()
    assert rules["NoAckedRecordLost"] == 1
    message = history.message("NoAckedRecordLost")
    assert "record r1 was acknowledged with acks=all at offset 1. The final read has r2 at that offset" in message


def test_a_final_read_that_stops_short_proves_nothing() -> None:
    history = committed()
    final_read(history, "r0")
    assert history.rules() == {}


def test_a_final_read_of_another_incarnation_of_the_topic_proves_nothing() -> None:
    history = committed()
    history.observe(
        "log-append",
        1,
        KEY,
        {"topic_id": "orders@2f", "base_offset": 0, "records": ["x", "y"], "role": "leader"},
        leader_epoch=0,
    )
    final_read(history, "x", "y", topic_id="orders@2f")
    assert history.rules() == {}


def test_an_acknowledgement_of_what_the_leader_does_not_hold_is_a_loss() -> None:
    history = committed()
    history.answers(1, 0, 2, "r2")
    assert history.rules() == {"NoAckedRecordLost": 1}


def test_a_clients_ok_counts_if_the_leaders_response_was_not_observed() -> None:
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.writes(1, 0, "r0", role="leader")
    history.asks(
        "produce", KEY, {"records": ["r0"], "acks": -1, "idempotent": False}, OK, {"base_offset": 0}, leader_epoch=0
    )
    fail_over(history, 2, (2, 3))
    assert history.rules()["NoAckedRecordLost"] == 1


@pytest.mark.parametrize(("acks", "answer"), [(1, OK), (0, OK), (-1, INFO), (-1, FAIL)])
def test_weaker_acks_and_other_answers_promise_nothing(acks: int, answer: str) -> None:
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.writes(1, 0, "r0", role="leader")
    history.asks("produce", KEY, {"records": ["r0"], "acks": acks, "idempotent": False}, answer, {"base_offset": 0})
    fail_over(history, 2, (2, 3))
    assert history.rules() == {}


# --- loss by design: a requested unclean election ---------------------------------------------------------------------


def unclean(
    answer: str | None, *, setting: bool = False, asked_first: bool = True, **header: object
) -> PartitionHistory:
    """The ISR is {1, 2}, replica 3 lags behind, and becomes leader."""
    properties = {"unclean.leader.election.enable": "true"} if setting else {}
    history = PartitionHistory(properties=properties, **header)
    history.leads(1, 0, (1, 2, 3))
    history.writes(3, 0, "r0")
    history.commit(history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.everyone_writes(0, "r0", "r1", nodes=(1, 2))
    history.reaches(1, 0, 2, (1, 2))
    history.answers(1, 0, 0, "r0", "r1")
    history.dies(1)
    history.dies(2)
    if answer is not None and asked_first:
        history.add("invoke", "elect-leader", process=7, key=KEY, value={"election_type": "unclean"})
        if answer == FAIL:
            history.completes("elect-leader", KEY, FAIL, process=7)
    history.elects_uncleanly(3, leader_recovery_state="RECOVERING")
    if answer is not None and not asked_first:
        history.add("invoke", "elect-leader", process=7, key=KEY, value={"election_type": "unclean"})
    if answer in (OK, INFO):
        history.completes("elect-leader", KEY, answer, process=7)
    history.leads(3, 1, (3,), partition_epoch=2)
    return history


@pytest.mark.parametrize("answer", [OK, INFO])
def test_a_loss_is_expected_after_a_requested_unclean_election(answer: str) -> None:
    history = unclean(answer)
    assert history.rules() == {}
    assert history.reasons() == ["unclean-election-asked-for"]


def test_an_unclean_election_excuses_what_a_zombie_acknowledges_afterwards() -> None:
    history = unclean(OK)
    history.events = [event for event in history.events if event.f not in ("produce-answered", "node-stopped")]
    history.events = [event._replace(index=index) for index, event in enumerate(history.events)]
    history.answers(1, 0, 0, "r0", "r1")
    history.asks("poll", None, {"group": None}, OK, {"records": {KEY: [[1, "r1"]]}})
    assert history.rules() == {}
    assert set(history.reasons()) == {"unclean-election-asked-for"}


@pytest.mark.parametrize(("answer", "first"), [(None, True), (FAIL, True), (OK, False)])
def test_an_unclean_election_without_a_request_is_a_violation(answer: str | None, first: bool) -> None:
    history = unclean(answer, asked_first=first)
    assert history.rules()["LeaderCompleteness"] == 1
    assert "no request and no setting" in history.message("LeaderCompleteness")
    assert history.reasons() == []


def test_the_violation_names_the_setting_that_allows_an_unclean_election() -> None:
    history = unclean(None, setting=True)
    assert history.rules()["LeaderCompleteness"] == 1
    assert "The setting unclean.leader.election.enable=true permits this loss" in history.message("LeaderCompleteness")
    assert "unclean.leader.election.enable=true" in history.message("NoAckedRecordLost")


def test_an_unclean_election_does_not_excuse_a_record_that_a_later_one_replaced() -> None:
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", nodes=(1, 2))
    history.reaches(1, 0, 1, (1, 2))
    history.commit(history.change((1, 2), 1))
    history.writes(3, 2, "x")
    history.asks("elect-leader", KEY, {"election_type": "unclean"}, INFO)
    history.dies(1)
    history.elects_uncleanly(3)
    history.leads(3, 3, (3,), partition_epoch=2)
    history.commit(history.change((3,), 3))
    assert "LeaderCompleteness" in history.rules()


# --- excuse: the last replica standing --------------------------------------------------------------------------------


def last_replica(
    isr_at_loss: tuple[int, ...] = (1, 2), isr_at_registration: tuple[int, ...] = (2,), **header: object
) -> PartitionHistory:
    """Replica 2 loses a committed record with its disk, registers again, and is elected."""
    history = committed(**header)
    history.dies(3)
    history.commit(history.unfence(3, fenced=True), history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    if isr_at_loss != (1, 2):
        history.commit(history.change(isr_at_loss))
        history.sees_isr(1, 0, 2, isr_at_loss)
    history.dies(2, lost_from=1)
    history.dies(1)
    if isr_at_registration == (2,):
        history.commit(history.unfence(1, fenced=True), history.change((2,), -1))
    history.register(2)
    history.opened(2, 1)
    if isr_at_registration != (2,):
        history.commit(history.unfence(1, fenced=True), history.change((2,), -1))
    history.commit(history.unfence(2), history.change(None, 2))
    epoch = sum(
        1
        for event in history.events
        if event.f == "metadata-applied" and event.node == 101
        for record in event.value["records"]
        if record[1] == "PartitionChangeRecord" and record[2]["leader"] != -2
    )
    history.leads(2, epoch, (2,), partition_epoch=9)
    return history


def test_a_loss_on_the_last_replica_standing_is_expected() -> None:
    history = last_replica()
    assert history.rules() == {}
    assert history.reasons() == ["last-replica-standing"]


@pytest.mark.parametrize(
    ("is_proposed", "replicas", "is_clean"), [(True, [2, 3], True), (False, [2, 3], False), (True, None, False)]
)
def test_a_replica_that_completes_a_reassignment_is_elected_cleanly(
    is_proposed: bool, replicas: list[int] | None, is_clean: bool
) -> None:
    history = PartitionHistory(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2))
    history.dies(2, lost_from=1)
    if is_proposed:
        history.proposes(1, 0, 0, (1, 2, 3), (0, 1, 2))
    history.commit(history.change((2, 3), 3, replicas=replicas))
    history.dies(3)
    history.commit(history.unfence(3, fenced=True), history.change((2,), -1))
    history.register(2)
    history.opened(2, 1)
    history.commit(history.unfence(2), history.change(None, 2))
    history.leads(2, 3, (2,))
    assert history.reasons() == (["last-replica-standing"] if is_clean else [])
    assert ("LeaderCompleteness" not in history.rules()) is is_clean


def test_the_excuse_is_a_violation_where_excuses_are_switched_off() -> None:
    history = last_replica(excuses=False)
    assert history.rules()["LeaderCompleteness"] == 1
    assert "last member of the ISR" in history.message("LeaderCompleteness")


def test_a_replica_beside_others_in_the_isr_is_not_the_last_one() -> None:
    """KAFKA-18106: the broker registers again while the ISR has other members, and it stays in the ISR."""
    history = last_replica(isr_at_registration=(1, 2))
    rules = history.rules()
    assert rules["LeaderCompleteness"] == 1
    assert rules["NoAckedRecordLost"] == 1
    assert rules["NoFencedBrokerInIsr"] == 1
    assert rules["UncleanReplicaExcluded"] == 1
    assert rules["LeaderCandidateCompleteness"] >= 1
    assert history.reasons() == []


def test_a_replica_outside_the_isr_is_no_last_replica() -> None:
    """KIP-903: the replica lost the record outside the ISR, and rejoined the ISR without it."""
    history = last_replica(isr_at_loss=(1, 3))
    assert history.rules()["LeaderCompleteness"] == 1
    assert "while it was outside the ISR" in history.message("LeaderCompleteness")


@pytest.mark.parametrize("replaced", [True, False])
def test_a_late_request_to_lead_in_a_past_epoch_makes_a_leader_without_followers(replaced: bool) -> None:
    """A replaced controller makes a restarted broker the leader. The next real leader must have every record."""
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2, 3))
    history.dies(1, lost_from=1)
    if replaced:
        history.commit(history.unfence(1, fenced=True), history.change((2, 3), 2))
        history.leads(2, 1, (2, 3), high_watermark=2)
    history.register(1)
    history.opened(1, 1)
    history.leads(1, 0, (1, 2, 3))
    assert ("LeaderCompleteness" in history.rules()) is not replaced
    assert history.reasons() == (["replaced-leader"] if replaced else [])
    history.truncates(3, 1, 1)
    history.dies(2)
    history.commit(history.unfence(2, fenced=True), history.change((3,), 3))
    history.leads(3, 2, (3,))
    assert "LeaderCompleteness" in history.rules()


def test_a_leader_of_a_past_epoch_does_not_excuse_the_next_one() -> None:
    """Broker 2 learns of epoch 1 when epoch 2 has begun, before any other leader has started."""
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2, 3))
    history.dies(2, lost_from=1)
    history.commit(history.change((2, 3), 2))
    history.commit(history.change((3,), 3))
    history.opened(2, 1)
    history.leads(2, 1, (2, 3))
    assert history.reasons() == ["replaced-leader"]
    history.truncates(3, 1, 1)
    history.leads(3, 2, (3,))
    assert "LeaderCompleteness" in history.rules()


@pytest.mark.parametrize("sent_again", [True, False])
def test_a_leader_that_resumes_its_epoch_may_write_a_lost_record_again(sent_again: bool) -> None:
    """The producer got no response and retries. The record gets the same offset as before."""
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", nodes=(1, 2))
    if not sent_again:
        history.writes(3, 0, "r0")
        history.reaches(1, 0, 1, (1, 2, 3))
        history.answers(1, 0, 0, "r0")
    history.dies(1, lost_from=0)
    history.opened(1, 0)
    history.leads(1, 0, (1, 2, 3))
    history.truncates(2, 0, 0)
    if sent_again:
        history.everyone_writes(0, "r0")
        history.reaches(1, 0, 1, (1, 2, 3))
        history.answers(1, 0, 0, "r0")
    assert ("NoAckedRecordLost" in history.rules()) is not sent_again


def test_the_violation_names_a_minimum_of_one_in_sync_replica() -> None:
    history = last_replica(properties={"min.insync.replicas": "1"})
    assert "The setting min.insync.replicas=1 permits this loss" in history.message("LeaderCompleteness")


def test_a_leader_of_a_deleted_topic_that_reports_no_minimum_keeps_the_known_one() -> None:
    history = committed()
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    start = {
        "isr": [2],
        "replicas": [1, 2, 3],
        "epoch_start_offset": 0,
        "high_watermark": 0,
        "end_offset": history.ends[2],
    }
    history.about("leader-start", 2, start, leader_epoch=1, partition_epoch=1)
    state = history.shared_state()
    assert [partition.min_isr for partition in state.ledger.partitions.values()] == [2]


def test_the_violation_names_a_replication_factor_of_one() -> None:
    history = PartitionHistory(isr=(1,), replicas=(1,))
    history.leads(1, 0, (1,))
    history.writes(1, 0, "r0", role="leader")
    history.reaches(1, 0, 1, (1,))
    history.dies(1, lost_from=0)
    history.register(1, True, history.change((1,), -1))
    history.opened(1, 0)
    history.commit(history.unfence(1), history.change(None, 1))
    history.leads(1, 2, (1,))
    assert "The setting a replication factor of 1 permits this loss" in history.message("LeaderCompleteness")


def test_eligible_leader_replicas_do_not_excuse_the_last_replica() -> None:
    history = last_replica(properties={"eligible.leader.replicas.enable": "true"})
    assert history.rules()["LeaderCompleteness"] == 1


@pytest.mark.parametrize(("eligible", "returning", "excused"), [((), (), True), ((3,), (3,), True), ((3,), (), False)])
def test_a_loss_on_the_last_known_leader_is_expected(
    eligible: tuple[int, ...], returning: tuple[int, ...], excused: bool
) -> None:
    """With eligible leader replicas: only the last leader is left, and two brokers lost a record in disk faults."""
    history = committed(properties={"eligible.leader.replicas.enable": "true"})
    history.dies(2, lost_from=1)
    history.dies(1, lost_from=1)
    history.commit(
        history.unfence(1, fenced=True),
        history.change((), -1, eligible_leader_replicas=list(eligible), last_known_elr=[1]),
    )
    history.register(1)
    history.opened(1, 1)
    history.commit(
        history.unfence(1),
        history.change((1,), 1, eligible_leader_replicas=[], last_known_elr=[]),
        *(history.registration(node) for node in returning),
    )
    history.leads(1, 2, (1,), partition_epoch=2)
    assert history.rules() == ({} if excused else {"LeaderCompleteness": 1, "NoAckedRecordLost": 1})
    assert history.reasons() == (["last-known-leader"] if excused else [])
    history.header["excuses"] = False
    assert "LeaderCompleteness" in history.rules()


def test_an_observed_disk_fault_that_took_something_else_excuses_nothing() -> None:
    history = last_replica()
    history.events = [
        event._replace(value={"from_offset": 2, "end_offset": 2}) if event.f == "disk-lost" else event
        for event in history.events
    ]
    assert history.rules()["LeaderCompleteness"] == 1
    assert history.reasons() == []


def test_a_record_that_was_refetched_after_the_fault_is_not_excused_by_it() -> None:
    history = committed()
    history.dies(3)
    history.commit(history.unfence(3, fenced=True), history.change((1, 2)))
    history.sees_isr(1, 0, 1, (1, 2))
    history.dies(1)
    history.dies(2, lost_from=1)
    history.commit(history.unfence(1, fenced=True), history.change((2,), -1))
    history.register(2)
    history.opened(2, 1)
    history.writes(2, 0, "r1")
    history.truncates(2, 1, 1)
    history.commit(history.unfence(2), history.change(None, 2))
    history.leads(2, 2, (2,), partition_epoch=9)
    assert history.rules()["LeaderCompleteness"] == 1
    assert history.reasons() == []


def test_a_leader_need_not_have_a_record_that_only_a_later_leader_committed() -> None:
    """r0 is of epoch 0, the leader of epoch 1 never had it, and the leader of epoch 2 brings it back and commits it."""
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.writes(1, 0, "r0", role="leader")
    history.commit(history.change(None, 2))
    history.commit(history.change(None, 1))
    history.leads(1, 2, (1, 2, 3), partition_epoch=2)
    history.writes(2, 0, "r0")
    history.writes(3, 0, "r0")
    history.reaches(1, 2, 1, (1, 2, 3))
    history.truncates(2, 0, 0)
    history.leads(2, 1, (1, 2, 3), partition_epoch=1)
    assert "LeaderCompleteness" not in history.rules()


# --- excuse: deletion -------------------------------------------------------------------------------------------------


def removed(answer: str | None, result: object = None) -> PartitionHistory:
    history = committed()
    if answer is not None:
        history.asks("delete-topic", TOPIC, None, answer, result)
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    for node in (1, 2, 3):
        history.about("replica-stopped", node, {"deleted": True}, leader_epoch=0)
    return history


@pytest.mark.parametrize(("answer", "result"), [(OK, {"topic_id": TOPIC_ID}), (INFO, None)])
def test_a_requested_deletion_is_no_loss(answer: str, result: object) -> None:
    assert removed(answer, result).rules() == {}


@pytest.mark.parametrize(("answer", "result"), [(None, None), (FAIL, None), (OK, {"topic_id": "orders@0"})])
def test_a_deletion_without_a_request_is_a_loss(answer: str | None, result: object) -> None:
    assert removed(answer, result).rules() == {"TopicLastsUntilDeleted": 1, "NoAckedRecordLost": 1}


def test_a_retried_deletion_may_return_the_id_of_a_later_topic() -> None:
    """The response to the first attempt was lost, and the retry found another topic with that name."""
    history = committed()
    history.add("invoke", "delete-topic", process=0, key=TOPIC)
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    for node in (1, 2, 3):
        history.about("replica-stopped", node, {"deleted": True}, leader_epoch=0)
    history.completes("delete-topic", TOPIC, OK, {"topic_id": "orders@0"})
    assert history.rules() == {}


def test_a_deletion_that_was_answered_before_the_topic_existed_excuses_nothing() -> None:
    history = removed(None)
    deletion = PartitionHistory()
    deletion.events = []
    deletion.asks("delete-topic", TOPIC, None, OK)
    history.events = [*deletion.events, *(event._replace(index=event.index + 2) for event in history.events)]
    assert history.rules() == {"TopicLastsUntilDeleted": 1, "NoAckedRecordLost": 1}


# --- excuse: the quorum lost its disks --------------------------------------------------------------------------------


@pytest.mark.parametrize(("wiped", "excused"), [(1, False), (2, True)])
def test_a_loss_is_expected_after_the_quorum_lost_its_disks(wiped: int, excused: bool) -> None:
    history = committed()
    for voter in (101, 102, 103)[:wiped]:
        history.observe("disk-lost", voter, "__cluster_metadata-0", {"from_offset": 3, "end_offset": 9, "wiped": True})
    history.offset = 3
    history.commit(history.change((3,), 3))
    history.truncates(3, 0, 0)
    history.leads(3, 1, (3,))
    assert ("LeaderCompleteness" not in history.rules()) is excused
    assert (history.reasons() == ["quorum-lost-its-disks"]) is excused


# --- ConsistentRead ---------------------------------------------------------------------------------------------------


def polls(history: PartitionHistory, *records: tuple[int, str]) -> None:
    history.asks("poll", None, {"group": "g"}, OK, {"records": {KEY: [list(record) for record in records]}})


def test_two_reads_of_one_offset_show_the_same_record() -> None:
    history = committed()
    polls(history, (0, "r0"), (1, "r1"))
    polls(history, (1, "r1"))
    polls(history)
    assert history.rules() == {}


def test_two_reads_of_one_offset_that_differ_are_inconsistent() -> None:
    history = committed()
    history.writes(1, 0, "r2", role="leader")
    history.writes(3, 0, "x")
    polls(history, (2, "r2"))
    polls(history, (2, "x"))
    assert history.rules() == {"ConsistentRead": 1, "PartitionLogLinearizable": 1}


@pytest.mark.parametrize(("record", "is_lost"), [("r1", False), ("r9", True)])
def test_an_acknowledged_record_that_no_replica_wrote_is_lost(record: str, is_lost: bool) -> None:
    history = committed()
    history.asks(
        "produce", KEY, {"records": [record], "acks": -1, "idempotent": True}, OK, {"base_offset": 1}, leader_epoch=0
    )
    assert ("NoAckedRecordLost" in history.rules()) is is_lost


def test_a_read_of_a_record_that_was_never_written_is_inconsistent() -> None:
    history = committed()
    polls(history, (1, "r9"))
    assert history.rules() == {"ConsistentRead": 1}


@pytest.mark.parametrize("read_first", [True, False])
def test_what_was_read_from_a_deposed_leader_is_held_by_the_next(read_first: bool) -> None:
    history = committed()
    history.writes(1, 0, "r2", role="leader")
    if read_first:
        polls(history, (2, "r2"))
    history.commit(history.change((2, 3), 2))
    history.leads(2, 1, (2, 3))
    if not read_first:
        polls(history, (2, "r2"))
    assert history.rules() == {"ConsistentRead": 1}


@pytest.mark.parametrize("answered", [True, False])
def test_a_batch_retried_on_a_recreated_topic_is_acknowledged_there(answered: bool) -> None:
    history = PartitionHistory()
    history.leads(1, 0, (1, 2, 3))
    history.commit(history.change((1, 2, 3), 1))
    history.leads(1, 1, (1, 2, 3))
    history.writes(1, 1, "r0", role="leader")
    recreated = {"topic_id": "orders@2"}
    history.commit(
        ("TopicRecord", {"name": TOPIC, **recreated}),
        (
            "PartitionRecord",
            {
                **recreated,
                "partition": 0,
                "replicas": [1, 2, 3],
                "isr": [1, 2, 3],
                "adding_replicas": [],
                "removing_replicas": [],
                "leader": 1,
                "leader_epoch": 0,
                "partition_epoch": 0,
            },
        ),
    )
    history.add("invoke", "produce", process=1, key=KEY, value={"records": ["r0"], "acks": -1})
    for node in (1, 2, 3):
        history.observe(
            "log-append",
            node,
            KEY,
            {**recreated, "base_offset": 0, "records": ["r0"], "role": "follower"},
            leader_epoch=0,
        )
    if answered:
        history.observe(
            "produce-answered",
            1,
            KEY,
            {**recreated, "base_offset": 0, "end_offset": 1, "acks": -1, "records": ["r0"]},
            leader_epoch=0,
        )
    history.add(
        OK, "produce", process=1, key=KEY, value={"records": ["r0"], "acks": -1, "base_offset": 0}, leader_epoch=0
    )
    assert history.rules() == {}
