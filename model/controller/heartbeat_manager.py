"""The active controller's record of broker heartbeats (BrokerHeartbeatManager, BrokerHeartbeatTracker of 4.0).

This state is only in memory. A newly active controller starts a fresh session for every unfenced broker. It learns
metadata offsets and controlled shutdowns from the next heartbeats. A session belongs to a (broker id, broker epoch),
whether the broker is fenced or not. Times are monotonic.
"""

from dataclasses import dataclass

#: Greater than every offset: without active brokers, a controlled shutdown has nothing to wait for.
NO_ACTIVE_BROKER = 1 << 62


@dataclass(slots=True)
class HeartbeatState:
    """The heartbeat state of one broker.

    metadata_offset: the offset that the broker last reported; -1 before its first heartbeat.
    controlled_shutdown_offset: the offset that every active broker must apply before this one may stop; -1 if it is not
    shutting down.
    """

    metadata_offset: int = -1
    controlled_shutdown_offset: int = -1

    @property
    def shutting_down(self) -> bool:
        """Whether this controller knows that the broker is in controlled shutdown."""
        return self.controlled_shutdown_offset >= 0


class HeartbeatManager:
    """Sessions and soft state of the brokers; `session_us` is broker.session.timeout.ms."""

    def __init__(self, session_us: int) -> None:
        self._session_us = session_us
        self._contact_us: dict[tuple[int, int], int] = {}
        self.states: dict[int, HeartbeatState] = {}

    def state(self, broker_id: int) -> HeartbeatState:
        """Return the broker's state, and create it on first use."""
        state = self.states.get(broker_id)
        if state is None:
            state = self.states[broker_id] = HeartbeatState()
        return state

    def forget(self, broker_id: int) -> None:
        """Drop the state of the broker's previous incarnation."""
        self.states.pop(broker_id, None)

    # --- sessions -------------------------------------------------------------------------------------------------

    def renew_session(self, broker_id: int, broker_epoch: int, now_us: int) -> None:
        """Renew the broker's session."""
        self._contact_us[(broker_id, broker_epoch)] = now_us

    def has_valid_session(self, broker_id: int, broker_epoch: int, now_us: int) -> bool:
        """Return whether the session was renewed within the session timeout."""
        contact_us = self._contact_us.get((broker_id, broker_epoch))
        return contact_us is not None and now_us <= contact_us + self._session_us

    def first_expired(self, now_us: int) -> tuple[int, int] | None:
        """Return the (broker id, broker epoch) of one expired session; None if none has expired."""
        for session, contact_us in self._contact_us.items():
            if contact_us + self._session_us < now_us:
                return session
        return None

    def take_expired(self, now_us: int) -> tuple[int, int] | None:
        """Remove the session of `first_expired`, and return it."""
        if (session := self.first_expired(now_us)) is not None:
            del self._contact_us[session]
        return session
