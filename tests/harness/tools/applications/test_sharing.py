"""Cases run at once only if the first run shows nothing that they would share."""

import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest

from fencepost.harness.runtime import concurrency_limit
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.footprint import Footprint, watching_footprint
from fencepost.harness.tools.applications.processes.stack_dumps import with_probe
from fencepost.harness.tools.applications.running.sharing import why_shared

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="only Linux shows what a run uses")


@pytest.fixture(autouse=True)
def _in_a_project(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "project" / "data").mkdir(parents=True)
    monkeypatch.chdir(tmp_path / "project")


@pytest.mark.parametrize(
    ("program", "has_probe", "words"),
    [
        (
            "open('app.log', 'w'); import sqlite3, tempfile; sqlite3.connect(':memory:'); tempfile.TemporaryFile()",
            True,
            None,
        ),
        ("open('lock', 'w'); os.remove('lock')", True, "lock was written"),
        ("open('data/ids.txt', 'w').close()", False, "ids.txt was written"),
        ("open('../ids', 'w').close()", True, "ids was written"),
        ("kept = open('../ids', 'w')", False, "ids was written"),
        ("kept = socket.create_server(('127.0.0.1', 0))", False, "each run needs port"),
    ],
)
def test_what_a_program_leaves_outside_its_run(program: str, has_probe: bool, words: str | None) -> None:
    with watching_footprint() as footprint:
        variables = {**os.environ, "FENCEPOST_INSTANCE": "0", **(with_probe({}) if has_probe else {})}
        command = [sys.executable, "-uc", f"import os, socket, sys; {program}; print(); sys.stdin.read()"]
        with subprocess.Popen(command, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            process.stdout.readline()
            footprint.look()
    why = why_shared(LiveClusterRecord(LiveClusterPlan(describe({"command": ["app"]}))), footprint)
    assert why is None if words is None else words in why


def test_servers_and_ports_that_the_run_does_not_own() -> None:
    def why(footprint: Footprint, **options: object) -> str | None:
        return why_shared(LiveClusterRecord(LiveClusterPlan(describe({"command": ["app"], **options}))), footprint)

    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    assert why(Footprint(called={port}, listening={port})) is None
    assert f"a server on port {port}" in why(Footprint(called={port}))
    assert "all runs use one db" in why(Footprint(), dependencies={"db": f"127.0.0.1:{port}"})
    assert f"needs port {port}" in why(Footprint(), port=port)
    assert "uses psql" in why(Footprint(), setup="psql -f reset.sql")
    assert "container" in why(Footprint(), command=["docker", "run", "app"])


def test_one_more_run_starts_for_each_interval_with_an_idle_cpu(monkeypatch: pytest.MonkeyPatch) -> None:
    now_s = idle_s = 0.0
    monkeypatch.setattr(concurrency_limit.time, "monotonic", lambda: now_s)
    monkeypatch.setattr(concurrency_limit, "_idle_s", lambda: idle_s)
    gate = concurrency_limit.ConcurrencyLimit(least=2)
    now_s, idle_s = 1, 0.1
    assert [gate.admits(1), gate.admits(2)] == [True, False]
    now_s, idle_s = 2, 1
    assert [gate.admits(2), gate.admits(3)] == [True, False]
