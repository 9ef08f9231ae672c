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

from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import INTACT_CLOCKS, KRAFT, ZK, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.stability.disruptions import has_known_timing
from fencepost.checkers.state.metadata_view import NO_LEADER, Changes, PartitionMetadata, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, INVOKE, Event

LAGGING = Rule(
    "LaggingFollowerRemoved",
    "A healthy leader drops a follower that lags for 1.5 times `replica.lag.time.max.ms`.",
    "manual",
    assumes=INTACT_CLOCKS,
)
PREFERRED = Rule(
    "PreferredLeaderRestored",
    "Outside a migration, automatic balancing elects an in-sync preferred replica within one interval.",
    "manual",
    modes=(KRAFT, ZK),
    assumes=INTACT_CLOCKS,
)

#: The time for messages and disks.
_MARGIN_US = 300_000
_LAG, _BALANCE = "replica_lag_time_max_us", "leader_imbalance_check_interval_us"


class _PeriodicWork(BaseChecker):
    """Deadlines are checked when the awaited state changes, and at each event of the nemesis."""

    consumes_faults = True

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        """The periods must be known, and no simulated work may delay a timer."""
        return has_known_timing(header)


class _Leader:
    """start: its `leader-start`. waiting: the event since which its high watermark has been stuck below its log end."""

    __slots__ = ("end_offset", "high_watermark", "is_proposing", "isr", "start", "waiting")

    def __init__(self, start: Event) -> None:
        self.start = start
        self.isr: list[int] = start.value["isr"]
        self.end_offset: int = start.value["end_offset"]
        self.high_watermark: int = start.value["high_watermark"]
        self.is_proposing = False
        self.waiting = start if self.high_watermark < self.end_offset else None


class LaggingFollowers(_PeriodicWork):
    """A follower lags if the high watermark stands still although the ISR is large enough. Constant time per event."""

    name = "lagging-followers"
    rules = (LAGGING,)
    needs = frozenset({"log-append", "isr-proposed"})
    consumes = needs | {
        "high-watermark",
        "isr-changed",
        "leader-start",
        "follower-start",
        "replica-stopped",
        "node-stopped",
        "alter-config",
        "alter-client",
    }

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._limit_us: int = header["timing"][_LAG] * 3 // 2 + _MARGIN_US
        #: (broker, partition) -> its leadership
        self._leaders: dict[tuple[int | None, str | None], _Leader] = {}
        #: Whether min.insync.replicas may differ from what leaders reported at their start.
        self._may_need_all = False

    def handler_for(self, event: Event) -> Handler | None:
        if event.type == FAULT:
            return self._check_all
        if event.process is not None:
            return self._on_setting if event.type == INVOKE else None
        handlers: dict[str, Handler] = {
            "log-append": self._on_append,
            "high-watermark": self._on_high_watermark,
            "node-stopped": self._on_stopped,
        }
        handler: Handler = handlers.get(event.f, self._on_role)
        return handler

    def _on_setting(self, event: Event) -> None:
        self._may_need_all |= event.value.get("name") == "min.insync.replicas"

    def _on_append(self, event: Event) -> None:
        value = event.value
        if value["role"] == "leader" and (leader := self._leaders.get((event.node, event.key))):
            leader.end_offset = value["base_offset"] + (value["count"] if "count" in value else len(value["records"]))
            if leader.waiting is None:
                leader.waiting = event

    def _on_high_watermark(self, event: Event) -> None:
        value = event.value
        if value["role"] == "leader" and (leader := self._leaders.get((event.node, event.key))):
            if leader.waiting is not None and event.time_us - leader.waiting.time_us > self._limit_us:
                self._check(leader, event)
            leader.high_watermark = value["high_watermark"]
            leader.waiting = event if leader.high_watermark < leader.end_offset else None

    def _on_role(self, event: Event) -> None:
        replica = event.node, event.key
        leader = self._leaders.pop(replica, None)
        if leader is not None and leader.waiting is not None:
            self._check(leader, event)
        if event.f == "leader-start":
            self._leaders[replica] = _Leader(event)
        elif leader is not None and event.f in ("isr-proposed", "isr-changed"):
            self._leaders[replica] = leader
            leader.waiting = leader.waiting and event
            if event.f == "isr-proposed":
                leader.is_proposing = True
            else:
                leader.isr = event.value["isr"]
                # A change in the metadata may or may not be the one that was proposed.
                leader.is_proposing &= event.value["why"] not in ("answer", "reverted")

    def _on_stopped(self, event: Event) -> None:
        self._leaders = {replica: each for replica, each in self._leaders.items() if replica[0] != event.node}

    def _check_all(self, event: Event) -> None:
        for leader in self._leaders.values():
            if leader.waiting is not None:
                self._check(leader, event)

    def _check(self, leader: _Leader, event: Event) -> None:
        waiting, start = leader.waiting, leader.start
        if waiting is None or leader.is_proposing or event.time_us <= waiting.time_us + self._limit_us:
            return
        needed, replicas = start.value["min_isr"], len(start.value["replicas"])
        if self._may_need_all or needed == replicas:
            # The minimum is capped at the number of replicas, which a reassignment may have raised.
            state = self.state.metadata.partitions.get(identity(start.key or "", start.value["topic_id"]))
            needed = max(replicas, len(state.replicas) if state else 0)
        due_us = max(waiting.time_us, self.state.faults.healthy_since((start.node or 0,))) + self._limit_us
        if event.time_us > due_us and len(leader.isr) >= needed:
            leader.is_proposing = True  # Report each wait once.
            self.report(
                LAGGING,
                f"The high watermark of {start.key} has stood at {leader.high_watermark}, below the log's "
                f"end, since {seconds(waiting.time_us)}. The leader {start.node} was healthy, and should have proposed "
                f"to shrink the ISR {leader.isr} by {seconds(due_us)}. At {seconds(event.time_us)} it had not",
                event,
                (waiting.index,),
                start.node,
                start.key,
            )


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
        #: The partitions whose preferred replica is in the ISR, but does not lead.
        self._displaced: dict[str, PartitionMetadata] = {}
        #: (partition, preferred replica) -> the event since which it could have been elected
        self._electable: dict[tuple[str, int], Event] = {}
        #: broker -> the number of partitions that prefer it; empty during a reassignment. None if it is outdated.
        self._shares: Counter[int] | None = None
        #: No deadline is earlier.
        self._due_us = 0
        #: In ZooKeeper mode: the brokers in controlled shutdown, which the metadata does not show.
        self._stopping: set[int | None] = set()

    def handler_for(self, event: Event) -> Handler | None:
        return self._on_applied if event.f == "metadata-applied" else self._on_other

    def _on_applied(self, event: Event) -> None:
        changes = self.state.metadata.changes
        if changes is not None and changes.order:
            if event.time_us > self._due_us and self._claim is not None:
                self._check(self._claim, event)
            self._on_changes(changes, event)

    def _on_other(self, event: Event) -> None:
        if event.time_us > self._due_us and self._claim is not None:
            self._check(self._claim, event)
        if event.f == "controller-claimed":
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
            before, state = change.before, change.after
            if not before or not state or before.replicas != state.replicas or _is_moving(before) or _is_moving(state):
                self._shares = None
            # Only the partitions that might be electable are kept, because each change looks at all of them.
            if (
                not state
                or not state.replicas
                or state.leader == NO_LEADER
                or state.leader == state.replicas[0]
                or (state.replicas[0] not in state.isr or _is_moving(state))
            ):
                self._displaced.pop(change.partition, None)
            else:
                self._displaced[change.partition] = state
        if self._displaced or self._electable:
            self._electable = {each: self._electable.get(each, event) for each in self._find_electable()}

    def _find_electable(self) -> list[tuple[str, int]]:
        """On ZooKeeper, a reassignment suspends the balance, and a broker may lack a share of its partitions."""
        partitions, brokers = self.state.metadata.partitions, self.state.metadata.brokers
        found = [
            (name, first)
            for name, state in self._displaced.items()
            if (first := state.replicas[0]) in brokers and brokers[first].eligible and not self._may_be_deleted(name)
        ]
        if not found or not self._zookeepers:
            return found
        if self._shares is None:
            is_suspended = any(map(_is_moving, partitions.values()))
            self._shares = Counter(
                () if is_suspended else [state.replicas[0] for state in partitions.values() if state.replicas]
            )
        shares, lacking = self._shares, [first for _, first in found]
        is_short = {first: 100 * lacking.count(first) > self._percentage * shares[first] for first in shares}
        return [each for each in found if is_short.get(each[1])]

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
                    PREFERRED,
                    f"Broker {first}, the preferred replica of {key}, has been in sync since "
                    f"{seconds(since.time_us)}. Controller {claim.node} was healthy, and should have elected it by "
                    f"{seconds(due_us)}. At {seconds(event.time_us)} broker {leader} still led",
                    event,
                    (since.index, claim.index),
                    claim.node,
                    key,
                )

    def _may_be_deleted(self, name: str) -> bool:
        key, _, topic_id = name.partition("/")
        created = self.state.metadata.created.get(topic_id, 0)
        return self.state.ledger.requests.is_deletion_requested(key.rpartition("-")[0], topic_id, created)


def _is_moving(state: PartitionMetadata) -> bool:
    return bool(state.adding or state.removing)
