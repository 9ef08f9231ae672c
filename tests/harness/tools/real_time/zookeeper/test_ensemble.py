"""`fencepost real zookeeper`: one short run of real servers under faults is checked and leaves nothing behind."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest
from oracles.declared_fields import differences
from suite.documents import DOCS, assert_as_shown
from suite.prerequisites import providing

from docs.transcripts import follow
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.java.distributions import java_command, zookeeper_class_path
from fencepost.histories.event import OK, Event
from fencepost.histories.history import read_history

#: Long enough for a busy machine.
_PATIENCE_S = 120
#: A run that takes longer has failed.
_LIMIT_S = 600
_SCHEDULE = [
    {"kind": "expire-session", "at": "500ms", "duration": "0s", "target": "client"},
    {"kind": "power-loss", "at": "1s", "duration": "1s", "target": "node 201"},
    {"kind": "kill", "at": "1s", "duration": "1s", "target": "node 203"},
    {"kind": "isolate", "at": "3s", "duration": "2s", "target": "node 202"},
    {"kind": "torn-tail", "at": "5s", "duration": "1s", "target": "zookeeper"},
    {"kind": "pause", "at": "6s", "duration": "1s", "target": "active-controller"},
]


@pytest.fixture(scope="module", autouse=True)
def _jars() -> None:
    pytest.importorskip("kazoo")
    with providing("zookeeper"):
        java_command(zookeeper_class_path(), "")


pytestmark = pytest.mark.needs("namespaces")


def _start(folder: Path, *arguments: str) -> subprocess.Popen[str]:
    (folder / "temporary").mkdir(exist_ok=True)
    return subprocess.Popen(
        [sys.executable, "-m", "fencepost", "real", "zookeeper", "--json", *arguments],
        cwd=folder,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "TMPDIR": str(folder / "temporary")},
    )


def _traces(folder: Path) -> tuple[str, list[str], list[Path]]:
    """The network's interfaces, the servers that run for this folder, the temporary files."""
    interfaces = subprocess.run(["ip", "-brief", "link"], capture_output=True, text=True, check=True).stdout
    servers = []
    for process in Path("/proc").glob("[0-9]*"):
        try:
            is_server = b"QuorumPeerMain" in (process / "cmdline").read_bytes()
            if is_server and str(folder).encode() in (process / "environ").read_bytes():
                servers.append(process.name)
        except OSError:
            continue
    return interfaces, servers, list((folder / "temporary").glob("*"))


@pytest.fixture(scope="module")
def real_run(tmp_path_factory: pytest.TempPathFactory) -> tuple[Path, dict[str, Any]]:
    """A run with `_SCHEDULE` and a user's zoo.cfg: its folder and its JSON report."""
    folder = tmp_path_factory.mktemp("real_run")
    (folder / "schedule.json").write_text(json.dumps(_SCHEDULE))
    (folder / "zoo.cfg").write_text(f"tickTime=400\ndataLogDir={folder}/log\nserver.1=elsewhere:2888:3888\n")
    before = _traces(folder)
    with _start(
        folder, "--duration", "7s", "--schedule", "schedule.json", "--zookeeper-properties", "zoo.cfg"
    ) as process:
        try:
            out, err = process.communicate(timeout=_LIMIT_S)
        finally:
            process.kill()
    assert process.returncode == 2, out + err
    assert _traces(folder) == before
    assert sorted(path.name for path in folder.iterdir()) == ["schedule.json", "store", "temporary", "zoo.cfg"]
    return folder, json.loads(out)


def test_a_sound_ensemble_keeps_every_rule_and_faults_that_did_not_happen_make_the_run_unknown(
    real_run: tuple[Path, dict[str, Any]],
) -> None:
    _, report = real_run
    assert report["verdict"] == "unknown"
    assert {checker["checker"]: checker["verdict"] for checker in report["checkers"]} == dict.fromkeys(
        ("znode-losses", "znode-writes", "session-order", "znode-locks", "service-after-heal", "evidence"), "valid"
    ) | {"exits": "valid", "asked-faults": "unknown"}
    assert report["coverage"]["faults"] == {"expire-session": 1, "isolate": 1, "kill": 1, "power-loss": 1}
    assert report["coverage"]["operations"]["close ok"] >= 1
    assert [(skip["kind"], skip["why"]) for skip in report["skipped"]] == [
        ("torn-tail", "only the simulation can inject this fault"),
        ("pause", "no node fits the target; there was no active controller until the run ended"),
    ]


def test_the_run_is_stored_with_the_servers_logs(real_run: tuple[Path, dict[str, Any]]) -> None:
    folder, report = real_run
    run = folder / report["run_directory"]
    assert sorted(log.name for log in (run / "logs").iterdir()) == ["201.log", "202.log", "203.log"]
    assert "LEADING" in "".join(log.read_text() for log in (run / "logs").iterdir())
    assert report["replay"].endswith("--schedule store/real-zookeeper-1")
    assert differences(read_history(run / "history.jsonl").events) == []


def test_one_impossible_read_is_found(real_run: tuple[Path, dict[str, Any]]) -> None:
    """The real history is edited so that its last read returns a znode's initial version."""
    folder, report = real_run
    history = read_history(folder / report["run_directory"] / "history.jsonl")
    last = max(
        event.index
        for event in history.events
        if event.type == OK and event.f == "read" and (event.epochs or {})["version"] > 0
    )
    lie = history.events[last]
    events = [
        event if event.index != last else lie._replace(value=0, epochs={**(lie.epochs or {}), "version": 0})
        for event in history.events
    ]
    rules = {rule for result in run_checkers(history.header, events) for rule in result.counts}
    assert "SessionOrder" in rules


def _has_a_session_gone_back(events: list[Event]) -> bool:
    """Whether a process has read an older version of a register than it had read before."""
    newest: dict[tuple[Any, Any], int] = {}
    for event in events:
        if event.type == OK and event.f == "read":
            if event.epochs["version"] < newest.get((event.process, event.key), 0):
                return True
            newest[event.process, event.key] = event.epochs["version"]
    return False


@pytest.mark.conformance
def test_the_how_to(tmp_path: Path) -> None:
    """The servers race, so the stored history decides which verdicts are right."""
    steps = list(follow(DOCS / "clusters" / "real-brokers.md", tmp_path, section="ZooKeeper"))
    events = read_history(tmp_path / "store/real-zookeeper-1/history.jsonl").events
    run, check = ["INVALID ... every write to the disk of ..."], ["INVALID ... model versioned-register ..."]
    if not _has_a_session_gone_back(events):
        check.append("VALID ... model versioned-register ...")
        if any(event.f == "kill" and event.error is not None for event in events):
            run.append("UNKNOWN ... skipped fault 1 kill ... is down already ...")
        else:
            run.append("VALID ... 2 faults in ...")
    assert_as_shown(steps, {"forgotten-disk-error": run, "fencepost check": check})


@pytest.mark.conformance
@pytest.mark.parametrize("how", [signal.SIGINT, signal.SIGKILL])
def test_nothing_is_left_of_a_run_that_is_ended(tmp_path: Path, how: signal.Signals) -> None:
    (tmp_path / "temporary").mkdir()
    interfaces, servers, files = _traces(tmp_path)
    with _start(tmp_path, "--duration", "10m") as process:
        assert process.stderr is not None
        while "injecting faults" not in process.stderr.readline():
            assert process.poll() is None
        assert len(_traces(tmp_path)[1]) == 3
        process.send_signal(how)
        process.communicate()
    assert process.returncode == {signal.SIGINT: 2, signal.SIGKILL: -9}[how]
    deadline_s = time.monotonic() + _PATIENCE_S
    while _traces(tmp_path)[:2] != (interfaces, servers):
        assert time.monotonic() < deadline_s, "something is still there"
        time.sleep(0.02)
    assert [list(folder.iterdir()) for folder in _traces(tmp_path)[2]] == ([] if how == signal.SIGINT else [[]])
    assert files == []
