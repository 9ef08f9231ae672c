"""Kafka in KRaft mode with its clients."""

from collections.abc import Sequence

from fencepost.histories.header import Header
from fencepost.histories.recorder import SkipReason
from fencepost.histories.vocabulary import OBSERVATIONS
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.cluster.simulated_cluster import ClusterSetup, SimulatedCluster
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.raft import VoterSet
from fencepost.model.raft.metadata_log import LOG_FILE

#: The observations that only a dynamic quorum has.
OF_DYNAMIC_QUORUM = ("raft-voters", "raft-voters-committed", "raft-addition-expired")


class KRaftCluster(SimulatedCluster):
    """Controllers that form a quorum, and brokers; or nodes that are both."""

    ABSENT_OBSERVATIONS = (
        *(name for name in OBSERVATIONS if name.startswith(("zk-", "migration-"))),
        "raft-voters",
        "raft-voters-committed",
        "acls-received",
        "update-accepted",
        "raft-addition-expired",
        "controller-ready",
        "control-request",
        "broker-list",
        "controlled-shutdown",
        "broker-registered",
        "partition-owned",
        "leader-seen",
        "stale-request",
    )

    def __init__(self, setup: ClusterSetup) -> None:
        super().__init__(setup)
        self.controllers = setup.shape.controller_ids()
        #: The controllers in the properties files. The list grows if the quorum is dynamic.
        self._configured: Sequence[int] = list(self.controllers) if setup.config.quorum_dynamic else self.controllers
        world = self.simulation, self.network, self.config, self.composer, self._configured
        self.nodes: dict[int, KafkaNode] = {
            node_id: KafkaNode(node_id, *world, node_id in self.controllers, node_id in self.brokers)
            for node_id in sorted({*self.controllers, *self.brokers})
        }
        self.servers.update(self.nodes)
        if self.config.quorum_dynamic:
            self._format_controllers()

    def _format_controllers(self) -> None:
        """Format the first controllers of a dynamic quorum with their voter set (`--initial-controllers`)."""
        controllers = [self.nodes[node_id] for node_id in self.controllers]
        voters = tuple(controller.voter for controller in controllers)
        for controller in controllers:
            controller.format_controller(voters)

    def put_server(self, node: Node) -> None:
        assert isinstance(node, KafkaNode)
        self.servers[node.node_id] = self.nodes[node.node_id] = node

    def make_broker(self, node_id: int) -> KafkaNode:
        self.nodes[node_id] = KafkaNode(
            node_id, self.simulation, self.network, self.config, self.composer, self._configured, False, True
        )
        return self.nodes[node_id]

    def header(self) -> Header:
        """Add the observation `raft-voters` if the quorum is dynamic."""
        header = super().header()
        if self.config.quorum_dynamic:
            header.observations = sorted([*self.observations(), *OF_DYNAMIC_QUORUM])
        return header

    def slow_controller(self, node_id: int, delay_us: int) -> bool:
        controller = self.nodes[node_id].controller if node_id in self.nodes else None
        if controller is None:
            return False
        controller.queue.delay_us = delay_us
        return True

    def add_controller(self) -> int:
        node_id = max((*self.controllers, *self.brokers)) + 1
        assert isinstance(self._configured, list)
        self._configured.append(node_id)
        self.controllers = tuple(self._configured)
        self.servers[node_id] = self.nodes[node_id] = KafkaNode(
            node_id, self.simulation, self.network, self.config, self.composer, self._configured, True, False
        )
        return self._start_new(node_id)

    def move_controller(self, node_id: int) -> None:
        node = self.nodes[node_id]
        node.kill()
        node.address = self._addresses[node_id] = f"host {self.now_us}"
        node.start()

    def is_found(self, node_id: int) -> bool:
        return self.nodes[node_id].address == next(
            (voter.address for voter in self._voter_set() if voter.node_id == node_id), None
        )

    def _voter_set(self) -> VoterSet:
        """Return the voter set of the newest leader, else of the node with the highest epoch; empty if static."""
        rafts = [node.raft for node in self.nodes.values() if node.is_controller and node.raft is not None]
        known = [
            (raft.is_leader, raft.epoch, -raft.node_id, raft) for raft in rafts if raft.voter_set and raft.membership
        ]
        return max(known)[3].voter_set if known else ()

    def voters(self) -> dict[int, str]:
        return {voter.node_id: str(voter.directory_id) for voter in self._voter_set()}

    def directory_of(self, node_id: int) -> str:
        return str(self.nodes[node_id].voter.directory_id)

    def roles(self) -> dict[str, list[int]]:
        """Return the nodes that believe they are `active-controller` and `raft-leader`."""
        running = [node for node in self.nodes.values() if node.running]
        return {
            "active-controller": [n.node_id for n in running if n.controller is not None and n.controller.is_active],
            "raft-leader": [n.node_id for n in running if n.raft is not None and n.raft.is_leader],
        }

    def fail_controller(self, node_id: int) -> bool:
        controller = self.nodes[node_id].controller if node_id in self.nodes else None
        if controller is None or not controller.is_active:
            return False
        controller.fail_next_request()
        return True

    def survives_without(self, index: int) -> bool:
        """A broker stops when the directory of its metadata log fails (KIP-858)."""
        return index != self.config.metadata_log_directory

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        if node_id in self.controllers and log in (None, LOG_FILE):
            why = last_metadata_on(self, self.nodes, node_id)
            if why is not None:
                return why
            voters = self.voters()
            left = [
                voter
                for voter, directory in voters.items()
                if voter != node_id and directory == self.directory_of(voter)
            ]
            if voters and log is None and 2 * len(left) <= len(voters):
                return f"without the voter {node_id} no majority would be left, and nobody could replace it"
        return super().last_copy_on(node_id, log)


def last_metadata_on(cluster: SimulatedCluster, nodes: dict[int, KafkaNode], node_id: int) -> str | None:
    """Return why a controller must keep its disk, or None if it may lose it.

    Its metadata and its vote are safe if all other controllers are in the leader's epoch, know the leader, and have
    synced an undamaged copy of everything that this one wrote.
    """
    leading = [nodes[other].raft for other in cluster.controllers if other != node_id]
    leader = next((raft for raft in leading if raft is not None and raft.is_leader), None)
    own = nodes[node_id].disk.log(LOG_FILE)
    if (
        leader is None
        or any(
            raft is None
            or raft.epoch != leader.epoch
            or raft.leader_id != leader.node_id
            or raft.log.synced_end_offset < own.end_offset
            for raft in leading
        )
        or cluster.is_damaged_on_others(node_id, LOG_FILE, cluster.controllers)
    ):
        return SkipReason.of("{node} leads the quorum or may have the last copy of its metadata", node_id)
    return None
