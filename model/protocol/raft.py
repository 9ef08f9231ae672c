"""Messages of the Raft quorum on __cluster_metadata (KIP-595, KIP-630, KIP-853, KIP-996).

Like Kafka, the model replicates batches, and offsets count records. In a dynamic quorum (kraft.version 1), a
`directory_id` identifies a replica's log directory. In a static quorum it is None, and the node id alone identifies the
replica.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.model.protocol.epochs import QuorumEpoch, ReportedEpoch


@dataclass(slots=True, unsafe_hash=True)
class RaftBatch:
    """Records that were appended together in one epoch. All replicas share the object, so the records must not change.

    base_offset: the offset of the first record.
    epoch: the epoch of the leader that wrote the batch.
    records: metadata records or control records.
    digest: a stable hash of (epoch, records). Checkers compare logs by it.
    end_offset: the offset after the last record.
    as_data: the metadata records for the history. The first controller that applies the batch sets it.
    """

    base_offset: int
    epoch: ReportedEpoch
    records: tuple[Any, ...]
    digest: str
    end_offset: int = field(init=False, repr=False)
    as_data: list[list[Any]] | None = field(default=None, init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        self.end_offset = self.base_offset + len(self.records)


class LeaderChange(NamedTuple):
    """The control record that a new leader writes first (LeaderChangeMessage)."""

    leader_id: int
    voters: tuple[int, ...]
    granting_voters: tuple[int, ...]


class Voter(NamedTuple):
    """A voter: a node and its log directory. A node that returns with a new directory is a different voter.

    directory_id: None in a static quorum (kraft.version 0).
    address: the endpoint at which the other voters contact it.
    """

    node_id: int
    directory_id: str | None = None
    address: str = ""


#: Sorted by node id, without duplicate ids.
VoterSet = tuple[Voter, ...]


class KRaftVersionRecord(NamedTuple):
    """The control record that sets the quorum's kraft.version."""

    version: int


class VotersRecord(NamedTuple):
    """The control record that sets the voters from its own offset on. It is the last record of its batch."""

    voters: VoterSet


#: The records that Raft itself writes.
CONTROL_RECORDS = (LeaderChange, KRaftVersionRecord, VotersRecord)


class SnapshotId(NamedTuple):
    """The id of a snapshot, as in `<offset>-<epoch>.checkpoint`. The end offset is exclusive."""

    end_offset: int
    epoch: ReportedEpoch


class RaftMessage:
    """A request or a response between replicas.

    encoded: the whole message, if its sender is not the model's replica. The fields then only describe it.
    """

    __slots__ = ("encoded",)
    encoded: str


@dataclass(slots=True)
class VoteRequest(RaftMessage):
    """Vote (52), with PreVote of version 2."""

    candidate_epoch: QuorumEpoch
    candidate_id: int
    voter_id: int
    last_epoch: ReportedEpoch
    last_end_offset: int
    pre_vote: bool = False
    voter_directory_id: str | None = None


@dataclass(slots=True)
class VoteResponse(RaftMessage):
    """The response to Vote. `leader_id` and `leader_epoch` are the latest that the voter knows."""

    error: str | None
    leader_id: int | None
    leader_epoch: QuorumEpoch
    vote_granted: bool


@dataclass(slots=True)
class BeginQuorumEpochRequest(RaftMessage):
    """BeginQuorumEpoch (53)."""

    leader_id: int
    leader_epoch: QuorumEpoch
    voter_id: int
    voter_directory_id: str | None = None


@dataclass(slots=True)
class EndQuorumEpochRequest(RaftMessage):
    """EndQuorumEpoch (54); successors are ordered by descending fetch offset."""

    leader_id: int
    leader_epoch: QuorumEpoch
    preferred_successors: tuple[int, ...]


@dataclass(slots=True)
class QuorumEpochResponse(RaftMessage):
    """The response to BeginQuorumEpoch, EndQuorumEpoch and UpdateRaftVoter."""

    error: str | None
    leader_id: int | None
    leader_epoch: QuorumEpoch


@dataclass(slots=True)
class RaftFetchRequest(RaftMessage):
    """Fetch (1) of __cluster_metadata by a voter or observer."""

    replica_id: int
    current_leader_epoch: QuorumEpoch
    fetch_offset: int
    last_fetched_epoch: ReportedEpoch
    max_wait_us: int
    directory_id: str | None = None


@dataclass(slots=True)
class RaftFetchResponse(RaftMessage):
    """Records, a diverging (epoch, exclusive end offset), or the id of a snapshot to download first."""

    error: str | None
    leader_id: int | None
    leader_epoch: QuorumEpoch
    high_watermark: int | None = None
    batches: tuple[RaftBatch, ...] = ()
    diverging: tuple[int, int] | None = None
    snapshot_id: SnapshotId | None = None


@dataclass(slots=True)
class FetchSnapshotRequest(RaftMessage):
    """FetchSnapshot (59); positions count the image's entries, not bytes."""

    replica_id: int
    current_leader_epoch: QuorumEpoch
    snapshot_id: SnapshotId
    position: int
    max_entries: int
    directory_id: str | None = None


@dataclass(slots=True)
class FetchSnapshotResponse(RaftMessage):
    """One chunk of a snapshot. `size` is the number of entries in the whole snapshot, and `voters` its voter set."""

    error: str | None
    leader_id: int | None
    leader_epoch: QuorumEpoch
    snapshot_id: SnapshotId | None = None
    position: int = 0
    size: int = 0
    entries: tuple[Any, ...] = field(default=())
    voters: VoterSet | None = None


@dataclass(slots=True)
class ApiVersionsRequest(RaftMessage):
    """ApiVersions (18): the leader probes a replica before it adds it as a voter. All support every kraft.version."""


@dataclass(slots=True)
class ApiVersionsResponse(RaftMessage):
    error: str | None = None


@dataclass(slots=True)
class UpdateVoterRequest(RaftMessage):
    """UpdateRaftVoter (82): a voter reports its new address."""

    current_leader_epoch: QuorumEpoch
    voter: Voter
