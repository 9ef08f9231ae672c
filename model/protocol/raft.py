"""Messages of the Raft quorum on __cluster_metadata (KIP-595, KIP-630, KIP-853, KIP-996).

An `entry` of the metadata log is a `RaftBatch`: Kafka replicates batches and so does the model, and an offset is a
record's. A `directory_id` is that of the sender's log directory, as long as the quorum can change (kraft.version 1);
without one, the node id alone says who somebody is.
"""

from dataclasses import dataclass, field
from typing import Any, NamedTuple


class RaftBatch(NamedTuple):
    """Records that were appended together, in one epoch.

    base_offset: the first record's offset; records follow one another, so `end_offset` is exclusive.
    epoch: the leader epoch that wrote it.
    records: the metadata records, or control records.
    digest: a stable digest of (epoch, records), by which logs are compared.
    """

    base_offset: int
    epoch: int
    records: tuple[Any, ...]
    digest: str

    @property
    def end_offset(self) -> int:
        """The offset after the last record."""
        return self.base_offset + len(self.records)


class LeaderChange(NamedTuple):
    """The control record that a new leader writes first (LeaderChangeMessage)."""

    leader_id: int
    voters: tuple[int, ...]
    granting_voters: tuple[int, ...]


class Voter(NamedTuple):
    """A voter: a node with a log directory. A node that comes back with another directory is another voter.

    directory_id: None where the voters are configured and not recorded (kraft.version 0).
    address: where the others look for it.
    """

    node_id: int
    directory_id: str | None = None
    address: str = ""


#: Ascending by their ids, each of which is there once.
VoterSet = tuple[Voter, ...]


class KRaftVersionRecord(NamedTuple):
    """The control record that says by which kraft.version the quorum works."""

    version: int


class VotersRecord(NamedTuple):
    """The control record that says who the voters are from its own offset on; the last one of its batch."""

    voters: VoterSet


#: Records that the quorum writes for itself.
CONTROL_RECORDS = (LeaderChange, KRaftVersionRecord, VotersRecord)


class SnapshotId(NamedTuple):
    """A snapshot's name, `<offset>-<epoch>.checkpoint`; the offset is the exclusive end of what it holds."""

    end_offset: int
    epoch: int


@dataclass(slots=True)
class VoteRequest:
    """Vote (52), with PreVote of version 2."""

    candidate_epoch: int
    candidate_id: int
    voter_id: int
    last_epoch: int
    last_end_offset: int
    pre_vote: bool = False
    voter_directory_id: str | None = None


@dataclass(slots=True)
class VoteResponse:
    """The answer to Vote; `leader_id` and `leader_epoch` are what the voter knows."""

    error: str | None
    leader_id: int | None
    leader_epoch: int
    vote_granted: bool


@dataclass(slots=True)
class BeginQuorumEpochRequest:
    """BeginQuorumEpoch (53)."""

    leader_id: int
    leader_epoch: int
    voter_id: int
    voter_directory_id: str | None = None


@dataclass(slots=True)
class EndQuorumEpochRequest:
    """EndQuorumEpoch (54); successors are ordered by descending fetch offset."""

    leader_id: int
    leader_epoch: int
    preferred_successors: tuple[int, ...]


@dataclass(slots=True)
class QuorumEpochResponse:
    """The answer to Begin- and EndQuorumEpoch, and to UpdateRaftVoter."""

    error: str | None
    leader_id: int | None
    leader_epoch: int


@dataclass(slots=True)
class RaftFetchRequest:
    """Fetch (1) of __cluster_metadata by a voter or observer."""

    replica_id: int
    current_leader_epoch: int
    fetch_offset: int
    last_fetched_epoch: int
    max_wait_us: int
    directory_id: str | None = None


@dataclass(slots=True)
class RaftFetchResponse:
    """The answer to a fetch of the metadata log: records, or a diverging epoch, or a snapshot to load first.

    diverging: (epoch, end offset), exclusive.
    """

    error: str | None
    leader_id: int | None
    leader_epoch: int
    high_watermark: int | None = None
    batches: tuple[RaftBatch, ...] = ()
    diverging: tuple[int, int] | None = None
    snapshot_id: SnapshotId | None = None


@dataclass(slots=True)
class FetchSnapshotRequest:
    """FetchSnapshot (59); positions count the image's entries, not bytes."""

    replica_id: int
    current_leader_epoch: int
    snapshot_id: SnapshotId
    position: int
    max_entries: int
    directory_id: str | None = None


@dataclass(slots=True)
class FetchSnapshotResponse:
    """One chunk of a snapshot; `size` is the whole snapshot's number of entries, `voters` what it says of them."""

    error: str | None
    leader_id: int | None
    leader_epoch: int
    snapshot_id: SnapshotId | None = None
    position: int = 0
    size: int = 0
    entries: tuple[Any, ...] = field(default=())
    voters: VoterSet | None = None


@dataclass(slots=True)
class ApiVersionsRequest:
    """ApiVersions (18): the leader asks whom it is to make a voter. Every replica supports every kraft.version here."""


@dataclass(slots=True)
class ApiVersionsResponse:
    """The answer: the replica is there."""

    error: str | None = None


@dataclass(slots=True)
class UpdateVoterRequest:
    """UpdateRaftVoter (82): a voter says where it is to be found now."""

    current_leader_epoch: int
    voter: Voter
