"""`fencepost real kafka --runs` on real brokers."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path
from xml.etree import ElementTree

import pytest
from suite.command_line import in_process

from fencepost.harness.runtime import pool
from fencepost.harness.tools.real_time.campaign import one_run

pytestmark = [pytest.mark.conformance, pytest.mark.needs("namespaces")]
ONE_NODE = ["--combined", "--brokers", "1", "--controllers", "1", "--faults", "pause"]


def _start(folder: Path, *options: str) -> subprocess.Popen[str]:
    command = [sys.executable, "-m", "fencepost", "real", "kafka", "--json", "--runs", "2", *ONE_NODE]
    command += ["--duration", "10s", *options]
    environment = {**os.environ, "TMPDIR": str(folder / "temporary")}
    return subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.PIPE, text=True)


def _has_server(folder: Path) -> bool:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            command = (process / "cmdline").read_bytes()
            if b"kafka.Kafka" in command and bytes(folder) in command:
                return True
    return False


def test_sigterm_leaves_nothing_and_the_campaign_resumes(tmp_path: Path) -> None:
    (tmp_path / "temporary").mkdir()
    with _start(tmp_path) as first:
        while first.poll() is None and not (list(tmp_path.glob("store/*.journal")) and _has_server(tmp_path)):
            time.sleep(0.2)
        first.send_signal(signal.SIGTERM)
        report = json.loads(first.communicate()[0])
    assert (first.returncode, report["done"], report["interrupted"]) == (2, 1, True)
    assert not _has_server(tmp_path)
    assert list((tmp_path / "temporary").iterdir()) == []
    with _start(tmp_path, "--resume", "--junit", "runs.xml") as second:
        report = json.loads(second.communicate()[0])
    assert (report["verdict"], report["done"], report["resumed"]) == ("valid", 2, 1)
    assert len(ElementTree.parse(tmp_path / "runs.xml").findall(".//testcase")) == 2


def test_a_run_that_misses_its_deadline_leaves_its_stacks_and_logs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    monkeypatch.setattr(pool, "Pool", pool.ThisProcess)
    # On a busy machine it takes over 20 s to format the storage, and no server has a log until then.
    monkeypatch.setattr(one_run.RealJob, "limit_s", 60)
    code, out, _ = in_process(monkeypatch, capfd)("real", "kafka", "--runs", "1", *ONE_NODE, "--duration", "5m")
    (folder,) = Path("store").glob("overdue-seed-1-*")
    assert (code, "had not ended after 60 s" in out) == (2, True)
    assert "in real_run" in (folder / "stacks.txt").read_text()
    assert "in _supervise" not in (folder / "stacks.txt").read_text()
    assert list(folder.glob("*.log"))
