"""Impossible and contradictory schedules are refused in one line. All others are accepted."""

import json
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.simulation.execution import complete
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import is_spec, read_schedule
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.validation import check_faults, check_spec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.schedule.reading import fault_from_data, without_dangling

_KILL = {"kind": "kill", "at": "3s", "duration": "1s", "target": "broker"}
_AT_POINT = {"kind": "kill", "duration": "1s", "target": "here", "at_point": {"point": "broker.appended"}}
_CONFIG = {"kind": "alter-config", "at": "3s", "duration": "1s", "topic": "orders"}
SEEDS = range(25)


def kill(**changes: Any) -> dict[str, Any]:
    return {name: value for name, value in {**_KILL, **changes}.items() if value is not None}


def check(schedule: Any, mode: str = "kraft", hand_written: bool = True, shape: Shape | None = None) -> None:
    faults = read_schedule(schedule, "faults.json")
    check_faults(faults, "faults.json")
    check_spec(RunSpec(0, mode, shape=shape or Shape(), faults=faults), "faults.json", hand_written=hand_written)


#: (mode, schedule, expected message)
IMPOSSIBLE = [
    ("kraft", [kill(target="node 99")], "fault 0: target: there is no node 99; there are brokers 1 to 3, controllers "),
    ("kraft", [kill(target={"role": "node", "id": -1})], "fault 0: target: there is no node -1"),
    ("kraft", [kill(target="node 4")], "fault 0: target: there is no node 4"),
    ("zk", [kill(target="node 101")], "fault 0: target: there is no node 101; .* zookeepers 201 to 203"),
    ("kraft", [kill(kind="link", target="node 1", other="node 9")], "fault 0: other: there is no node 9"),
    ("kraft", [kill(kind=["kill"])], r"fault 0: unknown kind of fault \['kill'\]"),
    ("kraft", [kill(kind="expire-session")], "expire-session is a fault of ZooKeeper mode; use it with "),
    ("zk", [kill(kind="unregister-broker")], "unregister-broker is a fault of KRaft mode; use "),
    ("kraft", [kill(target="zookeeper")], "fault 0: target: zookeeper is a role of ZooKeeper mode; use "),
    ("kraft", [kill(kind="cut-roles", others="zookeepers")], "fault 0: others: zookeepers need --mode zk"),
    ("kraft", [{**_AT_POINT, "at_point": {"point": "broker.nosuch"}}], "fault 0: at_point: point 'broker.nosuch' is "),
    ("kraft", [{**_AT_POINT, "at_point": {"point": "zookeeper.proposed"}}], "is never reached in KRaft mode; did "),
    (
        "zk",
        [{**_AT_POINT, "at_point": {"point": "raft.appended"}}],
        "is never reached in ZooKeeper mode; did you mean ",
    ),
    ("kraft", [kill(target="here")], "fault 0: target: here is .* use it with at_point"),
    ("kraft", [kill(kind="link", target="node 1", other="node 1")], "fault 0: other is the target itself"),
    ("kraft", [kill(target="leader orders")], "fault 0: target: partition must be a topic and a number"),
    ("kraft", [kill(target={"role": "coordinator", "partition": "orders-0"})], "or a partition of __consumer_offsets"),
    ("kraft", [{**_CONFIG, "setting": "nosuch=3"}], "fault 0: setting: nosuch: Kafka has no topic property"),
    ("kraft", [{**_CONFIG, "setting": "min.insync.replicas=abc"}], "setting: min.insync.replicas=abc: must be a whole"),
    ("kraft", [{"kind": "create-topic", "at": "3s", "duration": "1s", "topic": "a b/c"}], "be the name of a topic"),
    ("kraft", [kill(name="")], "fault 0: name must be a text that is not empty"),
    ("kraft", [kill(duration="5")], "fault 0: duration: '5' has no unit; use .* such as 5s or "),
    ("kraft", None, "a schedule must be a list of faults, .* not null"),
]

#: (mode, schedule, expected message) for the checks of hand-written schedules.
POINTLESS = [
    ("kraft", [kill(target="leader nosuch-0")], "fault 0: target: partition: there is no 'nosuch-0'; "),
    ("kraft", [kill(target="follower orders-99")], "there is no 'orders-99'; did you mean orders-0?"),
    ("kraft", [{"kind": "delete-topic", "at": "3s", "duration": "0s", "topic": "nix"}], "topic: there is no 'nix'"),
    ("kraft", [kill(kind="corrupted-record", file="nix-0")], "file: there is no 'nix-0'; .*, or __cluster_"),
    ("zk", [kill(kind="corrupted-record", file="__cluster_metadata-0")], "there is no '__cluster_metadata-0'; "),
    ("kraft", [kill(kind="wiped-disk", target="client")], "target: clients have no disk"),
    ("kraft", [kill(kind="slow-fsync", delay="5ms", target="node 1001")], "target: clients have no disk"),
    ("kraft", [kill(kind="remove-broker", target="controller")], "needs a broker, not one of the controllers"),
    ("kraft", [kill(kind="remove-broker", target="node 101")], "needs a broker, not one of the controllers"),
    ("zk", [kill(kind="slow-controller", delay="5ms", target="zookeeper")], "a broker, not one of the zookeepers"),
    ("kraft", [kill(target="client", remains=True, duration=None)], "clients cannot have a fault"),
    ("kraft", [kill(target="previous")], "fault 0: target: previous is .* no fault before this one has"),
    ("kraft", [kill(kind="halves", target=None), kill(at="4s", target="previous")], "fault 1: target: previous is"),
    ("kraft", [kill(target="struck a", name="a")], "fault 0: target: struck is 'a', but that is the fault itself"),
    ("kraft", [kill(target="struck a"), kill(name="a", at="5s")], "fault 0: .* fault 1 of that name is injected later"),
    ("kraft", [kill(kind="halves", target=None, name="a"), kill(target="struck a")], "a halves, has no target"),
    ("kraft", [{**_AT_POINT, "name": "a", "at_point": {"point": "broker.appended", "by": "a"}}], "by is 'a', but that"),
    ("kraft", [kill(target="coordinator orders-0")], "target: the workload has no group 'orders-0'"),
    ("kraft", [kill(at="31s")], "at: the fault would begin at 31 s, but all faults end at 30 s"),
    ("kraft", [{**_AT_POINT, "at_point": {"point": "broker.appended", "from": "31s"}}], "at_point: from: the fault"),
    (
        "kraft",
        [kill(target="node 1"), kill(target="node 1", at="3.5s")],
        "fault 1: kill of node 1 at 3.5 s contradicts fault 0, kill at 3 s, which keeps it down until 4 s",
    ),
    (
        "kraft",
        [kill(target="node 1", kind="pause", at="3.2s"), kill(target="node 1", kind="power-loss")],
        "fault 0: pause of node 1 at 3.2 s contradicts fault 1, power-loss at 3 s",
    ),
    (
        "kraft",
        [kill(target="node 1", remains=True, duration=None), kill(target="node 1", kind="shutdown", at="20s")],
        "fault 1: shutdown .* contradicts fault 0, .* down permanently",
    ),
    ("kraft", [kill(target="node 1"), kill(target="node 1", kind="remove-broker", at="3s")], "contradicts fault 0"),
]

#: (mode, schedule): similar to those above, but valid.
FINE = [
    ("kraft", [kill(target="node 3")]),
    ("kraft", [kill(target="node 103")]),
    ("kraft", [kill(target="node 1006")]),
    ("zk", [kill(target="node 203")]),
    ("kraft", [{"kind": "add-broker", "at": "2s", "duration": "1s", "partition": "orders-0"}, kill(target="node 4")]),
    ("zk", [kill(kind="expire-session")]),
    ("zk", [kill(target="zookeeper")]),
    ("zk", [kill(target="controller")]),
    ("zk", [kill(kind="cut-roles", others="controllers")]),
    ("zk", [kill(kind="cut-roles", others="zookeepers")]),
    ("kraft", [kill(kind="add-controller", target=None)]),
    ("kraft", [_AT_POINT]),
    ("zk", [{**_AT_POINT, "at_point": {"point": "zookeeper.proposed"}}]),
    ("kraft", [kill(kind="link", target="node 1", other="node 2")]),
    ("kraft", [kill(kind="link", target="broker", other="broker")]),
    ("kraft", [kill(target="leader temporary-a-1")]),
    ("kraft", [kill(target="coordinator __consumer_offsets-0")]),
    ("kraft", [{"kind": "create-topic", "at": "3s", "duration": "0s", "topic": "mine"}, kill(target="leader mine-1")]),
    ("kraft", [{**_CONFIG, "setting": "retention.ms=5000"}]),
    ("kraft", [kill(kind="corrupted-record", file="__cluster_metadata-0")]),
    ("kraft", [kill(target="client")]),
    ("kraft", [kill(kind="wiped-disk", target="broker")]),
    ("kraft", [kill(kind="remove-broker", target="leader orders-0")]),
    ("zk", [kill(kind="remove-broker", target="active-controller")]),
    ("kraft", [kill(), kill(target="previous", at="4s")]),
    ("kraft", [_AT_POINT, kill(target="previous", at="4s")]),
    ("kraft", [kill(name="a"), kill(target="struck a", at="5s")]),
    ("kraft", [{**_AT_POINT, "target": "struck a"}, kill(name="a", at="5s")]),
    ("kraft", [kill(name="a", at="5s"), {**_AT_POINT, "at_point": {"point": "broker.appended", "by": "a"}}]),
    ("kraft", [kill(at="30s")]),
    ("kraft", [kill(target="node 1"), kill(target="node 1", at="4.1s")]),
    ("kraft", [kill(target="node 1"), kill(target="node 2", at="3.5s")]),
    ("kraft", [kill(target="broker"), kill(target="broker", at="3.5s")]),
    ("kraft", [kill(target="node 1", kind="pause"), kill(target="node 1", kind="pause", at="3.5s")]),
    ("kraft", [kill(target="node 1"), kill(target="node 1", kind="isolate", at="3.5s")]),
    ("kraft", [kill(target="node 1", kind="shutdown"), kill(target="node 1", at="3.2s")]),
    ("kraft", [kill(duration="5ms")]),
    ("kraft", []),
]


@pytest.mark.parametrize(("mode", "schedule", "message"), IMPOSSIBLE)
def test_an_impossible_fault_is_refused_in_every_schedule(mode: str, schedule: Any, message: str) -> None:
    for hand_written in (True, False):
        with pytest.raises(InputError, match=message) as caught:
            check(schedule, mode, hand_written)
        assert str(caught.value).startswith("faults.json: ")
        assert "\n" not in str(caught.value)


@pytest.mark.parametrize(("mode", "schedule", "message"), POINTLESS)
def test_a_useless_or_contradictory_fault_is_refused_in_a_hand_written_schedule(
    mode: str, schedule: Any, message: str
) -> None:
    with pytest.raises(InputError, match=message) as caught:
        check(schedule, mode)
    assert str(caught.value).startswith("faults.json: fault ")
    assert "\n" not in str(caught.value)
    check(schedule, mode, hand_written=False)
    check([{**fault, "draws": place} for place, fault in enumerate(schedule)], mode)


@pytest.mark.parametrize(("mode", "schedule"), FINE)
def test_a_possible_fault_is_not_refused(mode: str, schedule: Any) -> None:
    check(schedule, mode)


def test_combined_nodes_are_brokers_and_controllers() -> None:
    check([kill(kind="remove-broker", target="controller"), kill(target="node 1")], shape=Shape(combined=True))
    with pytest.raises(InputError, match="there is no node 101; there are brokers 1 to 3, controllers 1 to 3"):
        check([kill(target="node 101")], shape=Shape(combined=True))


@pytest.mark.soak
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_no_generated_or_shrunk_schedule_is_refused(mode: str) -> None:
    for seed in SEEDS:
        spec = _generated(mode, seed)
        check_spec(spec, "drawn")
        faults = [fault_from_data(fault, "drawn") for fault in spec.faults or ()]
        kept = [without_dangling(faults[first::step]) for first in (0, 1) for step in (1, 2, 3)]
        for changed in kept:
            check_spec(RunSpec(seed, mode, faults=[fault.to_data() for fault in changed]), "changed")


def _generated(mode: str, seed: int) -> RunSpec:
    spec = RunSpec(seed, mode)
    config = config_of(spec)
    return complete(spec, config, phases(mode, spec.duration_us, config))


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize(
    "text",
    [
        json.dumps([kill(target="node 99")]),
        json.dumps({"duration": "30s", "faults": [kill(at="31s")]}),
        "null",
        '[{"kind": "kill", "at": "1s", "at": "2s", "duration": "1s", "target": "broker"}]',
    ],
)
@pytest.mark.parametrize("command", [("run", "--seed", "1"), ("campaign", "--runs", "2")])
def test_bad_schedules_end_a_command_with_one_line(
    fencepost: Command, tmp_path: Path, text: str, command: tuple[str, ...]
) -> None:
    path = tmp_path / "faults.json"
    path.write_text(text)
    code, _, error = fencepost(*command, "--schedule", path, "--store", tmp_path / "store")
    assert code == 254
    assert error.count("\n") == 1
    assert "faults.json" in error


def test_the_spec_of_a_stored_run_is_not_checked_as_hand_written() -> None:
    spec = _generated("kraft", 0).to_data()
    assert is_spec(spec)
    assert not is_spec(spec["faults"])
    assert not is_spec({"faults": spec["faults"]})
