"""The files of real ZooKeeper servers, and their status from the four-letter command `srvr`."""

import re
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.server_host import ServerHost
from fencepost.harness.java.properties import write_properties

MAIN_CLASS, CONFIGURATION_FILE = "org.apache.zookeeper.server.quorum.QuorumPeerMain", "zoo.cfg"
CLIENT_PORT = 2181
TICK_MS = 500
#: Defaults for quick failover. The user's zoo.cfg overrides them.
CONFIGURATION = {
    "tickTime": str(TICK_MS),
    "initLimit": "10",
    "syncLimit": "4",
    "preAllocSize": "1024",
}
#: The settings that a run needs. They override the user's.
_REQUIRED = {
    "standaloneEnabled": "false",
    "reconfigEnabled": "false",
    "admin.enableServer": "false",
    "maxClientCnxns": "0",
    "4lw.commands.whitelist": "*",
    "clientPort": str(CLIENT_PORT),
}
#: Settings that describe the user's own hosts: servers, folders, keys and passwords. They are ignored.
_HOST_SPECIFIC = re.compile(
    r"(server|group|weight|ssl|quorum\.auth|authProvider)\..*|(data|dataLog)Dir|(secureC|c)lientPort(Address)?|"
    r"dynamicConfigFile|sslQuorum|portUnification"
)
_STATES = {"leader": "leading", "follower": "following", "observer": "following"}


class ServerStatus(NamedTuple):
    """A server's state (as in `zk-state` events), last zxid and version."""

    state: str
    zxid: int
    version: str


#: The status of a server that answers but does not serve clients.
LOOKING = ServerStatus("looking", 0, "")


def write_files(hosts: Sequence[ServerHost], defaults: Mapping[str, str], own: Mapping[str, str]) -> None:
    """Write the id and the settings of each server of an ensemble. own: the user's, which override the defaults."""
    kept = {name: value for name, value in own.items() if not _HOST_SPECIFIC.fullmatch(name)}
    servers = {f"server.{host.node_id}": f"{host.address}:2888:3888" for host in hosts}
    for host in hosts:
        folder = host.disk.folder
        place = {"dataDir": host.path_of(folder), "clientPortAddress": host.address}
        (folder / "myid").write_text(f"{host.node_id}\n", encoding="ascii")
        write_properties(folder / CONFIGURATION_FILE, {**defaults, **kept, **_REQUIRED, **servers, **place})


def status_in(answer: str) -> ServerStatus | None:
    """Return the status in a server's answer to `srvr`, or None if that is empty."""
    fields = dict(re.findall(r"^([^:\n]+): *(.*)$", answer, re.MULTILINE))
    if "Mode" not in fields:
        return LOOKING if answer else None
    version = re.match(r"[\d.]+", fields.get("Zookeeper version", ""))
    return ServerStatus(
        _STATES.get(fields["Mode"], "leading"), int(fields["Zxid"], 16), version[0] if version else "unknown"
    )


class ServerStates:
    """Records in a cluster's history when a server's state or epoch has changed."""

    def __init__(self, cluster: RealCluster) -> None:
        self._cluster = cluster
        self._states: dict[int, tuple[str, int]] = {}

    def take(self, node: int, status: ServerStatus) -> None:
        """Take note of a server's answer."""
        _, before = self._states.get(node, ("", 0))
        # The epoch is the upper half of the zxid. A server that is looking reports none, and keeps its last one.
        # A follower reports its last transaction, which may be older than its epoch.
        epoch = status.zxid >> 32 if status.state == "leading" else max(status.zxid >> 32, before)
        if self._states.get(node) != (status.state, epoch):
            self._states[node] = status.state, epoch
            value = {"state": status.state, "leader": None, "last_zxid": status.zxid}
            self._cluster.observe("zk-state", node, value, {"current_epoch": epoch})
