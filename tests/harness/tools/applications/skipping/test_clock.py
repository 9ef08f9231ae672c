"""Each wait lasts as long as it should on the program's clock, which jumps only past the waits that it knows."""

import os
import re
import selectors
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from programs.skipped_waits import needs_skipping
from suite.locations import ROOT

from fencepost.harness.tools.applications.skipping.clock import SkippingClock
from fencepost.harness.tools.applications.skipping.page import new_page
from fencepost.harness.tools.applications.skipping.support import library, why_unsupported
from fencepost.harness.tools.applications.skipping.threads import RunThreads, read_proc

pytestmark = needs_skipping
SOURCE = Path(__file__).with_name("ways_to_wait.c")
SKIPPED, REAL = (re.findall(r'WAY\("(.*?)"', part) for part in SOURCE.read_text().split("/* at the real rate */"))
NOT_OFFERED = 77
#: A wrong jump would go this far.
JUMP_S = 500


class Ran(NamedTuple):
    output: str
    clock_s: float
    reasons: str


def run(words: Sequence[object], path: str | None = None, broker_port: int = 0, **variables: str) -> Ran:
    """Run a program on a clock of its own, until all its processes have closed their output."""
    with closing(SkippingClock(path or library())) as clock, selectors.DefaultSelector() as selector:
        if broker_port:
            clock.on_port(broker_port)
        began_ns, environment, output = clock.monotonic_ns(), {**os.environ, **clock.with_clock(variables)}, b""
        with subprocess.Popen(list(map(str, words)), env=environment, stdout=subprocess.PIPE, bufsize=0) as process:
            selector.register(process.stdout, selectors.EVENT_READ)
            while clock.monotonic_ns() < began_ns + 10**13:
                if clock.select(selector, JUMP_S):
                    if not (more := process.stdout.read(1000)):
                        break
                    output += more
            else:
                process.kill()
        if process.returncode == NOT_OFFERED:
            pytest.skip("this system lacks the call")
        assert process.returncode == 0
        return Ran(output.decode().strip(), (clock.monotonic_ns() - began_ns) / 1e9, "; ".join(clock.real_rate_ns))


def python(code: str, **options: Any) -> Ran:
    return run([sys.executable, "-I", "-S", "-c", f"import os, select, socket, threading, time\n{code}"], **options)


def compiled(target: Path, *arguments: object) -> str:
    if shutil.which("cc") is None:
        pytest.skip("there is no C compiler")
    subprocess.run(["cc", "-std=gnu23", "-o", target, *map(str, arguments), "-pthread", "-lrt", "-ldl"], check=True)
    return str(target)


@pytest.fixture(scope="module")
def program(tmp_path_factory: pytest.TempPathFactory) -> str:
    return compiled(tmp_path_factory.mktemp("waits") / "ways_to_wait", SOURCE)


@pytest.fixture(scope="module", params=["installed", pytest.param("sanitized", marks=pytest.mark.soak)])
def build(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory, program: str) -> dict[str, str]:
    """The arguments of `run` that choose a build of the library."""
    if request.param == "installed":
        return {}
    runtime = subprocess.check_output(["cc", "-print-file-name=libasan.so"], text=True).strip()
    if not os.path.isabs(runtime):
        pytest.skip("the compiler has no AddressSanitizer")
    flags = "-shared -fPIC -Wall -Wextra -Werror -fsanitize=address,undefined -fno-sanitize-recover=all"
    sources = (ROOT / "harness/tools/applications/skipping/native").glob("*.c")
    path = compiled(tmp_path_factory.mktemp("library") / "clock.so", *flags.split(), *sources)
    # The library comes first, because the sanitizer passes timer_settime straight on to libc's version of it.
    options = "detect_leaks=0:verify_asan_link_order=0"
    return {"path": path, "LD_PRELOAD": f"{path}:{runtime}", "ASAN_OPTIONS": options}


@pytest.mark.parametrize("way", SKIPPED)
def test_a_known_wait_is_skipped(program: str, build: dict[str, str], way: str) -> None:
    ran = run([program, way, 10_000], **build)
    assert 10_000 <= int(ran.output) < 10_100
    assert not ran.reasons


@pytest.mark.parametrize("way", REAL)
def test_another_wait_takes_real_time(program: str, build: dict[str, str], way: str) -> None:
    ran = run([program, way, 200], **build)
    assert 100 <= int(ran.output) < JUMP_S * 100
    assert re.match(r"ways_to_wait (had set a timer|waited in system call \d+)", ran.reasons)


def test_the_self_test_passes_only_with_a_library_that_works(tmp_path: Path) -> None:
    assert why_unsupported(library()) is None
    assert "was not built" in why_unsupported(None)
    assert "cannot use the clock" in why_unsupported(str(tmp_path / "missing.so"))


def test_the_library_may_be_in_a_folder_with_a_space(tmp_path: Path) -> None:
    assert why_unsupported(shutil.copy(library(), f"{tmp_path}/my clock.so")) is None


def test_without_the_page_the_library_changes_nothing() -> None:
    code = "import threading, time; time.sleep(0.01); threading.Event().wait(0.01); print(time.time())"
    before_s, variables = time.time(), {**os.environ, "LD_PRELOAD": library(), "FENCEPOST_CLOCK": os.devnull}
    assert before_s + 0.02 < float(subprocess.check_output([sys.executable, "-c", code], env=variables)) < time.time()


@pytest.mark.parametrize("line", ["env -u LD_PRELOAD sleep 0.5", "env -u LD_PRELOAD setsid -f sleep 0.5"])
def test_a_program_without_the_library_keeps_the_real_rate(line: str) -> None:
    ran = run(["sh", "-c", line])
    assert "sleep cannot use the clock" in ran.reasons
    assert ran.clock_s < JUMP_S


@pytest.mark.parametrize("is_loading", [True, False], ids=["during exec", "just before its end"])
def test_a_process_whose_environment_was_read_during_exec_is_looked_at_again(
    monkeypatch: pytest.MonkeyPatch, is_loading: bool
) -> None:
    page, file = new_page()
    os.close(file)
    with closing(RunThreads(page, b"MARK=1")) as threads:
        threads.find()
        orphan = "MARK=1 setsid -f sh -c 'echo $$; exec >&-; read line'"
        reading, writing = os.pipe()
        with open(writing, "wb"), open(reading, "rb") as stdin:
            pid = int(subprocess.check_output(["sh", "-c", orphan], stdin=stdin))
            name, _, rest = read_proc(f"{pid}/stat").rpartition(b") ")
            fields = rest.split()
            fields[0], fields[23] = b"R", b"0" if is_loading else b"4096"  # the state, and where the code begins
            early = {f"{pid}/stat": b") ".join([name, b" ".join(fields)]), f"{pid}/environ": b""}
            monkeypatch.setattr(
                "fencepost.harness.tools.applications.skipping.threads.read_proc",
                lambda path: early.pop(path) if path in early else read_proc(path),
            )
            assert (threads.find(), pid in threads.programs) == (True, False)
            threads.find()
            assert pid in threads.programs


def test_the_clock_jumps_again_when_that_program_has_ended() -> None:
    assert 3000 < run(["sh", "-c", "env -u LD_PRELOAD sleep 0.1; sleep 3000"]).clock_s < 3100


def test_work_takes_its_cpu_time_and_does_not_delay_a_sleeper() -> None:
    ran = python(
        "timer = threading.Timer(0.1, int); began = time.monotonic(), time.process_time(); timer.start()\n"
        "while timer.is_alive(): pass\n"
        "print(time.monotonic() - began[0], time.process_time() - began[1])"
    )
    clock_s, cpu_s = map(float, ran.output.split())
    assert 0.1 <= clock_s < cpu_s + 0.05


@pytest.mark.parametrize(
    ("polled", "work", "rests"), [("broker", "", True), ("pipe", "", False), ("broker", "sum(range(9999))", False)]
)
def test_only_a_thread_that_spins_on_a_broker_is_made_to_rest(
    build: dict[str, str], polled: str, work: str, rests: bool
) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        ran = python(
            f"broker, pipe = socket.create_connection({server.getsockname()}).detach(), os.pipe()[0]\n"
            # This keeps the GIL. Releasing it counts as waking another thread.
            f"import ctypes; poll, files = ctypes.PyDLL(None).poll, (ctypes.c_int * 2)({polled}, select.POLLIN)\n"
            "began = time.monotonic(), time.process_time()\n"
            f"while time.monotonic() < began[0] + {5 if rests else 0.1}: poll(files, 1, 0); {work}\n"
            "print(time.monotonic() - began[0], time.process_time() - began[1])",
            broker_port=server.getsockname()[1],
            **build,
        )
    clock_s, cpu_s = map(float, ran.output.split())
    assert clock_s > 3 * cpu_s if rests else clock_s < 1.1 * cpu_s + 0.02


def test_an_event_loop_with_a_broker_is_not_made_to_rest() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        ran = python(
            f"broker, loop = socket.create_connection({server.getsockname()}), select.epoll()\n"
            "loop.register(broker, select.EPOLLIN); began = time.monotonic(), time.process_time()\n"
            "while time.monotonic() < began[0] + 0.1: loop.poll(0)\n"
            "print(time.monotonic() - began[0], time.process_time() - began[1])",
            broker_port=server.getsockname()[1],
        )
    clock_s, cpu_s = map(float, ran.output.split())
    assert clock_s < 1.1 * cpu_s + 0.02


@pytest.mark.needs("java")
@pytest.mark.soak
def test_a_java_thread_rests_only_once_its_selector_has_a_broker() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        ran = run(["java", "-XX:TieredStopAtLevel=1", SOURCE.with_name("Spin.java"), port], broker_port=port)
    without_broker, with_broker = map(int, ran.output.split())
    assert with_broker < 5000 < without_broker


def test_two_fast_timers_are_on_time_without_a_look_at_all_threads_for_each(monkeypatch: pytest.MonkeyPatch) -> None:
    looks, is_busy = [], RunThreads.is_busy
    monkeypatch.setattr(RunThreads, "is_busy", lambda self: looks.append(is_busy(self)) or looks[-1])
    ran = python(
        "import ctypes; sleep, spans = ctypes.PyDLL(None).usleep, []\n"
        "if os.fork(): time.sleep(0.0105)\n"
        "for _ in range(500): began = time.monotonic(); sleep(1000); spans.append(time.monotonic() - began)\n"
        "os.write(1, b'%f %f ' % (min(spans), sorted(spans)[450]))"
    )
    assert [0.001 <= float(span_s) < 0.0012 for span_s in ran.output.split()] == [True] * 4
    assert looks.count(False) < 500


def test_a_paused_process_wakes_when_it_continues() -> None:
    ran = run(["sh", "-c", "sleep 20 & sleep 1; kill -STOP $!; sleep 99; kill -CONT $!; wait"])
    assert 100 < ran.clock_s < 101


@pytest.fixture
def slow_server() -> Iterator[int]:
    """The port of a server that sends the two parts of an answer after 0.2 s each."""

    def serve() -> None:
        with listener.accept()[0] as connection:
            connection.recv(1)
            for part in (b"a", b"b"):
                time.sleep(0.2)
                connection.send(part)
            connection.recv(1)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        (thread := threading.Thread(target=serve, daemon=True)).start()
        yield listener.getsockname()[1]
        thread.join(10)


def test_the_clock_waits_for_another_server_but_not_for_an_idle_connection(slow_server: int) -> None:
    ran = python(
        f"peer = socket.create_connection(('127.0.0.1', {slow_server}), 100); peer.send(b'?')\n"
        "print(peer.recv(1) + peer.recv(1)); time.sleep(3000)"
    )
    assert ran.output == "b'ab'"
    assert f"waited for a server on port {slow_server}" in ran.reasons


def test_a_server_of_the_run_is_on_its_clock() -> None:
    ran = python(
        "server = socket.create_server(('127.0.0.1', 0)); client = socket.create_connection(server.getsockname())\n"
        "threading.Timer(60, lambda: server.accept()[0].send(b'a')).start(); print(client.recv(1))"
    )
    assert (ran.output, ran.reasons, int(ran.clock_s)) == ("b'a'", "", 60)


def test_a_closed_clock_leaves_no_file_and_no_memory() -> None:
    before = set(os.listdir("/proc/self/fd"))
    run(["sleep", "10"])
    assert set(os.listdir("/proc/self/fd")) <= before
    assert "fencepost-clock" not in Path("/proc/self/maps").read_text()


def test_a_sleeper_that_has_ended_is_not_woken(monkeypatch: pytest.MonkeyPatch) -> None:
    page, file = new_page()
    os.close(file)
    with closing(RunThreads(page, b"no mark")) as threads:
        with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as process:
            threads.find()
            (ended,) = threads.programs[process.pid].threads.values()
        threads.find()
        signals: list[object] = []
        monkeypatch.setattr(ended, "state", lambda: b"S")  # another thread's file has got its number
        monkeypatch.setattr(threads, "_tgkill", lambda *given: signals.append(given))
        threads.wake(ended, 1)
    assert signals == []
