"""Checks that the clients' metadata writes to a real cluster are linearizable.

Its history shows the order of the committed records, but neither when they were committed nor how often a client
has sent a request. A simulated history shows both, and `registers.writes` checks it.

Each committed record is matched with the write that caused it, which gives an `Operation(start, end, name, argument,
result, process)`. A linearizability search then runs against two models: an append-only `Log`, in which the result is
the record's position, and a `TopicName` for each name.

*MetadataWritesLinearizable.* On real servers, only creations, deletions and settings of topics are checked. A write
that starts after another one was acknowledged must be committed after it, and a name belongs to one topic at a time. A
record is left out if it matches no request, or several acknowledged ones. In KRaft, an acknowledged creation may lack
its record only at the end of the log that was read.
"""

from dataclasses import dataclass
from itertools import chain
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.registers.rules import LINEARIZABLE
from fencepost.checkers.kafka.searching_checker import FailedSearch, SearchingChecker
from fencepost.checkers.linearizability.models import Log, SequentialModel
from fencepost.checkers.linearizability.operation import Inconsistent, Operation
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

_LOG = Log()


@dataclass(frozen=True, slots=True)
class TopicName(SequentialModel):
    """A linearizability model of one topic name, whose state is the topic id.

    create(id) needs a free name; delete(id) needs that topic to have the name.
    """

    name: str = "topic-name"

    def step(self, state: Any, operation: Operation) -> Any:
        topic_id = operation.argument
        if operation.f == "create":
            return topic_id if state is None else Inconsistent(f"{topic_id} was created while {state} had the name")
        if state != topic_id:
            return Inconsistent(f"{topic_id} was deleted while {state or 'no topic'} had the name")
        return None


_NAME = TopicName()
_Change = ev.CreateTopic | ev.DeleteTopic | ev.AlterConfig


@dataclass(slots=True)
class _Write:
    """A client's write. `completion` is None while it is open."""

    invocation: _Change
    completion: _Change | None = None

    @property
    def success(self) -> _Change | None:
        """The successful completion, if it identifies the change. Real ZooKeeper-mode brokers omit the topic id."""
        done = self.completion
        is_identified = done is not None and done.type == OK and (isinstance(done, ev.AlterConfig) or done.topic_id)
        return done if is_identified else None

    @property
    def is_unknown(self) -> bool:
        """Whether the write is indeterminate."""
        return self.completion is None or self.completion.type == INFO


class _Record(NamedTuple):
    """A committed record that may come from a client's write.

    details: (topic id,) or (setting, value).
    committed: the event that first showed it as committed.
    """

    f: str
    key: str
    details: tuple[str, ...]
    committed: Event

    @property
    def description(self) -> str:
        return f"{self.f} of {self.key} ({', '.join(self.details)})"


class ClientMetadata(SearchingChecker):
    """Checks, at the end of the history, that the clients' metadata writes are linearizable."""

    name = "client-metadata"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (LINEARIZABLE,)
    due = MappingProxyType({LINEARIZABLE: ev.CreateTopic})
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._open: dict[int, _Write] = {}
        #: (f, key) -> the writes
        self._writes: dict[tuple[str, str], list[_Write]] = {}
        self._records: list[_Record] = []
        self._names: dict[str, str] = {}
        self._last: Event | None = None
        self._with_zookeeper = header.mode in ("zk", "migration")

    def is_due(self, event: Event) -> bool:
        return event.type == OK and bool(self.state.metadata.created)

    @handles()
    def _on_write(self, event: _Change) -> None:
        self._last = event
        if event.type == INVOKE:
            write = self._open[event.process] = _Write(event)
            self._writes.setdefault((event.f, event.key), []).append(write)
        elif event.process in self._open:
            self._open.pop(event.process).completion = event

    @handles()
    def _applied(self, event: ev.MetadataApplied) -> None:
        self._last = event
        # (topic, setting, value) of the records that a creation writes. A later change to that value writes none.
        initial: set[tuple[str, ...]] = set()
        for _, kind, fields in self.state.metadata.new_records:
            if kind == "TopicRecord":
                initial |= self._initial_settings(fields["name"])
                self._names[fields["topic_id"]] = fields["name"]
                self._records.append(_Record("create-topic", fields["name"], (fields["topic_id"],), event))
            elif kind == "RemoveTopicRecord":
                name = self._names.get(fields["topic_id"], "")
                self._records.append(_Record("delete-topic", name, (fields["topic_id"],), event))
            elif kind == "ConfigRecord" and fields["resource_type"] == "topic":
                details = (fields["name"], str(fields["value"]))
                if (fields["resource_name"], *details) not in initial:
                    self._records.append(_Record("alter-config", fields["resource_name"], details, event))

    def _initial_settings(self, topic: str) -> set[tuple[str, ...]]:
        return {
            (topic, name, str(value))
            for write in self._writes.get(("create-topic", topic), ())
            if isinstance(write.invocation, ev.CreateTopic)
            for name, value in (write.invocation.configs or {}).items()
        }

    def finish(self) -> Result:
        """Match the records with the clients' writes. Check their order, and the creations and deletions by name."""
        if self._last is None or not self.is_applicable:
            return super().finish()
        self._note_indeterminate(self._check_log(self._records, self._last))
        return super().finish()

    def _check_log(self, records: list[_Record], end: Event) -> int:
        """Check the records of one log. Return how many of them come from indeterminate writes."""
        appends: list[Operation] = []
        names: dict[str, list[Operation]] = {}
        resolved = 0
        created_us: dict[str, int] = {}
        for record in records:
            found = self._interval(record)
            topic_id = record.details[0]
            if found is None:
                if record.f == "delete-topic" and topic_id in created_us:
                    # No client's request matches, but the name is free from now on.
                    names[record.key].append(
                        Operation(created_us[topic_id], record.committed.time_us, "delete", topic_id)
                    )
                continue
            call, ret, was_resolved = found
            if was_resolved:
                resolved += 1
            appends.append(
                Operation(call.time_us, ret.time_us, "append", record.description, len(appends), call.process)
            )
            if record.f == "delete-topic" and topic_id in self._names and topic_id not in created_us:
                # No client has created the topic, so a broker has.
                names.setdefault(record.key, []).append(Operation(0, record.committed.time_us, "create", topic_id))
            if record.f != "alter-config":
                created_us.setdefault(topic_id, call.time_us)
                change = Operation(call.time_us, ret.time_us, record.f.partition("-")[0], topic_id, None, call.process)
                names.setdefault(record.key, []).append(change)
        if not self._with_zookeeper:
            self._check_unrecorded(appends, names)
        self._check(appends, names, end)
        return resolved

    def _check_unrecorded(self, appends: list[Operation], names: dict[str, list[Operation]]) -> None:
        """Report each acknowledged creation that the log has passed over. Add the other unrecorded ones to `names`."""
        latest = max(appends, key=lambda append: append.call, default=None)
        for write in chain.from_iterable(self._writes.values()):
            call, done = write.invocation, write.success
            if not isinstance(done, ev.CreateTopic) or done.topic_id in self._names:
                continue
            if latest is not None and latest.call > done.time_us:
                self.compared(LINEARIZABLE)
                message = (
                    f"At {seconds(done.time_us)} the creation of {done.key} ({done.topic_id}) was acknowledged. The "
                    f"committed metadata lacks it, but has the later {latest.argument}."
                )
                self.report(LINEARIZABLE, message, done, (call.index,))
            elif all(write.invocation.index > done.index for write in self._writes.get(("delete-topic", done.key), ())):
                creation = Operation(call.time_us, done.time_us, "create", done.topic_id, None, call.process)
                names.setdefault(done.key, []).append(creation)

    def _successful_authors(self, record: _Record, writes: list[_Write]) -> list[_Write]:
        """Return the acknowledged writes that can have produced a metadata record.

        The list is empty if the record may have another origin, such as an unanswered write or a delayed attempt. An
        acknowledgement then does not show when the record was written.
        """
        succeeded = [write for write in writes if write.success is not None]
        if record.f == "delete-topic" and self._with_zookeeper:
            succeeded = succeeded[:1]
        if record.f == "alter-config" and any(
            write.success is None and write.invocation.index < record.committed.index for write in writes
        ):
            return []  # an indeterminate write may have set the same value again
        if record.f == "alter-config" and self._with_zookeeper and self._may_come_with_topic(record):
            return []
        if len(succeeded) > 1 and not any(_may_be(write, record) for write in writes):
            return []  # the first attempt of any of these writes may have caused it
        if any(_may_be_late_attempt(write, record) for write in succeeded):
            return []
        return succeeded

    def _may_come_with_topic(self, record: _Record) -> bool:
        """Whether the record of a setting may come from the creation or the deletion of its topic.

        In ZooKeeper, a topic's creation writes its settings in a step of its own, and its deletion removes them.
        """
        if record.details[1] != str(None):
            return (record.key, *record.details) in self._initial_settings(record.key)
        changes = (write for f in ("create-topic", "delete-topic") for write in self._writes.get((f, record.key), ()))
        return sum(write.invocation.index < record.committed.index for write in changes) > 1

    def _interval(self, record: _Record) -> tuple[Event, Event, bool] | None:
        """Return the two events between which the record was written, and whether its write is indeterminate."""
        known = self._writes.get((record.f, record.key), ())
        writes = [write for write in known if _may_be(write, record)] or [
            write for write in known if _may_be_first_copy(write, record) or _may_be_late_attempt(write, record)
        ]
        succeeded = self._successful_authors(record, writes)
        if len(succeeded) == 1 and succeeded[0].success is not None:
            return succeeded[0].invocation, succeeded[0].success, False
        # A record that matches no write comes from an operator, or from a new ZooKeeper-mode controller that finishes a
        # deletion by name after the topic was recreated.
        begun = [write for write in writes if write.invocation.index < record.committed.index]
        if succeeded or not begun:
            return None
        return begun[0].invocation, record.committed, True

    def _check(self, appends: list[Operation], names: dict[str, list[Operation]], end: Event) -> None:
        self.compared(LINEARIZABLE, len(appends))
        if failed := self.search(LINEARIZABLE, "the metadata log", appends, _LOG):
            self._report(failed, "the order in which they were committed", end)
        for name, operations in names.items():
            if failed := self.search(LINEARIZABLE, f"the topic {name}", operations, _NAME):
                self._report(failed, f"one topic named {name} at a time", end)

    def _report(self, failed: FailedSearch, what: str, end: Event) -> None:
        counterexample = failed.counterexample
        operation = counterexample.operation
        description = operation.argument if operation.f == "append" else f"{operation.f} of {operation.argument}"
        events = [
            event
            for writes in self._writes.values()
            for write in writes
            for event in (write.invocation, write.completion)
            if event is not None
            and write.invocation.time_us == operation.call
            and write.invocation.process == operation.process
        ]
        reasons = "; ".join(counterexample.reasons) or "no order of the writes allows it"
        reason = self.report(
            LINEARIZABLE,
            f"The clients' metadata writes are not consistent with {what}. The operation {description} "
            f"by process {operation.process} cannot be linearized: {reasons}",
            end,
            [event.index for event in events],
            key=events[-1].key if events else None,
            decisive=max(events, default=None),
        )
        if reason is None:
            self.keep_violation(LINEARIZABLE, failed)

    def _note_indeterminate(self, resolved: int) -> None:
        unknown = sum(write.is_unknown for writes in self._writes.values() for write in writes)
        if unknown:
            self.notes.append(
                f"the cluster's metadata log has {count(resolved, 'record')} from "
                f"{count(unknown, 'indeterminate write')}"
            )


def _may_be(write: _Write, record: _Record) -> bool:
    """Whether the record may come from that write."""
    if write.completion is not None and write.completion.type == FAIL:
        return False
    if isinstance(write.invocation, ev.AlterConfig):
        return (write.invocation.name, str(write.invocation.value_)) == record.details
    if isinstance(write.success, ev.TopicChange):
        return write.success.topic_id == record.details[0]
    return write.invocation.index < record.committed.index


def _may_be_late_attempt(write: _Write, record: _Record) -> bool:
    """Whether the record may come from an earlier attempt of this write, which took effect after its retry.

    The client gave that attempt up, but the broker that had received it could still carry it out.
    """
    success = write.success
    if success is None or not success.may_act_later or record.committed.index < success.index:
        return False
    return _may_be(write, record) if isinstance(success, ev.AlterConfig) else success.topic_id != record.details[0]


def _may_be_first_copy(write: _Write, record: _Record) -> bool:
    """Whether the record may come from the first attempt of a write whose retry affected another topic id."""
    success = write.success
    return (
        record.f != "alter-config"
        and success is not None
        and write.invocation.index < record.committed.index < success.index
    )
