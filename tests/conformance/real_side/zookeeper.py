"""A real ZooKeeper ensemble on loopback. Its processes always end with the test."""

import importlib.util
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from fencepost.harness.java.distributions import debian_class_path, java_command
from fencepost.histories.errors import InputError
from real_side.node import free_ports
from real_side.processes import Processes

_CONFIG = """\
tickTime=500
initLimit=10
syncLimit={sync_limit}
standaloneEnabled=false
reconfigEnabled=false
admin.enableServer=false
4lw.commands.whitelist=*
maxClientCnxns=0
maxSessionTimeout={session_ms}
dataDir={directory}
clientPort={port}
clientPortAddress=127.0.0.1
"""


def why_not() -> str | None:
    """Return why real ZooKeeper cannot run here, in one line, or None."""
    if importlib.util.find_spec("kazoo") is None:
        return "real ZooKeeper cannot be tested: kazoo is not installed (it comes with the extra `dev`)"
    if debian_class_path() is None:
        return "real ZooKeeper cannot run: its jars are neither in /usr/share/java nor fetched by .ci/fetch-zookeeper"
    try:
        java_command("", "")
    except InputError as error:
        return f"real ZooKeeper cannot run: {error}"
    return None


class RealEnsemble:
    """Servers that are configured, but not started. servers: their names among the `processes`.

    sync_limit: in ticks of 500 ms. A leader resigns when it has not heard from a majority for that long.
    session_s: the longest session that it grants.
    """

    def __init__(
        self, processes: Processes, servers: int, class_path: str, sync_limit: int = 4, session_s: int = 10
    ) -> None:
        ports = free_ports(3 * servers)
        self._processes = processes
        self._class_path = class_path
        self.client_ports = {f"zookeeper-{index + 1}": port for index, port in enumerate(ports[:servers])}
        self.servers = tuple(self.client_ports)
        self._quorum_ports = dict(zip(self.servers, ports[servers:], strict=False))
        self.connect_string = ",".join(f"127.0.0.1:{port}" for port in self.client_ports.values())
        quorum = "".join(
            f"server.{index + 1}=127.0.0.1:{ports[servers + index]}:{ports[2 * servers + index]}\n"
            for index in range(servers)
        )
        for number, (server, port) in enumerate(self.client_ports.items(), start=1):
            directory = processes.folder / server
            directory.mkdir()
            (directory / "myid").write_text(f"{number}\n")
            settings = _CONFIG.format(
                directory=directory, port=port, sync_limit=sync_limit, session_ms=session_s * 1000
            )
            (processes.folder / f"{server}.cfg").write_text(settings + quorum)

    def start(self, *servers: str) -> None:
        """Start these servers, and wait until each leads or follows."""
        for server in servers:
            self.launch(server)
        for server in servers:
            self._processes.await_ready(server, partial(self.has_mode, server, ""))

    def launch(self, server: str, unreachable: str | None = None) -> None:
        """Start a server without waiting. It can vote for the server `unreachable`, but cannot follow it."""
        main, options = "org.apache.zookeeper.server.quorum.QuorumPeerMain", ["-Dzookeeper.cnxTimeout=500"]
        settings = self._processes.folder / f"{server}.cfg"
        if unreachable is not None:
            text = settings.read_text().replace(f":{self._quorum_ports[unreachable]}:", f":{free_ports(1)[0]}:")
            settings = settings.with_suffix(".cut.cfg")
            settings.write_text(text)
        self._processes.start(server, java_command(self._class_path, main, str(settings), heap_mb=96, options=options))

    def has_mode(self, server: str, mode: str) -> bool:
        """Return whether the server is a "leader", a "follower", or with "" either."""
        try:
            with socket.create_connection(("127.0.0.1", self.client_ports[server]), timeout=2) as connection:
                connection.sendall(b"srvr")
                answer = b""
                while chunk := connection.recv(4096):
                    answer += chunk
        except OSError:
            return False
        return f"Mode: {mode}".encode() in answer


@contextmanager
def real_ensemble(servers: int) -> Iterator[str]:
    """Start that many servers from Debian's jars, and yield their connect string. They end with the block."""
    with Processes() as processes:
        ensemble = RealEnsemble(processes, servers, str(debian_class_path()))
        ensemble.start(*ensemble.servers)
        yield ensemble.connect_string
