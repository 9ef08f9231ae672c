"""How a program that knows nothing of Fencepost finds the servers of a run."""

import json
import os
import socket
import subprocess
import sys
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.dependencies.own_server import free_port
from fencepost.harness.tools.applications.deployment.addresses import read_address
from fencepost.harness.tools.applications.processes.complaints import Complaints
from fencepost.harness.tools.applications.processes.fixed_hosts import FixedHosts
from fencepost.harness.tools.applications.processes.socket_trap import Redirection, SocketTrap, can_trap
from fencepost.harness.tools.applications.results import load
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers
from fencepost.histories.errors import InputError

Exec = Callable[..., dict[str, Any]]
needs_library = pytest.mark.skipif(
    find_spec("fencepost.harness.tools.applications.processes._hosts") is None, reason="it needs Linux and a C compiler"
)
#: Writes one record. Its arguments are the address or a file with it, and URLs to get.
WRITER = """
import asyncio, os, sys, urllib.request
from aiokafka import AIOKafkaProducer

async def main(address, *urls):
    for url in urls:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url)
    async with AIOKafkaProducer(bootstrap_servers=open(address).read() if os.sep in address else address) as producer:
        await producer.send_and_wait("out", b"1")

asyncio.run(main(*sys.argv[1:]))
"""
DIALLER = """package main
import "net"
func main() { if _, e := net.Dial("tcp", "kafka.invalid:39092"); e != nil { panic(e) } }
"""


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Exec:
    pytest.importorskip("aiokafka")
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    Path("writer.py").write_text(WRITER)

    def result(command: str, keys: str = "", *options: str) -> dict[str, Any]:
        service = f"[service.a]\ncommand = {json.dumps(command)}\n{keys}"
        Path("fencepost.toml").write_text(f'controllers = 1\ntopic = "out"\n{service}')
        _, out, err = in_process(monkeypatch, capfd)("exec", "--json", *options)
        close_fork_servers()
        assert out, err
        return json.loads(out)

    return result


@pytest.mark.parametrize("clock", ["--skip-waits", "--virtual-time"])
def test_one_address_reaches_a_live_broker(run: Exec, clock: str) -> None:
    Path("down.json").write_text('[{"kind": "kill", "target": "node 1", "at": "0s", "remains": true}]')
    assert run("python writer.py {kafka_host}:{kafka_port}", "", clock, "--schedule", "down.json")["verdict"] == "valid"


def test_a_template_and_a_fixed_port_of_the_registry_follow_the_host(run: Exec) -> None:
    Path("address.in").write_text("{kafka}")
    with free_port() as port:
        host = "127.0.0.2" if sys.platform == "linux" else "127.0.0.1"
    command = f"python writer.py {{run_dir}}/own/0.txt http://{host}:{port}/subjects"
    options = "--host", host, "--schema-registry-port", str(port)
    assert run(command, 'templates = { "own/{instance}.txt" = "address.in" }', *options)["verdict"] == "valid"


@needs_library
@pytest.mark.parametrize("host", ["kafka.invalid", "localhost"])
def test_a_fixed_address_reaches_the_cluster(run: Exec, host: str) -> None:
    with free_port() as port:
        hosts = f'hosts = {{ "{host}:{port}" = "{{kafka}}", "registry.invalid:80" = "{{schema_registry}}" }}'
        assert run(f"python writer.py {host}:{port} http://registry.invalid/subjects", hosts)["verdict"] == "valid"


@needs_library
@pytest.mark.soak
@pytest.mark.needs("go")
def test_a_fixed_name_works_in_go(run: Exec) -> None:
    Path("main.go").write_text(DIALLER)
    subprocess.run(["go", "build", "main.go"], check=True)
    assert run("./main", 'hosts = { "kafka.invalid:39092" = "{kafka}" }')["application"]["failures"] == []


@needs_library
def test_a_fixed_port_of_a_program_becomes_that_of_its_instance() -> None:
    with free_port() as taken:
        with free_port() as own:
            hosts = FixedHosts([(f"localhost:{taken}", "{port}")], {"port": str(own)})
        code = f"import socket; print(*socket.create_server(('127.0.0.1', {taken})).getsockname())"
        said = subprocess.check_output([sys.executable, "-c", code], env=hosts.with_library(os.environ), text=True)
    assert said == f"127.0.0.1 {own}\n"


@needs_library
def test_each_fixed_port_of_a_program_gets_its_own() -> None:
    with free_port() as first, free_port() as second, free_port() as third:
        with free_port() as own:
            hosts = FixedHosts([(f"localhost:{port}", "{port}") for port in (first, second, third)], {"port": str(own)})
        code = f"""import socket
servers = [socket.create_server(('127.0.0.1', port)) for port in {first, second, third}]
print(*(server.getsockname()[1] for server in servers))"""
        ports = subprocess.check_output([sys.executable, "-c", code], env=hosts.with_library(os.environ)).split()
    assert (int(ports[0]), len(set(ports))) == (own, 3)


@pytest.mark.skipif(not can_trap(), reason="it needs seccomp")
def test_ports_move_without_a_preloaded_library() -> None:
    with free_port() as fixed, free_port() as refusing, socket.create_server(("127.0.0.1", 0)) as server:
        with free_port() as own:
            target = server.getsockname()
        moves = [
            Redirection(("127.0.0.1", fixed), ("127.0.0.1", own), is_own=True),
            Redirection(("127.0.0.1", refusing), target, is_own=False),
        ]
        code = f"""from socket import *
print(create_server(('127.0.0.1', {fixed})).getsockname()[1])
for port in {refusing}, {target[1]}: print(create_connection(('127.0.0.1', port)).getpeername()[1])"""
        with closing(SocketTrap(moves)) as trap:
            said = subprocess.check_output([*trap.launcher, sys.executable, "-c", code], pass_fds=[trap.descriptor])
    assert list(map(int, said.split())) == [own, target[1], target[1]]


@needs_library
@pytest.mark.soak
@pytest.mark.needs("go")
@pytest.mark.skipif(not can_trap(), reason="it needs seccomp")
def test_localhost_and_a_fixed_port_work_in_go(run: Exec) -> None:
    with free_port() as own, free_port() as broker:
        listen = f'func init() {{ if _, e := net.Listen("tcp", "localhost:{own}"); e != nil {{ panic(e) }} }}'
        Path("main.go").write_text(DIALLER.replace("kafka.invalid:39092", f"localhost:{broker}") + listen)
        subprocess.run(["go", "build", "main.go"], check=True)
        hosts = f'hosts = {{ "localhost:{own}" = "{{port}}", "localhost:{broker}" = "{{kafka}}" }}'
        assert run("./main", hosts)["application"]["failures"] == []


def test_a_program_is_told_what_it_tried(run: Exec) -> None:
    with free_port() as port:
        told = run(f"python writer.py localhost:{port}")["application"]["not_connected"]
    assert f'add hosts = {{ "localhost:{port}" = "{{kafka}}" }} to [service.a]' in told


def test_an_error_is_shown_although_braces_follow_it() -> None:
    lines = ["Error: connect ECONNREFUSED kafka:9092", "    at x (net.js:1234)", "  code: 'ECONNREFUSED'", "  }", "}"]
    complaints = Complaints()
    complaints.read("\n".join(lines))
    assert (complaints.with_last_error(lines[-2:]), complaints.addresses) == (lines[:1], [("kafka", 9092)])


@pytest.mark.parametrize(
    ("text", "port", "proxied"),
    [
        ("port=7 host=db password='s3cr t' user=u", 7, "host=p port=1 password='s3cr t' user=u"),
        ("password=s3cr host=db", 5432, "password=s3cr host=p port=1"),
        ("Host=db;Password=s3cr;Port=7", 7, "Host=p;Port=1;Password=s3cr"),
        ("Pwd=s3cr;Server=tcp:db,7;Database=d", 7, "Pwd=s3cr;Server=tcp:p,1;Database=d"),
        ("u:s3cr@tcp(db)/shop?x=1", 3306, "u:s3cr@tcp(p:1)/shop?x=1"),
        ("jdbc:oracle:thin:u/s3cr@//db:7/xe", 7, "jdbc:oracle:thin:u/s3cr@//p:1/xe"),
        ("jdbc:oracle:thin:u/s3cr@db:7:xe", 7, "jdbc:oracle:thin:u/s3cr@p:1:xe"),
        ("u/s3cr@(ADDRESS=(HOST=db)(PORT=7))", 7, "u/s3cr@(ADDRESS=(HOST=p)(PORT=1))"),
        ("db:7,password=s3cr,ssl=False", 7, "p:1,password=s3cr,ssl=False"),
    ],
)
def test_a_drivers_address_keeps_its_form(text: str, port: int, proxied: str) -> None:
    address = read_address(text)
    assert (address.host, address.port, replace(address, host="p", port=1).whole) == ("db", port, proxied)
    assert {"s3cr", "s3cr t"} & set(address.secrets)


@pytest.mark.parametrize("text", ["mongodb+srv://db/shop", "Server=db;Database=d", "host=a,b port=1"])
def test_an_address_that_no_proxy_can_stand_for_is_refused(text: str) -> None:
    with pytest.raises(InputError):
        read_address(text)


@pytest.mark.needs("redis")
def test_redis_starts_with_its_script_behind_a_fixed_port(tmp_path: Path) -> None:
    (tmp_path / "keys").write_text("SET stock 41\n")
    with free_port() as port:
        cache = {"server": "redis", "script": str(tmp_path / "keys"), "proxy-port": port}
    with (
        LiveCluster(brokers=1, controllers=1, dependencies={"cache": cache}),
        socket.create_connection(("127.0.0.1", port)) as connection,
    ):
        connection.sendall(b"INCR stock\r\n")
        assert connection.recv(9) == b":42\r\n"
