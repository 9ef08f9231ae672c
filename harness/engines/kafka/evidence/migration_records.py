"""The quorum's records in a migration, in the form in which the rules compare them with ZooKeeper's.

The copy of ZooKeeper's metadata is a transaction of many batches (KIP-868). All its records take effect with its end,
or never. That includes those which brokers have caused in the meantime.
"""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.engines.kafka.evidence.log_files import SegmentBatch
from fencepost.harness.engines.servers.observation.metadata_records import OF_CLUSTER, MetadataSchemas, RecordKinds
from fencepost.harness.engines.servers.observation.metadata_znodes import quota_text
from fencepost.harness.wire.codec.batches import CONTROL
from fencepost.histories.acls import PREFIXED
from fencepost.histories.vocabulary import RecordFields

_BEGIN, _END, _ABORT = _MARKERS = "BeginTransactionRecord", "EndTransactionRecord", "AbortTransactionRecord"
_KINDS: RecordKinds = {
    **OF_CLUSTER,
    **{marker: {} for marker in _MARKERS},
    "ZkMigrationStateRecord": {"ZkMigrationState": "zk_migration_state"},
    "RegisterBrokerRecord": {**OF_CLUSTER["RegisterBrokerRecord"], "IsMigratingZkBroker": "is_migrating"},
    "AccessControlEntryRecord": {**OF_CLUSTER["AccessControlEntryRecord"], "PatternType": "pattern"},
}
#: The code of PatternType.PREFIXED.
_PREFIXED = 4
_ENTITIES = {"client-id": "client"}


class MigrationRecords:
    """Each record is [offset, type, fields]."""

    def __init__(self, schemas: MetadataSchemas) -> None:
        self._schemas = schemas
        #: By id, which is all that a removal names.
        self._acls: dict[str, RecordFields] = {}
        #: The committed records of the open transaction.
        self._held: list[list[Any]] | None = None

    def of(self, batch: SegmentBatch) -> list[list[Any]]:
        """Return the records of a batch that a rule reads."""
        return [record for record in self._decoded(batch) if record[1] not in _MARKERS]

    def committed(self, batch: SegmentBatch) -> list[list[Any]]:
        """Take the next committed batch, and return the records that take effect with it."""
        effective: list[list[Any]] = []
        for record in self._decoded(batch):
            if record[1] in _MARKERS:
                effective += self._held if self._held and record[1] == _END else ()
                self._held = [] if record[1] == _BEGIN else None
            else:
                (effective if self._held is None else self._held).append(record)
        return effective

    def _decoded(self, batch: SegmentBatch) -> Iterator[list[Any]]:
        if batch.header.attributes & CONTROL:
            return
        for record in batch.records():
            offset = batch.base_offset + record.offset_delta
            for _, kind, fields in self._schemas.for_history(offset, record.value or b"", _KINDS):
                yield [offset, kind, self._comparable(kind, fields)]

    def _comparable(self, kind: str, fields: RecordFields) -> RecordFields:
        match kind:
            case "AccessControlEntryRecord":
                pattern = fields["resource_name"] + (PREFIXED if fields["pattern"] == _PREFIXED else "")
                return self._acls.setdefault(fields["id"], {**fields, "pattern": pattern})
            case "RemoveAccessControlEntryRecord":
                return self._acls[fields["id"]]
            case "ClientQuotaRecord":
                (entity,) = fields["entity"]  # no operation names a user and a client together
                named = {
                    "entity_type": _ENTITIES.get(entity["EntityType"], entity["EntityType"]),
                    "entity_name": entity["EntityName"] or "",
                    "key": fields["name"],
                }
                return {**fields, **named, "value": None if fields["remove"] else quota_text(fields["value"])}
        return fields
