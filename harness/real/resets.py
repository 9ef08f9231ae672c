"""Breaking the connections between two hosts, as `ss --kill` does where the kernel can."""

import shutil
import socket
import subprocess

from fencepost.harness.real.network import Endpoint


def reset(one: Endpoint, other: Endpoint) -> None:
    """Break every connection from one host to the other; both ends are told."""
    with one.entered():
        _kill(other.address)


def why_not() -> str | None:
    """Why connections cannot be broken here, or None; tried with one of our own."""
    if shutil.which("ss") is None:
        return "connections cannot be broken, for there is no ss (iproute2)"
    with socket.create_server(("127.0.0.2", 0)) as server, socket.create_connection(server.getsockname()) as client:
        _kill("127.0.0.2")
        client.settimeout(0.2)
        try:
            client.recv(1)
        except TimeoutError:
            return "connections cannot be broken, for the kernel does not do it (INET_DIAG_DESTROY)"
        except OSError:
            pass
    return None


def _kill(address: str) -> None:
    subprocess.run(["ss", "--kill", "--numeric", "--tcp", "dst", address], capture_output=True, timeout=60)
