"""Links between servers without namespaces: each connection goes through a proxy in Fencepost.

The preload library (`hosts/preload.c`) binds each connection to its host's address, and adds `PORT_SHIFT` to the
destination port. The proxy there identifies both ends by their addresses, so the servers' configuration stays the same.

A proxy differs from a network (see `LIMITS`). Data that waits at a cut passes as soon as the cut ends, unless it has
waited long and its sender has closed the connection. Data that waits at a hold always passes.
"""

import asyncio
import contextlib
import socket
import struct
import threading
import time
from dataclasses import dataclass

from fencepost.harness.engines.servers.links import Link
from fencepost.histories.errors import InputError

#: As in `hosts/preload.c`.
PORT_SHIFT = 10_000
#: The ports on which servers listen for each other: ZooKeeper's three, a broker's and a controller's.
PORTS = (2181, 2888, 3888, 9092, 9093)
LIMITS = (
    "links between servers go through proxies: clients reach every server even if it is isolated, and a "
    "connection over a cut link opens and then stays silent"
)
_POLL_INTERVAL_S, _LONG_S = 0.005, 1.0


@dataclass(eq=False)
class _Flow:
    """One direction of a connection.

    sender: the socket from which the data is read.
    """

    link: Link
    sender: asyncio.StreamWriter
    is_held: bool = False
    has_ended: bool = False


class Proxies:
    """The proxies of all hosts, in one thread. Implements `LinkControl`."""

    def __init__(self) -> None:
        self._nodes: dict[str, int] = {}
        self._closed: dict[Link, bool] = {}
        self._latencies_us: dict[Link, int] = {}
        self._flows: list[_Flow] = []
        self._loop = asyncio.new_event_loop()
        threading.Thread(target=self._loop.run_forever, name="proxies", daemon=True).start()

    def add(self, node_id: int, address: str) -> None:
        """Start the proxies in front of a host. Raises InputError if one of their ports is in use."""
        self._nodes[address] = node_id
        for port in PORTS:
            listening = asyncio.start_server(self._serve, address, port + PORT_SHIFT)
            try:
                asyncio.run_coroutine_threadsafe(listening, self._loop).result()
            except OSError:
                raise InputError(f"{address}:{port + PORT_SHIFT} is in use; stop the program on that port") from None

    def set_open(self, link: Link, is_open: bool) -> None:
        self._closed[link] = not is_open

    def slow_down(self, link: Link, latency_us: int) -> None:
        self._latencies_us[link] = latency_us

    def hold(self, link: Link) -> None:
        for flow in list(self._flows):
            flow.is_held |= flow.link == link

    def release(self, link: Link) -> None:
        for flow in list(self._flows):
            flow.is_held &= flow.link != link

    def reset(self, link: Link) -> None:
        for flow in list(self._flows):
            if flow.link in (link, link[::-1]):
                self._loop.call_soon_threadsafe(break_connection, flow.sender)

    def heal(self) -> None:
        self._latencies_us.clear()
        for flow in list(self._flows):
            flow.is_held = False

    async def _serve(self, reader: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        (source, _), (address, port) = client.get_extra_info("peername"), client.get_extra_info("sockname")
        try:
            link = self._nodes[source], self._nodes[address]
            answers, server = await asyncio.open_connection(address, port - PORT_SHIFT, local_addr=(source, 0))
        except KeyError, OSError:
            break_connection(client)
            return
        await asyncio.gather(
            self._relay(_Flow(link, client), reader, server), self._relay(_Flow(link[::-1], server), answers, client)
        )
        client.close()
        server.close()

    async def _relay(self, flow: _Flow, reader: asyncio.StreamReader, receiver: asyncio.StreamWriter) -> None:
        waiting: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()
        self._flows.append(flow)
        await asyncio.gather(self._read(flow, reader, waiting), self._write(flow, receiver, waiting))
        self._flows.remove(flow)

    async def _read(
        self, flow: _Flow, reader: asyncio.StreamReader, waiting: asyncio.Queue[tuple[float, bytes]]
    ) -> None:
        while not flow.has_ended:
            data = b""
            with contextlib.suppress(OSError):
                data = await reader.read(1 << 16)
            flow.has_ended = not data
            waiting.put_nowait((time.monotonic() + self._latencies_us.get(flow.link, 0) / 1_000_000, data))

    async def _write(
        self, flow: _Flow, receiver: asyncio.StreamWriter, waiting: asyncio.Queue[tuple[float, bytes]]
    ) -> None:
        try:
            while True:
                due_s, data = await waiting.get()
                await asyncio.sleep(due_s - time.monotonic())
                while flow.is_held or self._closed.get(flow.link):
                    if flow.is_held:
                        due_s = time.monotonic()
                    elif flow.has_ended and time.monotonic() > due_s + _LONG_S:
                        data = b""
                    await asyncio.sleep(_POLL_INTERVAL_S)
                if not data:
                    receiver.write_eof()
                    return
                receiver.write(data)
                await receiver.drain()
        except OSError:
            break_connection(flow.sender)


def break_connection(end: asyncio.StreamWriter) -> None:
    """Close the connection with a TCP reset."""
    with contextlib.suppress(OSError):
        end.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    end.transport.abort()
