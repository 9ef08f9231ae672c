"""The fetch sessions as their clients know them.

An incremental fetch may list no partition at all. But faults, sweeps and the history of real brokers need to know what
it reads, some of them before it has reached the broker.
"""

from fencepost.harness.wire.broker.api import RequestFrame, ResponseFrame
from fencepost.harness.wire.broker.fetch_sessions import NOT_FOUND, Wanted, is_incremental, wanted_by
from fencepost.harness.wire.broker.shared import Session
from fencepost.harness.wire.codec.reader import Message

_FETCH = "Fetch"


class ClientSessions:
    """An observer of the gateway. It gives each Fetch request the field `wanted`, with all of its partitions."""

    def __init__(self) -> None:
        #: By the broker and the id of the session. A session can go on over a new connection.
        self._wanted: dict[tuple[int, int], Wanted] = {}

    def complete(self, title: str, request: Message, broker_id: int) -> None:
        """Add the field to a request that has been decoded, if it is a Fetch."""
        if title == _FETCH:
            earlier = self._wanted.get((broker_id, request.session_id)) if is_incremental(request) else None
            request.wanted = wanted_by(request, earlier)

    def on_request(self, frame: RequestFrame) -> None:
        if frame.api.title == _FETCH and (key := _key_of(frame)) in self._wanted:
            if is_incremental(frame.message):
                self._wanted[key] = frame.message.wanted
            else:
                del self._wanted[key]

    def on_response(self, response: ResponseFrame) -> None:
        frame, values = response.request, response.values
        if frame.api.title != _FETCH:
            return
        if values.get("error_code") == NOT_FOUND:
            self._wanted.pop(_key_of(frame), None)
        elif values.get("session_id") and not is_incremental(frame.message):
            self._wanted[frame.session.broker_id, values["session_id"]] = frame.message.wanted

    def abandon(self, session: Session) -> None:
        """A fetch session outlives its connection."""


def _key_of(frame: RequestFrame) -> tuple[int, int]:
    return frame.session.broker_id, frame.message.get("session_id", 0)
