"""ZooKeeper's ACLs, quotas and producer ids become the entries that the quorum's records give."""

import json
from typing import Any

import pytest

from fencepost.checkers.kafka.migration.tables import MetadataTables
from fencepost.harness.engines.servers.observation.metadata_znodes import ZnodeRecords
from fencepost.harness.engines.servers.transaction_log import ZnodeChange

ACLS = {"acls": [{"principal": "User:a", "permissionType": "Deny", "operation": "DescribeConfigs", "host": "*"}]}
DENIAL = "acl", "User:a", "DESCRIBE_CONFIGS", "DENY"
BLOCK = {"block_start": "2000", "block_end": "2999"}


def entries_after(path: str, *contents: Any, has_all: bool = True) -> dict[Any, Any]:
    records, tables = ZnodeRecords(has_all), MetadataTables()
    for version, content in enumerate(contents):
        data = None if content is None else json.dumps(content).encode()
        for _, kind, fields in records.of([ZnodeChange(path, data, version, version + 1)]):
            tables.apply(kind, fields)
    return tables.entries


@pytest.mark.parametrize(
    ("path", "content", "entry", "value"),
    [
        ("/kafka-acl/TransactionalId/app", ACLS, (*DENIAL, "transactional-id", "app"), True),
        ("/kafka-acl-extended/prefixed/Topic/or", ACLS, (*DENIAL, "topic", "or (prefixed)"), True),
        ("/config/clients/a%20b", {"config": {"rate": "1000"}}, ("quota", "client", "a b", "rate"), "1000.0"),
        ("/latest_producer_id_block", {"broker": 1, **BLOCK}, ("producer-ids",), 3000),
        ("/latest_producer_id_block", {"broker": -1, **BLOCK}, ("producer-ids",), 2000),
    ],
)
def test_only_a_migration_reads_these_znodes(path: str, content: Any, entry: tuple[str, ...], value: Any) -> None:
    assert entries_after(path, content) == {entry: value}
    assert entries_after(path, content, has_all=False) == {}


def test_a_deleted_acl_is_removed() -> None:
    assert entries_after("/kafka-acl/Topic/orders", ACLS, None) == {}
