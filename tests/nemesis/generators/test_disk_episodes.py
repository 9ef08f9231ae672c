"""Seeds with bad disks start servers on them."""

from collections.abc import Iterator, Sequence
from itertools import islice

import pytest

from fencepost.harness.engines.kafka.generation import completed
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.fault_traits import Trait, has_trait, kinds_with
from fencepost.nemesis.core.events import FAULT_BEGAN
from fencepost.nemesis.core.faults import Fault


@pytest.fixture(scope="module")
def schedules() -> list[Sequence[Fault]]:
    seeds = islice((seed for seed in range(200) if Feature.BAD_DISKS in features_of("kraft", seed)), 5)
    return [completed(RunSpec(seed, draws_cluster=True).on_whole_kafka("4.4.0")).schedule for seed in seeds]


def test_whole_kafka_gets_the_faults_of_single_reads_and_writes(schedules: list[Sequence[Fault]]) -> None:
    assert set(kinds_with(Trait.MEETS_ACCESSES)) <= {fault.kind for faults in schedules for fault in faults}


def failures_across_a_restart(faults: Sequence[Fault]) -> Iterator[Fault]:
    stops = {fault.name: fault for fault in faults if fault.name and fault.kind in ("kill", "shutdown", "power-loss")}
    for fault in faults:
        stop, trigger = stops.get(fault.target.get("name")), fault.at_point
        is_aimed = stop and trigger and (trigger.point, trigger.after) == (FAULT_BEGAN, stop.name)
        if is_aimed and trigger.delay_us < stop.duration_us < trigger.delay_us + fault.duration_us:
            yield from [fault] if has_trait(fault.kind, Trait.FAILS_READS | Trait.FAILS_WRITES) else []


def test_a_disk_begins_to_fail_while_its_server_is_down(schedules: list[Sequence[Fault]]) -> None:
    assert sum(any(failures_across_a_restart(faults)) for faults in schedules) >= 3
