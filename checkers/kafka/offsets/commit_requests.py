"""Compares a coordinator's commits and expiries with the requests that it got.

In a coordinator's events, `key` is the group, `partition` is its partition of __consumer_offsets, and `of` is the
partition whose offset has expired. `state.exchanges` has the requests: those still `waiting`, the one being handled at
an event, and the one that was just `answered`.

*CommitAppendedAsSent.* Example: a coordinator drops the member id of a transaction's commit, and so accepts it from a
member that it has removed. A commit of which some offsets were refused is counted as not checked.

*OffsetKeptForRetention.* The retention counts from the commit, or from when a classic group became empty. A commit may
have its own. Example: a new coordinator forgets when the group became empty, and counts from its last commit.
"""

from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.offsets.commits import entry_at
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

AS_SENT = Rule(
    "CommitAppendedAsSent",
    "A coordinator acknowledges a commit only after it has appended those offsets, for that member and generation.",
    "KIP-447",
    layer=Layer.COORDINATORS,
)
RETAINED = Rule(
    "OffsetKeptForRetention",
    "An offset expires only after its whole retention.",
    source="KIP-211",
    layer=Layer.COORDINATORS,
)


class _Commit(NamedTuple):
    """An accepted offset and its record.

    retention_us: the one that its request had, if any.
    """

    event: ev.OffsetsAccepted
    entry: LogEntry | None
    retention_us: int | None


class CommitRequests(ExchangeChecker):
    """Checks that a coordinator stores offsets as they were sent, and keeps them for their retention.

    Takes constant time for each commit.
    """

    name = "commit-requests"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (AS_SENT, RETAINED)
    due = MappingProxyType({AS_SENT: ev.CommitOffsets | ev.AppCommit, RETAINED: ev.OffsetExpired})
    needs = frozenset({ev.GroupRequest.F, ev.OffsetCommitAccepted.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The indexes of the open requests that were appended.
        self._appended: set[int] = set()
        #: (group, partition) -> its commits
        self._commits: dict[tuple[str, str | None], list[_Commit]] = {}
        #: (coordinator, group) -> the earliest event with which it can have become empty; None while it has members
        self._emptied: dict[tuple[int, str], ev.Observation | None] = {}

    def is_due(self, event: Event) -> bool:
        if isinstance(event, ev.CommitOffsets):
            return event.type == OK and event.record_offset >= 0
        if isinstance(event, ev.AppAcknowledge):
            return False
        if isinstance(event, ev.AppCommit):
            return event.type == OK and bool(event.offsets) and not event.transactional_id
        return True

    # --- commits --------------------------------------------------------------------------------------------------

    @handles()
    def _on_accepted(self, event: ev.OffsetsAccepted) -> None:
        for one in self.state.exchanges.waiting(ev.GroupRequest, event.node, event.key):
            if (one.member, one.generation, one.offsets) == (event.member, event.generation, event.offsets):
                self._appended.add(one.index)
        request = self.state.exchanges.handled_at(ev.GroupRequest, event)
        retention_us = None if request is None else request.retention_us
        for partition, offset in (event.record_offsets or {}).items():
            entry = entry_at(self.state.ledger.named.get(event.partition), event.node, offset)
            self._commits.setdefault((event.key, partition), []).append(_Commit(event, entry, retention_us))

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        if request.offsets or response.partial:
            self.compared(AS_SENT)
        if response.partial:
            self.withdraw(AS_SENT, NOT_OBSERVED)
        elif request.offsets and response.error is None and request.index not in self._appended:
            did = (
                f"acknowledged the commit of {dict(request.offsets)} by {request.member or 'no member'} in generation "
                f"{request.generation}, but had appended no such commit"
            )
            self.report_coordinator(AS_SENT, did, response, request)

    # --- expiry ---------------------------------------------------------------------------------------------------

    @handles()
    def _on_members(self, event: ev.GroupGeneration | ev.ConsumerGroupChanged | ev.GroupMemberRemoved) -> None:
        if not isinstance(event, ev.GroupMemberRemoved):
            self._emptied[event.node, event.key] = None
        elif event.why != "replaced":
            self._emptied[event.node, event.key] = event

    @handles()
    def _on_loading(self, event: ev.CoordinatorLoading) -> None:
        self._emptied = {place: since for place, since in self._emptied.items() if place[0] != event.node}

    @handles()
    def _on_load(self, report: ev.DerivedState) -> None:
        """Note since when each group that a coordinator has loaded is empty.

        The generation of an empty group follows the one in which its last member was removed.
        """
        for group, (generation, members) in loaded_groups(report).items():
            removals = self.state.timeline.all(ev.GroupMemberRemoved, key=group)
            last = next((removal for removal in removals if removal.generation in (generation - 1, generation)), None)
            if members or last is not None:
                self._emptied[report.node, group] = None if members else last

    @handles()
    def _check_expiry(self, event: ev.OffsetExpired) -> None:
        """Check that an offset did not expire before its retention was over.

        The retention counts from the last non-transactional commit in the coordinator's log, or from a later
        transactional one, which may or may not have been aborted. The expiry passes if any of these was old enough.
        """
        log = self.state.ledger.named[event.partition].replica(event.node)
        possible: list[_Commit] = []
        for commit in reversed(self._commits.get((event.key, event.of), ())):
            if commit.entry is not None and log.holds(commit.entry):
                possible.append(commit)
                if isinstance(commit.event, ev.OffsetCommitAccepted):
                    break
        if not possible:
            self.skip(RETAINED, NOT_OBSERVED)
            return
        self.compared(RETAINED)
        if not any(self._may_look_expired(commit, event) for commit in possible):
            commit = min(possible, key=lambda candidate: self._due(candidate, event)[0])
            due_us, since = self._due(commit, event)
            message = (
                f"At {seconds(event.time_us)} coordinator {event.node} expired the offset of group {event.key} for "
                f"{event.of}. The commit of {seconds(commit.event.time_us)} had to stay until {seconds(due_us)}"
            )
            self.report(RETAINED, message, event, (commit.event.index, since.index))

    def _may_look_expired(self, commit: _Commit, expiry: ev.OffsetExpired) -> bool:
        """Whether the retention is over, by the clocks of the coordinators that took and read the timestamp."""
        due_us, since = self._due(commit, expiry)
        if since is commit.event:
            return self.state.clocks.longest_age_us(since, expiry) >= due_us - since.time_us
        # The group became empty at some time after that removal, perhaps under another coordinator.
        return expiry.time_us + self.state.coordinators_clock_error_us(expiry.partition, since, expiry) >= due_us

    def _due(self, commit: _Commit, expiry: ev.OffsetExpired) -> tuple[int, ev.Observation]:
        """Return when a commit may expire (microseconds), and the event from which its retention counts."""
        if commit.retention_us is not None:
            return commit.event.time_us + commit.retention_us, commit.event
        # If it is not known when the group became empty, assume the earliest possible start of the retention.
        since: ev.Observation = min([commit.event, *self.state.timeline.all(ev.GroupMemberRemoved, key=expiry.key)[:1]])
        if (expiry.node, expiry.key) in self._emptied:
            since = self._emptied[expiry.node, expiry.key] or commit.event
        return since.time_us + self.header.timing["offsets_retention_us"], since
