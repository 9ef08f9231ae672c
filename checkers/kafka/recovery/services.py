"""Which services clients had late in the quiet phase, and after it: what each kind of operation came to.

An operation counts by its kind and by what it is about (a partition, a group, a topic): one success is enough. What a
refusal proves, and what it does not, is told in `liveness`.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.rule import (
    INTACT_CLOCKS,
    Rule,
)
from fencepost.histories.event import COMPLETIONS, INVOKE, OK, Event

WRITTEN = Rule(
    "EventuallyWriteAcked", "After the faults, each partition acknowledges a write with `acks=all`.",
    "manual", assumes=INTACT_CLOCKS)
READABLE = Rule(
    "EventuallyReadable", "After the faults, each partition can be read.",
    "manual", assumes=INTACT_CLOCKS)
JOINED = Rule(
    "GroupEventuallyJoined", "After the faults, each group can be joined.",
    "manual", assumes=INTACT_CLOCKS)
COMMITTED = Rule(
    "CommitEventuallyAccepted", "After the faults, each group can commit offsets.",
    "manual", assumes=INTACT_CLOCKS)
FETCHED = Rule(
    "CommitEventuallyReadable", "After the faults, each group can fetch its committed offsets.",
    "manual", assumes=INTACT_CLOCKS)
ADMINISTERED = Rule(
    "EventuallyAdministered", "After the faults, clients can create topics and ACLs, and change settings.",
    "manual", assumes=INTACT_CLOCKS)
CONSUMED = Rule(
    "EventuallyConsumed", "After the faults, consumers get records from every partition that was written.",
    "manual", assumes=INTACT_CLOCKS)

#: Refusals that have nothing to do with recovery.
FINAL_ERRORS = (
    "AUTHORIZATION_FAILED", "UNKNOWN_TOPIC_OR_PARTITION", "UNKNOWN_TOPIC_ID", "INVALID_TOPIC_EXCEPTION",
    "INVALID_REQUEST", "INVALID_PRODUCER_EPOCH", "OUT_OF_ORDER_SEQUENCE_NUMBER", "INVALID_GROUP_ID",
    "TOPIC_ALREADY_EXISTS", "SECURITY_DISABLED", "INVALID_PARTITIONS", "INVALID_CONFIG",
)
#: What a client hears that knows an old leader or an old generation of its group, or whose connection died with a host
#: that lost its power: it then asks who leads, joins again, and connects anew.
STALE = (
    "NOT_LEADER_OR_FOLLOWER", "FENCED_LEADER_EPOCH", "NOT_COORDINATOR", "DISCONNECTED", "ILLEGAL_GENERATION",
    "UNKNOWN_MEMBER_ID", "REBALANCE_IN_PROGRESS", "FENCED_INSTANCE_ID",
)
#: Coordinators move in a healthy cluster, too, by preferred elections. This is excused only if a load ends afterwards.
LOADING = "COORDINATOR_LOAD_IN_PROGRESS"


class Service(NamedTuple):
    """What a kind of operation shows. about: what its key is, `partition`, `group` or `cluster`."""

    rule: Rule
    about: str
    words: str


SERVICES = {
    "produce": Service(WRITTEN, "partition", "acks=all produce to"),
    "subscribe": Service(JOINED, "group", "joining of"),
    "commit-offsets": Service(COMMITTED, "group", "commit of offsets of"),
    "final-offsets": Service(FETCHED, "group", "final read of the offsets of"),
    "final-read": Service(READABLE, "partition", "final read of"),
    "create-topic": Service(ADMINISTERED, "cluster", "creation of the topic"),
    "alter-config": Service(ADMINISTERED, "cluster", "change of a setting of the topic"),
    "create-acl": Service(ADMINISTERED, "cluster", "creation of an ACL for"),
}
SERVICE_RULES = tuple(dict.fromkeys(service.rule for service in SERVICES.values()))


class Attempts:
    """The late operations of one name on one key.

    answered: one succeeded. open: process -> when its one began that has no answer. failed: when those began that have
    an answer that proves something. told: which client has learnt which of the `STALE`. error, event: the last failure.
    replicas: how many a topic that was to be created would have. loading: when those of the failed began that were
    told `LOADING`.
    """

    __slots__ = ("answered", "error", "event", "failed", "loading", "open", "replicas", "told")

    def __init__(self) -> None:
        self.answered = False
        self.open: dict[int, int] = {}
        self.failed: list[int] = []
        self.loading: list[int] = []
        self.told: dict[tuple[int, str], bool] = {}
        self.error: str | None = None
        self.event = 0
        self.replicas = 0

    def complete(self, event: Event, client: int) -> None:
        """Take a completion."""
        assert event.process is not None
        began_us = self.open.pop(event.process)
        error = event.error or ""
        if event.type == OK or error.endswith(FINAL_ERRORS):
            self.answered = True
        elif error in STALE and (client, error) not in self.told:
            self.told[client, error] = True
        else:
            self.failed.append(began_us)
            self.error, self.event = error, event.index
            if error == LOADING:
                self.loading.append(began_us)

    def excuse_loading(self, loaded_us: int) -> None:
        """Forget the refusals for loading of operations that began before a load was over."""
        self.failed = [began_us for began_us in self.failed if began_us > loaded_us or began_us not in self.loading]

    def proving(self, created_us: int, until_us: int) -> tuple[int, int]:
        """How many failed, and how many hang since `until_us` or earlier, of those that began since the creation."""
        failed = sum(began_us >= created_us for began_us in self.failed)
        return failed, sum(created_us <= began_us <= until_us for began_us in self.open.values())


class LateOperations:
    """Takes the clients' operations; those before `late_us` (None: the heal has not come) say nothing.

    clients: a client's process ids differ by this many.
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
        #: partition -> client -> its polls that began after that write and were answered
        self._polled: dict[str, dict[int, int]] = {}
        #: every client that polls late, and the partitions of which records were shown
        self._consumers: dict[int, None] = {}
        self._consumed: dict[str, None] = {}
        #: Topics that some client may not read.
        self._denied: dict[str, None] = {}
        #: The topics that groups read.
        self._subscribed: dict[str, None] = {}

    def take(self, event: Event) -> None:
        """An invocation or a completion."""
        process = event.process
        assert process is not None
        if event.type == INVOKE:
            if self.late_us is None or event.time_us < self.late_us:
                return
            if event.f == "poll":
                self._polls[process] = event
                self._consumers[process % self._clients] = None
            elif event.f in SERVICES and event.key is not None and _promises(event):
                self._begin(event, process)
        elif event.type in COMPLETIONS:
            attempts = self._open.pop(process, None)
            if attempts is not None:
                attempts.complete(event, process % self._clients)
                if event.f == "produce" and event.type == OK:
                    self._written.setdefault(event.key or "", event)
            poll = self._polls.pop(process, None) if event.f == "poll" else None
            if poll is not None and event.type == OK:
                self._take_poll(poll, event)

    def note_generation(self, event: Event) -> None:
        """Take a `group-generation`: the group was joined, though a client may have waited too long for the others."""
        if self.late_us is not None and event.time_us >= self.late_us:
            self._attempts.setdefault(("subscribe", event.key or ""), Attempts()).answered = True

    def note_decision(self, event: Event) -> None:
        """Take an `authorised`: who may not read a topic proves nothing by reading nothing."""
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
        for key, written in self._written.items():
            if written.index < poll.index:
                polled, client = self._polled.setdefault(key, {}), (answer.process or 0) % self._clients
                polled[client] = polled.get(client, 0) + 1

    def unanswered(self) -> Iterator[tuple[str, str, Attempts]]:
        """The kinds of operation, with what they were about, of which none succeeded."""
        for (operation, key), attempts in sorted(self._attempts.items()):
            if not attempts.answered:
                yield operation, key, attempts

    def unconsumed(self) -> Iterator[tuple[str, Event, int]]:
        """Partitions that a group reads and that were written late, that write, and how many polls came after it, none
        of which showed any record of the partition. Every consumer must have polled twice since, for a poll is empty,
        too, that does not find the leader."""
        for key, written in sorted(self._written.items()):
            topic = key.rpartition("-")[0]
            if topic not in self._subscribed or topic in self._denied:
                continue
            polled = self._polled.get(key, {})
            if key not in self._consumed and all(polled.get(client, 0) >= 2 for client in self._consumers):
                yield key, written, sum(polled.values())


def _promises(invocation: Event) -> bool:
    """Whether an answer says that the cluster does its work; that to a produce with other acks may not."""
    return invocation.f != "produce" or bool(invocation.value.get("acks") == -1)
