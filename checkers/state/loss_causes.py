"""Finds out why a new leader lacks a committed record. Only observed events count; the policy decides the rest.

The causes, in the order in which they are tested:

*Too small an ISR.* The record was acknowledged with acks=all while the ISR had fewer than min.insync.replicas members.
This loss is never expected.

*Missing sync.* The leader lost the record as unsynced data, although it had to sync it. This loss is never expected.

*Weak setting.* It comes before each of the following reasons, except a requested unclean election and a replaced
leader, which loses nothing. unclean.leader.election.enable=true permits the loss in an unclean election, and
min.insync.replicas=1 or a single replica permits one in a disk fault. The violation names the setting. A value that
nobody configured or requested is not named, and permits nothing.

*Wiped quorum.* Before the leader started, so many voters had lost synced metadata that the quorum could forget
committed metadata, and the committed metadata does contradict itself. (The quorum's own rules check whether the voters
had lost it at the same time.) The forgotten records must name the topic, and the lost record's epoch must have begun
before.

*Fork.* The record is at an offset at which the replicas may differ, or the leader has it after such an offset (`Fork`).

*Unclean election.* The leader was neither in the ISR nor an eligible leader replica. Its log ends before the record, or
has a leftover of an older epoch there. The loss is expected if an administrator requested the election, and no clean
candidate was left. Example: the ISR is {1} and broker 1 is dead.
`kafka-leader-election --election-type unclean` elects broker 2, which never had "p1-7". A request
without a response may arrive at any later time. Each of its attempts explains one election of its partition.

*Last known leader.* Eligible leader replicas are on. The ISR was empty before the election. The eligible replicas were
empty too, or were removed in the same batch because they registered again. The elected broker is the last known leader,
and it lost the record in a disk fault. Kafka promises to survive min.insync.replicas - 1 unclean shutdowns (KIP-966).
So the loss is expected only if at least min.insync.replicas candidates lost data, or came back from such a shutdown.

*Replaced leader.* In ZooKeeper mode, a broker that has just started obeys a controller that has already been replaced.
It leads in a past epoch, without the records that it lost in a disk fault, while another broker is the real leader.

*Unseen bounce.* In ZooKeeper mode, no controller could notice the disk fault, or a proposal from before the fault added
the replica to the ISR again. See `bounced_brokers`.

*Last replica standing.* Eligible leader replicas are off, and min.insync.replicas is at least 2. The leader lost this
record in a disk fault while it was in the ISR, and it was the only member when it registered again. This does not cover
a replica that lost the record outside the ISR (KIP-903), or that stayed in an ISR with other members (KAFKA-18106).
Nor does it cover an ISR from which the leader had removed a follower that did not lag.

Topic deletions are checked at the end of the history, in `committed_records`.
"""

from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause, majority_can_forget
from fencepost.checkers.state.admin_requests import AdminRequests
from fencepost.checkers.state.choices import FACTOR, Choices
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.late_effects import LateEffects
from fencepost.checkers.state.metadata_view import Election, MetadataView
from fencepost.checkers.state.partition_ledger import LeaderStart, PartitionLedger
from fencepost.checkers.state.preconditions import Preconditions
from fencepost.checkers.state.replica_logs import DiskFault, LogEntry
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import BrokerState, ElectLeader, Injected, NodeStopped

_UNCLEAN = "unclean.leader.election.enable"


class LossCauses:
    """Finds out why a new leader lacks a committed record.

    In its methods, `start` is the new leader with the log that it began with, and `entry` is the missing record. `view`
    is the committed metadata, and an election's `before` is the partition's state before it. A `Cause` has, in this
    order: the reason that makes the loss expected (None for a violation), the explanation, the indexes of the events
    that show it, and the setting that permits it.
    """

    def __init__(
        self, view: MetadataView, requests: AdminRequests, choices: Choices, voters: int, preconditions: Preconditions
    ) -> None:
        self._preconditions = preconditions
        self._choices = choices
        self._view = view
        self._requests = requests
        self._voters = voters
        self._late_elections = LateEffects()
        #: voter -> the event of its first loss of synced metadata
        self._wiped: dict[int, int] = {}
        #: The brokers whose process has a broker epoch; by broker, the events of its unclean shutdowns.
        self._registered: set[int] = set()
        self._unclean_stops: dict[int, list[int]] = {}

    def note_process(self, event: BrokerState | NodeStopped) -> None:
        """Follow a broker's process, to know whether its shutdown is clean."""
        if isinstance(event, NodeStopped):
            if event.how != "shutdown" or event.node not in self._registered:
                self._unclean_stops.setdefault(event.node, []).append(event.index)
            self._registered.discard(event.node)
        elif event.broker_epoch >= 0:
            self._registered.add(event.node)

    def note_fault(self, fault: Injected) -> None:
        """A shutdown after the failure of a log directory is unclean, because that directory lacks the proof."""
        if fault.error is None and has_trait(fault.f, Trait.FAILS_LOG_DIRECTORY):
            for node in fault.nodes:
                self._unclean_stops.setdefault(node, []).append(fault.index)

    def note_wiped_voter(self, node: int, event: Event) -> None:
        """Record that a voter's disk lost synced metadata."""
        self._wiped.setdefault(node, event.index)

    def has_quorum_forgotten(self, before: int) -> bool:
        """Whether the quorum could forget committed metadata before that event, and has done so."""
        remembering = self._voters - sum(index < before for index in self._wiped.values())
        return self._view.contradicted is not None and majority_can_forget(remembering, self._voters)

    def unclean_election(self, partition: PartitionLedger, after: int, epoch: int) -> Election | None:
        """Return the last unclean election with a leader epoch above `after` and at most `epoch`.

        The winner may die before it starts to lead. The next leader then comes from the winner's ISR.
        """
        for number in range(epoch, after, -1):
            election = self._view.elections.get((partition.name, number))
            if election is not None and election.is_unclean:
                return election
        return None

    def find(self, partition: PartitionLedger, start: LeaderStart, entry: LogEntry) -> Cause:
        """Return why the leader of `start` began without the committed entry."""
        isr = partition.below_minimum.get(entry)
        if isr is not None:
            why = f"The record was acknowledged while the leader's ISR was {list(isr)}"
            return Cause(None, f"{why}, which is below min.insync.replicas")
        fault = _fault(partition, start.node, entry)
        if fault is not None and entry.offset < fault.durable.end_offset:
            why = f"Broker {start.node} should have synced the record, because {fault.durable.why}"
            return Cause(None, why, (fault.event,))
        # Only an election after the last leader that still had the record can have lost it.
        held = (known.epoch for known in partition.starts if known.epoch < start.epoch and known.holds(entry))
        election = self.unclean_election(partition, max(entry.epoch, max(held, default=-1)), start.epoch)
        if election is not None and (clean := self._preconditions.passed_over(partition.name, election)):
            return Cause(
                None, f"The election was unclean, although broker {clean[0]} was a clean candidate", (election.event,)
            )
        if election is not None and self._is_allowed_by_setting(partition, start, entry, election):
            assert election.before is not None
            why = f"A replica outside the ISR {list(election.before.isr)} won the election"
            return self._permitted(partition, Cause(None, why, (election.event,), f"{_UNCLEAN}=true"), _UNCLEAN, "true")
        cause = self._without_settings(partition, start, entry, election)
        is_independent = cause.reason in (None, causes.UNCLEAN_ELECTION, causes.REPLACED_LEADER)
        if is_independent or fault is None or not _one_replica_sufficed(partition, entry):
            return cause
        return self._weak_minimum(partition, fault)

    def _is_allowed_by_setting(
        self, partition: PartitionLedger, start: LeaderStart, entry: LogEntry, election: Election
    ) -> bool:
        is_requested = self._requests.unclean_election(partition.key, election)[0] is not None
        return self._view.is_on(partition.topic, _UNCLEAN) and not is_requested and _replacement(start, entry) is None

    def _permitted(self, partition: PartitionLedger, cause: Cause, name: str, value: str) -> Cause:
        """Return a cause that names a setting. If nobody has chosen its value, the server is to blame instead."""
        if self._choices.has(partition.topic, name, value):
            return cause
        return Cause(None, f"{cause.explanation}. Nobody had configured or requested {cause.setting}", cause.events)

    def _without_settings(
        self, partition: PartitionLedger, start: LeaderStart, entry: LogEntry, election: Election | None
    ) -> Cause:
        """Return the cause that the loss has if no weak setting permits it."""
        fault = _fault(partition, start.node, entry)
        if self.has_quorum_forgotten(start.event.index) and self._is_forgotten(partition, entry):
            wipes = tuple(self._wiped[node] for node in sorted(self._wiped))
            return Cause(causes.QUORUM_WIPED, "Too few voters still had the metadata on their disks", wipes)
        fork = partition.fork_behind(entry, start.entries)
        if fork is not None and partition.min_isr >= 2:
            return fork.consequence()
        if election is not None:
            return self._unclean(partition, start, entry, election)
        if fault is not None:
            return self._lost_by_disk(partition, start, fault)
        return Cause(None, "There was no unclean election, and no disk fault took the record from this broker")

    def _is_forgotten(self, partition: PartitionLedger, entry: LogEntry) -> bool:
        """Whether the quorum has forgotten a change of this topic, and may have given out the entry's epoch again."""
        epochs = (start.epoch for start in partition.starts if start.event.index < (self._view.contradicted or 0))
        return partition.topic_id in self._view.forgotten and entry.epoch <= max(epochs, default=entry.epoch)

    def _unclean(self, partition: PartitionLedger, start: LeaderStart, entry: LogEntry, election: Election) -> Cause:
        certain, indeterminate = self._requests.unclean_election(partition.key, election)
        before, events = election.before, (election.event,)
        assert before is not None
        if (held := _replacement(start, entry)) is not None:
            return Cause(None, f"The election was unclean, but the leader has {held} in its place", events)
        if certain is not None:
            why = f"An administrator requested an unclean election at {seconds(certain.invoked_us)}"
            return Cause(causes.UNCLEAN_ELECTION, why, (certain.invoked, *events))
        is_last_known = self._is_last_known_leader(partition, start, entry, election)
        lost = "the last known leader had lost the record in a disk fault"
        empty = f"The ISR and the eligible leader replicas were empty, and {lost}"
        if is_last_known and not self._is_promised(partition, entry, election):
            return Cause(causes.LAST_KNOWN_LEADER, empty, events)
        unanswered = [
            self._requests.forwarded(ElectLeader.F, request.invoked, request.attempts) for request in indeterminate
        ]
        if (late := self._late_elections.explain(unanswered, partition.key, election.offset)) is not None:
            invoked_us = next(request.invoked_us for request in indeterminate if request.invoked == late.invoked)
            why = f"An administrator requested an unclean election at {seconds(invoked_us)} and got no response"
            return Cause(causes.UNCLEAN_ELECTION, why, (late.invoked, *events))
        if is_last_known:
            why = "Fewer than min.insync.replicas candidates had lost data or shut down uncleanly"
            return Cause(None, f"{empty}. {why}, so another replica should have stayed eligible", events)
        why = f"The leader was elected from outside the ISR {list(before.isr)}"
        return Cause(None, f"{why}, although no request and no setting allowed an unclean election", events)

    def _is_last_known_leader(
        self, partition: PartitionLedger, start: LeaderStart, entry: LogEntry, election: Election
    ) -> bool:
        before = election.before
        if before is None or before.isr or start.node not in before.last_known_elr:
            return False
        returning = self._view.registered.get(election.event, ())
        return (
            all(node in returning for node in before.eligible_leader_replicas)
            and self._has_eligible_leader_replicas(partition)
            and _fault(partition, start.node, entry) is not None
        )

    def _is_promised(self, partition: PartitionLedger, entry: LogEntry, election: Election) -> bool:
        """Whether eligible leader replicas had to keep the record, because too few of their candidates have failed.

        The candidates are the members of the last ISR that was large enough, and of the later ones.
        """
        minimum = partition.lowest_minimum(entry)
        candidates: set[int] = set()
        for since, state in reversed(self._view.states.get(partition.name, ())):
            if state.partition_epoch < election.after.partition_epoch:
                candidates.update(state.isr)
                if len(state.isr) >= minimum:
                    failed = sum(self._has_failed(partition, node, entry, since, election) for node in candidates)
                    return failed < minimum
                if since < self._view.eligible_since:
                    break  # The ISR was too small before anybody could become eligible.
        return False

    def _has_failed(
        self, partition: PartitionLedger, node: int, entry: LogEntry, since: int, election: Election
    ) -> bool:
        """Whether a candidate of the event `since` has lost data, was removed, or is back from an unclean shutdown."""
        if _fault(partition, node, entry) or node not in election.after.replicas:
            return True
        if any(index > since for index in self._view.unregistrations.get(node, ())):
            return True
        returns = [index for index, brokers in self._view.registered.items() if node in brokers]
        began = max((index for index in returns if index <= since), default=-1)
        back = max((index for index in returns if index <= election.event), default=-1)
        ends = [*self._unclean_stops.get(node, ()), *(fault.event for fault in partition.replica(node).faults)]
        return any(began < end < back for end in ends)

    def _lost_by_disk(self, partition: PartitionLedger, start: LeaderStart, fault: DiskFault) -> Cause:
        lost, events = _lost_words(fault), (fault.event,)
        state = self._view.partitions.get(partition.name)
        if state is not None and state.leader_epoch > start.epoch and not state.may_elect(start.node):
            why = f"A late request made it the leader of the past epoch {start.epoch}, in which it can commit nothing"
            return Cause(causes.REPLACED_LEADER, f"{lost}. {why}", events)
        if fault.unseen is not None:
            return Cause(causes.UNSEEN_BOUNCE, f"{lost}, and {fault.unseen}", events)
        if not fault.was_in_isr:
            return Cause(None, f"{lost}, while it was outside the ISR. It rejoined the ISR without the record", events)
        if not fault.was_last_replica:
            if fault.isr_at_registration is None:
                return Cause(None, f"{lost}, and led before a controller had handled its restart", events)
            isr = list(fault.isr_at_registration)
            why = f"When it registered again the ISR was {isr}, so another replica should have become the leader"
            return Cause(None, f"{lost}. {why}", events)
        if self._has_eligible_leader_replicas(partition):
            why = "With eligible leader replicas, a broker is no candidate after an unclean shutdown"
            return Cause(None, f"{lost}. {why}", events)
        if self._view.eligible_since >= 0 and not self._choices.has("", "eligible.leader.replicas.version", "0"):
            return Cause(None, f"{lost}. Eligible leader replicas were off, although nobody had requested that", events)
        if removal := self._preconditions.wrong_removal(partition.key, partition.topic_id, fault.event):
            member, proposal = removal
            why = f"It was the last member of the ISR only because broker {member} was removed, which did not lag"
            return Cause(None, f"{lost}. {why}", (proposal.index, *events))
        why = "as the last member of the ISR (eligible leader replicas are off)"
        return Cause(causes.LAST_REPLICA, f"{lost}, {why}", events)

    def _weak_minimum(self, partition: PartitionLedger, fault: DiskFault) -> Cause:
        """Name the setting that let one replica suffice. With only one replica, min.insync.replicas cannot help."""
        name, words, state = "min.insync.replicas", "min.insync.replicas=1", self._view.partitions.get(partition.name)
        if state is not None and len(state.replicas) - len(state.adding) == 1:
            factor = f"{INTERNAL_TOPICS.get(partition.topic, 'default')}.{FACTOR}"
            is_set = self._view.setting(partition.topic, factor, "") == "1"
            name, words = FACTOR, f"{factor}=1" if is_set else "a replication factor of 1"
        why = f"{_lost_words(fault)}, and {words} let the record count as committed on that replica alone"
        return self._permitted(partition, Cause(None, why, (fault.event,), words), name, "1")

    def _has_eligible_leader_replicas(self, partition: PartitionLedger) -> bool:
        return self._view.is_on(partition.topic, "eligible.leader.replicas.enable")


def _fault(partition: PartitionLedger, node: int, entry: LogEntry) -> DiskFault | None:
    """Return the node's last disk fault that took the entry."""
    log = partition.replicas.get(node)
    if log is None:
        return None
    for fault in reversed(log.faults):
        if fault.lost(entry) or (partition.forks and any(map(entry.is_like, fault.still_lost))):
            return fault
    return None


def _lost_words(fault: DiskFault) -> str:
    return f"Broker {fault.node} lost the record in the disk fault at {seconds(fault.time_us)}"


def _replacement(start: LeaderStart, entry: LogEntry) -> LogEntry | None:
    """Return what the leader has in the entry's place, unless that is nothing or a leftover of an older epoch."""
    held = start.entries[entry.offset] if entry.offset < len(start.entries) else None
    return held if held is not None and held.epoch >= entry.epoch else None


def _one_replica_sufficed(partition: PartitionLedger, entry: LogEntry) -> bool:
    """Whether the minimum is 1, or has been raised since without a second replica getting the record."""
    copies = sum(
        log.holds(entry) or _fault(partition, node, entry) is not None for node, log in partition.replicas.items()
    )
    return partition.min_isr < 2 or (copies < 2 and partition.lowest_minimum(entry) < 2)
