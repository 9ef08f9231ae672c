"""Finds the requests that the ACLs have refused. Many clients only log that, and then do nothing.

The *gateway* passes the requests of real clients to the simulated brokers, and shows each request and response to its
observers. This one collects a few refusals, so that the result can name them.
"""

from collections.abc import Iterator, Mapping

from fencepost.harness.wire.broker.api import RequestFrame, ResponseFrame
from fencepost.harness.wire.broker.shared import Session

_MOST_LINES = 5


class Denials:
    """Collects the authorization errors in the responses that pass the gateway.

    lines: the first different refusals, in words for the user.
    """

    def __init__(self) -> None:
        self.lines: dict[str, None] = {}

    def on_request(self, frame: RequestFrame) -> None:
        """Do nothing: only responses show a refusal."""

    def abandon(self, session: Session) -> None:
        """Do nothing: only responses show a refusal."""

    def on_response(self, response: ResponseFrame) -> None:
        """Note the errors of authorization in any part of the response."""
        request = response.request
        for error in _errors_in(response.values):
            if error.endswith("_AUTHORIZATION_FAILED") and len(self.lines) < _MOST_LINES:
                self.lines[f"{request.api.title} of {request.session.principal} got {error}; check its ACLs"] = None


def _errors_in(value: object) -> Iterator[str]:
    if isinstance(value, Mapping):
        if isinstance(error := value.get("error_code"), str):
            yield error
        value = list(value.values())
    if isinstance(value, list | tuple):
        for part in value:
            yield from _errors_in(part)
