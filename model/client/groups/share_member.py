"""The membership of a share consumer: its heartbeats, which run beside the application (ShareMembershipManager)."""

from fencepost.model.client.client_process import ClientProcess
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.share_group import (
    FINAL_EPOCH,
    FIRST_EPOCH,
    ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse,
)

_REJOIN = (errors.FENCED_MEMBER_EPOCH, errors.UNKNOWN_MEMBER_ID, errors.GROUP_ID_NOT_FOUND)


class ShareGroupMember:
    """A member of a share group, which joins when it is created. `error` is that of its last heartbeat."""

    def __init__(self, client: ClientProcess, group: str, topics: tuple[str, ...]) -> None:
        client.consumers_made += 1
        self._client = client
        self.group = group
        self.topics = topics
        self.member_id = f"share-{client.index}.{client.consumers_made}"
        self.assignment: tuple[TopicIdPartition, ...] = ()
        self.error: str | None = None
        self._epoch = FIRST_EPOCH
        self._failures = 0
        self._is_closed = False
        #: The topics that the coordinator has confirmed. After a failure they are sent again, to get the assignment.
        self._confirmed: tuple[str, ...] | None = None
        self._beat()

    def close(self, leaves: bool) -> None:
        """Stop the heartbeats. Try once to leave the group, unless the consumer has crashed."""
        self._is_closed = True
        if leaves:
            self._client.coordinators.find(self.group, None, self._send, FINAL_EPOCH)

    def _beat(self) -> None:
        if not self._is_closed:
            self._client.coordinators.find(self.group, None, self._send, self._epoch)

    def _send(self, coordinator: int | None, epoch: int) -> None:
        topics = None if self.topics == self._confirmed else self.topics
        request = ShareGroupHeartbeatRequest(self.group, self.member_id, epoch, topics, self._client.principal)
        if coordinator is None:
            self._on_response(ShareGroupHeartbeatResponse(errors.COORDINATOR_NOT_AVAILABLE), -1, self.topics)
        else:
            self._client.ask(coordinator, "share group", request, self._on_response, coordinator, self.topics)

    def _on_response(self, response: ShareGroupHeartbeatResponse | None, broker: int, topics: tuple[str, ...]) -> None:
        client, response = self._client, response or ShareGroupHeartbeatResponse(errors.DISCONNECTED)
        self.error = response.error
        client.coordinators.note_answer(self.group, broker, response.error)
        if response.error is None:
            self._epoch, self._confirmed, self._failures = response.member_epoch, topics, 0
            self.assignment = self.assignment if response.assignment is None else response.assignment
            client.schedule(response.interval_us, self._beat)
            return
        if response.error in _REJOIN:
            self._epoch, self.assignment = FIRST_EPOCH, ()
        self._confirmed, self._failures = None, self._failures + 1
        client.schedule(client.config.backoff_us(self._failures), self._beat)
