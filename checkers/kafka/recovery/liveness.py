"""Checks that the cluster recovers after the faults have ended, in KRaft mode.

The check happens at `quiet-end`, the end of the run. That is at least `quiet_us` after `heal`, or some time after all
servers were seen to have recovered. A history without these two events is not checked. If permanent faults remain, only
the surviving nodes must recover (see `state.survivors`). `services` describes the rules about client operations.

A migration that a failed node blocks before the handover is checked in ZooKeeper mode. While the operator still
restarts nodes, there is no final state: these rules are counted as not checked, and those of `during_faults` remain.

Examples of violations:

- EventuallyLeaderElected: the voters name different leaders. A quorum or an ensemble that has lost its majority for
  good cannot elect one. That is a loss by design, and no other recovery is required.
- ControllerAvailability: an exception makes the controller renounce its epoch, but its replica still leads the quorum
  (KAFKA-13104).
- EventuallyMetadataConverges: a broker stays at offset 40, although offset 90 is committed.
- EventuallyUnfenced: a broker stays in state STARTING.
- IsrEventuallyConverges: a deposed controller refuses an ISR change, and the leader never retries (KAFKA-14154).
- ReassignmentEnds: orders-0 moves from broker 1 to broker 4, and keeps both replicas forever.
- NoStrayReplica: broker 1 keeps its log of orders-0 after the move.

*ReassignmentEnds*, *NoStrayReplica.* This is not checked in ZooKeeper mode. There a broker keeps a log until the
controller asks it to delete it.
"""

from bisect import bisect_right
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import Handler, handles
from fencepost.checkers.core.rule import MECHANISM, WITH_QUORUM, ZK, Layer
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import RecoveryChecker, timed_rule
from fencepost.checkers.kafka.recovery.final_state import AWAIT, Operator, Server, read
from fencepost.checkers.kafka.recovery.remaining_faults import blocked_by_transaction, waits_for_failed_node
from fencepost.checkers.kafka.recovery.services import (
    CONSUMED,
    READABLE,
    SERVICE_RULES,
    SERVICES,
    Attempts,
    LateOperations,
)
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.metadata_view import PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

LEADER_ELECTED = timed_rule(
    "EventuallyLeaderElected",
    "After the faults, all voters or ZooKeeper servers follow one leader in one epoch.",
    source="KIP-595",
    layer=Layer.METADATA,
)
CONTROLLER = timed_rule(
    "ControllerAvailability",
    "After the faults, exactly one controller is active, in the latest epoch.",
    source="KIP-631",
    layer=Layer.METADATA,
)
METADATA = timed_rule(
    "EventuallyMetadataConverges",
    "After the faults, every broker and controller has the committed metadata.",
    source="KIP-631",
    layer=Layer.METADATA,
    refutes=(ClaimKind.METADATA_CONSISTENCY,),
)
UNFENCED = timed_rule(
    "EventuallyUnfenced",
    "After the faults, every broker runs unfenced, under its registered broker epoch.",
    source="KIP-631",
    modes=WITH_QUORUM,
    layer=Layer.METADATA,
)
ISR = timed_rule(
    "IsrEventuallyConverges",
    "After the faults, every partition has a leader, and all running replicas are in its ISR.",
    layer=Layer.REPLICATION,
)
REASSIGNED = timed_rule(
    "ReassignmentEnds",
    "After the faults, a reassignment whose target replicas are all in sync has completed.",
    source="KIP-455",
    modes=WITH_QUORUM,
    layer=Layer.REPLICATION,
)
STRAY = timed_rule(
    "NoStrayReplica",
    "A broker deletes the log of a partition of which it is no longer a replica.",
    source="KAFKA-16120",
    modes=WITH_QUORUM,
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)

#: Metadata that was applied this shortly before the end need not have reached every node.
GRACE_US = 1_000_000
#: Work that began less than this before the end may be unfinished. A coordinator's thread can be busy for a second.
WORK_GRACE_US = 2_000_000


class Liveness(RecoveryChecker):
    """Checks that the cluster has recovered by the end of the run.

    Takes constant time for each event, and goes through the final state once.
    """

    name = "liveness"
    claim = ClaimKind.RECOVERY
    rules = (LEADER_ELECTED, CONTROLLER, METADATA, UNFENCED, ISR, REASSIGNED, STRAY, *SERVICE_RULES, CONSUMED)
    due = MappingProxyType({LEADER_ELECTED: ev.QuietEnd, METADATA: ev.QuietEnd, ISR: ev.QuietEnd})
    views = (View.QUORUM,)
    consumes = LateOperations.consumes
    #: The rule about brokers, and how a broker that the controller does not accept is described.
    BROKER_RULE, NOT_ACCEPTED = UNFENCED, "is fenced in the committed metadata"

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._operations = LateOperations(state, max(1, len(header.clients)))
        #: Each `metadata-applied` that went further than all earlier ones.
        self._images: list[ev.MetadataApplied] = []
        #: broker or partition -> the event of its last committed change
        self._changed: dict[int | str, Event] = {}
        self._survivors = Survivors(header, state)
        #: The final state of each surviving server.
        self._nodes: dict[int, Server] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode != ZK

    def handler_for(self, event: Event) -> Handler | None:
        return super().handler_for(event) or self._operations.handler_for(event)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if not self._images or event.end_offset > self._images[-1].end_offset:
            self._images.append(event)
        changes = self.state.metadata.changes
        if changes is not None:
            self._changed.update((change.partition, event) for change in changes.partitions)
            self._changed.update((change.broker, event) for change in changes.brokers)

    @property
    def is_applicable(self) -> bool:
        """Whether the history has a final state to check."""
        heal, end = self.state.faults.heal, self.state.faults.end
        return heal is not None and end is not None and self._has_had_time(heal, end) and self._is_at_rest(heal, end)

    def finish(self) -> Result:
        if not self.is_applicable:
            why = "the history ends before the recovery period does" if self.state.faults.heal else "there was no heal"
            self.notes.append(f"liveness was not checked: {why}")
        return super().finish()

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        """Check the cluster's final state, if it has had the time to recover.

        Each rule about the final state is one check. A rule about a service has one for each of its keys.
        """
        heal = self.state.faults.heal
        if heal is None or not self._has_had_time(heal, end):
            return
        if not self._is_at_rest(heal, end):
            # Only the side that the operator is heading for counts its rules. A procedure has no operator.
            is_goal = bool(end.operator) and read(Operator, end.operator or {}).rolls_back == (self.header.mode == ZK)
            # Without a failed node, an unfinished step breaks a rule of the migration instead.
            if not (is_goal and self.state.faults.failed) or self.is_exempt_in_advance(
                self.rules, exemptions.blocked_migration(self.state), end
            ):
                return
        self._survivors = survivors = Survivors(self.header, self.state)
        for broker, event in survivors.unregistered.items():
            message = f"Broker {broker} was unregistered at {seconds(event.time_us)}, as a client had requested"
            self.report(UNFENCED, message, end, (event.index,), cause=Cause(causes.UNREGISTERED))
        self._nodes = {node: read(Server, end.nodes[str(node)]) for node in survivors.among(map(int, end.nodes))}
        for node in sorted(survivors.unregistered.keys() - self.state.faults.failed):
            if (server := read(Server, end.nodes.get(str(node), {}))).raft and node in self.header.controllers:
                # The controller of a combined node goes on without its broker.
                self._nodes[node] = server._replace(roles=("controller",), broker=None)
        # Brokers may have been added since the header was written.
        added = [node for node, state in sorted(self._nodes.items()) if "broker" in state.roles]
        # A procedure can also take that role from a node.
        kept = [node for node in self.header.brokers if node in added or not self._state_of(node).roles]
        survivors.brokers = survivors.among(dict.fromkeys((*kept, *added)))
        if (no_majority := lost_majority(self.state)).reason is not None:
            self.compared(LEADER_ELECTED)
            self.report(LEADER_ELECTED, "No leader can be elected any more", end, cause=no_majority)
        if not self.is_exempt_in_advance(
            self.rules[1:], exemptions.no_majority(self.state), end
        ):  # all but LEADER_ELECTED
            self._check_quorum()
            self._check_metadata(end)
            self._check_brokers()
            self.compared(ISR)
            if self.header.mode != ZK:
                self.compared(REASSIGNED)
                self.compared(STRAY)
            for name, partition in sorted(self.state.metadata.partitions.items()):
                self._check_isr(name, partition)
            self._check_strays()
            self._check_operations(end)

    def _has_had_time(self, heal: ev.Heal, end: ev.QuietEnd) -> bool:
        return end.time_us >= heal.time_us + heal.quiet_us or bool(self.state.timeline.all(ev.Recovered))

    def _is_at_rest(self, heal: ev.Heal, end: ev.QuietEnd) -> bool:
        """Whether this side of a migration decides at the end, and the operator has stopped restarting its nodes.

        `operator.next` is the step of the migration that is not complete; None if all are. At `AWAIT` the operator only
        waits for the quorum, so ZooKeeper still decides if the quorum has never had a controller.
        """
        if not end.operator:
            is_procedure = self.header.is_migration and self.header.steps
            return not is_procedure or self.state.timeline.is_quorum_in_control == (self.header.mode != ZK)
        operator = read(Operator, end.operator)
        timeline = self.state.timeline
        is_zookeeper = self.header.mode == ZK
        if operator.next is None:
            return operator.rolls_back == is_zookeeper
        # The last restart must leave most of the recovery period.
        is_late = any(step.time_us > heal.time_us + heal.quiet_us // 4 for step in timeline.all(ev.MigrationStep))
        if is_zookeeper and operator.next == AWAIT and not is_late:
            quorum = self.header.controllers
            return not any(claim.node in quorum for claim in timeline.all(ev.ControllerClaimed))
        return False

    def _state_of(self, node: int) -> Server:
        return self._nodes.get(node) or Server()

    def _last_change(self, subject: int | str) -> tuple[int, ...]:
        return (self._changed[subject].index,) if subject in self._changed else ()

    # --- the quorum and its metadata --------------------------------------------------------------------------------

    def _present_voters(self) -> list[int]:
        """Return the surviving voters that have not lost their disks."""
        voters = self.state.voters
        return [
            voter for voter in voters.in_force if voter not in voters.lost and voter not in self.state.faults.failed
        ]

    def _check_quorum(self) -> None:
        """Check that all voters follow one leader in the highest epoch, and that this is the active controller."""
        self.compared(LEADER_ELECTED)
        voters = self._present_voters()
        if not voters:
            return
        rafts = {node: raft for node in self.state.voters.known if (raft := self._state_of(node).raft)}
        epoch = max((rafts[voter].epoch for voter in voters if voter in rafts), default=-1)
        leaders = [node for node, raft in rafts.items() if raft.state == "leader" and raft.epoch == epoch]
        leader = leaders[0] if len(leaders) == 1 else None
        not_following = []
        for voter in voters:
            raft = rafts.get(voter)
            if raft is None:
                not_following.append(f"{voter} (not running)")
            elif leader is None or (raft.epoch, raft.leader) != (epoch, leader):
                not_following.append(f"{voter} ({raft.state}, epoch {raft.epoch}, leader {raft.leader})")
        who = "no voter" if leader is None else f"node {leader}"
        leads = f"{who} leads the metadata quorum in epoch {epoch}"
        if not_following:
            self.report_unrecovered(
                LEADER_ELECTED,
                f"{leads}, and these voters do not follow: {', '.join(not_following)}",
                details=Details(nodes=() if leader is None else (leader,)),
            )
        elif leader not in voters:
            what = f"{leads}, but is not among the voters {voters}. It was removed, and should have resigned"
            self.report_unrecovered(LEADER_ELECTED, what, node=leader)
        if leader is None:
            return
        self.compared(CONTROLLER)
        claim = self.state.timeline.node(leader).now.claim
        if claim is None or claim.controller_epoch != epoch:
            what = f"{leads}, but its controller is not active in that epoch, so the cluster has no controller"
            self.report_unrecovered(CONTROLLER, what, node=leader)

    def _check_metadata(self, end: Event) -> None:
        self.compared(METADATA)
        old = bisect_right(self._images, end.time_us - GRACE_US, key=lambda image: image.time_us)
        required = self._images[old - 1].end_offset if old else 0
        for node, state in sorted(self._nodes.items()):
            for role, process in (("controller", state.controller), ("broker", state.broker)):
                if process is None or process.metadata is None:
                    continue
                who = f"the {role} of node {node}"
                offset = process.metadata.offset
                digest = process.metadata.digest
                known = bisect_right(self._images, offset, key=lambda image: image.end_offset)
                if offset < required:
                    what = f"{who} has the metadata only up to offset {offset}. Another node had {required} long before"
                    self.report_unrecovered(METADATA, what, node=node, details=Details(metadata_offsets=(offset,)))
                elif known and (image := self._images[known - 1]).digest != digest:
                    what = f"{who} has another image at offset {offset} than the records give"
                    self.report_unrecovered(
                        METADATA, what, image.index, node=node, details=Details(metadata_offsets=(offset,))
                    )

    # --- brokers and partitions -------------------------------------------------------------------------------------

    def _check_brokers(self) -> None:
        self.compared(self.BROKER_RULE)
        for broker in self._survivors.brokers:
            state, registered = self._state_of(broker).broker, self.state.metadata.brokers.get(broker)
            if state is None:
                what = "is not running"
            elif state.state != "RUNNING":
                what = f"is still in state {state.state}"
            elif registered is None or registered.fenced:
                what = self.NOT_ACCEPTED
            elif registered.broker_epoch not in (state.broker_epoch, (state.quorum or {}).get("broker_epoch")):
                what = f"uses broker epoch {state.broker_epoch}, but {registered.broker_epoch} is registered"
            else:
                continue
            shown = self._last_change(broker) if state else ()
            self.report_unrecovered(self.BROKER_RULE, f"broker {broker} {what}", *shown, node=broker)

    def _check_isr(self, name: str, partition: PartitionMetadata) -> None:
        rule, cause = ISR, NO_CAUSE
        leader, isr = partition.leader, list(partition.isr)
        running = [broker for broker in self._survivors.brokers if self._state_of(broker).broker]
        failed = sorted(self._survivors.failed.intersection((*isr, leader)))
        is_moving = bool(self.state.voters.known and (partition.adding or partition.removing))
        why = self._survivors.no_leader(name)
        if leader < 0 or (why.reason and leader in failed):
            what, cause = f"has no leader (ISR {isr})", why
        elif failed:
            what = f"(leader {leader}, ISR {isr}) still depends on the failed nodes {failed}"
        elif is_moving and set(partition.replicas).issubset((*partition.removing, *isr)):
            change = f"adding {list(partition.adding)}, removing {list(partition.removing)}"
            rule, what = REASSIGNED, f"is still being reassigned ({change}), although its ISR {isr} has all targets"
        elif missing := [replica for replica in partition.replicas if replica in running and replica not in isr]:
            what = f"has the ISR {isr}, without the running replicas {missing}"
            cause = self._why_out_of_sync(name, missing)
        else:
            return
        key = key_of(name)
        self.report_unrecovered(rule, f"partition {key} {what}", *self._last_change(name), key=key, cause=cause)

    def _why_out_of_sync(self, name: str, replicas: list[int]) -> Cause:
        logs = self.state.ledger.partitions.get(name)
        if logs is None or not logs.copies:
            return self._survivors.not_deleted(name)
        return self._survivors.remote_unreadable(logs.key, max(logs.replica(replica).end for replica in replicas))

    def _check_strays(self) -> None:
        for node, state in sorted(self._nodes.items()):
            # A broker that is behind either breaks another rule, or is about to learn of the deletion.
            image = state.broker.metadata if state.broker else None
            if not state.broker or not image or not self._images or image.offset < self._images[-1].end_offset:
                continue
            for name in state.broker.logs or ():
                partition = self.state.metadata.partitions.get(name)
                if partition is None or node not in partition.replicas:
                    what = f"broker {node} still has a log of {key_of(name)}, although it is no longer a replica"
                    self.report_unrecovered(STRAY, what, node=node, key=key_of(name))

    # --- operations -------------------------------------------------------------------------------------------------

    def _check_operations(self, end: Event) -> None:
        """Report each service that clients tried late in the recovery period and never got, and each unread write.

        A finding gets a `Cause` with a `reason`, and so is tolerated, if it needs a node that has failed permanently.
        """
        metadata, survivors = self.state.metadata, self._survivors
        names = {key_of(name): name for name in metadata.partitions}
        for operation, has_succeeded in self._operations.answered():
            self.compared(SERVICES[operation].rule)
            if not has_succeeded:
                self.withdraw(SERVICES[operation].rule, causes.NOT_OBSERVED)
        for operation, key, attempts in self._operations.unanswered():
            rule, about, words = SERVICES[operation]
            if about == "partition":
                place = key
            elif about == "group":
                place = metadata.home(OFFSETS_TOPIC, key)
            else:
                place = ""
            load = self.state.timeline.last(end.index, ev.CoordinatorLoaded, key=place)
            attempts.ignore_loading(load.time_us if load else -1)
            failed, hanging = attempts.count_failures(
                metadata.created_us.get(names.get(place, ""), 0), end.time_us - self.header.api_timeout_us
            )
            if (about == "partition" and key not in names) or self._is_impossible(attempts):
                continue
            if not failed + hanging:
                self.skip(rule, causes.NOT_OBSERVED)
                continue
            self.compared(rule)
            last = "is still open" if hanging else f"ended with {attempts.error}"
            what = f"no {words} {key} has succeeded in {count(failed + hanging, 'attempt')}. The last one {last}"
            waits = waits_for_failed_node(self.state, survivors, operation, key, attempts, failed + hanging)
            missing = survivors.unreadable(place) if rule is READABLE else survivors.unavailable(place)
            cause = first_expected([waits, missing])
            cause = cause if cause.reason else blocked_by_transaction(self.state, survivors, rule, [place])
            self.report_unrecovered(rule, what, attempts.event, key=key, cause=cause)
        self.compared(CONSUMED, self._operations.count_consumed())
        for key, written, polls in self._operations.unconsumed():
            # A write that is older than its partition was deleted with an earlier topic of that name.
            if key in names and (polls is None or written.time_us < metadata.created_us[names[key]]):
                self.skip(CONSUMED, causes.NOT_OBSERVED)
            elif key in names:
                self.compared(CONSUMED)
                what = (
                    f"none of {polls} polls has returned a record of {key} since a write to it was acknowledged at "
                    f"{seconds(written.time_us)}"
                )
                cause = survivors.unreadable(key, self._operations.position(key))
                if cause.reason is None:
                    cause = blocked_by_transaction(self.state, survivors, CONSUMED, [key, OFFSETS_TOPIC])
                self.report_unrecovered(CONSUMED, what, written.index, key=key, cause=cause)

    def _is_impossible(self, attempts: Attempts) -> bool:
        """Whether no cluster of this size could have created the topic."""
        brokers = {*self._survivors.brokers, *self._survivors.failed}
        return attempts.error == "INVALID_REPLICATION_FACTOR" and not 0 < abs(attempts.replicas) <= len(brokers)
