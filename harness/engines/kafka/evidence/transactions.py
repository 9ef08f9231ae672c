"""What a transaction coordinator does: the states in its log, and its requests and responses.

A record does not say why it was written. An abort that no open request has asked for counts as a timeout.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.state.transaction_logs import COMPLETED, DEAD, EMPTY, ONGOING
from fencepost.harness.engines.kafka.evidence.coordinator_records import (
    TRANSACTION,
    CoordinatorRecord,
    CoordinatorSchemas,
)
from fencepost.harness.engines.kafka.evidence.coordinators import Coordinators, Load, Write
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription, TopicPartitions
from fencepost.harness.engines.kafka.evidence.replica_logs import Replica
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC

_APIS = ("InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn")
#: By the numbers of TransactionState.
_STATES = (
    EMPTY,
    ONGOING,
    "PrepareCommit",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    DEAD,
    "PrepareEpochFence",
)
_DECISIONS = {"commit": "PrepareCommit", "abort": "PrepareAbort"}
#: From this version of EndTxn on, the producer uses version 2 of the protocol (KIP-890).
_END_TXN_OF_VERSION_2 = 5
#: By transactional id, the value of its last record.
_Values = dict[str, Mapping[str, Any]]


@dataclass(slots=True)
class _Open:
    """A request without a response. write: the first batch that has what it asks for."""

    event: ev.TxnRequest
    write: Write | None = None


class TransactionCoordinators(Coordinators[_Values]):
    """Follows the transactional ids."""

    TOPIC, LOADED, UNLOADED = TRANSACTIONS_TOPIC, ev.TxnCoordinatorLoaded, ev.TxnCoordinatorUnloaded

    def __init__(
        self,
        journal: Journal,
        schemas: CoordinatorSchemas,
        replicas: dict[tuple[int, str], Replica],
        numbers: Iterator[int],
    ) -> None:
        super().__init__(journal, schemas, replicas, numbers)
        #: By node, then by the number of the exchange.
        self._open: dict[int, dict[int, list[_Open]]] = {}

    def subscriptions(self) -> Iterator[Subscription]:
        yield _APIS, Moment.REQUEST_READ, self._take_request
        yield _APIS, Moment.RESPONSE_WRITTEN, self._take_response
        yield ("DescribeTransactions",), Moment.RESPONSE_WRITTEN, self._take_description

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        self._open.pop(node, None)

    def _take_request(self, exchange: Exchange) -> None:
        self._open.setdefault(exchange.server, {})[exchange.number] = [
            _Open(self._journal.add(ev.TxnRequest, exchange.server, key, {"request": next(self._numbers), **fields}))
            for key, fields in _requests(exchange)
        ]

    def _take_response(self, exchange: Exchange) -> None:
        body = exchange.response
        for asked in self._open.get(exchange.server, {}).pop(exchange.number, ()):
            request, error = asked.event, _error_of(exchange, asked.event.key)
            self._load_of(request.node, request.key, has_answered=error is None)
            value = {
                "request": request.request,
                "producer": [body.get("producerId", -1), body.get("producerEpoch", -1)],
            }
            if error is None and asked.write is not None:
                self._acknowledge(asked.write)
            self._journal.add(ev.TxnResponse, request.node, request.key, value, error)

    def _take_description(self, exchange: Exchange) -> None:
        for described in (state for state in exchange.response["transactionStates"] if state["errorCode"] is None):
            load = self._load_of(exchange.server, described["transactionalId"], has_answered=True)
            if load is not None and load.role.index < exchange.read_index:
                value = {"state": described["transactionState"], "partitions": _named(described["topics"])}
                epochs = {"producer_id": described["producerId"], "producer_epoch": described["producerEpoch"]}
                self._add(ev.TxnDescribed, load, described["transactionalId"], value, **epochs)

    def _replayed(self, records: Iterator[CoordinatorRecord]) -> _Values:
        last = {record.owner: record.fields for record in records if record.kind == TRANSACTION}
        return {key: value for key, value in last.items() if value is not None}

    def _written(self, load: Load[_Values], write: Write, records: Sequence[CoordinatorRecord]) -> None:
        for record in (record for record in records if record.kind == TRANSACTION):
            key, before = record.owner, load.state.pop(record.owner, {})
            if record.fields is not None:
                load.state[key] = record.fields
            stored = record.fields or before
            state = DEAD if record.fields is None else _STATES[stored["TransactionStatus"]]
            producer = stored.get("ProducerId", -1), stored.get("ProducerEpoch", -1)
            requests = (asked for listed in self._open.get(load.replica.node, {}).values() for asked in listed)
            waiting = [request for request in requests if request.event.key == key]
            added = set(_partitions_in(stored)).difference(_partitions_in(before))
            own = [asked for asked in waiting if self._asks_for(asked.event, state, producer, added)]
            for asked in own:
                asked.write = asked.write or write
            value = {
                "state": state,
                "partitions": _partitions_in(record.fields or {}),
                "why": _why(state, producer[0], [asked.event for asked in own], [asked.event for asked in waiting]),
                "timeout_us": stored.get("TransactionTimeoutMs", 0) * 1_000,
                "partition": load.replica.partition.key,
                "record_offset": record.offset,
            }
            version = max(1, stored.get("ClientTransactionVersion", 1))
            epochs = {"producer_id": producer[0], "producer_epoch": producer[1], "transaction_version": version}
            self._add(ev.TxnStateWritten, load, key, value, **epochs)

    def _asks_for(self, request: ev.TxnRequest, state: str, producer: tuple[int, int], added: set[str]) -> bool:
        """Whether a request can succeed only after this state."""
        sender_id, sender_epoch = request.producer
        if request.api == "init":
            return state == EMPTY
        if request.api in _DECISIONS:
            return (state, *producer) == (_DECISIONS[request.api], sender_id, sender_epoch + request.version - 1)
        home = () if request.group is None else (self._journal.metadata.home(OFFSETS_TOPIC, request.group),)
        is_own = (request.api, state, producer) == ("add", ONGOING, (sender_id, sender_epoch))
        return is_own and not added.isdisjoint((*request.partitions, *home))


def _why(state: str, producer_id: int, own: Sequence[ev.TxnRequest], waiting: Sequence[ev.TxnRequest]) -> str:
    if state == EMPTY:
        return "bump" if own and all(request.producer[0] >= 0 for request in own) else "init"
    if state == "PrepareAbort" and not own:
        is_fenced = any(request.api == "init" and request.producer[0] in (-1, producer_id) for request in waiting)
        return "fence" if is_fenced else "timeout"
    return "markers" if state in COMPLETED else {ONGOING: "add", DEAD: "expired"}.get(state, "end")


def _partitions_in(value: Mapping[str, Any]) -> list[str]:
    topics = value.get("TransactionPartitions") or ()
    return sorted(f"{topic['Topic']}-{index}" for topic in topics for index in topic["PartitionIds"])


def _named(topics: Sequence[TopicPartitions]) -> list[str]:
    return sorted(f"{topic.get('name') or topic['topic']}-{index}" for topic in topics for index in topic["partitions"])


def _requests(exchange: Exchange) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the id and the fields of each `txn-request`. An idempotent producer has no id, and no coordinator."""
    body = exchange.request
    if exchange.api == "AddPartitionsToTxn":
        for transaction in body["transactions"]:  # A leader sends these for its producers.
            producer, api = (
                [transaction["producerId"], transaction["producerEpoch"]],
                "verify" if transaction["verifyOnly"] else "add",
            )
            yield (
                transaction["transactionalId"],
                {"api": api, "producer": producer, "partitions": _named(transaction["topics"])},
            )
        if key := body["v3AndBelowTransactionalId"]:
            producer = [body["v3AndBelowProducerId"], body["v3AndBelowProducerEpoch"]]
            yield key, {"api": "add", "producer": producer, "partitions": _named(body["v3AndBelowTopics"])}
    elif key := body["transactionalId"] or "":
        fields: dict[str, Any] = {"producer": [body["producerId"], body["producerEpoch"]]}
        if exchange.api == "InitProducerId":
            yield key, {**fields, "api": "init", "timeout_us": body["transactionTimeoutMs"] * 1_000}
        elif exchange.api == "AddOffsetsToTxn":
            yield key, {**fields, "api": "add", "group": body["groupId"]}
        else:
            version = 2 if exchange.version >= _END_TXN_OF_VERSION_2 else 1
            yield key, {**fields, "api": "commit" if body["committed"] else "abort", "version": version}


def _error_of(exchange: Exchange, key: str) -> str | None:
    body = exchange.response
    if body["errorCode"] is not None or exchange.api != "AddPartitionsToTxn":
        return body["errorCode"]
    own = [result["topicResults"] for result in body["resultsByTransaction"] if result["transactionalId"] == key]
    topics = own[0] if own else body["resultsByTopicV3AndBelow"]
    return next(
        filter(None, (result["partitionErrorCode"] for topic in topics for result in topic["resultsByPartition"])), None
    )
