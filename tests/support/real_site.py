"""Programs that make hosts in namespaces: they need a process of their own, for it does not come back from there."""

import subprocess
import sys
from pathlib import Path

#: What a program can use: a sandbox, a server that answers with its own address and can stand for Java, and a question.
_BEGINNING = """
import os, signal, socket, sys, time
from pathlib import Path
from fencepost.harness.real.hosts.host import await_all
from fencepost.harness.real.network.links import Links
from fencepost.harness.real.hosts.sandbox import Sandbox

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
    "What a client on the host is told by the other's server: its own address, or nothing."
    told = []
    def ask():
        try:
            with socket.create_connection((other.address, 7), timeout=1) as connection:
                told.append(connection.recv(100).decode())
        except OSError:
            told.append(None)
    host.start_thread(ask).join()
    return told[0]
"""


def start(program: str, temporary: Path) -> subprocess.Popen[str]:
    """Start a program that begins so; its temporary folder is the one given."""
    return subprocess.Popen(
        [sys.executable, "-c", _BEGINNING + program], text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
        env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "TMPDIR": str(temporary), "PYTHONPATH": ":".join(sys.path)})


def run(program: str, temporary: Path) -> str:
    """What the program prints; it must end well."""
    with start(program, temporary) as process:
        out, err = process.communicate()
    assert process.returncode == 0, err
    return out


def why_not() -> str | None:
    """Why there can be no hosts in namespaces here, in one line."""
    program = "from fencepost.harness.real.system import namespaces; " \
              "from fencepost.harness.real.network import switch; " \
              "print(switch.why_not() or namespaces.why_not() or '', end='')"
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)
    return f"hosts with links that can be cut cannot be made: {done.stdout}" if done.stdout else None
