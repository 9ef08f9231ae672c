"""The observations of the metadata quorum, and of the controllers of both modes."""

from collections.abc import Mapping, Sequence
from typing import Any, Literal

from fencepost.histories.vocabulary.declaration import (
    EMPTY,
    SOME,
    Epoch,
    KeyedObservation,
    Measured,
    Observation,
    Section,
)

#: The fields of a metadata record, by Kafka's names. They depend on the record's type.
RecordFields = dict[str, Any]
RaftRole = Literal["leader", "follower", "candidate", "prospective", "unattached", "resigned"]


class RaftEvent(Observation, section=Section.RAFT):
    """An observation of a Raft replica, with the replica's epoch."""

    leader_epoch: Epoch


class RaftState(RaftEvent, f="raft-state"):
    """A replica changed state.

    `voter` is false for an observer. `durable` is [epoch, vote] as the node's disk has them.
    """

    state: RaftRole
    leader: int | None
    voted: int | None
    voter: bool = True
    durable: tuple[int, int | None] | None = None


class RaftVoteGranted(RaftEvent, f="raft-vote-granted"):
    """A voter granted a vote (not a pre-vote).

    Includes a candidate's vote for itself.
    """

    candidate: int


class RaftAppend(RaftEvent, f="raft-append"):
    """A voter appended batches.

    The voter may be the leader or a follower. `entries` has [base offset, epoch, hash, record count] for each batch.
    With `restored`, a power loss has undone their removal.
    """

    base_offset: int
    end_offset: int
    entries: Sequence[tuple[int, int, str, int]]
    restored: bool = False


class RaftTruncate(RaftEvent, f="raft-truncate"):
    """A voter truncated its log."""

    end_offset: int
    old_end_offset: int
    high_watermark: int | None = None


class RaftHighWatermark(RaftEvent, f="raft-high-watermark"):
    """A voter's high watermark moved.

    `synced_end_offset` is the end of the voter's durable log. A leader's `synced` has [voter, that offset] for each
    voter, read from the simulated disks.
    """

    high_watermark: int
    state: RaftRole
    synced_end_offset: int | None = None
    synced: Sequence[tuple[int, int]] = SOME


class RaftFetch(RaftEvent, f="raft-fetch"):
    """The leader served a voter's fetch.

    Valid fetches and requests for a chunk of a snapshot count. For each voter, at most one event is recorded in half a
    fetch timeout.
    """

    replica: int


class RaftSnapshotCreated(Observation, f="raft-snapshot-created", section=Section.RAFT):
    """A snapshot was written.

    `digest` is a hash of the metadata image in the snapshot. On whole Kafka, `differences` lists where that image
    differs from the committed records: the entry, its value in the snapshot, and its value by the records.
    """

    end_offset: int
    epoch: int
    digest: str
    log_start_offset: int
    differences: Sequence[tuple[Sequence[str], str | None, str | None]] = ()


class RaftSnapshotLoaded(RaftEvent, f="raft-snapshot-loaded"):
    """A node's controller or broker loaded a snapshot. Without `role`, it was any of them."""

    end_offset: int
    epoch: int
    digest: str
    state: RaftRole
    role: Literal["controller", "broker"] | None = None


class RaftLogStart(Observation, f="raft-log-start", section=Section.RAFT):
    """Old records were deleted."""

    log_start_offset: int
    earliest_snapshot_end_offset: int | None


class RaftVoters(RaftEvent, f="raft-voters"):
    """In a dynamic quorum, a controller began to use these voters.

    The event is recorded when the controller starts, and after appends and truncations. `offset` is the offset of the
    record that lists the voters, or -1 if there is none yet. `voters` has [node id, directory id, address] for each
    voter, and `own` has the same three values for this node as it is now.
    """

    voters: Sequence[tuple[int, Any, Any]]
    offset: int
    own: tuple[int, Any, Any]


class RaftVotersCommitted(RaftEvent, f="raft-voters-committed"):
    """The leader's high watermark passed a record of the voter set.

    The fields are those of raft-voters. A later leader may report the same record again.
    """

    voters: Sequence[tuple[int, Any, Any]]
    offset: int


class RaftAdditionExpired(RaftEvent, f="raft-addition-expired"):
    """The leader gave up a request to add this voter, before it had decided whether to write the new voter set."""

    voter: int


class RaftFatal(RaftEvent, f="raft-fatal"):
    """An impossible state ended the process."""

    reason: str


class ControllerEvent(Observation, section=Section.CONTROLLER):
    """An observation of a controller, with its epoch."""

    controller_epoch: Epoch


class ControllerFatal(Observation, f="controller-fatal", section=Section.CONTROLLER):
    """An impossible state ended the controller."""

    reason: str
    leader_epoch: Epoch


class ControllerClaimed(ControllerEvent, f="controller-claimed"):
    """The controller became active.

    Events from a real quorum, and from polls, lack `next_offset` and `epoch_start_offset`.
    """

    next_offset: Measured[int] = SOME
    epoch_start_offset: int = SOME


class ControllerRenounced(ControllerEvent, f="controller-renounced"):
    """The controller resigned.

    `reverted_to` is the metadata offset to which it rolled its state back. Whole Kafka does not show it.
    """

    reverted_to: int | None


class MetadataWrite(ControllerEvent, f="metadata-write"):
    """The controller appended records.

    `records` has [type, fields] for each record. Batches with only NoOp records are left out.
    """

    base_offset: int
    end_offset: int
    records: Sequence[tuple[str, RecordFields]]


class MetadataApplied(Observation, f="metadata-applied", section=Section.CONTROLLER):
    """A node applied committed metadata.

    `records` has [offset, type, fields] for each record, but only in the events of controllers and ZooKeeper servers.
    Batches without a record that changes metadata are left out. `digest` is a hash of the node's metadata image after
    the batch, and `leader_epoch` is the epoch of the batch. From real servers, the event has no digest, and shows only
    that the records are committed.
    """

    end_offset: int
    digest: str
    role: Literal["controller", "broker"]
    records: Sequence[tuple[int, str, RecordFields]] = ()
    leader_epoch: Epoch = -1


class AlterPartition(KeyedObservation, f="alter-partition", section=Section.CONTROLLER, key="partition"):
    """The controller answered an ISR proposal.

    `broker` sent the proposal. `unchanged` is true if the partition already had the proposed state. The `current_*`
    epochs are those that the controller had before the request; the others are the request's.
    """

    topic_id: str
    broker: int
    isr: Sequence[int]
    broker_epochs: Sequence[int | None] | None = None
    unchanged: bool = False
    leader_epoch: Epoch
    partition_epoch: Epoch
    broker_epoch: Epoch
    current_leader_epoch: Epoch
    current_partition_epoch: Epoch
    current_broker_epoch: Epoch


class LateRequest(Observation, f="late-request", section=Section.CONTROLLER, key="partition"):
    """A server of whole Kafka read a request after a later one of the same `api` had been read.

    TCP has retransmitted it on a connection that its sender had closed. An `Envelope` holds a forwarded request. The
    key of an `EndTxn` is its transactional id.
    """

    api: str
    from_: int


class ControllerRequest(Observation, f="controller-request", section=Section.CONTROLLER, key="resource"):
    """The transport gave a request that can change metadata to the server that executes it.

    Each attempt is an event. `api` is an administrator's operation, `alter-partition`, `register-broker`,
    `register-controller`, `heartbeat`, `controlled-shutdown` or `allocate-producer-ids`. A heartbeat is left out if
    the server has had an equal one in the same controller epoch, and has not refused it.
    The other fields are those of the request that rules need. On whole Kafka, a KRaft broker's heartbeat has
    `metadata_offset`, the last that it has applied.
    """

    request: int
    api: str
    from_: int
    topic_id: str = ""
    partition: int = -1
    isr: Sequence[int] = ()
    partition_epoch: int = -1
    broker_epoch: int = -1
    incarnation_id: str = ""
    is_migrating_zk_broker: bool = False
    supported: Mapping[str, int] = EMPTY
    want_fence: bool = False
    want_shut_down: bool = False
    metadata_offset: int = -1
    offline_replicas: Sequence[tuple[str, int]] = ()
    level: int = -1
    election_type: str = ""

    @property
    def needs_active_controller(self) -> bool:
        """Whether only an active KRaft controller can grant it. Raft decides about voters."""
        return not self.api.startswith("describe") and self.api not in ("add-controller", "remove-controller")


class ControllerResponse(Observation, f="controller-response", section=Section.CONTROLLER, key="resource"):
    """The response to a controller-request left the server.

    It has the same number in `request`. Of the responses to equal heartbeats, only those that
    differ from the one before are recorded.
    """

    request: int
    leader_id: int = -1
    leader_epoch: int = -1
    isr: Sequence[int] = ()
    partition_epoch: int = -1
    broker_epoch: int = -1
    is_fenced: bool = True
    remaining: Sequence[tuple[str, int]] = ()
    producer_id_start: int = -1
    producer_id_length: int = 0


class BrokerRegistration(Observation, f="broker-registration", section=Section.CONTROLLER):
    """The controller answered a registration.

    If the broker's previous process (incarnation) was replaced before its session expired, `previous_silent_us` is the
    time since the controller last heard from that process.
    """

    broker: int
    incarnation_id: str
    previous_incarnation_id: str | None = None
    previous_fenced: bool | None = None
    previous_silent_us: Measured[int | None] = None
    broker_epoch: Epoch
    previous_broker_epoch: Epoch = -1


class ControllerReady(ControllerEvent, f="controller-ready"):
    """ZooKeeper mode: a new controller finished its failover.

    The controller has read all state and elected the missing leaders. `topics` and `partitions` are counts.
    """

    brokers: Sequence[int]
    topics: int
    partitions: int


class ControlRequest(ControllerEvent, f="control-request"):
    """ZooKeeper mode: the controller sent a request.

    Retries are recorded too. `broker_epoch` is the epoch of the broker process for which the request is meant.
    """

    request: Literal["LeaderAndIsr", "UpdateMetadata", "StopReplica"]
    to: int
    broker_epoch: Epoch


class BrokerList(ControllerEvent, f="broker-list"):
    """ZooKeeper mode: the controller read the registrations.

    `brokers` has [id, broker epoch] for each registered broker. `bounced` lists those that have restarted since the
    previous read. The controller treats each of these as failed and then started.
    """

    brokers: Sequence[tuple[int, int]]
    dead: Sequence[int]
    bounced: Sequence[int]


class ControlledShutdown(ControllerEvent, f="controlled-shutdown"):
    """ZooKeeper mode: a broker's shutdown began."""

    broker: int
    broker_epoch: Epoch


class BrokerChanged(Observation, f="broker-changed", section=Section.CONTROLLER):
    """KRaft: a broker's state changed.

    `awaited_offset` is the metadata offset that some brokers had to apply before this change. `reported` has [id,
    applied offset] for each of them. In the state SHUTDOWN_NOW, `leads` lists the partitions that the broker still
    leads. In the state FENCED, `silent_us` is the time since its last heartbeat, if there was one.
    """

    broker: int
    state: Literal["UNFENCED", "SHUTDOWN_NOW", "FENCED"]
    awaited_offset: int
    reported: Measured[Sequence[tuple[int, int]]]
    leads: Sequence[str] = ()
    silent_us: Measured[int | None] = None
    broker_epoch: Epoch


class BrokerRegistered(Observation, f="broker-registered", section=Section.CONTROLLER):
    """A broker believes it is registered in ZooKeeper.

    `session` is the broker's own ZooKeeper session. `owner` is the session that owns its znode in /brokers/ids.
    """

    incarnation_id: str
    session: int
    owner: int
    broker_epoch: Epoch


class BrokerHeartbeat(Observation, f="broker-heartbeat", section=Section.CONTROLLER):
    """The controller answered a heartbeat that has the wrong epoch."""

    broker: int
    broker_epoch: Epoch
    current_broker_epoch: Epoch
