"""Metadata, topics, configs, elections, reassignments and ACLs."""

from typing import Any

from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_exchanges.records import produce
from on_the_wire.wire_messages import UNKNOWN_UUID, batch

_TOPIC, _BROKER = 2, 4
_SHOWN = ("cleanup.policy", "max.message.bytes", "retention.ms")


def _without_configs(response: Any) -> Any:
    return [{**topic, "configs": None} for topic in response["topics"]]


def metadata(peer: Peer) -> None:
    name, topic_id = peer.topic(partitions=2)

    def ordered(response: Any) -> Any:
        for topic in response["topics"]:
            topic["partitions"].sort(key=lambda partition: partition["partition_index"])
        return response

    for version in range(14):
        peer.ask("metadata", version, only=ordered, topics=[{"name": name}], include_topic_authorized_operations=True)
    for topics in (
        [],
        [{"name": "missing"}],
        [{"name": "not legal"}],
        [{"name": ""}],
        [{"name": name}] * 2,
        [{"topic_id": topic_id}],
        [{"topic_id": UNKNOWN_UUID}],
    ):
        peer.ask("metadata", 12, only=ordered, topics=topics, allow_auto_topic_creation=False)
    peer.ask("metadata", 10, topics=[{"topic_id": topic_id}], only=lambda response: response["topics"])
    for automatic in ("not legal", "automatic"):
        peer.ask("metadata", 12, topics=[{"name": automatic}])
    peer.await_partitions("automatic", 1)
    peer.ask("metadata", 12, topics=[{"name": "automatic"}])
    for version, endpoint_type in ((0, 1), (2, 1), (2, 2), (2, 9)):
        peer.ask("describe_cluster", version, endpoint_type=endpoint_type)
    cursor = {"topic_name": name, "partition_index": 1}
    for more in (
        {},
        {"response_partition_limit": 1},
        {"cursor": cursor},
        {"cursor": {**cursor, "topic_name": "other"}},
        {"topics": [{"name": "missing"}]},
    ):
        peer.ask("describe_topic_partitions", 0, **{"topics": [{"name": name}], **more})


def topic_creation(peer: Peer) -> None:
    def create(version: int = 7, validate_only: bool = False, **topic: Any) -> None:
        peer.ask(
            "create_topics",
            version,
            only=_without_configs,
            validate_only=validate_only,
            topics=[{"name": "refused", "num_partitions": -1, "replication_factor": -1, **topic}],
        )

    for version in range(2, 8):
        create(version, name=f"created.{version}", num_partitions=version)
    peer.await_partitions("created.7", 7)
    for name in ("created.7", "created_7", "", ".", "a b", "x" * 250, "__cluster_metadata"):
        create(name=name)
    for wrong in ({"num_partitions": 0}, {"num_partitions": -2}, {"replication_factor": 0}, {"replication_factor": 2}):
        create(**wrong)
    for name, value in (
        ("unknown", "1"),
        ("retention.ms", "x"),
        ("retention.ms", None),
        ("cleanup.policy", "never"),
        ("min.insync.replicas", "0"),
        ("segment.bytes", "100"),
    ):
        create(configs=[{"name": name, "value": value}])
    for assignments in ([(0, [2])], [(0, [])], [(0, [1, 1])], [(1, [1])], [(0, [1]), (0, [1])]):
        create(assignments=[{"partition_index": index, "broker_ids": ids} for index, ids in assignments])
    create(assignments=[{"broker_ids": [1]}], num_partitions=1)
    create(name="assigned", assignments=[{"broker_ids": [1]}])
    for _ in range(2):
        create(name="validated", validate_only=True)
    peer.ask("create_topics", 7, only=_without_configs, topics=[{"name": "twice", "num_partitions": 1}] * 2)
    peer.ask(
        "create_topics",
        7,
        topics=[
            {
                "name": "configured",
                "num_partitions": 1,
                "replication_factor": 1,
                "configs": [{"name": "retention.ms", "value": "5"}],
            }
        ],
        only=lambda response: sorted(
            (one for one in response["topics"][0]["configs"] if one["name"] in _SHOWN), key=str
        ),
    )


def topic_changes(peer: Peer) -> None:
    name, _ = peer.topic()
    for version, topic, validate_only in (
        (0, {"count": 2}, False),
        (1, {"count": 2}, False),
        (2, {"count": 1}, False),
        (3, {"count": 5}, True),
        (3, {"count": 3, "assignments": [{"broker_ids": [1]}]}, False),
        (3, {"count": 4, "name": "missing"}, False),
        (3, {"count": 4, "assignments": [{"broker_ids": [2]}]}, False),
        (3, {"count": 4, "assignments": []}, False),
        (3, {"count": 5, "assignments": [{"broker_ids": [1]}]}, False),
    ):
        peer.ask("create_partitions", version, topics=[{"name": name, **topic}], validate_only=validate_only)
    for version in range(1, 7):
        deleted, _ = peer.topic(f"-{version}")
        peer.ask("delete_topics", version, topic_names=[deleted], topics=[{"name": deleted}])
    peer.ask("delete_topics", 5, topic_names=["missing"])
    peer.ask("delete_topics", 5, topic_names=[name, name])
    for topic in (
        {},
        {"topic_id": UNKNOWN_UUID},
        {"name": name, "topic_id": UNKNOWN_UUID},
        {"topic_id": peer.topic("-by-id")[1]},
    ):
        peer.ask("delete_topics", 6, topics=[topic])


def configs(peer: Peer) -> None:
    topic = {"resource_type": _TOPIC, "resource_name": peer.topic(retention_ms="5000000")[0]}

    def describe(resource: dict[str, Any], keys: tuple[str, ...] = _SHOWN, version: int = 4) -> None:
        peer.ask(
            "describe_configs",
            version,
            resources=[{**resource, "configuration_keys": keys}],
            only=lambda response: [(one["error_code"], sorted(one["configs"], key=str)) for one in response["results"]],
        )

    def alter(resource: dict[str, Any], *changes: tuple[str, int, str | None], **more: Any) -> None:
        peer.ask(
            "incremental_alter_configs",
            1,
            **more,
            resources=[
                {
                    **resource,
                    "configs": [
                        {"name": name, "config_operation": operation, "value": value}
                        for name, operation, value in changes
                    ],
                }
            ],
        )

    def await_value(name: str, value: str) -> None:
        peer.until(
            lambda response: response["results"][0]["configs"][0]["value"] == value,
            "describe_configs",
            4,
            resources=[{**topic, "configuration_keys": [name]}],
        )

    for version in range(1, 5):
        describe(topic, version=version)
    for change in (
        ("unknown", 0, "1"),
        ("retention.ms", 0, "x"),
        ("retention.ms", 0, None),
        ("retention.ms", 2, "1"),
        ("cleanup.policy", 2, "never"),
        ("unknown", 1, None),
    ):
        alter(topic, change)
    alter(topic, ("retention.ms", 0, "1"), ("retention.ms", 0, "2"))
    alter(topic, ("retention.ms", 0, "1"), validate_only=True)
    alter(topic, ("cleanup.policy", 2, "compact"), ("retention.ms", 1, None), ("max.message.bytes", 0, "50"))
    await_value("max.message.bytes", "50")
    describe(topic)
    for version in range(3):
        peer.ask(
            "alter_configs",
            version,
            resources=[{**topic, "configs": [{"name": "retention.ms", "value": f"900000{version}"}]}],
        )
    await_value("retention.ms", "9000002")
    describe(topic)
    for resource_type, name in ((_TOPIC, "missing"), (_TOPIC, "not legal"), (_BROKER, "2"), (_BROKER, "x"), (99, "x")):
        describe({"resource_type": resource_type, "resource_name": name})
        alter({"resource_type": resource_type, "resource_name": name}, ("retention.ms", 0, "1"))
    broker = {"resource_type": _BROKER, "resource_name": "1"}
    describe(broker, ("auto.create.topics.enable", "log.cleanup.policy", "node.id", "ssl.key.password"))
    for change in (("auto.create.topics.enable", 0, "false"), ("message.max.bytes", 0, "x")):
        alter(broker, change)


def replicas(peer: Peer) -> None:
    topic = peer.topic()
    for version, election_type, name in ((0, 0, topic[0]), (1, 1, topic[0]), (2, 0, "missing")):
        peer.ask(
            "elect_leaders", version, election_type=election_type, topic_partitions=[{"topic": name, "partitions": [0]}]
        )
    peer.ask(
        "elect_leaders",
        2,
        only=lambda response: [one for one in response["replica_election_results"] if one["partition_result"]],
    )
    for name, brokers in (
        (topic[0], [1]),
        (topic[0], [2]),
        (topic[0], []),
        (topic[0], [1, 1]),
        (topic[0], None),
        ("missing", [1]),
    ):
        peer.ask("alter_partition_reassignments", 1, topics=[{"name": name, "partitions": [{"replicas": brokers}]}])
    peer.ask("list_partition_reassignments", 0)
    produce(peer, topic, batch(2))
    for version in range(1, 5):
        peer.ask("describe_log_dirs", version, topics=[{"topic": topic[0], "partitions": [0, 1]}])


def quorum(peer: Peer) -> None:
    for version, name in enumerate(("__cluster_metadata", "__cluster_metadata", "other")):
        peer.ask(
            "describe_quorum",
            version,
            topics=[{"topic_name": name, "partitions": [{}]}],
            only=lambda response: [
                response["error_code"],
                *(
                    (one["error_code"], one["leader_id"] in [voter["replica_id"] for voter in one["current_voters"]])
                    for one in response["topics"][0]["partitions"]
                ),
            ],
        )


def acls_without_an_authorizer(peer: Peer) -> None:
    anything = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1, "permission_type": 1}
    peer.ask("describe_acls", 3, **anything)
    peer.ask("delete_acls", 3, filters=[anything])
    peer.ask(
        "create_acls",
        3,
        creations=[
            {
                "resource_type": 2,
                "resource_name": "t",
                "principal": "User:a",
                "host": "*",
                "operation": 3,
                "permission_type": 3,
            }
        ],
    )


def _quota(entity: dict[str, str | None], **values: float | None) -> dict[str, Any]:
    return {
        "entity": [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()],
        "ops": [{"key": key, "value": value or 0.0, "remove": value is None} for key, value in values.items()],
    }


def _in_order(response: Any) -> Any:
    for entry in response["entries"] or ():
        for name in ("entity", "values"):
            entry.get(name, []).sort(key=str)
    return {
        **response,
        "entries": response["entries"] and sorted(response["entries"], key=lambda one: str(one["entity"])),
    }


def quotas(peer: Peer) -> None:
    def describe(*components: tuple[str, int, str | None], strict: bool = False) -> None:
        listed = [dict(zip(("entity_type", "match_type", "match"), one, strict=True)) for one in components]
        peer.ask("describe_client_quotas", 1, only=_in_order, components=listed, strict=strict)

    def alter(*entries: dict[str, Any], validate_only: bool = False) -> None:
        peer.ask("alter_client_quotas", 1, only=_in_order, entries=entries, validate_only=validate_only)

    ann, both = {"user": "ann+b/c"}, {"user": "ann+b/c", "client-id": None}
    alter(_quota({"user": "only-validated"}, producer_byte_rate=1.0), validate_only=True)
    alter(
        _quota(ann, producer_byte_rate=1024.0, request_percentage=12.5),
        _quota(both, consumer_byte_rate=2048.0),
        _quota({"user": None}, producer_byte_rate=4096.0),
        _quota({"client-id": "app"}, producer_byte_rate=8192.0),
    )
    for values in ({"producer_byte_rate": 1.5}, {"producer_byte_rate": -1.0}, {"speed": 1.0}):
        alter(_quota({"user": "wrong"}, **values))
    for entity in ({}, {"group": "g"}, {"user": "u", "ip": "127.0.0.1"}):
        alter(_quota(entity, producer_byte_rate=1.0))
    peer.until(lambda response: len(response["entries"]) == 4, "describe_client_quotas", 0)
    for strict in (False, True):
        for components in ([], [("user", 0, "ann+b/c")], [("user", 1, None)], [("client-id", 2, None)]):
            describe(*components, strict=strict)
    describe(("user", 2, None), ("client-id", 1, None))
    for wrong in (("group", 2, None), ("user", 0, None), ("user", 1, "ann"), ("user", 7, None), ("ip", 2, None)):
        describe(wrong)
    describe(("user", 2, None), ("user", 1, None))
    alter(_quota(ann, request_percentage=None), _quota(both, consumer_byte_rate=None))
    peer.until(lambda response: len(response["entries"]) == 3, "describe_client_quotas", 0)
    describe(("user", 2, None))


def features_and_log_directories(peer: Peer) -> None:
    for version in range(3):
        for name, level in (("group.version", 1), ("group.version", 0), ("group.version", 9), ("unknown", 1)):
            peer.ask("update_features", version, feature_updates=[{"feature": name, "max_version_level": level}])
    lower = {"feature": "group.version", "max_version_level": 0, "upgrade_type": 2}
    peer.ask("update_features", 1, feature_updates=[lower], validate_only=True)
    name, _ = peer.topic()
    own = peer.silently("describe_log_dirs", 4, topics=[])["results"][0]["log_dir"]
    for path, topic in ((own, name), ("/missing", name), (own, "missing")):
        peer.ask("alter_replica_log_dirs", 2, dirs=[{"path": path, "topics": [{"name": topic, "partitions": [0]}]}])
    for pattern in ("no-such-.*", "("):
        peer.ask("list_transactions", 2, transactional_id_pattern=pattern)


EXCHANGES = (
    metadata,
    topic_creation,
    topic_changes,
    configs,
    replicas,
    quorum,
    acls_without_an_authorizer,
    quotas,
    features_and_log_directories,
)
