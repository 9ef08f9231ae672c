"""Known bugs of partition replication: real ones, and checks that are removed on purpose."""

from collections.abc import Mapping
from dataclasses import replace
from types import MappingProxyType

from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.legacy_fetcher import LegacyFetcher
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import FollowerState
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Stake
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import FetchRequest, FetchResponse
from fencepost.model.protocol.records import RecordBatch


class NoFetchEpochFencing(Partition):
    """Requests of any leader epoch are served."""

    def epoch_error(self, current_leader_epoch: int) -> str | None:
        return None


class TruncateToHighWatermark(Partition):
    """A new follower truncates its log to its own high watermark, which may be stale."""

    def truncation_before_fetch(self) -> int | None:
        return self.high_watermark


class NoLastFetchedEpoch(ReplicaFetcher):
    """Fetches do not carry the last epoch (as before 2.7), so they cannot detect a divergence."""

    def last_fetched_epoch(self, partition: Partition) -> int:
        return -1


class CountDivergingFetch(Partition):
    """A fetch counts for the high watermark though its log diverges."""

    def may_count_fetch(self, diverging: tuple[int, int] | None) -> bool:
        return True


class EqualEpochClearsPending(Partition):
    """Metadata with the partition epoch that the leader already has clears a pending ISR change."""

    def metadata_replaces_isr(self, partition_epoch: int) -> bool:
        return partition_epoch >= self.partition_epoch


class ForgetsLeavingReplicas(Partition):
    """The leader stops tracking an ISR member that is no longer a replica, as in 3.9."""

    def tracked_followers(self) -> tuple[int, ...]:
        return tuple(replica for replica in self.replicas if replica != self._node.node_id)


class JoinAtHighWatermark(Partition):
    """A follower joins the ISR as soon as it has reached the leader's, possibly stale, high watermark."""

    def is_in_sync(self, follower: FollowerState) -> bool:
        return follower.end_offset >= self.high_watermark


class CommittedIsrOnly(Partition):
    """The high watermark waits only for the committed ISR, and ignores a pending change."""

    def counts_for_high_watermark(self, replica: int) -> bool:
        return replica in self.isr


class WaitsForRemovedMember(Partition):
    """A confirmed ISR change does not advance the high watermark; only the next fetch or append does."""

    def on_isr_committed(self) -> None:
        pass


class WaitsForStoppingFollower(Partition):
    """The high watermark waits for a follower that was caught up recently, even if that is shutting down."""

    def may_join_soon(self, replica: int) -> bool:
        return self.was_caught_up_recently(replica)


class NeverRechecksHighWatermark(Partition):
    """The high watermark is not rechecked periodically, so it can keep waiting for a follower that has stopped."""

    def recheck_high_watermark(self) -> None:
        pass


class GivesUpOnUnknownTopic(Partition):
    """A leader does not retry an ISR change after a controller has answered that the topic is unknown."""

    def waits_for_metadata(self, error: str | None) -> bool:
        unknown = (errors.UNKNOWN_TOPIC_ID, errors.UNKNOWN_TOPIC_OR_PARTITION)
        return error in unknown or super().waits_for_metadata(error)


class UsesOlderFetchOffset(Partition):
    """The in-sync check uses the highest offset of an earlier fetch, but the broker epoch of the latest one.

    In Kafka, another thread had to handle the later fetch in between. Here it can come at any time in the leader epoch.
    """

    _highest_offsets: tuple[int, dict[int, int]] = (-1, {})

    def maybe_expand_isr(self, replica: int) -> None:
        if self._highest_offsets[0] != self.leader_epoch:
            self._highest_offsets = (self.leader_epoch, {})
        highest, follower = self._highest_offsets[1], self.followers[replica]
        end_offset = follower.end_offset
        follower.end_offset = highest[replica] = max(end_offset, highest.get(replica, -1))
        super().maybe_expand_isr(replica)
        follower.end_offset = end_offset


class AsksOnce(LegacyFetcher):
    """A follower ignores the epoch in the leader's response, and truncates to its offset (KIP-101 without KIP-279)."""

    def truncation_offset(self, partition: Partition, epoch: int, end_offset: int) -> tuple[int, bool]:
        return min(end_offset, partition.log.end_offset), True


class TruncatesForNewLeaderOnly(LegacyFetcher):
    """A follower does not truncate if the new epoch has the same leader."""

    def must_truncate_first(self, last_leader_id: int) -> bool:
        return last_leader_id != self._leader_id


_LEGACY_FETCHER = (("fencepost.replica.truncation.on.fetch", "false"),)


class RaisesHighWatermarkBeforeTruncating(ReplicaFetcher):
    """A follower adopts the high watermark of a response that says that its log has diverged."""

    def _take(self, partition: Partition, request: FetchRequest, answer: FetchResponse) -> None:
        if answer.error is None and answer.diverging is not None:
            partition.set_follower_high_watermark(answer.high_watermark)
        super()._take(partition, request, answer)


class RemembersFollowers(Partition):
    """A replica that already led keeps its followers' state (Replica.resetReplicaState)."""

    def follower_at_epoch_start(self, replica: int, caught_up_us: int, was_leader: bool) -> FollowerState:
        state, known = super().follower_at_epoch_start(replica, caught_up_us, was_leader), self.followers.get(replica)
        if was_leader and known is not None:
            state.end_offset, state.broker_epoch = known.end_offset, known.broker_epoch
            state.last_fetch_us, state.last_fetch_leader_end_offset = caught_up_us, self.log.end_offset
        return state


class TakesResponsesOfOldEpochs(ReplicaFetcher):
    """A response counts if its fetch offset still fits, whatever the leader epoch of its request."""

    def is_current(self, partition: Partition, request: FetchRequest) -> bool:
        return super().is_current(partition, replace(request, current_leader_epoch=partition.leader_epoch))


class SendsFromRefilledFile(Partition):
    """A response to a follower is a range of the log file. Until it has arrived, it changes with that file."""

    #: For each follower, the fetch offset and the response of its last fetch that found records.
    _under_way: Mapping[int, tuple[int, FetchResponse]] = MappingProxyType({})

    def read(self, request: FetchRequest, high_watermark: int) -> FetchResponse:
        response = super().read(request, high_watermark)
        if request.replica_id >= 0 and response.batches:
            self._under_way = {**self._under_way, request.replica_id: (request.fetch_offset, response)}
        return response

    def append_as_follower(self, batches: tuple[RecordBatch, ...]) -> None:
        super().append_as_follower(batches)
        for offset, response in self._under_way.values():
            size_bytes = sum(batch.size_bytes for batch in response.batches)
            refilled = (
                self.log.read(offset, size_bytes, self.log.end_offset) if offset >= self.log.local_start_offset else ()
            )
            # Bytes from the middle of a batch fail their checksum, and the follower drops them.
            if refilled and refilled[0].base_offset == offset:
                response.batches = refilled


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-7395",
        "any",
        "Fetches are not fenced by leader epoch. A zombie leader advances its high watermark with followers of another "
        "epoch, and followers truncate against a stale leader.",
        "KIP-320; commit ed3bd79633a",
        ("StrongIsr", "NoAckedRecordLost", "ConsistentRead"),
        (NoFetchEpochFencing,),
        ("EpochFencing",),
        releases=Affected(first="0.8", fixed=("2.1.0",)),
        condition=Condition.REPLICAS,
        harm="a deposed leader can lose acknowledged records",
    ),
    KnownBug(
        "KAFKA-1211",
        "any",
        "A new follower truncates its log to its own high watermark. That value can be stale, so committed records are "
        "lost if this follower is elected soon after.",
        "KIP-101; commit 0baea2ac135",
        (
            "NoAckedRecordLost",
            "StrongIsr",
            "WeakIsr",
            "LogMatching",
            "LeaderCompleteness",
            "LeaderCandidateCompleteness",
        ),
        (TruncateToHighWatermark, NoLastFetchedEpoch),
        releases=Affected(first="0.8", fixed=("0.11.0.0",)),
        condition=Condition.REPLICAS,
        harm="two quick leader changes lose acknowledged records",
    ),
    KnownBug(
        "KAFKA-13141",
        "any",
        "A leader counts the fetch offset of a diverged follower. The high watermark then passes records that the "
        "follower does not have.",
        "commit fe0fe686e92",
        ("StrongIsr", "NoAckedRecordLost"),
        (CountDivergingFetch,),
        releases=Affected(first="2.7", fixed=("2.7.2", "2.8.1", "3.0.0")),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "ISR-EQUAL-EPOCH",
        "any",
        "Metadata with an unchanged partition epoch clears a pending ISR change. The leader then ignores the "
        "controller's response to that change.",
        "Partition.makeLeader in branch 3.9, from reading the source",
        ("ReplicationQuorumSuperset", "LeaderCandidateCompleteness", "NoAckedRecordLost"),
        (EqualEpochClearsPending,),
        also=("StrongIsr", "LeaderCompleteness", "OnlyInSyncReplicasJoin"),
        releases=Affected(
            first="3.3", seen=("4.4.0",), caveat="once, with replica.lag.time.max.ms=5000", read=("3.9.1", "4.3.1")
        ),
        condition=Condition.REPLICAS,
        harm="a leader forgets a pending ISR change, and one crash then loses acknowledged records",
        stake=Stake.RECORDS,
        trigger="A leader learns a partition epoch from a response. Within a second, it proposes a follower that had "
        "then reached its high watermark, and no longer has. It concerns that replica until it has caught up.",
    ),
    KnownBug(
        "KAFKA-7128",
        "any",
        "A follower joins the ISR at a new leader's stale high watermark. It has not reached the start of the leader's "
        "epoch, so it can lack committed records.",
        "commit 70c51633f2f",
        ("OnlyInSyncReplicasJoin", "LeaderCandidateCompleteness", "NoAckedRecordLost"),
        (JoinAtHighWatermark,),
        releases=Affected(fixed=("2.0.1", "2.1.0")),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KAFKA-13091",
        "any",
        "The high watermark does not advance after an ISR shrink. Records that waited for the removed replica stay "
        "uncommitted until the next fetch or write.",
        "commit 26ee78f3923",
        ("CommitBoundedTime",),
        (WaitsForRemovedMember, NeverRechecksHighWatermark),
        releases=Affected(first="2.7", fixed=("3.1.0",)),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KAFKA-15021",
        "any",
        "The high watermark waits for a follower that has shut down. The follower has left the ISR and no longer "
        "fetches, but commits stall for replica.lag.time.max.ms.",
        "commit 8ad0ed3e618",
        ("CommitBoundedTime",),
        (WaitsForStoppingFollower, NeverRechecksHighWatermark),
        releases=Affected(fixed=("3.6.0",)),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "SLEPT-THROUGH-CREATION",
        "kraft",
        "A deposed controller's unknown-topic error blocks an ISR change. It was paused while the topic was created. "
        "The leader waits for metadata that never comes, and does not retry.",
        "Partition.handleAlterPartitionError of 4.0, from reading the source",
        ("IsrBoundedTime", "IsrEventuallyConverges"),
        (GivesUpOnUnknownTopic,),
        releases=Affected(first="2.8", read=("4.0",)),
        condition=Condition.CONTROLLERS,
        harm="a deposed controller can keep a replica out of the ISR",
        workaround="elect another leader",
    ),
    KnownBug(
        "GONE-BEFORE-JOINING",
        "any",
        "A follower that disappears before joining the ISR blocks commits. The high watermark waits for it beyond "
        "replica.lag.time.max.ms, until the next write.",
        "Partition.updateFollowerFetchState and maybeIncrementLeaderHW of 4.0, from reading the source",
        ("CommitBoundedTime",),
        (NeverRechecksHighWatermark,),
        also=("LaggingFollowerRemoved",),
        releases=Affected(first="3.9", read=("3.9", "4.1")),
        condition=Condition.REPLICAS,
        harm="a write waits for a follower that failed just before it joined the ISR",
        workaround="write another record",
    ),
    KnownBug(
        "KAFKA-6361",
        "any",
        "Logs diverge after two quick leader changes. A follower asks for the end of an epoch that the new leader "
        "never had, truncates too little, and keeps a record that differs from the leader's.",
        "KIP-279; commit 9679c44d2b5",
        ("LogMatching", "WeakIsr"),
        (AsksOnce,),
        kafka_config=_LEGACY_FETCHER,
        releases=Affected(first="0.8", fixed=("2.0.0",)),
        condition=Condition.REPLICAS,
        harm="replicas diverge after two quick leader changes",
    ),
    KnownBug(
        "KAFKA-7164",
        "any",
        "A follower that missed an epoch skips truncation under the same leader. It keeps records that another leader "
        "has replaced in between.",
        "commit 69283b4038a",
        ("LogMatching", "WeakIsr", "StrongIsr", "LeaderCandidateCompleteness"),
        (TruncatesForNewLeaderOnly,),
        # With large metadata fetches, a broker that was cut off receives several leader changes at once.
        kafka_config=(*_LEGACY_FETCHER, ("fencepost.raft.max.fetch.records", "1000")),
        releases=Affected(fixed=("2.0.1",)),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KAFKA-15221",
        "kraft",
        "A leader combines an old fetch offset with a newer broker epoch. It proposes the follower for the ISR "
        "although that has lost the end of its log in between, and the controller cannot detect this.",
        "commit d46781d4db3",
        ("UncleanReplicaExcluded", "LeaderCandidateCompleteness"),
        (UsesOlderFetchOffset,),
        releases=Affected(first="3.5", fixed=("3.7.0",)),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KIP-497",
        "any",
        "The high watermark ignores a pending ISR expansion. It waits only for the committed ISR, so the new member "
        "can lack committed records.",
        "KIP-497; commit 57de67db22e",
        ("ReplicationQuorumSuperset", "LeaderCandidateCompleteness", "WeakIsr", "NoAckedRecordLost"),
        (CommittedIsrOnly,),
        releases=Affected(
            note="The check exists since 2.7.0, in which leaders first sent ISR changes to the controller instead"
            " of ZooKeeper."
        ),
    ),
    KnownBug(
        "ZK-REASSIGNMENT-END",
        "zk",
        "At the end of a reassignment, the leader ignores departing ISR members. It commits without them, and a "
        "controller that takes over at that moment can elect one.",
        "KafkaController.onPartitionReassignment (B3 to B6) and Partition.maybeIncrementLeaderHW of 3.9",
        ("LeaderCandidateCompleteness", "StrongIsr", "WeakIsr"),
        (ForgetsLeavingReplicas,),
        also=("AnsweredOnceCommitted", "LeaderCompleteness", "TxnResponseIsTrue"),
        releases=Affected(first="2.4", seen=("3.9.1",), caveat="in virtual time only"),
        harm="a controller failover during a reassignment loses acknowledged records",
        stake=Stake.RECORDS,
        trigger="All of a reassignment's target replicas are in the ISR, beside a departing one. It concerns that "
        "replica, and a transaction coordinator's answers that rest on it, until it has left the ISR.",
        circumstances="all target replicas down at the failover (only read)",
    ),
    KnownBug(
        "KAFKA-14704",
        "any",
        "A follower raises its high watermark before it truncates. For a moment, records that the leader never had "
        "count as committed.",
        "commit bd32d98bd7c",
        ("LogMatching",),
        (RaisesHighWatermarkBeforeTruncating,),
        releases=Affected(first="2.8", fixed=("3.4.1", "3.5.0")),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KEPT-FOLLOWER-STATE",
        "any",
        "A re-elected leader keeps its followers' offsets, even if it missed epochs in between.",
        "Replica.resetReplicaState",
        (),
        (RemembersFollowers,),
        releases=Affected(first="3.3", read=("3.9.1", "4.1")),
        condition=Condition.REPLICAS,
        harm="a leader can commit with the old offset of a follower that has truncated",
        stake=Stake.RECORDS,
    ),
    KnownBug(
        "KAFKA-18991",
        "any",
        "A follower takes the response to a fetch of an earlier leader epoch. If that response has a diverging epoch, "
        "the follower truncates records that have been committed since.",
        "PR apache/kafka#19223; AbstractFetcherThread.processFetchRequest",
        ("StrongIsr", "WeakIsr", "LeaderCandidateCompleteness", "NoStaleAuthority", "NoSupersededRole"),
        (TakesResponsesOfOldEpochs,),
        also=("LeaderCompleteness", "NoAckedRecordLost"),
        releases=Affected(fixed=("3.9.1", "4.0.1", "4.1.0")),
        condition=Condition.REPLICAS,
        harm="a follower can truncate committed records when leadership moves away and back",
        stake=Stake.METADATA,
    ),
    KnownBug(
        "KAFKA-18723",
        "any",
        "A follower appends batches of a later epoch than that of its fetch. A deposed leader has sent them from a "
        "file that it had truncated and refilled, and they hide a divergence. The metadata log has the same race, "
        "which is not simulated.",
        "PR apache/kafka#18852; UnifiedLog.appendAsFollower",
        ("LogMatching", "StrongIsr", "WeakIsr", "LeaderCandidateCompleteness"),
        (SendsFromRefilledFile,),
        also=("LeaderCompleteness", "NoAckedRecordLost"),
        releases=Affected(fixed=("3.9.1", "4.0.1", "4.1.0")),
        condition=Condition.REPLICAS,
        harm="a follower can keep records that its leader does not have",
        stake=Stake.METADATA,
    ),
)
