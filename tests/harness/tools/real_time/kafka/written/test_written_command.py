"""What `fencepost real kafka --schedule` does with a workload before any server starts."""

import json
import socket
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.cli.commands.real import kafka as command
from fencepost.harness.engines.servers.real_spec import RealRunSpec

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
TXN = {"at": "2s", "client": 0, "f": "txn", "key": "a"}


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.fixture
def planned(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """The request of each run that would have started. The release is that of the options, and has no jars."""
    for module in ("kafka", "kio", "kazoo", "confluent_kafka"):
        pytest.importorskip(module)
    requests: list[Any] = []
    monkeypatch.delenv("KAFKA_HOME", raising=False)
    monkeypatch.setattr(
        command, "class_path_for", lambda options, _: f"/libs/kafka_2.13-{options.kafka_version or '4.4.0'}.jar"
    )
    monkeypatch.setattr(
        "fencepost.harness.java.class_paths.release_of", lambda path: path.rpartition("-")[2].removesuffix(".jar")
    )
    monkeypatch.setattr(command, "run_and_report", lambda _target, _options, request: requests.append(request) or 0)
    return requests


def file_with(folder: Path, *operations: dict[str, Any], **fields: Any) -> Path:
    path = folder / "schedule.json"
    path.write_text(json.dumps({"duration": "3s", "faults": [], "workload": [CREATE, *operations], **fields}))
    return path


@pytest.mark.parametrize(
    ("operations", "fields", "named"),
    [
        ([WRITE | {"batches": 2}], {}, "the field batches of produce"),
        ([{"at": "2s", "client": 0, "f": "list-groups"}], {}, "the operation list-groups"),
        ([TXN | {"steps": [["send-too-large", "t", 0]]}], {}, "the step send-too-large"),
        ([TXN | {"timeout_us": 249_000}], {}, "a transaction timeout below 250 ms"),
        ([TXN, TXN | {"key": "b"}], {}, "several transactional ids in client 0"),
        ([], {"faults": ["power-loss broker 1 at 1s for 1s"]}, "the fault power-loss"),
        ([], {"faults": ["pause client 0 at 1s for 1s"]}, "the fault pause of a client"),
        (
            [],
            {
                "faults": [
                    {"kind": "kill", "duration": "1s", "target": "here", "at_point": {"point": "broker.appended"}}
                ]
            },
            "at_point broker.appended",
        ),
        ([], {"simulation": {"properties": {"fencepost.raft.prevote": "false"}}}, "the setting fencepost.raft.prevote"),
        ([], {"mode": "zk"}, "the mode zk"),
    ],
)
def test_what_real_brokers_would_ignore_is_refused_by_name(
    fencepost: Command, tmp_path: Path, operations: list[Any], fields: dict[str, Any], named: str
) -> None:
    code, _, err = fencepost("real", "kafka", "--schedule", file_with(tmp_path, *operations, **fields))
    assert (code, len(err.splitlines())) == (254, 1)
    assert f"real brokers cannot follow {named};" in err


@pytest.mark.parametrize("option", [("--rate", "5"), ("--workload", "plain"), ("--upgrade-to", "4.4.0")])
def test_an_option_of_generated_workloads_is_refused(
    fencepost: Command, tmp_path: Path, option: tuple[str, str]
) -> None:
    code, _, err = fencepost("real", "kafka", "--schedule", file_with(tmp_path, WRITE), *option)
    assert (code, f"take out workload, or leave out {option[0]}" in err) == (254, True)


def test_an_existing_cluster_gets_no_written_workload(fencepost: Command, tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"
        code, _, err = fencepost("real", "kafka", "--schedule", file_with(tmp_path), "--bootstrap-server", address)
    assert (code, "take out workload, or leave out --bootstrap-server" in err) == (254, True)


def test_a_file_brings_its_cluster_and_settings(fencepost: Command, tmp_path: Path, planned: list[Any]) -> None:
    path = file_with(tmp_path, WRITE, simulation={"brokers": 4, "properties": {"min.insync.replicas": "3"}})
    assert fencepost("real", "kafka", "--schedule", path, "--controllers", 1, "--kafka-version", "4.2.0")[0] == 0
    spec = planned[0].written
    assert (spec.shape.brokers, spec.shape.controllers, spec.properties["min.insync.replicas"]) == (4, 1, "3")
    assert (spec.release.name, bool(spec.flaws), len(spec.operations)) == ("4.2", True, 2)


def test_a_stored_real_run_has_its_workload(fencepost: Command, tmp_path: Path, planned: list[Any]) -> None:
    fencepost("real", "kafka", "--schedule", file_with(tmp_path, WRITE), "--kafka-version", "4.2.0")
    stored = RealRunSpec("kafka", "kraft", "", 1, 1, [], written=planned[0].written).to_data()
    assert [operation["f"] for operation in stored["workload"]] == ["create-topic", "produce"]
    (path := tmp_path / "spec.json").write_text(json.dumps(stored))
    assert fencepost("real", "kafka", "--schedule", path)[0] == 0
    assert planned[1].written.to_data() == planned[0].written.to_data()


def replayed(fencepost: Command, bug: str) -> tuple[str, bool]:
    """Return the stored run of a bug's reproduction, and whether its result has a `confirm` line."""
    _, out, _ = fencepost("bugs", "replay", bug)
    (directory,) = [line.split()[-1] for line in out.splitlines() if "fencepost replay" in line]
    return directory, f"fencepost real kafka --virtual-time --schedule {directory}" in out


@pytest.mark.parametrize(
    ("bug", "missing"),
    [
        ("KAFKA-20734", None),
        ("KAFKA-6119", "it needs KAFKA-6119, which Kafka 4.4.0 lacks"),
        ("GONE-BEFORE-JOINING", "the schedule does not break"),
        ("REASSIGNMENT-CHANGED", "AcknowledgedMetadataWrite for such a change"),
        ("REASSIGNMENT-AFTER-ELECTION", "which a real run does not check"),
    ],
)
def test_a_simulated_failure_names_the_command_only_if_that_can_confirm_it(
    fencepost: Command, planned: list[Any], bug: str, missing: str | None
) -> None:
    directory, has_line = replayed(fencepost, bug)
    # That line names whole Kafka, which checks reassignments. Real time does not.
    assert has_line == (missing is None or bug.startswith("REASSIGNMENT"))
    for schedule in (directory, bug):
        code, _, err = fencepost("real", "kafka", "--schedule", schedule)
        assert (code, "cannot be VALID" in err) == (0, missing is not None)
        assert (missing or "") in " ".join(err.split())
    assert [(request.written.bugs, request.notes) for request in planned] == [((), ())] * 2


def test_a_failure_that_real_brokers_cannot_follow_gives_only_its_faults(
    fencepost: Command, planned: list[Any]
) -> None:
    directory, has_line = replayed(fencepost, "KAFKA-1211")
    assert (has_line, fencepost("real", "kafka", "--schedule", directory)[0]) == (False, 0)
    (request,) = planned
    assert (request.written, bool(request.faults)) == (None, True)
    assert "only its faults are used" in request.notes[0]


def test_an_example_gives_only_its_faults(fencepost: Command, planned: list[Any]) -> None:
    assert fencepost("real", "kafka", "--schedule", "removed-replica")[0] == 0
    assert (planned[0].written, planned[0].notes) == (None, ())
