"""The observations of the metadata quorum, and of the controllers of both modes."""

from collections.abc import Sequence
from typing import Any, Literal

from fencepost.histories.vocabulary.declaration import SOME, Epoch, KeyedObservation, Measured, Observation, Section

#: The fields of a metadata record, by Kafka's names. They depend on the record's type.
RecordFields = dict[str, Any]
RaftRole = Literal["leader", "follower", "candidate", "prospective", "unattached", "resigned"]


class RaftEvent(Observation, section=Section.RAFT):
    """An observation of a Raft replica, with the replica's epoch."""

    leader_epoch: Epoch


class RaftState(RaftEvent, f="raft-state"):
    """A replica changed state.

    voter is false for an observer. durable has the epoch and the vote on disk.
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

    As leader or follower. Each entry has the base offset, epoch, digest and record count of one batch.
    """

    base_offset: int
    end_offset: int
    entries: Sequence[tuple[int, int, str, int]]


class RaftTruncate(RaftEvent, f="raft-truncate"):
    """A voter truncated its log."""

    end_offset: int
    old_end_offset: int
    high_watermark: int | None = None


class RaftHighWatermark(RaftEvent, f="raft-high-watermark"):
    """A voter's high watermark moved.

    synced_end_offset is the end of the voter's durable log.
    """

    high_watermark: int
    state: RaftRole
    synced_end_offset: int | None = None


class RaftFetch(RaftEvent, f="raft-fetch"):
    """The leader served a voter's fetch.

    A valid fetch or a snapshot chunk. At most one event for each voter in half a fetch timeout.
    """

    replica: int


class RaftSnapshotCreated(Observation, f="raft-snapshot-created", section=Section.RAFT):
    """A snapshot was written.

    digest is that of the metadata image.
    """

    end_offset: int
    epoch: int
    digest: str
    log_start_offset: int


class RaftSnapshotLoaded(RaftEvent, f="raft-snapshot-loaded"):
    """A snapshot was loaded."""

    end_offset: int
    epoch: int
    digest: str
    state: RaftRole


class RaftLogStart(Observation, f="raft-log-start", section=Section.RAFT):
    """Old records were deleted."""

    log_start_offset: int
    earliest_snapshot_end_offset: int | None


class RaftVoters(RaftEvent, f="raft-voters"):
    """In a dynamic quorum, a controller began to use these voters.

    Written at its start and after appends and truncations. offset is that of the voters' record, or -1 if there is none
    yet. Each voter has its id, directory and address; own has the node's current ones.
    """

    voters: Sequence[tuple[int, Any, Any]]
    offset: int
    own: tuple[int, Any, Any]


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

    Real clusters have no offsets.
    """

    next_offset: Measured[int] = SOME
    epoch_start_offset: int = SOME


class ControllerRenounced(ControllerEvent, f="controller-renounced"):
    """The controller resigned.

    reverted_to is an offset.
    """

    reverted_to: int


class MetadataWrite(ControllerEvent, f="metadata-write"):
    """The controller appended records.

    Each record has its type and fields. Batches with only NoOp records are left out.
    """

    base_offset: int
    end_offset: int
    records: Sequence[tuple[str, RecordFields]]


class MetadataApplied(Observation, f="metadata-applied", section=Section.CONTROLLER):
    """A node applied committed metadata.

    Only controllers and ZooKeeper servers have records, each with its offset, type and fields. Batches without a real
    record are left out. digest is that of the image; the epoch is the batch's.
    """

    end_offset: int
    digest: str
    role: Literal["controller", "broker"]
    records: Sequence[tuple[int, str, RecordFields]] = ()
    leader_epoch: Epoch = -1


class AlterPartition(KeyedObservation, f="alter-partition", section=Section.CONTROLLER, key="partition"):
    """The controller answered an ISR proposal.

    broker is the sender. unchanged is true if the partition already had that state. The current_* epochs are the
    controller's before the request.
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


class BrokerRegistration(Observation, f="broker-registration", section=Section.CONTROLLER):
    """The controller answered a registration.

    previous_silent_us is the time since the previous incarnation's last contact. It is set if that incarnation was
    replaced before its session expired.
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

    The controller has read all state and elected the missing leaders. topics and partitions are counts.
    """

    brokers: Sequence[int]
    topics: int
    partitions: int


class ControlRequest(ControllerEvent, f="control-request"):
    """ZooKeeper mode: the controller sent a request.

    Retries are recorded too. The broker epoch is that of the intended incarnation.
    """

    request: Literal["LeaderAndIsr", "UpdateMetadata", "StopReplica"]
    to: int
    broker_epoch: Epoch


class BrokerList(ControllerEvent, f="broker-list"):
    """ZooKeeper mode: the controller read the registrations.

    Each broker has its id and epoch. A bounced broker is treated as failed and then started.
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

    reported has the ids and metadata offsets of the brokers that must have applied awaited_offset. SHUTDOWN_NOW has
    leads, a list of partitions. FENCED has silent_us, the time since the last heartbeat, if any.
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

    session is the broker's own; owner is the session that holds its znode in /brokers/ids.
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
