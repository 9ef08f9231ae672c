"""Keeps the application's calls to servers whose data cannot be dumped, to search them for the test input."""

from collections.abc import Collection
from dataclasses import dataclass, field

from fencepost.harness.tools.applications.effects.items import MOST_BYTES

#: Enough for the status of an HTTP response.
_ANSWER_BYTES = 16


@dataclass(slots=True, repr=False)
class KeptCall:
    """The bytes of one call from the application to another server, and the start of the answer."""

    dependency: str
    instance: int
    sent: bytearray = field(default_factory=bytearray)
    answer: bytes = b""


class CallLog:
    """The application's calls to servers outside Kafka. Only the proxies' thread adds to it.

    wanted: the dependencies whose calls are kept.
    overflowed: those of which a call was left out, because the log was full.
    """

    def __init__(self) -> None:
        self.wanted: Collection[str] = ()
        self.kept: list[KeptCall] = []
        self.overflowed: frozenset[str] = frozenset()
        self._unanswered: dict[int, KeptCall] = {}
        self._size_bytes = 0

    def note_sent(self, dependency: str, instance: int, connection: int, data: bytes) -> None:
        if dependency not in self.wanted:
            return
        self._size_bytes += len(data)
        if self._size_bytes > MOST_BYTES:
            self.overflowed |= {dependency}
            return
        if connection not in self._unanswered:
            self._unanswered[connection] = KeptCall(dependency, instance)
            self.kept.append(self._unanswered[connection])
        self._unanswered[connection].sent += data

    def note_answer(self, connection: int, data: bytes) -> None:
        if (call := self._unanswered.pop(connection, None)) is not None:
            call.answer = data[:_ANSWER_BYTES]
