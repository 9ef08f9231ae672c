"""DescribeUserScramCredentials (50) and AlterUserScramCredentials (51), of KIP-554.

A `Refusal` is an error that the handler gives by itself. A change goes to the model of the cluster as an admin request,
and counts on all brokers once the controller has confirmed it.

No secret gets here, because requests are recorded for a replay. The *vault* has taken the salt and the salted password
out of the request, keeps them under a serial number, and has put that number in place of the salt.
"""

from collections import Counter
from typing import Any
from urllib.parse import quote

from fencepost.harness.wire.broker.api import api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.quotas import CLIENT_CHANGE
from fencepost.harness.wire.security.mechanisms import MAX_ITERATIONS, MIN_ITERATIONS, SCRAM
from fencepost.harness.wire.security.vault import ALTER_CREDENTIALS, Stored
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_MECHANISMS = dict(enumerate(SCRAM, 1))
_NOT_FOUND, _DUPLICATE, _UNACCEPTABLE = "RESOURCE_NOT_FOUND", "DUPLICATE_RESOURCE", "UNACCEPTABLE_CREDENTIAL"


@api(50, "DescribeUserScramCredentials", versions=(0, 0), records=[])
def handle_describe(call: Call) -> None:
    """Respond with the mechanisms and iterations of the users that are named, or of all."""
    named = Counter(user.name for user in call.request.users or ())
    if not call.may("DESCRIBE"):
        denied = {"error_code": errors.CLUSTER_AUTHORIZATION_FAILED}
        call.respond(**denied, results=[denied] * named.total())
        return
    users = named or dict.fromkeys(sorted(user for user, _ in call.context.credentials), 1)
    call.respond(results=[{"user": user, **_described(call, user, times)} for user, times in users.items()])


def _described(call: Call, user: str, times: int) -> Values:
    credentials = call.context.credentials
    found = [
        {"mechanism": code, "iterations": credentials[user, mechanism].iterations}
        for code, mechanism in _MECHANISMS.items()
        if (user, mechanism) in credentials
    ]
    if times > 1:
        return error_values(Refusal(_DUPLICATE, "the user is named twice"))
    return {"credential_infos": found} if found else error_values(Refusal(_NOT_FOUND, "the user has no credential"))


@api(ALTER_CREDENTIALS, "AlterUserScramCredentials", versions=(0, 0), records=[CLIENT_CHANGE])
def handle_alter(call: Call) -> None:
    """Set or delete one credential of each user."""
    changes = (*call.request.deletions, *call.request.upsertions)
    times, by_user = Counter(change.name for change in changes), {change.name: change for change in changes}
    requests = {user: _error(call, change, times[user]) or _request(call, change) for user, change in by_user.items()}
    call.ask_all(requests, _respond_alter, by_user)


def _stored(change: Message) -> Stored | None:
    return None if change.get("salt") is None else Stored(change.iterations, int(change.salt))


def _error(call: Call, change: Message, times: int) -> Refusal | None:
    stored = _stored(change)
    if not call.may("ALTER"):
        return Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)
    if not change.name:
        return Refusal(_UNACCEPTABLE, "the user has no name")
    if change.mechanism not in _MECHANISMS:
        return Refusal("UNSUPPORTED_SASL_MECHANISM", "there is no such SCRAM mechanism")
    if stored is None and (change.name, _MECHANISMS[change.mechanism]) not in call.context.credentials:
        return Refusal(_NOT_FOUND, "the user has no such credential")
    if stored is not None and not MIN_ITERATIONS <= stored.iterations <= MAX_ITERATIONS:
        return Refusal(_UNACCEPTABLE, f"the iterations must be {MIN_ITERATIONS} to {MAX_ITERATIONS}")
    return Refusal(_DUPLICATE, "a request can change only one credential of a user") if times > 1 else None


def _request(call: Call, change: Message) -> AdminRequest:
    """Return the model's request that sets or deletes a SCRAM credential.

    It is sent as the administrator, because the model would also demand the right to alter quotas.
    """
    stored = _stored(change)
    arguments = {
        "resource_type": "user",
        "resource_name": quote(change.name, safe=""),
        "key": _MECHANISMS[change.mechanism],
        "value": stored and f"credential {stored.serial}",
    }
    return AdminRequest("alter-client", arguments, call.context.config.administrator)


def _respond_alter(call: Call, responses: dict[str, Any], changes: dict[str, Message]) -> None:
    for user, change in changes.items():
        if responses[user].error is None:
            key, stored = (user, _MECHANISMS[change.mechanism]), _stored(change)
            call.context.credentials.pop(key, None)
            if stored is not None:
                call.context.credentials[key] = stored
    call.respond(results=[{"user": user, **error_values(response)} for user, response in responses.items()])
