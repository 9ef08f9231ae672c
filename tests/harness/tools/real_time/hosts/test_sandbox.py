"""The faults that the hosts of a sandbox support, and their cleanup however the process ends."""

import os
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from real_servers.real_sandbox import run, start

from fencepost.harness.tools.real_time.hosts.preload import library
from fencepost.harness.tools.real_time.network import packet_delay

pytestmark = pytest.mark.needs("namespaces")
#: Long enough for a busy machine.
_PATIENCE_S = 120


def test_links_are_cut_in_one_direction(tmp_path: Path) -> None:
    assert run(
        """
with Sandbox() as sandbox:
    one, other, third = hosts = [sandbox.add_host(node) for node in (1, 2, 1001)]
    for host in hosts:
        host.start(SERVER)
    await_all(hosts, lambda host: host.listens(7))
    links = Links(sandbox.link_control)
    print(asked(one, other), asked(third, one))
    links.cut(1, 2)
    links.cut(1, 2)
    links.cut(1, 2, -1)
    print(asked(one, other), asked(one, third), asked(third, one))
    links.heal([])
    print(asked(one, other))
    links.lose(1, 2, 1000)
    time.sleep(0.1)
    print(asked(one, other))
    links.lose(1, 2, -1000)
    time.sleep(0.1)
    print(asked(one, other))
""",
        tmp_path,
    ).splitlines() == ["10.0.0.1 10.0.3.233", "None 10.0.0.1 10.0.3.233", "10.0.0.1", "None", "10.0.0.1"]


def test_links_are_slow_in_one_direction(tmp_path: Path) -> None:
    """Only the lower bound is checked, because a busy machine adds latency."""
    if (why := packet_delay.why_not()) is not None:
        pytest.skip(why)
    assert run(
        """
def takes(host, other):
    begin = time.monotonic()
    assert asked(host, other)
    return time.monotonic() - begin

with Sandbox() as sandbox:
    one, other = hosts = [sandbox.add_host(node) for node in (1, 2)]
    for host in hosts:
        host.start(SERVER)
    await_all(hosts, lambda host: host.listens(7))
    links = Links(sandbox.link_control)
    links.slow_down(1, 2, 200_000)
    print(takes(one, other) > 0.2, takes(other, one) > 0.2)
    links.slow_down(2, 1, 100_000)
    print(takes(one, other) > 0.3)
    links.cut(1, 2)
    print(asked(one, other))
    links.heal([])
    print(min(takes(one, other) for _ in range(20)) < 0.1)
""",
        tmp_path,
    ).splitlines() == ["True True", "True", "None", "True"]


def test_held_data_arrives_when_the_link_is_released(tmp_path: Path) -> None:
    """By then the sender has closed the connection and used a new one."""
    if (why := packet_delay.why_not()) is not None:
        pytest.skip(why)
    assert (
        run(
            """
READER = [sys.executable, "-c", '''
import socket, threading
def read(connection):
    while text := connection.recv(100):
        print(text.decode(), flush=True)
    print("end", flush=True)
server = socket.create_server(("0.0.0.0", 7))
while True:
    threading.Thread(target=read, args=server.accept()[:1]).start()
''']

def await_logged(text):
    while text not in other.log.read_text().split():
        time.sleep(0.01)

with Sandbox() as sandbox:
    one, other = sandbox.add_host(1), sandbox.add_host(2)
    other.start(READER)
    await_all([other], lambda host: host.listens(7))
    links = Links(sandbox.link_control)
    def send():
        old = socket.create_connection((other.address, 7))
        old.sendall(b"open")
        await_logged("open")
        links.hold(1, 2)
        old.sendall(b"first")
        old.close()
        with socket.create_connection((other.address, 7)) as new:
            new.sendall(b"second")
            await_logged("second")
        links.hold(1, 2, -1)
        await_logged("first")
    one.start_thread(send).join()
    print(*(word for word in other.log.read_text().split() if word != "end"))
""",
            tmp_path,
        )
        == "open second first\n"
    )


def test_connections_are_reset(tmp_path: Path) -> None:
    output = run(
        """
from fencepost.harness.tools.real_time.network import resets
with Sandbox() as sandbox:
    one, other = [sandbox.add_host(node) for node in (1, 2)]
    other.start([sys.executable, "-c", "import socket, time; server = socket.create_server(('', 7)); time.sleep(600)"])
    await_all([other], lambda host: host.listens(7))
    def wait():
        with socket.create_connection((other.address, 7)) as connection:
            connected.append(1)
            try:
                connection.recv(1)
            except OSError:
                print("broken")
    connected = []
    thread = one.start_thread(wait)
    while not connected:
        time.sleep(0.01)
    print(resets.why_not() or "", end="")
    if not resets.why_not():
        resets.reset(sandbox.network.endpoints[1], sandbox.network.endpoints[2])
        thread.join()
""",
        tmp_path,
    )
    if output.startswith("connections cannot be reset"):
        pytest.skip(output)
    assert output == "broken\n"


def test_a_disk_is_filled_hidden_and_repaired(tmp_path: Path) -> None:
    assert run(
        """
def writes(host):
    try:
        (host.folder / "new").write_bytes(bytes(1_000_000))
        return True
    except OSError as error:
        return error.strerror

with Sandbox() as sandbox:
    host = sandbox.add_host(1)
    (host.folder / "old").write_text("kept")
    host.disk.fill()
    print(writes(host), (host.folder / "old").read_text())
    host.disk.repair()
    print(writes(host))
    host.disk.hide()
    print(sorted(os.listdir(host.folder)))
    host.disk.repair()
    print(sorted(os.listdir(host.folder)))
""",
        tmp_path,
    ).splitlines() == ["No space left on device kept", "True", "[]", "['new', 'old']"]


def test_a_wiped_disk_has_only_the_initial_files(tmp_path: Path) -> None:
    assert run(
        """
with Sandbox() as sandbox:
    host = sandbox.add_host(1)
    (host.folder / "settings").write_text("mine")
    for data in ("first", "second"):
        host.start(["sh", "-c", f"echo {data} > {data}; exec sleep 600"])
        while not (host.folder / data).exists():
            time.sleep(0.01)
        host.kill()
    print(sorted(os.listdir(host.folder)))
    host.disk.wipe()
    print(os.listdir(host.folder), (host.folder / "settings").read_text())
""",
        tmp_path,
    ).splitlines() == ["['first', 'second', 'settings']", "['settings'] mine"]


needs_library = pytest.mark.skipif(
    library() is None, reason="there was no C compiler when Fencepost was installed, so preload is missing"
)


@needs_library
def test_a_power_loss_drops_unsynced_writes(tmp_path: Path) -> None:
    assert run(
        """
PROGRAM = '''
import os, time
kept, lost = open("log", "ab", 0), open("new", "wb", 0)
kept.write(b"synced "); os.fsync(kept.fileno()); kept.write(b"not synced ")
lost.write(b"never synced")
open("done", "w").close()
time.sleep(600)
'''
from fencepost.harness.engines.servers import disk
disk._WRITTEN_BACK_S = 1_000  # however slow this machine is
with Sandbox() as sandbox:
    host = sandbox.add_host(1)
    (host.folder / "log").write_text("before ")
    for end in (host.kill, host.cut_power):
        host.start([sys.executable, "-c", PROGRAM])
        while not (host.folder / "done").exists():
            time.sleep(0.01)
        end()
        print([(host.folder / name).read_text() for name in ("log", "new")])
        for name in ("done", "new"):
            (host.folder / name).unlink()
""",
        tmp_path,
    ).splitlines() == ["['before synced not synced ', 'never synced']", "['before synced not synced synced ', '']"]


@needs_library
def test_a_server_has_a_wrong_clock_a_slow_disk_and_failing_writes(tmp_path: Path) -> None:
    assert run(
        """
PROGRAM = '''
import os, time
with open("file", "ab", 0) as file:
    while True:
        begin = time.monotonic()
        try:
            file.write(b"x")
            output = "written"
        except OSError as error:
            output = error.strerror
        os.fsync(file.fileno())
        print(time.time() - time.monotonic(), time.monotonic() - begin > 3, output, flush=True)
        time.sleep(0.01)
'''

def next_report(host):
    "Return its third line from now, when the current faults apply. The clock's offset is in hours."
    lines = len(host.log.read_text().splitlines()) if host.log.exists() else 0
    while len(host.log.read_text().splitlines()) < lines + 3:
        time.sleep(0.01)
    clock, *rest = host.log.read_text().splitlines()[lines + 2].split(" ", 2)
    return round((float(clock) - (time.time() - time.monotonic())) / 3600), *rest

with Sandbox() as sandbox:
    host = sandbox.add_host(1)
    host.start([sys.executable, "-c", PROGRAM])
    print(*next_report(host))
    host.preload.clock_us, host.preload.fsync_us, host.preload.error = -7_200_000_000, 3_000_000, 5
    host.preload.apply()
    print(*next_report(host))
""",
        tmp_path,
    ).splitlines() == ["0 False written", "-2 True Input/output error"]


#: No answer while paused; resume() is true, then false; it runs; after the kill it does not.
_PAUSED = ("None", "True", "False", "True", "False")


def test_a_server_is_paused_and_killed_and_its_log_goes_on(tmp_path: Path) -> None:
    assert run(
        """
with Sandbox() as sandbox:
    host, client = sandbox.add_host(1), sandbox.add_host(2)
    for _ in range(2):
        host.start(SERVER)
        await_all([host], lambda host: host.listens(7))
        host.pause()
        print(asked(client, host))
        print(host.resume(), host.resume(), host.is_running)
        host.kill()
        print(host.is_running, host.log_text().strip())
""",
        tmp_path,
    ).split() == [*_PAUSED, "serves", *_PAUSED, "serves", "serves"]


def test_a_server_that_exits_is_reported(tmp_path: Path) -> None:
    with start(
        """
with Sandbox() as sandbox:
    host = sandbox.add_host(1)
    host.start(["sh", "-c", "echo no such thing; exit 3"])
    await_all([host], lambda host: False)
""",
        tmp_path,
    ) as process:
        _, err = process.communicate()
    assert process.returncode == 1
    assert "server 1 has exited" in err


#: A duration that identifies this test's `sleep` among all processes.
_SECONDS = str(100_000 + os.getpid())
_LASTING = f"""
with Sandbox() as sandbox:
    host = sandbox.add_host(1)
    host.start(["sleep", "{_SECONDS}"])
    print("there", flush=True)
    time.sleep(600)
"""


@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGTERM, signal.SIGKILL])
def test_nothing_is_left_behind(tmp_path: Path, how: signal.Signals) -> None:
    before = _interfaces()
    with start(_LASTING, tmp_path) as process:
        assert process.stdout is not None
        assert process.stdout.readline() == "there\n"
        # The process exists at once, but runs exec a moment later.
        _until(lambda: bool(_sleepers()), "the server never ran")
        process.send_signal(how)
        process.wait()
    _until(lambda: not _sleepers(), "the server is still there")
    assert _interfaces() == before
    if how == signal.SIGKILL:
        # An empty folder remains until the next start.
        assert [list(folder.iterdir()) for folder in tmp_path.iterdir()] == [[]]
        run("with Sandbox(): pass", tmp_path)
    assert list(tmp_path.iterdir()) == []


def _interfaces() -> str:
    return subprocess.run(["ip", "-brief", "link"], capture_output=True, text=True, check=True).stdout


def _sleepers() -> list[Path]:
    found = []
    for process in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            if process.read_bytes() == f"sleep\0{_SECONDS}\0".encode():
                found.append(process)
        except OSError:
            continue
    return found


def _until(condition: Callable[[], bool], what: str) -> None:
    deadline_s = time.monotonic() + _PATIENCE_S
    while not condition():
        assert time.monotonic() < deadline_s, what
        time.sleep(0.02)
