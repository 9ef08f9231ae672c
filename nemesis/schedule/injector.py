"""Injects a schedule: fires each fault when it is due, and has it taken back at its end or at `heal`, whichever comes
first.

What a fault does is its kind's business (`fencepost.nemesis.kinds`). A fault that finds no target, or a process that is
already down, is recorded as skipped, and so is one that the cluster cannot have.

A fault that remains outlasts the heal: its node stays outside, and liveness is demanded of the core, which is everybody
else. The core always has a majority of the controllers, the brokers and the ZooKeeper servers, unless somebody asked
for less.
"""

from collections.abc import Callable, Sequence
from typing import Any

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource, TargetBindings, resolve_all
from fencepost.nemesis.kinds import KINDS, Injection
from fencepost.nemesis.kinds.kind import servers


class Injector:
    """Runs one schedule. `draws(index)` gives the stream of the fault with that index."""

    def __init__(self, cluster: Cluster, faults: Sequence[Fault], draws: Callable[[int], RandomSource]) -> None:
        self._cluster = cluster
        self._faults = list(faults)
        self._draws = draws
        self._healed = False
        self._memory = TargetBindings()
        self._passed: dict[str, int] = {}
        self._waiting: dict[str, list[int]] = {}
        #: What is still to be undone, by the index of the fault; a fault on a rack can have several parts.
        self._active: dict[int, list[Injection]] = {}
        #: Those that had their turn, in order.
        self._struck: dict[int, None] = {}
        #: (what, node) -> how many faults keep the node so.
        self._holds: dict[tuple[str, int], int] = {}

    def start(self) -> None:
        """Schedule everything."""
        for index, fault in enumerate(self._faults):
            if fault.at_us is not None:
                self._cluster.schedule(max(0, fault.at_us - self._cluster.now_us), self._inject, index, None)
            elif fault.at_point is not None:
                self._waiting.setdefault(fault.at_point.point, []).append(index)
        if self._waiting:
            self._cluster.on_point(self._on_point)

    def leave_out(self, index: int) -> bool:
        """Let a fault not strike, or end it now if it is at work; whether that changes anything."""
        if index not in self._active and (self._healed or index in self._struck):
            return False
        self._undo(index)
        self._struck[index] = None
        return True

    def heal(self, quiet_us: int) -> None:
        """End every fault but those that remain; liveness is demanded of the core within `quiet_us`."""
        self._healed = True
        self._cluster.on_point(None)
        for index in sorted(self._active, key=lambda index: KINDS[self._faults[index].kind].heal_rank):
            if not self._faults[index].remains:
                self._undo(index)
        isolated = [node for injection in self._at_work() if injection.links for node in injection.nodes]
        self._cluster.heal_network(isolated)
        outside = self.outside()
        for node in (*servers(self._cluster), *self._cluster.client_ids):
            if node not in outside:
                self._cluster.resume(node)
                self._cluster.start_node(node)
        for injection in self._at_work():
            KINDS[injection.fault.kind].reapply(injection)
        value: dict[str, Any] = {"quiet_us": quiet_us, **({"outside": outside} if outside else {})}
        self._cluster.recorder.fault(self._cluster.now_us, "heal", None, value)

    def outside(self) -> list[int]:
        """The nodes that a fault at work will not let go."""
        return sorted({node for injection in self._at_work() if injection.fault.remains for node in injection.nodes})

    def _at_work(self) -> list[Injection]:
        return [injection for strikes in self._active.values() for injection in strikes]

    def _must_stay(self, nodes: Sequence[int], asked: bool) -> str | None:
        """Why these nodes cannot be left outside, or None."""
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

    def _on_point(self, point: str, node: int) -> None:
        waiting = self._waiting.get(point)
        if not waiting:
            return
        for index in list(waiting):
            trigger = self._faults[index].at_point
            assert trigger is not None
            if self._cluster.now_us < trigger.from_us:
                continue
            if trigger.by is not None and self._memory.struck.get(trigger.by) != node:
                continue
            key = f"{point}/{index}"
            self._passed[key] = self._passed.get(key, 0) + 1
            if self._passed[key] >= trigger.count:
                waiting.remove(index)
                # Not here and now: the point lies in the middle of a handler, which must not be torn.
                self._cluster.schedule(trigger.delay_us, self._inject, index, node)

    def _inject(self, index: int, here: int | None) -> None:
        if self._healed or index in self._struck:
            return
        self._struck[index] = None
        fault = self._faults[index]
        kind = KINDS[fault.kind]
        draws = self._draws(index if fault.draws is None else fault.draws)
        self._memory.here = here
        nodes = resolve_all(fault.target, self._cluster, draws, self._memory, fault.destroys) if kind.has_target else []
        if fault.target.get("role") == "rack":
            nodes = [node for node in nodes if kind.applies_to(self._cluster, node)]
        for part in [nodes] if kind.hits_together or not nodes else [[node] for node in nodes]:
            injection = Injection(self._cluster, index, fault, draws, self._memory, self._holds)
            injection.nodes, injection.node = part, part[-1] if part else None
            why = self._why_skipped(injection)
            if why is not None:
                injection.skip(why)
                continue
            kind.inject(injection)
            if injection.struck and kind.lasts:
                self._active.setdefault(index, []).append(injection)
        if index in self._active and not fault.remains:
            self._cluster.schedule(fault.duration_us, self._undo, index)

    def _why_skipped(self, injection: Injection) -> str | None:
        fault = injection.fault
        if KINDS[fault.kind].has_target and not injection.nodes:
            return "no node fits the target"
        why = self._cluster.cannot(fault.kind, injection.node)
        return self._must_stay(injection.nodes, fault.asked) if why is None and fault.remains else why

    def _undo(self, index: int) -> None:
        for injection in self._active.pop(index, ()):
            injection.over = True
            KINDS[injection.fault.kind].undo(injection)
