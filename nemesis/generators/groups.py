"""The groups at which episodes aim. A *group* is the nodes that run one protocol, and not a consumer group.

Examples are the quorum, the controller with its brokers, and the replicas of a partition. Each is described in the same
way: a leader, its followers, their timeouts and messages, and the *points* (failpoints, messages and observations) that
they pass. The general generators use only this description, so each of them applies to every group.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace

from fencepost.histories.group_partitions import INTERNAL_TOPICS, OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.nemesis.core import events
from fencepost.nemesis.core.cluster import supports_mode
from fencepost.nemesis.core.failpoints import MIGRATION_POINTS, POINTS
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.sequences.kraft import ACTIVE, Target, follower_of, leader_of

_BROKER: Target = {"role": "broker"}
_TRANSACTION_TAKEOVER = (
    "transaction.loading",
    "transaction.loaded",
    "transaction.prepare-appended",
    "transaction.decided",
)
_TRANSACTION_LOADING = ("transaction.loading", "transaction.log-read", "transaction.log-read", "transaction.loaded")
#: Most transactions pass the first of these steps, and few the last three.
_TRANSACTION_STEPS = (
    *(
        "transaction.verifying",
        "transaction.partitions-appended",
        "transaction.prepare-appended",
        "transaction.decided",
        "transaction.markers-answered",
        "transaction.complete-appended",
        "transaction.epoch-appended",
        "received:WriteTxnMarkersRequest",
    )
    * 2,
    "transaction.prepare-appended",
    "producer.ending",
    "transaction.fencing",
    "transaction.timed-out",
    "transaction.expiring",
)
_GROUP_STEPS = (
    "coordinator.appended",
    "coordinator.commit-appended",
    "coordinator.rebalancing",
    "coordinator.rebalanced",
    "coordinator.assignment-appended",
    "observed:group-member-removed",
)
#: Many runs never send these messages, or only while they start.
_SELDOM_SENT = ("EndQuorumEpoch", "FetchSnapshot", "AllocateProducerIds", "StopReplica", "ControlledShutdown")
_CONTROL_REQUESTS = ("LeaderAndIsrRequest", "UpdateMetadataRequest", "StopReplicaRequest")
_CHANGES = ("create-topic", "delete-topic", "alter-config", "reassign-partition")


@dataclass(frozen=True, slots=True)
class Group:
    """One protocol and the nodes that run it. A point or message that is listed several times is chosen more often.

    partition: the partition for faults that need one, such as a reassignment.
    leader, follower, member: the targets for its leader, a follower, and any node that can lead.
    peers: the followers' type of node, as in a fault's field `others`, such as "brokers".
    upstream: the type of node that the group depends on, such as "controllers". For the quorum it equals `peers`.
    timeouts_us: its timeouts. After the first one, a silent leader is replaced.
    election: the points of the election of a new leader.
    takeover: the points that a new leader passes, in order. A healthy group passes the last two again and again.
    rejoined: the point at which a follower is back.
    steps: the points that mark progress or a change of state.
    messages: the types of its messages.
    requests: the kinds of fault with which an operator gives it work, such as `create-topic`.
    inner: for a coordinator, the points in the middle of an operation, such as a transaction or a rebalance.
    loading: for a coordinator, the points at which a new one reads its log.
    commands: the types of the leader's requests that a successor sends again.
    """

    partition: str
    leader: Target
    follower: Target
    member: Target
    peers: str
    upstream: str
    timeouts_us: tuple[int, ...]
    election: tuple[str, ...]
    takeover: tuple[str, ...]
    rejoined: str
    steps: tuple[str, ...]
    messages: tuple[str, ...]
    requests: tuple[str, ...] = _CHANGES
    inner: tuple[str, ...] = ()
    loading: tuple[str, ...] = ()
    commands: tuple[str, ...] = ()

    @property
    def is_quorum(self) -> bool:
        """Whether it stores the metadata itself, and so depends on no other nodes."""
        return self.peers == self.upstream

    @property
    def has_operator(self) -> bool:
        """Whether an operator can move the leadership."""
        return "delete-controller" in self.requests or "elect-leader" in self.requests


#: Returns the group in a cluster with these times, for one partition.
GroupOf = Callable[[FaultTiming, str], Group]


def _steps(timing: FaultTiming, prefix: str, *observations: str) -> tuple[str, ...]:
    """Return the mode's failpoints with this prefix, and the points of these observations."""
    return (
        *(
            name
            for name, point in POINTS.items()
            if name.startswith(prefix) and supports_mode(point.modes, timing.side) and name not in timing.unreached
        ),
        *(events.OBSERVED + name for name in observations),
    )


def _reached(timing: FaultTiming, *names: str) -> tuple[str, ...]:
    """Return these points or types of message, without those that the run cannot reach."""
    return tuple(name for name in names if name not in timing.unreached)


def _weighted(*messages: str) -> tuple[str, ...]:
    """Return the types of message so that those which are seldom sent are seldom chosen."""
    return tuple(message for message in messages for _ in range(1 if message.startswith(_SELDOM_SENT) else 3))


def _home(timing: FaultTiming, partition: str, topic: str) -> str:
    """Return a partition of a coordinator's `topic`, chosen by the position of `partition` in the run's list."""
    homes = [partition for partition in timing.partitions if partition.startswith(topic)] or [partition]
    return homes[timing.partitions.index(partition) % len(homes)] if partition in timing.partitions else homes[0]


def quorum(timing: FaultTiming, partition: str) -> Group:
    """The nodes that store the metadata: the Raft quorum or the ZooKeeper ensemble."""
    if timing.side == "kraft":
        return Group(
            partition,
            ACTIVE,
            {"role": "standby-controller"},
            {"role": "controller"},
            "controllers",
            "controllers",
            (timing.fetch_timeout_us,),
            ("raft.became-candidate", "raft.vote-granted", "raft.became-leader"),
            ("raft.became-leader", "controller.claimed", "raft.leader-appended", "raft.high-watermark"),
            "raft.appended",
            tuple(step for step in _steps(timing, "raft.", "raft-state", "raft-truncate") if "voters" not in step),
            _weighted(*events.RAFT_MESSAGES),
            commands=("VoteRequest", "BeginQuorumEpochRequest"),
        )
    return Group(
        partition,
        {"role": "zookeeper-leader"},
        {"role": "zookeeper-follower"},
        {"role": "zookeeper"},
        "zookeepers",
        "zookeepers",
        (timing.sync_limit_us, timing.sync_limit_us // 5),
        ("sent:LeaderInfo", "sent:AckEpoch", "received:SyncBegin", "zookeeper.new-leader-acknowledged"),
        ("sent:NewLeader", "zookeeper.leading", "zookeeper.proposed", "zookeeper.committed"),
        "zookeeper.following",
        _steps(timing, "zookeeper.", "zk-state", "zk-snapshot"),
        events.ZAB_MESSAGES,
        commands=("LeaderInfo", "NewLeader"),
    )


def controller(timing: FaultTiming, partition: str) -> Group:
    """The active controller and the brokers that it manages."""
    timeouts_us = (timing.session_timeout_us, timing.session_timeout_us, timing.request_timeout_us)
    if timing.side == "kraft":
        return Group(
            partition,
            ACTIVE,
            _BROKER,
            {"role": "controller"},
            "brokers",
            "controllers",
            timeouts_us,
            ("controller.claimed", "controller.registered-broker"),
            ("controller.claimed", "controller.appended"),
            "controller.registered-broker",
            _steps(timing, "controller.", "broker-state", "node-started", "controller-renounced"),
            _weighted(*events.KRAFT_CONTROLLER_MESSAGES, *events.ADMIN_MESSAGES),
        )
    return Group(
        partition,
        ACTIVE,
        {"role": "standby-controller"},
        _BROKER,
        "brokers",
        "zookeepers",
        timeouts_us,
        ("controller.claimed", "received:LeaderAndIsrRequest"),
        ("controller.claimed", "controller.ready", "controller.appended"),
        "broker.registered",
        (*_steps(timing, "controller.", "broker-list", "zk-session-expired"), "broker.registered"),
        (*events.ZK_CONTROLLER_MESSAGES, *events.SESSION_MESSAGES, "AdminRequest", "EnvelopeRequest"),
        (*_CHANGES, "delete-controller"),
        commands=_CONTROL_REQUESTS,
    )


def replicas(timing: FaultTiming, partition: str) -> Group:
    """The replicas of one partition."""
    return Group(
        partition,
        leader_of(partition),
        follower_of(partition),
        _BROKER,
        "brokers",
        timing.quorum,
        (timing.session_timeout_us, timing.session_timeout_us, timing.replica_lag_us),
        ("broker.became-leader", "broker.became-follower", "broker.truncated"),
        ("broker.became-leader", "broker.isr-proposed", "broker.appended", "broker.high-watermark"),
        "broker.isr-committed",
        _steps(timing, "broker.", "broker-state"),
        (*events.REPLICATION_MESSAGES, *events.REPLICATION_MESSAGES, *events.RECORD_MESSAGES),
        ("elect-leader", "reassign-partition", "alter-config"),
    )


def consumers(timing: FaultTiming, partition: str) -> Group:
    """A group coordinator and its clients."""
    home = _home(timing, partition, OFFSETS_TOPIC)
    return Group(
        home,
        leader_of(home),
        {"role": "client"},
        _BROKER,
        "clients",
        timing.quorum,
        (timing.session_timeout_us, timing.client_session_us),
        ("coordinator.loading", "coordinator.rebalanced", "coordinator.assignment-appended"),
        ("coordinator.loading", "coordinator.loaded", "coordinator.commit-appended", "coordinator.rebalanced"),
        "coordinator.rebalanced",
        _steps(timing, "coordinator.", "group-member-removed", "offset-commit-accepted"),
        _reached(timing, *events.GROUP_MESSAGES),
        ("elect-leader", "reassign-partition"),
        (*_GROUP_STEPS, *["transaction.offsets-appended"] * 4 * timing.has_transactions),
        ("coordinator.loading", "coordinator.log-read", "coordinator.log-read", "coordinator.loaded"),
    )


def members(timing: FaultTiming, partition: str) -> Group:
    """A group coordinator and consumers that revoke their partitions, in the protocol of the run."""
    steps = _steps(timing, "coordinator.", "consumer-state", "consumer-rebalanced")
    timeouts_us = (timing.session_timeout_us, timing.client_session_us, timing.client_session_us)
    group = consumers(timing, partition)
    group = replace(group, timeouts_us=timeouts_us, inner=(*group.inner, "consumer.revoking"))
    if timing.group_protocol != "consumer":
        return replace(
            group,
            steps=(*steps, "observed:group-generation"),
            messages=tuple(
                message for message in group.messages if message.startswith(("Join", "Sync", "OffsetCommit"))
            ),
        )
    return replace(
        group,
        election=("coordinator.loading", "observed:consumer-state", "observed:consumer-group-changed"),
        steps=(*steps, "observed:consumer-group-changed", "observed:member-epoch-sent"),
        messages=(*events.CONSUMER_GROUP_MESSAGES * 3, "OffsetCommitRequest", "OffsetCommitResponse"),
        inner=(*group.inner, "observed:member-epoch-sent", "observed:member-epoch-sent"),
    )


def producers(timing: FaultTiming, partition: str) -> Group:
    """A transaction coordinator and its clients."""
    home = _home(timing, partition, TRANSACTIONS_TOPIC)
    return Group(
        home,
        leader_of(home),
        {"role": "client"},
        _BROKER,
        "clients",
        timing.quorum,
        (timing.session_timeout_us, timing.client_session_us),
        ("transaction.loading", "received:InitProducerIdRequest", "received:EndTxnRequest"),
        _TRANSACTION_TAKEOVER,
        "received:InitProducerIdResponse",
        _steps(timing, "transaction.", "txn-state-written", "txn-offsets-accepted"),
        _reached(
            timing,
            *events.TRANSACTION_MESSAGES,
            *["EndTxnRequest"] * 4,
            "InitProducerIdRequest",
            "InitProducerIdResponse",
            "ProduceRequest",
        ),
        ("elect-leader", "reassign-partition"),
        _reached(timing, *_TRANSACTION_STEPS),
        _TRANSACTION_LOADING,
        commands=("WriteTxnMarkersRequest",),
    )


def markers(timing: FaultTiming, partition: str) -> Group:
    """A transaction coordinator, the replicas of its log, and the leaders of the partitions in its transactions."""
    home = _home(timing, partition, TRANSACTIONS_TOPIC)
    return Group(
        home,
        leader_of(home),
        follower_of(home),
        _BROKER,
        "brokers",
        timing.quorum,
        (timing.session_timeout_us, timing.session_timeout_us, timing.replica_lag_us),
        ("transaction.loading", "transaction.loaded", "received:WriteTxnMarkersRequest"),
        _TRANSACTION_TAKEOVER,
        "broker.isr-committed",
        _steps(timing, "transaction.", "txn-state-written"),
        events.MARKER_MESSAGES,
        ("elect-leader", "reassign-partition"),
        _reached(timing, *_TRANSACTION_STEPS),
        _TRANSACTION_LOADING,
        commands=("WriteTxnMarkersRequest",),
    )


def share_states(timing: FaultTiming, partition: str) -> Group:
    """A share coordinator, the replicas of its log, and the leaders that store their share groups' state there."""
    home = _home(timing, partition, SHARE_TOPIC)
    loading = ("share.coordinator-loading", "share.coordinator-loaded")
    return Group(
        home,
        leader_of(home),
        follower_of(home),
        _BROKER,
        "brokers",
        timing.quorum,
        (timing.session_timeout_us, timing.session_timeout_us, timing.replica_lag_us),
        (*loading, "received:ReadShareStateRequest"),
        (*loading, "share.state-appended", "sent:ShareStateResponse"),
        "broker.isr-committed",
        _steps(timing, "share.", "share-state-changed"),
        events.SHARE_STATE_MESSAGES,
        ("elect-leader", "reassign-partition"),
        ("share.state-appended", "received:ReadShareStateRequest", "received:InitializeShareStateRequest"),
        loading,
    )


def share_leaders(timing: FaultTiming, partition: str) -> Group:
    """The leader of a partition that share groups read. Cut off from the brokers, it still serves their members."""
    led = timing.partitions[0] if partition.startswith(INTERNAL_TOPICS) else partition
    loading, serving = ("share.loading", "share.loaded"), ("share.acquired", "share.writing")
    return replace(
        share_states(timing, partition),
        partition=led,
        leader=leader_of(led),
        follower=follower_of(led),
        election=("broker.became-leader", *loading),
        takeover=(*loading, *serving),
        messages=(*events.SHARE_MESSAGES, "WriteShareStateRequest"),
        inner=serving,
        loading=loading,
    )


def migration(timing: FaultTiming, partition: str) -> Group:
    """The controller that drives a migration, with the brokers and the ensemble."""
    return Group(
        partition,
        ACTIVE,
        _BROKER,
        {"role": "controller"},
        "controllers",
        "zookeepers",
        (timing.session_timeout_us, timing.fetch_timeout_us),
        MIGRATION_POINTS[1:5],
        MIGRATION_POINTS[1:],
        "controller.registered-broker",
        (*MIGRATION_POINTS, "observed:migration-step"),
        (*events.ZK_CONTROLLER_MESSAGES, "ClientRequest", "ClientReply", "BrokerRegistrationRequest"),
        (
            *_CHANGES,
            "delay-migration",
            "forget-broker",
            "rush-broker",
            "finalise-early",
            "roll-back",
            "hasty-roll-back",
        ),
        commands=_CONTROL_REQUESTS,
    )
