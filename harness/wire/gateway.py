"""Carries the bytes of real clients into the simulated network, and the brokers' responses out of it.

The caller owns the sockets, and passes on what it reads. The gateway splits those bytes into frames, one for each
request, decodes them, and sends them to the simulated broker. It encodes each response and appends it to `output`.

Each application instance has a node of the simulation, and each of its TCP connections is a stream from that node to a
broker. So all network faults apply. A paused host neither sends nor reads, and a killed one loses its connections.

Each point is reported to the scheduler's `probes`.
"""

from collections import Counter
from dataclasses import dataclass, field
from functools import partial
from typing import Protocol

from fencepost.harness.wire.broker.api import MalformedFrame, RequestFrame, ResponseFrame, request_frames
from fencepost.harness.wire.broker.call import report_point
from fencepost.harness.wire.broker.client_sessions import ClientSessions
from fencepost.harness.wire.broker.denials import Denials
from fencepost.harness.wire.broker.faults import ProtocolFaults
from fencepost.harness.wire.broker.operations import Operations
from fencepost.harness.wire.broker.shared import LoginStage, Session, SharedContext
from fencepost.harness.wire.broker.subjects import subjects_of
from fencepost.harness.wire.codec.reader import MalformedError, Message, Reader, UnsupportedRequestError
from fencepost.harness.wire.codec.schemas import request_title
from fencepost.harness.wire.codec.writer import response_frame
from fencepost.harness.wire.requests.offsets import COMMITS
from fencepost.harness.wire.requests.share_fetch import ACKNOWLEDGES, has_acknowledgements
from fencepost.harness.wire.security.vault import API_VERSIONS
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import OWN_CLIENT_ID
from fencepost.model.client.client_node import ClientNode
from fencepost.model.kernel.connection import Connection
from fencepost.nemesis.core.events import EXITED, SENDING

#: What a client may send before it has logged in.
LOGIN_REQUESTS = frozenset({"api_versions", "sasl_handshake", "sasl_authenticate"})

_LENGTH_BYTES = 4
_MAX_REFUSALS = 10
_TLS_HANDSHAKE = b"\x16\x03"
_USES_TLS = "the client uses TLS; add " + flags.TLS


class ApplicationHost(ClientNode):
    """The host of one application instance."""

    gateway: Gateway

    def shut_down(self) -> None:
        """Keep the connections: the application gets SIGTERM, and needs them to end cleanly."""

    def report_exit(self) -> None:
        """Tell the nemesis that the application has ended after SIGTERM."""
        if self.scheduler.probes is not None:
            self.scheduler.probes.reached(EXITED, self.node_id, self.node_id, None)

    def on_stop(self, how: str) -> None:
        super().on_stop(how)
        self.gateway.drop_all(self)


@dataclass(slots=True, eq=False)
class ClientConnection:
    """One connection of a real client.

    channel: the number of its stream. Numbers are reused, because the network keeps the last stream of each.
    unread: the start of the next frame.
    is_malformed: it has sent a malformed frame, and the rest is ignored.
    is_held: the first frame of `unread` has been reported as a point, and waits for the faults at that point.
    """

    session: Session
    host: ApplicationHost
    channel: int
    stream: Connection = field(init=False)
    unread: bytearray = field(default_factory=bytearray)
    is_malformed: bool = False
    is_held: bool = False


class Observer(Protocol):
    """Sees each request leave its host, each response arrive there, and each connection end."""

    def on_request(self, frame: RequestFrame) -> None: ...
    def on_response(self, response: ResponseFrame) -> None: ...
    def abandon(self, session: Session) -> None: ...


class Gateway:
    """The connections of all real clients, by the numbers that the caller gives them.

    output: (connection, bytes to send or None to close it), until the caller removes them. None discards them.
    requests: (client id, API, version) -> the number of requests, without those that came before their login.
    refused: why a connection was closed -> how often.
    own_connections: those on which Fencepost has written for a test.
    left_open: those that were open when the run ended.
    """

    def __init__(self, context: SharedContext, operations: Operations, faults: ProtocolFaults) -> None:
        self.output: list[tuple[int, bytes | None]] | None = None
        self.requests: Counter[tuple[str, str, int]] = Counter()
        self.refused = context.refused
        self.own_connections: set[int] = set()
        self.left_open: set[int] = set()
        self._context = context
        self._frames = request_frames(context.mode)
        self.denials = Denials()
        self.observers: list[Observer] = [operations, *([self.denials] if context.config.authorizer_class_name else [])]
        self._fetch_sessions = ClientSessions()
        self.observers.append(self._fetch_sessions)
        self._faults = faults
        self._connections: dict[int, ClientConnection] = {}
        self._free_channels: list[int] = []

    def application_requests(self) -> Counter[str]:
        """Return the number of requests of each API, without those that Fencepost has sent for a test."""
        numbers = Counter[str]()
        for (client_id, api, _), number in self.requests.items():
            if client_id != OWN_CLIENT_ID:
                numbers[api] += number
        return numbers

    def first_refused(self) -> list[str]:
        """Return the first reasons why connections were closed; unsupported requests come first."""
        return sorted(self.refused, key=lambda why: why not in self._context.unsupported)[:_MAX_REFUSALS]

    def refusals(self) -> list[str]:
        """Return a line for each of `first_refused`, and one that counts the other reasons."""
        lines = [f"the cluster closed a connection: {why}" for why in self.first_refused()]
        more = len(self.refused) - len(lines)
        return [*lines, f"it closed connections for {count(more, 'more reason')}"] if more else lines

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
        connection = self._connections[number] = ClientConnection(Session(number, host.index, broker_id), host, channel)
        callbacks = partial(self._on_response, connection), partial(self._drop, connection)
        connection.stream = host.network.open(host, broker_id, f"application {channel}", *callbacks)
        connection.session.login.step = LoginStage.VERSIONS if self._context.vault.mechanisms else LoginStage.DONE
        self._faults.on_open(connection.session, connection.stream)

    def identify(self, number: int, principal: str, is_logged_in: bool) -> None:
        """Give a connection the principal that its certificate has proved, or that Fencepost uses."""
        if (connection := self._connections.get(number)) is not None:
            connection.session.principal = principal
            if is_logged_in:
                connection.session.login.step = LoginStage.DONE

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
                if isinstance(error, UnsupportedRequestError):
                    self._context.unsupported.add(str(error))
                connection.is_malformed = True
                connection.unread.clear()
                connection.stream.send(MalformedFrame(connection.session))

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
            if not 0 <= length <= self._context.max_frame_bytes:
                if unread.startswith(_TLS_HANDSHAKE):
                    self._context.shut_out[_USES_TLS] = None
                    raise MalformedError(_USES_TLS)
                raise MalformedError("a frame is longer than socket.request.max.bytes")
            end = _LENGTH_BYTES + length
            if len(unread) < end:
                return
            frame = self._decoded(connection.session, bytes(unread[_LENGTH_BYTES:end]))
            if not connection.is_held and _report_sending(connection, frame):
                # Come back to this frame in a new event, so that a fault can act before it leaves.
                connection.is_held = True
                connection.host.schedule(0, self.receive, connection.session.number, b"")
                return
            connection.is_held = False
            del unread[:end]
            if frame.is_own:
                connection.session.is_own = True
                self.own_connections.add(connection.session.number)
            if connection.session.login.step == LoginStage.DONE or frame.api.name in LOGIN_REQUESTS:
                self.requests[frame.header.client_id, frame.api.name, frame.header.version] += 1
            for observer in self.observers:
                observer.on_request(frame)
            connection.stream.send(frame)

    def _decoded(self, session: Session, data: bytes) -> RequestFrame:
        reader = Reader(data)
        header = reader.header()
        frame = self._frames.get(header.api_key)
        if frame is None:
            title = request_title(header.api_key) or "a request that Kafka does not have"
            raise UnsupportedRequestError(f"{title} (API {header.api_key}) is not supported")
        if header.version in self._context.versions[header.api_key]:
            request = reader.request(frame.api.name, header.version)
            self._fetch_sessions.complete(frame.api.title, request, session.broker_id)
            return frame(session, header, request, subjects_of(frame.api.title, request, self._context))
        if header.api_key == API_VERSIONS:
            return frame(session, header._replace(version=0), Message(is_unsupported=True))
        what = f"version {header.version} of {frame.api.title} (API {header.api_key})"
        if header.version in frame.api.versions:
            raise MalformedError(f"Kafka {self._context.release.name} does not have {what}; see --kafka-version")
        raise UnsupportedRequestError(f"{what} is not supported")

    # --- to the clients -----------------------------------------------------------------------------------------------

    def _on_response(self, connection: ClientConnection, response: ResponseFrame) -> None:
        api, header = response.request.api, response.request.header
        try:
            data = response_frame(api.name, header.version, header.correlation_id, response.values)
        except MalformedError as error:
            self.refused[str(error)] += 1
            self._close(connection)
            return
        except Exception as error:  # a handler has given a value that its field cannot hold
            self._context.note_gap(response.request.failure(error))
            self._close(connection)
            return
        for observer in self.observers:
            observer.on_response(response)
        if self.output is not None:
            self.output.append((connection.session.number, data))

    def hang_up(self, number: int) -> None:
        """Make the caller close a client's socket."""
        self._context.vault.forget(number)
        if self.output is not None:
            self.output.append((number, None))

    def drop_all(self, host: ApplicationHost) -> None:
        """Forget the connections of a host that stops."""
        for connection in [connection for connection in self._connections.values() if connection.host is host]:
            self._drop(connection)

    def close_all(self) -> None:
        """Close the connections of all clients."""
        self.left_open.update(self._connections)
        for connection in list(self._connections.values()):
            self._close(connection)

    def _close(self, connection: ClientConnection) -> None:
        connection.stream.close()
        self._drop(connection)

    def _drop(self, connection: ClientConnection) -> None:
        if self._connections.pop(connection.session.number, None) is not None:
            self._free_channels.append(connection.channel)
            self._faults.on_close(connection.session)
            for observer in self.observers:
                observer.abandon(connection.session)
            self.hang_up(connection.session.number)


def _report_sending(connection: ClientConnection, frame: RequestFrame) -> bool:
    """Report that a request is about to leave. Return whether a fault may be waiting for that."""
    probes = connection.host.scheduler.probes
    if probes is None or frame.is_own:
        return False
    report_point(connection.stream, "sending", frame.names)
    if COMMITS in frame.api.records or (ACKNOWLEDGES in frame.api.records and has_acknowledgements(frame.message)):
        report_point(connection.stream, "sending-commit", [frame.message.group_id])
        return True
    return probes.has(SENDING) or any(probes.has(f"{SENDING}:{name}") for name in frame.names)
