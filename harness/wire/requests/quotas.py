"""DescribeClientQuotas (48) and AlterClientQuotas (49), for users and client ids (KIP-546).

Quotas are stored, and not enforced: the fault `throttle` does that. The model has one name for an entity. It is
URL-encoded, and empty for the default. A user with a client id is the user `USER+CLIENT`.

The model is the simulated cluster, and a `Call` is one request of a real client at one of its brokers. `call.ask_all`
passes requests to the model, and then calls a `_respond` function with the responses under the same keys. A `Refusal`
is an error that stands for its own response; `Refusal(None)` is a success. The handlers check the client's ACLs with
`call.may`, and then ask as the administrator. A `Change` says how the history records an alteration.
"""

from collections import Counter
from typing import Any
from urllib.parse import quote, unquote

from fencepost.harness.wire.broker.api import Change, Described, api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.controller.client_control import QUOTAS, is_quota_value
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.data import DescribeRequest

_USER, _CLIENT, _IP = "user", "client-id", "ip"
_EXACT, _DEFAULT, _ANY = range(3)
#: entity type -> name, or None for the default
type _Entity = dict[str, str | None]


def _resource(entity: _Entity) -> tuple[str, str]:
    """Return the model's (type, name) of an entity. `_entity` is the inverse."""
    names = [quote(entity[kind] or "", safe="") for kind in (_USER, _CLIENT) if kind in entity]
    return "user" if _USER in entity else "client", "+".join(names)


def _entity(resource: tuple[str, str]) -> _Entity:
    kinds = (_USER, _CLIENT) if resource[0] == "user" else (_CLIENT,)
    return {kind: unquote(name) or None for kind, name in zip(kinds, resource[1].split("+"), strict=False)}


def _listed(entity: _Entity) -> list[Values]:
    return [{"entity_type": kind, "entity_name": name} for kind, name in entity.items()]


@api(48, "DescribeClientQuotas", versions=(0, 1), records=[])
def handle_describe(call: Call) -> None:
    """Respond with the quotas of the entities that match all components of the filter."""
    if refusal := _filter_error(call):
        call.respond(**error_values(refusal), entries=None)
        return
    administrator = call.context.config.administrator
    matching = [entity for entity in call.context.quota_entities if _matches(_entity(entity), call.request)]
    call.ask_all({entity: DescribeRequest("config", *entity, administrator) for entity in matching}, _respond_describe)


def _filter_error(call: Call) -> Refusal | None:
    kinds = [component.entity_type for component in call.request.components]
    if not call.may("DESCRIBE_CONFIGS"):
        return Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)
    if "" in kinds or len(set(kinds)) < len(kinds) or (_IP in kinds and len(kinds) > 1):
        return Refusal(errors.INVALID_REQUEST, "name each entity type once, and ip alone")
    if not set(kinds) <= {_USER, _CLIENT, _IP}:
        return Refusal(errors.UNSUPPORTED_VERSION, "the entity types are user, client-id and ip")
    for filter_part in call.request.components:
        if filter_part.match_type not in (_EXACT, _DEFAULT, _ANY) or (filter_part.match is None) == (
            filter_part.match_type == _EXACT
        ):
            return Refusal(errors.INVALID_REQUEST, "an exact match needs a name, and the others take none")
    return None


def _matches(entity: _Entity, request: Message) -> bool:
    if request.strict and len(entity) != len(request.components):
        return False
    return all(
        component.entity_type in entity
        and (component.match_type == _ANY or entity[component.entity_type] == component.match)
        for component in request.components
    )


def _respond_describe(call: Call, responses: dict[tuple[str, str], Any]) -> None:
    entries = []
    for resource, response in responses.items():
        if response.error is not None:
            call.respond(error_code=response.error, entries=None)
            return
        if values := [{"key": key, "value": float(value)} for key, value in response.entries if key in QUOTAS]:
            entries.append({"entity": _listed(_entity(resource)), "values": values})
    call.respond(entries=entries)


def _change(request: AdminRequest) -> Described:
    given = request.arguments
    return f"{given['resource_type']}:{given['resource_name']}", {"name": given["key"], "value": given["value"]}


CLIENT_CHANGE = Change("alter-client", _change)


@api(49, "AlterClientQuotas", versions=(0, 1), records=[CLIENT_CHANGE])
def handle_alter(call: Call) -> None:
    """Set or remove the quotas of each entity, one by one, or only validate that."""
    entities = [
        {component.entity_type: component.entity_name for component in entry.entity} for entry in call.request.entries
    ]
    times = Counter(frozenset(entity.items()) for entity in entities)
    requests: dict[tuple[int, str | None], AdminRequest | Refusal] = {}
    for position, (entity, entry) in enumerate(zip(entities, call.request.entries, strict=True)):
        if refusal := _alteration_error(call, entity, entry.ops, times[frozenset(entity.items())]):
            requests[position, None] = refusal
        elif not call.request.validate_only:
            kind, name = resource = _resource(entity)
            call.context.quota_entities[resource] = None
            call.context.unused_settings.note("quota", (op.key for op in entry.ops if not op.remove))
            for operation in entry.ops:
                value = None if operation.remove else _text(operation.value)
                arguments = {"resource_type": kind, "resource_name": name, "key": operation.key, "value": value}
                # The model would also demand the right to alter credentials.
                requests[position, operation.key] = AdminRequest(
                    "alter-client", arguments, call.context.config.administrator
                )
    call.ask_all(requests, _respond_alter, entities)


def _text(value: float) -> str:
    return str(int(value)) if value.is_integer() else repr(value)


def _alteration_error(call: Call, entity: _Entity, changes: tuple[Message, ...], times: int) -> Refusal | None:
    if not call.may("ALTER_CONFIGS"):
        return Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)
    if not entity or not entity.keys() <= {_USER, _CLIENT} or "" in entity.values():
        return Refusal(errors.INVALID_REQUEST, "the simulated cluster has quotas for a user, a client-id, or both")
    if times > 1 or len({change.key for change in changes}) < len(changes):
        return Refusal(errors.INVALID_REQUEST, "an entity or a quota is named twice")
    for alteration in changes:
        if alteration.key not in QUOTAS or not (
            alteration.remove or is_quota_value(alteration.key, _text(alteration.value))
        ):
            return Refusal(
                errors.INVALID_REQUEST, f"{alteration.key:.200}: there is no such quota, or its value is not valid"
            )
    return None


def _respond_alter(call: Call, responses: dict[tuple[int, str | None], Any], entities: list[_Entity]) -> None:
    failed = {position: response for (position, _), response in responses.items() if response.error}
    entries = [
        {"entity": _listed(entity), **error_values(failed.get(position, Refusal(None)))}
        for position, entity in enumerate(entities)
    ]
    call.respond_after_metadata(responses, entries=entries)
