"""What a history shows of each log: which values lay at which offsets, who sent them and who polled them.

Where each inference comes from:

- **Polls** count whatever became of their operation, `fail` and `info` too: Kafka shows consumers committed records
  only, and a record that was shown was there, even if the transaction that looked at it then aborted.
- **Sends** count when they must have taken effect: their operation is `ok`, or it is `info` and an `ok` poll returned
  something that it sent (all of a transaction's sends commit together). A send that failed, or that nobody can prove,
  says nothing about the log.
- **A value that was sent more than once** does not show which send a poll saw. Nothing is inferred from its sender.

Offsets may have gaps (transaction markers take offsets that no client sees), so that the analysis works with a record's
*position*: its rank among the offsets of the log that are known to hold something.
"""

from collections.abc import Container
from typing import NamedTuple

from fencepost.checkers.anomalies.logs.operations import KEPT_VALUES, LogOperation, Record
from fencepost.checkers.core.pace import Spend, paced
from fencepost.histories.event import FAIL, INFO, OK

_CERTAINTY = {FAIL: 0, INFO: 1, OK: 2}


class KnownLog:
    """One log, as far as the history shows it.

    offsets: those known to hold something, ascending; a record's position is the index here.
    values: at each position, every value that was seen there, each with the first operation that showed it, in the
        order of the history; one, in a correct log.
    positions: of each value, ascending; one, in a correct log.
    resent: the values that were sent more than once; only an offset locates one of them.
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

    def position(self, record: Record) -> int | None:
        """Where the record lies; None if nobody can tell (not seen, or seen at several offsets and told none)."""
        if record.offset is not None:
            position = self._by_offset.get(record.offset)
            if position is not None and record.value in self.values[position]:
                return position
        positions = self.positions.get(record.value, ())
        return positions[0] if len(positions) == 1 and record.value not in self.resent else None

    def distance(self, earlier: Record, later: Record) -> int:
        """By how many positions the second lies behind the first; 1, as it should be, if nobody can tell."""
        first, second = self.position(earlier), self.position(later)
        return 1 if first is None or second is None else second - first

    def between(self, earlier: Record, later: Record) -> list[Record]:
        """The first `KEPT_VALUES` records that are known to lie between the two; `distance` gives their number."""
        first, second = self.position(earlier), self.position(later)
        if first is None or second is None:
            return []
        return [Record(self.offsets[at], next(iter(self.values[at]))) for at in range(first + 1, second)[:KEPT_VALUES]]


class Contract(NamedTuple):
    """Why something that is no fault everywhere is none here; None where it is one."""

    uncommitted_reads: str | None = None
    unseen: str | None = None
    information_cycles: str | None = None


class LogView:
    """Every log of a history.

    operations: all of them, as invoked.
    contract: what the history is judged by.
    writers: by key and value, the operation that sent it; of several, the one most certain to have taken effect.
    resent: by key and value, all operations that sent it, where there are several.
    polled: by key and value, the first `ok` operation that polled it.
    logs: by key, what is known of the log.
    unsent: (key, record, operation) of each polled value that no operation sent.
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
            operation.number for operation in operations if operation.type == INFO and self.first_polled(operation)}
        self.logs = {key: KnownLog(held, self.resent.get(key, {})) for key, held in self._held(spend).items()}
        self.unsent = [
            (key, record, operation) for operation in paced(operations, spend)
            for key, records in operation.polls.items()
            for record in records if record.value not in self.writers.get(key, {})]
        #: When the last poll began that succeeded and was its process's last; None if there is none.
        last_polls = {operation.process: operation for operation in operations if operation.has_poll}
        self._final_poll = max((poll.call for poll in last_polls.values() if poll.type == OK), default=None)

    def took_effect(self, operation: LogOperation) -> bool:
        """Whether what it sent must have been committed."""
        return operation.type == OK or operation.number in self._proven

    def first_polled(self, operation: LogOperation) -> tuple[str, Record] | None:
        """The first record that only this operation sent and that an `ok` poll returned, with its key."""
        return next((
            (key, record) for key, records in operation.sends.items() for record in records
            if record.value in self.polled.get(key, {}) and not self.is_resent(key, record.value)), None)

    def is_resent(self, key: str, value: object) -> bool:
        """Whether the value was sent to this log more than once."""
        return value in self.resent.get(key, {})

    def precedes_final_poll(self, operation: LogOperation) -> bool:
        """Whether some process ended with a successful poll that began after this operation."""
        end = operation.call if operation.ret is None else operation.ret
        return self._final_poll is not None and end <= self._final_poll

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
