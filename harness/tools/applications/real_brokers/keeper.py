"""The process that has the real servers. It lives in their namespaces, and ends with them when its parent hangs up.

It has two sockets to the parent. On one it takes orders. On the other it hands out sockets of its own network, with
which the parent reaches the brokers.
"""

import socket
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from multiprocessing.connection import Connection
from typing import Any, NamedTuple

from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT
from fencepost.harness.engines.servers.redaction import RedactedError
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.kafka.managed.target import KafkaTarget
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.errors import FencepostError
from fencepost.histories.vocabulary import NodeStopped
from fencepost.nemesis.kinds import KINDS

_POLL_S = 1.0


class Started(NamedTuple):
    """The message with which the process of the real servers reports that they have started.

    addresses: of each broker.
    unsupported: why each kind of fault that these servers lack cannot be injected.
    """

    addresses: Mapping[int, tuple[str, int]]
    unsupported: Mapping[str, str]


class Order(NamedTuple):
    """A call of a method of `RealCluster`, sent to the process that has the real servers."""

    method: str
    arguments: tuple[Any, ...] = ()


class KeeperStatus(NamedTuple):
    """The roles and exits of the real servers, as their process reports them once all earlier calls are done.

    roles: as `RealCluster.roles` returns them.
    exits: a sentence for each server that has ended by itself.
    """

    roles: dict[str, list[int]]
    exits: list[str]


def serve(orders_file: int, sockets_file: int) -> None:
    """Start the real servers, and carry out the parent's calls until it hangs up.

    The arguments are file descriptors. The first message is a `KafkaTarget`.
    """
    orders = Connection(orders_file)
    target: KafkaTarget = orders.recv()
    with suppress(EOFError, ConnectionError, KeyboardInterrupt), interruptible(), target.sandbox() as sandbox:
        cluster = target.cluster(sandbox, WallClock())
        cluster.secrets = target.secrets
        try:
            cluster.start()
        except FencepostError as error:
            orders.send(RedactedError(error, target.secrets).lines())
            return
        threading.Thread(target=_hand_out_sockets, args=(socket.socket(fileno=sockets_file),), daemon=True).start()
        threading.Thread(target=_poll, args=(cluster,), daemon=True).start()
        addresses = {broker: (cluster.host(broker).address, BROKER_PORT) for broker in cluster.brokers}
        unsupported = {kind: why for kind in KINDS if (why := cluster.cannot(kind, cluster.brokers[0]))}
        orders.send(Started(addresses, unsupported))
        _obey(cluster, orders)


def _hand_out_sockets(parent: socket.socket) -> None:
    with suppress(OSError):
        while parent.recv(1):
            with socket.socket() as made:
                socket.send_fds(parent, [b"s"], [made.fileno()])


def _poll(cluster: KafkaCluster) -> None:
    while True:
        cluster.poll_state()
        time.sleep(_POLL_S)


def exit_words(event: NodeStopped) -> str:
    """Return the sentence for a server that has ended by itself."""
    return f"server {event.node} exited with code {event.exit_code}: {' | '.join(event.log_tail)}"


def _obey(cluster: KafkaCluster, orders: Connection) -> None:
    while True:
        if (order := orders.recv()) is not None:
            getattr(cluster, order.method)(*order.arguments)
            continue
        exits = [
            exit_words(event)
            for event in list(cluster.recorder.events)
            if isinstance(event, NodeStopped) and event.exit_code is not None
        ]
        orders.send(KeeperStatus(cluster.roles(), exits))
