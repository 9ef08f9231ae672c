"""A loopback proxy between a node and a server that forwards length-prefixed frames in both directions."""

import socket
import struct
import threading
from abc import ABC, abstractmethod
from collections.abc import Callable
from contextlib import suppress
from typing import Self

LENGTH = struct.Struct(">i")


class Proxy(ABC):
    """Listens on `port`. Use it as a context manager."""

    def __init__(self, server_port: int) -> None:
        self._server_port = server_port
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.port: int = self._listener.getsockname()[1]
        self._lock = threading.Lock()
        self._open: list[socket.socket] = []

    def __enter__(self) -> Self:
        threading.Thread(target=self._accept, daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        with self._lock:
            for each in self._open:
                end(each)

    @abstractmethod
    def connect(self, client: socket.socket, server: socket.socket) -> tuple[Callable[..., None], ...]:
        """Return the tasks that serve a new connection. Each runs in its own thread."""

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                try:
                    server = socket.create_connection(("127.0.0.1", self._server_port))
                except OSError:
                    client.close()
                    continue
                for each in (client, server):
                    each.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with self._lock:
                    self._open += [client, server]
                for task in self.connect(client, server):
                    threading.Thread(target=task, daemon=True).start()


def pass_on(source: socket.socket, target: socket.socket) -> None:
    """Forward frames until either end closes, then close both."""
    with suppress(OSError):
        while (frame := read(source)) is not None:
            send(target, frame)
    end(source)
    end(target)


def send(connection: socket.socket, frame: bytes) -> None:
    """Send one frame. Raises OSError."""
    connection.sendall(LENGTH.pack(len(frame)) + frame)


def read(connection: socket.socket) -> bytes | None:
    """Read one frame; None if the connection is closed."""
    head = _exactly(connection, LENGTH.size)
    return None if head is None else _exactly(connection, LENGTH.unpack(head)[0])


def _exactly(connection: socket.socket, size: int) -> bytes | None:
    data = b""
    while len(data) < size:
        part = connection.recv(size - len(data))
        if not part:
            return None
        data += part
    return data


def end(connection: socket.socket) -> None:
    """Close the connection, even if another thread is reading from it."""
    with suppress(OSError):
        connection.shutdown(socket.SHUT_RDWR)
    connection.close()
