"""The values that a broker can hold follow from Kafka's precedence, and from what has reached it."""

import pytest
from written.partition_history import KEY, TOPIC_ID, PartitionHistory

from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.checkers.state.settings import RETENTION_BYTES, BrokerSettings

STATIC = {"log.retention.bytes": "1"}


def held(history: PartitionHistory, broker: int = 1, topic_id: str = TOPIC_ID, since: int = NOW) -> list[int]:
    view = MetadataView(history.header)
    settings = BrokerSettings(history.header, view)
    for event in history.events:
        view.feed(event)
        settings.feed(event)
    return settings.numbers(broker, f"{KEY}/{topic_id}", RETENTION_BYTES, since)


def test_each_level_hides_those_below_it() -> None:
    history = PartitionHistory(properties=STATIC)
    assert held(history) == [1]
    history.configures("broker:", {"log.retention.bytes": "2"})
    history.configures("broker:1", {"log.retention.bytes": "3"})
    assert (held(history, 1), held(history, 2)) == ([3], [2])
    history.configures("topic:orders", {"retention.bytes": "4"})
    assert held(history) == [4]


def test_a_change_counts_only_where_it_has_arrived() -> None:
    history = PartitionHistory(properties=STATIC)
    history.configures("topic:orders", {"retention.bytes": "4"})
    before = len(history.events)
    history.configures("topic:orders", {"retention.bytes": "5"}, reaching=(1,))
    assert (held(history, 1), held(history, 2)) == ([5], [4])
    assert held(history, 1, since=before) == [4, 5]


def test_a_new_topic_inherits_nothing_from_one_of_its_name() -> None:
    history = PartitionHistory(properties=STATIC)
    history.configures("topic:orders", {"retention.bytes": "4"})
    history.recreates()
    assert (held(history), held(history, topic_id="new")) == ([4], [1])


def test_a_history_without_receipts_allows_every_value() -> None:
    history = PartitionHistory(properties=STATIC, observations=["metadata-applied"])
    history.configures("topic:orders", {"retention.bytes": "4"}, reaching=())
    assert set(held(history)) == {1, 4}


@pytest.mark.parametrize(
    ("then", "expected"), [("nothing", {1, 3}), ("restart", {1}), ("earlier batch", {1, 3}), ("removal", {1})]
)
@pytest.mark.parametrize("has_receipt", [False, True])
def test_a_removed_value_does_not_wait_for_a_receipt(has_receipt: bool, then: str, expected: set[int]) -> None:
    history = PartitionHistory(properties=STATIC)
    history.configures("broker:1", {"log.retention.bytes": "3"}, reaching=(1,) * has_receipt)
    set_until = history.offset
    removal = {"resource_type": "broker", "resource_name": "1", "name": "log.retention.bytes", "value": None}
    history.commit(("ConfigRecord", removal))
    if then == "restart":
        history.observe("node-started", 1, None, {}, incarnation=2)
    elif then != "nothing":
        end_offset = history.offset if then == "removal" else set_until
        history.observe("metadata-applied", 1, None, {"end_offset": end_offset, "role": "broker"})
    assert set(held(history)) == ({3} if has_receipt and 3 in expected else expected)
