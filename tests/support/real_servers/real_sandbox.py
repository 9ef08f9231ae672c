"""Runs programs that use a `Sandbox`. Each needs its own process, because a process cannot leave its namespaces."""

import subprocess
import sys
from pathlib import Path

#: The prelude of every program: imports, a server that returns its client's address, and a client for it.
_PRELUDE = """
import os, signal, socket, sys, time
from pathlib import Path
from fencepost.harness.tools.real_time.hosts.host import await_all
from fencepost.harness.engines.servers.links import Links
from fencepost.harness.tools.real_time.hosts.sandbox import Sandbox

SERVER = [sys.executable, "-c", '''
import socket
server = socket.create_server(("0.0.0.0", 7))
print("serves", flush=True)
while True:
    connection, (address, _) = server.accept()
    connection.sendall(address.encode())
    connection.close()
''']

def asked(host, other):
    "Connect from the host to the other's server. Return the address that it reports, or None."
    answers = []
    def ask():
        try:
            with socket.create_connection((other.address, 7), timeout=1) as connection:
                answers.append(connection.recv(100).decode())
        except OSError:
            answers.append(None)
    host.start_thread(ask).join()
    return answers[0]
"""


def start(program: str, temporary: Path) -> subprocess.Popen[str]:
    """Start the program after the prelude, with the given temporary folder."""
    return subprocess.Popen(
        [sys.executable, "-c", _PRELUDE + program],
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "TMPDIR": str(temporary), "PYTHONPATH": ":".join(sys.path)},
    )


def run(program: str, temporary: Path) -> str:
    """Run the program, which must succeed, and return its output."""
    with start(program, temporary) as process:
        out, err = process.communicate()
    assert process.returncode == 0, err
    return out


def why_not() -> str | None:
    """Return why a sandbox cannot have namespaces here, in one line, or None."""
    program = (
        "from fencepost.harness.tools.real_time.hosts import namespaces; "
        "from fencepost.harness.tools.real_time.network import switch; "
        "print(switch.why_not() or namespaces.why_not() or '', end='')"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    return f"the sandbox has no network: {done.stdout}" if done.stdout else None
