"""Compares a coordinator's commits and expiries with the requests that it got.

In a coordinator's events, `key` is the group, `partition` is its partition of __consumer_offsets, and `of` is the
partition whose offset has expired. `state.exchanges` has the requests: those still `waiting`, the one being handled at
an event, and the one that was just `answered`.

*CommitAppendedAsSent.* Example: a coordinator drops the member id of a transaction's commit, and so accepts it from a
member that it has removed. The offsets, with their leader epochs and metadata, are those of the records in its log.
Each such record needs a request that is waiting, and that does not get a definite refusal.

*OffsetKeptForRetention.* The retention counts from the commit, or from when a classic group became empty. A commit may
have its own. Example: a new coordinator forgets when the group became empty, and counts from its last commit.
"""

from types import MappingProxyType
from typing import NamedTuple
from urllib.parse import unquote

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.exchanges import ExchangeChecker
from fencepost.checkers.kafka.offsets.commits import entry_at
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.kafka.registers.refusals import is_definite_refusal
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition
from fencepost.histories.text.durations import seconds

AS_SENT = Rule(
    "CommitAppendedAsSent",
    "A coordinator acknowledges a commit only after it has appended those offsets, for that member and generation.",
    "KIP-447",
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.EPOCH_FENCING,),
)
WITH_EPOCH = Rule(
    "OffsetKeepsLeaderEpoch",
    "A fetched offset has the leader epoch with which it was committed.",
    "KIP-320",
    layer=Layer.COORDINATORS,
)
RETAINED = Rule(
    "OffsetKeptForRetention",
    "An offset expires only after its whole retention.",
    source="KIP-211",
    layer=Layer.COORDINATORS,
)


#: Kafka stores these times in whole milliseconds.
_RESOLUTION_US = 1000
_KAFKAS_RETENTION_MINUTES = 7 * 24 * 60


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
    rules = (AS_SENT, WITH_EPOCH, RETAINED)
    tapped_rules = (AS_SENT, RETAINED)
    due = MappingProxyType({AS_SENT: ev.CommitOffsets | ev.AppCommit, RETAINED: ev.OffsetExpired})
    needs = frozenset({ev.GroupRequest.F, ev.OffsetCommitAccepted.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: Whether the history has each request. A simulation of an earlier release has not.
        self._is_complete = header.is_witnessed or header.is_tapped
        #: The index of an open request -> the appends that can be its own. That of an append -> such requests.
        self._appended: dict[int, list[ev.OffsetsAccepted]] = {}
        self._requested: dict[int, set[int]] = {}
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
        return not isinstance(event, ev.OffsetExpired) or event.of is not None

    # --- commits --------------------------------------------------------------------------------------------------

    @handles()
    def _on_accepted(self, event: ev.OffsetsAccepted) -> None:
        waiting = self.state.exchanges.waiting(ev.GroupRequest, event.node, event.key)
        requests = self._requested[event.index] = {request.index for request in waiting if _asks_for(request, event)}
        for index in sorted(requests):
            self._appended.setdefault(index, []).append(event)
        if self._is_complete and event.store == ev.KAFKA:
            self.compared(AS_SENT)
            if not requests:
                self.report_coordinator(
                    AS_SENT, f"appended {_words(event)}, but no request had asked for that", event, *waiting[-1:]
                )
        own = [request for request in waiting if request.index in requests and request.time_us <= event.decided_us]
        retention_us = own[-1].retention_us if own else None
        for partition, offset in (event.record_offsets or {}).items():
            entry = entry_at(self.state.ledger.named.get(event.partition), event.node, offset)
            self._commits.setdefault((event.key, partition), []).append(_Commit(event, entry, retention_us))
            wanted = f"{event.key}/{partition}={event.offsets[partition]}("
            if self.header.is_witnessed and not (entry and unquote(entry.record).startswith(wanted)):
                self.report_coordinator(
                    AS_SENT, f"accepted {_words(event)}, but its log has {entry or 'no such record'}", event
                )

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request: ev.GroupRequest = self.state.exchanges.answered
        if not request.offsets:
            return
        self.compared(AS_SENT)
        appends = self._appended.pop(request.index, [])
        if response.partial and not self._is_complete:
            self.withdraw(AS_SENT, NOT_OBSERVED)
            return
        refused = response.refused or ()
        granted = {name for name in request.offsets if name not in refused and split_partition(name)[0] not in refused}
        if is_definite_refusal(response):
            granted.clear()
        if response.error is None and not granted <= {name for append in appends for name in append.offsets}:
            did = f"acknowledged {_words(request)}, but had appended no such commit"
            self.report_coordinator(AS_SENT, did, response, request)
        for append in appends:
            if not granted.issuperset(append.offsets):
                self._requested[append.index].remove(request.index)
                if self._is_complete and not self._requested[append.index]:
                    self.report_coordinator(AS_SENT, f"refused {_words(append)}, but had appended it", response, append)

    @handles(OK)
    def _check_leader_epochs(self, fetch: ev.OffsetFetch) -> None:
        """Other rules report an offset that nobody has committed. Only simulated clients record the epochs."""
        if fetch.leader_epochs is None:
            return
        for name, offset in fetch.offsets.items():
            commits = [
                commit.event
                for commit in self._commits.get((fetch.key, name), ())
                if commit.event.offsets[name] == offset
            ]
            if offset < 0 or not commits:
                continue
            self.compared(WITH_EPOCH)
            epoch, stored = (
                fetch.leader_epochs.get(name, -1),
                [commit.attached.get(name, (-1,))[0] for commit in commits],
            )
            if epoch not in stored:
                message = (
                    f"At {seconds(fetch.time_us)} group {fetch.key} fetched its offset {offset} of {name} with the "
                    f"leader epoch {epoch}, but had committed it with {stored[-1]}"
                )
                self.report(WITH_EPOCH, message, fetch, against=commits[-1])

    # --- expiry ---------------------------------------------------------------------------------------------------

    @handles()
    def _on_members(self, event: ev.GroupGeneration | ev.ConsumerGroupChanged | ev.GroupMemberRemoved) -> None:
        if self.header.is_tapped and isinstance(event, ev.GroupGeneration) and not event.members:
            self._emptied.pop((event.node, event.key), None)  # It does not show when the last member was removed.
        elif not isinstance(event, ev.GroupMemberRemoved):
            self._emptied[event.node, event.key] = None
        elif not event.is_exchange:
            self._emptied[event.node, event.key] = event

    @handles()
    def _on_loading(self, event: ev.CoordinatorLoading | ev.CoordinatorUnloaded) -> None:
        if isinstance(event, ev.CoordinatorUnloaded) and not self.header.is_tapped:
            return  # Only whole Kafka does not show the beginning of the next load.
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
        if event.of is None:
            return  # A group without offsets may go at any time.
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
        due_us -= _RESOLUTION_US
        if since is commit.event:
            due_us -= commit.event.time_us - commit.event.decided_us
            return self.state.clocks.longest_age_us(since, expiry) >= due_us - since.time_us
        # The group became empty at some time after that removal, perhaps under another coordinator.
        return expiry.time_us + self.state.coordinators_clock_error_us(expiry.partition, since, expiry) >= due_us

    def _due(self, commit: _Commit, expiry: ev.OffsetExpired) -> tuple[int, ev.Observation]:
        """Return when a commit may expire (microseconds), and the event from which its retention counts."""
        if commit.retention_us is not None:
            return commit.event.time_us + commit.retention_us, commit.event
        # If it is not known when the group became empty, assume the earliest possible start of the retention.
        earliest = ev.GroupGeneration if self.header.is_tapped else ev.GroupMemberRemoved
        since: ev.Observation = min([commit.event, *self.state.timeline.all(earliest, key=expiry.key)[:1]])
        if (expiry.node, expiry.key) in self._emptied:
            since = self._emptied[expiry.node, expiry.key] or commit.event
        if self.header.is_tapped:
            minutes = int(self.header.properties.get("offsets.retention.minutes", _KAFKAS_RETENTION_MINUTES))
            return since.time_us + minutes * 60_000_000, since
        return since.time_us + self.header.timing["offsets_retention_us"], since


def _asks_for(request: ev.GroupRequest, append: ev.OffsetsAccepted) -> bool:
    is_same = append.member is None or (request.member, request.generation) == (append.member, append.generation)
    is_same &= all(request.attached.get(name) == append.attached.get(name) for name in append.offsets)
    return is_same and append.offsets.items() <= (request.offsets or {}).items()


def _words(commit: ev.GroupRequest | ev.OffsetsAccepted) -> str:
    member = commit.member or "no member"
    epochs = {name: epoch for name, (epoch, _) in commit.attached.items() if epoch >= 0}
    offsets = f"{dict(commit.offsets or {})} with {f'the leader epochs {epochs}' if epochs else 'no leader epoch'}"
    return f"the commit of {offsets} by {member} in generation {commit.generation}"
