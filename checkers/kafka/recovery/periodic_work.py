"""Work that a timer drives is done within its period.

A cluster whose timer was never set, or not set again, looks healthy: it only keeps a lagging follower, or an imbalance,
for too long. Both rules know the configured period, so their limits are much shorter than those of `during_faults`.

*LaggingFollowerRemoved.* Example: replica.lag.time.max.ms is 3 s, and the leader checks twice in that time. Follower 2
lacks a record that was appended at 5 s. By 9.5 s the leader must propose an ISR without it. This needs no controller.

*PreferredLeaderRestored.* Example: broker 1, the first replica of orders-0, is back in the ISR at 5 s, and
leader.imbalance.check.interval.seconds is 5. By 10 s a healthy controller must have elected it.
"""

from collections import Counter
from typing import Any

from fencepost.checkers.core.rule import INTACT_CLOCKS, KRAFT, ZK, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.stability.disruptions import has_known_timing
from fencepost.checkers.state.metadata_view import NO_LEADER, Changes, PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event

LAGGING = Rule(
    "LaggingFollowerRemoved", "A healthy leader drops a follower that lags for 1.5 times `replica.lag.time.max.ms`.",
    "manual", assumes=INTACT_CLOCKS)
PREFERRED = Rule(
    "PreferredLeaderRestored", "Outside a migration, automatic balancing elects an in-sync preferred replica within "
    "one interval.", "manual", modes=(KRAFT, ZK), assumes=INTACT_CLOCKS)

#: The time for messages and disks.
_MARGIN_US = 300_000
_LAG, _BALANCE = "replica_lag_time_max_us", "leader_imbalance_check_interval_us"


class _PeriodicWork(BaseChecker):
    """Deadlines are checked before an event, because a fault or a change removes the evidence that one had passed."""

    consumes_faults = True

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        """The periods must be known, and no simulated work may delay a timer."""
        return has_known_timing(header)


class _Leader:
    """start: its `leader-start`. waiting: the event since which its high watermark has been stuck below its log end."""

    __slots__ = ("end_offset", "high_watermark", "is_proposing", "start", "waiting")

    def __init__(self, start: Event) -> None:
        self.start = start
        self.end_offset: int = start.value["end_offset"]
        self.high_watermark: int = start.value["high_watermark"]
        self.is_proposing = False
        self.waiting = start if self.high_watermark < self.end_offset else None


class LaggingFollowers(_PeriodicWork):
    """Takes constant time for each event of a replica."""

    name = "lagging-followers"
    rules = (LAGGING,)
    needs = frozenset({"log-append", "isr-proposed"})
    consumes = needs | {
        "high-watermark", "isr-changed", "leader-start", "follower-start", "replica-stopped", "node-stopped"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._limit_us: int = header["timing"][_LAG] * 3 // 2 + _MARGIN_US
        #: partition -> the leader that started last, until it stops
        self._leaders: dict[str | None, _Leader] = {}

    def before(self, event: Event) -> None:
        name = event.f
        if event.type == FAULT or name == "node-stopped":
            for each in self._leaders.values():
                self._check(each, event)
            if name == "node-stopped":
                self._leaders = {key: each for key, each in self._leaders.items() if each.start.node != event.node}
            return
        leader = self._leaders.get(event.key)
        if leader is not None and leader.waiting and event.time_us > leader.waiting.time_us + self._limit_us:
            self._check(leader, event)
        if name == "leader-start":
            self._leaders[event.key] = _Leader(event)
        elif leader is not None and leader.start.node == event.node:
            self._follow(leader, event)

    def _follow(self, leader: _Leader, event: Event) -> None:
        name, value = event.f, event.value
        if name == "log-append":
            leader.end_offset = value["base_offset"] + value.get("count", len(value["records"]))
            leader.waiting = leader.waiting or event
            return
        if name == "high-watermark":
            leader.high_watermark = value["high_watermark"]
        elif name == "isr-proposed":
            leader.is_proposing = True
        elif name == "isr-changed":
            # A change in the metadata may or may not be the one that was proposed.
            leader.is_proposing &= value.get("why") not in ("answer", "reverted")
        else:
            del self._leaders[event.key]
        leader.waiting = event if leader.high_watermark < leader.end_offset else None

    def _check(self, leader: _Leader, event: Event) -> None:
        waiting, node = leader.waiting, leader.start.node or 0
        if waiting is None or leader.is_proposing:
            return
        due_us = max(waiting.time_us, self.state.faults.healthy_since((node,))) + self._limit_us
        if event.time_us <= due_us:
            return
        partition = self.state.ledger.of(leader.start)
        view = partition.leaders[node]
        behind = [member for member in view.isr
                  if member in partition.replicas and partition.replicas[member].end <= leader.high_watermark]
        # With too small an ISR the high watermark stands still, so it does not show what the leader knows.
        if behind and len(view.isr) >= view.min_isr:
            leader.is_proposing = True  # Report each wait once.
            self.report(
                LAGGING, f"Broker {behind[0]} has lacked offset {leader.high_watermark} of {partition.key} since "
                f"{seconds(waiting.time_us)}. The leader {node} was healthy, and should have proposed an ISR without "
                f"it by {seconds(due_us)}. At {seconds(event.time_us)} it had not", event, (waiting.index,), node,
                partition.key)


class PreferredLeaders(_PeriodicWork):
    """Looks at the partitions only when the metadata has changed."""

    name = "preferred-leaders"
    rules = (PREFERRED,)
    needs = frozenset({"controller-claimed"})
    consumes = needs | {"controller-renounced", "metadata-applied", "node-stopped", "controlled-shutdown"}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        is_on = str((header.get("properties") or {}).get("auto.leader.rebalance.enable", "true")).lower() == "true"
        return is_on and super().is_wanted(header)

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        timing = header["timing"]
        self._zookeepers: tuple[int, ...] = tuple(header.get("zookeepers") or ())
        self._limit_us: int = timing[_BALANCE] + _MARGIN_US
        if self._zookeepers:
            # The controller learns of an ISR change from a notification, which the leader may hold back.
            self._limit_us += timing.get("isr_change_max_delay_us", 0) + timing.get("isr_change_check_interval_us", 0)
        self._percentage = int((header.get("properties") or {}).get("leader.imbalance.per.broker.percentage", 10))
        self._claim: Event | None = None
        #: The partitions that another replica leads than the preferred one.
        self._displaced: dict[str, PartitionMetadata] = {}
        #: (partition, preferred replica) -> the event since which it could have been elected
        self._electable: dict[tuple[str, int], Event] = {}
        #: No deadline is earlier.
        self._due_us = 0
        #: In ZooKeeper mode: the brokers in controlled shutdown, which the metadata does not show.
        self._stopping: set[int | None] = set()

    def before(self, event: Event) -> None:
        if event.time_us > self._due_us and self._claim is not None:
            self._check(self._claim, event)

    def feed(self, event: Event) -> None:
        if event.f == "metadata-applied":
            changes = self.state.metadata.changes
            if changes is not None and changes.order:
                self._on_changes(changes, event)
        elif event.f == "controller-claimed":
            self._claim = event
        elif event.f == "controlled-shutdown":
            self._stopping.add(event.value["broker"])
        elif event.type != FAULT:
            if event.f == "node-stopped":
                self._stopping.discard(event.node)
            if self._claim is not None and self._claim.node == event.node:
                self._claim = None

    def _on_changes(self, changes: Changes, event: Event) -> None:
        for change in changes.partitions:
            state = change.after
            if state is None or state.leader in (NO_LEADER, *state.replicas[:1]):
                self._displaced.pop(change.partition, None)
            else:
                self._displaced[change.partition] = state
        self._electable = {each: self._electable.get(each, event) for each in self._find_electable()}

    def _find_electable(self) -> list[tuple[str, int]]:
        partitions, brokers = self.state.metadata.partitions, self.state.metadata.brokers
        found = [
            (name, first) for name, state in self._displaced.items() for first in state.replicas[:1]
            if first in state.isr and first in brokers and brokers[first].eligible and not _is_moving(state)
            and not self._may_be_deleted(name)]
        if not found or not self._zookeepers:
            return found
        # On ZooKeeper, a reassignment suspends the balance, and a broker may lack a share of its partitions.
        if any(map(_is_moving, partitions.values())):
            return []
        preferred = Counter(first for state in partitions.values() for first in state.replicas[:1])
        lacking = Counter(first for _, first in found)
        return [(name, first) for name, first in found if 100 * lacking[first] > self._percentage * preferred[first]]

    def _check(self, claim: Event, event: Event) -> None:
        self._due_us = event.time_us + self._limit_us
        for (name, first), since in list(self._electable.items()):
            leader, due_us = self._displaced[name].leader, max(since.time_us, claim.time_us) + self._limit_us
            self._due_us = min(self._due_us, due_us)
            if event.time_us <= due_us or first in self._stopping or self.state.offline.has(name, first):
                continue
            servers = self._zookeepers or self.state.voters.known
            healthy_us = self.state.faults.healthy_since((*servers, claim.node or 0, first, leader))
            if healthy_us:
                due_us = max(due_us, healthy_us + self.header["recovery_us"]["connections"] + self._limit_us)
            if event.time_us > due_us and (name, first) in self._find_electable():
                del self._electable[name, first]
                key = name.partition("/")[0]
                self.report(
                    PREFERRED, f"Broker {first}, the preferred replica of {key}, has been in sync since "
                    f"{seconds(since.time_us)}. Controller {claim.node} was healthy, and should have elected it by "
                    f"{seconds(due_us)}. At {seconds(event.time_us)} broker {leader} still led", event,
                    (since.index, claim.index), claim.node, key)

    def _may_be_deleted(self, name: str) -> bool:
        key, _, topic_id = name.partition("/")
        created = self.state.metadata.created.get(topic_id, 0)
        return self.state.ledger.requests.is_deletion_requested(key.rpartition("-")[0], topic_id, created)


def _is_moving(state: PartitionMetadata) -> bool:
    return bool(state.adding or state.removing)
