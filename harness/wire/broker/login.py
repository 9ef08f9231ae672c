"""Which requests a connection may send in each state of its login (SaslServerAuthenticator, KIP-368).

A call is one request at a simulated broker. A login has the steps ApiVersions, SaslHandshake and SaslAuthenticate, and
is then done. The fault `ExpireLogin` shortens its lifetime; `meet` notes that the fault has had an effect.
"""

from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.shared import LoginStage
from fencepost.harness.wire.codec.schemas import RESPONSE, schema
from fencepost.harness.wire.security.vault import API_VERSIONS, AUTHENTICATE, HANDSHAKE
from fencepost.histories.text import flags
from fencepost.nemesis.kinds.protocol import ExpireLogin, RefuseLogin

ILLEGAL_SASL_STATE = "ILLEGAL_SASL_STATE"
#: The default of connection.failed.authentication.delay.ms.
_FAILURE_DELAY_US = 100_000


def admit(call: Call) -> None:
    """Pass a request to its handler if the connection's login allows it. Otherwise close the connection."""
    login, api = call.frame.session.login, call.frame.api
    if login.step == LoginStage.DONE:
        # Without SASL there is no mechanism, and nothing expires. An expired login may still be renewed.
        is_renewal = api.key == HANDSHAKE and login.expires_us is not None
        if login.mechanism and not is_renewal and _has_expired(call):
            call.hang_up()
        else:
            api.handle(call)
    elif login.step == LoginStage.AUTHENTICATE and api.key != AUTHENTICATE:
        why = f"it sent {api.title} in the middle of its login"
        if any(field.name == "error_code" for field in schema(api.name, call.version, RESPONSE).fields):
            refuse(call, why, error_code=ILLEGAL_SASL_STATE)
        else:
            refuse(call, why)
    elif (
        login.step == LoginStage.AUTHENTICATE
        or api.key == HANDSHAKE
        or (api.key == API_VERSIONS and login.step == LoginStage.VERSIONS)
    ):
        api.handle(call)
    elif api.key in (API_VERSIONS, AUTHENTICATE):
        refuse(call, f"it sent {api.title} where SaslHandshake was due")
    else:
        option = flags.USER if call.context.vault.issuer is None else flags.OAUTH
        refuse(call, "the client does not use SASL; set its security.protocol and credentials, or remove " + option)


def refuse(call: Call, why: str | None, **response: object) -> None:
    """End a login and its connection, after this response if there is one.

    why: for the user; None if that is noted already, or if a fault is the reason.
    """
    if why is not None:
        call.context.refuse_client(why)
    call.frame.session.is_closed = True
    if response:
        call.node.schedule(_FAILURE_DELAY_US, call.run, _respond_and_close, response)
    else:
        call.hang_up()


def _respond_and_close(call: Call, response: dict[str, object]) -> None:
    call.respond(**response)
    call.hang_up()


def begin_session(call: Call, token_left_us: int | None) -> int:
    """Note that a login has succeeded. Return its lifetime in microseconds, or 0 if it has none.

    token_left_us: the time until its OAuth token expires.
    """
    session = call.frame.session
    login, faults = session.login, list(call.faults.hitting(session, ExpireLogin.name))
    if login.expires_us is not None:  # the client has logged in again, which is what the fault tests
        for fault in faults:
            fault.meet()
    lifetimes_us = [fault.fault.delay_us or ExpireLogin.lifetime_us for fault in faults]
    lifetimes_us.append(1000 * int(call.context.properties["connections.max.reauth.ms"]))
    lifetimes_us.append(token_left_us or 0)
    lifetime_us = min((max(1000, lifetime_us) for lifetime_us in lifetimes_us if lifetime_us > 0), default=0)
    login.step, login.began_us = LoginStage.DONE, call.node.now_us
    login.expires_us = login.began_us + lifetime_us if lifetime_us else None
    return lifetime_us


def _has_expired(call: Call) -> bool:
    """Whether the login's lifetime is over, or a fault has begun since it and ends it unannounced."""
    session = call.frame.session
    login, faults = session.login, list(call.faults.hitting(session, ExpireLogin.name))
    is_late = login.expires_us is not None and call.node.now_us > login.expires_us
    if is_late:
        call.context.refused["its session had expired, and the client had not logged in again (KIP-368)"] += 1
    ending = [fault for fault in faults if is_late or login.began_us < fault.began_us]
    for fault in ending:
        fault.meet()
    is_revoked = any(login.began_us < fault.began_us for fault in call.hitting(RefuseLogin.name))
    return is_late or bool(ending) or is_revoked
