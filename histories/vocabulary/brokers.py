"""The observations of brokers and their replicas."""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Any, Literal

from fencepost.histories.vocabulary.declaration import SOME, Epoch, KeyedObservation, Measured, Observation, Section

#: The `acks` of a produce request that waits for every in-sync replica.
ACKS_ALL = -1
#: The size of each record of a simulated client or a coordinator.
BYTES_PER_RECORD = 64


class BrokerState(Observation, f="broker-state", section=Section.BROKERS):
    """A broker's lifecycle state changed.

    Whole Kafka shows only the requests to register and their success, so `state` is null there.
    """

    state: Literal["STARTING", "RECOVERY", "RUNNING", "PENDING_CONTROLLED_SHUTDOWN", "SHUTTING_DOWN"] | None
    incarnation_id: str
    broker_epoch: Epoch


class SettingsReceived(KeyedObservation, f="settings-received", section=Section.BROKERS, key="type:name"):
    """The dynamic settings of a topic, a broker or a group reached a broker.

    They replace those that it had. The key `broker:` stands for the defaults of the cluster.
    """

    settings: Mapping[str, str]


class AclsReceived(KeyedObservation, f="acls-received", section=Section.BROKERS, key="type:name"):
    """ZooKeeper mode: a broker read the ACLs of a resource for its cache.

    `acls` has [principal, operation, permission] for each. They replace those that it had.
    """

    acls: Sequence[tuple[str, str, str]]


class UpdateAccepted(Observation, f="update-accepted", section=Section.BROKERS):
    """ZooKeeper mode: the transport saw a broker accept an UpdateMetadata.

    `partitions` has [topic, topic id, index, leadership, assignment] for each. The leadership is [leader, leader epoch,
    partition epoch, ISR], with the leader -2 during a deletion. The assignment is [replicas, adding, removing].
    `topics` has the ids of all topics by name, if the request lists them.
    """

    controller: int
    brokers: Sequence[int]
    partitions: Sequence[tuple[str, str, int, Sequence[Any], Sequence[Sequence[int]]]]
    topics: Mapping[str, str] | None = None


class DeletionReceived(KeyedObservation, f="deletion-received", section=Section.BROKERS, key="topic"):
    """The news that a topic is deleted reached a broker, in the metadata log or in an UpdateMetadata."""


#: In a `log-append` of whole Kafka: an offset that the log has skipped, although no compaction has removed it.
NO_RECORD = "(no record)"


class ReplicaEvent(KeyedObservation, section=Section.BROKERS, key="partition"):
    """An observation of a replica."""

    topic_id: str


class LogPosition(ReplicaEvent):
    """An observation with the end offset and the high watermark of a replica's log.

    On whole Kafka, the high watermark is not known. `is_lower_bound` is then true, and the field has the last one that
    the process has sent in its role, or else the log start offset.
    """

    end_offset: int
    high_watermark: int
    is_lower_bound: bool = False


class RecordsEvent(ReplicaEvent):
    """An observation that names records. Read them as `records`."""

    base_offset: int
    records_: Sequence[str]
    count_: int | None = None
    leader_epoch: Epoch

    @property
    def records(self) -> Sequence[str]:
        """The record ids. Those of a real client's batch are `<name>#0`, `<name>#1` and so on."""
        value = self.value
        return _numbered(value["records"][0], value["count"]) if "count" in value else value["records"]


@lru_cache(maxsize=16)
def _numbered(name: str, count: int) -> tuple[str, ...]:
    return tuple(f"{name}#{index}" for index in range(count))


class LeaderStart(LogPosition, f="leader-start"):
    """A broker became leader.

    `min_isr` is the min.insync.replicas that the leader applies to this partition.
    """

    isr: Sequence[int]
    replicas: Sequence[int]
    epoch_start_offset: int
    min_isr: int | None = None
    leader_epoch: Epoch
    partition_epoch: Epoch


class FollowerStart(LogPosition, f="follower-start"):
    """A broker became follower."""

    leader: int
    leader_epoch: Epoch
    partition_epoch: Epoch


class ReplicaStopped(ReplicaEvent, f="replica-stopped"):
    """A broker dropped a replica.

    The event is also recorded when a broker deletes a log that it has not hosted since its start. `deleted` says
    whether the log was deleted; it is false if the log directory failed.
    """

    deleted: bool
    leader_epoch: Epoch


class LogOpened(LogPosition, f="log-opened"):
    """A broker opened a log.

    That happens after the broker starts, and when it is assigned a new replica. `corrupt_offset` is that of the
    first batch with a wrong checksum that its recovery has not checked. On whole Kafka, `gap_end` is the base offset of
    a segment that begins beyond `end_offset`, because a power loss has taken the tail of the one before it.
    """

    log_start_offset: int
    corrupt_offset: int | None = None
    gap_end: int | None = None


class LogAppend(RecordsEvent, f="log-append"):
    """A broker appended records.

    `records` has the id of each record: the client's value, or a text that describes a record of __consumer_offsets.
    All were written in `leader_epoch`. If `count` is set, `records` has only the name of a real client's batch, which
    holds that many records. `producer` is [producer id, epoch, sequence number]. For a transaction marker, `marker` is
    [COMMIT or ABORT, coordinator epoch]. If a follower has skipped offsets that its leader had compacted away,
    `compacted_by` is that leader; `records` is empty if only its fetch has shown that. With `restored`, a power loss
    has undone the records' removal.
    """

    role: Literal["leader", "follower"] | None = None
    producer: tuple[int, int, int] | None = None
    transactional: bool = False
    marker: tuple[Literal["COMMIT", "ABORT"], int] | None = None
    compacted_by: int | None = None
    restored: bool = False

    @property
    def is_of_transaction(self) -> bool:
        """Whether it is a transactional batch or a marker."""
        return "transactional" in self.value or "marker" in self.value


class LogCompacted(ReplicaEvent, f="log-compacted"):
    """A replica compacted its log.

    `removed` lists the offsets of the records that compaction removed.
    """

    end_offset: int
    removed: Sequence[int]


class LogStart(LogPosition, f="log-start"):
    """A replica raised its log start offset.

    `why` is `time` or `size` for the replica's own retention, `request` for DeleteRecords, `leader` if it adopts its
    leader's log start offset, and `fault` for the fault `retention`. It is `remote` if a leader has found no remote
    segment below the new offset. `age_us` is the age of the newest deleted batch, by the broker's wall clock.
    `kept_bytes` is the size of the remaining log, on disk and in the remote store. Real servers show none of the three.
    On whole Kafka, the log's files give `batch_age_us` and `file_bytes` instead: the age of the newest timestamp in the
    deleted batches by a correct clock, or null if the files had none, and the size of the remaining batches.
    """

    why: Literal["time", "size", "request", "leader", "fault", "pruning", "remote"] = SOME
    log_start_offset: int
    age_us: Measured[int | None] = None
    kept_bytes: Measured[int] = SOME
    batch_age_us: int | None = None
    file_bytes: int = 0
    leader_epoch: Epoch


class LogReset(ReplicaEvent, f="log-reset"):
    """A follower discarded its log, and began again at its leader's log start offset.

    If `segment` is set, the follower rebuilt its state from that remote segment, and its local log began again at
    `local_start_offset`.
    """

    leader: int
    log_start_offset: int
    old_end_offset: int
    segment: str | None = None
    local_start_offset: int = 0
    leader_epoch: Epoch

    @property
    def end_offset(self) -> int:
        """The new log end offset."""
        return max(self.log_start_offset, self.local_start_offset)


class ProducersExpired(ReplicaEvent, f="producers-expired"):
    """A replica forgot idle producers."""

    producer_ids: Sequence[int]


class VerificationExpired(ReplicaEvent, f="verification-expired"):
    """A replica forgot that it had begun to verify a producer's transaction with the coordinator.

    `age_us` is the time since the producer's batch started that verification, by the broker's wall clock.
    """

    producer: int
    age_us: Measured[int]


class StableRead(ReplicaEvent, f="stable-read"):
    """A leader served read_committed.

    `aborted` has [producer id, first offset] for each aborted transaction that the response lists.
    """

    high_watermark: int
    last_stable_offset: int
    from_offset: int = SOME
    end_offset: int | None = None
    aborted: Sequence[tuple[int, int]] = SOME
    leader_epoch: Epoch


class LogTruncate(LogPosition, f="log-truncate"):
    """A broker truncated a log.

    `high_watermark` is the value before the truncation. `leader_epoch` is the replica's current epoch.
    """

    old_end_offset: int
    leader_epoch: Epoch


class HighWatermark(ReplicaEvent, f="high-watermark"):
    """A replica's high watermark moved.

    Only a leader's event has `isr`, `maximal_isr` and `min_isr`. `isr` is the ISR that the controller has committed,
    and `maximal_isr` also includes the pending changes.
    """

    high_watermark: int
    role: Literal["leader", "follower"] | None = None
    isr: Sequence[int] | None = None
    maximal_isr: Sequence[int] | None = None
    min_isr: int | None = None
    leader_epoch: Epoch


class IsrEvent(ReplicaEvent):
    """A leader proposed an ISR, or learned of a committed one. `maximal_isr` includes the pending changes."""

    isr: Sequence[int]
    maximal_isr: Sequence[int]
    leader_epoch: Epoch
    partition_epoch: Epoch


class IsrProposed(IsrEvent, f="isr-proposed"):
    """A leader proposed an ISR.

    `removed` has [member, time] for each member that it leaves out. The time is how long ago that last caught up, by
    the fetches that the leader has processed and by the leader's wall clock. It is 0 if the member's last fetch is at
    the end of the log, and null if it has never caught up. `max_lag_us` is the broker's replica.lag.time.max.ms.
    """

    broker_epochs: Sequence[int | None] | None = None
    removed: Sequence[tuple[int, int | None]] = ()
    max_lag_us: int = SOME


class IsrChanged(IsrEvent, f="isr-changed"):
    """A leader's ISR changed.

    `isr` is the ISR that the controller has committed.
    """

    why: Literal["answer", "metadata", "reverted"]


class CheckedRequest(Observation, section=Section.BROKERS, key="partition or group"):
    """A request whose epochs, or whose group member, differ from those that the broker knows."""

    topic_id: str | None = None
    request: str
    from_: int
    member: str | None = None
    instance: str | None = None
    current_member_of_instance: str | None = None
    controller_epoch: Epoch | None = None
    broker_epoch: Epoch | None = None


class RequestAccepted(CheckedRequest, f="request-accepted"):
    """A broker obeyed a request whose epochs or member are not its own.

    `epochs` has the request's epochs, and the `local_*` fields have the broker's. If the broker obeyed a controller's
    request with old epochs, `changed` lists the effects as [subject, state before, state after]. The subject is a
    partition, whose state is [leader, leader epoch], or the controller, whose state is [controller]. A state may be
    null. If the sender is a static member that was replaced, `member` and `instance` are its ids, and
    `current_member_of_instance` is the member that replaced it.
    """

    changed: Sequence[tuple[str, Any, Any]] | None = None
    local_controller_epoch: int | None = None
    local_broker_epoch: int | None = None
    local_leader_epoch: int | None = None
    local_producer_epoch: int | None = None
    local_generation: int | None = None
    leader_epoch: Epoch | None = None
    producer_epoch: Epoch | None = None
    generation: Epoch | None = None
    coordinator_epoch: Epoch | None = None


class RequestFenced(CheckedRequest, f="request-fenced"):
    """A broker refused a request because of its epochs or member.

    The epochs are the request's, and `error` is the response. The member fields are set if a replaced static member got
    another error than FENCED_INSTANCE_ID.
    """


class ProduceAnswered(RecordsEvent, f="produce-answered"):
    """A broker acknowledged acks=all. With `duplicate`, it took the request for a retry, and appended nothing."""

    end_offset: int
    acks: int = ACKS_ALL
    duplicate: bool = False


class Authorised(KeyedObservation, f="authorised", section=Section.BROKERS, key="type:name"):
    """A broker checked ACLs.

    Requests of super users are not recorded. `metadata_offset` is the offset after the last metadata record that the
    broker had applied.
    """

    principal: str
    operation: str
    allowed: bool
    metadata_offset: int
