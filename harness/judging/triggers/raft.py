"""Finds the triggers of the known flaws of Kafka's Raft in a history. Each lasts only while its flaw can do harm."""

import re
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.suite.damage import QUORUM, DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    finds,
    index_of,
    missing_broker,
    only,
    time_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.model.bugs.raft_flaws import ONLY_VOTER_UNSYNCED
from fencepost.model.raft.base import FOLLOWER, LEADER, UNATTACHED
from fencepost.model.raft.metadata_log import LOG_FILE

_MISSED, UNSYNCED_START, _AWAY = "MISSED-VOTERS", "RAFT-UNSYNCED-START", "ONLY-VOTER-AWAY"
_CANDIDATE, _STORED_LEADER, _ANSWERS = "REMOVED-CANDIDATE", "STORED-LEADER-UNKNOWN", "REMOVED-VOTER-ANSWERS"
_NEEDED, _STAYS = "REMOVED-LEADER-NEEDED", "REMOVED-LEADER-STAYS"
_ADDRESS, _UNREACHED = "STALE-LEADER-ADDRESS", "MOVED-LEADER-UNREACHED"
_NOT_CAUGHT_UP = "waiting for the controller to acknowledge that we are caught up"
_OF_OBSERVERS = ("LeaderBoundedTime", "UnfencedBoundedTime", "EventuallyMetadataConverges", "NamedStateExists")
_OF_TWO_QUORUMS = (
    *("NoSplitBrain", "LeaderCompleteness", "IndexMatchesSource"),
    *("MetadataMatchesRecords", "DecidedBeforeUsed", "NoUnexplainedExit"),
)
_OF_LOSSES = (UNSYNCED_START, ONLY_VOTER_UNSYNCED)


@dataclass(slots=True)
class _Process:
    """What the history has shown of one process.

    read_to: the highest log end before a truncation. Kafka looks for voter sets only after it.
    request, removal: the numbers of its latest request to remove a voter, and of the one that has removed itself.
    removed: the voters that it has removed as their leader.
    """

    role: ev.RaftState | None = None
    has_appended: bool = False
    read_to: int = 0
    request: int | None = None
    removal: int | None = None
    is_removal_expired: bool = False
    removed: frozenset[int] = frozenset()

    @property
    def leads(self) -> bool:
        return self.role is not None and self.role.state == LEADER


@dataclass(slots=True)
class _UnsyncedTail:
    """Records of an earlier process that a voter has acknowledged from its page cache. is_counted: for a commit."""

    end_offset: int
    is_counted: bool = False


_OF_VOTER_CHANGES = _MISSED, _AWAY, _CANDIDATE, _STORED_LEADER, _ANSWERS, _NEEDED, _STAYS, _ADDRESS


@finds(*_OF_VOTER_CHANGES, UNSYNCED_START, ONLY_VOTER_UNSYNCED)
def raft_triggers(history: History) -> list[Sign]:
    """Return the triggers of all flaws of Raft."""
    scan = _Scan(history)
    for event in history.events:
        if event.node is not None:
            scan.take(event, event.node)
    return scan.signs()


class _Scan:
    """One pass over a history."""

    def __init__(self, history: History) -> None:
        self._history = history
        #: The offsets at which any log has had a voter set.
        self._voter_offsets = {event.offset for event in history.all(ev.RaftVoters)}
        self._signs: list[Sign] = []
        #: (flaw, node) -> the start of a trigger that still lasts.
        self._lasting: dict[tuple[str, int], Event] = {}
        self._processes: defaultdict[int, _Process] = defaultdict(_Process)
        self._voters: dict[int, ev.RaftVoters] = {}
        self._first_addresses: dict[int, str] = {}
        self._committed_voters_offset = -1
        #: The highest end of any leader's log, and whether a voter set has been written below it.
        self._leaders_end_offset, self._has_reused_offset = 0, False
        self._unsynced_commits: dict[int, int] = {}
        self._latest_tails: dict[int, _UnsyncedTail] = {}

    def signs(self) -> list[Sign]:
        lasting = (sign for key, start in self._lasting.items() for sign in _lasting_signs(*key, start, NEVER))
        return [*self._signs, *lasting]

    def take(self, event: Event, node: int) -> None:
        process = self._processes[node]
        match event:
            case ev.NodeStopped():
                if event.log_tail:
                    self._on_fatal(event, node, "\n".join(event.log_tail))
                self._processes[node] = _Process()
                self._end(event, node, _AWAY, _STAYS, _ADDRESS)
            case ev.RaftState():
                self._on_new_leader(event, node)
                process.role = event
                if not process.leads:
                    process.removal, process.is_removal_expired = None, False
                    self._end(event, node, _AWAY, _STAYS)
            case ev.RaftTruncate() if process.role is not None:
                process.read_to = max(process.read_to, event.old_end_offset)
            case ev.RaftAppend():
                self._on_append(event, node)
            case ev.DerivedState(what="metadata log index" | "snapshot") if node not in self._voters:
                # The history lacks a broker's truncations. It can have had any leader's lost records.
                if self._has_reused_offset:
                    self._signs.append(Sign(event, _MISSED, WHOLE_CLUSTER, events=only(event)))
            case ev.Promise(what="fetch offset") if not process.has_appended and event.promised > event.durable:
                self._on_unsynced_promise(event, node)
            case ev.RaftHighWatermark(state="leader"):
                self._on_commit(event, node)
            case ev.DiskLost(wiped=False) if event.key == LOG_FILE:
                self._on_loss(event, node)
            case ev.ControllerRequest(api="remove-controller"):
                process.request = event.request
            case ev.ControllerResponse() if event.request == process.removal:
                process.is_removal_expired = event.error is not None
            case ev.RaftVoters():
                self._on_voters(event, node)
            case ev.RaftVotersCommitted():
                self._on_voters_committed(event, node, event.offset)
            case ev.RaftFatal():
                self._on_fatal(event, node, event.reason)

    def _end(self, event: Event, node: int, *flaws: str) -> None:
        for flaw in flaws:
            if (start := self._lasting.pop((flaw, node), None)) is not None:
                self._signs += _lasting_signs(flaw, node, start, event.time_us)

    def _on_append(self, event: ev.RaftAppend, node: int) -> None:
        process = self._processes[node]
        process.has_appended = True
        if self._has_voter_set(event, process.read_to):
            self._lasting.setdefault((_MISSED, node), event)
        if process.leads:
            self._has_reused_offset |= self._has_voter_set(event, self._leaders_end_offset)
            self._leaders_end_offset = max(self._leaders_end_offset, event.end_offset)

    def _on_new_leader(self, event: ev.RaftState, node: int) -> None:
        """An observer starts as the follower of a leader that has moved. The history lacks its voter set."""
        self._end(event, node, _ADDRESS)
        of_leader = self._voters.get(event.leader) if event.leader is not None else None
        has_moved = of_leader is not None and of_leader.own[2] != self._first_addresses[of_leader.own[0]]
        if self._processes[node].role is None and event.state == FOLLOWER and not event.voter and has_moved:
            self._lasting[_ADDRESS, node] = event

    def _has_voter_set(self, event: ev.RaftAppend, below_offset: int) -> bool:
        return not self._voter_offsets.isdisjoint(range(event.base_offset, min(event.end_offset, below_offset)))

    # --- records that are not durable -----------------------------------------------------------------------------

    def _on_unsynced_promise(self, event: ev.Promise, node: int) -> None:
        tail = self._latest_tails.get(node)
        if tail is None or tail.end_offset != event.promised:
            self._latest_tails[node] = _UnsyncedTail(event.promised)
        self._signs.append(_at_once(UNSYNCED_START, event, "DurableBeforePromised"))

    def _on_commit(self, event: ev.RaftHighWatermark, leader: int) -> None:
        offset, synced = event.high_watermark, dict(event.synced)
        if list(synced) == [leader] and synced[leader] < offset:
            self._unsynced_commits[leader] = offset
            self._signs.append(_at_once(ONLY_VOTER_UNSYNCED, event, "MajorityReachedHighWatermark"))
        else:
            self._unsynced_commits.pop(leader, None)
        is_early = sum(end >= offset for end in synced.values()) <= len(synced) // 2
        for voter, tail in self._latest_tails.items():
            if synced.get(voter, offset) < offset <= tail.end_offset:
                tail.is_counted |= is_early
                # The rule also knows which voters have synced another batch at that offset.
                self._signs.append(_at_once(UNSYNCED_START, event, "MajorityReachedHighWatermark"))
        # Whole Kafka has no event of its own for that.
        if (voters := self._voters.get(leader)) and self._committed_voters_offset < voters.offset < offset:
            self._on_voters_committed(event, leader, voters.offset)

    def _on_loss(self, event: ev.DiskLost, node: int) -> None:
        if event.from_offset < self._unsynced_commits.get(node, 0):
            self._lasting.setdefault((ONLY_VOTER_UNSYNCED, node), event)
        tail = self._latest_tails.pop(node, None)
        if tail is not None and tail.is_counted and event.from_offset < tail.end_offset:
            self._lasting.setdefault((UNSYNCED_START, node), event)

    # --- removed voters -------------------------------------------------------------------------------------------

    def _on_voters(self, event: ev.RaftVoters, node: int) -> None:
        process, before = self._processes[node], self._voters.get(node)
        self._voters[node] = event
        self._first_addresses.setdefault(event.own[0], event.own[2])
        if process.leads and before is not None:
            process.removed |= {voter[0] for voter in before.voters} - {voter[0] for voter in event.voters}
        if _is_voter(event):
            self._end(event, node, _NEEDED)
        elif before is not None and _is_voter(before) and event.offset > self._committed_voters_offset:
            if process.leads:
                process.removal = process.request
            if len(event.voters) == 1:  # two other voters could elect a leader without this node
                self._lasting[_NEEDED, node] = event
                if process.leads:
                    self._lasting[_AWAY, node] = event

    def _on_voters_committed(self, event: Event, leader: int, offset: int) -> None:
        self._committed_voters_offset = max(self._committed_voters_offset, offset)
        for node, latest in self._voters.items():
            if latest.offset <= offset:
                self._end(event, node, _NEEDED)
        if self._processes[leader].is_removal_expired or self._has_timed_out(event, leader):
            self._lasting.setdefault((_STAYS, leader), event)

    def _has_timed_out(self, commit: Event, leader: int) -> bool:
        """Return whether a leader's own removal has timed out for its client. Whole Kafka shows no more."""
        if (voters := self._voters.get(leader)) is None or _is_voter(voters) or not self._history.header.is_tapped:
            return False
        ends = self._history.later(voters.index, ev.RemoveController, key=str(leader))
        return any(end.index < commit.index and end.error == "TIMED_OUT" for end in ends)

    def _on_fatal(self, event: Event, node: int, reason: str) -> None:
        """Only Kafka's exception tells these exits from others in the same state."""
        if (_ADDRESS, node) in self._lasting and _NOT_CAUGHT_UP in reason:
            restart_us = time_of(self._history.following(event, ev.NodeStarted))
            self._signs.append(Sign(event, _ADDRESS, WHOLE_CLUSTER, events=only(event)))
            self._signs.append(missing_broker(event, _ADDRESS, node, restart_us))
        process, voters = self._processes[node], self._voters.get(node)
        role = process.role
        # On whole Kafka, the role is the one that the process has found in its quorum-state file.
        was_candidate = not process.has_appended and (role is None or role.voted == node)
        has_leader = role is not None and role.state in (UNATTACHED, FOLLOWER) and role.leader is not None
        if was_candidate and voters and not _is_voter(voters) and "must be in the set of voters" in reason:
            flaw = _CANDIDATE
        elif has_leader and not process.has_appended and "to be Follower" in reason:
            flaw = _STORED_LEADER
        elif any(re.search(rf"from non-voter {voter}\b", reason) for voter in process.removed):
            flaw = _ANSWERS
        else:
            return
        history = self._history
        self._signs.append(Sign(event, flaw, WHOLE_CLUSTER, events=only(event)))
        for fault in history.all(ev.ServerFault, node=node):
            if 0 <= event.time_us - fault.at_us <= HANDLING_US and any(line in reason for line in fault.lines[1:2]):
                self._signs.append(Sign(fault, flaw, WHOLE_CLUSTER, events=only(fault)))
        restart = history.following(event, ev.NodeStarted)
        self._signs.append(missing_broker(event, flaw, node, time_of(restart)))
        self._signs.append(Sign(event, flaw, QUORUM, DamageKind.CONTROLLER, time_of(restart)))


@finds(_UNREACHED)
def _unreached_leaders(history: History) -> Iterator[Sign]:
    elections = [role for role in history.all(ev.RaftState) if role.state == LEADER]
    for first, second in pairwise(elections):
        commit = next(history.later(first.index, ev.RaftHighWatermark), None)
        if first.node != second.node or index_of(commit) < second.index or not _has_unknown_address(history, second):
            continue
        yield Sign(first, _UNREACHED, WHOLE_CLUSTER, DamageKind.CONTROLLER)
        for stop in history.later(first.index, ev.NodeStopped):
            start = history.last(stop.index, ev.NodeStarted, node=stop.node)
            is_starting = (
                start is not None and index_of(history.registration_after(stop.node, start.index)) > stop.index
            )
            if stop.index < index_of(commit) and stop.node in history.header.brokers and is_starting:
                yield Sign(stop, _UNREACHED, WHOLE_CLUSTER, events=only(stop))


def _has_unknown_address(history: History, elected: ev.RaftState) -> bool:
    """Return whether the newest voter set of another voter lists a leader at an address that it has left."""
    newest = {voter_set.node: voter_set for voter_set in history.all(ev.RaftVoters) if voter_set.index < elected.index}
    if (leaders := newest.pop(elected.node, None)) is None:
        return False
    listed = (voter for voter_set in newest.values() if _is_voter(voter_set) for voter in voter_set.voters)
    return any(voter[:2] == leaders.own[:2] and voter[2] != leaders.own[2] for voter in listed)


def _at_once(flaw: str, event: Event, rule: str) -> Sign:
    return Sign(event, flaw, QUORUM, until_us=event.time_us, node=event.node, rules=(rule,))


def _lasting_signs(flaw: str, node: int, start: Event, until_us: int) -> list[Sign]:
    if flaw == _MISSED:  # Only that node counts the wrong voters for a commit.
        sign = Sign(start, flaw, WHOLE_CLUSTER, DamageKind.METADATA, until_us, rules=_OF_TWO_QUORUMS)
        return [sign, Sign(start, flaw, QUORUM, node=node, rules=("MajorityReachedHighWatermark",))]
    if flaw == _ADDRESS:  # only an observer is lost
        unaware = Sign(start, flaw, WHOLE_CLUSTER, until_us=until_us, node=node, rules=_OF_OBSERVERS)
        return [unaware, missing_broker(start, flaw, node, until_us)]
    return [
        Sign(start, flaw, WHOLE_CLUSTER, DamageKind.METADATA if flaw in _OF_LOSSES else DamageKind.CONTROLLER, until_us)
    ]


def _is_voter(event: ev.RaftVoters) -> bool:
    return any(voter[:2] == event.own[:2] for voter in event.voters)
