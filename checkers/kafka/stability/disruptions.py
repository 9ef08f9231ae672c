"""NoNeedlessDisruption: a healthy member is not expelled, fenced or deposed.

Each handler sees one kind of disruption, and finds until when the nodes involved were not settled. After that, `_check`
makes it a violation, provided that the timeouts have *slack*: ordinary latency cannot make them expire.

*NoNeedlessDisruption.* A disruption is needless if the member, the node that it reports to, and the quorum or the
ensemble are all settled: nothing has ever affected them, or they have had the time to recover (`recovery_us` in the
header). Faults on other nodes do not matter. Example: a follower of the quorum does not restart its fetch timeout, and
gives up its leader five times a second. Every service still works at the end of the run.

*NoNeedlessDisruption.* Any other disruption is counted as not checked, and so is one whose timeout is too close to its
heartbeat interval, or in a run with processing times: an overloaded cluster may miss its timeouts. So is the
expulsion of a group's member that may still be asking an unsettled broker for its coordinator, or whom an ACL does not
allow to ask. A classic member sends no heartbeats during its JoinGroup, so its expulsion is not checked either if the
broker that held this request has stopped, until the request times out.

*NoNeedlessDisruption.* Of a partition, it checks only that no settled follower falls behind. MetadataChangeRequested,
ElectionIsClean and OnlyLaggingReplicasLeave check the changes of its leader and ISR, during faults too.
"""

from collections.abc import Collection
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import Handler, handles
from fencepost.checkers.core.rule import MECHANISM, Layer
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.metadata_view import BrokerChange, PartitionChange
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header, RecoveryPart
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

NEEDLESS = timed_rule(
    "NoNeedlessDisruption",
    "Without a fault that explains it, no member, broker, session, quorum leader or controller is "
    "expelled, fenced or deposed.",
    kind=MECHANISM,
    layer=Layer.METADATA,
)

_ESTABLISHED = ("leader", "follower", "leading", "following")
#: A timeout must exceed twice its heartbeat interval by this much. Otherwise ordinary latency can make it expire.
_MARGIN_US = 50_000


class Disruptions(BaseChecker):
    """Checks that no healthy member is expelled, fenced or deposed.

    Each disruption is one check, and so is each change of state in the quorum or the ensemble.
    A check costs one look at the nodes that it involves, and at their links.
    """

    name = "disruptions"
    claim = ClaimKind.RECOVERY
    rules = (NEEDLESS,)
    due = MappingProxyType({NEEDLESS: ev.RaftState | ev.ZkState | ev.ControllerRenounced})
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._zookeepers: tuple[int, ...] = tuple(header.zookeepers)
        is_timed = ev.GroupMemberExpired.F in (header.observations or ()) and bool(header.recovery_us)
        self._slack = _slack(header) if is_timed else {}
        #: The timeouts on which every decision of a controller depends.
        self._of_controller = ("zk-state" if self._zookeepers else "raft-state", "broker")
        #: The time for which a new leader of the quorum or the ensemble can still lose to a concurrent election.
        self._election_us: int = header.recovery_us["quorum"] // 3 if self._slack else 0
        #: The brokers that are shutting down. That can outlast the fault that asked for it.
        self._stopping: set[int] = set()
        #: The time of the last request or step of a migration after which all nodes need time to recover.
        self._requested_us = 0
        #: node -> the state of its process in the quorum or the ensemble
        self._states: dict[int, ev.RaftState | ev.ZkState] = {}
        #: (group, member) -> the event since which its client sends heartbeats
        self._members: dict[tuple[str, str], ev.GroupHeartbeats] = {}
        #: (group, member) -> its last heartbeat
        self._heard: dict[tuple[str, str], ev.GroupRequest] = {}

    @property
    def is_applicable(self) -> bool:
        return bool(self._slack) and super().is_applicable

    def handler_for(self, event: Event) -> Handler | None:
        return super().handler_for(event) if self._slack else None

    @handles()
    def _on_lifecycle(self, event: ev.BrokerState | ev.NodeStarted) -> None:
        if isinstance(event, ev.NodeStarted):
            self._stopping.discard(event.node)
            self._states.pop(event.node, None)
        elif event.state in ("PENDING_CONTROLLED_SHUTDOWN", "SHUTTING_DOWN"):
            self._stopping.add(event.node)

    @handles()
    def _on_request(
        self,
        event: ev.UnregisterBroker | ev.AddController | ev.RemoveController | ev.MigrationStep | ev.MigrationClaimed,
    ) -> None:
        self._requested_us = event.time_us

    @handles()
    def _on_step(self, step: ev.StepBegan) -> None:
        """An operator's write to ZooKeeper is a request too, for example for another controller."""
        if step.verb in ("delete-znode", "set-znode"):
            self._requested_us = step.time_us

    def _unsettled_us(self, nodes: Collection[int], *parts: RecoveryPart) -> int:
        """Return until when these nodes may still be recovering, or -1 if no fault has ever affected them.

        They get the limit for reconnecting, plus the limit of each of `parts`, from the header's `recovery_us`.
        """
        since_us = max(self.state.faults.undisturbed_since(nodes), self._requested_us)
        if not self._stopping.isdisjoint(nodes):
            return FOREVER_US
        return since_us + sum(self.header.recovery_us[part] for part in ("connections", *parts)) if since_us else -1

    # --- the quorum, the ensemble and controllers -------------------------------------------------------------------

    @handles()
    def _on_state(self, event: ev.RaftState | ev.ZkState) -> None:
        before = self._states.get(event.node)
        self._states[event.node] = event
        if (
            before is None
            or before.state not in _ESTABLISHED
            or (isinstance(before, ev.RaftState) and not before.voter)
        ):
            self.compared(NEEDLESS)
            return
        servers = self._zookeepers if event.f == "zk-state" else self.state.voters.known
        until_us = max(self._unsettled_us(servers, "quorum"), before.time_us + self._election_us - 1)
        what = f"node {event.node} went from {before.state} to {event.state}"
        self._check(event, what, event.node, until_us, before.index, timeouts=(event.f,))

    @handles()
    def _on_renounced(self, event: ev.ControllerRenounced) -> None:
        # Several successors can have come and gone before a controller learns that its session has expired.
        if (claim := self.state.timeline.last(event.index, ev.ControllerClaimed, node=event.node)) is None:
            self.compared(NEEDLESS)
            return
        until_us = max(self._cluster_unsettled_us(event.node), claim.time_us + self._election_us - 1)
        self._check(event, f"the active controller {event.node} resigned", event.node, until_us, claim.index)

    def _servers(self) -> tuple[int, ...]:
        return (*self._zookeepers, *self.state.voters.known)

    def _cluster_unsettled_us(self, *nodes: int, parts: tuple[RecoveryPart, ...] = ()) -> int:
        """Like `_unsettled_us`, for these nodes, the quorum or the ensemble, and every recent controller."""
        servers = self._servers()
        everyone = (*servers, *(claim.node for claim in self.state.timeline.all(ev.ControllerClaimed)[-2:]), *nodes)
        return max(
            self._unsettled_us(servers, "quorum", "brokers", *parts), self._unsettled_us(everyone, "brokers", *parts)
        )

    # --- brokers and partitions -------------------------------------------------------------------------------------

    @handles()
    def _on_session_expired(self, event: ev.ZkSessionExpired) -> None:
        timeline = self.state.timeline
        for broker in {
            registration.node: None
            for registration in timeline.all(ev.BrokerRegistered)
            if registration.session == event.session
        }:
            last = timeline.last(event.index, ev.BrokerRegistered, ev.NodeStarted, node=broker)
            if isinstance(last, ev.BrokerRegistered) and last.session == event.session:
                what = f"the ZooKeeper session of broker {broker} expired"
                self._check(event, what, broker, self._cluster_unsettled_us(broker))

    @handles()
    def _on_metadata(self, event: ev.MetadataApplied) -> None:
        changes = self.state.metadata.changes
        if changes is None:
            return
        for change in changes.order:
            if isinstance(change, BrokerChange):
                self._on_broker(event, change)
            else:
                self._on_partition(event, change)

    def _on_broker(self, event: Event, change: BrokerChange) -> None:
        was_eligible = change.before is not None and change.before.eligible
        if not was_eligible or (change.after and change.after.eligible):
            return
        what = f"broker {change.broker} was fenced or lost its registration"
        self._check(event, what, change.broker, self._cluster_unsettled_us(change.broker))

    def _on_partition(self, event: Event, change: PartitionChange) -> None:
        """Check why a follower fell behind. Its removal is then right, so no rule about the removal can object."""
        before, after = change.before, change.after
        if before is None or after is None or before.leader < 0 or after.leader != before.leader:
            return
        removed = [member for member in before.isr if member not in after.isr and member in after.replicas]
        if not removed or self._is_requested(change):
            return
        name = key_of(change.partition)
        timeouts = (*self._of_controller, "replica")
        for member in removed:
            until_us = self._cluster_unsettled_us(before.leader, member, parts=("replicas",))
            self._check(
                event, f"broker {member} was removed from the ISR of {name}", member, until_us, timeouts=timeouts
            )

    def _is_requested(self, change: PartitionChange) -> bool:
        """Whether the partition is being reassigned, or its topic is being deleted."""
        if any(state and (state.adding or state.removing) for state in (change.before, change.after)):
            return True
        if change.before and change.after and not {*change.before.isr} <= {*change.after.replicas}:
            return True
        return self.state.is_deletion_requested(change.partition)

    # --- groups -----------------------------------------------------------------------------------------------------

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        """Forget the group members of a process that has stopped.

        The members of a dead process send nothing. Their sessions can outlast its recovery, during a rebalance.
        """
        self._members = {member: sending for member, sending in self._members.items() if sending.node != event.node}

    @handles()
    def _on_member(self, event: ev.GroupHeartbeats | ev.GroupMemberExpired) -> None:
        sending = self._members.pop((event.key, event.member), None)
        if isinstance(event, ev.GroupHeartbeats):
            if event.sending:
                self._members[event.key, event.member] = event
        elif sending is not None and event.timer == "session":
            self._check_expulsion(event, sending)

    @handles()
    def _on_group_request(self, event: ev.GroupRequest) -> None:
        if "heartbeat" in event.api:
            self._heard[event.key, event.member] = event

    def _check_expulsion(self, event: ev.GroupMemberExpired, sending: ev.GroupHeartbeats) -> None:
        """Check the session timeout of a member whose client was sending heartbeats.

        A former coordinator's expulsions have no effect. A client may ask any broker for its coordinator.
        """
        partitions = self.state.metadata.partitions.items()
        home = next((state for name, state in partitions if key_of(name) == event.partition), None)
        if home is None or home.leader != event.node:
            return
        involved = (sending.node, *home.replicas, *self._servers())
        until_us = max(self._unsettled_us(involved, "groups"), self._lost_join_us(event))
        if not self._had_found_coordinator(event, until_us):
            everyone = (*involved, *self.state.metadata.brokers, *self.header.brokers)
            is_denied = self._was_lookup_denied(event, sending)
            until_us = max(until_us, event.time_us if is_denied else self._unsettled_us(everyone, "groups"))
        what = f"member {event.member} was expelled from group {event.key}"
        self._check(event, what, event.node, until_us, sending.index, timeouts=("member",))

    def _lost_join_us(self, event: ev.GroupMemberExpired) -> int:
        """Return until when the member may wait for a JoinGroup that a fault has lost, or -1.

        A broker that loses power closes no connection, so the client notices only by its timeout.
        """
        timeline, limits_us = self.state.timeline, self.header.recovery_us
        requests = (
            request
            for request in timeline.earlier(event.index, ev.GroupRequest, key=event.key)
            if request.member == event.member
        )
        join = next((request for request in requests if request.api in ("join", "sync", "heartbeat")), None)
        if join is None or join.api != "join" or not timeline.following(join, ev.NodeStopped):
            return -1
        return join.time_us + (join.rebalance_timeout_us or 0) + limits_us["clients"] + limits_us["groups"]

    def _was_lookup_denied(self, event: ev.GroupMemberExpired, sending: ev.GroupHeartbeats) -> bool:
        """Whether an ACL has refused a FindCoordinator for the group since the member's last heartbeat.

        If that heartbeat was authorised, only a refusal of its principal counts.
        """
        heard = self._heard.get((event.key, event.member), sending)
        decisions = list(self.state.timeline.later(heard.index, ev.Authorised, key=f"group:{event.key}"))
        own = next(
            (
                decision.principal
                for decision in decisions
                if (decision.index - 1, decision.node) == (heard.index, heard.node)
            ),
            None,
        )
        denied = (decision for decision in decisions if not decision.allowed and decision.operation == "DESCRIBE")
        return any(own in (None, denial.principal) for denial in denied)

    def _had_found_coordinator(self, event: ev.GroupMemberExpired, unsettled_us: int) -> bool:
        """Whether a heartbeat reached the coordinator after its load, when the nodes were already settled."""
        heard = self._heard.get((event.key, event.member))
        load = self.state.timeline.last(event.index, ev.CoordinatorLoaded, node=event.node, key=event.partition)
        if heard is None or load is None or heard.node != event.node or heard.index < load.index:
            return False
        return heard.time_us > unsettled_us

    def _check(
        self, event: Event, what: str, node: int, until_us: int, *others: int, timeouts: Collection[str] = ()
    ) -> None:
        """Report a disruption, unless it comes by `until_us`, or a short timeout explains it.

        timeouts: the kinds of member whose timeouts can cause it; by default those of a controller's decision.
        """
        self.compared(NEEDLESS)
        has_slack = all(self._slack[kind] for kind in timeouts or self._of_controller)
        if self.is_exempt(
            NEEDLESS,
            [*exemptions.recent_fault(node, until_us), *exemptions.tight_timing(self.state, has_slack)],
            event,
            node,
        ):
            return
        message = (
            f"At {seconds(event.time_us)} {what}, although no recent fault affected the nodes involved. "
            f"Active faults elsewhere: {self.state.faults.describe(event.time_us)}"
        )
        self.report(NEEDLESS, message, event, others, node)


def _has_slack(timeout_us: int, interval_us: int) -> bool:
    """Whether a healthy member that reports every `interval_us` is certain to meet the timeout."""
    return timeout_us >= 2 * interval_us + _MARGIN_US


def _slack(header: Header) -> dict[str, bool]:
    """Return for each kind of member whether its timeout leaves enough slack."""
    timing, properties = header.timing, header.properties
    zookeeper = header.zookeeper_properties
    tick_us = _us(zookeeper.get("tickTime", "0"))
    return {
        "raft-state": _has_slack(timing["controller_quorum_fetch_timeout_us"], timing["raft_max_fetch_wait_us"])
        and _has_slack(timing["controller_quorum_request_timeout_us"], timing["raft_max_fetch_wait_us"]),
        "zk-state": _has_slack(int(zookeeper.get("syncLimit", 0)) * tick_us, tick_us // 2),
        "broker": (not zookeeper or _has_slack(timing["zookeeper_session_timeout_us"], 2 * tick_us))
        and (
            header.mode == "zk"
            or _has_slack(timing["broker_session_timeout_us"], timing["broker_heartbeat_interval_us"])
        ),
        "replica": _has_slack(
            min(timing["replica_lag_time_max_us"], timing["replica_socket_timeout_us"]),
            timing["replica_fetch_wait_max_us"] + timing["replica_fetch_backoff_us"],
        ),
        "member": _has_slack(_us(properties["session.timeout.ms"]), _us(properties["heartbeat.interval.ms"]))
        and (
            not header.reports_rebalances
            or _has_slack(timing["group_consumer_session_timeout_us"], timing["group_consumer_heartbeat_interval_us"])
        ),
    }


def _us(milliseconds: str) -> int:
    return round(float(milliseconds) * 1000)
