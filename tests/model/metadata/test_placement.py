"""Racks: replica placement, racks in configuration files, and faults that hit a whole rack."""

from collections import Counter
from dataclasses import replace
from itertools import product
from typing import Any

import pytest
from model_parts.fake_cluster import FakeCluster

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generators.clients import keeping_placement
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import read_schedule
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.cluster.initial_topics.topics import striped_topics
from fencepost.model.configuration.cluster.reading import GivenCluster, read_cluster
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.placement import alternated_over_racks, striped_over_racks
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.injector import Injector
from fencepost.nemesis.schedule.reading import schedule_from_data

ZONES = Shape(brokers=6, clients=2, racks=("a", "a", "b", "b", "c", "c"))


def written(*faults: dict[str, Any]) -> list[dict[str, Any]]:
    return read_schedule([{"asked": True, "at": "2s", "duration": "1s", **fault} for fault in faults], "s.json")


@pytest.mark.parametrize("layout", ["aabbcc", "aaaab", "abc", "aaa", "aaabbc", "a"])
def test_both_algorithms_use_as_many_racks_as_they_can(layout: str) -> None:
    racks = dict(enumerate(layout, 1))
    for seed, factor in product(range(5), range(1, len(layout) + 1)):
        placed = [
            *striped_over_racks(list(racks), [], racks, 13, factor, Stream(seed, "s")),
            *alternated_over_racks(list(racks), racks, 13, factor, seed, seed * 2),
            *striped_topics(5, 5, tuple(racks), factor, racks)[0].replicas,
        ]
        for replicas in placed:
            assert len(set(replicas)) == len(replicas) == factor
            assert len({racks[broker] for broker in replicas}) == min(factor, len(set(layout)))


def test_kraft_balances_leaders_over_racks_and_zookeeper_mode_over_brokers() -> None:
    racks = dict(enumerate("aaab", 1))
    assert Counter(racks[r[0]] for r in striped_over_racks([1, 2, 3, 4], [], racks, 12, 2, Stream(1, "s")))["b"] == 6
    assert Counter(racks[r[0]] for r in alternated_over_racks([1, 2, 3, 4], racks, 12, 2, 0, 0))["b"] == 3


def test_in_kraft_a_fenced_broker_keeps_its_rack_in_use_but_never_leads() -> None:
    placed = striped_over_racks([1, 2, 3], [4], {1: "a", 2: "a", 3: "a", 4: "b"}, 8, 2, Stream(1, "s"))
    assert {replicas[1] for replicas in placed} == {4}


def test_in_kraft_brokers_without_a_rack_are_one_more_rack() -> None:
    assert all(4 in replicas for replicas in striped_over_racks([1, 2, 3, 4], [], {4: "b"}, 8, 2, Stream(1, "s")))


def placed_in(spec: RunSpec) -> dict[str, list[int]]:
    execution = Execution(spec)
    execution.run_until(2_500_000)
    return {name: execution.cluster.replicas_of(name) for name in execution.cluster.partitions()}


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_run_spreads_topics_and_offsets_over_racks_unless_they_are_pinned(mode: str) -> None:
    spec = RunSpec(1, mode, shape=ZONES, duration_us=2_000_000, faults=[])
    placed, racks = placed_in(spec), ZONES.node_racks()
    assert {"orders-1", "__consumer_offsets-2"} <= placed.keys()
    assert {"".join(sorted(racks[broker] for broker in replicas)) for replicas in placed.values()} == {"abc"}
    placed = placed_in(replace(spec, assignments={"orders": [[2, 1, 3]], "__consumer_offsets": [[5, 6, 1], [6, 5, 4]]}))
    assert placed["orders-0"] == placed["orders-1"] == [2, 1, 3]
    assert [placed[f"__consumer_offsets-{index}"] for index in range(3)] == [[5, 6, 1], [6, 5, 4], [5, 6, 1]]


def test_the_workload_does_not_undo_the_placement() -> None:
    moves = [Op(f="reassign", key=key, replicas=[2, 1, 4]) for key in ("orders-0", "clicks-0")]
    assert keeping_placement(moves, ZONES, {"orders": [[1, 2, 3]]}) == [moves[1] | Op(replicas=[2, 4, 5])]


@pytest.mark.soak
def test_the_disks_of_one_rack_lose_nothing() -> None:
    faults = written({"kind": "wiped-disk", "target": "rack b"})
    result = run(RunSpec(1, shape=ZONES, duration_us=4_000_000, faults=faults))
    assert [(event.time_us, event.node) for event in result.events if event.f == "wiped-disk"] == [
        (2_000_000, 3),
        (2_000_000, 4),
    ]
    assert result.verdict == "valid"


def injected(fault: dict[str, Any]) -> FakeCluster:
    cluster = FakeCluster()
    cluster.racks = {1: "a", 101: "a", 2: "b", 102: "b"}
    Injector(cluster, schedule_from_data(written(fault), "s"), lambda index: Stream(1, "f")).start()
    cluster.scheduler.run_until(2_000_001)
    return cluster


def cut_links(cluster: FakeCluster) -> set[tuple[int, int]]:
    return {link for link, cuts in cluster.cuts.items() if cuts}


def test_an_isolated_rack_keeps_the_links_inside_it() -> None:
    cluster = injected({"kind": "isolate", "target": "rack a"})
    outward = set(product((1, 101), (2, 3, 102, 103, 1001, 1002)))
    assert cut_links(cluster) == outward | {link[::-1] for link in outward}
    cluster.scheduler.run_until(3_000_001)
    assert not cut_links(cluster)


def test_a_link_between_two_racks() -> None:
    across = set(product((1, 101), (2, 102)))
    cluster = injected({"kind": "link", "target": "rack a", "other": "rack b"})
    assert cut_links(cluster) == across | {link[::-1] for link in across}


def test_all_processes_of_a_rack_stop_and_come_back() -> None:
    cluster = injected({"kind": "kill", "target": "rack a"})
    assert cluster.down == [1, 101]
    cluster.scheduler.run_until(3_000_001)
    assert cluster.down == []


@pytest.mark.soak
def test_every_kind_with_a_target_hits_a_rack() -> None:
    values = {
        "others": "brokers",
        "direction": "in",
        "other": "rack c",
        "loss_per_mille": 100,
        "rate_ppm": 100,
        **dict.fromkeys(("latency_us", "delay_us", "period_us", "offset_us"), 100_000),
    }
    shape = Shape(clients=1, racks=("a", "b", "c"))
    for name, kind in KINDS.items():
        if not kind.has_target or not kind.modes or name.endswith("-message"):  # It hits one message of one node.
            continue
        mode = kind.modes[0]
        others = {"zookeeper_racks" if mode == "zk" else "controller_racks": ("a", "b", "c")}
        fault = {"kind": name, "at": "1s", "target": "rack a", **{field: values[field] for field in kind.needs}}
        execution = Execution(RunSpec(1, mode, shape=replace(shape, **others), faults=written(fault), workload=[]))
        execution.run_until(1_000_001)
        events = [event for event in execution.recorder.events if event.f == name and event.type == "fault"]
        hit = {node for event in events for node in event.value["nodes"]}
        assert hit
        assert hit <= {1, 101, 201}, name
        assert name == "corrupted-record" or not any(event.error for event in events), name


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"shape": Shape(), "faults": written({"kind": "kill", "target": "rack a"})}, "no racks; set broker.rack"),
        ({"faults": written({"kind": "kill", "target": "rack d"})}, "there is no rack 'd'"),
        ({"faults": written({"kind": "kill", "target": "rack"})}, "rack north"),
        ({"shape": Shape(racks=("a",))}, "racks has 1 name, but the cluster has 3 brokers"),
        ({"shape": Shape(racks=("a", "", "b"))}, "a rack is a name"),
        ({"mode": "zk", "shape": Shape(racks=("a", None, "b"))}, "broker.rack is missing on broker 2"),
        ({"assignments": {"order": [[1, 2, 3]]}}, "did you mean orders"),
        ({"assignments": {"orders": [1, 2, 3]}}, "a list of brokers for each partition"),
        ({"assignments": {"orders": [[1, 2, 9]]}}, "the brokers are 1, 2"),
        ({"assignments": {"orders": [[1, 2, 2]]}}, "3 different brokers, because of default.replication.factor"),
    ],
)
def test_invalid_racks_and_assignments_are_refused(changes: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError, match=message):
        check_spec(replace(RunSpec(1, shape=ZONES), **changes), "spec")


def test_a_zone_is_corrected_to_a_rack() -> None:
    with pytest.raises(InputError, match="did you mean rack"):
        written({"kind": "kill", "target": "zone a"})


def test_racks_are_stored_and_shown_only_when_given() -> None:
    spec = RunSpec(1, shape=replace(ZONES, controller_racks=("a", None, "c")), assignments={"orders": [[1, 2, 3]]})
    assert spec_from_data(spec.to_data(), "spec.json") == spec
    assert "racks: a (1, 2, 101), b (3, 4), c (5, 6, 103)" in cluster_under_test(spec).lines()
    assert "rack" not in str(RunSpec(1).to_data())
    assert "assignments" not in RunSpec(1).to_data()


def given(mode: str, *files: dict[str, str]) -> GivenCluster:
    return read_cluster(
        [
            (f"n{place}", [Property(name, value, f"n{place}") for name, value in file.items()])
            for place, file in enumerate(files)
        ],
        mode,
    )


def test_racks_follow_the_ids_and_not_the_files() -> None:
    cluster = given(
        "zk",
        *(
            {"broker.id": node, "zookeeper.connect": "a,b,c", "broker.rack": rack}
            for node, rack in (("10", "x"), ("2", "y"), ("7", "z"))
        ),
    )
    assert (cluster.broker_ids, cluster.racks, cluster.given.without_effect) == ((2, 7, 10), ("y", "z", "x"), [])


def test_one_file_does_not_give_the_racks_of_a_cluster() -> None:
    cluster = given("zk", {"zookeeper.connect": "a,b,c", "broker.rack": "x"})
    assert cluster.racks == ()
    assert "broker.rack is not known for every broker" in cluster.given.remarks[0]


@pytest.mark.parametrize(
    ("connect", "servers", "remark"),
    [
        ("a:2181,b:2181,c:2181,d:2181,e:2181", 5, ""),
        ("a:2181, b:2181 ,c/kafka/a,b", 3, ""),
        ("[::1]:2181,[::1]:2182,[fe80::2]/k", 3, ""),
        ("a,A:2181,b", 2, ""),
        ("localhost:2181", 1, ""),
        ("zk.example.org:2181/kafka", 1, "load balancer"),
        (",".join("abcdefghi"), 7, "at most 7"),
    ],
)
def test_the_servers_of_zookeeper_connect(connect: str, servers: int, remark: str) -> None:
    cluster = given("zk", {"zookeeper.connect": connect})
    assert cluster.zookeepers == servers
    assert [remark in line for line in cluster.given.remarks] == ([True] if remark else [])
