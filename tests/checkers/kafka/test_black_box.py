"""The rules for real clusters, which use only what clients see. Each has a violating history and a valid one."""

from typing import Any

import pytest
from written.real_history import KEY, ClientHistory

from fencepost.histories.event import FAIL, INFO, OK


def test_acknowledged_records_that_the_final_read_returns_are_valid() -> None:
    history = ClientHistory()
    history.produce("a", 0)
    history.produce("b", 1)
    history.poll((0, "a"), (1, "b"))
    history.final("a", "b")
    assert history.broken() == {}
    assert history.results()["client-guarantees"].verdict == "valid"


def test_an_acknowledged_record_with_another_in_its_place_is_lost() -> None:
    history = ClientHistory()
    history.leads(1, 3)
    history.produce("a", 0)
    history.produce("b", 1)
    history.leads(2, 4)
    history.produce("c", 1)
    history.final("a", "c")
    message = history.broken()["NoAckedRecordLost"]
    assert "record b was acknowledged with acks=all at offset 1" in message
    assert "has c at that offset" in message
    assert "Broker 2 became the leader in epoch 4" in message
    assert list(history.broken()) == ["NoAckedRecordLost"]


def test_a_log_that_ends_early_proves_a_loss_only_with_a_later_record() -> None:
    """A new leader's high watermark may lag, and then hides the end of the log."""
    history = ClientHistory()
    history.produce("a", 0)
    history.produce("b", 1)
    history.final("a")
    assert history.broken() == {}
    history.produce("c", 0)
    history.final("c")
    assert "orders-0 lost 2 acknowledged records" in history.broken()["NoAckedRecordLost"]


def test_acks_1_counts_where_the_user_configured_it_and_is_named() -> None:
    for header, rules in (({}, []), ({"producer_properties": {"acks": "1"}}, ["NoAckedRecordLost"])):
        history = ClientHistory(**header)
        history.leads(1, 0)
        history.produce("a", 0, acks=1, idempotent=False)
        history.leads(2, 1)
        history.produce("b", 0, acks=1, idempotent=False)
        history.final("b")
        assert list(history.broken()) == rules
    assert history.broken()["NoAckedRecordLost"].startswith("The setting acks=1 permits this loss.")


@pytest.mark.parametrize("value", ["true", "false"])
def test_a_topics_own_setting_is_named(value: str) -> None:
    history = ClientHistory()
    history.ask("alter-config", "orders", {"name": "unclean.leader.election.enable", "value": value}, {})
    history.leads(1, 0)
    history.produce("a", 0)
    history.leads(2, 1)
    history.produce("b", 0)
    history.final("b")
    assert history.broken()["NoAckedRecordLost"].startswith("The setting unclean") == (value == "true")


@pytest.mark.parametrize(
    ("setting", "next_leader", "is_killed", "is_named"),
    [
        ("unclean.leader.election.enable=true", 2, False, True),
        ("unclean.leader.election.enable=true", 1, True, False),
        ("min.insync.replicas=1", 1, True, True),
        ("min.insync.replicas=1", 1, False, False),
        ("min.insync.replicas=1", 2, False, False),
        ("acks=1", 1, False, False),
    ],
)
def test_a_setting_is_named_only_after_its_kind_of_failover(setting, next_leader, is_killed, is_named) -> None:
    settings = dict([setting.split("=")])
    history = ClientHistory(topic_config=settings, producer_properties=settings)
    history.leads(1, 0)
    history.produce("a", 0, acks=int(settings.get("acks", -1)))
    if is_killed:
        history.recorder.observe(history.now_us, "node-stopped", 1, None, {"how": "kill"}, None, None)
    history.leads(next_leader, 1)
    history.produce("b", 0)
    history.final("b")
    message = history.broken()["NoAckedRecordLost"]
    assert (f"{setting} permits" in message, "Set acks" in message) == (is_named, False)


def test_losses_after_a_requested_unclean_election_are_expected() -> None:
    history = ClientHistory()
    history.produce("a", 0)
    history.ask("elect-leader", KEY, {"election_type": "unclean"}, {})
    history.produce("b", 0)
    history.final("b")
    result = history.results()["client-guarantees"]
    assert (result.verdict, [excuse.reason for excuse in result.excused]) == ("valid", ["unclean-election-asked-for"])


def test_indeterminate_records_and_deleted_topics_may_be_missing() -> None:
    history = ClientHistory()
    history.produce("a", None, type_=INFO)
    history.produce("b", 0)
    history.final("b")
    assert history.broken() == {}
    history.ask("delete-topic", "orders", {}, {})
    history.final("z")
    assert history.broken() == {}


def test_a_topic_is_checked_with_what_was_read_before_its_deletion() -> None:
    history = ClientHistory()
    history.produce("a", 0)
    history.produce("b", 0)
    history.final("b")
    history.ask("delete-topic", "orders", {}, {})
    assert list(history.broken()) == ["NoAckedRecordLost"]


def test_without_a_final_read_nothing_is_known_of_acknowledged_records() -> None:
    history = ClientHistory()
    history.produce("a", 0)
    history.ask("final-read", KEY, {}, {}, type_=FAIL, error="TIMED_OUT")
    result = history.results()["client-guarantees"]
    assert result.verdict == "unknown"
    assert "orders-0" in result.notes[0]


def test_a_later_produce_does_not_lie_before_an_earlier_one() -> None:
    history = ClientHistory()
    history.produce("a", 1)
    history.produce("b", 0)
    history.final("b", "a")
    assert "'b'" in history.broken()["PartitionLogLinearizable"]


def test_a_poll_that_contradicts_the_log_is_found() -> None:
    history = ClientHistory()
    history.produce("a", 0)
    history.produce("b", 1)
    history.poll((0, "b"))
    history.final("a", "b")
    assert "PartitionLogLinearizable" in history.broken()


def test_a_poll_skips_nothing_and_an_idempotent_record_is_stored_once() -> None:
    history = ClientHistory()
    for offset, record in enumerate("abc"):
        history.produce(record, offset)
    history.poll((0, "a"), (2, "c"))
    history.final("a", "b", "c")
    assert "int-poll-skip" in history.broken()
    history = ClientHistory()
    history.produce("a", 0)
    history.final("a", "a")
    assert "duplicate" in history.broken()


def test_the_last_committed_offset_is_read_in_the_end() -> None:
    history = ClientHistory()
    for offset, type_ in ((5, OK), (7, OK), (9, INFO)):
        history.ask("commit-offsets", "g", {"offsets": {KEY: offset}}, {}, type_=type_)
    for read, rules in ((7, []), (9, []), (5, ["CommittedOffsetReadable"]), (-1, ["CommittedOffsetReadable"])):
        history.ask("final-offsets", "g", {}, {"offsets": {KEY: read}})
        assert list(history.broken()) == rules, read


def test_acknowledged_settings_and_topics_are_there_in_the_end() -> None:
    history = ClientHistory()
    history.ask("create-topic", "orders", {}, {"topic_id": "t"})
    history.ask("alter-config", "orders", {"name": "retention.ms", "value": "5"}, {})
    for _ in range(6):
        history.poll()
    history.ask("describe-topics", None, {}, {"topics": {"orders": "t"}})
    history.ask("describe-config", "orders", {}, {"entries": {"retention.ms": "5"}})
    assert history.broken() == {}
    history.ask("describe-config", "orders", {}, {"entries": {"retention.ms": "4"}})
    assert "retention.ms of topic orders is 4. But it was set to 5" in history.broken()["AcknowledgedMetadataWrite"]
    history.ask("describe-topics", None, {}, {"topics": {}})
    assert history.results()["kept-metadata"].counts == {"AcknowledgedMetadataWrite": 2}
    assert "But it was created with the id t at 1.000 s, and no later request explains that" in (
        str(history.results()["kept-metadata"].violations)
    )


def test_a_broker_reports_no_older_leader_epoch_until_it_restarts() -> None:
    history = ClientHistory(observations=["leader-seen", "node-started"])
    history.leads(1, 3, told_by=3)
    history.leads(2, 4, told_by=3)
    history.leads(1, 3, told_by=2)
    history.recorder.observe(history.now_us, "node-started", 3, None, {}, None, None)
    history.leads(1, 3, told_by=3)
    history.leads(2, 4, told_by=3)
    assert history.broken() == {}
    history.leads(1, 3, told_by=3)
    message = history.broken()["MetadataGoesForward"]
    assert "broker 3 reported 1 as the leader of orders-0 in epoch 3. At 5.000 s it had reported 2" in message


def test_all_brokers_report_the_same_leader_of_an_epoch() -> None:
    history = ClientHistory()
    history.leads(1, 3, told_by=1)
    history.leads(1, 3, told_by=2)
    history.leads(2, 4, told_by=2)
    assert history.broken() == {}
    history.leads(3, 4, told_by=3)
    assert (
        "broker 3 reported 3 as the leader of orders-0 in epoch 4"
        in (history.broken()["AtMostOneLeaderPerLeaderEpoch"])
    )


def test_a_service_that_fails_for_the_whole_recovery_period_is_a_violation() -> None:
    history = ClientHistory()
    history.heals()
    history.produce("a", None, type_=INFO)
    assert history.broken() == {}
    for number in range(6):
        history.produce(f"b{number}", None, type_=INFO)
    assert "No acks=all produce to orders-0 succeeded" in history.broken()["EventuallyWriteAcked"]
    history.produce("c", 0, acks=1, idempotent=False)
    assert "No acks=all produce to orders-0 succeeded" in history.broken()["EventuallyWriteAcked"]
    history.produce("d", 1)
    history.final("c", "d")
    assert history.broken() == {}


def test_a_request_under_an_old_epoch_is_refused() -> None:
    history = ClientHistory()
    for error, rules in (("STALE_BROKER_EPOCH", []), (None, ["EpochFencing"])):
        history.recorder.observe(
            history.now_us, "stale-request", 101, None, {"request": "BrokerHeartbeat"}, error, {"broker_epoch": 0}
        )
        assert list(history.broken()) == rules


def test_simulated_clusters_are_checked_by_the_other_rules() -> None:
    history = ClientHistory(target=None)
    history.produce("a", 0)
    assert not {"told-leaders", "services"}.intersection(history.results())


def test_a_refused_record_must_not_be_read_and_an_indeterminate_one_may_be() -> None:
    for type_, rules in ((INFO, []), (FAIL, ["RefusedRecordAbsent"])):
        history = ClientHistory()
        history.produce("a", None, type_=type_)
        history.final("a")
        assert list(history.broken()) == rules


def test_records_below_the_log_start_are_counted_and_the_order_of_the_others_is_still_checked() -> None:
    for rest, rules in (("cd", []), ("dc", ["ProducerOrder", "PartitionLogLinearizable"])):
        history = ClientHistory()
        for offset, record in enumerate("abcd"):
            history.produce(record, offset)
        history.final(*rest, start=2)
        assert list(history.broken()) == rules
        (gap,) = history.results()["client-guarantees"].gaps
        assert gap.startswith("acknowledged records are missing below the log start offset")
        assert gap.endswith(": 2 of orders-0")


def test_a_deleted_setting_may_have_any_value_and_one_that_is_not_listed_is_unknown() -> None:
    history = ClientHistory()
    for value in ("3", None):
        history.ask("alter-config", "orders", {"name": "min.insync.replicas", "value": value}, {})
    for _ in range(6):
        history.poll()
    for entries, verdict in (({"min.insync.replicas": "2"}, "valid"), ({}, "unknown")):
        history.ask("describe-config", "orders", {}, {"entries": entries})
        assert history.results()["kept-metadata"].verdict == verdict


def test_a_missing_right_or_a_run_that_went_wrong_is_no_failure_to_recover() -> None:
    gave_up = {"gaps": ["client 0 was given up"], "recovery_checked": False}
    for header, error, checker in (({}, "TOPIC_AUTHORIZATION_FAILED", "refusals"), (gave_up, "TIMED_OUT", "run")):
        history = ClientHistory(**header)
        history.heals()
        for _ in range(7):
            history.ask("final-read", KEY, {}, {}, type_=FAIL, error=error)
        assert (history.broken(), history.results()[checker].verdict) == ({}, "unknown")


def test_a_right_that_was_missing_only_for_a_while_is_no_gap() -> None:
    history = ClientHistory()
    history.ask("final-read", KEY, {}, {}, type_=FAIL, error="TOPIC_AUTHORIZATION_FAILED")
    history.final()
    assert history.results()["refusals"].verdict == "valid"


def _two_owners(*between: tuple[str, str], members: tuple[str, ...] = ("a", "b"), static: tuple[str, ...] = ()) -> Any:
    """Consumer a gets the partition, then come these callbacks, and then the group lists it at member b."""
    history = ClientHistory(observations=["consumer-rebalanced"])
    for name, how in (("a", "assigned"), *between):
        history.recorder.observe(
            history.now_us,
            "consumer-rebalanced",
            1001,
            "g",
            {"consumer": name, "member": name, "how": how, "partitions": [KEY]},
            None,
            None,
        )
    history.ask(
        "describe-group",
        "g",
        {},
        {"members": {name: [KEY] * (name == "b") for name in members}, "static": list(static)},
    )
    return list(history.broken())


def test_two_members_must_not_own_one_partition() -> None:
    assert _two_owners(("b", "assigned")) == ["NoDoubleClientAssignment"]
    assert _two_owners(("a", "revoked"), ("b", "assigned")) == []


def test_a_consumer_that_may_have_left_its_group_is_no_second_owner() -> None:
    assert _two_owners(("b", "assigned"), members=("b",)) == []
    assert _two_owners(("b", "assigned"), static=("a",)) == []
    assert _two_owners(("b", "assigned"), ("a", "lost"), ("a", "assigned")) == []  # a deposed coordinator answers


def test_with_auto_commit_only_a_polled_position_may_be_committed() -> None:
    def broken(offset: int, auto_commit: str) -> list[str]:
        history = ClientHistory(consumer_properties={"enable.auto.commit": auto_commit})
        history.poll((0, "a"), (1, "b"))
        history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: offset}})
        return list(history.broken())

    assert broken(2, "true") == []
    assert broken(3, "true") == broken(2, "false") == ["CommittedOffsetReadable"]


def test_the_final_offset_is_that_of_the_last_committed_transaction() -> None:
    def broken(final: int) -> list[str]:
        history = ClientHistory()
        for type_, offset in ((OK, 1), (OK, 2), (FAIL, 3), (INFO, 4)):
            history.ask("txn", "id", {"group": "g"}, {"offsets": {KEY: offset}, "sends": []}, type_=type_)
        history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: final}})
        return list(history.broken())

    assert broken(2) == broken(4) == []
    assert broken(1) == broken(3) == ["CommittedOffsetReadable"]


@pytest.mark.parametrize("write", [{}, {"acks": 1}, {"type_": INFO}])
@pytest.mark.parametrize(("polled", "start", "is_skipped"), [("ab", 0, False), ("b", 0, True), ("b", 1, False)])
def test_a_group_gets_every_record_that_it_commits_past(write, polled, start, is_skipped) -> None:
    history = ClientHistory()
    history.produce("a", 0, **write)
    history.produce("b", 1)
    history.poll(*(("ab".index(record), record) for record in polled))
    history.ask("commit-offsets", "g", {"offsets": {KEY: 2}, "member": "m", "generation": 1}, {})
    history.final(*"ab"[start:], start=start)
    assert ("AutoCommitNotAhead" in history.broken()) == is_skipped


def test_a_failed_description_of_a_group_counts_as_not_checked() -> None:
    history = ClientHistory(observations=["consumer-rebalanced"])
    history.ask("describe-group", "g", {}, {}, type_="fail", error="TIMED_OUT")
    [claim] = history.results()["described-owners"].claims
    assert claim.rules["NoDoubleClientAssignment"].skipped.total() == 1


@pytest.mark.parametrize(
    ("elected", "is_explained"),
    [("__transaction_state-0", True), ("__transaction_state-1", False), ("orders-0", False)],
)
def test_only_a_loss_of_its_coordinator_explains_offsets_that_stay_pending(elected: str, is_explained: bool) -> None:
    history = ClientHistory(workload="transactions")
    state = {"topic_id": "t", "partition": 0, "leader": 1, "isr": [1], "replicas": [1]}
    state |= {"leader_epoch": 0, "partition_epoch": 0}
    records = [[0, "TopicRecord", {"name": "__transaction_state", "topic_id": "t"}], [1, "PartitionRecord", state]]
    value = {"records": records, "end_offset": 2, "role": "controller"}
    history.recorder.observe(0, "metadata-applied", 1, None, value, None, {"leader_epoch": 1})
    did = {"sends": [], "polls": [], "offsets": {KEY: 1}, "end": "commit"}
    history.ask("txn", "app", {"producer": "0.1", "group": "g"}, did, type_="info")
    history.ask("elect-leader", elected, {"election_type": "unclean"}, {}, process=1)
    history.heals(quiet_us=0)
    history.ask(
        "final-offsets", "g", {"partitions": [KEY]}, {}, process=2, type_="fail", error="UNSTABLE_OFFSET_COMMIT"
    )
    result = history.results()["services"]
    assert (len(result.excused), len(result.violations)) == (is_explained, not is_explained)
