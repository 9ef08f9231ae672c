"""Kafka's preconditions for a broker before a migration, and the epoch check of a rollback."""

import json
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.assessing import migration
from fencepost.harness.tools.advice.compare.migration import STEPS
from fencepost.model.bugs.migration_flaws import SkipsEpochCheck
from fencepost.model.configuration.cluster.reading import read_cluster
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import Shape

VERSION = "inter.broker.protocol.version"
BROKER = {"broker.id": "1", "zookeeper.connect": "a,b,c", "offsets.topic.num.partitions": "1"}
MIGRATING = {"zookeeper.metadata.migration.enable": "true", "controller.listener.names": "CONTROLLER"}


def unmet(*files: dict[str, str]) -> list[tuple[str, bool]]:
    nodes = [
        (f"n{place}", [Property(name, value, f"n{place}") for name, value in {**BROKER, **file}.items() if value])
        for place, file in enumerate(files)
    ]
    return [(each.name, each.blocks) for each in read_cluster(nodes, "zk").preconditions]


@pytest.mark.parametrize(
    ("file", "expected"),
    [
        ({}, []),
        ({VERSION: "3.9"}, []),
        ({VERSION: "3.9-IV0", "log.dirs": "/a"}, []),
        ({VERSION: "2.8"}, [(VERSION, True)]),
        ({VERSION: "3.3-IV3"}, [(VERSION, True)]),
        ({VERSION: "3.5"}, [(VERSION, True)]),
        ({VERSION: "3.6"}, [(VERSION, False)]),
        ({"log.dirs": "/a,/b"}, [("log.dirs", False)]),
        ({"log.dirs": "/a,/b", VERSION: "3.7-IV1"}, [("log.dirs", True), (VERSION, False)]),
        ({"log.dirs": "/a,/b", VERSION: "3.7"}, [(VERSION, False), ("log.dirs", False)]),
        ({"broker.id": "-1"}, [("broker.id", True)]),
        ({"broker.id": ""}, [("broker.id", False)]),
        ({"broker.id": "0"}, []),
        ({**MIGRATING, "controller.quorum.voters": "1@q:9093"}, [("controller.quorum.voters", True)]),
        ({**MIGRATING, "controller.quorum.voters": "9@q:9093"}, []),
        ({"authorizer.class.name": "kafka.security.authorizer.AclAuthorizer"}, [("authorizer.class.name", False)]),
        (
            {"control.plane.listener.name": "SSL", "listeners": "PLAINTEXT://:9092,SSL://:9093"},
            [("control.plane.listener.name", False)],
        ),
    ],
)
def test_unmet_preconditions_of_a_file(file: dict[str, str], expected: list[tuple[str, bool]]) -> None:
    assert unmet(file) == expected


def test_one_broker_of_several_blocks_the_migration() -> None:
    assert unmet({}, {"broker.id": "2", VERSION: "3.1"}, {"broker.id": "3"}) == [(VERSION, True)]


def test_advise_names_the_setting_and_run_refuses_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("s.properties").write_text("".join(f"{name}={value}\n" for name, value in {**BROKER, VERSION: "3.1"}.items()))
    command = in_process(monkeypatch, capsys)
    code, out, err = command("run", "--mode", "migration", "--server-properties", "s.properties")
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert f"s.properties line 4: {VERSION}=3.1: a broker does not start" in err
    figures = dict.fromkeys((*STEPS, "total", "frozen", "leaderless"), 1)
    timed = migration.MigrationAdvice(1, 1, (1,), figures, dict.fromkeys(STEPS, ()))
    monkeypatch.setattr(migration, "advise_migration", lambda *_: timed)  # the times take seconds to simulate
    code, out, _ = command(
        "advise", "--migration", "--partitions", "1", "--jobs", "1", "--json", "--server-properties", "s.properties"
    )
    answer = json.loads(out)
    assert (code, answer["ready"], [each["name"] for each in answer["preconditions"]]) == (1, False, [VERSION])
    assert "/controller_epoch" in answer["steps"][2]["way_back"]


@pytest.mark.parametrize("follows_the_manual", [True, False])
def test_a_rollback_raises_the_controller_epoch_above_the_quorums(
    monkeypatch: pytest.MonkeyPatch, follows_the_manual: bool
) -> None:
    """With 3.9's claim, which adds only one to /controller_epoch, after several elections of the quorum."""
    monkeypatch.setattr(SkipsEpochCheck, "must_compare_epochs", lambda _: follows_the_manual)
    point = {"point": "raft.became-leader"}
    elections = [
        {"kind": "kill", "at_point": {**point, "count": count}, "duration_us": 10_000, "target": {"role": "here"}}
        for count in range(1, 10)
    ]
    back = {"kind": "roll-back", "at_point": {"point": "migration.dual-write", "delay_us": 100_000}}
    run = Execution(
        RunSpec(
            1,
            "migration",
            shape=Shape(clients=1),
            duration_us=12_000_000,
            bugs=("ROLL-BACK-EPOCH",),
            faults=[*elections, back],
            workload=[],
        )
    )
    run.run_to_end()
    events = run.recorder.events
    quorum = max(
        event.epochs["leader_epoch"]
        for event in events
        if event.f == "raft-state" and event.epochs and event.value["state"] == "leader"
    )
    on_zookeeper = [
        event.epochs["controller_epoch"] for event in events if event.f == "controller-ready" and event.epochs
    ]
    assert (on_zookeeper[-1] > quorum) == follows_the_manual
