"""Random schedules for real servers."""

import json
from pathlib import Path
from typing import Any

import pytest

from fencepost.harness.spec.schedules.schedule_file import given_schedule
from fencepost.harness.tools.real_time.run.lifecycle import requested
from fencepost.harness.tools.real_time.run.schedule import kinds_for, random_schedule
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.fields import FaultError


def test_every_generated_fault_has_a_fixed_time_before_the_heal() -> None:
    timing = FaultTiming(
        begin_us=0,
        end_us=15_000_000,
        fetch_timeout_us=2_000_000,
        session_timeout_us=4_000_000,
        replica_lag_us=6_000_000,
        client_session_us=6_000_000,
        partitions=("orders-0",),
    )
    for seed in range(50):
        faults = random_schedule(seed, timing, ("kill", "isolate"))
        assert faults
        assert all(fault.at_us is not None and fault.at_us < timing.end_us for fault in faults)


def test_general_episodes_are_refused_before_the_cluster_is_used() -> None:
    no_cluster: Any = None
    with pytest.raises(FaultError, match="general is for the simulation only"):
        kinds_for(no_cluster, "general", "kraft")


@pytest.mark.parametrize(
    "moment", [{"at_point": {"point": "sent:VoteRequest"}}, {"at": "1s", "until": {"point": "raft.became-leader"}}]
)
def test_a_schedule_that_waits_for_an_event_is_refused(moment: dict[str, Any], tmp_path: Path) -> None:
    path = tmp_path / "schedule.json"
    path.write_text(json.dumps([{"kind": "kill", "duration": "1s", "target": "broker", **moment}]))
    with pytest.raises(InputError, match=r"fault 0: \w+: real servers do not report"):
        requested(given_schedule(path), None, None)
