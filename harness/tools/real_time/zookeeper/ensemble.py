"""The servers of a real ensemble, and their status from ZooKeeper's four-letter command `srvr`."""

import socket
import threading
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, ClassVar

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.engines.servers.zookeeper_servers import (
    CLIENT_PORT,
    CONFIGURATION,
    CONFIGURATION_FILE,
    LOOKING,
    MAIN_CLASS,
    ServerStates,
    ServerStatus,
    status_in,
    write_files,
)
from fencepost.harness.java.distributions import java_command
from fencepost.harness.runtime.deadlines import still_running
from fencepost.harness.tools.real_time.hosts.host import Host, await_all
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox
from fencepost.harness.tools.real_time.run.sandbox_cluster import SandboxCluster
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.harness.tools.real_time.zookeeper.session import ZooKeeperSession
from fencepost.histories.fault_traits import Trait
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.kinds import KINDS

_ANSWER_S = 0.5
_EXPIRY_S = 10.0


class Ensemble(SandboxCluster):
    """ZooKeeper servers 201, 202, ... `version` is set once they run."""

    UNSUPPORTED: ClassVar[dict[str, str]] = {
        **RealCluster.UNSUPPORTED,
        **{
            name: RealCluster.NOT_APPLICABLE
            for name, kind in KINDS.items()
            if kind.plane == "administration" or Trait.HITS_CONTROLLER in kind.traits
        },
    }

    def __init__(self, sandbox: Sandbox, clock: WallClock, shape: Shape, class_path: str, own: dict[str, str]) -> None:
        super().__init__(sandbox, clock, RunRecorder(clock))
        self.zookeepers = shape.zookeeper_ids()
        self.client_ids = shape.client_ids()
        self.version = ""
        self._class_path = class_path
        self._own = own
        self._states = ServerStates(self)
        #: Client's node id -> its session.
        self.sessions: dict[int, ZooKeeperSession] = {}
        self._expiries: list[threading.Thread] = []

    @property
    def connect_string(self) -> str:
        """The addresses of all servers, as a client needs them."""
        return ",".join(map(self.address, self.zookeepers))

    def address(self, node_id: int) -> str:
        """Return a server's HOST:PORT for clients."""
        return f"{self.host(node_id).address}:{CLIENT_PORT}"

    def start(self) -> None:
        self.prepare()
        for node in self.zookeepers:
            self.start_node(node)
        self.await_quorum()

    def prepare(self) -> None:
        """Write the servers' files."""
        write_files([self.host(node) for node in self.zookeepers], CONFIGURATION, self._own)

    def await_quorum(self) -> None:
        """Wait until every server serves. Raises ServerError."""
        await_all([self.host(node) for node in self.zookeepers], lambda host: query_status(host) not in (None, LOOKING))
        self.version = next(status.version for status in self.statuses().values())

    def command(self, node_id: int) -> Sequence[str]:
        return java_command(
            self._class_path,
            MAIN_CLASS,
            CONFIGURATION_FILE,
            heap_mb=128,
            options=[
                "-Dzookeeper.cnxTimeout=500",
                "-Dorg.slf4j.simpleLogger.showDateTime=true",
                "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS",
            ],
        )

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """Return why this kind of fault cannot be injected, or None. `expire-session` is allowed, for clients."""
        return None if kind == "expire-session" else super().cannot(kind, node_id)

    def expire_session(self, node_id: int) -> bool:
        """Begin to end a client's session. The fault counts as injected only once a server has confirmed the end."""
        if node_id in self.sessions:
            # The fault's event is recorded after this call.
            self.clock.schedule(0, self._begin_expiry, node_id, len(self.recorder.events))
        return node_id in self.sessions

    def _begin_expiry(self, node_id: int, from_index: int) -> None:
        session, events = self.sessions[node_id], self.recorder.events[from_index:]
        fault = next(event.index for event in events if event.f == "expire-session" and event.node == node_id)
        self.recorder.amend_fault(fault, "the session had ended already, or no server answered")

        def expire() -> None:
            if session.expire(self.connect_string):
                self.recorder.amend_fault(fault, None)

        # Without a quorum that takes seconds, in which other faults must begin and end.
        self._expiries.append(threading.Thread(target=expire, name="expiry", daemon=True))
        self._expiries[-1].start()

    def restore(self) -> None:
        """Wait for the sessions that are still being ended."""
        still_running(self._expiries, _EXPIRY_S)

    # --- status and roles ---------------------------------------------------------------------------------------------

    def statuses(self) -> dict[int, ServerStatus]:
        """Return the current status of each server that answers."""
        with ThreadPoolExecutor(len(self.zookeepers)) as pool:
            answers = zip(self.zookeepers, pool.map(query_status, map(self.host, self.zookeepers)), strict=True)
            return {node: status for node, status in answers if status is not None}

    def roles(self) -> dict[str, list[int]]:
        leading = [node for node, status in self.statuses().items() if status.state == "leading"]
        return {"active-controller": [], "zookeeper-leader": leading}

    def poll_state(self) -> None:
        super().poll_state()
        for node, status in self.statuses().items():
            self._states.take(node, status)

    def describe(self) -> dict[str, Any]:
        return {
            "nodes": {
                str(node): {"state": status.state, "zxid": status.zxid} for node, status in self.statuses().items()
            }
        }


def query_status(host: Host) -> ServerStatus | None:
    """Return the server's status, or None if it does not answer."""
    answer = b""
    try:
        with socket.create_connection((host.address, CLIENT_PORT), timeout=_ANSWER_S) as connection:
            connection.sendall(b"srvr")
            while chunk := connection.recv(4096):
                answer += chunk
    except OSError:
        return None
    return status_in(answer.decode(errors="replace"))
