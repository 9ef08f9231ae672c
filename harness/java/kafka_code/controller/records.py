"""Translates metadata records between the model's form and Kafka's.

Ids: the model's are texts, and Kafka gets their hashes. Log directories: the model knows only which replicas have
failed. So if brokers have several directories, Kafka gets one for each partition, and any set of replicas can fail.
"""

import hashlib
from base64 import urlsafe_b64encode
from collections.abc import Iterable, Iterator
from functools import lru_cache
from typing import Any, NamedTuple

from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.model.configuration.features import METADATA_VERSION
from fencepost.model.configuration.releases import ELR_FEATURE, Release
from fencepost.model.controller.decisions import ModelDecisions
from fencepost.model.controller.eligible_index import PartitionKey, clearing_record
from fencepost.model.controller.partition_change import RECOVERED, RECOVERING
from fencepost.model.metadata import records as model
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.placement import Placement

#: How many partitions a controller can see, deleted ones included, if brokers have several log directories.
MOST_PARTITIONS = 1024
RECOVERY_STATES = {None: -1, RECOVERED: 0, RECOVERING: 1}
RESOURCE_TYPES = {"topic": 2, "broker": 4, "group": 32}
_CHANGES = {None: 0, True: 1, False: -1}
_IDS = ("topic_id", "incarnation_id")
#: The records that Kafka has with the same name and fields.
_SHARED: dict[str, Any] = {
    kind.__name__: kind
    for kind in (
        model.RegisterBrokerRecord,
        model.BrokerRegistrationChangeRecord,
        model.UnregisterBrokerRecord,
        model.TopicRecord,
        model.RemoveTopicRecord,
        model.PartitionRecord,
        model.PartitionChangeRecord,
        model.ConfigRecord,
        model.ProducerIdsRecord,
        model.FeatureLevelRecord,
    )
}


class KafkaRecord(NamedTuple):
    """A record with the names of its Java class and fields."""

    kind: str
    fields: dict[str, Any]
    offset: int


@lru_cache(maxsize=4096)
def _uuid(text: str) -> str:
    return urlsafe_b64encode(hashlib.blake2b(text.encode(), digest_size=16).digest()).decode().rstrip("=")


def _java_name(field: str) -> str:
    first, *others = {"partition": "partition_id", "level": "feature_level"}.get(field, field).split("_")
    return first + "".join(map(str.title, others))


def _codes(kind: type, field: str) -> dict[Any, int] | None:
    """Return the numbers by which Kafka stores a field's values, if it does."""
    if kind is model.BrokerRegistrationChangeRecord and field in ("fenced", "in_controlled_shutdown"):
        return _CHANGES
    if field == "resource_type":
        return RESOURCE_TYPES
    return RECOVERY_STATES if field == "leader_recovery_state" else None


def records_of(image: MetadataImage) -> Iterator[Any]:
    """Yield records that rebuild the image's features, brokers, topics, settings and producer ids."""
    yield from (
        model.FeatureLevelRecord(name, image.level(name))
        for name in (METADATA_VERSION, ELR_FEATURE)
        if image.level(name)
    )
    for broker in image.brokers.values():
        yield model.RegisterBrokerRecord(*broker[:3], broker.fenced, broker.in_controlled_shutdown)
    yield from (model.TopicRecord(*topic) for topic in image.topics.items())
    yield from (model.PartitionRecord._make((*key, *partition)) for key, partition in image.partitions.items())
    yield from (model.ConfigRecord(*key, value) for key, value in image.configs.items() if key[0] in RESOURCE_TYPES)
    if next_id := image.scalars.get("next_producer_id"):
        yield model.ProducerIdsRecord(-1, -1, next_id)


class Translation:
    """The translation for one controller process. names: Kafka's id -> the model's."""

    def __init__(self, controller: ModelDecisions, release: Release) -> None:
        self._image, self._release = controller.image, release
        self._racks = controller.node.simulation.shared(Placement).racks
        self._has_one_directory = controller.config.log_directories == 1
        self._slots: dict[PartitionKey, int] = {}
        self.names: dict[str, str] = {}

    def uuid(self, name: str) -> str:
        """Return Kafka's id for the model's id of a topic or an incarnation."""
        self.names[_uuid(name)] = name
        return _uuid(name)

    def directory(self, broker_id: int, key: PartitionKey) -> str:
        """Return the id of a replica's log directory. Raises BridgeError beyond `MOST_PARTITIONS`."""
        slot = 0 if self._has_one_directory else self._slots.setdefault(key, len(self._slots) + 1)
        if slot > MOST_PARTITIONS:
            raise BridgeError(f"with several log directories, a run can have {MOST_PARTITIONS} partitions")
        return _uuid(f"{broker_id}/{slot}")

    def location(self, broker_id: int) -> dict[str, Any]:
        """Return the fields of a registration with the broker's rack and its working log directories."""
        failed = {self.directory(broker_id, key) for key in self._image.offline_replicas.get(broker_id, ())}
        every = (_uuid(f"{broker_id}/{slot}") for slot in range(1 if self._has_one_directory else MOST_PARTITIONS + 1))
        return {"rack": self._racks.get(broker_id), "logDirs": [record for record in every if record not in failed]}

    def to_kafka(self, records: Iterable[Any], base_offset: int) -> list[KafkaRecord]:
        """Translate records that the image has just applied. Those that Kafka's classes do not need are left out."""
        return [
            KafkaRecord(*encoded, offset)
            for offset, record in enumerate(records, base_offset)
            for encoded in self._to_kafka(record)
        ]

    def _to_kafka(self, record: Any) -> Iterator[tuple[str, dict[str, Any]]]:
        match record:
            case model.FeatureLevelRecord(name) if name == METADATA_VERSION:
                # The model's log has no other features. They get the levels of a new cluster.
                others = {
                    name: feature.default for name, feature in self._release.features.items() if name != ELR_FEATURE
                }
                for level in {METADATA_VERSION: self._release.metadata_version, **others}.items():
                    yield "FeatureLevelRecord", self._fields(model.FeatureLevelRecord(*level))
            case model.OfflineReplicasRecord(broker_id):
                change = model.BrokerRegistrationChangeRecord(broker_id, self._image.brokers[broker_id].broker_epoch)
                yield type(change).__name__, self._fields(change) | {"logDirs": self.location(broker_id)["logDirs"]}
            case model.RegisterBrokerRecord(broker_id):
                yield "RegisterBrokerRecord", self._fields(record) | self.location(broker_id)
            case model.PartitionChangeRecord(topic_id, index) if record == clearing_record(topic_id, index):
                yield "ClearElrRecord", {"topicName": self._image.topic_names[topic_id]}
            case _ if type(record).__name__ in _SHARED:
                yield type(record).__name__, self._fields(record)

    def _fields(self, record: Any) -> dict[str, Any]:
        fields: dict[str, Any] = {}
        for field, value in record._asdict().items():
            codes = _codes(type(record), field)
            fields[_java_name(field)] = self.uuid(value) if field in _IDS else codes[value] if codes else value
        if fields.get("replicas"):
            fields["directories"] = [self.directory(broker_id, record[:2]) for broker_id in record.replicas]
        if eligible := fields.get("eligibleLeaderReplicas"):
            # The order of a small HashSet. Kafka would write a record only to restore it.
            fields["eligibleLeaderReplicas"] = sorted(eligible, key=lambda broker_id: broker_id % 16)
        return fields

    def to_model(self, kind: str, fields: dict[str, Any]) -> list[Any]:
        """Translate a record that Kafka has decided on. Raises BridgeError if the model has nothing like it."""
        if kind == "ClearElrRecord":
            return [
                clearing_record(*key)
                for key, partition in sorted(self._image.partitions.items())
                if fields["topicName"] in ("", self._image.topic_names[key[0]])
                and (partition.eligible_leader_replicas or partition.last_known_elr)
            ]
        if kind == "BrokerRegistrationChangeRecord" and fields["logDirs"]:
            broker_id, working = fields["brokerId"], set(fields["logDirs"])
            failed = tuple(key for key in self._slots if self.directory(broker_id, key) not in working)
            return [model.OfflineReplicasRecord(broker_id, failed)]
        if kind not in _SHARED:
            raise BridgeError(f"Kafka's controller has written a {kind}, which the model does not have")
        own = _SHARED[kind]
        return [own(*(self._value(own, field, fields[_java_name(field)]) for field in own._fields))]

    def _value(self, kind: type, field: str, value: Any) -> Any:
        if field in _IDS:
            return self.names[value]
        if codes := _codes(kind, field):
            return next(meaning for meaning, code in codes.items() if code == value)
        if value is None and kind is model.PartitionRecord:
            return ()
        return tuple(value) if isinstance(value, list) else value
