"""When the state of the objects, or a disturbance, explains why a client's requests keep failing."""

from collections.abc import Iterator, Sequence

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE, NEVER, awaited_topics, is_read_committed
from fencepost.checkers.kafka.specification.objects import Acls, Offset
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.disturbances import Span
from fencepost.checkers.state.partition_ledger import LeaderStart
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition, topic_of

OfPartition = ev.Produce | ev.ListOffsets | ev.DeleteRecords
OfGroup = ev.OffsetWrite | ev.OffsetFetch | ev.DescribeGroup | ev.ListGroups
OfMember = ev.Poll | ev.Subscribe
OfController = ev.CreateTopic | ev.SettingChange | ev.AclChange | ev.ElectLeader | ev.Reassign
#: The internal topics, with how the names of their settings begin.
_INTERNAL = {OFFSETS_TOPIC: "offsets.topic", TRANSACTIONS_TOPIC: "transaction.state.log"}
_ALWAYS = Span(0, NEVER)


def key_of(operation: ev.KafkaOperation) -> str | None:
    """Return the partition, the group or the other object of an operation."""
    return operation.group if isinstance(operation, ev.Poll) else operation.key


class Explanations:
    """Each method yields the times in which failures are explained."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state, self._calls = header, state, state.calls
        self._disturbances = state.disturbances

    def of_requests(self, calls: Sequence[ClientCall[ev.KafkaOperation]], is_of_member: bool) -> Iterator[Span]:
        """Yield what may make requests fail.

        calls: the operations of one kind that a client has made on one key.
        is_of_member: they may wait for a rebalance.
        """
        asked, client, needed = calls[0].asked, calls[0].client, list[str]()
        if isinstance(asked, OfPartition | ev.ElectLeader | ev.Reassign):
            needed.append(asked.key)
        elif isinstance(asked, ev.AlterConfig | ev.DescribeConfig):
            yield from self._missing(f"{asked.key}-0")
        elif isinstance(asked, ev.CreateTopic):  # In ZooKeeper mode, it waits for a deletion and for its leaders.
            if self._header.zookeepers:
                yield _ALWAYS
        elif isinstance(asked, OfGroup | OfMember):
            needed.append(OFFSETS_TOPIC)
            yield from self.open_transactions(OFFSETS_TOPIC) if isinstance(asked, ev.OffsetFetch | ev.Poll) else ()
            yield from self._other_members(key_of(asked), client) if is_of_member else ()
        elif isinstance(asked, ev.TransactionalOperation):
            needed.append(TRANSACTIONS_TOPIC)
        for topic in dict.fromkeys(topic for call in calls for topic in awaited_topics(call.asked, call.answer)):
            yield from self._missing(f"{topic}-0")
        for answer in (call.answer for call in calls):
            if isinstance(answer, ev.Txn):
                needed += (key for key, _, _ in answer.sends)
                if answer.group is not None:  # It is a member's operation too.
                    yield _ALWAYS
            elif isinstance(answer, ev.CommitOffsets | ev.DeleteOffsets):
                named = answer.partitions if isinstance(answer, ev.DeleteOffsets) else answer.offsets or ()
                yield from (span for key in named for span in self._missing(key))
        if isinstance(asked, OfController) or _INTERNAL.keys() & needed:
            # No controller makes a change or an internal topic between the two sides of a migration (KIP-866).
            yield from (Span(step.time_us, NEVER) for step in self._state.timeline.all(ev.MigrationStep)[:1])
        yield from (span for name in dict.fromkeys(needed) for span in self._missing(name))
        if self._header.virtual_time and not isinstance(asked, ev.Produce | OfMember | ev.TransactionalOperation):
            for call in calls:
                yield from self._disturbances.of_admin_call(Span(call.asked.time_us, call.answer.time_us))
        can_spare_broker = isinstance(asked, ev.Produce | ev.ListOffsets) and self._spare_replicas(asked.key) > 0
        yield from self._disturbances.of_requests(client, needed, can_spare_broker)

    def of_empty_polls(self, own: Offset, poll: ClientCall[ev.Poll]) -> Iterator[Span]:
        """Yield what may keep polls empty. own: a position at which the log has records. poll: one of that consumer."""
        yield from self._disturbances.of_requests(poll.client, (OFFSETS_TOPIC, own.key))
        yield from (*self._missing(own.key), self._denials(own))
        yield from self.open_transactions(own.key) if is_read_committed(poll.asked) else ()
        if poll.answer.consumer is None:  # It does not report whether it still has the partition.
            yield from self._other_members(own.group, poll.client)

    def _missing(self, name: str) -> Iterator[Span]:
        """A partition or an internal topic may not exist, or may have fewer replicas than min.insync.replicas."""
        if self._spare_replicas(name) < 0:
            yield _ALWAYS
        elif name not in _INTERNAL:
            topic, index = split_partition(name)
            changes: list[ClientCall[ev.CreateTopic | ev.CreatePartitions]]
            changes = self._calls.of(ev.CreateTopic, ev.CreatePartitions)
            creations = [
                call
                for call in changes
                if call.asked.key == topic and call.is_ok and index in map(str, range(_partitions_of(call.asked)))
            ]
            deletions = {call.asked.index: call.asked.time_us for call in self._calls.of(ev.DeleteTopic)}
            since_us = 0
            for life in self._state.lives.of(topic):
                own = next((call for call in creations if life.begin <= call.answer.index < life.end), None)
                if own is not None:
                    yield Span(since_us, own.answer.time_us + self._disturbances.spread_us)
                    since_us = deletions.get(life.end, NEVER)
            yield Span(since_us, NEVER)

    def _spare_replicas(self, name: str) -> int:
        """Return how many replicas a partition or an internal topic has always had beyond min.insync.replicas."""
        topic = name if name in _INTERNAL else topic_of(name)
        calls = (call for call in self._calls.of(ev.CreateTopic, ev.Reassign) if not call.has_failed)
        sizes: list[int] = []
        for asked in (call.asked for call in calls):
            if isinstance(asked, ev.CreateTopic) and asked.key == topic:
                sizes += self._sizes(asked)
            elif isinstance(asked, ev.Reassign) and asked.replicas and topic_of(asked.key) == topic:
                sizes.append(len(asked.replicas))
        if name in _INTERNAL:
            factor = int(self._header.properties.get(f"{_INTERNAL[name]}.replication.factor", 3))
            sizes.append(factor if factor <= len(self._header.brokers) else 0)
        names = ("min.insync.replicas", f"{_INTERNAL.get(topic)}.min.isr")
        minimums = (value for setting, value in settings_of(self._header, self._calls, topic) if setting in names)
        return min(sizes, default=1) - max((int(value) for value in minimums if value.isdecimal()), default=1)

    def _sizes(self, creation: ev.CreateTopic) -> list[int]:
        """Return how many replicas the partitions of a new topic have."""
        if assignments := creation.assignments or self._header.assignments.get(creation.key):
            return list(map(len, assignments))
        default = int(self._header.properties.get("default.replication.factor", 1))
        return [creation.replication_factor if creation.replication_factor > 0 else default]

    def open_transactions(self, name: str, read_us: int = 0) -> Iterator[Span]:
        """A transaction may be open there. `NoHangingTransaction` limits one that its producer has not ended.

        read_us: a read ends then. If a marker was lost before, it sees that transaction as open since its first batch.
        """
        yield from self._hanging(name, read_us) if self._header.has_transactions else ()
        for call in self._calls.of(ev.Txn):
            answer = call.answer
            written = [name] if answer.type == INVOKE else [key for key, _, _ in answer.sends]
            if name in written or (name == OFFSETS_TOPIC and answer.group is not None):
                is_ended = call.is_ok or (answer.end == "abort" and answer.error == ABORTED_ON_PURPOSE)
                yield Span(call.asked.time_us, answer.time_us + self._disturbances.spread_us if is_ended else NEVER)

    def _hanging(self, name: str, read_us: int) -> list[Span]:
        """A transaction that its producer has ended stays open if a log has lost its marker or its state."""
        logs = (
            log for key, log in self._state.ledger.named.items() if {key, topic_of(key)} & {name, TRANSACTIONS_TOPIC}
        )
        starts = ((log.key, loss.start, loss.start.event.time_us) for log in logs for loss in log.losses())
        return [Span(self._open_since_us(key, one) if at_us <= read_us else at_us, NEVER) for key, one, at_us in starts]

    def _open_since_us(self, key: str, start: LeaderStart) -> int:
        """Return when the oldest transaction began that has no marker in a new leader's log, or else its start."""
        first: dict[int, int] = {}
        for append in self._state.timeline.all(ev.LogAppend, key=key):
            held = start.entries[append.base_offset : append.base_offset + 1]
            is_held = append.index < start.event.index and any(one.record in append.records for one in held)
            if append.role != "leader" or append.producer is None or not is_held:
                continue
            if append.marker:
                first.pop(append.producer[0], None)
            elif append.is_of_transaction:
                first.setdefault(append.producer[0], append.time_us)
        return min([start.event.time_us, *first.values()])

    def _other_members(self, group: str | None, client: int | None) -> Iterator[Span]:
        """A member may wait for that of another client, which can be busy for max.poll.interval.ms."""
        for call in self._calls.of(ev.Poll, ev.Subscribe, ev.Txn):
            if call.client != client and group == (
                call.answer.group if isinstance(call.answer, ev.Txn) else key_of(call.asked)
            ):
                yield Span(call.asked.time_us, NEVER)

    def _denials(self, own: Offset) -> Span:
        """An ACL may keep a consumer from its records. Its polls then return none."""
        if self._header.principals and self._header.properties.get("allow.everyone.if.no.acl.found") != "true":
            return _ALWAYS
        resources = Acls(f"topic:{topic_of(own.key)}", is_open=True), Acls(f"group:{own.group}", is_open=True)
        asked = (call.asked for call in self._calls.of(ev.AclChange) if not call.has_failed)
        changes = (one for one in asked if any(acls.applies(one.key) for acls in resources))
        return Span(min((one.time_us for one in changes if not _allows_all(one)), default=NEVER), NEVER)


def _allows_all(change: ev.AclChange) -> bool:
    acl = change.principal, change.operation, change.permission
    return isinstance(change, ev.CreateAcl) and acl == ("User:*", "ALL", "ALLOW")


def _partitions_of(creation: ev.CreateTopic | ev.CreatePartitions) -> int:
    if isinstance(creation, ev.CreatePartitions):
        return creation.count_
    return max(1, creation.partitions, len(creation.assignments or ()))
