"""What the brokers ask of ZooKeeper, in the frames of its client protocol (`zookeeper.jute`)."""

from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Body, Exchange
from fencepost.harness.engines.kafka.evidence.zookeeper import Ensemble
from fencepost.harness.engines.servers.transaction_log import JuteReader
from fencepost.histories import vocabulary as ev
from fencepost.histories.seen_epochs import FencedEpoch
from fencepost.model.zk_controller import znodes

_GET_DATA, _GET_CHILDREN, _CHECK, _MULTI = 4, 12, 13, 14
_NO_NODE, _BAD_VERSION = -101, -103


class Session(NamedTuple):
    """What a client needs to resume a session."""

    id: int
    password: bytes


class _Request(NamedTuple):
    """The type and the path of a request, or of the first part of a multi."""

    kind: int
    path: str


@dataclass(slots=True)
class _Connection:
    """The first frame in each direction is that of the handshake."""

    has_asked: bool = False
    is_answered: bool = False
    requests: dict[int, _Request] = field(default_factory=dict)


@dataclass(slots=True)
class _Listing:
    """A controller's read of the registrations: the brokers that it has yet to read, and the others' epochs."""

    unread: set[int]
    epochs: dict[int, int] = field(default_factory=dict)


class ZooKeeperSessions:
    """Finds each session's broker, the commits, a controller's lists of brokers, and its refused writes."""

    def __init__(self, journal: Journal, ensemble: Ensemble) -> None:
        self._journal, self._ensemble = journal, ensemble
        self._connections: dict[int, _Connection] = {}
        #: By broker, the last one that a server has granted.
        self.newest: dict[int, Session] = {}
        #: Both by controller epoch.
        self._listings: dict[int, _Listing] = {}
        self._last_lists: dict[int, dict[int, int]] = {}

    def take_frame(self, number: int, broker: int, server: int, is_response: bool, frame: bytes) -> None:
        """Take a frame that was written to the connection with this number."""
        connection, reader = self._connections.setdefault(number, _Connection()), JuteReader(frame)
        if not is_response:
            if connection.has_asked:
                _take_request(connection, reader)
            connection.has_asked = True
        elif connection.is_answered:
            xid, zxid, error = reader.number(), reader.long(), reader.number()
            self._ensemble.commit(server, zxid)
            request, claim = connection.requests.pop(xid, None), self._ensemble.claims.get(broker)
            if request is not None and claim is not None:
                self._take_response(claim, server, request, error, reader)
        else:
            connection.is_answered = True
            reader.long()  # the protocol's version and the timeout
            session = self.newest[broker] = Session(reader.long(), reader.buffer() or b"")
            self._ensemble.sessions[session.id] = broker

    def _take_response(
        self, claim: ev.ControllerClaimed, server: int, request: _Request, error: int, reader: JuteReader
    ) -> None:
        epoch = claim.controller_epoch
        folder, _, name = request.path.rpartition("/")
        if request == (_CHECK, znodes.CONTROLLER_EPOCH) and reader.is_left():
            if _multi_header(reader)[1] == _BAD_VERSION:
                write = Exchange(-1, "ZooKeeper write", -1, claim.node, server, Body())
                self._journal.fenced(write, FencedEpoch.CONTROLLER, "BADVERSION", controller_epoch=epoch)
        elif request == (_GET_CHILDREN, znodes.BROKER_IDS) and not error:
            self._listings[epoch] = _Listing({int(reader.text()) for _ in range(reader.number())})
        elif (request.kind, folder) == (_GET_DATA, znodes.BROKER_IDS) and epoch in self._listings:
            if not error:
                reader.buffer()
                self._listings[epoch].epochs[int(name)] = reader.long()  # its czxid
            if error in (0, _NO_NODE):
                self._listings[epoch].unread.discard(int(name))
        if epoch in self._listings and not self._listings[epoch].unread:
            self._record_list(claim, self._listings.pop(epoch).epochs)

    def _record_list(self, claim: ev.ControllerClaimed, listed: dict[int, int]) -> None:
        before = self._last_lists.get(claim.controller_epoch, {})
        self._last_lists[claim.controller_epoch] = listed
        value = {
            "brokers": [[broker, listed[broker]] for broker in sorted(listed)],
            "dead": sorted(before.keys() - listed.keys()),
            "bounced": [broker for broker in sorted(listed) if listed[broker] > before.get(broker, listed[broker])],
        }
        self._journal.add(ev.BrokerList, claim.node, None, value, controller_epoch=claim.controller_epoch)


def _take_request(connection: _Connection, reader: JuteReader) -> None:
    xid, kind = reader.number(), reader.number()
    if kind == _MULTI:
        kind, _ = _multi_header(reader)
    if kind in (_GET_DATA, _GET_CHILDREN, _CHECK):
        connection.requests[xid] = _Request(kind, reader.text())


def _multi_header(reader: JuteReader) -> tuple[int, int]:
    """Read the type and the error of one part of a multi."""
    kind, _is_done, error = reader.number(), reader.flag(), reader.number()
    return kind, error
