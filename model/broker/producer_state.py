"""A leader's state of idempotent producers (ProducerStateManager, KIP-98). A new leader rebuilds it from the log.

Kafka remembers the last five batches of a producer. The model remembers about that many records. Any run of these
counts as a duplicate, because producers resend whole batches. A producer whose records are no longer in the log is
unknown, and any sequence number is accepted from it.
"""

from fencepost.model.protocol import errors
from fencepost.model.protocol.data import ProduceRequest, Record

#: The number of records in five of the workload's largest batches.
RETAINED_RECORDS = 20
MAX_SEQUENCE = 0x7FFFFFFF


class ProducerState:
    """Producer id -> its epoch and its latest (sequence, offset) pairs."""

    __slots__ = ("_producers",)

    def __init__(self) -> None:
        self._producers: dict[int, tuple[int, list[tuple[int, int]]]] = {}

    def rebuild(self, records: list[Record]) -> None:
        """Rebuild the state from the records of the log."""
        self._producers.clear()
        for record in records:
            self.learn(record)

    def learn(self, record: Record) -> None:
        """Update the state from an appended record."""
        if record.producer_id < 0:
            return
        epoch, latest = self._producers.get(record.producer_id, (record.producer_epoch, []))
        if record.producer_epoch > epoch:
            epoch, latest = record.producer_epoch, []
        latest.append((record.sequence, record.offset))
        del latest[:-RETAINED_RECORDS]
        self._producers[record.producer_id] = (epoch, latest)

    def rows(self) -> dict[str, list[int]]:
        """Return each producer's epoch, its last sequence and offset, and the number of retained records."""
        return {
            f"producer/{producer_id}": [epoch, *latest[-1], len(latest)]
            for producer_id, (epoch, latest) in self._producers.items()}

    def duplicate_of(self, request: ProduceRequest) -> int | None:
        """Return the base offset of an earlier copy of this batch, or None."""
        known = self._producers.get(request.producer_id)
        if known is None or known[0] != request.producer_epoch:
            return None
        offsets = dict(known[1])
        wanted = [request.base_sequence + index & MAX_SEQUENCE for index in range(len(request.values))]
        if all(sequence in offsets for sequence in wanted):
            return offsets[wanted[0]]
        return None

    def epoch(self, producer_id: int) -> int:
        """Return the producer's latest epoch, or -1 if the producer is unknown."""
        return self._producers.get(producer_id, (-1, []))[0]

    def refusal(self, request: ProduceRequest) -> str | None:
        """Return the error for a stale epoch or an out-of-order sequence, or None."""
        known = self._producers.get(request.producer_id)
        if known is None:
            return None
        epoch, latest = known
        if request.producer_epoch < epoch:
            return errors.INVALID_PRODUCER_EPOCH
        expected = 0 if request.producer_epoch > epoch else latest[-1][0] + 1 & MAX_SEQUENCE
        return None if request.base_sequence == expected else errors.OUT_OF_ORDER_SEQUENCE_NUMBER
