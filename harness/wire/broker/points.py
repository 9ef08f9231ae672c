"""Reports what applications do to the nemesis, so that a fault can wait for it.

`fencepost.nemesis.core.events` defines the points. Each is reported twice: alone, and with the topic, the group or the
transactional id that it concerns.
"""

from collections.abc import Iterable

from fencepost.harness.wire.broker.frames import RequestFrame, ResponseFrame
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.probes import Probes
from fencepost.model.kernel.transport import TO_CLIENT
from fencepost.nemesis.core.events import APPLICATION

_COMMITS = ("offset_commit", "txn_offset_commit")
#: point -> the point that stands for it and for another
_EITHER = {"producing": "working", "fetched": "working", "acknowledged": "processed", "sending-commit": "processed"}


def report(node: Node, reply: Reply, name: str, subjects: Iterable[str]) -> None:
    """Report a point on a broker, unless there is no subject. Its socket is the one that the client reads."""
    _report(node.scheduler.probes, name, subjects, node.node_id, reply.connection)


def report_leaving(host: Node, broker_id: int, stream: Connection, frame: RequestFrame) -> bool:
    """Report a request that is about to leave its host. Return whether a fault may be waiting for that."""
    if host.scheduler.probes is None or frame.api not in _COMMITS:
        return False
    _report(host.scheduler.probes, "sending-commit", [frame.message.group_id], broker_id, stream)
    return True


def _report(probes: Probes | None, name: str, subjects: Iterable[str], broker_id: int, stream: Connection) -> None:
    if probes is None:
        return
    points = [f"{APPLICATION}{name}:{subject}" for subject in dict.fromkeys(subjects)]
    if points and name in _EITHER:
        points.append(f"{APPLICATION}{_EITHER[name]}")
    for point in (f"{APPLICATION}{name}", *points) if points else ():
        probes.reached(point, broker_id, stream.client.node_id, (stream, TO_CLIENT))


def report_request(node: Node, reply: Reply, frame: RequestFrame) -> None:
    """Report a request that the broker begins to handle."""
    if frame.api in _COMMITS:
        report(node, reply, "committing", [frame.message.group_id])
    elif frame.api == "end_txn":
        report(node, reply, "ending-transaction", [frame.message.transactional_id])


def report_response(node: Node, reply: Reply, response: ResponseFrame) -> None:
    """Report a successful response that has left the broker and has not reached the client."""
    if node.scheduler.probes is None or response.request.is_own:
        return
    api, request, values = response.request.api, response.request.message, response.values
    if api == "produce":
        topics = [
            topic["name"]
            for topic in values["responses"]
            if any(partition["error_code"] is None for partition in topic["partition_responses"])
        ]
        report(node, reply, "acknowledged", topics)
        report(node, reply, "acknowledged-in-transaction", topics if request.transactional_id else ())
    elif api == "fetch":
        report(
            node,
            reply,
            "fetched",
            [
                topic["topic"]
                for topic in values.get("responses", ())
                if any(partition.get("records") for partition in topic["partitions"])
            ],
        )
    elif api in _COMMITS:
        if any(partition["error_code"] is None for topic in values["topics"] for partition in topic["partitions"]):
            report(node, reply, "committed", [request.group_id])
    elif api in ("sync_group", "consumer_group_heartbeat") and values.get("assigned"):
        report(node, reply, "assigned", [request.group_id])
    elif api == "end_txn" and values["error_code"] is None:
        report(node, reply, "ended-transaction", [request.transactional_id])
