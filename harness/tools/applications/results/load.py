"""Decides whether the machine was too busy for the test of an application to count.

The application's timers run on the real clock. If the simulated cluster or the application gets too little CPU,
requests time out without any fault, and a stall proves nothing. The reasons returned here become gaps, which make the
verdict UNKNOWN. Only the delays of the run's own processes count, not the machine's load average.
"""

from collections.abc import Sequence

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.server import Lag
from fencepost.histories.text.durations import rough_duration

#: The simulation may stand still for this long at once, and for this share of the run. Clients' timers go on meanwhile.
_MAX_STALL_US, _MAX_STALLED_SHARE = 2_000_000, 0.25


def why_cluster_was_late(execution: WireExecution, run_record: LiveClusterRecord, lag: Lag) -> str | None:
    """Return a reason if the simulation could not follow the wall clock."""
    # `lag.max_us` is the longest delay. `lag.skipped_us` is all the real time that the simulation never made up, so the
    # real length of the run is its simulated length plus that.
    elapsed_us = (run_record.processes.ended_us or execution.cluster.now_us) - execution.ready_us + lag.skipped_us
    if lag.max_us <= _MAX_STALL_US and lag.skipped_us <= max(_MAX_STALL_US, _MAX_STALLED_SHARE * elapsed_us):
        return None
    stall = f"the cluster stood still for {rough_duration(lag.skipped_us)}; run it again with less load"
    return f"the machine was too slow to keep time: {stall}"


def was_only_late(gaps: Sequence[Gap]) -> bool:
    """Return whether a run is UNKNOWN only because the simulation fell behind the real clock."""
    return bool(gaps) and all(gap.kind == GapKind.LATE_CLUSTER for gap in gaps)


def why_processes_were_late(supervisors: Sequence[Supervisor]) -> str | None:
    """Return a reason if a process that still runs has waited long for a CPU."""
    share = max(supervisor.starved_share for supervisor in supervisors)
    if share <= _MAX_STALLED_SHARE:
        return None
    return f"it waited for a CPU for {share:.0%} of its time; run it again with less load"
