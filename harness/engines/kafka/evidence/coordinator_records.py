"""Decodes the records of `__consumer_offsets` and `__transaction_state` with the schemas in the release's jars."""

import zlib
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.engines.kafka.evidence.log_files import SegmentBatch
from fencepost.harness.engines.servers.observation.schemas import Schema, schemas_in, within
from fencepost.harness.wire.codec.batches import CONTROL
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC, escaped

#: The kinds of record: the names of their schemas, without `Key` or `Value`.
OFFSET, CLASSIC_GROUP, TRANSACTION = "OffsetCommit", "GroupMetadata", "TransactionLog"
CONSUMER_GROUP = "ConsumerGroup"
_MESSAGES = "common/message/"


class CoordinatorRecord(NamedTuple):
    """A coordinator's record, with Kafka's names. `fields` are those of its value, and None in a tombstone."""

    offset: int
    kind: str
    key: Mapping[str, Any]
    fields: Mapping[str, Any] | None
    checksum: int

    @property
    def owner(self) -> str:
        """The group or the transactional id."""
        return str(next(iter(self.key.values()), ""))

    @property
    def partition(self) -> str:
        """The partition of a committed offset."""
        return f"{self.key['topic']}-{self.key['partition']}"


class CoordinatorSchemas:
    """The schemas of one release, from the jars of its two coordinators and of its clients."""

    def __init__(self, of_groups: Path, of_transactions: Path, of_clients: Path) -> None:
        self._schemas = {
            topic: {schema.name: schema for schema in schemas_in(jar, _MESSAGES)}
            for topic, jar in ((OFFSETS_TOPIC, of_groups), (TRANSACTIONS_TOPIC, of_transactions))
        }
        self._protocol = {schema.name: schema for schema in schemas_in(of_clients, f"{_MESSAGES}ConsumerProtocol")}
        self._keys: dict[tuple[str, int], Schema | None] = {}
        self._decoded: dict[bytes, list[CoordinatorRecord]] = {}

    def records_of(self, topic: str, batch: SegmentBatch) -> list[CoordinatorRecord]:
        """Return the records of a batch. A marker has none."""
        if batch.header.attributes & CONTROL:
            return []
        if batch.data not in self._decoded:
            self._decoded[batch.data] = [
                self._record(topic, batch.base_offset + record.offset_delta, record.key or b"", record.value)
                for record in batch.records()
            ]
        return self._decoded[batch.data]

    def _record(self, topic: str, offset: int, key: bytes, value: bytes | None) -> CoordinatorRecord:
        number, checksum = int.from_bytes(key[:2]), zlib.crc32(value or b"", zlib.crc32(key))
        if (topic, number) not in self._keys:
            self._keys[topic, number] = next(
                (schema for schema in self._schemas[topic].values() if _is_key(schema, number)), None
            )
        if (schema := self._keys[topic, number]) is None:
            return CoordinatorRecord(offset, f"type {number}", {}, {}, checksum)
        kind = schema.name.removesuffix("Key")
        fields = schema.decode(0 if "apiKey" in schema.definition else number, key[2:])
        of_value = self._schemas[topic][f"{kind}Value"]
        return CoordinatorRecord(offset, kind, fields, None if value is None else _versioned(of_value, value), checksum)

    def subscription(self, metadata: bytes) -> tuple[list[str], list[str]]:
        """Return the topics of a classic consumer, and the partitions that it says it owns."""
        fields = _versioned(self._protocol["ConsumerProtocolSubscription"], metadata)
        return sorted(fields["Topics"]), _named(fields["OwnedPartitions"] or ())

    def assignment(self, data: bytes) -> list[str]:
        """Return the partitions that a classic consumer is given."""
        schema = self._protocol["ConsumerProtocolAssignment"]
        return _named(_versioned(schema, data)["AssignedPartitions"]) if data else []

    def shares(self, group: Mapping[str, Any]) -> dict[str, Sequence[str]]:
        """Return the partitions of each member in the value of a classic group's record."""
        return {member["memberId"]: self.assignment(member["assignment"]) for member in group["members"]}

    def id_of(self, record: CoordinatorRecord) -> str:
        """Return a record as the text `key=value`, in the simulation's form, such as `billing/orders-0=7`."""
        owner, *rest = (escaped(str(part)) for part in record.key.values()) if record.key else ("",)
        value, text = record.fields, f"#{record.checksum:08x}"
        if record.kind == OFFSET:
            return f"{owner}/{record.partition}={value and value['offset']}"
        if record.kind == CLASSIC_GROUP and value is not None:
            members = (f"{escaped(name)}:{'+'.join(share)}" for name, share in self.shares(value).items())
            text = f"g{value['generation']}[{','.join(members)}]"
        table = [] if record.kind in (CLASSIC_GROUP, TRANSACTION) else [record.kind.removeprefix(CONSUMER_GROUP)]
        return f"{'#'.join((owner, *table, *rest))}={None if value is None else text}"


def _is_key(schema: Schema, number: int) -> bool:
    """Whether it is the schema of keys that begin with this number. In older releases that is the key's version."""
    facts = schema.definition
    is_of_type = facts["apiKey"] == number if "apiKey" in facts else within(number, facts["validVersions"])
    return bool(schema.name.endswith("Key") and is_of_type)


def _versioned(schema: Schema, data: bytes) -> dict[str, Any]:
    return schema.decode(int.from_bytes(data[:2]), data[2:])


def _named(topics: Iterable[Mapping[str, Any]]) -> list[str]:
    return sorted(f"{topic['Topic']}-{index}" for topic in topics for index in topic["Partitions"])
