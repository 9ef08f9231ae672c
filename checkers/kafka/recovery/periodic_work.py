"""Checks that work which a timer drives is done within its period.

A cluster whose timer was never set, or not set again, looks healthy: it only keeps a lagging follower, or an imbalance,
for too long. Both rules know the configured period, so their limits are much shorter than those of `during_faults`.

Each checker starts a clock when the work becomes due, and stops it when it is done. The base class reports a clock
that passes its `Deadline`. A `_..._needs` method yields the nodes that must be free of faults for the clock to count,
or nothing if the work cannot be demanded now.

*LaggingFollowerRemoved.* Example: replica.lag.time.max.ms is 3 s, and the leader checks twice in that time. Follower 2
lacks a record that was appended at 5 s. By 9.5 s the leader must propose an ISR without it. This needs no controller.

*PreferredLeaderRestored.* Example: broker 1, the first replica of orders-0, is back in the ISR at 5 s, and
leader.imbalance.check.interval.seconds is 5. By 10 s a healthy controller must have elected it.

*PreferredLeaderRestored.* In a migration, the interval begins again with each step.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MIGRATION, Layer
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.metadata_view import NO_LEADER, PartitionMetadata, identity
from fencepost.checkers.state.settings import MIN_ISR
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

LAGGING = timed_rule(
    "LaggingFollowerRemoved",
    "A healthy leader drops a follower that lags for 1.5 times `replica.lag.time.max.ms`.",
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)
PREFERRED = timed_rule(
    "PreferredLeaderRestored",
    "Automatic balancing elects an in-sync preferred replica within one interval.",
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)

#: The time for messages and disks.
_MARGIN_US = 300_000


@dataclass(slots=True)
class _Leader:
    start: ev.LeaderStart
    isr: Sequence[int]
    end_offset: int
    is_proposing: bool = False


class LaggingFollowers(DeadlineChecker):
    """Checks that a leader proposes in time to remove a lagging follower from the ISR.

    A follower lags if the high watermark stands still although the ISR is large enough.
    """

    name = "lagging-followers"
    claim = ClaimKind.RECOVERY
    rules = (LAGGING,)
    due = MappingProxyType({LAGGING: ev.LogAppend})
    needs = frozenset({"log-append", "isr-proposed"})
    frequent = frozenset({"log-append", "high-watermark"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return has_known_timing(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._shrink = Deadline(
            LAGGING,
            header.timing["replica_lag_time_max_us"] * 3 // 2 + _MARGIN_US,
            "Broker {node} should have proposed to shrink the ISR of {key}",
            "Its high watermark has stood below the log's end",
            self._shrink_needs,
        )
        #: (broker, partition) -> its leadership
        self._leaders: dict[tuple[int, str], _Leader] = {}

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.role == "leader" and (leader := self._leaders.get((event.node, event.key))):
            leader.end_offset = event.base_offset + len(event.records)
            self.start(self._shrink, event, event.node, event.key)

    @handles()
    def _on_high_watermark(self, event: ev.HighWatermark) -> None:
        if event.role == "leader" and (leader := self._leaders.get((event.node, event.key))):
            self.stop(self._shrink, event.node, event.key)
            if event.high_watermark < leader.end_offset:
                self.start(self._shrink, event, event.node, event.key)

    @handles()
    def _on_leader_start(self, event: ev.LeaderStart) -> None:
        self.stop(self._shrink, event.node, event.key)
        self._leaders[event.node, event.key] = _Leader(event, event.isr, event.end_offset)
        self.require(event.high_watermark < event.end_offset, self._shrink, event, event.node, event.key)

    @handles()
    def _on_isr(self, event: ev.IsrProposed | ev.IsrChanged) -> None:
        leader = self._leaders.get((event.node, event.key))
        if leader and isinstance(event, ev.IsrChanged):
            leader.isr = event.isr
            # A change in the metadata may or may not be the one that was proposed.
            leader.is_proposing &= event.why not in ("answer", "reverted")
            self.restart(self._shrink, event, event.node, event.key)
        elif leader:
            leader.is_proposing = True

    @handles()
    def _on_leader_stop(self, event: ev.FollowerStart | ev.ReplicaStopped) -> None:
        self._leaders.pop((event.node, event.key), None)
        self.stop(self._shrink, event.node, event.key)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        self._leaders = {replica: leader for replica, leader in self._leaders.items() if replica[0] != event.node}
        self.stop_all(event.node)

    def _shrink_needs(self, clock: Clock) -> Iterator[Needs]:
        """Yield what must be healthy for an ISR to shrink: its leader.

        Demand nothing while a proposal is under way, or while too small an ISR can hold the high watermark.
        """
        leader = self._leaders[clock.node, clock.key]
        partition = identity(clock.key, leader.start.topic_id)
        minimums = self.state.settings.numbers(clock.node, partition, MIN_ISR, clock.start.index)
        # The minimum is capped at the number of replicas, which a reassignment may have raised.
        state = self.state.metadata.partitions.get(partition)
        replicas = max(len(leader.start.replicas), len(state.replicas) if state else 0)
        needed = min(max(minimums, default=replicas), replicas)
        if not leader.is_proposing and len(leader.isr) >= needed:
            yield Needs((clock.node,))


class PreferredLeaders(DeadlineChecker):
    """Checks that the controller moves leadership back to the preferred replicas in time.

    Looks at the partitions only when the metadata has changed.
    """

    name = "preferred-leaders"
    claim = ClaimKind.RECOVERY
    rules = (PREFERRED,)
    due = MappingProxyType({PREFERRED: ev.LeaderStart})
    needs = frozenset({"controller-claimed"})
    frequent = frozenset({"metadata-applied"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        is_on = str(header.properties.get("auto.leader.rebalance.enable", "true")).lower() == "true"
        return is_on and has_known_timing(header)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        timing = header.timing
        self._zookeepers: tuple[int, ...] = tuple(header.zookeepers)
        within_us = timing["leader_imbalance_check_interval_us"] + _MARGIN_US
        version = str(header.properties.get("inter.broker.protocol.version", "3.9"))
        if self._zookeepers and not version.startswith(("2.8", "3.")):
            # Before AlterPartition, the controller learns of an ISR change from a notification, which may be late.
            within_us += timing.get("isr_change_max_delay_us", 0) + timing.get("isr_change_check_interval_us", 0)
        self._election = Deadline(
            PREFERRED,
            within_us,
            "The controller should have elected broker {node}, the preferred replica of {key},",
            "That broker has been in sync",
            self._election_needs,
        )
        self._percentage = int(header.properties.get("leader.imbalance.per.broker.percentage", 10))
        #: Whether it is the quorum's -> the claim of the active controller. A migration has one on each side.
        self._claims: dict[bool, ev.ControllerClaimed] = {}
        #: The partitions whose preferred replica is in the ISR, but does not lead.
        self._displaced: dict[str, PartitionMetadata] = {}
        #: broker -> the number of partitions that prefer it; empty during a reassignment. None if it is outdated.
        self._shares: Counter[int] | None = None
        #: How often a partition was found not to be displaced, and so needed no clock.
        self._balanced = 0

    @handles()
    def _on_claim(self, event: ev.ControllerClaimed | ev.ControllerRenounced | ev.NodeStopped) -> None:
        if isinstance(event, ev.ControllerClaimed):
            is_migration = self.header.mode == MIGRATION
            is_of_quorum = event.node in self.header.controllers if is_migration else self._quorum_decides
            self._claims[is_of_quorum] = event
        else:
            self._claims = {side: claim for side, claim in self._claims.items() if claim.node != event.node}

    @property
    def _quorum_decides(self) -> bool:
        return not self._zookeepers or self.state.metadata.is_migrated

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        changes = self.state.metadata.changes
        if changes is None or not changes.order:
            return
        for change in changes.partitions:
            before, state = change.before, change.after
            if not before or not state or before.replicas != state.replicas or _is_moving(before) or _is_moving(state):
                self._shares = None
            if state and _is_displaced(state):
                self._displaced[change.partition] = state
            else:
                self._displaced.pop(change.partition, None)
                self._balanced += 1
        if self._displaced or self.clocks:
            self.run_only(self._election, event, self._find_electable())

    def finish(self) -> Result:
        self.compared(PREFERRED, self._balanced)
        return super().finish()

    def _find_electable(self) -> list[tuple[int, str]]:
        """Return (preferred replica, partition) for each election that the controller owes.

        In ZooKeeper mode, no election is due during a reassignment. Nor is one due for a broker whose imbalance is
        within leader.imbalance.per.broker.percentage.
        """
        partitions, brokers = self.state.metadata.partitions, self.state.metadata.brokers
        found = [
            (first, name)
            for name, state in self._displaced.items()
            if (first := state.replicas[0]) in brokers and brokers[first].eligible
            if not self.state.is_deletion_requested(name)
        ]
        if not found or self._quorum_decides:
            return found
        if self._shares is None:
            counted = () if any(map(_is_moving, partitions.values())) else partitions.values()
            self._shares = Counter(state.replicas[0] for state in counted if state.replicas)
        shares, lacking = self._shares, Counter(first for first, _ in found)
        too_few = {first for first in shares if 100 * lacking[first] > self._percentage * shares[first]}
        return [(first, name) for first, name in found if first in too_few]

    def _election_needs(self, clock: Clock) -> Iterator[Needs]:
        claim, faults = self._claims.get(self._quorum_decides), self.state.faults
        # In ZooKeeper mode, the metadata does not show a controlled shutdown.
        stop = self.state.timeline.last(NOW, ev.NodeStopped, node=clock.node)
        shutdowns = self.state.timeline.later(stop.index if stop else -1, ev.ControlledShutdown)
        if claim is None or any(shutdown.broker == clock.node for shutdown in shutdowns):
            return
        if not faults.is_offline(clock.key, clock.node) and (clock.node, clock.key) in self._find_electable():
            servers = (*self._zookeepers, *(self.state.voters.known if self._quorum_decides else ()))
            nodes = (*servers, claim.node, clock.node, self._displaced[clock.key].leader)
            since = max(claim, self.state.timeline.last(NOW, ev.MigrationStep, ev.MigrationState) or claim)
            yield Needs(nodes, settle_us=self.header.recovery_us["connections"], not_before_us=since.time_us)


def _is_moving(state: PartitionMetadata) -> bool:
    return bool(state.adding or state.removing)


def _is_displaced(state: PartitionMetadata) -> bool:
    if not state.replicas or state.leader in (NO_LEADER, state.replicas[0]):
        return False
    return state.replicas[0] in state.isr and not _is_moving(state)
