"""The consuming side of an application: a member of a group that polls, commits its positions, and comes and goes."""

import time
from contextlib import suppress
from typing import Any

from kafka import KafkaConsumer, TopicPartition
from kafka.errors import CommitFailedError, CorruptRecordError, UnsupportedCodecError
from kafka.structs import OffsetAndMetadata

from fencepost.harness.real.kafka.answers import FAILURES, Refused, name_of
from fencepost.harness.real.kafka.connector import Connector
from fencepost.model.protocol import errors

_POLL_MS, _LOOK_S = 500, 0.005
_NO_GENERATION = -1
#: What an operation came to, and the epochs that go with it.
Answer = tuple[dict[str, Any], dict[str, int]]


class Consuming:
    """Operations `poll`, `subscribe` and `commit-offsets`: {group, topics, instance}.

    `restart` lets the consumer end before and a new one come; the library always says goodbye then, unless the member
    is static.
    """

    def __init__(self, connector: Connector) -> None:
        self._connector = connector
        self._member: KafkaConsumer | None = None
        self._identity: tuple[str, str | None] | None = None
        #: Behind what was polled in a generation.
        self._positions: dict[str, int] = {}
        self._generation = _NO_GENERATION

    def poll(self, operation: dict[str, Any]) -> Answer:
        """Read on; nothing may be there, or the group may be busy with itself."""
        try:
            member = self._member_for(operation)
            polled = member.poll(_POLL_MS)
            generation = member.group_metadata().generation_id
        except FAILURES as failure:
            self._after(failure)
            raise Refused(name_of(failure)) from None
        if generation != self._generation:
            self._generation, self._positions = generation, {}
        self._positions |= {name(place): records[-1].offset + 1 for place, records in polled.items()}
        return {"records": {
            name(place): [[record.offset, text_of(record)] for record in records]
            for place, records in polled.items()}}, {}

    def subscribe(self, operation: dict[str, Any]) -> Answer:
        """Join the group and learn the own partitions."""
        until_s = time.monotonic() + self._connector.clients.default_api_timeout_us / 1_000_000
        try:
            member = self._member_for(operation)
            while not member.assignment() and time.monotonic() < until_s:
                for place, records in member.poll(100).items():
                    member.seek(place, records[0].offset)  # what came with it belongs to the next poll
            group = member.group_metadata()
        except FAILURES as failure:
            self._after(failure)
            raise Refused(name_of(failure), in_doubt=True) from None
        if not member.assignment():
            raise Refused(errors.TIMED_OUT, in_doubt=True)
        names = [name(place) for place in sorted(member.assignment())]
        return {"assignment": names, "member": group.member_id}, {"generation": group.generation_id}

    def positions(self, operation: dict[str, Any]) -> dict[str, Any] | None:
        """What a commit would say now: `offsets`, `member`, `generation`; None where there is nothing to commit."""
        if self._member is None or self._identity != _identity(operation) or not self._positions:
            return None
        group = self._member.group_metadata()
        return {"offsets": dict(self._positions), "member": group.member_id, "generation": self._generation}

    def commit(self, operation: dict[str, Any], asked: dict[str, Any]) -> Answer:
        """Commit those positions, once.

        What the library returns tells only that a coordinator was found, if it had to look for one. The commit's own
        answer comes to the callback, as soon as anything else is asked of the consumer: here, to commit nothing.
        """
        member = self._member
        assert member is not None
        offsets = {place_of(key): OffsetAndMetadata(offset, "", -1) for key, offset in asked["offsets"].items()}
        answers: list[Any] = []
        until_s = time.monotonic() + self._connector.clients.request_timeout_us / 1_000_000
        try:
            member.commit_async(offsets, lambda _, answer: answers.append(answer))
            while not answers and time.monotonic() < until_s:
                time.sleep(_LOOK_S)
                member.commit_async({})
        except FAILURES as failure:
            raise Refused(name_of(failure), in_doubt=True) from None
        if not answers:
            raise Refused(errors.TIMED_OUT)
        if isinstance(answers[0], BaseException):
            error = _reason(answers[0])
            # This error is per topic: the offsets of the other topics are committed (KafkaApis.handleOffsetCommit).
            is_partial = error == errors.TOPIC_AUTHORIZATION_FAILED and len({place.topic for place in offsets}) > 1
            raise Refused(error, in_doubt=is_partial)
        return {}, {}

    def close(self) -> None:
        """The consumer ends, and leaves its group if it can."""
        member, self._member, self._positions = self._member, None, {}
        if member is not None:
            with suppress(*FAILURES):
                member.close(autocommit=False, timeout_ms=self._connector.clients.request_timeout_us // 3_000)

    def _after(self, failure: BaseException) -> None:
        """A consumer that has met a batch that it cannot decode spins for ever in its next poll, so it is closed.

        A missing codec is raised again: it is no failure of the cluster, and ends the client.
        """
        if isinstance(failure, UnsupportedCodecError | CorruptRecordError | RuntimeError | ValueError):
            self.close()
        if isinstance(failure, UnsupportedCodecError):
            raise failure

    def _member_for(self, operation: dict[str, Any]) -> KafkaConsumer:
        if operation.get("restart") or self._identity != _identity(operation):
            self.close()
        if self._member is None:
            self._member = self._connector.member(operation["group"], operation["instance"])
            self._member.subscribe(operation["topics"])
            self._identity = _identity(operation)
        return self._member


def _reason(failure: BaseException) -> str:
    """Why a commit failed; the library wraps what the coordinator said. Where it says nothing of the coordinator, it
    has sent nothing, for it knows that it is no member any more."""
    if not isinstance(failure, CommitFailedError):
        return name_of(failure)
    said = failure.args[0] if failure.args else None
    return name_of(said) if isinstance(said, BaseException) else errors.UNKNOWN_MEMBER_ID


def _identity(operation: dict[str, Any]) -> tuple[str, str | None]:
    return operation["group"], operation["instance"]


def text_of(record: Any) -> str:
    """A record's value; somebody else's record may have none."""
    return str((record.value or b"").decode(errors="replace"))


def name(place: TopicPartition) -> str:
    """orders, 0 -> "orders-0"."""
    return f"{place.topic}-{place.partition}"


def place_of(partition: str) -> TopicPartition:
    """ "orders-0" -> orders, 0."""
    topic, _, index = partition.rpartition("-")
    return TopicPartition(topic, int(index))
