"""What controllers do: the role of a KRaft controller, and the brokers' requests to the controller in either mode.

A KRaft controller shows that it is active by its first write or grant. It shows its resignation by a request in a later
epoch, because Raft has told it of that epoch before (KafkaRaftClient.maybeFireLeaderChange).
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from itertools import count
from typing import Any

from fencepost.checkers.state.metadata_view import identity
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.log_files import SegmentBatch
from fencepost.harness.engines.kafka.evidence.messages import (
    Exchange,
    Moment,
    Part,
    Place,
    StaleEpoch,
    Subscription,
    parts_of,
)
from fencepost.harness.engines.kafka.evidence.quorum import Quorum, RaftReplica, sender_epoch
from fencepost.histories import vocabulary as ev
from fencepost.histories.seen_epochs import EpochKind, SeenEpoch

#: Kafka's name of a request -> its name in a `controller-request`
_APIS = {
    "BrokerHeartbeat": "heartbeat",
    "BrokerRegistration": "register-broker",
    "AlterPartition": "alter-partition",
    "AllocateProducerIds": "allocate-producer-ids",
}


@dataclass(slots=True)
class _Term:
    """The last epoch in which a process has led the quorum. `left_index` is when it showed that this was over."""

    epoch: int
    is_claimed: bool = False
    left_index: int | None = None


class KraftControllers:
    """Records when each process is the active controller, and the requests that it grants."""

    def __init__(self, journal: Journal, quorum: Quorum) -> None:
        self._journal, self._quorum = journal, quorum
        self._terms: dict[int, _Term] = {}
        #: (incarnation, whether it has an epoch) of each `broker-state`
        self._registrations: set[tuple[str, bool]] = set()
        #: By exchange, the number of the `controller-request` for each of its partitions, or for all of it.
        self._numbers: dict[int, dict[Place | None, int]] = {}
        self._counter = count(1)
        quorum.on_write = self._take_write

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("Fetch", "Vote"), Moment.REQUEST_WRITTEN, self._take_raft_request
        yield tuple(_APIS), Moment.REQUEST_READ, self._take_request
        yield tuple(_APIS), Moment.RESPONSE_WRITTEN, self._take_response
        yield ("BrokerRegistration",), Moment.REQUEST_WRITTEN, self._take_registration
        yield ("BrokerRegistration",), Moment.RESPONSE_READ, self._take_registration

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        self._terms.pop(node, None)

    def follow(self, replica: RaftReplica) -> None:
        """Take note of a node's new election state."""
        if replica.leads:
            self._terms[replica.node] = _Term(replica.epoch)

    def _claim(self, node: int, term: _Term) -> None:
        if not term.is_claimed:
            term.is_claimed = True
            self._journal.add(ev.ControllerClaimed, node, None, {}, controller_epoch=term.epoch)
            if term.left_index is not None:
                self._renounce(node, term)

    def _renounce(self, node: int, term: _Term) -> None:
        self._journal.add(ev.ControllerRenounced, node, None, {"reverted_to": None}, controller_epoch=term.epoch)

    def _take_write(self, replica: RaftReplica, batch: SegmentBatch) -> None:
        self._claim(replica.node, self._terms[replica.node])
        if records := self._quorum.records_of(batch):
            offsets = range(batch.base_offset, batch.end_offset)
            self._journal.write(replica.node, offsets, records, batch.header.leader_epoch)

    def _take_raft_request(self, exchange: Exchange) -> None:
        term = self._terms.get(exchange.client)
        if term is not None and term.left_index is None and sender_epoch(exchange) > term.epoch:
            term.left_index = self._journal.next_index
            if term.is_claimed:
                self._renounce(exchange.client, term)

    def _take_request(self, exchange: Exchange) -> None:
        numbers = self._numbers[exchange.number] = {}
        for place, fields in _requests_in(exchange):
            numbers[place] = next(self._counter)
            value = {"request": numbers[place], "api": _APIS[exchange.api], "from": exchange.client, **fields}
            # A ZooKeeper-mode broker in a migration reports an offset that it has fetched, but applies nothing.
            if exchange.api == "BrokerHeartbeat" and exchange.client not in self._journal.obeyed_controllers:
                value["metadata_offset"] = exchange.request["currentMetadataOffset"]
            self._journal.add(ev.ControllerRequest, exchange.server, None, value)

    def _take_response(self, exchange: Exchange) -> None:
        node, error = exchange.server, exchange.response["errorCode"]
        term = self._terms.get(node)
        if error is None and term is not None and (term.left_index is None or exchange.read_index < term.left_index):
            self._claim(node, term)
            self._quorum.commit_alone(node)
        errors: dict[Place | None, str | None] = {at: part["errorCode"] for at, part in parts_of(exchange.response)}
        for place, number in self._numbers.pop(exchange.number, {}).items():
            self._journal.add(ev.ControllerResponse, node, None, {"request": number}, error or errors.get(place))

    def _take_registration(self, exchange: Exchange) -> None:
        """Record a broker's incarnation with its first request, and its epoch with the first that succeeds."""
        incarnation, broker_epoch = exchange.request["incarnationId"], exchange.response.get("brokerEpoch", -1)
        if exchange.response.get("errorCode") is None and (incarnation, broker_epoch >= 0) not in self._registrations:
            self._registrations.add((incarnation, broker_epoch >= 0))
            value = {"state": None, "incarnation_id": incarnation}
            self._journal.add(ev.BrokerState, exchange.client, None, value, broker_epoch=broker_epoch)


def _requests_in(exchange: Exchange) -> Iterator[tuple[Place | None, dict[str, Any]]]:
    """Yield the fields of a `controller-request`, or of one for each proposed ISR."""
    request = exchange.request
    if exchange.api == "BrokerRegistration":
        yield None, {"incarnation_id": request["incarnationId"]}
    elif exchange.api == "BrokerHeartbeat":
        wishes = {"want_fence": request["wantFence"], "want_shut_down": request["wantShutDown"]}
        yield None, {"broker_epoch": request["brokerEpoch"], **wishes}
    elif exchange.api == "AllocateProducerIds":
        yield None, {"broker_epoch": request["brokerEpoch"]}
    for place, asked in parts_of(request):
        isr = [member["brokerId"] for member in asked.get("newIsrWithEpochs") or ()] or asked["newIsr"]
        partition = {"topic_id": place.topic_id, "partition": place.index}
        yield place, {**partition, "isr": isr, "partition_epoch": asked["partitionEpoch"]}


class ControllerFences:
    """Compares the epochs in the brokers' requests with the committed metadata.

    is_current: whether a node is the newest controller, which knows all that is committed.
    knows_brokers: that includes the registrations. A ZooKeeper-mode controller reads them later.
    """

    def __init__(self, journal: Journal, is_current: Callable[[int], bool], knows_brokers: bool) -> None:
        self._journal, self._is_current, self._knows_brokers = journal, is_current, knows_brokers
        self._metadata = journal.of_quorum if knows_brokers else journal.of_zookeeper

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("BrokerHeartbeat", "AlterPartition"), Moment.REQUEST_READ, self._find_stale
        yield ("BrokerHeartbeat", "AlterPartition"), Moment.RESPONSE_WRITTEN, self._take_response

    def _key_of(self, place: Place) -> str | None:
        metadata = self._metadata
        return f"{metadata.name_of(place.topic_id)}-{place.index}" if place.topic_id in metadata.created else None

    def _find_stale(self, exchange: Exchange) -> None:
        if not self._is_current(exchange.server):
            return
        metadata, request = self._metadata, exchange.request
        found = []
        if self._knows_brokers and (broker := metadata.brokers.get(request["brokerId"])) is not None:
            found.append(StaleEpoch(EpochKind.BROKER, None, request["brokerEpoch"], SeenEpoch(broker.broker_epoch)))
        for place, asked in parts_of(request):
            key = self._key_of(place)
            if key is not None and (states := metadata.states.get(identity(key, place.topic_id))):
                event, state = states[-1]
                found.append(
                    StaleEpoch(EpochKind.LEADER, key, asked["leaderEpoch"], SeenEpoch(state.leader_epoch, event))
                )
                seen = SeenEpoch(state.partition_epoch, event)
                found.append(StaleEpoch(EpochKind.PARTITION, key, asked["partitionEpoch"], seen))
        exchange.stale = [finding for finding in found if finding.seen.fences(finding.sent)]

    def _take_response(self, exchange: Exchange) -> None:
        error = exchange.response["errorCode"]
        self._journal.answered(exchange, error, broker_epoch=exchange.request["brokerEpoch"])
        if error is not None:
            return
        answers = {self._key_of(place): answer for place, answer in parts_of(exchange.response)}
        for key, answer in answers.items():
            self._journal.answered(exchange, answer["errorCode"], key)
        granted = {key: answer for key, answer in answers.items() if answer["errorCode"] is None}
        for stale in exchange.stale:
            if stale.key is None or (stale.key in granted and _is_change(stale, granted[stale.key])):
                self._journal.obeyed(exchange, stale)


def _is_change(stale: StaleEpoch, answer: Part) -> bool:
    """A ZooKeeper-mode controller accepts a stale partition epoch if the partition has the proposed state already."""
    return stale.kind != EpochKind.PARTITION or answer["partitionEpoch"] > stale.seen.epoch
