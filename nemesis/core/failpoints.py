"""The failpoints: named moments in the model at which a fault can be injected (`at_point`).

A node reaches a failpoint in the middle of a handler. The fault is injected right after that handler returns.
"""

from dataclasses import dataclass
from typing import Final

from fencepost.histories.modes import Mode
from fencepost.nemesis.core.cluster import supports_mode

#: How often a failpoint is reached. Generators wait for more occurrences of a frequent one.
SELDOM, OFTEN = "seldom", "often"


@dataclass(frozen=True, slots=True)
class Point:
    """A failpoint.

    meaning: what the node has just done. often: `SELDOM` or `OFTEN`. modes: the cluster modes that have it.
    """

    name: str
    meaning: str
    often: str = SELDOM
    modes: tuple[Mode, ...] = ("kraft", "zk")


_KRAFT: Final = ("kraft",)
_ZK: Final = ("zk",)
_MIGRATION: Final = ("migration",)

_TABLE = (
    Point("raft.became-candidate", "a controller has raised the epoch and synced its vote for itself", SELDOM, _KRAFT),
    Point("raft.vote-granted", "a controller has synced its vote for another controller", SELDOM, _KRAFT),
    Point("raft.became-leader", "a controller has won an election of the quorum", SELDOM, _KRAFT),
    Point("raft.appended", "a follower of the quorum has written what it fetched, not yet synced", OFTEN, _KRAFT),
    Point("raft.leader-appended", "the quorum's leader has written to its log, not yet synced", OFTEN, _KRAFT),
    Point("raft.high-watermark", "the quorum's leader has advanced its high watermark", OFTEN, _KRAFT),
    Point(
        "raft.voters-changed",
        "a controller has written a new set of voters and uses it, not yet synced",
        SELDOM,
        _KRAFT,
    ),
    Point("raft.snapshot-created", "a node has a new snapshot of the metadata on its disk", SELDOM, _KRAFT),
    Point("controller.claimed", "a controller has become the active one"),
    Point(
        "controller.ready", "the new active controller has loaded the metadata and sent it to the brokers", SELDOM, _ZK
    ),
    Point(
        "controller.appended",
        "the active controller has written metadata: to its log (KRaft mode), or to znodes",
        OFTEN,
    ),
    Point("controller.registered-broker", "the controller has registered a broker", SELDOM, _KRAFT),
    Point("controller.fenced-broker", "the controller has fenced a broker", SELDOM, _KRAFT),
    Point("controller.alter-partition", "the controller has accepted a leader's ISR proposal"),
    Point(
        "controller.topic-deletion", "the controller has begun to delete a topic and notified the brokers", SELDOM, _ZK
    ),
    Point("zookeeper.leading", "a ZooKeeper server leads, and a quorum follows it", SELDOM, _ZK),
    Point("zookeeper.following", "a ZooKeeper server follows a leader that a quorum follows", SELDOM, _ZK),
    Point(
        "zookeeper.new-leader-acknowledged", "a ZooKeeper server has acknowledged a new leader's history", SELDOM, _ZK
    ),
    Point("zookeeper.proposed", "the ensemble's leader has proposed a transaction, not yet synced", OFTEN, _ZK),
    Point(
        "zookeeper.proposal-acknowledged",
        "a follower of the ensemble has synced and acknowledged a proposal",
        OFTEN,
        _ZK,
    ),
    Point("zookeeper.committed", "the ensemble's leader has committed a transaction", OFTEN, _ZK),
    Point("broker.registered", "a broker has registered in ZooKeeper", SELDOM, _ZK),
    Point("broker.became-leader", "a broker has begun to lead a partition"),
    Point("broker.became-follower", "a broker has begun to follow a new leader of a partition"),
    Point("broker.isr-proposed", "a partition's leader has proposed a new ISR to the controller"),
    Point("broker.isr-committed", "a partition's leader has learned that its proposed ISR is committed"),
    Point("broker.appended", "a partition's leader has written records, not yet synced", OFTEN),
    Point("broker.follower-appended", "a partition's follower has written what it fetched, not yet synced", OFTEN),
    Point("broker.truncated", "a partition's follower has truncated its log"),
    Point("broker.high-watermark", "a partition's leader has advanced its high watermark", OFTEN),
    Point("coordinator.loading", "a group coordinator begins to load a partition of __consumer_offsets"),
    Point("coordinator.log-read", "a loading group coordinator has read a part of its partition"),
    Point("coordinator.loaded", "a group coordinator has loaded a partition of __consumer_offsets"),
    Point(
        "coordinator.commit-appended", "a group coordinator has written committed offsets, not yet replicated", OFTEN
    ),
    Point("coordinator.appended", "a group coordinator has written any records, not yet replicated", OFTEN),
    Point("coordinator.rebalancing", "a classic group has begun a rebalance, or a member must revoke partitions"),
    Point("coordinator.rebalanced", "a group has a new generation"),
    Point("coordinator.assignment-appended", "a group coordinator has written an assignment, not yet replicated"),
    Point("consumer.revoking", "a consumer with a rebalance listener has begun to give up partitions"),
    Point("share.loading", "a leader has asked for a share group's state of its partition", SELDOM, _KRAFT),
    Point("share.loaded", "a leader has got that state, and begins to deliver", SELDOM, _KRAFT),
    Point("share.acquired", "a leader has locked records for a member of a share group", OFTEN, _KRAFT),
    Point("share.writing", "a leader has sent a change of records to the share coordinator", OFTEN, _KRAFT),
    Point("share.state-appended", "a share coordinator has written a state, not yet replicated", OFTEN, _KRAFT),
    Point("share.coordinator-loading", "a share coordinator begins to load its partition", SELDOM, _KRAFT),
    Point("share.coordinator-loaded", "a share coordinator has loaded its partition", SELDOM, _KRAFT),
    Point("transaction.loading", "a transaction coordinator begins to load a partition of __transaction_state"),
    Point("transaction.log-read", "a loading transaction coordinator has read a part of its partition"),
    Point("transaction.loaded", "a transaction coordinator has loaded its partition and sent its markers again"),
    Point("transaction.epoch-appended", "a transaction coordinator has written a producer's epoch, not yet replicated"),
    Point("transaction.verifying", "a partition's leader has asked the coordinator about a transaction's batch", OFTEN),
    Point(
        "transaction.partitions-appended", "a transaction coordinator has added partitions, not yet replicated", OFTEN
    ),
    Point(
        "transaction.offsets-appended", "a group coordinator has written a transaction's offsets, not yet replicated"
    ),
    Point("producer.ending", "a producer has asked to commit or abort its transaction", OFTEN),
    Point(
        "transaction.prepare-appended", "a transaction coordinator has written a decision, not yet replicated", OFTEN
    ),
    Point("transaction.decided", "a decision is replicated, and its markers are sent", OFTEN),
    Point("transaction.markers-answered", "a transaction coordinator has one leader's response to its markers", OFTEN),
    Point(
        "transaction.complete-appended",
        "a transaction coordinator has written that all markers are there, not yet replicated",
        OFTEN,
    ),
    Point("transaction.fencing", "a transaction coordinator has begun to abort a transaction for a new producer"),
    Point("transaction.timed-out", "a transaction coordinator has begun to abort a transaction for its timeout"),
    Point("transaction.expiring", "a transaction coordinator has written an idle id's tombstone, not yet replicated"),
    Point(
        "consumer.commit-answered",
        "a dual-commit consumer has the broker's answer and commits to ZooKeeper next",
        OFTEN,
        _ZK,
    ),
    Point("migration.inactive", "a controller's migration driver has become inactive", SELDOM, _MIGRATION),
    Point(
        "migration.wait-for-controller-quorum",
        "the new leader of the quorum reads the state of the migration",
        SELDOM,
        _MIGRATION,
    ),
    Point(
        "migration.wait-for-brokers",
        "the migration waits until all brokers are registered with the quorum",
        SELDOM,
        _MIGRATION,
    ),
    Point("migration.become-controller", "the quorum's controller is about to claim /controller", SELDOM, _MIGRATION),
    Point("migration.claimed", "the quorum's controller has claimed /controller", SELDOM, _MIGRATION),
    Point(
        "migration.claim-committed",
        "a ZooKeeper server has committed that claim, whose response has not arrived",
        SELDOM,
        _MIGRATION,
    ),
    Point("migration.zk-migration", "the metadata is about to be copied from ZooKeeper", SELDOM, _MIGRATION),
    Point(
        "migration.sync-kraft-to-zk",
        "ZooKeeper is about to be synchronised with the quorum's metadata",
        SELDOM,
        _MIGRATION,
    ),
    Point(
        "migration.kraft-controller-to-broker-comm",
        "the brokers on ZooKeeper are about to learn of the quorum's controller",
        SELDOM,
        _MIGRATION,
    ),
    Point(
        "migration.dual-write", "dual writes begin: committed metadata is also written to ZooKeeper", SELDOM, _MIGRATION
    ),
    Point(
        "migration.written", "the quorum's controller has written committed metadata to ZooKeeper", OFTEN, _MIGRATION
    ),
)

#: Every point by its name.
POINTS: dict[str, Point] = {point.name: point for point in _TABLE}

#: The failpoints that the Hypothesis strategies use for single faults.
QUORUM_POINTS = (
    "raft.became-candidate",
    "raft.vote-granted",
    "raft.became-leader",
    "raft.appended",
    "raft.leader-appended",
    "raft.high-watermark",
    "raft.snapshot-created",
    "controller.claimed",
    "controller.appended",
)
ZK_QUORUM_POINTS = (
    "zookeeper.leading",
    "zookeeper.following",
    "zookeeper.proposed",
    "zookeeper.committed",
    "controller.claimed",
    "controller.ready",
    "controller.appended",
    "broker.registered",
)
#: Used in both modes. ZooKeeper mode never reaches the first two, so a fault that waits for one is not injected.
PARTITION_POINTS = (
    "controller.registered-broker",
    "controller.fenced-broker",
    "controller.alter-partition",
    "broker.became-leader",
    "broker.became-follower",
    "broker.isr-proposed",
    "broker.isr-committed",
    "broker.appended",
    "broker.follower-appended",
    "broker.truncated",
    "broker.high-watermark",
    "coordinator.loading",
    "coordinator.loaded",
    "coordinator.commit-appended",
    "coordinator.rebalanced",
)
MIGRATION_POINTS = tuple(name for name in POINTS if name.startswith("migration."))


def points_of(mode: Mode) -> tuple[str, ...]:
    """Return the failpoints that a schedule may use in this mode: those it can reach, and those of the generators."""
    return tuple(name for name, point in POINTS.items() if supports_mode(point.modes, mode) or name in PARTITION_POINTS)
