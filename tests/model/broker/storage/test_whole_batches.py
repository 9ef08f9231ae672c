"""A replica's log keeps, serves and loses whole batches, and derives its producers and transactions from them."""

from dataclasses import replace

import pytest
from model_parts.kernel_nodes import two_nodes
from model_parts.record_batches import batch, marker, transactional

from fencepost.model.broker.storage.batch_file import BatchFile
from fencepost.model.broker.storage.log_directory import LogDirectory
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.configuration.modelled import BYTES_PER_RECORD
from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol.records import MAX_SEQUENCE, RecordBatch

THREE_BATCHES = (batch(0, *"abc"), batch(3, *"de"), batch(5, *"fghi"))
#: Producer 1 aborts offsets 0 and 3. Producer 2 commits offset 1, and aborts offset 6. Producer 3 has offset 7 open.
TRANSACTIONS = (
    transactional(0, 1, "a"),
    transactional(1, 2, "b"),
    batch(2, "c"),
    transactional(3, 1, "d"),
    marker(4, 2, True),
    marker(5, 1, False),
    transactional(6, 2, "e"),
    transactional(7, 3, "f"),
    marker(8, 2, False),
    marker(9, 2, False),
)


def log_of(*batches: RecordBatch) -> ReplicaLog:
    log = ReplicaLog(two_nodes()[2], "orders-0/id", LogDirectory())
    for each in batches:
        log.append(each)
    return log


def file_of(*batches: RecordBatch) -> BatchFile:
    file = BatchFile(30_000_000)
    for each in batches:
        file.append(0, each)
    return file


@pytest.mark.parametrize(
    ("from_offset", "records", "end_offset", "bases"),
    [
        (0, 9, 9, [0, 3, 5]),
        (0, 8, 9, [0, 3]),
        (0, 1, 9, [0]),
        (4, 6, 9, [3, 5]),
        (0, 9, 8, [0, 3]),
        (9, 9, 9, []),
        (0, 0, 9, []),
    ],
)
def test_a_read_returns_whole_batches(from_offset: int, records: int, end_offset: int, bases: list[int]) -> None:
    found = log_of(*THREE_BATCHES).read(from_offset, records * BYTES_PER_RECORD, end_offset)
    assert [each.base_offset for each in found] == bases


def test_a_truncation_inside_a_batch_takes_the_batch_and_its_epoch() -> None:
    log = log_of(batch(0, *"abc"), batch(3, *"de", leader_epoch=1))
    log.truncate_to(4)
    assert (log.end_offset, log.epochs) == (3, [(0, 0)])


def test_a_power_loss_keeps_whole_batches() -> None:
    ends = set()
    for seed in range(60):
        file = file_of(*THREE_BATCHES)
        lost = file.lose_unsynced(0, Stream(seed, "disk"))
        assert file.synced_end_offset == file.end_offset == (9 if lost is None else lost["from_offset"])
        ends.add(file.end_offset)
    assert ends == {0, 3, 5, 9}


def test_a_corrupt_record_takes_its_batch() -> None:
    file = file_of(*THREE_BATCHES)
    file.damage(4)
    assert file.truncate_damaged() == {"from_offset": 3, "end_offset": 9, "damaged": True}


def test_five_batches_of_a_producer_are_remembered_whatever_their_size() -> None:
    sent = [batch(50 * n, *range(50), producer_id=7, producer_epoch=0, base_sequence=50 * n) for n in range(6)]
    producers = log_of(*sent).producers
    assert [producers.duplicate_of(each) for each in sent] == [None, *sent[1:]]
    assert producers.duplicate_of(batch(0, "part", producer_id=7, producer_epoch=0, base_sequence=250)) is None
    assert producers.duplicate_of(replace(sent[5], producer_epoch=1)) is None


def test_sequence_numbers_wrap_around() -> None:
    assert batch(0, *"abc", base_sequence=MAX_SEQUENCE).last_sequence == 1


@pytest.mark.parametrize(("high_watermark", "stable"), [(0, 0), (5, 0), (6, 6), (8, 6), (9, 7), (10, 7)])
def test_a_marker_frees_its_records_only_below_the_high_watermark(high_watermark: int, stable: int) -> None:
    assert log_of(*TRANSACTIONS).transactions.last_stable_offset(high_watermark) == stable


@pytest.mark.parametrize(
    ("from_offset", "end_offset", "aborted"),
    [(0, 1, ((1, 0),)), (5, 7, ((1, 0), (2, 6))), (2, 6, ((1, 0),)), (6, 7, ((2, 6),)), (9, 10, ())],
)
def test_the_aborted_transactions_of_a_range(from_offset: int, end_offset: int, aborted: object) -> None:
    assert log_of(*TRANSACTIONS).transactions.aborted_between(from_offset, end_offset) == aborted


def test_a_transaction_whose_marker_is_truncated_is_open_again_also_after_a_restart() -> None:
    node = two_nodes()[2]
    log = ReplicaLog(node, "orders-0/id", LogDirectory())
    for each in TRANSACTIONS:
        log.append(each)
    log.truncate_to(5)
    for one in (log, ReplicaLog(node, "orders-0/id", LogDirectory())):
        assert (one.transactions.open, one.transactions.aborted) == ({1: 0}, [])
        assert sorted(one.producers.entries) == [1, 2]


def test_a_power_loss_does_not_split_the_batch_at_the_start_of_the_log() -> None:
    file = file_of(*THREE_BATCHES)
    file.delete_before(4)
    file.tear(0)
    assert (file.start_offset, file.entries) == (4, [THREE_BATCHES[1]])
