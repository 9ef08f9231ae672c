"""What the messages of brokers show of their replicas: roles, high watermarks, acknowledgements and ISR changes."""

from collections.abc import Iterator

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import (
    Exchange,
    Moment,
    Part,
    Place,
    StaleEpoch,
    Subscription,
    parts_of,
)
from fencepost.harness.engines.kafka.evidence.replica_logs import Partition, Replica, Source
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.partition_names import is_stand_in_id, topic_of
from fencepost.histories.seen_epochs import EpochKind, SeenEpoch

_WITH_LEADER_EPOCH = ("Fetch", "OffsetForLeaderEpoch", "ListOffsets")
#: ListOffsetsRequest.EARLIEST_TIMESTAMP
_EARLIEST = -2


class ReplicaRoles:
    """Follows the requests about partitions.

    replicas: by broker and partition (`orders-0`), as its folders have them.
    """

    def __init__(self, journal: Journal) -> None:
        self.replicas: dict[tuple[int, str], Replica] = {}
        self._journal = journal
        #: By connection, the leader epoch of each partition in its fetch session (KIP-227).
        self._sessions: dict[int, dict[Place, int]] = {}
        #: By the connection of a follower, what the leader had of each partition in its unread response.
        self._sources: dict[int, list[tuple[Partition, Source]]] = {}

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("Fetch", "OffsetForLeaderEpoch"), Moment.REQUEST_WRITTEN, self._take_follower
        yield ("Fetch",), Moment.REQUEST_READ, self._update_session
        yield _WITH_LEADER_EPOCH, Moment.RESPONSE_WRITTEN, self._take_read
        yield ("Fetch",), Moment.RESPONSE_WRITTEN, self._note_sources
        yield ("Fetch",), Moment.RESPONSE_READ, self._take_sources
        yield ("ListOffsets",), Moment.RESPONSE_WRITTEN, self._take_earliest_offsets
        yield ("Produce",), Moment.RESPONSE_WRITTEN, self._take_acknowledgements
        yield ("AlterPartition",), Moment.REQUEST_WRITTEN, self._take_proposals
        yield ("AlterPartition",), Moment.RESPONSE_READ, self._take_isr_changes

    def _parts(self, node: int, exchange: Exchange, of_response: bool) -> Iterator[tuple[Replica, Place, Part]]:
        """Yield what a message says of each partition of which this node has a replica."""
        metadata = self._journal.metadata
        for place, part in parts_of(exchange.response if of_response else exchange.request):
            topic = metadata.name_of(place.topic_id) if place.topic_id in metadata.created else place.topic
            replica = self.replicas.get((node, f"{topic}-{place.index}"))
            if replica is not None and place.topic_id in ("", replica.partition.topic_id):
                yield replica, place, part

    # --- reads --------------------------------------------------------------------------------------------------------

    def _take_follower(self, exchange: Exchange) -> None:
        if not _is_of_follower(exchange):
            return
        for replica, place, asked in self._parts(exchange.client, exchange, of_response=False):
            # Without an id, a late request may be about an earlier topic of that name.
            if place.topic_id or self._is_only_topic(place.topic):
                replica.act(asked["currentLeaderEpoch"], exchange.server)
                replica.fetches_from(asked.get("fetchOffset", 0))

    def _is_only_topic(self, topic: str) -> bool:
        return len(self._journal.metadata.ids_of(topic)) == 1

    def _is_about(self, replica: Replica, exchange: Exchange, place: Place) -> bool:
        """Whether a response without a topic id is from this log. If the topic has an id, other responses name it."""
        has_no_id = is_stand_in_id(replica.partition.topic_id)
        return self._is_asked(replica, exchange) if has_no_id else self._is_only_topic(place.topic)

    def _update_session(self, exchange: Exchange) -> None:
        for place, asked in parts_of(exchange.request):
            self._sessions.setdefault(exchange.connection, {})[place] = asked["currentLeaderEpoch"]

    def _take_read(self, exchange: Exchange) -> None:
        if exchange.api == "Fetch":
            epochs = self._sessions.get(exchange.connection, {})
        else:
            epochs = {place: asked["currentLeaderEpoch"] for place, asked in parts_of(exchange.request)}
        for replica, place, answer in self._parts(exchange.server, exchange, of_response=True):
            epoch, key, role = epochs.get(place, -1), replica.partition.key, replica.role
            self._journal.answered(exchange, answer["errorCode"], key, leader_epoch=epoch)
            if answer["errorCode"] is not None or not (place.topic_id or self._is_about(replica, exchange, place)):
                continue
            if role is not None and role.index < exchange.read_index and role.leader_epoch > epoch >= 0:
                seen = SeenEpoch(role.leader_epoch, role.index)
                self._journal.obeyed(exchange, StaleEpoch(EpochKind.LEADER, key, epoch, seen))
            elif exchange.api == "Fetch":
                self._take_fetched(exchange, replica, epoch, answer)

    def _take_fetched(self, exchange: Exchange, replica: Replica, epoch: int, answer: Part) -> None:
        # A follower serves consumers too (KIP-392), but only a leader serves a broker.
        if _is_of_follower(exchange):
            replica.act(epoch, replica.node)
        replica.raise_start(answer["logStartOffset"])
        high_watermark, next_index = answer["highWatermark"], self._journal.next_index
        if replica.leads(epoch):
            if high_watermark >= 0 and replica.watermarks.is_news(high_watermark, exchange.read_index, next_index):
                replica.record(
                    ev.HighWatermark, {"high_watermark": high_watermark, "role": "leader"}, leader_epoch=epoch
                )
        elif replica.partition.highest_sent < high_watermark <= replica.files.end_offset:
            replica.record(ev.HighWatermark, {"high_watermark": high_watermark}, leader_epoch=epoch)
        replica.partition.highest_sent = max(replica.partition.highest_sent, high_watermark)

    def _note_sources(self, exchange: Exchange) -> None:
        if _is_of_follower(exchange):
            next_index = self._journal.next_index
            self._sources[exchange.connection] = [
                (replica.partition, Source(replica.node, replica.compacted_at, next_index, answer["logStartOffset"]))
                for replica, _, answer in self._parts(exchange.server, exchange, of_response=True)
                if answer["errorCode"] is None
            ]

    def _take_sources(self, exchange: Exchange) -> None:
        """A new follower's files may not show its topic id yet, so the partition keeps this."""
        for partition, source in self._sources.pop(exchange.connection, ()):
            partition.sources[exchange.client] = source
        # Where nothing is left, the files would show the follower's new start only at its next deletion of segments.
        for replica, place, answer in self._parts(exchange.client, exchange, of_response=True):
            is_of_log = place.topic_id or self._is_only_topic(place.topic)
            is_empty = answer["logStartOffset"] == replica.end_offset <= answer["highWatermark"]
            if answer["errorCode"] is None and is_of_log and is_empty and _is_of_follower(exchange):
                replica.raise_start(replica.end_offset)

    def _take_earliest_offsets(self, exchange: Exchange) -> None:
        """A follower asks for this before it begins again. After DeleteRecords, nothing else may have shown it."""
        timestamps = {place: asked["timestamp"] for place, asked in parts_of(exchange.request)}
        for replica, place, answer in self._parts(exchange.server, exchange, of_response=True):
            if answer["errorCode"] is None and timestamps.get(place) == _EARLIEST and self._is_asked(replica, exchange):
                replica.raise_start(answer["offset"])
                if exchange.client >= FIRST_CLIENT_ID:
                    replica.show_local_log()

    def _is_asked(self, replica: Replica, exchange: Exchange) -> bool:
        """Whether a request is about this log. One that is younger may be that of a later topic of the same name."""
        return replica.opened_index < exchange.read_index or self._is_only_topic(topic_of(replica.partition.key))

    # --- writes -------------------------------------------------------------------------------------------------------

    def _take_acknowledgements(self, exchange: Exchange) -> None:
        for replica, _, answer in self._parts(exchange.server, exchange, of_response=True):
            self._journal.answered(exchange, answer["errorCode"], replica.partition.key)
            if answer["errorCode"] is not None or exchange.request["acks"] != ev.ACKS_ALL:
                continue
            if self._is_asked(replica, exchange) and (batch := replica.records_at(answer["baseOffset"])):
                written_in, records = batch
                offsets = {"base_offset": answer["baseOffset"], "end_offset": answer["baseOffset"] + len(records)}
                epoch = max(written_in, self._last_epoch_led(replica))
                replica.record(ev.ProduceAnswered, {**offsets, "records": records}, leader_epoch=epoch)

    def _last_epoch_led(self, replica: Replica) -> int:
        """Return the latest epoch in which a broker can have acknowledged. A retry may find a batch of an older one."""
        states = self._journal.metadata.states.get(replica.partition.name, ())
        return next((state.leader_epoch for _, state in reversed(states) if state.leader == replica.node), -1)

    # --- the ISR ------------------------------------------------------------------------------------------------------

    def _take_proposals(self, exchange: Exchange) -> None:
        for replica, _, asked in self._parts(exchange.client, exchange, of_response=False):
            epoch, members = asked["leaderEpoch"], asked.get("newIsrWithEpochs") or ()
            replica.act(epoch, replica.node)
            if replica.leads(epoch):
                isr = [member["brokerId"] for member in members] or asked["newIsr"]
                value = {
                    "isr": isr,
                    "maximal_isr": sorted({*isr, *replica.isr}),
                    "broker_epochs": [member["brokerEpoch"] for member in members] or None,
                }
                replica.record(ev.IsrProposed, value, leader_epoch=epoch, partition_epoch=asked["partitionEpoch"])

    def _take_isr_changes(self, exchange: Exchange) -> None:
        for replica, _, answer in self._parts(exchange.client, exchange, of_response=True):
            epoch, partition_epoch = answer["leaderEpoch"], answer["partitionEpoch"]
            if answer["errorCode"] is None and replica.leads(epoch) and partition_epoch > replica.partition_epoch:
                replica.isr, replica.partition_epoch = answer["isr"], partition_epoch
                value = {"isr": answer["isr"], "maximal_isr": answer["isr"], "why": "answer"}
                replica.record(ev.IsrChanged, value, leader_epoch=epoch, partition_epoch=partition_epoch)


def _is_of_follower(exchange: Exchange) -> bool:
    """Whether a replica has sent a request. With tiered storage, a broker also has a consumer, whose id is -1."""
    request = exchange.request
    replica_id = max(request.get("replicaId", 0), request.get("replicaState", {}).get("replicaId", -1))
    return exchange.client < FIRST_CLIENT_ID and replica_id >= 0
