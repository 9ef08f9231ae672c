"""One consumer's membership in a classic group: its requests, and the simplest way to rebalance.

A member joins when the consumer polls. Only one JoinGroup is in flight; it continues in the background after the poll.
Heartbeats follow the group to a new coordinator. A rebalance waits until a busy member polls again; an idle one rejoins
as soon as it learns of it. This member keeps its partitions until it gets new ones; `RebalancingMember` revokes them.

A member loses its generation after ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID. Until then it commits
with the old generation. This is how a paused or disconnected consumer becomes a zombie.

While no coordinator is found, the lookups back off up to retry.backoff.max.ms, as those of a polling consumer do
(KIP-580). Kafka's heartbeat thread also looks, at a constant rate; that is left out.

Not modelled: the extra round trip for a new member id (KIP-394). Here a member that never received its id stays in the
group until its session times out. Only a `RebalancingMember` starts a rebalance when its topics' partitions change.
"""

from collections.abc import Callable

from fencepost.model.client.classification import JOIN
from fencepost.model.client.groups.member import GroupMember
from fencepost.model.client.groups.membership import NO_GENERATION
from fencepost.model.client.operation import Operation
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.assignors import Assignments, round_robin_assignment
from fencepost.model.protocol.group import TopicPartition

#: The errors that invalidate the member id.
_NOT_A_MEMBER = (errors.UNKNOWN_MEMBER_ID, errors.FENCED_INSTANCE_ID)
#: The errors after which a member rejoins at once. After other errors it waits for a growing backoff.
JOINS_AGAIN = (errors.UNKNOWN_MEMBER_ID, errors.ILLEGAL_GENERATION, errors.REBALANCE_IN_PROGRESS)
#: The errors after which the member's heartbeats no longer renew its session.
_ENDS_HEARTBEATS = (*_NOT_A_MEMBER, errors.ILLEGAL_GENERATION, errors.GROUP_AUTHORIZATION_FAILED)
_LOOKUPS_OF_DELETED_TOPIC = 3


class ClassicMember(GroupMember):
    """A member that sends JoinGroup, SyncGroup, Heartbeat and LeaveGroup."""

    _joining = False
    _failed_joins = _failed_lookups = 0
    #: It rises when the member gives up a join. Responses to an earlier attempt are ignored.
    _attempt = 0

    def close(self, leave: bool) -> None:
        """Close the consumer: cleanly if `leave` (a dynamic member sends LeaveGroup), else as in a crash."""
        self._observe_heartbeats(False)
        self.is_closed = True
        self._waiting = None
        cancel(self._heartbeat_timer)
        if leave:
            self._leave()

    def _leave(self) -> None:
        """Send LeaveGroup once. A static member does not, because it may return before its session expires."""
        if self.member_id and self.instance_id is None:
            self._client.coordinators.find(self.group, None, self._send_leave, self.member_id)

    def _send_leave(self, coordinator: int | None, member_id: str) -> None:
        client = self._client
        if coordinator is not None:
            request = messages.LeaveGroupRequest(self.group, member_id, principal=client.principal)
            client.request(coordinator, "group", request, client.config.request_timeout_us, self._on_leave_response)

    def _on_leave_response(self, response: messages.GroupResponse | None) -> None:
        """Ignore the response."""

    def note_answer(self, coordinator: int, error: str | None) -> None:
        """Update the cached coordinator and the membership from the error of a response (None: no error)."""
        self._client.coordinators.note_answer(self.group, coordinator, error)
        if error in _ENDS_HEARTBEATS:
            self._observe_heartbeats(False)
        if error in _NOT_A_MEMBER:
            self.member_id = ""
        if error in _NOT_A_MEMBER or error == errors.ILLEGAL_GENERATION:
            self.generation = NO_GENERATION
            self.joined = False
        elif error == errors.REBALANCE_IN_PROGRESS:
            self.joined = False

    # --- joining --------------------------------------------------------------------------------------------------

    def when_joined(self, operation: Operation, then: Callable[..., None]) -> None:
        """Call `then(operation, member)` when the member has its partitions, if the operation is still open."""
        self._polled_us = self._client.now_us
        if self.joined:
            then(operation, self)
            return
        self._waiting = (operation, then)
        self._failed_joins = 0
        if not self._joining:
            self._joining = True
            self._join()

    def _join(self) -> None:
        if self.is_closed:
            return
        if all(self._client.metadata.partitions_of(topic) is not None for topic in self.topics):
            self._client.coordinators.find(self.group, self._waiting_operation(), self._send_join)
        else:
            self._client.ask_metadata(self._find_coordinator_for_known_topics)

    def _find_coordinator_for_known_topics(self) -> None:
        """Wait for a topic that is yet to be created. Like Kafka's consumer, do not wait for one that was deleted."""
        metadata = self._client.metadata
        missing = [topic for topic in self.topics if metadata.partitions_of(topic) is None]
        # One response may come from a broker that has just restarted, and knows no topic yet.
        if not missing or (self._failed_joins >= _LOOKUPS_OF_DELETED_TOPIC and all(map(metadata.has_listed, missing))):
            self._client.coordinators.find(self.group, self._waiting_operation(), self._send_join)
        else:
            self._join_later()

    def _join_later(self) -> None:
        """Retry the join after a backoff, if an operation waits for it."""
        if self._waiting_operation() is None:
            self._joining = False
            if self.generation != NO_GENERATION:
                self._heartbeat_in(self._client.config.heartbeat_interval_us)
        else:
            self._client.schedule(self._client.config.backoff_us(self._failed_joins), self._join)
            self._failed_joins += 1

    def _send_join(self, coordinator: int | None, attempt: int = 0) -> None:
        if self.is_closed or attempt != self._attempt:
            return
        if coordinator is None:
            self._join_later()
            return
        client, config = self._client, self._client.config
        cancel(self._heartbeat_timer)
        operation = self._waiting_operation()
        if operation is not None:
            operation.in_doubt += 1
        # The answer may take a whole rebalance, and a little more (JOIN_GROUP_TIMEOUT_LAPSE: 5 s).
        timeout_us = max(config.request_timeout_us, config.max_poll_interval_us + config.request_timeout_us // 6)
        client.request(
            coordinator, "join", self._join_request(), timeout_us, self._on_joined, coordinator, operation, attempt
        )

    def _join_request(self) -> messages.JoinGroupRequest:
        config = self._client.config
        return messages.JoinGroupRequest(
            self.group,
            self.member_id,
            self.instance_id,
            config.session_timeout_us,
            config.max_poll_interval_us,
            self.topics,
            self._client.principal,
        )

    def _on_joined(
        self, response: messages.JoinGroupResponse | None, coordinator: int, operation: Operation | None, attempt: int
    ) -> None:
        if self.is_closed or attempt != self._attempt:
            return
        error = errors.DISCONNECTED if response is None else response.error
        if response is None or error is not None:
            self._on_refused(coordinator, str(error), operation)
            return
        self.member_id = response.member_id
        self._sync(response, coordinator, operation, attempt)

    def _sync(
        self, response: messages.JoinGroupResponse, coordinator: int, operation: Operation | None, attempt: int
    ) -> None:
        assigns = response.leader_id == response.member_id and not response.skip_assignment
        assignments = self._assign(response) if assigns else {}
        request = messages.SyncGroupRequest(
            self.group,
            response.member_id,
            self.instance_id,
            response.generation,
            tuple((member_id, tuple(partitions)) for member_id, partitions in assignments.items()),
            self._client.principal,
        )
        self._client.request(
            coordinator,
            "join",
            request,
            self._client.config.request_timeout_us,
            self._on_synced,
            coordinator,
            response.generation,
            operation,
            attempt,
        )

    def _on_refused(self, coordinator: int, error: str, operation: Operation | None) -> None:
        """Handle a failed JoinGroup or SyncGroup. A definite error fails the operation; others are retried."""
        self.note_answer(coordinator, error)
        if operation is not None and operation.is_open and self._client.settle(operation, JOIN, error):
            self._client.refuse(operation, JOIN, error)
        if error in JOINS_AGAIN and self._waiting_operation() is not None:
            self._join()
        else:
            self._join_later()

    def _on_synced(
        self,
        response: messages.SyncGroupResponse | None,
        coordinator: int,
        generation: int,
        operation: Operation | None,
        attempt: int,
    ) -> None:
        if self.is_closed or attempt != self._attempt:
            return
        error = errors.DISCONNECTED if response is None else response.error
        if error == errors.GROUP_AUTHORIZATION_FAILED and operation is not None and operation.is_open:
            self._client.refuse(operation, JOIN, error)  # stays indeterminate: the member has joined
        if response is None or error is not None:
            self._on_refused(coordinator, str(error), operation)
            return
        self.generation, self.joined, self._joining = generation, True, False
        self._observe_heartbeats(True)
        self._heartbeat_in(self._client.config.heartbeat_interval_us)
        self._take_assignment(response.assignment)

    def _take_assignment(self, assignment: tuple[TopicPartition, ...]) -> None:
        self.assignment, self.positions = assignment, {}
        self._resume_waiting()

    def _assign(self, response: messages.JoinGroupResponse) -> Assignments:
        """Assign each partition to a subscribed member, round robin in the order of the member ids."""
        metadata = self._client.metadata
        counts = {topic: metadata.partitions_of(topic) or 0 for _, topics in response.members for topic in topics}
        return round_robin_assignment(dict(sorted(response.members)), counts)

    # --- heartbeats -----------------------------------------------------------------------------------------------

    def _heartbeat(self) -> None:
        if self.is_closed or self._joining or self.generation == NO_GENERATION:
            return
        if self._has_stopped_polling():
            self._on_stopped_polling()
        else:
            self._client.coordinators.find(self.group, None, self._send_heartbeat, self.generation)

    def _on_stopped_polling(self) -> None:
        self._observe_heartbeats(False)
        self._leave()
        self.member_id, self.generation, self.joined = "", NO_GENERATION, False

    def _send_heartbeat(self, coordinator: int | None, generation: int) -> None:
        if self.is_closed or self._joining or generation != self.generation:
            return
        if coordinator is None:
            # Kafka's heartbeat thread backs off twice: before it clears the failed lookup, and before the next one.
            config = self._client.config
            self._heartbeat_in(max(2 * config.retry_backoff_us, config.backoff_us(self._failed_lookups)))
            self._failed_lookups += 1
            return
        self._failed_lookups = 0
        request = messages.GroupHeartbeatRequest(
            self.group, self.member_id, self.instance_id, generation, self._client.principal
        )
        self._client.ask(coordinator, "heartbeat", request, self._on_heartbeat, coordinator, generation)

    def _on_heartbeat(self, response: messages.GroupResponse | None, coordinator: int, generation: int) -> None:
        if self.is_closed or self._joining or generation != self.generation:
            return
        error = errors.DISCONNECTED if response is None else response.error
        if error is not None:
            self.note_answer(coordinator, error)
        if self.generation == NO_GENERATION:
            return
        if error == errors.REBALANCE_IN_PROGRESS and self._on_rebalance_begun():
            return
        if error is None or error == errors.REBALANCE_IN_PROGRESS:
            self._observe_heartbeats(True)  # an ACL may have refused earlier ones
            self._failed_heartbeats = 0
            self._heartbeat_in(self._client.config.heartbeat_interval_us)
        else:
            self._retry_heartbeat()

    def _on_rebalance_begun(self) -> bool:
        """Rejoin if the application is idle. Return whether the member has."""
        if self._client.is_free:
            self._joining = True
            self._join()
            return True
        return False
