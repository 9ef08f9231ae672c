"""Rebuilds from a history what a real application has sent, read and committed. It checks nothing itself.

The cluster records each request of a client as an `app-...` operation, and the final logs as observations.
`RequestReader` sorts them by partition and by consumer group, for the checks of writes, progress and pipelines. A
method with `@handles` gets the events of the types in its annotation.

A `Send` is one attempt to produce a batch. Its `promise` is the acknowledgement or the commit after which its records
must stay in the log. Without one, `indeterminate_from` is the index of the event, such as an error, after which the
producer has reason to retry. Its `owner` is the instance of the application, or None for the setup and the feeds. Its
`life` counts how often that instance had been stopped before.

The history has no record's content, only keyed hashes of it.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.checkers.kafka.application.share_outcomes import SharedPartition
from fencepost.checkers.kafka.guarantees.traffic import (
    AppendedRecords,
    GroupCommit,
    Log,
    Partition,
    PolledRecords,
    Reader,
    Send,
    Sequenced,
)
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

#: Real brokers are polled again within this time.
_NEXT_POLL_US = 2_000_000


class Contents(NamedTuple):
    """The hashed id, key and value of each record in a batch.

    undecoded: why a record has no id, by its index.
    """

    ids: Sequence[str | None]
    keys: Sequence[str | None]
    values: Sequence[str | None]
    undecoded: Mapping[int, str]


@dataclass(slots=True)
class Window:
    """The time in which a fault was active.

    held_us: until when its effect lasts, which may be after `end_us`: a dependency's answer is still delayed, or real
        brokers have not recovered yet.
    """

    event: ev.Injected
    end_us: int
    held_us: int = 0


@dataclass(slots=True)
class Group:
    """A consumer group of the application, by its successful requests.

    membership: its joins, leaves and assignments.
    has_tried_to_commit: a commit was sent, whatever became of it, in this run or in one without faults.
    """

    name: str
    membership: list[ev.AppRequest] = field(default_factory=list)
    has_tried_to_commit: bool = False

    @property
    def instances(self) -> list[int]:
        return list(dict.fromkeys(event.instance for event in self.membership))


class RequestReader(Reader):
    """Collects an application's writes, fetches and commits, and all faults, from a history.

    It can be finished again after more events, to watch an application that still runs.

    partitions: by key, without deleted topics.
    created: topic -> the index of its creation.
    contents: send -> the hashes of its records, if the batch could be decoded.
    stops: instance -> its `node-stopped` events.
    open_transactions: instance -> the last send of a transaction that it has not ended.
    timeouts_ms: the longest of each kind that the clients sent.
    commit_attempts: the invocations of the application's offset commits.
    aborted: partition -> the first offset and the send of each batch that its log has as aborted.
    expired: partition -> the offset below which the fault `retention` has deleted its records.
    failed_calls: the connections, calls and answers of dependencies that a fault has cut off, rejected or delayed.
    errors: the completions of its writes, commits and transactions that have failed or lost their responses.
    commit_answers, calls: the completions of its offset commits, and all connections, calls and answers of
        dependencies.
    dependencies: the names of the dependencies that it has called, apart from OAuth's token endpoint.
    logins: its OAuth logins at brokers.
    producer_inits: its successful InitProducerId requests.
    transaction_ends: the completions of EndTxn requests, except those that definitely failed.
    shared: partition -> share group -> what became of its records.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self.app_header = ApplicationHeader.of(header)
        self.partitions: dict[str, Partition] = {}
        self.created: dict[str, int] = {}
        self.groups: dict[str, Group] = {}
        self.contents: dict[Send, Contents] = {}
        self.stops: dict[int, list[Event]] = {}
        self.faults: dict[int | None, Window] = {}
        self.open_transactions: dict[int, Send] = {}
        self.timeouts_ms: dict[str, int] = {}
        self.aborted: dict[str, list[tuple[int, Send]]] = {}
        self.expired: dict[str, int] = {}
        self.commit_attempts: list[ev.AppCommit] = []
        self.failed_calls: list[ev.DependencyStep] = []
        self.logins: list[ev.AppLogin] = []
        self.producer_inits: list[ev.AppInitProducer] = []
        self.transaction_ends: list[ev.AppEndTransaction] = []
        self.dependencies: dict[str, None] = {}
        self.errors: list[ev.AppRequest] = []
        self.commit_answers: list[ev.AppCommit] = []
        self.calls: list[ev.DependencyStep] = []
        self.shared: dict[str, dict[str, SharedPartition]] = {}
        self._deleted: list[Partition] = []
        self._deletions: dict[str, int] = {}
        self._sends: dict[str, Send] = {}
        #: (producer id, epoch) -> the acknowledged batches and commits of its open transaction
        self._pending: dict[tuple[int, ...], list[Send | ev.AppCommit]] = {}

    def is_own(self, request: ev.AppRequest) -> bool:
        """Whether the application made this request, and not its setup, its verification or Fencepost."""
        app_header = self.app_header
        return app_header.first_event <= request.index < app_header.last_event and (
            app_header.own_client is None or request.client_id != app_header.own_client
        )

    def finish(self) -> list[Partition]:
        return [*self._deleted, *self.partitions.values()]

    def _partition(self, key: str) -> Partition:
        if key not in self.partitions:
            partition = self.partitions[key] = Partition(key)
            partition.topic_id = self._deletions.get(partition.topic, 0)
        return self.partitions[key]

    @handles()
    def _on_fault(self, event: ev.Injected | Event) -> None:
        if isinstance(event, ev.EndedEarly) and event.ended in self.faults:
            self.faults[event.ended].end_us = event.time_us
        elif isinstance(event, ev.Injected) and event.error is None:
            # The application must go on in spite of a fault that stays.
            length_us = 0 if event.remains or event.sticky else event.duration_us
            self.faults[event.fault] = Window(event, event.time_us + length_us)
            self.expired |= event.log_starts

    @handles()
    def _on_login(self, event: ev.AppLogin) -> None:
        if self.app_header.first_event <= event.index < self.app_header.last_event:
            self.logins.append(event)

    @handles()
    def _on_call(self, event: ev.DependencyConnect | ev.DependencyCall | ev.DependencyAnswer) -> None:
        if event.key != ev.TOKEN_ENDPOINT:
            self.dependencies[event.key] = None
            self.calls.append(event)
        if event.cut or (isinstance(event, ev.DependencyCall) and event.rejection):
            self.failed_calls.append(event)
        elif isinstance(event, ev.DependencyAnswer) and event.delay_us:
            self.failed_calls.append(event)
            for fault in self.faults.values():
                if (
                    has_trait(fault.event.f, Trait.MEETS_CALLS)
                    and fault.event.delay_us
                    and fault.end_us >= event.time_us
                ):
                    fault.held_us = max(fault.held_us, event.time_us + event.delay_us)

    @handles()
    def _on_unhealthy(self, event: ev.AppClusterUnhealthy) -> None:
        """Extend the last fault for as long as a real cluster has not recovered from it."""
        if last := next(reversed(self.faults.values()), None):
            last.held_us = max(last.held_us, event.time_us + _NEXT_POLL_US)

    @handles()
    def _on_leader(self, event: ev.LeaderStart | ev.LeaderSeen) -> None:
        leaders = self._partition(event.key).leaders
        if isinstance(event, ev.LeaderStart) or not leaders or leaders[-1].node != event.node:
            leaders.append(event)

    @handles()
    def _on_expiry(self, event: ev.LogStart) -> None:
        deletions = self._partition(event.key).deletions
        is_highest = not deletions or event.log_start_offset > deletions[-1].log_start_offset
        if event.why in ("time", "size") and is_highest:
            deletions.append(event)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        if event.node in self.app_header.hosts:
            instance = self.app_header.hosts.index(event.node)
            self.stops.setdefault(instance, []).append(event)
            self.open_transactions.pop(instance, None)

    @handles(OK)
    def _on_creation(self, event: ev.CreateTopic) -> None:
        self.created[event.key] = event.index

    @handles()
    def _on_deletion(self, event: ev.DeleteTopic) -> None:
        """Follow the deletion of a topic.

        The topic's logs are recorded when the deletion is requested. They count as its final logs, unless the request
        definitely fails.
        """
        partitions = [partition for partition in self.partitions.values() if partition.topic == event.key]
        if event.type == OK:
            self._deletions[event.key] = event.index
            self._deleted += [self.partitions.pop(partition.key) for partition in partitions]
            self.shared = {key: groups for key, groups in self.shared.items() if topic_of(key) != event.key}
        for partition in partitions:
            partition.is_deleted = event.type in (OK, INFO)
            if event.type == FAIL:
                partition.log, partition.finals = None, []

    # --- requests -----------------------------------------------------------------------------------------------------

    @handles(INVOKE)
    def _note_timeouts(self, event: ev.AppProduce | ev.AppInitProducer | ev.AppJoin) -> None:
        if isinstance(event, ev.AppJoin):
            timeouts_ms = {"session": event.session_timeout_ms, "rebalance": event.rebalance_timeout_ms}
        else:
            timeouts_ms = {event.f: event.timeout_ms}
        if self.is_own(event):
            for kind, timeout_ms in timeouts_ms.items():
                self.timeouts_ms[kind] = max(self.timeouts_ms.get(kind, 0), timeout_ms or 0)

    @handles(FAIL, INFO)
    def _on_error(self, event: ev.AppProduce | ev.AppCommit | ev.AppEndTransaction) -> None:
        if self.is_own(event):
            self.errors.append(event)

    @handles(OK)
    def _on_response(self, event: ev.AppRequest) -> None:
        if not self.is_own(event):
            return
        match event:
            case ev.AppFetch() | ev.AppWait():
                end_offset = event.offset  # `AppWait` is a fetch that got no records
                if isinstance(event, ev.AppFetch):
                    _, _, end_offset = event.batches[-1]
                offsets = range(event.offset, end_offset)
                read = PolledRecords(
                    asked=event,
                    answer=event,
                    offsets=offsets,
                    records=(),
                    may_skip=False,
                    from_offset=event.offset,
                    instance=event.instance,
                    connection=event.connection,
                )
                self._partition(event.key).reads.append(read)
                if isinstance(event, ev.AppFetch) and event.share_group in self.shared.get(event.key, {}):
                    self.shared[event.key][str(event.share_group)].take_delivery(event)
            case ev.AppFetchOffsets():  # it resolves a transaction whose acknowledgement is lost
                self._commit(event, event)
            case ev.AppInitProducer():
                self.producer_inits.append(event)
                self.open_transactions.pop(event.instance, None)
            case ev.AppJoin() | ev.AppLeave() | ev.AppAssignment():
                self._group(event).membership.append(event)

    @handles()
    def _on_accepted(self, event: ev.OffsetCommitAccepted) -> None:
        """Note an offset commit that the coordinator has stored, even if its acknowledgement is lost."""
        self._commit(event, event)

    @handles()
    def _on_share_leader(self, event: ev.ShareLeaderEvent) -> None:
        """Follow a share partition. The start offset of a share group counts as its committed offset."""
        if event.index >= self.app_header.last_event or event.start_offset < 0:
            return
        shared = self.shared.setdefault(event.key, {}).setdefault(event.group, SharedPartition(event.group))
        shared.take(event)
        commits = self._partition(event.key).commits.setdefault(event.group, [])
        if not commits or commits[-1].offset != shared.start_offset:
            commits.append(GroupCommit(shared.start_offset, event))
        if event.group in self.groups:
            self.groups[event.group].has_tried_to_commit = True
        if isinstance(event, ev.ShareAcquired):
            self.timeouts_ms["lock"] = max(self.timeouts_ms.get("lock", 0), event.lock_us // 1000)

    def _group(self, event: ev.AppRequest) -> Group:
        return self.groups.setdefault(
            event.key, Group(event.key, has_tried_to_commit=event.key in self.app_header.committing)
        )

    @handles(INVOKE)
    def _on_send(self, event: ev.AppProduce) -> None:
        instance = event.instance
        is_transactional = event.transactional_id is not None
        # Two producers can have one client id, but not one connection. After an abort, any order is right.
        send = self._sends[event.batch] = Send(
            sent=event,
            records=(),
            number=event.index,
            acks=event.acks,
            producer=f"producer {event.client_id!r:.60} of {self.app_header.name_of(instance)}",
            name=event.batch,
            channel=None if is_transactional else event.connection,
            owner=instance if self.is_own(event) else None,
            life=len(self.stops.get(instance, ())) if self.is_own(event) else 0,
            sequenced=None if event.producer is None else Sequenced(*event.producer),
            is_idempotent=event.producer is not None,
            is_transactional=is_transactional,
            indeterminate_from=NEVER,
        )
        self._partition(event.key).sends.append(send)

    @handles(*COMPLETIONS)
    def _on_answer(self, event: ev.AppProduce) -> None:
        send = self._sends[event.batch]
        send.answer = event
        if event.type != OK:
            send.indeterminate_from = event.index
            return
        send.offset = event.base_offset
        if not send.is_transactional or send.sequenced is None:
            send.promise, send.indeterminate_from = event, None
            return
        pending = self._pending.setdefault(send.sequenced[:2], [])
        if any(isinstance(write, Send) and write.indeterminate_from != NEVER for write in pending[:2]):
            pending.clear()  # the client has given up on the commit, and has begun another transaction
        pending.append(send)
        if send.owner is not None:
            self.open_transactions[send.owner] = send

    @handles()
    def _on_commit(self, event: ev.AppCommit) -> None:
        if self.is_own(event):
            self._group(event).has_tried_to_commit = True
            (self.commit_attempts if event.type == INVOKE else self.commit_answers).append(event)
        if isinstance(event, ev.AppAcknowledge):
            for key in event.ranges:
                if event.type == INVOKE and (shared := self.shared.get(key, {}).get(event.key)):
                    shared.take_request(event, key)
        elif event.type == OK and event.producer is not None:
            self._pending.setdefault(tuple(event.producer), []).append(event)
        elif event.type == OK:
            self._commit(event, event)

    def _commit(self, commit: ev.AppCommit | ev.AppFetchOffsets | ev.OffsetCommitAccepted, done: Event) -> None:
        if commit.index >= self.app_header.last_event:
            return
        for key, offset in commit.offsets.items():
            known = self._partition(key).commits.get(commit.key)
            if offset >= 0 and not (known and known[-1].offset == offset):
                self._partition(key).commits.setdefault(commit.key, []).append(GroupCommit(offset, done))

    @handles()
    def _on_end(self, event: ev.AppEndTransaction) -> None:
        """Commit or abort the batches and offsets of a transaction at its EndTxn.

        A commit that was not acknowledged stays pending, because the client may repeat it.
        """
        producer = tuple(event.producer)
        commits = event.commit
        if event.type in (OK, INFO):
            self.transaction_ends.append(event)
        if event.type in (OK, FAIL):
            self.open_transactions.pop(event.instance, None)
        if event.type == INVOKE and commits:
            return
        is_committed = commits and event.type == OK
        for write in self._pending.get(producer, ()):
            if isinstance(write, Send):
                write.promise, write.indeterminate_from = (event, None) if is_committed else (None, event.index)
            elif is_committed:
                self._commit(write, event)
        if is_committed or not commits:
            self._pending.pop(producer, None)

    # --- the end ------------------------------------------------------------------------------------------------------

    @handles()
    def _on_records(self, event: ev.AppRecords) -> None:
        """Fill in the hashes of a batch's records, which are recorded later than its request."""
        send = self._sends[event.batch]
        records = list(event.bodies or event.hashes)
        if isinstance(send.records, list):  # a log that was recorded before a deletion shares this list
            send.records[:] = records
        else:
            send.records = records
        send.stamps = event.times_ms or event.hashes
        keys = event.ids if event.keys is None else event.keys
        ids = (self.app_header.found_ids or {}).get(event.batch, event.ids)
        self.contents[send] = Contents(ids, keys, event.values, dict(event.undecoded))

    @handles()
    def _on_log(self, event: ev.AppLog) -> None:
        partition = self._partition(event.key)
        batches = []
        for name, offset, state in event.batches:
            if (
                state == "committed"
                and (send := self._sends.get(name)) is not None
                and isinstance(send.sent, ev.AppProduce)
            ):
                send.records = send.records or [""] * send.sent.count_
                batches.append(AppendedRecords(offset, send.records, send))
        self.aborted[event.key] = [
            (offset, self._sends[name])
            for name, offset, state in event.batches
            if state == "aborted" and name in self._sends
        ]
        partition.log = Log(
            batches,
            event,
            source="The log",
            began=event.index,
            start_offset=event.start_offset,
            is_whole=True,
            compacted_below=event.end_offset if event.is_compacted else 0,
            next_offset=event.end_offset,
            expired_below=event.log_start_offset,
        )
        partition.finals = [partition.log]
