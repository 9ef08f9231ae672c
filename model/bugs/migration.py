"""Published bugs of the migration from ZooKeeper to KRaft (`fencepost.model.migration`)."""

from collections.abc import Callable
from typing import Any

from fencepost.model.bugs.affected import Affected
from fencepost.model.bugs.registry import KnownBug
from fencepost.model.controller.partition_change import PartitionChangeBuilder
from fencepost.model.migration.driver import KRAFT_CONTROLLER_TO_BROKER_COMM, MigrationDriver
from fencepost.model.migration.hybrid_requests import HybridControlRequests
from fencepost.model.migration.migration_zk import MigrationZk
from fencepost.model.migration.propagator import MigrationPropagator
from fencepost.model.migration.zookeeper_metadata import ZooKeeperMetadata
from fencepost.model.zk_controller import znodes


class SkipsSyncToZooKeeper(MigrationDriver):
    """A new controller skips SYNC_KRAFT_TO_ZK, and writes only new changes to ZooKeeper."""

    def state_after_failover(self) -> str:
        return KRAFT_CONTROLLER_TO_BROKER_COMM


class ForgetsEarlyElection(MigrationDriver):
    """The driver ignores a leader change while it has no ZooKeeper session."""

    def on_leader_change(self, leads: bool, epoch: int) -> None:
        if self._client.session_id:
            super().on_leader_change(leads, epoch)


class UsesStaleMigrationVersion(MigrationZk):
    """The controller uses the version of /migration that it read before its claim."""

    def learn_version(self, znode: znodes.MigrationZnode, then: Callable[..., None], *context: Any) -> None:
        then(*context)


class WritesBehindUnfenced(MigrationZk):
    """Dual writes check neither /controller_epoch nor /migration."""

    def must_check_controller_epoch(self) -> bool:
        return False

    def must_check_migration_version(self) -> bool:
        return False


class TakesTheLastBlock(ZooKeeperMetadata):
    """The KRaft controller starts with the last block of producer ids that ZooKeeper allocated."""

    def next_producer_id(self, block: znodes.ProducerIdBlockZnode) -> int:
        return block.first_producer_id


class ShrinksIsrSilently(PartitionChangeBuilder):
    """A replica leaves the ISR without a new leader epoch."""

    def must_raise_epoch_for_shrink(self, isr: tuple[int, ...]) -> bool:
        return False


class IgnoresEqualEpoch(HybridControlRequests):
    """A LeaderAndIsr with the current leader epoch is ignored, even from the KRaft controller."""

    def is_stale_leader_epoch(self, leader_epoch: int, local_epoch: int) -> bool:
        return leader_epoch <= local_epoch


class SkipsNewTopics(MigrationPropagator):
    """New topics are left out of the requests to ZooKeeper-mode brokers."""

    def must_send_topic(self, topic_id: str) -> bool:
        return topic_id in self._context.topics.values()


class KeepsReassignedReplicas(MigrationPropagator):
    """A broker that is no longer a replica is asked to stop, but not to delete its log."""

    def must_delete_reassigned(self) -> bool:
        return False


class KeepsStrays(HybridControlRequests):
    """A broker keeps the replicas that a full LeaderAndIsr does not list."""

    def must_delete_stray(self) -> bool:
        return False


class KnowsTopicsByName(HybridControlRequests):
    """Topics are compared by name instead of by id."""

    def identity(self, topic: str, topic_id: str) -> str:
        return topic


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-15010",
        "migration",
        "A new controller skips changes that never reached ZooKeeper. Its predecessor died after the quorum committed "
        "them. They are lost after a rollback to ZooKeeper.",
        "commit d27ba5bfba4",
        ("WrittenUpToOffset", "WrittenBehind"),
        (SkipsSyncToZooKeeper,),
        releases=Affected(first="3.4", fixed=("3.5.0",)),
    ),
    KnownBug(
        "KAFKA-16171",
        "migration",
        "A new controller caches a stale version of /migration. All of its writes to ZooKeeper then fail.",
        "commits 16ed7357b18 and 8aee314a466 (KAFKA-16667)",
        ("DualWriteBoundedTime", "MigrationEventuallyCompletes"),
        (UsesStaleMigrationVersion,),
        releases=Affected(
            first="3.4",
            fixed=("3.9.0",),
            note="From 3.6.2 and 3.7.0 on, it needs a read from a lagging ZooKeeper server.",
        ),
    ),
    KnownBug(
        "MIG-FENCE",
        "migration",
        "A deposed KRaft controller overwrites its successor's data in ZooKeeper.",
        "KIP-866; KafkaZkClient.retryMigrationRequestsUntilConnected",
        ("ZkWriteFencing", "WrittenBehind"),
        (WritesBehindUnfenced,),
        releases=Affected(note="3.4.0, the first with a migration, has the check."),
    ),
    KnownBug(
        "KAFKA-15552",
        "migration",
        "The KRaft controller reuses ZooKeeper's last block of producer ids. Two producers can get the same id.",
        "commit 3c054833acd",
        ("MetadataArrivesWhole",),
        (TakesTheLastBlock,),
        releases=Affected(fixed=("3.5.2", "3.6.1")),
    ),
    KnownBug(
        "KAFKA-15109",
        "migration",
        "The KRaft controller shrinks an ISR without raising the leader epoch. A leader that is still in ZooKeeper "
        "mode ignores the change.",
        "commit d0457f7360e",
        ("IsrBoundedTime", "IsrEventuallyConverges"),
        (ShrinksIsrSilently, IgnoresEqualEpoch),
        releases=Affected(note="Introduced and fixed before 3.6.0."),
    ),
    KnownBug(
        "KAFKA-16120",
        "migration",
        "A reassignment stops the old replica but does not delete it. The log stays on the ZooKeeper-mode broker, and "
        "blocks a new topic with the same name.",
        "commit d0f845a5e1a",
        ("NoStrayReplica", "IsrBoundedTime", "LeaderBoundedTime"),
        (KeepsReassignedReplicas,),
        releases=Affected(first="3.4", fixed=("3.6.2", "3.7.0")),
    ),
    KnownBug(
        "KAFKA-15605",
        "migration",
        "A broker that was down keeps the replicas of deleted topics. It is still in ZooKeeper mode, and the KRaft "
        "controller never asks it to delete them.",
        "commit 339d2556c64",
        ("NoStrayReplica", "IsrBoundedTime", "LeaderBoundedTime"),
        (KeepsStrays,),
        releases=Affected(first="3.4", fixed=("3.6.1",)),
    ),
    KnownBug(
        "KAFKA-16180",
        "migration",
        "A broker mistakes its old replica for one of a re-created topic. The topic was re-created while this "
        "ZooKeeper-mode broker was down, and the broker then refuses the new replica.",
        "commit 4169ac9f5dc",
        ("NoStrayReplica", "IsrBoundedTime", "LeaderBoundedTime"),
        (KnowsTopicsByName,),
        releases=Affected(first="3.6.1", fixed=("3.6.2", "3.7.0")),
    ),
    KnownBug(
        "KAFKA-15149",
        "migration",
        "ZooKeeper-mode brokers never learn of topics created during the migration. The partitions of these topics get "
        "no working leader.",
        "commit 1223b79973c",
        ("LeaderBoundedTime", "IsrBoundedTime"),
        (SkipsNewTopics,),
        releases=Affected(first="3.5", fixed=("3.5.1",)),
    ),
    KnownBug(
        "KAFKA-17506",
        "migration",
        "The migration driver misses an election that happens before it is ready. The migration then never starts.",
        "commit 0e30209f017",
        ("MigrationEventuallyCompletes",),
        (ForgetsEarlyElection,),
        releases=Affected(fixed=("3.7.2", "3.8.1", "3.9.0")),
    ),
)
