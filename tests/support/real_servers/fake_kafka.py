"""Two brokers in memory, in the place of kafka-python's clients, for runs of `real kafka --bootstrap-server`.

They have no ACLs, no DescribeQuorum and no ZooKeeper, and groups get no records.
"""

import threading
from collections.abc import Callable
from types import SimpleNamespace as Answer
from typing import Any

from kafka import TopicPartition
from kafka import errors as library

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.spec.generators.clients import LATE_TOPIC
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.tools.real_time.kafka.clients import plan
from fencepost.harness.tools.real_time.kafka.existing import cleanup

FOREIGN = "payroll-of-others"
#: Never connected to: every client is replaced.
ADDRESS = "fake.invalid:9092"
_DENIED = library.TopicAuthorizationFailedError.errno


class FakeKafka:
    """denied: the rights that the user lacks (create, describe, write, delete). defaults: a new topic's settings."""

    def __init__(self, patch: Callable[[Any, str, Any], None]) -> None:
        self.settings: dict[str, dict[str, Any]] = {FOREIGN: {}}
        self.defaults: dict[str, str] = {"min.insync.replicas": "1"}
        self.logs: dict[TopicPartition, list[bytes]] = {}
        self.denied: set[str] = set()
        #: Returns whether a broker fails to answer the observer.
        self.is_silent: Callable[[int], bool] = lambda _: False
        self._lock = threading.Lock()
        self._manager = Answer(
            run=lambda _, request, __: self._described(request),
            send=None,
            broker_version_data=Answer(api_versions={3: (0, 12)}),
        )
        patch(Connector, "first_error", lambda *_: None)
        patch(Connector, "administrator", lambda _: self)
        patch(Connector, "producer", lambda *_: self)
        patch(Connector, "member", lambda *_: _Consumer(self))
        patch(Connector, "reader", lambda _: _Consumer(self))
        patch(Connector, "plain", lambda _: Answer(cluster=self, send_and_receive=self._metadata))
        patch(plan, "_QUIET_US", 1_000_000)
        patch(cleanup, "_PAUSE_S", 0)

    def close(self, **_: Any) -> None:
        pass

    def send(self, topic: str, value: bytes, partition: int) -> Any:
        if "write" in self.denied:
            raise library.TopicAuthorizationFailedError
        if topic not in self.settings:
            raise library.KafkaTimeoutError
        with self._lock:
            log = self.logs.setdefault(TopicPartition(topic, partition), [])
            log.append(value)
            offset = len(log) - 1
        return Answer(get=lambda _: Answer(offset=offset))

    def brokers(self) -> list[Any]:
        return [Answer(node_id=1), Answer(node_id=2)]

    def _metadata(self, broker: int, *_: Any) -> Any:
        if self.is_silent(broker):
            raise library.KafkaConnectionError
        first = Answer(partition_index=0, leader_id=1, leader_epoch=0, isr_nodes=[1, 2], replica_nodes=[1, 2])
        own = [Answer(name=name, topic_id=name, partitions=[first]) for name in list(self.settings) if name != FOREIGN]
        return Answer(controller_id=1, topics=own)

    def describe_cluster(self) -> dict[str, Any]:
        return {"brokers": [{"broker_id": 1}, {"broker_id": 2}]}

    def create_topics(self, topics: dict[str, Any], validate_only: bool = False, **_: Any) -> dict[str, Any]:
        ((name, asked),) = topics.items()
        code = (
            _DENIED
            if "create" in self.denied
            else (library.InvalidRequestError.errno if not name.endswith((*TOPICS, LATE_TOPIC)) else 0)
        )
        if not (code or validate_only):
            self.settings[name] = {**self.defaults, **asked["configs"]}
        configs = {name: {"value": value} for name, value in self.defaults.items()}
        return {"topics": [{"error_code": code, "configs": configs}]}

    def delete_topics(self, topics: list[str], **_: Any) -> dict[str, Any]:
        return {
            "topics": [
                {
                    "name": name,
                    "error_code": _DENIED
                    if "delete" in self.denied
                    else (library.InvalidRequestError.errno if self.settings.pop(name, None) is None else 0),
                }
                for name in topics
            ]
        }

    def list_topics(self) -> list[str]:
        return list(self.settings)

    def describe_topics(self, topics: list[str] | None = None) -> list[dict[str, Any]]:
        code = _DENIED if "describe" in self.denied else 0
        return [{"name": name, "error_code": code} for name in topics or self.list_topics()]

    def _described(self, request: Any) -> Any:
        settings = self.settings.get(request.resources[0][1])
        return Answer(
            results=[
                Answer(
                    error_code=library.UnknownTopicOrPartitionError.errno if settings is None else 0,
                    configs=[
                        Answer(name=name, value=value, config_source=1) for name, value in (settings or {}).items()
                    ],
                )
            ]
        )

    def alter_configs(self, resources: list[Any], **_: Any) -> dict[str, Any]:
        (resource,) = resources
        ((name, change),) = resource.configs.items()
        operation, value = change if isinstance(change, tuple) else ("SET", change)
        if resource.name not in self.settings or (operation == "SET" and value in (None, "0")):
            raise library.InvalidRequestError
        self.settings[resource.name][name] = self.defaults.get(name) if operation == "DELETE" else value
        return {"topic": {resource.name: "OK"}}

    def list_groups(self) -> list[Any]:
        return []

    def list_group_offsets(self, groups: dict[str, Any]) -> dict[str, Any]:
        return {group: dict.fromkeys(places, Answer(offset=-1)) for group, places in groups.items()}

    def _unsupported(self, *_: Any, **__: Any) -> None:
        raise library.IncompatibleBrokerVersion

    create_acls = delete_acls = elect_leaders = alter_partition_reassignments = _unsupported


class _Consumer:
    def __init__(self, kafka: FakeKafka) -> None:
        self._kafka = kafka
        self._places: list[TopicPartition] = []
        self._position = 0

    def _nothing(self, *_: Any, **__: Any) -> None:
        pass

    close = subscribe = seek = _nothing

    def assignment(self) -> set[TopicPartition]:
        return {TopicPartition("any", 0)}

    def group_metadata(self) -> Any:
        return Answer(generation_id=1, member_id="m")

    def partitions_for_topic(self, topic: str) -> range:
        return range(9 if topic in self._kafka.settings else 0)

    def assign(self, places: list[TopicPartition]) -> None:
        self._places = places

    def beginning_offsets(self, places: list[TopicPartition]) -> dict[TopicPartition, int]:
        return dict.fromkeys(places, 0)

    def end_offsets(self, places: list[TopicPartition]) -> dict[TopicPartition, int]:
        return {place: len(self._kafka.logs.get(place, ())) for place in places}

    def position(self, *_: Any) -> int:
        return self._position

    def poll(self, _timeout_ms: int) -> dict[TopicPartition, list[Any]]:
        polled = {
            place: [Answer(offset=offset, value=value) for offset, value in enumerate(self._kafka.logs[place])]
            for place in self._places
        }
        self._position = sum(map(len, polled.values()))
        return polled
