"""What the user gives is applied, or the run is refused or does not pass."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process, spec_of

from fencepost import spec_from_data
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.harness.results.report.regression_test import write_regression_test
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.histories.errors import InputError

WRITE = {"at": "1s", "client": 0, "f": "produce", "topic": "t", "partition": 0, "count": 1}
CREATE = {"at": "1s", "client": 0, "f": "create-topic", "key": "t", "partitions": 1, "replication_factor": 3}
POLL = {"at": "2s", "client": 0, "f": "poll", "group": "g", "topics": ["t"]}
WEAK = ("--producer-property=acks=1", "--producer-property=enable.idempotence=false")
CONSUMER_PROTOCOL = ("--consumer-property=group.protocol=consumer",)
each_file = pytest.mark.parametrize("option", ["--workload", "--schedule"])


@pytest.fixture(autouse=True)
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def written(option: str, *operations: dict[str, Any]) -> tuple[str, str]:
    faults = {"faults": []} if option == "--schedule" else {}
    Path("own.json").write_text(json.dumps({"workload": operations} | faults))
    return option, "own.json"


@each_file
def test_a_written_produce_inherits_the_producers_settings(option: str) -> None:
    spec = spec_of(*written(option, WRITE), *WEAK).spec
    (own,) = [operation for operation in spec.operations if operation.f == "produce" and operation.asked]
    assert (own.acks, own.idempotent) == (1, False)


@each_file
def test_a_written_topic_inherits_the_topic_settings(option: str) -> None:
    creation = CREATE | {"configs": {"retention.ms": "5000"}}
    spec = spec_of(*written(option, creation), "--topic-config=min.insync.replicas=1").spec
    (own,) = [operation for operation in spec.operations if (operation.f, operation.key) == ("create-topic", "t")]
    assert own.configs == {"min.insync.replicas": "1", "retention.ms": "5000"}


@each_file
@pytest.mark.parametrize(
    ("operation", "settings", "words"),
    [
        (WRITE | {"acks": "all", "idempotent": False}, WEAK, "acks=all contradicts acks=1 of --producer-property"),
        (POLL | {"protocol": "classic"}, CONSUMER_PROTOCOL, "protocol=classic in each poll contradicts the consumers'"),
        (
            CREATE | {"configs": {"min.insync.replicas": "2"}},
            ("--topic-config=min.insync.replicas=1",),
            "=2 in each create-topic contradicts the topics' min.insync.replicas=1",
        ),
    ],
)
def test_an_operation_that_contradicts_a_setting_is_refused(
    option: str, operation: dict[str, Any], settings: tuple[str, ...], words: str
) -> None:
    with pytest.raises(InputError, match=f"own.json: .*{words}"):
        spec_of(*written(option, operation), *settings)


def test_one_consumer_may_differ_from_the_settings() -> None:
    polls = POLL, POLL | {"client": 1, "protocol": "classic"}
    spec = spec_of(*written("--schedule", *polls), *CONSUMER_PROTOCOL).spec
    assert [operation.protocol for operation in spec.operations] == [None, "classic"]


def test_the_writes_of_a_regression_test_follow_its_edited_settings() -> None:
    spec = with_own_operations(spec_of(*written("--schedule", WRITE), *WEAK).spec)
    with Path("test_run.py").open("w") as file:
        write_regression_test(spec, file)
    exec(Path("test_run.py").read_text(), names := {})
    assert spec_from_data(names["RUN"], "test").operations == spec.operations
    names["RUN"]["producer_properties"]["acks"] = "all"
    assert [operation.acks for operation in spec_from_data(names["RUN"], "test").operations] == [-1]


@pytest.mark.parametrize(("field", "words"), [("broker_properties", "give --broker-property"), ("colour", "unknown")])
def test_an_unknown_field_of_a_schedule_is_refused(field: str, words: str) -> None:
    Path("own.json").write_text(json.dumps({field: {}, "faults": []}))
    with pytest.raises(InputError, match=words):
        spec_of("--schedule", "own.json")


def test_a_text_file_has_one_fault_on_each_line() -> None:
    Path("faults.txt").write_text("# two faults\nkill broker 1 at 2s for 1s\n\npause broker 2 at 3s for 1s\n")
    assert [fault.kind for fault in spec_of("--schedule", "faults.txt").spec.schedule] == ["kill", "pause"]


@pytest.mark.skipif(sys.platform != "linux", reason="it needs /dev/zero")
def test_an_endless_schedule_is_refused() -> None:
    with pytest.raises(InputError, match="has more than 64 MiB"):
        spec_of("--schedule", "/dev/zero")


def test_the_copied_spec_of_a_failure_still_expects_it(fencepost: Command) -> None:
    out = fencepost("run", "--schedule", "KAFKA-20734", "--json")[1]
    shutil.copy(Path(json.loads(out)["run_directory"], "spec.json"), "copy.json")
    assert spec_of("--real-kafka", "--schedule", "copy.json").spec.expects_failure
    assert not spec_of("--schedule", "copy.json", "--bug", "none").spec.expects_failure  # this model shows it
    data = json.loads(Path("copy.json").read_text())
    Path("copy.json").write_text(json.dumps(data | {"bugs": [], "failure": data["failure"] | {"model": "earlier"}}))
    assert spec_of("--schedule", "copy.json").spec.expects_failure


def test_a_campaign_takes_faults_none(fencepost: Command) -> None:
    out = fencepost("campaign", "--faults=none", "--runs=1", "--jobs=1", "--duration=3s", "--json")[1]
    assert json.loads(out)["done"] == 1


def test_a_line_that_is_no_setting_is_named_by_its_place(fencepost: Command) -> None:
    lines = [
        "broker.id=1",
        "zookeeper.connect=zk:2181",
        "my.plugin.size=3",
        "ssl.keystore.key=BEGIN",
        "PASTEDkey1",
        "PASTED2==",
    ]
    Path("server.properties").write_text("\n".join(lines))
    planned = spec_of("--server-properties", "server.properties")
    shown = repr([planned.spec.to_data(), planned.notes, planned.caveats, planned.not_modelled])
    assert "PASTED" not in shown
    assert "server.properties line 5" in shown
    assert "my.plugin.size" in shown


@pytest.mark.skipif(sys.platform != "linux", reason="it needs /dev/full")
def test_a_failure_to_print_is_not_the_exit_code_of_invalid() -> None:
    with open("/dev/full", "w") as full:
        assert subprocess.run([sys.executable, "-m", "fencepost", "faults"], stdout=full, stderr=full).returncode == 255


def test_the_marker_takes_the_clients_settings_and_an_upgrade() -> None:
    Path("producer.properties").write_text("acks=1\nenable.idempotence=false")
    given = {"producer_properties": "producer.properties", "consumer_properties": {"isolation.level": "read_committed"}}
    (spec,) = specs_of(given | {"real_kafka": "4.2.0", "upgrade_to": "4.4.0"}, None, "test")
    assert (spec.producer_properties["acks"], spec.consumer_properties["isolation.level"]) == ("1", "read_committed")
    assert spec.whole_kafka.upgrade_to == "4.4.0"
    with pytest.raises(InputError, match="test: upgrade_to: use it with real_kafka"):
        specs_of({"upgrade_to": "4.4.0"}, None, "test")
