"""Detects a request that may arrive after its retry. Kafka has no such checks, but it could make them.

A sender gives up on a request by closing the connection, and retries on a new one. The receiver may not see the close.
But once it has seen a newer connection of the sender, whatever arrives on an older one is late. A controller cannot
know what other controllers have seen, so it also distrusts the connections from before its own epoch.

The receiver closes such a connection without an answer. If the sender still uses it, it retries on a new one.
docs/reference/bugs.md lists what the late requests do in Kafka.
"""

from typing import Any

from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import BrokerRegistration


class NewestConnections:
    """Remembers when the newest connection of each channel was accepted. A channel has one connection at a time."""

    def __init__(self) -> None:
        self._opened_us: dict[tuple[int, type | None], int] = {}
        self._trusted_from_us = -1

    def distrust_before(self, now_us: int) -> None:
        """Treat all connections that are open now as old ones."""
        self._trusted_from_us = now_us

    def is_old(self, reply: Reply, channel: type | None = None) -> bool:
        """Note a request's connection, and return whether it predates the sender's newest one or `distrust_before`.

        channel: the request's type, if the sender has a separate connection for that type.
        """
        if reply.opened_us < max(self._trusted_from_us, self._opened_us.get((reply.peer, channel), -1)):
            return True
        self._opened_us[reply.peer, channel] = reply.opened_us
        return False


class LateRequests(NewestConnections):
    """Decides which requests a controller of either mode drops, because their retry may have come first."""

    def is_late_proposal(self, request: Any, reply: Reply) -> bool:
        """Return whether an AlterPartition may follow its retry, whose refusal has not raised the partition epoch."""
        return self.is_old(reply, type(request))

    def is_late_envelope(self, request: Any, reply: Reply) -> bool:
        """Return whether a forwarded request may follow its retry, and so would be executed twice."""
        return self.is_old(reply, type(request))

    def is_late_heartbeat(self, request: Any, reply: Reply, registration: BrokerRegistration | None) -> bool:
        """Return whether a heartbeat is from before the broker's shutdown. It would unfence the broker."""
        has_shut_down = registration is not None and registration.fenced and registration.in_controlled_shutdown
        return self.is_old(reply, type(request)) and has_shut_down
