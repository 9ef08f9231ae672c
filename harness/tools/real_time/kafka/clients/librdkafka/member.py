"""A group member that records its rebalances, with either group protocol.

It uses librdkafka. An operation is a dict of the workload, and each method returns what the history records of its
result. A failure is a `RequestFailed`, which is `in_doubt` if the operation may still have taken effect.
"""

import time
from contextlib import suppress
from functools import partial
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, TopicPartition

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.consumer_settings import AUTO_COMMIT
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.kafka.clients.consumer import Answer, name, parse_partition
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import consumer_settings, error_name
from fencepost.harness.tools.real_time.kafka.clients.values import record_in
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

_POLL_S = 0.2
_NO_GENERATION = -1
#: partition -> [[offset, record], ...]
Records = dict[str, list[list[Any]]]


class Member:
    """Runs the operations `poll`, `subscribe` and `commit-offsets`, like `ConsumerOperations`.

    As in Java, callbacks run inside a poll, and auto-commit covers what earlier polls have returned. The library does
    not tell the generation.

    node: the client's id.
    consumer: the library's consumer, or None.
    name: of that consumer, unique in the run.
    assignment: its partitions, according to its callbacks.
    """

    def __init__(self, connector: Connector, recorder: RunRecorder, node: int) -> None:
        self._connector = connector
        self._recorder = recorder
        self._node = node
        self._created = 0
        self._commits_automatically = connector.own_consumer.get(AUTO_COMMIT) == "true"
        self._had_errors = False
        self.consumer: Any = None
        self.name = ""
        self._identity: tuple[str, str | None] | None = None
        self._topics: list[str] | None = None
        self._has_joined = False
        self.assignment: set[str] = set()
        #: The next offset of each partition that was polled since it was assigned.
        self._positions: dict[str, int] = {}
        self._polled: Records = {}

    def open(self, operation: Op) -> Any:
        """Return the consumer for {group, instance, isolation_level, restart}. A new one does not join yet."""
        identity = operation.group, operation.instance
        if operation.restart == "crash":
            self.crash()
        elif operation.restart or self._identity != identity:
            self.close()
        if self.consumer is None:
            group, instance = identity
            isolation_level = operation.isolation_level or self._connector.isolation_level
            settings = consumer_settings(self._connector, group, isolation_level)
            settings |= {"error_cb": self._note_error, "on_commit": self._note_error}
            if instance:
                settings["group.instance.id"] = instance
            self.consumer = Consumer(settings)
            self._had_errors = False
            self._created += 1
            self._identity, self.name = identity, f"{self._node}.{self._created}"
        return self.consumer

    def _subscribed(self, operation: Op) -> Any:
        consumer = self.open(operation)
        if self._topics != list(operation.topics):
            group = operation.group
            consumer.subscribe(
                list(operation.topics),
                on_assign=partial(self._rebalanced, group, "assigned"),
                on_revoke=partial(self._rebalanced, group, "revoked"),
                on_lost=partial(self._rebalanced, group, "lost"),
            )
            self._topics, self._has_joined = list(operation.topics), False
        return consumer

    def _rebalanced(self, group: str, how: str, consumer: Any, partitions: list[Any]) -> None:
        names, self._has_joined = sorted(map(name, partitions)), how == "assigned"
        self.assignment = self.assignment.union(names) if how == "assigned" else self.assignment.difference(names)
        committed = {"committed": True} if how == "revoked" and self._commit_before_revoking(consumer, names) else {}
        for partition in names:
            # The current poll must not return what it has collected for a partition that is given up.
            self._polled.pop(partition, None)
            self._positions.pop(partition, None)
        self._recorder.observe(
            time_us=0,  # the recorder sets the time
            f="consumer-rebalanced",
            node=self._node,
            key=group,
            value={
                "consumer": self.name,
                "member": consumer.memberid() or "",
                "how": how,
                "partitions": names,
                **committed,
            },
            error=None,
            epochs=None,
        )

    def _commit_before_revoking(self, consumer: Any, partitions: list[str]) -> bool:
        """With auto-commit, commit the positions of revoked partitions synchronously, as Java's client does.

        Return True if that has succeeded, and no earlier commit can still overwrite it. After a failed connection, an
        earlier commit may still be on its way.
        """
        offsets = {partition: self._positions[partition] for partition in partitions if partition in self._positions}
        if not offsets or not self._commits_automatically:
            return False
        try:
            answers = consumer.commit(offsets=with_offsets(offsets), asynchronous=False)
        except KafkaException:
            return False
        return not self._had_errors and all(answer.error is None for answer in answers)

    def _note_error(self, error: Any, *_: Any) -> None:
        self._had_errors |= error is not None and error_name(error) != "NO_OFFSET"

    def poll(self, operation: Op) -> Answer:
        """Poll once. The result may be empty, for example during a rebalance."""
        consumer = self._subscribed(operation)
        if operation.awaited is None:
            records = self._poll(consumer, _POLL_S)
        else:
            records = self._poll_for(consumer, next(iter(operation.awaited), 0))
        self._positions |= {partition: found[-1][0] + 1 for partition, found in records.items()}
        return {"records": records, "consumer": self.name}, {}

    def _poll_for(self, consumer: Any, wanted: int) -> Records:
        """Poll until the consumer has joined and has this many records, or until default.api.timeout.ms is over."""
        until_s = time.monotonic() + self._connector.clients.default_api_timeout_us / 1_000_000
        records: Records = {}
        while True:
            records = self._poll(consumer, _POLL_S, records, wanted)
            if (
                sum(map(len, records.values())) >= wanted if wanted else self._has_joined
            ) or time.monotonic() > until_s:
                return records

    def _poll_and_go_back(self, consumer: Any, wait_s: float) -> None:
        for partition, found in self._poll(consumer, wait_s).items():
            consumer.seek(*with_offsets({partition: found[0][0]}))

    def _poll(self, consumer: Any, wait_s: float, earlier: Records | None = None, most: int = 0) -> Records:
        """Collect records. The library returns one at a time; only the first is awaited.

        earlier: those that the same operation has collected. most: their limit, instead of max.poll.records.
        """
        self._store_positions()
        self._polled = earlier or {}
        collected = sum(map(len, self._polled.values()))
        for _ in range((most or self._connector.clients.max_poll_records) - collected):
            try:
                message = consumer.poll(0 if self._polled and not most else wait_s)
            except KafkaException as failure:
                self.crash()
                raise RequestFailed(error_name(failure)) from None
            if message is None:
                break
            if (error := message.error()) is None:
                text = record_in(message.value())
                self._polled.setdefault(f"{message.topic()}-{message.partition()}", []).append([message.offset(), text])
            elif error.fatal() or error.code() == KafkaError._FATAL:
                self.crash()
                raise RequestFailed(error_name(error))
            elif not self._polled:
                raise RequestFailed(error_name(error))
        polled, self._polled = self._polled, {}
        return polled

    def _store_positions(self) -> None:
        if self._positions and self._commits_automatically:
            with suppress(KafkaException):  # the partitions were lost meanwhile
                self.consumer.store_offsets(offsets=with_offsets(self._positions))

    def rewind(self, records: Records) -> None:
        """Make later polls return these records again. Raises KafkaException."""
        for partition, found in records.items():
            if partition in self._positions:
                self._positions[partition] = min(self._positions[partition], found[0][0])
                self.consumer.seek(*with_offsets({partition: self._positions[partition]}))

    def subscribe(self, operation: Op) -> Answer:
        """Join the group and wait for an assignment."""
        until_s = time.monotonic() + self._connector.clients.default_api_timeout_us / 1_000_000
        consumer = self._subscribed(operation)
        while not self._has_assignment(operation) and time.monotonic() < until_s:
            try:
                self._poll_and_go_back(consumer, _POLL_S)
            except KafkaException as failure:
                raise RequestFailed(error_name(failure), in_doubt=True) from None
            except RequestFailed as failure:
                if self.consumer is None or is_refusal(failure.error):
                    raise RequestFailed(failure.error, in_doubt=True) from None
        if not self._has_assignment(operation):
            raise RequestFailed(errors.TIMED_OUT, in_doubt=True)
        return {"assignment": sorted(self.assignment), "member": consumer.memberid() or ""}, {}

    def _has_assignment(self, operation: Op) -> bool:
        """Whether a `subscribe` is done. A written workload may have more members than partitions."""
        return bool(self.assignment) if operation.awaited is None else self._has_joined

    def positions(self, operation: Op) -> dict[str, Any] | None:
        """Return the `offsets`, `member` and `generation` of a commit, or None if there is nothing to commit."""
        if not self._positions or self._identity != (operation.group, operation.instance):
            return None
        return {
            "offsets": dict(self._positions),
            "member": self.consumer.memberid() or "",
            "generation": _NO_GENERATION,
        }

    def commit(self, _operation: Op, asked: dict[str, Any]) -> Answer:
        """Commit the positions. Every failure is indeterminate, because the library retries."""
        try:
            answers = self.consumer.commit(offsets=with_offsets(asked["offsets"]), asynchronous=False)
        except KafkaException as failure:
            raise RequestFailed(error_name(failure), in_doubt=True) from None
        for answer in answers:
            if answer.error is not None:
                raise RequestFailed(error_name(answer.error), in_doubt=True)
        return {}, {}

    def close(self) -> None:
        """Close the consumer. It leaves its group, unless it is a static member."""
        if self.consumer is not None:
            self._store_positions()
            with suppress(KafkaException):
                self.consumer.close()
        self.crash()

    def crash(self) -> None:
        """Drop the consumer. It closes its connections, but neither commits nor leaves."""
        self.consumer = None
        self._topics = None
        self.assignment = set()
        self._positions = {}


def with_offsets(offsets: dict[str, int]) -> list[Any]:
    """Return the library's form of partition -> offset."""
    places = ((parse_partition(partition), offset) for partition, offset in offsets.items())
    return [TopicPartition(place.topic, place.partition, offset) for place, offset in places]
