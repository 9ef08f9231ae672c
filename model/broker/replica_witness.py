"""The evidence about one replica: what its log has stored, what it has sent, and its role, ISR and high watermark."""

from collections.abc import Callable, Mapping
from functools import partial
from itertools import repeat
from typing import Any

from fencepost.model.broker.controller_channel import RequestChannel
from fencepost.model.broker.lag_witness import LagWitness
from fencepost.model.kernel.boundary import StateWitness
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import PartitionRegistration
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AlterPartitionRequest, AlterPartitionResponse
from fencepost.model.protocol.data import FetchRequest, FetchResponse, ProduceRequest, ProduceResponse
from fencepost.model.protocol.records import Record, RecordBatch

LEADER = "leader"
FOLLOWER = "follower"
#: With these results a leader has accepted the position of a fetch. The errors come from reading the log afterwards.
_ACCEPTED = (None, errors.CORRUPT_MESSAGE, errors.OFFSET_MOVED_TO_TIERED_STORAGE)


class LatestReplicas(dict[tuple[int, str, int], "ReplicaWitness"]):
    """By broker, topic and partition, the witness of the newest replica. That may have been stopped."""


class ReplicaWitness(StateWitness):
    """Watches a `Partition` and its log."""

    def __init__(self, node: Node, partition: Any) -> None:
        super().__init__(node)
        self._partition, self._name, self._topic_id = partition, partition.name, partition.topic_id
        #: As the history has them: the role with its leader epoch, the ISR with its partition epoch, and the proposal.
        self._role: tuple[str | None, int] = None, -1
        self._isr: tuple[tuple[int, ...], int] = (), -1
        self._pending: object = None
        self._proposal: object = None
        self._has_new_role = False
        #: The cause of a change of the ISR at this moment, as in `isr-changed`.
        self._why = "metadata"
        #: A follower's batches that are not recorded yet, and the log's end before them.
        self._fetched: list[RecordBatch] = []
        self._fetched_from = 0
        self.lags = LagWitness()
        #: The first record of each idempotent batch that it has appended as the leader, until the response.
        self._unanswered: set[str] = set()
        node.simulation.shared(LatestReplicas)[node.node_id, partition.topic, partition.index] = self
        partition.fetch = self._fetch
        partition.become_follower = self._become_follower

    # --- state ------------------------------------------------------------------------------------------------------

    def note_assignment(self, name: str) -> None:
        if name == "role":
            if self._has_new_role or self._fetched:
                self.catch_up()
            self._has_new_role = True
            if self._role[0] is not None and self._partition.leader_epoch != self._role[1]:
                self._role = None, -1  # It has forgotten its epoch, and may begin that again.
        self.note_change()

    def _become_follower(self, state: PartitionRegistration) -> bool:
        """Note a follower that has its fetcher restarted in the same epoch. Its state does not show that."""
        partition = self._partition
        before = partition.role, partition.leader_epoch
        restarts: bool = type(partition).become_follower(partition, state)
        if restarts and before == (partition.role, partition.leader_epoch):
            self._role = None, -1
            self.note_change()
        return restarts

    def record(self) -> None:
        partition, self._has_new_role = self._partition, False
        role, isr = (partition.role, partition.leader_epoch), (partition.isr, partition.partition_epoch)
        if role != self._role:
            self._role, self._isr, self._pending = role, isr, None
            self.lags = LagWitness(partition.isr, self._node.wall_us)
            self._record_role()
        if partition.role == LEADER and (isr != self._isr or partition.pending is not self._pending):
            self.lags.keep_only((*partition.replicas, *partition.isr))
            self._isr, self._pending = isr, partition.pending
            self._record_state("isr-changed", isr=list(partition.isr), maximal_isr=self._maximal_isr(), why=self._why)
        if self._fetched:
            batches, self._fetched = tuple(self._fetched), []
            self._record_follower_append(batches, self._fetched_from)

    def _maximal_isr(self) -> list[int]:
        """Return the members that the leader waits for. An override of `maximal_isr` can only take some away."""
        partition = self._partition
        stored = partition.isr if partition.pending is None else partition.pending.maximal
        used = partition.maximal_isr
        return list(stored) if used is stored else [member for member in stored if member in used]

    def _record_role(self) -> None:
        partition = self._partition
        position = {"end_offset": partition.log.end_offset, "high_watermark": partition.high_watermark}
        if partition.role == FOLLOWER:
            self._record_state("follower-start", leader=partition.leader_id, **position)
        elif partition.role == LEADER:
            self._record_state(
                "leader-start",
                isr=list(partition.isr),
                replicas=list(partition.replicas),
                epoch_start_offset=partition.epoch_start_offset,
                min_isr=partition.effective_min_isr(),
                **position,
            )

    def _record_state(self, f: str, **fields: Any) -> None:
        partition, value = self._partition, {"topic_id": self._topic_id, **fields}
        self._node.observe(
            f, self._name, value, leader_epoch=partition.leader_epoch, partition_epoch=partition.partition_epoch
        )

    def record_high_watermark(self, offset: int) -> None:
        """Record the value that is about to be assigned. That of a log without a role is in `log-opened`."""
        partition = self._partition
        value = {"topic_id": self._topic_id, "high_watermark": offset, "role": partition.role}
        if partition.role == LEADER:
            value.update(
                isr=list(partition.isr), maximal_isr=self._maximal_isr(), min_isr=partition.effective_min_isr()
            )
        if partition.role is not None:
            self._node.observe("high-watermark", self._name, value, leader_epoch=partition.leader_epoch)

    # --- messages ---------------------------------------------------------------------------------------------------

    def _fetch(self, request: FetchRequest, count: bool = True) -> FetchResponse:
        """Run `Partition.fetch`. Record it if that accepts another leader epoch, or counts an old broker epoch."""
        partition, sender = self._partition, request.replica_id
        end_offset = partition.log.end_offset
        response: FetchResponse = type(partition).fetch(partition, request, count)
        if count and response.diverging is None and response.error in _ACCEPTED:
            self.lags.note_fetch(sender, request.fetch_offset, end_offset, self._node.wall_us)
        if response.error is None:
            if request.current_leader_epoch not in (partition._leader_epoch, -1):
                self._record_accepted(
                    "Fetch", sender, "leader_epoch", request.current_leader_epoch, partition.leader_epoch
                )
            known = partition._manager.image.brokers.get(sender) if count else None
            is_stale = known is not None and known.broker_epoch > request.replica_epoch > -1 and not known.fenced
            if known is not None and is_stale and self._has_counted(request):
                self._record_accepted("Fetch", sender, "broker_epoch", request.replica_epoch, known.broker_epoch)
        return response

    def _has_counted(self, request: FetchRequest) -> bool:
        follower = self._partition.followers.get(request.replica_id)
        counted = request.replica_epoch, self._node.wall_us
        return follower is not None and (follower.broker_epoch, follower.last_fetch_us) == counted

    def _record_accepted(self, request: str, sender: int, epoch: str, sent: int, own: int) -> None:
        """Record `request-accepted`. sender: a broker, or -1 for a client."""
        value = {"topic_id": self._topic_id, "request": request, "from": sender, f"local_{epoch}": own}
        self._node.observe("request-accepted", self._name, value, None, **{epoch: sent})

    def record_proposal(self, request: AlterPartitionRequest) -> None:
        """Record a request that leaves for the controller, unless it is a retry."""
        isr, pending = [member for member, _ in request.new_isr], self._partition.pending
        proposal = isr, request.leader_epoch, request.partition_epoch
        if pending is self._pending and proposal == self._proposal:
            return
        self._pending, self._proposal = pending, proposal
        value = {
            "topic_id": self._topic_id,
            "isr": isr,
            "maximal_isr": self._maximal_isr(),
            "broker_epochs": [epoch for _, epoch in request.new_isr],
            **self._removals(isr),
        }
        self._node.observe(
            "isr-proposed",
            self._name,
            value,
            leader_epoch=request.leader_epoch,
            partition_epoch=request.partition_epoch,
        )

    def _removals(self, proposed: list[int]) -> dict[str, Any]:
        partition, node = self._partition, self._node
        removed = [
            [
                member,
                0 if member == node.node_id else self.lags.behind_us(member, partition.log.end_offset, node.wall_us),
            ]
            for member in partition.isr
            if member not in proposed
        ]
        return {"removed": removed, "max_lag_us": partition._config.replica_lag_time_max_us} if removed else {}

    def deliver_answer(
        self, response: AlterPartitionResponse | None, handler: Callable[..., None], *context: Any
    ) -> None:
        """Run the handler of the controller's response, and record what it has made of the ISR."""
        self._why = "answer" if response is not None and response.error is None else "reverted"
        handler(response, *context)
        self.catch_up()
        self._why = "metadata"

    def record_response(self, request: ProduceRequest, response: ProduceResponse) -> None:
        """Record a success that leaves for a producer with acks=all."""
        names = _sent_names(request)
        if request.base_sequence >= 0:
            if (first := names["records"][0]) in self._unanswered:
                self._unanswered.remove(first)
            else:
                names["duplicate"] = True
        if response.error is None:
            end_offset = response.base_offset + names.get("count", len(request.values))
            self._record_answer(response.base_offset, end_offset, names)

    def acknowledging(self, batch: RecordBatch, answer: Callable[..., None]) -> Callable[..., None]:
        """Wrap the callback that answers a coordinator's own write, so that a success is recorded."""
        return partial(self._acknowledge, batch, answer)

    def _acknowledge(self, batch: RecordBatch, answer: Callable[..., None], error: str | None, *context: Any) -> None:
        if error is None:
            self._record_answer(batch.base_offset, batch.end_offset, record_names(batch))
        answer(error, *context)

    def _record_answer(self, base_offset: int, end_offset: int, names: dict[str, Any]) -> None:
        value = {"topic_id": self._topic_id, "base_offset": base_offset, "acks": -1, "end_offset": end_offset, **names}
        self._node.observe("produce-answered", self._name, value, leader_epoch=self._partition.leader_epoch)

    # --- the log ----------------------------------------------------------------------------------------------------

    def note_append(self, batch: RecordBatch, end_offset: int) -> None:
        """Take a batch that the log is about to store after `end_offset`. Those of one fetch share their events."""
        if self._partition.role == LEADER:
            self._record_leader_append(batch)
            return
        if not self._fetched:
            self._fetched_from = end_offset
            self.note_change()
        self._fetched.append(batch)

    def record_truncation(self, old_end_offset: int) -> None:
        """Record that the log has been truncated."""
        partition = self._partition
        self._record_log(
            "log-truncate",
            end_offset=partition.log.end_offset,
            old_end_offset=old_end_offset,
            high_watermark=partition.high_watermark,
        )

    def record_start(self, start_offset: int, why: str) -> None:
        """Record the higher start offset that the log is about to store."""
        partition, now_us = self._partition, self._node.wall_us
        batches = partition.log.batches_of_both_tiers()
        ages_us = [now_us - batch.max_timestamp_us for batch in batches if batch.end_offset <= start_offset]
        self._record_log(
            "log-start",
            why=why,
            log_start_offset=start_offset,
            end_offset=partition.log.end_offset,
            high_watermark=partition.high_watermark,
            age_us=min(ages_us, default=None),
            kept_bytes=sum(batch.size_bytes for batch in batches if batch.end_offset > start_offset),
        )

    def record_local_start(self) -> None:
        """Record that the log has deleted local records above its start."""
        self._record_log("local-log-start", local_start_offset=self._partition.log.local_start_offset)

    def record_reset(self, old_end_offset: int, segment_id: str | None) -> None:
        """Record that the log has been emptied. segment_id: the remote segment from which it has its state."""
        log, leader = self._partition.log, self._partition.leader_id
        remote = {} if segment_id is None else {"segment": segment_id, "local_start_offset": log.local_start_offset}
        self._record_log(
            "log-reset", leader=leader, log_start_offset=log.start_offset, old_end_offset=old_end_offset, **remote
        )

    def record_compaction(self, end_offset: int, kept: list[RecordBatch]) -> None:
        """Record that these batches are about to replace those below `end_offset`."""
        log = self._partition.log
        removed = sorted(_offsets(log.batches()[: log.batches_below(end_offset)]) - _offsets(kept))
        value = {"topic_id": self._topic_id, "end_offset": end_offset, "removed": removed}
        self._node.observe("log-compacted", self._name, value)

    def _record_log(self, f: str, **fields: Any) -> None:
        value = {"topic_id": self._topic_id, **fields}
        self._node.observe(f, self._name, value, leader_epoch=self._partition.leader_epoch)

    def _record_leader_append(self, batch: RecordBatch) -> None:
        log = self._partition.log
        value = {"topic_id": self._topic_id, "base_offset": batch.base_offset, **record_names(batch), "role": LEADER}
        if batch.producer_id >= 0:
            value["producer"] = [batch.producer_id, batch.producer_epoch, batch.base_sequence]
            if batch.base_sequence >= 0:
                self._unanswered.add(value["records"][0])
                if batch.producer_epoch < (own := log.producers.epoch(batch.producer_id)):
                    self._record_accepted("Produce", -1, "producer_epoch", batch.producer_epoch, own)
        if batch.marker is not None:
            value["marker"] = [batch.marker.outcome, batch.marker.coordinator_epoch]
        elif batch.is_transactional:
            value["transactional"] = True
        self._node.observe("log-append", self._name, value, leader_epoch=batch.leader_epoch)

    def _record_follower_append(self, batches: tuple[RecordBatch, ...], end_offset: int) -> None:
        """Record one event for each run of consecutive records of one epoch. A payload has an event of its own."""
        first = batches[0]
        if len(batches) == 1 and first.base_offset == end_offset and not first.is_thinned:
            value = {"topic_id": self._topic_id, "base_offset": end_offset, **record_names(first), "role": FOLLOWER}
            self._node.observe("log-append", self._name, value, leader_epoch=first.leader_epoch)
            return
        runs: list[tuple[int, dict[str, Any]]] = []
        for batch in batches:
            for base_offset, next_offset, names in _pieces(batch):
                epoch, last = runs[-1] if runs else (-1, {})
                if epoch == batch.leader_epoch and base_offset == end_offset and "count" not in last | names:
                    last["records"] += names["records"]
                else:
                    value = {"topic_id": self._topic_id, "base_offset": base_offset, **names, "role": FOLLOWER}
                    if base_offset > end_offset:
                        value["compacted_by"] = self._partition.leader_id
                    runs.append((batch.leader_epoch, value))
                end_offset = next_offset
        for epoch, value in runs:
            self._node.observe("log-append", self._name, value, leader_epoch=epoch)


class WitnessedChannel:
    """The channel for a broker's ISR proposals. partitions: its replicas by name."""

    def __init__(
        self, channel: RequestChannel, partitions: Mapping[str, Any], names: Mapping[tuple[str, int], str]
    ) -> None:
        self._channel, self._partitions, self._names = channel, partitions, names

    def send(self, request: AlterPartitionRequest, callback: Callable[..., None], *context: Any) -> None:
        """Show the request and its response to the replica's witness."""
        name = self._names.get((request.topic_id, request.partition))
        if name is None:  # The replica has been stopped.
            self._channel.send(request, callback, *context)
            return
        witness = self._partitions[name].witness
        witness.record_proposal(request)
        self._channel.send(request, witness.deliver_answer, callback, *context)


def _offsets(batches: list[RecordBatch]) -> set[int]:
    return {offset for batch in batches for offset in batch.record_offsets}


def _pieces(batch: RecordBatch) -> list[tuple[int, int, dict[str, Any]]]:
    """Split a batch into (base offset, end offset, record names) for the history.

    An intact batch is one piece. If compaction has removed records, each remaining record is a piece, and an empty
    piece marks the batch's end.
    """
    names = record_names(batch)
    if not batch.is_thinned:
        return [(batch.base_offset, batch.end_offset, names)]
    pieces = [
        (offset, offset + 1, {"records": [name]})
        for offset, name in zip(batch.record_offsets, names["records"], strict=True)
    ]
    return [*pieces, (batch.end_offset, batch.end_offset, {"records": []})]


def record_id(record: Record) -> str:
    """A record's name in the history: the client's value, or key and value for internal topics."""
    return _name(record.key, record.value)


def _name(key: object, value: object) -> str:
    return str(value) if key is None else f"{key!s}={value!s}"


def _sent_names(request: ProduceRequest) -> dict[str, Any]:
    """Like `record_names`, for the records of a request."""
    if request.payload is not None:
        return {"records": [request.payload.name], "count": request.payload.record_count}
    return {"records": list(map(_name, request.keys or repeat(None), request.values, strict=False))}


def record_names(batch: RecordBatch) -> dict[str, Any]:
    """Return the fields of an observation that name a batch's records. A whole payload has one name and a count."""
    if batch.names is None:
        batch.names = _names(batch)  # type: ignore[misc]  # mypy misses the inherited slot
    if batch.payload is None or batch.is_thinned:
        return {"records": batch.names[:]}
    return {"records": batch.names[:], "count": batch.end_offset - batch.base_offset}


def _names(batch: RecordBatch) -> list[str]:
    if batch.payload is not None and batch.is_thinned:
        return [f"{batch.payload.name}#{offset - batch.base_offset}" for offset in batch.record_offsets]
    if batch.payload is not None:
        return [batch.payload.name]
    if batch.marker is not None and batch.records:
        return [f"{batch.marker.outcome} {batch.producer_id}/{batch.producer_epoch}"]
    return list(map(record_id, batch.records))
