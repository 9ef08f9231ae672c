"""DescribeAcls (29), CreateAcls (30) and DeleteAcls (31). Every client is `PRINCIPAL`.

The model has only literal patterns and the host `*`. It refuses other entries, because it could not enforce them.
"""

from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call, Refusal
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.metadata.records import CLUSTER_NAME, AccessControlEntryRecord
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_ANY, _MATCH, _LITERAL = 1, 2, 3
_NOT_ASKED = -(1 << 31)
_RESOURCE_TYPES = {2: "topic", 3: "group", 4: "cluster", 5: "transactional-id"}
_PERMISSIONS = {2: "DENY", 3: "ALLOW"}
_OPERATIONS = dict(
    enumerate(
        (
            "ALL",
            "READ",
            "WRITE",
            "CREATE",
            "DELETE",
            "ALTER",
            "DESCRIBE",
            "CLUSTER_ACTION",
            "DESCRIBE_CONFIGS",
            "ALTER_CONFIGS",
            "IDEMPOTENT_WRITE",
        ),
        2,
    )
)
_CODES = {name: code for table in (_RESOURCE_TYPES, _PERMISSIONS, _OPERATIONS) for code, name in table.items()}
#: The codes of the operations that apply to each type of resource (AclEntry.supportedOperations).
_SUPPORTED = {"topic": (3, 4, 5, 6, 7, 8, 10, 11), "group": (3, 6, 8, 10, 11), "cluster": (5, 7, 8, 9, 10, 11, 12)}


def authorized_operations(call: Call, is_asked: bool, resource_type: str, name: str) -> int:
    """Return the operations that the client may do on a resource, one bit for each (KIP-430)."""
    if not is_asked:
        return _NOT_ASKED
    return sum(1 << code for code in _SUPPORTED[resource_type] if call.may(_OPERATIONS[code], resource_type, name))


def _access_error(call: Call, operation: str) -> Refusal | None:
    if not call.context.config.authorizer_class_name:
        return Refusal(errors.SECURITY_DISABLED, "authorizer.class.name is not set")
    return None if call.may(operation, "cluster", CLUSTER_NAME) else Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)


def _matching(call: Call, wanted: Message) -> list[AccessControlEntryRecord]:
    if wanted.pattern_type_filter not in (_ANY, _MATCH, _LITERAL) or wanted.host_filter not in (None, "*"):
        return []
    return [
        entry
        for entry in map(AccessControlEntryRecord._make, sorted(call.image.acls))
        if wanted.resource_type_filter in (_ANY, _CODES[entry.resource_type])
        and (
            wanted.resource_name_filter in (None, entry.resource_name)
            or (wanted.pattern_type_filter == _MATCH and entry.resource_name == "*")
        )
        and wanted.principal_filter in (None, entry.principal)
        and wanted.operation in (_ANY, _CODES[entry.operation])
        and wanted.permission_type in (_ANY, _CODES[entry.permission])
    ]


def _values(entry: AccessControlEntryRecord) -> Values:
    return {
        "resource_type": _CODES[entry.resource_type],
        "resource_name": entry.resource_name,
        "pattern_type": _LITERAL,
        "principal": entry.principal,
        "host": "*",
        "operation": _CODES[entry.operation],
        "permission_type": _CODES[entry.permission],
    }


def handle_describe(call: Call) -> None:
    """Respond with the entries that match a filter, by resource."""
    if (refusal := _access_error(call, "DESCRIBE")) is not None:
        call.respond(error_code=refusal.error, error_message=refusal.message)
        return
    resources: dict[tuple[str, str], list[Values]] = {}
    for entry in _matching(call, call.request):
        resources.setdefault((entry.resource_type, entry.resource_name), []).append(_values(entry))
    call.respond(resources=[{**entries[0], "acls": entries} for entries in resources.values()])


def handle_create(call: Call) -> None:
    """Add each entry."""
    refusal = _access_error(call, "ALTER")
    call.ask_all(dict(enumerate(refusal or _creation(one) for one in call.request.creations)), _respond_create)


def _creation(one: Message) -> AdminRequest | Refusal:
    arguments = {
        "principal": one.principal,
        "operation": _OPERATIONS.get(one.operation),
        "permission": _PERMISSIONS.get(one.permission_type),
        "resource_type": _RESOURCE_TYPES.get(one.resource_type),
        "resource_name": one.resource_name,
    }
    if None in arguments.values() or ":" not in one.principal:
        return Refusal(errors.INVALID_REQUEST, "the principal, operation, permission or resource type is not valid")
    if one.resource_pattern_type != _LITERAL or one.host != "*":
        return Refusal(errors.INVALID_REQUEST, "the simulated cluster has only literal patterns and the host *")
    return AdminRequest("create-acl", arguments, PRINCIPAL)


def _respond_create(call: Call, responses: dict[int, Any]) -> None:
    call.respond_after_metadata(
        responses,
        results=[
            {"error_code": one.error, "error_message": getattr(one, "message", None)} for one in responses.values()
        ],
    )


def handle_delete(call: Call) -> None:
    """Delete the entries that match each filter in this broker's metadata."""
    if (refusal := _access_error(call, "ALTER")) is not None:
        call.respond(
            filter_results=[
                {"error_code": refusal.error, "error_message": refusal.message} for _ in call.request.filters
            ]
        )
        return
    matches = [_matching(call, wanted) for wanted in call.request.filters]
    requests = {entry: AdminRequest("delete-acl", entry._asdict(), PRINCIPAL) for found in matches for entry in found}
    call.ask_all(requests, _respond_delete, matches)


def _respond_delete(
    call: Call, responses: dict[AccessControlEntryRecord, Any], matches: list[list[AccessControlEntryRecord]]
) -> None:
    call.respond_after_metadata(
        responses,
        filter_results=[
            {"matching_acls": [{**_values(entry), "error_code": responses[entry].error} for entry in found]}
            for found in matches
        ],
    )
