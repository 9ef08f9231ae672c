"""What an application sent and was answered, and what the logs hold at the end."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.histories.event import INVOKE, OK, Event


@dataclass(slots=True)
class Attempt:
    """One batch in one Produce request.

    hashes: one for each record, of its timestamp, key, value and headers. ids: the same for its id in a pipeline.
    bodies: the hashes without the timestamp, outside pipelines.
    is_committed: the application was answered that its transaction is committed.
    """

    sent: Event
    answer: Event | None = None
    hashes: list[str] | None = None
    ids: list[str | None] = field(default_factory=list)
    bodies: list[str] = field(default_factory=list)
    is_committed: bool = False

    @property
    def is_acknowledged(self) -> bool:
        return self.answer is not None and self.answer.type == OK

    @property
    def is_transactional(self) -> bool:
        return self.sent.value["transactional_id"] is not None

    @property
    def producer(self) -> str:
        """The producer, for a message."""
        return f"producer {self.sent.value['client_id']!r:.60} of instance {self.sent.value['instance']}"

    @property
    def events(self) -> tuple[int, ...]:
        return (self.sent.index,) if self.answer is None else (self.sent.index, self.answer.index)


class Stored(NamedTuple):
    """A record in a final log: its offset, the attempt that was appended, and its place in that batch."""

    offset: int
    attempt: Attempt
    place: int

    @property
    def hash(self) -> str:
        return (self.attempt.hashes or [])[self.place]


class Traffic:
    """Takes the events of `CONSUMES`. All that came before the deletion of a topic is left out.

    attempts: partition -> batch -> its attempt, in the order of sending. logs: partition -> its `app-log`.
    commits: partition -> group -> the last acknowledged commit. fetched: partition -> the offsets of each response.
    stops: node -> the indexes of its `node-stopped` events.
    elections: partition -> its `leader-start` events. deleted: the number of attempts that were left out.
    """

    CONSUMES = frozenset({
        "app-produce", "app-fetch", "app-commit", "app-end-transaction", "app-records", "app-log", "delete-topic",
        "leader-start", "node-stopped"})

    def __init__(self) -> None:
        self.attempts: dict[str, dict[str, Attempt]] = {}
        self.logs: dict[str, Event] = {}
        self.commits: dict[str, dict[str, Event]] = {}
        self.fetched: dict[str, list[range]] = {}
        self.stops: dict[int | None, list[int]] = {}
        self.elections: dict[str, list[Event]] = {}
        self.deleted = 0
        #: (producer id, epoch) -> the acknowledged batches and commits of its open transaction
        self._open: dict[tuple[int, ...], list[Attempt | Event]] = {}

    def take(self, event: Event) -> None:
        key, value = event.key or "", event.value
        if event.f == "app-produce":
            self._on_produce(event, key)
        elif event.f == "app-records":
            if (attempt := self.attempts.get(key, {}).get(value["batch"])) is not None:
                attempt.hashes, attempt.ids = value["hashes"], value.get("ids", [])
                attempt.bodies = value.get("bodies", [])
        elif event.f == "app-log":
            self.logs[key] = event
        elif event.f == "leader-start":
            self.elections.setdefault(key, []).append(event)
        elif event.f == "node-stopped":
            self.stops.setdefault(event.node, []).append(event.index)
        elif event.f == "app-end-transaction":
            if event.type == OK or not value["commit"]:
                ended = self._open.pop(tuple(value["producer"]), [])
                self._note_committed(ended if value["commit"] else [])
        elif event.type != OK:
            return
        elif event.f == "app-fetch":
            self.fetched.setdefault(key, []).append(range(value["offset"], value["batches"][-1][2]))
        elif event.f == "delete-topic":
            for partition in self.partitions_of(key):
                self.deleted += len(self.attempts.pop(partition))
                self.commits.pop(partition, None)
        elif value["producer"] is None:
            self._note_committed([event])
        else:
            self._open.setdefault(tuple(value["producer"]), []).append(event)

    def _on_produce(self, event: Event, partition: str) -> None:
        attempts = self.attempts.setdefault(partition, {})
        if event.type == INVOKE:
            attempts[event.value["batch"]] = Attempt(event)
        elif (attempt := attempts.get(event.value["batch"])) is not None:
            attempt.answer = event
            if event.type == OK and attempt.is_transactional and event.value["producer"] is not None:
                self._open.setdefault(tuple(event.value["producer"][:2]), []).append(attempt)

    def _note_committed(self, committed: list[Attempt | Event]) -> None:
        for one in committed:
            if isinstance(one, Attempt):
                one.is_committed = True
            else:
                for partition in one.value["offsets"]:
                    self.commits.setdefault(partition, {})[one.key or ""] = one

    def partitions_of(self, topic: str) -> list[str]:
        """Return the topic's partitions that the application has written to."""
        return [partition for partition in self.attempts if partition.rpartition("-")[0] == topic]

    def stored(self, partition: str, state: str = "committed") -> Iterator[Stored]:
        """Yield the records of the final log whose state is committed, aborted or open."""
        attempts, log = self.attempts.get(partition, {}), self.logs.get(partition)
        for name, base_offset, own_state in log.value["batches"] if log is not None else ():
            if own_state == state and name in attempts:
                attempt = attempts[name]
                yield from (Stored(base_offset + place, attempt, place) for place in range(len(attempt.hashes or ())))
