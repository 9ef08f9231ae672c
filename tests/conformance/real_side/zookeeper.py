"""A real ZooKeeper ensemble on loopback, from Debian's jars. Its processes always end with the test."""

import importlib.util
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from fencepost.harness.real.java.distributions import debian_class_path, java_command
from fencepost.histories.errors import InputError
from real_side.node import free_ports
from real_side.processes import Processes

_CONFIG = """\
tickTime=500
initLimit=10
syncLimit=4
standaloneEnabled=false
reconfigEnabled=false
admin.enableServer=false
4lw.commands.whitelist=*
maxClientCnxns=0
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


@contextmanager
def real_ensemble(servers: int) -> Iterator[str]:
    """Start servers 1..n, wait until each leads or follows, and yield their connect string. They end with the block."""
    ports = free_ports(3 * servers)
    client_ports = dict(enumerate(ports[:servers], start=1))
    quorum = "".join(
        f"server.{index + 1}=127.0.0.1:{ports[servers + index]}:{ports[2 * servers + index]}\n"
        for index in range(servers)
    )
    with Processes() as processes:
        for server, port in client_ports.items():
            directory, config = processes.folder / str(server), processes.folder / f"{server}.cfg"
            directory.mkdir()
            (directory / "myid").write_text(f"{server}\n")
            config.write_text(_CONFIG.format(directory=directory, port=port) + quorum)
            processes.start(
                str(server),
                java_command(
                    str(debian_class_path()),
                    "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                    str(config),
                    heap_mb=96,
                    options=["-Dzookeeper.cnxTimeout=500"],
                ),
            )
        for server, port in client_ports.items():
            processes.await_ready(str(server), partial(_serves, port))
        yield ",".join(f"127.0.0.1:{port}" for port in client_ports.values())


def _serves(port: int) -> bool:
    try:
        with socket.create_connection(("127.0.0.1", port), timeout=2) as connection:
            connection.sendall(b"srvr")
            answer = b""
            while chunk := connection.recv(4096):
                answer += chunk
    except OSError:
        return False
    return b"Mode: " in answer
