"""A member that uses the consumer protocol (KIP-848; ConsumerMembershipManager of Kafka 4.3).

It has one heartbeat in flight. That has only the fields that have changed, or all of them after an error. The member
takes a new epoch at once, and reconciles its newest assignment when the application polls: it commits, revokes, takes
the new partitions, and confirms. If it is fenced, it loses its partitions and joins again under the same member id.

Kafka lacks two checks of this member. It numbers its requests, so that the coordinator can refuse a late one. And it
takes no partition while a request that does not list that partition may still arrive, because the coordinator could
take that request for a revocation.
"""

import re
from typing import Any

from fencepost.model.client.classification import JOIN
from fencepost.model.client.client_process import COORDINATOR_MOVED, ClientProcess
from fencepost.model.client.groups.listening_member import ListeningMember
from fencepost.model.client.groups.membership import NO_GENERATION, MemberSettings
from fencepost.model.client.operation import Operation
from fencepost.model.client.read_epochs import ReadEpochs
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import (
    JOIN_EPOCH,
    LEAVE_EPOCH,
    STATIC_LEAVE_EPOCH,
    ConsumerGroupHeartbeatRequest,
    ConsumerGroupHeartbeatResponse,
    TopicIdPartition,
)

#: The errors after which the member retries, and those after which it joins again. All others are fatal.
_RETRIABLE = (*COORDINATOR_MOVED, errors.COORDINATOR_LOAD_IN_PROGRESS, errors.TOPIC_AUTHORIZATION_FAILED)
_FENCED = (errors.FENCED_MEMBER_EPOCH, errors.UNKNOWN_MEMBER_ID)


class HeartbeatMember(ListeningMember):
    """One consumer's membership in a group of the consumer protocol.

    epoch: the member epoch of its next request.
    target: the assignment of the last response that had one.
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
        super().__init__(client, group, topics, instance_id, settings, read_epochs)
        self.member_id = f"member-{client.stream.bits(48):012x}"
        self.epoch = JOIN_EPOCH
        self.target: tuple[TopicIdPartition, ...] = ()
        #: The id of each topic of which it owns partitions.
        self._ids: dict[str, str] = {}
        #: It sends heartbeats: from the decision to join until it is fenced or leaves.
        self._is_active = False
        #: The sequence number of the heartbeat in flight.
        self._in_flight: int | None = None
        self._must_send_all = True
        self._must_send_topics = self._must_send_owned = self._is_target_new = False
        #: A request has listed the owned partitions, and no response has succeeded since.
        self._is_list_unanswered = False
        self._interval_us = client.config.heartbeat_interval_us
        #: It sends its topics as a regular expression; and it has ever done so.
        self._has_used_regex = False

    def use_regex(self, by_regex: bool) -> None:
        """Send the subscription as a regular expression that matches exactly its topics, or by their names."""
        if by_regex != self.by_regex:
            self.by_regex, self._must_send_topics = by_regex, True
            self._observe_state(self._state)
        self._has_used_regex |= by_regex

    def note_answer(self, coordinator: int, error: str | None) -> None:
        """Update the cached coordinator from an error. Only the response to a heartbeat changes the membership."""
        self._client.coordinators.note_answer(self.group, coordinator, error)

    def _on_new_topics(self) -> None:
        self._must_send_topics = True

    def _topic_ids(self) -> dict[str, str]:
        return {topic: self._ids[topic] for topic, _ in self.assignment}

    def _owned(self) -> list[TopicIdPartition]:
        return [(self._ids[topic], index) for topic, index in self.assignment]

    # --- reconciling ----------------------------------------------------------------------------------------------

    def _rebalance(self) -> None:
        if self._is_committed is None:
            return
        if not self._is_active:
            self._is_active = self._must_send_all = True
            self._observe_state("joining")
            self._heartbeat_in(0)
        elif self.joined and (self._is_target_new or self._revoking or len(self.target) != len(self.assignment)):
            self._reconcile()

    def _reconcile(self) -> None:
        before = self.assignment
        while self._revoking or (
            revoked := [
                (topic, index) for topic, index in self.assignment if (self._ids[topic], index) not in self.target
            ]
        ):
            if not self._revoking:
                self._commit_for_revocation(revoked)
            if self._is_committed is None:
                return
            self._revoke()
        owned, name_of = self._owned(), self._client.metadata.topic_name
        gained = [
            (name, topic_id, index)
            for topic_id, index in self.target
            if (topic_id, index) not in owned and (name := name_of(topic_id)) is not None
        ]
        if gained and self.can_take_partitions():
            self._ids.update((name, topic_id) for name, topic_id, _ in gained)
            self._take([(name, index) for name, _, index in gained])
        if self._is_target_new or self.assignment != before:
            self._is_target_new, self._must_send_owned = False, True
            if self._in_flight is None:
                self._heartbeat_in(0)

    def can_take_partitions(self) -> bool:
        """Return whether no list of the owned partitions is on its way to the coordinator. Kafka lacks this check."""
        return not self._is_list_unanswered

    def _ask_for_names(self) -> None:
        metadata, owned = self._client.metadata, self._owned()
        unnamed = [
            partition
            for partition in self.target
            if partition not in owned and metadata.topic_name(partition[0]) is None
        ]
        if unnamed:
            self._client.ask_metadata(self._on_names, unnamed)

    def _on_names(self, unnamed: list[TopicIdPartition]) -> None:
        named = tuple(
            partition
            for partition in unnamed
            if partition in self.target and self._client.metadata.topic_name(partition[0])
        )
        if named:
            self.target, self._is_target_new = self.target_with(named), True
            self._advance()

    def target_with(self, late: tuple[TopicIdPartition, ...]) -> tuple[TopicIdPartition, ...]:
        """Return what to reconcile when the names of some topics come late: the whole target (KAFKA-16198)."""
        return self.target

    # --- heartbeats -----------------------------------------------------------------------------------------------

    def _heartbeat(self) -> None:
        if self.is_closed or not self._is_active or self._in_flight is not None:
            return
        if self._waiting_operation() is None and self._has_stopped_polling():
            self._has_lost_partitions = True
            self._leave_group()
            return
        self._sequence += 1
        self._in_flight = self._sequence
        self._client.coordinators.find(self.group, self._waiting_operation(), self._send_heartbeat, self._sequence)

    def _send_heartbeat(self, coordinator: int | None, sequence: int) -> None:
        client = self._client
        if self.is_closed or sequence != self._in_flight:
            return
        if coordinator is None:
            self._in_flight = None
            self._heartbeat_in(2 * client.config.retry_backoff_us)
            return
        request = self._request(self.epoch)
        if self._must_send_all:
            request.rebalance_timeout_us = client.config.max_poll_interval_us
            request.assignor = next(iter(self.settings.assignors), None)
        if self._must_send_all or self._must_send_topics:
            request.topics = () if self.by_regex else self.topics
            if self._has_used_regex:
                request.regex = "|".join(map(re.escape, sorted(self.topics))) if self.by_regex else ""
        if self._must_send_all or self._must_send_owned:
            request.owned, self._is_list_unanswered = tuple(self._owned()), True
        self._must_send_all = self._must_send_topics = self._must_send_owned = False
        operation = self._waiting_operation()
        if operation is not None:
            operation.in_doubt += 1
        client.ask(coordinator, "heartbeat", request, self._on_heartbeat, coordinator, sequence, operation)

    def _request(self, epoch: int) -> ConsumerGroupHeartbeatRequest:
        return ConsumerGroupHeartbeatRequest(
            self.group,
            self.member_id,
            epoch,
            self.instance_id,
            principal=self._client.principal,
            sequence=self._sequence,
        )

    def _on_heartbeat(
        self,
        response: ConsumerGroupHeartbeatResponse | None,
        coordinator: int,
        sequence: int,
        operation: Operation | None,
    ) -> None:
        error = errors.DISCONNECTED if response is None else response.error
        self.note_answer(coordinator, error)
        if self.is_closed or sequence != self._in_flight:
            return
        if self.ends_request(response):
            self._in_flight = None
        if response is None or error is not None:
            if operation is not None and operation.is_open:
                self._client.settle(operation, JOIN, str(error))
            self._on_refused(str(error))
            return
        self.generation = self.epoch = response.member_epoch
        self._interval_us, self._failed_heartbeats, self._is_list_unanswered = response.heartbeat_interval_us, 0, False
        if response.assignment is not None and response.assignment != self.target:
            self.target, self._is_target_new = response.assignment, True
        self.joined = True
        if self._state != "joined":
            self._observe_state("joined")
        self._observe_heartbeats(True)
        self._heartbeat_in(0 if self._must_send_owned else self._interval_us)
        if self._is_target_new or len(self.target) != len(self.assignment) or self._waiting is not None:
            self._ask_for_names()
            self._advance()

    def ends_request(self, response: ConsumerGroupHeartbeatResponse | None) -> bool:
        """Return whether the member may send its next heartbeat: also after an error (KAFKA-16178, KAFKA-16215)."""
        return True

    def _on_refused(self, error: str) -> None:
        self._must_send_all = True
        if error == errors.TOPIC_AUTHORIZATION_FAILED:
            self._observe_heartbeats(False)
            if self._state != "left":
                self._observe_state("left", error)
            if (operation := self._waiting_operation()) is not None:
                self._client.refuse(operation, JOIN, error)
            self._heartbeat_in(self._interval_us)
        elif error in _RETRIABLE:
            self._retry_heartbeat()
        else:
            self._observe_heartbeats(False)
            self._reset()
            self.generation, self.joined, self._has_lost_partitions = NO_GENERATION, False, True
            if error in _FENCED:
                self._observe_state("subscribed", error)
            else:
                self._fatal_error = error
            self._client.schedule(self._client.config.retry_backoff_us, self._advance)

    # --- leaving --------------------------------------------------------------------------------------------------

    def _reset(self) -> None:
        self.epoch, self.target = JOIN_EPOCH, ()
        self._is_active = self._is_target_new = False

    def _end_membership(self) -> ConsumerGroupHeartbeatRequest | None:
        """Forget the membership, and return the heartbeat that leaves the group, or None if none is needed.

        The leave does not wait for a heartbeat in flight, whose response is then ignored.
        """
        was_active, self._in_flight = self._is_active, None
        self._reset()
        self._sequence += 1
        return self._request(LEAVE_EPOCH if self.instance_id is None else STATIC_LEAVE_EPOCH) if was_active else None

    def _on_left(self, response: Any, coordinator: int | None, member_id: str) -> None:
        if response is not None and response.error is None and self.topics:
            self.epoch = self.epoch_after_leave(response.member_epoch)
        super()._on_left(response, coordinator, member_id)

    def epoch_after_leave(self, response_epoch: int) -> int:
        """Return the epoch of a member that is subscribed again when its leave is answered (KAFKA-19335)."""
        return JOIN_EPOCH
