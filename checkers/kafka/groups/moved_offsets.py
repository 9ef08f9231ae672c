"""Tracks what can move a group's committed offsets without a commit of one of its members.

Example: an administrator sets the offset of orders-0 to 7. The group may then skip the records below 7, and an owner
that got the partition before that commit had ended may hand over another offset. Nothing else is tolerated.

The check of skipped and repeated records asks here before it reports one. A returned `Reason` makes it count the check
as skipped. The moves are commits without a member id, commits in transactions, seeks, and the deletion of a topic.
Moments are indexes of events, and `NOW` is above every index and offset.
"""

from collections import defaultdict
from typing import NamedTuple

from fencepost.checkers.policy.causes import DELETED_TOPIC, EXPIRED, NOT_OBSERVED, Reason
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.partition_names import topic_of

_Write = ev.CommitOffsets | ev.Txn


class _Move(NamedTuple):
    """A change of a group's committed offset from outside the group, which took effect between two events.

    skips_from, skips_to: the group need not have read the records in this range.
    repeats_from: the group may read the records from this offset on again.
    """

    since: int
    until: int
    skips_from: int = 0
    skips_to: int = 0
    repeats_from: int = 0
    reason: Reason = NOT_OBSERVED


class MovedOffsets:
    """Says why a group's offset may have moved without a member's commit.

    Ask after the last event, because a transaction reports its offsets only when it ends.
    """

    def __init__(self, state: SharedState) -> None:
        self._state = state
        #: (group, partition) -> its moves. None stands for unknown partitions.
        self._moves: dict[tuple[str, str | None], list[_Move]] = defaultdict(list)
        #: (process, name of the operation) -> its open write
        self._open: dict[tuple[int, str], _Write] = {}
        #: The partitions that may have markers or aborted records, which no poll returns.
        self._transactional: set[str] = set()

    def note_write(self, event: _Write) -> _Write:
        """Take an event of a commit or a transaction, and return its invocation."""
        if event.type == INVOKE:
            self._open[event.process, event.f] = event
            return event
        invocation = self._open.pop((event.process, event.f), event)
        if isinstance(event, ev.Txn):
            self._transactional.update(key for key, _, _ in event.sends)
        if event.type != FAIL:
            self._add(invocation, event)
        return invocation

    def note_tombstone(self, event: ev.Tombstone) -> None:
        """Note that a coordinator has deleted an offset because its topic was deleted.

        That can happen so late that it removes the offset of a new topic with the same name.
        """
        self._moves[event.key, event.of or ""].append(_Move(event.index, event.index, reason=DELETED_TOPIC))

    def note_seek(self, seek: ev.ConsumerSought) -> None:
        """Note that a member has moved its position, which its next commit makes the group's offset."""
        move = _Move(seek.index, seek.index, seek.former, seek.offset, repeats_from=seek.offset)
        self._moves[seek.key, seek.partition].append(move)

    def finish(self) -> None:
        """Take the writes that are still open as indeterminate."""
        for invocation in self._open.values():
            self._add(invocation, invocation)

    def _add(self, invocation: _Write, last: _Write) -> None:
        """Note the moves of a write. Unless its last event acknowledges it, it may take effect at any later time."""
        move = _Move(since=invocation.index, until=last.index if last.type == OK else NOW)
        if isinstance(invocation, ev.CommitOffsets) and isinstance(last, ev.CommitOffsets):
            if not (invocation.member or last.member):
                offsets = last.offsets or invocation.offsets or {}
                for key, offset in offsets.items():
                    self._moves[invocation.key, key].append(move._replace(skips_to=offset))
        elif isinstance(invocation, ev.Txn) and isinstance(last, ev.Txn) and invocation.group is not None:
            self._add_transaction(invocation.group, last, move)

    def _add_transaction(self, group: str, last: ev.Txn, move: _Move) -> None:
        if last.type in (INVOKE, INFO) and last.end is None:
            # It has not said what it did, so it may have committed any offset of any partition.
            self._moves[group, None].append(move._replace(skips_to=NOW))
        for key, offset in last.offsets.items():
            polled = [polled_offset for poll in last.polls for polled_offset, _ in poll.get(key, ())]
            follows_own_poll = offset - 1 in polled
            self._moves[group, key].append(move if follows_own_poll else move._replace(skips_to=offset))

    def _before(self, group: str, key: str, until: int) -> list[_Move]:
        return [move for move in (*self._moves[group, key], *self._moves[group, None]) if move.since < until]

    def why_repeated(self, group: str, key: str, offset: int, since: int, until: int) -> Reason | None:
        """Return why the committed offset may have gone back to this one between the events with these indexes."""
        if self._state.may_be_deleted(topic_of(key), since, until):
            return DELETED_TOPIC
        moves = self._before(group, key, until)
        return next((move.reason for move in moves if move.until > since and move.repeats_from <= offset), None)

    def why_skipped(self, group: str, key: str, offset: int, until: int) -> Reason | None:
        """Return why the group may have passed this offset before that event, although no poll returned it."""
        if any(move.skips_from <= offset < move.skips_to for move in self._before(group, key, until)):
            return NOT_OBSERVED
        if self._state.expiry_of(key, offset, until) is not None:
            return EXPIRED
        is_ambiguous = key in self._transactional and self._state.may_be_deleted(topic_of(key), 0, until)
        return DELETED_TOPIC if is_ambiguous else None
