"""Real Kafka nodes on loopback: processes that always end with the test."""

import shutil
import socket
import subprocess
import sys
import tempfile
import time
import uuid
from base64 import urlsafe_b64encode
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fencepost.harness.real.java.distributions import java_command, kafka_artifacts, locked

#: What is held against the model: the release it follows, and the one after it.
VERSIONS = ("4.0.0", "4.1.0")
#: The model's clean profile has no eligible leader replicas; they are the default from 4.1 on.
FORMAT = {"4.1.0": ("--feature", "eligible.leader.replicas.version=0")}
#: Longer than anything takes on a machine that is busy with something else.
START_S = 180.0
_LAST_LINES = 20
#: Java ends when it likes, or when nobody holds the other end of the guardian's standard input any more: when the test
#: is done with it or has died, however it died. Then the folder goes, too.
GUARDIAN = Path(__file__).with_name("guardian.py")


def free_ports(count: int) -> list[int]:
    """Ports that nobody listens on."""
    sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [opened.getsockname()[1] for opened in sockets]
    for opened in sockets:
        opened.close()
    return ports


def java(
    version: str, main: str, *arguments: str, heap_mb: int = 256, options: tuple[str, ...] = (),
) -> list[str]:
    """The command line that runs a class of Kafka's; `options` are Java's own."""
    return java_command(f"{kafka_artifacts(version)}/*", main, *arguments, heap_mb=heap_mb, options=options)


def format_storage(version: str, node_id: int, folder: Path, formatting: tuple[str, ...] | None = None) -> None:
    """Make a folder the formatted storage of a node.

    formatting: what Kafka is told when it formats, instead of what is usual for the version.
    Kafka formats one for each version and keeps it beside the artifacts; the others differ in the node's and the
    folder's ids. Raises RuntimeError, with what Kafka said, if it does not.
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
    write_properties(settings, {
        "process.roles": "controller", "node.id": "1", "controller.quorum.voters": "1@127.0.0.1:1",
        "listeners": "CONTROLLER://127.0.0.1:1", "controller.listener.names": "CONTROLLER",
        "log.dirs": str(unfinished)})
    done = subprocess.run(
        java(version, "kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", str(settings), *words),
        capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"the storage cannot be formatted:\n{done.stdout}{done.stderr}")
    unfinished.rename(folder)


def write_properties(file: Path, properties: dict[str, str]) -> None:
    """Write them as Java reads them."""
    file.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))


@contextmanager
def node(
    version: str, properties: dict[str, str], port: int, formatting: tuple[str, ...] | None = None,
) -> Iterator[subprocess.Popen[bytes]]:
    """A node that listens on `port`, in a folder of its own under the system's for temporary files.

    formatting: see `format_storage`.
    Process and folder are gone at the end, whatever happens. Raises RuntimeError, with what Kafka said last, if it does
    not start.
    """
    folder = Path(tempfile.mkdtemp(prefix="fencepost-kafka-"))
    settings, log = folder / "server.properties", folder / "kafka.log"
    try:
        format_storage(version, int(properties["node.id"]), folder / "data", formatting)
        write_properties(settings, {**properties, "log.dirs": str(folder / "data")})
        with log.open("wb") as output:
            process = subprocess.Popen(
                [sys.executable, str(GUARDIAN), str(folder), *java(version, "kafka.Kafka", str(settings))],
                stdin=subprocess.PIPE, stdout=output, stderr=output, start_new_session=True)
        try:
            _wait_for(port, process, log)
            yield process
        finally:
            assert process.stdin is not None
            process.stdin.close()
            process.wait()
    finally:
        shutil.rmtree(folder, ignore_errors=True)


#: Any 16 bytes in Kafka's base 64 do.
CLUSTER_ID = "ZmVuY2Vwb3N0LXRlc3QhIQ"


def _wait_for(port: int, process: subprocess.Popen[bytes], log: Path) -> None:
    deadline_s = time.monotonic() + START_S
    while process.poll() is None and time.monotonic() < deadline_s:
        try:
            socket.create_connection(("127.0.0.1", port), 1).close()
            return
        except OSError:
            time.sleep(0.05)
    said = log.read_text(errors="replace").splitlines()[-_LAST_LINES:]
    why = "still runs" if process.returncode is None else f"ended with {process.returncode}"
    raise RuntimeError("\n".join([f"Kafka does not listen on port {port} and {why}; it said:", *said]))
