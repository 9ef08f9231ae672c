"""What one pass of compaction keeps."""

from model_parts.kernel_nodes import two_nodes
from model_parts.record_batches import batch, marker, transactional

from fencepost.model.broker.storage.compaction import Compaction
from fencepost.model.broker.storage.log_directory import LogDirectory
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.protocol.records import RecordBatch

RETENTION_US = 100


def log_of(*batches: RecordBatch) -> ReplicaLog:
    log = ReplicaLog(two_nodes()[2], "orders-0/id", LogDirectory())
    for each in batches:
        log.append(each)
    return log


def compacted(log: ReplicaLog, now_us: int = 0) -> dict[int, list[int]]:
    """Compact all but the last batch. Return the base offset of each batch that is left of them -> its offsets."""
    old = log.batches()[:-1]
    log.replace_start(old[-1].end_offset, Compaction(log, old, now_us, RETENTION_US).result())
    return {each.base_offset: list(each.record_offsets) for each in log.batches()[:-1]}


def test_the_last_record_of_each_key_keeps_its_offset() -> None:
    log = log_of(batch(0, 1, 1, keys="ab"), batch(2, 2, keys="a"), batch(3, 3, 1, keys="ac"), batch(5, 4, keys="a"))
    assert compacted(log) == {0: [1], 3: [3, 4]}
    assert [each.base_offset for each in log.read(2, 1, 6)] == [3]


def test_a_truncation_into_a_gap_ends_at_its_offset_and_one_into_a_batch_before_it() -> None:
    log = log_of(*(batch(offset, 1, keys="a") for offset in range(3)), batch(3, 1, 1, keys="ab"), batch(5, 1, keys="c"))
    assert compacted(log) == {0: [], 3: [3, 4]}
    log.truncate_to(3)
    assert (log.end_offset, [each.has_records for each in log.batches()]) == (3, [False, False])
    log.append(batch(3, 1, 1, keys="ab"))
    log.truncate_to(4)
    assert log.end_offset == 3


def test_a_truncation_into_a_batch_keeps_the_gap_before_it() -> None:
    log = log_of(*(batch(offset, 1, keys="a") for offset in range(3)), batch(3, 1, 1, keys="ab"), batch(5, 1, keys="c"))
    assert compacted(log) == {0: [], 3: [3, 4]}
    log.truncate_to(4)
    assert log.end_offset == 3


def test_a_tombstone_stays_for_the_retention_after_its_first_compaction() -> None:
    log = log_of(batch(0, 1, 1, keys="ab"), batch(2, None, keys="a"), batch(3, 1, keys="c"), batch(4, 1, keys="d"))
    assert compacted(log, 1000) == compacted(log, 1099) == {0: [1], 2: [2], 3: [3]}
    assert compacted(log, 1100) == {0: [1], 3: [3]}


def test_an_aborted_record_replaces_nothing_and_its_marker_goes_later() -> None:
    log = log_of(
        transactional(0, 7, 1, keys="a"),
        marker(1, 7, True),
        transactional(2, 7, 2, keys="a"),
        marker(3, 7, False),
        marker(4, 7, False),
        batch(5, 1, keys="b"),
        batch(6, 1, keys="c"),
    )
    assert compacted(log) == {0: [0], 1: [1], 3: [3], 4: [4], 5: [5]}
    assert (log.transactions.aborted, log.transactions.open) == ([], {})
    assert compacted(log, RETENTION_US) == {0: [0], 1: [1], 4: [], 5: [5]}, "the last marker holds the epochs"


def test_a_transaction_may_end_beyond_the_compacted_range() -> None:
    log = log_of(batch(0, 1, keys="a"), transactional(1, 7, 2, keys="a"), marker(2, 7, False))
    assert compacted(log) == {0: [0], 1: []}
    assert log.transactions.aborted_between(0, 3) == ((7, 1),)


def test_empty_batches_keep_a_producers_sequence_and_the_start_of_each_epoch() -> None:
    sent = [batch(n, n, keys="a", producer_id=7, producer_epoch=0, base_sequence=n) for n in range(3)]
    later = [batch(n, n, keys="a", leader_epoch=1) for n in range(3, 7)]
    log = log_of(*sent, *later)
    assert compacted(log) == {0: [], 2: [], 3: [], 5: [5]}
    follower = log_of(*log.batches())
    assert follower.epochs == log.epochs
    assert follower.producers.duplicate_of(sent[2]) is not None
