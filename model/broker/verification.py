"""A leader asks the transaction coordinator before it appends the first batch of a transaction (KIP-890).

In protocol version 1 it only verifies that the producer has added the partition. In version 2 its request adds the
partition, so it asks even if transaction.partition.verification.enable is false.

A producer's batches for one partition are verified one after the other, as Kafka reads the requests of a connection.
Each sends its own request; Kafka collects those of different producers for one coordinator. There, a newer request
replaces a queued one of the same id, which gets a retriable error.

Source: ReplicaManager.handleProduceAppend, AddPartitionsToTxnManager.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC, group_partition
from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import VerificationGuard
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.transaction import AddPartitionsToTxnRequest, AddPartitionsToTxnResponse


class _Question(NamedTuple):
    """A batch that waits for the coordinator. retry_until_us: the end of its retries, by the monotonic clock."""

    request: AddPartitionsToTxnRequest
    partition: str
    guard: VerificationGuard
    retry_until_us: int
    callback: Callable[..., None]
    context: tuple[Any, ...]


class TransactionVerifier:
    """Verifies transactional batches for the partitions that this broker leads."""

    def __init__(self, node: Node, config: KafkaConfig, hosted: HostedPartitions) -> None:
        self._node = node
        self._config = config
        self._hosted = hosted
        #: (partition, producer id) with an open question -> the arguments of the calls of `verify` that wait for it
        self._queues: dict[tuple[str, int], list[tuple[Any, ...]]] = {}

    def verify(
        self,
        partition: Partition,
        transactional_id: str,
        producer_id: int,
        producer_epoch: int,
        sequence: int,
        transaction_version: int,
        callback: Callable[..., None],
        *context: Any,
    ) -> None:
        """Call `callback(error or None, guard or None, *context)`, at once if there is no need to ask.

        The append must present the guard. The error is the coordinator's, except that a fenced producer gets
        INVALID_PRODUCER_EPOCH, and a request without a response COORDINATOR_LOAD_IN_PROGRESS.
        """
        queue = self._queues.get((partition.name, producer_id))
        if queue is not None:
            queue.append(
                (
                    partition,
                    transactional_id,
                    producer_id,
                    producer_epoch,
                    sequence,
                    transaction_version,
                    callback,
                    *context,
                )
            )
        elif not self.is_required(transaction_version) or partition.has_open_transaction(producer_id, producer_epoch):
            callback(None, None, *context)
        elif partition.is_fenced(producer_id, producer_epoch):
            callback(errors.INVALID_PRODUCER_EPOCH, None, *context)
        else:
            request = AddPartitionsToTxnRequest(
                transactional_id,
                producer_id,
                producer_epoch,
                ((partition.topic, partition.index),),
                transaction_version < 2,
                True,
                transaction_version,
            )
            guard = partition.guard_for(producer_id, producer_epoch, sequence, transaction_version)
            retry_until_us = self._node.now_us + self._config.add_partitions_to_txn_retry_backoff_max_us
            self._queues[partition.name, producer_id] = []
            self._ask(_Question(request, partition.name, guard, retry_until_us, callback, context))
            self._node.at_point("transaction.verifying")

    def is_required(self, transaction_version: int) -> bool:
        """Return whether the leader asks the coordinator about a transaction's first batch."""
        return transaction_version >= 2 or self._config.transaction_partition_verification_enable

    def _ask(self, question: _Question) -> None:
        coordinator_id = self._coordinator_of(question.request.transactional_id)
        if coordinator_id < 0:
            self._finish(question, errors.COORDINATOR_NOT_AVAILABLE)
        else:
            self._node.request(
                coordinator_id,
                "add-partitions",
                question.request,
                self._config.request_timeout_us,
                self._on_response,
                question,
            )

    def _coordinator_of(self, transactional_id: str) -> int:
        """Return the id's coordinator according to this broker's metadata, or -1."""
        image = self._hosted.image
        topic_id = image.topics.get(TRANSACTIONS_TOPIC, "")
        count = image.partition_counts.get(topic_id, 0)
        if not count:
            return -1
        index = group_partition(transactional_id, count, self._config.coordinator_hash)
        state = image.partitions.get((topic_id, index))
        return -1 if state is None else state.leader

    def _on_response(self, response: AddPartitionsToTxnResponse | None, question: _Question) -> None:
        error = errors.COORDINATOR_LOAD_IN_PROGRESS if response is None else response.error
        if error == errors.CONCURRENT_TRANSACTIONS and self._may_retry(question):
            self._node.schedule(self._config.add_partitions_to_txn_retry_backoff_us, self._ask, question)
        else:
            self._finish(question, errors.INVALID_PRODUCER_EPOCH if error == errors.PRODUCER_FENCED else error)

    def _finish(self, question: _Question, error: str | None) -> None:
        waiting = self._queues.pop((question.partition, question.request.producer_id))
        question.callback(error, question.guard if error is None else None, *question.context)
        for arguments in waiting:
            self.verify(*arguments)

    def _may_retry(self, question: _Question) -> bool:
        """In version 2 the previous transaction is usually still writing its markers, so the leader waits a little."""
        return not question.request.verify_only and self._node.now_us < question.retry_until_us
