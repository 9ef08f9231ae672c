"""Recovery in bounded time, also while faults go on: whom they let alone has to do without the others.

As long as a majority of the quorum (on ZooKeeper: of the ensemble, with a broker) is up, connected and not slowed down,

- *ControllerBoundedTime*: there is an active controller. Example: the leader of the quorum dies, both others are well,
  and 5 s later nobody controls the cluster, for each new leader resigns before it has claimed.

Where there is one that is connected to such a majority, so are these, as far as their own brokers are let alone:

- *UnfencedBoundedTime*: a broker that runs is registered and unfenced.
- *LeaderBoundedTime*: a partition of which the leader, or a member of the ISR, runs has a leader at work.
- *IsrBoundedTime*: a replica that runs is in the ISR of its leader. Example: a follower truncates its log to the same
  place for ever, and no write comes that would mend it.
- *CoordinatorBoundedTime*: the leader of a partition of __consumer_offsets has loaded it.
- *CommitBoundedTime*: where min.insync.replicas members of an ISR are let alone, the leader among them, what that
  appends is committed: who does not follow for replica.lag.time.max.ms is no member any more. Example: broker 3 is cut
  off from its leader alone and stays in the ISR; every produce with acks=all waits for it, and times out.

The bounds are the header's `recovery_us`, and so follow from the configuration. A fault that touches the nodes
concerned stops the clock, which begins anew when the fault has ended, with the time in which connections break on top;
so do an election in which a disturbed voter stands, a new controller, and a partition's new leader after a disturbed
one. A leader of the quorum whose controller is slow stays the leader, and may be as late as the fault makes it. On
ZooKeeper a server that is struck may have led the ensemble, or have been the one of a broker concerned: then there is
time to find another one. A leader asks for another ISR where it last found the controller: if that was a former one,
which it cannot reach, it has the time in which that connection breaks as well. A violation tells which faults were at
work elsewhere, and a note for how long no controller was demanded, and why. Topics that are to be deleted are let
alone. A failed log directory stops the clock for its replicas only: another member of the ISR has to take over.
"""

import sys
from collections.abc import Callable
from itertools import combinations
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    INTACT_CLOCKS,
    MIGRATION,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.fault_windows import FOREVER_US, FaultWindows
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.voters import VOTERS
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, FAULT, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC

CONTROLLER = Rule(
    "ControllerBoundedTime",
    "While a majority of the quorum is healthy, a controller becomes active within a time limit.",
    "KIP-631", assumes=INTACT_CLOCKS)
UNFENCED = Rule(
    "UnfencedBoundedTime", "A healthy broker is registered and unfenced within a time limit.",
    "KIP-631", assumes=INTACT_CLOCKS)
LEADER = Rule(
    "LeaderBoundedTime",
    "A partition whose leader or another ISR member is healthy has a working leader within a time limit.",
    "manual", assumes=INTACT_CLOCKS)
ISR = Rule(
    "IsrBoundedTime", "A healthy replica of a healthy leader joins the ISR within a time limit.",
    "manual", assumes=INTACT_CLOCKS)
COORDINATOR = Rule(
    "CoordinatorBoundedTime", "A healthy leader of an offsets partition loads its groups within a time limit.",
    "manual", assumes=INTACT_CLOCKS)
COMMIT = Rule(
    "CommitBoundedTime",
    "If the leader and enough ISR members are healthy, writes commit within a time limit, because lagging followers "
    "leave the ISR.",
    "manual", assumes=INTACT_CLOCKS)


#: rule -> which of the header's bounds it has
_WITHIN = {UNFENCED: "brokers", LEADER: "brokers", ISR: "replicas", COORDINATOR: "groups", COMMIT: "replicas"}

#: What is missing: the rule, and the partition and the node that it is about.
Gap = tuple[Rule, str, int]


class DuringFaults(BaseChecker):
    """Checks the rules above. What is missing is kept with the time since when; each event first judges what is."""

    name = "recovery-during-faults"
    rules = (CONTROLLER, UNFENCED, LEADER, ISR, COORDINATOR, COMMIT)
    needs = frozenset({"controller-claimed", "controller-renounced", "metadata-applied", "leader-start"})
    consumes_faults = True

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._bounds: dict[str, int] = header.get("recovery_us") or {}
        self._zookeeper = header.get("mode") == "zk"
        quorum = header.get("zookeepers") if self._zookeeper else self.state.voters.known
        self._quorum: tuple[int, ...] = tuple(quorum or ())
        #: Other voters by which some of the quorum still count; nobody, where voters cannot change.
        self._also_counted: tuple[tuple[int, ...], ...] = ()
        self._brokers: dict[int, None] = dict.fromkeys(header.get("brokers") or ())
        #: node -> controller epoch, of those that have claimed and not renounced
        self._claims: dict[int, int] = {}
        self._controller: int | None = None
        self._controller_since_us = 0
        self._former_controllers: dict[int, None] = {}
        #: Until when the ensemble may look for a leader, and each broker for a server.
        self._ensemble_back_us = 0
        self._server_back_us: dict[int, int] = {}
        #: when a voter that a fault strikes last stood in an election
        self._contested_us = 0
        #: who won the quorum's last election; voter -> until when a fault makes its controller slow
        self._elected_voter = -1
        self._slow_until_us: dict[int, int] = {}
        #: partition -> (leader, leader epoch) at work; partition -> (coordinator, epoch) that has loaded it
        self._leads: dict[str, tuple[int, int]] = {}
        self._loaded: dict[str, tuple[int, int]] = {}
        #: partition -> where its leader's log ends, its high watermark, and the effective min.insync.replicas
        self._ends: dict[str, tuple[int, int, int]] = {}
        #: partition -> whom the controller has elected last
        self._elected: dict[str, int] = {}
        #: topic -> the event until which somebody may have wanted it deleted
        self._unwanted: dict[str, int] = {}
        #: Brokers that were unregistered since they were started: no process registers twice.
        self._forgotten: dict[int, None] = {}
        self._gaps: dict[Gap, int] = {(CONTROLLER, "", -1): 0}
        self._reported: dict[tuple[Gap, int], None] = {}
        #: Nothing is due before, and nothing that is missing from now on before so much time has passed.
        self._due_us = 0
        self._shortest_us = min((self._bounds[name] for name in ("quorum", *_WITHIN.values())), default=0) if (
            self._bounds) else 0
        self._last: Event | None = None
        self._stopped = Stopped()
        self._handlers: dict[str, Callable[[Event], None]] = {
            "raft-state": self._raft_state, VOTERS: self._on_voters, "controller-claimed": self._claimed,
            "controller-renounced": self._renounced, "metadata-applied": self._metadata,
            "leader-start": self._leader_start, "follower-start": self._leads_no_more,
            "replica-stopped": self._leads_no_more, "coordinator-loaded": self._coordinator,
            "delete-topic": self._deletion, "log-append": self._append, "high-watermark": self._high_watermark,
            **dict.fromkeys(FaultWindows.PROCESS_EVENTS, self._disturb),
        }
        self.consumes = frozenset(self._handlers)

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") != MIGRATION

    def before(self, event: Event) -> None:
        if not self._bounds:
            return
        self._last = event
        if event.time_us > self._due_us:
            self._judge(event)
        if event.f == "node-stopped":
            for name, state in self.state.metadata.partitions.items():
                if state.leader == event.node:
                    self._forgive_leader(name, state.leader, event)

    def feed(self, event: Event) -> None:
        if self._bounds:
            (self._disturb if event.type == FAULT else self._handlers[event.f])(event)

    def finish(self) -> Result:
        """Judge what is still missing; without bounds nothing is demanded."""
        if not self._bounds:
            return self.not_applicable()
        if self._last is not None:
            self._judge(self._last)
            self._stopped.count(self._last.time_us)
        if self._stopped.total_us:
            self.notes.append(
                f"during {seconds(self._stopped.total_us)} no controller was demanded, for a majority was disturbed by "
                f"{', '.join(sorted(self._stopped.causes)) or 'processes that ended'}")
        return super().finish()

    # --- what happens ---------------------------------------------------------------------------------------------

    def _disturb(self, event: Event) -> None:
        self._due_us = 0
        if has_trait(event.f, Trait.HITS_CONTROLLER) and has_trait(event.f, Trait.SLOWS_PROCESS) and not event.error:
            self._slow_until_us.update(dict.fromkeys(event.value["nodes"], event.time_us + event.value["duration_us"]))
        if self._zookeeper:
            self._strike_servers(event)
        if event.f == "node-started" and event.node is not None:
            self._forgotten.pop(event.node, None)
        if event.f == "node-stopped" and event.node is not None:
            self._claims.pop(event.node, None)
            self._leads = {name: leads for name, leads in self._leads.items() if leads[0] != event.node}
        if event.type != FAULT:
            self._look_for_controller(event)
            self._look_at_all(event)
        self._stopped.stop(event, self._earliest())

    def _strike_servers(self, event: Event) -> None:
        """Where servers of the ensemble end, are struck, or are cut off from somebody, others may be looked for."""
        value = event.value if isinstance(event.value, dict) else {}
        places: tuple[Any, ...] = (value.get("nodes", ()), *value.get("links", ()))
        if event.type != FAULT:
            places = ((event.node,),) if event.f in ("node-stopped", "node-paused") else ()
        if not any(node in self._quorum for place in places for node in place):
            return
        now_us, leader, disturbances = event.time_us, self.state.ensemble.leader, self.state.faults
        back_us = now_us + self._bounds["quorum"]
        if leader is None or disturbances.earliest_majority(self._quorum, leader)[0] > now_us:
            self._ensemble_back_us = back_us
            return
        for broker in self._brokers:
            server = self.state.ensemble.server_of(broker)
            if server is None or max(
                    disturbances.healthy_since((broker, server, leader)), self._managed_since_us(broker)) > now_us:
                self._server_back_us[broker] = back_us

    def _on_voters(self, event: Event) -> None:
        """Other voters make another majority: from now on, those of them who still are who they were. Whoever is not
        stands in it as a node that nobody ever hears of."""
        if self.state.voters.changed:
            lost = self.state.voters.lost
            self._quorum, *others = (
                tuple(-voter if voter in lost else voter for voter in voters)
                for voters in self.state.voters.counted)
            self._also_counted = tuple(others)
            self._contested_us = event.time_us
            self._due_us = 0

    def _raft_state(self, event: Event) -> None:
        """Who is disturbed may stand in an election, win it, and be of no use."""
        self._on_voters(event)
        node = event.node
        if any(node in voters for voters in (self._quorum, *self._also_counted)) and (
                event.value["state"] in ("candidate", "leader")):
            assert node is not None
            if event.value["state"] == "leader":
                self._elected_voter = node
            if self._earliest(node) > event.time_us:
                self._contested_us = event.time_us

    def _claimed(self, event: Event) -> None:
        assert event.node is not None
        self._claims[event.node] = (event.epochs or {})["controller_epoch"]
        self._look_for_controller(event)

    def _renounced(self, event: Event) -> None:
        if event.node is not None:
            self._claims.pop(event.node, None)
        self._look_for_controller(event)

    def _look_for_controller(self, event: Event) -> None:
        up = [(epoch, node) for node, epoch in self._claims.items() if self._is_up(node)]
        controller = max(up)[1] if up else None
        if controller != self._controller:
            if self._controller is not None:
                self._former_controllers[self._controller] = None
            self._controller, self._controller_since_us = controller, event.time_us
            self._due_us = 0
        self._note((CONTROLLER, "", -1), controller is None, event)

    def _metadata(self, event: Event) -> None:
        changes = self.state.metadata.changes
        if changes is None:
            return
        self._due_us = 0
        if changes.brokers:
            for change in changes.brokers:
                self._brokers[change.broker] = None
                self._forgotten.pop(change.broker, None)
                if change.after is None and not self._zookeeper:
                    self._forgotten[change.broker] = None
            self._look_at_all(event)
            return
        for name in dict.fromkeys(change.partition for change in changes.partitions):
            self._gaps.pop((COMMIT, name, -1), None)
            self._look_at(name, event)

    def _leader_start(self, event: Event) -> None:
        assert event.node is not None
        name, epoch = identity(event.key or "", event.value["topic_id"]), (event.epochs or {})["leader_epoch"]
        if epoch >= self._leads.get(name, (-1, -1))[1]:
            self._due_us = 0
            self._leads[name] = (event.node, epoch)
            value = event.value
            if "min_isr" in value:
                self._ends[name] = (value["end_offset"], value["high_watermark"], value["min_isr"])
            self._gaps.pop((COMMIT, name, -1), None)
            self._look_at(name, event)

    def _leads_no_more(self, event: Event) -> None:
        name = identity(event.key or "", event.value["topic_id"])
        if self._leads.get(name, (None,))[0] == event.node:
            del self._leads[name]
            self._look_at(name, event)

    def _append(self, event: Event) -> None:
        if event.value["role"] == "leader":
            name = identity(event.key or "", event.value["topic_id"])
            known = self._ends.get(name)
            if known is not None and self._leads.get(name, (-1,))[0] == event.node:
                self._ends[name] = (event.value["base_offset"] + len(event.value["records"]), *known[1:])
                self._note((COMMIT, name, -1), True, event)

    def _high_watermark(self, event: Event) -> None:
        """It has moved: what is still missing is missing since now."""
        if event.value["role"] == "leader":
            name = identity(event.key or "", event.value["topic_id"])
            known = self._ends.get(name)
            if known is not None and self._leads.get(name, (-1,))[0] == event.node:
                self._ends[name] = (known[0], event.value["high_watermark"], event.value["min_isr"])
                self._gaps.pop((COMMIT, name, -1), None)
                self._note((COMMIT, name, -1), event.value["high_watermark"] < known[0], event)

    def _coordinator(self, event: Event) -> None:
        assert event.node is not None
        epoch = (event.epochs or {})["coordinator_epoch"]
        if epoch >= self._loaded.get(event.key or "", (-1, -1))[1]:
            self._loaded[event.key or ""] = (event.node, epoch)
        for name in self.state.metadata.partitions:
            if name.partition("/")[0] == event.key:
                self._look_at(name, event)

    def _deletion(self, event: Event) -> None:
        if event.key is not None:
            self._unwanted[event.key] = event.index if event.type in (OK, FAIL) else sys.maxsize

    # --- what is missing ------------------------------------------------------------------------------------------

    def _note(self, gap: Gap, missing: bool, event: Event) -> None:
        if not missing:
            self._gaps.pop(gap, None)
        elif gap not in self._gaps:
            self._gaps[gap] = event.time_us
            self._due_us = min(self._due_us, event.time_us + self._shortest_us)

    def _is_unfenced(self, broker: int) -> bool:
        registered = self.state.metadata.brokers.get(broker)
        return registered is not None and not registered.fenced

    def _look_at_all(self, event: Event) -> None:
        for broker in self._brokers:
            missing = not self._is_unfenced(broker) and broker not in self._forgotten
            self._note((UNFENCED, "", broker), missing, event)
        for name in self.state.metadata.partitions:
            self._look_at(name, event)

    def _look_at(self, name: str, event: Event) -> None:
        state = self.state.metadata.partitions.get(name)
        if state is None:
            self._gaps = {gap: since_us for gap, since_us in self._gaps.items() if gap[1] != name}
            return
        leader, epoch = self._leads.get(name, (-1, -1))
        works = epoch >= state.leader_epoch and self._is_up(leader)
        self._note_election(name, state.leader, event)
        self._note((LEADER, name, -1), not works, event)
        end_offset, high_watermark, _ = self._ends.get(name, (0, 0, 0))
        self._note((COMMIT, name, -1), works and high_watermark < end_offset, event)
        for replica in self._brokers:
            missing = (works and replica in state.replicas and replica not in state.isr
                       and self._is_unfenced(replica))
            self._note((ISR, name, replica), missing, event)
        if name.startswith(OFFSETS_TOPIC):
            loaded = self._loaded.get(name.partition("/")[0])
            self._note((COORDINATOR, name, -1), works and loaded != (leader, epoch), event)

    def _note_election(self, name: str, leader: int, event: Event) -> None:
        former = self._elected.get(name, -1)
        self._elected[name] = leader
        if former >= 0 and former != leader:
            self._forgive_leader(name, former, event)

    def _forgive_leader(self, name: str, former: int, event: Event) -> None:
        """The time that a disturbed leader took, until it ended or another was elected, is not its successor's."""
        gap = (LEADER, name, -1)
        if gap in self._gaps and self._earliest(former) > self._gaps[gap]:
            self._gaps[gap] = event.time_us
            self._due_us = 0

    # --- judging --------------------------------------------------------------------------------------------------

    def _judge(self, event: Event) -> None:
        self._due_us = FOREVER_US
        for gap, since_us in list(self._gaps.items()):
            if (gap, since_us) in self._reported:
                continue
            due_us = since_us + self._shortest_us
            if event.time_us > due_us:
                due_us = self._due(gap, since_us)
            if event.time_us > due_us:
                self._reported[gap, since_us] = None
                self._report(gap, since_us, due_us, event)
            else:
                self._due_us = min(self._due_us, due_us)

    def _earliest(self, *others: int) -> int:
        """Since when a majority of the quorum is calm, with others; on ZooKeeper, one broker at least."""
        if self._zookeeper and not others:
            return min((self._earliest(broker) for broker in self._brokers), default=FOREVER_US)
        return max(self.state.faults.earliest_majority(voters, *others)[0]
                   for voters in (self._quorum, *self._also_counted))

    def _due(self, gap: Gap, since_us: int) -> int:
        """When what has been missing since then has to be there."""
        rule, name, node = gap
        bounds = self._bounds
        if rule == CONTROLLER:
            if self._zookeeper:
                settled_us = self._earliest() + bounds["connections"] + bounds["quorum"]
                return max(since_us, settled_us) + bounds["brokers"]
            slow_us = self._slow_until_us.get(self._elected_voter, 0)
            return max(since_us, self._contested_us, slow_us, self._earliest()) + bounds["quorum"]
        if self._controller is None or (name and self._is_unwanted(name)):
            return FOREVER_US
        needed = self._needed(rule, name, node)
        calm_us = min((self._served(self._controller, *each) for each in needed), default=FOREVER_US)
        within_us = bounds[_WITHIN[rule]]
        if rule in (ISR, COMMIT) and self._may_ask_in_vain(self._leads[name][0], since_us):
            within_us += bounds["connections"]
        return max(since_us, self._controller_since_us, calm_us, self._ensemble_back_us) + within_us

    def _served(self, *nodes: int) -> int:
        """From when on these nodes can work together, with the quorum."""
        calm_us = self._earliest(*nodes) + self._bounds["connections"]
        if self._server_back_us:
            calm_us = max(calm_us, *(self._server_back_us.get(node, 0) for node in nodes))
        return calm_us

    def _may_ask_in_vain(self, leader: int, since_us: int) -> bool:
        """Whether a former controller was out of the leader's reach since then."""
        return any(former not in (leader, self._controller) and self._earliest(leader, former) > since_us
                   for former in self._former_controllers)

    def _needed(self, rule: Rule, name: str, node: int) -> list[tuple[int, ...]]:
        """Which nodes have to be let alone, besides the controller and its quorum: one of these groups."""
        if rule == UNFENCED:
            return [(node,)]
        state = self.state.metadata.partitions[name]
        online = [member for member in state.isr if not self.state.offline.has(name, member)]
        if rule == LEADER:
            leads = state.leader >= 0 and self._stays_leader(state.leader)
            members = [member for member in online if member not in self._forgotten]
            if leads and self.state.offline.has(name, state.leader):
                return [(state.leader, member) for member in members]
            return [(state.leader,)] if leads else [(member,) for member in members]
        leader = self._leads[name][0]
        if self.state.offline.has(name, leader) or self.state.offline.has(name, node):
            return []
        if rule == COMMIT:
            others = [member for member in online if member != leader]
            return [(leader, *each) for each in combinations(others, max(0, self._ends[name][2] - 1))]
        return [(leader,)] if rule == COORDINATOR else [(leader, node)]

    def _is_up(self, node: int) -> bool:
        return self.state.faults.is_up(node) and self._managed_since_us(node) < FOREVER_US

    def _managed_since_us(self, node: int) -> int:
        """Since when a controller can manage the node. Only a migration interrupts that."""
        return 0

    def _stays_leader(self, broker: int) -> bool:
        """Whether the controller has no reason to replace it."""
        return self._is_up(broker)

    def _is_unwanted(self, name: str) -> bool:
        key, _, topic_id = name.partition("/")
        return self.state.metadata.created.get(topic_id, 0) < self._unwanted.get(key.rpartition("-")[0], -1)

    def _report(self, gap: Gap, since_us: int, due_us: int, event: Event) -> None:
        rule, name, node = gap
        key = name.partition("/")[0]
        what = {
            CONTROLLER: "there has been no active controller",
            UNFENCED: f"broker {node} has not been registered and unfenced",
            LEADER: f"{key} has had no leader at work",
            ISR: f"replica {node} of {key} has not been in the ISR",
            COORDINATOR: f"{key} has had no coordinator that has loaded it",
            COMMIT: f"nothing has been committed of {key} though its leader has appended records",
        }[rule]
        whom = "A majority of the quorum" if rule == CONTROLLER else "The brokers concerned and the controller's quorum"
        self.report(
            rule, f"Since {seconds(since_us)} {what}. {whom} were up, connected and not slowed down, and it was due at "
            f"{seconds(due_us)}. What was disturbed elsewhere at {seconds(event.time_us)}: "
            f"{self.state.faults.describe(event.time_us)}.", event, (), None if node < 0 else node, key or None)


class Stopped:
    """For how long a clock stood still, and what stopped it."""

    def __init__(self) -> None:
        self.total_us = 0
        self.causes: dict[str, None] = {}
        self._from_us = 0
        self._until_us = 0

    def stop(self, event: Event, until_us: int) -> None:
        """It stands still from now on, unless that is over already."""
        self.count(event.time_us)
        self._until_us = until_us
        if event.type == FAULT and until_us > event.time_us:
            self.causes[event.f] = None

    def count(self, time_us: int) -> None:
        """Take what has passed since the last time."""
        self.total_us += max(0, min(time_us, self._until_us) - self._from_us)
        self._from_us = time_us
