"""Nothing is answered or shown before it is committed, and a high watermark lies within its log."""

import pytest
from checked_history import broken_rules
from partition_history import KEY, Story

from fencepost.checkers.kafka.replication import commitment

OFFSETS = "__consumer_offsets-1"


def told(high_watermark: int = 1) -> Story:
    """Broker 1 leads orders-0 in epoch 1, and holds r0 and r1."""
    story = Story()
    story.leads(1, 1, (1, 2, 3))
    story.writes(1, 1, "r0", "r1", role="leader")
    story.reaches(1, 1, high_watermark, (1, 2, 3))
    return story


def rules(story: Story) -> list[str]:
    return broken_rules(story.header, story.events, commitment.Commitment)


@pytest.mark.parametrize(("high_watermark", "broken"), [(1, ["AnsweredOnceCommitted"]), (2, [])])
def test_a_produce_is_answered_once_the_high_watermark_has_passed_it(high_watermark: int, broken: list[str]) -> None:
    story = told(high_watermark)
    story.answers(1, 1, 0, "r0", "r1")
    assert rules(story) == broken


@pytest.mark.parametrize(("high_watermark", "broken"), [(31, ["AnsweredOnceCommitted"]), (32, [])])
def test_a_commit_of_offsets_is_answered_once_its_record_is_committed(high_watermark: int, broken: list[str]) -> None:
    story = Story()
    value = {"topic_id": "o", "log_start_offset": 0, "end_offset": 40, "high_watermark": high_watermark}
    story.observe("log-opened", 1, OFFSETS, value)
    story.asks("commit-offsets", "billing", {"offsets": {KEY: 7}}, result={"record_offset": 31, "partition": OFFSETS})
    assert rules(story) == broken


@pytest.mark.parametrize(("high_watermark", "stable", "broken"), [
    (31, True, ["OnlyCommittedOffsetsFetched"]), (32, True, []), (31, False, [])])
def test_fetches_with_require_stable_are_answered_what_is_committed(
    high_watermark: int, stable: bool, broken: list[str]
) -> None:
    story = Story()
    value = {"topic_id": "o", "log_start_offset": 0, "end_offset": 40, "high_watermark": high_watermark}
    story.observe("log-opened", 1, OFFSETS, value)
    for offset, record_offset in ((5, 22), (7, 31), (7, 33)):
        story.observe("offset-commit-accepted", 1, "billing", {
            "offsets": {KEY: offset}, "record_offsets": {KEY: record_offset}, "partition": OFFSETS})
    for offset in (-1, 5, 7):
        asked = {"partitions": [KEY], "require_stable": stable}
        story.asks("fetch-offsets", "billing", asked, result={"offsets": {KEY: offset}})
    assert rules(story) == broken


@pytest.mark.parametrize(("high_watermark", "broken"), [(1, ["OnlyCommittedRead"]), (2, [])])
def test_consumers_are_shown_what_is_committed(high_watermark: int, broken: list[str]) -> None:
    shown = [[0, "r0"], [1, "r1"]]
    story = told(high_watermark)
    story.asks("poll", None, {"group": None}, result={"records": {KEY: shown}})
    assert rules(story) == broken
    story.asks("final-read", KEY, {}, result={"records": shown})
    assert rules(story) == broken * 2


@pytest.mark.parametrize(("high_watermark", "broken"), [(2, []), (3, ["HighWatermarkWithinLog"])])
def test_a_followers_high_watermark_lies_within_its_log(high_watermark: int, broken: list[str]) -> None:
    story = told()
    story.writes(2, 1, "r0", "r1", "r2")
    story.cuts(2, 2, 1)
    story.hears(2, 1, high_watermark)
    assert rules(story) == broken
