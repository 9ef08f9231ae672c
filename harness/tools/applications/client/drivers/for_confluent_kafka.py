"""The driver for confluent-kafka, and so for librdkafka."""

from __future__ import annotations

import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import confluent_kafka
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition

from .job import (
    ATTEMPTS,
    POLL_MS,
    POLLING,
    Job,
    calling,
    committing,
    give_up,
    limit_s,
    poll_ms,
    say,
    say_ended,
    say_partitions,
    say_record,
    stay_alive,
)
from .methods import Watched, public_methods

#: A fatal error of a producer is raised from inside `poll`, which some versions of Python report as a SystemError.
_ERRORS = (KafkaException, SystemError)
_CALL_TIMEOUT_S = 10
_MOST_RECORDS = 500
_LEFT_TO_THE_BROKER = ("session.timeout.ms", "heartbeat.interval.ms", "partition.assignment.strategy")


def main() -> None:
    """Run the producer, consumer or pipeline that FENCEPOST_JOB describes."""
    job = Job()
    try:
        Producer({**job.properties, "log_level": 0})
    except KafkaException as error:
        sys.exit(error.args[0].str())
    version = f"{confluent_kafka.__version__} (librdkafka {confluent_kafka.libversion()[0]})"
    say(
        "startup_complete",
        library="confluent-kafka",
        version=version,
        oldest_version="2.0.2",
        polling=POLLING,
        calls=["batch-reads", "auto-store", "end-events", "commit-on-revoke", "on-lost", "close", "record-counts"],
        methods=_methods() if job.role == "describe" else [],
    )
    if job.role != "describe":
        stay_alive()
        {"producer": _produce, "consumer": _consume, "pipeline": _pipeline}[job.role](job)


def _methods() -> list[str]:
    from confluent_kafka.admin import AdminClient

    newer = filter(None, [getattr(confluent_kafka, "ShareConsumer", None)])
    return public_methods(Producer, Consumer, *newer, AdminClient)


def _config(job: Job, settings: dict[str, Any]) -> dict[str, Any]:
    return {
        "bootstrap.servers": job.servers,
        "socket.timeout.ms": settings["request.timeout.ms"],
        "socket.connection.setup.timeout.ms": settings["request.timeout.ms"],
        **settings,
        **job.properties,
    }


def _new_producer(job: Job) -> Any:
    return Watched(Producer(_config(job, job.producer)))


def _close_producer(job: Job, producer: Any) -> None:
    """Flush and close a producer.

    Only the flush has a timeout. Older versions have no `close`, and a producer ends with its last reference.
    """
    with contextlib.suppress(*_ERRORS), calling("flush", closes=True, timeout_ms=job.close_timeout_ms):
        producer.flush(job.close_timeout_ms / 1000)
    with contextlib.suppress(*_ERRORS), calling("purge"):
        producer.purge()
    while True:  # a fatal error can interrupt the reports of the purged records
        with contextlib.suppress(*_ERRORS), calling("flush"):
            producer.flush()
            break
    if hasattr(Producer, "close"):
        with contextlib.suppress(*_ERRORS), calling("close", closes=True):
            producer.close()


def _produce(job: Job) -> None:
    if job.unused_s:
        producer = _new_producer(job)
        time.sleep(job.unused_s)
        _close_producer(job, producer)
    while True:
        producer = _new_producer(job)
        _send(job, producer)
        _close_producer(job, producer)


def _send(job: Job, producer: Any) -> None:
    for step in job.steps_until_close():
        for key, value, partition in job.new_records(step):
            try:
                producer.produce(job.output, value, key.encode(), partition, on_delivery=partial(_answered, key))
            except (*_ERRORS, BufferError) as error:
                _answered(key, error, None)
        if step["wait"]:
            with _reporting_errors(), calling("flush"):
                producer.flush(limit_s(step, "deadline_ms") or -1)
        time.sleep(step["pause_ms"] / 1000)
        with _reporting_errors():
            producer.poll(0)


@contextlib.contextmanager
def _reporting_errors() -> Iterator[None]:
    """Report an error of the block, and whether it is fatal.

    A fatal error is raised only once, by whichever call serves the producer's queue.
    """
    try:
        yield
    except _ERRORS as error:
        cause = error.__cause__ or error
        is_fatal = isinstance(cause, KafkaException) and cause.args[0].fatal()
        say("fatal_error" if is_fatal else "error", message=repr(cause))


def _answered(key: str, error: object, record: Any) -> None:
    if error is None:
        say("producer_send_success", key=key, offset=record.offset())
    else:
        say("producer_send_error", key=key, message=str(error))


class _Member:
    """A consumer of confluent-kafka that reports its records and rebalances.

    records: those of the current `poll`, without the partitions that were revoked during it.
    """

    def __init__(self, job: Job, on_record: Callable[[Any, Any], None] = lambda *_: None) -> None:
        strategy = {"partition.assignment.strategy": "cooperative-sticky"} if job.is_cooperative else {}
        usage = {
            "enable.auto.offset.store": "auto-store" in job.calls,
            "enable.partition.eof": "end-events" in job.calls,
        }
        config = _config(job, {**job.consumer, **strategy, **usage})
        self._calls = job.calls
        config.pop("request.timeout.ms", None)
        self._most_records = int(config.pop("max.poll.records", _MOST_RECORDS))
        if config.get("group.protocol") == "consumer":
            for name in _LEFT_TO_THE_BROKER:
                config.pop(name, None)
        self.records: list[Any] = []
        self._on_record = on_record
        self.consumer = Watched(Consumer(config))
        self.consumer.subscribe(
            job.inputs,
            on_assign=lambda _, partitions: say_partitions("partitions_assigned", partitions),
            on_revoke=self._on_revoke,
            on_lost=lambda _, partitions: self._drop("partitions_lost", partitions),
        )

    def _on_revoke(self, _: Any, partitions: list[Any]) -> None:
        self._drop("partitions_revoked", partitions)
        if "commit-on-revoke" in self._calls:
            _commit(self.consumer, [], {"commit_with": "position"})

    def _drop(self, line: str, partitions: list[Any]) -> None:
        say_partitions(line, partitions)
        revoked = {(partition.topic, partition.partition) for partition in partitions}
        self.records = [record for record in self.records if (record.topic(), record.partition()) not in revoked]

    def poll(self, timeout_ms: int = POLL_MS) -> list[Any]:
        """Read the records that are ready, and return the offsets to commit after them."""
        self.records = []
        with contextlib.suppress(*_ERRORS):
            if "batch-reads" in self._calls:
                with calling("consume"):
                    self._take(self.consumer.consume(self._most_records, timeout_ms / 1000))
            else:
                with calling("poll"):
                    self._poll_each(timeout_ms)
        ends = {(record.topic(), record.partition()): record.offset() + 1 for record in self.records}
        return [TopicPartition(*where, end) for where, end in ends.items()]

    def _poll_each(self, timeout_ms: int) -> None:
        while len(self.records) < self._most_records:
            if (message := self.consumer.poll(0 if self.records else timeout_ms / 1000)) is None:
                break
            self._take([message])

    def _take(self, messages: list[Any]) -> None:
        """Keep all records of a batch, and then raise its first error. The end of a partition is no error."""
        for message in messages:
            if not message.error():
                self.records.append(message)
                self._on_record(self.consumer, message)
        for message in messages:
            if message.error() and message.error().code() != KafkaError._PARTITION_EOF:
                raise KafkaException(message.error())

    def close(self) -> None:
        with contextlib.suppress(*_ERRORS), calling("close", closes=True):
            self.consumer.close()


def _report(job: Job, consumer: Any, record: Any) -> None:
    say_record(record.topic(), record.partition(), record.offset(), record.key(), record.value())
    if "auto-store" not in job.calls:
        try:
            consumer.store_offsets(record)
        except KafkaException as error:  # its partition has been revoked
            say("error", message=repr(error))


def _consume(job: Job) -> None:
    while True:
        member = _Member(job, partial(_report, job))
        for step in job.steps_until_close():
            if step.get("resume"):
                with contextlib.suppress(*_ERRORS), calling("resume"):
                    member.consumer.resume(member.consumer.assignment())
            offsets = member.poll(poll_ms(step))
            if offsets and step["commit"] and not job.has_auto_commit:
                _commit(member.consumer, offsets, step)
            time.sleep(step["pause_ms"] / 1000)
        member.close()


def _commit(consumer: Any, offsets: list[Any], step: dict[str, Any]) -> None:
    if "commit_with" in step:
        with contextlib.suppress(*_ERRORS), calling("commit"):
            consumer.commit(asynchronous=step["commit_with"] == "async")
        return
    with committing((offset.topic, offset.partition, offset.offset) for offset in offsets):
        for partition in consumer.commit(offsets=offsets, asynchronous=False):
            if partition.error:
                raise KafkaException(partition.error)


def _patiently(producer: Any, method: str, *arguments: Any, deadline_s: float | None = None) -> None:
    """Repeat a transactional call while its error is retriable, as librdkafka's manual says."""
    while True:
        try:
            with calling(method):
                getattr(producer, method)(*arguments, deadline_s or _CALL_TIMEOUT_S)
                return
        except KafkaException as error:
            if not error.args[0].retriable():
                raise
        deadline_s = None


def _pipeline(job: Job) -> None:
    while True:
        producer = _new_producer(job)
        try:
            _patiently(producer, "init_transactions")
            member = _Member(job)
            for _ in job.until_close():
                if offsets := member.poll():
                    _copy(job, producer, member.records, offsets, member.consumer.consumer_group_metadata())
        except _ERRORS as error:
            if job.closes:
                _close_producer(job, producer)
            give_up(error)
        _close_producer(job, producer)
        member.close()


def _copy(job: Job, producer: Any, records: list[Any], offsets: list[Any], metadata: Any) -> None:
    """Write the records and their offsets in a transaction, and retry in new ones until one is committed."""
    failures, is_committed = 0, False
    while not is_committed:
        step, name = next(job.steps), job.new_transaction(record.key() for record in records)
        producer.begin_transaction()
        try:
            with calling("produce"):
                for record in records:
                    producer.produce(job.output, name.encode(), record.key(), record.partition())
            if step["wait"]:
                with calling("flush"):
                    producer.flush()
            _patiently(producer, "send_offsets_to_transaction", offsets, metadata)
            if step["commit"]:
                _patiently(producer, "commit_transaction", deadline_s=limit_s(step, "deadline_ms"))
                is_committed = True
        except KafkaException as error:
            if (failures := failures + 1) == ATTEMPTS or not error.args[0].txn_requires_abort():
                raise
        if not is_committed:
            _patiently(producer, "abort_transaction", deadline_s=limit_s(step, "deadline_ms"))
        say_ended(name, is_committed)
        time.sleep(step["pause_ms"] / 1000)
