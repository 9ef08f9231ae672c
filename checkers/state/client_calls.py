"""The operations of Kafka's clients, each with its completion."""

from collections import defaultdict
from functools import cached_property
from typing import Any, Generic, NamedTuple, TypeVar

from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.spans import Span
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK
from fencepost.histories.header import OPERATORS_PROCESS, Header

#: A type parameter would be inferred as invariant, because of `_replace`.
K = TypeVar("K", bound=ev.KafkaOperation, covariant=True)


class ClientCall(NamedTuple, Generic[K]):  # noqa: UP046
    """One operation. While it is open, `answer` is its invocation too.

    client: the node id of its client. None for the nemesis, and if the header has no clients.
    """

    asked: K
    answer: K
    client: int | None

    @property
    def span(self) -> Span:
        """The time from its invocation to its completion."""
        return Span(self.asked.time_us, self.answer.time_us)

    @property
    def is_ok(self) -> bool:
        return self.answer.type == OK

    @property
    def has_failed(self) -> bool:
        """Whether it has certainly had no effect."""
        return self.answer.type == FAIL

    @property
    def may_act_later(self) -> bool:
        """Whether it is open, or an attempt has got no definite answer."""
        return self.answer.type == INVOKE or self.answer.may_act_later


class ClientCalls:
    """Pairs the clients' events. Ask only when the history has ended."""

    def __init__(self, header: Header, events: EventIndex) -> None:
        self._clients, self._events = header.clients, events
        self._found: dict[tuple[type, ...], list[ClientCall[Any]]] = {}

    def of[K: ev.KafkaOperation](self, *kinds: type[K]) -> list[ClientCall[K]]:
        """Return the operations of these kinds, in the order of their last events."""
        if kinds not in self._found:
            found = [call for kind, calls in self._by_kind.items() if issubclass(kind, kinds) for call in calls]
            self._found[kinds] = sorted(found, key=lambda call: call.answer.index)
        return list(self._found[kinds])

    @cached_property
    def _by_kind(self) -> dict[type, list[ClientCall[Any]]]:
        calls: dict[type, list[ClientCall[Any]]] = defaultdict(list)
        invoked: dict[tuple[int, str], ev.KafkaOperation] = {}
        for event in self._events.all(ev.KafkaOperation):
            if event.type == INVOKE:
                invoked[event.process, event.f] = event
            elif (asked := invoked.pop((event.process, event.f), None)) is not None:
                calls[type(event)].append(ClientCall(asked, event, self._client_of(event)))
        for asked in invoked.values():
            calls[type(asked)].append(ClientCall(asked, asked, self._client_of(asked)))
        return calls

    def _client_of(self, event: ev.KafkaOperation) -> int | None:
        is_known = self._clients and event.process < OPERATORS_PROCESS
        return self._clients[event.process % len(self._clients)] if is_known else None
