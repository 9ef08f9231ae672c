"""`fencepost exec --skip-waits`."""

import json
import os
import re
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from programs.line_store import LineStore, serving
from programs.skipped_waits import needs_skipping
from suite.command_line import Command, in_process
from suite.compiler import installed_with_compiler

from fencepost.harness.cli.commands.application import clock as application_clock
from fencepost.harness.tools.applications.running import skipped_waits
from fencepost.harness.tools.applications.skipping.support import library
from fencepost.harness.tools.applications.skipping.threads import read_proc

SLEEPY = """
import os, time
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
for number in range(2):
    producer.produce("orders", b"%d" % number)
    producer.flush()
    time.sleep(15)
"""


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


@installed_with_compiler
@pytest.mark.skipif(sys.platform != "linux", reason="the library is for Linux")
def test_the_library_is_built() -> None:
    assert library() is not None


@needs_skipping
def test_the_file_can_ask_for_it_and_the_run_replays(fencepost: Command) -> None:
    pytest.importorskip("confluent_kafka")
    Path("fencepost.toml").write_text(f"skip-waits = true\ncommand = {json.dumps([sys.executable, '-c', SLEEPY])}")
    code, out, _ = fencepost("exec", "--json", "--topic", "orders:1", "--schedule", "lost-ack")
    data = json.loads(out)
    durations = data["application"]["skip_waits"]
    assert (code, durations["reason"], data["application"]["stalled_us"]) == (0, None, 0)
    assert durations["clock_us"] > 30_000_000
    assert fencepost("replay", data["run_directory"])[0] == 0
    assert library() not in Path("/proc/self/maps").read_text()


@needs_skipping
def test_the_timeout_and_the_grace_period_count_on_the_clock(fencepost: Command) -> None:
    limits = ("--timeout", "20s", "--grace-period", "10s")
    code, out, _ = fencepost("exec", "--skip-waits", *limits, "sh", "-c", "trap '' TERM; sleep 999")
    assert code == 2
    assert "had not ended after 20 s" in out
    assert re.search(r"3\d s on the programs' clock, .* in real time", out), out


@needs_skipping
def test_the_result_says_why_the_clock_did_not_jump(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(skipped_waits, "_NOTABLE_NS", 0)
    out = fencepost("exec", "--skip-waits", "env", "-u", "LD_PRELOAD", "sleep", "1")[1]
    assert "not skipped: sleep cannot use the clock" in out


@pytest.mark.soak
@needs_skipping
def test_a_slow_dependency_causes_no_timeout(fencepost: Command) -> None:
    def answer_late() -> None:
        store.has_line.wait()
        time.sleep(1.5)
        store.may_answer.set()

    Path("app.py").write_text(
        "import socket, sys, time\n"
        "db = socket.create_connection(sys.argv[1].split(':'), 15); db.send(b'a\\n'); print(db.recv(1)); time.sleep(30)"
    )
    with serving(LineStore()) as store:
        store.may_answer.clear()
        threading.Thread(target=answer_late, daemon=True).start()
        Path("fencepost.toml").write_text(f"""
command = ["{sys.executable}", "app.py", "{{db}}"]
dependency.db.address = "{store.address}"
dependency.idle = {{ address = "127.0.0.1:{{port}}", command = "sleep 999", ready = "true" }}
""")
        about = json.loads(fencepost("exec", "--json", "--skip-waits")[1])["application"]
    durations = about["skip_waits"]
    assert (about["output"], durations["reason"]) == (["b'1'"], "a dependency owed an answer")
    assert durations["clock_us"] - durations["real_rate_us"] > 20_000_000


#: It notes in `calls` whether the whole answer has come in time. Its second argument is how it waits.
CALLER = """
import os, select, socket, sys, time
from confluent_kafka import Producer
server = socket.create_connection(("127.0.0.1", int(sys.argv[1])), 5)
server.send(b"\\x16\\x03" if sys.argv[2] == "tls" else b"hi"); server.recv(1)
server.send(b"go"); server.recv(1)
is_answered = server.recv(1) if sys.argv[2] == "recv" else select.select([server], [], [], 5)[0]
server.close()
print("answered" if is_answered else "late", file=open("calls", "a"), flush=True)
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})
producer.produce("orders", b"1"); producer.flush()
"""


@pytest.fixture
def hesitant_port() -> Iterator[int]:
    """That of a server which pauses in the middle of its second answer."""

    def answer(client: socket.socket) -> None:
        with client, suppress(OSError):
            for _ in range(2):
                client.send(client.recv(2)[:1])
            time.sleep(3)
            client.send(b".")

    def serve() -> None:
        with suppress(OSError):
            while True:
                threading.Thread(target=answer, args=listener.accept()[:1], daemon=True).start()

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=serve, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


@needs_skipping
@pytest.mark.soak
@pytest.mark.parametrize(
    ("wait", "options", "code", "words"),
    [
        ("recv", (), 0, "VALID"),
        ("tls", (), 0, "VALID"),
        ("select", ("--setup", ": > calls"), 2, "or the program has a rare race"),
        ("select", (), 2, "its state may have spoilt the repeat"),
        ("select", ("--setup", "echo late > calls"), 1, "confirmed in real time"),
        ("select", ("--setup", "echo late > calls", "--json", "--schedule", "lost-ack,lost-ack"), 1, '"same-cause"'),
    ],
)
def test_a_jump_causes_no_blame(
    fencepost: Command, hesitant_port: int, wait: str, options: tuple[str, ...], code: int, words: str
) -> None:
    pytest.importorskip("confluent_kafka")
    Path("app.py").write_text(CALLER)
    checks = ("--topic", "orders:1", "--verify", "! grep late calls")
    found, out, _ = fencepost("exec", "--skip-waits", *checks, *options, sys.executable, "app.py", hesitant_port, wait)
    assert (found, words in " ".join(out.split())) == (code, True), out


#: It never commits. It stores its records once it has been idle for as many seconds as its argument says.
SINK = """
import os, sys, time
from confluent_kafka import Consumer
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "sink",
                     "enable.auto.commit": False, "auto.offset.reset": "earliest", "session.timeout.ms": 10000})
consumer.subscribe(["orders"])
keys, last = [], time.monotonic()
while True:
    if (record := consumer.poll(1)) is not None:
        keys, last = [*keys, record.key().decode()], time.monotonic()
    while keys and time.monotonic() - last >= int(sys.argv[1]):
        open(os.path.join(os.environ["FENCEPOST_RUN_DIR"], keys.pop()), "w").close()
"""
OF_SINK = (
    "--topic",
    "orders:2",
    "--feed",
    "orders:5/s",
    "--duration",
    "4s",
    "--pipeline",
    "orders:",
    "--output-ids",
    "ls {run_dir}",
)


@needs_skipping
@pytest.mark.soak
@pytest.mark.parametrize("delay_s", [0, 40])
def test_a_sink_without_offsets_ends_once_it_has_stored_all(fencepost: Command, delay_s: int) -> None:
    code, out, _ = fencepost("exec", "--skip-waits", "--json", *OF_SINK, sys.executable, "-c", SINK, delay_s)
    assert code == 0
    assert delay_s < json.loads(out)["application"]["skip_waits"]["clock_us"] / 1e6 < 2 * delay_s + 40


@needs_skipping
@pytest.mark.soak
def test_nobody_waits_for_an_instance_that_has_left_for_good(fencepost: Command) -> None:
    code, out, _ = fencepost("exec", "--skip-waits", "--case", "returned-idle", *OF_SINK, sys.executable, "-c", SINK, 0)
    assert code == 0, out


def test_without_the_library_the_run_takes_real_time(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(skipped_waits, "library", lambda: None)
    _, out, err = fencepost("exec", "--json", "--skip-waits", "true")
    assert json.loads(out)["application"]["skip_waits"] is None
    assert "waits are not skipped: " in err


def test_a_container_takes_real_time(fencepost: Command) -> None:
    Path("fencepost.toml").write_text('[service.app]\ncommand = "true"\nkill = "true"')
    assert "as in a container" in fencepost("exec", "--skip-waits")[2]


def test_two_clocks_are_refused(fencepost: Command) -> None:
    code, _, err = fencepost("exec", "--skip-waits", "--virtual-time", "true")
    assert (code, "leave out --skip-waits" in err) == (254, True)


@needs_skipping
@pytest.mark.parametrize(
    ("options", "idle_share", "is_suggested"), [((), 99, True), ((), 0, False), (("--no-skip-waits",), 99, False)]
)
def test_a_run_that_mostly_slept_suggests_it(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...], idle_share: int, is_suggested: bool
) -> None:
    monkeypatch.setattr(application_clock, "_LONG_S", 0)
    monkeypatch.setattr(application_clock, "_IDLE_SHARE", idle_share)
    assert ("--skip-waits" in fencepost("exec", *options, "true")[2]) == is_suggested


@needs_skipping
@pytest.mark.soak
def test_nothing_outlives_a_killed_fencepost(tmp_path: Path) -> None:
    script = "setsid -f sleep 99999; sleep 99999 & sleep 1; echo $FENCEPOST_CLOCK; wait"
    words = [sys.executable, "-m", "fencepost", "exec", "--skip-waits", "sh", "-c", script]
    variables = {**os.environ, "TMPDIR": str(tmp_path)}
    with subprocess.Popen(words, cwd=tmp_path, env=variables, stdout=subprocess.PIPE) as process:
        inode = b" %d " % os.stat(process.stdout.readline().strip()).st_ino

        def users() -> list[str]:
            maps = {pid: read_proc(f"{pid}/maps").splitlines() for pid in os.listdir("/proc") if pid.isdigit()}
            return [pid for pid, lines in maps.items() if any(inode in one and b"memfd:" in one for one in lines)]

        before = users()
        process.kill()
    deadline_s = time.monotonic() + 60
    while users() and time.monotonic() < deadline_s:
        time.sleep(0.1)
    assert (len(before) >= 4, users()) == (True, [])
