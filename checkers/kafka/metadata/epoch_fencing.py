"""Checks that nodes refuse requests with stale epochs (EpochFencing, LeaderEpochMonotone).

*EpochFencing.* It covers these cases:

- Accepted requests. The leader epoch and the group generation must equal those of the receiver: an older sender is a
  zombie, and a newer one knows a later leader (KIP-320). Producer, broker and controller epochs must not be older.
  Example: broker 11 leads orders-0 in epoch 3, and counts a fetch that was sent in epoch 1 (KAFKA-7395).
- Static members. After a new member has taken over an instance id, every request of the old member must fail with
  FENCED_INSTANCE_ID. Otherwise the old member rejoins and evicts the new one (KIP-345).
- The controller. An accepted ISR change has the current leader epoch and the sender's current broker epoch, and no new
  ISR member has a stale broker epoch (KIP-903). An accepted heartbeat has the registered broker epoch. An earlier
  incarnation gets STALE_BROKER_EPOCH before any other error (KIP-380). A new incarnation cannot register while the
  session of the previous one is alive.
- Order. Within a process these never decrease: the partition epoch of a partition (with the same topic id), the
  broker's own epoch, and the epoch in which a controller writes.

*EpochFencing.* A request's epoch that is null or negative was not sent, and is not checked, except in a heartbeat. If a
ZooKeeper-mode controller sends no broker epoch, the checker uses the receiver's last registration that this controller
has read (KIP-380).

*LeaderEpochMonotone.* Example: a new controller resends its state, and broker 2, already the leader in epoch 4, starts
epoch 4 again.

In an event, `local_*` and `current_*` are the receiver's epochs, and the others are the request's. `compared` counts a
check, so that the result can show whether a rule was tested.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.durations import seconds
from fencepost.histories.header import Header

EPOCH_FENCING = Rule(
    "EpochFencing",
    "A node refuses a request with a stale epoch, generation or static member id, and never returns to an older epoch.",
    "KIP-320, KIP-345, KIP-380, KIP-903",
    assumes=(),
)
LEADER_EPOCH_MONOTONE = Rule(
    "LeaderEpochMonotone",
    "A replica becomes leader or follower only in a leader epoch that is newer than its last one.",
    "KAFKA-1188",
)


#: The errors with which the controller responds to an ISR change that it has made.
ACCEPTED = (None, "NEW_LEADER_ELECTED")
STALE_BROKER_EPOCH = "STALE_BROKER_EPOCH"
FENCED_INSTANCE_ID = "FENCED_INSTANCE_ID"
#: A message lists at most this many of the changes that a request made.
MAX_CHANGES_SHOWN = 3


class EpochFencing(BaseChecker):
    """Takes constant time for each event."""

    name = "epoch-fencing"
    claim = ClaimKind.EPOCH_FENCING
    rules = (EPOCH_FENCING, LEADER_EPOCH_MONOTONE)
    due = MappingProxyType(
        {
            EPOCH_FENCING: ev.BrokerState | ev.BrokerHeartbeat | ev.MetadataWrite | ev.AlterPartition,
            LEADER_EPOCH_MONOTONE: ev.LeaderStart | ev.FollowerStart | ev.IsrChanged,
        }
    )
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: node -> (partition, topic id, name of the epoch) -> (epoch, event index), since the node started
        self._applied: dict[int, dict[tuple[str | None, str, str], tuple[int, int]]] = {}
        #: controller node -> broker -> (broker epoch of its last registration that this controller applied, event)
        self._registered: dict[int, dict[int, tuple[int, int]]] = {}
        #: node -> (partition, topic id) -> (leader epoch of its last role, event index), since the log was opened
        self._roles: dict[int, dict[tuple[str, str], tuple[int, int]]] = {}
        #: controller epoch -> broker -> (broker epoch, event index), as that controller last read it from ZooKeeper
        self._broker_lists: dict[int | None, dict[int, tuple[int, int]]] = {}
        #: controller epoch -> the index of the event in which a controller took that epoch in ZooKeeper
        self._claims: dict[int | None, int] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._applied.pop(event.node, None)
        self._roles.pop(event.node, None)
        self._registered.pop(event.node, None)

    # --- accepted requests ------------------------------------------------------------------------------------------

    @handles()
    def _check_instance(self, event: ev.CheckedRequest) -> None:
        member, holder = event.member, event.current_member_of_instance
        if holder is None:
            return
        self.compared(EPOCH_FENCING)
        if holder != member:
            answer = "accepted it" if event.error is None else f"answered {event.error}"
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} member {member} of group {event.key} sent {_a_or_an(event.request)}, "
                f"and node {event.node} {answer}. But member {holder} has taken over instance {event.instance}. The "
                f"old member must get {FENCED_INSTANCE_ID}, or it rejoins and evicts the new one.",
                event,
            )

    @handles()
    def _on_request_accepted(self, event: ev.RequestAccepted) -> None:
        claim = self._claims.get(event.controller_epoch)
        others = () if claim is None else (claim,)
        for name, sent, own, must_be_equal in (
            ("controller epoch", event.controller_epoch, event.local_controller_epoch, False),
            ("broker epoch", event.broker_epoch, event.local_broker_epoch, False),
            ("producer epoch", event.producer_epoch, event.local_producer_epoch, False),
            ("leader epoch", event.leader_epoch, event.local_leader_epoch, True),
            ("generation", event.generation, event.local_generation, True),
        ):
            if own is None or sent is None or own < 0:
                continue
            if sent >= 0:
                self.compared(EPOCH_FENCING)
            if sent < 0 and name == "broker epoch":
                self._check_unset(event, own, others)
            elif 0 <= sent < own or (sent > own and must_be_equal):
                age = "older" if sent < own else "newer"
                about = f" about {event.key}" if event.key else ""
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} node {event.node} accepted {_a_or_an(event.request)}{about} from "
                    f"node {event.from_} with {name} {sent}, which is {age} than its own ({own}). It must refuse this "
                    f"request.{_changes(event)}",
                    event,
                    others,
                    details=Details(nodes=() if event.from_ is None else (event.from_,)),
                )

    def _check_unset(self, event: ev.RequestAccepted, own: int, others: tuple[int, ...]) -> None:
        """Check a request without a broker epoch against the last registration that its sender has read."""
        listed = self._broker_lists.get(event.controller_epoch, {}).get(event.node)
        if listed is None:
            return
        self.compared(EPOCH_FENCING)
        listed_epoch, listed_in = listed
        if listed_epoch < own:
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} node {event.node} accepted {_a_or_an(event.request)} "
                f"from node {event.from_} without a broker epoch. Its epoch is {own}, but the sender "
                f"last read {listed_epoch} (event {listed_in}), so the request was for an earlier incarnation. A "
                "controller must send the broker epoch, so that the broker can refuse such a request.",
                event,
                (*others, listed_in),
                details=Details(nodes=() if event.from_ is None else (event.from_,)),
            )

    @handles()
    def _on_broker_list(self, event: ev.BrokerList) -> None:
        epoch = event.controller_epoch
        self._broker_lists[epoch] = {broker: (czxid, event.index) for broker, czxid in event.brokers}

    @handles()
    def _on_claimed(self, event: ev.ControllerClaimed) -> None:
        self._claims[event.controller_epoch] = event.index

    # --- the controller ---------------------------------------------------------------------------------------------

    @handles()
    def _on_alter_partition(self, event: ev.AlterPartition) -> None:
        node = event.node
        self.compared(EPOCH_FENCING)
        if event.error not in ACCEPTED:
            sent, current = event.broker_epoch, event.current_broker_epoch
            if 0 <= sent < current and event.error != STALE_BROKER_EPOCH:
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} controller {node} answered {event.error} to broker {event.broker}, "
                    f"which proposed an ISR for {event.key} with broker epoch {sent}. The registered epoch is "
                    f"{current}, so the answer must be {STALE_BROKER_EPOCH}.",
                    event,
                )
            return
        for name, sent, current in (
            ("leader epoch", event.leader_epoch, event.current_leader_epoch),
            ("broker epoch", event.broker_epoch, event.current_broker_epoch),
        ):
            if sent != current and sent >= 0 and current >= 0:
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} controller {node} accepted the ISR {event.isr} for {event.key} "
                    f"from broker {event.broker} with {name} {sent}, but the current one is {current}. "
                    "It must refuse this request.",
                    event,
                    against=self.state.last_committed(event.key, event.index) if name == "leader epoch" else None,
                )
        registered = self._registered.get(node, {})
        for broker, member_epoch in zip(event.isr, event.broker_epochs or (), strict=False):
            current, index = registered.get(broker, (-1, 0))
            if member_epoch is not None and 0 <= member_epoch < current:
                self.report(
                    EPOCH_FENCING,
                    f"At {seconds(event.time_us)} controller {node} let broker {broker} into the ISR of {event.key} "
                    f"with broker epoch {member_epoch}, although it had applied that broker's registration with epoch "
                    f"{current} (event {index}). The leader saw an earlier incarnation, whose log may be lost.",
                    event,
                    (index,),
                    details=Details(nodes=(broker,)),
                )

    @handles()
    def _on_heartbeat(self, event: ev.BrokerHeartbeat) -> None:
        sent, current = event.broker_epoch, event.current_broker_epoch
        self.compared(EPOCH_FENCING)
        if event.error is None and sent != current:
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} controller {event.node} accepted a heartbeat of broker {event.broker} "
                f"with broker epoch {sent}, but the registered one is {current}. It must refuse this request.",
                event,
            )

    @handles()
    def _on_registration(self, event: ev.BrokerRegistration) -> None:
        silent_us = event.previous_silent_us
        self.compared(EPOCH_FENCING)
        # The field is set only if the previous incarnation was replaced before its session had expired.
        if event.error is None and silent_us is not None:
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} controller {event.node} registered broker {event.broker} as "
                f"incarnation {event.incarnation_id}. It had heard from {event.previous_incarnation_id} "
                f"{seconds(silent_us)} earlier, so that session was still alive. It must refuse this registration.",
                event,
            )

    # --- order ------------------------------------------------------------------------------------------------------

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
            )
        applied[what] = (epoch, event.index)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        for _, kind, fields in event.records:
            if kind == "RegisterBrokerRecord":
                brokers = self._registered.setdefault(event.node, {})
                brokers[fields["broker_id"]] = (fields["broker_epoch"], event.index)


def _a_or_an(request: str) -> str:
    return f"{'an' if request[0] in 'AEIOU' else 'a'} {request}"


def _changes(request: ev.RequestAccepted) -> str:
    """Describe what a wrongly accepted request changed, if the receiver reported that."""
    changes = request.changed
    if changes is None:
        return ""
    shown = [_change(what, before, after) for what, before, after in changes[:MAX_CHANGES_SHOWN]]
    more = [f"{len(changes) - MAX_CHANGES_SHOWN} more changes"] if len(changes) > MAX_CHANGES_SHOWN else []
    return f" The request changed {'; '.join((*shown, *more)) or 'nothing'}."


def _change(what: str, before: list[int] | None, after: list[int] | None) -> str:
    if what == "controller":
        return f"the active controller from {(before or [-1])[0]} to {(after or [-1])[0]}"
    if after is None:
        return f"{what}, which is gone from its metadata"
    was = "" if before is None else f"from {_leader(before)} "
    return f"the leader of {what} {was}to {_leader(after)}"


def _leader(known: list[int]) -> str:
    return f"{'none' if known[0] < 0 else known[0]} (leader epoch {known[1]})"
