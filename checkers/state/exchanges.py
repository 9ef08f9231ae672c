"""Matches the responses and the decisions of coordinators with the requests that they got.

The rules for group and transaction coordinators ask here which request a response answers, or which one caused a change
of state. A request and its response have the same number in their field `request`, and their `key` is the group or the
transactional id. A simulated handler takes no time, so what it does has the time of its request.
"""

from collections import defaultdict
from typing import Any

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event


class Exchanges(EventRouter):
    """Pairs the requests that coordinators receive with their responses.

    answered: the request of the last response, which is a `GroupRequest` or a `TxnRequest` like that response.
    """

    def __init__(self, is_tapped: bool = False) -> None:
        self._is_tapped = is_tapped
        self.answered: Any = None
        #: node -> number -> a request that its process has not answered; node -> its last request
        self._open: dict[int | None, dict[int, ev.Exchange]] = defaultdict(dict)
        self._latest: dict[int | None, ev.Exchange] = {}

    @handles()
    def _take_request(self, request: ev.GroupRequest | ev.TxnRequest) -> None:
        self._open[request.node][request.request] = self._latest[request.node] = request

    @handles()
    def _take_response(self, response: ev.GroupResponse | ev.TxnResponse) -> None:
        self.answered = self._open[response.node].pop(response.request)

    @handles()
    def _take_timeout(self, removal: ev.GroupMemberRemoved) -> None:
        """Note that a timer, and not the latest request, has removed a group member.

        After a pause, a timer can fire in the same instant as a request. The request's handler has ended by then.
        """
        if removal.why in ("session-timeout", "rebalance-timeout"):
            self._latest.pop(removal.node, None)

    @handles()
    def _take_stop(self, event: ev.NodeStopped) -> None:
        self._open.pop(event.node, None)

    def open_at[R: (ev.GroupRequest, ev.TxnRequest)](self, kind: type[R], node: int | None) -> list[R]:
        """Return the requests that the node has not answered."""
        return [request for request in self._open[node].values() if isinstance(request, kind)]

    def waiting[R: (ev.GroupRequest, ev.TxnRequest)](self, kind: type[R], node: int | None, key: str | None) -> list[R]:
        """Return the requests about a group or a transactional id that the node has not answered."""
        return [request for request in self._open[node].values() if isinstance(request, kind) and request.key == key]

    def handled_at[R: (ev.GroupRequest, ev.TxnRequest)](self, kind: type[R], event: Event) -> R | None:
        """Return the request about the event's key whose handler was running, or None if a timer caused the event.

        Whole Kafka does not show that; see `possible_causes`.
        """
        request = None if self._is_tapped else self._latest.get(event.node)
        if isinstance(request, kind) and (request.time_us, request.key) == (event.time_us, event.key):
            return request
        return None

    def possible_causes[R: (ev.GroupRequest, ev.TxnRequest)](self, kind: type[R], event: Event) -> list[R]:
        """Return the requests whose handler can have caused the event. On whole Kafka, that is any open one."""
        if self._is_tapped:
            return self.waiting(kind, event.node, event.key)
        return [request for request in [self.handled_at(kind, event)] if request is not None]
