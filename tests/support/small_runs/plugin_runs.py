"""Small runs with a plugin that a test has written."""

import json
import shutil
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost import RunResult, RunSpec, Shape, run

EXAMPLES = ROOT / "examples" / "proposal"
SMALL = ("--controllers", 1, "--clients", 1, "--duration", "3s")
KILL = [{"kind": "kill", "at": "1s", "duration": "2s", "target": "leader orders-0"}]
WRITE = {"client": 0, "f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": "all", "idempotent": True}
ONE_RUN = ("run", *SMALL, "--schedule", "kill.json", "--workload", "writes.json")
MINE = ("--plugin", "mine.py")
WAITS = "class Mine(Partition):\n def has_enough_replicas(self): "
ELECTS = "class Mine(LeaderElection):\n def choose_leader(self, election): "
IDLE = "class Mine(FastLeaderElection):\n def is_quorum(self, servers): return True"
#: A change that is asked at each election, and always agrees with Kafka.
NEUTRAL = ELECTS + "return super().choose_leader(election)"
LAST = ELECTS + "return election.candidates[-1] if election.candidates else None"


def in_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """Enter a directory with the examples, a schedule and a workload. Return what runs the command line."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", list(sys.path))
    shutil.copytree(EXAMPLES, tmp_path, dirs_exist_ok=True)
    Path("kill.json").write_text(json.dumps(KILL))
    Path("writes.json").write_text(json.dumps([{"at": "900ms", "times": 9, "every": "200ms", **WRITE}]))
    return in_process(monkeypatch, capsys)


def write(source: str) -> None:
    Path("mine.py").write_text(f"import itertools, sys; from fencepost.plugin import *\n{source}\n")


def with_plugin(spec: RunSpec, source: str, directory: Path) -> RunSpec:
    (file := directory / "mine.py").write_text(f"from fencepost.plugin import *\n{source}\n")
    return replace(spec, plugins=[str(file)])


def run_with(source: str, **fields: object) -> RunResult:
    write(source)
    fields = {"faults": KILL, "workload_kind": "writes.json", "duration_us": 4_000_000, **fields}
    return run(RunSpec(1, shape=Shape(1, 3, 1, zookeepers=1), plugins=["mine.py"], **fields))
