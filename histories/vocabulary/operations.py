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


def share_purpose(group: str) -> str:
    """Return the purpose of a share group's polls. Each group has its own, because each has its own start offsets."""
    return f"share-poll {group}"


class KafkaOperation(Operation, section=Section.OPERATIONS):
    """An operation of a Kafka client."""

    #: The number of its hand-written operation, if the header's `asked_entries` has that.
    entry: int | None = None

    @property
    def open_attempts(self) -> int:
        """How many attempts of the operation got no answer, and so can still take effect after this completion.

        Histories of earlier releases lack the count `unanswered`. There, `info` or the flag `repeated` counts as one.
        """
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
    """Sends records.

    `retries` is true if the producer retries without idempotence. `sender` numbers the producers of a client whose
    writes overlap. `ok` adds `base_offset` and `leader_epoch`. If the records went in several batches, it also adds
    `offsets` and `leader_epochs`, with one item for each record. `skew_us` was added to the records' timestamps.
    """

    records: Sequence[str]
    acks: int
    idempotent: bool = False
    retries: bool = False
    sender: int = 0
    skew_us: int = 0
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
    """Polls a consumer for records.

    `ok` adds the `records` of each partition, the name of the `consumer`, and its assigned `partitions`. `unreached`
    lists the partitions whose leader was unknown or did not answer. `advanced` has the new position in each partition
    where the poll has moved on without a record, such as over markers. Only real clients set `instance`.
    A simulated consumer may wait for its `unlisted` topics, which no broker has told it of. One without a rebalance
    listener names its partitions only if it got no record, in `assigned`; another member may have them by then.
    `is_woken` says that `wakeup` has ended the poll of Java's consumer, which keeps the partitions in `paused`
    paused. `lags` has what `currentLag` returned afterwards for each assigned partition.
    """

    group: str | None = None
    instance: str | None = None
    records: Mapping[str, Records] = SOME
    consumer: str | None = None
    partitions: Sequence[str] | None = None
    assigned: Sequence[str] = ()
    unlisted: Sequence[str] = ()
    unreached: Sequence[str] = ()
    advanced: Mapping[str, int] = EMPTY
    busy_us: int = 0
    is_woken: bool = False
    paused: Sequence[str] = ()
    lags: Mapping[str, int | None] = EMPTY


class OffsetWrite(KeyedOperation, key="group"):
    """An operation whose `ok` locates its last record in __consumer_offsets."""

    partition: str | None = None
    record_offset: int = -1
    coordinator_epoch: Epoch = -1


class CommitOffsets(OffsetWrite, f="commit-offsets"):
    """Commits a group's offsets.

    In `ok`, `partition` and `record_offset` locate the commit's last record in __consumer_offsets. For offsets in
    ZooKeeper it has `zxids` instead. If the commit failed for some topics, their entries are in `refused` and not in
    `offsets`.
    """

    offsets: Mapping[str, int] | None = None
    member: str | None = None
    generation: int | None = None
    auto: str | None = None
    asynchronous: bool = False
    refused: Mapping[str, str] = EMPTY
    zxids: Mapping[str, int] | None = None

    @property
    def is_of_outsider(self) -> bool:
        """Whether its sender does not claim to be a member, as with an operator's reset of the offsets."""
        return (self.member, self.generation) == ("", -1)


class OffsetFetch(KeyedOperation, key="group"):
    """An operation that reads a group's committed offsets."""

    partitions: Sequence[str] = ()
    require_stable: bool = True
    offsets: Mapping[str, int] = SOME
    leader_epochs: Mapping[str, int] | None = None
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
    """Reads a group's committed offsets.

    `ok` adds `offsets`, with -1 for a partition that has none. For offsets in ZooKeeper, it also adds the answering
    server's `zxids`. With dual.commit.enabled, `stores` has the offsets from Kafka and from ZooKeeper separately.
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
    """Leaves the group. With `membership`, Java's consumer is closed with that option."""

    membership: Literal["leave", "remain"] | None = None


class DeleteOffsets(OffsetWrite, f="delete-offsets"):
    """Deletes committed offsets."""

    partitions: Sequence[str]


class DescribeGroup(KeyedOperation, f="describe-group", key="group"):
    """Describes a group. `ok` has the partitions of each member, and the ids of the static ones."""

    members: Mapping[str, Sequence[str]] = SOME
    static: Sequence[str] = SOME


class ListGroups(KafkaOperation, f="list-groups"):
    """Lists groups. `ok` has the state of each group that one broker coordinates, or that all do."""

    groups: Mapping[str, str] = SOME
    of_all_brokers: bool = False


class DescribeTransactions(KafkaOperation, f="describe-transactions", key="transactional id"):
    """Reads the state of a transactional id, or of all if it has no key. `ok` has those that exist."""

    states: Mapping[str, str] = SOME


class DeleteRecords(KeyedOperation, f="delete-records", key="partition"):
    """Deletes a partition's records below `offset`, where -1 stands for the high watermark.

    `ok` adds `low_watermark`, the lowest log start offset of the replicas on live brokers.
    """

    offset: int
    low_watermark: int = SOME


class DeleteGroup(OffsetWrite, f="delete-group"):
    """Deletes the group with its offsets."""


class ListOffsets(Read, f="list-offsets", key="partition"):
    """Looks up an offset by time.

    The request has a `timestamp`, such as `latest`, or asks for the first record that is at most `ago_us` old. `ok`
    adds `offset`, which is -1 if there is no such record.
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
    """Creates a topic.

    In `partitions` and `replication_factor`, -1 stands for the broker's default. `ok` adds `topic_id`.
    """

    partitions: int = -1
    replication_factor: int = -1
    configs: Mapping[str, Any] | None = None
    assignments: Sequence[Sequence[int]] | None = None


class CreatePartitions(TopicChange, f="create-partitions"):
    """Adds partitions to a topic. `count` is the new total."""

    count_: int


class DeleteTopic(TopicChange, f="delete-topic"):
    """Deletes a topic. `ok` has `topic_id`."""


class SettingChange(Administration):
    """An operation that sets one value, or deletes it."""

    name: str
    value_: str | None
    repeated: bool = False


class AlterConfig(SettingChange, f="alter-config", key="topic"):
    """Changes a setting of a topic.

    If `as_client` is true, the request is sent as an ordinary client and not as the super user. In `ok`, `repeated` is
    true if an earlier attempt may still take effect.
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
    """Changes a quota or a SCRAM credential of a user or a client id.

    A key with nothing after its colon stands for the default. `name` is the quota's name or the SCRAM mechanism.
    `value` is the quota, the credential's salt, or null to delete it.
    """


class MetadataRead(Administration):
    """An operation that reads a broker's metadata. Its `ok` names the broker and its metadata offset."""

    node_: int = SOME
    offset: int = SOME


class EntriesRead(MetadataRead):
    """An operation that reads the settings or ACLs of one resource."""

    entries: Mapping[str, str] = SOME


class DescribeConfig(EntriesRead, f="describe-config", key="topic"):
    """Reads a topic's settings. `ok` has them in `entries`.

    On real servers, `overrides` names those that the topic has of its own. The others are the broker's defaults.
    """

    overrides: Sequence[str] | None = None


class DescribeClient(EntriesRead, f="describe-client", key="user:name or client:name"):
    """Reads the quotas and credentials of a user or a client id. `ok` has them in `entries`."""


class DescribeAcls(EntriesRead, f="describe-acls", key="type:name"):
    """Reads the ACLs of a resource. `ok` has them in `entries`."""


class AclChange(Administration, key="type:name"):
    """An operation on one ACL."""

    principal: str
    operation: str
    permission: str


class CreateAcl(AclChange, f="create-acl"):
    """Creates an ACL. `ok` may have `created`, which says whether the ACL was new."""

    created: bool | None = None


class DeleteAcl(AclChange, f="delete-acl"):
    """Deletes an ACL.

    `ok` may have `deleted`, which says whether the ACL existed. Its field `repeated` is true if an earlier attempt of
    this request may still take effect.
    """

    deleted: bool | None = None
    repeated: bool = False


class DescribeTopics(MetadataRead, f="describe-topics"):
    """Lists the topics. `ok` has the id of each topic."""

    topics: Mapping[str, str] = SOME


class ElectLeader(TopicChange, f="elect-leader", key="partition"):
    """Requests the election of a partition's leader. `ok` adds `topic_id`."""

    election_type: str = ""
    leader: int | None = None


class UnregisterBroker(Administration, f="unregister-broker", key="node id"):
    """Removes a broker's registration. KRaft only."""


class UpdateFeature(Administration, f="update-feature", key="feature"):
    """A step of a procedure asks for the level `value` of a feature. `name` is `upgrade` or `downgrade`."""

    name: str = ""
    value_: str = ""


class AddController(Administration, f="add-controller", key="node id"):
    """Adds a voter to the quorum. KRaft only. `directory` is the id of its log directory.

    On whole Kafka, `describe_first` is false if the client has not asked its broker for the quorum first.
    """

    directory: Any = None
    describe_first: bool | None = None


class RemoveController(Administration, f="remove-controller", key="node id"):
    """Removes a voter from the quorum. Its fields are those of add-controller."""

    directory: Any = None
    describe_first: bool | None = None


class Reassign(TopicChange, f="reassign", key="partition"):
    """Moves a partition to other replicas. `ok` adds `topic_id`."""

    replicas: Sequence[int] | None = None


class FinalRead(Read, f="final-read", key="partition"):
    """Reads a whole partition after the heal.

    If `isolation_level` is set, `ok` also has the high watermark (`end_offset`) and the last stable offset
    (`stable_offset`). On real brokers, `value_bytes` is the total size of the records' values, and the records below
    `local_start_offset` came from tiered storage.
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
    """Starts a transactional producer. `producer` is a unique name for that producer object."""

    timeout_us: int


class Txn(TransactionalOperation, f="txn"):
    """Runs one transaction. `ok` means committed.

    Every completion, whatever its type, says what the transaction did. `sends` has [partition, record id, offset] for
    each record, and `unsent` lists the records that the client itself refused. `polls` has the records of each poll,
    and `offsets` the consumer offsets that were sent. `inputs` maps each output record to the [partition, offset] of
    its input. `end` and `end_us` say how and when the application first asked to end the transaction. `poll_error`
    is the error with which a poll has ended Java's consumer.
    """

    group: str | None = None
    isolation_level: str | None = None
    transform: bool = False
    sends: Sequence[tuple[str, str, int | None]] = SOME
    unsent: Sequence[str] = ()
    polls: Sequence[Mapping[str, Records]] = ()
    offsets: Mapping[str, int] = EMPTY
    inputs: Mapping[str, tuple[str, int]] = EMPTY
    poll_error: str | None = None
    end: Literal["commit", "abort"] | None = None
    end_us: int | None = None
