"""Decodes a real `__cluster_metadata` with the schemas in Kafka's own jar, so it works for any release."""

import json
import re
import uuid
import zipfile
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from fencepost.harness.wire.codec.reader import NO_UUID, Message, Reader
from fencepost.harness.wire.codec.schemas import NUMBERS, STRUCT, Field

_RESOURCES = {2: "topic", 4: "broker"}
#: Some kinds of record, each with Kafka's field names -> those of histories.
RecordKinds = Mapping[str, Mapping[str, str]]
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
}
#: How a BrokerRegistrationChangeRecord sets a flag. Any other value leaves the broker as it is.
_FLAG_CHANGES = {1: True, -1: False}


class MetadataSchemas:
    """The schemas of one version.

    place: its kafka-metadata jar, or the folder with it.
    """

    def __init__(self, place: Path) -> None:
        (jar,) = place.glob("kafka-metadata-*.jar") if place.is_dir() else [place]
        self._by_key: dict[int, dict[str, Any]] = {}
        self._layouts: dict[tuple[int, int], tuple[Field, ...]] = {}
        with zipfile.ZipFile(jar) as archive:
            for name in archive.namelist():
                if name.startswith("common/metadata/") and name.endswith(".json"):
                    text = re.sub(r"^\s*//.*$", "", archive.read(name).decode(), flags=re.MULTILINE)
                    schema = json.loads(text)
                    self._by_key[schema["apiKey"]] = schema

    def kind_of(self, value: bytes) -> str | None:
        """Return the record's type, or None if this version does not have it."""
        reader = Reader(value, is_flexible=True)
        _frame, key = reader.varint(), reader.varint()
        return self._by_key[key]["name"] if key in self._by_key else None

    def decode(self, value: bytes) -> tuple[str, dict[str, Any]]:
        """Return the record's type, such as "PartitionRecord", and its fields by Kafka's names."""
        reader = Reader(value, is_flexible=True)
        frame, key, version = reader.varint(), reader.varint(), reader.varint()
        assert frame == 1, f"unknown frame version {frame}"
        schema = self._by_key[key]
        if (key, version) not in self._layouts:
            self._layouts[key, version] = _layout(schema["fields"], version, schema.get("commonStructs", []))
        layout = self._layouts[key, version]
        return schema["name"], _named(reader.structure(layout), layout)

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
        if "resource_type" in named:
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
    layout = _layout([field("Version", "int16"), voters], 0, [])
    record = _named(Reader(value, is_flexible=True).structure(layout), layout)
    return [(one["Id"], one["Directory"], one["Endpoints"][0]["Host"]) for one in record["Voters"]]


def _layout(fields: list[dict[str, Any]], version: int, structs: list[dict[str, Any]]) -> tuple[Field, ...]:
    """Return the layout of a version. A field that it lacks gets a tag that no record has, and so its default."""
    layout = []
    for field in fields:
        kind, is_array = field["type"].removeprefix("[]"), field["type"].startswith("[]")
        inner: list[dict[str, Any]] = field.get("fields") or next(
            (one["fields"] for one in structs if one["name"] == kind), []
        )
        tag = int(field["tag"]) if _within(version, field.get("taggedVersions", "none")) else None
        tag = tag if _within(version, field["versions"]) else -1
        number = NUMBERS.get(kind) if tag is None and not is_array else None
        members, is_nullable = _layout(inner, version, structs), is_array or not inner
        kind = STRUCT if inner else kind
        layout.append(Field(field["name"], kind, members, is_array, is_nullable, tag, _default(field), number))
    return tuple(layout)


def _named(message: Message, layout: tuple[Field, ...]) -> dict[str, Any]:
    """Return the fields as a dictionary, with lists and UUIDs."""

    def plain(value: Any, field: Field) -> Any:
        if isinstance(value, Message):
            return _named(value, field.fields)
        is_uuid = field.kind == "uuid" and isinstance(value, bytes | None)
        return uuid.UUID(bytes=value or NO_UUID) if is_uuid else value

    def whole(value: Any, field: Field) -> Any:
        if not field.is_array:
            return plain(value, field)
        return None if value is None else [plain(one, field) for one in value]

    return {field.name: whole(message.get(field.name), field) for field in layout}


def _within(version: int, versions: str) -> bool:
    if versions == "none":
        return False
    low, _, high = versions.partition("-")
    if low.endswith("+"):
        return version >= int(low[:-1])
    return int(low) <= version <= int(high or low)


def _default(field: dict[str, Any]) -> Any:
    default = field.get("default")
    if default in (None, "null"):
        return None if default == "null" or field["type"].startswith("[]") else 0
    if isinstance(default, str) and re.fullmatch(r"-?\d+", default):
        return int(default)
    return {"true": True, "false": False}.get(default, default)
