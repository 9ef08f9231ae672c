"""A host without namespaces."""

import fcntl
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from fencepost.harness.tools.real_time.hosts.host import Host
from fencepost.harness.tools.real_time.network.loopback import LoopbackEndpoint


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
