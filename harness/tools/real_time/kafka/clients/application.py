"""One client of a real cluster. It runs a list of operations, one at a time, and records their outcomes.

This is Fencepost's own test client for `fencepost real kafka`. An operation begins at `at_us`, or when the previous one
ends, and is skipped if that is after its `latest_us`. The requests are sent by helpers for the producer, the consumer
and the admin client.

As in Jepsen, the history gets an `invoke`, and then `ok`, `fail` (certainly no effect) or `info` (indeterminate). An
`info` retires the process id, and closes the producer or consumer whose state is in doubt. A *refusal* is an error that
no retry can cure, such as a missing right.
"""

import threading
import time
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

from kafka.errors import UnsupportedCodecError

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.harness.engines.servers.clients.recording import completion_of, invocation_of, is_decided, is_hopeless
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import FAILURES, RequestFailed, name_of
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.kafka.clients.admin import AdminOperations
from fencepost.harness.tools.real_time.kafka.clients.consumer import Answer, ConsumerOperations, parse_partition
from fencepost.harness.tools.real_time.kafka.clients.process import ClientProcess
from fencepost.harness.tools.real_time.kafka.clients.producer import ProducerOperations, sizes_of
from fencepost.harness.tools.real_time.kafka.clients.tiers import tiers_of
from fencepost.harness.tools.real_time.kafka.clients.values import record_in
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.event import INFO, INVOKE, OK, Event
from fencepost.histories.vocabulary import Txn
from fencepost.histories.workload import Op
from fencepost.model.client.classification import (
    READS,
)
from fencepost.model.protocol import errors

_POLL_MS = 500
if TYPE_CHECKING:
    from fencepost.harness.tools.real_time.kafka.clients.librdkafka.member import Member
    from fencepost.harness.tools.real_time.kafka.clients.librdkafka.share_member import ShareMember
    from fencepost.harness.tools.real_time.kafka.clients.librdkafka.transactions import Transactions

_TRANSACTIONAL = ("txn", "init-transactions")
_BACKOFF_S = 0.1


class Application:
    """One client of a real Kafka cluster, which runs operations and records their outcomes.

    index: its number and first process id. Each retirement adds `clients` to the process id.
    stopping: once it is set, no further operation begins.
    prefix: of the topics that may be recorded.
    node: the client's node id, if its consumer is to be librdkafka's. Transactions need that.
    is_tiered: a final read also finds out which records came from the store.
    """

    def __init__(
        self,
        index: int,
        clients: int,
        connector: Connector,
        clock: WallClock,
        recorder: RunRecorder,
        stopping: threading.Event,
        prefix: str = "",
        node: int | None = None,
        is_tiered: bool = False,
    ) -> None:
        self._process = ClientProcess(index, clients, clock, recorder)
        self._connector = connector
        self._is_tiered = is_tiered
        self._clock = clock
        self._recorder = recorder
        self._stopping = stopping
        self._producer_operations = ProducerOperations(connector, stopping)
        self._admin = AdminOperations(connector, prefix)
        self._consumer: ConsumerOperations | Member = ConsumerOperations(connector)
        self.transactions: Transactions | None = None
        self._share_member: ShareMember | None = None
        if node is not None:
            from fencepost.harness.tools.real_time.kafka.clients.librdkafka import member, transactions

            self._consumer = member.Member(connector, recorder, node)
            self.transactions = transactions.Transactions(connector, self._process, self._consumer, stopping)

    @property
    def share_member(self) -> ShareMember:
        """The client's consumer for share groups, which older releases of confluent-kafka lack."""
        from fencepost.harness.tools.real_time.kafka.clients.librdkafka.share_member import ShareMember

        self._share_member = self._share_member or ShareMember(self._connector, self._process, self._stopping)
        return self._share_member

    @property
    def last_completion(self) -> Event | None:
        """The event with which the client's last operation has ended."""
        return self._process.last_completion

    def run_all(self, operations: Sequence[Op]) -> None:
        """Run the operations, each at its time."""
        for operation in operations:
            if self._stopping.wait(max(0, operation.at_us - self._clock.now_us) / 1_000_000):
                break
            if self._is_too_late(operation):
                continue  # a client that has fallen behind does not catch up
            if operation.until_output_after_us is not None:
                self._transform_until_output(operation, operation.until_output_after_us)
            else:
                self.do(operation)

    def _is_too_late(self, operation: Op) -> bool:
        return operation.latest_us is not None and self._clock.now_us > operation.latest_us

    def _transform_until_output(self, operation: Op, after_us: int) -> None:
        """Repeat a consume-transform-produce transaction until some client has committed one after `after_us`.

        Give up at the operation's `latest_us`, at an error that no retry can cure, or when the run is stopped.
        """
        while not self._is_too_late(operation) and not any(
            isinstance(event, Txn) and event.type == OK and event.inputs and event.time_us > after_us
            for event in reversed(self._recorder.events)
        ):
            if is_refusal(self.do(operation)) or self._stopping.wait(_BACKOFF_S):
                return

    def close(self) -> None:
        """Close every connection."""
        for part in (self._producer_operations, self.transactions, self._consumer, self._share_member, self._admin):
            if part is not None:
                part.close()

    def administer_through(self, broker: int) -> None:
        """Send the next admin requests to this broker if it answers."""
        self._admin.connect_to(broker)

    def do(self, operation: Op) -> str | None:
        """Run one operation. Return its error, or None if it succeeded.

        An operation with `insist` is repeated until it succeeds, is refused permanently, or the client is stopped.
        """
        while (error := self._attempt(operation)) is not None and operation.insist:
            if is_hopeless(operation, error) or self._stopping.wait(_BACKOFF_S):
                break
        return error

    def _attempt(self, operation: Op) -> str | None:
        """Record an invocation, send the request, and record the completion."""
        if operation.f in _TRANSACTIONAL:
            assert self.transactions is not None
            return self.transactions.run(operation)
        if operation.f in ("share-consume", "share-drain"):
            (self.share_member.drain if operation.f == "share-drain" else self.share_member.consume)(operation)
            return None
        f, invocation = operation.f, self._invocation(operation)
        if invocation is None:
            return None  # for example, a commit with no positions
        key, value = invocation
        self._process.write(INVOKE, f, key, value)
        try:
            answer, epochs = self._answer(operation, value)
        except RequestFailed as failure:
            self._record_failure(operation, key, value, failure)
            return failure.error
        self._process.write(OK, f, key, {**value, **answer}, epochs=epochs or None)
        if operation.busy_us:
            self._stopping.wait(operation.busy_us / 1_000_000)
        return None

    def _invocation(self, operation: Op) -> tuple[str | None, dict[str, Any]] | None:
        """Return the invocation's key and value, as simulated clients record them; None if there is nothing to do."""
        is_stable = self._is_read_by_librdkafka(operation)
        key, value = invocation_of(operation, self._connector.isolation_level, is_stable)
        if operation.f == "produce":
            return key, {"records": [self._process.new_record() for _ in sizes_of(operation)], **value}
        if operation.f == "commit-offsets":
            positions = self._consumer.positions(operation)
            return None if positions is None else (key, positions)
        return key, value

    def _answer(self, operation: Op, value: dict[str, Any]) -> Answer:
        f = operation.f
        if f == "produce":
            return self._producer_operations.produce(operation, value["records"]), {}
        if f == "poll":
            return self._consumer.poll(operation)
        if f == "subscribe":
            return self._consumer.subscribe(operation)
        if f == "commit-offsets":
            return self._consumer.commit(operation, value)
        if f == "final-read" and self._is_tiered:
            return self._read_both_tiers(operation), {}
        if f == "final-read" or self._is_read_by_librdkafka(operation):
            return self._read(operation), {}
        return self._administer(operation), {}

    def _read(self, operation: Op) -> dict[str, Any]:
        if self._is_read_by_librdkafka(operation):
            from fencepost.harness.tools.real_time.kafka.clients.librdkafka.reads import read

            return read(self._connector, operation)
        return read_all(self._connector, operation)

    def _read_both_tiers(self, operation: Op) -> dict[str, Any]:
        """Read a tiered partition, and add the leader's local log start offset from before the read.

        The offset is left out if another broker has taken over, because it then proves nothing.
        """
        before = tiers_of(self._connector.bootstrap, operation.topic, operation.partition)
        answer = self._read(operation)
        after = tiers_of(self._connector.bootstrap, operation.topic, operation.partition)
        if before is not None and after is not None and before.leader == after.leader:
            answer["local_start_offset"] = before.local_start_offset
        return answer

    def _is_read_by_librdkafka(self, operation: Op) -> bool:
        """Whether this client has librdkafka, and the operation is one of the reads that need it."""
        return self.transactions is not None and bool(
            operation.f == "describe-group" or operation.isolation_level or operation.require_stable
        )

    def _administer(self, operation: Op) -> dict[str, Any]:
        """Send an admin request. With `retry`, and for offset fetches, repeat it until the answer is final.

        INVALID_REPLICATION_FACTOR is retried without a time limit, because it only means that too few brokers are up.
        """
        until_s = time.monotonic() + self._connector.clients.default_api_timeout_us / 1_000_000
        again = operation.retry or operation.f in ("fetch-offsets", "final-offsets")
        # Earlier attempts that may have taken effect. With any, even a definite error leaves the outcome in doubt.
        unanswered = 0
        while True:
            try:
                answer = self._admin.run(operation)
                return {**answer, "unanswered": unanswered} if unanswered and operation.f not in READS else answer
            except RequestFailed as failure:
                is_late = time.monotonic() > until_s and failure.error != errors.INVALID_REPLICATION_FACTOR
                if is_decided(failure.error) or not again or is_late or self._stopping.is_set():
                    raise RequestFailed(failure.error, in_doubt=unanswered > 0, never_sent=failure.never_sent) from None
                if not failure.never_sent:
                    unanswered += 1
            time.sleep(_BACKOFF_S)

    def _record_failure(self, operation: Op, key: str | None, value: dict[str, Any], failure: RequestFailed) -> None:
        f = operation.f
        type_, error = completion_of(f, failure.error, failure.in_doubt, failure.never_sent)
        self._process.write(type_, f, key, value, error)
        if type_ == INFO:
            if f == "produce":
                self._producer_operations.forget(operation)
            elif f in ("commit-offsets", "subscribe"):
                self._consumer.close()


def read_all(connector: Connector, operation: Op) -> dict[str, Any]:
    """Run the operation `final-read`: {topic, partition}. Raises `RequestFailed` if it stops before the end."""
    topic_partition = parse_partition(f"{operation.topic}-{operation.partition}")
    patience_s = connector.clients.default_api_timeout_us / 1_000_000
    until_s = time.monotonic() + patience_s
    try:
        reader = connector.reader()
        try:
            if topic_partition.partition not in (reader.partitions_for_topic(topic_partition.topic) or ()):
                raise RequestFailed(errors.UNKNOWN_TOPIC_OR_PARTITION)
            reader.assign([topic_partition])
            start = reader.beginning_offsets([topic_partition])[topic_partition]
            end = reader.end_offsets([topic_partition])[topic_partition]
            reader.seek(topic_partition, start)
            records: list[list[Any]] = []
            value_bytes = 0
            while (reader.position(topic_partition, _POLL_MS) or start) < end:
                if time.monotonic() > until_s:
                    raise RequestFailed(errors.TIMED_OUT)
                for found in reader.poll(_POLL_MS).values():
                    records += [[record.offset, record_in(record.value)] for record in found]
                    value_bytes += sum(len(record.value or b"") for record in found)
                    until_s = time.monotonic() + patience_s
            return {"records": records, "log_start_offset": start, "value_bytes": value_bytes}
        finally:
            reader.close(autocommit=False)
    except UnsupportedCodecError:
        raise
    except FAILURES as failure:
        raise RequestFailed(name_of(failure)) from None
