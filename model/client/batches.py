"""The batches of one produce operation: their send order and sequence numbers (RecordAccumulator, TransactionManager).

Batches are sent in order. A failed batch is retried with its old sequence number, and only when all earlier batches are
acknowledged. No new batch is sent while one waits for that. So the sequence has no gap, whatever a broker did with the
batches in flight. In a new producer epoch, the unacknowledged batches are renumbered from 0.
"""

from fencepost.model.protocol.data import ProduceResponse

#: The states of a batch. WAITING: it is queued. PREPARING: it is next, but waits for metadata or for a retry backoff.
WAITING, PREPARING, IN_FLIGHT, ACKNOWLEDGED = "waiting", "preparing", "in flight", "acknowledged"


class ProducerBatch:
    """Record values for one partition.

    sequence: the sequence number of the first value.
    sent: the number of attempts.
    in_doubt: the number of attempts that may have written the batch.
    answer: the acknowledgement.
    """

    __slots__ = ("answer", "in_doubt", "sent", "sequence", "state", "values")

    def __init__(self, values: tuple[object, ...], sequence: int) -> None:
        self.values = values
        self.sequence = sequence
        self.state = WAITING
        self.sent = 0
        self.in_doubt = 0
        self.answer: ProduceResponse | None = None


class ProducerBatches:
    """The batches of one produce operation, in record order.

    due: how many batches are ready to be sent.
    refusal: the error that ended the operation; nothing is sent after it.
    """

    __slots__ = ("all", "due", "refusal")

    def __init__(self, values: list[str], number: int, sequence: int) -> None:
        size = len(values) // number
        self.all = [
            ProducerBatch(tuple(values[index * size : (index + 1) * size]), sequence + index * size)
            for index in range(number)
        ]
        self.due = 1
        self.refusal: str | None = None

    @property
    def open(self) -> list[ProducerBatch]:
        """The unacknowledged batches."""
        return [batch for batch in self.all if batch.state != ACKNOWLEDGED]

    @property
    def in_flight(self) -> int:
        """The number of batches in flight."""
        return [batch.state for batch in self.all].count(IN_FLIGHT)

    @property
    def are_in_doubt(self) -> bool:
        """Whether an unacknowledged batch may have been written."""
        return any(batch.in_doubt for batch in self.open)

    def next_to_send(self, most_in_flight: int) -> ProducerBatch | None:
        """Return the batch that may be sent now, or None."""
        for batch in self.all[: self.due]:
            if batch.state == PREPARING:
                break
            if batch.state == WAITING:
                if self.refusal is not None or (len(self.all) > 1 and self._must_wait(batch, most_in_flight)):
                    break
                return batch
        return None

    def _must_wait(self, batch: ProducerBatch, most_in_flight: int) -> bool:
        return self.in_flight >= most_in_flight or (batch.sent > 0 and batch is not self.open[0])

    def begin_epoch(self) -> None:
        """Renumber the unacknowledged batches from sequence 0."""
        sequence = 0
        for batch in self.open:
            batch.sequence = sequence
            sequence += len(batch.values)

    def places(self) -> dict[str, list[int]]:
        """Return the offset of each record, and the leader epoch in which it was acknowledged."""
        answers = [(batch.answer, index) for batch in self.all for index in range(len(batch.values))]
        return {
            "offsets": [answer.base_offset + index for answer, index in answers if answer is not None],
            "leader_epochs": [answer.leader_epoch for answer, _ in answers if answer is not None],
        }
