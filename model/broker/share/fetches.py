"""Handles ShareFetch and ShareAcknowledge (KafkaApis, DelayedShareFetch).

The acknowledgements of a request and its fetch run side by side, and the response waits for both. A fetch waits until
it acquires a record, one of its partitions fails, or its time is over.
"""

from dataclasses import dataclass, field
from functools import partial

from fencepost.model.broker.authorizer import Authorizer
from fencepost.model.broker.groups.settings import GroupSettings
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.broker.share.partition import SharePartition
from fencepost.model.broker.share.persister import Persister
from fencepost.model.broker.share.sessions import ShareSessions
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.share_group import (
    FINAL_EPOCH,
    Delivery,
    ShareAcknowledgeRequest,
    ShareFetchRequest,
    ShareFetchResponse,
    ShareKey,
)


@dataclass(slots=True, eq=False)
class _Exchange:
    """A ShareFetch or ShareAcknowledge in progress.

    parts: how many results the response still waits for: one for each acknowledged partition, and one for the fetch.
    """

    request: ShareAcknowledgeRequest
    reply: Reply
    response: ShareFetchResponse
    parts: int
    partitions: list[SharePartition] = field(default_factory=list)
    timer: Timer | None = None


class ShareFetches:
    """Serves share groups from the partitions that this broker leads; a listener of the replica manager."""

    def __init__(
        self,
        node: Node,
        settings: GroupSettings,
        composer: Composer,
        replicas: ReplicaManager,
        persister: Persister,
        authorizer: Authorizer,
    ) -> None:
        self._node = node
        self._settings = settings
        self._image = replicas.image
        self._authorizer = authorizer
        self.sessions = ShareSessions(node, settings, composer, replicas, persister, self._wake)
        self._waiting: dict[_Exchange, ShareFetchRequest] = {}
        self._is_waking = False

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        """Do nothing: a re-elected leader keeps its locks, and writes with the epoch in which it loaded the state."""

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        self.sessions.on_resign(topic, partition)

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        if self._waiting and any(
            share_partition.replica.topic == topic for share_partition in self.sessions.partitions.values()
        ):
            self._wake()

    def handle(self, request: ShareAcknowledgeRequest, reply: Reply) -> None:
        """Handle either request of a principal that may read the group."""
        if error := self.sessions.advance(request, reply):
            if error == errors.SHARE_SESSION_LIMIT_REACHED and isinstance(request, ShareFetchRequest):
                # The wait keeps the client from asking again at once.
                self._node.schedule(max(0, request.max_wait_us), reply.send, ShareFetchResponse(error))
            else:
                reply.send(ShareFetchResponse(error))
            return
        response = ShareFetchResponse(None, lock_us=self._settings.of(request.group).group_share_lock_us)
        exchange = _Exchange(request, reply, response, len(request.acknowledgements) + 1)
        for place, acknowledgements in request.acknowledgements.items():
            key, then = ShareKey(request.group, *place), partial(self._on_acknowledged, exchange, place)
            partition = self.sessions.partitions.get(key)
            error = self._partition_error(request, key)
            if error not in (None, errors.NOT_LEADER_OR_FOLLOWER):
                then(error)
            elif partition is None or partition.failure:  # also at a former leader
                then(errors.UNKNOWN_TOPIC_OR_PARTITION)
            else:
                partition.acknowledge(request.member_id, acknowledgements, then)
        if isinstance(request, ShareFetchRequest) and request.session_epoch != FINAL_EPOCH and request.max_records > 0:
            self._fetch(exchange, request)
        else:
            self._end_part(exchange)

    def _partition_error(self, request: ShareAcknowledgeRequest, key: ShareKey) -> str | None:
        topic = self._image.topic_names.get(key.topic_id)
        if topic is not None and not self._authorizer.authorise(request.principal, "READ", "topic", topic):
            return errors.TOPIC_AUTHORIZATION_FAILED
        return self.sessions.leader_error(key)

    def _on_acknowledged(self, exchange: _Exchange, place: TopicIdPartition, error: str | None) -> None:
        exchange.response.acknowledged[place] = error
        self._end_part(exchange)

    def _end_part(self, exchange: _Exchange) -> None:
        exchange.parts -= 1
        if not exchange.parts:
            if exchange.request.session_epoch == FINAL_EPOCH:
                self.sessions.end(exchange.request.group, exchange.request.member_id)
            exchange.reply.send(exchange.response)

    # --- fetching -----------------------------------------------------------------------------------------------------

    def _fetch(self, exchange: _Exchange, request: ShareFetchRequest) -> None:
        places = list(self.sessions.sessions[request.group, request.member_id].partitions)
        turn = request.session_epoch % max(1, len(places))  # so that no partition starves
        for place in places[turn:] + places[:turn]:
            key = ShareKey(request.group, *place)
            if error := self._partition_error(request, key):
                exchange.response.deliveries[place] = Delivery(error)
            else:
                exchange.partitions.append(self.sessions.loaded(key))
        self._waiting[exchange] = request
        exchange.timer = self._node.schedule(max(0, request.max_wait_us), self._end_fetch, exchange)
        self._try(exchange, request)

    def _try(self, exchange: _Exchange, request: ShareFetchRequest) -> None:
        records, size_bytes = request.max_records, request.max_bytes
        if (request.group, request.member_id) not in self.sessions.sessions:
            exchange.partitions.clear()
        is_done = not exchange.partitions
        for partition in exchange.partitions:
            if partition.failure is not None:
                delivery = Delivery(partition.failure)
            elif partition.is_loaded and records > 0 and size_bytes > 0:
                delivery = partition.acquire(request, records, size_bytes)._replace(start_offset=partition.start_offset)
            else:
                continue
            exchange.response.deliveries[partition.key[1:]] = delivery
            records -= sum(span.last - span.first + 1 for span in delivery.acquired)
            size_bytes -= sum(batch.size_bytes for batch in delivery.batches)
            is_done |= bool(delivery.acquired) or delivery.error not in (None, errors.OFFSET_NOT_AVAILABLE)
        if is_done:
            self._end_fetch(exchange)

    def _end_fetch(self, exchange: _Exchange) -> None:
        cancel(exchange.timer)
        del self._waiting[exchange]
        self._end_part(exchange)

    def _wake(self) -> None:
        """Try the waiting fetches again, once the current change is complete."""
        if self._waiting and not self._is_waking:
            self._is_waking = True
            self._node.schedule(0, self._try_all)

    def _try_all(self) -> None:
        self._is_waking = False
        for exchange, request in list(self._waiting.items()):
            self._try(exchange, request)
