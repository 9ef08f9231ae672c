"""NoNeedlessDisruption: a healthy member is not expelled, fenced or deposed.

A disruption is needless if the member, the node that it reports to, and the quorum or the ensemble are all settled (see
`health`). Faults on other nodes do not matter. Example: a follower of the quorum does not restart its fetch timeout,
and gives up its leader five times a second. Every service still works at the end of the run.

A kind of member is not checked if its timeout is too close to its heartbeat interval, and nothing is checked if the run
simulates processing times: an overloaded cluster may miss its timeouts.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import INTACT_CLOCKS, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.stability.health import Health, has_slack
from fencepost.checkers.kafka.stability.timeouts import MEMBER_EXPIRED
from fencepost.checkers.state.metadata_view import BrokerChange, PartitionChange
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event

NEEDLESS = Rule(
    "NoNeedlessDisruption",
    "Without a fault that explains it, no member, broker, session, leader or controller is "
    "expelled, fenced or deposed.",
    "manual",
    assumes=INTACT_CLOCKS,
)

_ESTABLISHED = ("leader", "follower", "leading", "following")


class Disruptions(BaseChecker):
    """Each disruption costs one look at the nodes that it involves, and at their links."""

    name = "disruptions"
    rules = (NEEDLESS,)
    consumes_faults = True
    consumes = Health.CONSUMES | {
        "raft-state",
        "zk-state",
        "controller-claimed",
        "controller-renounced",
        "broker-registered",
        "zk-session-expired",
        "metadata-applied",
        "group-heartbeats",
        MEMBER_EXPIRED,
        "unregister-broker",
        "add-controller",
        "remove-controller",
    }

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._health = Health(header, state)
        self._zookeepers: tuple[int, ...] = tuple(header.get("zookeepers") or ())
        self._slack = _slack(header) if has_known_timing(header) else {}
        #: The time for which a new leader of the quorum or the ensemble can still lose to a concurrent election.
        self._election_us: int = header["recovery_us"]["quorum"] // 3 if self._slack else 0
        #: node -> the state of its process in the quorum or the ensemble; -> the session of its registration
        self._states: dict[int | None, Event] = {}
        self._sessions: dict[int | None, int] = {}
        #: The claims of all active controllers so far.
        self._controllers: list[Event] = []
        #: (group, member) -> the event since which its client sends heartbeats
        self._members: dict[tuple[str | None, str], Event] = {}

    def finish(self) -> Result:
        return super().finish() if self._slack else self.not_applicable()

    def handler_for(self, event: Event) -> Handler | None:
        if not self._slack:
            return None
        if event.type == FAULT or event.f in Health.CONSUMES:
            return self._on_health
        if event.f == "metadata-applied":
            return self._on_metadata
        return self._on_state if event.f in ("raft-state", "zk-state") else self._on_other

    def _on_health(self, event: Event) -> None:
        self._health.take(event)
        if event.f == "node-started":
            self._states.pop(event.node, None)
            self._sessions.pop(event.node, None)

    def _on_metadata(self, event: Event) -> None:
        changes = self.state.metadata.changes
        if changes is not None:
            for change in changes.order:
                if isinstance(change, BrokerChange):
                    self._on_broker(event, change)
                else:
                    self._on_partition(event, change)

    def _on_other(self, event: Event) -> None:
        if event.f == "controller-claimed":
            self._controllers.append(event)
        elif event.f == "controller-renounced":
            self._on_renounced(event)
        elif event.f == "broker-registered":
            self._sessions[event.node] = event.value["session"]
        elif event.f == "zk-session-expired":
            self._on_session_expired(event)
        elif event.f in ("group-heartbeats", MEMBER_EXPIRED):
            self._on_member(event)
        else:
            self._health.disturb(event.time_us)  # An administrator has asked for a change of brokers or voters.

    # --- the quorum, the ensemble and controllers -------------------------------------------------------------------

    def _on_state(self, event: Event) -> None:
        before, self._states[event.node] = self._states.get(event.node), event
        if before is None or before.value["state"] not in _ESTABLISHED or not before.value.get("voter", True):
            return
        if event.time_us - before.time_us < self._election_us:
            return
        servers = self._zookeepers if event.f == "zk-state" else self.state.voters.known
        if self._slack[event.f] and self._health.is_settled(servers, event.time_us, "quorum"):
            self._report(
                event,
                f"node {event.node} went from {before.value['state']} to {event.value['state']}",
                event.node,
                before.index,
            )

    def _on_renounced(self, event: Event) -> None:
        claim = next((claim for claim in reversed(self._controllers) if claim.node == event.node), None)
        if claim is not None and event.time_us - claim.time_us >= self._election_us and self._is_settled(event):
            self._report(event, f"the active controller {event.node} resigned", event.node, claim.index)

    def _servers(self) -> tuple[int, ...]:
        return (*self._zookeepers, *self.state.voters.known)

    def _is_settled(self, event: Event, *nodes: int, parts: tuple[str, ...] = ()) -> bool:
        """Whether these nodes, the quorum or the ensemble, and every recent controller are settled."""
        servers = self._servers()
        controllers = [claim.node or 0 for claim in self._controllers[-2:]]
        return (
            self._slack["zk-state" if self._zookeepers else "raft-state"]
            and self._slack["broker"]
            and self._health.is_settled(servers, event.time_us, "quorum", "brokers", *parts)
            and self._health.is_settled((*servers, *controllers, *nodes), event.time_us, "brokers", *parts)
        )

    # --- brokers and partitions -------------------------------------------------------------------------------------

    def _on_session_expired(self, event: Event) -> None:
        for broker, session in self._sessions.items():
            if session == event.value["session"] and self._is_settled(event, broker or 0):
                self._report(event, f"the ZooKeeper session of broker {broker} expired", broker)

    def _on_broker(self, event: Event, change: BrokerChange) -> None:
        was_eligible = change.before is not None and change.before.eligible
        if was_eligible and not (change.after and change.after.eligible) and self._is_settled(event, change.broker):
            self._report(event, f"broker {change.broker} was fenced or lost its registration", change.broker)

    def _on_partition(self, event: Event, change: PartitionChange) -> None:
        before, after = change.before, change.after
        if before is None or after is None or before.leader < 0 or not self._slack["replica"]:
            return
        removed = [member for member in before.isr if member not in after.isr and member in after.replicas]
        is_deposed = after.leader != before.leader and after.leader != after.replicas[0]
        if not (removed or is_deposed) or self._is_requested(change):
            return
        name = change.partition.partition("/")[0]
        if is_deposed and self._is_settled(event, before.leader):
            self._report(event, f"broker {before.leader} lost the leadership of {name}", before.leader)
        for member in removed:
            if self._is_settled(event, before.leader, member, parts=("replicas",)):
                self._report(event, f"broker {member} was removed from the ISR of {name}", member)

    def _is_requested(self, change: PartitionChange) -> bool:
        """Whether the partition is being reassigned, or its topic is being deleted."""
        if any(state and (state.adding or state.removing) for state in (change.before, change.after)):
            return True
        if change.before and change.after and not {*change.before.isr} <= {*change.after.replicas}:
            return True
        name, _, topic_id = change.partition.partition("/")
        created = self.state.metadata.created.get(topic_id, 0)
        return self.state.ledger.requests.is_deletion_requested(name.rpartition("-")[0], topic_id, created)

    # --- groups -----------------------------------------------------------------------------------------------------

    def _on_member(self, event: Event) -> None:
        member = event.value["member"]
        sending = self._members.pop((event.key, member), None)
        if event.value.get("sending"):
            self._members[event.key, member] = event
        elif sending is not None and event.value.get("timer") == "session" and self._slack["member"]:
            # A client may ask any broker for its coordinator.
            nodes = (sending.node or 0, *self.state.metadata.brokers, *self.header["brokers"], *self._servers())
            if self._is_members_coordinator(event) and self._health.is_settled(nodes, event.time_us, "groups"):
                self._report(event, f"member {member} was expelled from group {event.key}", event.node, sending.index)

    def _is_members_coordinator(self, event: Event) -> bool:
        """Whether the node is the coordinator and has had a heartbeat of the member.

        A former coordinator's expulsions have no effect. A member may find a new one too late, if its session is short.
        """
        prefix = f"{event.value['partition']}/"
        return event.value["waited_us"] < event.time_us and any(
            name.startswith(prefix) and state.leader == event.node
            for name, state in self.state.metadata.partitions.items()
        )

    def _report(self, event: Event, what: str, node: int | None, *others: int) -> None:
        self.report(
            NEEDLESS,
            f"At {seconds(event.time_us)} {what}, although no recent fault affected the nodes involved. "
            f"Active faults elsewhere: {self.state.faults.describe(event.time_us)}.",
            event,
            others,
            node,
        )


def has_known_timing(header: dict[str, Any]) -> bool:
    """Whether a healthy node acts on time: no simulated work delays it. Older histories keep their verdicts."""
    settings = {**(header.get("properties") or {}), **(header.get("zookeeper_properties") or {})}
    has_work = any(name.startswith("fencepost.work.") and value != "0" for name, value in settings.items())
    return MEMBER_EXPIRED in (header.get("observations") or ()) and "recovery_us" in header and not has_work


def _slack(header: dict[str, Any]) -> dict[str, bool]:
    """Return for each kind of member whether its timeout leaves enough slack."""
    timing, properties = header["timing"], header["properties"]
    zookeeper = header.get("zookeeper_properties") or {}
    tick_us = _us(zookeeper.get("tickTime", "0"))
    return {
        "raft-state": has_slack(timing["controller_quorum_fetch_timeout_us"], timing["raft_max_fetch_wait_us"])
        and has_slack(timing["controller_quorum_request_timeout_us"], timing["raft_max_fetch_wait_us"]),
        "zk-state": has_slack(int(zookeeper.get("syncLimit", 0)) * tick_us, tick_us // 2),
        "broker": (not zookeeper or has_slack(timing["zookeeper_session_timeout_us"], 2 * tick_us))
        and (
            header["mode"] == "zk"
            or has_slack(timing["broker_session_timeout_us"], timing["broker_heartbeat_interval_us"])
        ),
        "replica": has_slack(
            min(timing["replica_lag_time_max_us"], timing["replica_socket_timeout_us"]),
            timing["replica_fetch_wait_max_us"] + timing["replica_fetch_backoff_us"],
        ),
        "member": has_slack(_us(properties["session.timeout.ms"]), _us(properties["heartbeat.interval.ms"]))
        and (
            not header.get("reports_rebalances")
            or has_slack(timing["group_consumer_session_timeout_us"], timing["group_consumer_heartbeat_interval_us"])
        ),
    }


def _us(milliseconds: str) -> int:
    return round(float(milliseconds) * 1000)
