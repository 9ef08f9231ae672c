"""The messages of a trace that can explain something: late ones, refused ones, repeated ones and rare ones."""

import re
from bisect import bisect_right
from collections.abc import Collection, Iterator, Sequence
from dataclasses import is_dataclass
from functools import cached_property
from typing import Any

from fencepost.harness.analysis.causes.trace import Message, Trace
from fencepost.harness.analysis.facts.controllers import deposed
from fencepost.harness.analysis.facts.past import CONTEXT, CONTRARY, UNUSUAL, Past, Remark, at, epoch_of, fields_of
from fencepost.harness.analysis.sentences import brief
from fencepost.histories.durations import rounded_duration, seconds
from fencepost.histories.event import Event

#: A message that is read later than this after it was sent is late. Without a fault it takes less than 1 ms.
_LATE_US = 50_000
#: Messages that flow all the time. One of them matters only if it is late or differs from the one before.
_STEADY = re.compile("Fetch|Heartbeat|Ping|^Metadata|^Produce|ApiVersions|Quorum|Vote|Connect|FindCoord|^Client|Watch")
#: Any broker may stand for election and register itself.
_OWN_ZNODES = re.compile("Create /(controller$|brokers/ids/)")
#: Fields that say little, and how many of the others are shown.
_UNSHOWN = re.compile(
    r"_us$|principal|directory|topic_id|^(topic|partition|name|xid|zxid|acl|live_.*|max_.*|is_kraft.*|is_new|offset|"
    r"(replica|broker|controller|candidate|voter)_id|log_start_offset|leader_recovery_state|offline_replicas)$")
_MAX_FIELDS = 8
#: The number of a node's latest requests that are searched for the one that it is handling.
_MAX_QUEUED = 50
_BULK = ("batches", "records", "values", "entries", "value", "stat", "live_leaders", "protocols", "protocol_type")


def _fields(content: Any) -> list[tuple[str, Any]]:
    names = getattr(content, "_fields", None) or (content.__dataclass_fields__ if is_dataclass(content) else ())
    return [(name, getattr(content, name)) for name in names]


def _leaves(content: Any, topics: Collection[str] | None = None, name: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the fields of a message, also the nested ones. With `topics`, leave out the parts about other topics."""
    if topics is not None and getattr(content, "topic", None) not in (None, *topics):
        return
    if hasattr(content, "path") and not hasattr(content, "error"):
        yield "", f"{type(content).__name__.removesuffix('Op')} {content.path}"
        yield from ((field, fact) for field, fact in _fields(content) if field == "version" and fact >= 0)
    elif fields := _fields(content):
        defaults = getattr(content, "_field_defaults", None) or {
            field: one.default for field, one in getattr(content, "__dataclass_fields__", {}).items()}
        for field, fact in fields:
            is_unset = fact is False and defaults.get(field) is False and not field.startswith(("is_", "should_"))
            if not is_unset and field not in _BULK:
                yield from _leaves(fact, topics, field)
    elif isinstance(content, tuple | list) and content and (
            _fields(content[0]) or (isinstance(content[0], tuple) and content[0] and _fields(content[0][0]))):
        if topics is None or getattr(content[0], "topic", None) in (None, *topics) or _fields(content[-1]):
            for item in content[:20]:
                yield from _leaves(item, topics, name)
    elif content is not None and name:
        yield name, content


def name_of(message: Message) -> str:
    """Return the name of a message as Kafka's protocol guide has it: "AlterPartition", "the Fetch response"."""
    content = getattr(message.content, "request", message.content)
    name = type(content).__name__.replace("FollowerFetch", "Fetch")
    if is_for_zookeeper(message):
        return "a " + name.removeprefix("Client").lower()
    if name == "AdminRequest":
        return f"the {content.operation} request"
    return f"the {name.removesuffix('Response')} response" if message.answers else name.removesuffix("Request")


def words_of(message: Message, topics: Collection[str]) -> str:
    """Return a message's name with its fields, as far as they are about the topics."""
    shown: dict[str, str] = {}
    leaves = list(_leaves(message.content, topics or None))
    for name, fact in [leaf for leaf in leaves if leaf[0] == "arguments"] or leaves:
        is_default = fact in ((), "", -1, {}) or (fact is False and name.startswith(("want_", "is_migr", "is_trans")))
        if is_default or _UNSHOWN.search(name) or (name == "broker_epoch" and is_control(message)):
            continue
        text = ("yes" if fact else "no") if isinstance(fact, bool) else brief(fact)
        if name == "new_isr":
            text = str([member[0] if isinstance(member, tuple) else member for member in fact])
        label = name.replace("_", " ") + (":" if isinstance(fact, bool) else "")
        if name in ("", "version", "arguments"):
            shown[f"{name}{len(shown)}"] = text.strip("[]") if name != "version" else f"if version {text}"
        elif shown.setdefault(name, f"{label} {text}") != f"{label} {text}" and name == "controller_epoch":
            shown["nested"] = f"the partition's {label} {text}"
    if getattr(message.content, "partitions", None) == ():
        shown["partitions"] = "no partitions"
    texts = ", ".join(list(shown.values())[:_MAX_FIELDS]).replace(", if version", " if version")
    return name_of(message) + (f" ({texts})" if texts else "")


def is_for_zookeeper(message: Message) -> bool:
    """Return whether a message is a request to ZooKeeper or its reply."""
    return hasattr(message.content, "xid")


def is_control(message: Message) -> bool:
    """Return whether a message is a controller's request to a ZooKeeper-mode broker."""
    return hasattr(message.content, "controller_epoch")


def error_of(message: Message | None) -> str | None:
    """Return the first error in a response."""
    if message is None or message.answers is None:
        return None
    error = getattr(message.content, "error", None)
    error = error or next((fact for name, fact in _leaves(message.content) if name == "error"), None)
    error = error or next((one[-1] for one in getattr(message.content, "partition_errors", ())), None)
    return None if error == "NONODE" and is_steady(message) else error


def mentions(message: Message, keys: Collection[str]) -> bool:
    """Return whether a request names one of these topics, groups or transactional ids."""
    texts = (str(fact) for _, fact in _leaves((message.answers or message).content) if not isinstance(fact, int))
    return any(re.search(rf"(?<![\w.-]){re.escape(key)}(?![\w.])", text) for text in texts for key in keys)


def is_steady(message: Message) -> bool:
    """Return whether a message is of a kind that flows all the time. Writes to ZooKeeper are not."""
    content = (message.answers or message).content
    if type(getattr(content, "operation", None)).__name__ in ("CreateOp", "SetDataOp", "DeleteOp", "MultiOp"):
        return False
    return bool(_STEADY.search(type(content).__name__))


class Exchanges:
    """The requests of a trace with their responses.

    series: consecutive requests of one node and one kind, with the same flags and the same outcome.
    """

    def __init__(self, past: Past, trace: Trace) -> None:
        self._past = past
        self._trace = trace
        ensemble = past.header.get("zookeepers") or ()
        self._responses: dict[int, Message] = {}
        #: ZooKeeper's requests and replies travel in a stream, and are paired by their xid.
        pending: dict[tuple[int, int, int], Message] = {}
        self._requests: list[Message] = []
        for message in trace.messages:
            xid = getattr(message.content, "xid", None)
            if xid is not None and message.source in ensemble:
                message.answers = pending.pop((message.destination, message.source, xid), None)
            elif xid is not None:
                pending[message.source, message.destination, xid] = message
            if message.answers is not None:
                self._responses[id(message.answers)] = message
            elif message.source not in ensemble and message.read_us is not None:
                self._requests.append(message)
        self._queued: dict[int | None, list[Message]] = {}
        for request in sorted(self._requests, key=lambda request: request.read_step):
            if "Fetch" not in type(request.content).__name__:
                self._queued.setdefault(request.destination, []).append(request)
        self.series: list[list[Message]] = []
        latest: dict[tuple[Any, ...], tuple[tuple[Any, ...], list[Message]]] = {}
        for request in self._requests:
            kind, outcome = self._signature(request)
            if kind not in latest or (latest[kind][0] != outcome and self.response(request) is not None):
                latest[kind] = outcome, []
                self.series.append(latest[kind][1])
            latest[kind][1].append(request)
        self._last = {series[-1] for _, series in latest.values()}

    def response(self, request: Message) -> Message | None:
        """Return the response that was sent to a request."""
        return self._responses.get(id(request))

    def handled(self, event: Event) -> Message | None:
        """Return the message that a node was handling when it recorded an event; None if none, or if that is unclear.

        Work in a queue is triggered by the work before it. If several requests were waiting, the right one is
        recognised by its name: AlterPartition for `alter-partition`.
        """
        trace = self._trace
        if event.index >= trace.event_count:
            return None
        step = trace.step_of(event.index)
        message = trace.trigger(step, event.index)
        if message is None or message.destination != event.node:
            return None
        if message.read_step == step:
            return message
        queue = self._queued.get(event.node, [])
        queue = queue[:bisect_right(queue, event.index, key=lambda one: one.read_event)][-_MAX_QUEUED:]
        waiting = [one for one in queue if (
            one.read_us == message.read_us if (response := self.response(one)) is None else response.sent_step >= step)]
        recorded = [self._past.events[index] for index in trace.events_of(step) if index < len(self._past.events)]
        names = {(one.f.replace("-", "") + "request", fields_of(one).get("broker")) for one in recorded}
        named = [one for one in waiting if (type(one.content).__name__.lower(), one.source) in names]
        if not named and message in queue and message not in waiting:
            named = [one for one in waiting if not is_steady(one)]
            return named[0] if len(named) == 1 else None
        return named[0] if named else message if all(one is message or is_steady(one) for one in waiting) and (
            not is_steady(message) or len(waiting) <= 1) else None

    def _signature(self, request: Message) -> tuple[tuple[Any, ...], tuple[Any, ...]]:
        response = self.response(request)
        flags = [fact for message in (request, response) if message is not None
                 for _, fact in _fields(message.content) if isinstance(fact, bool)]
        operation = getattr(request.content, "operation", None)
        paths = (operation,) if operation is None or isinstance(operation, str) else tuple(
            fact for name, fact in _leaves(operation) if not name)
        about = getattr(request.content, "topic_id", None), getattr(request.content, "transactional_id", None)
        return (request.source, type(request.content), *about, *paths), (error_of(response), *flags)

    def notable(self) -> Iterator[tuple[Message, list[Message]]]:
        """Yield each request that may matter, with its series."""
        for series in self.series:
            is_rare = not is_steady(series[0])
            for place, request in enumerate(series):
                if place == 0 or is_late(request) or (is_rare and len(series) - place <= 30):
                    yield request, series

    def is_last(self, request: Message) -> bool:
        """Return whether its sender never sent such a request again."""
        return request in self._last

    def answer_remarks(self, response: Message, partitions: Sequence[str]) -> Iterator[Remark]:
        """Remark on a response that took long, or that comes from a broker that has lost its leadership meanwhile."""
        request, past = response.answers, self._past
        if request is None or request.read_us is None or response.sent_us - request.read_us < _LATE_US:
            return
        yield Remark(CONTEXT, f"it had received the request at {seconds(request.read_us)}")
        for partition in partitions[:1] if not error_of(response) else ():
            start = past.last(response.read_event, "follower-start", node=response.source, key=partition)
            if start is not None and start.index >= request.read_event:
                yield Remark(CONTRARY, f"it had become a follower of {partition} {at(start)}, in leader epoch "
                                       f"{epoch_of(start)}")

    def sender_remarks(self, message: Message) -> Iterator[Remark]:
        """Remark if the sender of a request that only controllers send, or of a write to ZooKeeper, was deposed."""
        is_own = any(not name and _OWN_ZNODES.match(fact) for name, fact in _leaves(message.content))
        if is_control(message) or (is_for_zookeeper(message) and not is_steady(message) and not is_own):
            yield from deposed(self._past, message.source, self._trace.events_of(message.sent_step).start)

    def remarks(self, message: Message) -> Iterator[Remark]:
        """Remark on a message that was read late, or that came from a deposed controller."""
        past, sender = self._past, self._past.names(message.source)
        if is_late(message):
            words = (f"{name_of(message)} was {rounded_duration((message.read_us or 0) - message.sent_us)} old: "
                     f"{sender} had sent it at {seconds(message.sent_us)}")
            stop = past.last(message.read_event, "node-stopped", node=message.source)
            newer = None if message.answers else next((
                one for one in self._requests if one.sent_us > message.sent_us and one.source == message.source
                and type(one.content) is type(message.content) and one.read_event < message.read_event
                and (one.destination == message.destination or not is_control(one))), None)
            if stop is not None and stop.time_us >= message.sent_us:
                yield Remark(UNUSUAL if is_steady(message) else CONTRARY - 1,
                             f"{words}, and that process had ended {at(stop)}")
            elif newer is not None and not is_steady(message):
                error = error_of(self.response(newer))
                yield Remark(CONTRARY - 1, f"{words}; a newer one had overtaken it at "
                             f"{seconds(newer.read_us or 0)}{f', and got {error}' if error else ''}")
            else:
                yield Remark(CONTEXT if is_steady(message) else UNUSUAL, words)
        if is_for_zookeeper(message) and message.answers and error_of(message) in ("BADVERSION", "NODEEXISTS"):
            yield from self._other_writer(message.answers)
        if is_control(message):
            yield from self._control_remarks(message)
        if error_of(message) and message.source in (past.header.get("controllers") or ()):
            sent = self._trace.events_of(message.sent_step).start
            if error_of(message) not in ("NOT_CONTROLLER", "NOT_LEADER_OR_FOLLOWER") and not is_steady(message):
                yield from deposed(past, message.source, sent)

    @cached_property
    def _writes(self) -> list[tuple[Message, set[str]]]:
        """The writes that ZooKeeper did not refuse, with their paths."""
        return [(one, _written_paths(one)) for one in self._requests
                if is_for_zookeeper(one) and not is_steady(one) and not error_of(self.response(one))]

    def _other_writer(self, request: Message) -> Iterator[Remark]:
        """Remark on the last write to a znode whose version a request did not expect."""
        paths = _written_paths(request)
        writes = [one for one, written in self._writes if one.read_step < request.read_step and paths & written]
        if writes:
            write = max(writes, key=lambda one: one.read_step)
            reply = self.response(write)
            is_lost = reply is None or reply.read_us is None
            if error_of(self.response(request)) == "NODEEXISTS" and not is_lost:
                return  # clients create the znodes that they need without looking first
            yield Remark(UNUSUAL + 1 if is_lost or write.source != request.source else CONTEXT,
                         f"{'it' if write.source == request.source else self._past.names(write.source)} had written "
                         f"{min(paths & _written_paths(write))} at {seconds(write.read_us or 0)}"
                         + (", and the reply to that write was lost" if is_lost else ""))

    def _control_remarks(self, request: Message) -> Iterator[Remark]:
        past, content = self._past, request.content
        start = past.last(request.read_event, "node-started", node=request.destination)
        registration = next((
            one for one in past.earlier(request.read_event, "broker-registration", "broker-registered")
            if epoch_of(one, "broker_epoch") == content.broker_epoch and one.error is None
            and fields_of(one).get("broker", one.node) == request.destination), None)
        if start is not None and registration is not None and registration.index < start.index:
            yield Remark(UNUSUAL, f"the request was meant for the process before its restart {at(start)}")
        newest = max((getattr(one, "controller_epoch", 0) for one in getattr(content, "partitions", ())), default=0)
        if newest > content.controller_epoch and name_of(request) == "LeaderAndIsr" and (
                not content.is_kraft_controller):
            claim = next((one for one in past.earlier(request.read_event, "controller-claimed")
                          if epoch_of(one, "controller_epoch") == newest), None)
            yield Remark(CONTRARY, f"the partition's state had controller epoch {newest}, above the controller's own "
                                   f"({content.controller_epoch})", claim)

    def is_resent_state(self, request: Message) -> bool:
        """Return whether a new controller sends every broker the state that it found. Most brokers have it already."""
        claim = self._past.last(request.read_event, "controller-claimed", "migration-claimed", node=request.source)
        return is_control(request) and claim is not None and request.sent_us - claim.time_us < _LATE_US


def _written_paths(request: Message) -> set[str]:
    operations = (fact.partition(" ") for name, fact in _leaves(request.content) if not name)
    return {path for operation, _, path in operations if operation in ("Create", "SetData")}


def is_late(message: Message) -> bool:
    """Return whether a message waited long in the network or in its receiver's socket."""
    return message.read_us is not None and message.read_us - message.sent_us > _LATE_US
