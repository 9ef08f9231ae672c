"""Steps on one partition with two transactional producers, and what both sides must offer to run them.

Epochs and sequence numbers in steps are relative to the right ones. version: that of the transaction protocol.
"""

from typing import Any, NamedTuple, Protocol

#: The time of records in milliseconds, from which steps count. It is in the future, so markers are always older.
BASE_TIME_MS = 4_000_000_000_000
#: (key, value)
Pairs = tuple[tuple[str | None, str | None], ...]


class Init(NamedTuple):
    producer: str


class Add(NamedTuple):
    producer: str


class Send(NamedTuple):
    """producer: None for a plain batch. version: 0 for an idempotent batch that is not transactional."""

    producer: str | None
    version: int = 2
    epoch: int = 0
    sequence: int = 0
    records: Pairs = (("k", "v"), ("k", "v"))
    time_ms: int | None = 0
    acks: int = -1


class End(NamedTuple):
    producer: str
    commit: bool
    version: int = 2


class Mark(NamedTuple):
    """WriteTxnMarkers from the test, not from the coordinator."""

    producer: str
    commit: bool
    version: int = 2
    epoch: int = 0
    coordinator_epoch: int = 0


class Read(NamedTuple):
    offset: int = 0
    read_committed: bool = True
    max_bytes: int = 1 << 20


class Offset(NamedTuple):
    """ListOffsets. time_ms: negative for a special timestamp."""

    time_ms: int = -1
    read_committed: bool = True


Step = Init | Add | Send | End | Mark | Read | Offset


class Identity(NamedTuple):
    transactional_id: str | None
    producer_id: int
    epoch: int


class Batch(NamedTuple):
    """records: (offset, key, value). That of a marker has no key, and COMMIT or ABORT."""

    base_offset: int
    end_offset: int
    producer: object
    epoch: int
    is_transactional: bool
    records: tuple[tuple[int, str | None, str | None], ...]


class Fetched(NamedTuple):
    error: str | None
    high_watermark: int = -1
    last_stable_offset: int = -1
    aborted: tuple[tuple[object, int], ...] = ()
    batches: tuple[Batch, ...] = ()


class Side(Protocol):
    """A cluster, real or simulated. Requests go to the leader of the topic's only partition, or to the coordinator."""

    def create_topic(self, topic: str, configs: dict[str, str]) -> None: ...
    def init(self, transactional_id: str) -> tuple[str | None, int, int]: ...
    def add(self, who: Identity, topic: str) -> str | None: ...
    def end(self, who: Identity, step: End) -> tuple[str | None, int]: ...
    def send(self, who: Identity, topic: str, sequence: int, step: Send) -> tuple[str | None, int]: ...
    def mark(self, who: Identity, topic: str, step: Mark) -> str | None: ...
    def read(self, topic: str, step: Read) -> Fetched: ...
    def offset(self, topic: str, step: Offset) -> tuple[str | None, int]: ...

    def is_ending(self, transactional_id: str, expected: bool) -> bool:
        """Wait for the coordinator's markers. Return whether the id stays in a Prepare state."""


class Session:
    """Runs steps on a new topic, and keeps the producers' ids, epochs and sequence numbers."""

    def __init__(self, side: Side, topic: str, configs: dict[str, str]) -> None:
        self._side = side
        self._topic = topic
        self._producers: dict[str | None, Identity] = {None: Identity(None, -1, -1)}
        #: (producer, epoch) -> its next sequence number
        self._sequences: dict[tuple[str | None, int], int] = {}
        side.create_topic(topic, configs)

    def do(self, step: Step) -> Any:
        """Return the response, without what differs by chance."""
        if isinstance(step, Read):
            return self._read(step)
        if isinstance(step, Offset):
            return self._side.offset(self._topic, step)
        if isinstance(step, Init):
            error, producer_id, epoch = self._side.init(f"{self._topic}-{step.producer}")
            if error is None:
                self._producers[step.producer] = Identity(f"{self._topic}-{step.producer}", producer_id, epoch)
            return error, epoch
        who = self._producers[step.producer]
        if isinstance(step, Add):
            return self._side.add(who, self._topic)
        if isinstance(step, End):
            error, epoch = self._side.end(who, step)
            if error is None and step.version == 2:
                self._producers[step.producer] = who._replace(epoch=epoch)
            return error
        if step.producer is not None:
            who = who._replace(epoch=max(0, who.epoch + step.epoch))
        return self._side.mark(who, self._topic, step) if isinstance(step, Mark) else self._send(who, step)

    def is_ending(self, producer: str, expected: bool = False) -> bool:
        return self._side.is_ending(f"{self._topic}-{producer}", expected)

    def _send(self, who: Identity, step: Send) -> tuple[str | None, int]:
        known = self._sequences.get((step.producer, who.epoch), 0)
        sequence = -1 if step.producer is None else max(0, known + step.sequence)
        error, offset = self._side.send(
            who if step.version else who._replace(transactional_id=None), self._topic, sequence, step
        )
        if error is None:
            self._sequences[step.producer, who.epoch] = max(known, sequence + len(step.records))
        return error, offset

    def _read(self, step: Read) -> Fetched:
        names: dict[object, str | None] = {who.producer_id: name for name, who in self._producers.items()}
        fetched = self._side.read(self._topic, step)
        return fetched._replace(
            aborted=tuple((names[producer], offset) for producer, offset in fetched.aborted),
            batches=tuple(batch._replace(producer=names[batch.producer]) for batch in fetched.batches),
        )
