"""A stored run is the starting point, and an option changes only its own part."""

import json
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.harness.cli.commands.runs.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import plan_run
from fencepost.harness.simulation.execution import Execution
from fencepost.histories.errors import InputError

CARELESS = (
    "--fault=kill broker 1 at 2s for 1s --duration=4s --clients=2 --brokers=4 --producer-property=acks=1 "
    "--broker-property=unclean.leader.election.enable=true --topic-config=min.insync.replicas=1 --bug=KAFKA-1211"
)
RUNS = [CARELESS, f"{CARELESS} --mode=zk", *(f"--seed={seed} --duration=3s --clients=2" for seed in range(6))]
#: Each option, the part of the spec that it sets, that part's value, and the parts that may follow from it.
OPTIONS: list[tuple[str, str, Any, tuple[str, ...]]] = [
    ("--seed=99", "seed", 99, ()),
    ("--strict", "excuses", False, ()),
    ("--bug=none", "bugs", [], ()),
    ("--brokers=7", "shape/brokers", 7, ("shape/racks", "workload")),
    ("--clients=6", "shape/clients", 6, ("workload",)),
    ("--duration=5s", "duration_us", 5_000_000, ("workload",)),
    ("--profile=kafka-timeouts", "profile", "kafka-timeouts", ()),
    ("--kafka-version=3.9", "properties/fencepost.kafka.version", "3.9", ()),
    ("--broker-property=replica.fetch.backoff.ms=77", "properties/replica.fetch.backoff.ms", "77", ()),
    ("--broker-property=min.insync.replicas=1", "properties/min.insync.replicas", "1", ()),
    ("--topic-config=retention.ms=77777", "topic_config/retention.ms", "77777", ("workload",)),
    ("--producer-property=request.timeout.ms=777", "producer_properties/request.timeout.ms", "777", ()),
    ("--producer-property=acks=all", "producer_properties/acks", "all", ("workload",)),
    ("--consumer-property=max.poll.interval.ms=77777", "consumer_properties/max.poll.interval.ms", "77777", ()),
]


def built(line: str) -> tuple[dict[str, Any], str]:
    """Return the spec that `fencepost run` would store, and its notes."""
    options = SimulationOptions.of(
        run.make_context("run", [f"--{word}" for word in f" {line}".split(" --")[1:]]).params
    )
    answer = plan_run(options.seed or 0, options, has_seed=options.seed is not None)
    return json.loads(json.dumps(Execution(answer.spec).spec.to_data())), "\n".join(answer.notes)


@cache
def stored(line: str) -> dict[str, Any]:
    return built(line)[0]


def repeated(folder: Path, line: str, options: str) -> tuple[dict[str, Any], str]:
    (folder / "spec.json").write_text(json.dumps(stored(line)))
    return built(f"--schedule={folder} {options}".strip())


def parts(spec: dict[str, Any]) -> dict[str, Any]:
    nested = {name: value for name, value in spec.items() if isinstance(value, dict)}
    inner = {f"{name}/{key}": one for name in nested.keys() - {"sources"} for key, one in nested[name].items()}
    return {name: value for name, value in spec.items() if name not in nested} | inner


def operations(spec: dict[str, Any], function: str) -> list[dict[str, Any]]:
    return [operation for operation in spec["workload"] if operation["f"] == function]


@settings(max_examples=40)
@given(line=st.sampled_from(RUNS), change=st.sampled_from(OPTIONS))
def test_one_option_changes_only_its_own_part(tmp_path_factory: pytest.TempPathFactory, line: str, change: Any) -> None:
    option, part, value, following = change
    try:
        spec, notes = repeated(tmp_path_factory.mktemp("run"), line, option)
    except InputError:
        assert (line in RUNS[:2], option) == (False, "--kafka-version=3.9")  # the seed has used a later feature
        return
    before, after = parts(stored(line)), parts(spec)
    assert after[part] == value
    assert {name for name in before | after if before.get(name) != after.get(name)} <= {part, *following}
    assert ("changed from the stored run" in notes) == (before.get(part) != value)


@pytest.mark.parametrize("options", ["", "--brokers=4", "--mode=kraft"])
def test_an_option_without_effect_leaves_the_same_run(tmp_path: Path, options: str) -> None:
    assert repeated(tmp_path, CARELESS, options) == (stored(CARELESS), "")


def test_a_setting_that_the_model_lacks_is_kept_for_whole_kafka(tmp_path: Path) -> None:
    spec, _ = repeated(tmp_path, CARELESS, "--producer-property=linger.ms=5")
    assert spec == stored(CARELESS) | {"version": 2, "further_settings": {"producers": {"linger.ms": "5"}}}


def test_another_mode_keeps_the_settings_and_the_operations(tmp_path: Path) -> None:
    spec, notes = repeated(tmp_path, CARELESS, "--mode=zk")
    for name in ("properties", "topic_config", "producer_properties", "bugs", "workload"):
        assert spec[name] == stored(CARELESS)[name]
    assert notes.endswith("changed from the stored run: mode zk instead of kraft")


def test_settings_reach_the_stored_operations(tmp_path: Path) -> None:
    options = "--producer-property=acks=0 --topic-config=min.insync.replicas=2"
    line = "--schedule=kip-101"
    spec, notes = repeated(tmp_path, line, options)
    assert len(spec["workload"]) == len(stored(line)["workload"])
    assert {one["acks"] for one in operations(spec, "produce")} == {0}
    assert operations(spec, "create-topic")[0]["configs"]["min.insync.replicas"] == "2"
    assert "topics' min.insync.replicas 2 instead of the default" in notes
    spec, _ = repeated(tmp_path, CARELESS, "--broker-property=default.replication.factor=2")
    assert operations(spec, "create-topic")[0]["replication_factor"] == 2


def test_new_operations_are_announced(tmp_path: Path) -> None:
    spec, notes = repeated(tmp_path, CARELESS, "--consumer-property=group.protocol=consumer")
    assert spec["properties"] == stored(CARELESS)["properties"]
    assert notes.endswith("group.protocol consumer instead of the default; so the seed generates new operations")


@pytest.mark.parametrize("option", ["--duration=40s", "--clients=3"])
def test_hand_written_operations_are_replaced_only_on_request(tmp_path: Path, option: str) -> None:
    with pytest.raises(InputError, match="hand-written operations cannot follow"):
        repeated(tmp_path, "--schedule=kip-101", option)
    for options in (f"{option} --workload=plain", "--workload=plain"):
        spec, notes = repeated(tmp_path, "--schedule=kip-101", options)
        assert not any(operation.get("asked") for operation in spec["workload"])
        assert notes.endswith("so the seed generates new operations")


def test_a_changed_run_gets_back_the_final_reads_that_shrinking_removed(tmp_path: Path) -> None:
    whole = stored(CARELESS)
    kept = [*operations(whole, "create-topic"), write := operations(whole, "produce")[0]]
    (tmp_path / "spec.json").write_text(json.dumps(whole | {"workload": kept}))
    assert not operations(built(f"--schedule={tmp_path}")[0], "final-read")
    spec, notes = built(f"--schedule={tmp_path} --bug=none")
    reads = [(read["topic"], read["partition"]) for read in operations(spec, "final-read")]
    assert reads == [(write["topic"], write["partition"])]
    assert "added 1 final read" in notes


def test_a_file_of_zookeeper_leaves_the_brokers_alone(tmp_path: Path) -> None:
    (tmp_path / "zoo.cfg").write_text("syncLimit=7\n")
    line = f"{CARELESS} --mode=zk"
    spec, _ = repeated(tmp_path, line, f"--zookeeper-properties={tmp_path}/zoo.cfg")
    assert spec == stored(line) | {"zookeeper_properties": {"syncLimit": "7"}}


def test_a_setting_that_its_file_has_lost_is_gone(tmp_path: Path) -> None:
    file, option = tmp_path / "server.properties", f"--server-properties={tmp_path}/server.properties"
    file.write_text("unclean.leader.election.enable=true\nmin.insync.replicas=1\n")
    line = f"--fault=kill broker 1 at 2s for 1s --duration=4s --broker-property=replica.fetch.backoff.ms=77 {option}"
    stored(line)
    file.write_text("min.insync.replicas=1\n")
    spec, notes = repeated(tmp_path, line, option)
    assert spec["properties"]["replica.fetch.backoff.ms"] == "77"
    assert notes.endswith("stored run: unclean.leader.election.enable the default instead of true")


@pytest.mark.parametrize(
    ("line", "option", "why"),
    [
        (f"{CARELESS} --combined", "--mode=zk", "its nodes are combined"),
        (f"{CARELESS} --kafka-version=4.2", "--mode=zk", "4.2"),
        ("--schedule=zombie-controller --bug=ZOMBIE-CTRL", "--mode=kraft", "or add --bug none"),
        (CARELESS.replace("broker 1", "broker 4"), "--brokers=3", "4"),
    ],
)
def test_what_no_longer_fits_is_refused(tmp_path: Path, line: str, option: str, why: str) -> None:
    stored(line)
    with pytest.raises(InputError, match=why):
        repeated(tmp_path, line, option)


def test_written_administration_without_any_produce_is_not_replaced(tmp_path: Path) -> None:
    creation = {"client": 0, "f": "create-topic", "key": "t", "partitions": 1, "replication_factor": 1, "configs": {}}
    schedule = tmp_path / "schedule.json"
    schedule.write_text(json.dumps({"duration": "3s", "faults": [], "workload": [creation]}))
    with pytest.raises(InputError, match="hand-written operations cannot follow"):
        repeated(tmp_path, f"--schedule={schedule}", "--duration=40s")
