"""Reads the requests of a real application. Each batch in a Produce request is a send of its own."""

from dataclasses import dataclass, field
from typing import Any, NamedTuple

from fencepost.checkers.core.observations import ACKS_ALL, NEVER, Injected, LeaderStarted
from fencepost.checkers.kafka.application.facts import Facts
from fencepost.checkers.kafka.black_box.settings import setting_that_permits_loss
from fencepost.checkers.kafka.guarantees.traffic import Batch, Commit, Log, Partition, Read, Reader, Send, Sequenced
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import FAIL, FAULT, INFO, INVOKE, OK, Event
from fencepost.histories.vocabulary import APPLICATION_OPERATIONS, MARKS


class Contents(NamedTuple):
    """The hashes that pipelines compare, one for each record of a batch."""

    ids: list[str | None]
    keys: list[str | None]
    values: list[str | None]


@dataclass(slots=True)
class Window:
    """The time in which a fault was active."""

    event: Event
    end_us: int


@dataclass(slots=True)
class Group:
    """A consumer group of the application, by its successful requests.

    membership: its joins, leaves and assignments. has_tried_to_commit: a commit was sent, whatever became of it.
    """

    name: str
    membership: list[Event] = field(default_factory=list)
    has_tried_to_commit: bool = False

    @property
    def instances(self) -> list[int]:
        return list(dict.fromkeys(event.value["instance"] for event in self.membership))


class ApplicationReader(Reader):
    """It also takes all faults. It can be finished again after more events, to watch an application that still runs.

    partitions: by key, without deleted topics. created: topic -> the index of its creation.
    contents: of the sends that could be read. stops: instance -> its `node-stopped` events.
    open_transactions: instance -> the last send of a transaction that it has not ended.
    timeouts_ms: the longest of each kind that the clients sent. commit_attempts: their invocations.
    """

    CONSUMES = frozenset(
        {
            *APPLICATION_OPERATIONS,
            "app-records",
            "app-log",
            "create-topic",
            "delete-topic",
            "leader-start",
            "node-stopped",
            "offset-commit-accepted",
        }
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self.facts = Facts.of(header)
        self.partitions: dict[str, Partition] = {}
        self.created: dict[str, int] = {}
        self.groups: dict[str, Group] = {}
        self.contents: dict[Send, Contents] = {}
        self.stops: dict[int, list[Event]] = {}
        self.faults: dict[int | None, Window] = {}
        self.open_transactions: dict[int, Send] = {}
        self.timeouts_ms: dict[str, int] = {}
        self.commit_attempts: list[Event] = []
        self._deleted: list[Partition] = []
        self._deletions: dict[str, int] = {}
        self._sends: dict[str, Send] = {}
        #: (producer id, epoch) -> the acknowledged batches and commits of its open transaction
        self._pending: dict[tuple[int, ...], list[Send | Event]] = {}

    def is_own(self, request: Event) -> bool:
        """Whether the application made this request, and not its setup, its verification or Fencepost."""
        facts = self.facts
        return facts.first_event <= request.index < facts.last_event and (
            facts.own_client is None or request.value["client_id"] != facts.own_client
        )

    def of_topics(self, topics: list[str]) -> list[Partition]:
        """Return the partitions of these topics. A deleted topic counts unless it was created and used again."""
        used = {each.topic for each in self.partitions.values() if each.sends}
        return [
            each
            for each in (*self._deleted, *self.partitions.values())
            if each.topic in topics and each.sends and not (each.is_deleted and each.topic in used)
        ]

    def count_in(self, topics: list[str]) -> int:
        """Return the number of committed records in these topics."""
        return sum(
            len(batch.records) for each in self.of_topics(topics) if each.log is not None for batch in each.log.batches
        )

    def finish(self) -> list[Partition]:
        return [*self._deleted, *self.partitions.values()]

    def take(self, event: Event) -> None:
        if event.type == FAULT:
            self._on_fault(event)
        elif event.f in APPLICATION_OPERATIONS:
            self._on_request(event)
        elif event.f == "app-records":
            self._on_records(event.value)
        elif event.f == "app-log":
            self._on_log(event)
        elif event.f == "offset-commit-accepted":  # it resolves a commit whose acknowledgement is lost
            self._commit(event, event)
        elif event.f == "leader-start":
            self._partition(event.key).leaders.append(event)
        elif event.f == "node-stopped" and event.node in self.facts.hosts:
            instance = self.facts.hosts.index(event.node)
            self.stops.setdefault(instance, []).append(event)
            self.open_transactions.pop(instance, None)
        elif event.f == "create-topic" and event.type == OK:
            self.created[event.key or ""] = event.index
        elif event.f == "delete-topic":
            self._on_deletion(event)

    def _partition(self, key: str | None) -> Partition:
        if key not in self.partitions:
            partition = self.partitions[key or ""] = Partition(key or "")
            partition.topic_id = self._deletions.get(partition.topic, 0)
        return self.partitions[key or ""]

    def _on_fault(self, event: Event) -> None:
        if event.f == "ended-early" and event.value["ended"] in self.faults:
            self.faults[event.value["ended"]].end_us = event.time_us
        elif event.f not in MARKS and event.error is None:
            fault = Injected(event)
            duration_us = 0 if event.value.get("remains") else fault.duration_us
            self.faults[fault.fault] = Window(event, event.time_us + duration_us)

    def _on_deletion(self, event: Event) -> None:
        """The logs were recorded with the request. They are the last ones if it may have succeeded."""
        partitions = [each for each in self.partitions.values() if each.topic == event.key]
        if event.type == OK:
            self._deletions[event.key or ""] = event.index
            self._deleted += [self.partitions.pop(each.key) for each in partitions]
        for each in partitions:
            each.is_deleted = event.type in (OK, INFO)
            if event.type == FAIL:
                each.log, each.finals = None, []

    # --- requests -----------------------------------------------------------------------------------------------------

    def _on_request(self, event: Event) -> None:
        value = event.value
        if event.type == INVOKE and self.is_own(event):
            for name in ("timeout_ms", "session_timeout_ms", "rebalance_timeout_ms"):
                kind = f"{event.f} {name}"
                self.timeouts_ms[kind] = max(self.timeouts_ms.get(kind, 0), value.get(name) or 0)
        if event.f == "app-produce":
            self._on_send(event) if event.type == INVOKE else self._on_answer(event)
        elif event.f == "app-end-transaction":
            self._on_end(event)
        elif event.f == "app-commit":
            self._on_commit(event)
        elif event.type != OK or not self.is_own(event):
            return
        elif event.f in ("app-fetch", "app-wait"):
            end = value["batches"][-1][2] if event.f == "app-fetch" else value["offset"]
            self._partition(event.key).reads.append(Read(event, event, range(value["offset"], end)))
        elif event.f == "app-fetch-offsets":  # the same for a transaction
            self._commit(event, event)
        elif event.f == "app-init-producer":
            self.open_transactions.pop(value["instance"], None)
        elif event.f in ("app-join", "app-leave", "app-assignment"):
            self._group(event).membership.append(event)

    def _group(self, event: Event) -> Group:
        return self.groups.setdefault(event.key or "", Group(event.key or ""))

    def _on_send(self, event: Event) -> None:
        value, instance = event.value, event.value["instance"]
        is_transactional = value["transactional_id"] is not None
        # Two producers can have one client id, but not one connection. After an abort, any order is right.
        send = self._sends[value["batch"]] = Send(
            event,
            (),
            event.index,
            value["acks"],
            f"producer {value['client_id']!r:.60} of instance {instance}",
            value["batch"],
            None if is_transactional else value["connection"],
            instance if self.is_own(event) else None,
            len(self.stops.get(instance, ())) if self.is_own(event) else 0,
            sequenced=value["producer"] and Sequenced(*value["producer"]),
            is_idempotent=value["producer"] is not None,
            is_transactional=is_transactional,
            doubt=NEVER,
        )
        self._partition(event.key).sends.append(send)

    def _on_answer(self, event: Event) -> None:
        send = self._sends[event.value["batch"]]
        send.answer = event
        if event.type != OK:
            send.doubt = event.index
            return
        send.offset = event.value["base_offset"]
        if not send.is_transactional or send.sequenced is None:
            send.promise, send.doubt = event, None
            return
        pending = self._pending.setdefault(send.sequenced[:2], [])
        if any(isinstance(each, Send) and each.doubt != NEVER for each in pending[:2]):
            pending.clear()  # the client has given up on the commit, and has begun another transaction
        pending.append(send)
        if send.owner is not None:
            self.open_transactions[send.owner] = send

    def _on_commit(self, event: Event) -> None:
        if self.is_own(event):
            self._group(event).has_tried_to_commit = True
            self.commit_attempts += [event] * (event.type == INVOKE)
        if event.type == OK and event.value["producer"] is not None:
            self._pending.setdefault(tuple(event.value["producer"]), []).append(event)
        elif event.type == OK:
            self._commit(event, event)

    def _commit(self, commit: Event, done: Event) -> None:
        for key, offset in commit.value["offsets"].items() if commit.index < self.facts.last_event else ():
            known = self._partition(key).commits.get(commit.key or "")
            if offset >= 0 and not (known and known[-1].offset == offset):
                self._partition(key).commits.setdefault(commit.key or "", []).append(Commit(offset, done))

    def _on_end(self, event: Event) -> None:
        """A commit that was not acknowledged stays pending, because the client may repeat it."""
        producer, commits = tuple(event.value["producer"]), event.value["commit"]
        if event.type in (OK, FAIL):
            self.open_transactions.pop(event.value["instance"], None)
        if event.type == INVOKE and commits:
            return
        is_committed = commits and event.type == OK
        for each in self._pending.get(producer, ()):
            if isinstance(each, Send):
                each.promise, each.doubt = (event, None) if is_committed else (None, event.index)
            elif is_committed:
                self._commit(each, event)
        if is_committed or not commits:
            self._pending.pop(producer, None)

    # --- the end ------------------------------------------------------------------------------------------------------

    def _on_records(self, value: dict[str, Any]) -> None:
        send, ids = self._sends[value["batch"]], value.get("ids", [])
        records = value.get("bodies") or value["hashes"]
        if isinstance(send.records, list):  # a log that was recorded before a deletion shares this list
            send.records[:] = records
        else:
            send.records = records
        send.stamps = value.get("times_ms") or value["hashes"]
        self.contents[send] = Contents(ids, value.get("keys", ids), value.get("values", []))

    def _on_log(self, event: Event) -> None:
        value, partition, batches = event.value, self._partition(event.key), []
        for name, offset, state in value["batches"]:
            if state == "committed" and (send := self._sends.get(name)) is not None:
                send.records = send.records or [""] * send.sent.value["count"]
                batches.append(Batch(offset, send.records, send))
        partition.log = Log(
            batches,
            event,
            "The log",
            event.index,
            value["start_offset"],
            is_whole=True,
            compacted_below=value["end_offset"] if value["is_compacted"] else 0,
        )
        partition.finals = [partition.log]

    def why_lost(self, partition: Partition, send: Send) -> tuple[Cause, Event | None]:
        end_offset = NEVER if send.offset is None else send.offset + len(send.records)
        leader = next(
            (
                one
                for one in partition.leaders
                if one.index > send.sent.index and LeaderStarted(one).end_offset < end_offset
            ),
            None,
        )
        setting = setting_that_permits_loss(self.header, send.acks) if leader or send.acks != ACKS_ALL else None
        if leader is not None and send.acks == ACKS_ALL and len(leader.value["replicas"]) == 1:
            setting = "replication.factor=1"
        elif leader is not None and setting is None and LeaderStarted(leader).min_isr == 1:
            setting = "min.insync.replicas=1"
        return Cause(setting=setting), leader
