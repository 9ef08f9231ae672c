"""The servers of an ensemble, and what they say of themselves when asked by ZooKeeper's four-letter words."""

import re
import socket
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, ClassVar, NamedTuple

from fencepost.harness.real.cluster import RealCluster
from fencepost.harness.real.distributions import java_command
from fencepost.harness.real.host import Host, await_all
from fencepost.harness.real.site import Site
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.harness.real.zookeeper.session import Credentials, end_session
from fencepost.histories.fault_traits import Trait
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.kinds import KINDS

CLIENT_PORT = 2181
TICK_MS = 500
#: Fail-over is quick with these; whoever wants others gives a zoo.cfg.
CONFIGURATION = {
    "tickTime": str(TICK_MS), "initLimit": "10", "syncLimit": "4", "preAllocSize": "1024",
}
#: Without these it could not be tried.
_OURS = {"standaloneEnabled": "false", "reconfigEnabled": "false", "admin.enableServer": "false", "maxClientCnxns": "0",
         "4lw.commands.whitelist": "*", "clientPort": str(CLIENT_PORT)}
#: What of a user's zoo.cfg is about their own hosts: who the servers are, where files lie, keys and passwords.
_THEIRS = re.compile(
    r"(server|group|weight|ssl|quorum\.auth|authProvider)\..*|(data|dataLog)Dir|(secureC|c)lientPort(Address)?|"
    r"dynamicConfigFile|sslQuorum|portUnification")
_ANSWER_S = 0.5
_STATES = {"leader": "leading", "follower": "following", "observer": "following"}


class Said(NamedTuple):
    """What a server says of itself: its state as `zk-state` has it, the last zxid, its version."""

    state: str
    zxid: int
    version: str


#: Of one that answers and does not serve.
_LOOKING = Said("looking", 0, "")


class Ensemble(RealCluster):
    """ZooKeeper servers 201, 202, ...; `version` is what they say once they run."""

    CANNOT: ClassVar[dict[str, str]] = {
        **RealCluster.CANNOT,
        **{name: RealCluster.NOT_THERE for name, kind in KINDS.items()
           if kind.plane == "administration" or Trait.HITS_CONTROLLER in kind.traits}}

    def __init__(self, site: Site, clock: WallClock, shape: Shape, class_path: str, own: dict[str, str]) -> None:
        super().__init__(site, clock, WallRecorder(clock))
        self.zookeepers = shape.zookeeper_ids()
        self.client_ids = shape.client_ids()
        self.version = ""
        self._class_path = class_path
        kept = {name: value for name, value in own.items() if not _THEIRS.fullmatch(name)}
        self._configuration = {**CONFIGURATION, **kept, **_OURS}
        self._states: dict[int, tuple[str, int]] = {}
        #: Client's node id -> its session.
        self.sessions: dict[int, Credentials] = {}

    @property
    def connect_string(self) -> str:
        """The servers as clients want them."""
        return ",".join(map(self.address, self.zookeepers))

    def address(self, node_id: int) -> str:
        """One of the servers as clients want it."""
        return f"{self.host(node_id).address}:{CLIENT_PORT}"

    def start(self) -> None:
        """See `RealCluster`."""
        self.prepare()
        for node in self.zookeepers:
            self.start_node(node)
        self.await_quorum()

    def prepare(self) -> None:
        """Write the servers' files."""
        hosts = [self.host(node) for node in self.zookeepers]
        servers = {f"server.{host.node_id}": f"{host.address}:2888:3888" for host in hosts}
        for host in hosts:
            self._write(host, servers)

    def await_quorum(self) -> None:
        """Wait until every server serves. Raises ServerError."""
        await_all([self.host(node) for node in self.zookeepers], lambda host: ask(host) not in (None, _LOOKING))
        self.version = next(said.version for said in self.said().values())

    def _write(self, host: Host, servers: dict[str, str]) -> None:
        settings = {**self._configuration, **servers, "dataDir": str(host.folder), "clientPortAddress": host.address}
        (host.folder / "myid").write_text(f"{host.node_id}\n", encoding="ascii")
        (host.folder / "zoo.cfg").write_text(
            "".join(f"{name}={value}\n" for name, value in settings.items()), encoding="utf-8")

    def command(self, node_id: int) -> Sequence[str]:
        """See `RealCluster`."""
        return java_command(
            self._class_path, "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg", heap_mb=128,
            options=["-Dzookeeper.cnxTimeout=500", "-Dorg.slf4j.simpleLogger.showDateTime=true",
                     "-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS"])

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """See `Cluster`; the sessions that can be ended are clients'."""
        return None if kind == "expire-session" else super().cannot(kind, node_id)

    def expire_session(self, node_id: int) -> bool:
        """See `Cluster`."""
        return node_id in self.sessions and end_session(self.connect_string, self.sessions[node_id])

    # --- who is who ---------------------------------------------------------------------------------------------------

    def said(self) -> dict[int, Said]:
        """What each server says of itself now; those that do not answer are left out."""
        with ThreadPoolExecutor(len(self.zookeepers)) as pool:
            answers = zip(self.zookeepers, pool.map(ask, map(self.host, self.zookeepers)), strict=True)
            return {node: said for node, said in answers if said is not None}

    def roles(self) -> dict[str, list[int]]:
        """See `Cluster`."""
        leading = [node for node, said in self.said().items() if said.state == "leading"]
        return {"active-controller": [], "zookeeper-leader": leading}

    def look(self) -> None:
        """See `RealCluster`."""
        super().look()
        for node, said in self.said().items():
            _, before = self._states.get(node, ("", 0))
            epoch = said.zxid >> 32 or before
            if self._states.get(node) != (said.state, epoch):
                self._states[node] = said.state, epoch
                self.observe("zk-state", node, {"state": said.state, "leader": None, "last_zxid": said.zxid},
                             {"current_epoch": epoch})

    def describe(self) -> dict[str, Any]:
        """See `RealCluster`."""
        return {"nodes": {str(node): {"state": said.state, "zxid": said.zxid} for node, said in self.said().items()}}


def ask(host: Host) -> Said | None:
    """What a server says of itself; None if it does not answer."""
    answer = b""
    try:
        with socket.create_connection((host.address, CLIENT_PORT), timeout=_ANSWER_S) as connection:
            connection.sendall(b"srvr")
            while chunk := connection.recv(4096):
                answer += chunk
    except OSError:
        return None
    told = dict(re.findall(r"^([^:\n]+): *(.*)$", answer.decode(errors="replace"), re.MULTILINE))
    if "Mode" not in told:
        return _LOOKING if answer else None
    version = re.match(r"[\d.]+", told.get("Zookeeper version", ""))
    return Said(_STATES.get(told["Mode"], "leading"), int(told["Zxid"], 16), version[0] if version else "unknown")
