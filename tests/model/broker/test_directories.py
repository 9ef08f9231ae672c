"""Brokers with several log directories, and the failure of one."""

from dataclasses import replace
from typing import Any

import pytest
from small_runs.steady_workload import with_steady_workload

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generators.clients import topic_creations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import asked, read_schedule
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.model.broker.lifecycle import BrokerLifecycle
from fencepost.model.configuration.cluster.reading import read_cluster
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import Shape
from fencepost.model.zk_controller.log_directory_events import LogDirectoryEvents

KIND = "log-directory-failure"
APART = {"fencepost.log.directories": "2", "fencepost.metadata.log.directory": "-1"}
MODES = ("kraft", "zk")


def spec_with(mode: str, *faults: dict[str, Any], properties: dict[str, str] = APART, factor: int = 3) -> RunSpec:
    """Broker 1 leads orders; the faults hit it from 3 s to 6 s unless they say otherwise."""
    written = [{"kind": KIND, "at": "3s", "duration": "3s", "target": "node 1", **fault} for fault in faults]
    replication = {"default.replication.factor": str(factor), "min.insync.replicas": str(min(2, factor))}
    return with_steady_workload(
        RunSpec(
            1,
            mode,
            shape=Shape(clients=2),
            duration_us=7_000_000,
            faults=asked(read_schedule(written, "s")),
            properties={**properties, **replication},
            assignments={"orders": [[1, 2, 3][:factor]]},
        )
    )


def at(time_us: int, spec: RunSpec) -> Any:
    execution = Execution(spec)
    execution.run_until(time_us)
    return execution.cluster


def state_of(cluster: Any, index: int) -> tuple[int, list[int]]:
    """The leader and the ISR of a partition of orders, as broker 2 knows them."""
    image = cluster.running_brokers()[2].image
    state = image.partitions[image.topics["orders"], index]
    return state.leader, sorted(state.isr)


@pytest.mark.parametrize("mode", MODES)
def test_only_the_replicas_of_the_failed_directory_move(mode: str) -> None:
    cluster = at(2_900_000, spec_with(mode, {"partition": "orders-0"}))
    first, second = cluster.log_directories(1).values()
    assert abs(len(first) - len(second)) <= 1
    assert ("orders-0" in first) != ("orders-1" in first)
    cluster.run_until(3_200_000)
    assert (state_of(cluster, 0), state_of(cluster, 1)) == ((2, [2, 3]), (1, [1, 2, 3]))
    assert cluster.leaders_of("orders-1") == [1]
    assert cluster.running_brokers()[1].replica_manager.missing_error("orders", 0) == "KAFKA_STORAGE_ERROR"
    cluster.run_until(7_000_000)
    assert state_of(cluster, 0)[1] == [1, 2, 3]


@pytest.mark.parametrize("mode", MODES)
def test_a_wiped_directory_loses_its_logs_only_and_is_filled_again(mode: str) -> None:
    result = run(spec_with(mode, {"partition": "orders-0", "wiped": True}))
    fault = next(event for event in result.events if event.f == KIND)
    lost = [
        event.key.partition("/")[0]
        for event in result.events
        if event.f == "disk-lost" and event.key and "end_offset" in event.value
    ]
    assert lost == fault.value["partitions"]
    assert "orders-1" not in lost
    assert result.verdict == "valid"


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize(("wiped", "verdict"), [(False, "valid"), (True, "invalid")])
def test_the_only_replica_is_lost_if_its_directory_is_wiped(mode: str, wiped: bool, verdict: str) -> None:
    result = run(spec_with(mode, {"partition": "orders-0", "wiped": wiped, "at": "4s", "duration": "1s"}, factor=1))
    assert result.verdict == verdict
    assert ("NoAckedRecordLost" in {rule for checker in result.results for rule in checker.counts}) == wiped


@pytest.mark.parametrize("mode", MODES)
def test_an_offline_replica_is_not_elected_after_a_failover_or_a_restart(mode: str) -> None:
    spec = spec_with(
        mode,
        {"partition": "orders-0", "duration": "20s"},
        {"kind": "shutdown", "at": "3500ms", "duration": "500ms"},
        {"kind": "shutdown", "at": "6s", "duration": "500ms", "target": "active-controller"},
        factor=1,
    )
    cluster = at(9_000_000, replace(spec, duration_us=20_000_000))
    assert (state_of(cluster, 0), state_of(cluster, 1)) == ((-1, [1]), (1, [1]))


@pytest.mark.parametrize(
    ("mode", "properties", "directories", "runs"),
    [
        ("kraft", {"fencepost.log.directories": "2"}, [0], False),
        ("kraft", {"fencepost.log.directories": "2"}, [1], True),
        ("zk", {"fencepost.log.directories": "2"}, [0], True),
        ("zk", APART, [0, 1], False),
        ("zk", {}, [0], False),
        ("kraft", APART, [0], True),
        ("migration", APART, [1], False),
    ],
)
def test_when_the_broker_stops(mode: str, properties: dict[str, str], directories: list[int], runs: bool) -> None:
    faults = [{"directory": index, "at": "1s", "duration": "400ms"} for index in directories]
    cluster = at(1_100_000, spec_with(mode, *faults, properties=properties))
    assert cluster.is_running(1) == runs
    cluster.run_until(1_400_000)
    assert cluster.is_running(1)
    assert len(cluster.log_directories(1)) == int(properties.get("fencepost.log.directories", 1))


@pytest.mark.parametrize("mode", MODES)
@pytest.mark.parametrize("is_reported", [True, False])
def test_another_replica_has_to_take_over_in_time(
    monkeypatch: pytest.MonkeyPatch, mode: str, is_reported: bool
) -> None:
    if not is_reported:
        monkeypatch.setattr(BrokerLifecycle, "report_offline", lambda *_: None)
        monkeypatch.setattr(LogDirectoryEvents, "on_response", lambda *_: None)
    spec = replace(spec_with(mode, {"partition": "orders-0", "duration": "17s"}), duration_us=20_000_000)
    result = run(replace(spec, workload=topic_creations(["orders"], 1_000_000, 3, {})))
    assert {rule for checker in result.results for rule in checker.counts} == (
        set() if is_reported else {"LeaderBoundedTime"}
    )


def test_it_is_generated_only_for_several_directories() -> None:
    def generated(properties: dict[str, str]) -> bool:
        specs = [Execution(RunSpec(seed, properties=properties, workload=[])).spec for seed in range(4)]
        return any(fault["kind"] == KIND for spec in specs for fault in spec.faults or ())

    assert (generated({}), generated(APART)) == (False, True)


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ({"directory": 2}, "there is no log directory 2"),
        ({"directory": 0, "partition": "orders-0"}, "keep one"),
        ({"target": "node 101"}, "needs a broker"),
        ({"partition": "order-0"}, "did you mean orders-0"),
    ],
)
def test_an_impossible_directory_failure_is_refused(fault: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError, match=message):
        check_spec(spec_with("kraft", fault), "s", hand_written=True)


@pytest.mark.parametrize(
    ("file", "modelled"),
    [
        ({"log.dirs": "/a"}, {}),
        ({"log.dirs": "/a, /b,/c"}, {"fencepost.log.directories": "3"}),
        ({"log.dir": "/a,/b", "metadata.log.dir": "/m"}, APART),
        ({"log.dirs": "/a,/b/", "metadata.log.dir": "/b"}, {**APART, "fencepost.metadata.log.directory": "1"}),
    ],
)
def test_the_directories_of_a_file(file: dict[str, str], modelled: dict[str, str]) -> None:
    given = read_cluster([("f", [Property(name, value, "f") for name, value in file.items()])], "kraft").given
    assert given.modelled == modelled
    assert given.without_effect == ([] if modelled else ["log.dirs"])
