"""Sends the markers of decided transactions, then writes Complete* (TransactionMarkerChannelManager).

Markers go to the leaders in this broker's metadata, with one request in flight for each leader. A partition without a
leader waits, and one that the metadata lacks counts as deleted. Progress is not stored: after a load, all markers of a
Prepare* are sent again, so duplicates are normal.

These differences from Kafka change only timing, or add duplicates:

- A failed marker or append waits for a short backoff before it is retried. Kafka gives up a Complete* after
  NOT_COORDINATOR, which a load follows.
- A resignation drops all unsent markers. Kafka still sends the requests that it has built, which are like delayed ones.
- Each marker has its own result. Kafka merges those of one producer, and retries all their failed partitions.
- Every error except a fence is retried. In Kafka an unlisted one, for which no trigger is known, waits for a load.
"""

from typing import Any

from fencepost.model.broker.transactions.state import PREPARE_COMMIT, PREPARED, TransactionalIdState, TransactionShard
from fencepost.model.broker.transactions.state_manager import TransactionStateManager
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.metadata.records import NO_LEADER
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import TopicPartition
from fencepost.model.protocol.transaction import TxnMarker, WriteTxnMarkersRequest, WriteTxnMarkersResponse

#: A backoff doubles at most this many times.
_DOUBLINGS = 3
_FENCED = (errors.INVALID_PRODUCER_EPOCH, errors.TRANSACTION_COORDINATOR_FENCED)


class Completion:
    """A decided transaction on its way to Complete*.

    remaining: the partitions that have not acknowledged their marker.
    failures: the number of retries so far.
    """

    __slots__ = ("completed", "failures", "prepared", "remaining", "transaction")

    def __init__(self, transaction: TransactionalIdState, now_us: int) -> None:
        self.transaction = transaction
        self.prepared = transaction.value
        self.completed = self.prepared.completed(now_us)
        self.remaining = list(self.prepared.partitions)
        self.failures = 0

    def marker(self, partitions: list[TopicPartition]) -> TxnMarker:
        """Return the marker for some of the partitions."""
        value = self.prepared
        return TxnMarker(
            value.producer_id,
            value.producer_epoch,
            value.state == PREPARE_COMMIT,
            self.transaction.shard.epoch,
            tuple(partitions),
            value.transaction_version,
        )


#: The markers for one leader.
_Queue = list[tuple[Completion, list[TopicPartition]]]


class MarkerChannel(TransactionStateManager):
    """Completes the decided transactions of the loaded partitions."""

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        #: transactional id -> its completion, until Complete* is committed
        self.completions: dict[str, Completion] = {}
        #: leader -> the markers that wait for the request in flight to it. A leader without one has no entry.
        self._queues: dict[int, _Queue] = {}

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def is_marker_retriable(self, error: str) -> bool:
        """Return whether to send a marker again: always, unless a newer epoch has fenced it (KAFKA-9749)."""
        return error not in _FENCED

    def is_deleted(self, topic: str) -> bool:
        """Return whether a partition that the metadata lacks needs no marker. Kafka always assumes that.

        A new ZooKeeper-mode controller sends LeaderAndIsr before it describes any partition in UpdateMetadata.
        """
        return not self._image.awaits_partitions(topic)

    def needs_marker(self, topic: str, state: PartitionRegistration | None) -> bool:
        """Return whether a partition gets a marker: unless it is deleted, even while it has no leader (KAFKA-20734)."""
        return state is not None or not self.is_deleted(topic)

    def cancel(self, completion: Completion) -> None:
        """Stop sending its markers, but not those of a later coordinator epoch for the same id (KAFKA-16352)."""
        if self._is_current(completion):
            del self.completions[completion.transaction.transactional_id]

    # --- markers --------------------------------------------------------------------------------------------------

    def on_loaded(self, shard: TransactionShard) -> None:
        for transaction in shard.transactions.values():
            if transaction.value.state in PREPARED:
                self.complete(transaction)

    def on_unloaded(self, shard: TransactionShard) -> None:
        for completion in [
            completion for completion in self.completions.values() if completion.transaction.shard is shard
        ]:
            self.cancel(completion)

    def complete(self, transaction: TransactionalIdState) -> Completion:
        """Begin to complete a transaction in Prepare*. Complete* is pending from now on."""
        completion = self.completions[transaction.transactional_id] = Completion(transaction, self._node.wall_us)
        transaction.pending = completion.completed.state
        self._route(completion, list(completion.remaining))
        return completion

    def is_in_progress(self, transaction: TransactionalIdState) -> bool:
        return (
            super().is_in_progress(transaction)
            or transaction.is_marker_fenced
            or transaction.transactional_id in self.completions
        )

    def _is_current(self, completion: Completion) -> bool:
        return self.completions.get(completion.transaction.transactional_id) is completion

    def _route(self, completion: Completion, partitions: list[TopicPartition]) -> None:
        """Queue the marker for the leaders of these partitions."""
        if not self._is_current(completion):
            return
        by_leader: dict[int, list[TopicPartition]] = {}
        for topic, index in partitions:
            state = self._image.partitions.get((self._image.topics.get(topic, ""), index))
            if not self.needs_marker(topic, state):
                completion.remaining.remove((topic, index))
            else:
                by_leader.setdefault(NO_LEADER if state is None else state.leader, []).append((topic, index))
        for leader, led in by_leader.items():
            if leader < 0:
                self._retry(completion, self._route, led)
            elif leader in self._queues:
                self._queues[leader].append((completion, led))
            else:
                self._send(leader, [(completion, led)])
        self._write_if_done(completion)

    def _retry(self, completion: Completion, step: Any, *args: Any) -> None:
        backoff_us = self._config.controller_channel_retry_backoff_us << min(completion.failures, _DOUBLINGS)
        completion.failures += 1
        self._node.schedule(backoff_us, step, completion, *args)

    def _send(self, leader: int, markers: _Queue) -> None:
        self._queues[leader] = []
        request = WriteTxnMarkersRequest(tuple(completion.marker(partitions) for completion, partitions in markers))
        self._node.request(
            leader, "markers", request, self._config.request_timeout_us, self._on_response, leader, markers
        )

    def _on_response(self, response: WriteTxnMarkersResponse | None, leader: int, markers: _Queue) -> None:
        for place, (completion, partitions) in enumerate(markers):
            if completion.transaction.shard.is_dropped:
                self.cancel(completion)
            elif response is None:
                self._retry(completion, self._route, partitions)
            elif self._is_current(completion):
                self._take_results(completion, response.results[place])
        waiting = [entry for entry in self._queues.pop(leader) if self._is_current(entry[0])]
        if waiting:
            self._send(leader, waiting)

    def _take_results(self, completion: Completion, results: dict[TopicPartition, str | None]) -> None:
        if not all(error is None or self.is_marker_retriable(error) for error in results.values()):
            completion.transaction.is_marker_fenced = any(error in _FENCED for error in results.values())
            self.cancel(completion)
            return
        completion.remaining = [
            partition for partition in completion.remaining if results.get(partition, "") is not None
        ]
        self._node.at_point("transaction.markers-answered")
        failed = [partition for partition, error in results.items() if error is not None]
        if failed:
            self._retry(completion, self._route, failed)
        self._write_if_done(completion)

    # --- Complete* ------------------------------------------------------------------------------------------------

    def _write_if_done(self, completion: Completion) -> None:
        if not completion.remaining:
            self._write(completion)

    def _write(self, completion: Completion) -> None:
        if not completion.transaction.shard.is_dropped:
            self.append(completion.transaction, completion.completed, "markers", self._on_written, completion)
            self._node.at_point("transaction.complete-appended")

    def _on_written(self, error: str | None, transaction: TransactionalIdState, completion: Completion) -> None:
        """Retry a failed append. Complete* stays pending, and it is the only append that the coordinator retries."""
        if error is None:
            self.cancel(completion)
        else:
            transaction.pending = completion.completed.state
            self._retry(completion, self._write)
