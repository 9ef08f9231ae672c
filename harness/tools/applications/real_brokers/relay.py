"""Forwards an application's requests from the simulated network to real brokers, and the responses back.

A stand-in is the node of the simulated network to which clients connect in place of one real broker. A frame is a
request or a response on that network. The relay also reports points, the moments such as "committing" for which a
fault can wait, with the topics, groups or transactional ids that they concern.

Each connection has a thread, which has one request at a time at the broker. Kafka reads no further one meanwhile.
"""

import queue
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, closing, nullcontext
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.real_brokers.batch_names import BatchNames
from fencepost.harness.tools.applications.real_brokers.responses import Points, Responses, Topologies, Values
from fencepost.harness.tools.applications.real_brokers.stand_ins import MEMBER_EXPIRED, StandInCluster
from fencepost.harness.wire.broker.api import RESPONSE_FRAMES, MalformedFrame, RequestFrame
from fencepost.harness.wire.broker.call import report_point
from fencepost.harness.wire.broker.shared import Session, SharedContext
from fencepost.harness.wire.codec.reader import Reader
from fencepost.harness.wire.codec.schemas import error_codes
from fencepost.harness.wire.codec.writer import request_frame
from fencepost.harness.wire.requests.offsets import COMMITS
from fencepost.harness.wire.security.vault import API_VERSIONS
from fencepost.histories.event import FAIL
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors

#: Longer than any request waits at a broker: a join can take max.poll.interval.ms.
_ANSWER_S = 3_600
#: How often an idle thread looks whether its client has gone.
_IDLE_S = 0.5


class Line(NamedTuple):
    """One client's connection to a real broker, through the relay.

    requests: those that its thread has yet to send.
    reply: leads to the client.
    """

    requests: queue.SimpleQueue[RequestFrame | MalformedFrame]
    reply: Reply
    responses: Responses


class Relay:
    """Forwards the requests that reach the simulated nodes to their real brokers.

    locked: holds the simulation, for another thread.
    is_open: the simulation still takes responses.
    """

    def __init__(self, cluster: StandInCluster, context: SharedContext) -> None:
        self._cluster, self._context = cluster, context
        self.names = BatchNames(context)
        self.locked: Callable[[], AbstractContextManager[Any]] = nullcontext
        self.is_open = True
        self._lines: dict[Session, Line] = {}
        self._topologies: Topologies = {}
        #: By group and partition, the host that it was last assigned to.
        self._owners: dict[tuple[str, tuple[str, int]], int] = {}

    def on_frame(self, frame: RequestFrame | MalformedFrame, reply: Reply) -> None:
        """Queue a request from the simulated network for its real broker."""
        if frame.session not in self._lines:
            line = Line(queue.SimpleQueue(), reply, Responses(self._context, self.names, reply.peer, self._topologies))
            self._lines[frame.session] = line
            self._open(frame.session, line)
        if isinstance(frame, RequestFrame):
            _report(frame, reply, self._on_request(frame))
        self._lines[frame.session].requests.put(frame)
        self._on_queued(frame.session)

    def _open(self, session: Session, line: Line) -> None:
        """Begin to serve a new connection."""
        threading.Thread(target=self._serve, args=(session, line), name="relay", daemon=True).start()

    def _on_queued(self, session: Session) -> None:
        """Do nothing: the thread of the connection waits for its queue."""

    def _on_request(self, frame: RequestFrame) -> Points:
        request, context = frame.message, self._context
        match frame.api.title:
            case "Produce":
                for topic in request.topic_data:
                    for partition in topic.partition_data:
                        self.names.on_sent(f"{context.name_in(topic)}-{partition.index}", partition.batch)
                return {"producing": [context.name_in(topic) for topic in request.topic_data]}
            case "OffsetCommit" | "TxnOffsetCommit":
                return {"committing": [request.group_id]}
            case "EndTxn":
                return {"ending-transaction": [request.transactional_id]}
            case "DeleteTopics":
                context.note_gap("a client deleted a topic, which can be checked only without --real-kafka")
        return {}

    # --- in the thread of a connection --------------------------------------------------------------------------------

    def _serve(self, session: Session, line: Line) -> None:
        frame = None
        try:
            with closing(self._cluster.real.connect(session.broker_id, _ANSWER_S)) as broker:
                while (frame := self._next(session, line)) is not None:
                    broker.send_raw(encoded(frame))
                    if is_answered(frame):
                        self._in_simulation(self._on_response, line, frame, decoded(frame, broker.raw_answer()))
        except OSError:
            if frame is not None:
                self._in_simulation(self._note_commit, frame, None)
        except Exception as error:
            self._note_failure(error)
        self._in_simulation(line.reply.hang_up)

    def _note_failure(self, error: Exception) -> None:
        self._context.note_gap(f"a request could not be relayed: {type(error).__name__}: {error!s:.200}")

    def _next(self, session: Session, line: Line) -> RequestFrame | None:
        """Wait for a request. Return None if the connection is to be closed."""
        while self.is_open:
            try:
                frame = line.requests.get(timeout=_IDLE_S)
                return frame if isinstance(frame, RequestFrame) else None
            except queue.Empty:
                with self.locked():
                    if not line.reply.connection.alive and line.requests.empty():
                        del self._lines[session]  # a request that a fault has held up gets a new line
                        break
        return None

    def _in_simulation(self, step: Callable[..., None], *arguments: Any) -> None:
        with self.locked():
            if self.is_open:
                step(*arguments)

    # --- responses ----------------------------------------------------------------------------------------------------

    def _on_response(self, line: Line, frame: RequestFrame, values: Values) -> None:
        points = line.responses.complete(frame, values)
        self._note_commit(frame, values)
        if line.reply.connection.alive:
            line.reply.push(RESPONSE_FRAMES[frame.api.key](frame, values))
            _report(frame, line.reply, {**points, "answered": frame.names})
        for partition in values.get("_assigned") or ():
            self._note_owner((frame.message.group_id, partition), line.reply)

    def _note_commit(self, frame: RequestFrame, values: Values | None) -> None:
        """Record a commit that the coordinator has not refused, because its client may never learn of it."""
        if frame.api.title != "OffsetCommit":
            return
        assert COMMITS.complete is not None
        for group, commit in COMMITS.describe(frame.message, self._context):
            outcome = None if values is None else COMMITS.complete(commit, values)
            if outcome is None or outcome.type != FAIL:
                offsets = (outcome and outcome.results.get("offsets")) or commit["offsets"]
                self._cluster.node(frame.session.broker_id).observe(
                    "offset-commit-accepted", group, {"offsets": offsets}
                )

    def _note_owner(self, group_partition: tuple[str, tuple[str, int]], reply: Reply) -> None:
        """Note the new owner of a (group, partition). If the old one is paused or dead, report its expiry.

        Real brokers do not announce that, but a paused or dead member loses a partition in no other way. `probes`
        triggers the faults that wait for it.
        """
        former, probes = self._owners.get(group_partition, reply.peer), self._cluster.simulation.scheduler.probes
        self._owners[group_partition] = reply.peer
        host = self._cluster.node(former)
        if former != reply.peer and (host.paused or not host.running) and probes is not None:
            probes.reached(MEMBER_EXPIRED, reply.connection.server.node_id, former, None)


def _report(frame: RequestFrame, reply: Reply, points: Points) -> None:
    if not frame.is_own:
        for name, subjects in points.items():
            report_point(reply.connection, name, subjects)


def encoded(frame: RequestFrame) -> bytes:
    """Return a request as it is sent to a broker."""
    return request_frame(frame.api.name, frame.header, vars(frame.message))


def is_answered(frame: RequestFrame) -> bool:
    """Return whether a broker answers this request. It does not with acks=0."""
    return bool(frame.message.get("acks") != 0)


def decoded(frame: RequestFrame, data: bytes) -> Values:
    """Return the response to a request. Raises MalformedError."""
    # A version of ApiVersions that is too new is answered in version 0 (KIP-511).
    if frame.api.key == API_VERSIONS and int.from_bytes(data[4:6]) == error_codes()[errors.UNSUPPORTED_VERSION]:
        frame.header = frame.header._replace(version=0)
    values = Reader(data).response(frame.api.name, frame.header.version)
    return values | {"error_code": errors.UNSUPPORTED_VERSION} if frame.message.get("is_unsupported") else values
