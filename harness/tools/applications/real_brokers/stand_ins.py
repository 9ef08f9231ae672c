"""A simulated cluster whose servers only stand in for real ones. A fault hits the node here, and the real server.

With `--real-kafka`, the application connects to the stand-ins, which relay its requests. So the simulation's network
and its fault injection serve real brokers too. A point is a named moment for which a fault can wait.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Any, Protocol

from fencepost.harness.tools.applications.real_brokers.keeper import KeeperStatus
from fencepost.harness.wire.cluster_view import Replicas
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.model.cluster.simulated_cluster import ClusterSetup, SimulatedCluster
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.nemesis.core.events import APPLICATION, FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS

#: The kinds of fault that are passed on to real servers, or that need no server.
SUPPORTED = frozenset(
    {
        *("kill", "pause", "shutdown", "stutter", "restart-loop", "rolling-restart", "slow-fsync", "stalled-disk"),
        *(
            name
            for name, kind in KINDS.items()
            if kind.plane in ("network", "clock") and Trait.NEEDS_MESSAGE not in kind.traits
        ),
        *kinds_with(Trait.MEETS_CALLS),
    }
)
#: The model's points that scenarios wait for. Real brokers report none, so these are inferred from what they answer.
MEMBER_EXPIRED, TRANSACTION_TIMED_OUT = "observed:group-member-expired", "transaction.timed-out"
IN_SYNC = "broker.isr-committed"
_POINTS = (FAULT_BEGAN, FAULT_ENDED, MEMBER_EXPIRED, TRANSACTION_TIMED_OUT, IN_SYNC)


class BrokerConnection(Protocol):
    """A direct connection to a real broker. Its methods raise OSError."""

    def send_raw(self, data: bytes, /) -> None: ...

    def raw_answer(self) -> bytes: ...

    def close(self) -> None: ...


class Servers(Protocol):
    """The real servers behind the stand-ins, with their clock."""

    @property
    def unsupported(self) -> Mapping[str, str]:
        """Why each kind of fault that they lack cannot be injected."""

    def order(self, method: str, *arguments: Any) -> None:
        """Call a method of `RealCluster`."""

    def status(self) -> KeeperStatus:
        """Return their roles and exits. Raises EOFError or OSError if they can no longer be controlled."""

    def connect(self, broker: int, timeout_s: float) -> BrokerConnection:
        """Return a connection that no network fault hits. Raises OSError."""

    def monotonic_s(self) -> float: ...

    def sleep(self, time_s: float) -> None: ...


def why_needs_model(faults: Iterable[Fault], supported: Collection[str] = SUPPORTED) -> str | None:
    """Return why real brokers do not support one of these faults or its trigger, or None."""
    for fault in faults:
        if fault.kind not in supported:
            return f"the fault {fault.kind} needs the simulated cluster"
        for trigger in fault.triggers.values():
            if not trigger.point.startswith(APPLICATION) and trigger.point not in _POINTS:
                return f"the point {trigger.point} needs the simulated cluster"
    return None


class StandIn(Node):
    """A simulated node to which clients connect in place of one real server.

    listeners: its handlers while it runs.
    is_leaving: the real server has got SIGTERM. It serves until it has handed over, so this node stays up.
    """

    listeners: Mapping[type, Callable[[Any, Reply], None]] = {}
    is_leaving = False

    def on_start(self) -> None:
        self.is_leaving = False
        self.handlers.update(self.listeners)

    def begin_controlled_shutdown(self) -> None:
        self.is_leaving = True


class StandInCluster(SimulatedCluster):
    """Implements the part of `nemesis.core.cluster.Cluster` that the `supported` faults use.

    replicas: by partition, as the brokers last reported them.
    known_roles: the same for `roles`.
    """

    servers: dict[int, StandIn]
    supported = SUPPORTED

    def __init__(self, setup: ClusterSetup, real: Servers, on_zookeeper: bool) -> None:
        super().__init__(setup)
        self.real = real
        self.replicas: dict[str, Replicas] = {}
        self.known_roles: dict[str, list[int]] = {}
        self.zookeepers = setup.shape.zookeeper_ids() if on_zookeeper else ()
        self.controllers = () if on_zookeeper else setup.shape.controller_ids()
        for node_id in dict.fromkeys((*self.zookeepers, *self.controllers, *self.brokers)):
            self.servers[node_id] = StandIn(node_id, f"server {node_id}", self.simulation, self.network)

    def stopped_servers(self) -> list[int]:
        """Return the ids of the servers that a fault keeps down."""
        return [node_id for node_id, node in self.servers.items() if not node.running or node.is_leaving]

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        of_machine = None if node_id in self.client_ids else self.real.unsupported.get(kind)
        return why_needs_model([Fault(kind, duration_us=0)], self.supported) or of_machine

    def roles(self) -> dict[str, list[int]]:
        return self.known_roles

    def partitions(self) -> list[str]:
        return sorted(self.replicas)

    def leaders_of(self, partition: str) -> list[int]:
        known = self.replicas.get(partition)
        return [] if known is None or known.leader is None else [known.leader]

    def replicas_of(self, partition: str) -> list[int]:
        return list(self.replicas[partition].assigned) if partition in self.replicas else []

    def describe(self) -> dict[str, Any]:
        return {"nodes": {}}

    # --- faults -------------------------------------------------------------------------------------------------------

    def _on_both(self, method: str, nodes: Sequence[int], *arguments: Any) -> None:
        """Call a method of the simulated cluster, and of the real one unless it concerns an application's host."""
        if all(node_id in self.servers for node_id in nodes):
            self.real.order(method, *nodes, *arguments)
        getattr(super(), method)(*nodes, *arguments)

    def start_node(self, node_id: int) -> None:
        self._on_both("start_node", [node_id])

    def kill(self, node_id: int) -> None:
        self._on_both("kill", [node_id])

    def shut_down(self, node_id: int) -> None:
        self._on_both("shut_down", [node_id])

    def pause(self, node_id: int) -> None:
        self._on_both("pause", [node_id])

    def resume(self, node_id: int) -> None:
        self._on_both("resume", [node_id])

    def cut(self, source: int, destination: int) -> None:
        self._on_both("cut", [source, destination])

    def uncut(self, source: int, destination: int) -> None:
        self._on_both("uncut", [source, destination])

    def slow_down(self, source: int, destination: int, latency_us: int) -> None:
        self._on_both("slow_down", [source, destination], latency_us)

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        self._on_both("lose", [source, destination], per_mille)

    def hold(self, source: int, destination: int) -> None:
        self._on_both("hold", [source, destination])

    def release(self, source: int, destination: int) -> None:
        self._on_both("release", [source, destination])

    def reset_connections(self, one: int, other: int) -> None:
        self._on_both("reset_connections", [one, other])

    def heal_network(self, isolated: Sequence[int] = ()) -> None:
        self._on_both("heal_network", [], isolated)

    def move_clock(self, node_id: int, by_us: int) -> None:
        self._on_both("move_clock", [node_id], by_us)

    def slow_disk(self, node_id: int, delay_us: int) -> None:
        self._on_both("slow_disk", [node_id], delay_us)

    def stall_disk(self, node_id: int) -> None:
        self._on_both("stall_disk", [node_id])

    def release_disk(self, node_id: int) -> None:
        self._on_both("release_disk", [node_id])
