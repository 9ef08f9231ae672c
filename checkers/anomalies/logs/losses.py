"""Records that were never polled: lost-write, unseen and torn-transaction.

Each function reads a `LogView`, the index of a send/poll history: who sent each value, which polls returned it, and at
which offsets it was seen. `view` also defines the position of a value. The view's `contract` says which anomalies the
user's options permit, and why.
"""

from collections.abc import Iterator

from fencepost.checkers.anomalies.logs.operations import KEPT_VALUES, LogOperation, SeenRecord, shown
from fencepost.checkers.anomalies.logs.view import KnownLog, LogView
from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import INFO, OK


def lost_writes(view: LogView) -> Iterator[Anomaly]:
    """Find lost-write: a committed record was never polled, although a later record of its log was.

    Only records up to the last polled position are required, because later ones may not have been polled yet. If a
    value is at several offsets, the check is lenient: a polled value counts at its first position, and a missing value
    at its last. Only `ok` polls count. An indeterminate send is required only if a poll returned a record of its
    operation.
    """
    for key, log in view.logs.items():
        polled = view.polled.get(key, {})
        reached, furthest = view.furthest(key)
        for value, positions in log.positions.items():
            writer = view.writers.get(key, {}).get(value)
            if positions[-1] <= reached and value not in polled and writer is not None and view.took_effect(writer):
                yield _lost(view, key, log, value, furthest)


def _lost(view: LogView, key: str, log: KnownLog, value: object, furthest: object) -> Anomaly:
    writer, reader = view.writers[key][value], view.polled[key][furthest]
    lost = SeenRecord(log.offsets[log.positions[value][0]], value)
    further = SeenRecord(log.offsets[log.positions[furthest][0]], furthest)
    certainty = "was acknowledged" if writer.type == OK else "must have committed, because its other sends were polled"
    return Anomaly(
        "lost-write",
        f"{lost.words()} of log {key}, sent by {writer.words()}, {certainty}, but no poll ever returned it, though "
        f"{reader.words()} polled {further.words()}",
        (writer.number, reader.number),
        {"key": key, "value": plain_value(value), "offset": lost.offset, "furthest_offset": further.offset},
    )


def unseen(view: LogView) -> Iterator[Anomaly]:
    """Find unseen: an acknowledged record was not polled by the end of the history.

    The record is due only if a consumer of its own log has passed it, or with `final_polls`. Otherwise the verdict is
    unknown. Only `ok` sends and `ok` polls count.
    """
    missing: dict[str, dict[SeenRecord, LogOperation]] = {}
    for operation in view.operations:
        if operation.type == OK:
            for key, record in _never_polled(view, operation):
                missing.setdefault(key, {})[record] = operation
    for key, senders in missing.items():
        due = [record for record, sender in senders.items() if view.is_due(sender, key, record)]
        records, is_due = list(dict.fromkeys([*due, *senders])), bool(due)
        yield Anomaly(
            "unseen",
            f"no poll returned {len(records)} acknowledged record{'s' if len(records) > 1 else ''} of log {key} by the "
            f"end of the history: {shown(records)}",
            tuple(dict.fromkeys(senders[record].number for record in records)),
            {
                "key": key,
                "count": len(records),
                "values": [plain_value(record.value) for record in records[:KEPT_VALUES]],
            },
            allowed=view.contract.unseen or (None if is_due else _why_not_due(view)),
            is_undecided=not (view.contract.unseen or is_due),
        )


def torn_transactions(view: LogView) -> Iterator[Anomaly]:
    """Find torn-transaction: one record of an indeterminate transaction was polled, and another never was.

    As for unseen, that record must be due. It is allowed with read_uncommitted, where a poll does not prove a
    commit. Missing records of an `ok` transaction are reported as unseen.
    """
    for operation in view.operations:
        if operation.type != INFO:
            continue
        seen = view.first_polled(operation)
        if seen and (missing := _never_polled(view, operation)):
            yield _torn(view, operation, seen, missing)


def _torn(
    view: LogView, operation: LogOperation, seen: tuple[str, SeenRecord], missing: list[tuple[str, SeenRecord]]
) -> Anomaly:
    seen_key, seen_record = seen
    due = [(key, record) for key, record in missing if view.is_due(operation, key, record)]
    key, first_missing = (due or missing)[0]
    reader = view.polled[seen_key][seen_record.value]
    permitted = view.contract.unseen or view.contract.uncommitted_reads
    is_undecided = not permitted and not due
    listed = [[log, plain_value(record.value)] for log, record in missing[:KEPT_VALUES]]
    return Anomaly(
        "torn-transaction",
        f"{operation.words()} committed, because {reader.words()} polled its {seen_record.words()} of log {seen_key}, "
        f"but no poll ever returned {len(missing)} of its records, first {first_missing.words()} of log {key}",
        operations=(operation.number, reader.number),
        data={"key": key, "count": len(missing), "missing": listed},
        allowed=_why_not_due(view) if is_undecided else permitted or None,
        is_undecided=is_undecided,
    )


def _why_not_due(view: LogView) -> str:
    """Say why a record that was never polled may still exist. This is also a gap in the evidence."""
    if view.contract.has_final_polls:
        return "no process ended with a successful poll that began after the send"
    return "no consumer of that log has passed the record"


def _never_polled(view: LogView, operation: LogOperation) -> list[tuple[str, SeenRecord]]:
    return [
        (key, record)
        for key, records in operation.sends.items()
        for record in records
        if record.value not in view.polled.get(key, {})
    ]
