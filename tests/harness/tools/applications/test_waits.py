"""A stalled program says where it waits, whatever its runtime."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.run_records import Backlog
from fencepost.harness.tools.applications.processes.command import Command

PYTHON = """import threading
def ship():
    open("up", "w").close(); threading.Event().wait()
ship()
"""
JAVA = """public class App { public static void main(String[] arguments) throws Exception {
  new java.io.File("up").createNewFile(); new java.util.concurrent.CountDownLatch(1).await();
} }
"""
GO = """package main
import ("os"; "time")
func main() { os.Create("up"); time.Sleep(time.Hour) }
"""


@pytest.mark.parametrize(
    ("file", "source", "build", "command", "place"),
    [
        ("app.py", PYTHON, ["true"], [sys.executable, "app.py"], "app.py:3 in ship, from app.py:4 in <module>"),
        pytest.param(
            "App.java",
            JAVA,
            ["javac"],
            "java App; true",
            "App.java:2 in App.main",
            marks=[pytest.mark.conformance, pytest.mark.needs("java")],
        ),
        pytest.param(
            "app.go",
            GO,
            ["go", "build"],
            "./app",
            "app.go:3 in main.main",
            marks=[pytest.mark.conformance, pytest.mark.needs("go")],
        ),
    ],
    ids=["python", "jvm", "go"],
)
def test_the_place_is_shown(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, file: str, source: str, build: list[str], command: str, place: str
) -> None:
    if sys.platform != "linux":
        pytest.skip("it needs Linux")
    monkeypatch.chdir(tmp_path)
    Path(file).write_text(source)
    subprocess.run([*build, file], check=True)
    with LiveCluster(brokers=1, controllers=1) as cluster:
        cluster.start(command)
        deadline_s = time.monotonic() + 120
        while not Path("up").exists() and time.monotonic() < deadline_s:
            time.sleep(0.05)
        with pytest.raises(AssertionError, match="stack "):
            cluster.wait_until_caught_up(timeout=0.1)
    about = cluster.result().data["application"]
    assert [line.partition(" at ")[2] for line in about["waits"]] == [place]
    assert about["failures"] == []


@pytest.mark.soak
def test_stacks_on_standard_output_do_not_reach_a_listener(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A JVM prints them there, and a driver's lines must keep to its protocol."""
    monkeypatch.chdir(tmp_path)
    heard: list[bytes] = []
    script = "trap 'echo stacks; : > asked' URG; echo line; while :; do sleep 0.05; done"
    with LiveCluster(brokers=1, controllers=1) as cluster:
        cluster.supervise(Command(["sh", "-c", script], None, listener=lambda _, lines: heard.extend(lines)))
        deadline_s = time.monotonic() + 120
        while not heard and time.monotonic() < deadline_s:
            time.sleep(0.05)
        cluster.application.give_up(Backlog([0]))
    assert (heard, Path("asked").exists()) == ([b"line"], True)
