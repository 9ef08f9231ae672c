"""An application's transactions: the operations `init-transactions` and `txn`.

The library speaks version 1 of the protocol, in which a late copy of EndTxn ends the next transaction (KAFKA-17754).
So an application gives a producer up before the library would resend a request that has timed out. The next producer
has a higher epoch, which fences the copy. Only a reproduction waits longer.

A crash drops the producer and the consumer. Their connections close, but they neither abort nor leave the group. A
pause stops only the application's thread, so heartbeats go on until max.poll.interval.ms is over.
"""

import threading
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from confluent_kafka import KafkaException, Producer

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.tools.real_time.kafka.clients.consumer import parse_partition
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import error_name, producer_settings
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.member import Member, Records, with_offsets
from fencepost.harness.tools.real_time.kafka.clients.process import ClientProcess
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.transaction_steps import Flush, Pause, Poll, Send, SendPositions, TransactionStep
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

COMMIT, ABORT, CRASH = "commit", "abort", "crash"
_EPOCHS = {"transaction_version": 1}
#: The error of a transaction whose application crashed.
_CRASHED = "CRASHED"


class ProducerTransaction:
    """One transaction, from its invocation on. After the first error, only `end` does anything.

    operation: {key: the transactional id}; if it polls also {group, topics, isolation_level}.
        With an `output` topic, it is a worker's.
    error: the first one, or None.
    """

    def __init__(self, owner: Transactions, operation: Op) -> None:
        self._owner = owner
        self._operation = operation
        self.error: str | None = None
        self._is_fatal = False
        #: The fields of the invocation in the history. The completion adds `_did`.
        self._asked: dict[str, Any] = {"producer": owner.name}
        if operation.group:
            self._asked |= {
                "group": operation.group,
                "isolation_level": operation.isolation_level,
                "transform": bool(operation.output),
            }
        #: A send is [partition, record id, offset or None]. `inputs` has the [partition, offset] behind each output.
        self._did: dict[str, Any] = {"sends": [], "polls": [], "offsets": {}, "inputs": {}, "end": None}
        #: The consumer's group metadata at the last poll that returned records.
        self._membership: bytes | None = None
        owner.process.write(INVOKE, "txn", operation.key, dict(self._asked))
        self._call(owner.producer.begin_transaction)

    def _call(self, method: Callable[..., Any], *arguments: Any, **named: Any) -> bool:
        """Call the producer, and return whether that succeeded. Any error that needs no abort ends the producer."""
        try:
            method(*arguments, **named)
        except KafkaException as failure:
            self.error = self.error or error_name(failure)
            self._is_fatal = self._is_fatal or failure.args[0].fatal() or failure.args[0].retriable()
            return False
        return True

    def send(self, partition: str) -> str | None:
        """Hand a new record to the producer. Return its id, or None after an error."""
        if self.error is not None:
            return None
        sent: list[Any] = [partition, self._owner.process.new_record(), None]
        self._did["sends"].append(sent)
        topic, index = parse_partition(partition)

        def delivered(error: Any, message: Any) -> None:
            sent[2] = None if error is not None else message.offset()

        self._call(self._owner.producer.produce, topic, sent[1].encode(), partition=index, on_delivery=delivered)
        return str(sent[1])

    def flush(self) -> None:
        """Wait until the records are acknowledged, or have failed."""
        if self.error is None:
            self._call(self._owner.producer.flush, self._owner.timeout_s)

    def poll(self) -> Records:
        """Poll the group's consumer once. A failed poll returns nothing."""
        if self.error is not None:
            return {}
        member, operation = self._owner.member, self._operation
        if operation.awaited is not None:
            operation |= Op(awaited=operation.awaited[sum(map(bool, self._did["polls"])) :])
        try:
            records: Records = member.poll(operation)[0]["records"]
        except RequestFailed:
            return {}
        self._did["polls"].append(records)
        if records:
            # Later, a consumer that has left its group would give no member id, and Kafka would not fence the commit.
            self._membership = member.consumer.consumer_group_metadata()
            if not member.consumer.memberid():
                self.error = errors.UNKNOWN_MEMBER_ID
        return records

    def transform(self, topic: str) -> None:
        """Poll, and send one output for each input, to the same partition of `topic`."""
        for partition, records in self.poll().items():
            for offset, _ in records:
                if (output := self.send(f"{topic}-{parse_partition(partition).partition}")) is not None:
                    self._did["inputs"][output] = [partition, offset]

    def send_offsets(self) -> None:
        """Add the offsets after the polled records to the transaction."""
        offsets = {partition: found[-1][0] + 1 for poll in self._did["polls"] for partition, found in poll.items()}
        if offsets and self.error is None:
            self._did["offsets"] = offsets
            self._call(
                self._owner.producer.send_offsets_to_transaction,
                with_offsets(offsets),
                self._membership,
                self._owner.timeout_s,
            )

    def end(self, how: str) -> str | None:
        """Commit, abort or crash, and record the completion. Return the error, or None if it has committed.

        Once commit was called, every failure is indeterminate: the library does not tell whether EndTxn was sent.
        """
        owner, outcome = self._owner, FAIL
        if how == COMMIT and self.error is None:
            outcome = OK if self._end_with(COMMIT, owner.producer.commit_transaction) else INFO
        elif how != CRASH and not self._is_fatal:
            self._is_fatal = not self._end_with(ABORT, owner.producer.abort_transaction)
        error = None if outcome == OK else self.error or (_CRASHED if how == CRASH else ABORTED_ON_PURPOSE)
        did = {**self._did, "sends": [list(sent) for sent in self._did["sends"]], "fatal": self._is_fatal}
        owner.process.write(outcome, "txn", self._operation.key, self._asked | did, error, dict(_EPOCHS))
        # Start afresh if the state of the producer, or the position of the consumer, is no longer known.
        if outcome == INFO or how == CRASH or self._is_fatal or (outcome == FAIL and not self._rewind()):
            owner.restart(leaves=how != CRASH)
        return error

    def _end_with(self, end: str, method: Callable[[float], None]) -> bool:
        self._did |= {"end": end, "end_us": self._owner.process.now_us}
        return self._call(method, self._owner.timeout_s)

    def _rewind(self) -> bool:
        """Go back to the first polled records, because an abort does not (KAFKA-17582). Return whether it worked."""
        try:
            for records in self._did["polls"]:
                self._owner.member.rewind(records)
        except KafkaException:
            return False
        return True


class Transactions:
    """One application's transactional producer, and the consumer that belongs to it.

    producer: the library's, or None.
    name: of that producer, unique in the run.
    timeout_s: how long the application waits for each call.
    pause: takes the step of that name, given its length.
    """

    def __init__(self, connector: Connector, process: ClientProcess, member: Member, stopping: threading.Event) -> None:
        self._connector = connector
        self.process = process
        self.member = member
        self.pause: Callable[[int], object] = lambda time_us: stopping.wait(time_us / 1_000_000)
        self.producer: Any = None
        self.name = ""
        self.timeout_s = connector.producers.request_timeout_us / 1_000_000
        self._id: str | None = None
        self._created = 0

    def run(self, operation: Op) -> str | None:
        """Run `init-transactions`, or `txn`: {steps, end}. Return the error, or None."""
        if operation.f == "init-transactions" or self.producer is None or self._id != operation.key:
            error = self.initialise(operation.key, operation.timeout_us)
            if error is not None or operation.f == "init-transactions":
                return error
        transaction = ProducerTransaction(self, operation)
        if operation.output:
            transaction.transform(operation.output)
        for step in operation.steps:
            self._take(step, transaction)
        return transaction.end(operation.end)

    def _take(self, step: TransactionStep, transaction: ProducerTransaction) -> None:
        match step:
            case Send(topic, partition, count, is_too_large=False):
                for _ in range(count):
                    transaction.send(f"{topic}-{partition}")
            case Poll():
                transaction.poll()
            case Flush():
                transaction.flush()
            case SendPositions():
                transaction.send_offsets()
            case Pause(time_us):
                self.pause(time_us)
            case _:
                raise ValueError(f"real clients cannot take the step {step}")

    def initialise(self, transactional_id: str, timeout_us: int = 0) -> str | None:
        """Create a producer, and fence its predecessors. Return the error, or None.

        timeout_us: its transaction.timeout.ms, instead of the configured one.
        """
        timeout_us = timeout_us or self._connector.producers.transaction_timeout_us
        self._created += 1
        self._id, self.name = transactional_id, f"{self.process.first}.{self._created}"
        self.producer = Producer(producer_settings(self._connector, transactional_id, timeout_us))
        value = {"producer": self.name, "timeout_us": timeout_us}
        self.process.write(INVOKE, "init-transactions", transactional_id, value)
        try:
            self.producer.init_transactions(
                max(self.timeout_s, self._connector.clients.default_api_timeout_us / 1_000_000)
            )
        except KafkaException as failure:
            error, is_fatal = error_name(failure), failure.args[0].fatal()
        else:
            self.process.write(OK, "init-transactions", transactional_id, value, None, dict(_EPOCHS))
            return None
        self.process.write(INFO, "init-transactions", transactional_id, {**value, "fatal": is_fatal}, error)
        self.close()
        return error

    def restart(self, leaves: bool) -> None:
        """End the producer and the consumer. The next consumer begins at the committed offsets."""
        self.close()
        if leaves:
            self.member.close()
        else:
            self.member.crash()

    def close(self) -> None:
        """Drop the producer and the records that it has not sent. An open transaction stays open."""
        producer, self.producer = self.producer, None
        if producer is not None:
            with suppress(KafkaException):
                producer.purge(blocking=False)
                producer.poll(0)
