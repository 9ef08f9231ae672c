"""The observations of group and transaction coordinators, and of consumers."""

from collections.abc import Mapping, Sequence
from typing import Literal, NotRequired, TypedDict

from fencepost.histories.partition_names import split_partition
from fencepost.histories.vocabulary.declaration import (
    EMPTY,
    SOME,
    Epoch,
    KeyedObservation,
    Measured,
    Section,
)

#: The stores of consumer offsets.
KAFKA, ZOOKEEPER = "kafka", "zookeeper"
#: The member epochs with which a member of the consumer protocol joins, leaves, and leaves to return.
JOIN_EPOCH, LEAVE_EPOCH, STATIC_LEAVE_EPOCH = 0, -1, -2


class CoordinatorEvent(KeyedObservation, section=Section.GROUPS, key="partition"):
    """An observation of a coordinator about one partition of its topic."""

    coordinator_epoch: Epoch


class GroupEvent(CoordinatorEvent, key="group"):
    """An observation of a coordinator about one group."""


class CoordinatorLoading(CoordinatorEvent, f="coordinator-loading"):
    """A coordinator began to load its groups."""


class CoordinatorLoaded(CoordinatorEvent, f="coordinator-loaded"):
    """A coordinator loaded its groups.

    `loaded_to` is an offset. On whole Kafka, the event precedes the coordinator's first write or real answer.
    """

    loaded_to: Measured[int]
    log_end_offset: Measured[int]


class CoordinatorUnloaded(CoordinatorEvent, f="coordinator-unloaded"):
    """A coordinator dropped the groups."""


class Tombstone(GroupEvent):
    """A committed offset expired or was deleted."""

    of: str | None
    partition: str
    record_offset: int
    batched_us: int | None = None

    @property
    def decided_us(self) -> int:
        """When the coordinator validated it."""
        return self.time_us if self.batched_us is None else self.batched_us


class OffsetExpired(Tombstone, f="offset-expired"):
    """A committed offset expired.

    That happens after offsets.retention.minutes. `of` is the partition for which the offset was committed. `partition`
    and `record_offset` locate the tombstone in __consumer_offsets. `of` is null for an empty group that has no offsets
    left. `batched_us` is the time of the decision, if the record has waited in a batch since then.
    """


class OffsetDeleted(Tombstone, f="offset-deleted"):
    """A committed offset was deleted. Its fields are those of offset-expired.

    `of` is null if the tombstone deletes the group itself.
    """

    why: Literal["topic", "offsets", "group"]


class GroupGeneration(GroupEvent, f="group-generation"):
    """A group completed a join.

    `members` maps each member id to its group.instance.id, or to null. Only these members may commit. `replaced` lists
    the members that are no longer in the group.
    """

    members: Mapping[str, str | None]
    leader: str | None
    replaced: Sequence[str] = ()
    generation: Epoch


class GroupAssignment(GroupEvent, f="group-assignment"):
    """A group's leader assigned the partitions."""

    assignment: Mapping[str, Sequence[str]]
    generation: Epoch


class GroupMemberRemoved(GroupEvent, f="group-member-removed"):
    """A member was removed.

    `undone` means that it had replaced the static member `restored`, which is back because that write has failed.
    """

    member: str
    instance: str | None
    why: Literal["left", "session-timeout", "rebalance-timeout", "replaced", "undone"]
    restored: str | None = None
    generation: Epoch

    @property
    def is_exchange(self) -> bool:
        """Whether another member with the same instance id has taken its place."""
        return self.why in ("replaced", "undone")


class GroupMemberExpired(KeyedObservation, f="group-member-expired", section=Section.GROUPS, key="group"):
    """A member's timer expired."""

    member: str
    timer: Literal["session", "rebalance"]
    waited_us: Measured[int]
    timeout_us: int
    partition: str


class GroupHeartbeats(KeyedObservation, f="group-heartbeats", section=Section.GROUPS, key="group"):
    """A consumer began or ceased heartbeats."""

    member: str
    sending: bool


class GroupMember(TypedDict):
    """A member of a group of the consumer protocol. With `awaits_matches`, `topics` lacks those of its regex."""

    epoch: int
    previous_epoch: int
    state: str
    protocol: str
    instance: str | None
    topics: Sequence[str]
    target: Sequence[str]
    assigned: Sequence[str]
    revoking: Sequence[str]
    awaits_matches: NotRequired[bool]


class ConsumerGroupChanged(GroupEvent, f="consumer-group-changed"):
    """A coordinator wrote or loaded a group of the consumer protocol.

    The event has the state of the whole group. `topics` maps each topic to [topic id, partition count], and `held` maps
    each partition to the member that holds it. Partitions are named by topic id and index, such as `orders@1f-0`. If
    `why` is `undo`, the log has refused a batch, and the coordinator has taken back the changes in it. It is
    `undone creation` if the group was new or upgraded in that batch.
    On whole Kafka the event is a replay of the log, `why` is `write` for most changes, and `held` is null.
    """

    why: str
    member: str | None
    state: str
    partition: str
    topics: Mapping[str, tuple[str, int]]
    members: Mapping[str, GroupMember]
    held: Mapping[str, str] | None
    group_epoch: Epoch
    assignment_epoch: Epoch

    @property
    def is_dropped(self) -> bool:
        """Whether the group is no longer a consumer group."""
        return self.why in ("downgrade", "deletion", "undone creation")

    def by_id(self, partition: str) -> str:
        """Return the name that this event has for a partition such as `orders-0`."""
        topic, index = split_partition(partition)
        return f"{self.topics[topic][0]}-{index}" if topic in self.topics else partition


class MemberEpochSent(GroupEvent, f="member-epoch-sent"):
    """A coordinator sent a member a new epoch or assignment."""

    member: str
    partition: str
    end_offset: int
    member_epoch: Epoch


class MemberRefused(GroupEvent, f="member-refused"):
    """A coordinator refused a heartbeat of the consumer protocol."""

    member: str
    instance: str | None
    owned: Sequence[str] | None
    from_: int
    member_epoch: Epoch
    current_member_epoch: Epoch


class Exchange(KeyedObservation):
    """A request to a coordinator or its response, as the broker's listener saw it.

    `request` numbers the requests that the broker's process has received. A response has its request's number.
    """

    request: int


class GroupRequest(Exchange, f="group-request", section=Section.GROUPS, key="group"):
    """A broker received a request of a group's member, or one to delete its offsets.

    In the consumer protocol, `generation` is the member epoch. `assignment` is what a SyncGroup proposes, and
    `protocols` lists the assignors of a JoinGroup. `attached` has the leader epoch and the CRC-32 of the metadata for
    each offset that has either. A field that the request lacks is left out. `sequence` numbers the requests of a
    simulated member.
    """

    api: Literal[
        "join",
        "sync",
        "heartbeat",
        "leave",
        "consumer-heartbeat",
        "commit",
        "txn-commit",
        "delete-offsets",
        "delete-group",
    ]
    member: str
    instance: str | None
    generation: int = -1
    topics: Sequence[str] | None = None
    protocols: Sequence[str] | None = None
    assignor: str | None = None
    regex: str | None = None
    owned: Sequence[str] | None = None
    session_timeout_us: int | None = None
    rebalance_timeout_us: int | None = None
    assignment: Mapping[str, Sequence[str]] = EMPTY
    offsets: Mapping[str, int] = EMPTY
    attached: Mapping[str, Sequence[int]] = EMPTY
    retention_us: int | None = None
    sequence: int | None = None

    @property
    def is_deletion(self) -> bool:
        """Whether it deletes offsets or the group. Such a request has no member."""
        return self.api in ("delete-offsets", "delete-group")

    @property
    def is_leave(self) -> bool:
        """Whether its member leaves the group, for good or as a static member."""
        return self.api == "leave" or (self.api == "consumer-heartbeat" and self.generation < JOIN_EPOCH)


class GroupResponse(Exchange, f="group-response", section=Section.GROUPS, key="group"):
    """A broker answered a group-request.

    The error DISCARDED means that a later request replaced this one. `subscriptions` has the topics of each member,
    which only the group's leader is sent. `partial` is true if some offsets of a commit were refused, and
    `refused` has their topics or their partitions.
    """

    member: str | None = None
    generation: int = -1
    leader: str = ""
    subscriptions: Mapping[str, Sequence[str]] = EMPTY
    assignment: Sequence[str] | None = None
    partial: bool = False
    refused: Sequence[str] | None = None


class ConsumerEvent(KeyedObservation, section=Section.GROUPS, key="group"):
    """An observation of a consumer."""

    consumer: str
    member: str


class ConsumerState(ConsumerEvent, f="consumer-state"):
    """A consumer's membership changed.

    With `by_regex`, it subscribes with a regular expression that matches `topics`. With `by_pattern`, Java's consumer
    matches that itself. It is `joining` only after it has lost its partitions, and never `leaving`.
    """

    protocol: str
    topics: Sequence[str]
    state: Literal["subscribed", "joining", "joined", "leaving", "left", "closed"]
    by_regex: bool | None = None
    by_pattern: bool = False


class ConsumerRebalanced(ConsumerEvent, f="consumer-rebalanced"):
    """A consumer gained or gave up partitions.

    `consumer` names one consumer object. For a revocation, `committed` says whether the consumer's commit of its
    positions succeeded.
    """

    how: Literal["assigned", "revoked", "lost"]
    partitions: Sequence[str]
    topic_ids: Mapping[str, str] = EMPTY
    committed: bool | None = None
    generation: Epoch = -1


class ConsumerSought(ConsumerEvent, f="consumer-sought"):
    """At the start of a poll, Java's consumer moved its position in a partition from `former` to `offset`."""

    partition: str
    where: Literal["beginning", "end", "back"]
    former: int
    offset: int


class OffsetsAccepted(KeyedObservation, section=Section.GROUPS, key="group"):
    """A coordinator or ZooKeeper has written a group's offsets, inside a transaction or not."""

    offsets: Mapping[str, int]
    attached: Mapping[str, Sequence[int]] = EMPTY
    member: str | None = None
    instance: str | None = None
    current_member_of_instance: str | None = None
    record_offsets: Mapping[str, int] | None = None
    partition: str = ""
    protocol: str | None = None
    store: str = KAFKA
    batched_us: int | None = None
    generation: Epoch = -1
    current_generation: Epoch | None = None
    coordinator_epoch: Epoch = -1

    @property
    def decided_us(self) -> int:
        """When the coordinator validated it."""
        return self.time_us if self.batched_us is None else self.batched_us


class OffsetCommitAccepted(OffsetsAccepted, f="offset-commit-accepted"):
    """An offset commit was appended.

    `partition` is the group's partition of __consumer_offsets. `record_offsets` maps each consumed partition to the
    offset of its commit record there. If `protocol` is `consumer`, `generation` is a member epoch. If `store` is
    `zookeeper`, the ensemble committed the offsets, and the only other fields are `offsets`, `session` and `zxid`.
    `batched_us` is as in offset-expired. On whole Kafka, `member` is null unless the open requests show it.
    """

    session: int = SOME
    zxid: int = SOME


class OffsetsServed(GroupEvent, f="offsets-served"):
    """Whole Kafka: a coordinator answered an OffsetFetch of any client.

    `offsets` has -1 for a partition without one. The request was read before the event with the index `asked_before`.
    """

    partition: str
    offsets: Mapping[str, int]
    leader_epochs: Mapping[str, int]
    require_stable: bool
    asked_before: int


class OffsetCommitRefused(GroupEvent, f="offset-commit-refused"):
    """An offset commit was refused."""

    member: str
    instance: str | None
    generation: Epoch
    current_generation: Epoch


class PartitionOwned(KeyedObservation, f="partition-owned", section=Section.GROUPS, key="group"):
    """A consumer before 0.9 claimed or released a partition.

    `owner` is the consumer id, or null for a release. `session` is the ZooKeeper session that made the change.
    """

    partition: str
    owner: str | None
    session: int
    zxid: int


class TxnStateWritten(CoordinatorEvent, f="txn-state-written", section=Section.TRANSACTIONS, key="transactional id"):
    """A coordinator appended a state."""

    state: str
    partitions: Sequence[str]
    why: Literal["init", "bump", "add", "end", "fence", "timeout", "markers", "expired"]
    timeout_us: int
    partition: str
    record_offset: int
    producer_id: Epoch
    producer_epoch: Epoch
    transaction_version: Epoch


class BatchRedirected(KeyedObservation, f="batch-redirected", section=Section.TRANSACTIONS, key="partition"):
    """A transactional producer sent a batch to another broker than an earlier batch that has not ended.

    `record` is the id of the first record in the redirected batch.
    """

    record: str


class TxnRequest(Exchange, f="txn-request", section=Section.TRANSACTIONS, key="transactional id"):
    """A broker received a request for a transaction coordinator.

    `producer` is the sender's [producer id, epoch], or [-1, -1] if it has none. For AddOffsetsToTxn, `api` is `add` and
    `group` is set. `version` is the version of the transaction protocol.
    """

    api: Literal["init", "add", "verify", "commit", "abort"]
    producer: tuple[int, int]
    timeout_us: int = SOME
    partitions: Sequence[str] = ()
    group: str | None = None
    version: int = SOME


class TxnResponse(Exchange, f="txn-response", section=Section.TRANSACTIONS, key="transactional id"):
    """A broker answered a txn-request.

    `producer` is the [producer id, epoch] that the response gives to the producer.
    """

    producer: tuple[int, int] = SOME


class TxnDescribed(CoordinatorEvent, f="txn-described", section=Section.TRANSACTIONS, key="transactional id"):
    """Whole Kafka: a coordinator answered DescribeTransactions."""

    state: str
    partitions: Sequence[str]
    producer_id: Epoch
    producer_epoch: Epoch


class TxnCoordinatorLoaded(CoordinatorEvent, f="txn-coordinator-loaded", section=Section.TRANSACTIONS):
    """A transaction coordinator loaded its log. Its fields are those of coordinator-loaded."""

    loaded_to: Measured[int]
    log_end_offset: Measured[int]


class TxnCoordinatorUnloaded(CoordinatorEvent, f="txn-coordinator-unloaded", section=Section.TRANSACTIONS):
    """A transaction coordinator dropped its state. Its fields are those of coordinator-unloaded."""


class TxnOffsetsAccepted(OffsetsAccepted, f="txn-offsets-accepted", section=Section.TRANSACTIONS):
    """A group coordinator accepted a transaction's offsets. Its fields are those of offset-commit-accepted.

    `producer` is the transaction's [producer id, epoch].
    """

    producer: tuple[int, int]
