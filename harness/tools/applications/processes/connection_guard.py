"""Keeps the services that `--init` starts away from servers outside the run, such as a developer's own database.

A `SocketTrap` asks the guard before each bind and connect of a service. A connection by TCP or to a Unix socket is
refused and recorded, unless a process of the run listens there, the user has named the address, or it is one of the
system's own sockets for logs and lookups.

This prevents accidents. It is no sandbox: a program that wants to get out can.
"""

import contextlib
import os
import re
import socket
import sys
from collections.abc import Iterable

from fencepost.harness.runtime.process_table import PROC, with_descendants
from fencepost.harness.tools.applications.processes.complaints import DATABASE_PORTS, KAFKA_PORT
from fencepost.harness.tools.applications.processes.listeners import Ip, ip_of, tcp_links_at, unix_links_at
from fencepost.harness.tools.applications.processes.socket_holders import open_files
from fencepost.harness.tools.applications.processes.socket_trap import SocketCall

#: The resolved paths through which the C library logs, and looks up hosts and users.
_SYSTEM_SOCKET = re.compile(
    r"/dev/log|/var/lib/sss/pipes/nss|(?:/var)?/run/(?:nscd/socket|nslcd/socket|avahi-daemon/socket"
    r"|(?:samba/)?winbindd/pipe|systemd/(?:notify|(?:journal|resolve|userdb)/[^/]+))"
)
#: The start of the command line of a tool that downloads libraries, and runs the service in another process.
_BUILD_TOOL = re.compile(
    r"(?:\S*(?:python[\d.]*|node|ruby|php|sh) (?:-m )?)?(?:\S*/)?"
    r"(?:go|cargo|rustup|git(?:-remote-https?)?|npm|npx|p?npm[\w-]*\.c?js|pnpm|yarn(?:\.js)?|corepack|pip[\d.]*|uvx?|poetry"
    r"|pipenv|pdm|composer|mvnw?|gradle|bundle install|bun install|dotnet (?:restore|build|run|publish)) "
    r"|\S*java .*(?:classworlds\.launcher\.Launcher|MavenWrapperMain|GradleDaemon) (?!.*(?:exec:java|jetty:run))"
)
_GRADLE_WRAPPER = re.compile(r"\S*java .*gradle-wrapper\.jar")
_DNS_PORT, _HTTPS_PORT = 53, 443
_LOCALHOST = {4: ip_of("127.0.0.1"), 6: ip_of("::1")}
_MOST_RECORDED = 100


def is_usual_port(port: int) -> bool:
    """Return whether Kafka or a database usually has this port."""
    return port in DATABASE_PORTS or KAFKA_PORT.fullmatch(str(port)) is not None


class ConnectionGuard:
    """Decides about the connections of all services. Create it before the servers of their runs. Any thread may ask.

    named: what the user has allowed, as `HOST:PORT` or as the path of a Unix socket.
    """

    def __init__(self, named: Iterable[str]) -> None:
        self.named = frozenset(named)
        #: Each service and address, in the order of their first refusal.
        self._refused: dict[tuple[str, str], None] = {}
        self._older_links = open_files(with_descendants([os.getpid()]))
        self._links_of_run: set[str] = set()

    def refused(self, service: str) -> list[str]:
        """Return the addresses that a service has tried in vain."""
        return [address for name, address in list(self._refused) if name == service]

    def forget_refusals(self) -> None:
        self._refused.clear()

    def permits(self, service: str, call: SocketCall) -> bool:
        """Return whether a call of a service may go on. Raises OSError if its process cannot be inspected."""
        descriptor = f"{PROC}/{call.thread}/fd/{call.descriptor}"
        if call.is_bind:  # a daemon leaves our tree of processes, so note its socket while that is known
            self._links_of_run.add(os.readlink(descriptor))
            return True
        family = int.from_bytes(call.address[:2], sys.byteorder)
        if family == socket.AF_UNIX:
            address = _path_in(call)
            is_permitted = self._permits_path(address)
        elif family in (socket.AF_INET, socket.AF_INET6) and b"TCP" in os.getxattr(descriptor, "system.sockprotoname"):
            ip = ip_of(call.address[4:8] if family == socket.AF_INET else call.address[8:24])
            ip = _LOCALHOST[ip.version] if ip.is_unspecified else ip
            port = int.from_bytes(call.address[2:4])
            address = f"{_host_of(ip)}:{port}"
            is_permitted = port == _DNS_PORT or self.permits_address(ip, port) or _is_download(call.thread, port)
        else:
            return True
        if is_permitted:  # another service may have begun to listen, or `localhost` has a second address
            self._refused.pop((service, address), None)
        elif len(self._refused) < _MOST_RECORDED:
            self._refused[service, address] = None
        return is_permitted

    def permits_address(self, ip: Ip, port: int) -> bool:
        """Return whether a process of the run listens at a TCP address, or the user has named it."""
        if self._are_of_run(tcp_links_at(ip, port)):
            return True
        for host in (named.rpartition(":")[0] for named in self.named if named.endswith(f":{port}")):
            with contextlib.suppress(OSError, ValueError):
                resolved = socket.getaddrinfo(host.strip("[]"), port, type=socket.SOCK_STREAM)
                if _host_of(ip) in (_host_of(ip_of(str(address[0]))) for *_, address in resolved):
                    return True
        return False

    def _permits_path(self, path: str) -> bool:
        if path in self.named or path in map(os.path.realpath, self.named):
            return True
        return _SYSTEM_SOCKET.fullmatch(path) is not None or self._are_of_run(unix_links_at(path))

    def _are_of_run(self, links: set[str]) -> bool:
        if not links <= self._links_of_run:
            self._links_of_run.update(open_files(with_descendants([os.getpid()])) - self._older_links)
        return bool(links) and links <= self._links_of_run


def _host_of(ip: Ip) -> str:
    if ip in _LOCALHOST.values():
        return "localhost"
    return str(ip) if ip.version == 4 else f"[{ip}]"


def _path_in(call: SocketCall) -> str:
    """Return the resolved path of a Unix socket, or `@NAME` for one without a file."""
    path, _, rest = os.fsdecode(call.address[2:]).partition("\0")
    return os.path.realpath(PROC / f"{call.thread}/cwd" / path) if path else "@" + rest.partition("\0")[0]


def _is_download(thread: int, port: int) -> bool:
    """Whether a build tool is connecting, as under `go run .` or `mvn spring-boot:run`."""
    line = os.fsdecode((PROC / f"{thread}/cmdline").read_bytes()).replace("\0", " ")
    if _GRADLE_WRAPPER.match(line):  # a daemon from an earlier build would start the service without the guard
        return port == _HTTPS_PORT
    # A plugin can run the service inside the tool's own process.
    return _BUILD_TOOL.match(line) is not None and not is_usual_port(port)
