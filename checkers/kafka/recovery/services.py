"""Tracks whether the operations of clients succeed after the faults. `liveness` reports the result.

An operation is late if it begins in the second half of the recovery period or after it, or after all servers have
recovered. For each kind of operation and each key (a partition, group or topic), one late success is enough. Example of
a violation: a coordinator never completes a join, while its existing members continue normally.

A permanent refusal, such as a denial, counts as a success. These do not count as failures:

- a client's first error of each kind in `STALE`;
- an operation that is still open at the end, within the client's timeout;
- an operation that began before its topic was created.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.rule import INTACT_CLOCKS, Rule
from fencepost.histories.event import COMPLETIONS, INVOKE, OK, Event

WRITTEN = Rule(
    "EventuallyWriteAcked",
    "After the faults, each partition acknowledges a write with `acks=all`.",
    "manual",
    assumes=INTACT_CLOCKS,
)
READABLE = Rule("EventuallyReadable", "After the faults, each partition can be read.", "manual", assumes=INTACT_CLOCKS)
JOINED = Rule("GroupEventuallyJoined", "After the faults, each group can be joined.", "manual", assumes=INTACT_CLOCKS)
COMMITTED = Rule(
    "CommitEventuallyAccepted", "After the faults, each group can commit offsets.", "manual", assumes=INTACT_CLOCKS
)
FETCHED = Rule(
    "CommitEventuallyReadable",
    "After the faults, each group can fetch its committed offsets.",
    "manual",
    assumes=INTACT_CLOCKS,
)
ADMINISTERED = Rule(
    "EventuallyAdministered",
    "After the faults, clients can create and delete topics, create ACLs, and change settings.",
    "manual",
    assumes=INTACT_CLOCKS,
)
CONSUMED = Rule(
    "EventuallyConsumed",
    "After the faults, consumers get records from every partition that was written.",
    "manual",
    assumes=INTACT_CLOCKS,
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
#: Preferred elections move coordinators even in a healthy cluster. So this error is ignored if a load ends later.
LOADING = "COORDINATOR_LOAD_IN_PROGRESS"


class Service(NamedTuple):
    """The rule that an operation tests. about: its key is a `partition`, `group` or `cluster`. words: for messages."""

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


class Attempts:
    """The late operations of one kind on one key.

    answered: one of them succeeded. open: process -> start time of its open operation.
    failed: the start times of the failures that count. loading: those of them that failed with `LOADING`.
    stale_errors: the (client, error) pairs of `STALE` that were ignored once. error, event: the last failure.
    replicas: the replication factor, for `create-topic`.
    """

    __slots__ = ("answered", "error", "event", "failed", "loading", "open", "replicas", "stale_errors")

    def __init__(self) -> None:
        self.answered = False
        self.open: dict[int, int] = {}
        self.failed: list[int] = []
        self.loading: list[int] = []
        self.stale_errors: dict[tuple[int, str], bool] = {}
        self.error: str | None = None
        self.event = 0
        self.replicas = 0

    def complete(self, event: Event, client: int) -> None:
        assert event.process is not None
        began_us = self.open.pop(event.process)
        error = event.error or ""
        if event.type == OK or error.endswith(FINAL_ERRORS):
            self.answered = True
        elif error in STALE and (client, error) not in self.stale_errors:
            self.stale_errors[client, error] = True
        else:
            self.failed.append(began_us)
            self.error, self.event = error, event.index
            if error == LOADING:
                self.loading.append(began_us)

    def ignore_loading(self, loaded_us: int) -> None:
        """Drop the `LOADING` failures of operations that began before a load ended at `loaded_us`."""
        self.failed = [began_us for began_us in self.failed if began_us > loaded_us or began_us not in self.loading]

    def count_failures(self, created_us: int, until_us: int) -> tuple[int, int]:
        """Count the failed operations, and those open since `until_us` or earlier. Skip any before `created_us`."""
        failed = sum(began_us >= created_us for began_us in self.failed)
        return failed, sum(created_us <= began_us <= until_us for began_us in self.open.values())


class LateOperations:
    """Collects the operations that begin at `late_us` or later. `late_us` is None before the heal.

    clients: a process id modulo this number is its client.
    """

    def __init__(self, clients: int) -> None:
        self.late_us: int | None = None
        self._clients = clients
        #: process -> its open late operation; (operation, key) -> attempts
        self._open: dict[int, Attempts] = {}
        self._attempts: dict[tuple[str, str], Attempts] = {}
        #: process -> the event that began its late poll; partition -> the first late write that was acknowledged
        self._polls: dict[int, Event] = {}
        self._written: dict[str, Event] = {}
        #: partition -> client -> the number of its successful polls that began after that write
        self._polled: dict[str, dict[int, int]] = {}
        #: partition -> the number of those polls that fetched it, if consumers report their partitions
        self._read_by_owners: dict[str, int] = {}
        #: The clients that poll late, and the partitions from which these polls returned records.
        self._consumers: dict[int, None] = {}
        self._consumed: dict[str, None] = {}
        #: Topics that some client may not read.
        self._denied: dict[str, None] = {}
        #: The topics that groups read.
        self._subscribed: dict[str, None] = {}

    def take(self, event: Event) -> None:
        """Record an invocation or a completion."""
        process = event.process
        assert process is not None
        if event.type == INVOKE:
            if self.late_us is None or event.time_us < self.late_us:
                return
            if event.f == "poll":
                self._polls[process] = event
                self._consumers[process % self._clients] = None
            elif event.f in SERVICES and event.key is not None and _shows_recovery(event):
                self._begin(event, process)
        elif event.type in COMPLETIONS:
            attempts = self._open.pop(process, None)
            if attempts is not None:
                attempts.complete(event, process % self._clients)
                if event.f == "produce" and event.type == OK:
                    self._written.setdefault(event.key or "", event)
                if event.f == "delete-topic" and event.type == OK:  # its next creation is another test
                    self._attempts.pop(("create-topic", event.key or ""), None)
            poll = self._polls.pop(process, None) if event.f == "poll" else None
            if poll is not None and event.type == OK:
                self._take_poll(poll, event)

    def note_generation(self, event: Event) -> None:
        """Count a new generation as a successful join, even if a client timed out while it waited for the others."""
        if self.late_us is not None and event.time_us >= self.late_us:
            self._attempts.setdefault(("subscribe", event.key or ""), Attempts()).answered = True

    def note_decision(self, event: Event) -> None:
        """Record a denial. Empty polls prove nothing if a client may not read the topic."""
        if self.late_us is not None and event.time_us >= self.late_us and not event.value["allowed"]:
            self._denied[(event.key or "").removeprefix("topic:")] = None

    def _begin(self, event: Event, process: int) -> None:
        attempts = self._attempts.setdefault((event.f, event.key or ""), Attempts())
        attempts.open[process] = event.time_us
        if event.f == "create-topic":
            attempts.replicas = event.value["replication_factor"]
        if event.f == "subscribe":
            self._subscribed.update(dict.fromkeys(event.value["topics"]))
        attempts.event = event.index
        self._open[process] = attempts

    def _take_poll(self, poll: Event, answer: Event) -> None:
        self._consumed.update(dict.fromkeys(answer.value["records"]))
        owned = answer.value.get("partitions")
        for key, written in self._written.items():
            if written.index < poll.index and owned is not None:
                self._read_by_owners[key] = self._read_by_owners.get(key, 0) + (key in owned)
            if written.index < poll.index:
                polled, client = self._polled.setdefault(key, {}), (answer.process or 0) % self._clients
                polled[client] = polled.get(client, 0) + 1

    def unanswered(self) -> Iterator[tuple[str, str, Attempts]]:
        """Yield (operation, key, attempts) where no attempt succeeded."""
        for (operation, key), attempts in sorted(self._attempts.items()):
            if not attempts.answered:
                yield operation, key, attempts

    def unconsumed(self) -> Iterator[tuple[str, Event, int]]:
        """Yield (partition, late write, number of later polls) for subscribed partitions that no poll returned.

        Every consumer must have polled twice since the write, because a poll that does not find the leader is empty
        too. So must its owner, if that is known; `GroupEventuallyConverges` checks that there is one.
        """
        for key, written in sorted(self._written.items()):
            topic = key.rpartition("-")[0]
            if topic not in self._subscribed or topic in self._denied or self._read_by_owners.get(key, 2) < 2:
                continue
            polled = self._polled.get(key, {})
            if key not in self._consumed and all(polled.get(client, 0) >= 2 for client in self._consumers):
                yield key, written, sum(polled.values())


def _shows_recovery(invocation: Event) -> bool:
    """Return whether a success shows that the cluster works. A produce shows that only with acks=all.

    Only the deletion that tests the service counts. In ZooKeeper mode, others may wait for a reassignment.
    """
    if invocation.f == "delete-topic":
        return (invocation.value or {}).get("quiet") == "service"
    return invocation.f != "produce" or bool(invocation.value.get("acks") == -1)
