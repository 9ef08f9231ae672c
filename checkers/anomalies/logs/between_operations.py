"""Anomalies between consecutive operations of one process: poll-skip, nonmonotonic-poll, nonmonotonic-send.

A consumer's next poll of a log must begin right after the last record that an `ok` operation of the process polled from
it. Failed and indeterminate operations must begin there too, but do not advance the position, because their offsets
were not committed.

An `assign` or `subscribe` that did not fail resets the poll and send positions of all logs that it does not name. A
seek to the beginning resets all poll positions, but no send position. While a process is subscribed, the group may
reassign its partitions at any time, so its skipped and repeated records are reported as allowed.

`log.distance(a, b)` counts known records, not offsets, because transaction markers leave gaps in the offsets. It is
1 if b directly follows a, more after a skip, and less if b is not later than a.
"""

from collections.abc import Iterator

from fencepost.checkers.anomalies.logs.operations import SUBSCRIBE, LogOperation, SeenRecord, shown
from fencepost.checkers.anomalies.logs.view import KnownLog, LogView
from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import FAIL, OK

_REASSIGNED = "a group may reassign partitions between the operations of a subscriber"


def poll_skips(view: LogView) -> Iterator[Anomaly]:
    """Find poll-skip: a poll skipped known records after the previous poll of its process."""
    for key, log, earlier, later, allowed in _successive_polls(view):
        last, first = earlier.polls[key][-1], later.polls[key][0]
        if log.distance(last, first) > 1:
            skipped = log.between(last, first)
            yield Anomaly(
                "poll-skip",
                f"{earlier.words()} polled log {key} up to {last.words()}, and the next poll of the process, "
                f"{later.words()}, continued with {first.words()}: it skipped "
                f"{shown(skipped, log.distance(last, first) - 1)}",
                (earlier.number, later.number),
                {
                    "key": key,
                    "values": [plain_value(last.value), plain_value(first.value)],
                    "skipped": [plain_value(record.value) for record in skipped],
                },
                allowed=allowed,
            )


def nonmonotonic_polls(view: LogView) -> Iterator[Anomaly]:
    """Find nonmonotonic-poll: a poll began at or before the last record of the previous poll of its process."""
    for key, log, earlier, later, allowed in _successive_polls(view):
        last, first = earlier.polls[key][-1], later.polls[key][0]
        if log.distance(last, first) < 1:
            yield Anomaly(
                "nonmonotonic-poll",
                f"{earlier.words()} polled log {key} up to {last.words()}, and the next poll of the process, "
                f"{later.words()}, went back to {first.words()}",
                (earlier.number, later.number),
                {"key": key, "values": [plain_value(last.value), plain_value(first.value)]},
                allowed=allowed,
            )


def nonmonotonic_sends(view: LogView) -> Iterator[Anomaly]:
    """Find nonmonotonic-send: a record precedes one that its process sent in an earlier operation.

    Indeterminate sends count too, once a poll shows their position.
    """
    for process_operations in _by_process(view).values():
        last_operation: dict[str, LogOperation] = {}
        for operation in process_operations:
            if operation.assigned is not None:
                last_operation = _still_assigned(last_operation, operation.assigned)
            elif operation.type != FAIL:
                for key, records in operation.sends.items():
                    earlier = last_operation.get(key)
                    if earlier is not None and key in view.logs:
                        last, first = earlier.sends[key][-1], records[0]
                        if view.logs[key].distance(last, first) < 1:
                            yield _nonmonotonic_send(key, earlier, operation, last, first)
                    last_operation[key] = operation


def _nonmonotonic_send(
    key: str, earlier: LogOperation, later: LogOperation, last: SeenRecord, first: SeenRecord
) -> Anomaly:
    return Anomaly(
        "nonmonotonic-send",
        f"{later.words()} sent {first.words()} to log {key}, which lies before {last.words()}, sent by the same "
        f"process in {earlier.words()}",
        (earlier.number, later.number),
        {"key": key, "values": [plain_value(last.value), plain_value(first.value)]},
    )


def _successive_polls(view: LogView) -> Iterator[tuple[str, KnownLog, LogOperation, LogOperation, str | None]]:
    """Yield (key, log, earlier operation, next operation, the reason why a jump is allowed or None)."""
    for process_operations in _by_process(view).values():
        last_operation: dict[str, LogOperation] = {}
        allowed = None
        for operation in process_operations:
            if operation.assigned is not None:
                last_operation = _kept(last_operation, operation)
                allowed = _REASSIGNED if operation.f == SUBSCRIBE else None
                continue
            for key, records in operation.polls.items():
                if records:
                    if key in last_operation and key in view.logs:
                        yield key, view.logs[key], last_operation[key], operation, allowed
                    if operation.type == OK:
                        last_operation[key] = operation


def _kept(last_operation: dict[str, LogOperation], assignment: LogOperation) -> dict[str, LogOperation]:
    if assignment.rewinds or assignment.assigned is None:
        return {}
    return _still_assigned(last_operation, assignment.assigned)


def _still_assigned(last_operation: dict[str, LogOperation], assigned: tuple[str, ...]) -> dict[str, LogOperation]:
    return {key: last_operation[key] for key in assigned if key in last_operation}


def _by_process(view: LogView) -> dict[object, list[LogOperation]]:
    by_process: dict[object, list[LogOperation]] = {}
    for operation in view.operations:
        by_process.setdefault(operation.process, []).append(operation)
    return by_process
