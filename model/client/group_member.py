"""One consumer's membership in its group (ConsumerCoordinator, the classic protocol).

A member joins when the consumer polls. Only one JoinGroup is in flight; it continues in the background after the poll.
Heartbeats continue between polls, also while the application is busy, and follow the group to a new coordinator. So a
rebalance waits until a busy member polls again. After max.poll.interval.ms without a poll the member leaves, and the
others stop waiting for it (KIP-62). An idle application counts as polling: these polls are not operations in the
history, but the member rejoins as soon as it learns of a rebalance.

A member loses its generation after ILLEGAL_GENERATION, UNKNOWN_MEMBER_ID or FENCED_INSTANCE_ID. Until then it commits
with the old generation. This is how a paused or disconnected consumer becomes a zombie.

Not modelled: cooperative assignment, and the extra round trip for a new member id (KIP-394). Here a member that never
received its id stays in the group until its session times out.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from fencepost.model.client.classification import JOIN
from fencepost.model.client.operation import Operation
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.group import TopicPartition

if TYPE_CHECKING:
    from fencepost.model.client.client_node import ClientNode

#: The errors that invalidate the member id.
_NOT_A_MEMBER = (errors.UNKNOWN_MEMBER_ID, errors.FENCED_INSTANCE_ID)
#: The errors after which a member rejoins at once. After other errors it waits for a growing backoff.
_JOINS_AGAIN = (errors.UNKNOWN_MEMBER_ID, errors.ILLEGAL_GENERATION, errors.REBALANCE_IN_PROGRESS)
#: The errors after which the member's heartbeats no longer renew its session.
_ENDS_HEARTBEATS = (*_NOT_A_MEMBER, errors.ILLEGAL_GENERATION, errors.GROUP_AUTHORIZATION_FAILED)
#: The generation of a member that has not joined, or whose generation has ended.
NO_GENERATION = -1


class GroupMember:
    """A member, from its first join until it is closed.

    joined: it has its partitions and knows of no rebalance.
    generation: the generation of its assignment.
    positions: the next offset to read in each partition; known after the committed offset was fetched.
    """

    def __init__(
        self, client: "ClientNode", group: str, topics: tuple[str, ...], instance_id: str | None
    ) -> None:
        self._client = client
        self.group = group
        self.topics = topics
        self.instance_id = instance_id
        self.member_id = ""
        self.generation = NO_GENERATION
        self.joined = False
        self.assignment: tuple[TopicPartition, ...] = ()
        self.positions: dict[TopicPartition, int] = {}
        self._joining = False
        self._failed_joins = 0
        self._closed = False
        self._waiting: tuple[Operation, Callable[..., None]] | None = None
        self._heartbeat_timer: Timer | None = None
        self._failed_heartbeats = 0
        self._is_sending = False
        self._polled_us = client.now_us

    def close(self, leave: bool) -> None:
        """Close the consumer: cleanly if `leave` (a dynamic member sends LeaveGroup), else as in a crash."""
        self._observe_heartbeats(False)
        self._closed = True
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
            client.request(coordinator, "group", request, client.config.request_timeout_us, self._on_left)

    def _on_left(self, response: messages.GroupResponse | None) -> None:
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

    def _waiting_operation(self) -> Operation | None:
        """Return the operation that waits for the join, if it is still open."""
        if self._waiting is None or not self._waiting[0].is_open:
            return None
        return self._waiting[0]

    def _join(self) -> None:
        if self._closed:
            return
        if all(self._client.metadata.partitions_of(topic) is not None for topic in self.topics):
            self._client.coordinators.find(self.group, self._waiting_operation(), self._send_join)
        else:
            self._client.ask_metadata(self._find_coordinator_for_known_topics)

    def _find_coordinator_for_known_topics(self) -> None:
        if all(self._client.metadata.partitions_of(topic) is not None for topic in self.topics):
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

    def _send_join(self, coordinator: int | None) -> None:
        if self._closed:
            return
        if coordinator is None:
            self._join_later()
            return
        client, config = self._client, self._client.config
        cancel(self._heartbeat_timer)
        operation = self._waiting_operation()
        if operation is not None:
            operation.in_doubt += 1
        request = messages.JoinGroupRequest(
            self.group, self.member_id, self.instance_id, config.session_timeout_us, config.max_poll_interval_us,
            self.topics, client.principal)
        # The answer may take a whole rebalance, and a little more (JOIN_GROUP_TIMEOUT_LAPSE: 5 s).
        timeout_us = max(config.request_timeout_us, config.max_poll_interval_us + config.request_timeout_us // 6)
        client.request(coordinator, "join", request, timeout_us, self._on_joined, coordinator, operation)

    def _on_joined(
        self, response: messages.JoinGroupResponse | None, coordinator: int, operation: Operation | None
    ) -> None:
        if self._closed:
            return
        error = errors.DISCONNECTED if response is None else response.error
        if response is None or error is not None:
            self._on_refused(coordinator, str(error), operation)
            return
        self.member_id = response.member_id
        request = messages.SyncGroupRequest(
            self.group, self.member_id, self.instance_id, response.generation,
            self._assign(response.members) if response.leader_id == response.member_id else (),
            self._client.principal)
        self._client.request(
            coordinator, "join", request, self._client.config.request_timeout_us, self._on_synced, coordinator,
            response.generation, operation)

    def _on_refused(self, coordinator: int, error: str, operation: Operation | None) -> None:
        """Handle a failed JoinGroup or SyncGroup. A definite error fails the operation; others are retried."""
        self.note_answer(coordinator, error)
        if operation is not None and operation.is_open and self._client.settle(operation, JOIN, error):
            self._client.refuse(operation, JOIN, error)
        if error in _JOINS_AGAIN and self._waiting_operation() is not None:
            self._join()
        else:
            self._join_later()

    def _on_synced(
        self, response: messages.SyncGroupResponse | None, coordinator: int, generation: int,
        operation: Operation | None,
    ) -> None:
        if self._closed:
            return
        error = errors.DISCONNECTED if response is None else response.error
        if error == errors.GROUP_AUTHORIZATION_FAILED and operation is not None and operation.is_open:
            self._client.refuse(operation, JOIN, error)  # stays indeterminate: the member has joined
        if response is None or error is not None:
            self._on_refused(coordinator, str(error), operation)
            return
        self.generation, self.assignment, self.positions = generation, response.assignment, {}
        self.joined, self._joining = True, False
        self._observe_heartbeats(True)
        self._heartbeat_in(self._client.config.heartbeat_interval_us)
        waiting, self._waiting = self._waiting, None
        if waiting is not None and waiting[0].is_open:
            waiting[1](waiting[0], self)

    def _assign(
        self, members: tuple[tuple[str, tuple[str, ...]], ...]
    ) -> tuple[tuple[str, tuple[TopicPartition, ...]], ...]:
        """Assign each partition to a subscribed member, round robin in the order of the member ids."""
        subscribed = dict(sorted(members))
        assigned: dict[str, list[TopicPartition]] = {member_id: [] for member_id in subscribed}
        index = 0
        for topic in sorted({topic for topics in subscribed.values() for topic in topics}):
            subscribers = [member_id for member_id, topics in subscribed.items() if topic in topics]
            for partition in range(self._client.metadata.partitions_of(topic) or 0):
                assigned[subscribers[index % len(subscribers)]].append((topic, partition))
                index += 1
        return tuple((member_id, tuple(partitions)) for member_id, partitions in assigned.items())

    # --- heartbeats -----------------------------------------------------------------------------------------------

    def _observe_heartbeats(self, is_sending: bool) -> None:
        """Record when the member begins or ceases to keep its session alive."""
        if is_sending != self._is_sending:
            self._is_sending = is_sending
            value = {"member": self.member_id, "sending": is_sending}
            self._client.observe("group-heartbeats", key=self.group, value=value)

    def _heartbeat_in(self, delay_us: int) -> None:
        cancel(self._heartbeat_timer)
        self._heartbeat_timer = self._client.schedule(delay_us, self._heartbeat)

    def _heartbeat(self) -> None:
        if self._closed or self._joining or self.generation == NO_GENERATION:
            return
        if self._client.is_free:
            self._polled_us = self._client.now_us
        if self._client.now_us - self._polled_us > self._client.config.max_poll_interval_us:
            self._observe_heartbeats(False)
            self._leave()
            self.member_id, self.generation, self.joined = "", NO_GENERATION, False
        else:
            self._client.coordinators.find(self.group, None, self._send_heartbeat, self.generation)

    def _send_heartbeat(self, coordinator: int | None, generation: int) -> None:
        if self._closed or self._joining or generation != self.generation:
            return
        if coordinator is None:
            # Kafka's heartbeat thread backs off twice: before it clears the failed lookup, and before the next one.
            self._heartbeat_in(2 * self._client.config.retry_backoff_us)
            return
        request = messages.GroupHeartbeatRequest(
            self.group, self.member_id, self.instance_id, generation, self._client.principal)
        self._client.request(
            coordinator, "heartbeat", request, self._client.config.request_timeout_us // 3, self._on_heartbeat,
            coordinator, generation)

    def _on_heartbeat(self, response: messages.GroupResponse | None, coordinator: int, generation: int) -> None:
        if self._closed or self._joining or generation != self.generation:
            return
        error = errors.DISCONNECTED if response is None else response.error
        self.note_answer(coordinator, error)
        if self.generation == NO_GENERATION:
            return
        if error == errors.REBALANCE_IN_PROGRESS and self._client.is_free:
            self._joining = True
            self._join()
            return
        if error is None or error == errors.REBALANCE_IN_PROGRESS:
            self._failed_heartbeats = 0
            self._heartbeat_in(self._client.config.heartbeat_interval_us)
        else:
            self._heartbeat_in(self._client.config.backoff_us(self._failed_heartbeats))
            self._failed_heartbeats += 1
