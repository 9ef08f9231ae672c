"""A replay that goes on equals one from the start, and does not read a log twice."""

import random

import pytest

from fencepost.checkers.kafka.derived.replays import Epochs, LastRecords, ResumedReplay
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
