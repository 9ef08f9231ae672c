"""Anomalies within one operation: int-poll-skip, int-nonmonotonic-poll, int-send-skip, int-nonmonotonic-send.

Each detector compares consecutive records of one operation in one log, whatever the operation's result. The poll
detectors skip logs that the operation's rebalance log lists as reassigned.

These are checks of Jepsen's Kafka workload; "int" means internal. A log is a partition, and `view.logs` has what the
whole history shows of each. Its `distance(a, b)` counts known records, not offsets, because transaction markers
leave gaps in the offsets. It is 1 if b directly follows a, more after a skip, and less if b is not later than a.
"""

from collections.abc import Iterator
from itertools import pairwise

from fencepost.checkers.anomalies.logs.cycles import INTERLEAVED
from fencepost.checkers.anomalies.logs.operations import LogOperation, SeenRecord, shown
from fencepost.checkers.anomalies.logs.view import LogView
from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.linearizability.counterexample import plain_value


def internal_poll_skips(view: LogView) -> Iterator[Anomaly]:
    """Find int-poll-skip: known records lie between two consecutive records that one operation polled."""
    for operation, key, earlier, later in _polled_pairs(view):
        if view.logs[key].distance(earlier, later) > 1:
            yield _skip(
                kind="int-poll-skip",
                did="polled",
                view=view,
                operation=operation,
                key=key,
                earlier=earlier,
                later=later,
                allowed=None,
            )


def internal_nonmonotonic_polls(view: LogView) -> Iterator[Anomaly]:
    """Find int-nonmonotonic-poll: one operation polled a record twice, or out of order."""
    for operation, key, earlier, later in _polled_pairs(view):
        if view.logs[key].distance(earlier, later) < 1:
            yield _backwards("int-nonmonotonic-poll", "polled", operation, key, earlier, later)


def internal_send_skips(view: LogView) -> Iterator[Anomaly]:
    """Find int-send-skip: other records lie between two consecutive records that one operation sent.

    This is always allowed: a transaction makes its sends visible together, but not adjacent.
    """
    for operation, key, earlier, later in _sent_pairs(view):
        if view.logs[key].distance(earlier, later) > 1:
            yield _skip(
                kind="int-send-skip",
                did="sent",
                view=view,
                operation=operation,
                key=key,
                earlier=earlier,
                later=later,
                allowed=INTERLEAVED,
            )


def internal_nonmonotonic_sends(view: LogView) -> Iterator[Anomaly]:
    """Find int-nonmonotonic-send: the records of one operation are not in the order in which it sent them."""
    for operation, key, earlier, later in _sent_pairs(view):
        if view.logs[key].distance(earlier, later) < 1:
            yield _backwards("int-nonmonotonic-send", "sent", operation, key, earlier, later)


def _polled_pairs(view: LogView) -> Iterator[tuple[LogOperation, str, SeenRecord, SeenRecord]]:
    for operation in view.operations:
        for key, records in operation.polls.items():
            if key in view.logs and key not in operation.rebalanced:
                for earlier, later in pairwise(records):
                    yield operation, key, earlier, later


def _sent_pairs(view: LogView) -> Iterator[tuple[LogOperation, str, SeenRecord, SeenRecord]]:
    for operation in view.operations:
        for key, records in operation.sends.items():
            if key in view.logs:
                for earlier, later in pairwise(records):
                    yield operation, key, earlier, later


def _skip(
    kind: str,
    did: str,
    view: LogView,
    operation: LogOperation,
    key: str,
    earlier: SeenRecord,
    later: SeenRecord,
    allowed: str | None,
) -> Anomaly:
    skipped = view.logs[key].between(earlier, later)
    return Anomaly(
        kind,
        f"{operation.words()} {did} {earlier.words()} and then {later.words()} of log {key}, between which lies "
        f"{shown(skipped, view.logs[key].distance(earlier, later) - 1)}",
        (operation.number,),
        {
            "key": key,
            "values": [plain_value(earlier.value), plain_value(later.value)],
            "skipped": [plain_value(record.value) for record in skipped],
        },
        allowed=allowed,
    )


def _backwards(
    kind: str, did: str, operation: LogOperation, key: str, earlier: SeenRecord, later: SeenRecord
) -> Anomaly:
    return Anomaly(
        kind,
        f"{operation.words()} {did} {earlier.words()} of log {key} and then {later.words()}, which is not later "
        "in the log",
        (operation.number,),
        {"key": key, "values": [plain_value(earlier.value), plain_value(later.value)]},
    )
