"""What a group coordinator does: its records in the order of its log, and its requests and responses.

A record does not name its request. A commit gets the member of the open requests that have its offset, or none if
those differ. A classic generation is recorded when the group's leader receives it, or when it is stored.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any

from fencepost.harness.engines.kafka.evidence.consumer_groups import CURRENT, EPOCH, MEMBER, ConsumerGroup
from fencepost.harness.engines.kafka.evidence.coordinator_records import (
    CLASSIC_GROUP,
    CONSUMER_GROUP,
    OFFSET,
    CoordinatorRecord,
    CoordinatorSchemas,
)
from fencepost.harness.engines.kafka.evidence.coordinators import Coordinators, Load, Write
from fencepost.harness.engines.kafka.evidence.group_messages import APIS, GroupMessages, attached_to
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, Subscription
from fencepost.harness.engines.kafka.evidence.replica_logs import Replica
from fencepost.harness.wire.codec.batches import TRANSACTIONAL
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import topic_of

#: In place of a stored generation, above all others.
_CONVERTED = 1 << 31


@dataclass(slots=True)
class _Group:
    """A group at one coordinator.

    consumer: its state while it uses the consumer protocol, and `described` the last event about that.
    generation, members: the last classic generation that it has shown, and each member's instance id.
    stored: the last generation in its log, and `assigned` the batch with which this coordinator has stored it.
    """

    consumer: ConsumerGroup | None = None
    described: ev.ConsumerGroupChanged | None = None
    generation: int = 0
    members: dict[str, str | None] = field(default_factory=dict)
    stored: int = 0
    assigned: Write | None = None


@dataclass(slots=True, eq=False)
class _Open:
    """A request without a response.

    shown: the load and the classic generation that its group had shown when it was read.
    writes: by what it asks for, the first batch that can be its own.
    taken: the partitions whose record no other request can have asked for.
    """

    event: ev.GroupRequest
    exchange: Exchange
    shown: tuple[ev.LeaderStart, int] | None
    writes: dict[object, Write] = field(default_factory=dict)
    taken: set[str] = field(default_factory=set)


_Groups = dict[str, _Group]


class GroupCoordinators(Coordinators[_Groups]):
    """Follows the groups of both protocols, and their offsets.

    is_old: whether a broker has the coordinator from before KIP-848. That appends tombstones with acks=0, so its
        response to a deletion promises no copy (GroupMetadataManager.cleanupGroupMetadata). A fetch of the deleted
        offset is still wrong.
    """

    TOPIC, LOADED, UNLOADED = OFFSETS_TOPIC, ev.CoordinatorLoaded, ev.CoordinatorUnloaded

    def __init__(
        self,
        journal: Journal,
        schemas: CoordinatorSchemas,
        replicas: dict[tuple[int, str], Replica],
        numbers: Iterator[int],
        is_old: Callable[[int], bool],
    ) -> None:
        super().__init__(journal, schemas, replicas, numbers)
        self._is_old = is_old
        self._messages = GroupMessages(journal.metadata, schemas)
        #: By node, then by the number of the exchange.
        self._open: dict[int, dict[int, list[_Open]]] = {}

    def subscriptions(self) -> Iterator[Subscription]:
        yield tuple(APIS), Moment.REQUEST_READ, self._take_request
        yield tuple(APIS), Moment.RESPONSE_WRITTEN, self._take_response
        yield ("OffsetFetch",), Moment.RESPONSE_WRITTEN, self._take_fetch

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        self._open.pop(node, None)

    def _waiting(self, load: Load[_Groups], group: str, *apis: str) -> list[_Open]:
        requests = (request for listed in self._open.get(load.replica.node, {}).values() for request in listed)
        return [request for request in requests if request.event.key == group and request.event.api in apis]

    # --- messages -----------------------------------------------------------------------------------------------------

    def _take_request(self, exchange: Exchange) -> None:
        requests = self._open.setdefault(exchange.server, {})[exchange.number] = []
        for name, fields in self._messages.requests(exchange):
            event = self._journal.add(
                ev.GroupRequest, exchange.server, name, {"request": next(self._numbers), **fields}
            )
            load = self._load_of(exchange.server, name)
            group = None if load is None else load.state.get(name)
            requests.append(_Open(event, exchange, (load.role, group.generation) if load and group else None))

    def _take_response(self, exchange: Exchange) -> None:
        for opened in self._open.get(exchange.server, {}).pop(exchange.number, ()):
            request = opened.event
            error, fields = self._messages.response(exchange, request.key, request.member)
            load = self._load_of(request.node, request.key, has_answered=error is None)
            self._journal.answered(exchange, error, request.key, generation=request.generation)
            if error is None:
                # A late response may be from an earlier load, whose generations the present one need not have.
                if load is not None and load.role.index < request.index:
                    self._take_classic(load, opened)
                for write in _promised(opened, fields):
                    self._acknowledge(write)
            self._journal.add(
                ev.GroupResponse, request.node, request.key, {"request": request.request, **fields}, error
            )

    def _take_classic(self, load: Load[_Groups], one: _Open) -> None:
        """Record what a successful response shows of a classic group."""
        request, response = one.event, one.exchange.response
        group = load.state.setdefault(request.key, _Group())
        if group.consumer is not None:
            return
        if request.api == "join":
            if request.instance is not None:
                for member in [name for name, instance in group.members.items() if instance == request.instance]:
                    if member != response["memberId"]:
                        self._remove(load, request.key, member, "replaced")
                        group.members[response["memberId"]] = request.instance
            if members := {member["memberId"]: member["groupInstanceId"] for member in response["members"]}:
                self._begin(load, request.key, response["generationId"], members, response["leader"])
        elif request.api == "leave" and request.member in group.members:
            self._remove(load, request.key, request.member, "left")
        elif request.api == "sync" and group.assigned is not None and group.stored == request.generation:
            self._acknowledge(group.assigned)

    def _take_fetch(self, exchange: Exchange) -> None:
        response = exchange.response
        for answer in response["groups"] or [{**response, "groupId": exchange.request["groupId"]}]:
            load = self._load_of(exchange.server, answer["groupId"], has_answered=answer["errorCode"] is None)
            parts = {name: part for name, part in self._messages.parts(answer).items() if part["errorCode"] is None}
            if load is not None and load.role.index < exchange.read_index and answer["errorCode"] is None and parts:
                value = {
                    "partition": load.replica.partition.key,
                    "offsets": {name: part["committedOffset"] for name, part in parts.items()},
                    "leader_epochs": {name: part["committedLeaderEpoch"] for name, part in parts.items()},
                    "require_stable": exchange.request["requireStable"],
                    "asked_before": exchange.read_index,
                }
                self._add(ev.OffsetsServed, load, answer["groupId"], value)

    # --- records ------------------------------------------------------------------------------------------------------

    def _replayed(self, records: Iterator[CoordinatorRecord]) -> _Groups:
        groups: _Groups = {}
        for record in records:
            if record.kind == CLASSIC_GROUP or record.kind.startswith(CONSUMER_GROUP):
                _apply(groups.setdefault(record.owner, _Group()), record)
        return groups

    def _loaded(self, load: Load[_Groups]) -> None:
        for name, group in load.state.items():
            if group.consumer is not None:
                self._describe(load, name, "load")

    def _written(self, load: Load[_Groups], write: Write, records: Sequence[CoordinatorRecord]) -> None:
        def run_of(record: CoordinatorRecord) -> tuple[str, bool, bool]:
            return record.owner, record.kind == OFFSET, record.kind == OFFSET and record.fields is None

        for (name, is_offset, is_deleted), run in groupby(records, run_of):
            load.state.setdefault(name, _Group())
            if is_deleted:
                for record in run:
                    self._delete(load, write, record, record.partition)
            elif is_offset:
                self._take_commits(load, write, name, list(run))
            else:
                self._take_changes(load, write, name, list(run))

    def _take_commits(self, load: Load[_Groups], write: Write, name: str, records: Sequence[CoordinatorRecord]) -> None:
        header = write.batch.header
        producer = (header.producer_id, header.producer_epoch) if header.attributes & TRANSACTIONAL else None
        waiting = self._waiting(load, name, "txn-commit" if producer else "commit")
        commits: list[tuple[list[_Open], dict[str, CoordinatorRecord]]] = []
        for record in records:
            requests = [asked for asked in waiting if _asks_for(asked, record, producer)]
            for request in requests:
                request.writes.setdefault(record.partition, write)
            if len(requests) == 1:
                requests[0].taken.add(record.partition)
            if not commits or commits[-1][0] != requests or record.partition in commits[-1][1]:
                commits.append((requests, {}))
            commits[-1][1][record.partition] = record
        for requests, by_partition in commits:
            self._record_commit(load, name, requests, by_partition, producer)

    def _record_commit(
        self,
        load: Load[_Groups],
        name: str,
        requests: Sequence[_Open],
        records: dict[str, CoordinatorRecord],
        producer: tuple[int, int] | None,
    ) -> None:
        value: dict[str, Any] = {
            "offsets": {partition: (record.fields or {})["offset"] for partition, record in records.items()},
            "attached": {partition: one for partition, record in records.items() if (one := _attached(record))},
            "record_offsets": {partition: record.offset for partition, record in records.items()},
            "partition": load.replica.partition.key,
            **({"producer": list(producer)} if producer else {}),
        }
        epochs = {}
        if load.state[name].consumer is not None:
            value["protocol"] = "consumer"
        elif requests:  # The log does not show when a classic generation began.
            value["batched_us"] = requests[0].event.time_us
        if len({(request.event.member, request.event.generation) for request in requests}) == 1:
            request, shown = requests[0].event, requests[0].shown
            value |= {"member": request.member, "instance": request.instance}
            epochs["generation"] = request.generation
            if shown is not None and shown[0] is load.role and shown[1] > request.generation:
                epochs["current_generation"] = shown[1]
        self._add(ev.TxnOffsetsAccepted if producer else ev.OffsetCommitAccepted, load, name, value, **epochs)

    def _delete(self, load: Load[_Groups], write: Write, record: CoordinatorRecord, partition: str | None) -> None:
        """Record a tombstone. If no request and no deleted topic can be its reason, it is an expiry."""
        value = {"of": partition, "partition": load.replica.partition.key, "record_offset": record.offset}
        requests = self._waiting(load, record.owner, "delete-group") or [
            asked
            for asked in self._waiting(load, record.owner, "delete-offsets")
            if partition in self._messages.parts(asked.exchange.request)
        ]
        if len(requests) == 1 and not self._is_old(load.replica.node):
            requests[0].writes.setdefault(partition, write)
        if requests:
            why = "group" if requests[0].event.api == "delete-group" else "offsets"
            self._add(ev.OffsetDeleted, load, record.owner, {**value, "why": why})
        elif partition is not None and self._journal.may_be_deleted(topic_of(partition)):
            self._add(ev.OffsetDeleted, load, record.owner, {**value, "why": "topic"})
        else:
            self._add(ev.OffsetExpired, load, record.owner, value)

    def _take_changes(self, load: Load[_Groups], write: Write, name: str, records: Sequence[CoordinatorRecord]) -> None:
        """Record a group after each change in a batch, which ends with a member's assignment or with its removal.

        An upgrade first copies the classic members with their assignments. The join that has caused it ends the change.
        """
        group, has_removed = load.state[name], False
        is_upgrade = is_copying = False
        for record, following in zip(records, (*records[1:], None), strict=True):
            if record.kind == CLASSIC_GROUP:
                is_upgrade = is_copying = record.fields is None and following is not None and bool(group.members)
                self._take_classic_record(load, write, record, is_converted=following is not None)
            elif record.kind == EPOCH and record.fields is None:
                self._drop(load, write, record, is_converted=following is not None)
            elif record.kind.startswith(CONSUMER_GROUP):
                member = record.key.get("MemberId")
                before = group.consumer.epoch_of(member) if group.consumer and member else ev.JOIN_EPOCH
                _apply(group, record)
                has_removed |= record.kind == MEMBER and record.fields is None
                is_assigned = record.kind == CURRENT and record.fields is not None
                if is_assigned and record.fields and record.fields["MemberEpoch"] != before:
                    for asked in self._waiting(load, name, "consumer-heartbeat"):
                        asked.writes.setdefault((member, record.fields["MemberEpoch"]), write)
                if is_copying and following is not None:
                    is_copying = not is_assigned or following.kind == CURRENT
                elif group.consumer and (is_assigned or following is None or (has_removed and record.kind == EPOCH)):
                    is_leave = is_assigned and group.consumer.epoch_of(member or "") == ev.STATIC_LEAVE_EPOCH
                    why = "creation" if group.described is None else "static leave" if is_leave else "write"
                    self._describe(load, name, "upgrade" if is_upgrade else why, member if is_assigned else None)
                    has_removed = is_upgrade = False

    def _describe(self, load: Load[_Groups], name: str, why: str, member: str | None = None) -> None:
        group = load.state[name]
        assert group.consumer is not None
        value, epochs = group.consumer.described(self._journal.metadata)
        value |= {"why": why, "member": member, "partition": load.replica.partition.key}
        group.described = self._add(ev.ConsumerGroupChanged, load, name, value, **epochs)

    def _drop(self, load: Load[_Groups], write: Write, record: CoordinatorRecord, is_converted: bool) -> None:
        if (last := load.state[record.owner].described) is not None:
            value = {**last.value, "why": "downgrade" if is_converted else "deletion", "member": None, "state": "Dead"}
            epochs = {"group_epoch": last.group_epoch, "assignment_epoch": last.assignment_epoch}
            self._add(ev.ConsumerGroupChanged, load, record.owner, value, **epochs)
        if not is_converted:
            self._delete(load, write, record, None)
        _apply(load.state[record.owner], record)
        if is_converted:  # The classic group's first record is no result of a rebalance.
            load.state[record.owner].stored = _CONVERTED

    def _take_classic_record(
        self, load: Load[_Groups], write: Write, record: CoordinatorRecord, is_converted: bool
    ) -> None:
        name, value = record.owner, record.fields
        group = load.state[name]
        if value is None and not is_converted:
            self._delete(load, write, record, None)
        elif value is not None and value["generation"] > group.stored:
            self._begin(load, name, value["generation"], _members_in(value), value["leader"])
            group.assigned = write
            if value["members"] and value["generation"] == group.generation:
                shares = {"assignment": self._schemas.shares(value)}
                self._add(ev.GroupAssignment, load, name, shares, generation=group.generation)
        _apply(group, record)

    def _begin(
        self, load: Load[_Groups], name: str, generation: int, members: dict[str, str | None], leader: str | None
    ) -> None:
        group = load.state[name]
        if generation > group.generation:
            group.generation, group.members = generation, dict(members)
            self._add(ev.GroupGeneration, load, name, {"members": members, "leader": leader}, generation=generation)

    def _remove(self, load: Load[_Groups], name: str, member: str, why: str) -> None:
        group = load.state[name]
        value = {"member": member, "instance": group.members.pop(member), "why": why}
        self._add(ev.GroupMemberRemoved, load, name, value, generation=group.generation)


def _apply(group: _Group, record: CoordinatorRecord) -> None:
    """Apply a record of either protocol. A group's own tombstone comes after those of its members."""
    if record.kind in (CLASSIC_GROUP, EPOCH) and record.fields is None:
        group.generation, group.members, group.stored, group.assigned = 0, {}, 0, None
        if record.kind == EPOCH:
            group.consumer = group.described = None
    elif record.kind == CLASSIC_GROUP and record.fields is not None:
        group.stored, group.consumer, group.described = record.fields["generation"], None, None
        if group.stored > group.generation:
            group.generation, group.members = group.stored, _members_in(record.fields)
    elif record.fields is not None or group.consumer is not None:
        group.consumer = group.consumer or ConsumerGroup()
        group.consumer.take(record)


def _members_in(value: Any) -> dict[str, str | None]:
    return {member["memberId"]: member["groupInstanceId"] or None for member in value["members"]}


def _attached(record: CoordinatorRecord) -> list[int] | None:
    assert record.fields is not None
    return attached_to(record.fields["leaderEpoch"], record.fields["metadata"])


def _asks_for(one: _Open, record: CoordinatorRecord, producer: tuple[int, int] | None) -> bool:
    request, body, partition = one.event, one.exchange.request, record.partition
    if partition in one.taken or (producer and producer != (body["producerId"], body["producerEpoch"])):
        return False
    asked = request.offsets.get(partition), request.attached.get(partition)
    return asked == ((record.fields or {})["offset"], _attached(record))


def _promised(one: _Open, response: dict[str, Any]) -> list[Write]:
    """Return the batches that must be committed before a request succeeds."""
    if one.event.api == "consumer-heartbeat":
        write = one.writes.get((response["member"], response["generation"]))
        return [] if write is None else [write]
    return [write for asked, write in one.writes.items() if asked not in response.get("refused", ())]
