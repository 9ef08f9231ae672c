"""The messages and files of whole Kafka decide what clients alone cannot show. Each case has one just outside it."""

from typing import Any

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import KEY, TOPIC_ID, PartitionHistory

from fencepost.checkers.kafka.black_box.returns import Returns
from fencepost.checkers.kafka.black_box.services import Services
from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.checkers.kafka.log_starts import is_in_lasting_log
from fencepost.checkers.kafka.registers.records import RequestedRecords
from fencepost.checkers.kafka.replication.retention import Retention
from fencepost.checkers.kafka.specification.metadata import KeptMetadata
from fencepost.checkers.kafka.specification.offsets import KeptOffsets
from fencepost.checkers.kafka.transactions.exactly_once import ExactlyOnce
from fencepost.checkers.kafka.transactions.fencing import ReplacedProducers
from fencepost.checkers.kafka.transactions.markers import Markers
from fencepost.checkers.kafka.transactions.reads import TransactionReads
from fencepost.checkers.kafka.transactions.requests import TransactionRequests
from fencepost.harness.engines.kafka.outages import Outages
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INFO, INVOKE, OK
from fencepost.histories.header import Header
from fencepost.histories.workload import Op

SECOND_US = 1_000_000
_SHOWN = (ev.LogAppend, ev.LogStart, ev.LogReset, ev.GroupRequest)
_DEFAULTS = {"log.cleanup.policy": "delete", "log.retention.bytes": "-1", "log.retention.hours": "1"}


def whole_kafka(properties: dict[str, str] | None = None, **header: Any) -> PartitionHistory:
    """Broker 1 leads orders-0, and has acknowledged r0 to r3, which all brokers have."""
    history = PartitionHistory(
        target="kafka",
        virtual_time=True,
        observations=[kind.F for kind in _SHOWN],
        properties=_DEFAULTS | (properties or {}),
        **header,
    )
    history.leads(1, 0, (1, 2, 3))
    records = ["r0", "r1", "r2", "r3"]
    history.add(INVOKE, "produce", process=0, key=KEY, value=(asked := {"records": records, "acks": -1}))
    history.everyone_writes(0, *records)
    history.reaches(1, 0, 4, (1, 2, 3))
    history.completes("produce", KEY, result={**asked, "base_offset": 0})
    return history


def deletes(history: PartitionHistory, start: int, node: int = 1, **figures: int | None) -> None:
    facts = {"log_start_offset": start, "end_offset": 4, "high_watermark": start, "batch_age_us": 0, "file_bytes": 100}
    history.about("log-start", node, facts | figures, leader_epoch=0)


def reads(history: PartitionHistory, start: int) -> None:
    records = [[offset, f"r{offset}"] for offset in range(start, 4)]
    history.asks("final-read", KEY, {}, result={"records": records, "log_start_offset": start})


@pytest.mark.parametrize(
    ("of_brokers", "of_topic", "age_us", "is_allowed"),
    [
        ({}, {}, 3_600 * SECOND_US + 1, True),
        ({}, {}, 3_600 * SECOND_US, False),
        ({"log.retention.ms": "1000"}, {}, 2 * SECOND_US, True),
        ({"log.retention.ms": "1000"}, {"retention.ms": "2000"}, 2 * SECOND_US, False),
        ({}, {"retention.bytes": "100"}, 0, True),
        ({}, {"retention.bytes": "101"}, 0, False),
        ({"log.cleanup.policy": "compact"}, {"retention.bytes": "100"}, 0, False),
    ],
)
def test_retention_is_checked_by_the_age_and_the_size_of_the_batches(of_brokers, of_topic, age_us, is_allowed):
    history = whole_kafka(of_brokers)
    topic = {"resource_type": "topic", "resource_name": "orders"}
    creation = next(one for one in history.events if isinstance(one, ev.MetadataApplied) and len(one.records) == 2)
    for name, value in of_topic.items():  # No version of the topic is without them.
        creation.value["records"].append([history.offset, "ConfigRecord", {**topic, "name": name, "value": value}])
    deletes(history, 2, batch_age_us=age_us)
    assert broken_rules(history.header, history.events, Retention) == ["OnlyExpiredPrefixDeleted"] * (not is_allowed)


@pytest.mark.parametrize("resource", ["topic:orders", "broker:"])
@pytest.mark.parametrize(
    ("deleted_s", "paused", "paused_s", "is_allowed"),
    [(3, 2, 2, False), (2, 2, 1, True), (3, 1, 2, True), (3, 101, 2, True), (9, 1, 8, False), (200, 1, 2, False)],
)
def test_a_replaced_retention_counts_only_until_the_change_has_spread(
    resource, deleted_s, paused, paused_s, is_allowed
):
    history = whole_kafka({"log.retention.ms": "1000"})
    history.configures(resource, {"retention.ms" if "topic" in resource else "log.retention.ms": "-1"}, reaching=())
    history.add(FAULT, "pause", node=paused, value={"fault": 0, "nodes": [paused], "duration_us": SECOND_US})
    deletes(history, 2, batch_age_us=2 * SECOND_US)
    for place, time_s in ((-2, paused_s), (-1, deleted_s)):
        history.events[place] = history.events[place]._replace(time_us=time_s * SECOND_US)
    assert broken_rules(history.header, history.events, Retention) == ["OnlyExpiredPrefixDeleted"] * (not is_allowed)


@pytest.mark.parametrize(("asked", "leaders", "followers", "violations"), [(2, 2, 2, 0), (2, 3, 3, 1), (2, 2, 3, 1)])
def test_a_deletion_may_follow_a_request_or_another_replica(asked, leaders, followers, violations):
    history = whole_kafka()
    history.add(INVOKE, "delete-records", process=1, key=KEY, value={"offset": asked})
    deletes(history, leaders)
    deletes(history, followers, node=2)
    assert broken_rules(history.header, history.events, Retention) == ["OnlyExpiredPrefixDeleted"] * violations


@pytest.mark.parametrize(("deleted", "age_us", "verdict"), [(2, 1, "valid"), (1, 1, "unknown"), (2, None, "unknown")])
def test_a_record_below_the_log_start_has_expired_only_if_the_files_show_its_deletion(deleted, age_us, verdict):
    history = whole_kafka({"log.retention.bytes": "100"})
    deletes(history, deleted, batch_age_us=age_us)
    reads(history, 2)
    assert result_of(history.header, history.events, ClientGuarantees).verdict == verdict


@pytest.mark.parametrize(("kept", "rules"), [(4, []), (1, ["NoAckedRecordLost"])])
def test_retention_does_not_hide_a_loss_that_the_files_show(kept, rules):
    history = whole_kafka({"log.retention.bytes": "100"})
    if kept < 4:
        history.about("log-truncate", 2, {"end_offset": kept, "old_end_offset": 4, "high_watermark": kept})
    history.leads(2, 1, (2,))
    deletes(history, 4, node=2, batch_age_us=1)
    reads(history, 4)
    result = result_of(history.header, history.events, ClientGuarantees)
    assert ([one.rule for one in result.violations], result.gaps) == (rules, [])


@pytest.mark.parametrize(("gone", "is_offline"), [([1], True), ([2], False)])
def test_clients_and_checkers_agree_on_a_partition_that_a_fault_keeps_offline(gone, is_offline):
    history = whole_kafka(claims=[])
    history.commit(history.change((1,)))
    history.add(FAULT, "heal", value={"quiet_us": SECOND_US, "outside": gone})
    outages = Outages(history.header, history.events)
    assert outages.leaderless() == ({KEY} if is_offline else set())
    assert outages.may_fail(Op("final-read", topic="orders", partition=0)) is is_offline
    assert bool(result_of(history.header, history.events, ClientGuarantees).gaps) is not is_offline


def fetches(history: PartitionHistory, offset: int) -> str:
    history.asks("final-offsets", "g", {"partitions": [KEY]}, result={"offsets": {KEY: offset}})
    return result_of(history.header, history.events, KeptOffsets).verdict


@pytest.mark.parametrize(
    ("error", "fetched", "verdict"),
    [
        (None, 5, "valid"),
        (None, 4, "invalid"),
        (None, -1, "invalid"),
        ("NOT_COORDINATOR", 5, "valid"),
        ("NOT_COORDINATOR", -1, "valid"),
        ("UNKNOWN_MEMBER_ID", 5, "invalid"),
    ],
)
def test_automatic_commits_are_taken_from_the_messages(error, fetched, verdict):
    history = whole_kafka(consumer_properties={"enable.auto.commit": "true"})
    request = {"request": 0, "api": "commit", "member": "m", "instance": None, "offsets": {KEY: 5}}
    history.observe("group-request", 1, "g", request)
    history.add("observe", "group-response", node=1, key="g", value={"request": 0}, error=error)
    assert fetches(history, fetched) == verdict


@pytest.mark.parametrize(
    ("attempts", "verdict"),
    [
        ([(5, None), (9, None), (5, None)], "valid"),
        ([(5, None), (9, None)], "invalid"),
        ([(5, None), (9, None), (5, "UNKNOWN_MEMBER_ID")], "invalid"),
        ([(5, None), (9, None), (4, None)], "invalid"),
    ],
    ids=["late attempt", "no late attempt", "refused", "of no commit"],
)
def test_a_late_attempt_of_an_acknowledged_commit_may_take_effect(attempts, verdict):
    history = whole_kafka()
    for number, (offset, error) in enumerate(attempts):
        value, is_awaited = {"offsets": {KEY: offset}}, number < 2
        if is_awaited:
            history.add("invoke", "commit-offsets", process=0, key="g", value=value)
        history.observe("group-request", 1, "g", {"request": number, "api": "commit", "member": "", **value})
        history.add("observe", "group-response", node=1, key="g", value={"request": number}, error=error)
        if is_awaited:
            history.completes("commit-offsets", "g", result=value)
    assert fetches(history, attempts[-1][0] if len(attempts) > 2 else 5) == verdict


@pytest.mark.parametrize(("expired", "verdict"), [(KEY, "valid"), ("orders-1", "unknown")])
def test_a_tombstone_shows_that_an_offset_has_expired(expired, verdict):
    history = whole_kafka({"offsets.retention.minutes": "0"})
    history.asks("commit-offsets", "g", {"offsets": {KEY: 2}}, result={"offsets": {KEY: 2}})
    tombstone = {"of": expired, "partition": "__consumer_offsets-0", "record_offset": 1}
    history.observe("offset-expired", 1, "g", tombstone, coordinator_epoch=0)
    assert fetches(history, -1) == verdict


def transacts(history: PartitionHistory, **did: Any) -> None:
    asked = {"producer": "a", "group": "g", "transform": "inputs" in did}
    done = {"sends": [["out-0", "o", 0]], "polls": [], "offsets": {}, "inputs": {}, "end": "commit", "fatal": False}
    history.asks("txn", "app", asked, result={**asked, **done, "end_us": 1_000 * len(history.events), **did})


@pytest.mark.parametrize(
    ("states", "expiration_ms", "is_fenced"),
    [
        (["Dead", "Empty"], 3, False),
        (["Dead", "Empty"], 4, True),
        (["Dead"], 3, True),
        (["Empty", "Dead"], 3, True),
    ],
)
def test_an_expired_id_fences_no_producer(states, expiration_ms, is_fenced):
    history = whole_kafka({"transactional.id.expiration.ms": str(expiration_ms)}, transactions=True)

    def writes(state: str) -> None:
        value = {"state": state, "partitions": [], "why": "init", "partition": KEY}
        epochs = {"coordinator_epoch": 0, "producer_id": 1, "producer_epoch": 0, "transaction_version": 1}
        history.observe("txn-state-written", 1, "app", {**value, "timeout_us": 1, "record_offset": 0}, **epochs)

    history.asks("init-transactions", "app", {"producer": "a"}, result={"producer": "a"})
    history.add(INVOKE, "init-transactions", process=1, key="app", value={"producer": "b"})
    writes("Empty")
    history.completes("init-transactions", "app", OK, {"producer": "b"}, process=1)
    for state in states:
        writes(state)
    transacts(history)
    assert broken_rules(history.header, history.events, ReplacedProducers) == ["ProducerFencing"] * is_fenced


@pytest.mark.parametrize(
    ("checker", "fields", "broken"),
    [
        (Markers, {"transactional": True}, []),
        (Markers, {"marker": ["COMMIT", 0]}, ["DecisionIsFinal"]),
        (TransactionRequests, {"transactional": True}, ["WrittenOnlyIfAdded"]),
        (TransactionRequests, {"marker": ["COMMIT", 0]}, []),
    ],
)
@pytest.mark.parametrize("of_follower", ["r4", "diverged"])
def test_a_transactional_batch_is_checked_only_on_its_leader(checker, fields, broken, of_follower):
    history = whole_kafka({"offsets.topic.num.partitions": "1"}, transactions=True)
    history.header["observations"] += [ev.TxnStateWritten.F, ev.TxnRequest.F]
    history.writes(1, 0, "r4", role="leader")
    history.writes(2, 0, of_follower)
    batch = {"base_offset": 5, "records": ["t"], "producer": [7, 0, 0], **fields}
    for node, role in ((1, "leader"), (2, "follower")):
        history.about("log-append", node, {**batch, "role": role}, leader_epoch=0)
    assert broken_rules(history.header, history.events, checker) == broken


@pytest.mark.parametrize(("before", "after", "is_skipped"), [(2, 0, False), (1, 0, True), (0, 2, True)])
def test_an_input_needs_no_output_if_it_was_deleted_before_the_group_passed_it(before, after, is_skipped):
    history = whole_kafka(transactions=True)
    deletes(history, before)
    transacts(history, polls=[{KEY: [[2, "r2"]]}], inputs={"o": [KEY, 2]}, offsets={KEY: 3})
    deletes(history, after, node=2)
    for key, records in ((KEY, [[offset, f"r{offset}"] for offset in range(4)]), ("out-0", [[0, "o"]])):
        level, ends = {"isolation_level": "read_committed"}, dict.fromkeys(("end_offset", "stable_offset"), 4)
        history.asks("final-read", key, level, result={**level, **ends, "records": records, "log_start_offset": 0})
    history.asks("final-offsets", "g", {}, result={"offsets": {KEY: 3}})
    assert broken_rules(history.header, history.events, ExactlyOnce) == ["ExactlyOnceTransform"] * is_skipped


@pytest.mark.parametrize(("deleted", "verdict"), [(1, "valid"), (0, "unknown")])
def test_a_committed_record_of_a_transaction_may_expire(deleted, verdict):
    history = whole_kafka({"log.retention.bytes": "100"}, transactions=True)
    transacts(history, sends=[[KEY, "r0", 0]])
    deletes(history, deleted)
    level, ends = {"isolation_level": "read_committed"}, dict.fromkeys(("end_offset", "stable_offset"), 4)
    history.asks("final-read", KEY, level, result={**level, **ends, "records": [[1, "r1"]], "log_start_offset": 1})
    assert result_of(history.header, history.events, TransactionReads).verdict == verdict


@pytest.mark.parametrize(("kept", "verdict"), [(3, "invalid"), (4, "unknown")])
def test_a_committed_record_beyond_the_final_read_is_lost_if_a_leader_began_without_it(kept, verdict):
    history = whole_kafka(transactions=True)
    transacts(history, sends=[[KEY, "r3", 3]])
    history.truncates(2, kept, 0)
    history.commit(history.change((2,), 2))
    history.leads(2, 1, (2,))
    level, ends = {"isolation_level": "read_committed"}, dict.fromkeys(("end_offset", "stable_offset"), 3)
    history.asks("final-read", KEY, level, result={**level, **ends, "records": [[0, "r0"]], "log_start_offset": 0})
    assert result_of(history.header, history.events, TransactionReads).verdict == verdict


@pytest.mark.parametrize("checker", [TransactionReads, ExactlyOnce])
@pytest.mark.parametrize(("gone", "is_offline"), [([1], True), ([2], False)])
def test_an_output_may_go_unread_only_in_an_offline_partition(checker, gone, is_offline):
    factors = dict.fromkeys(("offsets.topic.replication.factor", "transaction.state.log.replication.factor"), "1")
    history = whole_kafka(factors, transactions=True, claims=[])
    transacts(history, sends=[[KEY, "r0", 0]], inputs={"r0": ["in-0", 0]})
    history.commit(history.change((1,)))
    history.add(FAULT, "heal", value={"quiet_us": SECOND_US, "outside": gone})
    assert bool(result_of(history.header, history.events, checker).gaps) is not is_offline


@pytest.mark.parametrize(
    ("f", "key", "verdict"), [("alter-client", "user:a", "valid"), ("alter-config", "a", "unknown")]
)
def test_a_topic_need_not_have_the_setting_of_a_user_with_its_name(f, key, verdict):
    history, setting = whole_kafka(), {"name": "n", "value": "1"}
    history.asks(f, key, setting, result=setting)
    history.asks("describe-config", "a", {}, result={"entries": {}})
    history.asks("describe-client", "user:a", {}, result={"entries": {"n": "1"}})
    assert result_of(history.header, history.events, KeptMetadata).verdict == verdict


@pytest.mark.parametrize(("entries", "verdict"), [({}, "valid"), ({"n": "1"}, "valid"), ({"n": "2"}, "invalid")])
def test_a_removed_quota_may_be_stale_but_has_no_default(entries, verdict):
    history = whole_kafka()
    for setting in ({"name": "n", "value": "1"}, {"name": "n", "value": None}):
        history.asks("alter-client", "user:a", setting, result=setting)
    history.asks("describe-client", "user:a", {}, result={"entries": entries})
    history.asks("describe-client", "user:a", {}, result={"entries": {}})
    assert result_of(history.header, history.events, KeptMetadata).verdict == verdict


@pytest.mark.parametrize(("f", "verdict"), [("delete-group", "valid"), ("commit-offsets", "unknown")])
def test_only_an_offset_that_was_committed_needs_a_final_read(f, verdict):
    history = whole_kafka()
    history.asks("fetch-offsets", "g", {"partitions": [KEY]}, result={"offsets": {KEY: -1}})
    history.asks(f, "g", {"offsets": {KEY: 2}}, result={"offsets": {KEY: 2}})
    assert result_of(history.header, history.events, KeptOffsets).verdict == verdict


@pytest.mark.parametrize(("asked", "is_requested"), [("25", True), ("24", False)])
def test_a_feature_level_needs_a_clients_request(asked: str, is_requested: bool) -> None:
    history = whole_kafka()
    history.add(INVOKE, "update-feature", process=1, key="metadata.version", value={"name": "upgrade", "value": asked})
    history.commit(("FeatureLevelRecord", {"name": "metadata.version", "level": 25}))
    header = history.header.updated(
        Header(observations=[ev.LogAppend.F, ev.MetadataApplied.F, ev.RaftSnapshotCreated.F])
    )
    messages = [one.message for one in result_of(header, history.events, RequestedRecords).violations]
    assert any("FeatureLevelRecord" in message for message in messages) != is_requested


@pytest.mark.parametrize(("fenced", "epoch", "is_requested"), [(None, 7, True), (None, 6, False), (False, 7, False)])
def test_a_heartbeat_that_wants_to_stay_fenced_may_change_only_log_directories(fenced, epoch, is_requested) -> None:
    history = whole_kafka()
    wishes = {"api": "heartbeat", "from": 1, "request": 1, "want_fence": True, "want_shut_down": False}
    history.observe("controller-request", 101, None, wishes | {"broker_epoch": epoch})
    change = {"broker_id": 1, "broker_epoch": 7, "fenced": fenced, "in_controlled_shutdown": None}
    history.commit(("BrokerRegistrationChangeRecord", change))
    header = history.header.updated(
        Header(observations=[ev.LogAppend.F, ev.MetadataApplied.F, ev.RaftSnapshotCreated.F])
    )
    messages = [one.message for one in result_of(header, history.events, RequestedRecords).violations]
    assert any("BrokerRegistrationChangeRecord" in message for message in messages) != is_requested


@pytest.mark.parametrize(
    ("quiet", "is_retried", "is_open"), [("service", False, True), ("service", True, False), (None, False, False)]
)
def test_a_test_of_recovery_that_gives_up_early_leaves_the_run_open(quiet, is_retried, is_open):
    history = whole_kafka()
    history.add(FAULT, "heal", value={"quiet_us": 60 * SECOND_US, "outside": []})
    asked = {"partitions": 1, "replication_factor": 1, "configs": {}, "quiet": quiet}
    history.add(INVOKE, "create-topic", process=0, key="afterwards", value=asked)
    history.add(INFO, "create-topic", process=0, key="afterwards", value=asked, error="TIMED_OUT")
    if is_retried:
        history.asks("create-topic", "afterwards", asked, result=asked)
    assert bool(result_of(history.header, history.events, Services).gaps) == is_open


@pytest.mark.parametrize(("gone", "broken"), [([1], []), ([3], ["IsrEventuallyConverges"])])
def test_the_last_isr_of_a_partition_is_outdated_if_its_only_possible_leader_has_failed(gone, broken):
    history = whole_kafka()
    history.about("leader-seen", 2, {"isr": [1], "replicas": [1, 2], "told_by": 2}, leader_epoch=0)
    history.commit(history.change((1,), -1))
    history.add(FAULT, "heal", value={"quiet_us": 0, "outside": gone})
    history.add(FAULT, "quiet-end", value={"nodes": {}})
    assert broken_rules(history.header, history.events, Returns) == broken


@pytest.mark.parametrize(
    ("topic_id", "removed", "broken"),
    [(TOPIC_ID, [1], []), (TOPIC_ID, [2], ["int-poll-skip"]), ("predecessor", [1], ["int-poll-skip"])],
)
def test_a_poll_may_skip_only_a_record_that_was_compacted_away(topic_id, removed, broken):
    history, older = whole_kafka(), {"base_offset": 0, "records": ["o0", "o1", "o2"], "role": "leader"}
    history.observe("log-append", 1, KEY, {"topic_id": "predecessor", **older}, leader_epoch=0)
    history.commit(("RemoveTopicRecord", {"topic_id": "predecessor"}))
    history.asks("poll", None, {}, result={"records": {KEY: [[0, "r0"], [1, "r1"]]}})
    history.observe("log-compacted", 1, KEY, {"topic_id": topic_id, "end_offset": 3, "removed": removed})
    history.asks("poll", None, {}, result={"records": {KEY: [[0, "r0"], [2, "r2"]]}})
    assert broken_rules(history.header, history.events, ClientGuarantees) == broken


@pytest.mark.parametrize(("offset", "is_lasting"), [(0, True), (3, False), (None, False)])
def test_the_acknowledged_offset_shows_which_topic_of_a_name_has_taken_a_retried_record(offset, is_lasting):
    history = whole_kafka()
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    append = {"topic_id": "new", "base_offset": 0, "records": ["r3"], "role": "leader"}
    history.observe("log-append", 1, KEY, append, leader_epoch=0)
    state = history.shared_state()
    assert is_in_lasting_log(state, KEY, "r3", offset) == is_lasting


@pytest.mark.parametrize(("kind", "broken"), [("full-disk", []), ("slow-fsync", ["MetadataChangeRequested"])])
def test_a_broker_may_leave_an_isr_after_a_write_has_failed_in_one_of_its_directories(kind, broken):
    history = PartitionHistory(target="kafka", virtual_time=True, observations=list(ev.OBSERVATIONS))
    history.add(FAULT, kind, node=3, value={"nodes": [3], "duration_us": SECOND_US})
    history.commit(history.change((1, 2)))
    violations = result_of(history.header, history.events, RequestedRecords).violations
    assert [one.rule for one in violations if one.key == KEY] == broken
