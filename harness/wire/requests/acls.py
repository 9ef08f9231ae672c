"""DescribeAcls (29), CreateAcls (30) and DeleteAcls (31).

The model has only the host `*`. It refuses other entries, because it could not enforce them.

A call is one request at a simulated broker: `call.image` is that broker's metadata, and `call.may` asks its authorizer.
Changes go to the model as admin requests. A `Refusal` is an error that the handler gives by itself.
"""

from typing import Any

from fencepost.harness.wire.broker.api import Change, Described, api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.acls import PREFIXED, covers
from fencepost.model.metadata.records import AccessControlEntryRecord
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_ANY, _MATCH, _LITERAL, _PREFIXED = 1, 2, 3, 4
_NOT_ASKED = -(1 << 31)
_RESOURCE_TYPES = {2: "topic", 3: "group", 4: "cluster", 5: "transactional-id"}
_PERMISSIONS = {2: "DENY", 3: "ALLOW"}
_GENERAL = ("ALL", "READ", "WRITE", "CREATE", "DELETE", "ALTER", "DESCRIBE")
_SPECIFIC = ("CLUSTER_ACTION", "DESCRIBE_CONFIGS", "ALTER_CONFIGS", "IDEMPOTENT_WRITE")
_OPERATIONS = dict(enumerate((*_GENERAL, *_SPECIFIC), 2))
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
    return None if call.may(operation) else Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)


def _matching(call: Call, wanted: Message) -> list[AccessControlEntryRecord]:
    if wanted.host_filter not in (None, "*"):
        return []
    return [
        entry
        for entry in map(AccessControlEntryRecord._make, sorted(call.image.acls))
        if wanted.resource_type_filter in (_ANY, _CODES[entry.resource_type])
        and _fits_pattern(wanted, entry)
        and wanted.principal_filter in (None, entry.principal)
        and wanted.operation in (_ANY, _CODES[entry.operation])
        and wanted.permission_type in (_ANY, _CODES[entry.permission])
    ]


def _fits_pattern(wanted: Message, entry: AccessControlEntryRecord) -> bool:
    kind, name, resource = wanted.pattern_type_filter, wanted.resource_name_filter, _resource(entry)
    if kind == _MATCH:
        return name is None or covers(entry.resource_name, name)
    return kind in (_ANY, resource["pattern_type"]) and name in (None, resource["resource_name"])


def _resource(entry: AccessControlEntryRecord) -> Values:
    # The model has no pattern type. It marks a prefix by the ending `PREFIXED` on the resource's name.
    name = entry.resource_name.removesuffix(PREFIXED)
    pattern_type = _LITERAL if name == entry.resource_name else _PREFIXED
    return {"resource_type": _CODES[entry.resource_type], "resource_name": name, "pattern_type": pattern_type}


def _access(entry: AccessControlEntryRecord) -> Values:
    codes = {"operation": _CODES[entry.operation], "permission_type": _CODES[entry.permission]}
    return {"principal": entry.principal, "host": "*", **codes}


@api(29, "DescribeAcls", versions=(1, 3), records=[])
def handle_describe(call: Call) -> None:
    """Respond with the ACLs that match a filter, by resource."""
    if (refusal := _access_error(call, "DESCRIBE")) is not None:
        call.respond(**error_values(refusal))
        return
    resources: dict[tuple[str, str], dict[str, Any]] = {}
    for entry in _matching(call, call.request):
        resource = resources.setdefault((entry.resource_type, entry.resource_name), {**_resource(entry), "acls": []})
        resource["acls"].append(_access(entry))
    call.respond(resources=list(resources.values()))


def _change(request: AdminRequest) -> Described:
    """Return the key and the value with which the history records the creation or the deletion of an ACL."""
    given = request.arguments
    entry = {name: given[name] for name in ("principal", "operation", "permission")}
    return f"{given['resource_type']}:{given['resource_name']}", entry


@api(30, "CreateAcls", versions=(1, 3), records=[Change("create-acl", _change)])
def handle_create(call: Call) -> None:
    """Create each ACL of the request."""
    refusal = _access_error(call, "ALTER")
    call.ask_all(
        dict(enumerate(refusal or _creation(call, creation) for creation in call.request.creations)), _respond_create
    )


def _creation(call: Call, acl: Message) -> AdminRequest | Refusal:
    arguments = {
        "principal": acl.principal,
        "operation": _OPERATIONS.get(acl.operation),
        "permission": _PERMISSIONS.get(acl.permission_type),
        "resource_type": _RESOURCE_TYPES.get(acl.resource_type),
        "resource_name": acl.resource_name + (PREFIXED if acl.resource_pattern_type == _PREFIXED else ""),
    }
    if None in arguments.values() or ":" not in acl.principal:
        return Refusal(errors.INVALID_REQUEST, "the principal, operation, permission or resource type is not valid")
    if acl.resource_pattern_type not in (_LITERAL, _PREFIXED) or not acl.resource_name:
        return Refusal(errors.INVALID_REQUEST, "a pattern is literal or prefixed, and has a name")
    if acl.host != "*" or acl.resource_name.endswith(PREFIXED):
        return Refusal(errors.INVALID_REQUEST, f"the simulated cluster has only the host *, and no name with{PREFIXED}")
    return AdminRequest("create-acl", arguments, call.principal)


def _respond_create(call: Call, responses: dict[int, Any]) -> None:
    call.respond_after_metadata(responses, results=list(map(error_values, responses.values())))


@api(31, "DeleteAcls", versions=(1, 3), records=[Change("delete-acl", _change)])
def handle_delete(call: Call) -> None:
    """Delete the ACLs that match each filter in this broker's metadata."""
    if (refusal := _access_error(call, "ALTER")) is not None:
        call.respond(filter_results=[error_values(refusal) for _ in call.request.filters])
        return
    matches = [_matching(call, wanted) for wanted in call.request.filters]
    requests = {entry: call.admin_request("delete-acl", **entry._asdict()) for found in matches for entry in found}
    call.ask_all(requests, _respond_delete, matches)


def _respond_delete(call: Call, responses: dict[Any, Any], matches: list[list[AccessControlEntryRecord]]) -> None:
    results = [
        {"matching_acls": [{**_resource(acl), **_access(acl), "error_code": responses[acl].error} for acl in found]}
        for found in matches
    ]
    call.respond_after_metadata(responses, filter_results=results)
