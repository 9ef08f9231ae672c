"""`exec --init` keeps services from servers outside the run. Each address here is a socket of the test itself."""

import json
import re
import select
import shlex
import socket
import subprocess
import sys
import tomllib
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.applications.deployment.description import Service
from fencepost.harness.tools.applications.discovery import isolation
from fencepost.harness.tools.applications.processes import connection_guard
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.complaints import DATABASE_PORTS
from fencepost.harness.tools.applications.processes.connection_guard import ConnectionGuard
from fencepost.harness.tools.applications.processes.fixed_hosts import can_redirect
from fencepost.harness.tools.applications.processes.socket_trap import SocketTrap, can_trap

pytestmark = pytest.mark.skipif(not can_trap(), reason="it needs seccomp")
SMALL = ("exec", "--init", "--brokers=1", "--controllers=1")


@pytest.fixture
def fencepost(monkeypatch, capfd):
    return in_process(monkeypatch, capfd)


@pytest.fixture(autouse=True)
def outsider(monkeypatch, tmp_path):
    """Stands for a developer's running server."""
    monkeypatch.chdir(tmp_path)
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


def was_reached(server):
    return bool(select.select([server], [], [], 0)[0])


def client(address, socket_arguments="", name="app.py"):
    """Return a command that connects once, and says nothing about it."""
    Path(name).write_text(f"from socket import *\nsocket({socket_arguments}).connect_ex({address!r})")
    return [sys.executable, "-S", name]


def refused_of(command, guard):
    with closing(SocketTrap([], partial(guard.permits, "app"))) as trap:
        subprocess.run([*trap.launcher, *command], pass_fds=[trap.descriptor], check=True)
    return guard.refused("app")


def test_a_server_outside_the_run_is_reached_only_if_it_is_named(outsider):
    address = f"localhost:{outsider.getsockname()[1]}"
    command = ["env", "-i", *client(outsider.getsockname())]
    assert refused_of(command, ConnectionGuard([])) == [address]
    assert not was_reached(outsider)
    assert refused_of(command, ConnectionGuard([address])) == []
    assert was_reached(outsider)


def test_a_server_of_the_run_is_reached_but_not_another_with_its_port(outsider):
    guard = ConnectionGuard([])
    with socket.create_server(("127.0.0.2", outsider.getsockname()[1])) as of_run:
        assert refused_of(client(of_run.getsockname()), guard) == []
        assert was_reached(of_run)
        assert refused_of(client(outsider.getsockname()), guard)


@pytest.mark.parametrize("name", [".s.PGSQL.5432", "shop:europe:main", "log"])
def test_a_unix_socket_outside_the_run_is_refused(name):
    with socket.create_server(name, family=socket.AF_UNIX) as server:
        assert refused_of(client(name, "AF_UNIX"), ConnectionGuard([]))
        assert not was_reached(server)
        assert refused_of(client(name, "AF_UNIX"), ConnectionGuard([f"./{name}"])) == []


@pytest.mark.parametrize("kind", [socket.SOCK_STREAM, socket.SOCK_DGRAM])
def test_a_unix_socket_of_the_run_is_reached(kind):
    guard = ConnectionGuard([])
    with socket.socket(socket.AF_UNIX, kind) as server:
        server.bind("of-the-run")
        if kind == socket.SOCK_STREAM:
            server.listen()
        assert refused_of(client("of-the-run", f"AF_UNIX, {kind.name}"), guard) == []


def test_a_unix_socket_of_the_system_is_reached(monkeypatch):
    monkeypatch.setattr(connection_guard, "_SYSTEM_SOCKET", re.compile(re.escape(str(Path("names").resolve()))))
    with socket.create_server("names", family=socket.AF_UNIX) as server:
        assert refused_of(client("names", "AF_UNIX"), ConnectionGuard([])) == []
        assert was_reached(server)


def test_udp_and_a_build_tool_are_not_restricted(outsider):
    with socket.socket(type=socket.SOCK_DGRAM) as metrics:
        metrics.bind(("127.0.0.1", 0))
        assert refused_of(client(metrics.getsockname(), "type=SOCK_DGRAM"), ConnectionGuard([])) == []
    client(outsider.getsockname(), name="poetry")
    assert refused_of([sys.executable, "poetry", "install"], ConnectionGuard([])) == []
    assert was_reached(outsider)


def test_the_result_has_the_line_that_allows_an_address(fencepost, outsider):
    command = client(outsider.getsockname())
    [line] = [line for line in fencepost(*SMALL, *command)[1].splitlines() if "allow-address =" in line]
    assert not was_reached(outsider)
    Path("fencepost.toml").write_text(f"{line}\ncommand = {json.dumps(command)}")
    fencepost(*SMALL)
    assert was_reached(outsider)


def test_the_setup_is_not_restricted_but_the_producer_is(fencepost, outsider):
    line = shlex.join(client(outsider.getsockname()))
    assert json.loads(fencepost(*SMALL, "--json", "--producer", line, "true")[1])["refused"]
    assert not was_reached(outsider)
    fencepost(*SMALL, "--setup", line, "true")
    assert was_reached(outsider)


@pytest.mark.skipif(not can_redirect(), reason="it needs the library of hosts")
def test_an_address_is_learnt_although_no_error_names_it(fencepost, outsider, monkeypatch):
    port = outsider.getsockname()[1]
    monkeypatch.setitem(DATABASE_PORTS, port, "postgresql")
    assert fencepost(*SMALL, *client(outsider.getsockname()))[0] == 2
    written = tomllib.loads(Path("fencepost.toml").read_text())
    assert written["service"]["app"]["hosts"] == {f"localhost:{port}": "{postgresql}"}
    assert not was_reached(outsider)


def test_without_the_guard_init_starts_nothing_unasked(fencepost, monkeypatch):
    monkeypatch.setattr(isolation, "can_trap", lambda: False)
    code, out, err = fencepost(*SMALL, "--json", "touch", "started")
    assert code == 2
    assert "--allow-address all" in out
    assert "cannot keep" in err
    assert not Path("started").exists()
    fencepost(*SMALL, "--allow-address=all", "touch", "started")
    assert Path("started").exists()


@pytest.mark.parametrize(
    ("line", "is_guarded"),
    [("docker run app", False), ("sh -c 'cd a && sudo ./app'", False), ("app --profile docker -v", True)],
)
def test_a_container_cannot_be_guarded(line, is_guarded):
    assert (isolation.why_unguarded(Service(Command(shlex.split(line)))) is None) == is_guarded
