"""Known bugs of retention, compaction and a log's settings, and of followers that meet a moved log start."""

from collections.abc import Iterable

from fencepost.model.broker.applied_settings import DynamicSettings
from fencepost.model.broker.fetcher import ReplicaFetcher
from fencepost.model.broker.log_retention import LogRetention
from fencepost.model.broker.log_settings import LogSettings, TopicSettings
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.storage.compaction import Compaction
from fencepost.model.broker.storage.segments import Segment
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.protocol.data import FetchRequest, FetchResponse
from fencepost.model.protocol.records import RecordBatch


class DeletesUncommittedSegments(LogRetention):
    """Retention deletes segments whatever the high watermark is."""

    def committed_segments(self, partition: Partition) -> Iterable[Segment]:
        return partition.log.segments()


class RefusesBatchAroundStart(ReplicaFetcher):
    """A follower with an empty log cannot append a batch that begins below the leader's log start offset."""

    def _take(self, partition: Partition, request: FetchRequest, answer: FetchResponse) -> None:
        if answer.batches and not partition.log.batches() and answer.batches[0].base_offset < request.fetch_offset:
            self._delayed[partition.name] = self._node.now_us + self._config.replica_fetch_backoff_us
        else:
            super()._take(partition, request, answer)


class ForgetsTransactionsBetweenSegments(Compaction):
    """The cleaner keeps a marker only for the batches in the marker's own segment."""

    def is_marker_needed(self, batch: RecordBatch) -> bool:
        segment = next(segment for segment in self._log.segments() if batch.base_offset < segment.end_offset)
        return super().is_marker_needed(batch) and any(
            earlier.producer_id == batch.producer_id and earlier.base_offset < batch.base_offset
            for earlier in segment.batches
        )


class ForgetsOverrides(TopicSettings):
    """A change of the brokers' defaults forgets which settings are a topic's own. The next one overwrites them."""

    def __init__(self, broker_id: int, config: KafkaConfig, dynamic: DynamicSettings) -> None:
        super().__init__(broker_id, config, dynamic)
        self._defaults: dict[tuple[str, str, str], str] = {}
        #: For each topic: its own settings, and how often the defaults have changed since it got them.
        self._overrides: dict[str, dict[tuple[str, str, str], str]] = {}
        self._changes: dict[str, int] = {}

    def _read(self, topic: str) -> LogSettings:
        defaults = self._settings_of("broker", "") | self._settings_of("broker", self._broker)
        if defaults != self._defaults:
            self._defaults = defaults
            self._changes = {name: changes + 1 for name, changes in self._changes.items()}
        if (overrides := self._settings_of("topic", topic)) != self._overrides.get(topic):
            self._overrides[topic] = overrides
            self._changes[topic] = 0
        return super()._read(topic)

    def own_value(self, topic: str, name: str) -> str | None:
        return None if self._changes[topic] > 1 else super().own_value(topic, name)

    def _settings_of(self, *resource: str) -> dict[tuple[str, str, str], str]:
        return {key: value for key, value in self._source.configs.items() if key[:2] == resource}


class KeepsHighWatermarkBelowStart(Partition):
    """A follower that discards its log leaves its high watermark where it was."""

    _is_starting_over = False

    def start_over(self, start_offset: int, epochs: tuple[tuple[int, int], ...]) -> None:
        self._is_starting_over = True
        super().start_over(start_offset, epochs)
        self._is_starting_over = False

    def set_follower_high_watermark(self, leader_high_watermark: int) -> None:
        if not self._is_starting_over:
            super().set_follower_high_watermark(leader_high_watermark)


BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-5634",
        "any",
        "Retention deletes records that are not committed yet. The log then starts above its high watermark.",
        "commit 6bd7302645a",
        ("OnlyExpiredPrefixDeleted",),
        (DeletesUncommittedSegments,),
        releases=Affected(fixed=("0.11.0.1", "1.0.0")),
    ),
    KnownBug(
        "KAFKA-6975",
        "any",
        "A follower cannot copy a log that starts inside a batch. DeleteRecords leaves such a start, and a new or "
        "lagging replica then never joins the ISR.",
        "commit 37a4d5ea46b",
        ("IsrBoundedTime", "IsrEventuallyConverges"),
        (RefusesBatchAroundStart,),
        releases=Affected(first="0.11", fixed=("1.0.2", "1.1.1", "2.0.0")),
        condition=Condition.REPLICAS,
    ),
    KnownBug(
        "KAFKA-8351",
        "any",
        "Compaction removes the marker of a transaction whose records are in an earlier segment. Those records then "
        "share the outcome of the producer's next transaction.",
        "commit 6afb0ca735c",
        ("CompactionKeepsLatest", "TxnAtomicity", "LsoIsRight"),
        (ForgetsTransactionsBetweenSegments,),
        releases=Affected(first="0.11", fixed=("2.2.2", "2.3.0")),
        condition=Condition.TRANSACTIONS,
    ),
    KnownBug(
        "KAFKA-9254",
        "any",
        "The second change of the brokers' dynamic defaults resets each topic's own settings. A topic with a long "
        "retention then loses its records after the default time.",
        "commit 790a39e353d",
        ("OnlyExpiredPrefixDeleted",),
        (ForgetsOverrides,),
        releases=Affected(first="1.1", fixed=("2.4.1", "2.5.0")),
    ),
    KnownBug(
        "KAFKA-9491",
        "any",
        "A follower that starts its log over keeps its old high watermark. If it leads before its next fetch, its high "
        "watermark is below the start of its log.",
        "commit b029902b129",
        ("HighWatermarkWithinLog",),
        (KeepsHighWatermarkBelowStart,),
        releases=Affected(fixed=("2.4.1", "2.5.0")),
    ),
    KnownBug(
        "EPOCHS-BELOW-START",
        "any",
        "A replica forgets the leader epochs below its log start. A follower that has diverged there keeps those "
        "records.",
        "LeaderEpochFileCache.truncateFromStart",
        (),
        (),
        releases=Affected(first="0.11", read=("4.0",)),
        condition=Condition.REPLICAS,
        harm="replicas differ below the leader's log start",
        stake=Stake.DELIVERY,
    ),
    KnownBug(
        "LATE-FIRST-FLUSH",
        "any",
        "The periodic flush first runs after log.initial.task.delay.ms. In the model it runs after one interval.",
        "LogManager.startupWithConfigOverrides",
        (),
        (),
        releases=Affected(first="0.8", read=("3.9", "4.3")),
        harm="for 30 s after a start, idle logs are not flushed by time",
        workaround="use flush.messages",
        feature="flush.ms",
    ),
    KnownBug(
        "CLEANER-CHECKPOINT-TWICE",
        "kraft",
        "A replica leaves a broker while that is down, and returns to another log directory. Both directories then "
        "have its cleaner checkpoint. The cleaner's thread ends at that duplicate, also after each restart.",
        "LogCleanerManager.allCleanerCheckpoints, since KAFKA-14486; no fix was found in Kafka's history",
        (),
        (),
        also=("NoServerFault",),
        releases=Affected(first="4.1", seen=("4.4.0",), caveat="only in virtual time; no command repeats it"),
        feature="several log.dirs",
        harm="a broker compacts no log any more",
        workaround="stop the broker, and remove the partition from the old directory's cleaner-offset-checkpoint",
        stake=Stake.SERVICE,
        trigger="The cleaner's thread ends at a duplicate key, which is a partition that the broker has deleted and "
        "opened again. It concerns that error.",
        found_by=Origin.CAMPAIGN,
    ),
)
