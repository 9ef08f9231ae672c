"""An idempotent producer with several compressed batches in flight, which kafka-python does not offer."""

import threading
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

from confluent_kafka import KafkaException, Producer

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import error_name, pipelined_settings
from fencepost.model.protocol import errors

_POLL_S = 0.2


class PipelinedProducer:
    """Sends the records of one operation without waiting between its batches.

    codec: the compression, unless the user has set one.
    stopping: set when the run ends.
    """

    def __init__(self, connector: Connector, codec: str, stopping: threading.Event) -> None:
        self._producer = Producer(pipelined_settings(connector, codec))
        self._stopping = stopping

    def send(self, topic: str, partition: int, values: Sequence[bytes]) -> list[int]:
        """Return the offset of each value. Raises `RequestFailed`; close the producer then."""
        offsets: dict[int, int] = {}
        failures: list[str] = []

        def delivered(place: int, error: Any, message: Any) -> None:
            if error is not None:
                failures.append(error_name(error))
            elif message.offset() is None or message.offset() < 0:
                failures.append("DUPLICATE_SEQUENCE_NUMBER")  # it is in the log, but at an unknown offset
            else:
                offsets[place] = message.offset()

        try:
            for place, value in enumerate(values):
                self._producer.produce(topic, value, partition=partition, on_delivery=partial(delivered, place))
            while len(offsets) < len(values) and not failures and not self._stopping.is_set():
                self._producer.poll(_POLL_S)
        except KafkaException as failure:
            failures.append(error_name(failure))
        if len(offsets) < len(values):
            raise RequestFailed(failures[0] if failures else errors.TIMED_OUT, in_doubt=True)
        return [offsets[place] for place in range(len(values))]

    def close(self) -> None:
        """Drop the records that were not sent."""
        with suppress(KafkaException):
            self._producer.purge(blocking=False)
            self._producer.poll(0)
