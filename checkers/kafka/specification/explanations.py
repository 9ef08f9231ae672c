"""When the state of the objects, or a disturbance, explains why a client's requests keep failing."""

from collections.abc import Iterator, Sequence
from functools import cached_property

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE, NEVER, is_read_committed
from fencepost.checkers.kafka.specification.objects import Offset
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.state.client_calls import Call
from fencepost.checkers.state.disturbances import Span, merged
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition, topic_of

OfPartition = ev.Produce | ev.ListOffsets | ev.DeleteRecords
OfGroup = ev.OffsetWrite | ev.OffsetFetch | ev.DescribeGroup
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

    def of_requests(self, calls: Sequence[Call[ev.KafkaOperation]]) -> Iterator[Span]:
        """calls: the operations of one kind that a client has made on one key."""
        asked, client, needed = calls[0].asked, calls[0].client, list[str]()
        if isinstance(asked, OfPartition | ev.ElectLeader | ev.Reassign):
            needed.append(asked.key)
        elif isinstance(asked, ev.AlterConfig | ev.DescribeConfig | ev.CreateTopic):
            yield from self._missing(f"{asked.key}-0")
        elif isinstance(asked, OfGroup | OfMember):
            needed.append(OFFSETS_TOPIC)
            yield from self._transactions if isinstance(asked, ev.OffsetFetch | ev.Poll) else ()
            yield from self._other_members(key_of(asked), client) if isinstance(asked, OfMember) else ()
        elif isinstance(asked, ev.TransactionalOperation):
            needed.append(TRANSACTIONS_TOPIC)
        for answer in (call.answer for call in calls):
            if isinstance(answer, ev.Txn):
                needed += (key for key, _, _ in answer.sends)
                yield from [_ALWAYS] * (answer.group is not None)  # It is a member's operation too.
            elif isinstance(answer, ev.CommitOffsets | ev.DeleteOffsets):
                named = answer.partitions if isinstance(answer, ev.DeleteOffsets) else answer.offsets or ()
                yield from (span for key in named for span in self._missing(key))
        if isinstance(asked, OfController) or _INTERNAL.keys() & needed:
            # No controller makes a change or an internal topic between the two sides of a migration (KIP-866).
            yield from (Span(step.time_us, NEVER) for step in self._state.timeline.all(ev.MigrationStep)[:1])
        yield from (span for name in dict.fromkeys(needed) for span in self._missing(name))
        yield from self._disturbances.of_requests(client, needed)

    def of_empty_polls(self, own: Offset, poll: Call[ev.Poll]) -> Iterator[Span]:
        """own: a position at which the log has records. poll: one of that consumer."""
        yield from self._disturbances.of_requests(poll.client, (OFFSETS_TOPIC, own.key))
        yield from (*self._missing(own.key), self._denials)
        yield from self._transactions if is_read_committed(poll.asked) else ()
        if poll.answer.consumer is None:  # It does not report whether it still has the partition.
            yield from self._other_members(own.group, poll.client)

    def _missing(self, name: str) -> Iterator[Span]:
        """A partition or an internal topic may not exist, or may have fewer replicas than min.insync.replicas."""
        topic, index = (name, "") if name in _INTERNAL else split_partition(name)
        creations = [call for call in self._calls.of(ev.CreateTopic) if call.asked.key == topic and not call.has_failed]
        moves = (call.asked for call in self._calls.of(ev.Reassign) if topic_of(call.asked.key) == topic)
        sizes = [len(move.replicas) for move in moves if move.replicas]
        sizes += (size for call in creations for size in self._sizes(call.asked))
        minimums = ("min.insync.replicas", f"{_INTERNAL.get(topic)}.min.isr")
        if name in _INTERNAL:
            sizes.append(int(self._header.properties.get(f"{_INTERNAL[name]}.replication.factor", 3)))
            created_us = 0 if sizes[-1] <= len(self._header.brokers) else NEVER
        else:
            done = (call for call in creations if call.is_ok and index in map(str, range(_partitions_of(call.asked))))
            created_us = min((call.answer.time_us + self._disturbances.spread_us for call in done), default=NEVER)
        settings = settings_of(self._header, self._calls, topic)
        needed = max(
            (int(value) for setting, value in settings if setting in minimums and value.isdecimal()), default=1
        )
        yield Span(0, created_us if needed <= min(sizes, default=1) else NEVER)
        for call in self._calls.of(ev.DeleteTopic):
            if call.asked.key == topic and not call.has_failed:
                yield Span(call.asked.time_us, NEVER)

    def _sizes(self, creation: ev.CreateTopic) -> list[int]:
        """Return how many replicas the partitions of a new topic have."""
        if assignments := creation.assignments or self._header.assignments.get(creation.key):
            return list(map(len, assignments))
        default = int(self._header.properties.get("default.replication.factor", 1))
        return [creation.replication_factor if creation.replication_factor > 0 else default]

    @cached_property
    def _transactions(self) -> list[Span]:
        """A transaction may be open. `NoHangingTransaction` limits one that its producer has not ended."""
        spans = []
        for call in self._calls.of(ev.Txn):
            is_ended = call.is_ok or (call.answer.end == "abort" and call.answer.error == ABORTED_ON_PURPOSE)
            until_us = call.answer.time_us + self._disturbances.spread_us if is_ended else NEVER
            spans.append(Span(call.asked.time_us, until_us))
        return merged(spans)

    def _other_members(self, group: str | None, client: int | None) -> Iterator[Span]:
        """A member may wait for that of another client, which can be busy for max.poll.interval.ms."""
        for call in self._calls.of(ev.Poll, ev.Subscribe, ev.Txn):
            if call.client != client and group == (
                call.answer.group if isinstance(call.answer, ev.Txn) else key_of(call.asked)
            ):
                yield Span(call.asked.time_us, NEVER)

    @cached_property
    def _denials(self) -> Span:
        """An ACL may keep a consumer from its records. Its polls then return none."""
        if self._header.principals and self._header.properties.get("allow.everyone.if.no.acl.found") != "true":
            return _ALWAYS
        changes = (call.asked for call in self._calls.of(ev.AclChange) if not call.has_failed)
        return Span(min((one.time_us for one in changes if not _allows_all(one)), default=NEVER), NEVER)


def _allows_all(change: ev.AclChange) -> bool:
    acl = change.principal, change.operation, change.permission
    return isinstance(change, ev.CreateAcl) and acl == ("User:*", "ALL", "ALLOW")


def _partitions_of(creation: ev.CreateTopic) -> int:
    return max(1, creation.partitions, len(creation.assignments or ()))
