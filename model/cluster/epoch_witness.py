"""Records when a node obeys a message with a stale epoch, or keeps a role that a request has ended.

A *witness* is an observer for the checkers, with no counterpart in Kafka. An epoch is *stale* if the history shows that
the receiver has already adopted a higher one of the same scope (see `message_epochs`).

This happens in the transport, outside the receiver, so a mistake in a node's own checks cannot hide it. A node obeys a
message if it accepts it in its response, or if it changes its state or syncs a file while it handles it.
"""

from collections import Counter
from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple, get_args

from fencepost.histories import vocabulary as ev
from fencepost.histories.seen_epochs import CONTROLLER, Adoption, EpochKind, Forgetting, Scope, SeenEpoch, SeenEpochs
from fencepost.model.cluster.message_epochs import (
    AUTHORITIES,
    ControlRequest,
    RoleRequest,
    ended_roles,
    is_accepted,
    refused_epoch,
)
from fencepost.model.kernel.boundary import WatchedReply
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol.zk_controller import UpdateMetadataRequest

_FOLLOWED = frozenset(get_args(Adoption | Forgetting))
_CONTROL = frozenset(get_args(ControlRequest))
_OF_ROLES = frozenset(get_args(RoleRequest))
_CHANGE = (
    ev.RaftState
    | ev.RaftVoteGranted
    | ev.RaftAppend
    | ev.RaftTruncate
    | ev.RaftHighWatermark
    | ev.RaftFetch
    | ev.RaftSnapshotLoaded
    | ev.LogPosition
    | ev.LogAppend
    | ev.HighWatermark
    | ev.IsrEvent
    | ev.ReplicaStopped
)


class _Stale(NamedTuple):
    """An epoch of a message, and the newer one that its receiver had when it read the message."""

    scope: Scope
    epoch: int
    seen: SeenEpoch


class _Delivery(NamedTuple):
    """A message that a node has read. stale: its old epochs that the node has not obeyed so far."""

    node: int
    sender: int
    message: Any
    stale: list[_Stale]


class StaleRequest(NamedTuple):
    """A request between servers that came with an older epoch than its receiver had.

    request: its type, such as "LeaderAndIsrRequest".
    epoch, current_epoch: that of the request, and that of the receiver.
    is_refused: the receiver has not accepted it, and has changed nothing because of it.
    """

    time_us: int
    sender: int
    receiver: int
    request: str
    epoch: int
    current_epoch: int
    is_refused: bool


class EpochWitness:
    """Watches the delivery of messages between servers for stale epochs. Implements `kernel.probes.Witness`."""

    def __init__(self, simulation: Simulation) -> None:
        self._simulation = simulation
        self._seen = SeenEpochs()
        self._events_read = 0
        #: The number of requests with an old epoch that nodes have read.
        self.stale_requests = 0
        #: Those that were refused because of that epoch, by its `FencedEpoch`.
        self.refused = Counter[str]()
        #: If this is set, it gets each such request, with its time and its stale epochs.
        self.kept: list[tuple[int, _Delivery, list[_Stale]]] | None = None

    def kept_requests(self) -> list[StaleRequest]:
        """Return the stale requests collected in `kept`. One counts as refused if no stale epoch of it was obeyed."""
        return [
            StaleRequest(
                time_us,
                delivery.sender,
                delivery.node,
                type(delivery.message).__name__,
                stale[0].epoch,
                stale[0].seen.epoch,
                is_refused=delivery.stale == stale,
            )
            for time_us, delivery, stale in self.kept or ()
        ]

    def request(self, node: int, handler: Callable[..., None], request: Any, reply: Reply) -> None:
        stale = self._stale_epochs(node, request)
        if stale:
            self.stale_requests += 1
        if stale or type(request) in _OF_ROLES:
            delivery = _Delivery(node, reply.peer, request, stale)
            if stale and self.kept is not None:
                self.kept.append((self._simulation.scheduler.now_us, delivery, list(stale)))
            self._watch(delivery, handler, WatchedReply(reply, partial(self._on_response, delivery)))
        else:
            handler(request, reply)

    def response(
        self, link: tuple[int, int], callback: Callable[..., None], response: Any, context: tuple[Any, ...]
    ) -> None:
        sender, node = link
        if stale := self._stale_epochs(node, response):
            self._watch(_Delivery(node, sender, response, stale), callback, *context)
        else:
            callback(response, *context)

    def _adopted(self, node: int) -> dict[Scope, SeenEpoch]:
        if self._simulation.scheduler.due_witnesses:
            self._simulation.scheduler.record_changes()
        events: list[Any] = self._simulation.recorder.events
        if len(events) > self._events_read:
            for event in events[self._events_read :]:
                if type(event) in _FOLLOWED:
                    self._seen.take(event)
            self._events_read = len(events)
        return self._seen.newest[node]

    def _stale_epochs(self, node: int, message: Any) -> list[_Stale]:
        newest = self._adopted(node)
        stale = []
        for scope, epoch, topic_id in AUTHORITIES[type(message)]((message,)):
            seen = newest.get(scope)
            if seen is not None and seen.epoch > epoch >= 0 and topic_id in (None, seen.topic_id):
                stale.append(_Stale(scope, epoch, seen))
        return stale

    def _watch(self, delivery: _Delivery, handler: Callable[..., None], *arguments: Any) -> None:
        events, disk = self._simulation.recorder.events, self._simulation.disk(delivery.node)
        first, fsyncs = len(events), disk.fsyncs
        handler(delivery.message, *arguments)
        self._simulation.scheduler.record_changes()
        for stale in list(delivery.stale):
            kind, partition = stale.scope
            # The other partitions of the message may have current epochs.
            is_whole = kind != EpochKind.LEADER
            changes = [event for event in events[first:] if isinstance(event, _CHANGE) and event.node == delivery.node]
            change = next((change for change in changes if is_whole or change.key == partition), None)
            if change is not None:
                self._record(delivery, stale, change.f)
            elif is_whole and disk.fsyncs > fsyncs:
                self._record(delivery, stale, "fsync")

    def _on_response(self, delivery: _Delivery, response: Any) -> None:
        for stale in list(delivery.stale):
            if is_accepted(response, stale.scope):
                self._record(delivery, stale, "accepted")
        kinds = (refused_epoch(delivery.message, response, stale.scope) for stale in delivery.stale)
        self.refused.update(kind.value for kind in dict.fromkeys(kinds) if kind is not None)
        if type(delivery.message) in _CONTROL and is_accepted(response, CONTROLLER):
            self._seen.adopt(delivery.node, CONTROLLER, SeenEpoch(delivery.message.controller_epoch))

        if type(delivery.message) in _OF_ROLES and response.error is None:
            self._record_kept_roles(delivery)
            if isinstance(delivery.message, UpdateMetadataRequest) and self._simulation.reports_copies:
                self._record_update(delivery.node, delivery.message)

    def _record_update(self, node: int, request: UpdateMetadataRequest) -> None:
        """Record an accepted UpdateMetadata. The broker's cache must follow from these alone."""
        partitions = [
            [
                state.topic,
                state.topic_id,
                state.partition,
                [state.leader, state.leader_epoch, state.partition_epoch, list(state.isr)],
                [list(state.replicas), list(state.adding_replicas), list(state.removing_replicas)],
            ]
            for state in request.partitions
        ]
        value = {"controller": request.controller_id, "brokers": list(request.live_brokers), "partitions": partitions}
        if request.all_topics is not None:
            value["topics"] = dict(request.all_topics)
        simulation = self._simulation
        simulation.recorder.observe(simulation.scheduler.now_us, "update-accepted", node, None, value, None, None)

    def _record_kept_roles(self, delivery: _Delivery) -> None:
        simulation = self._simulation
        for _, partition in ended_roles(delivery.message, self._adopted(delivery.node)):
            value = {"message": type(delivery.message).__name__, "from": delivery.sender}
            simulation.recorder.observe(
                simulation.scheduler.now_us, "role-superseded", delivery.node, partition or None, value, None, {}
            )

    def _record(self, delivery: _Delivery, stale: _Stale, effect: str) -> None:
        delivery.stale.remove(stale)
        kind, subject = stale.scope
        value = stale_obeyed(type(delivery.message).__name__, delivery.sender, kind, effect, stale.seen.event)
        key = subject if kind == EpochKind.LEADER else None
        epochs = {"message_epoch": stale.epoch, "seen_epoch": stale.seen.epoch}
        simulation = self._simulation
        simulation.recorder.observe(
            simulation.scheduler.now_us, "stale-obeyed", delivery.node, key, value, None, epochs
        )


def stale_obeyed(message: str, sender: int, kind: EpochKind, effect: str, seen_in: int | None) -> dict[str, Any]:
    """Return the value of the observation `stale-obeyed`."""
    return {"message": message, "from": sender, "kind": kind.value, "effect": effect, "seen_in": seen_in}
