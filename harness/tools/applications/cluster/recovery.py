"""Lets the cluster recover after the application has ended, so that its logs can be read.

The final logs decide the verdict, and a partition without a leader has none. So the faults are ended, and the cluster's
clock is moved ahead until its nodes agree again. If the user's checking commands are still to run, the cluster keeps
serving meanwhile.

`server` serves the simulated cluster on sockets, and `execution` is that cluster with its history.
"""

from fencepost.harness.tools.applications.deployment.run_records import FaultRecord
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.histories.vocabulary import LeaderSeen, LeaderStart

#: What the clients sent last arrives within this time.
DRAIN_US = 100_000
#: A rebalance can wait for a dead member until max.poll.interval.ms, by default 5 minutes.
_STEP_US, _MOST_US = 500_000, 360_000_000


def recover_while_serving(server: ClusterServer, faults: FaultRecord) -> tuple[bool, int]:
    """End the faults, and skip the time until the cluster has recovered.

    Return whether it has, and the length of the history then.
    """
    server.skip(_aftermath_us(faults))
    server.end_faults()
    for _ in range(_MOST_US // _STEP_US):
        server.skip(_STEP_US)
        with server.locked() as execution:
            history_length = len(execution.recorder.events)
            # `outside()` lists the nodes that a permanent fault keeps down. They are not waited for.
            if execution.view.has_recovered(execution.injector.outside()):
                return True, history_length
    return False, history_length


def finish(server: ClusterServer, execution: WireExecution, faults: FaultRecord) -> None:
    """Let the cluster recover in virtual time after its sockets have closed, and record its final logs."""
    if server.error is None and not execution.is_over:
        execution.run_until(execution.cluster.now_us + _aftermath_us(faults))
        if execution.injector.outside():  # without that broker, a high watermark may hide acknowledged records
            execution.take(Kind.END_FAULTS)
        execution.finish()


def why_unavailable(execution: WireExecution) -> str | None:
    """Return which partition cannot work without the brokers that stay down, if there is one."""
    gone = set(execution.injector.outside())
    # The last leader election of each partition, with its replicas and its min.insync.replicas.
    leaders = {
        event.key: event for event in execution.recorder.events if gone and isinstance(event, LeaderStart | LeaderSeen)
    }
    for key, last in leaders.items():
        if last.node in gone or len(set(last.replicas) - gone) < (last.min_isr or 1):
            return f"{key} has too few replicas without the broker that stays down"
    return execution.why_unavailable  # a reason that the cluster itself knows, or None


def _aftermath_us(faults: FaultRecord) -> int:
    """Return how long the scenarios' faults must go on after the application has ended, for their effect to show."""
    return max([DRAIN_US, *(SCENARIOS[name].aftermath_us for name, _ in faults.scenarios)])
