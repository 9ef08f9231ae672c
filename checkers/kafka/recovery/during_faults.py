"""Checks that healthy nodes recover within a time limit, even while other nodes are failing.

A node is healthy if it is up, connected and not slowed down. ControllerBoundedTime applies while a majority of the
quorum is healthy (in ZooKeeper mode: a majority of the ensemble, and one broker). The other rules also need an active
controller that reaches this majority, and the brokers involved must be healthy.

Examples of violations:

- ControllerBoundedTime: the leader of the quorum dies. Each new leader resigns before its controller becomes active.
- UnfencedBoundedTime: broker 2 restarts and stays fenced.
- LeaderBoundedTime: the leader of orders-0 dies, and no other ISR member takes over.
- IsrBoundedTime: a follower truncates its log to the same offset forever.
- CoordinatorBoundedTime: the new leader of a partition of __consumer_offsets never loads it.
- CommitBoundedTime: broker 3 cannot reach its leader, but stays in the ISR for longer than replica.lag.time.max.ms.
  Every write with acks=all times out.

The limits are the header's `recovery_us`, which follow from the configuration. A limit restarts:

- when a fault on the nodes involved has ended, and broken connections have had time to close;
- after an election with an unhealthy candidate, after a change of controller, and when an unhealthy partition leader is
  replaced;
- when a fault that slows the controller of the quorum's leader has ended, because that node stays the leader;
- in ZooKeeper mode, when the ensemble has had time to replace a failed leader, or a broker its failed server.

A partition leader gets one more connection timeout if it may have sent its ISR change to an unreachable former
controller. Topics that a client has asked to delete are exempt. A failed log directory exempts only its own replicas.
"""

import sys
from collections.abc import Callable
from itertools import combinations
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import (
    Epochs,
    LeaderStarted,
    records_of,
)
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import MIGRATION, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.recovery.ensemble_failover import EnsembleFailover, involves_any
from fencepost.checkers.kafka.recovery.time_limits import (
    COMMIT,
    CONTROLLER,
    COORDINATOR,
    ISR,
    LEADER,
    LIMIT_NAMES,
    UNFENCED,
    Recovery,
    SuspendedTime,
    describe_missed_deadline,
)
from fencepost.checkers.state.fault_ends import ENDED_EARLY, FaultEnds
from fencepost.checkers.state.fault_windows import FOREVER_US, FaultWindows
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.voters import VOTERS
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, FAULT, OK, Event
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.group_partitions import OFFSETS_TOPIC

_SLOW_CONTROLLERS = frozenset(kinds_with(Trait.HITS_CONTROLLER)).intersection(kinds_with(Trait.SLOWS_PROCESS))


class DuringFaults(BaseChecker):
    """Keeps each pending recovery with its start time, and checks the deadlines before each event."""

    name = "recovery-during-faults"
    rules = (CONTROLLER, UNFENCED, LEADER, ISR, COORDINATOR, COMMIT)
    needs = frozenset({"controller-claimed", "controller-renounced", "metadata-applied", "leader-start"})
    consumes_faults = True

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._limits_us: dict[str, int] = header.get("recovery_us") or {}
        self._is_zookeeper_mode = header.get("mode") == "zk"
        quorum = header.get("zookeepers") if self._is_zookeeper_mode else self.state.voters.known
        self._quorum: tuple[int, ...] = tuple(quorum or ())
        #: Other voter sets that some voters still use. Empty where voters cannot change.
        self._other_voters: tuple[tuple[int, ...], ...] = ()
        self._brokers: dict[int, None] = dict.fromkeys(header.get("brokers") or ())
        #: node -> controller epoch, for the nodes that have claimed an epoch and not renounced it
        self._claims: dict[int, int] = {}
        self._controller: int | None = None
        self._controller_since_us = 0
        self._former_controllers: dict[int, None] = {}
        self._failover = EnsembleFailover()
        #: When an unhealthy voter was last a candidate, or the voters last changed.
        self._contested_us = 0
        #: The winner of the quorum's last election; voter -> until when a fault slows its controller
        self._elected_voter = -1
        self._slowed: FaultEnds[int] = FaultEnds()
        #: partition -> (working leader, leader epoch); partition -> (coordinator that has loaded it, epoch)
        self._leaders: dict[str, tuple[int, int]] = {}
        self._loaded: dict[str, tuple[int, int]] = {}
        #: partition -> (its leader's log end offset, high watermark, effective min.insync.replicas)
        self._ends: dict[str, tuple[int, int, int]] = {}
        #: partition -> the leader that the controller elected last
        self._elected: dict[str, int] = {}
        #: topic -> index of the last event at which a request to delete it may have taken effect
        self._deletions: dict[str, int] = {}
        #: Brokers that were unregistered since they started. A process registers only once.
        self._unregistered: dict[int, None] = {}
        self._pending: dict[Recovery, int] = {(CONTROLLER, "", -1): 0}
        #: Includes every partition that has a pending recovery.
        self._unsettled: set[str] = set()
        self._reported: dict[tuple[Recovery, int], None] = {}
        #: No deadline is earlier than `_due_us`, and no time limit is shorter than `_shortest_us`.
        self._due_us = 0
        self._shortest_us = (
            min((self._limits_us[name] for name in ("quorum", *LIMIT_NAMES.values())), default=0)
            if (self._limits_us)
            else 0
        )
        self._last: Event | None = None
        self._suspended = SuspendedTime()
        self._handlers: dict[str, Callable[[Event], None]] = {
            "raft-state": self._on_raft_state,
            VOTERS: self._on_voters,
            "controller-claimed": self._on_claimed,
            "controller-renounced": self._on_renounced,
            "metadata-applied": self._on_metadata,
            "leader-start": self._on_leader_start,
            "follower-start": self._on_leader_stop,
            "replica-stopped": self._on_leader_stop,
            "coordinator-loaded": self._on_coordinator_loaded,
            "delete-topic": self._on_deletion,
            "log-append": self._on_append,
            "high-watermark": self._on_high_watermark,
            **dict.fromkeys(FaultWindows.PROCESS_EVENTS, self._on_disruption),
        }
        self.consumes = frozenset(self._handlers)

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") != MIGRATION

    def before(self, event: Event) -> None:
        if not self._limits_us:
            return
        self._last = event
        if event.time_us > self._due_us:
            self._check_deadlines(event)
        if event.f == "node-stopped":
            for name, state in self.state.metadata.partitions.items():
                if state.leader == event.node:
                    self._restart_leader_limit(name, state.leader, event)

    def handler_for(self, event: Event) -> Handler | None:
        if not self._limits_us:
            return None
        return self._on_disruption if event.type == FAULT else self._handlers[event.f]

    def finish(self) -> Result:
        """Check the recoveries that are still pending. Nothing is checked if the header has no time limits."""
        if not self._limits_us:
            return self.not_applicable()
        if self._last is not None:
            self._check_deadlines(self._last)
            self._suspended.count(self._last.time_us)
        if self._suspended.total_us:
            self.notes.append(
                f"no active controller was required for {seconds(self._suspended.total_us)}, because a majority was "
                f"affected by {', '.join(sorted(self._suspended.causes)) or 'stopped processes'}"
            )
        return super().finish()

    # --- events ---------------------------------------------------------------------------------------------------

    def _on_disruption(self, event: Event) -> None:
        self._due_us = 0
        if event.f in _SLOW_CONTROLLERS and not event.error:
            self._slowed.add(event, event.value["nodes"], event.time_us + event.value["duration_us"])
        elif event.f == ENDED_EARLY:
            self._slowed.end_early(event)
        if self._is_zookeeper_mode and involves_any(event, self._quorum):
            self._failover.allow(
                event.time_us,
                self._limits_us["quorum"],
                self.state,
                self._quorum,
                {broker: self._managed_since_us(broker) for broker in self._brokers},
            )
        if event.f == "node-started" and event.node is not None:
            self._unregistered.pop(event.node, None)
        if event.f == "node-stopped" and event.node is not None:
            self._claims.pop(event.node, None)
            self._leaders = {name: leads for name, leads in self._leaders.items() if leads[0] != event.node}
        if event.type != FAULT:
            self._update_controller(event)
            self._update_all(event)
        self._suspended.suspend(event, self._healthy_since_us())

    def _on_voters(self, event: Event) -> None:
        """Take over a change of the voter sets. A voter that lost its disk gets a negative id, which is never up."""
        if self.state.voters.changed:
            lost = self.state.voters.lost
            self._quorum, *others = (
                tuple(-voter if voter in lost else voter for voter in voters) for voters in self.state.voters.counted
            )
            self._other_voters = tuple(others)
            self._contested_us = event.time_us
            self._due_us = 0

    def _on_raft_state(self, event: Event) -> None:
        """Restart the limit if an unhealthy voter is a candidate, because it may win and be unable to work."""
        self._on_voters(event)
        node, state = event.node, event.value["state"]
        if state in ("candidate", "leader") and any(node in voters for voters in (self._quorum, *self._other_voters)):
            assert node is not None
            if state == "leader":
                self._elected_voter = node
            if self._healthy_since_us(node) > event.time_us:
                self._contested_us = event.time_us

    def _on_claimed(self, event: Event) -> None:
        assert event.node is not None
        self._claims[event.node] = Epochs(event).controller_epoch
        self._update_controller(event)

    def _on_renounced(self, event: Event) -> None:
        if event.node is not None:
            self._claims.pop(event.node, None)
        self._update_controller(event)

    def _update_controller(self, event: Event) -> None:
        up = [(epoch, node) for node, epoch in self._claims.items() if self._is_up(node)]
        controller = max(up)[1] if up else None
        if controller != self._controller:
            if self._controller is not None:
                self._former_controllers[self._controller] = None
            self._controller, self._controller_since_us = controller, event.time_us
            self._due_us = 0
        self._set_pending((CONTROLLER, "", -1), controller is None, event)

    def _on_metadata(self, event: Event) -> None:
        changes = self.state.metadata.changes
        if changes is None:
            return
        self._due_us = 0
        if changes.brokers:
            for change in changes.brokers:
                self._brokers[change.broker] = None
                self._unregistered.pop(change.broker, None)
                if change.after is None and not self._is_zookeeper_mode:
                    self._unregistered[change.broker] = None
            self._update_all(event)
            return
        for name in dict.fromkeys(change.partition for change in changes.partitions):
            self._pending.pop((COMMIT, name, -1), None)
            self._update_partition(name, event)

    def _on_leader_start(self, event: Event) -> None:
        assert event.node is not None
        started = LeaderStarted(event)
        name, epoch = identity(event.key or "", started.topic_id), Epochs(event).leader_epoch
        if epoch >= self._leaders.get(name, (-1, -1))[1]:
            self._due_us = 0
            self._leaders[name] = (event.node, epoch)
            if started.min_isr is not None:
                self._ends[name] = (started.end_offset, started.high_watermark, started.min_isr)
            self._pending.pop((COMMIT, name, -1), None)
            self._update_partition(name, event)

    def _on_leader_stop(self, event: Event) -> None:
        name = identity(event.key or "", event.value["topic_id"])
        if self._leaders.get(name, (None,))[0] == event.node:
            del self._leaders[name]
            self._update_partition(name, event)

    def _on_append(self, event: Event) -> None:
        value = event.value
        if value["role"] == "leader":
            name = identity(event.key or "", value["topic_id"])
            known = self._ends.get(name)
            if known is not None and self._leaders.get(name, (-1,))[0] == event.node:
                self._ends[name] = (value["base_offset"] + len(records_of(event)), known[1], known[2])
                self._set_pending((COMMIT, name, -1), True, event)

    def _on_high_watermark(self, event: Event) -> None:
        """Restart the limit for commits, because the leader has made progress."""
        value = event.value
        if value["role"] == "leader":
            name = identity(event.key or "", value["topic_id"])
            known = self._ends.get(name)
            if known is not None and self._leaders.get(name, (-1,))[0] == event.node:
                self._ends[name] = (known[0], value["high_watermark"], value["min_isr"])
                self._pending.pop((COMMIT, name, -1), None)
                if value["high_watermark"] < known[0]:
                    self._set_pending((COMMIT, name, -1), True, event)

    def _on_coordinator_loaded(self, event: Event) -> None:
        assert event.node is not None
        epoch = Epochs(event).coordinator_epoch
        if epoch >= self._loaded.get(event.key or "", (-1, -1))[1]:
            self._loaded[event.key or ""] = (event.node, epoch)
        for name in self.state.metadata.partitions:
            if name.partition("/")[0] == event.key:
                self._update_partition(name, event)

    def _on_deletion(self, event: Event) -> None:
        if event.key is not None:
            self._deletions[event.key] = event.index if event.type in (OK, FAIL) else sys.maxsize

    # --- pending recoveries ---------------------------------------------------------------------------------------

    def _set_pending(self, recovery: Recovery, missing: bool, event: Event) -> None:
        if not missing:
            self._pending.pop(recovery, None)
        elif recovery not in self._pending:
            self._pending[recovery] = event.time_us
            self._unsettled.add(recovery[1])
            if event.time_us + self._shortest_us < self._due_us:
                self._due_us = event.time_us + self._shortest_us

    def _is_unfenced(self, broker: int) -> bool:
        registered = self.state.metadata.brokers.get(broker)
        return registered is not None and not registered.fenced

    def _update_all(self, event: Event) -> None:
        for broker in self._brokers:
            missing = not self._is_unfenced(broker) and broker not in self._unregistered
            self._set_pending((UNFENCED, "", broker), missing, event)
        for name in self.state.metadata.partitions:
            self._update_partition(name, event)

    def _update_partition(self, name: str, event: Event) -> None:
        state = self.state.metadata.partitions.get(name)
        if state is None:
            self._pending = {recovery: since_us for recovery, since_us in self._pending.items() if recovery[1] != name}
            return
        leader, epoch = self._leaders.get(name, (-1, -1))
        works = epoch >= state.leader_epoch and self._is_up(leader)
        if self._elected.get(name) != state.leader:
            self._note_election(name, state.leader, state.leader_epoch, event)
        end_offset, high_watermark, _ = self._ends.get(name, (0, 0, 0))
        is_unloaded = name.startswith(OFFSETS_TOPIC) and self._loaded.get(name.partition("/")[0]) != (leader, epoch)
        if works and high_watermark >= end_offset and not is_unloaded and set(state.isr).issuperset(state.replicas):
            if name not in self._unsettled:
                return
            self._unsettled.remove(name)
        self._set_pending((LEADER, name, -1), not works, event)
        self._set_pending((COMMIT, name, -1), works and high_watermark < end_offset, event)
        for replica in self._brokers:
            if works and replica not in state.isr and replica in state.replicas and self._is_unfenced(replica):
                self._set_pending((ISR, name, replica), True, event)
            elif self._pending:
                self._pending.pop((ISR, name, replica), None)
        if name.startswith(OFFSETS_TOPIC):
            self._set_pending((COORDINATOR, name, -1), works and is_unloaded, event)

    def _note_election(self, name: str, leader: int, epoch: int, event: Event) -> None:
        former = self._elected.get(name, -1)
        self._elected[name] = leader
        if former >= 0 and former != leader:
            self._restart_leader_limit(name, former, event)
        elif former != leader and (LEADER, name, -1) in self._pending:
            election = self.state.metadata.elections.get((name, epoch))
            if election is not None and election.before is not None and leader not in election.before.isr:
                # Only members of the ISR are expected to lead, so the limit starts now for any other broker.
                self._pending[LEADER, name, -1] = event.time_us

    def _restart_leader_limit(self, name: str, former: int, event: Event) -> None:
        """Restart the limit when an unhealthy leader stops or is replaced, so that its successor has the full time."""
        recovery = (LEADER, name, -1)
        if recovery in self._pending and self._healthy_since_us(former) > self._pending[recovery]:
            self._pending[recovery] = event.time_us
            self._due_us = 0

    # --- deadlines ------------------------------------------------------------------------------------------------

    def _check_deadlines(self, event: Event) -> None:
        self._due_us = FOREVER_US
        for recovery, since_us in list(self._pending.items()):
            if (recovery, since_us) in self._reported:
                continue
            due_us = since_us + self._shortest_us
            if event.time_us > due_us:
                due_us = self._deadline_us(recovery, since_us)
            if event.time_us > due_us:
                self._reported[recovery, since_us] = None
                self._report(recovery, since_us, due_us, event)
            elif due_us < self._due_us:
                self._due_us = due_us

    def _healthy_since_us(self, *others: int) -> int:
        """Return since when a majority of the quorum and `others` have been healthy and connected.

        In ZooKeeper mode without `others`, at least one broker must be healthy too.
        """
        if self._is_zookeeper_mode and not others:
            return min((self._healthy_since_us(broker) for broker in self._brokers), default=FOREVER_US)
        since_us = self.state.faults.earliest_majority(self._quorum, *others)[0]
        for voters in self._other_voters:
            since_us = max(since_us, self.state.faults.earliest_majority(voters, *others)[0])
        return since_us

    def _deadline_us(self, recovery: Recovery, since_us: int) -> int:
        """Return the deadline of a recovery that has been pending since `since_us`."""
        rule, name, node = recovery
        limits_us = self._limits_us
        if rule == CONTROLLER:
            if self._is_zookeeper_mode:
                settled_us = self._healthy_since_us() + limits_us["connections"] + limits_us["quorum"]
                return max(since_us, settled_us) + limits_us["brokers"]
            slow_us = self._slowed.until_us.get(self._elected_voter, 0)
            return max(since_us, self._contested_us, slow_us, self._healthy_since_us()) + limits_us["quorum"]
        if self._controller is None or (name and self._may_be_deleted(name)):
            return FOREVER_US
        needed = self._required_brokers(rule, name, node)
        times_us = [self._connected_since_us(self._controller, *each) for each in needed]
        healthy_us = min(times_us) if times_us else FOREVER_US
        within_us = limits_us[LIMIT_NAMES[rule]]
        if rule in (ISR, COMMIT) and self._had_unreachable_controller(self._leaders[name][0], since_us):
            within_us += limits_us["connections"]
        return max(since_us, self._controller_since_us, healthy_us, self._failover.leader_found_us) + within_us

    def _connected_since_us(self, *nodes: int) -> int:
        """Return since when these nodes and the quorum have been able to work together."""
        healthy_us = self._healthy_since_us(*nodes) + self._limits_us["connections"]
        return max(healthy_us, self._failover.server_found_us(nodes))

    def _had_unreachable_controller(self, leader: int, since_us: int) -> bool:
        """Return whether a former controller has been unreachable for the leader at any time since `since_us`."""
        return any(
            former not in (leader, self._controller) and self._healthy_since_us(leader, former) > since_us
            for former in self._former_controllers
        )

    def _required_brokers(self, rule: Rule, name: str, node: int) -> list[tuple[int, ...]]:
        """Return groups of brokers. The rule applies if one group is healthy, as well as the controller and quorum."""
        if rule == UNFENCED:
            return [(node,)]
        state = self.state.metadata.partitions[name]
        online = self.state.offline.without(name, state.isr)
        if rule == LEADER:
            leads = state.leader >= 0 and self._stays_leader(state.leader)
            members = [member for member in online if member not in self._unregistered]
            if leads and self.state.offline.has(name, state.leader):
                return [(state.leader, member) for member in members]
            return [(state.leader,)] if leads else [(member,) for member in members]
        leader = self._leaders[name][0]
        if self.state.offline.has(name, leader) or self.state.offline.has(name, node):
            return []
        if rule == COMMIT:
            others = [member for member in online if member != leader]
            # The minimum may have risen since the leader last reported it.
            topic = name.partition("/")[0].rpartition("-")[0]
            wanted = int(self.state.metadata.setting(topic, "min.insync.replicas", "1"))
            min_isr = max(self._ends[name][2], min(wanted, len(state.replicas)))
            return [(leader, *each) for each in combinations(others, max(0, min_isr - 1))]
        return [(leader,)] if rule == COORDINATOR else [(leader, node)]

    def _is_up(self, node: int) -> bool:
        return self.state.faults.is_up(node) and self._managed_since_us(node) < FOREVER_US

    def _managed_since_us(self, node: int) -> int:
        """Return since when a controller has been able to manage the node. Only a migration interrupts that."""
        return 0

    def _stays_leader(self, broker: int) -> bool:
        """Return whether the controller has no reason to replace this leader."""
        return self._is_up(broker)

    def _may_be_deleted(self, name: str) -> bool:
        key, _, topic_id = name.partition("/")
        return self.state.metadata.created.get(topic_id, 0) < self._deletions.get(key.rpartition("-")[0], -1)

    def _report(self, recovery: Recovery, since_us: int, due_us: int, event: Event) -> None:
        rule, name, node = recovery
        key = name.partition("/")[0]
        faults = self.state.faults.describe(event.time_us)
        self.report(
            rule,
            describe_missed_deadline(recovery, since_us, due_us, event.time_us, faults),
            event,
            (),
            None if node < 0 else node,
            key or None,
        )
