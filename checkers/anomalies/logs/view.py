"""Reconstructs each log from a history: the value at each offset, and the operations that sent and polled it.

- Polls count even if their operation is `fail` or `info`. Kafka shows consumers only committed records, so a polled
  record existed even if the polling transaction aborted.
- Sends count if they must have taken effect: the operation is `ok`, or it is `info` and an `ok` poll returned one of
  its records (the sends of a transaction commit together). Other sends say nothing about the log.
- If a value was sent more than once, a poll does not show which send it saw. Nothing is inferred about its sender.

Offsets may have gaps, because transaction markers take offsets that no client sees. The analysis therefore uses a
record's *position*: its rank among the offsets that are known to hold a record.
"""

from collections.abc import Container
from operator import itemgetter
from typing import NamedTuple

from fencepost.checkers.anomalies.logs.operations import KEPT_VALUES, LogOperation, SeenRecord
from fencepost.checkers.core.budget import Spend, paced
from fencepost.histories.event import FAIL, INFO, OK

_CERTAINTY = {FAIL: 0, INFO: 1, OK: 2}


class KnownLog:
    """The part of one log that the history shows.

    offsets: the offsets known to hold a record, ascending. A record's position is its index here.
    values: for each position, the values seen there (one in a correct log), each with the first operation that saw it.
    positions: for each value, its positions in ascending order (one in a correct log).
    resent: the values that were sent more than once. Only an offset can locate these.
    """

    def __init__(self, held: dict[int, dict[object, LogOperation]], resent: Container[object]) -> None:
        self.resent = resent
        self.offsets = sorted(held)
        self.values = [held[offset] for offset in self.offsets]
        self.positions: dict[object, list[int]] = {}
        self._by_offset = {offset: position for position, offset in enumerate(self.offsets)}
        for position, values in enumerate(self.values):
            for value in values:
                self.positions.setdefault(value, []).append(position)

    def position(self, record: SeenRecord) -> int | None:
        """Return the record's position, or None if it was never seen at an offset or is ambiguous."""
        if record.offset is not None:
            position = self._by_offset.get(record.offset)
            if position is not None and record.value in self.values[position]:
                return position
        positions = self.positions.get(record.value, ())
        return positions[0] if len(positions) == 1 and record.value not in self.resent else None

    def distance(self, earlier: SeenRecord, later: SeenRecord) -> int:
        """Return the position of `later` minus that of `earlier`; 1, the correct distance, if either is unknown."""
        first, second = self.position(earlier), self.position(later)
        return 1 if first is None or second is None else second - first

    def between(self, earlier: SeenRecord, later: SeenRecord) -> list[SeenRecord]:
        """Return the first `KEPT_VALUES` records known to lie between the two."""
        first, second = self.position(earlier), self.position(later)
        if first is None or second is None:
            return []
        return [
            SeenRecord(self.offsets[at], next(iter(self.values[at]))) for at in range(first + 1, second)[:KEPT_VALUES]
        ]


class Contract(NamedTuple):
    """For each group of anomalies, the reason why it is allowed; None if it is a violation.

    has_final_polls: the user has stated that the last polls caught up with every log.
    """

    uncommitted_reads: str | None = None
    unseen: str | None = None
    information_cycles: str | None = None
    has_final_polls: bool = False


class LogView:
    """All logs of a history.

    operations: all operations, in invocation order.
    contract: which anomalies are allowed.
    writers: by key and value, the operation that sent it; if several did, the one most certain to have taken effect.
    resent: by key and value, all operations that sent it, if there are several.
    polled: by key and value, the first `ok` operation that polled it.
    logs: by key, the known part of the log.
    unsent: (key, record, operation) for each polled value that no operation sent.
    """

    def __init__(self, operations: list[LogOperation], contract: Contract, spend: Spend) -> None:
        self.operations = operations
        self.contract = contract
        self.writers: dict[str, dict[object, LogOperation]] = {}
        self.resent: dict[str, dict[object, list[LogOperation]]] = {}
        self.polled: dict[str, dict[object, LogOperation]] = {}
        for operation in paced(operations, spend):
            self._index(operation)
        self._proven = {
            operation.number for operation in operations if operation.type == INFO and self.first_polled(operation)
        }
        self.logs = {key: KnownLog(held, self.resent.get(key, {})) for key, held in self._held(spend).items()}
        self.unsent = [
            (key, record, operation)
            for operation in paced(operations, spend)
            for key, records in operation.polls.items()
            for record in records
            if record.value not in self.writers.get(key, {})
        ]
        last_polls = {operation.process: operation for operation in operations if operation.has_poll}
        self._last_poll_began = max((poll.call for poll in last_polls.values() if poll.type == OK), default=None)
        self._furthest: dict[str, tuple[int, object]] = {}
        self._last_polled_sends: dict[str, dict[object, int]] = {}

    def took_effect(self, operation: LogOperation) -> bool:
        """Whether the operation's sends must have committed."""
        return operation.type == OK or operation.number in self._proven

    def first_polled(self, operation: LogOperation) -> tuple[str, SeenRecord] | None:
        """Return (key, record) of the first record that only this operation sent and that an `ok` poll returned."""
        return next(
            (
                (key, record)
                for key, records in operation.sends.items()
                for record in records
                if record.value in self.polled.get(key, {}) and not self.is_resent(key, record.value)
            ),
            None,
        )

    def is_resent(self, key: str, value: object) -> bool:
        """Whether the value was sent to this log more than once."""
        return value in self.resent.get(key, {})

    def furthest(self, key: str) -> tuple[int, object]:
        """Return the last position of a log that an `ok` poll has reached, and its value; -1 if there is none.

        A value at several positions counts at its first.
        """
        if key not in self._furthest:
            positions = self.logs[key].positions if key in self.logs else {}
            reached = ((positions[value][0], value) for value in self.polled.get(key, {}) if value in positions)
            self._furthest[key] = max(reached, key=itemgetter(0), default=(-1, None))
        return self._furthest[key]

    def is_passed(self, key: str, value: object) -> bool:
        """Whether an `ok` poll has reached the last position of a value, or a later one."""
        positions = self.logs[key].positions.get(value) if key in self.logs else None
        return positions is not None and positions[-1] <= self.furthest(key)[0]

    def is_due(self, operation: LogOperation, key: str, record: SeenRecord) -> bool:
        """Whether a poll had to return a record that an operation has committed.

        That is so if a consumer of its log has passed it, or if the user has stated that the last polls read
        everything. No poll shows the end of a log: a client may return nothing while the log has records.
        """
        if self.contract.has_final_polls and self._last_poll_began is not None:
            committed = operation.call if operation.ret is None else operation.ret
            if committed <= self._last_poll_began:
                return True
        return self.is_passed(key, record.value) or self._is_overtaken(operation, key, record)

    def _is_overtaken(self, operation: LogOperation, key: str, record: SeenRecord) -> bool:
        """Whether an acknowledged record has no offset, and a poll returned one that its process sent later.

        The sends of other processes prove nothing: with acks=0, they may reach the log first.
        """
        if operation.type != OK or key not in self.logs or record.value in self.logs[key].positions:
            return False
        if key not in self._last_polled_sends:
            writers = self.writers[key]
            sends = [
                writers[polled_record]
                for polled_record in self.polled.get(key, {})
                if polled_record in writers and not self.is_resent(key, polled_record)
            ]
            self._last_polled_sends[key] = dict(
                sorted(((send.process, send.number) for send in sends), key=itemgetter(1))
            )
        return operation.number < self._last_polled_sends[key].get(operation.process, -1)

    def _index(self, operation: LogOperation) -> None:
        for key, records in operation.sends.items():
            writers = self.writers.setdefault(key, {})
            for record in records:
                earlier = writers.get(record.value)
                if earlier is not None:
                    self.resent.setdefault(key, {}).setdefault(record.value, [earlier]).append(operation)
                if earlier is None or _CERTAINTY[operation.type] > _CERTAINTY[earlier.type]:
                    writers[record.value] = operation
        if operation.type == OK:
            for key, records in operation.polls.items():
                polled = self.polled.setdefault(key, {})
                for record in records:
                    polled.setdefault(record.value, operation)

    def _held(self, spend: Spend) -> dict[str, dict[int, dict[object, LogOperation]]]:
        held: dict[str, dict[int, dict[object, LogOperation]]] = {}
        for operation in paced(self.operations, spend):
            shown = [operation.polls, operation.sends] if self.took_effect(operation) else [operation.polls]
            for by_key in shown:
                for key, records in by_key.items():
                    log = held.setdefault(key, {})
                    for offset, value in records:
                        if offset is not None:
                            log.setdefault(offset, {}).setdefault(value, operation)
        return held
