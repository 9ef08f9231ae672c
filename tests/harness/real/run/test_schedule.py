"""Random schedules for real servers."""

from typing import Any

import pytest

from fencepost.harness.real.run.schedule import kinds_for, random_schedule
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.fields import FaultError


def test_every_generated_fault_has_a_fixed_time_before_the_heal() -> None:
    timing = FaultTiming(
        begin_us=0, end_us=15_000_000, fetch_timeout_us=2_000_000, session_timeout_us=4_000_000,
        replica_lag_us=6_000_000, client_session_us=6_000_000, partitions=("orders-0",))
    for seed in range(50):
        faults = random_schedule(seed, timing, ("kill", "isolate"))
        assert faults
        assert all(fault.at_us is not None and fault.at_us < timing.end_us for fault in faults)


def test_general_episodes_are_refused_before_the_cluster_is_used() -> None:
    no_cluster: Any = None
    with pytest.raises(FaultError, match="general is for the simulation only"):
        kinds_for(no_cluster, "general", "kraft")
