"""Nine public proposals can be written with the public names, and get the right verdict and comparison."""

import json
import re
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.locations import ROOT

from fencepost.harness.simulation.plugin_use import private_notes
from fencepost.harness.spec.plugins.plugin import load_plugins

PROPOSALS = ROOT / "tests/support/small_runs/proposals"
RECOVERY = ROOT / "examples" / "proposal" / "unclean_recovery.py"


def fault(kind: str, at: str, duration: str, target: str, **fields: object) -> dict[str, object]:
    return {"kind": kind, "at": at, "duration": duration, "target": target, **fields}


def writes(partitions: int = 1) -> list[dict[str, object]]:
    create = {"f": "create-topic", "key": "orders", "partitions": partitions, "replication_factor": 3, "configs": {}}
    produce = {"f": "produce", "topic": "orders", "count": 1, "acks": "all", "idempotent": True}
    return [
        {"at": "500ms", "client": 2, "retry": True, **create},
        *(
            {"at": "1s", "times": 35, "every": "200ms", "client": 2, "partition": n, **produce}
            for n in range(partitions)
        ),
        *({"at": "13s", "client": 2, "f": "final-read", "topic": "orders", "partition": n} for n in range(partitions)),
    ]


POLL = {"every": "200ms", "f": "poll", "group": "g", "topics": ["orders"], "protocol": "consumer"}
LATE_COMMIT = {
    "duration": "12s",
    "faults": [
        {
            "kind": "hold-message",
            "at_point": {"point": "sent:OffsetCommitRequest", "from": "2900ms"},
            "target": "here",
            "duration": "7s",
        }
    ],
    "workload": [
        *writes(2),
        {"at": "1s", "times": 50, "client": 0, "auto_commit": True, **POLL},
        {"at": "7s", "times": 14, "client": 1, **POLL},
        {"at": "9500ms", "client": 1, "f": "commit-offsets", "group": "g"},
        {"at": "16s", "client": 2, "f": "final-offsets", "group": "g", "partitions": ["orders-0", "orders-1"]},
    ],
}
REASSIGN = {"at": "3s", "client": 1, "f": "reassign", "key": "orders-0"}
POWER_LOSS = [fault("power-loss", "3s", "2s", "active-controller")]
#: The file -> its schedule or faults, further options, the verdict, and a measure that gets better or worse.
CASES = {
    "pre_vote_after_resignation": (
        [fault("shutdown", "2s", "2s", "active-controller"), fault("shutdown", "6s", "2s", "active-controller")],
        ("--controllers", 5),
        "valid",
        None,
    ),
    "deferred_sync": (POWER_LOSS, (), "valid", None),
    "deferred_sync_unsafe": ([fault("pause", "3s", "2s", "standby-controller")], (), "invalid", None),
    "quorum_acks_unsafe": ([fault("pause", "3s", "2s", "follower orders-0")], (), "invalid", None),
    "older_epoch_unsafe": (
        LATE_COMMIT,
        ("--broker-property", "group.consumer.session.timeout.ms=6000"),
        "invalid",
        None,
    ),
    "shutdown_check": (
        [fault("kill", "2s", "5s", "broker 1"), fault("shutdown", "5s", "2s", "broker 2")],
        ("--mode", "zk"),
        "valid",
        None,
    ),
    "handover": (
        [fault("cut-roles", "2s", "6s", "leader orders-0", others="brokers")],
        (),
        "valid",
        ("write_downtime_us", "better"),
    ),
    "no_epoch_bump": (
        {
            "duration": "9s",
            "faults": [fault("pause", "2s", "50ms", "broker 1")],
            "workload": [*writes(), {**REASSIGN, "replicas": [1, 2]}, {**REASSIGN, "at": "5s", "replicas": [1]}],
        },
        (),
        "valid",
        ("leader_elections", "better"),
    ),
    "broker_lease": (
        [fault("kill", "2s", "5s", "active-controller", name="a"), fault("kill", "2s", "5s", "controller but a")],
        (),
        "valid",
        ("write_downtime_us", "worse"),
    ),
    "unclean_recovery": (
        json.loads((RECOVERY.parent / "last_replica.json").read_text()),
        ("--kafka-version", "4.1"),
        "valid",
        ("lost_records", "better"),
    ),
}


def file_of(name: str) -> Path:
    return RECOVERY if name == RECOVERY.stem else PROPOSALS / f"{name}.py"


@pytest.mark.parametrize("name", CASES)
def test_a_proposal_is_short_and_uses_only_public_names(name: str) -> None:
    source = file_of(name).read_text()
    assert len(source.splitlines()) < 60
    assert set(re.findall(r"from (fencepost\S*)", source)) == {"fencepost.plugin"}
    assert private_notes(load_plugins([file_of(name)], "plugins")) == []


@pytest.mark.parametrize(
    "name",
    [
        name
        if name in ("older_epoch_unsafe", "broker_lease", "handover")
        else pytest.param(name, marks=pytest.mark.soak)
        for name in CASES
    ],
)
@pytest.mark.explains
def test_a_proposal_gets_the_right_verdict(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    schedule, options, verdict, expected = CASES[name]
    if isinstance(schedule, list):
        schedule = {"duration": "9s", "faults": schedule, "workload": writes()}
    monkeypatch.chdir(tmp_path)
    Path("schedule.json").write_text(json.dumps(schedule))
    command = ("run", "--schedule", "schedule.json", "--plugin", file_of(name), *options, "--json")
    _, printed, error = in_process(monkeypatch, capsys)(*command)
    assert error == ""
    result = json.loads(printed)
    assert result["verdict"] == verdict, (result["evidence"]["gaps"], [one["message"] for one in result["violations"]])
    if verdict == "invalid":
        (explained,) = [one for one in result["violations"] if "change_blame" in one]
        assert explained["without_change"] == []
        assert any(line.startswith(f"{name}.py:") for line in explained["change_blame"]["needed"].values())
    if expected is not None:
        assert result["baseline"]["measures"][expected[0]][expected[1]] == 1
