"""The tracker that decides which deadlines faults postpone. It knows since when no fault affects a node or a link.

Example: broker 2 was disconnected from voter 101 from 5 s to 8 s. The group {2, 101} is healthy since 8 s, and {2, 102}
since the start.

A fault lasts for its `duration_us`, or until its `ended-early` or the heal. Its effect can last longer, so the window
is extended: by the latency of a slow link, by the delay of an fsync, and by the error of a wall clock.

The permanent faults have `remains`. A fault with an `error` was skipped. A `Trait` says what a kind of fault does.
"""

from collections.abc import Collection, Hashable, Iterable, Sequence
from itertools import combinations
from typing import NamedTuple

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.traffic import Traffic, traffic_hit_by
from fencepost.checkers.state.voters import VoterSets
from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.partition_names import key_of

FOREVER_US = 1 << 62
ProcessEvent = ev.NodeStarted | ev.NodeStopped | ev.NodePaused | ev.NodeResumed


class _Link(NamedTuple):
    """The connections of some kinds from one node to another."""

    source: int
    destination: int
    traffic: Traffic


class Needs(NamedTuple):
    """The nodes that must be healthy, and connected to each other, before the clock of a deadline runs.

    majorities: sets of voters or ZooKeeper servers. A majority of each must be healthy together with `nodes`.
    settle_us: the time that they get after a fault, for example to close broken connections.
    not_before_us: the clock starts no earlier, for a reason of the rule's own, such as a change of controller.
    extra_us: the time by which such a reason extends the limit.
    only_timers: only faults that delay the nodes' timers or fsyncs, or move their clocks, stop the clock.
    traffic: the connections between them that matter.
    """

    nodes: tuple[int, ...] = ()
    majorities: Sequence[Sequence[int]] = ()
    settle_us: int = 0
    not_before_us: int = 0
    extra_us: int = 0
    only_timers: bool = False
    traffic: Traffic = Traffic.ANY


class FaultEnds[K: Hashable]:
    """Tracks until when faults affect something, such as a node or a link.

    Example: one fault cuts a link from 1 s to 9 s, and another from 2 s to 5 s. If the first ends early at 3 s, the
    link is affected until 5 s.

    until_us: what is affected -> the end of the last effect on it.
    kinds: what is affected -> the kind of the fault whose effect on it ends last.
    """

    def __init__(self) -> None:
        self.until_us: dict[K, int] = {}
        self.kinds: dict[K, str] = {}
        #: what is affected -> (the end of the effect, the kind of fault, its index, how long the effect outlasts it)
        self._effects: dict[K, list[tuple[int, str, int | None, int]]] = {}

    def __getitem__(self, key: K) -> int:
        return self.until_us.get(key, 0)

    def add(self, fault: ev.Injected, affected: Iterable[K], after_us: int = 0, can_remain: bool = False) -> None:
        """Note a fault whose effect outlasts it by `after_us`.

        can_remain: if the fault is permanent, its effect never ends. With False, it ends after the fault's duration.
        """
        until_us = FOREVER_US if can_remain and fault.remains else fault.time_us + fault.duration_us + after_us
        effect = (until_us, fault.f, fault.fault, after_us)
        for key in affected:
            self._effects.setdefault(key, []).append(effect)
            if effect[:2] > (self.until_us.get(key, -1), self.kinds.get(key, "")):
                self.until_us[key], self.kinds[key] = effect[:2]

    def end_early(self, mark: ev.EndedEarly) -> None:
        """Shorten the effects of the fault that has ended."""
        for key, effects in self._effects.items():
            for position, (until_us, kind, index, after_us) in enumerate(effects):
                if index == mark.ended:
                    effects[position] = (min(until_us, mark.time_us + after_us), kind, index, after_us)
                    self.until_us[key], self.kinds[key] = max(effect[:2] for effect in effects)

    def replace(self, key: K, until_us: int, kind: str) -> None:
        """Replace all effects on `key` by one that no `ended-early` shortens."""
        self._effects[key] = [(until_us, kind, None, 0)]
        self.until_us[key], self.kinds[key] = until_us, kind

    def end(self, key: K, time_us: int) -> None:
        """End all effects on `key` by that time."""
        self.replace(key, min(self.until_us[key], time_us), self.kinds[key])


class FaultWindows(EventRouter):
    """Follows the faults, the processes and the voters.

    A voter that has lost its disk or changed its address counts as permanently down. It is stored under its negated id,
    because another voter may run on the same node. A failed log directory does not make a node unhealthy: it affects
    only its own replicas (`is_offline`).
    """

    def __init__(self, voters: VoterSets, unstarted: Iterable[int] = ()) -> None:
        self._voters = voters
        #: The events that begin and end the recovery period.
        self.heal: ev.Heal | None = None
        self.end: ev.QuietEnd | None = None
        #: From when the cluster must serve clients: half-way through that period, or when all servers have recovered.
        self.late_us: int | None = None
        #: The nodes that a fault still affects after the heal.
        self.failed: frozenset[int] = frozenset()
        #: By node: faults on its log directories, on its controller's speed, and on its wall clock.
        self.directories: FaultEnds[int] = FaultEnds()
        self.slow_controllers: FaultEnds[int] = FaultEnds()
        self.clocks: FaultEnds[int] = FaultEnds()
        #: By node or directed link: the faults that make it unhealthy.
        self._windows: FaultEnds[int | _Link] = FaultEnds()
        #: By node: all faults that name it, also those on its links; and those that delay its timers or fsyncs.
        self._targets: FaultEnds[int] = FaultEnds()
        self._stalls: FaultEnds[int] = FaultEnds()
        #: By (topic-partition, broker): faults on its log directory. It stays in `_offline` until a later restart.
        self._replicas: FaultEnds[tuple[str, int]] = FaultEnds()
        self._offline: set[tuple[str, int]] = set()
        #: node -> the extra time that each fsync takes
        self._fsync_delay_us: dict[Hashable, int] = {}
        #: The nodes whose wall clock was moved while their current process ran.
        self._moved_clocks: set[int] = set()
        #: node -> the other end -> its links in `_windows`. A broker that is the controller has a link to itself.
        self._linked: dict[int, dict[int, dict[_Link, None]]] = {}
        self._down = dict.fromkeys(unstarted, "has not started")
        #: node -> when its process last started; -> when it last started or resumed, unless it is being stopped
        self._started_us: dict[int, int] = {}
        self._running_us: dict[int, int] = {}
        #: Cache of `majorities_since`, which rules call very often. Every change clears it.
        self._earliest: dict[Hashable, int] = {}

    @handles()
    def _on_voters(self, event: ev.RaftVoters | ev.RaftState | ev.NodeConfigured) -> None:
        if self._voters.changed:
            self._down.update((-voter, "can no longer vote") for voter in self._voters.lost)
            self._earliest.clear()

    @handles()
    def _on_mark(self, event: ev.Recovered | ev.QuietEnd | ev.EndedEarly) -> None:
        if isinstance(event, ev.Recovered):
            self.late_us = event.time_us
        elif isinstance(event, ev.QuietEnd):
            self.end = event
        else:
            self._earliest.clear()
            by_node = (self.directories, self.slow_controllers, self.clocks, self._targets, self._stalls)
            for ends in (*by_node, self._windows, self._replicas):
                ends.end_early(event)

    @handles()
    def _on_process(self, event: ProcessEvent) -> None:
        node = event.node
        self._earliest.clear()
        if event.f in ("node-stopped", "node-paused"):
            self._down[node] = "is down" if event.f == "node-stopped" else "is paused"
        else:
            self._down.pop(node, None)
            self._running_us[node] = event.time_us
        if event.f == "node-started":
            self._started_us[node] = event.time_us
            # A restart brings back the node's replicas whose log directory works again.
            self._offline = {
                replica for replica in self._offline if replica[1] != node or self._replicas[replica] > event.time_us
            }
        if event.f in ("node-started", "node-stopped") and self.clocks[node] <= event.time_us:
            self._moved_clocks.discard(node)

    @handles()
    def _on_stop_request(self, event: ev.StopRequested) -> None:
        self._earliest.clear()
        self._running_us[event.node] = FOREVER_US

    @handles()
    def _on_fault(self, fault: ev.Injected) -> None:
        if fault.error is not None:
            return
        self._earliest.clear()
        clock_error_us = abs(fault.offset_us) + fault.duration_us * abs(fault.rate_ppm) // 1_000_000
        after_us = fault.latency_us + fault.delay_us + clock_error_us
        self._targets.add(fault, fault.nodes, can_remain=True)
        if has_trait(fault.f, Trait.FAILS_LOG_DIRECTORY):
            replicas = [(key, node) for key in fault.partitions for node in fault.nodes]
            self.directories.add(fault, fault.nodes, can_remain=True)
            self._replicas.add(fault, replicas)
            self._offline.update(replicas)
        elif fault.links is None:
            self._windows.add(fault, fault.nodes, after_us, can_remain=True)
        else:
            links = [_Link(*ends, traffic_hit_by(fault, *ends)) for ends in fault.links]
            self._windows.add(fault, links, after_us, can_remain=True)
            for link in links:
                self._linked.setdefault(link.source, {}).setdefault(link.destination, {})[link] = None
        if has_trait(fault.f, Trait.MOVES_CLOCK):
            self.clocks.add(fault, fault.nodes)
            self._moved_clocks.update(fault.nodes)
        elif has_trait(fault.f, Trait.DELAYS_FSYNC | Trait.DELAYS_READS | Trait.DELAYS_TIMERS):
            for node in fault.nodes:
                # The delays of overlapping faults add up, and the last fsync may begin just before the end.
                earlier_us = self._fsync_delay_us.get(node, 0) if self._stalls[node] > fault.time_us else 0
                self._fsync_delay_us[node] = earlier_us + fault.delay_us
                self._stalls.add(fault, (node,), self._fsync_delay_us[node])
        elif has_trait(fault.f, Trait.HITS_CONTROLLER) and has_trait(fault.f, Trait.SLOWS_PROCESS):
            self.slow_controllers.add(fault, fault.nodes)

    @handles()
    def _on_heal(self, heal: ev.Heal) -> None:
        self._earliest.clear()
        self.heal = heal
        self.failed = frozenset(heal.outside)
        self.late_us = heal.time_us + heal.quiet_us // 2
        for place in self._windows.until_us:
            if self.failed.isdisjoint(_nodes_of(place)):
                # The heal does not bring forward a timer or an fsync that is delayed already.
                is_stalled = isinstance(place, int) and self._stalls[place] > heal.time_us
                self._windows.end(place, heal.time_us + (self._fsync_delay_us.get(place, 0) if is_stalled else 0))
        for node in heal.outside:
            self._windows.replace(node, FOREVER_US, "a permanent fault")
        for node in self._stalls.until_us:
            self._stalls.end(node, heal.time_us + self._fsync_delay_us.pop(node, 0))
        for node in self.directories.until_us:
            self.directories.end(node, heal.time_us)
        self._offline.clear()

    # --- queries ------------------------------------------------------------------------------------------------------

    def ready_since(self, needs: Needs) -> int:
        """Return the time (microseconds) from which no fault affects these nodes. It may be in the future."""
        if needs.only_timers:
            since_us = max(map(self._punctual_since, needs.nodes))
        else:
            since_us = self.majorities_since(needs.majorities, needs.nodes, needs.traffic)
        settled_us = since_us + needs.settle_us if since_us else 0  # 0: they have been healthy from the start
        return max(needs.not_before_us, settled_us)

    def is_up(self, node: int) -> bool:
        """Whether the process runs and is not paused."""
        return node not in self._down

    def has_moved_clock(self, node: int) -> bool:
        """Whether a fault has moved the node's wall clock while its current process ran."""
        return node in self._moved_clocks

    def is_offline(self, partition: str, broker: int) -> bool:
        """Whether the broker's replica of a partition (`orders-0/<topic id>`) is in a failed log directory."""
        return bool(self._offline) and (key_of(partition), broker) in self._offline

    def healthy_since(self, nodes: Collection[int], traffic: Traffic = Traffic.ANY) -> int:
        """Return the time (microseconds) from which the group is healthy. It may be in the future."""
        since_us, until_us = 0, self._windows.until_us
        for node in nodes:
            if node in self._down:
                return FOREVER_US
            if node in self._running_us and self._running_us[node] > since_us:
                since_us = self._running_us[node]
            if node in until_us and until_us[node] > since_us:
                since_us = until_us[node]
            if node in self._linked:
                for other in nodes:
                    for link in self._linked[node].get(other, ()):
                        if until_us[link] > since_us and link.traffic & traffic:
                            since_us = until_us[link]
        return since_us

    def undisturbed_since(self, nodes: Collection[int]) -> int:
        """Like `healthy_since`, but a node's failed log directories and its links to any other node count too.

        Such a node may be waiting for one peer instead of serving another.
        """
        repairs, targets = self.directories.until_us, self._targets.until_us
        # A repaired log directory stays offline until the broker restarts.
        if repairs and any(self._started_us.get(node, 0) < repairs.get(node, 0) for node in nodes):
            return FOREVER_US
        return max([self.healthy_since(nodes), *[targets.get(node, 0) for node in nodes]])

    def _punctual_since(self, node: int) -> int:
        """Return the time from which the node's timers, fsyncs and clock are on time."""
        if node in self._down or node in self._moved_clocks:
            return FOREVER_US
        return max(self._running_us.get(node, 0), self._stalls[node])

    def majorities_since(
        self, quorums: Sequence[Sequence[int]], nodes: tuple[int, ...], traffic: Traffic = Traffic.ANY
    ) -> int:
        """Like `healthy_since`, for the nodes together with the majority of each quorum that is healthy first."""
        since_us = 0 if quorums else self.healthy_since(nodes, traffic)
        for members in quorums:
            key = (nodes, traffic, *members)
            if key not in self._earliest:
                majorities = combinations(members, len(members) // 2 + 1)
                self._earliest[key] = min([self.healthy_since(ids + nodes, traffic) for ids in majorities], default=0)
            since_us = max(since_us, self._earliest[key])
        return since_us

    def describe(self, time_us: int) -> str:
        """List the faults that are active at that time, for a message."""
        found = [f"node {abs(node)} {state}" for node, state in sorted(self._down.items())]
        affected: dict[str, dict[int, None]] = {}
        for place, kind in self._windows.kinds.items():
            if self._windows[place] > time_us:
                affected.setdefault(kind, {}).update(dict.fromkeys(_nodes_of(place)))
        found += [f"{kind} on nodes {sorted(nodes)}" for kind, nodes in sorted(affected.items())]
        return "; ".join(found) or "nothing"


def _nodes_of(affected: int | _Link) -> tuple[int, ...]:
    return (affected,) if isinstance(affected, int) else (affected.source, affected.destination)
