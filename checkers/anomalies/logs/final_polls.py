"""Finds out since when each log has been read to its end, so that a record which no poll returned is missing.

A *consumer* of a log is a process whose latest `assign` or `subscribe` names it, or whose polls have named it since. It
has *caught up* if its last operation is a successful poll whose result is recorded, and has nothing for that log. A
poll with records proves nothing, because more may follow. Neither does one in the middle of a test: a broker may
answer with nothing while it has records. So a process that goes on, or crashes, has not caught up.

A group gives each log to one of its subscribers, and the history need not show to which. So all of them must have
caught up, unless the last poll of one names the log.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property

from fencepost.checkers.anomalies.logs.operations import SUBSCRIBE, LogOperation
from fencepost.histories.event import OK
from fencepost.histories.pairing import Call


class _Process:
    """The last operation of a process, and the logs that it consumes then."""

    def __init__(self, operations: Sequence[LogOperation], is_last: bool) -> None:
        self.last = operations[-1] if is_last else None
        self.logs: set[str] = set()
        self.is_subscribed = False
        places = reversed(range(len(operations)))
        start = next((at for at in places if operations[at].assigned is not None and operations[at].type == OK), 0)
        for operation in operations[start:]:
            if operation.assigned is None:
                self.logs.update(operation.polls)
            else:
                # After an indeterminate assignment, it has either the old logs or the new ones.
                self.logs = set(operation.assigned) if operation.type == OK else self.logs & set(operation.assigned)
                self.is_subscribed = operation.f == SUBSCRIBE

    def caught_up(self, key: str) -> int | None:
        """Return when the poll began with which it has caught up with one of its logs, or None."""
        return self.last.call if self.last is not None and self.last.ends_empty(key) else None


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
        self._began: dict[str, int | None] = {}

    def follow(self, key: str, moment: int) -> bool:
        """Whether a poll that began at this moment or later has shown the end of a log."""
        if key not in self._began:
            self._began[key] = self._latest_poll if self._is_stated else max(self._caught_up(key), default=None)
        began = self._began[key]
        return began is not None and moment <= began

    @cached_property
    def _latest_poll(self) -> int | None:
        last_polls = {operation.process: operation for operation in self._operations if operation.has_poll}
        return max((poll.call for poll in last_polls.values() if poll.type == OK), default=None)

    @cached_property
    def _consumers(self) -> dict[str, list[_Process]]:
        by_process: dict[object, list[LogOperation]] = {}
        for operation in self._operations:
            by_process.setdefault(operation.process, []).append(operation)
        # A system with a single log needs no assignments.
        is_implied = len(self._keys) == 1 and all(operation.assigned is None for operation in self._operations)
        last_calls = {call.process: call.index for call in self._calls}
        consumers: dict[str, list[_Process]] = {}
        for name, operations in by_process.items():
            process = _Process(operations, is_last=last_calls[name] == operations[-1].number)
            for key in self._keys if is_implied else sorted(process.logs):
                consumers.setdefault(key, []).append(process)
        return consumers

    def _caught_up(self, key: str) -> Iterator[int]:
        """Yield the start of each poll that shows the end of a log."""
        of_group = []
        for process in self._consumers.get(key, ()):
            began = process.caught_up(key)
            if process.is_subscribed and not (process.last is not None and key in process.last.polls):
                of_group.append(began)
            elif began is not None:
                yield began
            elif process.is_subscribed:
                of_group.append(None)
        if of_group and None not in of_group:
            yield min(began for began in of_group if began is not None)
