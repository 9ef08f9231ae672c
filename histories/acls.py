"""What ACLs mean: the resources that one covers, the operations that one allows, and those that requests need.

The resource of an ACL is one name: a literal one, `*` for all, or a prefix with `PREFIXED` after it (KIP-290). The
model and the checkers share this module, and a conformance test compares it with Kafka.
"""

from types import MappingProxyType
from typing import NamedTuple

PREFIXED = " (prefixed)"
#: An operation -> the others whose ALLOW includes it (KIP-133, StandardAuthorizerData).
_IMPLIED_BY = {"DESCRIBE": ("READ", "WRITE", "DELETE", "ALTER"), "DESCRIBE_CONFIGS": ("ALTER_CONFIGS",)}


class Permission(NamedTuple):
    """An operation on a type of resource."""

    operation: str
    resource_type: str


#: What a client needs for each operation of an administrator.
PERMISSIONS = MappingProxyType(
    {
        "create-topic": Permission("CREATE", "topic"),
        "delete-topic": Permission("DELETE", "topic"),
        "create-partitions": Permission("ALTER", "topic"),
        "alter-config": Permission("ALTER_CONFIGS", "topic"),
        "describe-config": Permission("DESCRIBE_CONFIGS", "topic"),
        "alter-group-config": Permission("ALTER_CONFIGS", "group"),
        "alter-client": Permission("ALTER_CONFIGS", "cluster"),
        "describe-quorum": Permission("DESCRIBE", "cluster"),
        "describe-acls": Permission("DESCRIBE", "cluster"),
        **dict.fromkeys(
            (
                *("create-acl", "delete-acl", "elect-leader", "reassign", "unregister-broker", "update-feature"),
                *("add-controller", "remove-controller"),
            ),
            Permission("ALTER", "cluster"),
        ),
    }
)


def covers(pattern: str, name: str) -> bool:
    """Return whether an ACL for `pattern` applies to the resource with this name."""
    return name.startswith(pattern.removesuffix(PREFIXED)) if pattern.endswith(PREFIXED) else pattern in (name, "*")


def allowing(operation: str) -> tuple[str, ...]:
    """Return the operations of which an ALLOW permits this one. A DENY implies nothing."""
    return operation, "ALL", *_IMPLIED_BY.get(operation, ())
