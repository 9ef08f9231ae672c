"""Each flaw's trigger explains the flaw's own failure, and no other mistake beside it.

The history is that of the flaw's reproduction in the model. If only Kafka gives the evidence, it is written by hand,
and has a twin that just misses the trigger.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any
from uuid import UUID

import pytest
from written.flaw_history import END_US, Cluster, Record, at, failed, is_accepted, on_whole_kafka, relation_of

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Offsets, Result, Violation
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.black_box.faults import FOREIGN_WRITE
from fencepost.checkers.suite.damage import Relation
from fencepost.checkers.suite.registry import RULES
from fencepost.harness.judging.acceptance import acceptance_of
from fencepost.harness.judging.run import run
from fencepost.harness.judging.triggers import flaws_in_run
from fencepost.harness.judging.triggers.history import FINDERS
from fencepost.harness.results.analysis.flaw_lines import flaw_lines
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run_report import add_known_causes
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.vocabulary.nodes import bytes_from
from fencepost.model.bugs.catalogue import all_entries

Failure = tuple[Cluster, Violation]
WITH_TRIGGER = [name for name, bug in all_entries().items() if bug.trigger]
#: A flaw -> its history and its violation. With False, the history lacks one step of the trigger.
WRITTEN: dict[str, Callable[[bool], Failure]] = {}
#: What the model's reproductions break beyond the trigger's reach. Further runs trace that.
BEYOND_TRIGGER = {
    "DELETED-TOPIC-SETTINGS": {"EventuallyMetadataConverges"},
    "ELR-STALE-INDEX": {"EventuallyLeaderElected", "NoStrayReplica"},
    "REASSIGNMENT-CHANGED": {"MetadataWritesLinearizable"},
    "TXN-PARTIAL-LOAD": {"TxnStateMatchesLog"},
}


def written[Build: Callable[..., Failure]](flaw: str) -> Callable[[Build], Build]:
    def register(build: Build) -> Build:
        WRITTEN[flaw] = build
        return build

    return register


@written("GAP-AFTER-ROLL")
def _gap(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.lose(2)
    opened = cluster.of_replica("log-opened", 2, log_start_offset=0, gap_end=5 if has_trigger else None)
    return cluster, at(opened, "LeaderCandidateCompleteness", "t-0", 2)


@written("UNSYNCED-TIME-INDEX")
def _time_index(has_trigger: bool) -> Failure:
    cluster = Cluster(**{"flush.messages": "1"})
    cluster.of_replica("log-append", 1, role="leader", base_offset=5, records=["a"])
    cluster.observe("disk-lost", 1, {"lost": bytes_from(2)}, f"data/t-0/{0 if has_trigger else 5:020}.timeindex")
    return cluster, at(cluster.of_replica("log-start", 1, log_start_offset=5), "OnlyExpiredPrefixDeleted", "t-0", 1)


@written("UNREGISTERED-LEADER")
def _unregistered_leader(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.of_replica("leader-start", 1)
    cluster.lose(1)
    if not has_trigger:
        cluster.register(1)
    return cluster, at(cluster.of_replica("leader-start", 1), "LeaderCompleteness", "t-0", 1)


@written("DELETION-BLOCKS-METADATA")
def _uncommitted_tombstone(has_trigger: bool) -> Failure:
    cluster, offsets = Cluster(), "__consumer_offsets-0"
    cluster.commit(("TopicRecord", {"name": "old", "topic_id": "old"}))
    cluster.commit(("RemoveTopicRecord", {"topic_id": "old"}))
    cluster.observe("log-append", 2, {"topic_id": "o", "role": "leader", "base_offset": 0, "records": ["a"]}, offsets)
    if not has_trigger:
        cluster.observe("high-watermark", 2, {"topic_id": "o", "role": "leader", "high_watermark": 1}, offsets)
    return cluster, at(cluster.change(leader=2), "NoLastingFailure", "t-0")


def _refusal(cluster: Cluster, request: dict[str, Any], error: str, thrown: str) -> Event:
    """Let the coordinator refuse a request of group g, and return the poll that fails."""
    cluster.observe("group-request", 1, {**request, "request": 1}, "g")
    cluster.observe("group-response", 1, {"request": 1}, "g", error=error)
    return cluster.client("fail", "poll", None, {"group": "g"}, error=thrown)


@written("KAFKA-17249")
def _interrupted_rebuild(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.fault("store-outage", {"nodes": [1000], "duration_us": 1_000_000})
    cluster.of_replica(
        "log-reset", 2, leader=1, log_start_offset=0, old_end_offset=1, segment="s", local_start_offset=9
    )
    if not has_trigger:
        cluster.of_replica("log-append", 2, role="follower", base_offset=9, records=["a"])
    cluster.of_replica("log-opened", 2, log_start_offset=0)
    cluster.of_replica("leader-start", 2, 1, end_offset=10)
    return cluster, at(cluster.of_replica("log-start", 2, 1, log_start_offset=5), "OnlyExpiredPrefixDeleted", "t-0", 2)


@written("KAFKA-20609")
def _future_timestamp(has_trigger: bool, miss: str = "") -> Failure:
    timestamps = "LogAppendTime" if miss == "append time" else "CreateTime"
    cluster = Cluster(**{"local.retention.ms": "5000", "message.timestamp.type": timestamps})
    cluster.of_replica("log-append", 1, role="leader", base_offset=2 if miss == "later" else 0, records=["a"])
    cluster.client(
        "ok", "produce", "t-0", {"records": ["a"], "acks": 0, "skew_us": 5_500_000 if has_trigger else 5_000_000}
    )
    if miss == "deleted":
        cluster.of_replica("local-log-start", 1, local_start_offset=1)
    segment = {"topic_id": "new" if miss == "new topic" else "id", "segment": "s", "start_offset": 1, "end_offset": 2}
    stored = cluster.observe("segment-stored", 1000, {**segment, "broker": 1}, "t-0")
    return cluster, at(stored, "TieringCatchesUp", "t-0", 1)


@pytest.mark.parametrize("miss", ["append time", "later", "deleted", "new topic"])
def test_a_future_timestamp_holds_back_only_the_segments_behind_it(miss: str) -> None:
    assert not is_accepted(*_future_timestamp(True, miss))


def _share_poll(cluster: Cluster, **records: Any) -> Event:
    return cluster.client("ok", "share-poll", "g", {"consumer": "c", "topics": ["t"], "records": records})


def _share_fetch(cluster: Cluster, key: str, broker: int = 1) -> None:
    fetch = {"group": "g", "state_log": "s-0", "client": 1001, "asked": 0, "ranges": [[0, 0, 1]]}
    cluster.observe("share-fetched", broker, fetch, key)


@written("KAFKA-20910")
def _acknowledgement_after_second_reset(has_trigger: bool) -> Failure:
    cluster, reset = Cluster(), {"topic": "t", "offset": 0}
    if has_trigger:
        _share_poll(cluster)
    cluster.client("ok", "alter-share-offsets", "g", reset)
    _share_poll(cluster, **{"t-0": [[0, "a", 1]]})
    second = cluster.client("ok", "alter-share-offsets", "g", reset)
    cluster.client("ok", "share-acknowledge", "g", {"consumer": "c", "offsets": {"t-0": [[0, "accept"]]}})
    read = cluster.client("ok", "final-read", "t-0", {"records": []})
    return cluster, replace(at(read, "ShareRecordDelivered", "t-0"), events=(second.index, read.index))


@written("SHARE-LATE-INIT")
def _initialisation_after_acknowledgement(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.client("ok", "share-acknowledge", "g", {"consumer": "c", "offsets": {"t-0": [[0, "accept"]]}})
    if not has_trigger:
        cluster.client("ok", "alter-share-offsets", "g", {"topic": "t", "offset": None})
    state = {"topic_id": "s", "role": "leader", "base_offset": 2, "records": ["g:id:0=#1 initial"]}
    cluster.observe("log-append", 1, state, "__share_group_state-0")
    return cluster, at(_share_poll(cluster), "ShareAcknowledgementKept", "t-0")


@pytest.mark.parametrize("has_failed", [True, False])
def test_the_state_that_a_reset_writes_is_no_late_initialisation(has_failed: bool) -> None:
    cluster, reset = Cluster(), {"topic": "t", "offset": 0}
    cluster.client("ok", "share-acknowledge", "g", {"consumer": "c", "offsets": {"t-0": [[0, "accept"]]}})
    cluster.client("invoke", "alter-share-offsets", "g", reset)
    if has_failed:
        cluster.client("fail", "alter-share-offsets", "g", reset, 0, "NON_EMPTY_GROUP")
    state = {"topic_id": "s", "role": "leader", "base_offset": 2, "records": ["g:id:0=#1 initial"]}
    cluster.observe("log-append", 1, state, "__share_group_state-0")
    assert is_accepted(cluster, at(_share_poll(cluster), "ShareAcknowledgementKept", "t-0")) == has_failed


@written("KAFKA-21344")
def _same_partition_first(has_trigger: bool, records: str = "ab") -> Failure:
    cluster = Cluster()
    cluster.of_replica("leader-start", 1 if has_trigger else 2)
    append = {"topic_id": "id", "role": "leader", "base_offset": 0, "records": list(records)}
    cluster.observe("log-append", 1, append, "t-1", leader_epoch=0)
    for _ in range(20):
        _share_fetch(cluster, "t-1")
    return cluster, at(_share_poll(cluster), "ShareMemberIsServed", "t-0")


def test_fetches_that_leave_no_backlog_do_not_starve_a_partition() -> None:
    assert not is_accepted(*_same_partition_first(True, records="a"))


@written("KAFKA-21558")
def _former_leader_behind_cut(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.of_replica("leader-start", 1)
    _share_fetch(cluster, "t-0")
    cluster.fault("link", {"nodes": [1001], "links": [[1001, 1 if has_trigger else 3]], "duration_us": END_US})
    cluster.of_replica("leader-start", 2, 1)
    return cluster, at(_share_poll(cluster), "ShareMemberIsServed", "t-0")


def test_a_former_leader_explains_no_wait_after_a_fetch_from_the_new_one() -> None:
    cluster, _ = _former_leader_behind_cut(True)
    _share_fetch(cluster, "t-0", broker=2)
    cluster.now_us += 1_000_000
    assert not is_accepted(cluster, at(_share_poll(cluster), "ShareMemberIsServed", "t-0"))


@written("SHARE-INIT-AFTER-DELETION")
def _deleted_share_group(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.client("invoke", "delete-group", "g" if has_trigger else "h", {})
    lines = ["ERROR Unable to initialize share group state partition metadata for g.", "NullPointerException"]
    return cluster, at(cluster.observe("server-fault", 1, {"at_us": cluster.now_us, "lines": lines}), "NoServerFault")


@written("KAFKA-21252")
def _factor_of_another_partition(has_trigger: bool) -> Failure:
    cluster, state = Cluster(), {"topic_id": "id", "leader": 1, "isr": [1], "leader_epoch": 0, "partition_epoch": 0}
    cluster.commit(("PartitionRecord", {**state, "partition": 1, "replicas": [1] if has_trigger else [1, 2]}))
    added = cluster.commit(("PartitionRecord", {**state, "partition": 2, "replicas": [1]}))
    return cluster, at(added, "AddedPartitionsFollowFirst", "t-2")


@written("KAFKA-21583")
def _commit_above_limit(has_trigger: bool, limit_bytes: int = 100) -> Failure:
    cluster, topic = Cluster(), "__consumer_offsets" if has_trigger else "t"
    limit = {"resource_type": "topic", "resource_name": topic, "name": "max.message.bytes", "value": str(limit_bytes)}
    cluster.commit(("TopicRecord", {"name": "__consumer_offsets", "topic_id": "offsets"}), ("ConfigRecord", limit))
    cluster.observe("group-request", 1, {"api": "commit", "request": 1, "offsets": {"t-0": 1}}, "g")
    response = cluster.observe("group-response", 1, {"request": 1}, "g", error="UNKNOWN_SERVER_ERROR")
    return cluster, at(response, "FailureNamesItsCause", "g")


def test_a_size_limit_does_not_explain_the_error_of_a_smaller_commit() -> None:
    assert not is_accepted(*_commit_above_limit(True, limit_bytes=20_000))


@written("KAFKA-21807")
def _listing_after_registration(has_trigger: bool) -> Failure:
    cluster = Cluster()
    if has_trigger:
        cluster.register(2)
    listing = cluster.client("fail", "describe-transactions", None, {}, error="IllegalArgumentException")
    return cluster, at(listing, "FailureNamesItsCause")


@written("KAFKA-21468")
def _sync_during_load(has_trigger: bool) -> Failure:
    cluster = Cluster()
    poll = _refusal(
        cluster, {"api": "sync" if has_trigger else "join"}, "COORDINATOR_LOAD_IN_PROGRESS", "KafkaException"
    )
    return cluster, at(poll, "NoSpuriousFatalError", "g")


@written("KAFKA-15591")
def _overtaken_first_batch(has_trigger: bool) -> Failure:
    cluster = Cluster()
    append = {"base_offset": 0, "records": ["b"], "role": "leader", "producer": [7, 0, int(has_trigger)]}
    cluster.observe("log-append", 1, append | {"topic_id": "t"}, "t-0", leader_epoch=0)
    write = cluster.client("info", "produce", "t-0", {"records": ["a", "b"], "acks": -1}, 0, "TIMED_OUT")
    return cluster, at(write, "BatchCanBeRetried", "t-0")


@written("KAFKA-21410")
def _ignored_tombstone(has_trigger: bool) -> Failure:
    cluster, tombstone = Cluster(), "a=None:p0-2"
    marker = {"producer": [7, 0, -1], "marker": ["ABORT" if has_trigger else "COMMIT", 0]}
    batches = [("a=p0-1", {}), ("marker", marker), (tombstone, {"producer": [7, 1, 0], "transactional": True})]
    for offset, (record, fields) in enumerate(batches):
        append = {"base_offset": offset, "records": [record], "role": "leader", "topic_id": "t"}
        cluster.observe("log-append", 1, append | fields, "t-0", leader_epoch=0)
    commit = cluster.client("ok", "txn", "app", {"sends": [["t-0", tombstone, 2]], "end": "commit"})
    cluster.observe("log-compacted", 1, {"end_offset": 3, "removed": [2], "topic_id": "t"}, "t-0")
    return cluster, at(commit, "LastValueOfKeyRead", "t-0")


@written("KAFKA-18905")
def _forgotten_batch(has_trigger: bool) -> Failure:
    cluster = Cluster()
    for sequence in range(6):
        append = {"base_offset": sequence, "records": [f"r{sequence}"], "role": "leader", "producer": [7, 0, sequence]}
        leader = 2 if sequence and has_trigger else 1
        cluster.observe("log-append", leader, append | {"topic_id": "t"}, "t-0", leader_epoch=leader)
    write = cluster.client("info", "produce", "t-0", {"records": ["r0"], "acks": -1}, 0, "TIMED_OUT")
    return cluster, at(write, "BatchCanBeRetried", "t-0")


@written("KAFKA-21102")
def _partial_deletion(has_trigger: bool) -> Failure:
    cluster, key = Cluster(), "__consumer_offsets-0"
    compaction = {"end_offset": 9, "removed": [6 if has_trigger else 2], "topic_id": "o"}
    cluster.observe("log-compacted", 1, compaction, key)
    start = cluster.observe("leader-start", 1, {"end_offset": 9, "topic_id": "o"}, key, leader_epoch=1)
    line = f"ERROR Replaying record (key=ConsumerGroupMemberMetadataKey(), value=null) from {key} at offset 7 failed."
    return cluster, at(cluster.observe("server-fault", 1, {"at_us": start.time_us, "lines": [line]}), "NoServerFault")


@written("KAFKA-21649")
def _upgrade_with_missing_partition(has_trigger: bool) -> Failure:
    cluster, error = Cluster(), "UNKNOWN_SERVER_ERROR"
    cluster.observe("group-assignment", 1, {"assignment": {"m": ["t-1" if has_trigger else "t-0"]}}, "g")
    poll = _refusal(cluster, {"api": "consumer-heartbeat", "generation": 0}, error, error)
    return cluster, at(poll, "NoFalseRefusal")


@written("KAFKA-21684")
def _upgrade_during_move(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.observe("group-request", 1, {"api": "join", "member": "m", "owned": ["t-0"]}, "g")
    cluster.observe("group-assignment", 1, {"assignment": {"m": [] if has_trigger else ["t-0"]}}, "g")
    upgrade = cluster.observe("consumer-group-changed", 1, {"why": "upgrade", "members": {}}, "g", group_epoch=3)
    return cluster, at(upgrade, "NoDoubleClientAssignment", "t-0")


@written("REOPENED-TRANSACTION")
def _truncation_without_producers(has_trigger: bool, idle_us: int = 86_400_000_000) -> Failure:
    cluster, batch = Cluster(), {"role": "follower", "records": ["a"], "producer": [7, 0, 0]}
    cluster.of_replica("log-append", 2, base_offset=3, transactional=True, **batch)
    cluster.of_replica("log-append", 2, base_offset=4, marker=["COMMIT", 0], **batch)
    cluster.now_us += idle_us
    cluster.of_replica("log-truncate", 2, end_offset=6, old_end_offset=7)
    cluster.of_replica("leader-start", 2, 1, end_offset=6)
    latest = {"isolation_level": "read_committed", "offset": 3 if has_trigger else 4}
    return cluster, at(cluster.client("ok", "list-offsets", "t-0", latest), "LatestOffsetCommitted", "t-0")


def test_a_replica_that_still_knows_a_producer_reopens_no_transaction() -> None:
    assert not is_accepted(*WRITTEN["REOPENED-TRANSACTION"](True, idle_us=1_000_000))


@written("CLEANER-CHECKPOINT-TWICE")
def _returned_replica(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.of_replica("replica-stopped", 2, deleted=has_trigger)
    cluster.of_replica("log-opened", 2, log_start_offset=0)
    lines = ["ERROR Error due to (LogCleaner$CleanerThread)", "IllegalStateException: Duplicate key t-0 (attempted"]
    return cluster, at(cluster.observe("server-fault", 2, {"at_us": cluster.now_us, "lines": lines}), "NoServerFault")


@written("ELR-ENABLED-OFFLINE")
def _offline_when_enabled(has_trigger: bool) -> Failure:
    cluster = Cluster(isr=(1,))
    steps = [
        lambda: cluster.change(leader=-1),
        lambda: cluster.commit(("FeatureLevelRecord", {"name": "eligible.leader.replicas.version", "level": 1})),
    ]
    for step in steps if has_trigger else reversed(steps):
        step()
    return cluster, at(cluster.change(isr=[]), "IsrEventuallyConverges", "t-0")


@written("KAFKA-20321")
def _records_after_loss(has_trigger: bool) -> Failure:
    cluster, consumer = Cluster(), {"consumer": "c", "member": "m"}
    cluster.observe("group-request", 1, {"api": "consumer-heartbeat", "member": "m"}, "g")
    cluster.client("invoke", "poll", None, {"group": "g"})
    how = "lost" if has_trigger else "revoked"
    cluster.observe("consumer-rebalanced", 1001, {**consumer, "how": how, "partitions": ["t-0"]}, "g")
    poll = cluster.client("ok", "poll", None, {"group": "g", "consumer": "c"})
    return cluster, at(poll, "NoRecordAfterRevocation", "t-0")


@written("KAFKA-21834")
def _revoked_at_close(has_trigger: bool) -> Failure:
    cluster, consumer = Cluster(), {"consumer": "c", "member": "m", "protocol": "consumer"}
    revoked = cluster.observe("consumer-rebalanced", 1001, {**consumer, "how": "revoked", "partitions": ["t-0"]}, "g")
    cluster.observe("consumer-state", 1001, {**consumer, "state": "closed" if has_trigger else "joining"}, "g")
    return cluster, at(revoked, "LostIsNotRevoked", "g")


def _state(cluster: Cluster, state: str, protocol: str = "consumer", **fields: Any) -> Event:
    value = {"consumer": "c", "member": "m", "protocol": protocol, "topics": ["t"], "state": state}
    return cluster.observe("consumer-state", 1001, value | fields, "g")


def _callback(cluster: Cluster, how: str) -> Event:
    value = {"consumer": "c", "member": "m", "how": how, "partitions": ["t-0"]}
    return cluster.observe("consumer-rebalanced", 1001, value, "g")


def _heartbeat(cluster: Cluster, member: str = "m", **fields: Any) -> None:
    value = {"api": "consumer-heartbeat", "member": member, "instance": None}
    cluster.observe("group-request", 1, value | fields, "g")


def _spun(member: str, has_trigger: bool) -> Failure:
    cluster = Cluster()
    _state(cluster, "subscribed", member=member)
    cluster.now_us += 4_000_000
    for _ in range(1 if has_trigger else 2):
        _heartbeat(cluster)
    loop = cluster.observe("client-spun", 1001, {"thread": "consumer_background_thread", "lasted_us": 5_000_000})
    return cluster, at(loop, "NoBusyClient", node=1001)


written("KAFKA-19804")(lambda has_trigger: _spun("", has_trigger))
written("KAFKA-21031")(lambda has_trigger: _spun("m", has_trigger))


@written("KAFKA-20131")
def _unknown_lag(has_trigger: bool, cause: str = "fault", after_us: int = 0) -> Failure:
    cluster, poll = Cluster(), {"group": "g", "consumer": "c", "records": {}, "paused": ["t-0"]}
    cluster.header.update(Header(clients=[1001, 1002]))
    cluster.now_us += 20_000_000
    _state(cluster, "joined", "classic")
    cluster.client("ok", "poll", None, {**poll, "lags": {"t-0": None if has_trigger else 1}})
    cluster.now_us += after_us
    if cause == "election":
        cluster.change(leader=2)
    elif cause:
        cluster.fault("pause", {"nodes": [1002 if cause == "other client" else 1], "duration_us": 1})
    return cluster, at(cluster.client("ok", "poll", None, {**poll, "lags": {"t-0": None}}), "LagBecomesKnown", "t-0")


@pytest.mark.parametrize(
    ("cause", "after_us", "is_known"),
    [
        ("fault", 900_000, True),
        ("fault", 1_100_000, False),
        ("election", 0, True),
        ("other client", 0, False),
        ("", 0, False),
    ],
)
def test_an_unknown_lag_needs_a_cause_for_its_first_request(cause: str, after_us: int, is_known: bool) -> None:
    assert is_accepted(*_unknown_lag(True, cause, after_us), flaws=["KAFKA-20131"]) == is_known


@written("KAFKA-21220")
def _close_that_remains(has_trigger: bool, idle_us: int = 0, lasts_us: int = 0) -> Failure:
    cluster, close = Cluster(), {"membership": "remain"}
    cluster.header.update(Header(clients=[1001], consumer_properties={"max.poll.interval.ms": "2000"}))
    _state(cluster, "joined")
    _heartbeat(cluster, instance=None if has_trigger else "i")
    cluster.client("invoke", "poll", None, {"group": "g"})
    cluster.client("ok", "poll", None, {"group": "g", "consumer": "c", "records": {}})
    cluster.now_us += idle_us
    cluster.client("invoke", "unsubscribe", "g", close)
    cluster.now_us += lasts_us
    return cluster, at(cluster.client("info", "unsubscribe", "g", close), "ConsumerClosesAsAsked", "g")


@pytest.mark.parametrize(("idle_us", "is_known"), [(2_000_000, True), (1_900_000, False)])
def test_a_close_may_hang_only_after_the_poll_timer_has_expired(idle_us: int, is_known: bool) -> None:
    assert is_accepted(*_close_that_remains(True, idle_us, lasts_us=5_500_000)) == is_known


@written("KAFKA-21455")
def _lost_after_unsubscribing(has_trigger: bool) -> Failure:
    cluster = Cluster()
    _callback(cluster, "revoked")
    _state(cluster, "left")
    lost = _callback(cluster, "lost")
    _state(cluster, "joining")
    _state(cluster, "closed" if has_trigger else "subscribed")
    return cluster, at(lost, "NoCallbackAfterUnsubscribe", "g")


@written("KAFKA-21566")
def _tied_vote(has_trigger: bool) -> Failure:
    cluster = Cluster()
    _heartbeat(cluster, "a", assignor="range")
    _heartbeat(cluster, "b", assignor="uniform" if has_trigger else "range")
    members = {name: {"topics": ["t"], "target": []} for name in "ab"}
    change = {"why": "write", "member": None, "members": members, "topics": {}}
    cluster.observe("consumer-group-changed", 1, change, "g", group_epoch=8, assignment_epoch=8)
    changed = cluster.observe("consumer-group-changed", 1, change, "g", group_epoch=9, assignment_epoch=9)
    return cluster, at(changed, "GroupEventuallyConverges", "g")


@written("KAFKA-21606")
def _assigned_without_topics(has_trigger: bool) -> Failure:
    cluster = Cluster()
    join = {"api": "join", "member": "m", "instance": None, "topics": [] if has_trigger else ["u"]}
    cluster.observe("group-request", 1, join | {"protocols": ["sticky"]}, "g")
    cluster.observe("group-assignment", 1, {"assignment": {"m": ["t-0"]}}, "g")
    return cluster, at(_callback(cluster, "revoked"), "GroupEventuallyConverges", "g")


@written("KAFKA-21648")
def _described_in_rebalance(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.observe("group-assignment", 1, {"assignment": {"m": ["t-0" if has_trigger else "t-1"]}}, "g")
    join = cluster.observe("group-request", 1, {"api": "join", "member": "m", "instance": None}, "g")
    described = cluster.client("ok", "describe-group", "g", {"members": {"m": ["t-0"]}})
    return cluster, replace(at(described, "GroupResponseIsTrue", "g"), events=(join.index, described.index))


def test_a_rebalance_does_not_explain_a_description_that_is_wrong_whatever_the_join() -> None:
    cluster, violation = _described_in_rebalance(True)
    assert not is_accepted(cluster, replace(violation, events=violation.events[1:]))


@written("KAFKA-21808")
def _left_after_buffered_records(has_trigger: bool, after_s: int = 200) -> Failure:
    cluster = Cluster()
    cluster.client("invoke", "poll", None, {"group": "g"})
    cluster.client("ok", "poll", None, {"group": "g", "consumer": "c", "records": {}})
    cluster.now_us += 100_000_000
    cluster.client("invoke", "poll", None, {"group": "g"})
    cluster.now_us += 0 if has_trigger else 100_000
    cluster.client("ok", "poll", None, {"group": "g", "consumer": "c", "records": {"t-0": [[0, "a"]]}})
    cluster.now_us += after_s * 1_000_000
    _heartbeat(cluster, generation=-1)
    return cluster, at(_callback(cluster, "lost"), "PollingMemberStays", "g")


def test_buffered_records_do_not_explain_a_leave_within_the_interval_of_the_poll_before() -> None:
    assert not is_accepted(*_left_after_buffered_records(True, after_s=190))


@written("JOIN-WITHOUT-TOPICS")
def _joined_without_topics(has_trigger: bool) -> Failure:
    cluster, members = Cluster(), {"a": {"topics": ["t"], "target": []}}
    change = {"why": "write", "member": None, "topics": {}}
    cluster.observe("consumer-group-changed", 1, change | {"members": members}, "g", group_epoch=4, assignment_epoch=3)
    change |= {"members": members | {"b": {"topics": [] if has_trigger else ["u"], "target": []}}}
    changed = cluster.observe("consumer-group-changed", 1, change, "g", group_epoch=4, assignment_epoch=4)
    return cluster, at(changed, "GroupEventuallyConverges", "g")


@written("SWALLOWED-DENIAL")
def _unsubscribed_after_denial(has_trigger: bool) -> Failure:
    cluster, error = Cluster(), "GROUP_AUTHORIZATION_FAILED" if has_trigger else "NOT_COORDINATOR"
    cluster.observe(
        "group-request", 1, {"api": "consumer-heartbeat", "member": "m", "instance": None, "request": 1}, "g"
    )
    cluster.observe("group-response", 1, {"request": 1}, "g", error=error)
    _state(cluster, "left")
    return cluster, at(_state(cluster, "subscribed"), "GroupEventuallyConverges", "g")


@written("PATTERN-KEEPS-TOPICS")
def _polled_former_pattern(
    has_trigger: bool, protocol: str = "consumer", fault_us: int = 0, after_us: int = 0
) -> Failure:
    cluster = Cluster()
    _callback(cluster, "assigned")
    if fault_us:
        cluster.fault("pause", {"nodes": [1], "duration_us": fault_us})
    cluster.now_us += 1_000_000
    _state(cluster, "joined", protocol, topics=["u"], by_pattern=has_trigger)
    cluster.now_us += after_us
    poll = cluster.client("ok", "poll", None, {"group": "g", "consumer": "c", "records": {"t-0": [[0, "a"]]}})
    return cluster, at(poll, "NoRecordAfterRevocation", "t-0")


@pytest.mark.parametrize(
    ("fault_us", "after_us", "is_known"),
    [(0, 900_000, True), (0, 1_100_000, False), (900_000, 1_100_000, False), (1_100_000, 1_100_000, True)],
)
def test_a_classic_consumer_keeps_its_former_pattern_only_until_it_can_have_metadata(
    fault_us: int, after_us: int, is_known: bool
) -> None:
    failure = _polled_former_pattern(True, "classic", fault_us, after_us)
    assert is_accepted(*failure, flaws=["PATTERN-KEEPS-TOPICS"]) == is_known


@pytest.mark.parametrize(
    ("value", "after_us", "is_known"), [("1", 900_000, True), ("1", 1_100_000, False), (None, 900_000, False)]
)
def test_only_an_open_request_for_that_value_overwrites_a_setting(
    value: str | None, after_us: int, is_known: bool
) -> None:
    def setting(name: str, value: str | None) -> Record:
        return "ConfigRecord", {"resource_type": "topic", "resource_name": "t", "name": name, "value": value}

    cluster, change = Cluster(), {"name": "flush.ms", "value": "1"}
    cluster.client("invoke", "alter-config", "t", change)
    cluster.commit(setting("retention.ms", "2"))
    cluster.client("ok", "alter-config", "t", change)
    cluster.now_us += after_us
    write = cluster.commit(setting("flush.ms", value), setting("retention.ms", None))
    assert is_accepted(cluster, at(write, "DeletionRequested", "t"), flaws=["ZK-LOST-SETTING"]) == is_known


@written("KAFKA-21629")
def _truncated_by_recovery(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.observe("node-started", 1, {})
    cluster.of_replica("log-opened", 1, end_offset=3, log_start_offset=0)
    cluster.observe("disk-failed", 1 if has_trigger else 2, {"failure": "full"}, "data/t-0/3.snapshot")
    cluster.of_replica("log-truncate", 1, old_end_offset=3)
    lost = at(cluster.of_replica("leader-start", 1, epoch=1), "LeaderCompleteness", "t-0", 1)
    return cluster, replace(lost, offsets=Offsets(0, 2, 0))


@pytest.mark.parametrize("is_loading", [True, False])
def test_a_failed_write_explains_a_truncated_metadata_log_only_while_it_is_loaded(is_loading: bool) -> None:
    cluster = Cluster()
    cluster.observe("node-started", 101, {})
    if not is_loading:
        cluster.observe("raft-state", 101, {"state": "follower", "leader": 102, "voted": None}, leader_epoch=1)
    cluster.observe("disk-failed", 101, {"failure": "full"}, "data/__cluster_metadata-0/3.snapshot")
    cut = cluster.observe("raft-truncate", 101, {"end_offset": 0, "old_end_offset": 3})
    assert is_accepted(cluster, at(cut, "NoTruncationBelowHighWatermark", None, 101)) == is_loading


@written("REPLICA-CREATED-TWICE")
def _created_twice(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.of_replica("log-opened", 2, log_start_offset=0)
    failure = cluster.fault("log-directory-failure", {"nodes": [2], "partitions": ["t-0"]}, node=2)
    cluster.of_replica("log-opened", 2, log_start_offset=0)
    tail = ["IllegalStateException: Duplicate log directories for t-0 are found in both"]
    stop = cluster.observe("node-stopped", 2, {"how": "shutdown", "exit_code": 1, "log_tail": tail})
    line = f"Error applying topics delta in {'initial ' * has_trigger}MetadataDelta up to 59"
    cluster.observe("server-fault", 2, {"at_us": failure.time_us, "lines": [line]})
    return cluster, at(stop, "NoUnexplainedExit", node=2)


@written("SYNC-AFTER-DOWNGRADE")
def _sync_after_downgrade(has_trigger: bool) -> Failure:
    cluster = Cluster()
    for member, protocols in (("a", ["sticky" if has_trigger else "range"]), ("b", ["range", "sticky"])):
        cluster.observe(
            "group-request", 1, {"request": 0, "api": "join", "member": member, "protocols": protocols}, "g"
        )
    downgrade = {"why": "downgrade", "members": {"a": {}, "b": {}}}
    cluster.observe("consumer-group-changed", 1, downgrade, "g", group_epoch=4)
    cluster.observe("group-request", 1, {"request": 1, "api": "sync", "member": "b", "generation": 4}, "g")
    cluster.observe("group-response", 1, {"request": 1}, "g", error="INCONSISTENT_GROUP_PROTOCOL")
    poll = cluster.client("fail", "poll", None, {"group": "g"}, error="KafkaException")
    return cluster, at(poll, "NoSpuriousFatalError", "g")


@written("REVOKED-AFTER-LEAVING")
def _revoked_after_leaving(has_trigger: bool) -> Failure:
    cluster, consumer = Cluster(), {"consumer": "c", "member": "m", "partitions": ["t-0"]}
    members = {"m": {"protocol": "consumer", "revoking": ["t-0" if has_trigger else "t-1"]}}
    cluster.observe("consumer-group-changed", 1, {"why": "write", "members": members, "topics": {}}, "g", group_epoch=2)
    cluster.observe("group-request", 1, {"api": "consumer-heartbeat", "member": "m", "generation": -1}, "g")
    revoked = cluster.observe("consumer-rebalanced", 1001, {**consumer, "how": "revoked"}, "g")
    cluster.observe("consumer-rebalanced", 1001, {**consumer, "how": "lost"}, "g")
    return cluster, at(revoked, "LostIsNotRevoked", "g")


@written("UNREPORTED-ASSIGNMENT")
def _unreported_assignment(has_trigger: bool) -> Failure:
    cluster, member = Cluster(), {"member": "m", "request": 1}
    cluster.observe("consumer-group-changed", 1, {"why": "write", "members": {}, "topics": {}}, "g", group_epoch=2)
    cluster.observe("group-response", 1, {**member, "assignment": ["t-0"]}, "g")
    callback = {"consumer": "c", "member": "m", "partitions": ["t-0"], "how": "assigned"}
    # Without the trigger, the consumer has had the partition before it omits it.
    cluster.observe("consumer-rebalanced", 1001, callback | {"partitions": [] if has_trigger else ["t-0"]}, "g")
    cluster.observe("group-request", 1, {**member, "api": "consumer-heartbeat", "owned": []}, "g")
    cluster.observe("group-response", 1, {**member, "assignment": []}, "g")
    return cluster, at(cluster.observe("consumer-rebalanced", 1001, callback, "g"), "NoDoubleClientAssignment", "g")


@written("TXN-LOAD-WITHOUT-LOG")
def _elected_without_log(has_trigger: bool) -> Failure:
    cluster, state = Cluster(), {"state": "Ongoing", "why": "add", "partitions": [], "partition": "t-0"}
    cluster.observe("txn-state-written", 1, state, "app", producer_id=7)
    cluster.fault("log-directory-failure", {"nodes": [2], "partitions": ["t-0" if has_trigger else "t-1"]}, node=2)
    cluster.change(leader=2)
    response = cluster.observe("txn-response", 2, {"request": 1}, "app", error="INVALID_PRODUCER_ID_MAPPING")
    return cluster, at(response, "TxnResponseIsTrue", "app")


@written("TXN-DEPOSED-COORDINATOR")
def _deposed_coordinator(has_trigger: bool) -> Failure:
    cluster, state = Cluster(), {"state": "Ongoing", "why": "add", "partitions": [], "partition": "t-0"}
    cluster.of_replica("leader-start", 2, epoch=1)
    cluster.observe("txn-state-written", 2, state, "app", producer_id=7)
    cluster.observe("txn-response", 1 if has_trigger else 2, {"request": 1}, "app", error="PRODUCER_FENCED")
    failure = cluster.client("fail", "txn", "app", {"sends": []}, 0, "PRODUCER_FENCED")
    return cluster, at(failure, "NoSpuriousFatalError", "app")


@pytest.mark.parametrize(
    ("client", "sent_us", "is_known"), [(1001, 0, True), (1002, 0, False), (1001, 3_000_000, False)]
)
def test_a_share_consumer_may_spin_only_from_a_delayed_heartbeat(client: int, sent_us: int, is_known: bool) -> None:
    cluster = Cluster()
    loop = cluster.observe("client-spun", 1001, {"thread": "consumer_background_thread", "lasted_us": cluster.now_us})
    cluster.observe("share-heartbeat-delayed", client, {"sent_us": sent_us, "is_joining": False}, "g")
    assert is_accepted(cluster, at(loop, "NoBusyClient", None, 1001)) == is_known


@written("VOTER-CHANGE-MISDIRECTED")
def _voter_change_after_failover(has_trigger: bool) -> Failure:
    cluster = Cluster()
    for leader in (101, 102 if has_trigger else 101):
        cluster.observe("raft-state", leader, {"state": "leader", "leader": leader, "voted": None}, leader_epoch=1)
    refusal = cluster.client("info", "remove-controller", "104", {"describe_first": False}, 0, "NOT_LEADER_OR_FOLLOWER")
    return cluster, at(refusal, "NoFalseRefusal", "104")


@written("KAFKA-21645")
def _upgrade_in_rebalance(has_trigger: bool) -> Failure:
    cluster, assignment = Cluster(), {"assignment": {"a": ["t-0"]}}
    cluster.observe("group-assignment", 1, assignment, "g")
    cluster.observe("group-generation", 1, {"members": {"a": None}}, "g")
    if not has_trigger:
        cluster.observe("group-assignment", 1, assignment, "g")
    upgrade = cluster.observe(
        "consumer-group-changed", 1, {"why": "upgrade", "member": "a", "members": {}}, "g", group_epoch=2
    )
    return cluster, at(upgrade, "NoDoubleClientAssignment", "t-0")


@written("KAFKA-21458")
def _partition_for_classic_members(has_trigger: bool) -> Failure:
    cluster, members = Cluster(), {"a": {"protocol": "classic" if has_trigger else "consumer"}}
    cluster.observe(
        "consumer-group-changed", 1, {"why": "write", "member": "a", "members": members}, "g", group_epoch=2
    )
    state = {"replicas": [1], "isr": [1], "leader": 1, "leader_epoch": 0, "partition_epoch": 0}
    created = cluster.commit(("PartitionRecord", {"topic_id": "id", "partition": 1, **state}))
    return cluster, replace(at(created, "GroupEventuallyConverges", "g"), details=Details(keys=("t-1",)))


@written("KAFKA-14397")
def _resent_after_timeout(has_trigger: bool) -> Failure:
    cluster, batch = Cluster(), {"role": "leader", "records": ["b"]}
    cluster.client("invoke", "produce", "t-0", {"records": ["a", "b"]})
    cluster.of_replica("log-append", 1, base_offset=1, producer=[7, 0, 1], **batch)
    cluster.client("info", "produce", "t-0", {"records": ["a", "b"]}, error="TIMED_OUT" if has_trigger else "CRASHED")
    return cluster, at(
        cluster.of_replica("log-append", 1, base_offset=2, producer=[7, 1, 0], **batch), "duplicate", "t-0"
    )


@written("LATE-FORWARDED-REQUEST")
def _late_deletion(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    cluster.create("new")
    cluster.late("Envelope" if has_trigger else "BrokerRegistration")
    return cluster, at(cluster.commit(("RemoveTopicRecord", {"topic_id": "new"})), "TopicLastsUntilDeleted", "t")


@written("LATE-ALTER-PARTITION")
def _late_proposal(has_trigger: bool) -> Failure:
    cluster = Cluster(isr=[1])
    cluster.late("AlterPartition", "t-0" if has_trigger else "t-1")
    return cluster, at(cluster.change(isr=[1, 2]), "LeaderCandidateCompleteness", "t-0", 2)


@written("LATE-REGISTRATION")
def _late_registration(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.late("BrokerRegistration")
    running = {"api": "register-broker", "from": 1, "incarnation_id": "b" if has_trigger else "a"}
    cluster.observe("controller-request", 101, running)
    return cluster, at(cluster.register(1), "EventuallyUnfenced", node=1)


@written("LATE-HEARTBEAT")
def _late_heartbeat(has_trigger: bool) -> Failure:
    cluster, broker = Cluster(), {"broker_id": 1, "broker_epoch": 2}
    cluster.register(1)
    cluster.commit(("BrokerRegistrationChangeRecord", {**broker, "in_controlled_shutdown": True}))
    for wants in (True, not has_trigger):
        heartbeat = {"api": "heartbeat", "from": 1, "broker_epoch": 2, "want_shut_down": wants}
        cluster.observe("controller-request", 101, heartbeat)
    unfenced = cluster.commit(("BrokerRegistrationChangeRecord", {**broker, "fenced": False}))
    return cluster, at(unfenced, "NoFencedBrokerInIsr", "t-0", 1)


@written("MOVED-LEADER-UNREACHED")
def _unreached_leader(has_trigger: bool) -> Failure:
    cluster = Cluster()
    known = [[101, "a", "old" if has_trigger else "new"], [102, "b", "other"]]
    for own in ([101, "a", "new"], known[1]):
        cluster.observe("raft-voters", own[0], {"voters": known, "offset": 0, "own": own}, leader_epoch=1)
    elections = [
        cluster.observe("raft-state", 101, {"state": "leader", "leader": 101, "voter": True}, leader_epoch=n)
        for n in (2, 3)
    ]
    return cluster, at(elections[-1], "EventuallyLeaderElected")


@written("ISR-EQUAL-EPOCH")
def _cleared_proposal(has_trigger: bool) -> Failure:
    """Without the trigger, the follower was behind already."""
    cluster = Cluster(isr=(1,))
    cluster.of_replica("log-append", 2, role="follower", base_offset=0, records=["a"])
    cluster.of_replica("high-watermark", 1, role="leader", high_watermark=1 if has_trigger else 2)
    epochs, of_topic = {"leader_epoch": 0, "partition_epoch": 0}, {"topic_id": "id"}
    cluster.observe("isr-changed", 1, {**of_topic, "isr": [1], "why": "answer"}, "t-0", **epochs)
    cluster.of_replica("high-watermark", 1, role="leader", high_watermark=3)
    proposal = cluster.observe("isr-proposed", 1, {**of_topic, "isr": [1, 2]}, "t-0", **epochs)
    return cluster, at(proposal, "OnlyInSyncReplicasJoin", "t-0", 1)


@written("KAFKA-17754")
def _late_end(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.observe("late-request", 1, {"api": "EndTxn", "from": 1001}, "app")
    state = {"state": "PrepareAbort", "why": "end", "partitions": ["t-0"], "partition": "__transaction_state-0"}
    version = 1 if has_trigger else 2
    decision = cluster.observe("txn-state-written", 1, state, "app", producer_id=0, transaction_version=version)
    return cluster, at(decision, "TxnAtomicity", "t-0")


@written("TXN-UNREPLICATED-DECISION")
def _unreplicated_decision(has_trigger: bool) -> Failure:
    cluster, log = Cluster(), "__transaction_state-0"
    state = {"state": "PrepareAbort", "why": "end", "partitions": ["t-0"], "partition": log, "record_offset": 3}
    cluster.observe("txn-state-written", 1, state, "app", producer_id=7, coordinator_epoch=5)
    cluster.observe("high-watermark", 1, {"high_watermark": 3 if has_trigger else 4, "role": "leader"}, log)
    marker = {"role": "leader", "base_offset": 0, "records": ["m"], "marker": ["ABORT", 6], "producer": [7, 0, -1]}
    return cluster, at(cluster.of_replica("log-append", 1, **marker), "DecisionIsFinal", "t-0")


@written("SHARE-STATE-RETENTION")
def _state_beyond_retention(
    has_trigger: bool, limits: Sequence[tuple[str, str | None]] = (("", "100"),), log: str = "__share_group_state-0"
) -> Failure:
    """The group has fetched nothing. Its state of jobs-0 is in partition 0 of two."""
    cluster, state = Cluster(), {"leader": 1, "isr": [1], "replicas": [1], "leader_epoch": 0, "partition_epoch": 0}
    state |= {"topic_id": "states", "adding_replicas": [], "removing_replicas": []}
    jobs = str(UUID(int=7))
    cluster.commit(
        ("TopicRecord", {"name": "jobs", "topic_id": jobs}),
        ("PartitionRecord", {**state, "topic_id": jobs, "partition": 0}),
        ("TopicRecord", {"name": "__share_group_state", "topic_id": "states"}),
        *(("PartitionRecord", {**state, "partition": index}) for index in (0, 1)),
    )
    cluster.client("invoke", "share-poll", "g", {"consumer": "c", "topics": ["jobs"]})
    for broker, value in limits:
        setting = {"resource_type": "broker", "resource_name": broker, "name": "log.retention.bytes", "value": value}
        cluster.commit(("ConfigRecord", setting))
    start = cluster.observe("log-start", 1, {"log_start_offset": 2, "file_bytes": 100 if has_trigger else 99}, log)
    return cluster, at(start, "ShareRecordDelivered", "jobs-0")


def _exit(cluster: Cluster, exception: str) -> Failure:
    stop = cluster.observe("node-stopped", 1, {"how": "shutdown", "exit_code": 1, "log_tail": [exception]})
    return cluster, at(stop, "NoUnexplainedExit", node=1)


def _voters(cluster: Cluster, offset: int, *ids: int) -> None:
    value = {"voters": [[one, "d", ""] for one in ids], "offset": offset, "own": [1, "d", ""]}
    cluster.observe("raft-voters", 1, value, leader_epoch=1)


@written("STORED-LEADER-UNKNOWN")
def _stored_leader(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.state(1, "follower", 1, leader=2)
    return _exit(cluster, "Expected to be Follower" if has_trigger else "NullPointerException")


@written("REMOVED-CANDIDATE")
def _removed_candidate(has_trigger: bool) -> Failure:
    cluster = Cluster()
    _voters(cluster, 5, 2, 3 if has_trigger else 1)
    return _exit(cluster, "Local replica must be in the set of voters")


@written("REMOVED-VOTER-ANSWERS")
def _removed_voter(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.state(1, "leader", 1)
    _voters(cluster, 2, 1, 2, 3)
    _voters(cluster, 5, 1, 2)
    return _exit(cluster, f"acknowledgement from non-voter {3 if has_trigger else 31}")


@written("KAFKA-19862")
def _compaction_during_load(has_trigger: bool) -> Failure:
    cluster = Cluster()
    for f in ("coordinator-loading", "log-compacted")[:: 1 if has_trigger else -1]:
        cluster.observe(f, 1, {}, "t-0")
    return cluster, at(cluster.observe("coordinator-unloaded", 1, {}, "t-0", "FAILED"), "ReplayEqualsMemory", "t-0")


@written("KAFKA-19163")
def _expiry_in_transaction(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.observe("txn-offsets-accepted", 1, {"producer": [7, 0]}, "g")
    cluster.of_replica("log-append", 1, marker=["COMMIT", 0], producer=[8 if has_trigger else 7, 0, -1])
    expiry = cluster.observe("offset-expired", 1, {"of": None, "partition": "t-0"}, "g")
    return cluster, at(expiry, "CommittedOffsetReadable", "g")


def _group(cluster: Cluster, **member: Any) -> Event:
    value = {"why": "write", "members": {"m": member}}
    return cluster.observe("consumer-group-changed", 1, value, "g", group_epoch=3, assignment_epoch=3)


@written("KAFKA-20601")
def _full_group(has_trigger: bool) -> Failure:
    cluster = Cluster()
    _group(cluster, instance="a" if has_trigger else "b")
    join = {"member": "n", "instance": "a", "from": 1001}
    refusal = cluster.observe("member-refused", 1, join, "g", "GROUP_MAX_SIZE_REACHED", member_epoch=0)
    return cluster, at(refusal, "NoSpuriousMemberFencing", "g")


@written("REGEX-MATCHES-NOTHING")
def _empty_match(has_trigger: bool) -> Failure:
    cluster = Cluster()
    _group(cluster, awaits_matches=True, topics=[])
    return cluster, at(
        _group(cluster, topics=[] if has_trigger else ["t"], target=["t-0"]), "LegalTargetAssignment", "g"
    )


def _migration() -> Cluster:
    """Return a history in which controller 101 has begun to copy the metadata of ZooKeeper server 201."""
    cluster = Cluster()
    cluster.header.update(Header(mode="migration", controllers=[101], zookeepers=[201]))
    _driver(cluster, "ZK_MIGRATION")
    return cluster


def _driver(cluster: Cluster, state: str) -> Event:
    return cluster.observe("migration-state", 101, {"state": state}, leader_epoch=1)


def _dual_write(cluster: Cluster, at_us: int | None = None) -> Event:
    value = {"offset": 99, "writes": 0, "base_offset": 0, "end_offset": 1}
    return cluster.observe("migration-written", 101, value, at_us=at_us, controller_epoch=2)


_COPIED: Record = "ZkMigrationStateRecord", {"zk_migration_state": 1}


@written("MIG-ABORTED-UNFENCING")
def _aborted_unfencing(has_trigger: bool) -> Failure:
    cluster, unfencing = _migration(), ("BrokerRegistrationChangeRecord", {"broker_id": 2, "fenced": False})
    value = {"base_offset": 9, "end_offset": 11, "records": [unfencing] if has_trigger else [unfencing, _COPIED]}
    cluster.observe("metadata-write", 101, value, controller_epoch=1)
    cluster.observe("node-stopped", 101, {"how": "kill"})
    return cluster, at(cluster.observe("controller-claimed", 101, {}, controller_epoch=2), "EventuallyUnfenced", node=2)


@written("MIG-UNRECORDED-COPY")
def _unrecorded_copy(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.commit(_COPIED)
    if not has_trigger:
        _dual_write(cluster)
    _driver(cluster, "WAIT_FOR_CONTROLLER_QUORUM")
    return cluster, at(_driver(cluster, "INACTIVE"), "MigrationEventuallyCompletes")


@written("MIG-EXPIRED-SESSION")
def _expired_session(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.fault("isolate", {"nodes": [201], "duration_us": 2_000_000})
    claim = cluster.observe("controller-claimed", 101, {}, controller_epoch=1)
    if not has_trigger:
        _driver(cluster, "WAIT_FOR_CONTROLLER_QUORUM")
    return cluster, at(claim, "MigrationEventuallyCompletes")


@written("MIG-LATE-SETTING")
def _late_setting(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.observe("migration-claimed", 101, {"next_offset": 0, "epoch_start_offset": 0}, controller_epoch=2)
    written = {"/config/topics/t": 1} | ({} if has_trigger else {"/migration": 1})
    cluster.observe("zk-committed", 201, {"zxid": 0, "znodes": written})
    setting = {"resource_type": "topic", "resource_name": "t", "name": "a", "value": "1"}
    value = {"records": [[0, "ConfigRecord", setting]], "end_offset": 1, "role": "controller"}
    cluster.observe("metadata-applied", 201, value)
    return cluster, at(cluster.commit(_COPIED), "AcknowledgedMetadataWrite", "t")


@written("MIG-SNAPSHOT-BEFORE-COPY")
def _snapshot_before_copy(has_trigger: bool) -> Failure:
    cluster = _migration()
    cause = "Can't create a new in-memory snapshot" if has_trigger else "NullPointerException"
    value = {"how": "shutdown", "exit_code": 1, "log_tail": ["Unable to apply BeginTransactionRecord", cause]}
    return cluster, at(cluster.observe("node-stopped", 101, value), "NoUnexplainedExit", node=101)


@written("GROUP-UNREPLICATED-DELETION")
def _lost_tombstone(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.observe("offset-deleted", 1, {"of": "u-0", "partition": "t-0", "record_offset": 5, "why": "offsets"}, "g")
    answer = cluster.client("ok", "delete-offsets", "g", {"partitions": ["u-0"]})
    start = cluster.of_replica("leader-start", 2, 1, end_offset=5 if has_trigger else 6)
    return cluster, replace(at(answer, "CommittedOffsetReadable", "g"), time_us=start.time_us)


@written("GROUP-PENDING-DELETION")
def _missing_tombstone(has_trigger: bool, is_early: bool = False, has_ended: bool = False) -> Failure:
    cluster, offset = Cluster(), {"offsets": {"u-0": 7}, "partition": "t-0", "producer": [7, 0]}
    request = {"api": "delete-offsets", "member": "", "generation": -1, "request": 1}
    if is_early:
        cluster.observe("group-request", 1, request, "g")
    accepted = cluster.observe("txn-offsets-accepted", 1, offset, "g")
    if has_ended:  # on the next coordinator
        cluster.of_replica("log-append", 2, base_offset=0, records=["m"], marker=["COMMIT", 1], producer=[7, 0, -1])
    if not is_early:
        cluster.observe("group-request", 1, request, "g")
    if not has_trigger:
        tombstone = {"of": "u-0", "partition": "t-0", "record_offset": 5, "why": "offsets"}
        cluster.observe("offset-deleted", 1, tombstone, "g")
    answer = cluster.client("ok", "delete-offsets", "g", {"partitions": ["u-0"]})
    return cluster, replace(at(accepted, "StableOffsetFetch", "g"), time_us=answer.time_us)


@written("REFUSED-JOIN-HIDES-OFFSETS")
def _refused_join(has_trigger: bool) -> Failure:
    cluster, of_log = Cluster(), {"partition": "__consumer_offsets-0"}
    empty = {"why": "write", "member": None, "state": "Empty", "topics": {}, "members": {}, "held": None, **of_log}
    cluster.observe("consumer-group-changed", 1, empty, "g", group_epoch=2, assignment_epoch=2)
    request = {"api": "join" if has_trigger else "heartbeat", "member": "a", "generation": -1, "request": 1}
    cluster.observe("group-request", 1, request, "g")
    cluster.observe("group-response", 1, {"request": 1}, "g", error="UNKNOWN_MEMBER_ID")
    served = cluster.observe("offsets-served", 1, {"offsets": {"t-0": -1}, **of_log}, "g")
    return cluster, at(served, "CommittedOffsetReadable", "g", 1)


@written("LATE-SYNC-GROUP")
def _late_sync(has_trigger: bool) -> Failure:
    cluster = Cluster()
    for generation, other in ((2 if has_trigger else 1, "b"), (2, "c")):
        members = {"members": {"a": None, other: None}, "leader": "a"}
        cluster.observe("group-generation", 1, members, "g", generation=generation)
    sync = {"api": "sync", "member": "a", "generation": 2, "assignment": {"a": [], "b": ["t-0"]}, "request": 1}
    cluster.observe("group-request", 1, sync, "g")
    failure = cluster.client("fail", "txn", "app", {"group": "g", "poll_error": "IllegalStateException"})
    return cluster, at(failure, "NoSpuriousFatalError", "g")


@written("MIG-LEFTOVER-SETTINGS")
def _leftover_settings(has_trigger: bool) -> Failure:
    cluster = _migration()
    _driver(cluster, "DUAL_WRITE")
    settings = {"/config/topics/u": int(has_trigger), "/migration": 1}
    for znodes in (settings, {"/brokers/topics/u": 1}, {"/brokers/topics/u/partitions/0/state": 1, "/migration": 2}):
        cluster.observe("zk-committed", 201, {"zxid": 1, "znodes": znodes})
    return cluster, Violation("MigrationEventuallyCompletes", "", (), END_US)


@written("COMPACTED-TAIL")
def _compacted_tail(has_trigger: bool) -> Failure:
    cluster = Cluster()
    cluster.of_replica("log-compacted", 1, end_offset=3, removed=[1, 2] if has_trigger else [2])
    cluster.of_replica("leader-start", 1, end_offset=3)
    cluster.of_replica("log-append", 2, role="follower", base_offset=0, records=["a"])
    return cluster, at(cluster.of_replica("isr-proposed", 1, isr=[1, 2]), "OnlyInSyncReplicasJoin", "t-0", 2)


@written("MIG-KEPT-PARTITION")
def _kept_partition(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.commit(_COPIED)
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    _driver(cluster, "KRAFT_CONTROLLER_TO_BROKER_COMM")
    if not has_trigger:
        _driver(cluster, "DUAL_WRITE")
    cluster.commit(("TopicRecord", {"name": "t", "topic_id": "new"}))
    state = {"topic_id": "new", "leader": 1, "isr": [1, 2], "replicas": [1, 2]}
    served = cluster.observe("partition-served", 2, state, "t-0", leader_epoch=0)
    return cluster, at(served, "CommittedMetadataRead", "t-0", 2)


@written("ZOOKEEPER-2332")
def _empty_transaction_log(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.observe("disk-lost", 201, {"lost": bytes_from(0 if has_trigger else 16)}, "version-2/log.900000001")
    stop = cluster.observe("node-stopped", 201, {"how": "shutdown", "exit_code": 1})
    return cluster, at(stop, "NoUnexplainedExit", node=201)


@written("MIG-STATELESS-PARTITION")
def _stateless_partition(has_trigger: bool) -> Failure:
    cluster = _migration()
    state = {"topic_id": "id", "partition": 0, "leader": 1, "isr": [1, 2], "replicas": [1, 2], "leader_epoch": 0}
    state |= {"partition_epoch": 0, "adding_replicas": [], "removing_replicas": []}
    topic: list[Record] = [("TopicRecord", {"name": "t", "topic_id": "id"}), ("PartitionRecord", state)]
    stored = [[offset, *record] for offset, record in enumerate(topic[: 1 if has_trigger else 2])]
    cluster.observe("metadata-applied", 201, {"records": stored, "end_offset": 2, "role": "controller"})
    cluster.commit(*topic, _COPIED)
    _driver(cluster, "SYNC_KRAFT_TO_ZK")
    _driver(cluster, "DUAL_WRITE")
    return cluster, at(cluster.commit(("PartitionRecord", state | {"isr": [1]})), "WrittenUpToOffset", "t")


@written("MIG-SKIPPED-RESYNC")
def _skipped_resync(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.commit(_COPIED)
    _driver(cluster, "DUAL_WRITE")
    cluster.fault("isolate", {"nodes": [201 if has_trigger else 1], "duration_us": 2_000_000})
    cluster.commit(("ConfigRecord", {"resource_type": "topic", "resource_name": "t", "name": "a", "value": "1"}))
    return cluster, at(_dual_write(cluster, 3_000_000), "WrittenUpToOffset", "t")


@written("ROLL-BACK-EPOCH")
def _higher_epoch(has_trigger: bool) -> Failure:
    cluster = _migration()
    cluster.commit(_COPIED)
    _driver(cluster, "DUAL_WRITE")
    cluster.change(leader=2)
    cluster.observe("migration-released", 201, {})
    claim = cluster.observe("controller-claimed", 1, {}, controller_epoch=int(not has_trigger))
    return cluster, at(claim, "IsrEventuallyConverges", "t-0")


@pytest.mark.parametrize(
    ("is_late", "version", "verdict", "is_named"),
    [(True, 1, "COMMIT", True), (False, 1, "COMMIT", False), (True, 2, "COMMIT", False), (True, 1, "ABORT", False)],
)
def test_a_late_copy_of_a_marker_is_known_in_version_1(
    is_late: bool, version: int, verdict: str, is_named: bool
) -> None:
    cluster = Cluster()
    state = {"state": "CompleteCommit", "why": "end", "partitions": [], "partition": "__transaction_state-0"}
    cluster.observe("txn-state-written", 2, state, "app", producer_id=7, producer_epoch=0, transaction_version=version)
    if is_late:
        cluster.observe("late-request", 1, {"api": "WriteTxnMarkers", "from": 2})
    marker = {"role": "leader", "base_offset": 0, "records": ["m"], "marker": [verdict, 0], "producer": [7, 0, -1]}
    append = cluster.of_replica("log-append", 1, **marker)
    assert is_accepted(cluster, at(append, "TxnAtomicity", "t-0")) == is_named


@pytest.mark.parametrize(
    ("api", "epoch", "relation"), [("commit", 0, Relation.EXPLAINED), ("commit", 1, None), ("abort", 0, None)]
)
def test_only_a_commit_with_the_epoch_before_an_abort_is_known(api: str, epoch: int, relation: Relation | None) -> None:
    cluster, state = Cluster(), {"state": "CompleteAbort", "why": "markers", "partitions": [], "partition": "t-0"}
    cluster.observe("txn-state-written", 1, state, "app", producer_id=7, producer_epoch=1)
    cluster.observe("txn-request", 1, {"request": 1, "api": api, "producer": [7, epoch], "version": 2}, "app")
    response = cluster.observe("txn-response", 1, {"request": 1}, "app", error="INVALID_TXN_STATE")
    assert relation_of(cluster, at(response, "NoSpuriousFatalError", "app")) is relation


@pytest.mark.parametrize("other", [None, "checked epoch", "later restart", "intact leader"])
def test_a_late_registration_explains_only_the_loss_of_the_leader_in_its_place(other: str | None) -> None:
    cluster = Cluster(isr=[1])
    for _ in range(2):
        cluster.observe("node-started", 2, {})
    proposal = {"topic_id": "id", "isr": [1, 2], "broker_epochs": [1, 2 if other == "checked epoch" else -1]}
    cluster.observe("isr-proposed", 1, proposal, "t-0", leader_epoch=0, partition_epoch=0)
    cluster.change(isr=[1, 2])
    cluster.of_replica("log-append", 1, role="leader", base_offset=0, records=["a"])
    if other == "later restart":
        cluster.observe("node-started", 2, {})
    if other != "intact leader":
        cluster.lose(1)
        cluster.register(1)
    registration = {"broker_id": 2, "broker_epoch": 2, "incarnation_id": "b", "fenced": True}
    removal = {"topic_id": "id", "partition": 0, "isr": [1]}
    cluster.commit(("PartitionChangeRecord", removal), ("RegisterBrokerRecord", registration))
    start = cluster.of_replica("leader-start", 1, epoch=1)
    relation = relation_of(cluster, at(start, "LeaderCompleteness", "t-0", 1))
    assert (relation is Relation.EXPLAINED) == (other is None)


@pytest.mark.parametrize("doubt", [None, "keeps a partition", "polls"])
def test_a_revocation_before_a_close_may_be_another_mistake(doubt: str | None) -> None:
    cluster, consumer = Cluster(), {"consumer": "c", "member": "m", "protocol": "consumer"}
    owned = ["t-0", "t-1"] if doubt == "keeps a partition" else ["t-0"]
    cluster.observe("consumer-rebalanced", 1001, {**consumer, "how": "assigned", "partitions": owned}, "g")
    revoked = cluster.observe("consumer-rebalanced", 1001, {**consumer, "how": "revoked", "partitions": ["t-0"]}, "g")
    cluster.client("ok", "poll", None, {"group": "g", "consumer": "c" if doubt == "polls" else "d"})
    cluster.observe("consumer-state", 1001, {**consumer, "state": "closed"}, "g")
    relation = relation_of(cluster, at(revoked, "LostIsNotRevoked", "g"))
    assert relation is (Relation.MAY_BE if doubt else Relation.EXPLAINED)


@pytest.mark.parametrize(
    ("f", "node", "relation"),
    [
        ("controller-response", 101, Relation.EXPLAINED),
        ("controller-response", 102, Relation.MAY_BE),
        ("node-stopped", 101, Relation.MAY_BE),
    ],
)
def test_a_refused_voter_change_is_known_only_from_a_former_leader(f: str, node: int, relation: Relation) -> None:
    cluster, error = Cluster(), "NOT_LEADER_OR_FOLLOWER"
    for leader in (101, 102):
        cluster.observe("raft-state", leader, {"state": "leader", "leader": leader, "voted": None}, leader_epoch=1)
    cluster.observe(f, node, {"request": 1, "how": "kill"}, error=error)
    refusal = cluster.client("info", "remove-controller", "104", {"describe_first": False}, 0, error)
    assert relation_of(cluster, at(refusal, "NoFalseRefusal", "104")) is relation


def test_the_catalogue_states_each_trigger_that_is_found_and_names_only_real_rules() -> None:
    assert sorted({flaw for flaws in FINDERS.values() for flaw in flaws}) == WITH_TRIGGER
    assert {rule for bug in all_entries().values() for rule in bug.rules + bug.also} - {
        rule.name for rule in RULES
    } == set()


@pytest.mark.parametrize(
    "flaw", [pytest.param(one, marks=[pytest.mark.slow] * (one not in WRITTEN)) for one in WITH_TRIGGER]
)
def test_a_trigger_explains_its_own_failure_but_no_mistake_beside_it(flaw: str) -> None:
    if flaw in WRITTEN:
        cluster, violation = WRITTEN[flaw](True)
        header, events, own = cluster.header, cluster.recorder.events, [violation]
    else:
        result = run(bug_reproduction(flaw).run)
        header, events = result.header, result.events
        own = [
            one for each in result.results for one in each.violations if one.rule not in BEYOND_TRIGGER.get(flaw, ())
        ]

    def result_with(*planted: Violation) -> RunResult:
        return failed(on_whole_kafka(), header, events, [*own, *planted], [flaw])

    first = min(own, key=lambda one: one.time_us)
    mistakes = {
        "earlier": replace(first, time_us=0, events=()),
        "elsewhere": Violation("NoAckedRecordLost", "", (), first.time_us, 99, "other-0", offsets=Offsets(0, 0)),
    }
    result = result_with()
    assert [(one.rule, one.key) for one in own if one.identity not in result.account.standings] == []
    assert [gap.kind for gap in acceptance_of(result, [flaw])] == [GapKind.ACCEPTED_FLAW]
    assert [name for name, mistake in mistakes.items() if acceptance_of(result_with(mistake), [flaw])] == []
    standing = result_with(other := replace(first, rule="DenialEnforced")).account.standings.get(other.identity)
    assert standing is None or standing.relation is Relation.AFTER


@pytest.mark.parametrize("flaw", WRITTEN)
def test_a_history_that_just_misses_the_trigger_names_no_flaw(flaw: str) -> None:
    assert not is_accepted(*WRITTEN[flaw](False), flaws=WITH_TRIGGER)


@pytest.mark.parametrize("missing", [None, "fault", "no-op records", "time", "end of the fault"])
def test_a_lost_answer_needs_no_logged_fault_if_no_op_records_stay_unwritten(missing: str | None) -> None:
    cluster = _migration()
    properties = {"metadata.max.idle.interval.ms": "0" if missing == "no-op records" else "100"}
    cluster.header.update(Header(target="kafka", observations=["log-append"], properties=properties))
    _driver(cluster, "DUAL_WRITE")
    cluster.observe("zk-committed", 201, {"zxid": 1, "znodes": {"/migration": 1}})
    duration_us = END_US * (missing == "end of the fault")
    cluster.fault("isolate", {"nodes": [1 if missing == "fault" else 101], "duration_us": duration_us})
    end = cluster.observe("node-started", 1, {}, at_us=2_000_000 if missing == "time" else END_US)
    spec = on_whole_kafka("3.9.1", "migration")
    assert is_accepted(cluster, at(end, "MigrationEventuallyCompletes"), spec=spec) == (missing is None)


@pytest.mark.parametrize("missing", [None, "last offset", "same leader", "idle log", "same record"])
def test_a_compacted_tail_explains_a_final_read_that_cannot_reach_the_end(missing: str | None) -> None:
    cluster = Cluster()
    cluster.of_replica("log-append", 1, role="leader", base_offset=0, records=["a", "b"])
    cluster.of_replica("log-compacted", 1, end_offset=2, removed=[0 if missing == "last offset" else 1])
    if missing == "same record":
        cluster.of_replica("log-append", 1, role="follower", base_offset=1, records=["c"])
    cluster.of_replica("leader-start", 2 if missing == "same leader" else 1, end_offset=2)
    if missing == "idle log":
        cluster.of_replica("log-append", 1, role="leader", base_offset=2, records=["c"])
    read = cluster.client("fail", "final-read", "t-0", {}, error="TIMED_OUT")
    spec = on_whole_kafka("3.9.1", "zk")
    assert is_accepted(cluster, at(read, "EventuallyReadable", "t-0"), spec=spec) == (missing is None)


@pytest.mark.parametrize(("has_led", "is_known"), [(False, False), (True, True)])
def test_a_gap_explains_lost_records_only_once_its_replica_has_led(has_led: bool, is_known: bool) -> None:
    cluster, violation = WRITTEN["GAP-AFTER-ROLL"](True)
    cluster.of_replica("leader-start", 2 if has_led else 1)
    lost = Violation("NoAckedRecordLost", "", (), END_US, 1, "t-0", offsets=Offsets(0, 4))
    assert is_accepted(cluster, violation, lost) == is_known


@pytest.mark.parametrize(
    ("f", "value", "has_recovered"),
    [
        ("log-truncate", {"end_offset": 0}, True),
        ("log-truncate", {"end_offset": 5}, False),
        ("log-append", {"base_offset": 0, "records": ["a"]}, True),
        ("log-append", {"base_offset": 0, "records": ["(no record)"]}, False),
    ],
)
def test_a_gap_explains_nothing_once_it_is_closed(f: str, value: dict[str, Any], has_recovered: bool) -> None:
    cluster, violation = WRITTEN["GAP-AFTER-ROLL"](True)
    cluster.of_replica(f, 2, **value)
    assert is_accepted(cluster, replace(violation, time_us=END_US)) != has_recovered


@pytest.mark.parametrize(("end_offset", "has_recovered"), [(1, False), (2, True)])
def test_a_late_proposal_explains_nothing_once_its_replica_has_caught_up(end_offset: int, has_recovered: bool) -> None:
    cluster, violation = WRITTEN["LATE-ALTER-PARTITION"](True)
    cluster.of_replica("log-append", 1, role="leader", base_offset=0, records=["a", "b"])
    cluster.of_replica("log-append", 2, role="follower", base_offset=0, records=["a", "b"][:end_offset])
    assert is_accepted(cluster, replace(violation, time_us=END_US)) != has_recovered


@pytest.mark.parametrize(("node", "delay_us", "is_known"), [(2, 0, True), (2, 1, False), (3, 0, False)])
def test_an_unsynced_start_explains_only_its_own_promise(node: int, delay_us: int, is_known: bool) -> None:
    cluster = Cluster()
    promise = cluster.observe("promise", 2, {"what": "fetch offset", "promised": 5, "durable": 4})
    assert (
        is_accepted(cluster, Violation("DurableBeforePromised", "", (), promise.time_us + delay_us, node)) == is_known
    )


@pytest.mark.parametrize(
    ("shown", "is_known"),
    [({"a": "1", "b": "2"}, True), ({"a": "7", "b": "2"}, False), ({"a": "1"}, False), ({"b": "3"}, False)],
)
def test_a_deleted_topic_explains_only_its_own_settings(shown: dict[str, str], is_known: bool) -> None:
    cluster = Cluster(a="1")
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    cluster.create("new", b="2")
    cluster.observe("node-started", 1, {})
    read = cluster.client("ok", "describe-config", "t", {"entries": shown, "overrides": list(shown)})
    violation = at(read, "AcknowledgedMetadataWrite", "t")
    assert is_accepted(cluster, violation) == is_known
    assert not is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "zk"))


@pytest.mark.parametrize(("is_on_zookeeper", "value"), [(False, "1"), (True, "1"), (False, "7")])
def test_a_migrated_broker_may_have_lagged_but_that_explains_only_a_read(is_on_zookeeper: bool, value: str) -> None:
    cluster, name = _migration(), "retention.ms"
    registered = {"broker_id": 1, "broker_epoch": 2, "incarnation_id": "a", "fenced": False}
    cluster.commit(_COPIED, ("RegisterBrokerRecord", {**registered, "is_migrating": is_on_zookeeper}))
    cluster.commit(("ConfigRecord", {"resource_type": "topic", "resource_name": "t", "name": name, "value": "1"}))
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    cluster.create("new")
    read = cluster.client("ok", "describe-config", "t", {"entries": {name: value}, "overrides": [name]})
    raised, spec = cluster.of_replica("log-start", 1, log_start_offset=5), on_whole_kafka("3.9.1", "migration")
    is_known = value == "1" and not is_on_zookeeper
    assert is_accepted(cluster, at(read, "AcknowledgedMetadataWrite", "t"), spec=spec) == is_known
    assert not is_accepted(cluster, at(raised, "OnlyExpiredPrefixDeleted", "t-0", 1), spec=spec)


@pytest.mark.parametrize(
    ("writer", "value", "delay_us", "is_known"),
    [(102, "1", 1_000_000, True), (102, "1", 1_000_001, False), (101, "1", 0, False), (102, "7", 0, False)],
)
def test_a_deleted_topics_setting_reaches_zookeeper_only_through_a_controller_that_has_it(
    writer: int, value: str, delay_us: int, is_known: bool
) -> None:
    cluster, setting = _migration(), {"resource_type": "topic", "resource_name": "t", "name": "a"}
    cluster.commit(_COPIED, ("ConfigRecord", {**setting, "value": "1"}))
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    cluster.create("new")
    cluster.observe("node-started", 102, {})
    cluster.observe("migration-claimed", writer, {"next_offset": 0, "epoch_start_offset": 0}, controller_epoch=2)
    end = cluster.commit(("RemoveTopicRecord", {"topic_id": "new"}))
    write = {"records": [[1000, "ConfigRecord", {**setting, "value": value}]], "end_offset": 1001, "role": "controller"}
    violation = at(cluster.observe("metadata-applied", 201, write, at_us=end.time_us + delay_us), "WrittenBehind", "t")
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "migration")) == is_known


@pytest.mark.parametrize(
    ("eligible", "is_cleared", "is_known"),
    [([3], False, True), ([], True, True), ([2], False, False), ([], False, False)],
)
def test_a_partition_stays_offline_by_a_known_flaw_only_after_its_trigger(
    eligible: list[int], is_cleared: bool, is_known: bool
) -> None:
    cluster = Cluster()
    cluster.change(leader=-1, isr=[], eligible_leader_replicas=[1, 2])
    if is_cleared:
        minimum = {"resource_type": "topic", "resource_name": "t", "name": "min.insync.replicas", "value": "2"}
        cluster.commit(("ConfigRecord", minimum), ("ClearElrRecord", {"name": "t"}))
    else:
        cluster.change(eligible_leader_replicas=eligible)
    violation = Violation("IsrEventuallyConverges", "", (), END_US, key="t-0")
    assert is_accepted(cluster, violation) == is_known
    cluster.change(leader=1, isr=[1])
    assert not is_accepted(cluster, violation)


@pytest.mark.parametrize(("read", "is_known"), [("aab", True), ("aabb", False)])
def test_a_resent_batch_explains_no_other_duplicate_of_its_topic(read: str, is_known: bool) -> None:
    cluster = Cluster()
    for node, epoch in ((1, 0), (2, 1)):
        cluster.of_replica("log-opened", node)
        cluster.of_replica("log-append", node, role="leader", records=["a"], producer=[7, epoch, 0])
        cluster.of_replica("log-append", node, role="leader", records=["z"], producer=[7, epoch, 1])
    final = cluster.client("ok", "final-read", "t-0", {"records": list(enumerate(read))})
    assert is_accepted(cluster, at(final, "duplicate", "t-0")) == is_known


@pytest.mark.parametrize(("elections", "delay_us", "is_known"), [(2, 0, True), (1, 0, False), (2, 3_000_000, False)])
def test_a_second_election_of_a_coordinator_may_be_a_flaw_while_it_can_load(
    elections: int, delay_us: int, is_known: bool
) -> None:
    cluster = Cluster()
    for epoch in range(elections):
        cluster.of_replica("leader-start", 1, epoch)
    loaded = cluster.observe("coordinator-loaded", 1, {"loaded_to": 5, "log_end_offset": 5}, "t-0")
    violation = Violation("GroupStateMatchesLog", "", (), loaded.time_us + delay_us, 1, "t-0")
    result = failed(on_whole_kafka(), cluster.header, cluster.recorder.events, [violation])
    add_known_causes(violations := violations_of(result.results), result)
    assert any("may be GROUP-ELECTED-TWICE" in line for line in flaw_lines(violations)) == is_known
    assert not is_accepted(cluster, violation)


@pytest.mark.parametrize(("topic", "is_known"), [("t", True), ("u", False)])
def test_a_late_write_explains_what_a_rollback_lacks_only_for_its_owner(topic: str, is_known: bool) -> None:
    cluster, write = WRITTEN["MIG-LATE-SETTING"](True)
    rollback = Violation("RolledBackWhole", "", (), END_US, key=topic)
    assert is_accepted(cluster, write, rollback, spec=on_whole_kafka("3.9.1", "migration")) == is_known


@pytest.mark.parametrize(
    ("steps", "is_known"),
    [
        ("claim lose copy", True),
        ("lose claim copy", True),
        ("lose register claim copy", False),
        ("claim copy lose", False),
    ],
)
def test_a_copy_explains_a_lost_record_only_if_no_controller_saw_the_restart(steps: str, is_known: bool) -> None:
    cluster = _migration()
    broker = "RegisterBrokerRecord", {"broker_id": 2, "broker_epoch": 2, "incarnation_id": "a", "fenced": False}
    value = {"records": [[0, *broker]], "end_offset": 1, "role": "controller"}
    claim = {"next_offset": 0, "epoch_start_offset": 0}
    actions: dict[str, Callable[[], object]] = {
        "lose": lambda: cluster.lose(2),
        "register": lambda: cluster.observe("metadata-applied", 201, value),
        "claim": lambda: cluster.observe("migration-claimed", 101, claim, controller_epoch=2),
        "copy": lambda: cluster.commit(_COPIED),
    }
    for step in steps.split():
        actions[step]()
    violation = at(cluster.of_replica("log-opened", 2), "UncleanReplicaExcluded", "t-0", 2)
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "migration")) == is_known
    assert not is_accepted(cluster, replace(violation, node=1), spec=on_whole_kafka("3.9.1", "migration"))


@pytest.mark.parametrize("has_written_again", [False, True])
def test_an_answer_can_be_lost_before_the_driver_has_updated_the_brokers(has_written_again: bool) -> None:
    cluster, write = _migration(), {"zxid": 1, "znodes": {"/migration": 1}}
    _driver(cluster, "KRAFT_CONTROLLER_TO_BROKER_COMM")
    cluster.observe("zk-committed", 201, write)
    cluster.fault("reset", {"nodes": [101], "duration_us": 0})
    _driver(cluster, "DUAL_WRITE")
    if has_written_again:
        cluster.observe("zk-committed", 201, write, at_us=3_000_000)
    cluster.observe("server-fault", 101, {"at_us": 4_000_000, "lines": [FOREIGN_WRITE]}, at_us=END_US)
    violation = Violation("MigrationEventuallyCompletes", "", (), END_US)
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "migration")) != has_written_again


@pytest.mark.parametrize("is_promise", [False, True])
def test_a_departing_member_explains_only_the_response_that_has_acknowledged_without_it(is_promise: bool) -> None:
    cluster = Cluster()
    cluster.header.update(Header(mode="zk", zookeepers=[101]))
    cluster.change(removing_replicas=[2])
    promise = cluster.of_replica("produce-answered", 1, base_offset=0, end_offset=1, records=["a"])
    own, other = (cluster.observe("txn-response", 1, {"request": one, "producer": [-1, -1]}, "app") for one in (1, 2))
    early = at(promise, "AnsweredOnceCommitted", "t-0", 2)
    wrong = at(own if is_promise else other, "TxnResponseIsTrue", "app", 1)
    assert is_accepted(cluster, early, wrong, spec=on_whole_kafka("3.9.1", "zk")) == is_promise


def test_a_flaw_is_named_although_one_with_another_trigger_includes_its_code() -> None:
    cluster = Cluster()
    cluster.header.update(Header(mode="zk", zookeepers=[101]))
    violation = at(cluster.change(removing_replicas=[2]), "LeaderCandidateCompleteness", "t-0", 2)
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "zk"))


@pytest.mark.parametrize("replicas", [[3, 1, 2], [3, 1]])
def test_a_kept_removal_explains_its_own_request_after_the_topic_is_gone(replicas: list[int]) -> None:
    cluster = Cluster()
    cluster.change(removing_replicas=[2])
    cluster.client("invoke", "reassign", "t-0", {"replicas": [3, 1, 2]})
    cluster.change(replicas=[3, 1, 2], adding_replicas=[3])
    answer = cluster.client("ok", "reassign", "t-0", {"replicas": replicas})
    cluster.commit(("RemoveTopicRecord", {"topic_id": "id"}))
    violation = Violation("ReassignmentTakesEffect", "", (answer.index,), END_US, key="t-0")
    assert is_accepted(cluster, violation) == (replicas == [3, 1, 2])


def test_a_deletion_that_has_promised_copies_explains_nothing() -> None:
    cluster, violation = WRITTEN["GROUP-UNREPLICATED-DELETION"](True)
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1"))
    cluster.of_replica("produce-answered", 1, base_offset=5, end_offset=6, records=["a"])
    assert not is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1"))


@pytest.mark.parametrize("is_last_exit", [True, False])
def test_a_snapshot_explains_a_missing_controller_only_if_it_caused_the_last_exit(is_last_exit: bool) -> None:
    cluster, exited = WRITTEN["MIG-SNAPSHOT-BEFORE-COPY"](True)
    other = cluster.observe("node-stopped", 101, {"how": "shutdown", "exit_code": 1, "log_tail": []})
    missing = replace(exited if is_last_exit else at(other, "", node=101), rule="ServerEventuallyReturns")
    assert is_accepted(cluster, missing, spec=on_whole_kafka("3.9.1", "migration")) == is_last_exit


@pytest.mark.parametrize("has_failed_over", [False, True])
def test_a_lost_claim_does_not_explain_that_the_next_driver_is_stuck(has_failed_over: bool) -> None:
    cluster = _migration()
    _driver(cluster, "BECOME_CONTROLLER")
    cluster.observe("zk-committed", 201, {"zxid": 1, "znodes": {"/controller": 1, "/controller_epoch": 1}})
    if has_failed_over:
        _driver(cluster, "INACTIVE")
    violation = Violation("MigrationEventuallyCompletes", "", (), END_US)
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "migration")) != has_failed_over


@pytest.mark.parametrize(("isr", "is_known"), [([3], True), ([3, 1], False)])
def test_a_changed_reassignment_explains_a_loss_only_if_it_drops_the_last_member(
    isr: list[int], is_known: bool
) -> None:
    cluster = Cluster()
    cluster.change(replicas=[3, 1, 2], adding_replicas=[3], isr=isr, leader=3)
    cluster.change(replicas=[1, 2], adding_replicas=[], leader=-1)
    cluster.change(replicas=[3, 1, 2], adding_replicas=[3])
    violation = at(cluster.of_replica("log-opened", 3), "LeaderCandidateCompleteness", "t-0", 3)
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "zk")) == is_known


@pytest.mark.parametrize(("state", "is_known"), [("SYNC_KRAFT_TO_ZK", True), ("BECOME_CONTROLLER", False)])
def test_a_quota_removal_fails_also_if_it_waits_for_the_synchronisation(state: str, is_known: bool) -> None:
    cluster, quota = _migration(), {"entity_type": "client", "entity_name": "c", "key": "rate"}
    cluster.commit(_COPIED, ("ClientQuotaRecord", {**quota, "value": 1.0}))
    _driver(cluster, state)
    cluster.commit(("ClientQuotaRecord", {**quota, "value": None}))
    violation = at(_dual_write(cluster), "WrittenUpToOffset", "client:c")
    assert is_accepted(cluster, violation, spec=on_whole_kafka("3.9.1", "migration")) == is_known


def test_a_flaw_line_names_its_violation_and_the_release_with_the_fix() -> None:
    cluster, violation = WRITTEN["KAFKA-20321"](True)
    result = failed(
        on_whole_kafka("4.2.0"),
        cluster.header,
        cluster.recorder.events,
        [violation, replace(violation, rule="StrongIsr")],
    )
    add_known_causes(violations := violations_of(result.results), result)
    new, known = flaw_lines(violations)
    assert new == "no known flaw of this release explains StrongIsr"
    assert known.startswith("KAFKA-20321 explains NoRecordAfterRevocation on t-0. The Java consumer ")
    assert known.endswith("fixed in Java client 4.3.0")


@pytest.mark.parametrize("has_registered", [False, True])
def test_a_loss_is_known_only_if_the_former_process_of_its_broker_was_elected(has_registered: bool) -> None:
    cluster = Cluster()
    cluster.lose(2)
    if has_registered:
        cluster.register(2)
    cluster.change(leader=2)
    violation = at(cluster.of_replica("leader-start", 2, epoch=1), "LeaderCompleteness", "t-0", 2)
    assert is_accepted(cluster, violation) != has_registered


def test_a_release_with_the_fix_and_the_model_lack_a_flaw_of_the_java_client() -> None:
    specs = on_whole_kafka("4.2.0"), on_whole_kafka("4.3.0"), RunSpec(1).with_release("4.2")
    assert ["KAFKA-20321" in flaws_in_run(spec) for spec in specs] == [True, False, False]


def test_a_run_whose_checker_has_crashed_is_never_accepted() -> None:
    cluster, violation = WRITTEN["GAP-AFTER-ROLL"](True)
    result = failed(on_whole_kafka(), cluster.header, cluster.recorder.events, [violation])
    assert acceptance_of(result, ["GAP-AFTER-ROLL"])
    result.results.append(Result("ledger", claims=[Claim(ClaimKind.COMPLETE_RUN)], crashed=True))
    assert not acceptance_of(result, ["GAP-AFTER-ROLL"])


@pytest.mark.parametrize("epoch", [0, 1])
def test_a_leadership_that_had_ended_by_the_registration_began_before_it(epoch: int) -> None:
    cluster = Cluster()
    cluster.of_replica("leader-start", 1)
    cluster.lose(1)
    cluster.change(leader=1)
    cluster.register(1)
    violation = at(cluster.of_replica("leader-start", 1, epoch), "LeaderCompleteness", "t-0", 1)
    assert is_accepted(cluster, violation) == (epoch == 0)


@pytest.mark.parametrize(
    ("limits", "is_known"),
    [([("1", "9")], True), ([("2", "9")], False), ([("", "9"), ("", None)], False), ([("", "9"), ("1", "-1")], False)],
)
def test_only_a_brokers_present_limit_deletes_a_share_groups_state(
    limits: list[tuple[str, str | None]], is_known: bool
) -> None:
    assert is_accepted(*WRITTEN["SHARE-STATE-RETENTION"](True, limits)) == is_known


@pytest.mark.parametrize("change", ["is_early", "has_ended"])
def test_a_deletion_outside_the_transaction_does_not_explain_its_missing_offset(change: str) -> None:
    assert not is_accepted(*WRITTEN["GROUP-PENDING-DELETION"](True, **{change: True}))


@pytest.mark.parametrize("other", [None, "is not late", "was never written", "another value is read"])
def test_a_late_copy_of_a_setting_explains_only_a_read_of_its_value(other: str | None) -> None:
    cluster, setting = Cluster(), {"resource_type": "topic", "resource_name": "t", "name": "retention.ms"}
    for value in ("4" if other == "was never written" else "5", "6"):
        cluster.commit(("ConfigRecord", {**setting, "value": value}))
    cluster.late("AlterPartition" if other == "is not late" else "Envelope")
    cluster.commit(("ConfigRecord", {**setting, "value": "5"}))
    shown = {"entries": {"retention.ms": "7" if other == "another value is read" else "5"}}
    read = cluster.client("ok", "describe-config", "t", shown)
    assert is_accepted(cluster, at(read, "AcknowledgedMetadataWrite", "t")) == (other is None)


@pytest.mark.parametrize("other", [None, "has not led", "cuts elsewhere", "has fetched since"])
def test_a_restarted_follower_truncates_to_the_end_of_its_own_leadership(other: str | None) -> None:
    cluster, node = Cluster(), 2 if other == "has not led" else 1
    cluster.change(leader=3 if other == "has not led" else 2)
    cluster.of_replica("log-append", node, 1, role="follower", base_offset=5, records=["a", "b"])
    cluster.observe("node-started", node, {})
    cluster.of_replica("log-opened", node, log_start_offset=0, end_offset=7)
    if other == "has fetched since":
        cluster.of_replica("log-append", node, 1, role="follower", base_offset=7, records=["c"])
    cut = cluster.of_replica(
        "log-truncate", node, 1, end_offset=4 if other == "cuts elsewhere" else 5, old_end_offset=7
    )
    assert is_accepted(cluster, at(cut, "LeaderCandidateCompleteness", "t-0", node)) == (other is None)


@pytest.mark.parametrize(("second_index", "is_known"), [(5, True), (6, False)])
def test_the_deletions_of_adjacent_segments_are_one_loss(second_index: int, is_known: bool) -> None:
    cluster = Cluster(**{"flush.messages": "1"})
    for base_offset in (5, 9):
        cluster.of_replica("log-append", 1, role="leader", base_offset=base_offset, records=["a"])
    for base_offset in (0, second_index):
        cluster.observe("disk-lost", 1, {"lost": bytes_from(2)}, f"data/t-0/{base_offset:020}.timeindex")
    cluster.of_replica("log-start", 1, log_start_offset=5)
    lost = at(cluster.of_replica("log-start", 1, log_start_offset=9), "NoAckedRecordLost", "t-0", 1)
    assert is_accepted(cluster, replace(lost, offsets=Offsets(0, 8, 0))) == is_known


@pytest.mark.parametrize(("offset", "is_known"), [(4, True), (5, False)])
def test_a_gap_reaches_over_further_segments_that_the_disk_has_lost(offset: int, is_known: bool) -> None:
    cluster = Cluster()
    cluster.lose(2)
    cluster.of_replica("log-opened", 2, log_start_offset=0, gap_end=1)
    append = cluster.of_replica("log-append", 2, role="follower", base_offset=1, records=["(no record)"] * 6)
    lacking = replace(at(append, "LeaderCandidateCompleteness", "t-0", 2), offsets=Offsets(offset, offset, 0))
    assert is_accepted(cluster, lacking) == is_known


def test_a_flaw_in_one_group_explains_nothing_in_another_group_of_that_partition() -> None:
    cluster, violation = WRITTEN["KAFKA-21458"](True)
    assert not is_accepted(cluster, replace(violation, key="other"))


def test_retention_in_another_log_of_share_states_explains_nothing() -> None:
    assert not is_accepted(*WRITTEN["SHARE-STATE-RETENTION"](True, log="__share_group_state-1"))


@pytest.mark.parametrize("has_restarted", [True, False])
def test_an_early_marker_in_the_decisions_own_epoch_needs_a_restart(has_restarted: bool) -> None:
    cluster, log = Cluster(), "__transaction_state-0"
    state = {"state": "PrepareAbort", "why": "end", "partitions": ["t-0"], "partition": log, "record_offset": 3}
    cluster.observe("txn-state-written", 1, state, "app", producer_id=7, coordinator_epoch=5)
    cluster.observe("node-started", 1 if has_restarted else 2, {})
    marker = {"role": "leader", "base_offset": 0, "records": ["m"], "marker": ["ABORT", 5], "producer": [7, 0, -1]}
    append = cluster.observe("log-append", 2, marker, "t-0")
    assert is_accepted(cluster, at(append, "DecisionIsFinal", "t-0")) == has_restarted


@pytest.mark.parametrize(("shown", "is_named"), [("-1", True), ("5", False)])
def test_a_revived_setting_of_a_broker_hides_the_default_of_the_cluster(shown: str, is_named: bool) -> None:
    cluster, setting = Cluster(), {"resource_type": "broker", "name": "log.retention.bytes"}
    own = cluster.commit(("ConfigRecord", {**setting, "resource_name": "1", "value": "-1"}))
    cluster.observe("raft-snapshot-created", 1, {"end_offset": own.end_offset})
    cluster.commit(("ConfigRecord", {**setting, "resource_name": "", "value": "444"}))
    cluster.commit(("ConfigRecord", {**setting, "resource_name": "1", "value": None}))
    cluster.observe("node-started", 1, {})
    settings = {"log.retention.bytes": shown}
    partitions = {"t-0": ["id", -1, 0, [1, 2], [1, 2]]}
    end = cluster.observe(
        "broker-described", 1, {"partitions": partitions, "topics": {}, "settings": settings, "acls": None}
    )
    assert is_accepted(cluster, at(end, "EventuallyMetadataConverges", node=1)) == is_named


@pytest.mark.parametrize(("delay_us", "is_known"), [(900_000, True), (1_100_000, False)])
def test_a_raised_minimum_explains_a_loss_only_while_the_leader_may_not_have_applied_it(
    delay_us: int, is_known: bool
) -> None:
    cluster, minimum = Cluster(**{"min.insync.replicas": "1"}), {"name": "min.insync.replicas", "value": "2"}
    raised = cluster.commit(("ConfigRecord", {"resource_type": "topic", "resource_name": "t", **minimum}))
    cluster.observe("node-started", 3, {}, at_us=raised.time_us + delay_us)
    shrunk = cluster.change(isr=[1], eligible_leader_replicas=[2])
    assert is_accepted(cluster, at(shrunk, "LeaderCandidateCompleteness", "t-0", 2)) == is_known


def test_a_request_to_delete_records_is_no_deletion_by_a_lost_time_index() -> None:
    cluster = Cluster(**{"flush.messages": "1"})
    cluster.client("invoke", "delete-records", "t-0", {"offset": 5})
    cluster.of_replica("log-append", 1, role="leader", base_offset=5, records=["a"])
    cluster.observe("disk-lost", 1, {"lost": bytes_from(2)}, f"data/t-0/{0:020}.timeindex")
    raised = cluster.of_replica("log-start", 1, log_start_offset=5)
    assert not is_accepted(cluster, at(raised, "OnlyExpiredPrefixDeleted", "t-0", 1))


@pytest.mark.parametrize(("subject", "kinds"), [("t-0", []), ("u-0", [GapKind.NOT_CHECKED])])
def test_a_gap_belongs_to_a_flaw_only_on_the_partition_that_it_keeps_offline(
    subject: str, kinds: list[GapKind]
) -> None:
    cluster, violation = WRITTEN["ELR-ENABLED-OFFLINE"](True)
    result = failed(on_whole_kafka(), cluster.header, cluster.recorder.events, [violation], ["ELR-ENABLED-OFFLINE"])
    result.results[0].gap_subjects = {Gap(GapKind.NOT_CHECKED, "unread"): (subject,)}
    result.gaps = [Gap(GapKind.NOT_CHECKED, "checker: unread")]
    assert [gap.kind for gap in acceptance_of(result, ["ELR-ENABLED-OFFLINE"])] == [GapKind.ACCEPTED_FLAW, *kinds]


@pytest.mark.parametrize(("successors_end", "is_known"), [(4, True), (5, False)])
def test_a_marker_that_the_next_leader_lacks_has_ended_no_transaction(successors_end: int, is_known: bool) -> None:
    cluster, state = Cluster(), {"why": "end", "partitions": ["t-0"], "partition": "__transaction_state-0"}
    cluster.observe("txn-state-written", 3, {**state, "state": "PrepareCommit"}, "app", producer_id=7)
    marker = {"role": "leader", "base_offset": 4, "records": ["m"], "marker": ["COMMIT", 0], "producer": [7, 0, -1]}
    cluster.of_replica("log-append", 1, **marker)
    cluster.change(leader=-1)
    cluster.observe("txn-state-written", 3, {**state, "state": "CompleteCommit"}, "app", producer_id=7)
    cluster.of_replica("leader-start", 2, 1, end_offset=successors_end)
    read = cluster.client("ok", "final-read", "t-0", {"records": []})
    assert is_accepted(cluster, at(read, "NoHangingTransaction", "t-0"), flaws=["KAFKA-20734"]) == is_known


@pytest.mark.parametrize(("waited_us", "is_known"), [(900_000, False), (1_100_000, True), (3_100_000, False)])
@pytest.mark.parametrize(
    ("flaw", "member"),
    [
        ("LOAD-CHANGES-SESSION", {"protocol": "classic", "epoch": 2, "state": "STABLE"}),
        ("STATIC-LEAVE-REVOKING", {"protocol": "consumer", "epoch": -2, "state": "UNREVOKED_PARTITIONS"}),
    ],
)
def test_a_removal_in_the_log_is_known_only_at_the_time_of_the_flaws_timer(
    flaw: str, member: dict[str, Any], waited_us: int, is_known: bool
) -> None:
    cluster, timeouts = Cluster(), dict.fromkeys(("group.consumer.session.timeout.ms", "max.poll.interval.ms"), "1000")
    cluster.header.update(Header(properties=timeouts, consumer_properties=timeouts))
    election, group = cluster.change(leader=2), {"partition": "t-0", "held": None, "member": None}
    loaded, emptied = {**group, "why": "load", "members": {"m": member}}, {**group, "why": "write", "members": {}}
    cluster.observe("consumer-group-changed", 2, loaded, "g", coordinator_epoch=1)
    at_us = election.time_us + waited_us
    removal = cluster.observe("consumer-group-changed", 2, emptied, "g", at_us=at_us, coordinator_epoch=1)
    assert is_accepted(cluster, at(removal, "NoEarlyTimeout", "g", 2), flaws=[flaw]) == is_known


@pytest.mark.parametrize(("writer", "is_known"), [("app", True), ("other", False)])
def test_a_skipped_marker_explains_no_torn_transaction_of_another_producer(writer: str, is_known: bool) -> None:
    cluster, state = Cluster(), {"why": "end", "partitions": ["t-0"], "partition": "__transaction_state-0"}
    began = cluster.client("invoke", "txn", writer, {})
    cluster.change(leader=-1)
    for step in ("PrepareCommit", "CompleteCommit"):
        cluster.observe("txn-state-written", 3, {**state, "state": step}, "app", producer_id=7)
    read = cluster.client("ok", "final-read", "t-0", {"records": []})
    torn = replace(at(read, "TxnAtomicity", "t-0"), events=(began.index, read.index))
    assert is_accepted(cluster, torn, flaws=["KAFKA-20734"]) == is_known
