"""The hosts of the applications: bytes in, bytes out.

Each application instance has a node of the simulation, and each of its TCP connections is a stream from that node to a
broker. So all network faults apply. A paused host neither sends nor reads, and a killed one loses its connections.
"""

from collections import Counter
from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from fencepost.harness.wire.broker.frames import (
    OWN_CLIENT_ID,
    MalformedFrame,
    RequestFrame,
    ResponseFrame,
    request_class,
)
from fencepost.harness.wire.broker.points import report_leaving
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import MalformedError, Message, Reader
from fencepost.harness.wire.codec.writer import response_frame
from fencepost.harness.wire.operations import Operations
from fencepost.harness.wire.requests.api_versions import API_VERSIONS, Api
from fencepost.model.client.client_node import ClientNode

if TYPE_CHECKING:
    from fencepost.model.kernel.connection import Connection

_LENGTH_BYTES = 4


class ApplicationHost(ClientNode):
    """The host of one application instance."""

    gateway: "Gateway"

    def shut_down(self) -> None:
        """Keep the connections: the application gets SIGTERM, and needs them to end cleanly."""

    def on_stop(self, how: str) -> None:
        super().on_stop(how)
        self.gateway.drop_all(self)


class ClientConnection:
    """One connection of a real client.

    channel: the number of its stream. Numbers are reused, because the network keeps the last stream of each.
    unread: the start of the next frame. is_malformed: it has sent a malformed frame, and the rest is ignored.
    is_held: the first frame of `unread` has been reported as a point, and waits for the faults at that point.
    """

    __slots__ = ("broker_id", "channel", "host", "is_held", "is_malformed", "number", "stream", "unread")

    stream: "Connection"

    def __init__(self, number: int, host: ApplicationHost, broker_id: int, channel: int) -> None:
        self.number = number
        self.host = host
        self.broker_id = broker_id
        self.channel = channel
        self.unread = bytearray()
        self.is_malformed = self.is_held = False


class Gateway:
    """The connections of all real clients, by the numbers that the caller gives them.

    output: (connection, bytes to send or None to close it), until the caller removes them. None discards them.
    requests: (client id, API, version) -> the number of requests.
    refused: why a connection was closed -> how often.
    own_connections: those on which Fencepost has written for a test.
    """

    def __init__(self, context: SharedContext, apis: Mapping[int, Api], operations: Operations) -> None:
        self.output: list[tuple[int, bytes | None]] | None = None
        self.requests: Counter[tuple[str, str, int]] = Counter()
        self.refused: Counter[str] = Counter()
        self.own_connections: set[int] = set()
        self._context = context
        self._apis = apis
        self._operations = operations
        self._max_frame_bytes = int(context.properties["socket.request.max.bytes"])
        self._connections: dict[int, ClientConnection] = {}
        self._free_channels: list[int] = []

    def application_requests(self) -> Counter[str]:
        """Return the number of requests of each API, without those that Fencepost has sent for a test."""
        numbers = Counter[str]()
        for (client_id, api, _), number in self.requests.items():
            if client_id != OWN_CLIENT_ID:
                numbers[api] += number
        return numbers

    # --- from the clients ---------------------------------------------------------------------------------------------

    def open(self, number: int, host: ApplicationHost, broker_id: int) -> None:
        """Connect a client to a broker."""
        limit = self._context.limits.connections
        if len(self._connections) >= limit:
            self._context.note_gap(f"clients opened more than {limit} connections at once")
        if len(self._connections) >= limit or not host.running:
            self.hang_up(number)
            return
        channel = self._free_channels.pop() if self._free_channels else len(self._connections)
        connection = self._connections[number] = ClientConnection(number, host, broker_id, channel)
        connection.stream = host.network.open(
            host,
            broker_id,
            f"application {channel}",
            partial(self._on_response, connection),
            partial(self._drop, connection),
        )

    def receive(self, number: int, data: bytes) -> None:
        """Take bytes from a client, and send each complete request to the broker."""
        connection = self._connections.get(number)
        if connection is not None and connection.host.paused:
            connection.host.schedule(0, self.receive, number, data)
        elif connection is not None and not connection.is_malformed:
            connection.unread += data
            try:
                self._send_frames(connection)
            except MalformedError as error:
                self.refused[str(error)] += 1
                connection.is_malformed = True
                connection.unread.clear()
                connection.stream.send(MalformedFrame())

    def close(self, number: int) -> None:
        """Close a connection for its client. The requests that it has sent still arrive."""
        connection = self._connections.get(number)
        if connection is not None and (connection.host.paused or connection.is_held):
            connection.host.schedule(0, self.close, number)
        elif connection is not None:
            self._close(connection)

    def _send_frames(self, connection: ClientConnection) -> None:
        unread = connection.unread
        while len(unread) >= _LENGTH_BYTES:
            length = int.from_bytes(unread[:_LENGTH_BYTES], signed=True)
            if not 0 <= length <= self._max_frame_bytes:
                raise MalformedError("a frame is longer than socket.request.max.bytes; the client may be using TLS")
            end = _LENGTH_BYTES + length
            if len(unread) < end:
                return
            frame = self._decoded(bytes(unread[_LENGTH_BYTES:end]))
            if not connection.is_held and report_leaving(
                connection.host, connection.broker_id, connection.stream, frame
            ):
                connection.is_held = True
                connection.host.schedule(0, self.receive, connection.number, b"")
                return
            connection.is_held = False
            del unread[:end]
            if frame.is_own:
                self.own_connections.add(connection.number)
            self.requests[frame.header.client_id, frame.api, frame.header.version] += 1
            self._operations.invoke(connection.number, connection.host.index, connection.broker_id, frame)
            connection.stream.send(frame)

    def _decoded(self, data: bytes) -> RequestFrame:
        reader = Reader(data)
        header = reader.header()
        api = self._apis.get(header.api_key)
        if api is not None and api.min_version <= header.version <= api.max_version:
            return request_class(api.name)(api.name, header, reader.request(api.name, header.version))
        if api is not None and header.api_key == API_VERSIONS:
            return request_class(api.name)(api.name, header._replace(version=0), Message(is_unsupported=True))
        raise MalformedError(
            f"API {header.api_key} is not supported"
            if api is None
            else f"version {header.version} of {request_class(api.name).__name__} is not supported"
        )

    # --- to the clients -----------------------------------------------------------------------------------------------

    def _on_response(self, connection: ClientConnection, response: ResponseFrame) -> None:
        request = response.request
        try:
            data = response_frame(request.api, request.header.version, request.header.correlation_id, response.values)
        except MalformedError as error:
            self.refused[str(error)] += 1
            self._close(connection)
            return
        self._operations.complete(connection.number, connection.host.index, connection.broker_id, response)
        if self.output is not None:
            self.output.append((connection.number, data))

    def hang_up(self, number: int) -> None:
        """Make the caller close a client's socket."""
        if self.output is not None:
            self.output.append((number, None))

    def drop_all(self, host: ApplicationHost) -> None:
        """Forget the connections of a host that stops."""
        for connection in [connection for connection in self._connections.values() if connection.host is host]:
            self._drop(connection)

    def close_all(self) -> None:
        """Close the connections of all clients."""
        for connection in list(self._connections.values()):
            self._close(connection)

    def _close(self, connection: ClientConnection) -> None:
        connection.stream.close()
        self._drop(connection)

    def _drop(self, connection: ClientConnection) -> None:
        if self._connections.pop(connection.number, None) is not None:
            self._free_channels.append(connection.channel)
            self._operations.abandon(connection.number)
            self.hang_up(connection.number)
