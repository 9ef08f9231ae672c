"""A proxy between a broker and a controller that can delay a registration, even beyond the broker's death."""

import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from real_side.proxy import Proxy, end, pass_on, read, send

_API_KEY = struct.Struct(">h")
_FETCH, _ENVELOPE, _REGISTRATION, _HEARTBEAT = 1, 58, 62, 63


class ControllerProxy(Proxy):
    """heartbeats: how many have passed.

    drops_envelopes: close each connection that carries a forwarded request. envelopes: how many were dropped.
    drops_heartbeats: close each connection that carries a heartbeat.
    holds_metadata: stall each connection that carries a fetch.
    """

    def __init__(self, server_port: int) -> None:
        super().__init__(server_port)
        self._is_to_hold = False
        self._held: list[tuple[socket.socket, bytes]] = []
        self.heartbeats = self.envelopes = 0
        self.drops_envelopes = self.drops_heartbeats = self.holds_metadata = False

    def hold_registrations(self) -> None:
        """From now on, stall each connection that carries a registration."""
        self._is_to_hold = True

    def let_pass(self) -> None:
        """Hold no further registrations."""
        self._is_to_hold = False

    @property
    def holds(self) -> bool:
        """Whether a registration is being held."""
        return bool(self._held)

    def release(self) -> None:
        """Deliver the held registrations."""
        held, self._held = self._held, []
        for server, frame in held:
            send(server, frame)

    def connect(self, client: socket.socket, server: socket.socket) -> tuple[Callable[..., None], ...]:
        return partial(self._pass_requests, client, server), partial(pass_on, server, client)

    def _pass_requests(self, client: socket.socket, server: socket.socket) -> None:
        with suppress(OSError):
            while (frame := read(client)) is not None:
                (key,) = _API_KEY.unpack_from(frame)
                if key == _HEARTBEAT and self.drops_heartbeats:
                    break
                self.heartbeats += key == _HEARTBEAT
                if key == _ENVELOPE and self.drops_envelopes:
                    self.envelopes += 1
                    break
                if key == _FETCH and self.holds_metadata:
                    return
                if key == _REGISTRATION and self._is_to_hold:
                    self._held.append((server, frame))
                    return
                send(server, frame)
        end(client)
        end(server)
