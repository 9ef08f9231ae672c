"""The messages of a run as a `Trace`, by which a violation is explained as in the model.

A step is one moment of an exchange, or an event that no message has shown. Only certain causes are kept: a message is
read because it was written, a request is answered because it was read, and an ISR is written because it was proposed.
"""

import re
from collections import namedtuple
from collections.abc import Collection, Mapping
from functools import cache
from typing import Any, NamedTuple

from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.harness.engines.kafka.evidence.messages import Body, Exchange, Moment, Part, Place, parts_of
from fencepost.harness.results.analysis.causes.trace import START, Message, Trace
from fencepost.harness.results.analysis.history_index import record_partition
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

#: Later moments are not kept. An exchange has four.
MOST_MOMENTS = 500_000
#: The model's names of fields, where Kafka's classes have others.
_NAMES = {"errorCode": "error", "groupId": "group", "isKRaftController": "is_kraft_controller"}
#: Fields that have a place of their own in a message's content.
_PLACES = (
    "assignment",
    "topics",
    "responses",
    "topicStates",
    "partition",
    "partitionIndex",
    "index",
    "newIsrWithEpochs",
)


class Seen(NamedTuple):
    """A moment of an exchange, with the indexes of the events that it has shown."""

    exchange: Exchange
    moment: Moment
    time_us: int
    events: range


class WireTrace(Trace):
    """The exchanges of the APIs that the evidence reads.

    keys: the partitions that the violation is about. A message that names one of them is reduced to those.
    """

    is_complete = False

    def __init__(self, seen: list[Seen], events: list[Event], metadata: MetadataView, keys: Collection[str]) -> None:
        super().__init__()
        self._metadata, self._keys = metadata, keys
        self._causes: dict[int, int] = {}
        #: The unanswered proposals: (controller, partition, ISR) -> the request.
        self._proposals: dict[tuple[int, str, frozenset[int]], Message] = {}
        #: The newest message of each exchange, by its number.
        self._newest: dict[int, Message] = {}
        for exchange, moment, time_us, shown in seen:
            for event in events[self.event_count : shown.start]:
                self._take_event(event)
            self._times_us.append(time_us)
            self._take(exchange, moment, time_us)
            for event in events[shown.start : shown.stop]:
                self.feed(event)

    def _scheduled_by(self, step: int) -> int:
        return self._causes.get(step, START)

    def _take_event(self, event: Event) -> None:
        self._times_us.append(event.time_us)
        self.feed(event)
        if isinstance(event, ev.MetadataWrite):
            for _, record in event.records:
                written = event.node, record_partition(record) or "", frozenset(record.get("isr") or ())
                if written in self._proposals:
                    self._causes[self._step] = self._proposals[written].read_step

    def _take(self, exchange: Exchange, moment: Moment, time_us: int) -> None:
        if moment in (Moment.REQUEST_READ, Moment.RESPONSE_READ):
            message = self._arrivals[self._step] = self._newest[exchange.number]
            message.arrived_us, message.arrived_step = time_us, self._step
            self._read(message)
            for part in getattr(message.content, "partitions", ()):
                if hasattr(part, "new_isr"):
                    proposal = message.destination, f"{part.topic}-{part.partition}", frozenset(part.new_isr)
                    self._proposals[proposal] = message
            return
        if moment is Moment.REQUEST_WRITTEN:
            content = self._content(f"{exchange.api}Request", exchange.request)
            message = Message(exchange.client, exchange.server, content, time_us, self._step)
        else:
            request, content = (
                self._newest[exchange.number],
                self._content(f"{exchange.api}Response", exchange.response),
            )
            message = Message(exchange.server, exchange.client, content, time_us, self._step, request)
            self._causes[self._step] = request.read_step
            self._proposals = {proposal: other for proposal, other in self._proposals.items() if other is not request}
        self._newest[exchange.number] = message
        self.messages.append(message)

    def _content(self, name: str, body: Body) -> tuple[Any, ...]:
        """Return a request or a response with the field names of the model's messages."""
        parts = [self._partition(place, part) for place, part in parts_of(body)]
        chosen = [part for part in parts if f"{part['topic']}-{part['partition']}" in self._keys] or parts
        partitions = {"partitions": tuple(_named("Partition", part) for part in chosen)}
        return _named(name, _fields(body) | (partitions if parts or "topicStates" in body else {}))

    def _partition(self, place: Place, part: Part) -> dict[str, Any]:
        is_created = place.topic_id in self._metadata.created
        topic = place.topic or (self._metadata.name_of(place.topic_id) if is_created else place.topic_id)
        members = [member["brokerId"] for member in part.get("newIsrWithEpochs", ())]
        return {"topic": topic, "partition": place.index, **_fields(part), **({"new_isr": members} if members else {})}


def _fields(fields: Mapping[str, Any]) -> dict[str, Any]:
    plain = (name for name, value in fields.items() if name not in _PLACES and not _is_nested(value))
    return {_field_name(name): fields[name] for name in plain}


def _is_nested(value: object) -> bool:
    return isinstance(value, dict) or (isinstance(value, list) and any(isinstance(item, dict) for item in value))


@cache
def _field_name(name: str) -> str:
    return _NAMES.get(name) or re.sub("[A-Z]", lambda capital: "_" + capital[0].lower(), name)


def _named(name: str, fields: Mapping[str, Any]) -> tuple[Any, ...]:
    values = (tuple(value) if isinstance(value, list) else value for value in fields.values())
    return _class(name, tuple(fields))(*values)


@cache
def _class(name: str, fields: tuple[str, ...]) -> type[tuple[Any, ...]]:
    return namedtuple(name, fields)  # the fields differ between APIs and releases
