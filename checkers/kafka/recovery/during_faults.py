"""Checks that healthy nodes recover within a time limit, even while other nodes are failing.

A clock starts when something needs repair, such as a partition without a leader, and stops when it is repaired.
`require` starts or stops one. A clock counts only from when the nodes that the repair needs are healthy. Each
`_..._needs` method returns alternative sets of such nodes (`Needs`), of which one is enough. The base class reports a
clock that passes its `Deadline`.

*ControllerBoundedTime.* In ZooKeeper mode it also needs one healthy broker.

*UnfencedBoundedTime*, *LeaderBoundedTime*, *IsrBoundedTime*, *CoordinatorBoundedTime*, *CommitBoundedTime.* This needs
an active controller that reaches a healthy majority of the quorum or the ensemble, and the brokers involved.

*ControllerBoundedTime*, *LeaderBoundedTime.* On whole Kafka, a leader of the quorum counts as the active controller
once it has committed, and a partition's committed leader works while its process runs and has its log directory.

*IsrBoundedTime.* A follower that is behind its leader's local log also needs the remote store and the metadata of
tiered storage. Its limit restarts when it is rebuilt from there. If the leader knows only a former broker epoch of an
ISR member, that member must be healthy too.

Examples of violations:

- ControllerBoundedTime: the leader of the quorum dies. Each new leader resigns before its controller becomes active.
- UnfencedBoundedTime: broker 2 restarts and stays fenced.
- LeaderBoundedTime: the leader of orders-0 dies, and no other ISR member takes over.
- IsrBoundedTime: a follower truncates its log to the same offset forever.
- CoordinatorBoundedTime: the new leader of a partition of __consumer_offsets never loads it.
- CommitBoundedTime: broker 3 cannot reach its leader, but stays in the ISR for longer than replica.lag.time.max.ms.
  Every write with acks=all times out.

*ControllerBoundedTime*, *UnfencedBoundedTime*, *LeaderBoundedTime*, *IsrBoundedTime*, *CoordinatorBoundedTime*,
*CommitBoundedTime.* The limit follows from the configuration (`recovery_us` in the history's header). It restarts after
a fault on the nodes involved, after a change of controller, after an election with an unhealthy candidate, and when an
unhealthy leader is replaced. Broken connections, ZooKeeper's own failover and the old session of a restarted replica
get extra time; a failover only until the brokers are served again. A failed log directory exempts only its own
replicas, and a held message only the repairs that use its connection.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import chain, combinations
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind, Count
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import Handler, handles
from fencepost.checkers.core.rule import MESSAGES_AND_FILES, MIGRATION, ZK, Layer
from fencepost.checkers.kafka.deadlines import NO_NODE, Clock, Deadline, DeadlineChecker, timed_rule
from fencepost.checkers.kafka.recovery.ensemble_failover import EnsembleFailover
from fencepost.checkers.kafka.recovery.liveness import WORK_GRACE_US
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import FOREVER_US, Needs, ProcessEvent
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.remote_tier import RemoteTier
from fencepost.checkers.state.settings import MIN_ISR
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.traffic import Traffic
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header, RecoveryPart
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC

CONTROLLER = timed_rule(
    "ControllerBoundedTime",
    "While a majority of the voters or ZooKeeper servers is healthy, a controller becomes active within a time limit.",
    source="KIP-631",
    layer=Layer.METADATA,
    evidence=MESSAGES_AND_FILES,
)
UNFENCED = timed_rule(
    "UnfencedBoundedTime",
    "A healthy broker is registered and unfenced within a time limit.",
    source="KIP-631",
    layer=Layer.METADATA,
    evidence=MESSAGES_AND_FILES,
)
LEADER = timed_rule(
    "LeaderBoundedTime",
    "A partition with a healthy ISR member or eligible leader replica has a working leader within a time limit.",
    layer=Layer.METADATA,
    evidence=MESSAGES_AND_FILES,
)
ISR = timed_rule(
    "IsrBoundedTime",
    "A healthy replica of a healthy leader joins the ISR within a time limit.",
    layer=Layer.REPLICATION,
    evidence=MESSAGES_AND_FILES,
)
COORDINATOR = timed_rule(
    "CoordinatorBoundedTime",
    "A healthy leader of an offsets partition loads its groups within a time limit.",
    layer=Layer.COORDINATORS,
)
COMMIT = timed_rule(
    "CommitBoundedTime",
    "If the leader and enough ISR members are healthy, writes commit within a time limit, because lagging followers "
    "leave the ISR.",
    layer=Layer.COORDINATORS,
)


@dataclass(slots=True)
class _Leader:
    """The broker that began to lead a partition in its newest epoch.

    min_isr: the effective min.insync.replicas.
    """

    node: int = -1
    epoch: int = -1
    end_offset: int = 0
    high_watermark: int = 0
    min_isr: int | None = None


_NO_LEADER = _Leader()
#: These events and metadata records concern the clocks of one partition at most.
_ROLE_CHANGES = (ev.LeaderStart.F, ev.FollowerStart.F, ev.ReplicaStopped.F, ev.CoordinatorLoaded.F)
_OF_ONE_PARTITION = ("PartitionRecord", "PartitionChangeRecord", "NoOpRecord")


class DuringFaults(DeadlineChecker):
    """Checks that healthy nodes recover within a time limit, even while other nodes are failing.

    Runs a clock for everything that the cluster still has to repair.
    """

    name = "recovery-during-faults"
    claim = ClaimKind.RECOVERY
    rules = (CONTROLLER, UNFENCED, LEADER, ISR, COORDINATOR, COMMIT)
    partial_rules = (CONTROLLER, LEADER)
    due = MappingProxyType({CONTROLLER: ev.ControllerClaimed, UNFENCED: ev.BrokerState, LEADER: ev.LeaderStart})
    needs = frozenset({"controller-claimed", "metadata-applied", "leader-start"})
    consumes = DeadlineChecker.consumes | {ev.DeleteTopic.F, ev.ZkState.F, ev.ZkSessionAttached.F}
    frequent = frozenset({"metadata-applied", "log-append", "high-watermark", *_ROLE_CHANGES})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._limits_us: dict[RecoveryPart, int] = defaultdict(int, header.recovery_us)
        #: A broker shows its role only when it serves a request, so the committed metadata stands in for it.
        self._infers_roles = not header.shows_server_state
        self._tier = RemoteTier(header, state)
        self._is_zookeeper_mode = header.mode in (ZK, MIGRATION)
        #: The ZooKeeper servers, or the voter set in force and the other sets that some voters still use.
        self._quorums = [tuple(header.zookeepers) if self._is_zookeeper_mode else state.voters.known]
        #: Whole Kafka's header also lists the brokers that a fault adds later. They count from their first start.
        shows_first_starts = header.is_tapped and ev.NodeStarted.F in (header.observations or ())
        self._brokers: dict[int, None] = {} if shows_first_starts else dict.fromkeys(header.brokers)
        #: node -> controller epoch, for the nodes that have claimed an epoch and not renounced it
        self._claims: dict[int, int] = {}
        self._controller: int | None = None
        self._controller_since_us = 0
        self._former_controllers: dict[int, None] = {}
        self._failover = EnsembleFailover(state, header.zookeepers, self._limits_us["quorum"])
        #: When an unhealthy voter was last a candidate, or the voters last changed; the winner of the last election.
        self._contested_us = 0
        self._elected_voter = -1
        #: partition -> its leader; -> the leader that the controller elected last; -> (coordinator, epoch) of its load
        self._leaders: dict[str, _Leader] = {}
        self._elected: dict[str, int] = {}
        self._loaded: dict[str, tuple[int, int]] = {}
        #: The partitions that may have a clock for their leader, their ISR or their coordinator.
        self._unsettled: set[str] = set()
        #: Brokers that were unregistered since they started. A process registers only once.
        self._unregistered: set[int] = set()
        #: The nodes that a procedure has last started without the broker role.
        self._without_role: set[int] = set()
        #: (a fault or process event, until when no controller is required after it)
        self._suspensions: list[tuple[Event, int]] = []
        self._define_deadlines(self._limits_us)

    def _define_deadlines(self, limits_us: dict[RecoveryPart, int]) -> None:
        self._activation = Deadline(
            CONTROLLER,
            limits_us["brokers" if self._is_zookeeper_mode else "quorum"],
            "A controller should have become active",
            "There has been no active controller",
            self._activation_needs,
        )
        self._unfencing = Deadline(
            UNFENCED,
            limits_us["brokers"],
            "Broker {node} should have been registered and unfenced",
            "It has been fenced or unregistered",
            lambda clock: self._with_controller(clock, [(clock.node,)]),
        )
        self._election = Deadline(
            LEADER,
            limits_us["brokers"],
            "Partition {key} should have had a working leader",
            "It has had none",
            self._election_needs,
        )
        self._catch_up = Deadline(
            ISR,
            limits_us["replicas"],
            "Broker {node} should have rejoined the ISR of {key}",
            "It has been out of the ISR",
            self._catch_up_needs,
        )
        self._load = Deadline(
            COORDINATOR,
            max(limits_us["groups"], WORK_GRACE_US),  # short sessions of clients do not make a load faster
            "The leader of {key} should have loaded its groups",
            "They have had no coordinator",
            lambda clock: self._with_leader(clock, [()], changes_isr=False),
        )
        self._commit = Deadline(
            COMMIT,
            limits_us["replicas"],
            "The leader of {key} should have committed its new records",
            "Its high watermark has not moved",
            self._commit_needs,
        )
        if self.header.recovery_us:
            self.start(self._activation, Event(0, 0, OBSERVE, "start"))

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the run is not a migration.

        In a migration, `migration.progress.DuringMigration` checks these rules.
        """
        return header.mode != MIGRATION

    @property
    def is_applicable(self) -> bool:
        """Whether the header has time limits for recovery, and offers the needed observations."""
        return bool(self.header.recovery_us) and super().is_applicable

    def handler_for(self, event: Event) -> Handler | None:
        return super().handler_for(event) if self.header.recovery_us else None

    def before_stop(self, event: ev.NodeStopped) -> None:
        self._restart_elections_of(event)

    def _restart_elections_of(self, event: ProcessEvent) -> None:
        for name, state in self.state.metadata.partitions.items():
            if state.leader == event.node:
                self._restart_election(name, state.leader, event)

    def _has_lost_majority(self) -> bool:
        return lost_majority(self.state).reason is not None

    def finish(self) -> Result:
        """Note for how long the rules were suspended, and whether the run has ended without a controller."""
        if self.is_applicable and self.state.faults.end and (self._controller is None or self._has_lost_majority()):
            self.claim_of(CONTROLLER).count(Count.ENDS_WITHOUT_CONTROLLER)
        total_us, kinds, next_us = 0, set(), self.now_us
        for event, until_us in reversed(self._suspensions):
            total_us += max(0, min(until_us, next_us) - event.time_us)
            next_us = event.time_us
            if isinstance(event, ev.Injected) and until_us > event.time_us:
                kinds.add(event.f)
        if total_us:
            self.notes.append(
                f"no active controller was required for {seconds(total_us)}, because a majority was affected by "
                f"{', '.join(sorted(kinds)) or 'stopped processes'}"
            )
        return super().finish()

    # --- faults and controllers ---------------------------------------------------------------------------------------

    @handles()
    def _on_fault(self, event: ev.Injected | ev.Heal | ev.EndedEarly) -> None:
        if isinstance(event, ev.Injected):
            self._allow_failover(event, chain(event.nodes, *(event.links or ())))
            if self._infers_roles and has_trait(event.f, Trait.FAILS_LOG_DIRECTORY):  # No event shows its effect.
                self._update_all(event)
        self._suspensions.append((event, self._healthy_since_us()))

    @handles()
    def _on_process(self, event: ProcessEvent) -> None:
        if event.f in ("node-stopped", "node-paused"):
            self._allow_failover(event, (event.node,))
        if event.f == "node-started":
            self._unregistered.discard(event.node)
            if event.node in self.header.brokers:
                self._brokers[event.node] = None
        elif event.f == "node-paused":
            self._restart_elections_of(event)
        elif event.f == "node-stopped":
            self._claims.pop(event.node, None)
            self._leaders = {name: leader for name, leader in self._leaders.items() if leader.node != event.node}
        self._update_controller(event)
        self._update_all(event)
        self._suspensions.append((event, self._healthy_since_us()))

    @handles()
    def _on_file(self, event: ev.NodeConfigured) -> None:
        self._without_role.discard(event.node)
        if "broker" not in event.roles:
            self._without_role.add(event.node)

    def _allow_failover(self, event: Event, affected: Iterable[int]) -> None:
        if self._is_zookeeper_mode and not set(affected).isdisjoint(self._quorums[0]):
            self._failover.allow(event.time_us, [(broker, self._managed_us(broker)) for broker in self._brokers])

    @handles()
    def _on_voters(self, event: ev.RaftVoters | ev.RaftState) -> None:
        """Take over a change of the voter sets. A voter that lost its disk gets a negative id, which is never up."""
        voters = self.state.voters
        if voters.changed:
            self._quorums = [
                tuple(-voter if voter in voters.lost else voter for voter in each) for each in voters.counted
            ]
            self._contested_us = event.time_us

    @handles()
    def _on_raft_state(self, event: ev.RaftState) -> None:
        """Restart the limit if an unhealthy voter is a candidate, because it may win and be unable to work."""
        if event.state in ("candidate", "leader") and any(event.node in voters for voters in self._quorums):
            if event.state == "leader":
                self._elected_voter = event.node
            if self._healthy_since_us(event.node) > event.time_us:
                self._contested_us = event.time_us

    @handles()
    def _on_claim(self, event: ev.ControllerClaimed | ev.ControllerRenounced) -> None:
        self._claims.pop(event.node, None)
        if isinstance(event, ev.ControllerClaimed):
            self._claims[event.node] = event.controller_epoch
        self._update_controller(event)

    @handles()
    def _on_quorum_leader(self, event: ev.RaftState | ev.RaftHighWatermark) -> None:
        """Infer the active controller on whole Kafka: a quorum leader that has committed, or that is the only voter."""
        if not self._infers_roles or self._is_zookeeper_mode:
            return
        if isinstance(event, ev.RaftState) and (event.state != "leader" or len(self.state.voters.of(event.node)) > 1):
            self._claims.pop(event.node, None)
        elif self.state.timeline.node(event.node).now.quorum_epoch == event.leader_epoch:
            self._claims[event.node] = event.leader_epoch
        self._update_controller(event)

    def _update_controller(self, event: Event) -> None:
        claims = [(epoch, node) for node, epoch in self._claims.items() if self._may_control(node)]
        controller = max(claims)[1] if claims else None
        if controller != self._controller:
            if self._controller is not None:
                self._former_controllers[self._controller] = None
            self._controller, self._controller_since_us = controller, event.time_us
        self.require(controller is None, self._activation, event)

    # --- brokers and partitions ---------------------------------------------------------------------------------------

    @handles()
    def _on_metadata(self, event: ev.MetadataApplied) -> None:
        changes = self.state.metadata.changes
        if changes is None:
            return
        for name in self.state.metadata.with_changed_minimum():  # the former one may have held the high watermark
            self.restart(self._commit, event, key=name)
        if any(kind not in _OF_ONE_PARTITION for _, kind, _ in event.records):
            self.reconsider()
        for change in changes.brokers:
            self._brokers[change.broker] = None
            self._unregistered.discard(change.broker)
            if change.after is None and not self._is_zookeeper_mode:
                self._unregistered.add(change.broker)
        if changes.brokers:
            self._update_all(event)
        for name in dict.fromkeys(change.partition for change in changes.partitions):
            if not changes.brokers:
                self.stop(self._commit, key=name)
            self._update_partition(name, event)

    @handles()
    def _on_leader_start(self, event: ev.LeaderStart) -> None:
        name = identity(event.key, event.topic_id)
        if not self._infers_roles and event.leader_epoch >= self._leaders.get(name, _NO_LEADER).epoch:
            leader = self._leaders[name] = _Leader(event.node, event.leader_epoch, min_isr=event.min_isr)
            if event.min_isr is not None:
                leader.end_offset, leader.high_watermark = event.end_offset, event.high_watermark
            self.stop(self._commit, key=name)
            self._update_partition(name, event)

    @handles()
    def _on_leader_stop(self, event: ev.FollowerStart | ev.ReplicaStopped) -> None:
        name = identity(event.key, event.topic_id)
        if not self._infers_roles and self._leaders.get(name, _NO_LEADER).node == event.node:
            del self._leaders[name]
            self._update_partition(name, event)

    @handles()
    def _on_append(self, event: ev.LogAppend) -> None:
        if event.role == "leader":
            name = identity(event.key, event.topic_id)
            leader = self._leaders.get(name, _NO_LEADER)
            if leader.node == event.node and leader.min_isr is not None:
                leader.end_offset = event.base_offset + len(event.records)
                self.start(self._commit, event, key=name)

    @handles()
    def _on_high_watermark(self, event: ev.HighWatermark) -> None:
        if event.role == "leader":
            name = identity(event.key, event.topic_id)
            leader = self._leaders.get(name, _NO_LEADER)
            if leader.node == event.node and leader.min_isr is not None:
                leader.high_watermark, leader.min_isr = event.high_watermark, event.min_isr
                self.stop(self._commit, key=name)
                if leader.high_watermark < leader.end_offset:
                    self.start(self._commit, event, key=name)

    @handles()
    def _on_coordinator_loaded(self, event: ev.CoordinatorLoaded) -> None:
        if event.coordinator_epoch >= self._loaded.get(event.key, (-1, -1))[1]:
            self._loaded[event.key] = (event.node, event.coordinator_epoch)
        for name in self.state.metadata.partitions:
            if key_of(name) == event.key:
                self._update_partition(name, event)

    def _update_all(self, event: Event) -> None:
        for broker in self._brokers:
            is_due = not self.state.metadata.is_unfenced(broker) and broker not in self._unregistered
            self.require(is_due and broker not in self._without_role, self._unfencing, event, broker)
        for name in self.state.metadata.partitions:
            self._update_partition(name, event)

    def _update_partition(self, name: str, event: Event) -> None:
        """Start or stop the partition's clocks: for its commits, its leader, its coordinator and its ISR."""
        self.reconsider_key(name)
        if name.startswith(REMOTE_METADATA_TOPIC):
            self.reconsider()  # the followers of tiered partitions may wait for it
        metadata, leader = self.state.metadata, self._leaders.get(name, _NO_LEADER)
        state = metadata.partitions.get(name)
        if state is None:
            self.clocks = {clock: start for clock, start in self.clocks.items() if clock[2] != name}
            return
        if self._elected.get(name) != state.leader:
            self._on_election(name, state.leader, state.leader_epoch, event)
        if self._infers_roles:
            leader = self._leaders[name] = _Leader(state.leader, state.leader_epoch)
        is_offline = self._infers_roles and self.state.faults.is_offline(name, leader.node)
        works = leader.node >= 0 and leader.epoch >= state.leader_epoch and self._is_up(leader.node) and not is_offline
        has_groups = name.startswith(OFFSETS_TOPIC) and not self._infers_roles
        is_unloaded = has_groups and self._loaded.get(key_of(name)) != (leader.node, leader.epoch)
        self.require(works and leader.high_watermark < leader.end_offset, self._commit, event, key=name)
        if not works or is_unloaded or not set(state.isr).issuperset(state.replicas):
            self._unsettled.add(name)
        elif name in self._unsettled:
            self._unsettled.remove(name)
        else:
            return
        self.require(not works, self._election, event, key=name)
        self.require(works and is_unloaded, self._load, event, key=name)
        for broker in self._brokers:
            is_out = broker not in state.isr and broker in state.replicas and metadata.is_unfenced(broker)
            self.require(works and is_out, self._catch_up, event, broker, name)

    def _on_election(self, name: str, leader: int, epoch: int, event: Event) -> None:
        former, self._elected[name] = self._elected.get(name, -1), leader
        election = self.state.metadata.elections.get((name, epoch))
        if self._infers_roles and leader >= 0:
            self.compared(LEADER)  # A leader that works from its election on starts no clock.
        if former >= 0:
            self._restart_election(name, former, event)
        elif leader >= 0 and election and election.before and not election.before.may_elect(leader):
            # Only clean candidates are expected to lead, so the limit starts now for any other broker.
            self.restart(self._election, event, key=name)

    def _restart_election(self, name: str, former: int, event: Event) -> None:
        """Restart the limit when an unhealthy leader stops or is replaced, so that its successor has the full time."""
        start = self.clocks.get((self._election, NO_NODE, name))
        # A leader that is cut off from the controller never learns of its new epoch, although its session stays alive.
        controller = () if self._controller is None else (self._controller,)
        if start is not None and self._healthy_since_us(former, *controller) > start.time_us:
            self.restart(self._election, event, key=name)

    # --- what each deadline needs -------------------------------------------------------------------------------------

    def _exemptions(self, deadline: Deadline, clock: Clock, event: Event) -> Iterator[Exemption]:
        if clock.key:  # A ZooKeeper-mode controller repairs nothing of a topic that is marked for deletion.
            yield from exemptions.deleted_topic(self.state, clock.key if "/" in clock.key else topic_of(clock.key))
        if self.state.faults.heal:
            yield from exemptions.no_majority(self.state)
        yield from super()._exemptions(deadline, clock, event)

    def _activation_needs(self, clock: Clock) -> list[Needs]:
        if self._is_zookeeper_mode:
            settle_us = self._limits_us["connections"] + self._limits_us["quorum"]
            return [self._with_quorum((broker,), settle_us) for broker in self._brokers]
        # A voter stays the leader while a fault slows its controller.
        slow_us = self.state.faults.slow_controllers[self._elected_voter]
        return [self._with_quorum((), 0, max(self._contested_us, slow_us))]

    def _election_needs(self, clock: Clock) -> Iterator[Needs]:
        """Return who must be healthy: the elected leader, or a clean candidate that can replace it."""
        state, faults = self.state.metadata.partitions[clock.key], self.state.faults
        leader, candidates = state.leader, filter(state.may_elect, state.replicas)
        members = [
            candidate
            for candidate in candidates
            if candidate not in self._unregistered and not faults.is_offline(clock.key, candidate)
        ]
        if leader < 0 or not self._stays_leader(leader):
            return self._with_controller(clock, [(member,) for member in members])
        if faults.is_offline(clock.key, leader):
            return self._with_controller(clock, [(leader, member) for member in members])
        return self._with_controller(clock, [(leader,)])

    def _catch_up_needs(self, clock: Clock) -> Iterator[Needs]:
        """Yield the nodes that must be healthy, and the extra time, for a follower to rejoin the ISR.

        A broker whose former process is still registered must first wait for that session to expire.
        """
        process = self.state.timeline.last(NOW, ev.BrokerState, node=clock.node)
        is_stale = process is not None and process.incarnation_id != self.state.metadata.brokers[clock.node].incarnation
        for needs in self._with_leader(clock, [(clock.node, *self._outdated_members(clock))], changes_isr=True):
            since_us = max(needs.not_before_us, self._tier.catch_up_since_us(clock.key, clock.node))
            session_us = self._limits_us["brokers"] if is_stale else 0
            yield needs._replace(not_before_us=since_us, extra_us=needs.extra_us + session_us)

    def _outdated_members(self, clock: Clock) -> list[int]:
        """Return the ISR members that the leader has proposed with a former broker epoch since the clock started.

        The controller refuses each proposal until they have fetched again (KIP-903).
        """
        metadata = self.state.metadata
        state = metadata.partitions.get(clock.key)
        members = metadata.brokers.keys() & (state.isr if state else ())
        current = {node: metadata.brokers[node].broker_epoch for node in sorted(members)}
        outdated = {
            node
            for proposal in self.state.timeline.later(clock.start.index, ev.IsrProposed, key=key_of(clock.key))
            for node, epoch in zip(proposal.isr, proposal.broker_epochs or (), strict=False)
            if node in current and epoch not in (None, -1, current[node])
        }
        return sorted(outdated)

    def _commit_needs(self, clock: Clock) -> Iterable[Needs]:
        metadata = self.state.metadata
        if clock.key not in metadata.partitions:  # a leader may append before it learns that its topic is deleted
            return ()
        leader = self._leaders[clock.key]
        followers = [member for member in self._online_isr(clock.key) if member != leader.node]
        reported = leader.min_isr or 1
        wanted = max(self.state.settings.numbers(leader.node, clock.key, MIN_ISR, clock.start.index), default=reported)
        # The number of replicas caps the minimum, and the leader may not know that a reassignment has removed some.
        min_isr = min(wanted, max(reported, len(metadata.partitions[clock.key].replicas)))
        return self._with_leader(clock, combinations(followers, min_isr - 1), changes_isr=True)

    def _with_leader(self, clock: Clock, groups: Iterable[tuple[int, ...]], changes_isr: bool) -> Iterable[Needs]:
        """Return the needs of a deadline that depends on the leader, the controller and one of the groups of brokers.

        With `changes_isr`, the leader may have sent its ISR change to a former controller that a fault affects. The
        deadline is then extended by one connection timeout.
        """
        leader = self._leaders[clock.key].node
        if any(self.state.faults.is_offline(clock.key, broker) for broker in (leader, clock.node)):
            return ()
        may_wait = changes_isr and any(
            former not in (leader, self._controller) and self._healthy_since_us(leader, former) > clock.start.time_us
            for former in self._former_controllers
        )
        extra_us = self._limits_us["connections"] if may_wait else 0
        return self._with_controller(
            clock, [(leader, *group) for group in groups], extra_us, Traffic.CONTROL | Traffic.REPLICATION
        )

    def _with_controller(
        self, clock: Clock, groups: list[tuple[int, ...]], extra_us: int = 0, traffic: Traffic = Traffic.CONTROL
    ) -> Iterator[Needs]:
        """Yield the needs of a deadline for which one of the groups of brokers must reach the active controller."""
        if self._controller is None:
            return
        since_us = max(self._controller_since_us, self._failover.reunion_us() if self._is_zookeeper_mode else 0)
        for group in groups:
            nodes = (self._controller, *group)
            found_us = max(map(self._failover.until_us, nodes))
            # A broker has a connection to itself only as the controller, and may wait on it after it has resigned.
            is_own = any(broker == self._controller or broker in self._former_controllers for broker in group)
            needs = self._with_quorum(nodes, self._limits_us["connections"], max(since_us, found_us), extra_us)
            yield needs._replace(traffic=traffic | Traffic.OWN_CONTROL if is_own else traffic)

    def _with_quorum(self, nodes: tuple[int, ...], settle_us: int, since_us: int = 0, extra_us: int = 0) -> Needs:
        """Return the `Needs` of a deadline for which these nodes and a majority of the voters must be healthy.

        settle_us: how long after a fault on them the deadline's clock starts.
        since_us: the earliest time at which it may start.
        """
        managed_us = max([0, *map(self._managed_us, nodes)])
        return Needs(
            nodes,
            self._majorities(),
            settle_us,
            max(managed_us + settle_us, since_us),
            extra_us,
            traffic=Traffic.CONTROL,
        )

    def _healthy_since_us(self, *nodes: int) -> int:
        """Return since when a majority and these nodes are healthy. ZooKeeper mode needs at least one broker."""
        if self._is_zookeeper_mode and not nodes:
            return min(map(self._healthy_since_us, self._brokers), default=FOREVER_US)
        traffic = Traffic.CONTROL | Traffic.OWN_CONTROL if len({*nodes}) < len(nodes) else Traffic.CONTROL
        return max(
            [self.state.faults.majorities_since(self._majorities(), nodes, traffic), *map(self._managed_us, nodes)]
        )

    def _online_isr(self, name: str) -> list[int]:
        return [
            replica
            for replica in self.state.metadata.partitions[name].isr
            if not self.state.faults.is_offline(name, replica)
        ]

    def _is_up(self, node: int) -> bool:
        return self.state.faults.is_up(node) and self._managed_us(node) < FOREVER_US

    # --- what a migration overrides -----------------------------------------------------------------------------------

    def _may_control(self, node: int) -> bool:
        return self._is_up(node)

    def _majorities(self) -> Sequence[Sequence[int]]:
        return self._quorums

    def _managed_us(self, node: int) -> int:
        """Return since when a controller has been able to manage the node."""
        return 0

    def _stays_leader(self, broker: int) -> bool:
        """Return whether the controller has no reason to replace this leader."""
        return self._is_up(broker)
