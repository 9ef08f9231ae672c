"""`fencepost real kafka`: real nodes lose what their settings permit them to lose, and the report shows how.

One short run is always played; the others come with `make conformance`.
"""

import json
import os
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest
from real_site import why_not

from fencepost.harness.real.java.distributions import java_command, kafka_class_path
from fencepost.histories.errors import InputError

#: Longer than anything takes on a machine that is busy with something else.
_PATIENCE_S = 600
_VERSION = "4.1.0"
#: A leader that nobody else reaches, while its clients do; for so long that some write to it on any machine.
_CUT_OFF = [{"kind": "cut-roles", "at": "7s", "duration": "15s", "target": "leader orders-0", "others": "brokers"}]
#: A leader that followers do not reach shrinks the ISR to itself, and dies.
_LAST_IN_SYNC = [
    {"kind": "cut-roles", "at": "7s", "duration": "16s", "target": "leader orders-0", "others": "brokers"},
    {"kind": "kill", "at": "20s", "duration": "6s", "target": "previous"}]


def _missing() -> str | None:
    for module in ("kafka", "kio", "kazoo"):
        if find_spec(module) is None:
            return f"no real Kafka can be asked: {module} is not installed (it comes with the extra `dev`)"
    try:
        java_command(kafka_class_path(version=_VERSION), "")
    except InputError as error:
        return f"no real Kafka can be tried: {error}"
    return why_not()


_reason = _missing()
pytestmark = pytest.mark.skipif(_reason is not None, reason=_reason or "")


def _trial(folder: Path, schedule: list[dict[str, Any]], *arguments: str, duration: str = "24s") -> dict[str, Any]:
    """What a run under that schedule tells."""
    (folder / "schedule.json").write_text(json.dumps(schedule))
    return _told(folder, "--kafka-version", _VERSION, "--duration", duration, "--schedule", "schedule.json", *arguments)


def _told(folder: Path, *arguments: str) -> dict[str, Any]:
    """What a run tells; it leaves nothing behind."""
    (folder / "temporary").mkdir()
    command = [sys.executable, "-m", "fencepost", "real", "kafka", "--json", *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=_PATIENCE_S, env={
        **os.environ, "PYTHONPATH": os.pathsep.join(sys.path), "TMPDIR": str(folder / "temporary")})
    assert done.returncode in (0, 1), (done.stdout[-2000:], done.stderr)
    assert list((folder / "temporary").iterdir()) == []
    told: dict[str, Any] = json.loads(done.stdout)
    assert done.returncode == (told["verdict"] != "valid")
    assert told["coverage"]["operations"]["produce ok"] > 0
    return told


def test_acks_1_loses_what_only_a_deposed_leader_had(tmp_path: Path) -> None:
    (tmp_path / "producer.properties").write_text("acks=1\n")
    told = _trial(tmp_path, _CUT_OFF, "--combined", "--rate", "300", "--producer-properties", "producer.properties")
    assert {violation["rule"] for violation in told["violations"]} == {"NoAckedRecordLost"}
    lost = told["violations"][0]
    assert lost["message"].startswith("The setting acks=1 permits this loss.")
    assert any("was cut off from" in line for line in lost["because"])
    assert (tmp_path / told["run_directory"] / "report.html").is_file()
    verdicts = {checker["checker"]: checker["verdict"] for checker in told["checkers"]}
    assert verdicts == {**dict.fromkeys(verdicts, "valid"), "read-logs": "invalid"}
    assert {"raft-elections", "told-leaders", "stale-requests", "client-metadata", "services"} < set(verdicts)


@pytest.mark.conformance
def test_acks_all_loses_nothing_there(tmp_path: Path) -> None:
    told = _trial(tmp_path, _CUT_OFF, "--combined")
    assert told["violations"] == []


@pytest.mark.conformance
def test_an_unclean_election_loses_what_was_acknowledged_to_everybody(tmp_path: Path) -> None:
    (tmp_path / "server.properties").write_text("unclean.leader.election.enable=true\nmin.insync.replicas=1\n")
    told = _trial(tmp_path, _LAST_IN_SYNC, "--controllers", "1", "--server-properties", "server.properties",
                  duration="28s")
    lost = [violation["message"] for violation in told["violations"] if violation["rule"] == "NoAckedRecordLost"]
    assert lost
    assert lost[0].startswith("The setting unclean.leader.election.enable=true permits this loss.")


@pytest.mark.conformance
@pytest.mark.parametrize("arguments", [("--combined",), ("--mode", "zk", "--kafka-version", "3.9.1")])
def test_a_sound_cluster_is_valid_under_all_that_can_be_done_to_it(tmp_path: Path, arguments: tuple[str, ...]) -> None:
    schedule = [
        {"kind": "kill", "at": "6s", "duration": "3s", "target": "leader orders-0"},
        {"kind": "isolate", "at": "12s", "duration": "5s", "target": "active-controller"},
        {"kind": "pause", "at": "20s", "duration": "5s", "target": "leader orders-0"}]
    assert _trial(tmp_path, schedule, *arguments, duration="27s")["violations"] == []


@pytest.mark.conformance
@pytest.mark.parametrize(("schedule", "arguments", "rule", "message"), [
    ("changed-minimum", (), "EventuallyWriteAcked", "no acks=all produce to orders-0 succeeded"),
    ("changed-reassignment", ("--brokers", "4"), "EventuallyWriteAcked", "no acks=all produce to orders-0 succeeded"),
    ("late-deletion", (), "AcknowledgedMetadataWrite", "nobody is known to have deleted it since"),
    ("late-metadata", ("--brokers", "4"), "MetadataGoesForward", "It has gone back to old metadata"),
])
def test_an_example_shows_a_flaw_of_a_release(
    tmp_path: Path, schedule: str, arguments: tuple[str, ...], rule: str, message: str
) -> None:
    told = _told(tmp_path, "--schedule", schedule, *arguments)
    assert {violation["rule"] for violation in told["violations"]} == {rule}
    assert any(message in violation["message"] for violation in told["violations"])
