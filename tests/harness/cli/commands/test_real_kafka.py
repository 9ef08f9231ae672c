"""Which engine and which options `fencepost real kafka` chooses, before any server starts."""

import json
import socket
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.cli.commands.real import kafka as command
from fencepost.harness.cli.commands.runs import run
from fencepost.harness.judging import confirmation
from fencepost.harness.spec.run_spec import RunSpec

pytestmark = pytest.mark.usefixtures("planned")
CREATE = {
    "at": "1s",
    "client": 0,
    "f": "create-topic",
    "key": "t",
    "partitions": 1,
    "replication_factor": 3,
    "configs": {},
}
WRITE = {
    "at": "2s",
    "client": 0,
    "f": "produce",
    "topic": "t",
    "partition": 0,
    "count": 2,
    "acks": -1,
    "idempotent": True,
}


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.fixture
def planned(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """The specs for whole Kafka, and the requests in real time, of the runs that would have started."""
    for module in ("kafka", "kio", "kazoo", "confluent_kafka"):
        pytest.importorskip(module)
    runs = SimpleNamespace(specs=[], requests=[])
    monkeypatch.delenv("KAFKA_HOME", raising=False)
    monkeypatch.setattr(command, "class_path_for", lambda *_: "/libs/kafka_2.13-4.4.0.jar")
    monkeypatch.setattr("fencepost.harness.java.class_paths.release_of", lambda _: "4.4.0")
    monkeypatch.setattr(command, "run_and_report", lambda _target, _options, asked: runs.requests.append(asked) or 0)
    monkeypatch.setattr(run, "run_and_print", lambda plan, *_, **__: runs.specs.append(plan.spec) or 0)
    monkeypatch.setattr(confirmation, "with_best_seed", lambda spec, _: (spec, None, []))
    return runs


def file_with(folder: Path, *operations: dict[str, Any], **fields: Any) -> Path:
    path = folder / "schedule.json"
    path.write_text(json.dumps({"duration": "3s", "faults": [], "workload": [CREATE, *operations], **fields}))
    return path


def test_a_written_workload_runs_on_whole_kafka(fencepost: Command, tmp_path: Path, planned: SimpleNamespace) -> None:
    path = file_with(tmp_path, WRITE, simulation={"brokers": 4, "properties": {"min.insync.replicas": "3"}})
    code, _, err = fencepost("real", "kafka", "--schedule", path, "--controllers", 1, "--kafka-version", "4.2.0")
    assert (code, planned.requests) == (0, [])
    assert "needs whole Kafka in virtual time" in " ".join(err.split())
    (spec,) = planned.specs
    assert (spec.shape.brokers, spec.shape.controllers, spec.properties["min.insync.replicas"]) == (4, 1, "3")
    assert (spec.whole_kafka.release, len(spec.operations)) == ("4.2.0", 2)


@pytest.mark.parametrize(
    ("operation", "options", "words"),
    [
        (
            {
                "at": "2s",
                "client": 0,
                "f": "alter-client",
                "key": "user:alice",
                "name": "SCRAM-SHA-256",
                "value": "salt",
            },
            (),
            "cannot follow a SCRAM credential",
        ),
        (WRITE, ("--rate", "5"), "leave --rate out"),
        (WRITE, ("--workload", "plain"), "take out workload"),
        (WRITE, ("--kafka-version", "3.7.0"), "too old for virtual time"),
    ],
)
def test_what_a_written_workload_cannot_have_is_refused(
    fencepost: Command, tmp_path: Path, operation: dict[str, Any], options: tuple[str, ...], words: str
) -> None:
    code, _, err = fencepost("real", "kafka", "--schedule", file_with(tmp_path, operation), *options)
    assert code == 254
    assert words in err


def test_an_existing_cluster_gets_no_written_workload(fencepost: Command, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
        code, _, err = fencepost("real", "kafka", "--schedule", file_with(tmp_path), "--bootstrap-server", address)
    assert (code, "cannot follow the workload" in err) == (254, True)


def test_a_workload_that_real_time_has_stored_runs_on_whole_kafka(
    fencepost: Command, tmp_path: Path, planned: SimpleNamespace
) -> None:
    fencepost("run", "--schedule", file_with(tmp_path, WRITE), "--kafka-version", "4.2.0", "--as-released")
    follows = planned.specs[0].to_data() | {"producer_properties": {"fencepost.client.transaction.version": "1"}}
    stored = {"version": 1, "target": "kafka", "mode": "kraft", "seed": 1, "duration_us": 1, "setup": {}, "faults": []}
    (path := tmp_path / "spec.json").write_text(
        json.dumps(stored | {"workload": follows.pop("workload"), "follows": follows})
    )
    assert fencepost("real", "kafka", "--schedule", path)[0] == 0
    simulated, whole = planned.specs
    assert (whole.whole_kafka.release, whole.operations) == ("4.2.0", simulated.operations)


def test_a_known_bug_runs_on_whole_kafka(fencepost: Command, planned: SimpleNamespace) -> None:
    assert fencepost("real", "kafka", "--schedule", "KAFKA-20734")[0] == 0
    assert "TxnAtomicity" in planned.specs[0].followed.rules


def test_a_failure_that_whole_kafka_cannot_follow_gives_only_its_faults(
    fencepost: Command, tmp_path: Path, planned: SimpleNamespace
) -> None:
    operation = {
        "at": "2s",
        "client": 0,
        "f": "alter-client",
        "key": "user:alice",
        "name": "SCRAM-SHA-256",
        "value": "salt",
    }
    fencepost("run", "--schedule", file_with(tmp_path, WRITE, operation, faults=["kill broker 1 at 1s for 1s"]))
    (path := tmp_path / "spec.json").write_text(json.dumps(planned.specs.pop().to_data()))
    assert fencepost("real", "kafka", "--schedule", path)[0] == 0
    (request,) = planned.requests
    assert (planned.specs, len(request.faults)) == ([], 1)
    assert "only its faults are used" in request.notes[0]


def test_an_example_gives_only_its_faults(fencepost: Command, planned: SimpleNamespace) -> None:
    assert fencepost("real", "kafka", "--schedule", "removed-replica")[0] == 0
    assert (planned.specs, planned.requests[0].notes) == ([], ())


BUSY_LOGS = ["log.segment.bytes=1048576", "log.roll.ms=5000", "replica.fetch.max.bytes=32768"]
LONG = ("--profile=kafka-timeouts", "--rate=100", *(f"--broker-property={setting}" for setting in BUSY_LOGS))


@pytest.mark.parametrize(
    ("options", "spelled"),
    [
        ((), ()),
        (("--brokers=4",), (*LONG, "--duration=60s")),
        (("--fault=kill broker 1 for 3s",), LONG),
        (("--schedule=faults.json",), ("--rate=100",)),
    ],
)
def test_virtual_time_spells_out_options_of_run(
    fencepost: Command, planned: SimpleNamespace, options: tuple[str, ...], spelled: tuple[str, ...]
) -> None:
    Path("faults.json").write_text('["kill broker 1 for 3s"]')
    assert fencepost("real", "kafka", "--virtual-time", *options)[0] == 0
    assert fencepost("run", "--real-kafka", *options, *spelled)[0] == 0
    short, long = map(RunSpec.to_data, planned.specs)
    assert short == long


@pytest.mark.parametrize(
    "option", ["--seed=3", "--brokers=3", "--fault=kill broker 1", "--broker-property=num.partitions=1"]
)
@pytest.mark.parametrize(("mode", "release"), [("kraft", "4.4.0"), ("zk", "3.9.1")])
def test_no_other_option_changes_the_release(
    fencepost: Command, planned: SimpleNamespace, option: str, mode: str, release: str
) -> None:
    assert fencepost("run", "--real-kafka", "--mode", mode, option)[0] == 0
    assert planned.specs[0].whole_kafka.release == release


@pytest.mark.parametrize(
    ("options", "release"),
    [((), "4.1.7"), (("--kafka-version=4.2.0",), "4.2.0"), (("--schedule=KAFKA-20734",), "4.4.0")],
)
def test_kafka_home_applies_only_if_nothing_names_a_release(
    fencepost: Command,
    planned: SimpleNamespace,
    monkeypatch: pytest.MonkeyPatch,
    options: tuple[str, ...],
    release: str,
) -> None:
    monkeypatch.setenv("KAFKA_HOME", "home")
    monkeypatch.setattr("fencepost.harness.engines.kafka.planning.class_path_in", str)
    monkeypatch.setattr("fencepost.harness.engines.kafka.planning.release_of", lambda _: "4.1.7")
    assert fencepost("run", "--real-kafka", *options)[0] == 0
    kafka = planned.specs[0].whole_kafka
    assert (kafka.release, kafka.is_local_build) == (release, not options)
