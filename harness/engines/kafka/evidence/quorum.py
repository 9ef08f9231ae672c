"""Turns the files and the Raft messages of whole Kafka's metadata quorum into events, so that the Raft rules apply.

A node's election state comes from its quorum-state file, and its log from its segment files. Its votes, fetch offsets
and high watermarks come from its messages.

A batch is committed when a majority of the voters has synced it in its own epoch (Raft, 5.4.2), or when a leader sends
a high watermark beyond it. Counting the syncs records each commit before any broker can learn of it, even a broker that
shares its process with a controller.
"""

import json
import zlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import takewhile
from typing import Any, NamedTuple

from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.harness.engines.kafka.evidence.images import Image
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.log_files import LogFiles, SegmentBatch, batches_in
from fencepost.harness.engines.kafka.evidence.messages import (
    Exchange,
    Moment,
    Part,
    StaleEpoch,
    Subscription,
    parts_of,
)
from fencepost.harness.engines.kafka.evidence.migration_records import MigrationRecords
from fencepost.harness.engines.kafka.evidence.watermarks import SentWatermarks
from fencepost.harness.engines.servers.observation.metadata_records import OF_CLUSTER, MetadataSchemas, voters_in
from fencepost.harness.wire.codec.batches import CONTROL
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import in_base64
from fencepost.histories.seen_epochs import FENCING_ERRORS, EpochKind, FencedEpoch, SeenEpoch

_OF_LEADERS = ("BeginQuorumEpoch", "EndQuorumEpoch")
_RAFT_APIS = ("Fetch", "Vote", *_OF_LEADERS)
#: The key of a control record with the voter set (ControlRecordType.KRAFT_VOTERS).
_VOTERS_KEY = b"\0\0\0\6"
#: (node id, directory id, address)
Voter = tuple[int, str, str]


@dataclass(frozen=True, slots=True)
class _Election:
    """The content of a quorum-state file."""

    epoch: int = 0
    leader: int | None = None
    voted: int | None = None


class _Rename(NamedTuple):
    """A rename of quorum-state that is not durable. See `RaftReplica.take_election`."""

    election: _Election
    is_synced: bool
    is_awaited: bool


class RaftReplica:
    """One node's copy of the metadata log, and its election state. Implements `LogListener`.

    state: its last `raft-state`, which outlasts its process.
    truncated_ends: (epoch, the log's end before) of each truncation.
    snapshots: the end offset of each snapshot file, by its name.
    """

    def __init__(self, quorum: Quorum, journal: Journal, node: int) -> None:
        self.node = node
        self.files = LogFiles(self)
        self.state: ev.RaftState | None = None
        self.durable = _Election()
        self.truncated_ends: set[tuple[int, int]] = set()
        self.snapshots: dict[str, int] = {}
        self.watermarks = SentWatermarks()
        #: (offset of the record, voters) of each voter set in its log
        self.voter_sets: list[tuple[int, list[Voter]]] = []
        self._quorum, self._journal = quorum, journal
        self._election: _Election | None = None
        self._renames: list[_Rename] = []

    @property
    def epoch(self) -> int:
        return 0 if self.state is None else self.state.leader_epoch

    @property
    def leads(self) -> bool:
        return self._election is not None and self.state is not None and self.state.state == "leader"

    @property
    def leader(self) -> int | None:
        """The leader that its running process knows."""
        return None if self._election is None else self._election.leader

    def stop(self) -> None:
        """Take note that its process has ended."""
        self._election, self.watermarks = None, SentWatermarks()
        self._renames = [rename._replace(is_awaited=False) for rename in self._renames]

    def take_election(self, content: bytes, is_synced: bool, is_awaited: bool) -> bool:
        """Take a new quorum-state file when it is renamed into place. Return whether the node is in a new state.

        is_synced: the file's content is durable.
        is_awaited: the process will sync the folder, and so enters the new state only when the rename is durable.
        """
        stored = json.loads(content)
        leader, voted = (None if stored[name] < 0 else stored[name] for name in ("leaderId", "votedId"))
        election = _Election(stored["leaderEpoch"], leader, voted)
        self._renames.append(_Rename(election, is_synced, is_awaited))
        return not is_awaited and self._enter(election)

    def take_durable_rename(self) -> bool:
        """Take note that the oldest rename of quorum-state is durable. Return whether that begins a new state."""
        if not self._renames:
            return False
        rename = self._renames.pop(0)
        is_new = rename.is_awaited and self._enter(rename.election)
        if rename.is_synced:
            self.durable = rename.election
        return is_new

    def lose_rename(self) -> None:
        """Take note that a power loss has undone the last rename of quorum-state."""
        del self._renames[-1:]

    def _enter(self, election: _Election) -> bool:
        before, self._election = self._election, election
        synced, leader, voted = self.durable, election.leader, election.voted
        if election == before:
            return False
        if leader is None:
            state = "candidate" if voted == self.node else "unattached"
        elif leader != self.node:
            state = "follower"
        else:  # A leader that restarts finds itself in the file, and does not lead that epoch again.
            state = "resigned" if before is None else "leader"
        value = {"state": state, "leader": leader, "voted": voted, "voter": self.node in self._quorum.voters_of(self)}
        self.state = self._journal.add(ev.RaftState, self.node, None, value, leader_epoch=election.epoch)
        if voted is not None:
            self._quorum.record_vote(self.node, election.epoch, voted)
        if state == "leader" and list(self._quorum.voters_of(self)) == [self.node]:
            # The only voter sends nobody its vote, but leads by it.
            vote = {"what": "vote", "promised": [election.epoch, self.node], "durable": [synced.epoch, synced.voted]}
            self._journal.add(ev.Promise, self.node, None, vote)
        return True

    def _record(self, kind: type[ev.RaftEvent], **value: Any) -> None:
        self._journal.add(kind, self.node, None, value, leader_epoch=self.epoch)

    def restored(self, batches: Sequence[SegmentBatch]) -> None:
        self.appended(batches, restored=True)

    def appended(self, batches: Sequence[SegmentBatch], **further: bool) -> None:
        entries = [
            [
                batch.base_offset,
                batch.header.leader_epoch,
                f"{zlib.crc32(batch.data):08x}",
                batch.end_offset - batch.base_offset,
            ]
            for batch in batches
        ]
        offsets = {"base_offset": entries[0][0], "end_offset": self.files.end_offset}
        self._record(ev.RaftAppend, **offsets, entries=entries, **further)
        for batch in batches:
            if batch.header.attributes & CONTROL:
                self._take_voters(batch)
            elif self.leads:
                self._quorum.on_write(self, batch)

    def _take_voters(self, batch: SegmentBatch) -> None:
        for record in batch.records():
            if record.key == _VOTERS_KEY:
                voters = [(node, in_base64(folder), host) for node, folder, host in voters_in(record.value or b"")]
                self.voter_sets.append((batch.base_offset + record.offset_delta, voters))
                self._quorum.record_voters(self)

    def _forget_voters(self) -> None:
        if self.voter_sets and self.voter_sets[-1][0] >= self.files.end_offset:
            self.voter_sets = [voter_set for voter_set in self.voter_sets if voter_set[0] < self.files.end_offset]
            self._quorum.record_voters(self)

    def truncated(self, old_end_offset: int) -> None:
        sent, end_offset = self.watermarks.highest, self.files.end_offset
        self._record(ev.RaftTruncate, end_offset=end_offset, old_end_offset=old_end_offset, high_watermark=sent)
        self.truncated_ends.add((self.epoch, old_end_offset))
        self._forget_voters()

    def lost(self, old_end_offset: int) -> None:
        value = {"from_offset": self.files.end_offset, "end_offset": old_end_offset}
        self._journal.add(ev.DiskLost, self.node, METADATA_LOG, value)
        self._forget_voters()

    def synced(self) -> None:
        self._quorum.commit_majority(self)

    def start_raised(self, deleted: Sequence[SegmentBatch]) -> None:
        # Kafka deletes old segments first, and old snapshots afterwards. So a snapshot that ends before the new log
        # start is about to be deleted, and does not count.
        start, ends = self.files.start_offset, self.snapshots.values()
        earliest = min((end for end in ends if end >= start), default=max(ends, default=None))
        value = {"log_start_offset": start, "earliest_snapshot_end_offset": earliest}
        self._journal.add(ev.RaftLogStart, self.node, None, value)

    def take_snapshot(self, name: str, content: bytes) -> None:
        """Record a snapshot that it has written or fetched, when the file gets its final name."""
        end_offset, epoch = map(int, name.partition(".")[0].split("-"))
        self.snapshots[name] = end_offset
        image = Image().take(record for batch in batches_in(content) for record in self._quorum.records_of(batch))
        value = {"end_offset": end_offset, "epoch": epoch, "digest": image.digest}
        if differences := self._quorum.differences_of(image, end_offset):
            value["differences"] = differences
        self._journal.add(
            ev.RaftSnapshotCreated, self.node, None, {**value, "log_start_offset": self.files.start_offset}
        )

    def restarted(self, old_end_offset: int) -> None:
        self.start_raised(())

    def compacted(self, old: Sequence[SegmentBatch], new: Sequence[SegmentBatch]) -> None:
        raise AssertionError("Kafka never compacts its metadata log")

    def synced_in(self, epoch: int) -> int:
        """Return the node's synced end offset, if both the node and its last synced batch are in this epoch; else 0."""
        end_offset = self.files.synced_end_offset
        last = next((batch for batch in self.files.backwards() if batch.end_offset <= end_offset), None)
        return end_offset if last is not None and last.header.leader_epoch == epoch == self.epoch else 0


class Quorum:
    """Follows all copies of the metadata log.

    voters: those with which the quorum begins.
    identity_of: returns a node's present directory id and address, as a voter set would have them.
    on_write: gets each batch of records that a leader appends.
    last_committed_offset: the offset of the last committed record of a type that the history includes.
    """

    def __init__(
        self,
        journal: Journal,
        schemas: MetadataSchemas,
        voters: Sequence[int],
        identity_of: Callable[[int], Voter],
        is_migration: bool = False,
    ) -> None:
        self.replicas: dict[int, RaftReplica] = {}
        self.on_write: Callable[[RaftReplica, SegmentBatch], None] = lambda *_: None
        self.is_dynamic = False
        self._journal, self._schemas, self._voters, self._identity_of = journal, schemas, tuple(voters), identity_of
        self._committed_end, self._image = 0, Image()
        self._committed_records: list[list[Any]] = []
        #: (end offset, digest of the image) after each committed batch with records
        self._digests: list[tuple[int, str]] = []
        self.last_committed_offset = -1
        self._of_migration = MigrationRecords(schemas) if is_migration else None
        #: (voter, epoch, candidate) of each vote that has been recorded
        self._votes: set[tuple[int, int, int]] = set()
        #: (voter, epoch) for which a fetch offset has been recorded. Of the correct ones, the first is enough.
        self._sampled: set[tuple[int, int]] = set()

    def subscriptions(self) -> Iterator[Subscription]:
        yield ("Fetch",), Moment.REQUEST_WRITTEN, self._check_fetch_offset
        yield _RAFT_APIS, Moment.REQUEST_READ, self._find_stale
        yield (*_RAFT_APIS, "DescribeQuorum"), Moment.RESPONSE_WRITTEN, self._take_response

    def replica(self, node: int) -> RaftReplica:
        """Return a node's copy of the log, which is empty at first."""
        if node not in self.replicas:
            self.replicas[node] = RaftReplica(self, self._journal, node)
        return self.replicas[node]

    def is_newest_leader(self, node: int) -> bool:
        """Whether the node leads the quorum, and no node has reached a later epoch."""
        replica = self.replica(node)
        return replica.leads and all(other.epoch <= replica.epoch for other in self.replicas.values())

    def records_of(self, batch: SegmentBatch) -> list[list[Any]]:
        """Return [offset, type, fields] of each record that a rule reads."""
        if batch.header.attributes & CONTROL:
            return []
        if self._of_migration is not None:
            return self._of_migration.of(batch)
        return [
            decoded
            for record in batch.records()
            for decoded in self._schemas.for_history(
                batch.base_offset + record.offset_delta, record.value or b"", OF_CLUSTER
            )
        ]

    # --- voters and votes ---------------------------------------------------------------------------------------------

    def voters_of(self, replica: RaftReplica) -> Sequence[int]:
        """Return the voters according to a node's log."""
        return [voter for voter, _, _ in replica.voter_sets[-1][1]] if replica.voter_sets else self._voters

    def record_voters(self, replica: RaftReplica) -> None:
        """Record the last voter set in a node's log."""
        if replica.voter_sets:
            self.is_dynamic, (offset, voters) = True, replica.voter_sets[-1]
            value = {"voters": list(map(list, voters)), "offset": offset, "own": list(self._identity_of(replica.node))}
            self._journal.add(ev.RaftVoters, replica.node, None, value, leader_epoch=replica.epoch)

    def record_vote(self, node: int, epoch: int, candidate: int) -> None:
        """Record a vote, unless its voter's file or response has shown it already."""
        if (node, epoch, candidate) not in self._votes:
            self._votes.add((node, epoch, candidate))
            self._journal.add(ev.RaftVoteGranted, node, None, {"candidate": candidate}, leader_epoch=epoch)

    def _take_vote(self, replica: RaftReplica, asked: Part) -> None:
        epoch, candidate = _epoch_of(asked), asked.get("candidateId", asked.get("replicaId", -1))
        self.record_vote(replica.node, epoch, candidate)
        durable = replica.durable
        # Up to 3.9, the file drops a vote when the epoch's leader is known.
        if durable.epoch < epoch or (durable.epoch == epoch and durable.leader is None):
            value = {"what": "vote", "promised": [epoch, candidate], "durable": [durable.epoch, durable.voted]}
            self._journal.add(ev.Promise, replica.node, None, value)

    # --- commits ------------------------------------------------------------------------------------------------------

    def commit_majority(self, replica: RaftReplica) -> None:
        """Record the batches that are committed because this node has synced them."""
        leader = self.replicas.get(replica.state.leader or -1) if replica.state else None
        if leader is not None and replica.files.end_offset > self._committed_end:
            voters = self.voters_of(leader)
            ends = sorted((self.replica(voter).synced_in(replica.epoch) for voter in voters), reverse=True)
            if leader.epoch == replica.epoch:
                self._commit(leader, ends[len(voters) // 2])

    def commit_alone(self, node: int) -> None:
        """Commit the whole log of a leader that is the only voter. Call this when that node acts on its own records.

        The only voter commits each batch as it appends it, before the sync, and sends nobody a high watermark.
        """
        replica = self.replica(node)
        if replica.leads and list(self.voters_of(replica)) == [node]:
            self._commit(replica, replica.files.end_offset)

    def _commit(self, leader: RaftReplica, end_offset: int) -> None:
        newer = list(takewhile(lambda batch: batch.base_offset >= self._committed_end, leader.files.backwards()))
        for batch in reversed(newer):
            if batch.end_offset <= end_offset:
                self._committed_end = batch.end_offset
                if records := self._of_migration.committed(batch) if self._of_migration else self.records_of(batch):
                    self.last_committed_offset = records[-1][0]
                    digest, epoch = self._image.take(records).digest, batch.header.leader_epoch
                    self._journal.commit(leader.node, batch.end_offset, records, digest, leader_epoch=epoch)
                    self._committed_records += records
                    self._digests.append((batch.end_offset, digest))

    def differences_of(self, snapshot: Image, end_offset: int) -> list[list[Any]]:
        """Return the entries in which a snapshot differs from the committed records below its end offset."""
        digest = next((digest for end, digest in reversed(self._digests) if end <= end_offset), None)
        if end_offset > self._committed_end or digest in (None, snapshot.digest):
            return []
        return snapshot.differences_from(
            Image().take(record for record in self._committed_records if record[0] < end_offset)
        )

    def _take_high_watermark(self, leader: RaftReplica, epoch: int, high_watermark: int, read_index: int) -> None:
        if high_watermark < 0 or not leader.watermarks.is_news(high_watermark, read_index, self._journal.next_index):
            return
        value = {
            "high_watermark": high_watermark,
            "state": "leader",
            "synced_end_offset": leader.files.synced_end_offset,
            "synced": [[voter, self.replica(voter).files.synced_end_offset] for voter in self.voters_of(leader)],
        }
        self._journal.add(ev.RaftHighWatermark, leader.node, None, value, leader_epoch=epoch)
        self._commit(leader, high_watermark)

    # --- messages -----------------------------------------------------------------------------------------------------

    def _check_fetch_offset(self, exchange: Exchange) -> None:
        """Record a voter's fetch offset with its synced end, because a fetch acknowledges all records below it."""
        if (asked := raft_part(exchange)) is None:
            return
        replica, offset = self.replica(exchange.client), asked["fetchOffset"]
        if _epoch_of(asked) != replica.epoch or replica.node not in self.voters_of(replica):
            return
        if (replica.epoch, offset) in replica.truncated_ends and offset > replica.files.end_offset:
            return  # it was made before the truncation, and has waited for its connection
        durable = replica.files.synced_end_offset
        if durable < offset or (replica.node, replica.epoch) not in self._sampled:
            self._sampled.add((replica.node, replica.epoch))
            value = {"what": "fetch offset", "promised": offset, "durable": durable}
            self._journal.add(ev.Promise, replica.node, None, value)

    def _find_stale(self, exchange: Exchange) -> None:
        if (asked := raft_part(exchange)) is not None and (state := self.replica(exchange.server).state) is not None:
            seen = SeenEpoch(state.leader_epoch, state.index)
            if seen.fences(_epoch_of(asked)):
                exchange.stale = [StaleEpoch(EpochKind.QUORUM, None, _epoch_of(asked), seen)]

    def _take_response(self, exchange: Exchange) -> None:
        asked, answer = raft_part(exchange), next((part for _, part in parts_of(exchange.response)), None)
        if asked is None or answer is None:
            return
        replica, error = self.replica(exchange.server), exchange.response["errorCode"] or answer["errorCode"]
        if error in FENCING_ERRORS:
            kind = FencedEpoch.CONTROLLER if exchange.api in _OF_LEADERS else FencedEpoch.QUORUM
            self._journal.fenced(exchange, kind, error, leader_epoch=_epoch_of(asked))
        if error is not None or not answer.get("voteGranted", True):
            return
        if exchange.stale:
            self._journal.obeyed(exchange, exchange.stale[0])
        elif exchange.api == "Vote" and not asked.get("preVote"):
            self._take_vote(replica, asked)
        elif "highWatermark" in answer:
            epoch = answer.get("leaderEpoch", _epoch_of(asked))
            self._take_high_watermark(replica, epoch, answer["highWatermark"], exchange.read_index)


def raft_part(exchange: Exchange) -> Part | None:
    """Return what a request says of the metadata log, or None if it is about other partitions."""
    first = next(parts_of(exchange.request), None)
    return first[1] if first is not None and first[0].is_metadata else None


def sender_epoch(exchange: Exchange) -> int:
    """Return the quorum epoch in a request, or -1 if it has none."""
    return -1 if (asked := raft_part(exchange)) is None else _epoch_of(asked)


def _epoch_of(asked: Part) -> int:
    of_candidate = asked.get("candidateEpoch", asked.get("replicaEpoch", -1))
    return asked.get("currentLeaderEpoch", asked.get("leaderEpoch", of_candidate))
