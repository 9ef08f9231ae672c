"""The producing side of a client (KafkaProducer).

A plain producer sends once, unless its operation has `retries`. Then it resends after a timeout, a disconnect or a
retriable error, until `retries` or delivery.timeout.ms are used up (Sender.canRetry), and can write a batch twice.

An idempotent one sends the same sequence again until it knows, or until `retries` or delivery.timeout.ms are over.
Unless all was acknowledged it then goes on in its next epoch, with sequences from 0, so that no later batch depends on
this one's fate; where a batch of that epoch was written, a late copy of the old one is fenced (KIP-360). A partition
whose leader misses earlier batches gets the batch again in the next epoch, too (TransactionManager.canRetry) - but not
if an attempt is in doubt: a host that loses power may keep a part of a batch here, where Kafka's log drops it whole.

An idempotent one may have several batches in flight, to several leaders, as the metadata is renewed between them. A
leader that misses the ones before refuses a batch, which then goes again when those are acknowledged. One that knows
nothing of the producer takes it; then they are refused until delivery.timeout.ms is over (KAFKA-14359).

Left out: transactions, and several batches in flight without idempotence, so retries reorder nothing. A broker takes
the next request of a connection before it has answered the last.
"""

from typing import TYPE_CHECKING

from fencepost.histories.event import OK
from fencepost.model.client.batches import ACKNOWLEDGED, IN_FLIGHT, LEAVING, WAITING, Batch, Batches
from fencepost.model.client.classification import PRODUCE
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    InitProducerIdRequest,
    InitProducerIdResponse,
    ProduceRequest,
    ProduceResponse,
)

if TYPE_CHECKING:
    from fencepost.model.client.client_node import ClientNode

#: Refusals that pass by themselves: the replicas come back.
_WORTH_A_RETRY = (errors.NOT_ENOUGH_REPLICAS,)
#: Refusals of a sequence that is right: the leader has lost what came before, or the producer's state, or what comes
#: before is still on its way.
_SEQUENCE_LOST = (errors.OUT_OF_ORDER_SEQUENCE_NUMBER, errors.UNKNOWN_PRODUCER_ID)
_MAX_EPOCH = 0x7FFF


class Producer:
    """Operations `produce`: {topic, partition, count, acks, idempotent}. Record ids are `p<process>-<number>`.

    Idempotent ones may have {batches, linger_us} too: so many batches of `count` records, each so long after the last.
    Others may have {retries: true}.
    """

    def __init__(self, client: "ClientNode") -> None:
        self._client = client
        self._producer_id = -1
        self._producer_epoch = -1
        #: (topic, partition) -> the sequence after the last one that was acknowledged; a topic that is created anew
        #: takes any of a producer new to it
        self._sequences: dict[tuple[str, int], int] = {}
        #: Of the open operation.
        self._batches = Batches([], 1, 0)

    def bump_epoch(self) -> None:
        """Go on in the next epoch, with sequences from 0; after the last one, with another producer id."""
        self._sequences.clear()
        if self._producer_epoch == _MAX_EPOCH:
            self._producer_id = self._producer_epoch = -1
        elif self._producer_id >= 0:
            self._producer_epoch += 1

    def produce(self, operation: Operation) -> None:
        """Send new records to one partition."""
        data, client = operation.data, self._client
        number = data.get("batches", 1) if data["idempotent"] else 1
        records = client.new_records(data["count"] * number)
        value = {"records": records, "acks": data["acks"], "idempotent": data["idempotent"]}
        if data.get("retries") and not data["idempotent"]:
            value["retries"] = True
        timeout_us = client.producer_config.delivery_timeout_us
        client.invoke(operation, f"{data['topic']}-{data['partition']}", value, timeout_us)
        self._batches = Batches(records, number, self._next_sequence(operation))
        self._go_on(operation)

    def _next_sequence(self, operation: Operation) -> int:
        return self._sequences.get((operation.data["topic"], operation.data["partition"]), 0)

    def _go_on(self, operation: Operation) -> None:
        """Let the next batch leave, if one may."""
        if operation.is_open:
            batch = self._batches.next_to_leave(self._client.producer_config.max_in_flight_requests)
            if batch is not None:
                batch.state = LEAVING
                self._try(operation, batch)

    def _try(self, operation: Operation, batch: Batch) -> None:
        if operation.data["idempotent"] and self._producer_id < 0:
            self._ask_producer_id(operation, batch)
        else:
            self._client.with_leader(
                operation, operation.data["topic"], operation.data["partition"], self._send, operation, batch)

    # --- the producer id ------------------------------------------------------------------------------------------

    def _ask_producer_id(self, operation: Operation, batch: Batch) -> None:
        client = self._client
        if operation.is_open:
            client.request(
                client.any_broker(), "producer-id", InitProducerIdRequest(client.principal),
                client.producer_config.request_timeout_us // 3, self._on_producer_id, operation, batch)

    def _on_producer_id(self, response: InitProducerIdResponse | None, operation: Operation, batch: Batch) -> None:
        if not operation.is_open:
            return
        if response is not None and response.error == errors.CLUSTER_AUTHORIZATION_FAILED:
            self._client.refuse(operation, PRODUCE, response.error)
            return
        if response is None or response.error is not None:
            self._client.schedule(
                self._client.producer_config.retry_backoff_us, self._ask_producer_id, operation, batch)
            return
        self._producer_id, self._producer_epoch = response.producer_id, response.producer_epoch
        self._try(operation, batch)

    # --- a batch --------------------------------------------------------------------------------------------------

    def _send(self, leader: int, leader_epoch: int, operation: Operation, batch: Batch) -> None:
        data, client = operation.data, self._client
        batch.sent += 1
        batch.in_doubt += 1
        batch.state = IN_FLIGHT
        request = ProduceRequest(
            data["topic"], data["partition"], batch.values, data["acks"],
            client.producer_config.request_timeout_us, client.principal)
        if data["idempotent"]:
            request.producer_id, request.producer_epoch = self._producer_id, self._producer_epoch
            request.base_sequence = batch.sequence
        if data["acks"] == 0:
            client.send(leader, "producer", request)
            client.complete(operation, OK, {"base_offset": None})
            return
        client.attempt(operation, leader, "producer", request, self._on_response, batch)
        if batch.sent == 1 and batch is not self._batches.all[-1]:
            # Errors of a producer's other partitions renew its metadata all the time.
            client.ask_metadata(self._go_on, operation)
            client.schedule(data.get("linger_us", 0), self._on_due, operation)
        self._go_on(operation)

    def _on_due(self, operation: Operation) -> None:
        if operation.is_open:
            self._batches.due += 1
            self._go_on(operation)

    def _on_response(self, response: ProduceResponse | None, operation: Operation, batch: Batch) -> None:
        if not operation.is_open:
            return
        if response is not None and response.error is None:
            self._acknowledge(response, operation, batch)
        else:
            self._fail(errors.DISCONNECTED if response is None else str(response.error), operation, batch)
        refusal = self._batches.refusal
        if refusal is None:
            self._go_on(operation)
        elif not self._batches.in_flight:
            if operation.data["idempotent"] and not operation.in_doubt:  # else its process retires, and that bumps it
                self.bump_epoch()
            self._client.refuse(operation, PRODUCE, refusal)

    def _acknowledge(self, response: ProduceResponse, operation: Operation, batch: Batch) -> None:
        data, batches = operation.data, self._batches
        batch.state, batch.answer = ACKNOWLEDGED, response
        if data["idempotent"]:
            end = batch.sequence + len(batch.values)
            self._sequences[data["topic"], data["partition"]] = max(self._next_sequence(operation), end)
        if not batches.open:
            places = batches.places() if len(batches.all) > 1 else {}
            first = batches.all[0].answer
            assert first is not None
            self._client.complete(
                operation, OK, {"base_offset": first.base_offset, **places}, leader_epoch=response.leader_epoch)

    def _fail(self, error: str, operation: Operation, batch: Batch) -> None:
        """Let the batch wait for another attempt, or end it all."""
        client, config = self._client, self._client.producer_config
        definite = client.settle(operation, PRODUCE, error)
        batch.state = WAITING
        if definite:
            batch.in_doubt -= 1
        else:
            client.metadata.forget_leader(operation.data["topic"], operation.data["partition"])
        if not (operation.data["idempotent"] or operation.data.get("retries")) or batch.sent > config.retries:
            self._batches.refusal = error
        elif definite:
            if error in _WORTH_A_RETRY or (error in _SEQUENCE_LOST and self._may_follow(operation, batch)):
                batch.state = LEAVING
                client.schedule(config.backoff_us(batch.sent - 1), self._end_backoff, operation, batch)
            else:
                self._batches.refusal = error

    def _end_backoff(self, operation: Operation, batch: Batch) -> None:
        batch.state = WAITING
        self._go_on(operation)

    def _may_follow(self, operation: Operation, batch: Batch) -> bool:
        """Whether a batch whose sequence was refused may go again: what comes before it is still to come, or it all
        begins anew in the next epoch."""
        batches = self._batches
        if batch.sequence == self._next_sequence(operation) and not batches.in_flight:
            if batches.are_in_doubt:
                return False
            self.bump_epoch()
            batches.begin_epoch()
        return True
