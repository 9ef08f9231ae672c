"""The methods of the model that later versions keep for plugins, with the state that those may read."""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.groups.consumer.groups import ConsumerGroups
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.kernel.changes import overrides_of
from fencepost.model.metadata.leader_election import LeaderElection
from fencepost.model.raft.replica import RaftReplica
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller.broker_events import BrokerEvents
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zookeeper.election import FastLeaderElection


class Decisions(NamedTuple):
    """The methods and attributes of a model component on which plugins can rely.

    Each field but the first has names with spaces between them.
    role: what one instance is, and in which mode.
    methods: those that a change may override.
    members: the attributes that it may read, and the further methods that it may call.
    """

    role: str
    methods: str
    members: str = ""


_WITH_SIDE_EFFECTS = ("truncate",)
_ISR_CHECKS = "is_ineligible_member is_stale_broker_epoch is_stale_leader_epoch is_stale_partition_epoch"

DECISIONS: dict[type, Decisions] = {
    RaftReplica: Decisions(
        "The vote in KRaft mode: one node's replica of the metadata log.",
        "may_grant_vote may_grant_pre_vote is_up_to_date must_sync_vote is_committed_by_own_epoch is_stale_epoch "
        "sync_delay_us countable_own_end",
        "epoch leader_id voted_id voters is_leader high_watermark log.last_epoch log.end_offset log.synced_end_offset",
    ),
    FastLeaderElection: Decisions(
        "The vote in ZooKeeper mode: one ZooKeeper server's side of the elections.", "is_better_vote is_quorum", "vote"
    ),
    LeaderElection: Decisions(
        "The choice of a partition's leader, on each controller of both modes.",
        "choose_leader must_raise_epoch",
        "elect_again()",
    ),
    Partition: Decisions(
        "The ISR, the high watermark and the fencing of one partition on one broker, in both modes.",
        "is_in_sync is_eligible is_lagging metadata_replaces_isr counts_for_high_watermark has_enough_replicas "
        "isr_without truncation_before_fetch epoch_error is_fenced",
        "name topic role leader_id leader_epoch partition_epoch epoch_start_offset replicas isr maximal_isr followers "
        "high_watermark log.start_offset log.end_offset log.latest_epoch log.epoch_at(offset) "
        "log.end_offset_for_epoch(epoch) effective_min_isr() maybe_advance_high_watermark() maybe_shrink_isr() "
        "truncate_to(end_offset)",
    ),
    ReplicaManager: Decisions(
        "All replicas of one broker, in both modes. It has no decision: extend its constructor to observe and answer "
        "messages. `partitions` maps names to `Partition`s.",
        "",
        "partitions",
    ),
    ReplicaFetcher: Decisions("Truncation: one broker's fetches from one leader, in both modes.", "truncate"),
    ReplicationControl: Decisions("A KRaft controller's checks of a new ISR.", f"{_ISR_CHECKS} is_valid_isr"),
    IsrEvents: Decisions("The controller's checks of a new ISR in ZooKeeper mode.", _ISR_CHECKS),
    BrokerEvents: Decisions("The controller's part in a controlled shutdown in ZooKeeper mode.", "may_shut_down"),
    ClusterControl: Decisions("A KRaft controller's fencing of brokers.", "is_stale_heartbeat"),
    ControlRequests: Decisions(
        "A broker's fencing of controllers in ZooKeeper mode.",
        "is_stale_leader_and_isr is_stale_update_metadata is_stale_stop_replica is_stale_broker_epoch "
        "is_stale_leader_epoch",
    ),
    ControllerZk: Decisions("The fencing of a controller's writes to ZooKeeper.", "must_check_controller_epoch"),
    GroupCoordinator: Decisions(
        "The commit of an offset: one broker's coordinator, in both modes. The last three are for classic groups.",
        "commit_error is_fenced_instance is_unknown_member is_illegal_generation",
    ),
    ConsumerGroups: Decisions(
        "The fencing of commits with `group.protocol=consumer`, in KRaft mode.", "is_stale_epoch"
    ),
}


#: The stable attributes of arguments and of messages, by their class in `fencepost.plugin`.
ARGUMENTS = {
    "AlterPartitionRequest": "broker_id broker_epoch leader_epoch partition_epoch new_isr",
    "AlterPartitionResponse": "error leader_id leader_epoch partition_epoch isr",
    "BeginQuorumEpochRequest": "leader_id leader_epoch",
    "BrokerHeartbeatRequest": "broker_id broker_epoch",
    "BrokerHeartbeatResponse": "error is_caught_up is_fenced should_shut_down",
    "BrokerRegistration": "broker_epoch fenced in_controlled_shutdown",
    "EndQuorumEpochRequest": "leader_id leader_epoch preferred_successors",
    "FetchRequest": "name current_leader_epoch fetch_offset",
    "FollowerFetchRequest": "replica_id replica_epoch partitions",
    "FollowerState": "end_offset broker_epoch last_fetch_us last_caught_up_us",
    "Group": "group_id generation members static_members",
    "LeaderAndIsr": "leader leader_epoch partition_epoch isr",
    "OffsetCommitRequest": "group member_id instance_id generation offsets",
    "PartitionRegistration": "leader leader_epoch partition_epoch replicas isr",
    "PartitionState": "name leader replicas isr",
    "RaftFetchRequest": "replica_id current_leader_epoch fetch_offset",
    "Vote": "peer_epoch zxid leader",
    "VoteRequest": "candidate_id candidate_epoch last_epoch last_end_offset",
}


def stable_methods(change: type) -> list[str]:
    """Return the stable methods that a subclass of a component can override."""
    return [name for base in change.__mro__ if base in DECISIONS for name in DECISIONS[base].methods.split()]


def comparable_overrides(changes: Iterable[type]) -> list[str]:
    """Return the overrides, as "Class.method", whose overridden method can be asked without a side effect."""
    return [
        f"{change.__name__}.{name}"
        for change in changes
        for name in overrides_of(change)
        if name in stable_methods(change) and name not in _WITH_SIDE_EFFECTS
    ]
