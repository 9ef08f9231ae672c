"""The batches of a transactional producer (RecordAccumulator, Sender).

Each send is one batch. It gets its sequence number when it is first sent, and keeps it in every retry. Several batches
of a partition may be in flight. A retry waits until all earlier batches have ended, and no new batch overtakes it.

Not modelled: linger.ms, and renumbering batches after an earlier one has failed for good. Those are given up at their
next error, because the transaction must abort anyway.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Protocol

from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.transactions.failures import MOVED, RETRIABLE
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import ProduceRequest, ProduceResponse
from fencepost.model.protocol.group import TopicPartition, partition_name


@dataclass(slots=True, eq=False)
class Batch:
    """The records of one send.

    sequence: that of its first record, or -1 until it is first sent.
    broker: the one that it was last sent to, or -1.
    is_accepted: the metadata has its partition, so `send` would have returned.
    is_ready: it is neither in flight nor in a backoff.
    timer: ends the wait for metadata (max.block.ms), and then that for an acknowledgement (delivery.timeout.ms).
    """

    partition: TopicPartition
    values: tuple[object, ...]
    then: Callable[..., None]
    args: tuple[Any, ...]
    sequence: int = -1
    attempts: int = 0
    broker: int = -1
    is_accepted: bool = False
    is_ready: bool = True
    timer: Timer | None = None


class BatchOwner(Protocol):
    """What the sender needs of its `TransactionalProducer`."""

    def add_partition(self, partition: TopicPartition) -> None: ...
    def may_send_to(self, partition: TopicPartition) -> bool: ...
    def produce_request(self, batch: Batch) -> ProduceRequest: ...
    def on_batch_end(self, batch: Batch, error: str | None, base_offset: int) -> None: ...
    def deliver(self, then: Callable[..., None], *args: Any) -> None: ...


class Sender:
    """Sends the batches of one producer, and reports the end of each to it."""

    def __init__(self, client: ClientProcess, producer: BatchOwner, channel: str) -> None:
        self._client = client
        self._producer = producer
        self._channel = channel
        #: The batches that have not ended, in the order of their sends.
        self.batches: list[Batch] = []
        self._sequences: dict[TopicPartition, int] = {}
        #: The partitions in which a batch with a sequence number has failed in this epoch.
        self.gaps: list[TopicPartition] = []
        self._lookups = 0
        self._is_looking_up = False

    def begin_epoch(self) -> None:
        """Start all sequences from 0."""
        self._sequences.clear()
        self.gaps.clear()

    def add(self, batch: Batch) -> None:
        """Queue a batch. It leaves in a later event, so an abort that follows at once still finds it unsent."""
        self.batches.append(batch)
        batch.timer = self._client.schedule(self._client.producer_config.max_block_us, self._expire, batch)
        self._accept(batch)
        self._client.schedule(0, self.send_ready)

    def give_up(self, error: str, sent_too: bool) -> None:
        """End the batches that were never sent, or all, without a new failure of the transaction."""
        for batch in [batch for batch in self.batches if sent_too or batch.sequence < 0]:
            self._remove(batch)
            self._producer.deliver(batch.then, error, -1, *batch.args)

    def send_ready(self) -> None:
        """Send every batch that may be sent now."""
        client = self._client
        in_flight: dict[TopicPartition, int] = {}
        blocked: list[TopicPartition] = []
        for batch in self.batches:
            partition, earlier = batch.partition, in_flight.get(batch.partition, 0)
            if not batch.is_accepted and not self._accept(batch):
                continue
            if partition in blocked or not self._producer.may_send_to(partition):
                continue
            if batch.is_ready and earlier < (1 if batch.attempts else client.producer_config.max_in_flight_requests):
                leader = client.metadata.leader_of(*partition, client.now_us)[0]
                self._look_up() if leader < 0 else self._send(batch, leader)
            in_flight[partition] = earlier + 1
            if batch.is_ready or batch.attempts > 1:
                blocked.append(partition)

    def _accept(self, batch: Batch) -> bool:
        """Return whether the metadata has the batch's partition. If so, the partition joins the transaction."""
        client = self._client
        if batch.partition[1] >= (client.metadata.partitions_of(batch.partition[0]) or 0):
            self._look_up()
            return False
        batch.is_accepted = True
        cancel(batch.timer)
        batch.timer = client.schedule(client.producer_config.delivery_timeout_us, self._expire, batch)
        self._producer.add_partition(batch.partition)
        return True

    def _look_up(self) -> None:
        if not self._is_looking_up:
            self._is_looking_up = True
            delay_us = self._client.producer_config.backoff_us(self._lookups - 1) if self._lookups else 0
            self._lookups += 1
            self._client.schedule(delay_us, self._client.ask_metadata, self._on_metadata)

    def _on_metadata(self) -> None:
        self._is_looking_up = False
        self.send_ready()

    def _send(self, batch: Batch, leader: int) -> None:
        if batch.sequence < 0:
            batch.sequence = self._sequences.get(batch.partition, 0)
            self._sequences[batch.partition] = batch.sequence + len(batch.values)
        earlier = self.batches[: self.batches.index(batch)]
        if any(other.partition == batch.partition and other.broker != leader for other in earlier):
            self._client.observe("batch-redirected", partition_name(batch.partition), {"record": str(batch.values[0])})
        batch.broker = leader
        batch.is_ready = False
        batch.attempts += 1
        self._client.request(
            leader,
            self._channel,
            self._producer.produce_request(batch),
            self._client.producer_config.request_timeout_us,
            self._on_response,
            batch,
        )

    def _on_response(self, response: ProduceResponse | None, batch: Batch) -> None:
        if batch not in self.batches:
            return
        if response is not None and response.error is None:
            self._lookups = 0
            self._end(batch, None, response.base_offset)
            return
        error = errors.DISCONNECTED if response is None else str(response.error)
        if error in MOVED:
            self._client.metadata.forget_leader(*batch.partition)
        if self._can_retry(batch, error):
            self._client.schedule(self._client.producer_config.backoff_us(batch.attempts - 1), self._end_backoff, batch)
        else:
            self._end(batch, error, -1)

    def _can_retry(self, batch: Batch, error: str) -> bool:
        """Return whether a batch may be resent after this error.

        A sequence that is out of order is retriable if an earlier batch has not been acknowledged.
        """
        if batch.attempts > self._client.producer_config.retries or batch.partition in self.gaps:
            return False
        if error == errors.OUT_OF_ORDER_SEQUENCE_NUMBER:
            return next(other for other in self.batches if other.partition == batch.partition) is not batch
        return error in RETRIABLE

    def _end_backoff(self, batch: Batch) -> None:
        batch.is_ready = True
        self.send_ready()

    def _expire(self, batch: Batch) -> None:
        self._end(batch, errors.TIMED_OUT, -1)

    def _remove(self, batch: Batch) -> None:
        cancel(batch.timer)
        self.batches.remove(batch)

    def _end(self, batch: Batch, error: str | None, base_offset: int) -> None:
        self._remove(batch)
        if error is not None and batch.sequence >= 0:
            self.gaps.append(batch.partition)
        self._producer.on_batch_end(batch, error, base_offset)
        self.send_ready()
