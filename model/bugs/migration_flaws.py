"""Flaws of the migration in Kafka 3.9 that Fencepost found (docs/reference/bugs.md)."""

from typing import Any

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import BrokerRegistration
from fencepost.model.migration.controller import MigratingController
from fencepost.model.migration.driver import MigrationDriver
from fencepost.model.migration.guarded_admin import GuardedAdminManager, GuardedProducerIds
from fencepost.model.migration.hybrid_requests import HybridControlRequests, RolledBackRequests
from fencepost.model.migration.migration_zk import MigrationZk
from fencepost.model.migration.propagator import MigrationPropagator
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_broker.control_requests import ControlRequests
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient
from fencepost.model.zk_controller.znode_update import ZnodeUpdate


class FailsWithoutQuotas(MigrationDriver):
    """Removing a client's last quota throws an exception, which aborts the whole write to ZooKeeper."""

    def can_write(self, changes: dict[tuple[str, Any], None]) -> bool:
        left = [key[:2] for key in self._image.configs]
        return all(key[:2] in left for table, key in changes if table == "configs" and key[0] == "client")


class AllocatesIdsWhenDeposed(GuardedProducerIds):
    """A deposed ZooKeeper-mode controller can still allocate a block of producer ids."""

    def write_block(self, write: zk.SetDataOp, block: znodes.ProducerIdBlockZnode, reply: Reply) -> None:
        IsrEvents.write_block(self, write, block, reply)


class IncrementsControllerEpoch(MigrationZk):
    """Each claim raises /controller_epoch by one, even if the quorum's epoch is much higher."""

    def next_controller_epoch(self, stored: int, epoch: int) -> int:
        return stored + 1


class SkipsEpochCheck(QuorumRemoval):
    """The operator follows the manual as it was before KAFKA-20488."""

    def must_compare_epochs(self) -> bool:
        return False


class WritesStatesOnce(MigrationDriver):
    """Several changes of a partition are written as one."""

    def times_to_write(self, changes: int) -> int:
        return min(1, changes)


class EndsAllControllers(QuorumRemoval):
    """The operator stops the controllers without waiting for their writes to ZooKeeper."""

    def must_wait_for_writes(self) -> bool:
        return False


class ObeysUnregistered(HybridControlRequests):
    """A broker that has no KRaft broker epoch yet accepts requests with any broker epoch."""

    def is_stale_broker_epoch(self, broker_epoch: int) -> bool:
        return ControlRequests.is_stale_broker_epoch(self, broker_epoch)


class KeepsRestartedMembers(MigratingController):
    """The ISRs are copied from ZooKeeper with members that have restarted since."""

    def is_restarted(self, registration: BrokerRegistration, in_sync: dict[int, str]) -> bool:
        return False


class KeepsGoneLeaders(MigratingController):
    """The leaders are copied from ZooKeeper even if they are fenced."""

    def is_gone(self, registration: BrokerRegistration | None) -> bool:
        return False


class NeverRefreshesVersion(MigrationDriver):
    """The cached version of /migration is not refreshed after a failed write."""

    def must_learn_version_again(self) -> bool:
        return False


class WritesAclsUnguarded(GuardedAdminManager):
    """Writes of ACLs are not fenced by the controller epoch; only writes of settings are."""

    def update(self, client: KafkaZkClient, path: str, *how: Any) -> ZnodeUpdate:
        return ZnodeUpdate(client, path, *how) if path.startswith(znodes.ACLS) else super().update(client, path, *how)


class SendsNoFullLeaderAndIsr(MigrationPropagator):
    """A restarted broker gets an incremental LeaderAndIsr instead of a full one."""

    def must_send_full_on_return(self) -> bool:
        return False


class KeepsDeletedTopics(RolledBackRequests):
    """After a rollback, a log with another topic id is never replaced."""

    def may_replace_other_topic(self, topic_id: str) -> bool:
        return False


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "MIG-PRODUCER-IDS",
        "migration",
        "A deposed ZooKeeper-mode controller still allocates producer ids. The KRaft controller gives the same ids to "
        "other producers.",
        "KafkaController.processAllocateProducerIds and ZkProducerIdManager in 3.9; no JIRA found",
        ("WrittenBehind",),
        (AllocatesIdsWhenDeposed,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="two producers get the same id, so records are dropped as duplicates",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "MIG-QUOTA-REMOVAL",
        "migration",
        "Removing a client id's last quota is not written to ZooKeeper. The dual write fails and ZooKeeper keeps the "
        "quota, although /migration says that it is up to date.",
        "KRaftMigrationZkWriter.handleClientQuotasDelta, seen on real brokers of 3.9.1; no JIRA found",
        ("WrittenUpToOffset", "RolledBackWhole"),
        (FailsWithoutQuotas,),
        releases=Affected(first="3.4", seen=("3.9.1",)),
        harm="the removal of a client's last quota does not reach ZooKeeper",
        workaround="raise the quota instead",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "ROLL-BACK-EPOCH",
        "migration",
        "After a rollback, partitions have a higher controller epoch than the controller. The ZooKeeper-mode "
        "controller refuses to change them, so they never get a new leader.",
        "ZkTopicMigrationClient and PartitionStateMachine.doElectLeaderForPartitions in 3.9; KAFKA-20488",
        ("LeaderBoundedTime", "EventuallyLeaderElected"),
        (IncrementsControllerEpoch, SkipsEpochCheck),
        releases=Affected(first="3.4", read=("3.9",), is_reported=True),
        harm="after a rollback, partitions get no leader",
        workaround="raise /controller_epoch above the quorum's epoch first",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "ROLL-BACK-PARTITION-EPOCH",
        "migration",
        "After a rollback, ZooKeeper has lower partition epochs than the brokers.",
        "ZkTopicMigrationClient and Partition.makeLeader in 3.9; no JIRA found",
        ("IsrBoundedTime", "LeaderBoundedTime"),
        (WritesStatesOnce,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="after a rollback, a broker ignores its new leadership",
        workaround="restart the broker",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "ROLL-BACK-UNWRITTEN",
        "migration",
        "A rollback stops the controllers before their last changes reach ZooKeeper.",
        'docs/ops.html of 3.9, "Reverting to ZooKeeper mode During the Migration"; no JIRA found',
        ("RolledBackWhole",),
        (EndsAllControllers,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="after a rollback, a replica without acknowledged records is elected",
        workaround="stop the controllers only when ZkWriteBehindLag is 0",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "ROLL-BACK-STRAY",
        "migration",
        "A rollback leaves a deleted topic's log on a broker. The KRaft controller could not reach that broker, and "
        "the ZooKeeper-mode controller does not know the topic. The log blocks the next topic with that name.",
        "the model of 3.9",
        ("IsrBoundedTime", "LeaderBoundedTime", "IsrEventuallyConverges"),
        (KeepsDeletedTopics,),
        releases=Affected(first="3.4"),
        harm="after a rollback, a broker refuses a new topic",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "MIG-STRAY-TOPIC",
        "migration",
        "A broker that misses a topic deletion gets no full LeaderAndIsr. This ZooKeeper-mode broker keeps the log "
        "until the next controller failover, and refuses a new topic with that name.",
        "MigrationPropagator.sendRPCsToBrokersFromMetadataDelta in 3.9",
        ("NoStrayReplica", "IsrBoundedTime", "LeaderBoundedTime"),
        (SendsNoFullLeaderAndIsr,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="a broker refuses a topic that was re-created while it was down",
        workaround="restart the active controller",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "MIG-EARLY-OBEDIENCE",
        "migration",
        "A restarted broker obeys requests meant for its previous process. It is in ZooKeeper mode, has no KRaft "
        "broker epoch yet, and leads although it lost records in a power loss.",
        "ZkBrokerEpochManager in 3.9",
        ("LeaderCompleteness", "NoAckedRecordLost"),
        (ObeysUnregistered,),
        releases=Affected(first="3.4", read=("3.9",)),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker leads without acknowledged records after a power loss",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "MIG-UNSEEN-RESTART",
        "migration",
        "A broker that restarts just before the metadata copy stays in sync. It loses power and records after the "
        "KRaft controller's claim, but remains in the copied ISRs.",
        "ZkMigrationClient in 3.9",
        ("UncleanReplicaExcluded", "LeaderCandidateCompleteness"),
        (KeepsRestartedMembers,),
        releases=Affected(first="3.4", read=("3.9",)),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker that has lost records counts as in sync",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "MIG-LEADER-GONE",
        "migration",
        "The metadata copy keeps an already fenced broker as leader. It also stays in the ISRs, and no other leader is "
        "elected.",
        "ZkMigrationClient in 3.9",
        ("NoFencedBrokerInIsr", "LeaderBoundedTime"),
        (KeepsGoneLeaders,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="a dead broker stays leader until it returns",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "MIG-LOST-ANSWER",
        "migration",
        "One lost response from ZooKeeper stops all dual writes. The controller mistakes its own write to /migration "
        "for another controller's, and never writes to ZooKeeper again.",
        "KafkaZkClient.retryMigrationRequestsUntilConnected in 3.9",
        ("DualWriteBoundedTime", "MigrationEventuallyCompletes"),
        (NeverRefreshesVersion,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="one lost response stops the dual writes",
        workaround="restart the active controller",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "MIG-LATE-ACL",
        "migration",
        "An ACL written to ZooKeeper after the metadata copy is lost. The broker has already acknowledged it.",
        "AclAuthorizer in 3.9",
        ("AcknowledgedMetadataWrite", "WrittenBehind"),
        (WritesAclsUnguarded,),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="an acknowledged ACL is lost",
        workaround="change no ACL while the last broker restarts for the migration",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "MIG-SKIPPED-RESYNC",
        "migration",
        "After a failed dual write, the driver goes on with the next change.",
        "KRaftMigrationDriver.MetadataChangeEvent",
        (),
        (),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="ZooKeeper lacks a change until the next controller failover",
        workaround="restart the active controller",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "MIG-UNRECORDED-COPY",
        "migration",
        "The driver stays inactive if a controller dies between the copy and its note in /migration.",
        "KRaftMigrationDriver.WaitForControllerQuorumEvent",
        (),
        (),
        releases=Affected(first="3.4", read=("3.9",)),
        harm="the migration never reaches dual writes",
        stake=Stake.SERVICE,
    ),
)
