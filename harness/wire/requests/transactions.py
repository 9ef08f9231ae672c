"""InitProducerId (22), AddPartitionsToTxn (24), AddOffsetsToTxn (25), EndTxn (26) and TxnOffsetCommit (28).

The model uses the errors of the newest versions. Old versions get the errors that their clients know.
"""

from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call
from fencepost.harness.wire.requests.offsets import Commit
from fencepost.harness.wire.requests.partitions import Named, by_topic
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import InitProducerIdRequest, InitProducerIdResponse
from fencepost.model.protocol.transaction import (
    AddOffsetsToTxnRequest,
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    EndTxnRequest,
    TxnOffsetCommitRequest,
)

#: The first version of each request that has PRODUCER_FENCED (KIP-588).
_FENCED_VERSIONS = {"init_producer_id": 4, "add_partitions_to_txn": 2, "add_offsets_to_txn": 2, "end_txn": 2}
#: The first version of EndTxn and TxnOffsetCommit with transaction protocol 2 (KIP-890).
_TRANSACTION_2_VERSION = 5


def _error(call: Call, error: str | None) -> str | None:
    is_unknown = error == errors.PRODUCER_FENCED and call.version < _FENCED_VERSIONS[call.frame.api]
    return errors.INVALID_PRODUCER_EPOCH if is_unknown else error


def _transaction_version(call: Call) -> int:
    return 2 if call.version >= _TRANSACTION_2_VERSION else 1


def handle_init_producer_id(call: Call) -> None:
    """Respond with a producer id and epoch."""
    request = call.request
    producer_id, epoch = request.get("producer_id", -1), request.get("producer_epoch", -1)
    if (producer_id == -1) != (epoch == -1):
        _respond_producer(call, InitProducerIdResponse(errors.INVALID_REQUEST))
        return
    call.ask(
        InitProducerIdRequest(
            PRINCIPAL, request.transactional_id, request.transaction_timeout * 1000, producer_id, epoch
        ),
        _respond_producer,
    )


def _respond_producer(call: Call, response: Any) -> None:
    call.respond(
        error_code=_error(call, response.error),
        producer_id=response.producer_id,
        producer_epoch=response.producer_epoch,
    )


def handle_add_partitions(call: Call) -> None:
    """Add partitions to a transaction. Only brokers use the versions from 4."""
    request = call.request
    partitions = tuple((topic.name, index) for topic in request.v3_and_below_topics for index in topic.partitions)
    call.ask(
        AddPartitionsToTxnRequest(
            request.v3_and_below_transactional_id,
            request.v3_and_below_producer_id,
            request.v3_and_below_producer_epoch,
            partitions,
            principal=PRINCIPAL,
        ),
        _respond_add_partitions,
        partitions,
    )


def _respond_add_partitions(
    call: Call, response: AddPartitionsToTxnResponse, partitions: tuple[tuple[str, int], ...]
) -> None:
    results = {Named(*key): response.refused.get(key) if response.refused else response.error for key in partitions}
    call.respond(
        results_by_topic_v3_and_below=by_topic(
            results, "results_by_partition", lambda _, error: {"partition_error_code": _error(call, error)}
        )
    )


def handle_add_offsets(call: Call) -> None:
    """Add a group's partition of __consumer_offsets to a transaction."""
    request = call.request
    call.ask(
        AddOffsetsToTxnRequest(
            request.transactional_id,
            request.producer_id,
            request.producer_epoch,
            request.group_id,
            PRINCIPAL,
        ),
        _respond_add_offsets,
    )


def _respond_add_offsets(call: Call, response: Any) -> None:
    call.respond(error_code=_error(call, response.error))


def handle_end(call: Call) -> None:
    """Commit or abort a transaction."""
    request = call.request
    call.ask(
        EndTxnRequest(
            request.transactional_id,
            request.producer_id,
            request.producer_epoch,
            request.committed,
            _transaction_version(call),
            PRINCIPAL,
        ),
        _respond_producer,
    )


def handle_offset_commit(call: Call) -> None:
    """Commit offsets as a part of a transaction."""
    request, commit = call.request, Commit(call)
    commit.send(
        call,
        TxnOffsetCommitRequest(
            request.transactional_id,
            request.producer_id,
            request.producer_epoch,
            request.group_id,
            commit.offsets,
            request.get("generation_id", -1),
            request.get("member_id", ""),
            request.get("group_instance_id"),
            _transaction_version(call),
            PRINCIPAL,
            metadata=commit.metadata,
        ),
    )
