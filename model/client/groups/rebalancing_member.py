"""A member of the classic protocol with eager or cooperative rebalancing (ConsumerCoordinator, KIP-429).

Before it joins, it commits automatically and waits. An eager member then revokes all its partitions. A cooperative one
keeps them, claims them in JoinGroup, and goes on reading. After SyncGroup it revokes what it was not assigned, and
joins again. A member whose generation has ended loses its partitions first.

The leader starts a rebalance when its metadata shows other partitions than it has assigned.
"""

from fencepost.model.client.classification import JOIN
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.groups.classic_member import JOINS_AGAIN, ClassicMember
from fencepost.model.client.groups.leader_assignment import LeaderAssignment, OwnedPartitions
from fencepost.model.client.groups.listening_member import ListeningMember
from fencepost.model.client.groups.membership import NO_GENERATION, STICKY, MemberSettings
from fencepost.model.client.operation import Operation
from fencepost.model.client.read_epochs import ReadEpochs
from fencepost.model.protocol import errors
from fencepost.model.protocol.assignors import Assignments
from fencepost.model.protocol.group import JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, TopicPartition

_FATAL = (
    errors.FENCED_INSTANCE_ID,
    errors.GROUP_AUTHORIZATION_FAILED,
    errors.INCONSISTENT_GROUP_PROTOCOL,
    errors.INVALID_SESSION_TIMEOUT,
    errors.GROUP_MAX_SIZE_REACHED,
)


class RebalancingMember(ListeningMember, ClassicMember):
    """`ClassicMember` sends the requests, and this class decides when."""

    def __init__(
        self,
        client: ClientProcess,
        group: str,
        topics: tuple[str, ...],
        instance_id: str | None,
        settings: MemberSettings,
        read_epochs: ReadEpochs,
    ) -> None:
        super().__init__(client, group, topics, instance_id, settings, read_epochs)
        #: The commit for this rebalance has begun.
        self._is_prepared = False
        #: The assignment of a SyncGroup response, until the application has taken it; the one before that.
        self._synced: tuple[TopicPartition, ...] | None = None
        self._last = OwnedPartitions((), NO_GENERATION)
        #: The topics of its last JoinGroup. For the leader: the number of partitions of each topic that it assigned.
        self._joined_topics = topics
        self._assigned_counts: dict[str, int | None] = {}

    def note_answer(self, coordinator: int, error: str | None) -> None:
        generation = self.generation
        super().note_answer(coordinator, error)
        if error in _FATAL:
            self._fatal_error = error
        if self.generation != generation:
            self._has_lost_partitions, self._synced = self.loses_partitions(self._is_prepared), None
        if not self.joined or self._fatal_error is not None:
            self._client.schedule(0, self._advance)

    def note_commit_answer(self, coordinator: int, error: str | None, generation: int) -> None:
        """Handle the error of an automatic commit. One for another generation does not affect the membership."""
        if generation == self.generation and not self._joining:
            self.note_answer(coordinator, error)
        else:
            super().note_commit_answer(coordinator, error, generation)

    def loses_partitions(self, is_rebalancing: bool) -> bool:
        """Return whether the end of its generation takes its partitions: also during a rebalance (KAFKA-12983)."""
        return True

    def offsets_to_commit(self) -> dict[TopicPartition, int]:
        """Return the positions to commit: none from the start of a join until the new partitions are taken."""
        return {} if self._joining or self._synced is not None else super().offsets_to_commit()

    def _on_new_topics(self) -> None:
        self.joined = False

    def _can_serve(self, operation: Operation) -> bool:
        return self.joined or (operation.f == "poll" and bool(self.assignment))

    # --- rebalancing ----------------------------------------------------------------------------------------------

    def _rebalance(self) -> None:
        if self._synced is not None:
            self._complete_rebalance(self._synced)
        if self.joined or self._joining or self._is_committed is None:
            return
        if not self._is_prepared:
            self._is_prepared = True
            self._commit_for_revocation(
                [
                    partition
                    for partition in self.assignment
                    if not self.settings.is_cooperative or partition[0] not in self.topics
                ]
            )
        if self._is_committed is not None:
            self._revoke()
            self._joining = True
            if self._state != "joining":
                self._observe_state("joining")
            self._join()

    def _complete_rebalance(self, synced: tuple[TopicPartition, ...]) -> None:
        """Apply the assignment from SyncGroup: revoke the partitions that it lacks, and take the new ones.

        A member joins again if it has revoked something, or was assigned a topic that it no longer wants.
        """
        wanted = [partition for partition in synced if partition[0] in self.topics]
        revoked = [partition for partition in self.assignment if partition not in wanted]
        self._synced, self._is_prepared, self._last = None, False, OwnedPartitions(synced, self.generation)
        self._give_up(revoked, "revoked")
        self._take([partition for partition in wanted if partition not in self.assignment])
        self._observe_state("joined")
        if revoked or len(wanted) < len(synced) or self.topics != self._joined_topics:
            self.joined = False

    def _join(self) -> None:
        """Find the coordinator and send JoinGroup, even if a subscribed topic does not exist."""
        self._client.coordinators.find(self.group, self._waiting_operation(), self._send_join, self._attempt)

    def _join_request(self) -> JoinGroupRequest:
        request, claim = super()._join_request(), OwnedPartitions(self.assignment, self.generation)
        self._sequence += 1
        self._joined_topics = self.topics
        request.protocols = tuple((name, self._last if name == STICKY else claim) for name in self.settings.assignors)
        request.owned, request.sequence = self.assignment, self._sequence
        request.can_skip_assignment = self.instance_id is not None  # A dynamic member speaks version 3.
        return request

    def _on_refused(self, coordinator: int, error: str, operation: Operation | None) -> None:
        self.note_answer(coordinator, error)
        if operation is not None and operation.is_open:
            self._client.settle(operation, JOIN, error)
        if error in JOINS_AGAIN or error in _FATAL:
            self._join_again(self._attempt)
        else:
            self._join_later()

    def _join_later(self) -> None:
        self._client.schedule(self._client.config.backoff_us(self._failed_joins), self._join_again, self._attempt)
        self._failed_joins += 1

    def _join_again(self, attempt: int) -> None:
        if attempt == self._attempt and not self.is_closed:
            self._joining = False
            self._heartbeat_in(self._client.config.heartbeat_interval_us)
            self._advance()

    def _take_assignment(self, assignment: tuple[TopicPartition, ...]) -> None:
        self._synced, self._failed_joins = assignment, 0
        self._advance()

    def _on_rebalance_begun(self) -> bool:
        """Return False, so that heartbeats go on. `note_answer` has already arranged the join."""
        return False

    def _on_stopped_polling(self) -> None:
        self._has_lost_partitions = True
        self._leave_group()

    def _end_membership(self) -> LeaveGroupRequest | None:
        """Forget the membership, and return the LeaveGroup to send, or None.

        A static member sends no request, because it may return before its session expires.
        """
        member_id, self.member_id, self._synced = self.member_id, "", None
        self._joining = self._is_prepared = False
        self._attempt += 1
        if not member_id or self.instance_id is not None:
            return None
        return LeaveGroupRequest(self.group, member_id, principal=self._client.principal)

    # --- leading --------------------------------------------------------------------------------------------------

    def _sync(self, response: JoinGroupResponse, coordinator: int, operation: Operation | None, attempt: int) -> None:
        """Send SyncGroup. The group leader first refreshes its metadata if that lacks a subscribed topic."""
        self._assigned_counts = self._counts_of([topic for _, topics in response.members for topic in topics])
        if None in self._assigned_counts.values():
            self._client.ask_metadata(super()._sync, response, coordinator, operation, attempt)
        else:
            super()._sync(response, coordinator, operation, attempt)

    def _counts_of(self, topics: list[str]) -> dict[str, int | None]:
        return {topic: self._client.metadata.partitions_of(topic) for topic in sorted(topics)}

    def _assign(self, response: JoinGroupResponse) -> Assignments:
        """Compute the assignment as the group leader. Static members come first, by instance id."""
        self._assigned_counts = self._counts_of(list(self._assigned_counts))
        order = sorted(response.member_metadata, key=lambda pair: (pair[1] is None, pair[1] or pair[0]))
        topics = dict(response.members)
        return self._client.composer(LeaderAssignment)().assign(
            response.protocol_name or "",
            {member: topics[member] for member, _, _ in order},
            {topic: count for topic, count in self._assigned_counts.items() if count},
            {member: claim for member, _, claim in order if isinstance(claim, OwnedPartitions)},
        )

    def _heartbeat(self) -> None:
        client, counts = self._client, self._assigned_counts
        if counts and self.joined and not self.is_closed:
            if counts != self._counts_of(list(counts)):
                self.joined = False
                self._advance()
            elif None in counts.values() or client.metadata.is_expired(client.now_us):
                client.ask_metadata(self._on_metadata)
        super()._heartbeat()

    def _on_metadata(self) -> None:
        """Do nothing: the next heartbeat compares the new metadata with the assigned partitions."""
