"""The connections to the simulated brokers, and the names that the process may resolve.

This runs inside the application's process. A connection is an asyncio transport without a socket: its bytes travel as
messages to the host, which is the process that simulates the cluster.
"""

import asyncio
import re
import socket
from collections import deque
from collections.abc import Callable
from typing import Any

from . import channel, unsupported
from .patching import redirect, set_attribute
from .scheduler import scheduler

#: The addresses of the brokers are those for documentation (RFC 5737), which no network routes.
_NETWORK, _LOOPBACK = "192.0.2.", "127.0.0.1"
_BROKER = re.compile(rf"{channel.BROKER_HOST.format(r'([0-9]+)')}|{re.escape(_NETWORK)}([0-9]+)")
_NUMERIC = re.compile(r"[0-9.]+|[0-9a-fA-F.]*:[0-9a-fA-F:.]*")

#: All connections of the process, by number. None stands for one that has been closed.
_connections: list["GuestConnection | None"] = []


def broker_at(host: object) -> int | None:
    """Return the id of the broker with this name or address."""
    match = _BROKER.fullmatch(host.decode() if isinstance(host, bytes) else str(host))
    return None if match is None else int(match[1] or match[2])


def other_service(host: object, port: object = None) -> unsupported.Unsupported:
    """Describe a connection that is not to the simulated cluster."""
    address = (host.decode() if isinstance(host, bytes) else str(host)) + (f":{port}" if port else "")
    hint = "; if that is Kafka, use KAFKA_BOOTSTRAP_SERVERS" if str(port).endswith("9092") else ""
    return unsupported.OTHER_SERVICE.with_detail(address + hint)


class Socket:
    """A stand-in for the socket of a simulated connection or server, with the methods that libraries call."""

    family, type, proto = socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP

    def __init__(self, local: tuple[str, int], peer: tuple[str, int] | None = None) -> None:
        self.getsockname, self.getpeername = lambda: local, lambda: peer

    def setsockopt(self, *_: object) -> None:
        """Ignore socket options, which a simulated connection does not have."""


class GuestConnection(asyncio.Transport):
    """An asyncio transport to a simulated broker. A write never has to wait.

    accepted: gets whether the broker has accepted it.
    on_input: is called when `deliver` has something to do.
    """

    def __init__(
        self, loop: asyncio.AbstractEventLoop, broker: int, on_input: Callable[["GuestConnection"], None]
    ) -> None:
        self._number = len(_connections)
        local, peer = (_LOOPBACK, 32_768 + self._number % 32_768), (f"{_NETWORK}{broker}", channel.BROKER_PORT)
        super().__init__({"sockname": local, "peername": peer, "socket": Socket(local, peer)})
        self.accepted: asyncio.Future[bool] = loop.create_future()
        self._loop, self._on_input = loop, on_input
        self._protocol: Any = None
        #: Bytes, or None for the end of the stream. It begins with whether the broker has accepted the connection.
        self._input: deque[bytes | bool | None] = deque()
        self._is_paused = self._is_closing = False
        _connections.append(self)
        scheduler.send(channel.CONNECT, self._number, broker)

    def receive(self, item: bytes | bool | None) -> None:
        """Queue what the simulation has sent for this connection: its acceptance, bytes, or its end."""
        self._input.append(item)
        self._on_input(self)

    def deliver(self) -> None:
        """Pass the queued input to the asyncio protocol. The event loop calls this."""
        if self._input and isinstance(self._input[0], bool):
            is_accepted = bool(self._input.popleft())
            if not self.accepted.done():
                self.accepted.set_result(is_accepted)
        while self._input and self.is_reading():
            try:
                self._pass_on(self._input.popleft())
            except Exception as error:
                self._loop.call_exception_handler({"message": "Fatal error in a protocol", "exception": error})
                self._close(error)

    def _pass_on(self, data: Any) -> None:
        if data is None:
            if not self._protocol.eof_received():
                self.close()
        elif isinstance(self._protocol, asyncio.BufferedProtocol):
            buffer = memoryview(self._protocol.get_buffer(len(data)))
            size = min(len(buffer), len(data))
            buffer[:size] = data[:size]
            del buffer
            self._input.extendleft([data[size:]] if data[size:] else [])
            self._protocol.buffer_updated(size)
        else:
            self._protocol.data_received(data)

    def set_protocol(self, protocol: asyncio.BaseProtocol) -> None:
        self._protocol = protocol
        self._on_input(self)

    def get_protocol(self) -> Any:
        return self._protocol

    def write(self, data: Any) -> None:
        if not self._is_closing and len(data):
            scheduler.send(channel.DATA, self._number, memoryview(data).tobytes())

    def can_write_eof(self) -> bool:
        return False

    def is_reading(self) -> bool:
        return self._protocol is not None and not (self._is_paused or self._is_closing)

    def pause_reading(self) -> None:
        self._is_paused = True

    def resume_reading(self) -> None:
        self._is_paused = False
        self._on_input(self)

    def get_write_buffer_size(self) -> int:
        return 0

    def set_write_buffer_limits(self, high: int | None = None, low: int | None = None) -> None:
        """Ignore the limits, because a simulated connection buffers no writes."""

    def is_closing(self) -> bool:
        return self._is_closing

    def close(self) -> None:
        self._close(None)

    def abort(self) -> None:
        self._close(None)

    def _close(self, error: Exception | None) -> None:
        if not self._is_closing:
            self._is_closing, _connections[self._number] = True, None
            scheduler.send(channel.CLOSE, self._number)
            if self._protocol is not None and not self._loop.is_closed():
                self._loop.call_soon(self._protocol.connection_lost, error)


class Server(asyncio.AbstractServer):
    """A fake asyncio server, such as one for health checks. It opens no port, so nobody connects to it."""

    def __init__(self, loop: asyncio.AbstractEventLoop, port: int | None) -> None:
        self.sockets = [Socket((_LOOPBACK, port or 0))]
        self._loop, self._closed = loop, asyncio.Event()

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return self._loop

    def is_serving(self) -> bool:
        return not self._closed.is_set()

    def close(self) -> None:
        self._closed.set()

    def close_clients(self) -> None:
        """Do nothing, because a fake server has no clients."""

    abort_clients = close_clients

    async def start_serving(self) -> None:
        """Do nothing, because a fake server opens no port."""

    async def serve_forever(self) -> None:
        await self._closed.wait()
        raise asyncio.CancelledError

    async def wait_closed(self) -> None:
        await self._closed.wait()


def install() -> None:
    """Route the simulation's messages to their connections, and resolve names without the network."""

    def receive(number: int, item: bytes | bool | None = None) -> None:
        if (connection := _connections[number]) is not None:
            connection.receive(item)

    scheduler.handlers |= dict.fromkeys((channel.CONNECTED, channel.DATA, channel.CLOSE), receive)
    redirect(vars(socket)["_socket"].getaddrinfo, _getaddrinfo)
    redirect(socket.gethostbyname, _address_of)
    redirect(socket.gethostbyname_ex, lambda host: (host, [], [_address_of(host)]))
    redirect(socket.gethostbyaddr, lambda host: (host, [], [_address_of(host)]))
    set_attribute(socket, "getnameinfo", lambda address, flags: (address[0], str(address[1])))


def _address_of(host: str | bytes | None, port: object = None) -> str:
    name = host.decode() if isinstance(host, bytes) else host
    if (broker := broker_at(name)) is not None:
        return f"{_NETWORK}{broker}"
    if not name or name in ("localhost", socket.gethostname()):
        return _LOOPBACK
    return name if _NUMERIC.fullmatch(name) else scheduler.refuse(other_service(name, port))


def _getaddrinfo(host: str | bytes | None, port: Any, family: int = 0, kind: int = 0, *_: int) -> list[Any]:
    address, number = _address_of(host, port), int(port) if str(port).isdecimal() else 0
    if ":" in address:
        return [(socket.AF_INET6, kind or socket.SOCK_STREAM, 0, "", (address, number, 0, 0))]
    return [(socket.AF_INET, kind or socket.SOCK_STREAM, 0, "", (address, number))]
