"""Deleted offsets stay deleted, and offsets are deleted only on request."""

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import KEY, OK, TOPIC, TOPIC_ID, PartitionHistory

from fencepost.checkers.kafka.offsets.deletions import REQUESTED, OffsetDeletions

HOME = "__consumer_offsets-1"
RETURNED = ["DeletedOffsetStaysDeleted"]


class Committed(PartitionHistory):
    """Broker 1 coordinates group g in epoch 4, and has accepted a commit of offset 7."""

    def __init__(self) -> None:
        super().__init__()
        position = {"topic_id": "o", "high_watermark": 0, "end_offset": 0, "log_start_offset": 0}
        self.observe("log-opened", 1, HOME, position)
        self.observe(
            "leader-start", 1, HOME, {**position, "isr": [1, 2], "min_isr": 2}, leader_epoch=4, partition_epoch=0
        )
        self.observe("coordinator-loaded", 1, HOME, {}, coordinator_epoch=4)
        self.observe(
            "log-append",
            1,
            HOME,
            {"topic_id": "o", "base_offset": 0, "records": ["commit", "tombstone"], "role": "leader"},
            leader_epoch=4,
        )
        self.accepts()

    def accepts(self) -> None:
        value = {"offsets": {KEY: 7}, "record_offsets": {KEY: 0}, "partition": HOME}
        self.observe("offset-commit-accepted", 1, "g", value, coordinator_epoch=4)

    def tombstone(self, f: str, error: str | None = None, why: str = "topic") -> None:
        value = {"of": KEY, "partition": HOME, "record_offset": 1, "why": why}
        self.add("observe", f, node=1, key="g", value=value, error=error, coordinator_epoch=4)

    def fetched(self, offset: int = 7, epoch: int = 4, stable: bool = True) -> list[str]:
        self.asks(
            "fetch-offsets", "g", {"require_stable": stable}, OK, {"offsets": {KEY: offset}}, 2, coordinator_epoch=epoch
        )
        return broken_rules(self.header, self.events, OffsetDeletions)


@pytest.mark.parametrize(
    ("is_committed", "epoch", "stable", "rules"),
    [
        (False, 4, True, RETURNED),
        (False, 4, False, []),
        (False, 5, True, []),
        (True, 4, False, RETURNED),
        (True, 5, True, RETURNED),
        (True, 5, False, []),
        (True, 3, True, []),
    ],
)
def test_a_tombstone_binds_other_fetches_when_it_is_committed(is_committed, epoch, stable, rules):
    history = Committed()
    history.tombstone("offset-expired")
    if is_committed:
        history.observe(
            "high-watermark",
            1,
            HOME,
            {
                "topic_id": "o",
                "high_watermark": 2,
                "role": "leader",
                "isr": [1, 2],
                "maximal_isr": [1, 2],
                "min_isr": 2,
            },
            leader_epoch=4,
        )
    assert history.fetched(7, epoch, stable) == rules


def test_a_deposed_coordinator_does_not_learn_that_its_tombstone_was_committed():
    history = Committed()
    history.tombstone("offset-expired")
    history.observe(
        "log-append",
        2,
        HOME,
        {"topic_id": "o", "base_offset": 0, "records": ["commit", "tombstone"], "role": "follower"},
        leader_epoch=4,
    )
    view = {"topic_id": "o", "isr": [2, 3], "maximal_isr": [2, 3], "min_isr": 2}
    history.observe(
        "leader-start", 2, HOME, {**view, "high_watermark": 0, "end_offset": 2}, leader_epoch=5, partition_epoch=1
    )
    history.observe("high-watermark", 2, HOME, {**view, "high_watermark": 2, "role": "leader"}, leader_epoch=5)
    assert history.fetched(7, 4, stable=False) == []
    assert history.fetched(7, 5) == RETURNED


@pytest.mark.parametrize(
    ("f", "partition", "then", "rules"),
    [
        ("delete-group", None, None, RETURNED),
        ("delete-offsets", KEY, None, RETURNED),
        ("delete-offsets", "clicks-0", None, []),
        ("delete-group", None, "commit", []),
        ("delete-group", None, "load", []),
    ],
)
def test_an_acknowledged_deletion_binds_its_coordinator(f, partition, then, rules):
    history = Committed()
    history.asks(f, "g", {"partitions": [partition]}, coordinator_epoch=4)
    if then == "commit":
        history.accepts()
    elif then == "load":
        history.observe("coordinator-loaded", 1, HOME, {}, coordinator_epoch=4)
    assert history.fetched() == rules


@pytest.mark.parametrize(("node", "is_refused", "rules"), [(1, False, RETURNED), (2, False, []), (1, True, [])])
def test_a_coordinator_that_saw_the_deletion_of_a_topic_deletes_its_offsets(node, is_refused, rules):
    history = Committed()
    history.asks("delete-topic", TOPIC, {}, result={"topic_id": TOPIC_ID})
    history.commit(("RemoveTopicRecord", {"topic_id": TOPIC_ID}))
    history.about("replica-stopped", node, {"deleted": True}, leader_epoch=0)
    if is_refused:
        history.tombstone("offset-deleted", "COORDINATOR_NOT_AVAILABLE")
    assert history.fetched() == rules
    assert len(result_of(history.header, history.events, OffsetDeletions).unchecked) == is_refused
    history.tombstone("offset-deleted")
    assert RETURNED[0] in history.fetched()


@pytest.mark.parametrize(
    ("f", "key", "partition", "is_requested"),
    [
        ("delete-group", "g", None, True),
        ("delete-group", "other", None, False),
        ("delete-offsets", "g", KEY, True),
        ("delete-offsets", "g", "clicks-0", False),
        ("delete-topic", TOPIC, None, True),
        ("delete-topic", "clicks", None, False),
    ],
)
def test_a_tombstone_needs_a_request(f, key, partition, is_requested):
    history = Committed()
    history.add("invoke", f, process=0, key=key, value={"partitions": [partition]})
    history.observe("deletion-received", 1, key)
    history.tombstone("offset-deleted", why=f.removeprefix("delete-"))
    assert history.fetched(-1) == ([] if is_requested else ["DeletionRequested"])


def test_the_deletion_of_a_topic_explains_only_its_own_tombstones():
    history = Committed()
    history.add("invoke", "delete-topic", process=0, key=TOPIC, value={})
    history.tombstone("offset-deleted", why="group")
    assert history.fetched(-1) == ["DeletionRequested"]


@pytest.mark.parametrize("has_applied", [False, True])
def test_the_deletion_of_an_earlier_topic_explains_a_tombstone_only_on_a_coordinator_that_lags(has_applied):
    history = Committed()
    history.recreates()
    if has_applied:
        applied = {"end_offset": history.offset, "digest": str(history.offset), "role": "broker"}
        history.observe("metadata-applied", 1, None, applied, leader_epoch=1)
    history.accepts()
    history.observe("deletion-received", 1, TOPIC)
    history.tombstone("offset-deleted")
    assert broken_rules(history.header, history.events, OffsetDeletions) == ([REQUESTED.name] if has_applied else [])


@pytest.mark.parametrize(
    ("told", "tombstones", "rules"), [(1, 1, []), (1, 2, [REQUESTED.name]), (2, 1, [REQUESTED.name])]
)
def test_the_news_of_a_deletion_explains_one_tombstone_of_the_broker_that_got_it(told, tombstones, rules):
    history = Committed()
    history.header["mode"] = "zk"
    history.recreates()
    history.observe("deletion-received", told, TOPIC)
    for _ in range(tombstones):
        history.tombstone("offset-deleted")
        history.accepts()
    assert broken_rules(history.header, history.events, OffsetDeletions) == rules


@pytest.mark.parametrize(
    ("outcome", "result", "tombstones", "rules"),
    [
        ("info", {}, 1, []),
        ("info", {}, 2, [REQUESTED.name]),
        ("info", {"unanswered": 2}, 2, []),
        ("ok", {"unanswered": 1}, 1, []),
        ("ok", {}, 1, [REQUESTED.name]),
    ],
)
def test_each_unanswered_attempt_explains_one_later_tombstone(outcome, result, tombstones, rules):
    history = Committed()
    history.asks("delete-offsets", "g", {"partitions": [KEY]}, outcome, result)
    for _ in range(tombstones):
        history.accepts()
        history.tombstone("offset-deleted", why="offsets")
    assert broken_rules(history.header, history.events, OffsetDeletions) == rules
