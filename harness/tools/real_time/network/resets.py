"""Resets the connections between two hosts with `ss --kill`, if the kernel supports it."""

import shutil
import socket
import subprocess

from fencepost.harness.tools.real_time.network.switch import SwitchPort


def reset(one: SwitchPort, other: SwitchPort) -> None:
    """Reset every connection from one host to the other. Both ends get an error."""
    with one.entered():
        _kill(other.address)


def why_not() -> str | None:
    """Return why connections cannot be reset here, or None. It tries with a local connection."""
    if shutil.which("ss") is None:
        return "connections cannot be reset, because ss (iproute2) was not found"
    with socket.create_server(("127.0.0.2", 0)) as server, socket.create_connection(server.getsockname()) as client:
        _kill("127.0.0.2")
        client.settimeout(0.2)
        try:
            client.recv(1)
        except TimeoutError:
            return "connections cannot be reset, because the kernel lacks INET_DIAG_DESTROY"
        except OSError:
            pass
    return None


def _kill(address: str) -> None:
    subprocess.run(["ss", "--kill", "--numeric", "--tcp", "dst", address], capture_output=True, timeout=60)
