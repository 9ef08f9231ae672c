"""The base class of the checkers that compare a coordinator with the requests that it got and its responses."""

from collections import defaultdict
from typing import Any, ClassVar, Generic, TypeVar

from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

R = TypeVar("R", ev.GroupRequest, ev.TxnRequest)


class ExchangeChecker(BaseChecker, Generic[R]):
    """Matches responses and decisions with requests. A subclass calls `opened`, `closed` and `stopped`."""

    #: The observation of the requests. A history without it is not checked.
    request_f: ClassVar[str]

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return cls.request_f in (header.get("observations") or ())

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: node -> number -> a request that it has not answered; node -> its last request
        self.open: dict[int, dict[int, R]] = defaultdict(dict)
        self._latest: dict[int, R] = {}

    def opened(self, request: R) -> None:
        """Note that a request has arrived."""
        self.open[request.node][request.request] = self._latest[request.node] = request

    def closed(self, response: ev.Exchange) -> R:
        """Return the request of a response."""
        return self.open[response.node].pop(response.request)

    def stopped(self, node: int) -> None:
        """Forget the requests of a process that has ended."""
        self.open.pop(node, None)

    def handled_at(self, event: Event) -> R | None:
        """Return the request about the event's key whose handler was running, or None if a timer caused the event."""
        request = self._latest.get(event.node or 0)
        return request if request is not None and (request.time_us, request.key) == (event.time_us, event.key) else None
