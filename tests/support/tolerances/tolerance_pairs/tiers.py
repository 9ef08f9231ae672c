"""The tolerances of tiered storage."""

from contextlib import AbstractContextManager, nullcontext
from typing import Any
from unittest.mock import patch

from small_runs.tiered_runs import (
    TRANSACTION,
    after_losing_broker_4,
    checked,
    fault,
    final_read,
    metadata_on,
    tiered_run,
    writes,
)

from fencepost.checkers.kafka.recovery.during_faults import DuringFaults
from fencepost.checkers.kafka.recovery.liveness import Liveness
from fencepost.checkers.kafka.replication.committed_records import CommittedRecords
from fencepost.checkers.kafka.tiered_storage.progress import TieringProgress
from fencepost.checkers.kafka.tiered_storage.segments import RemoteSegments
from fencepost.checkers.kafka.transactions.progress import TransactionProgress
from fencepost.checkers.policy import causes
from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.broker.log_manager import LogManager
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.tiered.copier import SegmentCopier
from fencepost.model.broker.tiered.expiry import RemoteExpiry
from fencepost.model.broker.tiered.reads import RemoteReads
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.cluster.remote_store import RemoteStore
from tolerances.tolerance_pairs.pair import pair


def _mistake(is_made: bool, component: type, method: str, wrong: Any = lambda *_: None) -> AbstractContextManager[Any]:
    return patch.object(component, method, wrong) if is_made else nullcontext()


def _with_lost_metadata(*later: dict[str, Any]):
    """The last in-sync replica of the metadata topic loses the first segment. A second one is copied later."""
    faults = [fault("kill", 1800, 3700, node) for node in (2, 3)] + [fault("power-loss", 3500, 500, 4)]
    spec = metadata_on(4, 2, 3) | {"duration": "12s"}
    return tiered_run([*writes(1000, 8000), *later], faults, **spec)


@pair(causes.LOST_WITH_LOG, "CommittedOffsetInSomeTier")
def segment_whose_metadata_is_lost(is_outside):
    """Outside: the leader also gives up the second segment, which the metadata topic has."""
    right = RemoteLog.readable_start

    def wrong(remote):
        return remote.log.local_start_offset if remote.log.start_offset else right(remote)

    with _mistake(is_outside, RemoteLog, "readable_start", wrong):
        return checked(_with_lost_metadata(), CommittedRecords, RemoteSegments)


@pair(causes.LOST_WITH_LOG, "NoOrphanedSegment")
def orphan_whose_metadata_is_lost(is_outside):
    """Outside: the store also keeps the second segment after its deletion."""
    deletion = {"at": "11s", "client": 0, "f": "delete-records", "topic": "orders", "partition": 0, "offset": 4}
    with _mistake(is_outside, RemoteStore, "_delete", lambda store, _, reply: store._acknowledge(reply)):
        return checked(_with_lost_metadata(deletion), CommittedRecords, TieringProgress)


@pair(causes.DELETED_TOPIC, "CommittedOffsetInSomeTier")
def segment_of_a_deleted_topic(is_outside):
    """Outside: the segment goes before anyone has asked to delete the topic."""

    def delete_all(expiry, _):
        expiry._remote.delete(expiry._remote.segments(SegmentState.COPY_FINISHED), lambda: None)

    with _mistake(is_outside, RemoteExpiry, "run", delete_all):
        run = tiered_run([*writes(1000), {"at": "3s", "client": 0, "f": "delete-topic", "key": "orders"}])
    return checked(run, RemoteSegments)


@pair(causes.NODE_MISSING, "TieringCatchesUp")
def copier_without_its_metadata_topic(is_outside):
    """Outside: the broker that stays down has none of that topic, and the copier does nothing."""
    gone = {"kind": "kill", "at": "1500ms", "target": "node 4", "remains": True}
    with _mistake(is_outside, SegmentCopier, "run"):
        run = tiered_run(writes(2000, 2100), [gone], **metadata_on(1 if is_outside else 4))
    return checked(run, TieringProgress)


@pair(causes.NODE_MISSING, "IsrEventuallyConverges")
def follower_without_its_metadata_topic(is_outside):
    """Outside: the broker that stays down has none of that topic, and the follower is not rebuilt."""
    faults = [{"kind": "kill", "at": "2400ms", "target": "node 4", "remains": True}, fault("wiped-disk", 2500, 500, 3)]
    with _mistake(is_outside, RemoteReads, "rebuild"):
        return checked(tiered_run(writes(1000), faults, **metadata_on(1 if is_outside else 4)), Liveness)


def _without_remote_reads(operations: list[dict[str, Any]], is_mistake: bool):
    with _mistake(is_mistake, RemoteReads, "read"):
        return after_losing_broker_4(operations, 1 if is_mistake else 4)


@pair(causes.NODE_MISSING, "NoHangingTransaction")
def reader_without_its_metadata_topic(is_outside):
    """Outside: the broker that stays down has none of that topic, and a remote read is never answered."""
    operations = [TRANSACTION, final_read("6s", isolation_level="read_committed")]
    return checked(_without_remote_reads(operations, is_outside), TransactionProgress)


@pair(causes.NODE_MISSING, "EventuallyReadable")
def final_read_without_its_metadata_topic(is_outside):
    """Outside: the broker that stays down has none of that topic, and a remote read is never answered."""
    return checked(_without_remote_reads([*writes(1000), final_read("20s")], is_outside), Liveness)


@pair(causes.NODE_MISSING, "EventuallyConsumed")
def consumer_without_its_metadata_topic(is_outside):
    """Outside: the broker that stays down has none of that topic, and a remote read is never answered."""
    consumer = {"client": 1, "group": "g", "topics": ["orders"]}
    polls = [{"at": f"{time_s}s", "f": "poll", **consumer} for time_s in (21, 22, 23)]
    operations = [*writes(1000, 20_000), {"at": "20100ms", "f": "subscribe", **consumer}, *polls]
    return checked(_without_remote_reads(operations, is_outside), Liveness)


@pair(causes.NODE_MISSING, "EventuallyConsumed")
def consumer_that_needs_remote_records(is_outside):
    """Outside: the consumer has read and committed all remote records, and the leader withholds the local ones."""
    right, consumer = Partition.read, {"client": 1, "group": "g", "topics": ["orders"]}

    def wrong(partition, request, high_watermark):
        response = right(partition, request, high_watermark)
        if request.replica_id < 0 and partition._node.now_us > 19_000_000:
            response.batches = ()
        return response

    early = [{"at": f"{time_ms}ms", "f": "poll", **consumer} for time_ms in (1500, 2500, 3000)]
    early.append({"at": "3500ms", "f": "commit-offsets", "client": 1, "group": "g"})
    polls = [{"at": f"{time_s}s", "f": "poll", **consumer} for time_s in (21, 22, 23)]
    late = [*writes(20_000), {"at": "20100ms", "f": "subscribe", **consumer}, *polls]
    with _mistake(is_outside, Partition, "read", wrong):
        return checked(after_losing_broker_4([*writes(1000), *(early if is_outside else ()), *late], 4), Liveness)


@pair(causes.NODE_MISSING, "EventuallyReadable")
def final_read_of_records_that_are_only_remote(is_outside):
    """Outside: the leader still has all records on its disk, and returns none."""
    configs = {"local.retention.ms": "600000"} if is_outside else {}
    right = Partition.read

    def wrong(partition, request, high_watermark):
        response = right(partition, request, high_watermark)
        if request.replica_id < 0:
            response.batches = ()
        return response

    with _mistake(is_outside, Partition, "read", wrong):
        return checked(after_losing_broker_4([*writes(1000), final_read("20s")], 4, configs), Liveness)


@pair(causes.NOT_YET_DUE, "TieringCatchesUp")
def copier_whose_round_has_not_come(is_outside):
    """Outside: two rounds fit between the recovery and the end."""
    interval = {"remote.log.manager.task.interval.ms": "200" if is_outside else "60000"}
    with _mistake(True, SegmentCopier, "run"):
        return checked(tiered_run(writes(1000, 1100), properties=interval), TieringProgress)


def _with_wiped_follower(outage: dict[str, Any], is_stuck: bool):
    faults = [fault("wiped-disk", 2500, 500, 3), outage]
    with _mistake(is_stuck, RemoteReads, "rebuild"):
        return checked(tiered_run(writes(1000), faults, duration="16s", **metadata_on(4)), DuringFaults)


@pair(causes.POSTPONED, "IsrBoundedTime")
def follower_that_waits_for_the_store(is_outside):
    """Outside: it is not rebuilt when the store is back."""
    return _with_wiped_follower(fault("store-outage", 2500, 12_000), is_outside)


@pair(causes.POSTPONED, "IsrBoundedTime")
def follower_that_waits_for_the_metadata_topic(is_outside):
    """Outside: it is not rebuilt when that topic is back."""
    return _with_wiped_follower(fault("kill", 2500, 12_000, 4), is_outside)


@pair(causes.NOT_YET_DUE, "LogStartSurvivesRestart")
def deletion_before_a_checkpoint(is_outside):
    """A follower dies, and the topic is then tiered. Outside: much later, and it writes no checkpoints."""
    deletion = {"at": "2s", "client": 0, "f": "delete-records", "topic": "orders", "partition": 0, "offset": 1}
    crash_ms = 12_000 if is_outside else 2100
    tiering = {
        "at": f"{crash_ms}ms",
        "client": 0,
        "f": "alter-config",
        "key": "orders",
        "name": "remote.storage.enable",
    }
    operations = [*writes(1000, 1100, 1200), deletion, {**tiering, "value": "true"}]
    configs = {"remote.storage.enable": "false", "local.retention.ms": "600000"}
    crash = fault("kill", crash_ms, 500, 2)
    with _mistake(True, LogManager, "_checkpoint_log_starts"):
        return checked(tiered_run(operations, [crash], configs, duration="14s"), RemoteSegments)
