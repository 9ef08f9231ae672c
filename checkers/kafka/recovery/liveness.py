"""Liveness: once the faults have ended, the cluster recovers within the quiet phase.

Judged at `quiet-end`, the run's last moment, which comes at least `quiet_us` after `heal`, or some time after every
server was seen to have recovered. Faults may remain: then this is about the core, the nodes that they do not hold, and
what cannot be without the others is excused (`remaining_faults`).

- *EventuallyLeaderElected*: all voters agree on the epoch of the quorum and on its leader, which leads. A quorum that
  has lost a majority of its voters for good (kraft.version 1) has no leader any more: that is told, nothing demanded.
- *ControllerAvailability*: that leader's controller is active in that epoch. Example: an exception makes the controller
  renounce, its replica leads on, and nobody controls the cluster (KAFKA-13104).
- *EventuallyMetadataConverges*: every controller and broker has applied what was committed, and has that image.
- *EventuallyUnfenced*: every broker runs, under the broker epoch that is registered, unfenced.
- *IsrEventuallyConverges*: every partition has a leader, and its replicas of the core are its ISR. Example: a leader
  gives up an ISR change after a refusal by a deposed controller, and never asks again (KAFKA-14154).
- *ReassignmentEnds*: no partition is still on its way to replicas that are all in its ISR (with a quorum of
  controllers). Example: orders-0 moves from broker 1 to broker 4, has both, and keeps both for ever.
- *NoStrayReplica*: every broker has deleted the logs of which it is no replica any more (not judged on ZooKeeper, where
  a broker keeps them until it is told).
- *EventuallyWriteAcked*: of the acks=all produces in the second half of the quiet phase and later, or since the servers
  have recovered, each partition has one that succeeded.
- *GroupEventuallyJoined*: in that time each group can be joined. Example: a coordinator never completes a join, and the
  members that it had before the fault go on as if nothing were wrong.
- *CommitEventuallyAccepted*: in that time each group commits offsets.
- *EventuallyConsumed*: in that time polls show records of every partition that was written.
- *EventuallyAdministered*: in that time topics are created, settings and ACLs changed.
- *CommitEventuallyReadable*: the final reads of groups' offsets succeed.
- *EventuallyReadable*: the final reads of partitions succeed.

A request that is refused for a reason that time does not mend (authorisation, a deleted topic, an impossible value)
counts as answered. A client that is told once that it asked the wrong broker, or over a connection that is dead, has
learnt better, which proves nothing; told again, it counts. Nor does what is still open at the end, before its client's
time-out, or what began before the topic was there.
Without a heal no liveness is demanded; a history that stops before `quiet-end` says nothing.
"""

from bisect import bisect_right
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import (
    INTACT_CLOCKS,
    WITH_QUORUM,
    ZK,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.recovery.remaining_faults import RemainingFaults
from fencepost.checkers.kafka.recovery.services import CONSUMED, SERVICE_RULES, SERVICES, LateOperations
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.metadata_view import Changes, PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition

LEADER_ELECTED = Rule(
    "EventuallyLeaderElected", "After the faults, all voters or ZooKeeper servers follow one leader in one epoch.",
    "KIP-595", assumes=INTACT_CLOCKS)
CONTROLLER = Rule(
    "ControllerAvailability", "After the faults, exactly one controller is active, in the latest epoch.",
    "KIP-631", assumes=INTACT_CLOCKS)
METADATA = Rule(
    "EventuallyMetadataConverges", "After the faults, every broker and controller has the committed metadata.",
    "KIP-631", assumes=INTACT_CLOCKS)
UNFENCED = Rule(
    "EventuallyUnfenced", "After the faults, every broker runs unfenced, under its registered broker epoch.",
    "KIP-631", modes=WITH_QUORUM, assumes=INTACT_CLOCKS)
ISR = Rule(
    "IsrEventuallyConverges",
    "After the faults, every partition has a leader, and all running replicas are in its ISR.",
    "manual", assumes=INTACT_CLOCKS)
REASSIGNED = Rule(
    "ReassignmentEnds", "After the faults, a reassignment whose target replicas are all in sync has completed.",
    "KIP-455", modes=WITH_QUORUM, assumes=INTACT_CLOCKS)
STRAY = Rule(
    "NoStrayReplica", "A broker deletes the log of a partition of which it is no longer a replica.",
    "KAFKA-16120", modes=WITH_QUORUM, assumes=INTACT_CLOCKS)


#: The cause of what cannot recover without a node that a permanent fault affects.
NODE_MISSING = Cause(causes.NODE_MISSING)

#: What was applied this shortly before the end need not be everywhere yet.
GRACE_US = 1_000_000


class Liveness(BaseChecker):
    """Checks the rules above: constant time per event, and once through the final state."""

    name = "liveness"
    rules = (LEADER_ELECTED, CONTROLLER, METADATA, UNFENCED, ISR, REASSIGNED, STRAY, *SERVICE_RULES, CONSUMED)
    views = (View.QUORUM,)
    consumes = frozenset({
        "heal", "recovered", "quiet-end", "metadata-applied", "controller-claimed", "controller-renounced",
        "node-started", "node-stopped", "delete-topic", "unregister-broker", "authorised",
        "group-generation", "coordinator-loaded", "poll", *SERVICES,
    })

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._api_timeout_us = int(header.get("api_timeout_us", 0))
        self._brokers: tuple[int, ...] = tuple(header.get("brokers") or ())
        self._images = AppliedImages()
        #: broker or partition -> event of its last committed change
        self._changed: dict[int | str, int] = {}
        #: partition -> when it was first seen
        self._created_us: dict[str, int] = {}
        #: node -> (epoch that its controller claimed and did not renounce, event); the last that it ever claimed
        self._active: dict[int, tuple[int, int]] = {}
        self._claims: dict[int, tuple[int, int]] = {}
        self._heal: Event | None = None
        #: The end counts from then on.
        self._due_us = 0
        self._outside = RemainingFaults()
        #: broker -> the event that showed it unregistered, since its process was started
        self._forgotten: dict[int, Event] = {}
        #: partition of the offsets topic -> when a coordinator last finished loading it
        self._loaded_us: dict[str, int] = {}
        self._operations = LateOperations(max(1, len(header.get("clients") or ())))
        self._ended = False

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") != ZK

    def feed(self, event: Event) -> None:
        if event.process is not None:
            if event.f == "delete-topic":
                self._outside.note_deletion(event)
            elif event.f == "unregister-broker":
                self._outside.note_unregistration(event)
            else:
                self._operations.take(event)
        elif event.f == "metadata-applied":
            self._on_applied(event)
        elif event.f == "heal":
            self._heal = event
            self._outside.note_heal(event)
            quiet_us = int((event.value or {}).get("quiet_us", 0))
            self._due_us, self._operations.late_us = event.time_us + quiet_us, event.time_us + quiet_us // 2
        elif event.f == "recovered":
            self._due_us = self._operations.late_us = event.time_us
        elif event.f == "quiet-end":
            self._on_end(event)
        elif event.f == "group-generation":
            self._operations.note_generation(event)
        elif event.f == "coordinator-loaded":
            self._loaded_us[event.key or ""] = event.time_us
        elif event.f == "authorised":
            self._operations.note_decision(event)
        elif event.node is None:
            return
        elif event.f == "controller-claimed":
            claim = ((event.epochs or {})["controller_epoch"], event.index)
            self._claims[event.node] = self._active[event.node] = claim
        else:
            self._active.pop(event.node, None)
            if event.f == "node-started":
                self._forgotten.pop(event.node, None)

    def _on_applied(self, event: Event) -> None:
        self._images.note(event)
        changes = self.state.metadata.changes
        if changes is not None:
            self.note_changes(event, changes)

    def note_changes(self, event: Event, changes: Changes) -> None:
        """Remember what has changed last, and what there was not before."""
        for change in changes.partitions:
            self._created_us.setdefault(change.partition, event.time_us)
            if change.after is not None:
                self._outside.note_leader(change.partition, change.after.leader)
        self._changed.update((change.partition, event.index) for change in changes.partitions)
        self._changed.update((change.broker, event.index) for change in changes.brokers)
        for registration in changes.brokers:
            if registration.after is None:
                self._forgotten[registration.broker] = event
            else:
                self._forgotten.pop(registration.broker, None)

    def finish(self) -> Result:
        """What was found; nothing is demanded of a history without a heal or without its end."""
        if not self._ended:
            why = "there was no heal" if self._heal is None else "the history ends before the quiet phase does"
            self.notes.append(f"liveness was not judged: {why}")
            return self.not_applicable()
        return super().finish()

    # --- operations -------------------------------------------------------------------------------------------------

    def _check_operations(self, event: Event) -> None:
        existing = {identity.partition("/")[0]: identity for identity in self.state.metadata.partitions}
        for operation, key, attempts in self._operations.unanswered():
            rule, about, words = SERVICES[operation]
            place = key if about == "partition" else self._home_of(key) if about == "group" else None
            identity = existing.get(place or "")
            attempts.excuse_loading(self._loaded_us.get(place or "", -1))
            failed, hanging = attempts.proving(
                self._created_us.get(identity or "", 0), event.time_us - self._api_timeout_us)
            if not failed + hanging or (about == "partition" and identity is None):
                continue
            waits = self._outside.why_not_joined(place) if operation == "subscribe" else None
            if waits is not None:
                self.report(rule, f"nobody joined {key} late: {waits}", event, (attempts.event,),
                            cause=NODE_MISSING)
                continue
            last = "is still open" if hanging else f"ended with {attempts.error}"
            what = (f"The one late attempt at the {words} {key} did not succeed" if failed + hanging == 1 else
                    f"None of {failed + hanging} late attempts at the {words} {key} succeeded")
            why = self._why_no_groups() if about == "group" and place is None else None
            # With ZooKeeper, where there are no voters, brokers forward nothing.
            if about == "cluster" and attempts.error == "TIMED_OUT" and self.state.voters.known:
                why = self._outside.why_not_administered(failed + hanging, self._brokers, self._claims)
            if attempts.error == "INVALID_REPLICATION_FACTOR":
                if not 0 < abs(attempts.replicas) <= len({*self._brokers, *self._outside.nodes}):
                    continue  # no cluster of this size could create it
                why = self._outside.why_not_created(attempts.replicas, self._brokers)
            if why is not None:
                self.report(rule, f"{what}: {why}", event, (attempts.event,), cause=NODE_MISSING)
            else:
                self._missing(rule, what, f"; the last one {last}", identity, key, event, attempts.event)
        for key, written, polls in self._operations.unconsumed():
            if key in existing:
                self._missing(CONSUMED, f"None of {polls} polls after {seconds(written.time_us)} showed any record of "
                              f"{key}, to which a write was acknowledged then", "", existing[key], key, event,
                              written.index)

    def _home_of(self, group: str) -> str | None:
        """The partition that holds a group's offsets; None where there is none yet."""
        count = sum(identity.startswith(OFFSETS_TOPIC) for identity in self.state.metadata.partitions)
        return f"{OFFSETS_TOPIC}-{group_partition(group, count)}" if count else None

    def _why_no_groups(self) -> str | None:
        """Why there can be no groups at all without the nodes outside of the core, or None."""
        if any(identity.startswith(OFFSETS_TOPIC) for identity in self.state.metadata.partitions):
            return None
        replicas = int(self.state.metadata.setting(OFFSETS_TOPIC, "offsets.topic.replication.factor", "3"))
        why = self._outside.why_not_created(replicas, self._brokers)
        return why and f"{OFFSETS_TOPIC} cannot be created: {why}"

    def _missing(
        self, rule: Rule, what: str, last: str, identity: str | None, key: str, event: Event, index: int
    ) -> None:
        """A service is not there: excused where it takes the nodes outside of the core."""
        why = None if identity is None else self._why_not(identity)
        if why is not None:
            self.report(rule, f"{what}: {why}", event, (index,), cause=NODE_MISSING)
        else:
            self.report(rule, f"{what}, although {self._healed}{last}.", event, (index,), key=key)

    def _why_not(self, identity: str) -> str | None:
        """Why an operation on a partition cannot succeed without the nodes outside of the core, or None."""
        state = self.state.metadata.partitions[identity]
        why = self._why_without_leader(identity, state)
        # A new leader can name the log's end only once its high watermark moves, which takes as many as a write.
        return why or self._outside.why_too_few(state, topic_of(identity), self.state.metadata)

    def _why_without_leader(self, identity: str, state: PartitionMetadata) -> str | None:
        """Why nobody can lead a partition without the nodes outside of the core, or None."""
        return self._outside.why_without_leader(state)

    # --- the end ----------------------------------------------------------------------------------------------------

    @property
    def _healed(self) -> str:
        """That, and when, the faults had ended."""
        when = "the start" if self._heal is None else seconds(self._heal.time_us)
        if self._outside.nodes:
            return f"all faults but those that hold {sorted(self._outside.nodes)} had ended at {when}"
        return f"all faults had ended at {when}"

    def _on_end(self, event: Event) -> None:
        heal = self._heal
        if heal is None or event.time_us < self._due_us or not self._ends_in_this_mode(event):
            return
        self._ended = True
        for broker in self._outside.leave_out(self._forgotten):
            self.report(UNFENCED, f"broker {broker} was unregistered at "
                        f"{seconds(self._forgotten[broker].time_us)}, as somebody had asked for", event,
                        (self._forgotten[broker].index,), cause=Cause(causes.UNREGISTERED))
        nodes = event.value["nodes"]
        states: dict[int, dict[str, Any]] = {node: nodes[str(node)] for node in self._outside.within(map(int, nodes))}
        if self._is_majority_lost(event):
            return
        self._brokers = tuple(self._outside.within(self._brokers))
        # Brokers may have been added since the header was written.
        self._brokers += tuple(
            node for node, state in sorted(states.items())
            if "broker" in state.get("roles", ()) and node not in self._brokers)
        self._check_quorum(event, states)
        self._check_metadata(event, states)
        self._check_brokers(event, states)
        self._check_isrs(event, states)
        self._check_strays(event, states)
        self._check_operations(event)

    def _ends_in_this_mode(self, end: Event) -> bool:
        """In a migration, whether the operator has completed it (KRaft mode) or its rollback (ZooKeeper mode)."""
        operator = end.value.get("operator")
        return operator is None or (
            operator.get("next") is None and bool(operator.get("rolls_back")) == (self.header.get("mode") == ZK))

    def _present_voters(self) -> list[int]:
        """Those of the core that are not lost to the others."""
        voters = self.state.voters
        return self._outside.within(voter for voter in voters.in_force if voter not in voters.lost)

    def _is_majority_lost(self, event: Event) -> bool:
        """Whether the quorum can never be led again, nor its voters changed."""
        voters, left = list(self.state.voters.in_force), self._present_voters()
        if not self.state.voters.can_change or 2 * len(left) > len(voters):
            return False
        self.report(LEADER_ELECTED, f"only {left} of the voters {voters} are left. That is no majority, so "
                    "the quorum can never elect a leader or change its voters",
                    event, cause=Cause(causes.MAJORITY_LOST))
        return True

    def _check_quorum(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        rafts = {voter: states.get(voter, {}).get("raft") or {} for voter in self._present_voters()}
        if not rafts:
            return
        epoch = max((raft.get("epoch", -1) for raft in rafts.values()), default=-1)
        others = {node: states[node].get("raft") or {} for node in self.state.voters.known if node in states}
        may_lead = {**rafts, **others}
        leaders = [node for node, raft in may_lead.items() if raft.get("state") == "leader" and raft["epoch"] == epoch]
        leader = leaders[0] if len(leaders) == 1 else None
        astray = [
            f"{voter} ({raft.get('state', 'not running')}, epoch {raft.get('epoch')}, leader {raft.get('leader')})"
            for voter, raft in rafts.items()
            if leader is None or raft.get("epoch") != epoch or raft.get("leader") != leader]
        if astray:
            known = "no voter leads" if leader is None else f"voter {leader} leads"
            self._late(LEADER_ELECTED, f"in the highest epoch of the metadata quorum, {epoch}, {known}, and these do "
                       f"not follow: {', '.join(astray)}", event)
        elif leader not in rafts:
            self._late(LEADER_ELECTED, f"node {leader} leads the metadata quorum in epoch {epoch}, but it is none of "
                       f"the voters {list(rafts)}: it was removed, and should have resigned", event, leader)
        if leader is not None and self._active.get(leader, (-1, 0))[0] != epoch:
            self._late(CONTROLLER, f"voter {leader} leads the metadata quorum in epoch {epoch}, but its controller is "
                       f"not active in that epoch, so nobody controls the cluster", event, leader)

    def _check_metadata(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        owed = self._images.end_at(event.time_us - GRACE_US)
        for node, state in sorted(states.items()):
            for role in ("controller", "broker"):
                metadata = (state.get(role) or {}).get("metadata")
                if metadata is None:
                    continue
                offset, digest = metadata["offset"], metadata["digest"]
                expected = self._images.at(offset)
                if offset < owed:
                    self._late(METADATA, f"the {role} of node {node} has applied the metadata up to offset {offset} "
                               f"only; offset {owed} was applied elsewhere long before", event, node)
                elif expected is not None and expected[0] != digest:
                    self._late(METADATA, f"the {role} of node {node} has the metadata image {digest} at offset "
                               f"{offset}, where the committed records give {expected[0]} (event {expected[1]})",
                               event, node, (expected[1],))

    def _check_brokers(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        for broker in self._brokers:
            state = states.get(broker, {}).get("broker")
            registered = self.state.metadata.brokers.get(broker)
            index = self._changed.get(broker, event.index)
            if state is None:
                self._late(UNFENCED, f"broker {broker} does not run", event, broker)
            elif state["state"] != "RUNNING":
                self._late(UNFENCED, f"broker {broker} is still in state {state['state']}", event, broker, (index,))
            elif registered is None or registered.fenced:
                self._late(UNFENCED, f"broker {broker} is fenced in the committed metadata", event, broker, (index,))
            elif state["broker_epoch"] != registered.broker_epoch:
                self._late(UNFENCED, f"broker {broker} acts under broker epoch {state['broker_epoch']}, but "
                           f"{registered.broker_epoch} is registered", event, broker, (index,))

    def _check_isrs(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        running = [broker for broker in self._brokers if states.get(broker, {}).get("broker") is not None]
        for identity, partition in sorted(self.state.metadata.partitions.items()):
            name, isr = identity.partition("/")[0], list(partition.isr)
            others = (self._changed.get(identity, event.index),)
            missing = [replica for replica in partition.replicas if replica in running and replica not in isr]
            lost = sorted(self._outside.nodes.intersection((*isr, partition.leader)))
            why = self._why_without_leader(identity, partition)
            if why is not None and (partition.leader < 0 or partition.leader in lost):
                self.report(ISR, f"partition {name} has no leader: {why}", event, others, cause=NODE_MISSING)
            elif partition.leader < 0:
                self._late(ISR, f"partition {name} has no leader (ISR {isr})", event, None, others, name)
            elif lost:
                self._late(ISR, f"partition {name} still has {lost} for its leader ({partition.leader}) or in its ISR "
                           f"{isr}", event, None, others, name)
            elif self.state.voters.known and (partition.adding or partition.removing) and not (
                    set(partition.replicas).difference(partition.removing, isr)):
                self._late(REASSIGNED, f"partition {name} is still on its way to replicas that are all in its ISR "
                           f"{isr} (adding {list(partition.adding)}, removing {list(partition.removing)})", event,
                           None, others, name)
            elif missing:
                self._late(ISR, f"the ISR of partition {name} is {isr}, without the running replicas {missing}", event,
                           None, others, name)

    def _check_strays(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        for node, state in sorted(states.items()):
            broker = state.get("broker") or {}
            # Who has not heard of a deletion yet has broken another rule, or will hear of it at once.
            if self._images.is_behind((broker.get("metadata") or {}).get("offset", -1)):
                continue
            for name in broker.get("logs", ()):
                partition = self.state.metadata.partitions.get(name)
                if partition is None or node not in partition.replicas:
                    self._late(STRAY, f"broker {node} still has a log of {name.partition('/')[0]}, of which it is no "
                               "replica any more", event, node, (), name.partition("/")[0])

    def _late(
        self, rule: Rule, what: str, event: Event, node: int | None = None, others: tuple[int, ...] = (),
        key: str | None = None,
    ) -> None:
        self.report(
            rule, f"At {seconds(event.time_us)}, at the end of the quiet phase, when {self._healed}, {what}.",
            event, others, node, key)


def topic_of(identity: str) -> str:
    """orders-0/orders@1f -> orders"""
    return identity.partition("/")[0].rpartition("-")[0]


class AppliedImages:
    """How far the metadata was applied, when, and to which image."""

    def __init__(self) -> None:
        self._ends: list[int] = []
        self._images: list[tuple[str, int]] = []
        self._times: list[int] = []

    def note(self, event: Event) -> None:
        """Take a `metadata-applied`; only the first at each offset counts."""
        end = event.value["end_offset"]
        if not self._ends or end > self._ends[-1]:
            self._ends.append(end)
            self._images.append((event.value["digest"], event.index))
            self._times.append(event.time_us)

    def is_behind(self, offset: int) -> bool:
        """Whether somebody has applied more than that."""
        return not self._ends or offset < self._ends[-1]

    def at(self, offset: int) -> tuple[str, int] | None:
        """The image's digest at an offset and the event that showed it."""
        position = bisect_right(self._ends, offset)
        return self._images[position - 1] if position else None

    def end_at(self, time_us: int) -> int:
        """How far somebody had applied the metadata at that time."""
        position = bisect_right(self._times, time_us)
        return self._ends[position - 1] if position else 0
