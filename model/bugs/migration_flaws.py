"""Flaws of the migration in Kafka 3.9 that Fencepost found (docs/reference/bugs.md)."""

from dataclasses import replace
from typing import Any

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import BrokerRegistration
from fencepost.model.migration.controller import MigratingController
from fencepost.model.migration.driver import SYNC_KRAFT_TO_ZK, MigrationDriver
from fencepost.model.migration.guarded_admin import GuardedAdminManager, GuardedProducerIds
from fencepost.model.migration.hybrid_requests import HybridControlRequests, RolledBackRequests
from fencepost.model.migration.migration_zk import MigrationZk, Write
from fencepost.model.migration.mirror import Znodes
from fencepost.model.migration.propagator import MigrationPropagator
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.migration.zookeeper_metadata import Found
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


class UpdatesAddedPartitions(MigrationDriver):
    """After a failover, the state of a partition that ZooKeeper lacks is updated instead of created."""

    def writes_between(self, present: Found, target: Znodes, epochs: dict[str, int]) -> list[Write]:
        writes = super().writes_between(present, target, epochs)
        if self.state != SYNC_KRAFT_TO_ZK:
            return writes
        kept = {path for path in present if _topic_of(path) == path and not _is_replaced(path, present, target)}
        return [
            zk.SetDataOp(write.path, write.data)
            if isinstance(write, zk.CreateOp) and _topic_of(write.path) in kept
            else write
            for write in writes
        ]


class CreatesBeforeDeleting(MigrationDriver):
    """After a failover, a topic is not created while ZooKeeper has a former one of its name. That is then deleted."""

    def writes_between(self, present: Found, target: Znodes, epochs: dict[str, int]) -> list[Write]:
        if self.state == SYNC_KRAFT_TO_ZK:
            target = {path: data for path, data in target.items() if not _is_replaced(_topic_of(path), present, target)}
        return super().writes_between(present, target, epochs)


def _topic_of(path: str) -> str:
    """Return the znode of the topic that a path belongs to, or ""."""
    is_of_topic = path.startswith((f"{znodes.TOPICS}/", f"{znodes.TOPIC_CONFIGS}/"))
    return znodes.topic_path(path.split("/")[3]) if is_of_topic else ""


def _is_replaced(topic: str, present: Found, target: Znodes) -> bool:
    return topic in present and topic in target and present[topic][0].topic_id != target[topic].topic_id


class RefusesOwnClaim(MigrationZk):
    """A /controller of this quorum epoch counts as another controller's, whatever id it has."""

    def is_claimed_since(self, found: znodes.ControllerZnode | None, own: znodes.ControllerZnode) -> bool:
        return found is not None and found.kraft_controller_epoch >= own.kraft_controller_epoch


_STUCK = ("MigrationEventuallyCompletes", "RollBackEventuallyCompletes")
_MISSED_DELETION = (
    "The quorum deletes a topic while a broker on ZooKeeper is fenced, or at most a session before that. {}. It "
    "concerns that broker's logs of the topic, and its later partitions of those names, until the logs are deleted."
)
_UNTIL_DUAL_WRITES = "It concerns the whole cluster until a controller begins dual writes."
_LATE_WRITE = (
    "A broker writes {} to ZooKeeper after the quorum's claim, and the quorum lacks it. It concerns its owner."
)

_IN_VIRTUAL_TIME = Affected(first="3.4", seen=("3.9.1",), caveat="in virtual time only", read=("3.9",))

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
        found_by=Origin.CAMPAIGN,
    ),
    KnownBug(
        "MIG-QUOTA-REMOVAL",
        "migration",
        "Removing a client id's last quota is not written to ZooKeeper. The dual write fails and ZooKeeper keeps the "
        "quota, although /migration says that it is up to date.",
        "KRaftMigrationZkWriter.handleClientQuotasDelta, seen on real brokers of 3.9.1; no JIRA found",
        ("WrittenUpToOffset", "RolledBackWhole"),
        (FailsWithoutQuotas,),
        also=("NoServerFault",),
        releases=Affected(first="3.4", seen=("3.9.1",)),
        harm="the removal of a client's last quota does not reach ZooKeeper",
        workaround="raise the quota instead",
        stake=Stake.METADATA,
        trigger="During dual writes, the quorum removes the last quota of a client. It concerns that client's quotas, "
        "and the fault that the controller logs.",
        feature="quotas",
    ),
    KnownBug(
        "ROLL-BACK-EPOCH",
        "migration",
        "After a rollback, partitions have a higher controller epoch than the controller. The ZooKeeper-mode "
        "controller refuses to change them, so they never get a new leader.",
        "ZkTopicMigrationClient and PartitionStateMachine.doElectLeaderForPartitions in 3.9; KAFKA-20488",
        ("LeaderBoundedTime", "EventuallyLeaderElected"),
        (IncrementsControllerEpoch, SkipsEpochCheck),
        also=("IsrEventuallyConverges",),
        releases=replace(_IN_VIRTUAL_TIME, is_reported=True, ticket="KAFKA-20488", merged=("3.9",)),
        harm="after a rollback, partitions get no leader",
        workaround="raise /controller_epoch above the quorum's epoch first",
        stake=Stake.SERVICE,
        trigger="After a rollback, a controller has a lower epoch than the quorum that last wrote a partition's state. "
        "It concerns that partition until its state changes, or a controller reaches that epoch.",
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
        trigger=_MISSED_DELETION.format("A rollback comes before the broker's unfencing"),
    ),
    KnownBug(
        "MIG-STRAY-TOPIC",
        "migration",
        "A broker that misses a topic deletion gets no full LeaderAndIsr. This ZooKeeper-mode broker keeps the log "
        "until the next controller failover, and refuses a new topic with that name.",
        "MigrationPropagator.sendRPCsToBrokersFromMetadataDelta in 3.9",
        ("NoStrayReplica", "IsrBoundedTime", "LeaderBoundedTime"),
        (SendsNoFullLeaderAndIsr,),
        also=("IsrEventuallyConverges",),
        releases=_IN_VIRTUAL_TIME,
        harm="a broker refuses a topic that was re-created while it was fenced",
        symptom="the broker logs that the topic ID in memory does not match",
        workaround="restart the active controller",
        stake=Stake.SERVICE,
        trigger=_MISSED_DELETION.format("The quorum unfences the broker again"),
    ),
    KnownBug(
        "MIG-KEPT-PARTITION",
        "migration",
        "A broker that misses a topic deletion lists the old partitions under the next topic's id. Its cache keeps "
        "partitions by name, and even a full UpdateMetadata removes only topics with another id.",
        "ZkMetadataCache.updateMetadata and transformKRaftControllerFullMetadataRequest in 3.9",
        (),
        (),
        also=("CommittedMetadataRead", "AtMostOneLeaderPerLeaderEpoch"),
        releases=_IN_VIRTUAL_TIME,
        harm="clients see partitions that a re-created topic does not have",
        workaround="restart the broker",
        stake=Stake.SERVICE,
        trigger="The quorum deletes a topic while a broker on ZooKeeper is fenced, or creates it again before the next "
        "driver has begun its dual writes. It concerns that process's responses with an old partition's state.",
    ),
    KnownBug(
        "MIG-EARLY-OBEDIENCE",
        "migration",
        "A restarted broker obeys requests meant for its previous process. It is in ZooKeeper mode, has no KRaft "
        "broker epoch yet, and leads although it lost records in a power loss.",
        "ZkBrokerEpochManager in 3.9",
        ("LeaderCompleteness", "NoAckedRecordLost"),
        (ObeysUnregistered,),
        also=("StrongIsr", "LeaderCandidateCompleteness", "LogMatching", "NoEpochResumedWithLoss"),
        releases=_IN_VIRTUAL_TIME,
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker leads without acknowledged records after a power loss",
        stake=Stake.RECORDS,
        trigger="A broker on ZooKeeper takes a leadership from before its registration with the quorum, with a log "
        "that a power loss has shortened. It concerns the records that it lacks.",
        circumstances="a KRaft controller that is down or fails over meanwhile, or a ZooKeeper session that is "
        "shorter than broker.session.timeout.ms (only read)",
    ),
    KnownBug(
        "MIG-UNSEEN-RESTART",
        "migration",
        "A broker that restarts just before the metadata copy stays in sync. It loses power and records after the "
        "KRaft controller's claim, but remains in the copied ISRs.",
        "ZkMigrationClient in 3.9",
        ("UncleanReplicaExcluded", "LeaderCandidateCompleteness"),
        (KeepsRestartedMembers,),
        also=("NoEpochResumedWithLoss", "LeaderCompleteness"),
        releases=_IN_VIRTUAL_TIME,
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a broker that has lost records counts as in sync",
        stake=Stake.RECORDS,
        trigger="A copied ISR has other members, and a broker that has lost records and restarted since the controller "
        "on ZooKeeper last saw it register. It concerns that replica until it has caught up or cannot be "
        "elected, and the records that it lacks if it leads before.",
    ),
    KnownBug(
        "MIG-LEADER-GONE",
        "migration",
        "The metadata copy keeps an already fenced broker as leader. It also stays in the ISRs, and no other leader is "
        "elected.",
        "ZkMigrationClient in 3.9",
        ("NoFencedBrokerInIsr", "LeaderBoundedTime"),
        (KeepsGoneLeaders,),
        releases=_IN_VIRTUAL_TIME,
        harm="a dead broker stays leader until it returns",
        stake=Stake.SERVICE,
        trigger="A broker that the quorum has fenced is the copied leader of a partition, or is in its copied ISR "
        "beside another one. It concerns that partition until the broker is unfenced or has left the ISR.",
    ),
    KnownBug(
        "MIG-LOST-ANSWER",
        "migration",
        "One lost response from ZooKeeper stops all dual writes. The controller mistakes its own write to /migration "
        "for another controller's, and never writes to ZooKeeper again.",
        "KafkaZkClient.retryMigrationRequestsUntilConnected in 3.9",
        ("DualWriteBoundedTime", "MigrationEventuallyCompletes"),
        (NeverRefreshesVersion,),
        also=("RollBackEventuallyCompletes", "NoServerFault"),
        releases=replace(_IN_VIRTUAL_TIME, ticket="KAFKA-21062", merged=("3.9",)),
        harm="one lost response stops the dual writes",
        symptom="the controller logs that another KRaft controller is making writes to ZooKeeper",
        workaround="restart the active controller",
        stake=Stake.METADATA,
        trigger="A fault hits the controller or ZooKeeper at a write to /migration, which stays that driver's last. "
        + _UNTIL_DUAL_WRITES,
    ),
    KnownBug(
        "MIG-LEFTOVER-SETTINGS",
        "migration",
        "Creating a topic whose settings have a znode already stops all dual writes. The creation throws after its "
        "write to /migration, so the controller keeps the former version of that znode.",
        "ZkTopicMigrationClient.createTopic in 3.9",
        (),
        (),
        also=(*_STUCK, "NoServerFault"),
        releases=replace(_IN_VIRTUAL_TIME, first="3.5"),
        harm="the creation of a topic stops the dual writes, and brokers on ZooKeeper get no metadata",
        symptom="the controller logs BadVersion for /migration, or that another KRaft controller is making writes",
        workaround="restart the active controller",
        stake=Stake.METADATA,
        trigger="A driver's last write to /migration creates a topic that ZooKeeper had settings for. "
        + _UNTIL_DUAL_WRITES,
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
        trigger=_LATE_WRITE.format("an ACL"),
        feature="ACLs",
    ),
    KnownBug(
        "MIG-LATE-SETTING",
        "migration",
        "A setting written to ZooKeeper just after the quorum's claim is acknowledged and lost. The write checks the "
        "version of /controller, but the claim creates that znode again, so its version stays 0.",
        "KafkaZkClient.setOrCreateEntityConfigs in 3.9",
        (),
        (),
        also=("AcknowledgedMetadataWrite", "MetadataWritesLinearizable", "WrittenBehind"),
        releases=_IN_VIRTUAL_TIME,
        harm="an acknowledged setting or quota is lost",
        workaround="change no setting while the last broker restarts for the migration",
        stake=Stake.METADATA,
        trigger=_LATE_WRITE.format("a setting, a quota or a credential"),
    ),
    KnownBug(
        "MIG-EXPIRED-SESSION",
        "migration",
        "The driver stays inactive if its controller's ZooKeeper session expires at its election. It handles the "
        "election only once, and that needs ZooKeeper.",
        "KRaftMigrationDriver.KRaftLeaderEvent in 3.9",
        (),
        (),
        also=_STUCK,
        releases=_IN_VIRTUAL_TIME,
        harm="the migration or the dual writes stop, and brokers on ZooKeeper get no metadata",
        symptom="the active controller logs an error in KRaftLeaderEvent, and no later state of its driver",
        workaround="restart the active controller",
        stake=Stake.SERVICE,
        trigger="A fault hits a controller or ZooKeeper at that controller's election, and its driver never begins. It "
        "concerns the whole cluster while that controller is active.",
        report="migration.md",
    ),
    KnownBug(
        "MIG-SNAPSHOT-BEFORE-COPY",
        "migration",
        "A controller cannot start from a snapshot that ends just before the copy of the metadata. It keeps the "
        "snapshot's state under its end offset, so it cannot keep the transaction's under the offset before that.",
        "OffsetControlManager.endLoadSnapshot, and its replay of a BeginTransactionRecord, in 3.9",
        (),
        (),
        also=(*_STUCK, "NoUnexplainedExit", "ServerEventuallyReturns"),
        releases=replace(_IN_VIRTUAL_TIME, first="3.6"),
        harm="a controller exits at every start",
        symptom="the controller logs `Unable to apply BeginTransactionRecord`",
        stake=Stake.SERVICE,
        trigger="A controller exits because it cannot replay the begin of the copy after its snapshot. It concerns "
        "that exit, and the operator's progress until a controller begins dual writes.",
    ),
    KnownBug(
        "MIG-SKIPPED-RESYNC",
        "migration",
        "After a failed dual write, the driver goes on with the next change.",
        "KRaftMigrationDriver.MetadataChangeEvent",
        (),
        (),
        also=("WrittenUpToOffset", "RolledBackWhole"),
        releases=_IN_VIRTUAL_TIME,
        harm="ZooKeeper lacks a change until the next controller failover",
        workaround="restart the active controller",
        stake=Stake.METADATA,
        trigger="A fault of the controller or of ZooKeeper delays the dual write of a change by half a second or more. "
        "It concerns the topics, settings and ACLs of that change.",
    ),
    KnownBug(
        "MIG-STATELESS-PARTITION",
        "migration",
        "The copy invents a state for a new partition that has none in ZooKeeper, and never writes it there. Each "
        "later dual write of that partition fails, and the driver skips the rest of that change.",
        "ZkTopicMigrationClient.iterateTopics in 3.9",
        (),
        (),
        also=("WrittenUpToOffset", "RolledBackWhole"),
        releases=_IN_VIRTUAL_TIME,
        harm="ZooKeeper misses changes of leaders and ISRs, also of other topics",
        symptom="the controller logs `Could not find partition state in ZK`",
        workaround="create no topic while the last broker restarts for the migration",
        stake=Stake.METADATA,
        trigger="The copy has a partition whose topic is in ZooKeeper, but not its state. It concerns the dual writes "
        "of that topic, and of those that change with it.",
    ),
    KnownBug(
        "MIG-UNRECORDED-COPY",
        "migration",
        "The driver stays inactive if a controller dies between the copy and its note in /migration.",
        "KRaftMigrationDriver.WaitForControllerQuorumEvent",
        (),
        (),
        also=_STUCK,
        releases=_IN_VIRTUAL_TIME,
        harm="the migration never reaches dual writes",
        symptom="the controller logs `KRaft controller indicates an active migration, but the ZK state does not`",
        stake=Stake.SERVICE,
        trigger="The copy is committed, /migration never gets its offset, and the next driver becomes inactive. "
        + _UNTIL_DUAL_WRITES,
    ),
    KnownBug(
        "MIG-ADDED-PARTITION",
        "migration",
        "A failover before the dual write of an added partition stops all dual writes for good. The new controller "
        "updates znodes that do not exist, and retries forever. The brokers on ZooKeeper get no metadata meanwhile.",
        "KRaftMigrationZkWriter.handleTopicsSnapshot in 3.9",
        ("DualWriteBoundedTime", "MigrationEventuallyCompletes"),
        (UpdatesAddedPartitions,),
        also=("RollBackEventuallyCompletes",),
        releases=Affected(first="3.5", seen=("3.9.1", "3.9.2"), ticket="KAFKA-21142", merged=("3.9",)),
        harm="brokers on ZooKeeper get no metadata, so a crash takes partitions offline, and no restart helps",
        symptom="the last state in the active controller's log is SYNC_KRAFT_TO_ZK, and the offset in /migration "
        "stands still",
        workaround="add no partitions during dual writes, or create their znodes by hand",
        stake=Stake.SERVICE,
        trigger="A driver begins its synchronisation while ZooKeeper has a topic without one of its partitions, and "
        "never ends it. " + _UNTIL_DUAL_WRITES,
        report="migration.md",
    ),
    KnownBug(
        "MIG-RECREATED-TOPIC",
        "migration",
        "A failover before the dual writes of a re-created topic deletes it from ZooKeeper. The new controller creates "
        "it first, which fails silently, and then deletes the former topic by name.",
        "KRaftMigrationZkWriter.handleTopicsSnapshot in 3.9",
        ("WrittenUpToOffset", "RolledBackWhole"),
        (CreatesBeforeDeleting,),
        also=(*_STUCK, "NoServerFault", "WrittenBehind"),
        releases=Affected(first="3.5", seen=("3.9.1", "3.9.2")),
        harm="a rollback loses a re-created topic with its acknowledged records",
        symptom="/brokers/topics lacks the topic",
        workaround="before a rollback, restart the active controller, and compare the topics with ZooKeeper's",
        stake=Stake.RECORDS,
        trigger="A driver tries to synchronise while ZooKeeper has a topic with another id than the quorum. It "
        "concerns that topic, the dual writes and the rollback of what changes with it, and the whole cluster "
        "if the new topic has more partitions and the driver is stuck.",
        report="migration.md",
    ),
    KnownBug(
        "MIG-LOST-CLAIM",
        "migration",
        "One lost response to the claim of /controller leaves the brokers on ZooKeeper without a controller. The KRaft "
        "controller takes its own claim for that of another, and never goes on.",
        "KafkaZkClient.tryRegisterKRaftControllerAsActiveController in 3.9",
        ("MigrationEventuallyCompletes", "DualWriteBoundedTime"),
        (RefusesOwnClaim,),
        also=("RollBackEventuallyCompletes", "NoServerFault"),
        releases=Affected(first="3.4", seen=("3.9.1", "3.9.2"), ticket="KAFKA-21693", merged=("3.9",)),
        harm="no leader is elected, and a restarted broker never rejoins an ISR",
        symptom="the last state in the active controller's log is BECOME_CONTROLLER",
        workaround="restart the active controller",
        stake=Stake.SERVICE,
        trigger="ZooKeeper commits a driver's claim, and that driver stays in BECOME_CONTROLLER without another write. "
        + _UNTIL_DUAL_WRITES,
        report="migration.md",
    ),
    KnownBug(
        "MIG-ABORTED-UNFENCING",
        "migration",
        "A failover during the copy of the metadata leaves a broker fenced. The new controller takes it for unfenced, "
        "and only then aborts the transaction that has unfenced it.",
        "QuorumController.claim in 3.9",
        (),
        (),
        also=(*_STUCK, "EventuallyUnfenced"),
        releases=Affected(first="3.6", seen=("3.9.1", "3.9.2")),
        harm="a running broker gets no metadata, and stays out of every ISR",
        symptom="the broker logs RUNNING, but the cluster does not list it",
        workaround="restart the active controller",
        stake=Stake.SERVICE,
        trigger="A controller unfences a broker during a copy that it never ends. It concerns that broker and its "
        "replicas from the next controller's election until it is unfenced.",
        report="migration.md",
    ),
)
