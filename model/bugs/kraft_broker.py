"""Known bugs of a broker's life in KRaft mode, each over the guard that mends it in `fencepost.model.broker`."""

from fencepost.model.broker.lifecycle import BrokerLifecycle
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.bugs.registry import KnownBug


class NeverRegistersAgain(BrokerLifecycle):
    """A broker that another incarnation has replaced goes on with its heartbeats, which are refused for ever."""

    def must_register_again(self) -> bool:
        """Never, as in 3.9 to 4.1."""
        return False


class DeletesWhatIsNotStray(ReplicaManager):
    """A broker that starts keeps the logs of others' partitions, and deletes its own."""

    def is_stray(self, topic_id: str, index: int) -> bool:
        """The other way round."""
        return not super().is_stray(topic_id, index)


class StopsWhatHasAStraysName(ReplicaManager):
    """Stray logs go once the replicas are there, each with the replica that has the partition's name by then."""

    def delete_stray_logs(self) -> None:
        """Not yet."""
        self._node.schedule(0, self._delete_by_name)

    def _delete_by_name(self) -> None:
        strays = self.stray_logs()
        super().delete_stray_logs()
        for name in strays:
            partition = self.partitions.get(name.partition("/")[0])
            if partition is not None:
                self.stop(partition.topic_id, partition.index)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "LATE-REGISTRATION", "kraft",
        "A dead process's delayed registration replaces that of the running broker. The running broker's heartbeats "
        "are refused until it is restarted.",
        "BrokerLifecycleManager and ClusterControlManager.registerBroker of 3.9.1 to 4.1.0, and real brokers",
        ("EventuallyUnfenced",), (NeverRegistersAgain,),
    ),
    KnownBug(
        "KAFKA-13127", "kraft",
        "A starting broker deletes its own replicas as stray. It is then elected with an empty log wherever it is the "
        "last ISR member.",
        "commit a75997f2794",
        ("NoAckedRecordLost", "LeaderCompleteness"), (DeletesWhatIsNotStray,),
    ),
    KnownBug(
        "KAFKA-14616", "kraft",
        "Deleting a stray replica also stops the re-created topic's replica. This happens when a broker starts, if the "
        "topic was re-created while it was down. The partition stays under-replicated until the next restart.",
        "commit f7feb43af35",
        ("IsrEventuallyConverges",), (StopsWhatHasAStraysName,),
    ),
)
