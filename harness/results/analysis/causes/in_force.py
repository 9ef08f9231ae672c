"""Finds the faults that matter to a violation: by what they did to its partitions, or else by when they were active."""

from collections.abc import Mapping, Sequence
from enum import IntEnum

from fencepost.harness.results.analysis.causes.scope import Closeness, Scope
from fencepost.harness.results.analysis.history_index import HistoryIndex, fault_nodes
from fencepost.harness.results.analysis.outages.credit import can_have_caused
from fencepost.harness.results.analysis.outages.measurement import RoleChange
from fencepost.histories import vocabulary as ev

#: A session or a follower's lag time may run out this long after a fault has ended, with Kafka's defaults.
_AFTERMATH_US = 30_000_000


class Effect(IntEnum):
    """What a fault did to one of a violation's partitions. The higher, the more it explains."""

    MOVED_ROLE = 1
    DESTROYED_DATA = 2


def effects_on(history_index: HistoryIndex, scope: Scope, changes: Sequence[RoleChange]) -> dict[int, Effect]:
    """Return the index of each fault that has changed a partition of the scope before the violation -> how."""
    effects = {}
    aftermath_us = _AFTERMATH_US // history_index.header.times_divided_by

    def faults_at(node: int | None, before: int) -> list[ev.Injected]:
        return [fault for fault in history_index.faults if fault.index < before and node in fault_nodes(fault)]

    for change in changes:
        if change.key in scope.partitions and change.event < scope.end:
            for fault in reversed(faults_at(change.former, change.event)):
                is_recent = change.time_us <= history_index.fault_span_us(fault)[1] + aftermath_us
                if is_recent and can_have_caused(history_index, [fault], change):
                    effects[fault.index] = Effect.MOVED_ROLE
                    break
    for loss in history_index.all(ev.DiskLost):
        if loss.index < scope.end and scope.partitions and scope.closeness(loss) == Closeness.IN_SCOPE:
            effects |= {fault.index: Effect.DESTROYED_DATA for fault in faults_at(loss.node, loss.index)[-1:]}
    return effects


def faults_in_force(history_index: HistoryIndex, scope: Scope, effects: Mapping[int, Effect]) -> list[ev.Injected]:
    """Return the faults on the partition, its replicas or the control plane, the most telling first.

    Those are the faults that destroyed its data, and those in force from the first evidence on. Without known replicas,
    the faults on all nodes count. If there is none, the last one that moved one of its roles is returned.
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

    def matters(fault: ev.Injected) -> bool:
        is_in_force = concerns(fault) and history_index.fault_span_us(fault)[1] >= since_us
        return is_in_force or effects.get(fault.index) is Effect.DESTROYED_DATA

    def importance(fault: ev.Injected) -> tuple[int, bool]:
        return effects.get(fault.index, 0), not replicas.isdisjoint(fault_nodes(fault))

    since_us = min([scope.onset_us, *(event.time_us for event in scope.evidence)])
    faults = [fault for fault in history_index.faults if fault.time_us <= scope.time_us]
    found = sorted(filter(matters, faults), key=importance, reverse=True)
    return found or [fault for fault in faults if fault.index in effects][-1:]
