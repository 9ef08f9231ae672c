"""The active faults of the protocol (`nemesis.kinds.protocol`), and the idle connections that brokers close.

Such a fault changes how a broker treats real clients: it answers with an error, throttles, shows stale metadata or
closes connections. A session is one client connection, and an image is a broker's copy of the metadata. `meet` notes
that a fault has had an effect.
"""

from collections.abc import Iterable, Iterator

from fencepost.harness.wire.broker.shared import Session
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.kernel.connection import MESSAGE, Connection, Reply
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.metadata.image import MetadataImage
from fencepost.nemesis.kinds.protocol import ActiveFault, CloseIdle, StaleMetadata

#: A broker that is paused closes its idle connections at most this long after it has resumed.
_PAUSE_CHECK_US = 100_000


class ProtocolFaults:
    """The active faults that hit real clients' requests and connections.

    max_idle_us: connections.max.idle.ms; negative for no limit.
    """

    def __init__(self, cluster: SimulatedCluster, max_idle_us: int) -> None:
        self._cluster = cluster
        self._max_idle_us = max_idle_us
        self._active: dict[int, ActiveFault] = {}
        #: fault -> a broker's image -> its copy. A broker that restarts has another image, and is not stale.
        self._copies: dict[ActiveFault, dict[MetadataImage, MetadataImage]] = {}
        self._streams: dict[Session, Connection] = {}
        self._timer: Timer | None = None
        self._check_us = 0

    def begin(self, index: int, fault: ActiveFault) -> None:
        """Activate the fault with this position in the schedule."""
        self._active[index] = fault
        if fault.fault.kind == StaleMetadata.name:
            self._copies[fault] = {
                broker.image: _copy(broker.image) for broker in self._cluster.running_brokers().values()
            }
        elif fault.fault.kind == CloseIdle.name:
            self._check_at(self._cluster.now_us)

    def end(self, index: int) -> ActiveFault:
        """Deactivate a fault, and return it."""
        self._copies.pop(self._active[index], None)
        return self._active.pop(index)

    def hitting(self, session: Session, kind: str, request: str | None = None) -> Iterator[ActiveFault]:
        """Yield the active faults of a kind that apply to a connection and its request. Fencepost's own are spared."""
        if not session.is_own:
            for active in list(self._active.values()):
                if (
                    active.fault.kind == kind
                    and session.broker_id in active.brokers
                    and active.fault.request in (None, request)
                ):
                    yield active

    def stale_images(self, session: Session, image: MetadataImage) -> Iterator[tuple[ActiveFault, MetadataImage]]:
        """Yield the faults that make a broker's metadata image stale, each with the image as it was."""
        for fault in self.hitting(session, StaleMetadata.name):
            if image in self._copies[fault]:
                yield fault, self._copies[fault][image]

    # --- idle connections (Selector.maybeCloseOldestConnection) -------------------------------------------------------

    def on_open(self, session: Session, stream: Connection) -> None:
        """Begin to watch a connection."""
        session.active_us = self._cluster.now_us
        self._streams[session] = stream
        self._close_idle([session])

    def on_close(self, session: Session) -> None:
        """Forget a connection."""
        self._streams.pop(session, None)

    def _check_at(self, time_us: int) -> None:
        if self._timer is None or time_us < self._check_us:
            if self._timer is not None:
                cancel(self._timer)
            self._check_us = time_us
            self._timer = self._cluster.schedule(time_us - self._cluster.now_us, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        self._close_idle(list(self._streams))

    def _close_idle(self, sessions: Iterable[Session]) -> None:
        """Close those of the connections that have been idle for too long.

        As in Kafka, a connection whose request waits for its response is idle too.
        """
        now_us = self._cluster.now_us
        for session in sessions:
            limits: list[tuple[int, ActiveFault | None]] = [(self._max_idle_us, None)] if self._max_idle_us >= 0 else []
            limits += [(active.fault.delay_us or 0, active) for active in self.hitting(session, CloseIdle.name)]
            stream = self._streams[session]
            # Another incarnation means that the broker process which accepted the connection is gone.
            if not limits or stream.server_incarnation != stream.server.incarnation:
                continue
            limit_us, fault = min(limits, key=lambda limit: limit[0])
            if now_us < session.active_us + limit_us:
                self._check_at(session.active_us + limit_us)
            elif stream.server.paused:
                self._check_at(now_us + _PAUSE_CHECK_US)
            elif stream.server.running:
                session.is_closed = True
                del self._streams[session]
                Reply(stream, MESSAGE).hang_up()
                if fault is not None:
                    fault.meet()


def _copy(image: MetadataImage) -> MetadataImage:
    copy = MetadataImage()
    for table in MetadataImage.TABLES:
        getattr(copy, table).update(getattr(image, table))
    return copy
