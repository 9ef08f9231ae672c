"""Generated workloads give every kind of object whole lives, and a cluster without faults serves them."""

import json
from dataclasses import replace
from itertools import groupby

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import complete
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators import life_cycle_operations as life_workload
from fencepost.harness.spec.generators.life_cycles import LifeCycles
from fencepost.harness.spec.operations.reading import read_operations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases, phases
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

TIMES = Phases(1_500_000, 15_000_000, 33_000_000, 45_000_000)
READS = {"describe-config", "describe-client", "describe-acls", "describe-topics", "fetch-offsets", "list-offsets"}


def lives(seed: int, clients: int = 6, uses_coordinator: bool = True):
    return life_workload.with_life_cycles([], Stream(seed, "lives"), clients, 3, uses_coordinator, TIMES)


@pytest.mark.parametrize("clients", [1, 6])
def test_lives_are_plain_data_in_the_fault_phase_or_among_the_final_reads(clients):
    for seed in range(10):
        operations = lives(seed, clients)
        stored = json.loads(json.dumps(read_operations(operations, "workload", clients)))
        assert operations == lives(seed, clients) == list(map(Op.from_data, stored))
        assert all(
            TIMES.faults_us <= operation.at_us < TIMES.heal_us for operation in operations if operation.f not in READS
        )


def test_seeds_use_different_subsets():
    assert len({frozenset(operation.f for operation in lives(seed)) for seed in range(20)}) > 10


@pytest.mark.parametrize("kind", ["settings", "acls", "quotas", "credentials"])
def test_a_life_removes_every_entry_that_it_set(kind):
    life_cycle = LifeCycles(Stream(1, "lives"), 6, 3, True, [["orders", 0]]).by_kind()[kind]
    for _ in range(10):
        entries = {}
        for write in life_cycle():
            entry = tuple(getattr(write, field) for field in ("key", "name", "principal", "operation", "permission"))
            entries[entry] = write.f == "create-acl" or write.value is not None
        assert set(entries.values()) == {False}


def test_consumers_with_offsets_in_zookeeper_get_no_lives_of_groups():
    functions = {operation.f for seed in range(20) for operation in lives(seed, uses_coordinator=False)}
    assert not functions & {"subscribe", "commit-offsets", "delete-offsets", "delete-group"}


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_cluster_without_faults_serves_all_lives(mode, monkeypatch):
    monkeypatch.setattr(life_workload, "WEIGHTS", dict.fromkeys(life_workload.WEIGHTS, 100))
    monkeypatch.setattr(life_workload, "_LIFE_US", 2_000_000)
    spec = RunSpec(3, mode=mode, duration_us=10_000_000)
    config = config_of(spec)
    result = run(replace(complete(spec, config, phases(mode, spec.duration_us, config)), faults=[]))
    assert result.verdict == "valid"
    served = [event for event in result.events if event.type == "ok"]
    assert {event.f for event in served} >= {*READS, "alter-client", "unsubscribe", "delete-offsets", "delete-group"}
    topic = [event.f for event in served if event.key == "temporary-a" and event.f.endswith("-topic")]
    assert [f for f, _ in groupby(topic)][:3] == ["create-topic", "delete-topic", "create-topic"]
    assert {event.value["why"] for event in result.events if event.f == "offset-deleted"} == {
        "topic",
        "offsets",
        "group",
    }
