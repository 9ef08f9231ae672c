"""The last steps before the history of an application is checked.

Two gaps (reasons why the run proves too little for VALID) show only at the end: the application never connected, or
the machine was too slow. A verdict can also be asked for while the run goes on. Then a `Snapshot` of the simulation is
ended in its place.
"""

from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.results import load
from fencepost.harness.tools.applications.results.missed_faults import why_not_connected
from fencepost.harness.wire.execution import WireExecution


def with_gap_if_not_connected(
    server: ClusterServer, run_record: LiveClusterRecord, has_processes: bool
) -> LiveClusterRecord:
    """Return the record with a gap if the application did not use the cluster.

    has_processes: Fencepost has started the application.
    """
    absence = why_not_connected(server.execution, run_record, has_processes)
    if absence is None:
        return run_record
    return replace(
        run_record.with_gaps(Gap(GapKind.NOT_CHECKED, absence.words)),
        # The summary then shows this sentence in place of the gaps that only follow from it.
        not_connected=absence.words if has_processes or run_record.failures else None,
        quoted_refusals=tuple(absence.quoted),
    )


def with_gap_if_cluster_was_late(server: ClusterServer, run_record: LiveClusterRecord) -> LiveClusterRecord:
    """Add a reason for UNKNOWN to a run's record if the simulation could not keep up with the real clock."""
    why = load.why_cluster_was_late(server.execution, run_record, server.lag)
    if why is None:
        return run_record
    return replace(run_record.with_gaps(Gap(GapKind.LATE_CLUSTER, why)), environment_gap=why)


class Snapshot:
    """What is needed to repeat a running simulation up to now. Take it under the server's lock.

    The simulation is deterministic, so replaying the recording of its inputs gives a copy of it.
    """

    def __init__(self, running: WireExecution) -> None:
        self._recording = running.recording
        self._schemas = running.schemas
        self._now_us = running.cluster.now_us
        # These arise at the sockets, which a replay does not have: the server's own reasons against VALID, why it
        # closed connections, and why clients failed at TLS or SASL.
        self._gaps = running.context.gaps.copy()
        self._refused = running.context.refused.copy()
        self._shut_out = running.context.shut_out.copy()

    def replay(self) -> WireExecution:
        """Return a second simulation in the state of the snapshot. This is slow, and needs no lock."""
        replay = WireExecution.replaying(self._recording)
        replay.schemas = self._schemas
        replay.run_until(self._now_us)
        replay.context.gaps = self._gaps
        replay.gateway.refused = self._refused
        replay.context.shut_out = self._shut_out
        return replay
