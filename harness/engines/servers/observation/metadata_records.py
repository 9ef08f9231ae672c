"""Decodes a real `__cluster_metadata` with the schemas in Kafka's own jar, so it works for any release."""

import uuid
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from fencepost.harness.engines.servers.observation.schemas import Schema, schemas_in
from fencepost.harness.wire.codec.reader import Reader

_RESOURCES = {2: "topic", 4: "broker"}
#: Some kinds of record, each with Kafka's field names -> those of histories.
type RecordKinds = Mapping[str, Mapping[str, str]]
#: The records that clients cause.
OF_TOPICS: RecordKinds = {
    "TopicRecord": {"Name": "name", "TopicId": "topic_id"},
    "RemoveTopicRecord": {"TopicId": "topic_id"},
    "ConfigRecord": {
        "ResourceType": "resource_type",
        "ResourceName": "resource_name",
        "Name": "name",
        "Value": "value",
    },
}
_OF_PARTITION = {
    "TopicId": "topic_id",
    "PartitionId": "partition",
    "Leader": "leader",
    "Isr": "isr",
    "Replicas": "replicas",
}
#: The records that decide where each partition is, and which brokers can have one.
OF_PARTITIONS_AND_BROKERS: RecordKinds = {
    **OF_TOPICS,
    "PartitionRecord": _OF_PARTITION,
    "PartitionChangeRecord": _OF_PARTITION,
    "RegisterBrokerRecord": {"BrokerId": "broker_id", "IncarnationId": "incarnation_id", "Fenced": "fenced"},
    "BrokerRegistrationChangeRecord": {"BrokerId": "broker_id", "Fenced": "fenced"},
}
_OF_REPLICAS = {
    **_OF_PARTITION,
    "AddingReplicas": "adding_replicas",
    "RemovingReplicas": "removing_replicas",
    "EligibleLeaderReplicas": "eligible_leader_replicas",
    "LastKnownElr": "last_known_elr",
}
_OF_BROKER = {"BrokerId": "broker_id", "BrokerEpoch": "broker_epoch"}
_OF_REGISTRATION = {**_OF_BROKER, "Fenced": "fenced", "InControlledShutdown": "in_controlled_shutdown"}
#: All that the rules about controllers, brokers and replicas read.
OF_CLUSTER: RecordKinds = {
    **OF_TOPICS,
    "PartitionRecord": {**_OF_REPLICAS, "LeaderEpoch": "leader_epoch", "PartitionEpoch": "partition_epoch"},
    "PartitionChangeRecord": _OF_REPLICAS,
    "ClearElrRecord": {"TopicName": "name"},
    "RegisterBrokerRecord": {**_OF_REGISTRATION, "IncarnationId": "incarnation_id"},
    "BrokerRegistrationChangeRecord": _OF_REGISTRATION,
    "UnregisterBrokerRecord": _OF_BROKER,
    "FeatureLevelRecord": {"Name": "name", "FeatureLevel": "level"},
    "ProducerIdsRecord": {"BrokerId": "broker_id", "NextProducerId": "next_producer_id"},
    "ClientQuotaRecord": {"Entity": "entity", "Key": "name", "Value": "value", "Remove": "remove"},
    "AccessControlEntryRecord": {
        "Id": "id",
        "ResourceType": "resource_type",
        "ResourceName": "resource_name",
        "Principal": "principal",
        "Operation": "operation",
        "PermissionType": "permission",
    },
    "RemoveAccessControlEntryRecord": {"Id": "id"},
}
#: By the codes of Kafka's enumerations.
_OF_ACLS = {
    "resource_type": ("unknown", "any", "topic", "group", "cluster", "transactional-id", "delegation-token", "user"),
    "permission": ("UNKNOWN", "ANY", "DENY", "ALLOW"),
    "operation": (
        *("UNKNOWN", "ANY", "ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE", "CLUSTER_ACTION"),
        *("DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE"),
    ),
}
#: How a BrokerRegistrationChangeRecord sets a flag. Any other value leaves the broker as it is.
_FLAG_CHANGES = {1: True, -1: False}


class MetadataSchemas:
    """The schemas of one version.

    place: its kafka-metadata jar, or the folder with it.
    """

    def __init__(self, place: Path) -> None:
        (jar,) = place.glob("kafka-metadata-*.jar") if place.is_dir() else [place]
        self._by_key = {schema.definition["apiKey"]: schema for schema in schemas_in(jar, "common/metadata/")}

    def kind_of(self, value: bytes) -> str | None:
        """Return the record's type, or None if this version does not have it."""
        reader = Reader(value, is_flexible=True)
        _frame, key = reader.varint(), reader.varint()
        return self._by_key[key].name if key in self._by_key else None

    def decode(self, value: bytes) -> tuple[str, dict[str, Any]]:
        """Return the record's type, such as "PartitionRecord", and its fields by Kafka's names."""
        reader = Reader(value, is_flexible=True)
        frame, key, version = reader.varint(), reader.varint(), reader.varint()
        assert frame == 1, f"unknown frame version {frame}"
        return self._by_key[key].name, self._by_key[key].read(reader, version)

    def for_history(self, offset: int, value: bytes, kinds: RecordKinds) -> list[list[Any]]:
        """Return a list with the record's [offset, type, fields], or an empty one if it is not of these kinds."""
        # After an upgrade, other records may have versions that these schemas lack.
        if self.kind_of(value) not in kinds:
            return []
        kind, fields = self.decode(value)
        named = {name: fields[theirs] for theirs, name in kinds[kind].items()}
        if kind == "BrokerRegistrationChangeRecord":
            named |= {name: _FLAG_CHANGES.get(named[name]) for name in named.keys() - _OF_BROKER.values()}
        named |= {name: str(value) for name, value in named.items() if isinstance(value, uuid.UUID)}
        if kind == "AccessControlEntryRecord":
            named |= {name: words[named[name]] for name, words in _OF_ACLS.items()}
        elif "resource_type" in named:
            named["resource_type"] = _RESOURCES.get(named["resource_type"], "other")
        return [[offset, kind, named]]


def voters_in(value: bytes) -> list[tuple[int, uuid.UUID, str]]:
    """Return the id, the directory id and the first host of each voter in a VotersRecord (KIP-853)."""

    def field(name: str, kind: str, *inner: dict[str, Any]) -> dict[str, Any]:
        return {"name": name, "type": kind, "versions": "0+", "fields": inner}

    endpoints = field(
        "Endpoints", "[]Endpoint", field("Name", "string"), field("Host", "string"), field("Port", "uint16")
    )
    levels = field("Levels", "Range", field("Min", "int16"), field("Max", "int16"))
    voters = field("Voters", "[]Voter", field("Id", "int32"), field("Directory", "uuid"), endpoints, levels)
    record = Schema({"flexibleVersions": "0+", "fields": [field("Version", "int16"), voters]}).decode(0, value)
    return [(voter["Id"], voter["Directory"], voter["Endpoints"][0]["Host"]) for voter in record["Voters"]]
