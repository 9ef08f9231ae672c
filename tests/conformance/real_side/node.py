"""Real Kafka nodes on loopback. Their processes always end with the test."""

import random
import shutil
import socket
import subprocess
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from fencepost.harness.java.cache import locked
from fencepost.harness.java.distributions import java_command, kafka_artifacts
from real_side.processes import Processes

#: The releases that are compared: the one that the model follows, and the newest.
VERSIONS = ("4.0.0", "4.4.0")
#: The model's clean profile has no eligible leader replicas; they are the default from 4.1 on.
FORMAT = dict.fromkeys(("4.1.0", "4.4.0"), ("--feature", "eligible.leader.replicas.version=0"))
#: Any 16 bytes, in Kafka's base64.
CLUSTER_ID = "ZmVuY2Vwb3N0LXRlc3QhIQ"
#: Below the ports that the kernel hands out: it could give one of those to another program while a JVM starts.
_PORTS = iter(random.SystemRandom().sample(range(20_000, 32_768), 2_000))


def free_ports(count: int) -> list[int]:
    """Return ports on which nothing listens, and which no earlier call has returned."""
    ports: list[int] = []
    while len(ports) < count:
        port = next(_PORTS)
        with suppress(OSError), socket.create_server(("127.0.0.1", port)):
            ports.append(port)
    return ports


def java(
    version: str,
    main: str,
    *arguments: str,
    heap_mb: int = 256,
    options: tuple[str, ...] = (),
) -> list[str]:
    """Return the command line that runs a class of Kafka's. `options` are for the JVM."""
    return java_command(f"{kafka_artifacts(version)}/*", main, *arguments, heap_mb=heap_mb, options=options)


def format_storage(version: str, node_id: int, folder: Path, formatting: tuple[str, ...] | None = None) -> None:
    """Create a node's formatted log directory.

    formatting: arguments for kafka-storage, instead of the version's usual ones.
    Kafka formats one directory for each version, which is cached beside the jars. Nodes get copies with their own node
    and directory ids. Raises RuntimeError, with Kafka's output, if formatting fails.
    """
    words = FORMAT.get(version, ()) if formatting is None else formatting
    first = kafka_artifacts(version) / "_".join(("storage", *words))
    with locked(first.with_name("storage-lock")):
        if not first.exists():
            _format(version, first, words)
    shutil.copytree(first, folder)
    properties = folder / "meta.properties"
    lines = dict(line.split("=", 1) for line in properties.read_text().splitlines() if "=" in line)
    lines["node.id"] = str(node_id)
    lines["directory.id"] = urlsafe_b64encode(uuid.uuid4().bytes).decode().rstrip("=")
    write_properties(properties, lines)


def _format(version: str, folder: Path, words: tuple[str, ...]) -> None:
    unfinished, settings = folder.with_name("unfinished"), folder.with_name("format.properties")
    shutil.rmtree(unfinished, ignore_errors=True)
    write_properties(
        settings,
        {
            "process.roles": "controller",
            "node.id": "1",
            "controller.quorum.voters": "1@127.0.0.1:1",
            "listeners": "CONTROLLER://127.0.0.1:1",
            "controller.listener.names": "CONTROLLER",
            "log.dirs": str(unfinished),
        },
    )
    done = subprocess.run(
        java(version, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", str(settings), *words),
        capture_output=True,
        text=True,
    )
    if done.returncode:
        raise RuntimeError(f"the storage cannot be formatted:\n{done.stdout}{done.stderr}")
    unfinished.rename(folder)


def write_properties(file: Path, properties: dict[str, str]) -> None:
    """Write a Java properties file."""
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))


@contextmanager
def node(
    version: str,
    properties: dict[str, str],
    port: int,
    formatting: tuple[str, ...] | None = None,
) -> Iterator[int]:
    """Start a node, wait until it listens on `port`, and yield its process id. It ends with the block.

    formatting: see `format_storage`. Raises RuntimeError, with the end of Kafka's log, if the node does not start.
    """
    with Processes() as processes:
        settings, data = processes.folder / "server.properties", processes.folder / "data"
        format_storage(version, int(properties["node.id"]), data, formatting)
        write_properties(settings, {**properties, "log.dirs": str(data)})
        processes.start("kafka", java(version, "kafka.Kafka", str(settings)))
        processes.await_listener("kafka", port)
        (pid,) = processes.pids()
        yield pid
