"""Follows the fetch sessions (KIP-227) of real clients, to know all partitions that each Fetch request reads.

An incremental fetch lists only what has changed, which may be no partition at all. But a fault that waits for a fetch
of one topic must know them before the request reaches the broker, and a real broker's sessions cannot be looked into.

The gateway, which carries the clients' requests into the simulation, shows this class each request and response.
`Wanted` maps each partition to what is asked of it, and `wanted_by` applies a request's changes to that. A `Session`,
as in `frame.session`, is a TCP connection and not a fetch session.
"""

from fencepost.harness.wire.broker.api import RequestFrame, ResponseFrame
from fencepost.harness.wire.broker.fetch_sessions import NOT_FOUND, Wanted, is_incremental, wanted_by
from fencepost.harness.wire.broker.shared import Session
from fencepost.harness.wire.codec.reader import Message

_FETCH = "Fetch"


class ClientSessions:
    """Tracks the clients' fetch sessions at the gateway.

    It gives each Fetch request the field `wanted`, with all of its partitions.
    """

    def __init__(self) -> None:
        #: By the broker and the id of the session. A session can go on over a new connection.
        self._wanted: dict[tuple[int, int], Wanted] = {}

    def complete(self, title: str, request: Message, broker_id: int) -> None:
        """Add the field `wanted` to a request that has been decoded, if it is a Fetch."""
        if title == _FETCH:
            earlier = self._wanted.get((broker_id, request.session_id)) if is_incremental(request) else None
            request.wanted = wanted_by(request, earlier)

    def on_request(self, frame: RequestFrame) -> None:
        if frame.api.title == _FETCH and (key := _key_of(frame)) in self._wanted:
            if is_incremental(frame.message):
                self._wanted[key] = frame.message.wanted
            else:
                del self._wanted[key]  # a full fetch closes the session that it names

    def on_response(self, response: ResponseFrame) -> None:
        frame, values = response.request, response.values
        if frame.api.title != _FETCH:
            return
        if values.get("error_code") == NOT_FOUND:
            self._wanted.pop(_key_of(frame), None)
        elif values.get("session_id") and not is_incremental(frame.message):
            # The broker has opened a new session for this full fetch.
            self._wanted[frame.session.broker_id, values["session_id"]] = frame.message.wanted

    def abandon(self, session: Session) -> None:
        """Do nothing when a connection ends: a fetch session outlives its connection."""


def _key_of(frame: RequestFrame) -> tuple[int, int]:
    return frame.session.broker_id, frame.message.get("session_id", 0)
