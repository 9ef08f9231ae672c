"""A member of a share group (KIP-932), with confluent-kafka's `ShareConsumer` and explicit acknowledgements."""

import threading
from contextlib import suppress
from typing import Any

from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.tools.real_time.kafka.clients.consumer import name, parse_partition
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import common_settings, error_name
from fencepost.harness.tools.real_time.kafka.clients.process import ClientProcess
from fencepost.harness.tools.real_time.kafka.clients.values import record_in
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol import errors

_POLL_S = 0.3
_ANSWERS = ((ev.ACCEPT, 16), (ev.RELEASE, 3), (ev.REJECT, 1))
#: Every so many offsets a record is always released, so that it reaches the limit of deliveries.
_POISON_EVERY = 41
#: How long the drain waits for a partition that delivers nothing.
_PATIENCE_US = 45_000_000
#: partition -> [(offset, record, delivery count), ...]
type Deliveries = dict[str, list[tuple[int, str, int]]]


class ShareMember:
    """Runs the operations `share-consume` and `share-drain`, which have a `group` and `topics`."""

    def __init__(self, connector: Connector, process: ClientProcess, stopping: threading.Event) -> None:
        self._connector = connector
        self._process = process
        self._stopping = stopping
        self._consumer: Any = None
        self._created = 0

    @property
    def _name(self) -> str:
        return f"{self._process.first}.{self._created}"

    def consume(self, operation: Op) -> None:
        """Poll, work for `busy_us`, and acknowledge as `seed` decides. With `end`, close or crash instead."""
        records = self.poll(operation)
        if operation.end == "crash":
            self.crash()
        elif operation.end == "close":
            self.close()
        elif records:
            self._stopping.wait((operation.busy_us or 0) / 1_000_000)
            self.acknowledge(operation.group, records, Stream(operation.seed, "answers"))

    def drain(self, operation: Op) -> None:
        """Accept all records, until the expected partitions have delivered and nothing has come for `idle_us`."""
        served: set[str] = set()
        last_us = self._process.now_us
        while not self._stopping.is_set():
            if records := self.poll(operation, is_final=True):
                self.acknowledge(operation.group, records)
                served.update(records)
                last_us = self._process.now_us
            patience_us = _PATIENCE_US if len(served) < operation.partition_count else 0
            if self._process.now_us - last_us > operation.idle_us + patience_us:
                break
        self.close()

    def poll(self, operation: Op, is_final: bool = False) -> Deliveries:
        """Poll once, with a new consumer if there is none. The records must be acknowledged before the next poll."""
        group = operation.group
        if self._consumer is None:
            own = {"group.id": group, "share.acknowledgement.mode": "explicit", "fetch.wait.max.ms": 100}
            settings = {**common_settings(self._connector), **own, "max.poll.records": 20}
            del settings["allow.auto.create.topics"]  # the library refuses it here
            self._consumer = ShareConsumer(settings)
            self._consumer.subscribe(list(operation.topics))
            self._created += 1
        value = {"consumer": self._name, "topics": operation.topics, **({"final": True} if is_final else {})}
        self._process.write(INVOKE, ev.SharePoll.F, group, value)
        records: Deliveries = {}
        try:
            for message in self._consumer.poll(_POLL_S):
                if message.error() is not None:
                    raise KafkaException(message.error())
                delivery = message.offset(), record_in(message.value()), message.delivery_count()
                records.setdefault(f"{message.topic()}-{message.partition()}", []).append(delivery)
        except KafkaException as failure:
            self._process.write(FAIL, ev.SharePoll.F, group, value, error_name(failure))
            self.crash()
            return {}
        self._process.write(OK, ev.SharePoll.F, group, {**value, "records": records})
        return records

    def acknowledge(self, group: str, records: Deliveries, rng: Stream | None = None) -> None:
        """Acknowledge each record and wait for the responses. Without `rng`, all are accepted."""
        offsets = {
            key: [(delivery[0], _answer(delivery[0], rng)) for delivery in found] for key, found in records.items()
        }
        value = {"consumer": self._name, "offsets": offsets}
        self._process.write(INVOKE, ev.ShareAcknowledge.F, group, value)
        try:
            for key, answers in offsets.items():
                for offset, how in answers:
                    self._consumer.acknowledge_offset(*parse_partition(key), offset, AcknowledgeType[how.upper()])
            results = self._consumer.commit_sync(self._connector.clients.default_api_timeout_us / 1_000_000)
        except KafkaException as failure:
            self._process.write(INFO, ev.ShareAcknowledge.F, group, value, error_name(failure))
            self.crash()
            return
        outcomes: dict[str, str | None] = dict.fromkeys(offsets, errors.TIMED_OUT)
        outcomes |= {
            name(place): None if failure is None else error_name(failure) for place, failure in results.items()
        }
        failed = {key: error for key, error in outcomes.items() if error is not None}
        self._process.write(OK, ev.ShareAcknowledge.F, group, {**value, "errors": failed})

    def close(self) -> None:
        """Leave the group. The brokers release what the consumer holds."""
        if self._consumer is not None:
            with suppress(KafkaException):
                self._consumer.close()
        self.crash()

    def crash(self) -> None:
        """Drop the consumer without acknowledging anything."""
        self._consumer = None


def _answer(offset: int, rng: Stream | None) -> str:
    if rng is None:
        return ev.ACCEPT
    return ev.RELEASE if offset % _POISON_EVERY == _POISON_EVERY - 1 else rng.weighted(_ANSWERS)
