"""Says when a client's request may fail or wait, for the checkers of failures and of groups.

Besides disturbances, the *state* of Kafka's objects can explain that: a topic does not exist, a transaction is open, or
a group rebalances. Each explanation has an end, so a request that never recovers is still a violation.

Example: a client deletes the topic orders at 5 s, and creates it again at 9 s. That explains a failed write to orders-0
from 5 s until the creation has spread, and none afterwards.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import NamedTuple

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE, NEVER, awaited_topics, is_read_committed
from fencepost.checkers.kafka.specification.denials import denials
from fencepost.checkers.kafka.specification.objects import Offset
from fencepost.checkers.kafka.specification.rebalances import Rebalances
from fencepost.checkers.kafka.specification.services import SERVICE_OF, Service, group_of, key_of, needed_by
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.partition_ledger import LeaderStart
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import ALWAYS, Span, merged, overlapping, within
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import is_partition, split_partition, topic_of

#: The shortest timeout that a simulated client puts into a request.
_SHORT_US = 200_000

type Call = ClientCall[ev.KafkaOperation]


class Causes(NamedTuple):
    """When the requests of one kind that a client has made on one key may fail. Each list is merged.

    of_any_error: the servers are disturbed, or the state of a topic, a transaction or a group explains a failure.
    of_client_errors: those times, and the faults on the client. These explain only timeouts and stale metadata.
    silences: the client may try a silent broker first.
    """

    of_any_error: Sequence[Span]
    of_client_errors: Sequence[Span]
    silences: Sequence[Span]


class Explanations:
    """Each method yields the times in which failures are explained."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state, self._calls = header, state, state.calls
        self._disturbances, self._limits = state.disturbances, state.limits
        self._missing: dict[str, list[Span]] = {}
        self._open: dict[str, list[Span]] = {}

    @cached_property
    def rebalances(self) -> Rebalances:
        return Rebalances(self._header, self._state)

    def causes_of(self, calls: Sequence[Call]) -> Causes:
        """Return what can fail the requests of one kind that a client has made on one key."""
        disturbances, client = self._disturbances, calls[0].client
        of_servers, silences = disturbances.of_servers(self._needed_by(calls)), disturbances.silences
        of_state, of_client = list(self._of_state(calls)), disturbances.of_client(client)
        if isinstance(calls[0].asked, ev.Produce) and self._header.keeps_producers:
            # A broker answers the requests of a connection in order, so each write can wait for another partition.
            writes = [call for call in self._calls.of(ev.Produce) if call.client == client]
            partitions = dict.fromkeys(call.asked.key for call in writes)
            of_leaders = [span for partition in partitions for span in disturbances.of_known_leader(partition)]
            failures = (Span(call.answer.time_us + 1, call.answer.time_us + 1) for call in writes if call.answer.error)
            lookups = merged(_lookups(calls, [Span(0, 0), *of_leaders, *of_state, *of_client, *failures]))
            of_servers = list(within(of_servers, merged([*of_leaders, *lookups])))
            silences = list(within(silences, lookups))
        of_any_error = merged([*of_servers, *of_state])
        return Causes(of_any_error, merged([*of_any_error, *of_client]), silences)

    def _needed_by(self, calls: Sequence[Call]) -> list[str]:
        """Return the partitions and topics that any of these operations needs."""
        return list(dict.fromkeys(name for call in calls for name in needed_by(self._state, call)))

    def _of_state(self, calls: Sequence[Call]) -> Iterator[Span]:
        """Yield when the state may make requests fail. calls: those of one kind that a client has made on one key."""
        asked, needed = calls[0].asked, self._needed_by(calls)
        service = SERVICE_OF[type(asked)]
        named = (name for call in calls for name in _named_by(call))
        yield from (span for name in dict.fromkeys((*needed, *named)) for span in self.missing(name))
        if service is Service.CONTROLLER or any(_topic(name) in INTERNAL_TOPICS for name in needed):
            yield from self._disturbances.of_migration()
        if isinstance(asked, ev.CreateTopic | ev.CreatePartitions | ev.DeleteTopic):
            yield from self._of_topic_change(asked)
        elif isinstance(asked, ev.AddController | ev.RemoveController):
            yield ALWAYS  # The request may name a voter that does not run. VoterAdditionEnds checks the other cases.
        elif isinstance(asked, ev.DeleteRecords):  # The leader waits for all live replicas, in the ISR or not.
            yield from self._disturbances.of_failed_disks()
            # Each follower's waiting fetch must end first.
            wait_us = _SHORT_US + self._limits.setting_us("replica.fetch.wait.max.ms", 500)
            timeouts = (call.span for call in calls if call.answer.error == "REQUEST_TIMED_OUT")
            yield from (span for span in timeouts if _SHORT_US <= span.length_us < wait_us)
        elif isinstance(asked, ev.OffsetFetch | ev.Poll):
            yield from self._pending(self.open_transactions(OFFSETS_TOPIC))
        elif isinstance(asked, ev.FinalRead) and is_read_committed(asked):
            yield from self._pending(self.open_transactions(asked.key))
        if isinstance(asked, ev.Txn) and (groups := dict.fromkeys(filter(None, map(group_of, calls)))):
            yield from self.of_offset_fetches()
            yield from (span for group in groups for span in self.rebalances.of(group))
        elif service is Service.MEMBER:
            yield from self.rebalances.of(key_of(asked) or "")
        if self._header.virtual_time and _is_of_admin(asked):
            yield from (span for call in calls for span in self._disturbances.of_admin_call(call.span))

    def of_empty_polls(self, own: Offset, poll: ClientCall[ev.Poll]) -> Iterator[Span]:
        """Yield when a consumer's polls may stay empty.

        own: the consumer's position in a partition, at which the log has records.
        poll: any poll of that consumer.
        """
        yield from self._disturbances.of_requests(poll.client, (*needed_by(self._state, poll), own.key))
        yield from self.missing(own.key)
        yield from denials(self._header, self._state, f"topic:{topic_of(own.key)}", f"group:{own.group}")
        yield from self._pending(self.open_transactions(own.key)) if is_read_committed(poll.asked) else ()
        if poll.answer.consumer is None:  # This consumer does not report its assignment, which may have changed.
            yield from (span.extended(self.rebalances.limit_us(own.group)) for span in self.rebalances.of(own.group))

    def of_offset_fetches(self) -> Iterator[Span]:
        """Yield when a consumer may wait for the offsets that a transaction has sent."""
        yield from self._pending(self.open_transactions(OFFSETS_TOPIC))

    def awaited_by(self, group: str) -> Iterator[Span]:
        """Yield when a topic may not exist for which a consumer of the group has waited."""
        calls = (call for call in self._calls.of(ev.Poll, ev.Subscribe) if group_of(call) == group)
        for name in dict.fromkeys(name for call in calls for name in _named_by(call)):
            yield from self.missing(name)

    def missing(self, name: str) -> list[Span]:
        """Return when a partition or a topic may not exist."""
        if name not in self._missing:
            self._missing[name] = merged(self._find_missing(name))
        return self._missing[name]

    def _find_missing(self, name: str) -> Iterator[Span]:
        if (prefix := INTERNAL_TOPICS.get(_topic(name))) is not None:
            if int(self._header.properties.get(f"{prefix}.replication.factor", 3)) > len(self._header.brokers):
                yield ALWAYS
            return
        topic, index = (name, "0") if _topic(name) == name else split_partition(name)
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
                yield Span(since_us, own.answer.time_us + self._limits.spread_us)
                since_us = deletions.get(life.end, NEVER)
        yield Span(since_us, NEVER)

    def _of_topic_change(self, change: ev.TopicChange) -> Iterator[Span]:
        """Yield when the creation, growth or deletion of a topic may fail.

        A new topic may need every broker. In ZooKeeper mode a deletion waits for absent brokers and for reassignments,
        and other changes of that topic wait for the deletion.
        """
        if isinstance(change, ev.CreateTopic) or self._header.zookeepers:
            yield from self._disturbances.of_absent_brokers()
        if isinstance(change, ev.CreateTopic) and not self._fits_cluster(change):
            yield ALWAYS
        if self._header.zookeepers:
            yield from self._disturbances.of_reassignments(change.key)

    def _fits_cluster(self, creation: ev.CreateTopic) -> bool:
        """Whether a topic fits on the brokers with which the run begins. If not, its client retries until more join."""
        default = int(self._header.properties.get("default.replication.factor", 1))
        if assignments := creation.assignments or self._header.assignments.get(creation.key):
            return all(set(replicas).issubset(self._header.brokers) for replicas in assignments)
        factor = creation.replication_factor if creation.replication_factor > 0 else default
        return factor <= len(self._header.brokers)

    # --- transactions -------------------------------------------------------------------------------------------------

    def open_transactions(self, name: str, read_us: int = 0) -> Iterator[Span]:
        """Yield when a transaction may be open in a partition, or in __consumer_offsets.

        A transaction that its producer has not ended stays open until its timeout.
        read_us: the end of the read to check. If a log lost a marker before then, the read sees that transaction as
            open since its first batch.
        """
        yield from self._hanging(name, read_us) if self._header.has_transactions else ()
        if name not in self._open:
            self._open[name] = list(self._transactions_in(name))
        yield from self._open[name]

    def _transactions_in(self, name: str) -> Iterator[Span]:
        for call in self._calls.of(ev.Txn):
            answer = call.answer
            written = [name] if answer.type == INVOKE else [key for key, _, _ in answer.sends]
            if name in written or (name == OFFSETS_TOPIC and answer.group is not None):
                is_ended = call.is_ok or (answer.end == "abort" and answer.error == ABORTED_ON_PURPOSE)
                end_us = answer.time_us + self._limits.spread_us if is_ended else self._timed_out_us(call)
                yield Span(call.asked.time_us, end_us)

    def _timed_out_us(self, call: ClientCall[ev.Txn]) -> int:
        """Return by when the coordinator has aborted a transaction that its producer has left open."""
        starts = self._state.timeline.earlier(call.answer.index, ev.InitTransactions, key=call.asked.key)
        timeout_us = next((start.timeout_us for start in starts if start.producer == call.asked.producer), None)
        if timeout_us is None or call.answer.type == INVOKE:
            return NEVER
        wait_us = timeout_us + self._limits.abort_us + self._disturbances.clock_error_us
        end_us, disturbed = call.answer.time_us + wait_us, self._of_markers
        # A request that a fault has delayed can begin the transaction late, and a disturbance can delay the abort.
        while (span := overlapping(Span(end_us - wait_us, end_us), disturbed)) and span.until_us > end_us - wait_us:
            end_us = span.until_us + 1 + wait_us
        return min(end_us, NEVER)

    def _pending(self, transactions: Iterator[Span]) -> Iterator[Span]:
        """Yield the times of transactions until their markers are written, which a disturbance can delay."""
        for span in transactions:
            delay = overlapping(Span(span.until_us, span.until_us), self._of_markers)
            yield span if delay is None else Span(span.from_us, delay.until_us)

    @cached_property
    def _of_markers(self) -> list[Span]:
        calls = self._calls.of(ev.Txn)
        of_clients = map(self._disturbances.of_client, dict.fromkeys(call.client for call in calls))
        return merged([*self._disturbances.of_servers(self._needed_by(calls)), *sum(of_clients, list[Span]())])

    def _hanging(self, name: str, read_us: int) -> list[Span]:
        """A transaction that its producer has ended stays open if a log has lost its marker or its state."""
        logs = (
            log for key, log in self._state.ledger.named.items() if {key, topic_of(key)} & {name, TRANSACTIONS_TOPIC}
        )
        starts = ((log.key, loss.start, loss.start.event.time_us) for log in logs for loss in log.losses())
        return [
            Span(self._open_since_us(key, start) if at_us <= read_us else at_us, NEVER) for key, start, at_us in starts
        ]

    def _open_since_us(self, key: str, start: LeaderStart) -> int:
        """Return when the oldest transaction began that has no marker in a new leader's log, or else its start."""
        first: dict[int, int] = {}
        for append in self._state.timeline.all(ev.LogAppend, key=key):
            held = start.entries[append.base_offset : append.base_offset + 1]
            is_held = append.index < start.event.index and any(entry.record in append.records for entry in held)
            if append.role != "leader" or append.producer is None or not is_held:
                continue
            if append.marker:
                first.pop(append.producer[0], None)
            elif append.is_of_transaction:
                first.setdefault(append.producer[0], append.time_us)
        return min([start.event.time_us, *first.values()])


def _lookups(writes: Sequence[Call], causes: Iterable[Span]) -> Iterator[Span]:
    """Yield when a producer may have to ask for its leader: from each cause until its next acknowledged write."""
    served = sorted(call.span for call in writes if call.is_ok)
    for cause in merged(causes):
        place = bisect_left(served, (cause.until_us,))
        yield Span(cause.from_us, served[place].until_us if place < len(served) else NEVER)


def _topic(name: str) -> str:
    """Return the topic of a partition, or the topic that has this name."""
    return topic_of(name) if is_partition(name) else name


def _named_by(call: Call) -> Sequence[str]:
    """Return the topics and partitions that must exist for an operation, although their leaders take no part."""
    match call.answer:
        case ev.CommitOffsets(offsets=offsets):
            return list(offsets or ())
        case ev.DeleteOffsets(partitions=partitions) | ev.OffsetFetch(partitions=partitions):
            return partitions
        case ev.Txn(offsets=offsets):
            return list(offsets)
        case ev.AlterShareOffsets(topic=topic):
            return [f"{topic}-0"]
        case ev.AlterConfig() | ev.DescribeConfig() | ev.CreatePartitions() | ev.DeleteTopic():
            return [f"{call.asked.key}-0"]
    return [f"{topic}-0" for topic in awaited_topics(call.asked, call.answer)]


def _is_of_admin(operation: ev.KafkaOperation) -> bool:
    """Whether the operation may use Java's Admin client when it runs on whole Kafka."""
    service = SERVICE_OF[type(operation)]
    return not (isinstance(operation, ev.Produce) or service in (Service.MEMBER, Service.TRANSACTION))


def _partitions_of(creation: ev.CreateTopic | ev.CreatePartitions) -> int:
    if isinstance(creation, ev.CreatePartitions):
        return creation.count_
    return max(1, creation.partitions, len(creation.assignments or ()))
