"""Collects what the driver of a client library has printed, beside the requests that the cluster got from it.

A driver prints a line for each call, result, record and error, and each line is a `Driver...` event. `Reports` pairs
calls with their results, and keeps the first line that breaks the drivers' protocol, such as a result without a call.

The checks of the three roles then compare these lines with `wire`, which is what really happened.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.client_library.facts import PARTITIONS, PRODUCED, ClientFacts
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.checkers.kafka.guarantees.traffic import Partition, Send, Stored
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import (
    OBSERVATIONS,
    AppAssignment,
    AppCommit,
    AppFetchOffsets,
    AppJoin,
    AppRequest,
    DriverAlive,
    DriverBegin,
    DriverCall,
    DriverCommit,
    DriverEnd,
    DriverError,
    DriverExit,
    DriverLine,
    DriverNonsense,
    DriverRebalance,
    DriverRecord,
    DriverReturn,
    DriverSend,
    DriverSendResult,
    DriverStart,
    NodeStopped,
)

_OWN_LINES = {
    DriverRole.PRODUCER: (DriverSend, DriverSendResult),
    DriverRole.CONSUMER: (DriverRecord, DriverCommit),
    DriverRole.PIPELINE: (DriverBegin, DriverEnd),
}

#: The hashes of a record's key and value.
Identity = tuple[str | None, str | None]


@dataclass(slots=True)
class LibraryComparison:
    """The result of checking a library's producer, consumer or transactional pipeline.

    compared: for each rule, how many reports could have broken it.
    """

    findings: list[tuple[Rule, Damage]] = field(default_factory=list)
    compared: Counter[Rule] = field(default_factory=Counter)
    gaps: list[str] = field(default_factory=list)

    def add_if_on_time(self, reports: Reports, rule: Rule, damage: Damage) -> None:
        """Add a finding that depends on timing. If the machine was too slow, it gives only UNKNOWN."""
        if why := reports.wire.app_header.environment_gap:
            self.gaps.append(f"{damage.what[0].lower()}{damage.what[1:]}, but {why}")
        else:
            self.findings.append((rule, damage))


@dataclass(slots=True, eq=False)
class LibraryCall:
    """A call of the library or a send.

    end: its result, or the end of its process.
    """

    begin: DriverCall | DriverSend
    end: Event | None = None


class DriverTransaction(NamedTuple):
    begin: DriverBegin
    end: DriverEnd | None = None


@dataclass(slots=True)
class Instance:
    """One instance of the driver, through all its processes.

    calls: its calls of the library, including sends, in order.
    reading: the events that determine its consumer's position, in order: process starts, assignments, OffsetFetch
        responses, returned records and commits.
    joins: the requests to join its group, and their completions.
    alive_us: when it has shown that it is alive.
    errors: those that its library has reported.
    internal_error: the first programming error inside its library.
    nonsense: a description of its first output line that breaks the drivers' protocol.
    crash: its first unexpected exit, and the names of the library calls that had not returned then.
    """

    role: DriverRole
    calls: list[LibraryCall] = field(default_factory=list)
    reading: list[DriverLine | AppRequest] = field(default_factory=list)
    joins: list[AppJoin] = field(default_factory=list)
    alive_us: list[int] = field(default_factory=list)
    errors: list[DriverError | DriverReturn | DriverSendResult] = field(default_factory=list)
    internal_error: DriverError | None = None
    nonsense: str | None = None
    crash: tuple[DriverExit, list[str]] | None = None
    has_requests: bool = False
    #: A pipeline has announced its exit with a fatal error.
    may_exit: bool = False
    #: By (True, the record's key) for a send, and by (False, the method) for another call.
    open_calls: dict[tuple[bool, str], list[LibraryCall]] = field(default_factory=lambda: defaultdict(list))

    def end_process(self, event: Event) -> None:
        for calls in self.open_calls.values():
            for call in calls:
                call.end = event
        self.open_calls.clear()


class Reports:
    """Collects what a driver has reported, beside what its library has really sent.

    wire: what the cluster saw: the library's requests, and the final logs.
    sends, transactions: what the driver has reported of each, by the record's key or the transaction's name.
    advances: partition -> (next offset, time) for each time that a consumer returned a higher offset than any before.
    """

    CONSUMES = frozenset(f for f, kind in OBSERVATIONS.items() if issubclass(kind, DriverLine)).union(
        ApplicationReader.consumes or ()
    )

    def __init__(self, header: Header, state: SharedState) -> None:
        self.wire = ApplicationReader(header, state)
        self.facts = ClientFacts.of(header)
        self.instances = [Instance(DriverRole(role)) for role in self.facts.roles]
        self.sends: dict[str, LibraryCall] = {}
        self.transactions: dict[str, DriverTransaction] = {}
        self.advances: dict[str, list[tuple[int, int]]] = defaultdict(list)

    def of_role(self, role: DriverRole) -> list[Instance]:
        return [instance for instance in self.instances if instance.role is role]

    def partition(self, key: str) -> Partition:
        """Return a partition as the requests and the final log show it."""
        return self.wire.partitions.get(key) or Partition(key)

    def identities(self, send: Send) -> list[Identity]:
        """Return the hashed (key, value) of each record in a produced batch; none if it could not be read."""
        contents = self.wire.contents.get(send)
        return [] if contents is None else list(zip(contents.ids, contents.values, strict=True))

    def committed(self, key: str) -> Iterator[tuple[Stored, Identity]]:
        """Yield the committed records of a partition's final log."""
        log = self.partition(key).log
        if log is None:
            return
        for offset, _, send in log.batches:
            assert send is not None
            for position, identity in enumerate(self.identities(send)):
                yield Stored(offset + position, send, position), identity

    def attempts(self, key: str, identity: Identity) -> list[int]:
        """Return the events of the Produce requests that had this record."""
        sends = (send for send in self.partition(key).sends if identity in self.identities(send))
        return [index for send in sends for index in send.events]

    def take(self, event: Event) -> None:
        if isinstance(event, DriverLine):
            instance = self.instances[event.instance]
            why = self._why_misplaced(event, instance) or self._on_line(event, instance)
            if not instance.nonsense:
                instance.nonsense = why and f"at {seconds(event.time_us)} {why}"
            return
        self.wire.feed(event)
        if isinstance(event, NodeStopped) and event.node in self.wire.app_header.hosts:
            self.instances[self.wire.app_header.hosts.index(event.node)].end_process(event)
        elif isinstance(event, AppRequest) and self.wire.is_own(event):
            self.instances[event.instance].has_requests = True
            if isinstance(event, AppJoin):
                self.instances[event.instance].joins.append(event)
            if event.type == OK and isinstance(event, AppAssignment | AppFetchOffsets | AppCommit):
                self.instances[event.instance].reading.append(event)

    def _why_misplaced(self, line: DriverLine, instance: Instance) -> str | None:
        for role, kinds in _OWN_LINES.items():
            if role is not instance.role and isinstance(line, kinds):
                return f"it printed a line that only a {role} has"
        return None

    def _on_line(self, line: DriverLine, instance: Instance) -> str | None:
        """Record one line of a driver's output. Return how it breaks the drivers' protocol, if it does."""
        if isinstance(line, DriverError | DriverReturn | DriverSendResult) and line.message is not None:
            instance.errors.append(line)
        match line:
            case DriverNonsense():
                return line.message
            case DriverAlive():
                instance.alive_us.append(line.time_us)
            case DriverStart():
                instance.end_process(line)
                instance.may_exit = False
                instance.reading.append(line)
                instance.alive_us.append(line.time_us)
            case DriverExit():
                methods = [name for is_send, name in instance.open_calls if not is_send]
                if instance.crash is None and not instance.may_exit:
                    instance.crash = line, methods
                instance.end_process(line)
                instance.may_exit = False
            case DriverError(is_internal=True):
                instance.internal_error = instance.internal_error or line
            case DriverError():
                instance.may_exit |= line.is_fatal and instance.role is DriverRole.PIPELINE
            case DriverCall() | DriverSend():
                return self._begin_call(line, instance)
            case DriverReturn() | DriverSendResult():
                return self._end_call(line, instance)
            case DriverRecord():
                instance.reading.append(line)
                if not (advances := self.advances[line.key]) or advances[-1][0] <= line.offset:
                    advances.append((line.offset + 1, line.time_us))
            case DriverRebalance() | DriverCommit():
                instance.reading.append(line)
            case DriverBegin() | DriverEnd():
                return self._on_transaction(line)
        return None

    def _begin_call(self, line: DriverCall | DriverSend, instance: Instance) -> str | None:
        call = LibraryCall(line)
        if isinstance(line, DriverSend):
            if not 0 <= line.partition < PARTITIONS:
                return f"it sent a record to partition {line.partition}, which {PRODUCED} does not have"
            if self.sends.setdefault(line.record, call) is not call:
                return f"it sent the key {line.record} a second time"
        instance.calls.append(call)
        instance.open_calls[_name_of(line)].append(call)
        return None

    def _end_call(self, line: DriverReturn | DriverSendResult, instance: Instance) -> str | None:
        name = _name_of(line)
        if calls := instance.open_calls.get(name):
            calls.pop().end = line
            if not calls:
                del instance.open_calls[name]
            return None
        # A fault may have stopped the host while the last lines were still in the pipe.
        late = next((call for call in reversed(instance.calls) if _name_of(call.begin) == name), None)
        if late is not None and isinstance(late.end, NodeStopped):
            late.end = line
            return None
        return f"it reported the result of {name[1]}, which it had not begun or had reported before"

    def _on_transaction(self, line: DriverBegin | DriverEnd) -> str | None:
        known = self.transactions.get(line.transaction)
        if isinstance(line, DriverBegin) and known is None:
            self.transactions[line.transaction] = DriverTransaction(line)
        elif isinstance(line, DriverEnd) and known is not None and known.end is None:
            self.transactions[line.transaction] = DriverTransaction(known.begin, line)
        else:
            return f"it did not begin the transaction {line.transaction} once and then end it once"
        return None


def _name_of(line: DriverCall | DriverReturn | DriverSend | DriverSendResult) -> tuple[bool, str]:
    return (True, line.record) if isinstance(line, DriverSend | DriverSendResult) else (False, line.method)
