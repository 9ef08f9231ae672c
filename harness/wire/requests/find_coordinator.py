"""FindCoordinator (10), for groups and transactional ids."""

from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call, Refusal
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import FindCoordinatorRequest

_GROUP, _TRANSACTION = 0, 1


def handle(call: Call) -> None:
    """Respond with the coordinator of each key. Before version 4 there is one key."""
    request, key_type = call.request, call.request.get("key_type", _GROUP)
    keys = request.get("coordinator_keys", (request.get("key"),))
    call.ask_all(
        {
            (position, key): FindCoordinatorRequest(key, PRINCIPAL, key_type == _TRANSACTION)
            if key_type in (_GROUP, _TRANSACTION)
            else Refusal(errors.INVALID_REQUEST)
            for position, key in enumerate(keys)
        },
        _respond,
    )


def _respond(call: Call, responses: dict[tuple[int, str], Any]) -> None:
    found = []
    for (_, key), response in responses.items():
        endpoint = call.endpoint(-1 if response.error else response.coordinator_id)
        error = response.error or (errors.COORDINATOR_NOT_AVAILABLE if endpoint["node_id"] < 0 else None)
        found.append({"key": key, "error_code": error, **endpoint})
    call.respond(coordinators=found, **(found[0] if found else {}))
