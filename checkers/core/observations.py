"""Typed readers for the common events of a history. `histories.vocabulary` defines what the fields mean.

`HighWatermark(event).high_watermark` reads `event.value["high_watermark"]`. A field with a default is optional. Reading
a required field that the event lacks raises AttributeError, so the verdict is UNKNOWN and not a guess.

Creating a reader costs as much as ten lookups, so the handlers of the most frequent events index `event.value` instead.
"""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from types import MappingProxyType
from typing import Any, ClassVar

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event

METADATA_LOG = "__cluster_metadata-0"
#: The `acks` of a produce request that waits for every in-sync replica.
ACKS_ALL = -1
#: Stands for the index of an event after all others.
NEVER = 1 << 62
#: The error of a transaction that its application chose to abort.
ABORTED_ON_PURPOSE = "ABORTED"
#: The stores of consumer offsets.
KAFKA, ZOOKEEPER = "kafka", "zookeeper"
#: The operations that read a group's committed offsets.
OFFSET_FETCHES = ("fetch-offsets", "final-offsets")
#: The operations that delete committed offsets.
OFFSET_DELETIONS = ("delete-offsets", "delete-group")
#: The operations that read a broker's metadata. Each response names a metadata offset.
METADATA_READS = ("describe-topics", "describe-config", "describe-client", "describe-acls")


class Reader:
    """Shows the value of an event as attributes. Do not assign to them: they are the event's own data."""

    #: The names (`f`) of the events that it reads.
    reads: ClassVar[tuple[str, ...]] = ()

    def __init__(self, event: Event) -> None:
        # Sharing the dict costs no copy, and attributes are then read as fast as keys.
        self.__dict__ = event.value or {}


class Epochs:
    """The epochs of an event, for events that must have the epoch that is read."""

    leader_epoch: int
    partition_epoch: int
    broker_epoch: int
    controller_epoch: int
    coordinator_epoch: int
    generation: int

    def __init__(self, event: Event) -> None:
        self.__dict__ = event.epochs or {}


class OptionalEpochs(Epochs):
    """The epochs of an event. One that it lacks reads as -1, as in Kafka's protocol."""

    leader_epoch = partition_epoch = broker_epoch = controller_epoch = coordinator_epoch = generation = -1
    #: For an offset commit: the group's generation, where `generation` is the member's.
    current_generation: int | None = None


class Injected(Reader):
    """A fault that the nemesis injected. fault: its index in the schedule."""

    nodes: Sequence[int]
    fault: int | None = None
    duration_us: int = 0
    asked: bool = False
    beyond: bool = False


class DiskLost(Reader):
    """A file lost its end, or all of its content."""

    reads = ("disk-lost",)
    from_offset: int
    wiped: bool = False
    damaged: bool = False


# --- partitions -------------------------------------------------------------------------------------------------------


class ReplicaEvent(Reader):
    """Any observation of a replica. The event's key is the topic-partition."""

    reads: ClassVar[tuple[str, ...]] = ("log-opened", "log-append", "log-truncate", "leader-start", "follower-start")
    topic_id: str


class _RecordsEvent(ReplicaEvent):
    """An observation that names records. With a `count`, they are a real client's batch: `<name>#0`, `<name>#1`..."""

    def __init__(self, event: Event) -> None:
        value = self.__dict__ = event.value or {}
        if "count" in value:
            self.__dict__ = {**value, "records": _payload_records(value["records"][0], value["count"])}


def records_of(event: Event) -> Sequence[str]:
    """Return the `records` of a `log-append` or a `produce-answered`, as its reader does."""
    value = event.value
    records: Sequence[str] = value["records"]
    return _payload_records(records[0], value["count"]) if "count" in value else records


@lru_cache(maxsize=16)
def _payload_records(name: str, count: int) -> tuple[str, ...]:
    return tuple(f"{name}#{index}" for index in range(count))


class LogAppend(_RecordsEvent):
    """A replica appended records. role: `leader` or `follower`. compacted_by: the leader, after a gap."""

    reads = ("log-append",)
    base_offset: int
    records: Sequence[str]
    role: str | None = None
    compacted_by: int | None = None


class LogPosition(ReplicaEvent):
    """The end offset and the high watermark of a replica's log. A `high-watermark` event has only the latter."""

    reads = ("log-opened", "log-truncate", "leader-start", "follower-start")
    end_offset: int
    high_watermark: int


class LeaderStarted(ReplicaEvent):
    """A replica became the leader. min_isr: the effective min.insync.replicas."""

    reads = ("leader-start",)
    isr: Sequence[int]
    high_watermark: int
    end_offset: int
    min_isr: int | None = None


class HighWatermark(ReplicaEvent):
    """The high watermark of a replica moved. Only a leader reports its ISRs and its minimum."""

    reads = ("high-watermark",)
    high_watermark: int
    role: str | None = None
    isr: Sequence[int] | None = None
    maximal_isr: Sequence[int] | None = None
    min_isr: int | None = None


class IsrChange(ReplicaEvent):
    """A leader proposed an ISR, or learned of a committed one. maximal_isr includes the pending changes."""

    reads = ("isr-proposed", "isr-changed")
    isr: Sequence[int]
    maximal_isr: Sequence[int]


class ProduceAnswered(_RecordsEvent):
    """A leader responded to a produce request."""

    reads = ("produce-answered",)
    base_offset: int
    end_offset: int
    records: Sequence[str]
    acks: int = ACKS_ALL


# --- clients and consumer offsets -------------------------------------------------------------------------------------


class ProduceRequest(Reader):
    """The invocation of a `produce`. retries: set if the producer retries without idempotence."""

    records: Sequence[str]
    acks: int
    idempotent: bool = False
    retries: int | None = None


class ProduceResponse(Reader):
    """The `ok` of a `produce`. If it took several batches, `offsets` and `leader_epochs` have one item per record."""

    records: Sequence[str]
    leader_epochs: Sequence[int]
    base_offset: int | None = None
    offsets: Sequence[int] | None = None

    def offset_at(self, place: int) -> int | None:
        """Return the offset of the record at this place in `records`; None with acks=0."""
        if self.offsets is not None:
            return self.offsets[place]
        return None if self.base_offset is None else self.base_offset + place


class FinalRead(Reader):
    """The `ok` of a `final-read`. records: (offset, record) each."""

    topic_id: str | None = None
    records: Sequence[tuple[int, str]] | None = None
    log_start_offset: int | None = None


def polls_of(event: Event) -> Sequence[Mapping[str, ev.Records]]:
    """Return the records of each poll in the completion of a `txn`, a `poll` or a `final-read`."""
    if isinstance(event, ev.Txn):
        return event.polls
    if isinstance(event, ev.Poll) and event.type == OK:
        return [event.records]
    return [{event.key: event.records}] if isinstance(event, ev.FinalRead) and event.type == OK else []


def is_read_committed(event: Event) -> bool:
    """Whether an operation reads at the isolation level read_committed."""
    return isinstance(event, ev.Read | ev.Txn) and event.isolation_level == ev.READ_COMMITTED


def has_transactions(header: Mapping[str, Any]) -> bool:
    """Whether the header announces that clients use transactions."""
    return bool(header.get("transactions")) or header.get("workload") == "transactions"


class Txn(Reader):
    """The completion of a `txn`. sends: (partition, record, offset) each. unsent: the records that the client refused.

    inputs: output record -> (partition, offset) of its input. end_us: when the application first asked to end it.
    """

    producer: str
    sends: Sequence[tuple[str, str, int | None]]
    unsent: Sequence[str] = ()
    polls: Sequence[Mapping[str, Sequence[tuple[int, str]]]] = ()
    offsets: Mapping[str, int] = MappingProxyType({})
    inputs: Mapping[str, tuple[str, int]] = MappingProxyType({})
    group: str | None = None
    transform: bool = False
    end: str | None = None
    end_us: int | None = None
    fatal: bool = False


class OffsetCommit(Reader):
    """A `commit-offsets` operation. Its `ok` locates the last record in __consumer_offsets, or has ZooKeeper zxids."""

    offsets: Mapping[str, int] | None = None
    member: str | None = None
    partition: str | None = None
    record_offset: int = -1
    zxids: Mapping[str, int] | None = None


class OffsetFetch(Reader):
    """An operation of `OFFSET_FETCHES`. zxids: set if ZooKeeper responded. stores: set with dual commit."""

    offsets: Mapping[str, int]
    require_stable: bool = True
    zxids: Mapping[str, int] | None = None
    stores: Mapping[str, Mapping[str, int]] | None = None

    @property
    def is_from_coordinator(self) -> bool:
        """Whether a group coordinator responded, alone or together with ZooKeeper."""
        return self.zxids is None or bool(self.stores)

    def offsets_in(self, store: str) -> Mapping[str, int]:
        """Return the offsets that came from that store. Without dual commit there is only one."""
        return (self.stores or {}).get(store, self.offsets)


class OffsetCommitAccepted(Reader):
    """A store appended an offset commit. Only commits in Kafka have the fields after `store`.

    record_offsets: committed partition -> the offset of its record in `partition` of __consumer_offsets.
    protocol: "consumer" in a group of that protocol, where the generation is a member epoch.
    """

    reads = ("offset-commit-accepted",)
    offsets: Mapping[str, int]
    store: str = KAFKA
    partition: str = ""
    record_offsets: Mapping[str, int] | None = None
    member: str | None = None
    instance: str | None = None
    current_member_of_instance: str | None = None
    protocol: str | None = None


class ZooKeeperOffsetCommit(OffsetCommitAccepted):
    """An `offset-commit-accepted` whose `store` is ZOOKEEPER."""

    session: int
    zxid: int


class Tombstone(Reader):
    """A committed offset expired or was deleted.

    of: the consumed partition, or None for the group itself. partition, record_offset: where the tombstone is.
    why: what a client deleted; None for an expiry.
    """

    reads = ("offset-expired", "offset-deleted")
    of: str | None
    partition: str
    record_offset: int
    why: str | None = None


# --- metadata ---------------------------------------------------------------------------------------------------------


class MetadataApplied(Reader):
    """A node applied committed metadata. role: `controller` or `broker`. records: (offset, type, fields) each.

    Only controllers and ZooKeeper servers list the records.
    """

    reads = ("metadata-applied",)
    end_offset: int
    digest: str
    role: str
    records: Sequence[tuple[int, str, dict[str, Any]]] = ()


class RaftState(Reader):
    """A Raft replica entered a state, such as `leader`, `follower` or `candidate`."""

    reads = ("raft-state",)
    state: str
    leader: int | None = None


class AlterPartition(Reader):
    """The controller responded to a leader's ISR proposal. unchanged: the partition already had this ISR."""

    reads = ("alter-partition",)
    broker: int
    isr: Sequence[int]
    broker_epochs: Sequence[int | None] | None = None
    unchanged: bool = False


def setting_that_permits_loss(header: dict[str, Any], acks: int) -> str | None:
    """Return the setting as `name=value`, or None if there is none. acks: that of the lost record's write."""
    if acks >= 0:
        return f"acks={acks}"
    settings = {**(header.get("properties") or {}), **(header.get("topic_config") or {})}
    for name, weak in (("unclean.leader.election.enable", "true"), ("min.insync.replicas", "1")):
        if str(settings.get(name, "")).lower() == weak:
            return f"{name}={weak}"
    return None
