"""What the operator of a procedure sees of the cluster at one moment. The operator can see every node."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.migration.controller_node import MigrationControllerNode
from fencepost.model.migration.driver import DUAL_WRITE
from fencepost.model.procedures.actions import are_isrs_complete, is_up
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.procedures.nodes import ConfiguredNode
from fencepost.model.procedures.settings import ROLES, SERVERS, VOTERS, listed_ids
from fencepost.model.procedures.steps import Condition
from fencepost.model.raft.base import FOLLOWER, LEADER
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.server import ZooKeeperServer


class _Member(NamedTuple):
    """A controller or ZooKeeper server that leads or follows. Only a controller has the two offsets."""

    leader: int | None
    epoch: int
    voters: Sequence[int]
    is_voter: bool
    committed: int = 0
    written: int = 0


def _leaders(members: Mapping[int, _Member]) -> list[int]:
    """Return the members that a majority of their own voters follows. Several mean that the quorum is split."""
    leaders = []
    for node_id, member in members.items():
        voters = [members[voter] for voter in member.voters if voter in members]
        following = sum(voter.is_voter and (voter.leader, voter.epoch) == (node_id, member.epoch) for voter in voters)
        if member.leader == node_id and 2 * following > len(member.voters):
            leaders.append(node_id)
    return leaders


class Health:
    """The leaders, and the nodes that should run but do not work.

    outside: the nodes that a fault has removed for good.
    """

    def __init__(self, hosts: Hosts, outside: Collection[int] = ()) -> None:
        self._cluster, self._nodes = hosts.cluster, hosts.nodes
        self._enabled = [node for node in hosts.nodes.values() if node.is_enabled and node.node_id not in outside]
        self._quorum: dict[int, _Member] = {}
        self._ensemble: dict[int, _Member] = {}
        for node in hosts.nodes.values():
            if node.running and not node.paused and node.node_id not in outside:
                self._add_member(node)
        self.quorum_leaders, self.ensemble_leaders = _leaders(self._quorum), _leaders(self._ensemble)
        in_use = [node.settings for node in self._enabled if not node.settings.is_zookeeper]
        self._needs_quorum = any(settings[ROLES] for settings in in_use) or not self._cluster.zookeepers
        self._needs_ensemble = any(not settings[ROLES] or settings.is_migrating for settings in in_use)
        if not in_use:
            self._needs_ensemble = not self._needs_quorum
        servers = self._cluster.servers
        self._trees = [servers[node_id].peer.tree for node_id in self.ensemble_leaders]
        self._active = [servers[node_id] for node_id in self.quorum_leaders if servers[node_id].controller.is_active]
        #: The metadata of the controllers that decide. Before the copy of a migration, ZooKeeper does.
        self._images: list[MetadataImage] = [
            node.controller.image
            for node in self._active
            if not isinstance(node, MigrationControllerNode) or node.is_migrated or not self._needs_ensemble
        ]

    def _add_member(self, node: ConfiguredNode) -> None:
        if isinstance(node, ZooKeeperServer) and node.peer and (epoch := node.established_epoch) is not None:
            self._ensemble[node.node_id] = _Member(node.peer.election.vote.leader, epoch, node.ensemble, is_voter=True)
        elif isinstance(node, KafkaNode) and node.is_controller:
            raft = node.raft
            if raft and raft.state in (LEADER, FOLLOWER) and raft.high_watermark is not None:
                self._quorum[node.node_id] = _Member(
                    raft.leader_id, raft.epoch, raft.voters, raft.is_voter, raft.high_watermark, raft.log_end_offset
                )

    def why_unready(self, node: ConfiguredNode) -> str | None:
        """Return what keeps a node from working as a part of the cluster, or None."""
        if node.registration_refusal:
            return f"cannot register with the quorum, because {node.registration_refusal}"
        symptom = self._symptom(node)
        if symptom and node.exit_reason:
            return f"exits, because {node.exit_reason}"
        foreign = [leader.cluster_id for leader in self._active if node.cluster_id not in (None, leader.cluster_id)]
        if symptom and foreign:
            return f"has the cluster id {node.cluster_id}, and the quorum {foreign[0]} (INCONSISTENT_CLUSTER_ID)"
        return symptom

    def _symptom(self, node: ConfiguredNode) -> str | None:
        node_id, settings = node.node_id, node.settings
        if not node.running or node.paused:
            return "is down"
        if settings.is_controller or settings.is_zookeeper:
            members = self._ensemble if settings.is_zookeeper else self._quorum
            if node_id not in members or members[node_id].leader not in (*self.quorum_leaders, *self.ensemble_leaders):
                return "follows no leader"
        if not settings.is_broker:
            return None
        if self._images or settings[ROLES]:
            is_registered = any(
                node_id in image.brokers and not image.brokers[node_id].fenced for image in self._images
            )
        else:
            is_registered = any(tree.get(znodes.broker_path(node_id)) for tree in self._trees)
        return None if is_registered and is_up(self._cluster, node_id) else "is not registered as a live broker"

    @property
    def is_split(self) -> bool:
        """Whether there are several quorums or ensembles."""
        return len(self.quorum_leaders) > 1 or len(self.ensemble_leaders) > 1

    @property
    def unready(self) -> dict[int, str]:
        """Each node that should run and does not work -> the reason. ZooKeeper need not, once no node uses it."""
        needed = [node for node in self._enabled if self._needs_ensemble or not node.settings.is_zookeeper]
        return {node.node_id: reason for node in needed if (reason := self.why_unready(node))}

    @property
    def topics(self) -> list[str] | None:
        """The topics according to the quorum if it is in control, else to ZooKeeper. None if that has no leader."""
        if self._images:
            return sorted({topic for image in self._images for topic in image.topics})
        if not self._trees or not self._needs_ensemble or (self._needs_quorum and not self._active):
            return None
        return sorted(
            {topic for tree in self._trees if tree.get(znodes.TOPICS) for topic in tree.children(znodes.TOPICS)}
        )

    @property
    def known_topics(self) -> dict[int, list[str]]:
        """Node id -> the topics in its own metadata: for running brokers, and controllers if they are in control."""
        images = {node_id: self._cluster.servers[node_id].controller.image for node_id in self._quorum if self._images}
        images |= {node_id: broker.image for node_id, broker in self._cluster.running_brokers().items()}
        return {node.node_id: sorted(images[node.node_id].topics) for node in self._enabled if node.node_id in images}

    def holds(self, condition: Condition, node_ids: Sequence[int] = ()) -> bool:
        """Return whether the condition for which a step waits is met.

        node_ids: nodes that must also be ready, unless the condition is STARTED or LEADER.
        """
        if condition is Condition.STARTED:
            return True
        if (self._needs_quorum and not self._active) or (self._needs_ensemble and not self._trees):
            return False
        if condition is Condition.LEADER:
            return True
        if any(self.why_unready(self._nodes[node_id]) for node_id in node_ids):
            return False
        if condition is Condition.READY:
            return bool(node_ids) or not self.unready
        if condition is Condition.DUAL_WRITES:
            return any(getattr(node, "driver", None) and node.driver.state == DUAL_WRITE for node in self._active)
        return self._is_caught_up() if condition is Condition.CAUGHT_UP else self._are_replicas_in_sync()

    def _is_caught_up(self) -> bool:
        members = self._quorum | self._ensemble
        for node in self._enabled:
            if node.settings.is_controller or node.settings.is_zookeeper:
                member = members.get(node.node_id)
                if member is None or member.leader not in (*self.quorum_leaders, *self.ensemble_leaders):
                    return False
                leader = members[member.leader]
                # A follower of ZooKeeper serves only once it has the leader's history.
                if member.epoch != leader.epoch or member.written < leader.committed:
                    return False
        return True

    def _are_replicas_in_sync(self) -> bool:
        """Return whether every partition has a leader, a full ISR, and all replicas on brokers that work.

        The leaders' ISRs are not enough: a dead broker stays in them for a while, and a partition may have no leader.
        """
        cluster = self._cluster
        ready = {broker for broker in cluster.brokers if not self._symptom(self._nodes[broker])}
        return (
            bool(ready)
            and are_isrs_complete(cluster)
            and all(
                cluster.leaders_of(name) and ready.issuperset(cluster.replicas_of(name))
                for name in cluster.partitions()
            )
        )

    def _rival_majorities(self, setting: str) -> list[list[int]]:
        sides: dict[frozenset[int], list[int]] = {}
        for node in self._enabled:
            if node.running and node.node_id in (voters := listed_ids(node.settings[setting])):
                sides.setdefault(frozenset(voters), []).append(node.node_id)
        majorities = [side for listed, side in sides.items() if 2 * len(side) > len(listed)]
        return majorities if len(majorities) > 1 and not self._cluster.config.quorum_dynamic else []

    def to_data(self) -> dict[str, Any]:
        """Return the fields of the event `cluster-health`."""
        return {
            "quorum_leaders": self.quorum_leaders if self._needs_quorum else None,
            "ensemble_leaders": self.ensemble_leaders if self._needs_ensemble else None,
            "unready": {str(node_id): reason for node_id, reason in self.unready.items()},
            "topics": self.topics,
            "rival_majorities": self._rival_majorities(SERVERS) or self._rival_majorities(VOTERS),
        }
