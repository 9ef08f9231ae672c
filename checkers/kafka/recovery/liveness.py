"""Checks that the cluster recovers after the faults have ended, in KRaft mode.

The check happens at `quiet-end`, the end of the run. That is at least `quiet_us` after `heal`, or some time after all
servers were seen to have recovered. A history without these two events is not checked. If permanent faults remain, only
the surviving nodes must recover (see `remaining_faults`). `services` describes the rules about client operations.

Examples of violations:

- EventuallyLeaderElected: the voters name different leaders. A quorum that has permanently lost a majority of its
  voters (kraft.version 1) cannot elect one; that is an expected loss, and nothing else is checked.
- ControllerAvailability: an exception makes the controller renounce its epoch, but its replica still leads the quorum
  (KAFKA-13104).
- EventuallyMetadataConverges: a broker stays at offset 40, although offset 90 is committed.
- EventuallyUnfenced: a broker stays in state STARTING.
- IsrEventuallyConverges: a deposed controller refuses an ISR change, and the leader never retries (KAFKA-14154).
- ReassignmentEnds: orders-0 moves from broker 1 to broker 4, and keeps both replicas forever.
- NoStrayReplica: broker 1 keeps its log of orders-0 after the move.

The last two are not checked in ZooKeeper mode. There a broker keeps a log until the controller asks it to delete it.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import Epochs
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import INTACT_CLOCKS, WITH_QUORUM, ZK, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.recovery.applied_images import AppliedImages
from fencepost.checkers.kafka.recovery.blocking_transactions import blocked_by_transaction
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
    "EventuallyLeaderElected",
    "After the faults, all voters or ZooKeeper servers follow one leader in one epoch.",
    "KIP-595",
    assumes=INTACT_CLOCKS,
)
CONTROLLER = Rule(
    "ControllerAvailability",
    "After the faults, exactly one controller is active, in the latest epoch.",
    "KIP-631",
    assumes=INTACT_CLOCKS,
)
METADATA = Rule(
    "EventuallyMetadataConverges",
    "After the faults, every broker and controller has the committed metadata.",
    "KIP-631",
    assumes=INTACT_CLOCKS,
)
UNFENCED = Rule(
    "EventuallyUnfenced",
    "After the faults, every broker runs unfenced, under its registered broker epoch.",
    "KIP-631",
    modes=WITH_QUORUM,
    assumes=INTACT_CLOCKS,
)
ISR = Rule(
    "IsrEventuallyConverges",
    "After the faults, every partition has a leader, and all running replicas are in its ISR.",
    "manual",
    assumes=INTACT_CLOCKS,
)
REASSIGNED = Rule(
    "ReassignmentEnds",
    "After the faults, a reassignment whose target replicas are all in sync has completed.",
    "KIP-455",
    modes=WITH_QUORUM,
    assumes=INTACT_CLOCKS,
)
STRAY = Rule(
    "NoStrayReplica",
    "A broker deletes the log of a partition of which it is no longer a replica.",
    "KAFKA-16120",
    modes=WITH_QUORUM,
    assumes=INTACT_CLOCKS,
)


#: The cause of a finding that only a node with a permanent fault could resolve.
NODE_MISSING = Cause(causes.NODE_MISSING)

#: Metadata that was applied this shortly before the end need not have reached every node.
GRACE_US = 1_000_000


class Liveness(BaseChecker):
    """Takes constant time for each event, and goes through the final state once."""

    name = "liveness"
    rules = (LEADER_ELECTED, CONTROLLER, METADATA, UNFENCED, ISR, REASSIGNED, STRAY, *SERVICE_RULES, CONSUMED)
    views = (View.QUORUM,)
    consumes = frozenset(
        {
            "heal",
            "recovered",
            "quiet-end",
            "metadata-applied",
            "controller-claimed",
            "controller-renounced",
            "node-started",
            "node-stopped",
            "unregister-broker",
            "authorised",
            "group-generation",
            "coordinator-loaded",
            "poll",
            *SERVICES,
        }
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._api_timeout_us = int(header.get("api_timeout_us", 0))
        self._brokers: tuple[int, ...] = tuple(header.get("brokers") or ())
        self._images = AppliedImages()
        #: broker or partition -> event of its last committed change
        self._changed: dict[int | str, int] = {}
        #: partition -> when it was first seen
        self._created_us: dict[str, int] = {}
        #: node -> (controller epoch, event index), for claims that were not renounced and for each node's last claim
        self._active: dict[int, tuple[int, int]] = {}
        self._claims: dict[int, tuple[int, int]] = {}
        self._heal: Event | None = None
        #: The earliest time at which the end of the run is checked.
        self._due_us = 0
        self._failed = RemainingFaults()
        #: broker -> the event that unregistered it, if it has not restarted since
        self._unregistered: dict[int, Event] = {}
        #: partition of the offsets topic -> when a coordinator last finished loading it
        self._loaded_us: dict[str, int] = {}
        self._operations = LateOperations(max(1, len(header.get("clients") or ())))
        self._ended = False

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") != ZK

    def handler_for(self, event: Event) -> Handler | None:
        if event.process is None:
            handlers: dict[str, Handler] = {
                "metadata-applied": self._on_applied,
                "authorised": self._operations.note_decision,
                "group-generation": self._operations.note_generation,
            }
            return handlers.get(event.f) or self._on_other
        if event.f == "unregister-broker":
            return self._failed.note_unregistration
        return self._on_deletion if event.f == "delete-topic" else self._operations.take

    def _on_deletion(self, event: Event) -> None:
        self._failed.note_deletion(event)
        self._operations.take(event)

    def _on_other(self, event: Event) -> None:
        if event.f == "heal":
            self._heal = event
            self._failed.note_heal(event)
            quiet_us = int((event.value or {}).get("quiet_us", 0))
            self._due_us, self._operations.late_us = event.time_us + quiet_us, event.time_us + quiet_us // 2
        elif event.f == "recovered":
            self._due_us = self._operations.late_us = event.time_us
        elif event.f == "quiet-end":
            self._on_end(event)
        elif event.f == "coordinator-loaded":
            self._loaded_us[event.key or ""] = event.time_us
        elif event.node is None:
            return
        elif event.f == "controller-claimed":
            claim = (Epochs(event).controller_epoch, event.index)
            self._claims[event.node] = self._active[event.node] = claim
        else:
            self._active.pop(event.node, None)
            if event.f == "node-started":
                self._unregistered.pop(event.node, None)

    def _on_applied(self, event: Event) -> None:
        self._images.note(event)
        changes = self.state.metadata.changes
        if changes is not None:
            self.note_changes(event, changes)

    def note_changes(self, event: Event, changes: Changes) -> None:
        """Record the last change of each partition and broker, and when each partition was created."""
        for change in changes.partitions:
            self._created_us.setdefault(change.partition, event.time_us)
            if change.after is not None:
                self._failed.note_leader(change.partition, change.after.leader)
        self._changed.update((change.partition, event.index) for change in changes.partitions)
        self._changed.update((change.broker, event.index) for change in changes.brokers)
        for registration in changes.brokers:
            if registration.after is None:
                self._unregistered[registration.broker] = event
            else:
                self._unregistered.pop(registration.broker, None)

    def finish(self) -> Result:
        if not self._ended:
            why = "there was no heal" if self._heal is None else "the history ends before the recovery period does"
            self.notes.append(f"liveness was not checked: {why}")
            return self.not_applicable()
        return super().finish()

    # --- operations -------------------------------------------------------------------------------------------------

    def _check_operations(self, event: Event) -> None:
        existing = {identity.partition("/")[0]: identity for identity in self.state.metadata.partitions}
        for operation, key, attempts in self._operations.unanswered():
            rule, about, words = SERVICES[operation]
            place = key if about == "partition" else self._offsets_partition(key) if about == "group" else None
            identity = existing.get(place or "")
            attempts.ignore_loading(self._loaded_us.get(place or "", -1))
            failed, hanging = attempts.count_failures(
                self._created_us.get(identity or "", 0), event.time_us - self._api_timeout_us
            )
            if not failed + hanging or (about == "partition" and identity is None):
                continue
            if operation == "delete-topic" and self._failed.nodes:
                continue  # In ZooKeeper mode a deletion waits for every replica.
            waits = self._failed.why_not_joined(place) if operation == "subscribe" else None
            if waits is not None:
                self.report(
                    rule,
                    f"No client joined group {key} after the faults: {waits}",
                    event,
                    (attempts.event,),
                    cause=NODE_MISSING,
                )
                continue
            last = "is still open" if hanging else f"ended with {attempts.error}"
            what = (
                f"The only {words} {key} after the faults did not succeed"
                if failed + hanging == 1
                else f"No {words} {key} succeeded in {failed + hanging} attempts after the faults"
            )
            why = self._why_no_groups() if about == "group" and place is None else None
            # In ZooKeeper mode, which has no voters, brokers do not forward requests.
            if about == "cluster" and attempts.error == "TIMED_OUT" and self.state.voters.known:
                why = self._failed.why_not_administered(failed + hanging, self._brokers, self._claims)
            if attempts.error == "TIMED_OUT":
                # A client retries a creation that lacks brokers until its deadline.
                why = why or self._failed.why_not_created(attempts.replicas, self._brokers)
            if attempts.error == "INVALID_REPLICATION_FACTOR":
                if not 0 < abs(attempts.replicas) <= len({*self._brokers, *self._failed.nodes}):
                    continue  # No cluster of this size could create it.
                why = self._failed.why_not_created(attempts.replicas, self._brokers)
            if why is not None:
                self.report(rule, f"{what}: {why}", event, (attempts.event,), cause=NODE_MISSING)
            else:
                self._report_service(rule, what, f". The last attempt {last}", identity, key, event, attempts.event)
        for key, written, polls in self._operations.unconsumed():
            if key in existing:
                what = (
                    f"A write to {key} was acknowledged at {seconds(written.time_us)}, but none of {polls} later "
                    "polls returned any record of that partition"
                )
                self._report_service(CONSUMED, what, "", existing[key], key, event, written.index)

    def _offsets_partition(self, group: str) -> str | None:
        """Return the partition that holds a group's offsets, or None if the offsets topic does not exist yet."""
        count = sum(identity.startswith(OFFSETS_TOPIC) for identity in self.state.metadata.partitions)
        return f"{OFFSETS_TOPIC}-{group_partition(group, count)}" if count else None

    def _why_no_groups(self) -> str | None:
        """Return why the surviving nodes cannot create the offsets topic, or None."""
        if any(identity.startswith(OFFSETS_TOPIC) for identity in self.state.metadata.partitions):
            return None
        replicas = int(self.state.metadata.setting(OFFSETS_TOPIC, "offsets.topic.replication.factor", "3"))
        why = self._failed.why_not_created(replicas, self._brokers)
        return why and f"{OFFSETS_TOPIC} cannot be created: {why}"

    def _report_service(
        self, rule: Rule, what: str, last: str, identity: str | None, key: str, event: Event, index: int
    ) -> None:
        """Report a failed service. It is an expected loss if the surviving nodes cannot provide it."""
        why = None if identity is None else self._why_unavailable(identity)
        if why is not None:
            self.report(rule, f"{what}: {why}", event, (index,), cause=NODE_MISSING)
        else:
            is_cut_off = any(map(self._why_unavailable, self.state.metadata.partitions))
            cause = blocked_by_transaction(self.state, rule, identity, self._operations.late_us or 0, is_cut_off)
            self.report(rule, f"{what}, although {self._healed}{last}.", event, (index,), key=key, cause=cause)

    def _why_unavailable(self, identity: str) -> str | None:
        """Return why the surviving nodes cannot serve a partition, or None."""
        state = self.state.metadata.partitions[identity]
        why = self._why_without_leader(identity, state)
        # A new leader reports its log end offset only after its high watermark has moved. So reads need as many
        # replicas as writes.
        return why or self._failed.why_too_few(state, topic_of(identity), self.state.metadata)

    def _why_not_deleted(self, identity: str) -> str | None:
        """Return why the deletion of the partition's topic cannot complete, or None. KRaft waits for no replica."""
        return None

    def _why_without_leader(self, identity: str, state: PartitionMetadata) -> str | None:
        """Return why no surviving node can lead a partition, or None."""
        return self._failed.why_without_leader(state)

    # --- the end ----------------------------------------------------------------------------------------------------

    @property
    def _healed(self) -> str:
        """A clause that says when the faults ended."""
        when = "the start" if self._heal is None else seconds(self._heal.time_us)
        if self._failed.nodes:
            return f"all faults except those on nodes {sorted(self._failed.nodes)} had ended at {when}"
        return f"all faults had ended at {when}"

    def _on_end(self, event: Event) -> None:
        heal = self._heal
        if heal is None or event.time_us < self._due_us or not self._ends_in_this_mode(event):
            return
        self._ended = True
        for broker in self._failed.add_unregistered(self._unregistered):
            self.report(
                UNFENCED,
                f"Broker {broker} was unregistered at "
                f"{seconds(self._unregistered[broker].time_us)}, as a client had requested",
                event,
                (self._unregistered[broker].index,),
                cause=Cause(causes.UNREGISTERED),
            )
        nodes = event.value["nodes"]
        states: dict[int, dict[str, Any]] = {node: nodes[str(node)] for node in self._failed.surviving(map(int, nodes))}
        if self._is_majority_lost(event):
            return
        self._brokers = tuple(self._failed.surviving(self._brokers))
        # Brokers may have been added since the header was written.
        self._brokers += tuple(
            node
            for node, state in sorted(states.items())
            if "broker" in state.get("roles", ()) and node not in self._brokers
        )
        self._check_quorum(event, states)
        self._check_metadata(event, states)
        self._check_brokers(event, states)
        self._check_isrs(event, states)
        self._check_strays(event, states)
        self._check_operations(event)

    def _ends_in_this_mode(self, end: Event) -> bool:
        """Return whether the run ends in this checker's mode: KRaft after a migration, ZooKeeper after a rollback."""
        operator = end.value.get("operator")
        return operator is None or (
            operator.get("next") is None and bool(operator.get("rolls_back")) == (self.header.get("mode") == ZK)
        )

    def _present_voters(self) -> list[int]:
        """Return the surviving voters that have not lost their disks."""
        voters = self.state.voters
        return self._failed.surviving(voter for voter in voters.in_force if voter not in voters.lost)

    def _is_majority_lost(self, event: Event) -> bool:
        """Return whether the quorum has permanently lost its majority. If so, report that as an expected loss."""
        voters, left = list(self.state.voters.in_force), self._present_voters()
        if not self.state.voters.can_change or 2 * len(left) > len(voters):
            return False
        loss = f"Only {left} of the voters {voters} are left. That is not a majority" if left else "No voter is left"
        self.report(
            LEADER_ELECTED,
            f"{loss}, so the quorum can never elect a leader or change its voters",
            event,
            cause=Cause(causes.MAJORITY_LOST),
        )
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
        not_following = [
            f"{voter} ({raft.get('state', 'not running')}, epoch {raft.get('epoch')}, leader {raft.get('leader')})"
            for voter, raft in rafts.items()
            if leader is None or raft.get("epoch") != epoch or raft.get("leader") != leader
        ]
        if not_following:
            known = "no voter leads" if leader is None else f"voter {leader} leads"
            self._report_final(
                LEADER_ELECTED,
                f"{known} in epoch {epoch}, the highest of the metadata quorum, and these "
                f"voters do not follow: {', '.join(not_following)}",
                event,
            )
        elif leader not in rafts:
            self._report_final(
                LEADER_ELECTED,
                f"node {leader} leads the metadata quorum in epoch {epoch}, but is not among "
                f"the voters {list(rafts)}. It was removed, and should have resigned",
                event,
                leader,
            )
        if leader is not None and self._active.get(leader, (-1, 0))[0] != epoch:
            self._report_final(
                CONTROLLER,
                f"voter {leader} leads the metadata quorum in epoch {epoch}, but its controller is "
                "not active in that epoch, so the cluster has no controller",
                event,
                leader,
            )

    def _check_metadata(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        required = self._images.end_at(event.time_us - GRACE_US)
        for node, state in sorted(states.items()):
            for role in ("controller", "broker"):
                metadata = (state.get(role) or {}).get("metadata")
                if metadata is None:
                    continue
                offset, digest = metadata["offset"], metadata["digest"]
                expected = self._images.at(offset)
                if offset < required:
                    self._report_final(
                        METADATA,
                        f"the {role} of node {node} has applied the metadata only up to offset "
                        f"{offset}. Another node applied offset {required} long before",
                        event,
                        node,
                    )
                elif expected is not None and expected[0] != digest:
                    self._report_final(
                        METADATA,
                        f"the {role} of node {node} has the metadata image {digest} at offset "
                        f"{offset}, where the committed records give {expected[0]} (event {expected[1]})",
                        event,
                        node,
                        (expected[1],),
                    )

    def _check_brokers(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        for broker in self._brokers:
            state = states.get(broker, {}).get("broker")
            registered = self.state.metadata.brokers.get(broker)
            index = self._changed.get(broker, event.index)
            if state is None:
                self._report_final(UNFENCED, f"broker {broker} is not running", event, broker)
            elif state["state"] != "RUNNING":
                self._report_final(
                    UNFENCED, f"broker {broker} is still in state {state['state']}", event, broker, (index,)
                )
            elif registered is None or registered.fenced:
                self._report_final(
                    UNFENCED, f"broker {broker} is fenced in the committed metadata", event, broker, (index,)
                )
            elif state["broker_epoch"] != registered.broker_epoch:
                self._report_final(
                    UNFENCED,
                    f"broker {broker} uses broker epoch {state['broker_epoch']}, but "
                    f"{registered.broker_epoch} is registered",
                    event,
                    broker,
                    (index,),
                )

    def _check_isrs(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        running = [broker for broker in self._brokers if states.get(broker, {}).get("broker") is not None]
        for identity, partition in sorted(self.state.metadata.partitions.items()):
            name, isr = identity.partition("/")[0], list(partition.isr)
            others = (self._changed.get(identity, event.index),)
            missing = [replica for replica in partition.replicas if replica in running and replica not in isr]
            lost = sorted(self._failed.nodes.intersection((*isr, partition.leader)))
            why = self._why_without_leader(identity, partition)
            if why is not None and (partition.leader < 0 or partition.leader in lost):
                self.report(ISR, f"Partition {name} has no leader: {why}", event, others, cause=NODE_MISSING)
            elif partition.leader < 0:
                self._report_final(ISR, f"partition {name} has no leader (ISR {isr})", event, None, others, name)
            elif lost:
                self._report_final(
                    ISR,
                    f"partition {name} (leader {partition.leader}, ISR {isr}) still depends on the failed nodes {lost}",
                    event,
                    None,
                    others,
                    name,
                )
            elif (
                self.state.voters.known
                and (partition.adding or partition.removing)
                and not (set(partition.replicas).difference(partition.removing, isr))
            ):
                self._report_final(
                    REASSIGNED,
                    f"the reassignment of partition {name} has not completed (adding "
                    f"{list(partition.adding)}, removing {list(partition.removing)}), although all target "
                    f"replicas are in the ISR {isr}",
                    event,
                    None,
                    others,
                    name,
                )
            elif missing and (waits := self._why_not_deleted(identity)) is not None:
                self.report(
                    ISR,
                    f"The ISR of partition {name} is {isr}, without the running replicas {missing}: {waits}",
                    event,
                    others,
                    cause=NODE_MISSING,
                )
            elif missing:
                self._report_final(
                    ISR,
                    f"the ISR of partition {name} is {isr}, without the running replicas {missing}",
                    event,
                    None,
                    others,
                    name,
                )

    def _check_strays(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        for node, state in sorted(states.items()):
            broker = state.get("broker") or {}
            # A broker that is behind either breaks another rule, or is about to learn of the deletion.
            if self._images.is_behind((broker.get("metadata") or {}).get("offset", -1)):
                continue
            for name in broker.get("logs", ()):
                partition = self.state.metadata.partitions.get(name)
                if partition is None or node not in partition.replicas:
                    self._report_final(
                        STRAY,
                        f"broker {node} still has a log of {name.partition('/')[0]}, although it is no "
                        "longer a replica",
                        event,
                        node,
                        (),
                        name.partition("/")[0],
                    )

    def _report_final(
        self,
        rule: Rule,
        what: str,
        event: Event,
        node: int | None = None,
        others: tuple[int, ...] = (),
        key: str | None = None,
    ) -> None:
        self.report(
            rule,
            f"At the end of the recovery period ({seconds(event.time_us)}), {what}. {self._healed.capitalize()}.",
            event,
            others,
            node,
            key,
        )


def topic_of(identity: str) -> str:
    """Return the topic of a partition's identity: "orders" for "orders-0/orders@1f"."""
    return identity.partition("/")[0].rpartition("-")[0]
