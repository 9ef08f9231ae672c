"""The driver for kafka-python. Before 2.2 it has no idempotence and no transactions."""

from __future__ import annotations

import contextlib
import importlib
import inspect
import time
from functools import partial
from typing import Any

import kafka
from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError
from kafka.structs import OffsetAndMetadata

from .job import (
    ATTEMPTS,
    POLL_MS,
    POLLING,
    RETRY_S,
    Job,
    calling,
    committing,
    give_up,
    limit_s,
    poll_ms,
    say,
    say_ended,
    say_failed,
    say_partitions,
    say_record,
    stay_alive,
)
from .methods import Watched, public_methods

_HAS_GROUP_METADATA = hasattr(KafkaConsumer, "group_metadata")
_HAS_COMMIT_TIMEOUT = "timeout_ms" in inspect.signature(KafkaConsumer.commit).parameters
_HAS_CLOSE_TIMEOUT = "timeout_ms" in inspect.signature(KafkaConsumer.close).parameters
#: From version 3 on, a listener runs in the thread of the network, and must not block.
_COMMIT_IN_LISTENER = {"commit_with": "async" if int(kafka.__version__.split(".")[0]) >= 3 else "position"}


class _Listener(kafka.ConsumerRebalanceListener):  # type: ignore[misc]
    assignments = 0
    #: The consumer that commits when partitions are revoked, if any.
    committer: Any = None

    def on_partitions_assigned(self, assigned: Any) -> None:
        self.assignments += 1
        say_partitions("partitions_assigned", assigned)

    def on_partitions_revoked(self, revoked: Any) -> None:
        say_partitions("partitions_revoked", revoked)
        if self.committer is not None:
            _commit(self.committer, {}, _COMMIT_IN_LISTENER)

    def on_partitions_lost(self, lost: Any) -> None:
        say_partitions("partitions_lost", lost)


def main() -> None:
    """Run the producer, consumer or pipeline that FENCEPOST_JOB describes."""
    job = Job()
    job.require_known([*KafkaProducer.DEFAULT_CONFIG, *KafkaConsumer.DEFAULT_CONFIG])
    offers = {
        "idempotence": "enable_idempotence" in KafkaProducer.DEFAULT_CONFIG,
        "transactions": "transactional_id" in KafkaProducer.DEFAULT_CONFIG,
        "group_metadata": _HAS_GROUP_METADATA,
    }
    unsupported = [name for name, is_offered in offers.items() if not is_offered]
    calls = ["single-reads", "auto-store", "commit-on-revoke", "close", "record-counts"]
    if hasattr(kafka.ConsumerRebalanceListener, "on_partitions_lost"):
        calls.append("on-lost")
    say(
        "startup_complete",
        library="kafka-python",
        version=kafka.__version__,
        oldest_version="2.0.2",
        unsupported=unsupported,
        polling=POLLING,
        calls=calls,
        methods=public_methods(KafkaProducer, KafkaConsumer, kafka.KafkaAdminClient),
    )
    if job.role != "describe":
        stay_alive()
        {"producer": _produce, "consumer": _consume, "pipeline": _pipeline}[job.role](job)


def _token_provider(job: Job) -> Any:
    for module in ("kafka.oauth", "kafka.sasl.oauth", "kafka.net.sasl.oauth"):  # it has moved twice
        with contextlib.suppress(ImportError):
            base = importlib.import_module(module).AbstractTokenProvider
    return type("TokenProvider", (base,), {"token": lambda _: job.new_token()})()


def _new(job: Job, kind: Any, settings: dict[str, Any]) -> Any:
    if job.has_oauth:
        settings = {**settings, "sasl.oauth.token.provider": _token_provider(job)}
    while True:
        with contextlib.suppress(KafkaError), calling(kind.__name__):
            return Watched(kind(**job.arguments(settings, kind.DEFAULT_CONFIG)))
        time.sleep(RETRY_S)


def _new_consumer(job: Job, listener: _Listener) -> Any:
    consumer = _new(job, KafkaConsumer, {**job.consumer, "consumer.timeout.ms": POLL_MS})
    if "commit-on-revoke" in job.calls:
        listener.committer = consumer
    consumer.subscribe(job.inputs, listener=listener)
    return consumer


def _close_producer(producer: Any, timeout_ms: int | None) -> bool:
    """Close a producer, and return whether that has worked. After a timeout it goes on sending."""
    with contextlib.suppress(KafkaError), calling("close", closes=True, timeout_ms=timeout_ms):
        producer.close(timeout_ms and timeout_ms / 1000)
        return True
    return False


def _close_consumer(job: Job, consumer: Any) -> None:
    limit = {"timeout_ms": job.close_timeout_ms} if _HAS_CLOSE_TIMEOUT and job.close_timeout_ms else {}
    with contextlib.suppress(KafkaError), calling("close", closes=True, **limit):
        consumer.close(**limit)


def _produce(job: Job) -> None:
    if job.unused_s:
        producer = _new(job, KafkaProducer, job.producer)
        time.sleep(job.unused_s)
        _close_producer(producer, None)
    while True:
        producer = _new(job, KafkaProducer, job.producer)
        _send(job, producer)
        while not _close_producer(producer, job.close_timeout_ms):
            time.sleep(RETRY_S)


def _send(job: Job, producer: Any) -> None:
    for step in job.steps_until_close():
        for key, value, partition in job.new_records(step):
            try:
                future = producer.send(job.output, value, key.encode(), partition=partition)
            except KafkaError as error:
                say_failed(key, error)
            else:
                future.add_callback(partial(_succeeded, key)).add_errback(partial(say_failed, key))
        if step["wait"]:
            with contextlib.suppress(KafkaError), calling("flush"):
                producer.flush(limit_s(step, "deadline_ms"))
        time.sleep(step["pause_ms"] / 1000)


def _succeeded(key: str, record: Any) -> None:
    say("producer_send_success", key=key, offset=record.offset)


def _poll(consumer: Any, timeout_ms: int = POLL_MS, iterates: bool = False) -> tuple[list[Any], dict[Any, Any]]:
    """Poll the consumer, and return its records and the offsets to commit after them."""
    polled = {}
    with contextlib.suppress(KafkaError), calling("poll"):
        if not iterates:
            polled = consumer.poll(timeout_ms)
        elif (record := next(consumer, None)) is not None:
            polled = {kafka.TopicPartition(record.topic, record.partition): [record]}
    # Empty metadata; and no leader epoch, in the versions that have that field.
    no_metadata = ("", -1)[: len(OffsetAndMetadata._fields) - 1]
    offsets = {where: OffsetAndMetadata(some[-1].offset + 1, *no_metadata) for where, some in polled.items() if some}
    return [record for some in polled.values() for record in some], offsets


def _consume(job: Job) -> None:
    while True:
        consumer = _new_consumer(job, _Listener())
        for step in job.steps_until_close():
            if step.get("resume"):
                with calling("resume"):
                    consumer.resume(*consumer.assignment())
            records, offsets = _poll(consumer, poll_ms(step), step.get("iterate", "single-reads" in job.calls))
            for record in records:
                say_record(record.topic, record.partition, record.offset, record.key, record.value)
            if records and step["commit"] and not job.has_auto_commit:
                _commit(consumer, offsets, step)
            time.sleep(step["pause_ms"] / 1000)
        _close_consumer(job, consumer)


def _commit(consumer: Any, offsets: dict[Any, Any], step: dict[str, Any]) -> None:
    if "commit_with" in step:
        method = "commit_async" if step["commit_with"] == "async" else "commit"
        with contextlib.suppress(KafkaError), calling(method):
            getattr(consumer, method)()
        return
    limit = {"timeout_ms": step["deadline_ms"]} if "deadline_ms" in step and _HAS_COMMIT_TIMEOUT else {}
    with committing((where.topic, where.partition, committed.offset) for where, committed in offsets.items()):
        consumer.commit(offsets, **limit)


def _pipeline(job: Job) -> None:
    while True:
        producer = _new(job, KafkaProducer, job.producer)
        listener = _Listener()
        try:
            with calling("init_transactions"):
                producer.init_transactions()
            consumer = _new_consumer(job, listener)
            for _ in job.until_close():
                records, offsets = _poll(consumer)
                if records:
                    _copy(job, producer, records, offsets, _member(job, consumer, listener))
        except KafkaError as error:
            if job.closes:
                _close_producer(producer, job.close_timeout_ms)
            give_up(error)
        _close_producer(producer, job.close_timeout_ms)
        _close_consumer(job, consumer)


def _member(job: Job, consumer: Any, listener: _Listener) -> Any:
    """Return the group metadata for a transaction's offsets. Raise if the consumer has lost its partitions.

    Without group metadata, only a new producer makes the committed offsets stable after a rebalance.
    """
    member = consumer.group_metadata() if _HAS_GROUP_METADATA else job.consumer["group.id"]
    has_lost_partitions = member.generation_id < 0 if _HAS_GROUP_METADATA else listener.assignments > 1
    if has_lost_partitions:
        raise KafkaError("the consumer has lost its partitions")
    return member


def _copy(job: Job, producer: Any, records: list[Any], offsets: dict[Any, Any], member: Any) -> None:
    """Write the records and their offsets in a transaction, and retry in new ones until one is committed."""
    failures, is_committed = 0, False
    while not is_committed:
        step, name = next(job.steps), job.new_transaction(record.key for record in records)
        producer.begin_transaction()
        try:
            with calling("send"):
                for record in records:
                    producer.send(job.output, name.encode(), record.key, partition=record.partition)
            if step["wait"]:
                with calling("flush"):
                    producer.flush()
            with calling("send_offsets_to_transaction"):
                producer.send_offsets_to_transaction(offsets, member)
            if step["commit"]:
                with calling("commit_transaction"):
                    producer.commit_transaction()
                is_committed = True
        except KafkaError:
            if (failures := failures + 1) == ATTEMPTS:
                raise
        if not is_committed:
            with calling("abort_transaction"):
                producer.abort_transaction()
        say_ended(name, is_committed)
        time.sleep(step["pause_ms"] / 1000)
