"""An object in a JVM, which stands for one process's share of a part of Kafka."""

import json
import weakref
from collections.abc import Mapping, Sequence
from typing import Any

from fencepost.harness.java.kafka_code.coverage.hits import Hits
from fencepost.harness.java.kafka_code.jvm import Jvm

_encode = json.JSONEncoder(separators=(",", ":"), check_circular=False).encode


class BridgedObject:
    """An instance of a `Bridged` class. If it was unpickled, or its JVM has dropped it, it repeats all earlier calls.

    hits: those of its run, unless that is an extra run.
    """

    def __init__(self, java_class: str, jvm: Jvm, hits: Hits | None, messages: Sequence[str] = ()) -> None:
        self._class, self._jvm, self._hits, self._number = java_class, jvm, hits, jvm.new_object()
        self._messages = list(messages)
        weakref.finalize(self, jvm.drop, self._number)

    def __reduce__(self) -> tuple[Any, ...]:
        return BridgedObject, (self._class, self._jvm, self._hits, self._messages)

    def call(self, given: Mapping[str, Any]) -> dict[str, Any]:
        """Return the answer of `Bridged.serve`, or the first that it gives to `Bridge.askBack`. Raises BridgeError."""
        return self._send(f'"input":{_encode(given)}')

    def reply(self, value: object) -> dict[str, Any]:
        """Let `Bridge.askBack` return the value. Return the next answer. Raises BridgeError."""
        return self._send(f'"reply":{_encode(value)}')

    def _send(self, message: str) -> dict[str, Any]:
        self._jvm.book_to(self._hits)
        if not self._jvm.holds(self._number):
            for earlier in self._messages:
                self._jvm.ask(self._number, self._class, earlier)
        self._messages.append(message)
        return self._jvm.ask(self._number, self._class, message)
