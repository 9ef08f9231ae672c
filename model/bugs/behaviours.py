"""Differences between releases that a run follows in both models, and those that the model leaves out.

The model has the behaviour of the newest release. An entry's `releases` are those that behave otherwise, and its
patches restore that. The list comes from the changes of the controller's partition changes, broker registration and
Raft elections between 3.9.0 and 4.4.0, and from the new group coordinator.
"""

from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.groups import ReordersRoleChanges
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.configuration.features import WITH_DYNAMIC_QUORUM
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.partition_change import PartitionChangeBuilder
from fencepost.model.metadata.image import BrokerRegistration
from fencepost.model.procedures.nodes import ConfiguredReplica
from fencepost.model.procedures.storage_tool import StorageTool
from fencepost.model.raft.base import UNATTACHED
from fencepost.model.raft.replica import RaftReplica


class WaitsForEveryReplica(PartitionChangeBuilder):
    """A reassignment ends only when all of its target replicas are in the ISR."""

    def awaited_replicas(self, replicas: tuple[int, ...]) -> tuple[int, ...]:
        return replicas


class RenewsFencedSessions(ClusterControl):
    """A new controller starts a session for fenced brokers too."""

    def gets_session_at_activation(self, registration: BrokerRegistration) -> bool:
        return True


class FencedMayBeReplaced(ClusterControl):
    """A fenced broker has no session, so a new incarnation replaces it at once."""

    def has_session_while_fenced(self) -> bool:
        return False


class PassiveVoter(RaftReplica):
    """A voter without a leader does not ask for one. That matters only if the files differ, as in a procedure."""

    def _any_server(self) -> int | None:
        is_passive = isinstance(self, ConfiguredReplica) and self.is_voter and self.state == UNATTACHED
        return None if is_passive else super()._any_server()


class FormatsStaticVoter(StorageTool):
    """It takes initial voters beside static ones."""

    def refuses_both_voters(self) -> bool:
        return False


class TiesQuorumToMetadataVersion(StorageTool):
    """It takes kraft.version 1 for a feature that depends on metadata.version."""

    def allows_dynamic_quorum_at(self, metadata_version: int) -> bool:
        return metadata_version >= WITH_DYNAMIC_QUORUM


class ClassicGroupCoordinator(GroupCoordinator):
    """It writes with acks=all, and answers heartbeats from memory."""

    def needs_min_isr_to_append(self) -> bool:
        return True

    def heartbeat_awaits_commit(self) -> bool:
        return False


_STORAGE_TOOL = Affected(first="3.9", fixed=("3.9.2", "4.0.2", "4.1.1", "4.2.0"), is_always_on=True)


def _left_out(ticket: str, old_behaviour: str, source: str, changed_in: str) -> KnownBug:
    """Return a difference that is no flaw, and that the model does not follow."""
    releases = Affected(first="3.9", fixed=(changed_in,))
    return KnownBug(ticket, "kraft", old_behaviour, source, (), (), releases=releases, is_flaw=False)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-19975",
        "kraft",
        "A reassignment waits for every target replica. Later releases wait only for the replicas that it adds, "
        "unless it lowers the replication factor.",
        "PR apache/kafka#21114; PartitionReassignmentReplicas.maybeCompleteReassignment",
        (),
        (WaitsForEveryReplica,),
        releases=Affected(fixed=("4.3.0",), read=("3.9", "4.2"), is_always_on=True),
        condition=Condition.REPLICAS,
        harm="a reassignment does not end while a replica that it neither adds nor removes is down",
    ),
    KnownBug(
        "KAFKA-19130",
        "kraft",
        "A new controller starts a session for fenced brokers. A restarted broker cannot register until that ends.",
        "PR apache/kafka#19454; ClusterControlManager.activate",
        (),
        (RenewsFencedSessions,),
        releases=Affected(first="4.0", fixed=("4.1.0",), is_always_on=True),
        harm="after a controller failover, a restarted broker waits one session before it can register",
    ),
    KnownBug(
        "FENCED-REPLACED",
        "kraft",
        "A new process replaces a fenced broker at once. Later releases wait until its session has ended.",
        "BrokerHeartbeatManager.hasValidSession of 3.9, which KAFKA-17793 has changed",
        (),
        (FencedMayBeReplaced,),
        releases=Affected(fixed=("4.0.0",), read=("3.9",), is_always_on=True),
        is_flaw=False,
    ),
    KnownBug(
        "CLASSIC-GROUP-COORDINATOR",
        "any",
        "A group coordinator refuses commits below min.insync.replicas, and its groups go on. Later releases append "
        "them, and the partition's commits, heartbeats and stable fetches time out.",
        "GroupMetadataManager.appendForGroup of 3.9; CoordinatorPartitionWriter.append",
        (),
        (ClassicGroupCoordinator, ReordersRoleChanges),
        releases=Affected(fixed=("4.0.0",), read=("3.9",), is_always_on=True),
        is_flaw=False,
    ),
    KnownBug(
        "KAFKA-17030",
        "kraft",
        "A node that wrongly takes itself for a voter never finds the leader. Later releases ask the other servers.",
        "PR apache/kafka#17352",
        (),
        (PassiveVoter,),
        releases=Affected(fixed=("3.9.1", "4.0.0"), is_always_on=True),
        condition=Condition.DYNAMIC_QUORUM,
        harm="a node that wrongly takes itself for a voter never finds the leader",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "KAFKA-19489",
        "kraft",
        "A static voter can be formatted as its own quorum. Later releases refuse initial voters beside static ones.",
        "PR apache/kafka#20136; StorageTool.runFormatCommand",
        (),
        (FormatsStaticVoter,),
        releases=_STORAGE_TOOL,
        harm="a static voter can be formatted as its own quorum",
    ),
    KnownBug(
        "KAFKA-19719",
        "kraft",
        "Formatting can take a static quorum for a dynamic one. It then fails below metadata.version 3.9-IV0.",
        "PR apache/kafka#20551; Formatter.effectiveKRaftFeatureLevel",
        (),
        (TiesQuorumToMetadataVersion,),
        releases=_STORAGE_TOOL,
        harm="formatting can take a static quorum for a dynamic one",
    ),
    _left_out(
        "KAFKA-14145",
        "The quorum's leader does not end a waiting fetch when only the high watermark has risen.",
        "PR apache/kafka#19800",
        "4.1.0",
    ),
    _left_out(
        "KAFKA-14121",
        "A reassignment request cannot forbid a change of the replication factor.",
        "PR apache/kafka#18983",
        "4.1.0",
    ),
    _left_out(
        "KAFKA-16926",
        "The quorum's leader repeats BeginQuorumEpoch to voters that are fetching too.",
        "PR apache/kafka#20318",
        "4.2.0",
    ),
    _left_out(
        "KAFKA-19078", "A controller cannot add itself to the voters when it starts.", "PR apache/kafka#19589", "4.2.0"
    ),
    _left_out("KAFKA-19774", "A log directory cannot be closed to new replicas.", "KIP-1066", "4.3.0"),
    _left_out("KAFKA-20395", "A controller cannot be unregistered.", "PR apache/kafka#22191", "4.4.0"),
)
