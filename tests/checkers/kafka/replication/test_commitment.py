"""Nothing is acknowledged or read before it is committed, and a high watermark stays within its log."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.replication import commitment

OFFSETS = "__consumer_offsets-1"


def leading(high_watermark: int = 1) -> PartitionHistory:
    """Broker 1 leads orders-0 in epoch 1, and holds r0 and r1."""
    history = PartitionHistory()
    history.leads(1, 1, (1, 2, 3))
    history.writes(1, 1, "r0", "r1", role="leader")
    history.reaches(1, 1, high_watermark, (1, 2, 3))
    return history


def rules(history: PartitionHistory) -> list[str]:
    return broken_rules(history.header, history.events, commitment.Commitment)


@pytest.mark.parametrize(("high_watermark", "broken"), [(1, ["AnsweredOnceCommitted"]), (2, [])])
def test_a_produce_is_acknowledged_only_below_the_high_watermark(high_watermark: int, broken: list[str]) -> None:
    history = leading(high_watermark)
    history.answers(1, 1, 0, "r0", "r1")
    assert rules(history) == broken


@pytest.mark.parametrize(("high_watermark", "broken"), [(31, ["AnsweredOnceCommitted"]), (32, [])])
def test_an_offset_commit_is_acknowledged_after_its_record_is_committed(high_watermark: int, broken: list[str]) -> None:
    history = PartitionHistory()
    value = {"topic_id": "o", "log_start_offset": 0, "end_offset": 40, "high_watermark": high_watermark}
    history.observe("log-opened", 1, OFFSETS, value)
    history.asks("commit-offsets", "billing", {"offsets": {KEY: 7}}, result={"record_offset": 31, "partition": OFFSETS})
    assert rules(history) == broken


@pytest.mark.parametrize(
    ("high_watermark", "stable", "broken"),
    [
        (31, True, ["OnlyCommittedOffsetsFetched"]),
        (32, True, []),
        (31, False, ["OnlyCommittedOffsetsFetched"]),
        (32, False, []),
    ],
)
def test_fetches_return_only_committed_offsets(high_watermark: int, stable: bool, broken: list[str]) -> None:
    history = PartitionHistory()
    value = {"topic_id": "o", "log_start_offset": 0, "end_offset": 40, "high_watermark": high_watermark}
    history.observe("log-opened", 1, OFFSETS, value)
    for offset, record_offset in ((5, 22), (7, 31), (7, 33)):
        history.observe(
            "offset-commit-accepted",
            1,
            "billing",
            {"offsets": {KEY: offset}, "record_offsets": {KEY: record_offset}, "partition": OFFSETS},
        )
    for offset in (-1, 5, 7):
        asked = {"partitions": [KEY], "require_stable": stable}
        history.asks("fetch-offsets", "billing", asked, result={"offsets": {KEY: offset}})
    assert rules(history) == broken


@pytest.mark.parametrize(("record_offset", "broken"), [(0, []), (1, ["AnsweredOnceCommitted"])])
def test_a_deletion_is_acknowledged_only_below_the_high_watermark(record_offset: int, broken: list[str]) -> None:
    history = leading()
    history.asks("delete-group", "billing", {}, result={"record_offset": record_offset, "partition": KEY})
    assert rules(history) == broken


@pytest.mark.parametrize(("high_watermark", "broken"), [(1, ["OnlyCommittedRead"]), (2, [])])
def test_consumers_read_only_committed_records(high_watermark: int, broken: list[str]) -> None:
    shown = [[0, "r0"], [1, "r1"]]
    history = leading(high_watermark)
    history.asks("poll", None, {"group": None}, result={"records": {KEY: shown}})
    assert rules(history) == broken
    history.asks("final-read", KEY, {}, result={"records": shown})
    assert rules(history) == broken * 2


@pytest.mark.parametrize(("high_watermark", "broken"), [(2, []), (3, ["HighWatermarkWithinLog"])])
def test_a_followers_high_watermark_is_within_its_log(high_watermark: int, broken: list[str]) -> None:
    history = leading()
    history.writes(2, 1, "r0", "r1", "r2")
    history.truncates(2, 2, 1)
    history.follower_reaches(2, 1, high_watermark)
    assert rules(history) == broken


@pytest.mark.parametrize(("copied", "broken"), [("r1", []), ("other", ["AnsweredOnceCommitted"])])
def test_on_whole_kafka_a_follower_with_another_past_has_appended_a_record_too(copied: str, broken: list[str]) -> None:
    history = PartitionHistory(isr=(1, 2), target="kafka", observations=["log-append", "produce-answered"])
    history.leads(1, 0, (1, 2))
    history.writes(1, 0, "r0", role="leader")
    history.writes(2, 0, "diverged")
    history.writes(1, 0, "r1", role="leader")
    history.writes(2, 0, copied)
    history.answers(1, 0, 1, "r1")
    assert rules(history) == broken
