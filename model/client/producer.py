"""The producer (KafkaProducer).

A plain producer sends once, unless its operation has `retries`. Then it resends after a timeout, a disconnect or a
retriable error, until `retries` or delivery.timeout.ms are used up (Sender.canRetry), and can write a batch twice.

An idempotent producer resends the same sequence within the same limits. If a batch stays unacknowledged, the producer
bumps its epoch and restarts its sequences at 0, so that no later batch depends on that one. Once a batch of the new
epoch is written, a late copy of the old batch is fenced (KIP-360). If the leader has lost earlier batches, the batch is
also resent in the next epoch (TransactionManager.canRetry). Unlike Kafka's, this producer gives up instead if the
batch has an indeterminate attempt, because a replica that is elected later may hold that copy (KAFKA-9199).

An idempotent producer may have several batches in flight, even to different leaders. A leader refuses a batch if it
lacks the earlier ones; the batch is resent when these are acknowledged. A leader without any state for the producer
accepts it, and then refuses the earlier ones until delivery.timeout.ms expires (KAFKA-14359).

Not modelled: several batches in flight without idempotence, so retries never reorder records. Unlike Kafka,
a broker handles the next request of a connection before it has answered the previous one.
"""

from fencepost.histories.event import OK
from fencepost.model.client.batches import ACKNOWLEDGED, IN_FLIGHT, PREPARING, WAITING, ProducerBatch, ProducerBatches
from fencepost.model.client.classification import PRODUCE
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    InitProducerIdRequest,
    InitProducerIdResponse,
    ProduceRequest,
    ProduceResponse,
)

#: Definite errors that are temporary.
_RETRIABLE = (errors.NOT_ENOUGH_REPLICAS,)
#: Errors for a correct sequence number: the leader has lost the earlier batches or the producer state, or the earlier
#: batches are still in flight.
_SEQUENCE_LOST = (errors.OUT_OF_ORDER_SEQUENCE_NUMBER, errors.UNKNOWN_PRODUCER_ID)
_MAX_EPOCH = 0x7FFF


class Producer:
    """Runs the operation `produce` {topic, partition, count, acks, idempotent}. Record ids are `p<process>-<number>`.

    An idempotent produce may also have {batches, linger_us}: the number of batches of `count` records, and the time
    between them. Other produces may have {retries: true}. With {restart: "close"} a new producer, which needs a new id,
    first replaces this one; with {restart: "bump"} the producer first starts its next epoch.

    number: tells the producers of one client apart. Each has its own connections.
    last: its latest write.
    """

    def __init__(self, client: ClientProcess, number: int = 0) -> None:
        self._client = client
        self._number = number
        self._channel = f"producer {number}" if number else "producer"
        self.last: Operation | None = None
        self._producer_id = -1
        self._producer_epoch = -1
        #: (topic, partition) -> the sequence after the last acknowledged one. A re-created topic accepts any sequence,
        #: because it has no state for the producer.
        self._sequences: dict[tuple[str, int], int] = {}
        #: The batches of the open operation.
        self._batches = ProducerBatches([], 1, 0)

    def bump_epoch(self) -> None:
        """Start the next epoch with sequences from 0. After the highest epoch, get a new producer id."""
        self._sequences.clear()
        if self._producer_epoch == _MAX_EPOCH:
            self._producer_id = self._producer_epoch = -1
        elif self._producer_id >= 0:
            self._producer_epoch += 1

    def produce(self, operation: Operation) -> None:
        """Send new records to one partition."""
        data, client = operation.data, self._client
        self.last = operation
        if data.restart == "close":
            self._producer_id = self._producer_epoch = -1
        if data.restart:
            self.bump_epoch()
        number = data.batches if data.idempotent else 1
        records = client.new_records(operation, data.count * number, data.key, data.tombstone)
        value = {"records": records, "acks": data.acks, "idempotent": data.idempotent}
        if data.retries and not data.idempotent:
            value["retries"] = True
        if self._number:
            value["sender"] = self._number
        if data.skew_us:
            value["skew_us"] = data.skew_us
        timeout_us = client.producer_config.delivery_timeout_us
        client.invoke(operation, f"{data.topic}-{data.partition}", value, timeout_us)
        self._batches = ProducerBatches(records, number, self._next_sequence(operation))
        self._send_next(operation)

    def _next_sequence(self, operation: Operation) -> int:
        return self._sequences.get((operation.data.topic, operation.data.partition), 0)

    def _send_next(self, operation: Operation) -> None:
        """Send the next batch, if one may be sent."""
        if operation.is_open:
            batch = self._batches.next_to_send(self._client.producer_config.max_in_flight_requests)
            if batch is not None:
                batch.state = PREPARING
                self._try(operation, batch)

    def _try(self, operation: Operation, batch: ProducerBatch) -> None:
        if operation.data.idempotent and self._producer_id < 0:
            self._ask_producer_id(operation, batch, self._client.now_us)
        else:
            self._client.with_leader(
                operation, operation.data.topic, operation.data.partition, self._send, operation, batch
            )

    # --- the producer id ------------------------------------------------------------------------------------------

    def _ask_producer_id(
        self, operation: Operation, batch: ProducerBatch, since_us: int, only_listed: bool = False
    ) -> None:
        """Send InitProducerId for a batch that waits for a producer id.

        since_us: when the producer first asked for this batch.
        only_listed: choose among the brokers of the last Metadata response, and not from the bootstrap list.
        """
        client = self._client
        if operation.is_open:
            listed = client.metadata.brokers if only_listed else ()
            client.request(
                client.connections.least_loaded(listed) if listed else client.any_broker(),
                "producer-id",
                InitProducerIdRequest(client.principal),
                client.producer_config.request_timeout_us // 3,
                self._on_producer_id,
                operation,
                batch,
                since_us,
            )

    def _on_producer_id(
        self, response: InitProducerIdResponse | None, operation: Operation, batch: ProducerBatch, since_us: int
    ) -> None:
        client, config = self._client, self._client.producer_config
        if not operation.is_open:
            return
        if response is not None and response.error == errors.CLUSTER_AUTHORIZATION_FAILED:
            client.refuse(operation, PRODUCE, response.error)
            return
        if response is None or response.error is not None:
            retry = self._ask_producer_id, operation, batch, since_us
            if response is not None and client.now_us - since_us >= config.delivery_timeout_us // 2:
                # An unregistered broker still answers, but never gets ids. Metadata does not list it.
                client.schedule(config.retry_backoff_us, client.ask_metadata, *retry, True)
            else:
                client.schedule(config.retry_backoff_us, *retry)
            return
        self._producer_id, self._producer_epoch = response.producer_id, response.producer_epoch
        self._try(operation, batch)

    # --- a batch --------------------------------------------------------------------------------------------------

    def _send(self, leader: int, leader_epoch: int, operation: Operation, batch: ProducerBatch) -> None:
        data, client = operation.data, self._client
        batch.sent += 1
        batch.in_doubt += 1
        batch.state = IN_FLIGHT
        request = ProduceRequest(
            data.topic,
            data.partition,
            batch.values,
            data.acks,
            client.producer_config.request_timeout_us,
            client.principal,
            skew_us=data.skew_us,
        )
        if data.idempotent:
            request.producer_id, request.producer_epoch = self._producer_id, self._producer_epoch
            request.base_sequence = batch.sequence
        if data.acks == 0:
            client.send(leader, self._channel, request)
            client.complete(operation, OK, {"base_offset": None})
            return
        client.attempt(operation, leader, self._channel, request, self._on_response, batch)
        if batch.sent == 1 and batch is not self._batches.all[-1]:
            # A real producer refreshes its metadata often, because of errors in its other partitions.
            client.ask_metadata(self._send_next, operation)
            client.schedule(data.linger_us, self._on_due, operation)
        self._send_next(operation)

    def _on_due(self, operation: Operation) -> None:
        if operation.is_open:
            self._batches.due += 1
            self._send_next(operation)

    def _on_response(self, response: ProduceResponse | None, operation: Operation, batch: ProducerBatch) -> None:
        if not operation.is_open:
            return
        if response is not None and response.error is None:
            self._acknowledge(response, operation, batch)
        else:
            self._fail(errors.DISCONNECTED if response is None else str(response.error), operation, batch)
        refusal = self._batches.refusal
        if refusal is None:
            self._send_next(operation)
        elif not self._batches.in_flight:
            if operation.data.idempotent and not operation.in_doubt:  # else `info` bumps the epoch
                self.bump_epoch()
            self._client.refuse(operation, PRODUCE, refusal)

    def _acknowledge(self, response: ProduceResponse, operation: Operation, batch: ProducerBatch) -> None:
        data, batches = operation.data, self._batches
        batch.state, batch.answer = ACKNOWLEDGED, response
        operation.lookups = 0
        if data.idempotent:
            end = batch.sequence + len(batch.values)
            self._sequences[data.topic, data.partition] = max(self._next_sequence(operation), end)
        if not batches.open:
            places = batches.places() if len(batches.all) > 1 else {}
            first = batches.all[0].answer
            assert first is not None
            self._client.complete(
                operation, OK, {"base_offset": first.base_offset, **places}, leader_epoch=response.leader_epoch
            )

    def _fail(self, error: str, operation: Operation, batch: ProducerBatch) -> None:
        """Handle a failed attempt: queue the batch for a retry, or fail the operation."""
        client, config = self._client, self._client.producer_config
        definite = client.settle(operation, PRODUCE, error)
        batch.state = WAITING
        if definite:
            batch.in_doubt -= 1
        else:
            client.metadata.forget_leader(operation.data.topic, operation.data.partition)
        if not (operation.data.idempotent or operation.data.retries) or batch.sent > config.retries:
            self._batches.refusal = error
        elif definite:
            if error in _RETRIABLE or (error in _SEQUENCE_LOST and self._may_resend(operation, batch)):
                batch.state = PREPARING
                client.schedule(config.backoff_us(batch.sent - 1), self._end_backoff, operation, batch)
            else:
                self._batches.refusal = error

    def _end_backoff(self, operation: Operation, batch: ProducerBatch) -> None:
        batch.state = WAITING
        self._send_next(operation)

    def _may_resend(self, operation: Operation, batch: ProducerBatch) -> bool:
        """Return whether a batch with a refused sequence may be resent.

        It may if earlier batches are still pending, or if the producer can start a new epoch, which this method then
        does.
        """
        batches = self._batches
        if batch.sequence == self._next_sequence(operation) and not batches.in_flight:
            if self.could_write_twice():
                return False
            self.bump_epoch()
            batches.begin_epoch()
        return True

    def could_write_twice(self) -> bool:
        """Return whether a log may have a batch already, so that it must not be sent in a new epoch."""
        return self._batches.are_in_doubt
