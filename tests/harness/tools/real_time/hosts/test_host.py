"""A host without namespaces."""

import fcntl
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from fencepost.harness.tools.real_time.hosts.host import Host
from fencepost.harness.tools.real_time.network.loopback import LoopbackEndpoint
from fencepost.harness.tools.real_time.run import sandbox_cluster


@pytest.mark.slow
def test_a_server_outlives_the_thread_that_has_started_it(tmp_path: Path) -> None:
    host = Host(LoopbackEndpoint(1), tmp_path)

    def start() -> None:
        host.start([sys.executable, "-uc", "import time; print('up'); time.sleep(600)"])
        while "up" not in host.log_text() and host.is_running:
            time.sleep(0.01)

    thread = threading.Thread(target=start)
    thread.start()
    thread.join()
    try:
        time.sleep(0.5)
        assert host.is_running
    finally:
        host.kill()


#: Holds a lock as a broker does, counts in its log, and needs a moment to shut down.
_SERVER = """
import fcntl, signal, sys, time
lock = open("lock", "w")
fcntl.flock(lock, fcntl.LOCK_EX)
signal.signal(signal.SIGTERM, lambda *_: (time.sleep(0.3), sys.exit()))
for tick in range(6000):
    print(tick)
    time.sleep(0.01)
"""


@pytest.fixture
def behind_script(tmp_path: Path) -> Iterator[Host]:
    host = Host(LoopbackEndpoint(1), tmp_path)
    host.start(["sh", "-c", '"$@"; exit $?', "sh", sys.executable, "-uc", _SERVER])
    while not host.log_text() and host.is_running:
        time.sleep(0.01)
    yield host
    host.kill()


@pytest.mark.slow
@pytest.mark.parametrize("end", [Host.kill, Host.terminate])
def test_a_server_behind_a_script_has_ended_when_its_host_says_so(
    behind_script: Host, end: Callable[[Host], None]
) -> None:
    with (behind_script.folder / "lock").open() as lock:
        with pytest.raises(BlockingIOError):
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        end(behind_script)
        while behind_script.is_running:
            time.sleep(0.01)
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)


@pytest.mark.slow
def test_a_server_behind_a_script_is_paused(behind_script: Host) -> None:
    behind_script.pause()
    lines = behind_script.log_text().count("\n")
    time.sleep(0.3)
    assert behind_script.log_text().count("\n") <= lines + 1  # a write may have been under way


#: Closes each connection after four bytes, as Kafka does with a request that is too large.
_CLOSING_SERVER = """
import socket, sys
server = socket.create_server((sys.argv[1], 0))
print("port", server.getsockname()[1])
while True:
    with server.accept()[0] as connection:
        connection.recv(4)
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="it needs setsid")
@pytest.mark.parametrize("is_detached", [False, True])
def test_a_pause_that_misses_the_server_is_a_gap(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_detached: bool
) -> None:
    host = Host(LoopbackEndpoint(1), tmp_path)
    wrapper = ["setsid", "-w", "setpriv", "--pdeathsig", "KILL"] if is_detached else []
    host.start([*wrapper, sys.executable, "-uc", _CLOSING_SERVER, host.address])
    try:
        while not host.log_text().endswith("\n"):
            assert host.is_running
            time.sleep(0.01)
        monkeypatch.setattr(sandbox_cluster, "BROKER_PORT", int(host.log_text().split()[1]))
        monkeypatch.setattr("fencepost.harness.tools.real_time.hosts.host._REACTION_S", 60 if is_detached else 0.5)
        cluster = sandbox_cluster.SandboxCluster(Mock(hosts={1: host}, link_control=None), Mock(), Mock())
        cluster.brokers = [1]
        cluster.pause(1)
        for probe in [thread for thread in threading.enumerate() if thread.name == "probe 1"]:
            probe.join()
        assert ["still answered after it was paused" in gap for gap in cluster.gaps] == [True] * is_detached
    finally:
        host.kill()
