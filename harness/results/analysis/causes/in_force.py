"""Lists the faults that were in force for a violation's partition. Real brokers cannot be replayed to learn more."""

from fencepost.harness.results.analysis.causes.scope import Scope
from fencepost.harness.results.analysis.history_index import HistoryIndex, fault_nodes
from fencepost.histories import vocabulary as ev


def faults_in_force(history_index: HistoryIndex, scope: Scope) -> list[ev.Injected]:
    """Return the faults on the partition, its replicas or the control plane, from the first evidence on.

    Without known replicas, the faults on all nodes count. If none was in force, the last one before is returned.
    """
    header = history_index.header
    replicas = {
        node for key in scope.partitions for seen in history_index.all(ev.LeaderSeen, key=key) for node in seen.replicas
    }
    others = set(header.brokers).difference(replicas or header.brokers, scope.nodes, header.controllers)
    others -= {claim.node for claim in history_index.all(ev.ControllerClaimed)}

    def concerns(fault: ev.Injected) -> bool:
        if fault.partition and scope.partitions and not fault_nodes(fault):
            return fault.partition in scope.partitions
        if fault.links:
            return any(others.isdisjoint(link) for link in fault.links)
        return not fault_nodes(fault) or not others.issuperset(fault_nodes(fault))

    since_us = min([scope.onset_us, *(event.time_us for event in scope.evidence)])
    faults = [fault for fault in history_index.faults if fault.time_us <= scope.time_us and concerns(fault)]
    return [fault for fault in faults if history_index.fault_span_us(fault)[1] >= since_us] or faults[-1:]
