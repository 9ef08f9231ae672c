"""A fault for an instance must hit its Kafka client. The program here is a bare socket, without an id."""

import socket
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from fencepost.harness.runtime import process_table
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.processes import socket_holders

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="the launchers and the lookups are Linux's")

#: It sends ApiVersions, and notes each start. `busy` keeps sending, `late` connects when the file `go` exists.
CLIENT = """
import os, signal, socket, sys, time
if "deaf" in sys.argv:
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
if "tied" in sys.argv:
    import ctypes
    ctypes.CDLL(None).prctl(1, signal.SIGKILL)
while "late" in sys.argv and not os.path.exists("go"):
    time.sleep(0.01)
host, port = os.environ["KAFKA_BOOTSTRAP_SERVERS"].split(",")[0].split(":")
request = bytes.fromhex("0000000b0012000000000001000178")
connection = socket.create_connection((host, int(port)))
connection.sendall(request)
connection.recv(9999)
with open("starts", "a") as file:
    file.write("x")
for _ in range(3000):
    time.sleep(0.02)
    if "busy" in sys.argv:
        connection.sendall(request)
"""
#: Like `docker run`, it passes on only SIGTERM. With `careless` it exits instead.
LAUNCHER = """
import signal, subprocess, sys
child = subprocess.Popen(sys.argv[1:], start_new_session=True)
if "careless" not in sys.argv:
    signal.signal(signal.SIGTERM, lambda *_: child.terminate())
child.wait()
"""
API_VERSIONS = bytes.fromhex("0000000b0012000000000001000178")
DIRECT = [sys.executable, "-S", "-c", CLIENT]
LAUNCHED = [sys.executable, "-S", "-c", LAUNCHER, *DIRECT]
IN_SHELL = ["sh", "-c", '"$@"; true', "sh", *DIRECT]
SURVIVED, OUTSIDE = "its connection stayed open", "outside the command's process group"
soak = pytest.mark.soak


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def wait_for(is_done: Callable[[], object]) -> None:
    deadline_s = time.monotonic() + 30
    while not is_done():
        assert time.monotonic() < deadline_s
        time.sleep(0.01)


def wait_for_starts(number: int) -> None:
    wait_for(lambda: Path("starts").exists() and Path("starts").stat().st_size >= number)


@contextmanager
def running(command: list[str], instances: int = 1) -> Iterator[LiveCluster]:
    with LiveCluster("orders:1", instances=instances) as cluster:
        cluster.start(command)
        wait_for_starts(instances)
        yield cluster


def fault(cluster: LiveCluster, kind: str, duration: str = "50ms", **fields: Any) -> dict[str, Any]:
    return {"kind": kind, "target": f"node {cluster.server.execution.hosts[0].node_id}", "duration": duration, **fields}


def misses(cluster: LiveCluster) -> str:
    return " ".join(gap.message for gap in cluster.result().run.gaps if "the Kafka client of instance" in gap.message)


@pytest.mark.parametrize(
    ("command", "kind", "words"),
    [
        pytest.param(DIRECT, "kill", "", id="killed"),
        pytest.param(LAUNCHED, "pause", OUTSIDE, id="silent-survivor-of-pause"),
        pytest.param(LAUNCHED, "kill", SURVIVED, id="silent-survivor", marks=soak),
        pytest.param([*LAUNCHED, "busy"], "power-loss", SURVIVED, id="busy-survivor", marks=soak),
        pytest.param([*LAUNCHED, "careless"], "shutdown", SURVIVED, id="sigterm-not-passed-on", marks=soak),
        pytest.param(LAUNCHED, "shutdown", "", id="sigterm-passed-on", marks=soak),
        pytest.param([*LAUNCHED, "tied"], "kill", "", id="dies-with-launcher", marks=soak),
        pytest.param([*DIRECT, "deaf"], "shutdown", "", id="killed-after-sigterm", marks=soak),
        pytest.param([*IN_SHELL, "busy"], "kill", "", id="killed-child", marks=soak),
        pytest.param([*IN_SHELL, "busy"], "pause", "", id="paused-child", marks=soak),
    ],
)
def test_a_fault_must_reach_the_client(command: list[str], kind: str, words: str) -> None:
    with running(command) as cluster:
        cluster.inject(fault(cluster, kind, "1s" if kind == "shutdown" else "50ms"))
        if kind != "pause":
            wait_for_starts(2)
        if "deaf" in command:
            cluster.inject(fault(cluster, "kill", "1m"))
    assert words in misses(cluster) if words else not misses(cluster)


@soak
@pytest.mark.parametrize(("command", "words"), [(DIRECT, ""), (LAUNCHED, SURVIVED)], ids=["direct", "launched"])
def test_a_kill_at_the_very_end_is_checked(command: list[str], words: str) -> None:
    with running(command, instances=2) as cluster:
        cluster.inject(fault(cluster, "kill", "1m"))
        if words:
            assert "did not kill" in cluster.result_so_far().words()
    assert words in misses(cluster) if words else not misses(cluster)


@soak
@pytest.mark.parametrize(("command", "words"), [(DIRECT, ""), (LAUNCHED, OUTSIDE)], ids=["direct", "launched"])
def test_a_later_connection_decides_a_kill_that_found_none(command: list[str], words: str) -> None:
    with LiveCluster() as cluster:
        cluster.start([*command, "late"])
        cluster.inject(fault(cluster, "kill"))
        wait_for(lambda: cluster.supervisors[0].restarts)
        Path("go").touch()
        wait_for_starts(1)
    assert words in misses(cluster) if words else not misses(cluster)


def hide_proc(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (process_table, socket_holders):
        monkeypatch.setattr(module, "PROC", Path("none"))


@soak
@pytest.mark.parametrize("has_proc", [True, False])
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_a_client_of_the_test_is_no_survivor(kind: str, has_proc: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    if not has_proc:
        hide_proc(monkeypatch)
    with running(DIRECT) as cluster:
        host, port = cluster.bootstrap_servers.split(",")[0].split(":")
        with socket.create_connection((host, int(port))) as own:
            own.sendall(API_VERSIONS)
            own.recv(9999)
            cluster.inject(fault(cluster, kind))
            cluster.stop()
    assert not misses(cluster)


@soak
@pytest.mark.parametrize(("command", "words"), [(DIRECT, ""), (LAUNCHED, OUTSIDE)], ids=["direct", "launched"])
def test_without_proc_requests_reveal_a_survivor_of_a_pause(
    command: list[str], words: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    hide_proc(monkeypatch)
    with running([*command, "busy"]) as cluster:
        cluster.inject(fault(cluster, "pause", "1m"))
        time.sleep(2)
    assert words in misses(cluster) if words else not misses(cluster)


@soak
@pytest.mark.parametrize(
    ("command", "words"),
    [([*DIRECT, "deaf"], "ignored SIGTERM"), ([*LAUNCHED, "careless"], SURVIVED), (DIRECT, "")],
    ids=["ignored", "not-passed-on", "obeyed"],
)
def test_a_stop_that_lasts_until_the_end(command: list[str], words: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fencepost.harness.tools.applications.deployment.building.GRACE_US", 1_000_000)
    with running(command) as cluster:
        cluster.inject(fault(cluster, "shutdown", "1m"))
    assert words in misses(cluster) if words else not misses(cluster)


def test_a_kill_needs_a_process_that_connects() -> None:
    with LiveCluster() as cluster:
        cluster.inject(fault(cluster, "kill", "1ms"))
        cluster.start(["sleep", "60"])
        wait_for(lambda: any(one.process for one in cluster.supervisors[0]._instances.values()))
        cluster.inject(fault(cluster, "kill"))
    assert "fault 0, kill, did not kill" in misses(cluster)
    assert all(words in misses(cluster) for words in ("had no running process", "never connected"))


@soak
@pytest.mark.parametrize("has_other_fault", [True, False])
def test_a_generated_kill_without_a_process_counts_as_skipped(has_other_fault: bool) -> None:
    with LiveCluster() as cluster:
        cluster.start(["true"])
        assert cluster.supervisors[0].wait(30)
        cluster.inject(fault(cluster, "kill", draws=0), *(["pause node 1 for 1s"] if has_other_fault else []))
    notes = " ".join(cluster.result().data["application"]["notes"])
    assert ("found no running client" in notes, not misses(cluster)) == (has_other_fault, has_other_fault)


@soak
@pytest.mark.parametrize(("kind", "words"), [("kill", "Fencepost did not start the client"), ("pause", "")])
def test_a_program_that_fencepost_did_not_start_cannot_be_killed(kind: str, words: str) -> None:
    with LiveCluster() as cluster:
        cluster.inject(fault(cluster, kind))
    notes = " ".join(cluster.result().data["application"]["notes"])
    assert words in misses(cluster) if words else "hit only its connections" in notes and not misses(cluster)


@pytest.mark.parametrize("closes_before_the_kill", [True, False])
def test_a_closed_connection_of_the_test_is_no_evidence_of_a_kill(closes_before_the_kill: bool) -> None:
    with LiveCluster() as cluster:
        cluster.start(["sh", "-c", "echo >> starts; sleep 60"])
        wait_for_starts(1)
        host, port = cluster.bootstrap_servers.split(",")[0].split(":")
        with socket.create_connection((host, int(port))) as own:
            wait_for(lambda: cluster.server.sockets_of(0))
            # With the lock, the cluster sees the connection again only when it is closed.
            with cluster.server.locked():
                own.sendall(API_VERSIONS)
                if not closes_before_the_kill:
                    cluster.inject(fault(cluster, "kill"))
                own.close()
        wait_for(lambda: not cluster.server.sockets_of(0))
        if closes_before_the_kill:
            cluster.inject(fault(cluster, "kill"))
        wait_for_starts(2)
    assert "never connected" in misses(cluster)


def test_a_scenario_must_kill_the_client_that_triggered_it() -> None:
    with running(DIRECT) as cluster:
        cluster.inject("crash-before-commit")
        producer = pytest.importorskip("confluent_kafka").Producer(
            {"bootstrap.servers": cluster.bootstrap_servers, "enable.idempotence": True, "log_level": 0}
        )
        producer.produce("orders", b"one")
        assert producer.flush(120) == 0
    assert "the same member or producer id" in misses(cluster)
