"""What members of both group protocols share: they wait for the application, and keep a session alive.

Heartbeats continue between polls, also while the application is busy. An idle application counts as polling: these
polls are not operations in the history. After max.poll.interval.ms without a poll the member leaves (KIP-62).
"""

from collections.abc import Callable

from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.groups.membership import NO_GENERATION, MemberSettings, Membership
from fencepost.model.client.operation import Operation
from fencepost.model.kernel.scheduler import Timer, cancel


class GroupMember(Membership):
    """A member of a group that a coordinator keeps, from its first join until it is closed.

    joined: it has its partitions and knows of no rebalance.
    """

    def __init__(
        self,
        client: ClientProcess,
        group: str,
        topics: tuple[str, ...],
        instance_id: str | None,
        settings: MemberSettings,
    ) -> None:
        self._client = client
        self.group = group
        self.topics = topics
        self.instance_id = instance_id
        self.settings = settings
        self.member_id = ""
        self.generation = NO_GENERATION
        self.joined = False
        self.assignment = ()
        self.positions = {}
        self._waiting: tuple[Operation, Callable[..., None]] | None = None
        self._heartbeat_timer: Timer | None = None
        self._failed_heartbeats = 0
        self._is_sending = False
        self._polled_us = client.now_us

    def _waiting_operation(self) -> Operation | None:
        """Return the operation that waits for the join, if it is still open."""
        if self._waiting is None or not self._waiting[0].is_open:
            return None
        return self._waiting[0]

    def _resume_waiting(self) -> None:
        waiting, self._waiting = self._waiting, None
        if waiting is not None and waiting[0].is_open:
            waiting[1](waiting[0], self)

    def _has_stopped_polling(self) -> bool:
        if self._client.is_free:
            self._polled_us = self._client.now_us
            return False
        return self._client.now_us - self._polled_us > self._client.config.max_poll_interval_us

    def _observe_heartbeats(self, is_sending: bool) -> None:
        """Record when the member begins or ceases to keep its session alive."""
        if is_sending != self._is_sending:
            self._is_sending = is_sending
            value = {"member": self.member_id, "sending": is_sending}
            self._client.observe("group-heartbeats", key=self.group, value=value)

    def _heartbeat_in(self, delay_us: int) -> None:
        cancel(self._heartbeat_timer)
        self._heartbeat_timer = self._client.schedule(delay_us, self._heartbeat)

    def _retry_heartbeat(self) -> None:
        self._heartbeat_in(self._client.config.backoff_us(self._failed_heartbeats))
        self._failed_heartbeats += 1

    def _heartbeat(self) -> None:
        raise NotImplementedError
