"""Every request of the drivers with its response, in short. The history has only those that a rule needs.

A driver is a small program that exercises the client library under test. The gateway, through which its requests enter
the simulated cluster, calls the `Transcript` for each request and response, and when a connection ends.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.wire.broker.api import RequestFrame, ResponseFrame
from fencepost.harness.wire.broker.shared import Session
from fencepost.harness.wire.execution import WireExecution
from fencepost.histories.vocabulary import AppCommit, AppFetch, AppProduce, AppRequest

CLOSED = "no response; the connection was closed"


@dataclass(slots=True, eq=False)
class Exchange:
    """One request of the library, with its response.

    api: Kafka's name.
    ended_us: None while it has no response.
    errors: the codes in the response, or `CLOSED`.
    events: what it has added to the history.
    coordinator: the answer to FindCoordinator.
    """

    session: Session
    api: str
    version: int
    sent_us: int
    events: list[AppRequest]
    ended_us: int | None = None
    errors: list[str] = field(default_factory=list)
    coordinator: int | None = None

    @property
    def is_progress(self) -> bool:
        """Whether the request has written, read or committed something."""
        has_succeeded = self.ended_us is not None and not self.errors
        return has_succeeded and any(isinstance(event, AppProduce | AppFetch | AppCommit) for event in self.events)


class Transcript:
    """Records each request of a client library, with its response.

    exchanges: in the order of their requests.
    """

    def __init__(self, execution: WireExecution) -> None:
        self.exchanges: list[Exchange] = []
        self._execution = execution
        self._open: dict[Session, dict[RequestFrame, Exchange]] = {}
        self._taken = 0
        execution.gateway.observers.append(self)

    def on_request(self, frame: RequestFrame) -> None:
        events, now_us = self._new_events(frame.session), self._execution.cluster.now_us
        if not frame.is_own:
            self.exchanges.append(Exchange(frame.session, frame.api.title, frame.header.version, now_us, events))
            self._open.setdefault(frame.session, {})[frame] = self.exchanges[-1]

    def on_response(self, response: ResponseFrame) -> None:
        frame = response.request
        events, exchange = self._new_events(frame.session), self._open.get(frame.session, {}).pop(frame, None)
        if exchange is not None:
            exchange.ended_us = self._execution.cluster.now_us
            exchange.events += events
            exchange.errors = list(dict.fromkeys(_errors(response.values)))
            if exchange.api == "FindCoordinator" and not exchange.errors:
                exchange.coordinator = response.values.get("node_id")

    def abandon(self, session: Session) -> None:
        """Mark the unanswered requests of a closed connection as ended."""
        events = self._new_events(session)
        for exchange in self._open.pop(session, {}).values():
            exchange.ended_us, exchange.errors = self._execution.cluster.now_us, [CLOSED]
            # A request and its completion have the same `process` in the history.
            processes = {event.process for event in exchange.events}
            exchange.events += [event for event in events if event.process in processes]

    def _new_events(self, session: Session) -> list[AppRequest]:
        """Return the events that the history has got for this connection since the last request or response."""
        events, taken = self._execution.recorder.events, self._taken
        self._taken = len(events)
        return [
            event for event in events[taken:] if isinstance(event, AppRequest) and event.connection == session.number
        ]


def _errors(values: Any) -> Iterator[str]:
    for name, value in values.items():
        if name.endswith("error_code") and value:
            yield str(value)
        elif isinstance(value, list) and value and isinstance(value[0], dict):
            for entry in value:
                yield from _errors(entry)
