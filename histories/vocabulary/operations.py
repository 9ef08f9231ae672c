"""The operations of Kafka's clients: events of type `invoke`, `ok`, `fail` and `info`."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal

from fencepost.histories.event import INFO
from fencepost.histories.vocabulary.declaration import (
    EMPTY,
    SOME,
    Epoch,
    Operation,
    Section,
)

#: What hand-written operations are meant to test, in the header's `asked_operations`.
PURPOSES = PRODUCE, SEND, COMMIT, PIPELINE, POLL = "produce", "send", "commit", "pipeline", "poll"
READ_COMMITTED = "read_committed"
#: The offset and the id of each record.
Records = Sequence[tuple[int, str]]


class KafkaOperation(Operation, section=Section.OPERATIONS):
    """An operation of a Kafka client."""

    @property
    def open_attempts(self) -> int:
        """How many attempts can take effect after this completion. Earlier releases have only `repeated`."""
        value = self.value or {}
        return int(value.get("unanswered", 1 if self.type == INFO or value.get("repeated") else 0))

    @property
    def may_act_later(self) -> bool:
        """Whether an attempt can take effect after this completion."""
        return self.open_attempts > 0


class KeyedOperation(KafkaOperation):
    """An operation on a partition, a group or another named subject."""

    key: str


class Read(KafkaOperation):
    """An operation that has an isolation level."""

    isolation_level: str | None = None


class Produce(KeyedOperation, f="produce", key="partition"):
    """Sends records. retries is set if it is retried without idempotence.

    `ok` adds base_offset and the epoch; for several batches also offsets and leader_epochs, one per record.
    """

    records: Sequence[str]
    acks: int
    idempotent: bool = False
    retries: bool = False
    unanswered: int = 0
    base_offset: int | None = None
    offsets: Sequence[int] | None = None
    leader_epochs: Sequence[int] = SOME
    leader_epoch: Epoch = -1

    def offset_at(self, place: int) -> int | None:
        """Return the offset of the record at this place in `records`; None with acks=0."""
        if self.offsets is not None:
            return self.offsets[place]
        return None if self.base_offset is None else self.base_offset + place


class Poll(Read, f="poll"):
    """Real clients have an instance. `ok` adds the records of each partition, the consumer and its partitions.

    unreached has those whose leader was unknown or did not answer.
    """

    group: str | None = None
    instance: str | None = None
    records: Mapping[str, Records] = SOME
    consumer: str | None = None
    partitions: Sequence[str] | None = None
    unreached: Sequence[str] = ()
    busy_us: int = 0


class OffsetWrite(KeyedOperation, key="group"):
    """An operation whose `ok` locates its last record in __consumer_offsets."""

    partition: str | None = None
    record_offset: int = -1
    coordinator_epoch: Epoch = -1


class CommitOffsets(OffsetWrite, f="commit-offsets"):
    """Commits a group's offsets. `ok` locates the last record in __consumer_offsets, or has ZooKeeper's zxids. Failed
    topics move to refused.
    """

    offsets: Mapping[str, int] | None = None
    member: str | None = None
    generation: int | None = None
    auto: str | None = None
    refused: Mapping[str, str] = EMPTY
    zxids: Mapping[str, int] | None = None


class OffsetFetch(KeyedOperation, key="group"):
    """An operation that reads a group's committed offsets."""

    partitions: Sequence[str] = SOME
    require_stable: bool = True
    offsets: Mapping[str, int] = SOME
    zxids: Mapping[str, int] | None = None
    stores: Mapping[str, Mapping[str, int]] | None = None
    coordinator_epoch: Epoch = -1

    @property
    def is_from_coordinator(self) -> bool:
        """Whether a group coordinator responded, alone or together with ZooKeeper."""
        return self.zxids is None or bool(self.stores)

    def offsets_in(self, store: str) -> Mapping[str, int]:
        """Return the offsets that came from that store. Without dual commit there is only one."""
        return (self.stores or {}).get(store, self.offsets)


class FetchOffsets(OffsetFetch, f="fetch-offsets"):
    """Reads a group's committed offsets. `ok` adds offsets, -1 for none. In ZooKeeper also the server's zxids; with
    dual commit, both stores.
    """


class Subscribe(KeyedOperation, f="subscribe", key="group"):
    """Subscribes a consumer to topics. `ok` adds the assignment."""

    topics: Sequence[str]
    unanswered: int = 0
    assignment: Sequence[str] | None = None
    member: str | None = None
    consumer: str | None = None
    generation: Epoch = -1


class Unsubscribe(KeyedOperation, f="unsubscribe", key="group"):
    """Leaves the group."""


class DeleteOffsets(OffsetWrite, f="delete-offsets"):
    """Deletes committed offsets."""

    partitions: Sequence[str]


class DescribeGroup(KeyedOperation, f="describe-group", key="group"):
    """Describes a group. `ok` has the partitions of each member, and the ids of the static ones."""

    members: Mapping[str, Sequence[str]] = SOME
    static: Sequence[str] = SOME


class ListGroups(KafkaOperation, f="list-groups"):
    """Lists groups. `ok` has the state of each group that one broker coordinates."""

    groups: Mapping[str, str] = SOME


class DeleteRecords(KeyedOperation, f="delete-records", key="partition"):
    """Deletes a partition's records below an offset. offset -1 is the high watermark. `ok` adds the lowest log start
    offset of the replicas on live brokers.
    """

    offset: int
    low_watermark: int = SOME


class DeleteGroup(OffsetWrite, f="delete-group"):
    """Deletes the group with its offsets."""


class ListOffsets(Read, f="list-offsets", key="partition"):
    """Looks up an offset by time. `ok` has the offset of timestamp, or of the first record that is at most ago_us old;
    -1 if there is none.
    """

    key: str
    timestamp: str = "latest"
    ago_us: int | None = None
    offset: int = SOME
    leader_epoch: Epoch = SOME


class Administration(KeyedOperation):
    """An operation of an administrator."""

    quiet: str | None = None
    unanswered: int = 0


class TopicChange(Administration, key="topic"):
    """An operation whose `ok` names the topic that it changed."""

    topic_id: str | None = None


class CreateTopic(TopicChange, f="create-topic"):
    """Creates a topic. `ok` adds topic_id. -1 stands for the broker's default."""

    partitions: int = -1
    replication_factor: int = -1
    configs: Mapping[str, Any] | None = None
    assignments: Sequence[Sequence[int]] | None = None


class CreatePartitions(TopicChange, f="create-partitions"):
    """Adds partitions to a topic. count is the new total."""

    count_: int


class DeleteTopic(TopicChange, f="delete-topic"):
    """Deletes a topic. `ok` has topic_id."""


class SettingChange(Administration):
    """An operation that sets one value, or deletes it."""

    name: str
    value_: str | None
    repeated: bool = False


class AlterConfig(SettingChange, f="alter-config", key="topic"):
    """Changes a setting. `ok` adds repeated if an earlier attempt may still take effect. as_client: it is not sent as
    the super user.
    """

    as_client: bool = False


#: The key of `alter-broker-config` for the dynamic default of the cluster.
ALL_BROKERS = "default"


class AlterBrokerConfig(KeyedOperation, f="alter-broker-config", key="broker id or default"):
    """Changes a dynamic setting of one broker, or the default of all. A value of null deletes it."""

    name: str
    value_: str | None
    unanswered: int = 0


class AlterClient(SettingChange, f="alter-client", key="user:name or client:name"):
    """A key without a name is the default. name is a quota or SCRAM mechanism; value is the quota, a salt or null."""


class MetadataRead(Administration):
    """An operation that reads a broker's metadata. Its `ok` names the broker and its metadata offset."""

    node_: int = SOME
    offset: int = SOME


class EntriesRead(MetadataRead):
    """An operation that reads the settings or ACLs of one resource."""

    entries: Mapping[str, str] = SOME


class DescribeConfig(EntriesRead, f="describe-config", key="topic"):
    """Reads settings. `ok` has the entries."""


class DescribeClient(EntriesRead, f="describe-client", key="user:name or client:name"):
    """Reads what is configured for a client. `ok` has the entries."""


class DescribeAcls(EntriesRead, f="describe-acls", key="type:name"):
    """Reads ACLs. `ok` has the entries."""


class AclChange(Administration, key="type:name"):
    """An operation on one ACL."""

    principal: str
    operation: str
    permission: str


class CreateAcl(AclChange, f="create-acl"):
    """Creates an ACL. `ok` may say whether the ACL was new."""

    created: bool | None = None


class DeleteAcl(AclChange, f="delete-acl"):
    """Deletes an ACL. `ok` may say whether the ACL existed. It adds repeated if an earlier attempt may still take
    effect.
    """

    deleted: bool | None = None
    repeated: bool = False


class DescribeTopics(MetadataRead, f="describe-topics"):
    """Lists the topics. `ok` has the id of each topic."""

    topics: Mapping[str, str] = SOME


class ElectLeader(TopicChange, f="elect-leader", key="partition"):
    """Requests the election of a partition's leader. `ok` adds topic_id."""

    election_type: str = ""
    leader: int | None = None


class UnregisterBroker(Administration, f="unregister-broker", key="node id"):
    """Removes a broker's registration. KRaft only."""


class AddController(Administration, f="add-controller", key="node id"):
    """Adds a voter to the quorum. KRaft only. directory is the id of its log directory."""

    directory: Any = None


class RemoveController(Administration, f="remove-controller", key="node id"):
    """Removes a voter from the quorum. Its fields are those of add-controller."""

    directory: Any = None


class Reassign(TopicChange, f="reassign", key="partition"):
    """Moves a partition to other replicas. `ok` adds topic_id."""

    replicas: Sequence[int] | None = None


class FinalRead(Read, f="final-read", key="partition"):
    """Reads all of it after the heal. With isolation_level, `ok` also has end_offset and stable_offset.

    On real brokers, value_bytes is the size of all values, and the records below local_start_offset came from tiered
    storage.
    """

    key: str
    records: Records = SOME
    log_start_offset: int | None = None
    topic_id: str | None = None
    end_offset: int | None = None
    stable_offset: int | None = None
    value_bytes: int | None = None
    local_start_offset: int = 0

    @property
    def remote_records(self) -> int:
        """How many of its records a real broker has read from tiered storage."""
        return sum(offset < self.local_start_offset for offset, _ in self.records)


class FinalOffsets(OffsetFetch, f="final-offsets"):
    """Reads a group's committed offsets after the faults have ended. Its fields are those of fetch-offsets."""


class TransactionalOperation(KeyedOperation, key="transactional id"):
    """An operation of a transactional producer."""

    producer: str
    fatal: bool = False
    producer_id: Epoch = -1
    producer_epoch: Epoch = -1
    transaction_version: Epoch = 0


class InitTransactions(TransactionalOperation, f="init-transactions"):
    """Starts a transactional producer. producer is a unique name."""

    timeout_us: int


class Txn(TransactionalOperation, f="txn"):
    """Runs one transaction. `ok` means committed.

    Every completion adds sends (partition, id and offset), the unsent records that the client refused, the records of
    each poll, the offsets, the partition and offset of each output's input, and how and when the application first
    asked to end it.
    """

    group: str | None = None
    isolation_level: str | None = None
    transform: bool = False
    sends: Sequence[tuple[str, str, int | None]] = SOME
    unsent: Sequence[str] = ()
    polls: Sequence[Mapping[str, Records]] = ()
    offsets: Mapping[str, int] = EMPTY
    inputs: Mapping[str, tuple[str, int]] = EMPTY
    end: Literal["commit", "abort"] | None = None
    end_us: int | None = None
