"""The evidence about one Raft replica: what its log has stored, its votes, and its role and high watermark.

It stands outside the nodes: at each commit, it reads from the simulated disks how far the voters have synced.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.kernel.boundary import StateWitness, WatchedReply
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.disk import Cell, LogFile
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.raft import (
    RaftBatch,
    RaftFetchRequest,
    SnapshotId,
    VoteRequest,
    VoteResponse,
    VotersRecord,
)
from fencepost.model.raft.metadata_log import LOG_FILE


class RaftWitness(StateWitness):
    """Watches a `Replica` and its log. Only the logs of voters, and of those that can become one, are recorded."""

    def __init__(self, node: Node, replica: Any, election_file: Cell[Any]) -> None:
        super().__init__(node)
        self._replica, self._election_file = replica, election_file
        self._epoch = replica.epoch
        self._has_new_role = False
        self._appended: list[RaftBatch] = []
        self._acknowledged_epoch = -1
        node.send_witnesses[RaftFetchRequest] = self._on_fetch

    def note_assignment(self, name: str) -> None:
        if name == "state":
            self.catch_up()
        self._has_new_role = True
        self.note_change()

    def note_append(self, batch: RaftBatch) -> None:
        """Take a batch that the log has stored. Those of one handler share an event."""
        if self._replica.is_voter or self._replica.may_join:
            self._appended.append(batch)
            self.note_change()

    def record(self) -> None:
        if self._has_new_role:
            self._has_new_role = False
            self._record_role()
        if self._appended:
            batches, self._appended = self._appended, []
            self._record_append(batches)

    def record_restored(self, batches: list[RaftBatch]) -> None:
        """Record batches whose truncation a power loss has undone."""
        if self._replica.is_voter or self._replica.may_join:
            self._record_append(batches, restored=True)

    def _record_append(self, batches: list[RaftBatch], **further: bool) -> None:
        entries = [[batch.base_offset, batch.epoch, batch.digest, len(batch.records)] for batch in batches]
        value = {"base_offset": batches[0].base_offset, "end_offset": batches[-1].end_offset, "entries": entries}
        self._node.observe("raft-append", None, value | further, leader_epoch=self._replica.epoch)

    def _record_role(self) -> None:
        replica = self._replica
        value = {
            "state": replica.state,
            "leader": replica.leader_id,
            "voted": replica.voted_id,
            "voter": replica.is_voter,
            "durable": self._durable_election(),
        }
        self._node.observe("raft-state", None, value, leader_epoch=replica.epoch)
        if replica.state == "candidate" and replica.epoch != self._epoch:
            self._node.observe("raft-vote-granted", None, {"candidate": replica.node_id}, leader_epoch=replica.epoch)
        self._epoch = replica.epoch

    def _durable_election(self) -> list[int | None]:
        """Return the epoch and the vote that a power loss would leave. A leader has voted for itself."""
        election, own, last_epoch = self._election_file.durable_value, self._node.node_id, self._replica.log.last_epoch
        if election.leader_epoch < last_epoch:
            return [last_epoch, None]
        return [election.leader_epoch, own if election.leader_id == own else election.voted_id]

    def handle_vote(self, handler: Callable[[VoteRequest, Reply], None], request: VoteRequest, reply: Reply) -> None:
        """Run the handler of Vote, and record a response that grants it."""
        if not request.pre_vote:
            reply = WatchedReply(reply, partial(self._record_vote, reply.peer), is_sent_first=True)
        handler(request, reply)

    def _record_vote(self, candidate: int, response: VoteResponse) -> None:
        if response.vote_granted:
            self._node.observe_promise("vote", [response.leader_epoch, candidate], self._durable_election())
            self._node.observe("raft-vote-granted", None, {"candidate": candidate}, leader_epoch=response.leader_epoch)

    def _on_fetch(self, destination: int, request: RaftFetchRequest) -> None:
        self.record_acknowledgement(request)

    def record_acknowledgement(self, request: RaftFetchRequest) -> None:
        """Record what a voter's fetch acknowledges: once in each epoch, and whenever that is not durable."""
        replica, epoch = self._replica, request.current_leader_epoch
        if replica.is_voter or replica.may_join:
            synced_end_offset = replica.log.file.synced_end_offset
            if request.fetch_offset > synced_end_offset or self._acknowledged_epoch != epoch:
                self._acknowledged_epoch = epoch
                self._node.observe_promise("fetch offset", request.fetch_offset, synced_end_offset)

    def record_snapshot(self, snapshot_id: SnapshotId, digest: str | None) -> None:
        """Record a snapshot that has been stored, with its content. Only one that was created here has a digest."""
        end_offset, snapshot = snapshot_id.end_offset, self._replica.log.snapshots.get(snapshot_id)
        if digest is not None:
            value = {
                "end_offset": end_offset,
                "epoch": snapshot_id.epoch,
                "digest": digest,
                "log_start_offset": self._replica.log.start_offset,
            }
            self._node.observe("raft-snapshot-created", value=value)
        if self._node.simulation.reports_copies:
            value = {"what": "snapshot", "offset": end_offset, "rows": snapshot.rows()}
            self._node.observe("derived-state", value=value)

    def record_start(self) -> None:
        """Record that the log's start has moved."""
        log = self._replica.log
        covered_to = None if log.snapshots.earliest_id is None else log.snapshots.earliest_id.end_offset
        value = {"log_start_offset": log.start_offset, "earliest_snapshot_end_offset": covered_to}
        self._node.observe("raft-log-start", value=value)

    def record_truncation(self, old_end_offset: int) -> None:
        """Record that the log has been truncated."""
        replica = self._replica
        if replica.is_voter or replica.may_join:
            value = {
                "end_offset": replica.log.end_offset,
                "old_end_offset": old_end_offset,
                "high_watermark": replica.high_watermark,
            }
            self._node.observe("raft-truncate", None, value, leader_epoch=replica.epoch)

    def record_high_watermark(self, offset: int) -> None:
        """Record the value that is about to be assigned, and the voter sets that a leader commits with it."""
        replica = self._replica
        if not (replica.is_voter or replica.may_join):
            return
        log, leads = replica.log, replica.state == "leader"
        value = {"high_watermark": offset, "state": replica.state, "synced_end_offset": log.file.synced_end_offset}
        if leads:
            value["synced"] = [[voter, self._synced_end_offset(voter)] for voter in replica.voters]
        self._node.observe("raft-high-watermark", None, value, leader_epoch=replica.epoch)
        if leads and replica.membership is not None:
            for batch in log.read(max(replica.high_watermark or 0, log.start_offset), offset, offset):
                if isinstance(record := batch.records[-1], VotersRecord):
                    value = {"voters": [list(voter) for voter in record.voters], "offset": batch.end_offset - 1}
                    self._node.observe("raft-voters-committed", None, value, leader_epoch=replica.epoch)

    def _synced_end_offset(self, voter: int) -> int:
        file = self._node.simulation.disk(voter).files.get(LOG_FILE)
        return file.synced_end_offset if isinstance(file, LogFile) else 0
