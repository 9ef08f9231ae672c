"""Flaws of Kafka 3.9 on ZooKeeper in cancellations, changes of settings, deletions and failovers."""

from collections.abc import Sequence
from typing import Any

from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.bugs.replication import ForgetsLeavingReplicas
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import AlterPartitionRequest
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller.admin_manager import ZkAdminManager
from fencepost.model.zk_controller.context import LeaderAndIsr
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient
from fencepost.model.zk_controller.reassignment import PartitionReassignment
from fencepost.model.zk_controller.znode_update import ZnodeUpdate


class DropsBeforeShrinking(PartitionReassignment):
    """A cancellation writes the assignment while a dropped replica is still in the ISR."""

    def must_fence_before_drop(self, partition: TopicPartition, dropped: Sequence[int]) -> bool:
        return self._isr_watch is not None and super().must_fence_before_drop(partition, dropped)


class DropsBeforeFencing(PartitionReassignment):
    """A cancellation deletes a replica while a leader of protocol 2.6 can still add it to the ISR."""

    def must_fence_before_drop(self, partition: TopicPartition, dropped: Sequence[int]) -> bool:
        return self._isr_watch is None and super().must_fence_before_drop(partition, dropped)


class AcceptsNonReplicas(IsrEvents):
    """Any live broker may join an ISR."""

    def is_adding_non_replica(
        self, request: AlterPartitionRequest, partition: TopicPartition, current: LeaderAndIsr
    ) -> bool:
        return False


class _UnconditionalUpdate(ZnodeUpdate):
    """An update that writes whatever version the znode has by then."""

    def must_read_after_connection_loss(self) -> bool:
        return False

    def _write(self, wanted: Any, stat: zk.Stat | None) -> zk.Operation:
        return super()._write(wanted, stat) if stat is None or wanted is None else zk.SetDataOp(self._path, wanted)


class OverwritesSettings(ZkAdminManager):
    """Settings are read, changed and written without a check of their version."""

    def update(self, client: KafkaZkClient, path: str, *how: Any) -> ZnodeUpdate:
        update = super().update(client, path, *how)
        is_setting = type(update) is ZnodeUpdate and path.startswith("/config/")
        return _UnconditionalUpdate(client, path, *how) if is_setting else update


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "ZK-INTERRUPTED-CANCELLATION",
        "zk",
        "A failover during the cancellation of a reassignment leaves a broker in the ISR that is no replica. It "
        "counts for min.insync.replicas, but the leader does not wait for it. A later move to that broker completes "
        "at once, and acknowledged records are lost.",
        "KafkaController.updateCurrentReassignment and tryProcessAlterPartition; Partition.maybeIncrementLeaderHW",
        ("LeaderCandidateCompleteness", "NoAckedRecordLost", "FailoverRemovesDeadBrokers"),
        (DropsBeforeShrinking, AcceptsNonReplicas, ForgetsLeavingReplicas),
        ("StrongIsr", "WeakIsr", "LeaderCompleteness"),
        releases=Affected(first="2.7", seen=("3.9.1",)),
        harm="a controller failover while a reassignment is cancelled loses acknowledged records",
        workaround="after a cancellation, move the partition only when its ISR has nothing but replicas",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "ZK-CANCELLED-REASSIGNMENT",
        "zk",
        "A leader adds a replica to the ISR while a cancellation deletes it. If the partition is moved there again, "
        "the empty log counts as in sync and can lead.",
        "KafkaController.updateCurrentReassignment of 3.9, with inter.broker.protocol.version=2.6",
        ("LeaderCandidateCompleteness", "LeaderCompleteness", "NoAckedRecordLost"),
        (DropsBeforeFencing,),
        kafka_config=(("inter.broker.protocol.version", "2.6"),),
        releases=Affected(first="2.4", seen=("3.9.1",), caveat="two writes to ZooKeeper were delayed"),
        condition=Condition.OLD_PROTOCOL,
        harm="a cancelled reassignment leaves a deleted replica in the ISR, which loses acknowledged records",
        workaround="use inter.broker.protocol.version 2.7 or later",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "ZK-LOST-SETTING",
        "zk",
        "Two changes of one topic's settings overwrite each other. Each broker writes the whole znode without a check"
        " of its version.",
        "ZkAdminManager.incrementalAlterConfigs and KafkaZkClient.setOrCreateEntityConfigs",
        ("DeletionRequested",),
        (OverwritesSettings,),
        also=("MetadataWritesLinearizable", "AcknowledgedMetadataWrite"),
        releases=Affected(first="2.3", seen=("3.9.1",), read=("3.9",)),
        harm="of two concurrent changes of settings, one is lost",
        workaround="change the settings of a topic one at a time",
        stake=Stake.METADATA,
        trigger="The write of one setting of a topic also undoes another, which was committed while its request was "
        "open. It concerns that topic.",
    ),
    KnownBug(
        "ZK-EARLY-DELETION",
        "zk",
        "A deletion is acknowledged before the topic's znode is gone. The broker waits only for its own metadata "
        "cache.",
        "DelayedDeleteTopics.tryComplete",
        (),
        (),
        releases=Affected(first="0.10.1", read=("3.9",)),
        harm="a creation right after a deletion gets TOPIC_ALREADY_EXISTS",
        workaround="retry the creation",
    ),
    KnownBug(
        "ZK-FAILED-FAILOVER",
        "zk",
        "A controller whose failover has failed tries only once to give up its role. If ZooKeeper refuses that too, "
        "it stays active until it learns that its session has ended.",
        "the model of KafkaController.triggerControllerMove",
        (),
        (),
        releases=Affected(first="1.1"),
        harm="a controller briefly serves with incomplete metadata",
    ),
)
