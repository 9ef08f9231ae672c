"""Stands between a broker and a controller, and can hold a registration back: it is on its way, and stays so when the
broker has died, as over a network path that is dead for a while."""

import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from scenarios.proxy import Proxy, end, pass_on, read, send

_API_KEY = struct.Struct(">h")
_REGISTRATION, _HEARTBEAT = 62, 63


class ControllerProxy(Proxy):
    """A proxy of a controller's. heartbeats: how many have come."""

    def __init__(self, server_port: int) -> None:
        super().__init__(server_port)
        self._is_to_hold = False
        self._held: list[tuple[socket.socket, bytes]] = []
        self.heartbeats = 0

    def hold_registrations(self) -> None:
        """From now on a connection that a registration comes over stands still."""
        self._is_to_hold = True

    def let_pass(self) -> None:
        """Hold no further ones."""
        self._is_to_hold = False

    @property
    def holds(self) -> bool:
        """Whether a registration is on its way."""
        return bool(self._held)

    def release(self) -> None:
        """Let what was held arrive."""
        held, self._held = self._held, []
        for server, frame in held:
            send(server, frame)

    def connect(self, client: socket.socket, server: socket.socket) -> tuple[Callable[..., None], ...]:
        """See `Proxy`."""
        return partial(self._pass_requests, client, server), partial(pass_on, server, client)

    def _pass_requests(self, client: socket.socket, server: socket.socket) -> None:
        with suppress(OSError):
            while (frame := read(client)) is not None:
                (key,) = _API_KEY.unpack_from(frame)
                self.heartbeats += key == _HEARTBEAT
                if key == _REGISTRATION and self._is_to_hold:
                    self._held.append((server, frame))
                    return
                send(server, frame)
        end(client)
        end(server)
