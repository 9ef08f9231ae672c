"""Finds the handovers in a history: the moments at which a role or a membership passes on.

The branching search copies a run at such a moment, and adds faults that hit the nodes which take part in it.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from enum import StrEnum
from typing import NamedTuple

from fencepost.harness.search.branching import tactics
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.generators import groups
from fencepost.nemesis.generators.registry import STRESSED_GROUPS


class HandoverKind(StrEnum):
    """The role or membership that passes to another node, such as the controller or a partition's leader."""

    QUORUM_LEADER = "quorum-leader"
    CONTROLLER = "controller"
    PARTITION_LEADER = "partition-leader"
    BROKER_EPOCH = "broker-epoch"
    GROUP_COORDINATOR = "group-coordinator"
    TRANSACTION_COORDINATOR = "transaction-coordinator"
    SHARE_COORDINATOR = "share-coordinator"
    SHARE_LEADER = "share-leader"
    ZOOKEEPER_LEADER = "zookeeper-leader"
    ZOOKEEPER_SESSION = "zookeeper-session"
    VOTER_SET = "voter-set"
    MIGRATION_STEP = "migration-step"
    MIGRATION_TAKEOVER = "migration-takeover"
    REBALANCE = "rebalance"
    #: No role, but work of a server that a branch holds open.
    OPEN_WORK = "open-work"


class Handover(NamedTuple):
    """One moment at which a role or a membership passes to another node.

    nodes: the node that recorded this handover, and the node that recorded the previous handover of the same role.
    key: its partition or group, if it has one.
    """

    kind: HandoverKind
    time_us: int
    nodes: tuple[int, ...]
    key: str | None = None


class Protocol(NamedTuple):
    """The tactics and the nodes with which a branch attacks one kind of handover, such as a leader change.

    groups: each returns nodes, messages and timeouts of the protocol, at which the faults aim.
    tactics: what those faults do.
    weight: how often it is chosen.
    quorum: where the protocol keeps its metadata, "controllers" or "zookeepers"; None if it exists with both.
    """

    groups: Sequence[groups.GroupOf]
    tactics: tactics.Tactics
    weight: int
    quorum: str | None = None

    def timing(self, of_run: FaultTiming) -> FaultTiming:
        """Return the input of the fault generators, aimed at this protocol's quorum. A migration has both quorums."""
        return replace(of_run, quorum=self.quorum or of_run.quorum)


PROTOCOLS = {
    HandoverKind.QUORUM_LEADER: Protocol([groups.quorum], tactics.IN_QUORUM, 6, "controllers"),
    HandoverKind.CONTROLLER: Protocol([groups.controller], tactics.AT_CONTROLLER, 6),
    HandoverKind.PARTITION_LEADER: Protocol([groups.replicas], tactics.AMONG_REPLICAS, 8),
    HandoverKind.BROKER_EPOCH: Protocol([groups.controller], tactics.AT_CONTROLLER, 3),
    HandoverKind.GROUP_COORDINATOR: Protocol([groups.consumers], tactics.AT_COORDINATOR, 2),
    HandoverKind.TRANSACTION_COORDINATOR: Protocol([groups.markers, groups.producers], tactics.AT_COORDINATOR, 20),
    HandoverKind.SHARE_COORDINATOR: Protocol([groups.share_states], tactics.AT_COORDINATOR, 8),
    HandoverKind.SHARE_LEADER: Protocol([groups.share_leaders], tactics.AT_COORDINATOR, 8),
    HandoverKind.ZOOKEEPER_LEADER: Protocol([groups.quorum], tactics.IN_QUORUM, 5, "zookeepers"),
    HandoverKind.ZOOKEEPER_SESSION: Protocol([groups.controller], tactics.AT_CONTROLLER, 2, "zookeepers"),
    HandoverKind.VOTER_SET: Protocol([groups.quorum], tactics.AMONG_VOTERS, 16, "controllers"),
    HandoverKind.MIGRATION_STEP: Protocol([groups.migration], tactics.IN_MIGRATION, 14),
    HandoverKind.MIGRATION_TAKEOVER: Protocol([groups.migration], tactics.IN_MIGRATION, 90, "zookeepers"),
    HandoverKind.REBALANCE: Protocol([groups.members], tactics.IN_REBALANCE, 2),
}
#: The events that report a handover, by the name of their type: `F` in the class, and `f` in an event.
_KINDS = {
    ev.RaftState.F: HandoverKind.QUORUM_LEADER,
    ev.ControllerClaimed.F: HandoverKind.CONTROLLER,
    ev.LeaderStart.F: HandoverKind.PARTITION_LEADER,
    ev.BrokerRegistration.F: HandoverKind.BROKER_EPOCH,
    ev.BrokerRegistered.F: HandoverKind.BROKER_EPOCH,
    ev.CoordinatorLoaded.F: HandoverKind.GROUP_COORDINATOR,
    ev.TxnCoordinatorLoaded.F: HandoverKind.TRANSACTION_COORDINATOR,
    ev.ShareStatesLoaded.F: HandoverKind.SHARE_COORDINATOR,
    ev.ShareLoaded.F: HandoverKind.SHARE_LEADER,
    ev.ZkState.F: HandoverKind.ZOOKEEPER_LEADER,
    ev.ZkSessionExpired.F: HandoverKind.ZOOKEEPER_SESSION,
    ev.RaftVoters.F: HandoverKind.VOTER_SET,
    ev.MigrationStep.F: HandoverKind.MIGRATION_STEP,
    ev.MigrationState.F: HandoverKind.MIGRATION_STEP,
    ev.MigrationClaimed.F: HandoverKind.MIGRATION_TAKEOVER,
    ev.GroupGeneration.F: HandoverKind.REBALANCE,
    ev.ConsumerGroupChanged.F: HandoverKind.REBALANCE,
}


def weight_of(kind: HandoverKind, timing: FaultTiming) -> int:
    """Return how often branches attack a kind of handover. One that the run's workload tests weighs more."""
    is_tested = kind == HandoverKind.REBALANCE and timing.group_protocol
    is_stressed = any(STRESSED_GROUPS[feature] in PROTOCOLS[kind].groups for feature in timing.stressed)
    return PROTOCOLS[kind].weight * (3 if is_tested else 2 if is_stressed else 1)


def handovers(events: Iterable[Event]) -> list[Handover]:
    """Return the handovers among these events, in their order."""
    in_order = []
    holders: dict[tuple[HandoverKind, str | None], int | None] = {}
    for event in events:
        kind = _KINDS.get(event.f)
        if kind is None or event.error is not None:
            continue
        if isinstance(event, ev.RaftState | ev.ZkState) and event.state not in ("leader", "leading"):
            continue
        if isinstance(event, ev.MigrationState) and event.state == "DUAL_WRITE":
            # From here on the KRaft controller manages the cluster, and copies its changes to ZooKeeper.
            kind = HandoverKind.MIGRATION_TAKEOVER
        nodes = tuple(node for node in (event.node, holders.get((kind, event.key))) if node is not None)
        holders[kind, event.key] = event.node
        # The first leader of a new partition takes over from nobody.
        is_creation = isinstance(event, ev.LeaderStart) and event.leader_epoch == 0
        if not is_creation:
            in_order.append(Handover(kind, event.time_us, nodes, event.key))
    return in_order
