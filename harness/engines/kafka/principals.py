"""Gives each client a principal of its own, as in the model: `User:client0` and so on.

A second listener of each broker takes the user from the client's address (`ClientPrincipals.java`). Servers,
administration and the final reads use the first one, where everybody is a super user.
"""

from collections.abc import Mapping

from fencepost.harness.engines.servers.node_settings import AUTHORIZER, given_settings
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.workload import Op

CLIENTS_PORT = 9094
IS_OPEN = "allow.everyone.if.no.acl.found"
_DENIED_GROUP = "denied"
_STEP_US = 500_000


def principals_of(spec: RunSpec) -> list[str]:
    """Return the clients' principals; none if all are super users.

    They are, where the authorizer denies what no ACL allows, unless the workload creates ACLs.
    """
    settings = given_settings(spec)
    has_acls = any(operation.f == "create-acl" for operation in spec.operations)
    has_users = settings.get(AUTHORIZER) and (settings.get(IS_OPEN, "").lower() == "true" or has_acls)
    return [f"User:client{index}" for index in range(spec.shape.clients)] if has_users else []


def with_principals(identity: Mapping[str, str], address: str, is_broker: bool) -> dict[str, str]:
    """Return a server's listeners, with that of the clients. A controller reads the principals that are forwarded."""
    settings = {**identity, "principal.builder.class": "fencepost.kafka.ClientPrincipals"}
    if is_broker:
        settings["listeners"] += f",CLIENTS://{address}:{CLIENTS_PORT}"
        protocols = identity.get("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT")
        settings["listener.security.protocol.map"] = f"{protocols},CLIENTS:PLAINTEXT"
    return settings


def denial(at_us: int, topic: str) -> list[Op]:
    """Return an ACL that denies client 0 a group that nobody else uses, and that client's fetch of its offsets.

    Random denials are rare in a short run, and without one a broker that allows everything would pass.
    """
    acl = Op(key=f"group:{_DENIED_GROUP}", principal="User:client0", operation="ALL", permission="DENY")
    fetch = Op("fetch-offsets", group=_DENIED_GROUP, partitions=[(topic, 0)])
    steps = (Op("create-acl", retry=True) | acl, fetch, fetch, fetch)
    return [step | Op(at_us=at_us + at * at * _STEP_US, client=0, queue="denial") for at, step in enumerate(steps)]
