"""The events of share groups (KIP-932), whose members take single records of a partition under a timed lock."""

from collections.abc import Mapping, Sequence
from typing import Literal

from fencepost.histories.vocabulary.declaration import EMPTY, SOME, Epoch, KeyedObservation, Measured, Section
from fencepost.histories.vocabulary.operations import KeyedOperation

#: What a member can say about a record that it holds. A gap is an offset without a record.
ACKNOWLEDGEMENTS = GAP, ACCEPT, RELEASE, REJECT, RENEW = "gap", "accept", "release", "reject", "renew"


class AlterGroupConfig(KeyedOperation, f="alter-group-config", key="group"):
    """Changes one of the group's own settings. A value of null deletes it."""

    name: str
    value_: str | None
    unanswered: int = 0


class SharePoll(KeyedOperation, f="share-poll", key="share group"):
    """Polls as a member of a share group.

    `ok` adds `records`, with [offset, record id, delivery count] for each record. `final` marks a poll that consumes
    the group's remaining records after the faults.
    """

    consumer: str
    topics: Sequence[str]
    final: bool = False
    records: Mapping[str, Sequence[tuple[int, str, int]]] = SOME


class ShareAcknowledge(KeyedOperation, f="share-acknowledge", key="share group"):
    """Accepts, releases, rejects or renews offsets. `ok` adds the errors of the partitions that are not confirmed."""

    consumer: str
    offsets: Mapping[str, Sequence[tuple[int, str]]]
    errors: Mapping[str, str] = EMPTY
    asynchronous: bool = False


class ShareClose(KeyedOperation, f="share-close", key="share group"):
    """Closes the consumer's sessions, and leaves the group. With `crash`, it only drops its connections."""

    consumer: str
    crash: bool = False


class AlterShareOffsets(KeyedOperation, f="alter-share-offsets", key="share group"):
    """Moves the start offsets of a topic's partitions. An offset of null deletes the group's state of the topic.

    On whole Kafka, `ok` adds how many partitions it has `changed`.
    """

    topic: str
    offset: int | None
    changed: int | None = None
    unanswered: int = 0


class ShareEvent(KeyedObservation, section=Section.SHARE_GROUPS, key="share group"):
    """An observation about share groups."""


class ShareGroupChanged(ShareEvent, f="share-group-changed"):
    """The coordinator wrote a change of a share group.

    `topics` and `targets` have each member's subscription and target assignment. `assignment` is the current assignment
    of `member`. Partitions are named by topic id and index.
    """

    why: Literal["heartbeat", "leave", "session", "initialized", "offsets", "deletion"]
    member: str | None
    topics: Mapping[str, Sequence[str]]
    targets: Mapping[str, Sequence[str]]
    assignable: Sequence[str]
    assignment: Sequence[str] = ()
    group_epoch: Epoch
    assignment_epoch: Epoch


class ShareInitializing(ShareEvent, f="share-initializing"):
    """The group coordinator asked the share coordinator to initialise the state of partitions.

    `added` is true if the group already has other partitions of that topic.
    """

    topic_id: str
    partitions: Sequence[int]
    added: bool
    state_epoch: Epoch


class ShareSessionEnded(ShareEvent, f="share-session-ended"):
    """A member closed its share session at this broker, or its connection.

    `partitions` lists the session's partitions, named by topic id and index.
    """

    member: str
    partitions: Sequence[str] | None = None


class ShareHeartbeatDelayed(ShareEvent, f="share-heartbeat-delayed"):
    """Whole Kafka: a client has waited for at least a second for the response to the heartbeat of `sent_us`."""

    sent_us: int
    is_joining: bool


class ShareFetched(ShareEvent, f="share-fetched", key="partition"):
    """A real broker answered a client's ShareFetch with locked records.

    `asked` is the index that the next event had when the broker read the request. `ranges` has [first offset, last
    offset, delivery count] for each range of records. `state_log` is the partition of __share_group_state that stores
    the group's state of this partition.
    """

    group: str
    state_log: str
    client: int
    asked: int
    ranges: Sequence[tuple[int, int, int]]


class ShareLeaderEvent(ShareEvent, key="partition"):
    """An event of a share-partition at its leader.

    The leader loads the share-partition's state from the share coordinator, and may do so again later. `loading` is the
    number of the load that the event belongs to. In subclasses, each item of `ranges` begins with its first and last
    offset.
    """

    group: str
    topic_id: str
    loading: int
    start_offset: int
    log_start_offset: Measured[int]
    leader_epoch: Epoch
    state_epoch: Epoch


class ShareLoading(ShareLeaderEvent, f="share-loading"):
    """A partition's leader asked the share coordinator for a share group's state.

    `loading` numbers these requests within the broker's process. Later events about that state repeat the number.
    """


#: The first and the last offset, whether they are finished, and their delivery count.
StoredRanges = Sequence[tuple[int, int, bool, int]]


class ShareLoaded(ShareLeaderEvent, f="share-loaded"):
    """A partition's leader got a share group's state.

    `ranges` has [first offset, last offset, whether finished, delivery count] for each range of records. `reset` is set
    if no start offset was stored, so that share.auto.offset.reset decided it.
    """

    start_offset: Measured[int]
    reset: str | None
    ranges: StoredRanges


class ShareUnloaded(ShareLeaderEvent, f="share-unloaded"):
    """A partition's leader forgot a share group's state and its locks. `error` says why."""


class ShareLockEvent(ShareLeaderEvent):
    """An event with the group's limit of deliveries and its lock duration, as the leader knows them."""

    member: str
    limit: int
    lock_us: int


class ShareAcquired(ShareLockEvent, f="share-acquired"):
    """A partition's leader locked records for a member of a share group.

    `ranges` has [first offset, last offset, delivery count] for each range of records.
    """

    ranges: Sequence[tuple[int, int, int]]
    read_committed: bool


class ShareAcknowledging(ShareLockEvent, f="share-acknowledging"):
    """A partition's leader took a member's acknowledgements, and began to write them. Those below the start offset are
    left out.
    """

    ranges: Sequence[tuple[int, int, str]]


class ShareAcknowledged(ShareLeaderEvent, f="share-acknowledged"):
    """A partition's leader confirmed acknowledgements, or with `error` gave up on their write."""

    member: str
    ranges: Sequence[tuple[int, int, str]]


class ShareReleased(ShareLeaderEvent, f="share-released"):
    """A partition's leader archived records or made them available again, without an acknowledgement.

    `ranges` has [first offset, last offset, whether archived] for each range of records.
    """

    why: Literal["expiry", "session", "no record"]
    ranges: Sequence[tuple[int, int, bool]]
    limit: int


class ShareDrained(ShareLeaderEvent, f="share-drained"):
    """A share group's fetch found no available record.

    `end_offset` is the offset up to which the group may read.
    """

    end_offset: Measured[int]


#: The state epoch, the leader epoch, the start offset and the ranges of a share-partition.
StoredState = tuple[int, int, int, StoredRanges]


class ShareCoordinatorEvent(ShareEvent, key="partition of __share_group_state"):
    """An event of a share coordinator, with the end of its log and the leader epoch of the last record."""

    end_offset: int
    last_epoch: int
    coordinator_epoch: Epoch


class ShareStatesLoaded(ShareCoordinatorEvent, f="share-states-loaded"):
    """The share coordinator replayed its log. Each state has a state epoch, leader epoch, start offset and ranges."""

    states: Mapping[str, StoredState]


class ShareStateChanged(ShareCoordinatorEvent, f="share-state-changed"):
    """A share coordinator changed or deleted the state of `group:topic id:partition`, or wrote a snapshot of it."""

    share_partition: str
    why: Literal["initialize", "reset", "read", "write", "delete", "snapshot"]
    state: StoredState | None
    snapshot_offset: int


class ShareStatesPruning(ShareCoordinatorEvent, f="share-states-pruning"):
    """A share coordinator will delete the start of its log, once all that it has written is committed.

    `needed_offset` is the first offset that it keeps.
    """

    needed_offset: int
