"""A real node leaves nothing behind, however its test ends. A Python script stands in for Java."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from real_side.processes import START_S

#: The fake Java formats a log directory, or runs as a node that listens on its port, if it has one.
_JAVA = f"""#!{sys.executable}
import pathlib, socket, sys, time
settings = pathlib.Path(next(word for word in sys.argv if word.endswith(".properties")))
properties = dict(line.split("=", 1) for line in settings.read_text().splitlines())
storage = pathlib.Path(properties["log.dirs"])
if "format" in sys.argv:
    storage.mkdir()
    (storage / "meta.properties").write_text("node.id=0")
else:
    assert (storage / "meta.properties").read_text().startswith("node.id=7")
    if "port" in properties:
        listening = socket.create_server(("127.0.0.1", int(properties["port"])))
    time.sleep(600)
"""
_TEST = """
import sys, time
from real_side.node import free_ports, node
(port,) = free_ports(1)
with node("0", {"node.id": "7", **({"port": str(port)} if sys.argv[1] == "it answers" else {})}, port):
    print("it answers", flush=True)
    time.sleep(600)
"""


def _until(condition: Callable[[], bool], what: str) -> None:
    deadline_s = time.monotonic() + START_S
    while not condition():
        assert time.monotonic() < deadline_s, what
        time.sleep(0.02)


def _command_lines() -> list[list[str]]:
    found = []
    for process in Path("/proc").glob("[0-9]*/cmdline"):
        try:
            found.append(process.read_bytes().decode(errors="replace").split("\0"))
        except OSError:
            continue
    return found


@pytest.mark.skipif(not Path("/proc/self/cmdline").exists(), reason="there is no /proc to look for processes in")
@pytest.mark.parametrize(
    ("when", "how"), [("it answers", signal.SIGINT), ("it answers", signal.SIGKILL), ("it starts", signal.SIGTERM)]
)
def test_nothing_is_left_behind(tmp_path: Path, when: str, how: signal.Signals) -> None:
    programs, cache, temporary = (tmp_path / name for name in ("bin", "cache", "temporary"))
    for folder in (programs, cache / "fencepost" / "kafka-0", temporary):
        folder.mkdir(parents=True)
    (cache / "fencepost" / "kafka-0" / "complete").write_text("{}")
    for name in ("java", "mvn"):
        (programs / name).write_text(_JAVA)
        (programs / name).chmod(0o755)

    def java_runs() -> bool:
        return any(str(programs / "java") in words[:2] and "kafka.Kafka" in words for words in _command_lines())

    test = subprocess.Popen(
        [sys.executable, "-c", _TEST, when],
        stdout=subprocess.PIPE,
        env={
            **os.environ,
            "TMPDIR": str(temporary),
            "XDG_CACHE_HOME": str(cache),
            "PATH": os.pathsep.join((str(programs), os.environ["PATH"])),
            "PYTHONPATH": os.pathsep.join(sys.path),
        },
    )
    with test:
        assert test.stdout is not None
        if when == "it answers":
            assert test.stdout.readline() == b"it answers\n"
        _until(java_runs, "Java was never there")
        assert list(temporary.glob("fencepost-kafka-*"))
        test.send_signal(how)
    _until(lambda: not java_runs(), "Java is still there")
    _until(lambda: not list(temporary.iterdir()), "the folder is still there")
