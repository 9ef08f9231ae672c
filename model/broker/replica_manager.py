"""All replicas of one broker (ReplicaManager.scala).

The manager opens and deletes logs, makes replicas leaders or followers as metadata says, runs the fetchers, and
notifies listeners of role changes. Requests are handled in `follower_fetches`, `consumer_requests`, `produce_requests`,
`marker_requests` and, for the broker's own coordinators, `coordinator_log`.
"""

from typing import Any, Protocol

from fencepost.histories.partition_names import index_of
from fencepost.model.broker.applied_settings import DynamicSettings
from fencepost.model.broker.consumer_requests import ConsumerRequests
from fencepost.model.broker.controller_channel import RequestChannel
from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.follower_fetches import FollowerFetches
from fencepost.model.broker.hosted_partitions import HostedPartitions
from fencepost.model.broker.legacy_fetcher import LegacyFetcher
from fencepost.model.broker.log_cleaner import LogCleaner
from fencepost.model.broker.log_manager import LogManager
from fencepost.model.broker.log_retention import LogRetention
from fencepost.model.broker.log_settings import TopicSettings
from fencepost.model.broker.marker_requests import MarkerRequests
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.broker.produce_requests import ProduceRequests
from fencepost.model.broker.replica_witness import WitnessedChannel
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.broker.tiered.manager import RemoteLogManager
from fencepost.model.broker.verification import TransactionVerifier
from fencepost.model.configuration.modelled import NEVER, KafkaConfig
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage, PartitionRegistration


class PartitionListener(Protocol):
    """Is notified after a partition has changed its role or its high watermark."""

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        """This broker leads the partition in a new epoch."""

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        """This broker follows in that epoch, or (None) no longer hosts the partition."""

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        """The replica's high watermark changed, as leader or as follower in that epoch."""


class ReplicaManager(HostedPartitions, Component):
    """The replicas of one broker."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        composer: Composer,
        image: MetadataImage,
        controller_channel: RequestChannel,
        settings: DynamicSettings,
    ) -> None:
        super().__init__(image, composer(LogManager)(node, config))
        self._node = node
        self._config = config
        self._composer = composer
        self.broker_epoch = -1
        self.partition_listeners: list[PartitionListener] = []
        #: (topic id, partition) -> name, for the hosted replicas
        self._hosted: dict[tuple[str, int], str] = {}
        self.controller_channel = WitnessedChannel(controller_channel, self.partitions, self._hosted)
        self._fetchers: dict[int, ReplicaFetcher] = {}
        self.log_settings = composer(TopicSettings)(node.node_id, config, settings)
        self._cleaner = composer(LogCleaner)(node, config, composer, self.log_settings, self.partitions)
        self._retention = composer(LogRetention)(node, config, self.log_settings, self.partitions)
        self.follower_fetches = FollowerFetches(node, self)
        self.consumer_requests = composer(ConsumerRequests)(node, self, config.remote_fetch_max_wait_us)
        self.remote_logs = RemoteLogManager(
            node, config, composer, image, self.log_settings, self.partitions, self._wake_readers
        )
        verifier = composer(TransactionVerifier)(node, config, self)
        self.produce_requests = ProduceRequests(self, verifier, self.log_settings)
        self.coordinator_log = CoordinatorLog(self, verifier)
        self.marker_requests = MarkerRequests(config, self, self.coordinator_log)

    def delete_stray_logs(self) -> None:
        """Delete the logs that metadata does not assign to this broker, before any log is opened.

        A new topic may have the name of a stray log (KAFKA-14616).
        """
        self.logs.delete_strays(self.stray_logs())

    def log_names(self) -> list[str]:
        """The names of all logs on disk, `orders-0/<topic id>`, sorted."""
        return self.logs.names()

    def stray_logs(self) -> list[str]:
        """Return the names of the logs that metadata does not assign to this broker."""
        found = []
        for name in self.log_names():
            partition, _, topic_id = name.partition("/")
            if self.is_stray(topic_id, index_of(partition)):
                found.append(name)
        return found

    def is_stray(self, topic_id: str, index: int) -> bool:
        """Return whether the partition has no replica here (LogManager.isStrayKraftReplica, KAFKA-13127)."""
        state = self.image.partitions.get((topic_id, index))
        return state is None or self._node.node_id not in state.replicas

    def start(self) -> None:
        """Begin the periodic work."""
        self._node.schedule(self._config.replica_lag_time_max_us // 2, self._shrink_isrs)
        self._node.schedule(self._config.replica_high_watermark_checkpoint_interval_us, self._write_checkpoint)
        self._node.schedule(self._config.producer_id_expiration_check_interval_us, self._expire_producers)
        self._cleaner.start()
        self._retention.start()
        if self._config.log_flush_scheduler_interval_us < NEVER:
            self._node.schedule(self._config.log_flush_scheduler_interval_us, self._flush_logs)

    def shut_down(self, broker_epoch: int) -> None:
        """Write the last checkpoints, and the clean-shutdown files with this epoch. The process then exits."""
        self.logs.checkpoint_high_watermarks(self._high_watermarks(), is_final=True)
        self.logs.shut_down(broker_epoch)

    def describe(self) -> dict[str, Any]:
        """The replicas' states as plain data."""
        return {
            name: {
                "topic_id": partition.topic_id,
                "role": partition.role,
                "leader": partition.leader_id,
                "leader_epoch": partition.leader_epoch,
                "partition_epoch": partition.partition_epoch,
                "replicas": list(partition.replicas),
                "isr": list(partition.isr),
                "maximal_isr": list(partition.maximal_isr),
                "high_watermark": partition.high_watermark,
                "log_end_offset": partition.log.end_offset,
                "log_start_offset": partition.log.start_offset,
                **self._describe_tiers(partition),
            }
            for name, partition in sorted(self.partitions.items())
        }

    def _describe_tiers(self, partition: Partition) -> dict[str, int]:
        if not self._config.remote_storage_enable or not self.log_settings.of(partition.topic).is_tiered:
            return {}
        log = partition.log
        return {"local_start_offset": log.local_start_offset, "remote_end_offset": log.remote_end_offset}

    def is_leader(self, name: str) -> bool:
        """Return whether this broker believes that it leads the topic-partition."""
        partition = self.partitions.get(name)
        return partition is not None and partition.role == LEADER

    def on_registered(self, broker_epoch: int) -> None:
        """Use this broker epoch in all further requests."""
        self.broker_epoch = broker_epoch
        for fetcher in self._fetchers.values():
            fetcher.wake()

    # --- metadata -------------------------------------------------------------------------------------------------

    def apply_delta(self, changed: list[tuple[str, int]], removed: set[tuple[str, int]]) -> None:
        """Take the image's roles for the changed (topic id, partition) pairs, and stop the removed replicas.

        If a replica of an earlier topic still has the name, Kafka throws. The other roles of the delta are then lost.
        """
        is_aborted = False
        for topic_id, index in changed:
            state = self.image.partitions.get((topic_id, index))
            if state is not None and self._node.node_id in state.replicas:
                topic = self.image.topic_names[topic_id]
                hosted = self.partitions.get(f"{topic}-{index}")
                is_aborted |= (
                    hosted is not None and hosted.topic_id != topic_id and (hosted.topic_id, index) not in removed
                )
                if not is_aborted:
                    self.take_role(topic, topic_id, index, state)
            elif (topic_id, index) in removed:
                self.stop(topic_id, index)

    def take_role(self, topic: str, topic_id: str, index: int, state: PartitionRegistration) -> None:
        """Become leader or follower as the state says. A state with older epochs is ignored.

        A broker in a controlled shutdown fetches until it exits. Kafka's stops when it has left the ISR, which neither
        can join again.
        """
        if self.logs.is_offline(f"{topic}-{index}/{topic_id}"):
            return
        self.follower_fetches.note_change(f"{topic}-{index}")
        partition = self._host(topic, topic_id, index)
        old_epoch, old_leader = partition.leader_epoch, partition.leader_id
        if state.leader == self._node.node_id:
            partition.become_leader(state)
            if partition.leader_epoch > old_epoch:
                self.forget_fetching(partition, old_leader)
                self._drop_waiting_fetches(partition)
                for listener in self.partition_listeners:
                    listener.on_become_leader(partition.topic, index, partition.leader_epoch)
        elif partition.become_follower(state):
            self.forget_fetching(partition, old_leader)
            self._drop_waiting_fetches(partition)
            for listener in self.partition_listeners:
                listener.on_resign(partition.topic, index, partition.leader_epoch)
            if state.leader >= 0:
                self._fetcher(state.leader).add(partition, old_leader)
        if self._config.remote_storage_enable and partition.leader_epoch > old_epoch:
            self.remote_logs.on_new_role(partition)

    def _host(self, topic: str, topic_id: str, index: int) -> Partition:
        name = f"{topic}-{index}"
        partition = self.partitions.get(name)
        if partition is not None and partition.topic_id != topic_id:
            self.stop(partition.topic_id, index)
            partition = None
        if partition is None:
            log = self.open_log(name, topic_id)
            partition = self._composer(Partition)(self._node, self._config, self, topic, topic_id, index, log)
            partition.high_watermark = log.checkpointed_high_watermark
            self.partitions[name] = partition
            self._hosted[(topic_id, index)] = name
            value = {
                "topic_id": topic_id,
                "log_start_offset": log.start_offset,
                "end_offset": log.end_offset,
                "high_watermark": partition.high_watermark,
            }
            if (intact_end := log.intact_end(log.start_offset, log.end_offset)) < log.end_offset:
                value["corrupt_offset"] = intact_end
            self._node.observe("log-opened", key=name, value=value)
            partition.observe_derived_state()
        return partition

    def open_log(self, name: str, topic_id: str) -> ReplicaLog:
        """Open a log at its stored log start offset, which is below its first segment if it is tiered (LogLoader)."""
        return self.logs.open(name, topic_id)

    def offline_replicas(self) -> tuple[tuple[str, int], ...]:
        """(topic id, partition) of the logs in failed directories."""
        names = [log.partition("/") for log in self.logs.offline_logs()]
        return tuple((topic_id, index_of(name)) for name, _, topic_id in names)

    def stop_offline_replicas(self) -> None:
        """Stop the replicas in failed directories (ReplicaManager.handleLogDirFailure)."""
        for topic_id, index in self.offline_replicas():
            self.stop(topic_id, index)
        self.logs.wipe_destroyed()

    def stop(self, topic_id: str, index: int) -> None:
        """Stop the replica, and delete its log unless that is in a failed directory."""
        name = self._hosted.pop((topic_id, index), None)
        if name is None:
            return
        self.follower_fetches.note_change(name)
        partition = self.partitions.pop(name)
        self.forget_fetching(partition, partition.leader_id)
        self.remote_logs.stop(partition)
        partition.role = None
        partition.fail_waiting(self.missing_error(partition.topic, index))
        self._drop_waiting_fetches(partition)
        value = {"topic_id": topic_id, "deleted": not self.logs.is_offline(partition.log.name)}
        self.logs.delete(partition.log.name)
        self._node.observe("replica-stopped", key=name, value=value, leader_epoch=partition.leader_epoch)
        for listener in self.partition_listeners:
            listener.on_resign(partition.topic, index, None)

    def logged_topic_id(self, topic: str, index: int) -> str | None:
        """The topic id of the topic-partition's log, hosted or left on disk; None without one."""
        partition = self.partitions.get(f"{topic}-{index}")
        return self.logs.topic_id(f"{topic}-{index}") if partition is None else partition.topic_id

    def delete_log(self, topic: str, topic_id: str, index: int, leader_epoch: int) -> None:
        """Delete a log that is on disk but has no running replica."""
        name = f"{topic}-{index}"
        self.logs.delete(f"{name}/{topic_id}")
        value = {"topic_id": topic_id, "deleted": True}
        self._node.observe("replica-stopped", key=name, value=value, leader_epoch=leader_epoch)

    def _fetcher(self, leader_id: int) -> ReplicaFetcher:
        fetcher = self._fetchers.get(leader_id)
        if fetcher is None:
            type_ = ReplicaFetcher if self._config.truncation_on_fetch else LegacyFetcher
            fetcher = self._composer(type_)(self._node, self._config, self, leader_id)
            self._fetchers[leader_id] = fetcher
        return fetcher

    def forget_fetching(self, partition: Partition, leader_id: int) -> None:
        """Stop fetching the partition from that leader, and ignore a response that is on its way."""
        fetcher = self._fetchers.get(leader_id)
        if fetcher is not None:
            fetcher.remove(partition)

    # --- notifications --------------------------------------------------------------------------------------------

    def _drop_waiting_fetches(self, partition: Partition) -> None:
        """Answer all waiting fetches after a role change."""
        self.follower_fetches.wake(partition)
        self.consumer_requests.complete(partition, role_changed=True)

    def on_high_watermark(self, partition: Partition) -> None:
        """Wake the fetches and listeners after the leader's high watermark has advanced."""
        self.follower_fetches.note_change(partition.name)
        self.consumer_requests.complete(partition, role_changed=False)
        self.notify_high_watermark(partition)

    def _wake_readers(self, partition: Partition) -> None:
        self.consumer_requests.complete(partition, role_changed=False)
        self.notify_high_watermark(partition)

    def on_log_start(self, partition: Partition) -> None:
        """Put a leader's new log start offset into the next response of each follower."""
        for follower in partition.followers.values():
            follower.last_sent = None
        self.follower_fetches.note_change(partition.name)

    def notify_high_watermark(self, partition: Partition) -> None:
        """Notify the listeners of the high watermark of a leader or follower."""
        for listener in self.partition_listeners:
            listener.on_high_watermark(
                partition.topic, partition.index, partition.leader_epoch, partition.high_watermark
            )

    # --- periodic work --------------------------------------------------------------------------------------------

    def _shrink_isrs(self) -> None:
        for partition in list(self.partitions.values()):
            partition.maybe_shrink_isr()
            partition.recheck_high_watermark()
        self._node.schedule(self._config.replica_lag_time_max_us // 2, self._shrink_isrs)

    def _expire_producers(self) -> None:
        for partition in self.partitions.values():
            partition.expire_producers()
        self._node.schedule(self._config.producer_id_expiration_check_interval_us, self._expire_producers)

    def _flush_logs(self) -> None:
        """Sync every log that is due (LogManager.flushDirtyLogs).

        Without log.flush.scheduler.interval.ms this never runs, and log.flush.interval.ms has no effect. Not modelled:
        Kafka runs it once soon after the broker starts.
        """
        for partition in self.partitions.values():
            if self._node.wall_us - partition.log.flushed_us >= partition.flush_us() and partition.log.unflushed:
                partition.log.flush()
        self._node.schedule(self._config.log_flush_scheduler_interval_us, self._flush_logs)

    def _high_watermarks(self) -> dict[str, int]:
        return {partition.log.name: partition.high_watermark for partition in self.partitions.values()}

    def _write_checkpoint(self) -> None:
        if not self._node.disk.write_fails("replication-offset-checkpoint"):
            self.logs.checkpoint_high_watermarks(self._high_watermarks())
            self._node.schedule(self._config.replica_high_watermark_checkpoint_interval_us, self._write_checkpoint)
