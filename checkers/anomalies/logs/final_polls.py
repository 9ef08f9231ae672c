"""Finds out since when each log has been read to its end, so that a record which no poll returned is missing.

A process is a *consumer* of a log from the `assign`, `subscribe` or poll that names it, until it crashes or gets other
logs. It has *caught up* if its last poll in that time succeeded, has a recorded result with nothing for that log, and
saw no rebalance of it.

A broker may answer with nothing while it has records, so a poll in the middle of a test proves nothing. If a process
went on after its last poll, that poll therefore counts only if no other consumer was still reading later.

A group gives each log to one of its subscribers, and the history need not show to which. So all of them must have
caught up, except those that left before the send.
"""

from collections.abc import Collection, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.logs.operations import CRASH, SUBSCRIBE, LogOperation
from fencepost.histories.event import FAIL, OK
from fencepost.histories.pairing import Call


class _Consumer(NamedTuple):
    """How a process ended as a consumer of one log.

    polled: when its last poll began; None if it never polled.
    is_at_end: that poll has shown the end of the log, if the process had the log then.
    is_revoked: the group had taken the log from it.
    went_on: that poll is not the last operation of the process.
    left: when it stopped being a consumer; None if it never did.
    """

    process: Any
    is_subscribed: bool
    polled: int | None = None
    is_at_end: bool = False
    is_revoked: bool = False
    went_on: bool = False
    left: int | None = None


class _Process:
    """Follows the assignments and polls of one process.

    last_number: that of its last operation of any kind.
    implied: the logs that it consumes without an assignment.
    """

    def __init__(self, name: Any, last_number: int, implied: Collection[str]) -> None:
        self._name = name
        self._last_number = last_number
        self._implied = implied
        self._logs = set(implied)
        self._revoked: set[str] = set()
        self._is_subscribed = False
        self._poll: LogOperation | None = None
        self._consumers: dict[tuple[str, bool], _Consumer] = {}

    def consumers(self, steps: Iterable[LogOperation | Call]) -> Iterator[tuple[str, _Consumer]]:
        """Yield each log that it has consumed, and how that ended. `steps` are its operations and crashes, in order."""
        for step in steps:
            if isinstance(step, Call):
                self._leave(step.call)
                self._logs = set(self._implied)
            elif step.assigned is not None:
                self._leave(step.call)
                # After an indeterminate assignment, it has either the old logs or the new ones.
                self._logs = set(step.assigned) if step.type == OK else self._logs & set(step.assigned)
                self._is_subscribed = step.f == SUBSCRIBE
            else:
                self._revoked.difference_update(step.rebalanced)
                self._revoked.update(step.revoked)
                if step.has_poll:
                    self._logs.update(step.polls)
                    self._poll = step
        self._leave(None)
        return ((key, consumer) for (key, _), consumer in self._consumers.items())

    def _leave(self, moment: int | None) -> None:
        poll, self._poll = self._poll, None
        for key in sorted(self._logs):
            role = key, self._is_subscribed
            consumer = self._consumers.get(role) or _Consumer(self._name, self._is_subscribed)
            if poll is not None:
                consumer = consumer._replace(
                    polled=poll.call,
                    is_at_end=poll.ends_empty(key) and key not in poll.rebalanced,
                    is_revoked=self._is_subscribed and key in self._revoked,
                    went_on=poll.number != self._last_number,
                )
            self._consumers[role] = consumer._replace(left=moment)


class _Ending:
    """What the consumers of one log show about its end."""

    def __init__(self, consumers: Sequence[_Consumer]) -> None:
        reading = {one.polled: one for one in consumers if one.polled is not None and not one.is_at_end}
        read_at = max(reading, default=None)
        self._last_reader = None if read_at is None else reading[read_at]
        #: When the last poll began with which an assigned consumer, or a subscriber, has caught up.
        self._caught_up: dict[bool, int] = {}
        #: The subscribers that may hold back records which were sent between two moments; None is no limit.
        self._members: list[tuple[int | None, int | None, _Consumer]] = []
        for one in consumers:
            began = one.polled if one.is_at_end else None
            if began is not None and one.went_on and read_at is not None and began < read_at:
                began = None
            if began is not None and not one.is_revoked:
                self._caught_up[one.is_subscribed] = max(began, self._caught_up.get(one.is_subscribed, began))
            if one.is_subscribed:
                self._members.append((began, one.left, one))

    def follows(self, moment: int) -> bool:
        return self._has_caught_up(False, moment) or (self._has_caught_up(True, moment) and not self._member(moment))

    def obstacle(self, moment: int) -> _Consumer | None:
        return self._member(moment) or self._last_reader

    def _has_caught_up(self, is_subscribed: bool, moment: int) -> bool:
        return is_subscribed in self._caught_up and moment <= self._caught_up[is_subscribed]

    def _member(self, moment: int) -> _Consumer | None:
        """Return a subscriber that was in the group after this moment, and has not caught up since."""
        for began, left, member in self._members:
            if (began is None or began < moment) and (left is None or moment <= left):
                return member
        return None


class FinalPolls:
    """The polls with which the processes of a history end.

    calls: all of the history, with those that the analysis skips, such as a crash.
    keys: those of all logs.
    is_stated: the user has stated that the history ends with polls that caught up with every log.
    """

    def __init__(
        self,
        operations: Sequence[LogOperation],
        calls: Sequence[Call],
        keys: Collection[str],
        is_stated: bool,
    ) -> None:
        self._operations = operations
        self._calls = calls
        self._keys = keys
        self._is_stated = is_stated

    def follow(self, key: str, moment: int) -> bool:
        """Whether a poll that began at this moment or later has shown the end of a log."""
        if self._is_stated:
            return self._latest_poll is not None and moment <= self._latest_poll
        return key in self._endings and self._endings[key].follows(moment)

    def obstacle(self, key: str, moment: int) -> str | None:
        """Name a consumer that has not caught up with a log since this moment; None if none is in the way."""
        consumer = self._endings[key].obstacle(moment) if not self._is_stated and key in self._endings else None
        return None if consumer is None else f"process {consumer.process}"

    @cached_property
    def _latest_poll(self) -> int | None:
        last_polls = {operation.process: operation for operation in self._operations if operation.has_poll}
        return max((poll.call for poll in last_polls.values() if poll.type == OK), default=None)

    @cached_property
    def _endings(self) -> dict[str, _Ending]:
        numbered: dict[object, dict[int, LogOperation | Call]] = {}
        for operation in self._operations:
            numbered.setdefault(operation.process, {})[operation.number] = operation
        last_numbers = {}
        for call in self._calls:
            last_numbers[call.process] = call.index
            if call.f.lower() == CRASH and call.type != FAIL:
                numbered.setdefault(call.process, {}).setdefault(call.index, call)
        # A system with a single log needs no assignments.
        is_implied = len(self._keys) == 1 and all(operation.assigned is None for operation in self._operations)
        consumers: dict[str, list[_Consumer]] = {}
        for name, steps in numbered.items():
            process = _Process(name, last_numbers[name], self._keys if is_implied else ())
            for key, consumer in process.consumers(steps[number] for number in sorted(steps)):
                consumers.setdefault(key, []).append(consumer)
        return {key: _Ending(of_log) for key, of_log in consumers.items()}
