"""DescribeProducers (61), DescribeTransactions (65) and ListTransactions (66), from the broker's memory (KIP-664).

A call is one request at a simulated broker. The handlers only read the model's state: the producers that a replica's
log knows, and the transactions of the broker's coordinator. `call.may` asks the authorizer.
"""

from fencepost.harness.wire.broker.api import api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.partitions import Named, by_topic, lookup_error
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.broker.transactions import state
from fencepost.model.broker.transactions.apis import TRANSACTIONAL_ID
from fencepost.model.controller.configuration_control import is_legal_topic_name
from fencepost.model.protocol import errors, patterns
from fencepost.model.protocol.group import indexes_by_topic

_STATES = (state.EMPTY, state.ONGOING, *state.PREPARED, *state.COMPLETED, state.DEAD, "PrepareEpochFence")


@api(61, "DescribeProducers", versions=(0, 0), records=[])
def handle_describe_producers(call: Call) -> None:
    """Respond with the producers that each partition's replica on this broker knows."""
    partitions = [Named(topic.name, index) for topic in call.request.topics for index in topic.partition_indexes]
    call.respond(topics=by_topic(dict.fromkeys(partitions), lambda partition, _: _producers(call, partition)))


def _producers(call: Call, partition: Named) -> Values:
    if not is_legal_topic_name(partition.topic):
        return {"error_code": errors.INVALID_TOPIC_EXCEPTION}
    refusal, replica = lookup_error(call, partition, "READ"), call.broker.replica_manager.partitions.get(partition.name)
    if refusal is not None or replica is None:
        return {"error_code": refusal.error if refusal else errors.NOT_LEADER_OR_FOLLOWER}
    return {
        "active_producers": [
            {
                "producer_id": producer_id,
                "producer_epoch": entry.epoch,
                "coordinator_epoch": entry.coordinator_epoch,
                "last_sequence": entry.batches[-1].last_sequence if entry.batches else -1,
                "last_timestamp": call.context.timestamp_ms(entry.last_timestamp_us),
                "current_txn_start_offset": replica.log.transactions.open.get(producer_id, -1),
            }
            for producer_id, entry in replica.log.producers.entries.items()
        ]
    }


@api(65, "DescribeTransactions", versions=(0, 0), records=[])
def handle_describe(call: Call) -> None:
    """Respond with the state of each transactional id."""
    names = call.request.transactional_ids
    states = [{"transactional_id": name, "transaction_start_time": 0, **_transaction(call, name)} for name in names]
    call.respond(transaction_states=states)


def _transaction(call: Call, name: str) -> Values:
    if not call.may("DESCRIBE", TRANSACTIONAL_ID, name):
        return {"error_code": errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}
    found = call.broker.transactions.find(name)
    if isinstance(found, str):
        return {"error_code": "TRANSACTIONAL_ID_NOT_FOUND" if found == errors.INVALID_PRODUCER_ID_MAPPING else found}
    value = found.value
    return {
        "transaction_state": value.state,
        "transaction_timeout": value.timeout_us // 1000,
        "transaction_start_time": -1 if value.start_us < 0 else call.context.timestamp_ms(value.start_us),
        "producer_id": value.producer_id,
        "producer_epoch": value.producer_epoch,
        "topics": [
            {"topic": topic, "partitions": indexes} for topic, indexes in indexes_by_topic(value.partitions).items()
        ],
    }


@api(66, "ListTransactions", versions=(0, 2), records=[])
def handle_list(call: Call) -> None:
    """Respond with this coordinator's transactional ids that pass the filters."""
    request, coordinator = call.request, call.broker.transactions
    if coordinator.is_loading:
        call.respond(error_code=errors.COORDINATOR_LOAD_IN_PROGRESS)
        return
    if not patterns.is_valid(pattern := request.get("transactional_id_pattern") or ""):
        call.respond(error_code=errors.INVALID_REGULAR_EXPRESSION)
        return
    min_duration_us = request.get("duration_filter", -1) * 1000
    states = [
        {"transactional_id": name, "producer_id": value.producer_id, "transaction_state": value.state}
        for name, value in ((transaction.transactional_id, transaction.value) for transaction in coordinator.served())
        if value.state in (request.state_filters or _STATES)
        and value.producer_id in (request.producer_id_filters or (value.producer_id,))
        and (min_duration_us < 0 or value.start_us < 0 or call.node.wall_us - value.start_us > min_duration_us)
        and (not pattern or patterns.matches(pattern, name))
        and call.may("DESCRIBE", TRANSACTIONAL_ID, name)
    ]
    unknown = [name for name in request.state_filters if name not in _STATES]
    call.respond(unknown_state_filters=unknown, transaction_states=states)
