"""An application's producers. They send one record at a time and wait for its response."""

import threading
import time
from typing import Any

from kafka import KafkaProducer
from kafka.errors import KafkaConfigurationError, KafkaError, KafkaTimeoutError

from fencepost.harness.real.kafka.connection.connector import Connector
from fencepost.harness.real.kafka.connection.failures import FAILURES, RequestFailed, name_of
from fencepost.model.client.classification import PRODUCE, is_definite

#: A stopped client waits at most this long for a response, regardless of delivery.timeout.ms.
_LAST_WAIT_S = 5.0


class ProducerOperations:
    """Runs the operation `produce`: {topic, partition, acks, idempotent}.

    stopping: set when the run ends.
    """

    def __init__(self, connector: Connector, stopping: threading.Event) -> None:
        self._connector = connector
        self._stopping = stopping
        #: One producer for each (acks, idempotent).
        self._producers: dict[tuple[int, bool], KafkaProducer] = {}

    def produce(self, operation: dict[str, Any], record: str) -> dict[str, Any]:
        """Send a record and wait for the response. Raises `RequestFailed`, or the library's configuration error."""
        producer = self._producer(operation["acks"], operation["idempotent"])
        try:
            sent = producer.send(operation["topic"], record.encode(), partition=operation["partition"])
        except FAILURES as failure:
            raise RequestFailed(name_of(failure), never_sent=True) from None
        try:
            offset = self._answer(sent).offset
        except FAILURES as failure:
            error = name_of(failure)
            # If the producer retries, only the last attempt's error is known.
            raise RequestFailed(error, in_doubt=operation["idempotent"] or not is_definite(PRODUCE, error)) from None
        return {"base_offset": offset if operation["acks"] else None}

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

    def forget(self, operation: dict[str, Any]) -> None:
        """Close the producer whose record is in doubt, so that a new producer sends the next one."""
        producer = self._producers.pop((operation["acks"], operation["idempotent"]), None)
        if producer is not None:
            _close(producer)

    def close(self) -> None:
        for producer in self._producers.values():
            _close(producer)
        self._producers.clear()


def _close(producer: KafkaProducer) -> None:
    """Close the producer at once. With a record in flight, the library's `close` raises and its sender keeps trying."""
    try:
        producer.close(timeout=0)
    except KafkaTimeoutError:
        producer._sender.force_close()
