"""A replay that goes on equals one from the start, and does not read a log twice."""

import random

import pytest

from fencepost.checkers.kafka.derived.log_transactions import ProducerBatches
from fencepost.checkers.kafka.derived.replays import Epochs, LastRecords, Producer, Producers, ResumedReplay
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog


@pytest.mark.parametrize("kind", [Epochs, LastRecords])
def test_it_follows_appends_cuts_and_compactions(kind):
    rng, log = random.Random(1), ReplicaLog(1)
    replay = ResumedReplay(log, kind())
    for step in range(1000):
        if rng.random() < 0.1:
            log.cut(rng.randint(log.end // 2, log.end))
        log.entries.append(LogEntry(log.end, step // 7, f"{rng.randrange(9)}={rng.choice((step, step, None))}"))
        if rng.random() < 0.2:
            log.note_absent(rng.randrange(log.end))
        if rng.random() < 0.4:
            log.high_watermark, end, expected = rng.randint(0, log.end), rng.choice((log.end, log.end // 2)), kind()
            for entry in log.entries[:end]:
                if not kind.skips_absent or entry.offset not in log.absent:
                    expected.take(entry)
            assert replay.up_to(end) == expected


def test_its_work_grows_with_the_log_and_not_with_its_square(monkeypatch):
    taken, log = [], ReplicaLog(1)
    monkeypatch.setattr(LastRecords, "take", taken.append)
    replay = ResumedReplay(log, LastRecords())
    for _ in range(100):
        log.entries += [LogEntry(log.end + place, 0, "a=1") for place in range(10)]
        log.high_watermark = log.end - 2
        replay.up_to(log.end)
        log.cut(log.end - 1)
    assert log.end <= len(taken) < 2 * log.end


def test_the_replay_sees_a_producer_expire_at_the_offset_of_a_truncation():
    log, expired = ReplicaLog(1), {}
    replay = ResumedReplay(log, Producers("a-0", ProducerBatches(), expired, {7: Producer(0, -1, [])}))
    log.entries += [LogEntry(offset, 0, "a") for offset in range(3)]
    log.high_watermark = 3
    assert 7 in replay.up_to(3).by_id
    log.cut(2)
    expired[2] = [7]
    log.entries.append(LogEntry(2, 1, "b"))
    assert not replay.up_to(3).by_id
