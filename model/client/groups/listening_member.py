"""A member whose partitions change only in the application's thread, where a rebalance listener would run.

Responses only note what is to be done. `_advance` does it at the start of a poll, or while the application is idle. So
a poll never returns records of a partition that was given up meanwhile. The member records each change.

A fatal error closes the consumer. The application creates a new one with its next operation.
"""

from collections.abc import Callable, Collection
from typing import Any

from fencepost.model.client.classification import JOIN
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.groups.auto_commit import AutoCommit
from fencepost.model.client.groups.member import GroupMember
from fencepost.model.client.groups.membership import NO_GENERATION, MemberSettings
from fencepost.model.client.operation import Operation
from fencepost.model.client.read_epochs import ReadEpochs
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import TopicPartition, partition_name


class ListeningMember(GroupMember):
    """The base of `RebalancingMember` and `HeartbeatMember`.

    name: that of this consumer object in the history. `topics` is empty while it is unsubscribed.
    """

    def __init__(
        self,
        client: ClientProcess,
        group: str,
        topics: tuple[str, ...],
        instance_id: str | None,
        settings: MemberSettings,
        read_epochs: ReadEpochs,
    ) -> None:
        super().__init__(client, group, topics, instance_id, settings)
        client.consumers_made += 1
        self.name = f"{client.index}.{client.consumers_made}"
        self.auto_commit = AutoCommit(client, self, read_epochs) if settings.auto_commit else None
        #: The partitions that are about to be revoked, and the result of the commit for that: None while it runs.
        self._revoking: tuple[TopicPartition, ...] = ()
        self._is_committed: bool | None = False
        self._has_lost_partitions = False
        self._fatal_error: str | None = None
        #: While it leaves, or while the consumer before it closes, the member does not join.
        self._is_held_back = False
        self._successor: ListeningMember | None = None
        self._is_deferred = False
        #: The number of its JoinGroup or ConsumerGroupHeartbeat requests.
        self._sequence = 0
        self._state = ""
        self._observe_state("subscribed")

    # --- what differs by protocol ---------------------------------------------------------------------------------

    def _rebalance(self) -> None:
        """Take the next steps towards the group's assignment. The application is polling."""
        raise NotImplementedError

    def _can_serve(self, operation: Operation) -> bool:
        """Return whether a poll or a subscription need not wait any longer."""
        return self.joined

    def _end_membership(self) -> Any:
        """Forget the membership, and return the request that leaves the group, or None if there is none to send."""
        raise NotImplementedError

    def _on_new_topics(self) -> None:
        raise NotImplementedError

    def _topic_ids(self) -> dict[str, str]:
        """Return the ids of the assigned topics, if the protocol has them."""
        return {}

    def note_commit_answer(self, coordinator: int, error: str | None, generation: int) -> None:
        self._client.coordinators.note_answer(self.group, coordinator, error)

    # --- the application's thread ---------------------------------------------------------------------------------

    @property
    def readable(self) -> tuple[TopicPartition, ...]:
        if not self._revoking or not self.pauses_while_revoking():
            return self.assignment
        return tuple(partition for partition in self.assignment if partition not in self._revoking)

    def pauses_while_revoking(self) -> bool:
        """Return whether polls skip the partitions whose last commit is in flight (KAFKA-14196)."""
        return True

    def can_change_partitions(self) -> bool:
        """Return whether the application is at the start of a poll, or idle (KAFKA-20332)."""
        return self._waiting_operation() is not None or self._client.is_polling

    def when_joined(self, operation: Operation, then: Callable[..., None]) -> None:
        self._polled_us = self._client.now_us
        self._waiting = (operation, then)
        self._advance()

    def _advance(self) -> None:
        if self.is_closed or self._is_held_back:
            return
        if not self.can_change_partitions():
            if not self._is_deferred:
                self._is_deferred = True
                self._client.when_polling(self._on_polling)
            return
        if self._has_lost_partitions or self._fatal_error is not None:
            self._has_lost_partitions = False
            self._give_up(self.assignment, "lost")
        if self._fatal_error is not None:
            self._fail(self._fatal_error)
        elif self.topics:
            self._rebalance()
            operation = self._waiting_operation()
            if operation is not None and self._can_serve(operation):
                self._resume_waiting()

    def _on_polling(self) -> None:
        self._is_deferred, self._polled_us = False, self._client.now_us
        self._advance()

    def _fail(self, error: str) -> None:
        operation = self._waiting_operation()
        self._stop()
        self._observe_state("closed", error)
        if operation is not None:
            self._client.refuse(operation, JOIN, error)

    # --- partitions -----------------------------------------------------------------------------------------------

    def _take(self, partitions: Collection[TopicPartition]) -> None:
        self.assignment = tuple(sorted((*self.assignment, *partitions)))
        self._observe_change("assigned", partitions, topic_ids=self._topic_ids())
        if self.auto_commit is not None:
            self.auto_commit.restart_interval()

    def _give_up(self, partitions: Collection[TopicPartition], how: str, **facts: Any) -> None:
        self.assignment = tuple(partition for partition in self.assignment if partition not in partitions)
        self.positions = {
            partition: offset for partition, offset in self.positions.items() if partition not in partitions
        }
        self._revoking = ()
        if partitions:
            self._observe_change(how, partitions, **facts)

    def _commit_for_revocation(self, partitions: Collection[TopicPartition]) -> None:
        """Stop reading the partitions, and begin the automatic commit. `_is_committed` is None until that ends."""
        self._revoking, self._is_committed = tuple(partitions), False
        self._client.at_point("consumer.revoking")
        if self.auto_commit is not None and self.offsets_to_commit():
            self._is_committed = None
            self.auto_commit.commit("revocation", self._client.config.max_poll_interval_us, self._on_committed)

    def _on_committed(self, is_committed: bool) -> None:
        self._is_committed = is_committed
        self._client.schedule(0, self._advance)

    def _revoke(self) -> None:
        """Give up the partitions of `_commit_for_revocation`, also if the commit has failed."""
        self._give_up(self._revoking, "revoked", committed=bool(self._is_committed))

    # --- subscribing and leaving ----------------------------------------------------------------------------------

    def subscribe(self, topics: tuple[str, ...]) -> None:
        """Change the subscription, or subscribe again."""
        if topics != self.topics:
            self.topics = topics
            self._on_new_topics()
            self._observe_state(self._state if self._state in ("joining", "joined") else "subscribed")

    def unsubscribe(self) -> None:
        """Give up all partitions without a commit, and leave the group. The consumer stays open."""
        self._give_up(self.assignment, "lost" if self._has_lost_partitions else "revoked")
        self.topics = ()
        self._leave_group()

    def follow(self, predecessor: ListeningMember) -> None:
        """Hold back this member's join until `predecessor`, the application's previous consumer, has closed."""
        if predecessor._state != "closed":
            self._is_held_back, predecessor._successor = True, self

    def close(self, leave: bool) -> None:
        """Close the consumer: cleanly if `leave`, else as in a crash.

        A clean close waits for one automatic commit, and then for one attempt to leave.
        """
        if self.is_closed:
            return
        self._stop()
        if not leave:
            self.generation = NO_GENERATION
            self._on_closed()
        elif self.auto_commit is not None and not self._has_lost_partitions:
            self.auto_commit.commit("close", 0, self._close_cleanly)
        else:
            self._close_cleanly(False)

    def _stop(self) -> None:
        self._observe_heartbeats(False)
        self.is_closed, self._waiting = True, None
        cancel(self._heartbeat_timer)

    def _close_cleanly(self, is_committed: bool) -> None:
        self._give_up(self.assignment, "lost" if self._has_lost_partitions else "revoked", committed=is_committed)
        self._leave_group()

    def _leave_group(self) -> None:
        """Leave the group.

        A member that is held back has already left, or waits for an earlier consumer to close, so it sends nothing.
        """
        if self._is_held_back:
            return
        self._observe_heartbeats(False)
        cancel(self._heartbeat_timer)
        member_id, request = self.member_id, self._end_membership()
        self.generation, self.joined, self._is_held_back = NO_GENERATION, False, True
        if request is None:
            self._on_left(None, None, member_id)
        else:
            self._observe_state("leaving", member_id=member_id)
            self._client.coordinators.find(self.group, None, self._send_leave_request, request)

    def _send_leave_request(self, coordinator: int | None, request: Any) -> None:
        if coordinator is None:
            self._on_left(None, None, request.member_id)
        else:
            self._client.ask(coordinator, "heartbeat", request, self._on_left, coordinator, request.member_id)

    def _on_left(self, response: Any, coordinator: int | None, member_id: str) -> None:
        error = errors.DISCONNECTED if response is None else response.error
        if coordinator is not None:
            self._client.coordinators.note_answer(self.group, coordinator, error)
        self._observe_state("left", errors.NEVER_SENT if coordinator is None else error, member_id)
        self._on_released()

    def _on_released(self) -> None:
        self._is_held_back = False
        if self.is_closed:
            self._on_closed()
        else:
            self._advance()

    def _on_closed(self) -> None:
        self._observe_state("closed")
        successor, self._successor = self._successor, None
        if successor is not None:
            successor._on_released()

    # --- recording the history ------------------------------------------------------------------------------------

    def _observe_state(self, state: str, error: str | None = None, member_id: str | None = None) -> None:
        self._state = state
        value = {
            "consumer": self.name,
            "member": member_id or self.member_id,
            "protocol": self.settings.protocol,
            "topics": list(self.topics),
            "by_regex": self.by_regex,
            "state": state,
        }
        self._client.observe("consumer-state", key=self.group, value=value, error=error)

    def _observe_change(self, how: str, partitions: Collection[TopicPartition], **facts: Any) -> None:
        value = {
            "consumer": self.name,
            "member": self.member_id,
            "how": how,
            "partitions": [partition_name(partition) for partition in partitions],
            **{name: fact for name, fact in facts.items() if fact},
        }
        self._client.observe("consumer-rebalanced", key=self.group, value=value, generation=self.generation)
