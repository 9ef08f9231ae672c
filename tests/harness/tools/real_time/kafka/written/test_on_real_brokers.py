"""Schedules with a workload on real brokers: those of the catalogue, and those of flaws that the model lacks.

`make conformance` runs five of the catalogue's, which must have a verdict. `make conformance-all` runs each one that
real brokers can follow, and lists those that are UNKNOWN as skipped.
"""

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from suite.prerequisites import providing

from fencepost.harness.java.distributions import java_command, kafka_class_path
from fencepost.harness.spec.obstacles.real_obstacles import real_obstacles
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs

pytestmark = [pytest.mark.conformance, pytest.mark.needs("namespaces")]

_VERSION = "4.4.0"
_FIVE = ("KAFKA-20734", "KAFKA-6119", "KAFKA-9254", "KAFKA-13127", "KAFKA-16030")
_SCHEDULES = Path(__file__).with_name("schedules")
#: Longer than the run's own limits.
_PATIENCE_S = 3_000


def _run(folder: Path, schedule: object, version: str, *arguments: str) -> dict[str, Any]:
    for module in ("kafka", "kio", "kazoo", "confluent_kafka"):
        pytest.importorskip(module)
    with providing("kafka"):
        java_command(kafka_class_path(version=version), "")
    options = ["--json", "--schedule", str(schedule), "--kafka-version", version, *arguments]
    done = subprocess.run(
        [sys.executable, "-m", "fencepost", "real", "kafka", *options],
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=_PATIENCE_S,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    )
    assert done.returncode in (0, 1, 2), done.stderr
    report: dict[str, Any] = json.loads(done.stdout)
    return report


def _reasons(report: dict[str, Any]) -> list[str]:
    return [gap["message"] for gap in report["gaps"]]


@pytest.mark.parametrize(
    "bug_id",
    [
        *_FIVE,
        *(
            pytest.param(bug_id, marks=pytest.mark.exhaustive)
            for bug_id, bug in all_bugs().items()
            if bug.rules and bug_id not in _FIVE and not real_obstacles(bug_reproduction(bug_id).run_without_bug)
        ),
    ],
)
def test_real_brokers_agree_with_the_catalogue(tmp_path: Path, bug_id: str) -> None:
    # On a busy machine, a quorum of three can have an election that the simulation did not have.
    report = _run(tmp_path, bug_id, _VERSION, *(["--controllers", "1"] if bug_id in _FIVE else []))
    others = [reason for reason in _reasons(report) if f"which Kafka {_VERSION} lacks" not in reason]
    if report["verdict"] == "unknown" and others and bug_id not in _FIVE:
        pytest.skip(f"{bug_id} is UNKNOWN: {'; '.join(others)}")
    if all_bugs()[bug_id].releases.includes(_VERSION):
        assert report["verdict"] == "invalid", _reasons(report)
    else:
        assert (report["verdict"], len(_reasons(report))) == ("unknown", 1), report["violations"][:1]
        assert f"which Kafka {_VERSION} lacks" in _reasons(report)[0]


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("name", "version", "broken"),
    [
        ("leaderless-marker", "4.4.0", {"TxnAtomicity"}),
        ("leaderless-marker", "4.2.0", set()),
        ("removed-setting-returns", "4.4.0", {"NoAckedRecordLost"}),
        ("inherited-log-start", "4.4.0", {"NoAckedRecordLost"}),
    ],
)
def test_a_file_shows_a_flaw_of_its_release(tmp_path: Path, name: str, version: str, broken: set[str]) -> None:
    report = _run(tmp_path, _SCHEDULES / f"{name}.json", version, "--controllers", "1")
    assert report["verdict"] == ("invalid" if broken else "valid"), _reasons(report)
    assert {violation["rule"] for violation in report["violations"]} == broken
    assert json.loads((tmp_path / report["run_directory"] / "spec.json").read_text())["workload"]
