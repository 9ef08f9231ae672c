"""What the brokers of whole Kafka serve, against the committed metadata."""

from typing import Any

import pytest
from written.partition_history import KEY, TOPIC, TOPIC_ID, PartitionHistory
from written.tolerated_history import checked

from fencepost.histories.event import FAIL, OK
from fencepost.histories.vocabulary import OBSERVATIONS

COMMITTED, CONVERGES = ["CommittedMetadataRead"], ["EventuallyMetadataConverges"]
ALL = [1, 2, 3]
ACL = {"resource_type": "topic", "resource_name": TOPIC, "principal": "User:a", "operation": "read"}


class Brokers(PartitionHistory):
    def __init__(self, mode: str = "kraft") -> None:
        super().__init__(target="kafka", observations=list(OBSERVATIONS), mode=mode)
        self.about("partition-served", 1, {"leader": 1, "isr": ALL, "replicas": ALL}, leader_epoch=0)

    def serves(self, leader_epoch: int = 0, **state: Any) -> list[str]:
        self.about("partition-served", 2, {"leader": 1, "isr": ALL, "replicas": ALL} | state, leader_epoch=leader_epoch)
        return self._broken()

    def describes(self, **parts: Any) -> list[str]:
        usual = {"partitions": {KEY: [TOPIC_ID, 1, 0, ALL, ALL]}, "topics": {TOPIC: {}}, "settings": {}, "acls": []}
        self.observe("broker-described", 2, None, usual | parts)
        return self._broken()

    def _broken(self) -> list[str]:
        (result,) = checked(self.header, self.events, "served-metadata")
        assert result.is_applicable
        return [one.rule for one in result.violations]


@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize(
    ("state", "broken"),
    [
        ({}, []),
        ({"isr": [3, 1, 2]}, []),
        ({"leader": 2, "leader_epoch": 1, "isr": [2, 3]}, []),
        ({"isr": [2, 3]}, COMMITTED),
        ({"leader": 2}, COMMITTED),
        ({"leader_epoch": 1}, COMMITTED),
        ({"replicas": [1, 2]}, COMMITTED),
        ({"topic_id": "another"}, COMMITTED),
    ],
)
def test_a_served_state_was_committed(mode: str, state: dict[str, Any], broken: list[str]) -> None:
    history = Brokers(mode)
    history.commit(history.change((2, 3), 2))
    assert history.serves(**state) == broken


@pytest.mark.parametrize(("fenced", "broken"), [(1, []), (3, COMMITTED)])
def test_only_a_fenced_leader_is_left_out(fenced: int, broken: list[str]) -> None:
    history = Brokers()
    history.commit(history.unfence(fenced, fenced=True))
    assert history.serves(leader=-1) == broken


@pytest.mark.parametrize(
    ("parts", "broken"),
    [
        ({}, []),
        ({"partitions": {}}, CONVERGES),
        ({"partitions": {KEY: [TOPIC_ID, 1, 0, [1, 2], ALL]}}, CONVERGES),
        ({"partitions": {KEY: ["another", 1, 0, ALL, ALL]}}, CONVERGES),
        ({"partitions": {KEY: [TOPIC_ID, 1, 0, ALL, ALL], "gone-0": ["gone", 1, 0, ALL, ALL]}}, CONVERGES),
        ({"topics": {TOPIC: {"retention.ms": "5"}}}, CONVERGES),
        ({"settings": {"log.retention.ms": "5"}}, CONVERGES),
        ({"acls": [[f"topic:{TOPIC}", "User:a", "read", "allow"]]}, CONVERGES),
    ],
)
def test_the_last_description_has_only_what_is_committed(parts: dict[str, Any], broken: list[str]) -> None:
    assert Brokers().describes(**parts) == broken


@pytest.mark.parametrize(("acls", "broken"), [([[f"topic:{TOPIC}", "User:a", "read", "deny"]], []), ([], CONVERGES)])
def test_it_has_each_committed_acl(acls: list[list[str]], broken: list[str]) -> None:
    history = Brokers()
    history.commit(("AccessControlEntryRecord", {**ACL, "id": "a", "permission": "deny"}))
    assert history.describes(acls=acls) == broken


@pytest.mark.parametrize(
    ("written", "described", "broken"),
    [
        ("0.50", "0.5", []),
        ("0.0001", "1.0E-4", []),
        ("True", "true", []),
        ("compact, delete", "compact,delete", []),
        ("0.5", "0.6", CONVERGES),
        ("9223372036854775807", "9223372036854775806", CONVERGES),
        ("compact,delete", "compact", CONVERGES),
        ("", None, CONVERGES),
    ],
)
def test_a_setting_is_described_as_kafka_has_parsed_it(written: str, described: str | None, broken: list[str]) -> None:
    history = Brokers()
    history.configures(f"topic:{TOPIC}", {"name": written}, reaching=())
    assert history.describes(topics={TOPIC: {} if described is None else {"name": described}}) == broken


@pytest.mark.parametrize(("value", "broken"), [("2", []), ("1", CONVERGES)])
def test_the_setting_of_a_broker_wins_over_the_default(value: str, broken: list[str]) -> None:
    history = Brokers()
    history.configures("broker:2", {"name": "2"}, reaching=())
    history.configures("broker:", {"name": "1"}, reaching=())
    assert history.describes(settings={"name": value}) == broken


@pytest.mark.parametrize(
    ("mode", "answer", "broken"), [("zk", OK, []), ("zk", FAIL, CONVERGES), ("kraft", OK, CONVERGES)]
)
def test_only_a_deletion_on_zookeeper_takes_a_topic_early(mode: str, answer: str, broken: list[str]) -> None:
    history = Brokers(mode)
    history.asks("delete-topic", TOPIC, {}, answer, {})
    assert history.describes(partitions={}, topics={}) == broken


def test_a_deletion_does_not_explain_the_absence_of_the_next_topic_of_that_name() -> None:
    history = Brokers("zk")
    history.recreates()
    assert history.describes(partitions={}, topics={}) == CONVERGES
