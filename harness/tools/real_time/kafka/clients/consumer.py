"""An application's consumer: a group member that subscribes, polls and commits.

It uses kafka-python. An operation is a dict of the workload, and each method returns what the history records of
its result. A failure is a `RequestFailed`, which is `in_doubt` if the operation may still have taken effect.
"""

import struct
import time
from contextlib import suppress
from typing import Any

from kafka import KafkaConsumer, TopicPartition
from kafka.errors import CommitFailedError, CorruptRecordError, UnsupportedCodecError
from kafka.structs import OffsetAndMetadata

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import FAILURES, RequestFailed, name_of
from fencepost.harness.tools.real_time.kafka.clients.values import record_in
from fencepost.histories.partition_names import split_partition
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

_POLL_MS, _POLL_INTERVAL_S = 500, 0.005
_NO_GENERATION = -1
#: The result of an operation, and its epochs.
Answer = tuple[dict[str, Any], dict[str, int]]


class ConsumerOperations:
    """Runs the operations `poll`, `subscribe` and `commit-offsets`: {group, topics, instance}.

    With `restart`, the consumer is closed and created again first. The library then always sends LeaveGroup, unless the
    member is static.
    """

    def __init__(self, connector: Connector) -> None:
        self._connector = connector
        self._member: KafkaConsumer | None = None
        self._identity: tuple[str, str | None] | None = None
        #: The next offset of each partition that was polled in this generation.
        self._positions: dict[str, int] = {}
        self._generation = _NO_GENERATION

    def poll(self, operation: Op) -> Answer:
        """Poll once. The result may be empty, for example during a rebalance."""
        try:
            member = self._member_for(operation)
            polled = member.poll(_POLL_MS)
            generation = member.group_metadata().generation_id
        except FAILURES as failure:
            self._after(failure)
            raise RequestFailed(name_of(failure)) from None
        if generation != self._generation:
            self._generation, self._positions = generation, {}
        self._positions |= {name(place): records[-1].offset + 1 for place, records in polled.items()}
        return {
            "records": {
                name(place): [[record.offset, record_in(record.value)] for record in records]
                for place, records in polled.items()
            }
        }, {}

    def subscribe(self, operation: Op) -> Answer:
        """Join the group and wait for an assignment."""
        until_s = time.monotonic() + self._connector.clients.default_api_timeout_us / 1_000_000
        try:
            member = self._member_for(operation)
            while not member.assignment() and time.monotonic() < until_s:
                for place, records in member.poll(100).items():
                    member.seek(place, records[0].offset)  # leave these records for the next poll
            group = member.group_metadata()
        except FAILURES as failure:
            self._after(failure)
            raise RequestFailed(name_of(failure), in_doubt=True) from None
        if not member.assignment():
            raise RequestFailed(errors.TIMED_OUT, in_doubt=True)
        names = [name(place) for place in sorted(member.assignment())]
        return {"assignment": names, "member": group.member_id}, {"generation": group.generation_id}

    def positions(self, operation: Op) -> dict[str, Any] | None:
        """Return the `offsets`, `member` and `generation` of a commit, or None if there is nothing to commit."""
        if self._member is None or self._identity != _identity(operation) or not self._positions:
            return None
        group = self._member.group_metadata()
        return {"offsets": dict(self._positions), "member": group.member_id, "generation": self._generation}

    def commit(self, operation: Op, asked: dict[str, Any]) -> Answer:
        """Commit the positions, without retries.

        The library's return value only shows that a coordinator was found. The commit's response goes to the callback,
        which runs during the consumer's next call. Empty commits serve as these calls.
        """
        member = self._member
        assert member is not None
        offsets = {parse_partition(key): OffsetAndMetadata(offset, "", -1) for key, offset in asked["offsets"].items()}
        answers: list[Any] = []
        until_s = time.monotonic() + self._connector.clients.request_timeout_us / 1_000_000
        try:
            member.commit_async(offsets, lambda _, answer: answers.append(answer))
            while not answers and time.monotonic() < until_s:
                time.sleep(_POLL_INTERVAL_S)
                member.commit_async({})
        except FAILURES as failure:
            raise RequestFailed(name_of(failure), in_doubt=True) from None
        if not answers:
            raise RequestFailed(errors.TIMED_OUT)
        if isinstance(answers[0], BaseException):
            error = _reason(answers[0])
            # This error is per topic: the offsets of the other topics are committed (KafkaApis.handleOffsetCommit).
            is_partial = error == errors.TOPIC_AUTHORIZATION_FAILED and len({place.topic for place in offsets}) > 1
            raise RequestFailed(error, in_doubt=is_partial)
        return {}, {}

    def close(self) -> None:
        """Close the consumer. It leaves its group if it can."""
        member, self._member, self._positions = self._member, None, {}
        if member is not None:
            with suppress(*FAILURES):
                member.close(autocommit=False, timeout_ms=self._connector.clients.request_timeout_us // 3_000)

    def _after(self, failure: BaseException) -> None:
        """Close a consumer that met a batch it cannot decode, because its next poll would never return.

        The error of a missing codec is raised again. It is not the cluster's fault, and ends the client.
        """
        if isinstance(failure, UnsupportedCodecError | CorruptRecordError | RuntimeError | ValueError | struct.error):
            self.close()
        if isinstance(failure, UnsupportedCodecError):
            raise failure

    def _member_for(self, operation: Op) -> KafkaConsumer:
        if operation.restart or self._identity != _identity(operation):
            self.close()
        if self._member is None:
            self._member = self._connector.member(operation.group, operation.instance)
            self._member.subscribe(operation.topics)
            self._identity = _identity(operation)
        return self._member


def _reason(failure: BaseException) -> str:
    """Return the error name of a failed commit. The library wraps the coordinator's error.

    If it wraps none, it sent no request, because it already knew that the consumer is no longer a member.
    """
    if not isinstance(failure, CommitFailedError):
        return name_of(failure)
    cause = failure.args[0] if failure.args else None
    return name_of(cause) if isinstance(cause, BaseException) else errors.UNKNOWN_MEMBER_ID


def _identity(operation: Op) -> tuple[str, str | None]:
    return operation.group, operation.instance


def name(place: TopicPartition) -> str:
    """Return a name such as "orders-0"."""
    return f"{place.topic}-{place.partition}"


def parse_partition(partition: str) -> TopicPartition:
    """Parse a name such as "orders-0"."""
    topic, index = split_partition(partition)
    return TopicPartition(topic, int(index))
