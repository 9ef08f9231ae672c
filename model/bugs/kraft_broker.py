"""Known bugs of a KRaft broker's registration and startup (`fencepost.model.broker`)."""

from fencepost.model.broker.lifecycle import BrokerLifecycle
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.broker.server import BrokerServer
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake


class NeverRegistersAgain(BrokerLifecycle):
    """A broker whose registration was replaced keeps sending heartbeats that are refused, as in 3.9 to 4.1."""

    def must_register_again(self) -> bool:
        return False


class ExitsWithItsController(BrokerLifecycle):
    """A combined node exits when its registration times out, even if it only waits for an old session to end."""

    def must_outwait_predecessor(self) -> bool:
        return False


class FetchesBeforeRegistration(BrokerServer):
    """A broker starts its followers when it has loaded the metadata, even if it has no broker epoch yet.

    Its leaderships and snapshots still wait. That Kafka's leaderships do not is another flaw (UNREGISTERED-LEADER).
    """

    #: The partitions that it has not begun to lead. None unless it has started early and has not caught up since.
    _postponed: dict[tuple[str, int], None] | None = None

    def on_metadata_loaded(self) -> None:
        if self.lifecycle.broker_epoch < 0:
            self._postponed = {}
            super().start_replicas()
            self.loader.writes_snapshots = False

    def start_replicas(self) -> None:
        postponed, self._postponed = self._postponed, None
        if postponed is None:
            super().start_replicas()
        else:
            self.take_roles(list(postponed), set())
            self.loader.writes_snapshots = True

    def take_roles(self, changed: list[tuple[str, int]], removed: set[tuple[str, int]]) -> None:
        if self._postponed is None:
            super().take_roles(changed, removed)
            return
        led = [
            key for key in changed if (state := self.image.partitions.get(key)) and state.leader == self._node.node_id
        ]
        self._postponed |= dict.fromkeys(led)
        super().take_roles([key for key in changed if key not in led], removed)
        for partition in self.replica_manager.partitions.values():
            if (partition.topic_id, partition.index) in led:
                self.replica_manager.forget_fetching(partition, partition.leader_id)
        self.replica_manager.delete_stray_logs()  # a postponed replica that is removed was never opened


class InvertsStrayCheck(ReplicaManager):
    """The test for stray logs is inverted: a starting broker deletes its own logs and keeps the others."""

    def is_stray(self, topic_id: str, index: int) -> bool:
        return not super().is_stray(topic_id, index)


class DeletesStraysByName(ReplicaManager):
    """Stray logs are deleted after the replicas have started, and a replica with the same name is stopped too."""

    def delete_stray_logs(self) -> None:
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
        "LATE-REGISTRATION",
        "kraft",
        "A dead process's delayed registration replaces that of the running broker. The running broker's heartbeats "
        "are refused until it is restarted.",
        "BrokerLifecycleManager and ClusterControlManager.registerBroker of 3.9.1 to 4.1.0, and real brokers",
        ("EventuallyUnfenced",),
        (NeverRegistersAgain,),
        also=("UnfencedBoundedTime",),
        releases=Affected(first="2.8", seen=("3.9.1", "4.0.0", "4.1.0", "4.4.0")),
        harm="a late registration locks a broker out until it restarts",
        workaround="restart the broker",
        stake=Stake.SERVICE,
        trigger="A controller accepts a registration that one of the running process had overtaken. It concerns that "
        "broker until it registers again.",
    ),
    KnownBug(
        "FETCH-BEFORE-REGISTRATION",
        "kraft",
        "A restarted broker fetches with broker epoch -1, which passes the checks of KIP-903. If the leader's "
        "proposal is delayed, and the follower loses power meanwhile, it joins the ISR without its records, and can "
        "be elected. Or it joins with them, and its registration then reports the earlier unclean shutdown, so it is "
        "no longer eligible. A leader that has lost those records meanwhile is elected again.",
        "ReplicationControlManager.ineligibleReplicasForIsr and Partition.isBrokerEpochIsrEligible in 4.3.0; no pull "
        "request found, JIRA was not searched",
        ("UncleanReplicaExcluded", "LeaderCandidateCompleteness", "LeaderCompleteness", "NoAckedRecordLost"),
        (FetchesBeforeRegistration,),
        also=("StrongIsr",),
        releases=Affected(first="3.5", seen=("3.9.1", "4.3.0", "4.4.0"), caveat="only in virtual time"),
        condition=Condition.UNSYNCED_REPLICAS,
        harm="a restart, two late requests and a power loss put a replica without its records into the ISR",
        stake=Stake.RECORDS,
        trigger="A replica that has lost records joins the ISR by a proposal with its broker epoch -1, after a "
        "restart. It concerns that replica until it has caught up or cannot be elected, and the records that it lacks "
        "if it leads before. Or its own registration then makes it ineligible, and the next leader lacks what its disk "
        "has lost.",
        report="fetch-before-registration.md",
    ),
    KnownBug(
        "KAFKA-13127",
        "kraft",
        "A starting broker deletes its own replicas as stray. It is then elected with an empty log wherever it is the "
        "last ISR member.",
        "commit a75997f2794",
        ("NoAckedRecordLost", "LeaderCompleteness"),
        (InvertsStrayCheck,),
        releases=Affected(fixed=("3.0.0",)),
    ),
    KnownBug(
        "KAFKA-14616",
        "kraft",
        "Deleting a stray replica also stops the re-created topic's replica. This happens when a broker starts, if the "
        "topic was re-created while it was down. The partition stays under-replicated until the next restart.",
        "commit f7feb43af35",
        ("IsrEventuallyConverges",),
        (DeletesStraysByName,),
        releases=Affected(fixed=("3.7.0",)),
    ),
    KnownBug(
        "COMBINED-LOCKOUT",
        "kraft",
        "Combined nodes that restart one after the other keep each other out. Each new controller renews the old "
        "sessions and refuses the new processes, which exit and so cause the next failover. That ends only if a "
        "controller happens to stay active for a whole session. Finding this needs "
        "--combined, and a broker session of over half of initial.broker.registration.timeout.ms.",
        "ClusterControlManager.activate and BrokerLifecycleManager.RegistrationTimeoutEvent of 4.0; no JIRA found",
        ("EventuallyUnfenced",),
        (ExitsWithItsController,),
        also=("EventuallyLeaderElected",),
        kafka_config=(("broker.session.timeout.ms", "4000"), ("initial.broker.registration.timeout.ms", "6000")),
        releases=Affected(first="4.0", read=("4.0",)),
        condition=Condition.LONG_COMBINED_SESSIONS,
        harm="combined nodes that restart one after the other can keep each other out",
        workaround="restart all nodes at once",
        stake=Stake.SERVICE,
    ),
)
