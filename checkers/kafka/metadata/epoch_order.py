"""Checks that a process never goes back to an older epoch.

*EpochFencing.* Within a process these never decrease: the partition epoch of a partition (with the same topic id), the
broker's own epoch, and the epoch in which a controller writes. A broker forgets a partition's epochs when it deletes
the replica. It can then get an older one, but only after a catastrophic fault has destroyed committed metadata.

*LeaderEpochMonotone.* Example: a new controller resends its state, and broker 2, already the leader in epoch 4, starts
epoch 4 again.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_METADATA, MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.metadata.epoch_fencing import EPOCH_FENCING
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

LEADER_EPOCH_MONOTONE = Rule(
    "LeaderEpochMonotone",
    "A replica becomes leader or follower only in a leader epoch that is newer than its last one.",
    "KAFKA-1188",
    kind=MECHANISM,
    layer=Layer.METADATA,
)


class EpochOrder(BaseChecker):
    """Checks that a process never goes back to an older epoch.

    Takes constant time for each event.
    """

    name = "epoch-order"
    claim = ClaimKind.EPOCH_FENCING
    rules = (EPOCH_FENCING, LEADER_EPOCH_MONOTONE)
    due = MappingProxyType(
        {
            EPOCH_FENCING: ev.BrokerState | ev.MetadataWrite,
            LEADER_EPOCH_MONOTONE: ev.LeaderStart | ev.FollowerStart | ev.IsrChanged,
        }
    )
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: node -> (partition, topic id, name of the epoch) -> (epoch, event index), since the node started
        self._applied: dict[int, dict[tuple[str | None, str, str], tuple[int, int]]] = {}
        #: node -> (partition, topic id) -> (leader epoch of its last role, event index), since the log was opened
        self._roles: dict[int, dict[tuple[str, str], tuple[int, int]]] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._applied.pop(event.node, None)
        self._roles.pop(event.node, None)

    @handles()
    def _on_partition(self, event: ev.LeaderStart | ev.FollowerStart | ev.IsrChanged) -> None:
        self._check_order(event, "leader epoch", event.leader_epoch, event.topic_id)
        self._check_order(event, "partition epoch", event.partition_epoch, event.topic_id)

    @handles()
    def _on_opened(self, event: ev.LogOpened) -> None:
        self._roles.get(event.node, {}).pop((event.key, event.topic_id), None)

    @handles()
    def _on_role(self, event: ev.LeaderStart | ev.FollowerStart) -> None:
        """Report a leader epoch that is started twice. `_check_order` reports one that decreases."""
        epoch, what = event.leader_epoch, (event.key, event.topic_id)
        roles = self._roles.setdefault(event.node, {})
        known = roles.get(what)
        self.compared(LEADER_EPOCH_MONOTONE)
        if known is not None and known[0] == epoch:
            self.report(
                LEADER_EPOCH_MONOTONE,
                f"At {seconds(event.time_us)} node {event.node} started its role in {event.key} ({event.f}) in leader "
                f"epoch {epoch} a second time (event {known[1]}). A new role needs a newer leader epoch.",
                event,
                (known[1],),
            )
        roles[what] = (epoch, event.index)

    @handles()
    def _on_broker_state(self, event: ev.BrokerState) -> None:
        self._check_order(event, "broker epoch", event.broker_epoch)

    @handles()
    def _on_written(self, event: ev.MetadataWrite) -> None:
        self._check_order(event, "controller epoch", event.controller_epoch)

    def _check_order(self, event: ev.Observation, name: str, epoch: int, topic_id: str = "") -> None:
        node, what = event.node, (event.key, topic_id, name)
        applied = self._applied.setdefault(node, {})
        known = applied.get(what)
        rule = LEADER_EPOCH_MONOTONE if name == "leader epoch" else EPOCH_FENCING
        self.compared(rule)
        if known is not None and epoch < known[0]:
            about = f" of {event.key}" if event.key else ""
            self.report(
                rule,
                f"At {seconds(event.time_us)} node {node} went back to {name} {epoch}{about} ({event.f}), "
                f"after it had applied {known[0]} (event {known[1]}). Epochs must never decrease within a process.",
                event,
                (known[1],),
                assumes=INTACT_METADATA if self._has_deleted_replica(event, topic_id, known[1]) else (),
            )
        applied[what] = (epoch, event.index)

    def _has_deleted_replica(self, event: ev.Observation, topic_id: str, after: int) -> bool:
        stops = self.state.timeline.later(after, ev.ReplicaStopped, node=event.node, key=event.key)
        return any(stop.deleted and stop.topic_id == topic_id for stop in stops)
