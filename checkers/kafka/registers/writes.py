"""Checks that the committed changes of each metadata entry are a linearization of the requests.

*MetadataWritesLinearizable.* The entries are topics, assignments, settings of every scope, quotas, credentials, ACLs,
voters and registrations. Example: the deletion of an ACL is acknowledged, and the controller later writes it again.

*MetadataWritesLinearizable.* Each attempt of a request explains at most one change of an entry. An unanswered attempt
can take effect at any later time. A broker adds an attempt when it forwards a request again, or misses ZooKeeper's
response. There is a violation only if no assignment of changes to attempts exists when the run has ended.

*MetadataWritesLinearizable.* These duties need no request: creating internal topics as configured,
completing a reassignment,
removing a deleted topic's settings, registering brokers, writing the initial voters, and a migration's handover or
rollback. In ZooKeeper, a registration also ends with its session, and an unfinished deletion can remove the next topic
of that name.

*MetadataWritesLinearizable.* In ZooKeeper mode, the replication factor of an added partition is not checked if no older
partition of its topic ever has a state. That is counted as a skipped check.

*MetadataWritesLinearizable.* If the quorum forgets committed metadata, its old and its new log are checked separately.

*AcknowledgedMetadataWrite.* A write that changes nothing needs no record. It may rest on an old value only if the
controller that answered had been replaced, or if the ZooKeeper server that was read had not applied the newer one.

*AcknowledgedMetadataWrite.* In ZooKeeper mode, the new partitions of a topic are not required if its name was deleted
before the response. The broker may then have waited for the leaders of another topic of that name.

*DeletionRequested.* Example: `delete-acl` of one ACL also removes the resource's other ACL.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from functools import partial
from operator import attrgetter
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.registers.attempts import Attempts, Request, RequestPaths
from fencepost.checkers.kafka.registers.committed import Kind, RegisterKey, Registers, Version
from fencepost.checkers.kafka.registers.defaults import configured_counts, replication_factors
from fencepost.checkers.kafka.registers.duties import Duties
from fencepost.checkers.kafka.registers.effects import ChangeRequest, Effect, Effects
from fencepost.checkers.kafka.registers.model import EntryModel, EntryVersion, Write
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED, LINEARIZABLE, REQUESTED
from fencepost.checkers.kafka.searching_checker import LOG_PROCESS, SearchingChecker
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.policy.causes import NOT_OBSERVED, Reason
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: Each finding needs a search of its own.
_REPORTS_PER_ENTRY = 3
_Record = tuple[int, str, ev.RecordFields]


class MetadataEntries(SearchingChecker):
    """Checks each entry with one search, at the end of the history."""

    name = "metadata-entries"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (LINEARIZABLE, ACKNOWLEDGED, REQUESTED)
    due = MappingProxyType({ACKNOWLEDGED: ev.SettingChange | ev.AclChange | ev.CreateTopic})
    needs = frozenset({ev.MetadataApplied.F})
    has_index_moments = True

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._paths = RequestPaths(header, state.timeline)
        self._begin_log()
        #: By their process, and by the index of their invocation.
        self._open: dict[int, Request] = {}
        self._requests: dict[int, Request] = {}

    def _begin_log(self) -> None:
        self._registers = Registers()
        self._duties = Duties(self.state, self._registers)
        self._voters_offset = -1
        self._was_migrated = False

    @handles()
    def _on_request(self, event: ChangeRequest) -> None:
        if event.type == INVOKE:
            self._open[event.process] = self._requests[event.index] = Request(event)
        elif event.process in self._open:
            self._open.pop(event.process).completion = event

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if records := self.state.metadata.new_records:
            self._commit(event, records)

    @handles()
    def _on_voters(self, event: ev.RaftVotersCommitted) -> None:
        if event.offset > self._voters_offset:
            self._voters_offset = event.offset
            self._commit(event, [(event.offset, "VotersRecord", {"voters": event.voters})])

    def _commit(self, event: Event, records: Sequence[_Record]) -> None:
        on_zookeeper = event.node in self.header.zookeepers
        # `MetadataArrivesWhole` and `RolledBackWhole` compare the two sides at a handover and at a rollback.
        is_handover = self._was_migrated != self.state.metadata.is_migrated
        self._was_migrated = self.state.metadata.is_migrated
        for record in records:
            for entry, version in self._registers.apply(event, *record, on_zookeeper):
                # The handover's comparison cannot see a partition that had no state in ZooKeeper yet.
                is_copied = is_handover and not (
                    entry.kind == Kind.ASSIGNMENT and version.number == 1 and not on_zookeeper
                )
                version.duty = "migration" if is_copied else self._duties.of(entry, version, on_zookeeper)

    def finish(self) -> Result:
        if self.is_applicable:
            for period in self._logs():
                self._check_log(period)
        return super().finish()

    def _logs(self) -> Iterator[range]:
        """Load each branch of the metadata log, and yield the indexes of the events during which it was current."""
        if not self.state.branches.has_forked:
            yield range(NOW)
            return
        branches = self.state.branches.all()
        start = 0
        for branch, successor in zip(branches, [*branches[1:], []], strict=True):
            self._begin_log()
            for event in branch:
                self._commit(event, event.records)
            for voters in self.state.timeline.all(ev.RaftVotersCommitted):
                self._on_voters(voters)
            end = next((event.index for event in successor if event.index > branch[-1].index), NOW)
            yield range(start, end)
            start = end

    # --- the operations of each entry -------------------------------------------------------------------------------

    def _check_log(self, period: range) -> None:
        # Earlier releases have not recorded all arguments of an application's requests.
        defaults = configured_counts(self.state.timeline, "num.partitions") if self._paths.has_answers else []
        effects = Effects(
            self._registers, self._paths.is_on_zookeeper, defaults, partial(replication_factors, self.state.timeline)
        )
        writes: dict[RegisterKey, list[Operation]] = {entry: [] for entry in self._registers}
        for request in self._requests.values():
            if request.success:
                for effect in effects.of(request.invocation, request.success):
                    operations = writes.setdefault(effect.entry, [])
                    if request.end in period and not effect.is_deferred:
                        operations.append(self._acknowledged(request, effect))
                    else:
                        operations += self._optional(request, effect, Attempts(1, request.end))
            attempts = self._paths.unacknowledged(request)
            if attempts.number != 0 or (request.success and self.header.zookeepers):
                for effect in effects.of(request.invocation, None):
                    writes.setdefault(effect.entry, []).extend(self._optional(request, effect, attempts))
        for entry, operations in writes.items():
            self._check_entry(entry, operations)
            if any(
                isinstance(self._requests[operation.call].invocation, ev.CreatePartitions) for operation in operations
            ):
                for version in self._registers.versions(entry)[1:2]:
                    if effects.lacks_older_partitions(entry, version):
                        self.withdraw(LINEARIZABLE, NOT_OBSERVED)

    def _between(self, entry: RegisterKey, start: int, end: int) -> list[Version]:
        """Return the version that was current before the event `start`, and those committed until the event `end`."""
        versions = self._registers.versions(entry)
        first, last = (bisect_left(versions, index, key=attrgetter("index")) for index in (start, end))
        return versions[first - 1 : last]

    def _acknowledged(self, request: Request, effect: Effect) -> Operation:
        invocation = request.invocation
        meanwhile = self._between(effect.entry, invocation.index, request.end)
        creates = list(filter(effect.creates, meanwhile[1:]))
        accepts = list(filter(effect.accepts, meanwhile)) if effect.accepts else []
        if effect.accepts and not accepts:
            known = self._between(effect.entry, self._paths.known_until(request), invocation.index)
            accepts = meanwhile if any(map(effect.accepts, known)) else []
        write = Write(effect.value, _numbers(creates), _numbers(accepts))
        return Operation(invocation.index, request.end, invocation.f, write, None, invocation.process)

    def _optional(self, request: Request, effect: Effect, attempts: Attempts) -> list[Operation]:
        """Return an indeterminate operation for each attempt that can have changed the entry."""
        invocation = request.invocation
        until = NOW if effect.is_deferred and attempts.number != 0 else attempts.until
        fitting = list(filter(effect.creates, self._between(effect.entry, invocation.index, until)[1:]))
        creates = [version for version in fitting if self._paths.may_have_created(request, effect.entry, version)]
        number = len(creates)
        if attempts.number is not None and attempts.number < number:
            number = min(number, attempts.number + self._paths.rewrites(creates[:-1]))
        if number and until == NOW and len(creates) == len(fitting):
            # The search never needs to tell equal operations apart. It keeps each after its invocation anyway.
            creates = list(filter(effect.creates, self._registers.versions(effect.entry)[1:]))
        write = Write(effect.value, _numbers(creates))
        return [Operation(invocation.index, None, invocation.f, write, None, invocation.process)] * number

    # --- the search -------------------------------------------------------------------------------------------------

    def _check_entry(self, entry: RegisterKey, writes: list[Operation]) -> None:
        versions = self._registers.versions(entry)
        requested = [version for version in versions[1:] if version.duty is None]
        if not writes and not requested:
            return
        if entry.kind == Kind.VOTER and not self._paths.has_answers:
            self.skip(ACKNOWLEDGED, NOT_OBSERVED)  # An earlier release has not recorded the committed voters.
            return
        self.compared(ACKNOWLEDGED, sum(not write.crashed for write in writes))
        for version in requested:
            if self._is_recorded(entry, version):
                self.compared(_rule_of(entry, version))
            else:
                self.skip(_rule_of(entry, version), NOT_OBSERVED)
                version.duty = "request not recorded"
        self._search_entry(entry, versions, writes)

    def _is_recorded(self, entry: RegisterKey, version: Version) -> bool:
        """Whether the history has the requests for such a change. Earlier releases left out some of an application."""
        if self._paths.has_answers or self.header.application is None:
            return True
        if entry.kind == Kind.ACL:
            return version.value is None
        return entry.kind != Kind.ASSIGNMENT and not entry.resource.startswith(("broker:", "group:"))

    def _search_entry(self, entry: RegisterKey, versions: list[Version], writes: list[Operation]) -> None:
        """Report each operation that fits no order, and go on without it, so that it cannot hide a later one."""
        violations = 0
        while violations < _REPORTS_PER_ENTRY:
            states = tuple(EntryVersion(version.number, _words(version.value), version.duty) for version in versions)
            commits = [
                Operation(version.index, version.index, "commit", states[version.number], None, LOG_PROCESS)
                for version in versions[1:]
            ]
            failed = self.search(LINEARIZABLE, str(entry), [*writes, *commits], EntryModel(states))
            if failed is None:
                return
            culprit = failed.counterexample.operation
            if isinstance(culprit.argument, EntryVersion):
                reached = max(state.number for state in failed.counterexample.states)
                unexplained = [
                    version for version in versions[1:] if version.index <= culprit.call and version.duty is None
                ]
                # One batch can have several versions.
                version = next(
                    (
                        operation
                        for operation in unexplained
                        if operation.index == culprit.call and operation.number > reached
                    ),
                    unexplained[-1],
                )
                reason, version.duty = self._report_change(entry, version, writes), "not requested"
            else:
                reason = self._report_write(entry, self._requests[culprit.call], culprit.argument)
                writes.remove(culprit)
            if reason is None:
                if not violations:
                    self.keep_violation(LINEARIZABLE, failed)
                violations += 1

    def _report_change(self, entry: RegisterKey, version: Version, writes: list[Operation]) -> Reason | None:
        event, previous = version.event, self._registers.versions(entry)[version.number - 1]
        assert event is not None
        has_rival = any(version.number in write.argument.creates and write.call < event.index for write in writes)
        why = "each request for that had already made another change" if has_rival else "no open request asked for that"
        return self.report(
            _rule_of(entry, version),
            f"At {seconds(event.time_us)} a committed record changed {entry} from {_words(version.before)} to "
            f"{_words(version.value)}, but {why}",
            event,
            key=self._registers.topic_of(entry) or entry.resource or None,
            against=previous.event,
            is_on_one_branch=self.state.branches.has_forked and entry.kind != Kind.VOTER,
            details=Details(metadata_offsets=(version.offset,)),
        )

    def _report_write(self, entry: RegisterKey, request: Request, write: Write) -> Reason | None:
        event, (current,) = request.completion, self._between(entry, request.end, request.end)
        assert event is not None
        value, wanted = _words(current.value), _words(write.value)
        return self.report(
            ACKNOWLEDGED,
            f"At {seconds(event.time_us)} process {event.process}'s {event.f} of {event.key} was acknowledged, but no "
            f"committed record makes that change: {entry} is "
            + (f"already {value}" if value == wanted else f"{value} instead of {wanted}"),
            event,
            (request.invocation.index,),
            against=current.event,
        )


def _rule_of(entry: RegisterKey, version: Version) -> Rule:
    return REQUESTED if version.value is None and entry.kind in (Kind.SETTING, Kind.ACL) else LINEARIZABLE


def _numbers(versions: Sequence[Version]) -> frozenset[int]:
    return frozenset(version.number for version in versions)


def _words(value: object) -> str:
    return "absent" if value is None else str(value)
