"""The core of the model's Raft replica: state transitions, who may stand for election, and listeners.

States and transitions follow QuorumState in Kafka 4.0. A durable transition writes and syncs the quorum-state file
before it takes effect in memory. Prospective and Resigned exist only in memory. The Raft thread does nothing else
during an fsync, so methods take a continuation, `then`, that runs afterwards.

`election`, `follower` and `leader` add the roles as subclasses, and `replica` combines them. Each safety check is a
small method that returns a decision, so that a known bug can override it.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.raft import Voter
from fencepost.model.raft.base import CANDIDATE, CHANNEL, FOLLOWER, LEADER, RESIGNED, UNATTACHED, ElectionState, Replica
from fencepost.model.raft.listener import ListenerProgress, RaftListener
from fencepost.model.raft.thread import Deadline, RaftThread
from fencepost.model.raft.voters import Membership

Then = Callable[..., None]


@dataclass(frozen=True, slots=True)
class Role:
    """The target of a state transition."""

    state: str
    epoch: int
    leader_id: int | None
    voted_id: int | None


class ReplicaCore(Replica):
    """The transitions between states, and the decisions that all roles share."""

    __slots__ = ("_has_fetched", "_listeners", "_shutting_down", "_timer", "_transitions", "thread")

    def __init__(
        self, node: Node, config: KafkaConfig, voters: tuple[int, ...], membership: Membership | None = None
    ) -> None:
        super().__init__(node, config, voters, membership)
        self.thread = RaftThread(node, self._poll)
        self._timer = Deadline(self.thread, self._on_timer)
        self._listeners: list[ListenerProgress] = []
        self._shutting_down = False
        #: Whether a fetch from the leader has succeeded since the replica entered its current state.
        self._has_fetched = False
        #: Counts state transitions. A response to a request from an earlier state is stale.
        self._transitions = 0

    def register(self, listener: RaftListener) -> None:
        self._listeners.append(ListenerProgress(listener))

    # --- hooks of the roles ---------------------------------------------------------------------------------------

    def _poll(self) -> None:
        """Called after each piece of work on the Raft thread."""
        raise NotImplementedError

    def _on_timer(self) -> None:
        """Called when the current state's timeout expires."""
        raise NotImplementedError

    def _leave_leadership(self) -> None:
        """Called after a transition from Leader to another state."""
        raise NotImplementedError

    def _is_fetch_idle(self) -> bool:
        """Return whether the fetch is an idle long poll, which means that the leader has responded recently."""
        raise NotImplementedError

    def _restart_fetching(self) -> None:
        """Start a new fetch loop after a transition, if the new state fetches."""
        raise NotImplementedError

    # --- the voters -----------------------------------------------------------------------------------------------

    def _voter(self, node_id: int) -> Voter:
        return self._voters_by_id[node_id]

    def may_be_candidate(self) -> bool:
        """Return whether this replica may start an election: it is a voter, or its removal may be uncommitted.

        If the other voters do not have the removal record yet, they may need this replica (Raft thesis, 4.2.2).
        """
        return self.is_voter or (self.may_join and self._is_removal_uncommitted())

    def _is_removal_uncommitted(self) -> bool:
        latest = self.log.voters.latest
        return (
            latest is not None
            and any(voter[:2] == self.own[:2] for voter in self.log.voters.before_latest)
            and (self.high_watermark is None or self.high_watermark <= latest.offset)
        )

    def _ask_voter(self, voter: Voter, request: Any, callback: Then, *args: Any) -> None:
        """Send a request to a voter's recorded address. If the voter is not at that address, the request times out."""
        timeout_us = self.config.controller_quorum_request_timeout_us
        self.node.request_at(voter.node_id, voter.address, CHANNEL, request, timeout_us, callback, *args)

    def is_addressed(self, node_id: int, directory_id: str | None) -> bool:
        """Return whether a request for the voter (node id, directory id) is meant for this replica."""
        return node_id == self.node_id and directory_id in (None, self.own.directory_id)

    @property
    def servers(self) -> tuple[int, ...]:
        """The nodes that this replica asks for the leader: the bootstrap servers, or the other static voters."""
        if self.membership is None:
            return self.other_voters
        return tuple(server for server in self.membership.bootstrap_servers if server != self.node_id)

    # --- start-up -------------------------------------------------------------------------------------------------

    def initial_role(self) -> Role:
        """Return the state after a start (QuorumState.initialize)."""
        election: ElectionState = self._election_file.value
        epoch = election.leader_epoch
        if epoch < self.log.last_epoch:
            return Role(UNATTACHED, self.log.last_epoch, None, None)
        if self.is_former_leader(election):
            return Role(RESIGNED, epoch, self.node_id, election.voted_id)
        leader_id = None if election.leader_id == self.node_id else election.leader_id
        if election.voted_id == self.node_id and (leader_id is None or not self.remembers_lost_election()):
            return Role(CANDIDATE, epoch, None, self.node_id)
        # Only the voter set has the leader's address. Without that, the replica asks the bootstrap servers.
        return Role(FOLLOWER if leader_id in self.voters else UNATTACHED, epoch, leader_id, election.voted_id)

    def remembers_lost_election(self) -> bool:
        """Return whether a stored leader takes precedence over this replica's vote for itself in that epoch."""
        return True

    def may_start_as_candidate(self) -> bool:
        """Return whether a replica can resume its election after a start, although it may no longer be a voter."""
        return True

    def is_former_leader(self, election: ElectionState) -> bool:
        """Return whether this replica led the stored epoch. If so, it must not lead or vote in that epoch again."""
        return election.leader_id == self.node_id

    # --- transitions ----------------------------------------------------------------------------------------------

    def _enter_durably(self, role: Role, then: Then, *args: Any) -> None:
        """Write and sync the quorum-state file, enter the state, then call `then`."""
        self._election_file.write(ElectionState(role.leader_id, role.epoch, role.voted_id))
        self.thread.sync(self._election_file, self._enter, role, then, args)

    def _enter(self, role: Role, then: Then, args: tuple[Any, ...]) -> None:
        """Enter the state in memory, then call `then`."""
        was_leader = self.state == LEADER
        self._transitions += 1
        self._has_fetched = False
        self.state = role.state
        self.epoch = role.epoch
        self.leader_id = role.leader_id
        self.voted_id = role.voted_id
        self._timer.clear()
        self._restart_fetching()
        if was_leader:
            self._leave_leadership()
        if self.may_notify_listeners(role.state):
            for progress in self._listeners:
                progress.notify_leader_change(role.leader_id, role.epoch)
        then(*args)

    def may_notify_listeners(self, state: str) -> bool:
        """Return whether listeners are notified of the leader as soon as the replica enters this state.

        Not for Leader, because the listener may still be behind (see `may_claim`). Not for Resigned, because a replica
        that was the leader before a restart cannot append any more (KAFKA-17333).
        """
        return state not in (LEADER, RESIGNED)

    def _become_unattached(self, epoch: int, then: Then, *args: Any) -> None:
        """Enter Unattached, the state without a leader. A running election timeout keeps its remaining time."""
        time_left_us = self._election_time_left_us()
        voted_id = self.voted_id if epoch == self.epoch else None
        self._enter_durably(Role(UNATTACHED, epoch, None, voted_id), self._became_unattached, time_left_us, then, args)

    def _became_unattached(self, time_left_us: int | None, then: Then, args: tuple[Any, ...]) -> None:
        if self.may_be_candidate():
            self._timer.reset(self._random_election_timeout_us() if time_left_us is None else time_left_us)
        then(*args)

    def _become_follower(self, epoch: int, leader_id: int, then: Then, *args: Any) -> None:
        """Enter Follower. The leader must be another replica (see `is_consistent_leader`)."""
        voted_id = self.voted_id if epoch == self.epoch else None
        self._enter_durably(Role(FOLLOWER, epoch, leader_id, voted_id), self._became_follower, then, args)

    def _became_follower(self, then: Then, args: tuple[Any, ...]) -> None:
        if self.may_be_candidate():
            self._timer.reset(self.config.controller_quorum_fetch_timeout_us)
        then(*args)

    def _election_time_left_us(self) -> int | None:
        """Return the remaining election timeout that carries over to the next state, or None."""
        return self._timer.remaining_us() if self.state == UNATTACHED else None

    def _random_election_timeout_us(self) -> int:
        timeout_us = self.config.controller_quorum_election_timeout_us
        return timeout_us + self._random.below(timeout_us)

    # --- the leader and epoch in messages -------------------------------------------------------------------------

    @fencing_check
    def is_stale_epoch(self, epoch: int) -> bool:
        """Return whether a message is from an older epoch."""
        return epoch < self.epoch

    def is_consistent_leader(self, epoch: int, leader_id: int | None) -> bool:
        """Return whether the leader in a message agrees with this replica's state.

        A message can name this replica as the leader only if the replica itself knows that it leads that epoch.
        """
        if leader_id == self.node_id:
            return epoch == self.epoch and self.leader_id == self.node_id
        return epoch != self.epoch or leader_id is None or self.leader_id is None or leader_id == self.leader_id

    def _lacks_leader(self) -> bool:
        """Return whether the epoch's leader or its address is unknown."""
        return self.leader_id is None or self.state == UNATTACHED

    def _maybe_transition(self, leader_id: int | None, epoch: int, then: Then, *args: Any) -> None:
        """Adopt a higher epoch, or the leader of the current epoch if it was unknown. Then call `then`."""
        if not self.is_consistent_leader(epoch, leader_id):
            self._fail(f"replica {leader_id} is named as the leader of epoch {epoch}, against {self.leader_id}")
        elif epoch > self.epoch and leader_id is None:
            self._become_unattached(epoch, then, *args)
        elif leader_id is not None and (epoch > self.epoch or self._lacks_leader()):
            self._become_follower(epoch, leader_id, then, *args)
        else:
            then(*args)

    def _take_response(self, error: str | None, leader_id: int | None, epoch: int, then: Then, *args: Any) -> None:
        """Handle the leader and epoch in a response. Call `then` only if the rest of the response is usable."""
        if self.is_stale_epoch(epoch) or error == errors.UNKNOWN_LEADER_EPOCH:
            return
        if epoch > self.epoch or error in (errors.FENCED_LEADER_EPOCH, errors.NOT_LEADER_OR_FOLLOWER):
            self._maybe_transition(leader_id, epoch, self._nothing)
        elif leader_id is not None and self._lacks_leader():
            if error is None:
                self._maybe_transition(leader_id, epoch, then, *args)
            else:
                self._maybe_transition(leader_id, epoch, self._nothing)
        elif error is None:
            then(*args)

    def _nothing(self) -> None:
        """The empty continuation."""

    def _fail(self, reason: str) -> None:
        self.thread.stop()
        super()._fail(reason)

    # --- the high watermark ---------------------------------------------------------------------------------------

    def _set_high_watermark(self, high_watermark: int) -> None:
        """Set the high watermark, and pass the newly committed batches to the listeners."""
        self.high_watermark = high_watermark
        max_records = self.config.raft_max_fetch_records
        for progress in self._listeners:
            progress.advance(self.log, high_watermark, max_records)
