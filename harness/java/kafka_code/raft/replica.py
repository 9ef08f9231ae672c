"""Lets Kafka's `KafkaRaftClient` be a node's replica of the metadata log.

Kafka decides. This side carries its messages, times its fsyncs, and copies its log and its state into those of the
`Replica`, where the nemesis and the witness find them.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from fencepost.harness.java.kafka_code.activity import CodeActivity, frames_in
from fencepost.harness.java.kafka_code.findings import JavaException
from fencepost.harness.java.kafka_code.mirroring import MirroredObject
from fencepost.harness.java.kafka_code.raft.connections import Connections, bootstrap_hosts
from fencepost.harness.java.kafka_code.raft.messages import REQUESTS, epoch_of, request_of, response_of
from fencepost.harness.java.kafka_code.raft.storage import BridgedVoter, Meanings, StoredElection, ends_batch
from fencepost.harness.java.kafka_code.raft.wording import RaftWording
from fencepost.model.configuration.modelled import BYTES_PER_RECORD, KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.disk import DurableFile
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import TIME_US, Timer, cancel
from fencepost.model.procedures.nodes import ConfiguredNode
from fencepost.model.protocol import raft
from fencepost.model.raft.base import CANDIDATE, LEADER, NotLeaderError, Replica
from fencepost.model.raft.listener import RaftListener
from fencepost.model.raft.replica import ReplicaSource
from fencepost.model.raft.snapshots import Snapshot
from fencepost.model.raft.voters import BOOTSTRAP_OFFSET, Membership

JAVA_CLASS = "org.apache.kafka.raft.BridgedReplica"
#: A real date: it stays positive when a fault moves the clock back, and it overflows an int.
_CLOCK_START_MS = 1_700_000_000_000
#: Kafka's fetches wait 500 ms. A much shorter wait shows that the run has shortened times.
_SHORTENED_FETCH_WAIT_US = 200_000
_TIMES = (
    "election.timeout",
    "fetch.timeout",
    "election.backoff.max",
    "append.linger",
    "request.timeout",
    "retry.backoff",
)


class KafkaReplicaSource(ReplicaSource):
    """The variant of a run with Kafka's Raft."""

    def replica_class(self, composer: Composer) -> type[Replica]:
        return KafkaReplica


def us_per_ms(config: KafkaConfig) -> int:
    """Return the length of Kafka's millisecond. With shortened times its clock runs faster, also for its constants."""
    return 100 if config.raft_max_fetch_wait_us < _SHORTENED_FETCH_WAIT_US else 1000


def client_settings(config: KafkaConfig) -> dict[str, Any]:
    """Return the part of the command `start` that follows from a node's configuration."""
    unit_us = us_per_ms(config)
    times_us = {name: getattr(config, f"controller_quorum_{name.replace('.', '_')}_us") for name in _TIMES}
    return {
        "usPerMs": unit_us,
        "fetchWaitMs": config.raft_max_fetch_wait_us // unit_us,
        "fetchRecords": config.raft_max_fetch_records,
        "fetchBytes": min(config.raft_max_fetch_records * BYTES_PER_RECORD, 2**31 - 1),
        "properties": {f"controller.quorum.{name}.ms": time_us // unit_us for name, time_us in times_us.items()},
    }


class KafkaReplica(Replica):
    """A process's replica whose decisions Kafka's classes make. `_on_NAME` handles the bridge's effect of that name."""

    def __init__(
        self, node: Node, config: KafkaConfig, voters: tuple[int, ...], membership: Membership | None = None
    ) -> None:
        #: The voter set in Kafka's memory, once it has started.
        self._voters_in_use: raft.VoterSet | None = None
        self._voters_offset = BOOTSTRAP_OFFSET
        super().__init__(node, config, voters, membership)
        self._activity, self._meanings = node.simulation.shared(CodeActivity), node.simulation.shared(Meanings)
        self._wording = RaftWording()
        self._java = MirroredObject(JAVA_CLASS, node, self._wording)
        self._connections = Connections(self, self._take_response, self._on_busy_loop)
        # A fetch can wait for its connection while the log is truncated, so it is recorded when Kafka makes it.
        del node.send_witnesses[raft.RaftFetchRequest]
        self._us_per_ms = us_per_ms(config)
        self._listeners: list[RaftListener] = []
        self._requests = 0
        self._replies: dict[int, Callable[[Any], None]] = {}
        #: Each voter -> the time of its last fetch that the history has.
        self._fetched_us: dict[int, int] = {}
        self._wake_us: int | None = None
        self._alarm: Timer | None = None
        self._when_ended: Callable[[], None] | None = None
        self._is_syncing = self._must_observe_voters = self._has_failed = False

    def _call(self, command: str, *arguments: Any) -> Any:
        """Give Kafka a command, carry out its effects, and return its result. Raises BridgeError."""
        if self._has_failed:
            return None
        node = self.node
        wall_ms = _CLOCK_START_MS + node.wall_us // self._us_per_ms
        given = {"do": command, "with": arguments, "us": node.now_us, "ms": wall_ms}
        answer = self._java.call(given)
        self._wake_us = answer.get("wakeUs")
        self._set_alarm()
        for name, *values in answer["effects"]:
            if not self._has_failed:
                getattr(self, f"_on_{name}")(*values)
        if "fault" in answer:
            where = node.now_us, self.node_id, self._wording.input_words(given)
            is_new = self._java.is_new_exception(answer)
            self._activity.note_exception(
                JavaException(*where, answer["fault"], frames_in(answer), effect="stopped", is_new=is_new, role="node")
            )
            self._fail(answer["fault"])
        elif self._must_observe_voters and not self._is_syncing:
            self._must_observe_voters = False
            self.observe_derived_state()
        return answer.get("result")

    def _fail(self, reason: str) -> None:
        self._has_failed = True
        if isinstance(self.node, ConfiguredNode):
            self.node.exit_reason = reason
        super()._fail(reason)

    def _set_alarm(self) -> None:
        """Most calls only postpone the next timeout, so an earlier alarm stays."""
        if self._wake_us is not None and (self._alarm is None or self._alarm[TIME_US] > self._wake_us):
            cancel(self._alarm)
            self._alarm = self.node.schedule(max(0, self._wake_us - self.node.now_us), self._wake)

    def _wake(self) -> None:
        self._alarm = None
        if self._wake_us is not None and self._wake_us <= self.node.now_us:
            self._call("wake")
        else:
            self._set_alarm()

    def _on_busy_loop(self) -> None:
        self._activity.slowed_nodes.add(self.node_id)

    # --- the process ----------------------------------------------------------------------------------------------

    def register(self, listener: RaftListener) -> None:
        self._listeners.append(listener)

    def start(self) -> None:
        log, meanings, is_static = self.log, self._meanings, self.membership is None
        if log.torn_from is not None:
            self.witness.record_truncation(log.torn_from)
        # The rest of a torn batch can be whole appends of the controller.
        whole = (end for end in range(log.end_offset, log.start_offset, -1) if ends_batch(log, end))
        self._on_recovered(next(whole, log.start_offset))
        if log.snapshots.latest_id is not None:
            self.witness.record_snapshot(log.snapshots.latest_id, None)
        self._election_file.reopen()
        settings = {
            "own": meanings.bridged(self.own),
            "isController": getattr(self.node, "is_controller", False),
            "seed": self._random.bits(48),
            "staticVoters": list(map(meanings.bridged, self._initial_voters if is_static else ())),
            "bootstrapServers": bootstrap_hosts(self),
            "disk": meanings.disk(log, self._election_file.value, () if is_static else self._initial_voters),
        }
        self._call("start", settings | client_settings(self.config))

    def _on_listening(self) -> None:
        self.node.handlers.update(dict.fromkeys(REQUESTS, self._take_request))
        self.node.handlers[raft.VoteRequest] = partial(self.witness.handle_vote, self._take_request)

    def shut_down(self, callback: Callable[..., None] | None = None, *args: Any) -> None:
        if callback is not None:
            self._when_ended = partial(callback, *args)
        self._call("shut-down", self.config.raft_shutdown_timeout_us // self._us_per_ms)

    def _on_ended(self) -> None:
        if self._when_ended is not None:
            self._when_ended()

    # --- the controller's calls -----------------------------------------------------------------------------------

    @property
    def next_offset(self) -> int:
        """The controller asks only when it becomes active, before it has appended anything."""
        return self.log.end_offset

    @property
    def voter_end_offsets(self) -> dict[int, int]:
        offsets = self._call("end-offsets") if self.is_leader else None
        return {int(voter): offset for voter, offset in (offsets or {}).items()}

    def append(self, epoch: int, records: tuple[Any, ...]) -> int:
        last_offset: int | None = self._call("append", epoch, self._meanings.number_records(records))
        if last_offset is None:
            raise NotLeaderError(f"replica {self.node_id} does not lead epoch {epoch}")
        return last_offset + 1 - len(records)

    def resign(self, epoch: int) -> None:
        self._call("resign", epoch)

    def add_voter(self, voter: raft.Voter, answer: Callable[..., None], *args: Any) -> None:
        timeout_ms = self.config.controller_quorum_request_timeout_us // self._us_per_ms
        number = self._expect(partial(_pass_error, answer, args))
        self._call("add-voter", number, (self._meanings.bridged(voter), timeout_ms))

    def remove_voter(self, voter: raft.Voter, answer: Callable[..., None], *args: Any) -> None:
        self._call("remove-voter", self._expect(partial(_pass_error, answer, args)), self._meanings.bridged(voter))

    # --- messages -------------------------------------------------------------------------------------------------

    def _expect(self, respond: Callable[[Any], None]) -> int:
        self._requests += 1
        self._replies[self._requests] = respond
        return self._requests

    def _take_request(self, request: raft.RaftMessage, reply: Reply) -> None:
        if self.state == LEADER and isinstance(request, raft.RaftFetchRequest | raft.FetchSnapshotRequest):
            self._observe_fetch(request)
        self._read("request", self._expect(reply.send), request)

    def _observe_fetch(self, request: raft.RaftFetchRequest | raft.FetchSnapshotRequest) -> None:
        """Record that a voter's fetch has arrived, at most twice in a fetch timeout."""
        peer, now_us = request.replica_id, self.node.now_us
        is_of_voter = peer != self.node_id and self.is_voter_replica(peer, request.directory_id)
        if is_of_voter and request.current_leader_epoch == self.epoch:
            last_us = self._fetched_us.get(peer)
            if last_us is None or now_us - last_us >= self.config.controller_quorum_fetch_timeout_us // 2:
                self._fetched_us[peer] = now_us
                self.node.observe("raft-fetch", value={"replica": peer}, leader_epoch=self.epoch)

    def _take_response(self, number: int, response: raft.RaftMessage | None) -> None:
        self._read("response", number, response)

    def _read(self, command: str, number: int, message: raft.RaftMessage | None) -> None:
        self._wording.message, epoch = message, epoch_of(message)
        self._call(command, number, message and message.encoded, epoch is not None and epoch < self.epoch)

    def _on_send(self, number: int, host: str, described: Sequence[Any]) -> None:
        request = request_of(self, *described)
        if isinstance(request, raft.RaftFetchRequest):
            self.witness.record_acknowledgement(request)
        self._connections.send(number, host, request)

    def _on_respond(self, number: int, described: Sequence[Any]) -> None:
        self._replies.pop(number)(response_of(self, *described))

    # --- the disk -------------------------------------------------------------------------------------------------

    def _sync(self, file: DurableFile, downloaded: Snapshot | None = None) -> None:
        self._is_syncing = True
        self.node.disk.fsync(file, self.node.schedule, self._synced, downloaded)

    def _synced(self, downloaded: Snapshot | None) -> None:
        self._is_syncing = False
        if downloaded is not None:
            self.log.snapshots.add(downloaded)
            self.log.voters.next_offset = 0
            self.log.start_at_snapshot(downloaded.snapshot_id)
            self._must_observe_voters = True
        self._call("synced")

    def _on_sync_log(self) -> None:
        self._sync(self.log.file)

    def _on_sync_election(self, election: Sequence[Any], encoded: Sequence[Any]) -> None:
        stored = StoredElection(*election)
        stored.encoded = encoded
        self._election_file.write(stored)
        self._sync(self._election_file)

    def _on_sync_download(self, described: Sequence[Any]) -> None:
        snapshot = self._meanings.snapshot(*described)
        self._sync(self.log.snapshots.write(snapshot), snapshot)

    def _on_appended(self, batches: Sequence[Sequence[Any]]) -> None:
        for batch in (batch for described in batches for batch in self._meanings.batches(*described)):
            try:
                self.log.append(self.node.now_us, batch)
            except ValueError as error:
                self._fail(str(error))
                return
            self._must_observe_voters |= isinstance(batch.records[-1], raft.VotersRecord)
        self.node.at_point("raft.leader-appended" if self.state == LEADER else "raft.appended")

    def _on_recovered(self, end_offset: int) -> None:
        if end_offset < self.log.end_offset:
            self._on_truncated(end_offset)

    def _on_truncated(self, end_offset: int) -> None:
        self.log.truncate_to(end_offset)
        self.log.voters.next_offset = min(self.log.voters.next_offset, self.log.end_offset)
        self._must_observe_voters = True

    def _on_log_start(self, start_offset: int, epoch: int) -> None:
        self.log.delete_before(raft.SnapshotId(start_offset, epoch))

    def freeze_snapshot(self, snapshot_id: raft.SnapshotId, entries: tuple[Any, ...], digest: str) -> bool:
        """Kafka's snapshots end with one of its batches, so there is none in the middle of merged appends."""
        if snapshot_id in self.log.snapshots or not ends_batch(self.log, snapshot_id.end_offset):
            return False
        part = Snapshot(snapshot_id, entries)
        self.node.disk.fsync(self.log.snapshots.write(part), self.node.schedule, self._freeze, part, digest)
        return True

    def _freeze(self, part: Snapshot, digest: str) -> None:
        snapshots, snapshot_id = self.log.snapshots, part.snapshot_id
        is_latest = snapshots.latest_id is None or snapshots.latest_id < snapshot_id
        described = (
            self._call("snapshot", snapshot_id, self._meanings.number_image(part.entries)) if is_latest else None
        )
        if described is None:
            snapshots.discard(part)
            return
        snapshots.add(self._meanings.snapshot(*described), digest)
        self.node.at_point("raft.snapshot-created")
        if (previous := snapshots.previous_id(snapshot_id)) is not None:
            self._call("delete-before", previous)

    # --- the state ------------------------------------------------------------------------------------------------

    def latest_voter_set(self) -> raft.VoterSet:
        return super().latest_voter_set() if self._voters_in_use is None else self._voters_in_use

    def _voter_set_offset(self) -> int:
        return self._voters_offset

    def _on_voters(self, voters: Sequence[BridgedVoter], offset: int) -> None:
        is_first, voter_set = self._voters_in_use is None, self._meanings.voter_set(voters)
        if not is_first and (voter_set, offset) == (self._voters_in_use, self._voters_offset):
            return
        self._voters_in_use, self._voters_offset = voter_set, offset
        if is_first:
            self._load_voter_set()
            self._observe_voters()
            self._must_observe_voters = True
        else:
            self._refresh_voters()

    def observe_derived_state(self) -> None:
        """A follower reads a new voter set only after its fsync, and a process that has failed may not have."""
        if not (self._is_syncing or self._has_failed):
            super().observe_derived_state()

    def _on_role(self, state: str, election: Sequence[Any]) -> None:
        before = self.epoch, self.voted_id
        self.state = state
        self.leader_id, self.epoch, self.voted_id = election
        self._fetched_us.clear()
        self._connections.note_transition()
        if state in (LEADER, CANDIDATE):
            self.node.at_point(f"raft.became-{state}")
        elif (
            self.voted_id not in (None, self.node_id) and before != (self.epoch, self.voted_id) and self._is_listening()
        ):
            self.node.at_point("raft.vote-granted")

    def _is_listening(self) -> bool:
        return raft.VoteRequest in self.node.handlers

    def _on_high_watermark(self, offset: int) -> None:
        if offset != self.high_watermark:
            self.high_watermark = offset
            if self.state == LEADER:
                self.node.at_point("raft.high-watermark")

    # --- the listeners --------------------------------------------------------------------------------------------

    def _on_commit(self, given: Sequence[Sequence[Any]]) -> None:
        """The listeners get the log's own objects, so Kafka's reader must have returned the same."""
        log = self.log
        batches: tuple[raft.RaftBatch, ...] = ()
        for base, end, epoch, numbers in given:
            stored = log.read(base, end, end) if log.start_offset <= base < end <= log.end_offset else ()
            if not self._meanings.is_same_batch(stored, epoch, numbers):
                self._fail(f"its listeners got other records than its log has at the offsets {base} to {end - 1}")
                return
            batches += stored
        for listener in self._listeners:
            listener.handle_commit(batches)

    def _on_load_snapshot(self, end_offset: int, epoch: int, images: Sequence[int]) -> None:
        snapshot = self.log.snapshots.get(raft.SnapshotId(end_offset, epoch))
        if snapshot is None or snapshot.entries != self._meanings.entries(images):
            self._fail(f"its listeners did not get the content of the snapshot that ends at offset {end_offset}")
            return
        for listener in self._listeners:
            listener.handle_load_snapshot(snapshot.snapshot_id, snapshot.entries)

    def _on_leader_change(self, leader_id: int | None, epoch: int) -> None:
        for listener in self._listeners:
            listener.handle_leader_change(leader_id, epoch)


def _pass_error(answer: Callable[..., None], args: tuple[Any, ...], response: raft.QuorumEpochResponse) -> None:
    answer(response.error, *args)
