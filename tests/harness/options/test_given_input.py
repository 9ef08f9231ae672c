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
from fencepost.harness.property.context import FencepostWarning
from fencepost.harness.results.report.regression_test import write_regression_test
from fencepost.harness.spec import memory
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import all_entries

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


def test_the_marker_takes_the_other_options_of_run() -> None:
    Path("server.properties").write_text("default.replication.factor=3\nmin.insync.replicas=2\n")
    given = {"server_properties": "server.properties", "combined": True, "producer_property": {"acks": "all"}}
    with pytest.warns(FencepostWarning):
        (spec,) = specs_of(given | {"real_kafka": True, "rate": 0}, None, "test")
    typed = "--server-properties=server.properties", "--combined", "--producer-property=acks=all"
    same = spec_of(*typed, "--real-kafka", "--rate=0").spec
    assert (spec.shape, spec.properties, spec.whole_kafka) == (same.shape, same.properties, same.whole_kafka)
    assert spec.producer_properties == same.producer_properties


@pytest.mark.parametrize(
    ("given", "words"),
    [
        ({"rate": -1}, "rate=-1: must be a whole number from 0"),
        ({"rate": 5}, "rate: use it with real_kafka"),
        ({"combined": "yes"}, "combined='yes': must be True or False"),
        ({"client_library": "sarama"}, "must be java or librdkafka"),
        ({"env_file": 3}, "env_file=3: must be a path"),
        ({"real_kafka": "4.4.0", "kafka_home": "."}, "write real_kafka=True"),
        ({"real_kafka": False}, "must be a release"),
        ({"properties": {"offsets.topic.num.partitions": 10**9}}, "GiB of memory"),
    ],
)
def test_the_markers_errors_name_its_own_arguments(given: dict[str, Any], words: str) -> None:
    with pytest.raises(InputError, match=words) as refusal:
        specs_of(given, None, "test")
    assert "--" not in str(refusal.value)


@pytest.mark.parametrize(
    ("options", "value", "fitting"),
    [
        (("--broker-property=offsets.topic.num.partitions={}",), "1000000", "1000"),
        (("--duration={}",), "3h", "2h"),
        (("--real-kafka", "--duration={}"), "3h", "2h"),
        (("--real-kafka", "--broker-property=log.cleaner.dedupe.buffer.size={}"), "2000000000", "1000000000"),
    ],
)
def test_a_run_that_cannot_fit_into_memory_is_refused(
    monkeypatch: pytest.MonkeyPatch, options: tuple[str, ...], value: str, fitting: str
) -> None:
    monkeypatch.setattr(memory, "total_bytes", lambda: 4 * 2**30)
    with pytest.raises(InputError, match=r"the run needs about .* GiB of memory, and this machine allows 4.0 GiB"):
        spec_of(*(option.format(value) for option in options))
    assert spec_of(*(option.format(fitting) for option in options)).spec.duration_us


@pytest.mark.parametrize(
    ("options", "assumed"),
    [
        (("--kafka-version=4.3.2",), None),
        (("--kafka-version=4.3.3",), "4.3.2"),
        (("--real-kafka", "--kafka-version=4.2.2"), None),
        (("--real-kafka", "--kafka-version=4.5.0"), "4.4.0"),
        (("--real-kafka", "--kafka-version=4.2.2", "--upgrade-to=4.4.1"), "4.4.0"),
    ],
)
def test_an_unknown_release_is_named(options: tuple[str, ...], assumed: str | None) -> None:
    notes = [note for note in spec_of(*options).notes if "is unknown" in note]
    assert [note.split()[-1] for note in notes] == ([assumed] if assumed else [])


@pytest.mark.parametrize(
    ("bug", "with_it", "without"),
    [
        ("KAFKA-20634", "4.2.1 4.3.0", "4.2.2 4.3.1"),
        ("KAFKA-20845", "4.2.1 4.3.1", "4.2.2 4.3.2"),
        ("KAFKA-20785", "4.2.2 4.3.1 4.4.0", "4.3.2"),
    ],
)
def test_the_fixes_of_the_last_patch_releases_are_known(bug: str, with_it: str, without: str) -> None:
    releases = [*with_it.split(), *without.split()]
    assert list(filter(all_entries()[bug].releases.includes, releases)) == with_it.split()


@pytest.mark.parametrize(
    ("name", "content", "words"),
    [
        ("faults.txt", "# first\n\nkill broker 1 # why\nkil broker 2\n", "faults.txt line 4: 'kil broker 2'"),
        ("faults.txt", "# nothing\n", "faults.txt: it has no fault"),
        ("faults.json", '{"faults": ["kill broker 1"], "note 2": "", "named_topics": {}}', "field 'named_topics'"),
    ],
)
def test_an_error_in_a_schedule_names_its_place(name: str, content: str, words: str, tmp_path: Path) -> None:
    (tmp_path / name).write_text(content)
    with pytest.raises(InputError, match=words):
        spec_of(f"--schedule={tmp_path / name}")


def test_a_short_name_with_a_typo_is_no_secret(tmp_path: Path) -> None:
    (tmp_path / "producer.properties").write_text("linger.ms=5\nack=1\nhunter=2\n")
    planned = spec_of(f"--producer-properties={tmp_path / 'producer.properties'}")
    printed = " ".join((*planned.notes, *planned.caveats))
    assert ("did you mean acks?" in printed, "hunter" in printed) == (True, False)


@pytest.mark.parametrize("settings", [WEAK, ("--consumer-property=max.poll.records=7",)])
def test_settings_of_clients_keep_the_workload_of_a_simulation(settings: tuple[str, ...]) -> None:
    Path("own.json").write_text(
        json.dumps(
            {
                "faults": [],
                "simulation": {"workload": [CREATE | {"configs": {}}, WRITE | {"acks": 1, "idempotent": False}]},
            }
        )
    )
    assert [operation.f for operation in spec_of("--schedule=own.json", *settings).spec.operations] == [
        "create-topic",
        "produce",
    ]
    usual, changed = (spec_of("--schedule=late-proposal", *given).spec.operations for given in ((), settings))
    assert [operation.f for operation in changed] == [operation.f for operation in usual]
    assert {write.acks for write in changed if write.f == "produce"} == {1 if settings == WEAK else -1}


def test_a_simulation_of_the_user_is_applied_or_refused() -> None:
    simulation = {
        "workload": [CREATE | {"replication_factor": 2, "configs": {}}, WRITE | {"acks": "all", "idempotent": False}]
    }
    simulation_settings = {"properties": {"replica.lag.time.max.ms": "7000"}}
    Path("own.json").write_text(json.dumps({"faults": [], "simulation": simulation | simulation_settings}))
    spec = spec_of("--schedule=own.json", "--profile=kafka-timeouts").spec
    assert (spec.operations[0].replication_factor, spec.properties["replica.lag.time.max.ms"]) == (2, "7000")
    with pytest.raises(InputError, match="acks=all contradicts acks=1"):
        spec_of("--schedule=own.json", *WEAK)
