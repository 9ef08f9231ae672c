"""Makes the first connection to an existing cluster, and explains why it fails.

kafka-python retries every error and then reports a timeout. So each address is first tried once by itself.
"""

import contextlib
from typing import NamedTuple

from kafka import KafkaAdminClient
from kafka import errors as library

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import FAILURES
from fencepost.harness.runtime.deadlines import within
from fencepost.histories.errors import InputError

_HANDSHAKE = "Handshake failed: "
_PROTOCOL = "does security.protocol in --command-config match this listener?"


class LoginRefused(InputError):
    """A broker has refused the user, the password or the SASL mechanism."""


class _Unusable(NamedTuple):
    """Why an address cannot be used.

    is_final: retrying is pointless.
    """

    error: InputError
    is_final: bool


def addresses(text: str) -> list[str]:
    """Parse --bootstrap-server. Raises InputError, in one line, unless each address is HOST:PORT."""
    listed = [part.strip() for part in text.split(",") if part.strip()]
    if "@" in text:
        raise InputError("--bootstrap-server: must be HOST:PORT; a user and a password belong in --command-config")
    for address in listed or [text]:
        host, _, port = address.rpartition(":")
        if not host or not port.isdecimal() or not 0 < int(port) < 65_536:
            raise InputError(f"--bootstrap-server {address}: must be HOST:PORT, such as localhost:9092")
    return listed


def connect(connector: Connector) -> KafkaAdminClient:
    """Return an admin client. Raises LoginRefused, or another InputError that names the failure in one line."""
    failures = []
    for address in connector.bootstrap:
        error = connector.first_error(address)
        if error is None:
            # This address works, so the others do not matter. Prepare the message in case the client still fails below.
            failures = [
                _Unusable(
                    InputError(
                        f"{address}: the broker accepts the connection, but sends no metadata; it may want a login, "
                        f"or be starting; {_PROTOCOL}"
                    ),
                    is_final=False,
                )
            ]
            break
        failures.append(_explained(address, error))
        if isinstance(failures[-1].error, LoginRefused):
            raise failures[-1].error
    if not all(failure.is_final for failure in failures):
        with contextlib.suppress(*FAILURES):
            return within(2 * connector.clients.default_api_timeout_us / 1_000_000, connector.administrator)
    # A definite cause says more than a timeout.
    raise max(failures, key=lambda failure: failure.is_final).error


def _explained(address: str, error: BaseException) -> _Unusable:
    text = str(error.args[0]) if error.args else ""
    if isinstance(error, library.SaslAuthenticationFailedError):
        return _Unusable(
            LoginRefused(
                f"{address}: the login was refused (SASL_AUTHENTICATION_FAILED); check sasl.mechanism, "
                "and the username and password in sasl.jaas.config"
            ),
            is_final=True,
        )
    if isinstance(error, library.UnsupportedSaslMechanismError):
        return _Unusable(
            LoginRefused(
                f"{address}: the login was refused (UNSUPPORTED_SASL_MECHANISM); set sasl.mechanism to one that this "
                "listener has"
            ),
            is_final=True,
        )
    if isinstance(error, library.IllegalSaslStateError):
        why = f"this listener takes no SASL login (ILLEGAL_SASL_STATE); {_PROTOCOL}"
    elif text.startswith(_HANDSHAKE) or "[SSL" in text:
        reason = text.removeprefix(_HANDSHAKE).partition(" (_ssl.c")[0]
        why = f"the TLS handshake failed ({reason}); check security.protocol and ssl.* in --command-config"
    elif isinstance(error, library.KafkaTimeoutError | library.RequestTimedOutError | TimeoutError):
        return _Unusable(
            InputError(f"{address}: no answer in time; is the address right, and {_PROTOCOL}"), is_final=False
        )
    elif isinstance(error, library.KafkaConnectionError | OSError) and "correlation id" not in text:
        return _Unusable(
            InputError(
                f"{address}: no Kafka broker answers ({text or 'connection closed'}); is the address right, and "
                f"{_PROTOCOL}"
            ),
            is_final=False,
        )
    else:
        why = (
            f"the client library, kafka-python, cannot decode the answer ({type(error).__name__}); is this a "
            f"Kafka broker, and {_PROTOCOL}"
        )
    return _Unusable(InputError(f"{address}: {why}"), is_final=True)
