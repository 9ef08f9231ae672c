"""The logins of a real application with OAuth. No event has a token."""

from enum import StrEnum

from fencepost.histories.vocabulary.declaration import Declared, Section

#: The dependency that issues the tokens. The name of a user's own cannot have a hyphen.
TOKEN_ENDPOINT = "token-endpoint"


class LoginError(StrEnum):
    """Why a broker has refused a token."""

    EXPIRED = "expired"
    INVALID = "invalid"
    INJECTED = "injected"


class AppLogin(Declared, f="app-login", section=Section.APPLICATIONS):
    """A broker accepted or refused an OAuth token.

    After a refusal, `error` is `expired`, `invalid`, or `injected` if a fault caused it. `left_us` is the time until
    the token expires.
    """

    instance: int
    connection: int
    left_us: int | None
