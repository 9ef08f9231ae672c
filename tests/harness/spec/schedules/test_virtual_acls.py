"""Whole Kafka enforces ACLs and keeps quotas, but its listeners have no logins."""

import pytest

from fencepost.harness.spec.obstacles.virtual_obstacles import operation_obstacles
from fencepost.histories.workload import Op


def test_an_acl_may_deny() -> None:
    acl = Op("create-acl", key="topic:orders", principal="User:*", operation="ALL", permission="DENY")
    assert not list(operation_obstacles(acl))


@pytest.mark.parametrize(("name", "obstacles"), [("SCRAM-SHA-256", ["a SCRAM credential"]), ("producer_byte_rate", [])])
def test_only_a_credential_is_refused(name: str, obstacles: list[str]) -> None:
    assert list(operation_obstacles(Op("alter-client", key="user:alice", name=name, value="1"))) == obstacles
