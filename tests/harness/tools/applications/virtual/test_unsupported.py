"""What cannot be simulated is named in one line, never gives VALID, and has no effect outside."""

import socket
import sys
from pathlib import Path

import pytest
from programs.virtual_programs import started

from fencepost.harness.tools.applications.virtual import launch

OUTSIDE = "a command that starts no Python program, or hides PYTHONPATH from it"
NATIVE = """
import ctypes, struct
own = socket.socket()
address = struct.pack("H", socket.AF_INET) + struct.pack(">H4B8x", PORT, 127, 0, 0, 1)
ctypes.CDLL(None).connect(own.fileno(), address, len(address))
"""


def refusal(folder: Path, source: str, **arguments: object) -> str:
    with started(folder, source, **arguments) as (cluster, supervisor):
        supervisor.wait(300)
    result = cluster.result()
    assert result.verdict == "unknown"
    (failure,) = cluster.diagnostics.failures
    what, _, advice = failure.removeprefix("virtual time cannot simulate ").rpartition("; ")
    assert advice.endswith("in real time" if "not Python" in what else ", or run the application in real time")
    return what


@pytest.mark.parametrize(
    ("source", "what"),
    [
        ("try: socket.create_connection(('127.0.0.1', PORT))\nexcept BaseException: pass", "127.0.0.1:{}) at app.py:2"),
        ("asyncio.run(asyncio.open_connection('localhost', PORT))", "localhost:{}) at app.py:2"),
        pytest.param(
            NATIVE, "by native code) at app.py:5", marks=pytest.mark.skipif(sys.platform != "linux", reason="seccomp")
        ),
    ],
    ids=["socket", "asyncio", "native"],
)
def test_another_service_is_not_reached(tmp_path: Path, source: str, what: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as service:
        port = service.getsockname()[1]
        said = refusal(tmp_path, source.replace("PORT", str(port)))
        service.setblocking(False)
        with pytest.raises(BlockingIOError):
            service.accept()
    assert said == f"a connection to another service ({what.format(port)}"


@pytest.mark.parametrize(
    ("package", "source", "what"),
    [
        (
            "confluent_kafka",
            "import confluent_kafka\nconfluent_kafka.Producer({'bootstrap.servers': SERVERS})",
            "a client with threads of its own (confluent-kafka) at app.py:3",
        ),
        pytest.param(
            "kafka",
            "import kafka\nkafka.KafkaProducer(bootstrap_servers=SERVERS).send('orders', b'').get()",
            "a client with threads of its own (kafka-python) at app.py:3",
            marks=pytest.mark.soak,
        ),
        ("select", "import select\nselect.select([0], [], [])", "waiting for sockets outside asyncio at app.py:3"),
        ("asyncio", "asyncio._set_running_loop(asyncio.BaseEventLoop())", "another event loop (asyncio) at app.py:2"),
        ("os", "os.execvp('true', ['true'])", f"{OUTSIDE} (it ended with code 0)"),
        ("subprocess", "import subprocess\nsubprocess.run(['true'])", "a child process at app.py:3"),
        pytest.param(
            "asyncio",
            "async def spin():\n    while True: await asyncio.sleep(0)\nasyncio.run(spin())",
            "a loop that never sleeps at app.py:3 (the limit is 200,000 turns in a row)",
            marks=pytest.mark.soak,
        ),
    ],
    ids=["confluent-kafka", "kafka-python", "select", "own loop", "exec", "process", "never sleeps"],
)
def test_it_is_named(tmp_path: Path, package: str, source: str, what: str) -> None:
    pytest.importorskip(package)
    assert refusal(tmp_path, source) == what


@pytest.mark.soak
def test_code_that_never_waits(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(launch, "MOST_STEP_S", 3)
    what = refusal(tmp_path, "while True: sys.maxsize")
    assert what == "code that never waits at app.py:2 (the limit is 3 s of real time in a row)"


@pytest.mark.parametrize(
    ("words", "what"),
    [
        (("touch", "ran"), "a program that is not Python (touch)"),
        ((sys.executable, "-I", "-c", "open('ran', 'w')"), "Python with the option -I"),
        (("sh", "-c", ":"), f"{OUTSIDE} (it ended with code 0)"),
        (("env", "-u", "PYTHONPATH", sys.executable, "-c", "exit(3)"), f"{OUTSIDE} (it ended with code 3)"),
        (("env", "PYTHONPATH=src", sys.executable, "-c", "open('ran', 'w')"), "a command that replaces PYTHONPATH"),
    ],
)
def test_commands_that_stay_outside(tmp_path: Path, words: tuple[str, ...], what: str) -> None:
    assert refusal(tmp_path, "", words=words) == what
    assert not (tmp_path / "ran").exists()
