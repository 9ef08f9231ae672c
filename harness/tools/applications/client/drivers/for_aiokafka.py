"""The driver for aiokafka. It is plain asyncio without threads, so that it also runs in virtual time."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import ssl
from functools import partial
from typing import Any

import aiokafka
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider
from aiokafka.errors import KafkaError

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
    say,
    say_ended,
    say_failed,
    say_partitions,
    say_record,
)
from .methods import Watched, public_methods


class _Listener(aiokafka.ConsumerRebalanceListener):  # type: ignore[misc]
    assignments = 0
    #: The consumer that commits when partitions are revoked, if any.
    committer: Any = None

    def on_partitions_assigned(self, assigned: Any) -> None:
        self.assignments += 1
        say_partitions("partitions_assigned", assigned)

    async def on_partitions_revoked(self, revoked: Any) -> None:
        say_partitions("partitions_revoked", revoked)
        if self.committer is not None and revoked:
            await _commit(self.committer, {}, {"commit_with": "position"})


class _TokenProvider(AbstractTokenProvider):  # type: ignore[misc]
    def __init__(self, job: Job) -> None:
        self._job = job

    async def token(self) -> str:
        return await asyncio.to_thread(self._job.new_token)


def main() -> None:
    """Run the producer, consumer or pipeline that FENCEPOST_JOB describes."""
    job = Job()
    job.require_known([*_parameters(AIOKafkaProducer), *_parameters(AIOKafkaConsumer)])
    say(
        "startup_complete",
        library="aiokafka",
        version=aiokafka.__version__,
        oldest_version="0.8.0",
        unsupported=["group_metadata"],
        polling=POLLING,
        calls=["single-reads", "auto-store", "commit-on-revoke", "close", "record-counts"],
        methods=_methods() if job.role == "describe" else [],
    )
    if job.role != "describe":
        asyncio.run(_work(job))


def _methods() -> list[str]:
    from aiokafka.admin import AIOKafkaAdminClient

    return public_methods(AIOKafkaProducer, AIOKafkaConsumer, AIOKafkaAdminClient)


async def _work(job: Job) -> None:
    role = asyncio.ensure_future({"producer": _produce, "consumer": _consume, "pipeline": _pipeline}[job.role](job))
    while not role.done():
        say("alive")
        await asyncio.wait([role], timeout=1)
    role.result()


def _parameters(kind: Any) -> list[str]:
    return [*inspect.signature(kind).parameters, "ssl_cafile", "ssl_certfile", "ssl_keyfile"]


async def _started(job: Job, kind: Any, settings: dict[str, Any], listener: _Listener | None = None) -> Any:
    arguments = job.arguments(settings, _parameters(kind))
    authority, certificate, key = (arguments.pop(f"ssl_{name}file", None) for name in ("ca", "cert", "key"))
    if arguments.get("security_protocol", "").endswith("SSL"):
        arguments["ssl_context"] = ssl.create_default_context(cafile=authority)
        if certificate is not None:
            arguments["ssl_context"].load_cert_chain(certificate, key)
    if job.has_oauth:
        arguments["sasl_oauth_token_provider"] = _TokenProvider(job)
    while True:
        client = Watched(kind(**arguments))
        if listener is not None:
            listener.committer = client if "commit-on-revoke" in job.calls else None
            client.subscribe(job.inputs, listener=listener)
        with contextlib.suppress(KafkaError), calling("start"):
            await client.start()
            return client
        await _stop(client)
        await asyncio.sleep(RETRY_S)


async def _stop(client: Any) -> None:
    # `stop` may pass on the cancellation of one of the client's own tasks.
    with contextlib.suppress(KafkaError), calling("stop", closes=True), contextlib.suppress(asyncio.CancelledError):
        await client.stop()


async def _produce(job: Job) -> None:
    if job.unused_s:
        producer = await _started(job, AIOKafkaProducer, job.producer)
        await asyncio.sleep(job.unused_s)
        await _stop(producer)
    while True:
        producer = await _started(job, AIOKafkaProducer, job.producer)
        await _send(job, producer)
        await _stop(producer)


async def _send(job: Job, producer: Any) -> None:
    for step in job.steps_until_close():
        for key, value, partition in job.new_records(step):
            try:
                future = await producer.send(job.output, value, key.encode(), partition)
            except KafkaError as error:
                say_failed(key, error)
            else:
                future.add_done_callback(partial(_answered, key))
        if step["wait"]:
            with contextlib.suppress(KafkaError, asyncio.TimeoutError), calling("flush"):
                await asyncio.wait_for(producer.flush(), limit_s(step, "deadline_ms"))
        await asyncio.sleep(step["pause_ms"] / 1000)


def _answered(key: str, future: asyncio.Future[Any]) -> None:
    if future.cancelled() or future.exception():
        say_failed(key, asyncio.CancelledError() if future.cancelled() else future.exception())
    else:
        say("producer_send_success", key=key, offset=future.result().offset)


async def _unless_cancelled(call: Any, cancel_s: float | None) -> Any:
    """Await a call, and cancel it after `cancel_s`. Return None if it was cancelled.

    Unlike `wait_for` in some versions of Python, this never drops a result.
    """
    if cancel_s is None:
        return await call
    task = asyncio.ensure_future(call)
    asyncio.get_running_loop().call_later(cancel_s, task.cancel)
    await asyncio.wait([task])
    return None if task.cancelled() else task.result()


async def _poll(
    consumer: Any, cancel_s: float | None = None, timeout_ms: int = POLL_MS, is_single: bool = False
) -> tuple[list[Any], dict[Any, int]]:
    """Poll the consumer, and return its records and the offsets to commit after them."""
    try:
        if is_single:
            with calling("getone"):
                record = await _unless_cancelled(consumer.getone(), cancel_s or timeout_ms / 1000)
            polled = {} if record is None else {aiokafka.TopicPartition(record.topic, record.partition): [record]}
        else:
            with calling("getmany"):
                polled = await _unless_cancelled(consumer.getmany(timeout_ms=timeout_ms), cancel_s) or {}
    except KafkaError:
        await asyncio.sleep(RETRY_S)
        return [], {}
    offsets = {where: some[-1].offset + 1 for where, some in polled.items() if some}
    return [record for some in polled.values() for record in some], offsets


async def _consume(job: Job) -> None:
    while True:
        consumer = await _started(job, AIOKafkaConsumer, job.consumer, _Listener())
        for step in job.steps_until_close():
            if step.get("resume"):
                with calling("resume"):
                    consumer.resume(*consumer.assignment())
            records, offsets = await _poll(
                consumer, limit_s(step, "cancel_ms"), step.get("poll_ms", POLL_MS), "single-reads" in job.calls
            )
            for record in records:
                say_record(record.topic, record.partition, record.offset, record.key, record.value)
            if records and step["commit"] and not job.has_auto_commit:
                await _commit(consumer, offsets, step)
            await asyncio.sleep(step["pause_ms"] / 1000)
        await _stop(consumer)


async def _commit(consumer: Any, offsets: dict[Any, int], step: dict[str, Any]) -> None:
    if step.get("commit_with") == "position":
        with contextlib.suppress(KafkaError), calling("commit"):
            await consumer.commit()
    else:
        with committing((where.topic, where.partition, offset) for where, offset in offsets.items()):
            await asyncio.wait_for(consumer.commit(offsets), limit_s(step, "deadline_ms"))


async def _pipeline(job: Job) -> None:
    while True:
        await _copy_until_close(job)


async def _copy_until_close(job: Job) -> None:
    """Copy the input to the output in transactions, until the job closes these clients.

    The driver gives up after a rebalance, and is restarted. aiokafka sends no group metadata with a transaction's
    offsets, so only a new producer can ensure that no earlier transaction still changes the committed offsets.
    """
    producer, listener = await _started(job, AIOKafkaProducer, job.producer), _Listener()
    consumer = await _started(job, AIOKafkaConsumer, job.consumer, listener)
    try:
        for _ in job.until_close():
            records, offsets = await _poll(consumer)
            if listener.assignments > 1:
                raise KafkaError("the consumer has joined again")
            if records:
                await _copy(job, producer, records, offsets)
    # aiokafka asserts that a producer with a fatal error begins or aborts nothing.
    except AssertionError as error:
        give_up(error.__context__ if isinstance(error.__context__, KafkaError) else error)
    except KafkaError as error:
        if job.closes:
            await _stop(producer)
        give_up(error)
    await _stop(producer)
    await _stop(consumer)


async def _copy(job: Job, producer: Any, records: list[Any], offsets: dict[Any, int]) -> None:
    """Write the records and their offsets in a transaction, and retry in new ones until one is committed."""
    failures, is_committed = 0, False
    while not is_committed:
        step, name = next(job.steps), job.new_transaction(record.key for record in records)
        with calling("begin_transaction"):
            await producer.begin_transaction()
        try:
            with calling("send"):
                futures = [
                    await producer.send(job.output, name.encode(), record.key, record.partition) for record in records
                ]
                if step["wait"]:
                    await asyncio.gather(*futures)
            with calling("send_offsets_to_transaction"):
                await producer.send_offsets_to_transaction(offsets, job.consumer["group.id"])
            if step["commit"]:
                with calling("commit_transaction"):
                    await producer.commit_transaction()
                is_committed = True
        except KafkaError:
            if (failures := failures + 1) == ATTEMPTS:
                raise
        if not is_committed:
            with calling("abort_transaction"):
                await producer.abort_transaction()
        say_ended(name, is_committed)
        await asyncio.sleep(step["pause_ms"] / 1000)
