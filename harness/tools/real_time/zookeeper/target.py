"""A run on a ZooKeeper ensemble: its servers, clients, schedule and header.

A target tells the code that all real runs share what is special to one kind of system. This one borrows the fault
generator of Kafka's runs, and aims its faults at the leader and the followers of the ensemble.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.engines.servers.redaction import secrets_in
from fencepost.harness.engines.servers.zookeeper_servers import TICK_MS
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxTarget
from fencepost.harness.tools.real_time.run.schedule import random_schedule
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.harness.tools.real_time.zookeeper.clients import ZooKeeperClients
from fencepost.harness.tools.real_time.zookeeper.ensemble import Ensemble
from fencepost.harness.tools.real_time.zookeeper.session import TIMEOUT_S
from fencepost.harness.tools.real_time.zookeeper.staleness import staleness
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode, Mode
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ZkState
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault

#: The roles of Kafka in generated faults -> their counterparts in an ensemble.
_ROLES = {
    "active-controller": "zookeeper-leader",
    "leader": "zookeeper-leader",
    "standby-controller": "zookeeper-follower",
    "follower": "zookeeper-follower",
    "controller": "zookeeper",
    "broker": "zookeeper",
}


class ZooKeeperTarget(SandboxTarget):
    """A real ZooKeeper ensemble as the system under test.

    Implements `lifecycle.RealTarget`.
    own: the settings of the user's zoo.cfg.
    """

    name = "zookeeper"
    mode: HistoryMode = "zookeeper"
    place = "on this machine"
    #: The simulation mode whose kinds of fault apply.
    kinds_mode: Mode = "zk"
    #: Long enough for a busy machine.
    recovery_us = 90_000_000

    def __init__(
        self, servers: int, clients: int, class_path: str, own: Mapping[str, str], setup: dict[str, Any]
    ) -> None:
        self.setup = setup
        self.nodes = f"{count(servers, 'server')}, {count(clients, 'client')}"
        self._shape = Shape(zookeepers=servers, clients=clients)
        self._class_path = class_path
        self._own = dict(own)
        self.secrets = secrets_in(own)

    def cluster(self, sandbox: Sandbox, clock: WallClock) -> Ensemble:
        return Ensemble(sandbox, clock, self._shape, self._class_path, self._own)

    def clients(self, cluster: Ensemble, spec: RealRunSpec) -> ZooKeeperClients:
        return ZooKeeperClients(cluster, spec.seed, spec.duration_us)

    def generate_schedule(self, seed: int, duration_us: int, kinds: Sequence[str]) -> list[Fault]:
        tick_us, session_us = TICK_MS * 1_000, int(TIMEOUT_S * 1_000_000)
        timing = FaultTiming(
            begin_us=min(2_000_000, duration_us // 4),
            end_us=duration_us,
            fetch_timeout_us=2 * tick_us,
            session_timeout_us=session_us,
            replica_lag_us=2 * session_us,
            client_session_us=session_us,
            partitions=("any-0",),
            quorum="zookeepers",
        )
        return [_for_servers(fault) for fault in random_schedule(seed, timing, kinds)]

    def header(self, cluster: Ensemble) -> Header:
        return Header(release=f"ZooKeeper {cluster.version}")

    def figures(self, header: Header, events: Sequence[Event]) -> dict[str, list[str]]:
        leaders = [event for event in events if isinstance(event, ZkState) and event.state == "leading"]
        return {
            "release": [header.release],
            "leaders": [", ".join(f"{event.node} from {seconds(event.time_us)}" for event in leaders)],
            "old": staleness(events),
        }


def _for_servers(fault: Fault) -> Fault:
    """Retarget a fault from brokers and controllers to the ensemble's servers. Session expiries target clients."""
    if fault.kind == "expire-session":
        return replace(fault, target={"role": "client"})
    others = "zookeepers" if fault.others in ("brokers", "controllers") else fault.others
    other = None if fault.other is None else _target(fault.other)
    return replace(fault, target=_target(fault.target), other=other, others=others)


def _target(target: Mapping[str, Any]) -> dict[str, Any]:
    role = target.get("role")
    of_set = {"count": target["count"]} if "count" in target else {}
    of_set |= {"and": list(map(_target, target["and"]))} if "and" in target else {}
    return ({"role": _ROLES[role]} if role in _ROLES else dict(target)) | of_set
