"""When a broker syncs its logs: log.flush.interval.messages, log.flush.interval.ms, and their topic overrides."""

import pytest
from model_parts.live_cluster import MS, SECOND, LiveCluster

BROKERS = (1, 2, 3)


def unsynced(topic: dict[str, str], **properties: str) -> list[int]:
    """How many of three records, sent one by one, each broker could lose a second later."""
    live = LiveCluster(**properties)
    live.create_topic(configs=topic)
    for value in "abc":
        assert live.produce(value).error is None
    live.run(SECOND)
    return [live.replica(broker).log.unflushed for broker in BROKERS]


@pytest.mark.parametrize(
    ("topic", "properties", "left"),
    [
        ({}, {}, 3),
        ({}, {"log_flush_interval_messages": "1"}, 0),
        ({}, {"log_flush_interval_messages": "2"}, 1),
        ({"flush.messages": "1"}, {}, 0),
        ({"flush.messages": "9"}, {"log_flush_interval_messages": "1"}, 3),
        ({}, {"log_flush_interval_ms": "100", "log_flush_scheduler_interval_ms": "50"}, 0),
        ({}, {"log_flush_scheduler_interval_ms": "100"}, 0),
        ({}, {"log_flush_interval_ms": "100"}, 3),  # no flush scheduler
        ({"flush.ms": "100000"}, {"log_flush_scheduler_interval_ms": "100"}, 3),
    ],
)
def test_the_number_of_unsynced_records(topic: dict[str, str], properties: dict[str, str], left: int) -> None:
    assert unsynced(topic, **properties) == [left] * len(BROKERS)


@pytest.mark.parametrize(("interval", "survive"), [("1", True), ("1000", False)])
def test_a_broker_that_syncs_each_record_loses_none_with_its_power(interval: str, survive: bool) -> None:
    live = LiveCluster(log_flush_interval_messages=interval)
    live.create_topic()
    records = [str(number) for number in range(20)]
    for record in records:
        assert live.produce(record).error is None
    live.run(200 * MS)
    for broker in BROKERS:
        live.cluster.power_off(broker)
    for broker in BROKERS:
        live.cluster.start_node(broker)
    live.run(5 * SECOND)
    assert (live.values(live.leader()) == records) == survive
