"""Leads an address that is fixed in a program, such as `kafka:9092`, to a server of the run. It needs Linux.

A preloaded library resolves each name to an address of loopback that only this instance has, and redirects the
connections. Go calls the kernel itself. So that address also listens and forwards, and a Go program gets an /etc/hosts
of its own in a user namespace, or else libc's resolver. Its addresses without a name need a `SocketTrap`.
"""

import contextlib
import re
import secrets
import socket
import subprocess
import threading
from collections.abc import Mapping, Sequence
from functools import cache
from importlib.util import find_spec
from os import environ
from pathlib import Path
from tempfile import NamedTemporaryFile

from fencepost.harness.tools.applications.processes.socket_trap import Redirection, can_trap
from fencepost.harness.wire.server import LOOPBACK
from fencepost.histories.errors import InputError

MOST_HOSTS = 64
_IN_NAMESPACE = ("unshare", "--map-root-user", "--mount", "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"')
_READ_BYTES = 1 << 16
_LIBRARY = "fencepost.harness.tools.applications.processes._hosts"


def can_redirect() -> bool:
    """Return whether the C library that redirects a program's hard-coded addresses is installed."""
    return find_spec(_LIBRARY) is not None


class FixedHosts:
    """Redirects the hard-coded addresses of one instance, such as `kafka:9092`. Close it. Raises InputError.

    hosts: `HOST:PORT`, and the placeholder of a server; or `{port}` if the program itself listens there.
    values: those of the instance's placeholders.
    """

    def __init__(self, hosts: Sequence[tuple[str, str]], values: Mapping[str, str]) -> None:
        if (library := find_spec(_LIBRARY)) is None:
            raise InputError("hosts: it needs Linux, and a C compiler when Fencepost is installed; use port instead")
        targets = _targets(hosts, values)
        self._library, self._closing, self._rules = library.origin, contextlib.ExitStack(), list[str]()
        self._ips: dict[str, str] = {}
        self._unnamed: list[Redirection] = []
        #: Each name has its own listener, so a program that passes libc by reaches no other server.
        self._is_forwarded = True
        for address, (new_ip, new_port) in targets.items():
            name, _, port = address.partition(":")
            if dict(hosts)[address] == "{port}":
                name, ip = "+", LOOPBACK
            elif name == "localhost" or re.fullmatch(r"[\d.]+", name):
                name, ip = "-", name.replace("localhost", LOOPBACK)
            else:
                ip = self._ips.setdefault(name, "127." + ".".join(str(2 + secrets.randbelow(250)) for _ in range(3)))
                self._forward((ip, int(port)), (new_ip, new_port))
            if name not in self._ips:
                self._unnamed.append(Redirection((ip, int(port)), (new_ip, new_port), is_own=name == "+"))
            self._rules.append(f"{name} {ip} {port} {new_ip} {new_port}")

    def close(self) -> None:
        self._closing.close()

    def with_library(self, variables: Mapping[str, str]) -> dict[str, str]:
        """Return these environment variables, and those that preload the library which redirects addresses."""
        known = {**environ, **variables}
        redirecting = {
            "FENCEPOST_HOSTS": " ".join(self._rules),
            "LD_PRELOAD": ":".join(filter(None, (self._library, known.get("LD_PRELOAD")))),
        }
        if self._ips and self._is_forwarded:
            redirecting["GODEBUG"] = ",".join(filter(None, (known.get("GODEBUG"), "netdns=cgo")))
        return {**variables, **redirecting}

    @property
    def redirections(self) -> list[Redirection]:
        """The addresses that a `SocketTrap` must move for a Go program; none if the system forbids that."""
        return self._unnamed if self._unnamed and can_trap() else []

    def launcher(self) -> list[str]:
        """Return the command prefix that gives a Go program its own /etc/hosts; empty if the system forbids that."""
        if not (self._ips and self._is_forwarded and _has_namespaces()):
            return []
        file = self._closing.enter_context(NamedTemporaryFile("w", prefix="fencepost-hosts-"))  # noqa: SIM115
        others = [
            line for line in Path("/etc/hosts").read_text().splitlines() if self._ips.keys().isdisjoint(line.split())
        ]
        print(*(f"{ip} {name}" for name, ip in self._ips.items()), *others, sep="\n", file=file, flush=True)
        return [*_IN_NAMESPACE, file.name]

    def _forward(self, address: tuple[str, int], target: tuple[str, int]) -> None:
        try:
            listener = self._closing.enter_context(socket.create_server(address))
        except OSError:  # another server has that port on all addresses
            self._is_forwarded = False
            return
        self._closing.callback(listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=_accept, args=(listener, target), name="fencepost hosts", daemon=True).start()


def _targets(hosts: Sequence[tuple[str, str]], values: Mapping[str, str]) -> dict[str, tuple[str, int]]:
    """Return the host and the port to which each hard-coded address is redirected.

    The first port on which the program listens moves to the instance's `{port}`, and each other to a free one.
    """
    targets = {address: _target(placeholder, values) for address, placeholder in hosts}
    moved: dict[str, tuple[str, int]] = {}
    with contextlib.ExitStack() as held:
        for address in [address for address, placeholder in hosts if placeholder == "{port}"]:
            port = address.partition(":")[2]
            if moved and port not in moved:
                moved[port] = held.enter_context(socket.create_server((LOOPBACK, 0))).getsockname()
            targets[address] = moved.setdefault(port, targets[address])
    return targets


def _target(placeholder: str, values: Mapping[str, str]) -> tuple[str, int]:
    name = placeholder.strip("{}")
    if name == "port" and name in values:
        return LOOPBACK, int(values[name])
    url = re.fullmatch(r"http://([\w.-]+):(\d+)(?:/|/token)?", values.get(name, ""))
    host, port = url.groups() if url else (values.get(f"{name}_host"), values.get(f"{name}_port"))
    with contextlib.suppress(OSError):
        if host and port:
            return socket.gethostbyname(host), int(port)
    raise InputError(
        f"hosts: {placeholder} is no server with IPv4; write {{kafka}}, {{schema_registry}} or a dependency"
    )


@cache
def _has_namespaces() -> bool:
    with contextlib.suppress(OSError):
        return subprocess.run([*_IN_NAMESPACE, "/etc/hosts", "true"], capture_output=True).returncode == 0
    return False


def _accept(listener: socket.socket, target: tuple[str, int]) -> None:
    with contextlib.suppress(OSError):
        while True:
            threading.Thread(target=_serve, args=(listener.accept()[0], target), daemon=True).start()


def _serve(client: socket.socket, target: tuple[str, int]) -> None:
    with client, contextlib.suppress(OSError), socket.create_connection(target) as server:
        answers = threading.Thread(target=_copy, args=(server, client), daemon=True)
        answers.start()
        _copy(client, server)
        answers.join()


def _copy(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(_READ_BYTES):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
