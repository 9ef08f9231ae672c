"""A proxy between a broker and ZooKeeper.

It can lose a response: the write is committed, and both connections close before the response is forwarded. It can also
keep a session alive after its client has died, and delay a write.
"""

import socket
import struct
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial

from real_side.proxy import LENGTH, Proxy, end, read, send

#: xid and type of a request; xid, zxid and error of an answer.
_REQUEST, _ANSWER = struct.Struct(">ii"), struct.Struct(">iqi")
_SET_DATA, _MULTI = 5, 14
#: The client's ping: xid -2, type 11.
_PING = LENGTH.pack(_REQUEST.size) + _REQUEST.pack(-2, 11)
_PING_S = 0.5


@dataclass
class HeldWrite:
    """A write that waits in the proxy, with all that follows it on its connection."""

    path: bytes
    arrived: threading.Event = field(default_factory=threading.Event)
    released: threading.Event = field(default_factory=threading.Event)


class ZkProxy(Proxy):
    def __init__(self, server_port: int) -> None:
        super().__init__(server_port)
        #: The path whose next write loses its response, or None.
        self._doomed_path: bytes | None = None
        self._held: HeldWrite | None = None
        #: Set while sessions end normally with their clients.
        self._let_go = threading.Event()
        self._let_go.set()

    def __exit__(self, *_: object) -> None:
        self._let_go.set()
        super().__exit__()

    def hold_sessions(self) -> Callable[[], None]:
        """Keep the sessions of dead clients alive with pings, until the returned function is called."""
        self._let_go.clear()
        return self._let_go.set

    def hold_write(self, path: str) -> HeldWrite:
        """Hold the next write that names this path, until it is released."""
        self._held = HeldWrite(path.encode())
        return self._held

    def lose_answer(self, path: str) -> None:
        """Lose the answer to the next successful transaction (multi) that names this path."""
        self._doomed_path = path.encode()

    @property
    def has_lost(self) -> bool:
        """Whether the response has been lost."""
        return self._doomed_path is None

    def connect(self, client: socket.socket, server: socket.socket) -> tuple[Callable[..., None], ...]:
        doomed: list[int] = []
        return (
            partial(self._pass_requests, client, server, doomed),
            partial(self._pass_answers, client, server, doomed),
        )

    def _pass_requests(self, client: socket.socket, server: socket.socket, doomed: list[int]) -> None:
        """`doomed` holds the numbers (xid) of requests whose answers are to be lost."""
        with suppress(OSError):
            while (frame := read(client)) is not None:
                path = self._doomed_path
                if path is not None and path in frame:
                    xid, kind = _REQUEST.unpack_from(frame)
                    if kind == _MULTI:
                        doomed.append(xid)
                if (
                    (held := self._held)
                    and held.path in frame
                    and _REQUEST.unpack_from(frame)[1] in (_SET_DATA, _MULTI)
                ):
                    held.arrived.set()
                    held.released.wait()
                send(server, frame)
        with suppress(OSError):
            while not self._let_go.wait(_PING_S):
                server.sendall(_PING)
        end(client)
        end(server)

    def _pass_answers(self, client: socket.socket, server: socket.socket, doomed: list[int]) -> None:
        with suppress(OSError):
            while (frame := read(server)) is not None:
                if doomed:
                    xid, _, error = _ANSWER.unpack_from(frame)
                    if xid in doomed and not error:
                        self._doomed_path = None
                        break
                with suppress(OSError):
                    send(client, frame)
        end(client)
        end(server)
