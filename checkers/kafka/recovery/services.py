"""Tracks whether the operations of clients succeed after the faults. `liveness` reports the result.

An operation is late if it begins in the second half of the recovery period or after it, or after all servers have
recovered.

*GroupEventuallyJoined.* Example: a coordinator never completes a join, while its existing members continue normally.

*EventuallyWriteAcked*, *GroupEventuallyJoined*, *CommitEventuallyAccepted*, *CommitEventuallyReadable*,
*EventuallyReadable*, *EventuallyAdministered.* One successful request for each partition, group or topic is enough.
After a permanent refusal, such as a denial, none is needed, and the check counts as not made. These are not failures:

- a client's first error about a stale leader or generation;
- a join that conflicts with a member or waits for a missing topic, or a commit of a client that is no member;
- a creation that names a replica twice, or a broker that is not available;
- a request still open at the end, within its timeout;
- a request that began before its topic existed.

*EventuallyWriteAcked*, *GroupEventuallyJoined*, *CommitEventuallyAccepted*, *CommitEventuallyReadable*,
*EventuallyReadable*, *EventuallyAdministered.* If there are only such requests, the rule is counted as not checked.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.observations import awaited_topics
from fencepost.checkers.core.routing import EventRouter, Handler, handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.kafka.recovery.rivals import CONFLICTS, has_rival
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary.operations import READ_COMMITTED

WRITTEN = timed_rule(
    "EventuallyWriteAcked",
    "After the faults, each partition acknowledges a write with `acks=all`.",
    layer=Layer.CLIENTS,
)
READABLE = timed_rule("EventuallyReadable", "After the faults, each partition can be read.", layer=Layer.CLIENTS)
JOINED = timed_rule("GroupEventuallyJoined", "After the faults, each group can be joined.", layer=Layer.CLIENTS)
COMMITTED = timed_rule(
    "CommitEventuallyAccepted", "After the faults, each group can commit offsets.", layer=Layer.CLIENTS
)
FETCHED = timed_rule(
    "CommitEventuallyReadable", "After the faults, each group can fetch its committed offsets.", layer=Layer.CLIENTS
)
ADMINISTERED = timed_rule(
    "EventuallyAdministered",
    "After the faults, clients can create and delete topics, create ACLs, and change settings.",
    layer=Layer.CLIENTS,
)
CONSUMED = timed_rule(
    "EventuallyConsumed",
    "After the faults, consumers get records from every partition that was written.",
    layer=Layer.CLIENTS,
)

#: Permanent refusals, which say nothing about recovery.
FINAL_ERRORS = (
    "AUTHORIZATION_FAILED",
    "UNKNOWN_TOPIC_OR_PARTITION",
    "UNKNOWN_TOPIC_ID",
    "INVALID_TOPIC_EXCEPTION",
    "INVALID_REQUEST",
    "INVALID_PRODUCER_EPOCH",
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    "INVALID_GROUP_ID",
    "TOPIC_ALREADY_EXISTS",
    "SECURITY_DISABLED",
    "INVALID_PARTITIONS",
    "INVALID_CONFIG",
    "GROUP_MAX_SIZE_REACHED",
)
#: Errors for a stale leader, a stale group generation, or a connection to a host that lost power. The client then
#: refreshes its metadata, rejoins or reconnects.
STALE = (
    "NOT_LEADER_OR_FOLLOWER",
    "FENCED_LEADER_EPOCH",
    "NOT_COORDINATOR",
    "DISCONNECTED",
    "ILLEGAL_GENERATION",
    "UNKNOWN_MEMBER_ID",
    "REBALANCE_IN_PROGRESS",
    "FENCED_INSTANCE_ID",
    "STALE_MEMBER_EPOCH",
)
#: Preferred elections move coordinators even in a healthy cluster. So these errors are ignored if a load ends later.
#: The new coordinator gives the second until it has begun to load.
LOADING = ("COORDINATOR_LOAD_IN_PROGRESS", "NOT_COORDINATOR")
_NOT_A_MEMBER = ("UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "GROUP_ID_NOT_FOUND")


class Service(NamedTuple):
    """The rule that an operation tests.

    about: its key is a `partition`, `group` or `cluster`.
    words: for messages.
    """

    rule: Rule
    about: str
    words: str


SERVICES = {
    "produce": Service(WRITTEN, "partition", "acks=all produce to"),
    "subscribe": Service(JOINED, "group", "join of group"),
    "commit-offsets": Service(COMMITTED, "group", "offset commit of group"),
    "final-offsets": Service(FETCHED, "group", "final read of the offsets of"),
    "final-read": Service(READABLE, "partition", "final read of"),
    "create-topic": Service(ADMINISTERED, "cluster", "creation of the topic"),
    "delete-topic": Service(ADMINISTERED, "cluster", "deletion of the topic"),
    "alter-config": Service(ADMINISTERED, "cluster", "change of a setting of the topic"),
    "create-acl": Service(ADMINISTERED, "cluster", "creation of an ACL for"),
}
SERVICE_RULES = tuple(dict.fromkeys(service.rule for service in SERVICES.values()))


@dataclass(slots=True)
class Attempts:
    """The operations of one kind on one key that clients tried late in the recovery period.

    answered: one of them succeeded, or was refused for good, for example by an ACL.
    has_succeeded: one of them succeeded.
    open: process -> start time of its open operation.
    failed: the start times of the failures that count.
    loading: the times in `failed` whose error is one of `LOADING`.
    stale_errors: the (client, error) pairs that have occurred, for errors about stale metadata (`STALE`). The first of
        each is not counted as a failure.
    error, event: the error of the last failure, and the index of its event.
    replicas: the replication factor, for `create-topic`.
    """

    answered: bool = False
    has_succeeded: bool = False
    open: dict[int | None, int] = field(default_factory=dict)
    failed: list[int] = field(default_factory=list)
    loading: list[int] = field(default_factory=list)
    stale_errors: set[tuple[int, str]] = field(default_factory=set)
    error: str | None = None
    event: int = 0
    replicas: int = 0

    def complete(self, event: Event, client: int, may_be_improper: bool) -> None:
        began_us = self.open.pop(event.process)
        error = event.error or ""
        if event.type == OK or error.endswith(FINAL_ERRORS):
            self.answered = True
            self.has_succeeded |= event.type == OK
        elif may_be_improper:
            return
        elif error in STALE and (client, error) not in self.stale_errors:
            self.stale_errors.add((client, error))
        else:
            self.failed.append(began_us)
            self.error, self.event = error, event.index
            if error in LOADING:
                self.loading.append(began_us)

    def ignore_loading(self, loaded_us: int) -> None:
        """Drop the `LOADING` failures of operations that began before a load ended at `loaded_us`."""
        self.failed = [began_us for began_us in self.failed if began_us > loaded_us or began_us not in self.loading]

    def count_failures(self, created_us: int, until_us: int) -> tuple[int, int]:
        """Count the failed operations, and those open since `until_us` or earlier. Skip any before `created_us`."""
        failed = sum(began_us >= created_us for began_us in self.failed)
        return failed, sum(created_us <= began_us <= until_us for began_us in self.open.values())


class LateOperations(EventRouter):
    """Collects the operations that clients tried late in the recovery period.

    clients: a process id modulo this number is its client.
    """

    consumes = frozenset({"poll", *SERVICES})

    def __init__(self, state: SharedState, clients: int) -> None:
        self._state, self._clients = state, clients
        #: process -> the invocation of its open late operation; (operation, key) -> attempts
        self._open: dict[int | None, tuple[Event, Attempts | None]] = {}
        self._attempts: dict[tuple[str, str], Attempts] = defaultdict(Attempts)
        #: partition -> the first late write that was acknowledged
        self._written: dict[str, ev.Produce] = {}
        #: partition -> client -> the number of its successful polls that began after that write
        self._polled: dict[str, Counter[int]] = defaultdict(Counter)
        #: partition -> consumer -> the number of those polls that fetched it, if consumers report their partitions
        self._read_by_owners: dict[str, Counter[str | None]] = {}
        #: (client, partition) for which a poll was not counted, because it did not reach the leader
        self._unreached: set[tuple[int, str]] = set()
        #: (client, partition) -> the index of its last poll since that write
        self._last_polls: dict[tuple[int, str], int] = {}
        #: (client, partition) -> the highest position that its late polls have reached without a record
        self._positions: dict[tuple[int, str], int] = {}
        #: The clients that poll late, and the partitions from which these polls returned records.
        self._consumers: dict[int, None] = {}
        self._consumed: set[str] = set()
        #: The groups of those polls.
        self._groups: set[str | None] = set()
        #: The topics that groups read, and those that some client may not read. Empty polls prove nothing for these.
        self._subscribed: set[str] = set()
        self._denied: set[str] = set()

    def handler_for(self, event: Event) -> Handler | None:
        if event.process is None:
            return super().handler_for(event)
        return self._on_invocation if event.type == INVOKE else self._on_completion

    def _on_completion(self, event: ev.Operation) -> None:
        if event.process in self._open:
            invocation, attempts = self._open.pop(event.process)
            if attempts is not None:
                attempts.complete(event, event.process % self._clients, self._may_be_improper(invocation, event))
            if event.type == OK and isinstance(event, ev.Poll):
                self._take_poll(invocation, event)
            elif event.type == OK and isinstance(event, ev.Produce):
                self._written.setdefault(event.key, event)
            elif event.type == OK and event.f == "delete-topic":  # its next creation is another test
                self._attempts.pop(("create-topic", event.key or ""), None)

    def _may_be_improper(self, invocation: Event, event: ev.Operation) -> bool:
        """Whether a working cluster may refuse the request with this error.

        Generated requests know nothing of their object's state.
        """
        if any(map(self._state.lacks_topic, awaited_topics(invocation, event))):
            return True
        if isinstance(event, ev.Subscribe):
            return (
                event.error in CONFLICTS
                and self._has_members(event.key)
                and has_rival(self._state.timeline, event.key, event)
            )
        if isinstance(event, ev.CommitOffsets) and event.error in _NOT_A_MEMBER:
            # Only simulated members say that they are.
            members = self._state.timeline.earlier(NOW, ev.GroupHeartbeats, key=event.key)
            is_stranger = all(member.member != event.member for member in members)
            return (
                self._state.timeline.header.target is None
                and is_stranger
                and (bool(event.member) or self._has_members(event.key))
            )
        if isinstance(event, ev.CreateTopic) and event.error == "INVALID_REPLICA_ASSIGNMENT" and event.assignments:
            usable = {broker for broker, registration in self._state.metadata.brokers.items() if registration.eligible}
            factor = max(1, *map(len, event.assignments))
            return any(len(usable.intersection(replicas)) < factor for replicas in event.assignments)
        return False

    def _has_members(self, group: str | None) -> bool:
        """Whether the group may have members."""
        last = self._state.timeline.last(NOW, ev.GroupGeneration, ev.ConsumerGroupChanged, key=group)
        return last is not None and (not isinstance(last, ev.GroupGeneration) or bool(last.members))

    @handles()
    def _observe(self, event: ev.GroupGeneration | ev.Authorised) -> None:
        """A new generation counts as a successful join, even if a client timed out while it waited for the others."""
        late_us = self._state.faults.late_us
        if late_us is None or event.time_us < late_us:
            return
        if isinstance(event, ev.GroupGeneration):
            attempts = self._attempts["subscribe", event.key]
            attempts.answered = attempts.has_succeeded = True
        elif not event.allowed:
            self._denied.add(event.key.removeprefix("topic:"))

    def _on_invocation(self, event: ev.Operation) -> None:
        late_us = self._state.faults.late_us
        if late_us is None or event.time_us < late_us:
            return
        if event.f == "poll":
            self._open[event.process] = event, None
            self._consumers[event.process % self._clients] = None
        elif has_own_rule(event):
            attempts = self._attempts[event.f, event.key or ""]
            attempts.open[event.process], attempts.event = event.time_us, event.index
            self._open[event.process] = event, attempts
            if isinstance(event, ev.CreateTopic):
                attempts.replicas = event.replication_factor
            elif isinstance(event, ev.Subscribe):
                self._subscribed.update(event.topics)

    def _take_poll(self, invocation: Event, poll: ev.Poll) -> None:
        """Note the partitions that a poll has read, and count a miss for each one whose late write is still unread.

        A poll is no miss if it could not have returned the write, for example because it began before it. The count
        starts again whenever a consumer's position comes closer to the write.
        """
        self._consumed.update(poll.records)
        self._groups.add(poll.group)
        logs = self._state.transaction_logs
        for key, written in self._written.items():
            if written.index > invocation.index or key in self._consumed:
                continue
            client = poll.process % self._clients
            if self._has_come_closer(client, poll, written):
                self._polled[key].pop(client, None)
                self._read_by_owners.get(key, Counter()).pop(poll.consumer, None)
                continue
            if key in poll.unreached and (client, key) not in self._unreached:
                self._unreached.add((client, key))
                continue
            previous = self._last_polls.get((client, key), 0)
            self._last_polls[client, key] = invocation.index
            started = self._state.timeline.last(NOW, ev.LeaderStart, key=key)
            has_new_leader = started is not None and 0 < previous < started.index
            if has_new_leader or self._may_be_overtaken(written, previous):
                continue
            is_held_back = poll.isolation_level == READ_COMMITTED and logs.is_held_back(written, invocation)
            if poll.partitions is not None:
                owners = self._read_by_owners.setdefault(key, Counter())
                if key in poll.partitions and not is_held_back:
                    owners[poll.consumer] += 1
            if poll.partitions is not None or not (is_held_back or self._has_departed_owner(poll, key)):
                self._polled[key][client] += 1

    def _has_come_closer(self, client: int, poll: ev.Poll, written: ev.Produce) -> bool:
        """Whether the poll has taken the client further than it ever was, but not past the write."""
        position, offset = poll.advanced.get(written.key, 0), written.offset_at(len(written.records) - 1)
        if position <= self._positions.get((client, written.key), 0) or (offset is not None and position > offset):
            return False
        self._positions[client, written.key] = position
        return True

    def _has_departed_owner(self, poll: ev.Poll, key: str) -> bool:
        """Whether the poll's group has assigned the partition to a simulated member that sends no heartbeats.

        Nobody reads the partition until that member's session expires.
        """
        timeline = self._state.timeline
        if poll.group is None or timeline.header.target is not None:
            return False
        last = timeline.last(NOW, ev.GroupAssignment, key=poll.group)
        owners = [member for member, share in last.assignment.items() if key in share] if last else []
        sending = {
            heartbeats.member: heartbeats.sending for heartbeats in timeline.all(ev.GroupHeartbeats, key=poll.group)
        }
        return any(not sending.get(owner) for owner in owners)

    def position(self, key: str) -> int:
        """Return an offset of the partition that some group with late polls has both read up to and committed."""
        timeline, read, committed = self._state.timeline, dict[str, int](), dict[str, int]()
        for poll in timeline.all(ev.Poll):
            if poll.type == OK and poll.group in self._groups and poll.records.get(key):
                read[poll.group or ""] = poll.records[key][-1][0] + 1
        for event in timeline.all(ev.CommitOffsets, ev.FinalOffsets):
            if event.type == OK and isinstance(event, ev.CommitOffsets | ev.FinalOffsets) and event.offsets:
                committed[event.key] = event.offsets.get(key, committed.get(event.key, 0))
        return max((min(offset, committed.get(group, 0)) for group, offset in read.items()), default=0)

    def _may_be_overtaken(self, written: ev.Produce, previous: int) -> bool:
        """Whether retention can explain that a poll did not return this write.

        It can if it has deleted the write. It also can if it has deleted anything in the partition since the event
        `previous`, the client's last poll, because the consumer's position may then be out of range.
        """
        deletion = self._state.timeline.last(NOW, ev.LogStart, key=written.key)
        if deletion is None:
            return False
        offset = written.offset_at(len(written.records) - 1)
        return deletion.index > previous or self._state.expiry_of(written.key, offset or 0) is not None

    def answered(self) -> list[tuple[str, bool]]:
        """Return the operation of each (operation, key) with a final answer, and whether an attempt succeeded."""
        return [
            (operation, attempt.has_succeeded) for (operation, _), attempt in self._attempts.items() if attempt.answered
        ]

    def count_consumed(self) -> int:
        """Count the partitions that had a late write, and from which a late poll returned records."""
        return len(self._consumed.intersection(self._written))

    def unanswered(self) -> Iterator[tuple[str, str, Attempts]]:
        """Yield (operation, key, attempts) where no attempt succeeded."""
        for (operation, key), attempts in sorted(self._attempts.items()):
            if not attempts.answered:
                yield operation, key, attempts

    def unconsumed(self) -> Iterator[tuple[str, Event, int | None]]:
        """Yield (partition, late write, number of later polls) for subscribed partitions that no poll returned.

        The number is None if these polls prove nothing, or if a client may not read the topic.
        Every consumer's position must have stood still for two polls since the write, because a poll that does not find
        the leader is empty too. So must one owner's, if that is known; `GroupEventuallyConverges` checks that there is
        one. The first poll that meets a dead connection or a new leader does not count, nor does one that retention may
        have overtaken.
        A `read_committed` poll cannot pass an open transaction; `NoHangingTransaction` checks that it ends.
        """
        for key, written in sorted(self._written.items()):
            topic = topic_of(key)
            if topic not in self._subscribed or key in self._consumed:
                continue
            polled = self._polled[key]
            counts = [polled[client] for client in self._consumers]
            if key in self._read_by_owners:
                counts.append(max(self._read_by_owners[key].values(), default=0))
            is_proof = min(counts, default=0) >= 2 and topic not in self._denied
            yield key, written, polled.total() if is_proof else None


def has_own_rule(invocation: Event) -> bool:
    """Return whether an operation is one of `SERVICES`, and its success shows that the cluster works.

    A produce shows that only with acks=all. NoLastingFailure checks all other operations.

    A topic's deletion counts only if the workload has added it to test the recovery. In ZooKeeper mode, any other
    deletion may be waiting for a reassignment.
    """
    if invocation.f not in SERVICES or invocation.key is None:
        return False
    if isinstance(invocation, ev.DeleteTopic):
        return invocation.quiet == "service"
    return not isinstance(invocation, ev.Produce) or invocation.acks == ev.ACKS_ALL
