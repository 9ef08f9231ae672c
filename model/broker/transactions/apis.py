"""Authorises the requests of transactions, and checks their partitions against the broker's metadata (KafkaApis).

Not modelled: the CLUSTER_ACTION right that requests between brokers need. Brokers have every right.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from fencepost.histories.group_partitions import INTERNAL_TOPICS, OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.model.broker.authorizer import Authorizer
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.broker.transactions.coordinator import TransactionCoordinator
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol import transaction as messages
from fencepost.model.protocol.data import InitProducerIdRequest, InitProducerIdResponse
from fencepost.model.protocol.group import FindCoordinatorRequest, FindCoordinatorResponse, TopicPartition

#: The type of resource in an ACL.
TRANSACTIONAL_ID = "transactional-id"
_DENIED = errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED


class TransactionApis:
    """The handlers of one broker for the requests of transactions."""

    def __init__(
        self,
        authorizer: Authorizer,
        image: MetadataImage,
        transactions: TransactionCoordinator,
        groups: GroupService,
    ) -> None:
        self._authorizer = authorizer
        self._image = image
        self._transactions = transactions
        self._groups = groups

    def handlers(self) -> dict[type, Callable[[Any, Reply], None]]:
        """Return the handler of each type of request."""
        return {
            messages.AddPartitionsToTxnRequest: self._handle_add_partitions,
            messages.AddOffsetsToTxnRequest: self._handle_add_offsets,
            messages.EndTxnRequest: self._handle_end_txn,
            messages.TxnOffsetCommitRequest: self._handle_offset_commit,
        }

    def may_write(self, principal: str, transactional_id: str) -> bool:
        """Return whether the principal may use the transactional id."""
        return self._authorizer.authorise(principal, "WRITE", TRANSACTIONAL_ID, transactional_id)

    def find_coordinator(self, request: FindCoordinatorRequest) -> FindCoordinatorResponse | None:
        """Return the leader of the id's partition in this broker's image, or None if the topic must be created."""
        if not self._authorizer.authorise(request.principal, "DESCRIBE", TRANSACTIONAL_ID, request.group):
            return FindCoordinatorResponse(_DENIED)
        topic_id = self._image.topics.get(TRANSACTIONS_TOPIC)
        if topic_id is None:
            return None
        state = self._image.partitions.get((topic_id, self._transactions.partition_of(request.group)))
        if state is None or state.leader < 0:
            return FindCoordinatorResponse(errors.COORDINATOR_NOT_AVAILABLE)
        return FindCoordinatorResponse(None, state.leader)

    def handle_init_producer_id(self, request: InitProducerIdRequest, reply: Reply) -> None:
        """Handle InitProducerId with a transactional id."""
        if not self.may_write(request.principal, request.transactional_id or ""):
            reply.send(InitProducerIdResponse(_DENIED))
        elif (request.producer_id == -1) != (request.producer_epoch == -1):
            reply.send(InitProducerIdResponse(errors.INVALID_REQUEST))
        else:
            self._transactions.handle_init_producer_id(request, reply)

    def _handle_add_partitions(self, request: messages.AddPartitionsToTxnRequest, reply: Reply) -> None:
        """Add all partitions or none. If one is refused, the others get OPERATION_NOT_ATTEMPTED."""
        if not request.from_broker and not self.may_write(request.principal, request.transactional_id):
            reply.send(messages.AddPartitionsToTxnResponse(_DENIED))
            return
        found = {partition: self._add_error(request, partition) for partition in request.partitions}
        error = next(filter(None, found.values()), None)
        if error is not None:
            refused = {partition: own or errors.OPERATION_NOT_ATTEMPTED for partition, own in found.items()}
            reply.send(messages.AddPartitionsToTxnResponse(error, refused))
        elif request.verify_only:
            self._transactions.verify_partitions(request, reply)
        else:
            self._transactions.add_partitions(request, messages.AddPartitionsToTxnResponse, reply)

    def _add_error(self, request: messages.AddPartitionsToTxnRequest, partition: TopicPartition) -> str | None:
        topic = partition[0]
        if not request.from_broker and (
            topic in INTERNAL_TOPICS or not self._authorizer.authorise(request.principal, "WRITE", "topic", topic)
        ):
            return errors.TOPIC_AUTHORIZATION_FAILED
        return self._existence_error(partition)

    def _existence_error(self, partition: TopicPartition) -> str | None:
        exists = (self._image.topics.get(partition[0], ""), partition[1]) in self._image.partitions
        return None if exists else errors.UNKNOWN_TOPIC_OR_PARTITION

    def _handle_add_offsets(self, request: messages.AddOffsetsToTxnRequest, reply: Reply) -> None:
        if not self.may_write(request.principal, request.transactional_id):
            reply.send(messages.AddOffsetsToTxnResponse(_DENIED))
        elif not self._authorizer.authorise(request.principal, "READ", "group", request.group):
            reply.send(messages.AddOffsetsToTxnResponse(errors.GROUP_AUTHORIZATION_FAILED))
        else:
            partitions = ((OFFSETS_TOPIC, self._groups.partition_of(request.group)),)
            addition = messages.AddPartitionsToTxnRequest(
                request.transactional_id, request.producer_id, request.producer_epoch, partitions
            )
            self._transactions.add_partitions(addition, messages.AddOffsetsToTxnResponse, reply)

    def _handle_end_txn(self, request: messages.EndTxnRequest, reply: Reply) -> None:
        if self.may_write(request.principal, request.transactional_id):
            self._transactions.handle_end_txn(request, reply)
        else:
            reply.send(messages.EndTxnResponse(_DENIED))

    def _handle_offset_commit(self, request: messages.TxnOffsetCommitRequest, reply: Reply) -> None:
        """Pass the offsets of known, readable partitions to the group coordinator, even if others are refused."""
        authorise, principal = self._authorizer.authorise, request.principal
        if not self.may_write(principal, request.transactional_id):
            reply.send(messages.TxnOffsetCommitResponse(_DENIED))
            return
        if not authorise(principal, "READ", "group", request.group):
            reply.send(messages.TxnOffsetCommitResponse(errors.GROUP_AUTHORIZATION_FAILED))
            return
        found = {
            partition: self._existence_error(partition)
            if authorise(principal, "READ", "topic", partition[0])
            else errors.TOPIC_AUTHORIZATION_FAILED
            for partition, _, _ in request.offsets
        }
        refused = {partition: error for partition, error in found.items() if error is not None}
        offsets = tuple(offset for offset in request.offsets if offset[0] not in refused)
        if offsets:
            self._groups.commit_in_transaction(replace(request, offsets=offsets), self._answer_commit, refused, reply)
        else:
            self._answer_commit(None, refused, reply)

    @staticmethod
    def _answer_commit(error: str | None, refused: dict[TopicPartition, str], reply: Reply) -> None:
        reply.send(messages.TxnOffsetCommitResponse(error, refused))
