"""Inject each fault of a schedule when it is due, and undo it at its end or at the heal, whichever is first.

The fault's kind does the work (`fencepost.nemesis.kinds`). A fault is recorded as skipped if no node fits its target,
if the process is already down, or if the cluster does not support the kind.

A fault that `remains` is not undone at the heal, and only the surviving nodes must recover. Unless the fault is
`asked`, a majority of the controllers, of the brokers and of the ZooKeeper servers always survives.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Any

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.events import STEP
from fencepost.nemesis.core.faults import Fault, stream_number
from fencepost.nemesis.core.targets import Occurrence, RandomSource, TargetBindings, is_set, resolve_all
from fencepost.nemesis.kinds import KINDS, Injection
from fencepost.nemesis.kinds.kind import servers
from fencepost.nemesis.kinds.process import DOWN
from fencepost.nemesis.schedule.triggers import Triggers, Watcher

_RETRY_US = 100_000


class Injector:
    """Runs one schedule. `rng(index)` returns the random stream of the fault with that index.

    plugin_targets: returns the nodes that a plugin's target of this name chooses now.
    """

    def __init__(
        self,
        cluster: Cluster,
        faults: Sequence[Fault],
        rng: Callable[[int], RandomSource],
        plugin_targets: Callable[[str], list[int]] | None = None,
    ) -> None:
        self._cluster = cluster
        self._faults = list(faults)
        self._rng = rng
        self.is_healed = False
        self._bindings = TargetBindings(of_plugin=plugin_targets)
        self._triggers = Triggers(cluster, self._bindings)
        #: The injections still to be undone, by the fault's index. A fault on a rack can have several.
        self._active: dict[int, list[Injection]] = {}
        #: The faults that were already injected, skipped or left out.
        self._done: dict[int, None] = {}
        #: The indexes of the faults whose time or point has come, and when that was.
        self.fired: list[int] = []
        self.fired_us: dict[int, int] = {}
        #: The cluster's timer for the end of each fault that has begun.
        self.end_timers: dict[int, Any] = {}
        #: The number of faults that keep a node in a condition, by (condition, node).
        self._holds: dict[tuple[str, int], int] = {}

    def start(self) -> None:
        """Schedule the timed faults, and start to wait for the points of the others."""
        self._arm(0)

    def add(self, faults: Sequence[Fault]) -> None:
        """Append faults to a schedule that has started."""
        self._faults += faults
        self._arm(len(self._faults) - len(faults))

    def replace_last(self, fault: Fault) -> None:
        """Put a fault in place of the schedule's last one, whose trigger must be unable to fire."""
        self._faults[-1] = fault
        self._arm(len(self._faults) - 1)

    def watch(self, points: Sequence[str], watcher: Watcher) -> None:
        """Report each occurrence of these general points until the heal. That does not change the run."""
        self._triggers.watch(points, watcher)

    def _arm(self, first: int) -> None:
        for index, fault in enumerate(self._faults[first:], first):
            if fault.at_us is not None:
                self._cluster.schedule(max(0, fault.at_us - self._cluster.now_us), self._inject, index, Occurrence())
            elif fault.at_point is not None:
                self._triggers.wait(fault.at_point, self._inject, index)
        self._triggers.listen(trigger for fault in self._faults for trigger in fault.triggers.values())

    def inject_now(self, fault: Fault) -> bool:
        """Append a lasting fault to the schedule and inject it at once. Return whether it is active."""
        self._faults.append(fault)
        self._inject(len(self._faults) - 1, Occurrence())
        return len(self._faults) - 1 in self._active

    def is_active(self, index: int) -> bool:
        """Return whether a fault was injected and has not ended."""
        return index in self._active

    def end_now(self, index: int) -> None:
        """End an active fault before its duration is over, as its `until` would."""
        self._end_early(index, Occurrence())

    def leave_out(self, index: int) -> bool:
        """Cancel a fault, or end it now if it is active. Return whether that changed anything."""
        if index not in self._active and (self.is_healed or index in self._done):
            return False
        self._undo(index)
        self._done[index] = None
        return True

    def heal(self, recovery_period_us: int, retired: Sequence[int] = ()) -> None:
        """End all faults except those that remain. The surviving nodes must recover within `recovery_period_us`.

        retired: the nodes that an operator has stopped for good.
        """
        self.is_healed = True
        self._triggers.clear()
        for index in sorted(self._active, key=lambda index: KINDS[self._faults[index].kind].heal_rank):
            if not self._faults[index].remains:
                self._undo(index)
        isolated = [node for injection in self._active_injections() if injection.links for node in injection.nodes]
        self._cluster.heal_network(isolated)
        outside = sorted({*self.outside(), *retired})
        for node in (*servers(self._cluster), *self._cluster.client_ids):
            if node not in outside:
                self._cluster.resume(node)
                self._cluster.start_node(node)
        for injection in self._active_injections():
            KINDS[injection.fault.kind].reapply(injection)
        value: dict[str, Any] = {"quiet_us": recovery_period_us, **({"outside": outside} if outside else {})}
        self._cluster.recorder.fault(self._cluster.now_us, "heal", None, value)

    def outside(self) -> list[int]:
        """Return the nodes that an active fault with `remains` has removed permanently."""
        return sorted(
            {node for injection in self._active_injections() if injection.fault.remains for node in injection.nodes}
        )

    @property
    def has_passing_faults(self) -> bool:
        """Whether a fault is active that will end by itself."""
        return any(not injection.fault.remains for injection in self._active_injections())

    @property
    def last_due_us(self) -> int:
        """When the last fault is due that has a time, or whose point has been reached."""
        return max([self._triggers.last_due_us, *(fault.at_us or 0 for fault in self._faults)])

    def kept_down(self) -> list[int]:
        """Return the nodes that a fault has stopped, and will start at its end."""
        return [node for (condition, node), faults in self._holds.items() if condition == DOWN and faults]

    def _active_injections(self) -> list[Injection]:
        return [injection for injections in self._active.values() for injection in injections]

    def _must_stay(self, nodes: Sequence[int], asked: bool) -> str | None:
        """Return why these nodes must not be removed permanently, or None."""
        if not set(nodes) <= set(servers(self._cluster)):
            return "only servers can be left outside of the core"
        if asked:
            return None
        outside = {*self.outside(), *nodes}
        for name in ("controllers", "brokers", "zookeepers"):
            group = getattr(self._cluster, name)
            if set(nodes).intersection(group) and 2 * len(outside.intersection(group)) >= len(group):
                return f"a majority of the {name} is to be left"
        return None

    def _inject(self, index: int, occurrence: Occurrence) -> None:
        if self.is_healed or index in self._done:
            return
        fault = self._faults[index]
        # A procedure may have stopped the target. Its only generated fault then takes another server, or waits for one.
        is_around_step = not fault.asked and fault.at_point is not None and fault.at_point.point.startswith(STEP)
        running = list(filter(self._cluster.is_running, servers(self._cluster))) if is_around_step else []
        if is_around_step and not running:
            self._cluster.schedule(_RETRY_US, self._inject, index, occurrence)
            return
        self._done[index] = None
        self.fired.append(index)
        self.fired_us[index] = self._cluster.now_us
        kind = KINDS[fault.kind]
        rng = self._rng(stream_number(fault, index))
        self._bindings.here, self._bindings.peer = occurrence.node, occurrence.peer
        nodes = (
            resolve_all(fault.target, self._cluster, rng, self._bindings, fault.may_destroy_data)
            if kind.has_target
            else []
        )
        if is_around_step and set(running).isdisjoint(nodes):
            nodes = [rng.choice(running)]
        if fault.target.get("role") == "rack" and "and" not in fault.target:
            nodes = [node for node in nodes if kind.applies_to(self._cluster, node)]
        for part in [nodes] if kind.hits_together or not nodes else [[node] for node in nodes]:
            injection = Injection(self._cluster, index, fault, rng, self._bindings, self._holds)
            injection.nodes, injection.node = part, part[-1] if part else None
            injection.occurrence, injection.end_early = occurrence, partial(self.end_now, index)
            why = self._why_skipped(injection)
            if why is not None:
                injection.skip(why)
                continue
            kind.inject(injection)
            if injection.is_injected and kind.lasts:
                self._active.setdefault(index, []).append(injection)
        if index in self._active and not fault.remains:
            self.end_timers[index] = self._cluster.schedule(fault.duration_us, self._undo, index)
            if fault.until is not None:
                self._triggers.wait(fault.until, self._end_early, index)
        if fault.name is not None:
            hit = _hit(nodes[-1] if nodes else None, occurrence)
            self._triggers.fault_began(fault.name, hit)
            if index not in self._active:
                self._triggers.fault_ended(fault.name, hit)

    def _end_early(self, index: int, _: Occurrence) -> None:
        if index in self._active:
            self._cluster.recorder.fault(self._cluster.now_us, "ended-early", None, {"ended": index})
            self._undo(index)

    def _why_skipped(self, injection: Injection) -> str | None:
        fault = injection.fault
        if KINDS[fault.kind].has_target and not injection.nodes:
            return "too few nodes fit the target" if is_set(fault.target) else "no node fits the target"
        if not fault.is_plain:
            return "this kind of run takes no range and no `every`"
        why = self._cluster.cannot(fault.kind, injection.node)
        return self._must_stay(injection.nodes, fault.asked) if why is None and fault.remains else why

    def _undo(self, index: int) -> None:
        for injection in self._active.pop(index, ()):
            injection.is_over = True
            KINDS[injection.fault.kind].undo(injection)
            if injection.fault.name is not None:
                self._triggers.fault_ended(injection.fault.name, _hit(injection.node, injection.occurrence))


def _hit(node: int | None, occurrence: Occurrence) -> Occurrence:
    """Return the occurrence for a fault's own beginning or end: its target, and the other end of its message."""
    return Occurrence(node, occurrence.node if node == occurrence.peer else occurrence.peer)
