"""What a node has of its Raft replica, whoever makes the decisions: the log, the state, and the witness of both.

`RaftReplica` is the model's implementation. Another one keeps this log and these attributes up to date, and so leaves
the same evidence for the checkers.
"""

from collections.abc import Callable
from typing import Any, NamedTuple

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.boundary import witnessed
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.raft import SnapshotId, Voter, VoterSet
from fencepost.model.raft.listener import RaftListener
from fencepost.model.raft.metadata_log import MetadataLog
from fencepost.model.raft.voters import BOOTSTRAP_OFFSET, Membership, format_voters
from fencepost.model.raft.witness import RaftWitness

LEADER = "leader"
FOLLOWER = "follower"
CANDIDATE = "candidate"
PROSPECTIVE = "prospective"
UNATTACHED = "unattached"
RESIGNED = "resigned"

CHANNEL = "raft"


class NotLeaderError(Exception):
    """The replica is not the leader of the epoch in which it was asked to append."""


class ElectionState(NamedTuple):
    """The content of the quorum-state file."""

    leader_id: int | None = None
    leader_epoch: int = 0
    voted_id: int | None = None


def _move_high_watermark(replica: Replica, offset: int | None) -> None:
    if offset is not None:
        replica.witness.record_high_watermark(offset)
    replica._high_watermark = offset


class Replica(Component):
    """One process's replica of the metadata log.

    voter_set: the latest voter set in the log, committed or not. If the log has none, the voters from the configuration
    or the formatted disk (see the module `voters`).
    voters: the node ids of `voter_set`, ascending.
    state, epoch, leader_id, voted_id: the in-memory values. A resigned replica is still `leader_id` of its epoch.
    high_watermark: all records below it are known to be committed. None after a restart.
    leader_high_watermark: that of the last fetch response, which can be beyond this log's end. None before the first.
    may_join: this replica can be added as a voter while it runs. True for controllers of a dynamic quorum.
    has_moved: the voter set has an outdated address for this replica.
    """

    # Python's fast access to attributes ends at 30 in `__dict__`, and the roles add their own.
    __slots__ = (
        "__dict__",
        "_election_file",
        "_epoch",
        "_high_watermark",
        "_initial_voters",
        "_leader_id",
        "_node",
        "_random",
        "_state",
        "_voted_id",
        "_voters_by_id",
        "config",
        "has_moved",
        "is_voter",
        "leader_high_watermark",
        "log",
        "may_join",
        "membership",
        "node",
        "node_id",
        "other_voters",
        "own",
        "voter_set",
        "voters",
        "witness",
    )

    voter_set: VoterSet
    voters: tuple[int, ...]
    other_voters: tuple[int, ...]
    is_voter: bool
    state: str = witnessed("state")
    epoch: int = witnessed("epoch")
    leader_id: int | None = witnessed("leader_id")
    voted_id: int | None = witnessed("voted_id")
    high_watermark: int | None = witnessed("high_watermark", _move_high_watermark)

    def __init__(
        self, node: Node, config: KafkaConfig, voters: tuple[int, ...], membership: Membership | None = None
    ) -> None:
        self.node = self._node = node
        self.config = config
        self.node_id = node.node_id
        self.membership = membership
        self.own = Voter(node.node_id) if membership is None or membership.own is None else membership.own
        self.may_join = membership is not None and membership.own is not None
        self.log = MetadataLog(node.disk)
        self._initial_voters = (
            tuple(Voter(voter) for voter in sorted(voters)) if membership is None else membership.initial_voters
        )
        self._load_voter_set()
        self._election_file = node.disk.cell("quorum-state", ElectionState())
        self._state, self._leader_id, self._voted_id = UNATTACHED, None, None
        self._epoch = max(self._election_file.value.leader_epoch, self.log.last_epoch)
        self._high_watermark: int | None = None
        self.leader_high_watermark: int | None = None
        self.witness = self.log.witness = self.log.snapshots.witness = RaftWitness(node, self, self._election_file)
        self._random = node.simulation.streams(f"raft {node.node_id}")

    # --- what an implementation decides ---------------------------------------------------------------------------

    def register(self, listener: RaftListener) -> None:
        """Add a listener for commits and leader changes. Call this before `start`."""
        raise NotImplementedError

    def start(self) -> None:
        """Recover and join the quorum. `epoch` is valid at once, and the other state after the files are synced."""
        raise NotImplementedError

    def shut_down(self, callback: Callable[..., None] | None = None, *args: Any) -> None:
        """Leave the quorum gracefully. `callback(*args)` runs when the process may stop."""
        raise NotImplementedError

    @property
    def next_offset(self) -> int:
        """The offset that the next appended record gets. Only meaningful on the leader."""
        raise NotImplementedError

    @property
    def voter_end_offsets(self) -> dict[int, int]:
        """The log end offset of each voter as this leader knows it, or -1. It is empty on other replicas."""
        raise NotImplementedError

    def append(self, epoch: int, records: tuple[Any, ...]) -> int:
        """Append one batch and return its first offset. Raises NotLeaderError."""
        raise NotImplementedError

    def resign(self, epoch: int) -> None:
        """Give up the leadership of that epoch. Do nothing if the epoch has ended."""
        raise NotImplementedError

    def freeze_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...], digest: str) -> bool:
        """Write a snapshot of the committed state up to `snapshot_id`. Return False if none is written."""
        raise NotImplementedError

    def add_voter(self, voter: Voter, answer: Callable[..., None], *args: Any) -> None:
        """Add a replica as a voter, then call `answer(error or None, *args)`."""
        raise NotImplementedError

    def remove_voter(self, voter: Voter, answer: Callable[..., None], *args: Any) -> None:
        """Turn a voter into an observer, then call `answer(error or None, *args)`."""
        raise NotImplementedError

    def _on_voters_changed(self, before: VoterSet) -> None:
        """Called after the voter set has changed."""

    # --- public state ---------------------------------------------------------------------------------------------

    @property
    def is_leader(self) -> bool:
        """Whether this replica believes that it is the leader."""
        return self.state == LEADER

    @property
    def log_start_offset(self) -> int:
        return self.log.start_offset

    @property
    def log_end_offset(self) -> int:
        """The log end offset, without batches that are still lingering (see `next_offset`)."""
        return self.log.file.end_offset

    @property
    def latest_snapshot_id(self) -> SnapshotId | None:
        """The latest durable snapshot."""
        return self.log.snapshots.latest_id

    def describe(self) -> dict[str, Any]:
        """Return the replica's state as plain data."""
        latest = self.latest_snapshot_id
        return {
            "state": self.state,
            "epoch": self.epoch,
            "leader": self.leader_id,
            "voted": self.voted_id,
            "voter": self.is_voter,
            "high_watermark": self.high_watermark,
            "log_start_offset": self.log.start_offset,
            "log_end_offset": self.log.end_offset,
            "synced_end_offset": self.log.synced_end_offset,
            "latest_snapshot": None if latest is None else list(latest),
        }

    # --- the voters -----------------------------------------------------------------------------------------------

    def latest_voter_set(self) -> VoterSet:
        """Return the latest voter set in the log, even if uncommitted (Raft thesis, 4.1), or else the initial one."""
        latest = self.log.voters.latest
        return self._initial_voters if latest is None else latest.voters

    def _load_voter_set(self) -> None:
        self.voter_set = self.latest_voter_set()
        self._voters_by_id = {voter.node_id: voter for voter in self.voter_set}
        self.voters = tuple(self._voters_by_id)
        self.is_voter = self.is_voter_replica(self.node_id, self.own.directory_id)
        self.other_voters = tuple(voter for voter in self.voters if voter != self.node_id)
        self.has_moved = self.membership is not None and self.is_voter and self.own not in self.voter_set

    def _refresh_voters(self) -> None:
        """Update the voter set after an append or a truncation."""
        before = self.voter_set
        if self.latest_voter_set() is not before:
            self._load_voter_set()
            self._observe_voters()
            self._on_voters_changed(before)
            self.node.at_point("raft.voters-changed")

    def is_voter_replica(self, node_id: int, directory_id: str | None) -> bool:
        """Return whether a replica is a voter.

        A node with a new directory id is not the same voter, because it has lost its votes and its log (KIP-853).
        """
        voter = self._voters_by_id.get(node_id)
        return voter is not None and voter.directory_id in (None, directory_id)

    # --- recording the history ------------------------------------------------------------------------------------

    def _fail(self, reason: str) -> None:
        """Record a fatal error and kill the process, as Kafka's fault handler does."""
        self.node.observe("raft-fatal", value={"reason": reason}, leader_epoch=self.epoch)
        self.node.schedule(0, self.node.kill)

    def reports_voters(self) -> bool:
        """Return whether the history needs its voter set. That of a static quorum is in the header."""
        return self.may_join

    def _voter_set_offset(self) -> int:
        latest = self.log.voters.latest
        return BOOTSTRAP_OFFSET if latest is None else latest.offset

    def _observe_voters(self) -> None:
        if self.reports_voters():
            value = {
                "voters": [list(voter) for voter in self.voter_set],
                "own": list(self.own),
                "offset": self._voter_set_offset(),
            }
            self.node.observe("raft-voters", value=value, leader_epoch=self.epoch)

    def observe_derived_state(self) -> None:
        """Record the log's epoch index and the voter set in use, and what a scan of the log gives for them."""
        rows, source = self.log.index_rows(), self.log.scanned_rows()
        if "voters" in source:
            rows["voters in use"], source["voters in use"] = format_voters(self.voter_set), source["voters"]
        self.node.observe("derived-state", value={"what": "metadata log index", "rows": rows, "source": source})
