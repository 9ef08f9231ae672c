"""InitProducerId (22), AddPartitionsToTxn (24), AddOffsetsToTxn (25), EndTxn (26) and TxnOffsetCommit (28).

A handler translates its request for the model's broker, and `call.ask` passes the model's response to a `_respond`
function. In `@api`, `records` lists the operations that the history gets. `errors` lists those that a fault may inject:
transient ones `before` or `after` the request's effect, those that force an abort, and `final` ones.

The model uses the errors of the newest versions. Old versions get the errors that their clients know.
"""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.wire.broker.api import (
    GROUP_DENIED,
    MOVED,
    OF_COORDINATOR,
    TOPIC_DENIED,
    TRANSACTION_DENIED,
    Described,
    Errors,
    Outcome,
    RequestContext,
    Sent,
    api,
)
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.operations import FENCED
from fencepost.harness.wire.broker.partitions import Named, by_topic
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.offsets import COMMIT_ERRORS, COMMITS, OffsetsToCommit
from fencepost.histories.event import FAIL, INFO, OK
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


def _as_sent(asked: RequestContext, error: str) -> str | None:
    """Return the error that Kafka would send this request in place of an injected one, or None if it cannot occur.

    A producer without a transactional id has no coordinator. A broker may have run out of producer ids.
    """
    if asked.request.get("transactional_id", "") is not None:
        return error
    if error in TRANSACTION_DENIED:
        return errors.CLUSTER_AUTHORIZATION_FAILED
    return None if asked.is_applied else errors.COORDINATOR_LOAD_IN_PROGRESS


_INIT_ERRORS = Errors(
    before=(*OF_COORDINATOR, errors.CONCURRENT_TRANSACTIONS), after=MOVED, as_sent=_as_sent, final=TRANSACTION_DENIED
)
_ERRORS = _INIT_ERRORS._replace(final=(errors.PRODUCER_FENCED, *TRANSACTION_DENIED))
_COMMIT_ERRORS = COMMIT_ERRORS._replace(
    abortable=(*GROUP_DENIED, errors.ILLEGAL_GENERATION, errors.UNKNOWN_MEMBER_ID), final=TRANSACTION_DENIED
)


def _error(call: Call, error: str | None) -> str | None:
    is_unknown = error == errors.PRODUCER_FENCED and call.version < _FENCED_VERSIONS[call.frame.api.name]
    return errors.INVALID_PRODUCER_EPOCH if is_unknown else error


def _transaction_version(call: Call) -> int:
    return 2 if call.version >= _TRANSACTION_2_VERSION else 1


def _producer(request: Message) -> tuple[str, int, int]:
    return request.transactional_id, request.producer_id, request.producer_epoch


def _outcome(_: Values, response: Values) -> Outcome:
    error = response["error_code"]
    if error is None:
        return Outcome(OK)
    had_no_effect = error in FENCED
    return Outcome(FAIL if had_no_effect else INFO, error)


def _inits(request: Message, _: SharedContext) -> Iterator[Described]:
    if request.transactional_id is not None:
        yield request.transactional_id, {"timeout_ms": request.transaction_timeout}


def _init_outcome(value: Values, response: Values) -> Outcome:
    if response["error_code"] is not None:
        return _outcome(value, response)
    return Outcome(OK, None, {"producer": [response["producer_id"], response["producer_epoch"]]})


@api(
    22,
    "InitProducerId",
    versions=(0, 5),
    records=[Sent("app-init-producer", _inits, _init_outcome)],
    errors=_INIT_ERRORS,
)
def handle_init_producer_id(call: Call) -> None:
    """Respond with a producer id and epoch."""
    request = call.request
    producer_id, epoch = request.get("producer_id", -1), request.get("producer_epoch", -1)
    if (producer_id == -1) != (epoch == -1):
        _respond_producer(call, InitProducerIdResponse(errors.INVALID_REQUEST))
        return
    timeout_us = request.transaction_timeout * 1000
    init = InitProducerIdRequest(call.principal, request.transactional_id, timeout_us, producer_id, epoch)
    call.ask(init, _respond_producer)


def _respond_producer(call: Call, response: Any) -> None:
    error = _error(call, response.error)
    call.respond(error_code=error, producer_id=response.producer_id, producer_epoch=response.producer_epoch)


@api(24, "AddPartitionsToTxn", versions=(0, 3), records=[], errors=_ERRORS._replace(abortable=TOPIC_DENIED))
def handle_add_partitions(call: Call) -> None:
    """Add partitions to a transaction. Only brokers use the versions from 4."""
    request = call.request
    partitions = tuple((topic.name, index) for topic in request.v3_and_below_topics for index in topic.partitions)
    producer = request.v3_and_below_producer_id, request.v3_and_below_producer_epoch
    add = AddPartitionsToTxnRequest(
        request.v3_and_below_transactional_id, *producer, partitions, principal=call.principal
    )
    call.ask(add, _respond_add_partitions, partitions)


def _respond_add_partitions(
    call: Call, response: AddPartitionsToTxnResponse, partitions: tuple[tuple[str, int], ...]
) -> None:
    results = {Named(*key): response.refused.get(key) if response.refused else response.error for key in partitions}
    fields = ("name", "results_by_partition", "partition_index")
    topics = by_topic(results, lambda _, error: {"partition_error_code": _error(call, error)}, fields)
    call.respond(results_by_topic_v3_and_below=topics)


@api(25, "AddOffsetsToTxn", versions=(0, 4), records=[], errors=_ERRORS._replace(abortable=GROUP_DENIED))
def handle_add_offsets(call: Call) -> None:
    """Add a group's partition of __consumer_offsets to a transaction."""
    add = AddOffsetsToTxnRequest(*_producer(call.request), call.request.group_id, call.principal)
    call.ask(add, _respond_add_offsets)


def _respond_add_offsets(call: Call, response: Any) -> None:
    call.respond(error_code=_error(call, response.error))


def _ends(request: Message, _: SharedContext) -> Iterator[Described]:
    producer = [request.producer_id, request.producer_epoch]
    yield request.transactional_id, {"producer": producer, "commit": request.committed}


@api(
    26,
    "EndTxn",
    versions=(0, 5),
    records=[Sent("app-end-transaction", _ends, _outcome)],
    errors=_ERRORS,
)
def handle_end(call: Call) -> None:
    """Commit or abort a transaction."""
    call.report("ending-transaction", [call.request.transactional_id])
    end = EndTxnRequest(*_producer(call.request), call.request.committed, _transaction_version(call), call.principal)
    call.ask(end, _respond_end)


def _respond_end(call: Call, response: Any) -> None:
    call.points["ended-transaction"] = [] if response.error else [call.request.transactional_id]
    _respond_producer(call, response)


@api(28, "TxnOffsetCommit", versions=(0, 5), records=[COMMITS], errors=_COMMIT_ERRORS)
def handle_offset_commit(call: Call) -> None:
    """Commit offsets as a part of a transaction."""
    request, commit = call.request, OffsetsToCommit(call)
    transactional_id, producer_id, producer_epoch = _producer(request)
    offsets = TxnOffsetCommitRequest(
        transactional_id=transactional_id,
        producer_id=producer_id,
        producer_epoch=producer_epoch,
        group=request.group_id,
        offsets=commit.offsets,
        generation=request.get("generation_id_or_member_epoch", -1),
        member_id=request.get("member_id", ""),
        instance_id=request.get("group_instance_id"),
        transaction_version=_transaction_version(call),
        principal=call.principal,
        metadata=commit.metadata,
    )
    commit.send(call, offsets)
