"""What a file for `--plugin` imports: the model's components, and the decorators of its functions.

    from fencepost.plugin import Election, LeaderElection

    class LastCandidate(LeaderElection):
        def choose_leader(self, election: Election) -> int | None:
            return election.candidates[-1] if election.candidates else None

docs/reference/plugin-api.md lists the methods and attributes that later versions keep.
"""

from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.harness.spec.plugins.parts import RunInfo, fault, target, workload
from fencepost.histories.user_rule import user_rule
from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.groups.classic_state import Group
from fencepost.model.broker.groups.consumer.groups import ConsumerGroups
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import FollowerState
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.replication_control import ReplicationControl
from fencepost.model.kernel.component import Host
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.image import BrokerRegistration, PartitionRegistration
from fencepost.model.metadata.leader_election import Election, LeaderElection
from fencepost.model.protocol.controller import (
    AlterPartitionRequest,
    AlterPartitionResponse,
    BrokerHeartbeatRequest,
    BrokerHeartbeatResponse,
)
from fencepost.model.protocol.data import FetchRequest, FollowerFetchRequest
from fencepost.model.protocol.group import OffsetCommitRequest
from fencepost.model.protocol.raft import BeginQuorumEpochRequest, EndQuorumEpochRequest, RaftFetchRequest, VoteRequest
from fencepost.model.raft.replica import RaftReplica
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller.broker_events import BrokerEvents, PartitionState
from fencepost.model.zk_controller.context import LeaderAndIsr
from fencepost.model.zk_controller.controller_zk import ControllerZk
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zookeeper.election import FastLeaderElection
from fencepost.model.zookeeper.zab import Vote
from fencepost.nemesis.core.faults import Fault

__all__ = [
    "AlterPartitionResponse",
    "BeginQuorumEpochRequest",
    "BrokerEvents",
    "BrokerHeartbeatResponse",
    "EndQuorumEpochRequest",
    "FetchRequest",
    "FollowerFetchRequest",
    "PartitionState",
    "RaftFetchRequest",
    "ReplicaManager",
    "AlterPartitionRequest",
    "BrokerHeartbeatRequest",
    "BrokerRegistration",
    "ClusterControl",
    "ClusterState",
    "ConsumerGroups",
    "ControlRequests",
    "ControllerZk",
    "Election",
    "FastLeaderElection",
    "Fault",
    "FollowerState",
    "Group",
    "GroupCoordinator",
    "Host",
    "IsrEvents",
    "LeaderAndIsr",
    "LeaderElection",
    "OffsetCommitRequest",
    "Partition",
    "PartitionRegistration",
    "RaftReplica",
    "ReplicaFetcher",
    "ReplicationControl",
    "RunInfo",
    "Stream",
    "Vote",
    "VoteRequest",
    "fault",
    "target",
    "user_rule",
    "workload",
]
