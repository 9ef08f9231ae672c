"""Every entry of the registry gives schedules that can be stored, and that exist in its mode."""

from dataclasses import replace

import pytest

from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.generators import registry
from fencepost.nemesis.generators.swarm import Swarm, coordinator_groups
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import kinds_of, schedule_from_data
from fencepost.nemesis.schedule.validation import Topology, check_schedule

KRAFT = FaultTiming(2_000_000, 28_000_000, 200_000, 900_000, 3_000_000, 3_000_000, ("orders-0", "__consumer_offsets-0"))
TIMINGS = {"kraft": KRAFT, "zk": replace(KRAFT, quorum="zookeepers"), "migration": replace(KRAFT, is_migration=True)}
CASES = [
    *(
        (entry, mode)
        for entry in (*registry.GENERAL, registry.FIRST_START, *registry.SEQUENCES)
        for mode in entry.modes
    ),
    *((entry, "migration") for entry in (*registry.GENERAL, *registry.MIGRATION_SEQUENCES)),
]


@pytest.mark.parametrize(("entry", "mode"), CASES, ids=[f"{entry.name}-{mode}" for entry, mode in CASES])
def test_episodes_are_valid_and_differ(entry: registry.GeneratorEntry, mode: str) -> None:
    topology = Topology(mode, (101, 102, 103), (1, 2, 3), (201, 202, 203), (1001,))
    shapes = set()
    for seed in range(6):
        faults, end_us = Swarm.of_all(Stream(seed, "test"), TIMINGS[mode], (entry,), kinds_of(mode)).episode(5_000_000)
        assert faults
        assert end_us > 5_000_000
        assert schedule_from_data([fault.to_data() for fault in faults], "here") == faults
        check_schedule(faults, topology, "here")
        shapes.add(repr(faults))
    assert len(shapes) > 1


@pytest.mark.parametrize("entry", registry.AT_COORDINATORS, ids=lambda entry: entry.name)
def test_episodes_for_coordinators_are_valid_in_each_of_their_groups(entry: registry.GeneratorEntry) -> None:
    timing = replace(KRAFT, partitions=(*KRAFT.partitions, "__transaction_state-0"), group_protocol="consumer")
    for seed, group in enumerate(coordinator_groups(timing)):
        swarm = Swarm.of_all(Stream(seed, "test"), timing, (entry,), kinds_of("kraft"))
        faults = replace(swarm, groups=[group]).episode(5_000_000)[0]
        assert faults
        assert schedule_from_data([fault.to_data() for fault in faults], "here") == faults
        check_schedule(faults, Topology("kraft", (101, 102, 103), (1, 2, 3), (), (1001,)), "here")


def test_every_sequence_is_used() -> None:
    assert all(entry.weight > 0 for entry in registry.SEQUENCES)


def test_every_weight_belongs_to_a_kind() -> None:
    assert {kind for weights in registry.KIND_WEIGHTS.values() for kind in weights} <= set(KINDS)
