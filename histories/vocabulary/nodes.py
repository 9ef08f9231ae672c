"""The observations of processes and disks, and those that only real clusters and applications have."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal

from fencepost.histories.vocabulary.declaration import (
    SOME,
    Declared,
    Epoch,
    KeyedObservation,
    Observation,
    Section,
)


class NodeStarted(Observation, f="node-started", section=Section.PROCESSES):
    """A process started."""

    incarnation: Epoch = SOME


class NodeStopped(Observation, f="node-stopped", section=Section.PROCESSES):
    """A process ended.

    If a real server exited without being asked to, `exit_code` is its exit code (negative for a signal), and `log_tail`
    has the last lines of its log.
    """

    how: Literal["kill", "shutdown", "power-loss"]
    exit_code: int | None = None
    log_tail: Sequence[str] = ()


class NodePaused(Observation, f="node-paused", section=Section.PROCESSES):
    """A process paused."""


class NodeResumed(Observation, f="node-resumed", section=Section.PROCESSES):
    """A process resumed."""


class ChangeDecided(Observation, f="change-decided", section=Section.PROCESSES, key="partition or group"):
    """A plugin's change gave another answer than Kafka's method, in the same state.

    `method` is "Class.method", and `line` its place, such as "change.py:5". `answer`, `kafka` and those `arguments`
    that are numbers or names are texts.
    """

    method: str
    line: str
    arguments: Sequence[str]
    answer: str
    kafka: str

    @property
    def decision(self) -> str:
        """The name of the method, without its class."""
        return self.method.partition(".")[2]


class RequestUnanswered(Observation, f="request-unanswered", section=Section.PROCESSES):
    """At the end, the process still owes a response."""

    request: str
    from_: int
    timed_out_us: int


class ForwardUnanswered(Observation, f="forward-unanswered", section=Section.PROCESSES, key="resource"):
    """A broker forwarded an administrator's request, and the attempt ended without saying whether it took effect.

    The broker sends it again while its time limit allows. `operation` names the client's operation, such as
    `delete-topic`.
    """

    operation: str
    controller: int


class ForwardAnswered(Observation, f="forward-answered", section=Section.PROCESSES, key="resource"):
    """A broker forwarded an administrator's request, and this controller answered with success."""

    operation: str
    controller: int


class StaleObeyed(Observation, f="stale-obeyed", section=Section.PROCESSES, key="partition"):
    """The transport saw the node obey a message with an older epoch than one that it had adopted.

    The transport is the simulated network. `kind` says which kind of epoch was stale. `effect` is what the node did:
    `accepted`, `fsync`, or the name of the observation that the message caused. `seen_in` is the index of the event in
    which the node adopted the newer epoch, if there is one. For a ZooKeeper server, the message is a controller's write
    that it has committed.
    """

    message: str
    from_: int
    kind: str
    effect: str
    seen_in: int | None
    message_epoch: Epoch
    seen_epoch: Epoch


class RoleSuperseded(Observation, f="role-superseded", section=Section.PROCESSES, key="partition"):
    """The transport saw the node accept a request that ends its role, and the node has not left that role.

    The transport is the simulated network. The role is that of a replica of the partition in `key`. Without a key, it
    is the node's role in the metadata quorum.
    """

    message: str
    from_: int


def bytes_from(position: int) -> str:
    """Return `DiskLost.lost` for a file of whole Kafka that has kept only this many bytes."""
    return f"the bytes from {position:,} on"


class DiskLost(KeyedObservation, f="disk-lost", section=Section.PROCESSES, key="file"):
    """A file lost its unsynced data; with `wiped` or `damaged`, synced data too.

    The key is `orders-0/<topic id>`, `__cluster_metadata-0`, `quorum-state`, `zookeeper-log`, `zookeeper-snapshot`,
    `zookeeper-accepted-epoch` or `zookeeper-current-epoch`. For a log, `from_offset` and `end_offset` delimit the lost
    tail. For a small file, `lost` is the content that was lost, and `kept` the content that remains. `wiped` means that
    the disk was replaced or a checksum failed. `torn` means that only the last, half-finished write is lost. `damaged`
    means that recovery truncated the log at a bad checksum. On whole Kafka, any other file's key is its path.
    So is that of a creation, rename, deletion or truncation that was undone, which `lost` names.
    """

    from_offset: int = SOME
    end_offset: int = SOME
    lost: str | None = None
    kept: str | None = None
    wiped: bool = False
    torn: bool = False
    damaged: bool = False
    failure: Literal["full", "broken"] | None = None


class DiskFailed(KeyedObservation, f="disk-failed", section=Section.PROCESSES, key="file"):
    """A write failed, and the process ends.

    The key is as in `disk-lost`, or `log directory`.
    """

    failure: Literal["full", "broken"]


class DerivedState(Observation, f="derived-state", section=Section.DERIVED, key="partition"):
    """A node reported a cache or index.

    `what` says which one, and `rows` has its content as names with values. If `source` is set, it has the same rows as
    the node has recomputed them from the underlying data, so that a checker can compare the two.
    """

    what: str
    rows: Mapping[str, Any] = SOME
    source: Mapping[str, Any] | None = None
    offset: int = SOME
    topic_id: str = SOME
    epochs_: Sequence[tuple[int, int]] = SOME
    checkpoint: Sequence[tuple[int, int]] | None = None
    producers: Mapping[str, Any] | None = None
    transactions: Mapping[str, Any] | None = None
    sessions: Sequence[int] | None = None
    unsettled: Sequence[str] = SOME
    coordinator_epoch: Epoch = SOME


class Promise(Observation, f="promise", section=Section.DERIVED):
    """A node sent a vote, epoch, acknowledgement or producer id.

    Other nodes rely on such a message. `what` is its kind, `promised` is the value that was sent, and `durable` is what
    a power loss at that moment would have left of it. Of the acknowledgements that were already durable, only a sample
    is recorded.
    """

    what: str
    promised: Any
    durable: Any = SOME


class PartitionServed(KeyedObservation, f="partition-served", section=Section.REAL_CLUSTERS, key="partition"):
    """Whole Kafka: a broker's Metadata response, to any client, had this state for the first time."""

    topic_id: str
    leader: int
    isr: Sequence[int]
    replicas: Sequence[int]
    leader_epoch: Epoch


class BrokerDescribed(Observation, f="broker-described", section=Section.REAL_CLUSTERS):
    """Whole Kafka: after the recovery, a broker was asked for all of its metadata.

    `partitions` has [topic id, leader, leader epoch, sorted ISR, replicas]. `topics` has the settings that each topic
    has of its own, and `settings` those of the broker that a dynamic value decides. Each of `acls` is [type:name,
    principal, operation, permission]; it is null without an authorizer.
    """

    partitions: Mapping[str, tuple[str, int, int, Sequence[int], Sequence[int]]]
    topics: Mapping[str, Mapping[str, str]]
    settings: Mapping[str, str]
    acls: Sequence[Sequence[str]] | None


class ServerFault(Observation, f="server-fault", section=Section.REAL_CLUSTERS):
    """Whole Kafka: at `at_us`, a thread ended with an exception, or a server reported a fault to its fault handler.

    These are read from the logs at the end of the run. `lines` has the entry and its exception.
    """

    at_us: int
    lines: Sequence[str]


class LeaderSeen(KeyedObservation, f="leader-seen", section=Section.REAL_CLUSTERS, key="partition"):
    """A polled broker reported a new leader, epoch or ISR.

    `node` is the leader, and `told_by` is the broker that Fencepost polled. The change may have happened well before
    the poll, and a state that begins and ends between two polls is missed.
    """

    topic_id: str | None
    isr: Sequence[int]
    replicas: Sequence[int]
    told_by: int
    min_isr: int | None = None
    leader_epoch: Epoch


class BrokerPolled(Observation, f="broker-polled", section=Section.REAL_CLUSTERS):
    """The broker answered a request for metadata, or with `error` did not.

    An unchanged outcome is recorded once a second.
    """


class ServerExamined(Observation, f="server-examined", section=Section.REAL_CLUSTERS):
    """At the end of recovery, Fencepost has examined a running server in virtual time.

    `unanswered` has the requests that it has not served. `thread` has not moved on since `since_us`, and `place` has
    its innermost frames. It is `stuck_in` a `loop` whose variables repeat, one `event` of a queue, or the wait for a
    `lock` or for another thread's `result`.
    """

    unanswered: Sequence[str]
    thread: str | None = None
    stuck_in: Literal["loop", "event", "result", "lock"] | None = None
    since_us: int | None = None
    place: str = ""


class ClientSpun(Observation, f="client-spun", section=Section.REAL_CLUSTERS):
    """In virtual time, a thread of a Java client has polled its connections in a busy loop for `lasted_us`."""

    thread: str
    lasted_us: int


class UpgradePhase(Declared, f="upgrade-phase", section=Section.REAL_CLUSTERS):
    """A phase of an upgrade began. In `protocol`, ZooKeeper-mode brokers restart with the new protocol version."""

    phase: Literal["before", "controllers", "brokers", "protocol", "metadata", "features", "after"]


class UpgradeRestart(Observation, f="upgrade-restart", section=Section.REAL_CLUSTERS):
    """The operator began to shut the node down, to start it with this release."""

    release: str


class StaleRequest(Observation, f="stale-request", section=Section.REAL_CLUSTERS, key="partition"):
    """Fencepost sent the node a request with old epochs.

    The key is the partition, if any. The epochs are those of the request. `error` is the response, or none if it was
    accepted.
    """

    request: str
    broker_epoch: Epoch = SOME
    leader_epoch: Epoch = SOME
    controller_epoch: Epoch = SOME


class AppRecords(Declared, f="app-records", section=Section.APPLICATIONS, key="partition"):
    """The keyed hashes of the records in one batch of an application, recorded at the end of the run.

    `hashes` has one hash for each record, and `times_ms` has the timestamps. If `times_ms` is missing, each hash also
    covers the timestamp, and `bodies` has the hashes without it. `ids`, `keys` and `values` are the hashes by which a
    pipeline's outputs are compared with its inputs. `undecoded` has [index in the batch, reason] for each record in
    whose key or value no id was found.
    """

    batch: str
    hashes: Sequence[str]
    bodies: Sequence[str] | None = None
    times_ms: Sequence[int] | None = None
    ids: Sequence[str | None] = ()
    keys: Sequence[str | None] | None = None
    values: Sequence[str | None] = ()
    undecoded: Sequence[tuple[int, str]] = ()


class AppClusterUnhealthy(Declared, f="app-cluster-unhealthy", section=Section.APPLICATIONS):
    """A poll of real brokers showed that they have not recovered yet. For the application, the last fault goes on."""

    why: str


class AppLog(KeyedObservation, f="app-log", section=Section.APPLICATIONS, key="partition"):
    """The content of a partition's log, at the end of the run or when a client asks to delete its topic.

    `batches` has [name, base offset, state] for each batch from `start_offset` on. The name is the `batch` of the
    `app-produce` that sent it. The state is `committed`, unless the batch's transaction is `aborted` or still `open`.
    The list can include batches that the broker has already deleted: those below `log_start_offset`.
    """

    start_offset: int
    end_offset: int
    log_start_offset: int = 0
    is_compacted: bool
    batches: Sequence[tuple[str, int, Literal["committed", "aborted", "open"]]]
