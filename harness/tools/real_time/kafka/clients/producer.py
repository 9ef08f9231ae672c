"""An application's producers. They send the records of one operation, and wait for all responses.

The operations of the load, the extra traffic that keeps the brokers busy, have several
padded records, and are sent through librdkafka if they can be, so that several batches are in flight. All others use
kafka-python. A failure is a `RequestFailed`, which is `in_doubt` if a record may have been written all the same.
"""

import threading
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from kafka import KafkaProducer
from kafka.errors import KafkaConfigurationError, KafkaError, KafkaTimeoutError

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import FAILURES, RequestFailed, name_of
from fencepost.harness.tools.real_time.kafka.clients.values import value_of
from fencepost.histories.workload import Op
from fencepost.model.client.classification import PRODUCE, is_definite

if TYPE_CHECKING:
    from fencepost.harness.tools.real_time.kafka.clients.librdkafka.pipelined import PipelinedProducer

#: A stopped client waits at most this long for a response, regardless of delivery.timeout.ms.
_LAST_WAIT_S = 5.0


class ProducerOperations:
    """Runs the operation `produce`: {topic, partition, count, acks, idempotent}, and for the load {sizes, codec}.

    stopping: set when the run ends.
    """

    def __init__(self, connector: Connector, stopping: threading.Event) -> None:
        self._connector = connector
        self._stopping = stopping
        #: One producer for each (acks, idempotent).
        self._producers: dict[tuple[int, bool], KafkaProducer] = {}
        self._pipelined: PipelinedProducer | None = None

    def produce(self, operation: Op, records: Sequence[str]) -> dict[str, Any]:
        """Send records and wait for the responses. Raises `RequestFailed`, or the library's configuration error."""
        values = list(map(value_of, records, sizes_of(operation), strict=False))
        if operation.codec and operation.idempotent and self._connector.suits_librdkafka:
            from fencepost.harness.tools.real_time.kafka.clients.librdkafka.pipelined import PipelinedProducer

            self._pipelined = self._pipelined or PipelinedProducer(self._connector, operation.codec, self._stopping)
            offsets = self._pipelined.send(operation.topic, operation.partition, values)
        else:
            offsets = self._send(operation, values)
        if not operation.acks:
            return {"base_offset": None}
        return {"base_offset": offsets[0], **({"offsets": offsets} if len(offsets) > 1 else {})}

    def _send(self, operation: Op, values: Sequence[bytes]) -> list[int]:
        producer, sent = self._producer(operation.acks, operation.idempotent), list[Any]()
        for value in values:
            try:
                sent.append(producer.send(operation.topic, value, partition=operation.partition))
            except FAILURES as failure:
                raise RequestFailed(name_of(failure), in_doubt=bool(sent), never_sent=not sent) from None
        try:
            return [self._answer(future).offset for future in sent]
        except FAILURES as failure:
            error = name_of(failure)
            # The error is only that of one batch, and of its last attempt.
            has_other_attempts = operation.idempotent or len(sent) > 1
            raise RequestFailed(error, in_doubt=has_other_attempts or not is_definite(PRODUCE, error)) from None

    def _producer(self, acks: int, idempotent: bool) -> KafkaProducer:
        if (acks, idempotent) not in self._producers:
            try:
                self._producers[acks, idempotent] = self._connector.producer(acks, idempotent)
            except KafkaConfigurationError:
                raise  # not the cluster's fault, like the RuntimeError of a missing codec
            except (KafkaError, OSError) as failure:
                raise RequestFailed(name_of(failure), never_sent=True) from None
        return self._producers[acks, idempotent]

    def _answer(self, sent: Any) -> Any:
        until_s = time.monotonic() + self._connector.producers.delivery_timeout_us / 1_000_000 + 1
        while True:
            try:
                return sent.get(max(0, min(_LAST_WAIT_S, until_s - time.monotonic())))
            except KafkaTimeoutError:
                if sent.is_done:
                    return sent.get(0)
                if self._stopping.is_set() or time.monotonic() >= until_s:
                    raise

    def forget(self, operation: Op) -> None:
        """Close the producer whose record is in doubt, so that a new producer sends the next one."""
        self._close_pipelined()
        producer = self._producers.pop((operation.acks, operation.idempotent), None)
        if producer is not None:
            _close(producer)

    def _close_pipelined(self) -> None:
        pipelined, self._pipelined = self._pipelined, None
        if pipelined is not None:
            pipelined.close()

    def close(self) -> None:
        self._close_pipelined()
        for producer in self._producers.values():
            _close(producer)
        self._producers.clear()


def sizes_of(operation: Op) -> list[int]:
    """Return the bytes of filler in each record of a `produce`. Outside the load, its records have none."""
    return list(operation.sizes or [0] * operation.count)


def _close(producer: KafkaProducer) -> None:
    """Close the producer at once. With a record in flight, the library's `close` raises and its sender keeps trying."""
    try:
        producer.close(timeout=0)
    except KafkaTimeoutError:
        producer._sender.force_close()
