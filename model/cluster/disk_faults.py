"""Disk faults of a simulated cluster.

A node that loses durable data may hold the last copy, and Kafka cannot be expected to survive that. So the nemesis
first asks `last_copy_on`, and replaces a disk or corrupts a record only if other nodes hold everything that is
committed. Data in flight at that moment can still be lost; the checkers recognise this as a loss by design.
"""

from collections.abc import Iterable

from fencepost.histories.recorder import SkipReason
from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.broker.log_manager import LogManager
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.disk import BROKEN, LogFile
from fencepost.model.kernel.node import Node


class DiskFaults:
    """The part of a cluster that injects disk faults. Nodes are identified by their ids."""

    config: KafkaConfig
    access_faults = None
    has_stopped_machines = True

    def node(self, node_id: int) -> Node:
        raise NotImplementedError

    def running_brokers(self) -> dict[int, KafkaApis]:
        """The brokers whose processes run, by node id."""
        raise NotImplementedError

    def slow_disk(self, node_id: int, delay_us: int) -> None:
        """Add a delay to every fsync of the node; a negative value removes it."""
        self.node(node_id).disk.slowdown_us += delay_us

    def stall_disk(self, node_id: int) -> None:
        """Block the node's fsyncs until each stall has been released."""
        self.node(node_id).disk.stall()

    def release_disk(self, node_id: int) -> None:
        """Release one stall."""
        self.node(node_id).disk.end_stall()

    def fail_disk(self, node_id: int, failure: str) -> None:
        """Make every write of the node fail; `failure` is `full` or `broken`."""
        self.node(node_id).disk.failure = failure

    def repair_disk(self, node_id: int) -> None:
        """Make writes succeed again."""
        self.node(node_id).disk.failure = None

    def lose_log_directory(self, node_id: int) -> None:
        """Remove the node's log directory until the disk is repaired. The process stops."""
        self.fail_disk(node_id, BROKEN)
        self.node(node_id).lose_log_directory()

    def _logs(self, node_id: int) -> LogManager:
        return LogManager(self.node(node_id), self.config)

    def log_directories(self, node_id: int) -> dict[int, list[str]]:
        """The index of each working log directory of a broker -> the topic-partitions in it."""
        online = self._logs(node_id).online()
        return {index: [log.partition("/")[0] for log in sorted(directory.logs)] for index, directory in online.items()}

    def survives_without(self, index: int) -> bool:
        """Return whether a broker keeps running when this log directory fails and another one works."""
        return True

    def runs_without(self, node_id: int, index: int) -> bool:
        """Return whether a broker can run without one of its working log directories."""
        return len(self._logs(node_id).online()) > 1 and self.survives_without(index)

    def fail_log_directory(self, node_id: int, index: int, is_lost: bool) -> bool:
        """Fail a log directory of a running broker, and return whether the broker keeps running.

        is_lost: the data in the directory is lost too.
        Kafka notices the failure at its next access to the directory, within seconds. This broker notices at once.
        """
        node, logs = self.node(node_id), self._logs(node_id)
        directory, survives = logs.directories[index], self.runs_without(node_id, index)
        directory.is_offline, directory.is_destroyed = True, is_lost
        if not survives:
            node.kill()
            logs.wipe_destroyed()
        elif node.paused:
            node.schedule(0, self.running_brokers()[node_id].on_log_directory_failure)
        else:
            self.running_brokers()[node_id].on_log_directory_failure()
        return node.running

    def repair_log_directory(self, node_id: int, index: int) -> None:
        """Let a failed log directory of a stopped broker work again."""
        self._logs(node_id).repair(index)

    def remove_log_directory(self, node_id: int, index: int) -> None:
        """Take a failed log directory out of the log.dirs of a stopped broker."""
        self._logs(node_id).remove(index)

    def power_off_in_write(self, node_id: int) -> None:
        """Cut the host's power in the middle of a write. The data before that write survives."""
        self.node(node_id).power_off(torn=True)

    def wipe_disk(self, node_id: int) -> None:
        """Replace the host with one that has an empty disk and is switched off."""
        self.node(node_id).lose_disk()

    def logs_on(self, node_id: int) -> list[str]:
        """The logs with records on the node's disk, sorted."""
        files = self.node(node_id).disk.files
        return [name for name in sorted(files) if isinstance(log := files[name], LogFile) and log.entries]

    def corrupt_record(self, node_id: int, log: str, number: int, is_anywhere: bool = True) -> None:
        """Flip a bit in one record of the log. The random `number` selects the record.

        is_anywhere: if False, it is one that the recovery after a crash checks, if there is any.
        """
        node = self.node(node_id)
        file = node.disk.log(log)
        first = 0 if is_anywhere else node.first_checked_offsets().get(log, 0)
        first = first if file.start_offset < first < file.end_offset else file.start_offset
        file.damage(first + number % (file.end_offset - first))

    def undo_lasting_damage(self, node_id: int) -> None:
        """Undo the corruption that a restart would not repair: its recovery would skip it, or lose committed data.

        Since the corruption, the recovery point may have moved on. Other nodes may have lost their copies, or never
        received the later records.
        """
        node = self.node(node_id)
        first_checked = node.first_checked_offsets()
        for log in self.logs_on(node_id):
            file = node.disk.log(log)
            if file.damaged and self.last_copy_on(node_id, log) is not None:
                file.damaged = []
            file.damaged = [offset for offset in file.damaged if offset >= first_checked.get(log, 0)]

    def is_damaged_on_others(self, node_id: int, log: str, holders: Iterable[int]) -> bool:
        """Return whether another of the `holders` has a corrupt copy of the log."""
        copies = (self.node(other).disk.files.get(log) for other in holders if other != node_id)
        return any(isinstance(copy, LogFile) and copy.damaged for copy in copies)

    def last_copy_on(self, node_id: int, log: str | None) -> str | None:
        """Return why losing this log (None: the whole disk) could lose committed data; None if other nodes hold it."""
        logs = [name for name in self.logs_on(node_id) if "/" in name and log in (None, name)]
        return next((danger for name in logs if (danger := self._last_copy_of(node_id, name)) is not None), None)

    def _last_copy_of(self, node_id: int, log: str) -> str | None:
        """Do the check of `last_copy_on` for one partition's log, `orders-0/<topic id>`.

        Another member of the leader's ISR must hold everything that any replica knows to be committed.
        """
        name, _, topic_id = log.partition("/")
        hosting = {
            broker: partition
            for broker, server in self.running_brokers().items()
            if (partition := server.replica_manager.partitions.get(name)) is not None and partition.topic_id == topic_id
        }
        if not hosting and any(topic_id not in broker.image.topic_names for broker in self.running_brokers().values()):
            return None
        leader = max((each for each in hosting.values() if each.role == LEADER), key=_epoch, default=None)
        committed = max((partition.high_watermark for partition in hosting.values()), default=0)
        for broker in () if leader is None else leader.isr:
            if broker != node_id and broker in hosting and hosting[broker].log.intact_end(0, committed) == committed:
                return None
        return SkipReason.of("{node} may have the last copy of {partition}", node_id, name)


def _epoch(partition: Partition) -> int:
    return partition.leader_epoch
