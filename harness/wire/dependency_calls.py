"""Decides what the faults do to each call to an application's dependency, such as a database, and records it.

A replay needs no dependency.
A dependency is a server outside Kafka, such as a database, which the application reaches through a proxy. The proxy
asks here at each step: a connection, a call, or its answer. A point is a named moment for which a fault can wait.
"""

from typing import NamedTuple

from fencepost.harness.wire.gateway import ApplicationHost
from fencepost.histories.vocabulary import DependencyAnswer, DependencyCall, DependencyConnect
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.nemesis.core.events import CALLED, CALLING
from fencepost.nemesis.kinds.dependencies import (
    CallFault,
    LoseAnswers,
    RefuseCalls,
    RejectCalls,
    SlowCalls,
    rejection_of,
)

#: The point that each step reaches, by the `f` of its event.
POINTS = {DependencyCall.F: CALLING, DependencyAnswer.F: CALLED}


class Fate(NamedTuple):
    """What the proxy does with one step of a call to a dependency: cut, delay, reject or pass it.

    is_cut: reset the connection, and pass nothing on.
    delay_us: otherwise, wait this long first.
    rejection: the code of the error that a call gets in its own protocol.
    """

    is_cut: bool = False
    delay_us: int = 0
    rejection: str | None = None


class DependencyCalls:
    """The active faults of `nemesis.kinds.dependencies`.

    last_fate: that of the last step.
    """

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._cluster = cluster
        self._active: dict[int, CallFault] = {}
        self.last_fate = Fate()

    def begin(self, index: int, fault: CallFault) -> None:
        """Activate the fault with this position in the schedule."""
        self._active[index] = fault

    def end(self, index: int) -> CallFault:
        """Deactivate a fault, and return it."""
        return self._active.pop(index)

    def take(
        self,
        step: str,
        host: ApplicationHost,
        dependency: str,
        connection: int,
        is_untried: bool,
        protocol: str | None = None,
    ) -> None:
        """Decide what the faults do to one step of a call, and record that.

        `step` is the name of its event. A fault that the step triggers can already hit it.
        host: the simulated node of the calling instance.
        is_untried: this answers a recurring kind of call, of which no answer was lost yet. A fault with `untried` hits
            only those, so that a series of such faults tries each kind once.
        protocol: that in which this call can be rejected.
        """
        cluster, probes = self._cluster, host.scheduler.probes
        if step in POINTS and probes is not None:
            for point in (POINTS[step], f"{POINTS[step]}:{dependency}"):
                probes.reached(point, host.node_id, host.node_id, None)
            # Let the faults that waited for these points begin, without advancing the time.
            cluster.run_until(cluster.now_us)
        fate = self.last_fate = self._fate(step, host, dependency, is_untried, protocol)
        value: dict[str, object] = {"instance": host.index, "connection": connection}
        if protocol:
            value["protocol"] = protocol
        if fate.rejection:
            value["rejection"] = fate.rejection
        if fate.is_cut:
            value["cut"] = True
        if fate.delay_us:
            value["delay_us"] = fate.delay_us
        cluster.recorder.observe(cluster.now_us, step, host.node_id, dependency, value, None, None)

    def _fate(self, step: str, host: ApplicationHost, dependency: str, is_untried: bool, protocol: str | None) -> Fate:
        def hitting(kind: str) -> list[CallFault]:
            active = [running for running in self._active.values() if running.fault.kind == kind]
            active = [running for running in active if is_untried or not running.fault.untried]
            return [
                running for running in active if running.hits(host.node_id, dependency, step != DependencyConnect.F)
            ]

        if not host.running:
            return Fate(is_cut=True)
        if step != DependencyAnswer.F:
            is_cut = bool(hitting(RefuseCalls.name))
            if protocol and not is_cut and (rejecting := hitting(RejectCalls.name)):
                return Fate(rejection=rejection_of(protocol, rejecting[0].fault.error))
            return Fate(is_cut)
        if hitting(LoseAnswers.name):
            return Fate(is_cut=True)
        return Fate(delay_us=max((running.fault.delay_us or 0 for running in hitting(SlowCalls.name)), default=0))
