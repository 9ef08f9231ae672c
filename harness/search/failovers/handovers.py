"""Finds the handovers in a history: the moments at which a role or a membership passes on."""

from collections.abc import Iterable
from enum import StrEnum
from typing import NamedTuple

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event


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
    #: In the counts of branches: no role has moved in the seed's run.
    NONE = "none"


class Handover(NamedTuple):
    """One moment at which a role or a membership passes to another node."""

    kind: HandoverKind
    time_us: int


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


def handovers(events: Iterable[Event]) -> list[Handover]:
    """Return the handovers among these events, in their order."""
    in_order = []
    for event in events:
        kind = _KINDS.get(event.f)
        if kind is None or event.error is not None:
            continue
        if isinstance(event, ev.RaftState | ev.ZkState) and event.state not in ("leader", "leading"):
            continue
        if isinstance(event, ev.MigrationState) and event.state == "DUAL_WRITE":
            # From here on the KRaft controller manages the cluster, and copies its changes to ZooKeeper.
            kind = HandoverKind.MIGRATION_TAKEOVER
        # The first leader of a new partition takes over from nobody.
        is_creation = isinstance(event, ev.LeaderStart) and event.leader_epoch == 0
        if not is_creation:
            in_order.append(Handover(kind, event.time_us))
    return in_order
