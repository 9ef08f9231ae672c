"""SaslHandshake (17) and SaslAuthenticate (36). The vault has checked each token, and left its outcome in its place.

The vault holds the passwords, outside the simulation, so that no recording has one. A call is one request at a
simulated broker, and `login` the state of its connection's login.

`login.wanted` is the mechanism of the last handshake. `login.mechanism` is set by the first success, so with it a login
is a re-authentication (KIP-368). `refuse` notes a reason for the user, sends any response, and disconnects.
"""

from fencepost.harness.wire.broker.api import api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.login import ILLEGAL_SASL_STATE, begin_session, refuse
from fencepost.harness.wire.broker.shared import Login, LoginStage
from fencepost.harness.wire.security.mechanisms import MECHANISMS, OAUTHBEARER, LoginOutcome
from fencepost.harness.wire.security.vault import AUTHENTICATE, HANDSHAKE, read_outcome
from fencepost.histories.text import flags
from fencepost.histories.vocabulary import AppLogin, LoginError
from fencepost.nemesis.kinds.protocol import RefuseLogin

_FAILED = "SASL_AUTHENTICATION_FAILED"
_INVALID_TOKEN = '{"status":"invalid_token"}'
_TOKEN_ADVICE = {
    LoginError.EXPIRED: "the client's token had expired; it must get a new one in time",
    LoginError.INVALID: "the client's token was not valid; it must get one from FENCEPOST_TOKEN_URL",
}
#: Kafka takes one new login a second from a connection. A session that is shorter than two would not allow that.
_RENEWAL_INTERVAL_US = 1_000_000


@api(HANDSHAKE, "SaslHandshake", versions=(0, 1), records=[])
def handle_handshake(call: Call) -> None:
    """Begin a login, or a new one for a session that has a lifetime."""
    login, mechanism = call.frame.session.login, call.request.mechanism
    offered = call.context.vault.mechanisms
    option = flags.OAUTH if mechanism == OAUTHBEARER else flags.USER_AND_PASSWORD
    if login.step == LoginStage.DONE and not _may_renew(login, call.node.now_us):
        if not offered:
            call.context.refuse_client("the client uses SASL; add " + option)
        call.respond(error_code=ILLEGAL_SASL_STATE)
    elif mechanism not in offered:
        why = f"the client asked for the SASL mechanism {mechanism!r:.30}; use {', '.join(offered)}"
        if mechanism in (*MECHANISMS, OAUTHBEARER):
            why = f"{why}, or add " + option
        refuse(call, why, error_code="UNSUPPORTED_SASL_MECHANISM", mechanisms=offered)
    else:
        if login.step == LoginStage.DONE:
            login.renewed_us = call.node.now_us
        login.step, login.wanted = LoginStage.AUTHENTICATE, mechanism
        call.respond(mechanisms=offered)


def _may_renew(login: Login, now_us: int) -> bool:
    if login.expires_us is None:
        return False
    is_short = login.expires_us - login.began_us < 2 * _RENEWAL_INTERVAL_US
    return is_short or login.renewed_us is None or now_us - login.renewed_us >= _RENEWAL_INTERVAL_US


@api(AUTHENTICATE, "SaslAuthenticate", versions=(0, 2), records=[])
def handle_authenticate(call: Call) -> None:
    """Answer one token. After SaslHandshake version 0 the answer is a bare token, and a failure has none."""
    session = call.frame.session
    login, (outcome, is_bare) = session.login, read_outcome(call.request.auth_bytes)
    if login.step == LoginStage.DONE:
        message = "SaslAuthenticate request received after successful authentication"
        call.respond(error_code=ILLEGAL_SASL_STATE, error_message=message)
    elif login.mechanism not in ("", login.wanted):
        refuse(call, f"it logged in with {login.mechanism}, and then with {login.wanted}")
    elif login.is_token_refused:
        _fail(call, None, _INVALID_TOKEN, is_bare)
    elif outcome.has_failed or (outcome.repeats_nonce and call.context.release.demands_equal_nonce):
        _fail(call, _why(outcome, login.wanted), outcome.message, is_bare)
    elif (error := _login_error(call, outcome)) is not None:
        _refuse_credentials(call, outcome, error, is_bare)
    elif outcome.is_complete and login.mechanism and session.principal != f"User:{outcome.user}":
        change = f"from {session.principal.replace(':', '.', 1)}: User.{outcome.user}"
        message = f"Cannot change principals during re-authentication {change}"
        _fail(call, "it logged in again as another user", message, is_bare)
    else:
        lifetime_us = 0
        if outcome.is_complete:
            session.principal, login.mechanism = f"User:{outcome.user}", login.wanted
            lifetime_us = begin_session(call, _token_left_us(call, outcome))
            _observe(call, outcome, None)
        answer = call.context.vault.answer(session.number)
        call.respond(auth_bytes=answer, session_lifetime=lifetime_us // 1000, _is_bare=is_bare)


def _token_left_us(call: Call, outcome: LoginOutcome) -> int | None:
    if outcome.expires_ms is None:
        return None
    return 1000 * (outcome.expires_ms - call.context.real_ms(call.node.now_us))


def _login_error(call: Call, outcome: LoginOutcome) -> LoginError | None:
    """Return why a well-formed message is refused. A fault hits only a login that would have succeeded."""
    if outcome.is_bad_token:
        return LoginError.INVALID
    if (left_us := _token_left_us(call, outcome)) is not None and left_us <= 0:
        return LoginError.EXPIRED
    if outcome.is_complete and (fault := next(call.hitting(RefuseLogin.name), None)) is not None:
        fault.meet()
        return LoginError.INJECTED
    return None


def _refuse_credentials(call: Call, outcome: LoginOutcome, error: LoginError, is_bare: bool) -> None:
    """Refuse a login with wrong credentials.

    An OAuth token is refused in two rounds: the client gets a status, confirms that, and then gets the error.
    """
    login = call.frame.session.login
    if login.wanted != OAUTHBEARER:
        _fail(call, None, None, is_bare)
        return
    if error in _TOKEN_ADVICE:
        call.context.refuse_client(_TOKEN_ADVICE[error])
    login.is_token_refused = True
    _observe(call, outcome, error)
    call.respond(auth_bytes=_INVALID_TOKEN.encode(), _is_bare=is_bare)


def _fail(call: Call, why: str | None, message: str | None, is_bare: bool) -> None:
    login = call.frame.session.login
    stage = "re-authentication" if login.mechanism else "authentication"
    general = f"Authentication failed during {stage} due to invalid credentials with SASL mechanism {login.wanted}"
    response = {} if is_bare else {"error_code": _FAILED, "error_message": message or general}
    refuse(call, why, **response)


def _observe(call: Call, outcome: LoginOutcome, error: LoginError | None) -> None:
    session = call.frame.session
    if session.login.wanted == OAUTHBEARER:
        value = {"instance": session.instance, "connection": session.number, "left_us": _token_left_us(call, outcome)}
        call.node.observe(AppLogin.F, None, value, error and error.value)


def _why(outcome: LoginOutcome, mechanism: str) -> str:
    if mechanism == OAUTHBEARER:
        return f"a login with {mechanism} was malformed, or its authorization id was not the token's subject"
    if outcome.user is None:
        return f"a login with {mechanism} named no user of the cluster; check the client's user name and " + flags.USER
    if outcome.repeats_nonce:
        return (
            f"the client repeats its nonce in {mechanism}, which Kafka 4 refuses; if it uses librdkafka, "
            "upgrade that to 2.6.1 or later"
        )
    return (
        f"the login of {outcome.user!r:.60} with {mechanism} was refused; check the client's password and " + flags.USER
    )
