"""Turns the lines of a driver into events. docs/reference/client.md defines the lines.

A driver prints one JSON object on a line for each call, result, record and error; the field `name` says which. Each
becomes an event of the history, with hashes in place of keys and values. A line that is wrong becomes an event too, so
that the run is UNKNOWN and the library is not blamed.
"""

import json
import re
from collections.abc import Callable, Sequence
from enum import StrEnum
from typing import Any, NamedTuple

from fencepost.checkers.kafka.client_library.rules import Feature, Usage
from fencepost.harness.tools.applications.client.variants import Polling
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.harness.wire.contents import ContentSpec
from fencepost.histories import vocabulary as events

#: The names in the output of Kafka's VerifiableProducer and VerifiableConsumer that say nothing new.
_IGNORED = ("records_consumed", "shutdown_complete", "tool_data")
_MAX_NAME, _MAX_NUMBER, _MAX_QUOTED = 200, 2**63, 60
_KINDS = {str: "a string", int: "a whole number", bool: "true or false", list: "a list"}
_REQUIRED: Any = object()


class ProtocolError(Exception):
    """A line breaks the protocol. The message completes the words "the driver broke the protocol"."""


class Library(NamedTuple):
    """What a driver says of its library in `startup_complete`.

    oldest_version: the oldest that the driver supports, if it says.
    documented: the retriable errors that the library documents as fatal.
    polling: the unusual ways in which the driver can poll.
    calls: the further ways in which it can call the library.
    methods: the library's public methods, each as `CLASS.METHOD`, if the driver reports their use.
    """

    name: str
    version: str
    unsupported: tuple[str, ...]
    oldest_version: str | None = None
    documented: tuple[str, ...] = ()
    polling: tuple[Polling, ...] = ()
    calls: tuple[Usage, ...] = ()
    methods: tuple[str, ...] = ()

    @property
    def is_too_old(self) -> bool:
        """Whether the library's version is known to be older than the driver supports."""
        installed, oldest = (
            [int(part) for part in re.findall(r"\d+", text or "")[:3]] for text in (self.version, self.oldest_version)
        )
        return bool(installed) and installed < oldest[: len(installed)]


class Report(NamedTuple):
    """A line of a driver as an event of the history, still without its time and its instance."""

    f: str
    value: dict[str, Any]
    key: str | None = None


class Line:
    """One line of a driver's output, which is a JSON object. Its methods raise ProtocolError."""

    def __init__(self, data: Any, name: str | None = None) -> None:
        if not isinstance(data, dict):
            raise ProtocolError(f"{name} has an item that is not an object")
        self._data, self.name = data, name or "a line"
        self.name = name or self.text("name")

    @classmethod
    def read(cls, raw: bytes) -> Line:
        try:
            data = json.loads(raw)
        except ValueError, RecursionError:
            data = None
        if not isinstance(data, dict):
            quoted = "".join(last_lines(raw.decode(errors="replace"))[:1])[:_MAX_QUOTED]
            raise ProtocolError(f"the line {quoted!r} is not a JSON object; print everything else to standard error")
        return cls(data)

    def get(self, field: str, kind: type, default: Any = _REQUIRED) -> Any:
        """Return a field of the line, and check its type. With a default, it may be missing or null."""
        value = self._data.get(field)
        if value is None and default is not _REQUIRED:
            return default
        if type(value) is not kind or (isinstance(value, int) and abs(value) >= _MAX_NUMBER):
            raise ProtocolError(f"{self.name} needs the field {field}, as {_KINDS[kind]}")
        return value

    def text(self, field: str) -> str:
        """Return a field that must be a short text, such as a name or a record's key."""
        value: str = self.get(field, str)
        if not 0 < len(value) <= _MAX_NAME:
            raise ProtocolError(f"the field {field} of {self.name} must have 1 to {_MAX_NAME} characters")
        return value

    def texts(self, field: str, default: Any = _REQUIRED) -> list[str]:
        values: list[str] = self.get(field, list, default)
        if not all(isinstance(value, str) for value in values):
            raise ProtocolError(f"the field {field} of {self.name} must be a list of strings")
        return values

    def items(self, field: str) -> list[Line]:
        return [Line(entry, f"{field} of {self.name}") for entry in self.get(field, list)]

    def partition(self) -> str:
        return f"{self.text('topic')}-{self.get('partition', int)}"

    def library(self) -> Library:
        unsupported = self._choices("unsupported", Feature, "feature")
        polling = self._choices("polling", Polling, "way to poll")
        calls = self._choices("calls", Usage, "way to call a library")
        return Library(
            name=self.text("library"),
            version=self.text("version"),
            unsupported=tuple(sorted(set(unsupported))),
            oldest_version=self.get("oldest_version", str, None) and self.text("oldest_version"),
            documented=tuple(self.texts("documented_fatal", [])),
            polling=tuple(way for way in Polling if way in polling),
            calls=tuple(usage for usage in Usage if usage in calls),
            methods=tuple(self.texts("methods", [])),
        )

    def _choices(self, field: str, known: type[StrEnum], noun: str) -> list[str]:
        names = self.texts(field, [])
        for name in names:
            if name not in list(known):
                raise ProtocolError(f"{name!r:.60} is no {noun}; {field} may list {', '.join(known)}")
        return names


class Translator:
    """Turns the JSON lines of a driver into events of the history.

    secrets: texts that an error message must not bring into the history.
    used_methods: those that the driver has reported. They are no events.
    """

    def __init__(self, contents: ContentSpec, secrets: Sequence[str] = ()) -> None:
        self._contents, self._secrets = contents, secrets
        self.used_methods: set[str] = set()
        self._readers: dict[str, Callable[[Line], Report | None]] = {
            "method_used": lambda line: self.used_methods.add(line.text("method")),
            "startup_complete": lambda _: Report(events.DriverStart.F, {}),
            "alive": lambda _: Report(events.DriverAlive.F, {}),
            "call": self._call,
            "return": self._return,
            "error": self._error,
            "fatal_error": self._error,
            "internal_error": self._error,
            "producer_send": self._send,
            "producer_send_success": self._send_result,
            "producer_send_error": self._send_result,
            "record_data": self._record,
            "offsets_committed": self._commit,
            "partitions_assigned": self._rebalance,
            "partitions_revoked": self._rebalance,
            "partitions_lost": self._rebalance,
            "transaction_begun": self._begin,
            "transaction_committed": self._end,
            "transaction_aborted": self._end,
        }

    def report(self, raw: bytes) -> Report | None:
        """Return the event of a line; None if it has none. A wrong line becomes `app-driver-nonsense`."""
        try:
            line = Line.read(raw) if raw.strip() else None
            if line is None or line.name in _IGNORED:
                return None
            if line.name not in self._readers:
                raise ProtocolError(f"there is no line with the name {line.name!r:.60}")
            return self._readers[line.name](line)
        except ProtocolError as error:
            return Report(events.DriverNonsense.F, {"message": self._masked(str(error))})

    def _masked(self, text: str) -> str:
        for secret in self._secrets:
            text = text.replace(secret, "***")
        return "".join(last_lines(" ".join(text.split()))) or "no message"

    def _hash(self, text: str | None) -> str | None:
        return self._contents.hashes([None if text is None else text.encode(errors="replace")])[0]

    def _call(self, line: Line) -> Report:
        value = {"method": line.text("method"), "is_endless": line.get("endless", bool, False)}
        if line.get("closes", bool, False):
            value |= {"is_close": True, "timeout_ms": line.get("timeout_ms", int, None)}
            if (value["timeout_ms"] or 0) < 0:
                raise ProtocolError("call has a negative timeout_ms; leave it out if there is no limit")
        return Report(events.DriverCall.F, value)

    def _return(self, line: Line) -> Report:
        error = line.get("error", str, None)
        value = {"method": line.text("method"), "message": None if error is None else self._masked(error)}
        return Report(events.DriverReturn.F, value)

    def _error(self, line: Line) -> Report:
        value = {"message": self._masked(line.get("message", str, "")), "is_fatal": line.name == "fatal_error"}
        if line.name == "internal_error":
            value["is_internal"] = True
        return Report(events.DriverError.F, value)

    def _send(self, line: Line) -> Report:
        key = line.text("key")
        hashes = {"id": self._hash(key), "content": self._hash(line.get("value", str))}
        return Report(events.DriverSend.F, {"record": key, "partition": line.get("partition", int), **hashes})

    def _send_result(self, line: Line) -> Report:
        is_error, offset = line.name == "producer_send_error", line.get("offset", int, -1)
        message = self._masked(line.get("message", str, "")) if is_error else None
        value = {"record": line.text("key"), "offset": None if is_error or offset < 0 else offset, "message": message}
        return Report(events.DriverSendResult.F, value)

    def _record(self, line: Line) -> Report:
        if (offset := line.get("offset", int)) < 0:
            raise ProtocolError("record_data has a negative offset")
        hashes = {"id": self._hash(line.get("key", str)), "content": self._hash(line.get("value", str))}
        return Report(events.DriverRecord.F, {"offset": offset, **hashes}, line.partition())

    def _commit(self, line: Line) -> Report:
        offsets = {entry.partition(): entry.get("offset", int) for entry in line.items("offsets")}
        return Report(events.DriverCommit.F, {"offsets": offsets, "success": line.get("success", bool)})

    def _rebalance(self, line: Line) -> Report:
        partitions = [partition.partition() for partition in line.items("partitions")]
        value = {"partitions": partitions, "is_assigned": line.name == "partitions_assigned"}
        if line.name == "partitions_lost":
            value["is_lost"] = True
        return Report(events.DriverRebalance.F, value)

    def _begin(self, line: Line) -> Report:
        name, ids = line.text("transaction"), list(map(self._hash, line.texts("keys")))
        if not ids:
            raise ProtocolError("transaction_begun has no keys")
        return Report(events.DriverBegin.F, {"transaction": name, "ids": ids, "content": self._hash(name)})

    def _end(self, line: Line) -> Report:
        value = {"transaction": line.text("transaction"), "is_committed": line.name == "transaction_committed"}
        return Report(events.DriverEnd.F, value)
