"""Indexes a history of transactions by the values that they wrote, and finds the anomalies that need no more.

Each value is written to a key only once, so a read shows which transaction it read from. A transaction is a list of
(function, key, value). It is `ok`, has failed, or is indeterminate (`info`). The anomalies here are the same for lists
and for registers: G1a (aborted read), G1b (intermediate read) and lost-update.
"""

from collections.abc import Callable, Container, Iterator
from functools import cached_property
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.consistency import MISSED_OWN_WRITE
from fencepost.checkers.anomalies.transactions.transaction import READ, Transaction, shown
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import FAIL, OK
from fencepost.histories.interpretation.initial import initial_advice
from fencepost.histories.text.notation import key_name, literal

#: Maps the value of a read to the written values that it shows. The last is the current version.
Seen = Callable[[Any], tuple[Any, ...]]
#: The source of a read of the initial state.
INITIAL = -1
_NOBODY: dict[Any, int] = {}


class Observations:
    """A history of transactions, indexed by written value.

    all: every transaction.
    possible: the transactions that may have taken effect (`ok` and `info`).
    writers: key -> value -> the writer's index in `possible`.
    written: for each of `possible`, key -> the last value that it wrote.
    failed_writers: key -> value -> the failed transaction that wrote it.
    intermediate: like `writers`, for values that the writer itself overwrote.
    previous: key -> value -> the value that its writer had written to the key just before, if any.
    revisiting: those of `possible` that access some key more than once.
    repeated: one message for each value that was written to a key more than once. Nothing can be inferred then.
    seen: maps the value of a read to the written values that it shows.
    initial: the value of a register that was never written.
    """

    def __init__(self, transactions: list[Transaction], seen: Seen, initial: Any = None) -> None:
        self.initial = initial
        self.all = transactions
        self.possible = [transaction for transaction in transactions if transaction.type != FAIL]
        self.seen = seen
        self.writers: dict[Any, dict[Any, int]] = {}
        self.written: list[dict[Any, Any]] = []
        self.intermediate: dict[Any, dict[Any, int]] = {}
        self.previous: dict[Any, dict[Any, Any]] = {}
        self.failed_writers: dict[Any, dict[Any, Transaction]] = {}
        self.repeated: list[str] = []
        self.revisiting: list[Transaction] = []
        for position, transaction in enumerate(self.possible):
            self._index(position, transaction)
        for transaction in transactions:
            if transaction.type == FAIL:
                for f, key, value in transaction.operations:
                    if f != READ:
                        self._once(f, key, value, transaction)
                        self.failed_writers.setdefault(key, {})[value] = transaction

    def _index(self, place: int, transaction: Transaction) -> None:
        last: dict[Any, Any] = {}
        keys = set()
        for f, key, value in transaction.operations:
            keys.add(key)
            if f != READ:
                writers = self.writers.get(key) or self.writers.setdefault(key, {})
                if value in writers or value == self.initial:
                    self._once(f, key, value, transaction)
                writers[value] = place
                if key in last:
                    self.intermediate.setdefault(key, {})[last[key]] = place
                    self.previous.setdefault(key, {})[value] = last[key]
                last[key] = value
        self.written.append(last)
        if len(keys) < len(transaction.operations):
            self.revisiting.append(transaction)

    def _once(self, f: str, key: Any, value: Any, transaction: Transaction) -> None:
        known = self.writers.get(key, {}).get(value)
        earlier = self.failed_writers.get(key, {}).get(value) if known is None else self.possible[known]
        if value == self.initial and f == "w":
            self.repeated.append(
                f"{transaction.words()} wrote {'null' if value is None else shown(value)} to "
                f"{key_name(key)}, which stands for "
                "the initial state: nothing can be inferred unless each write has a unique value"
            )
        elif earlier is not None:
            self.repeated.append(
                f"{literal(value)} was written to {key_name(key)} by {earlier.words()} and by "
                f"{transaction.words()}: unless each value is written once, nothing can be inferred"
            )

    @cached_property
    def reads(self) -> list[tuple[int, Any, Any, int | None]]:
        """Every read of an `ok` transaction, as (reader, key, value, source).

        source: the writer of the version that it returned; INITIAL; or None if no possible transaction wrote it.
        """
        seen, writers = self.seen, self.writers
        return [
            (
                position,
                key,
                value,
                writers.get(key, _NOBODY).get(elements[-1]) if (elements := seen(value)) else INITIAL,
            )
            for position, transaction in enumerate(self.possible)
            if transaction.type == OK
            for f, key, value in transaction.operations
            if f == READ
        ]

    def unwritten(self) -> list[str]:
        """Return the gap for values that were read but never written, if there are any.

        They may be older than the history, so they are not always an anomaly. For lists, this checks the longest read
        and the last element of every other read.
        """
        longest: dict[Any, tuple[int, tuple[Any, ...]]] = {}
        found: dict[tuple[Any, Any], int] = {}
        for place, key, value, source in self.reads:
            if source is None:
                self._note_unwritten(place, key, self.seen(value)[-1:], found)
            if type(value) is tuple and (key not in longest or len(value) > len(longest[key][1])):
                longest[key] = place, value
        for key, (place, value) in longest.items():
            self._note_unwritten(place, key, self.seen(value), found)
        if not found:
            return []
        (key, value), place = next(iter(found.items()))
        number = "one value was" if len(found) == 1 else f"{len(found)} values were"
        # Lists start empty, and a read of the initial state shows that it is not this value.
        is_initial_known = longest or self.initial is not None or any(read[-1] == INITIAL for read in self.reads)
        advice = None if is_initial_known else initial_advice(element for _, element in found)
        causes = "either the history lacks the writers, or the database returned a corrupt value"
        return [
            f"{number} read but never written, first {shown(value)} in {key_name(key)} by "
            f"{self.possible[place].words()}: " + (causes if advice is None else f"{advice}; otherwise {causes}")
        ]

    def _note_unwritten(
        self, place: int, key: Any, elements: tuple[Any, ...], found: dict[tuple[Any, Any], int]
    ) -> None:
        written, failed = self.writers.get(key, {}), self.failed_writers.get(key, {})
        for element in elements:
            if element not in written and element not in failed:
                found.setdefault((key, element), place)


def aborted_reads(history: Observations) -> Iterator[Anomaly]:
    """Find G1a: an `ok` transaction read a write of a failed transaction.

    Reading a write of an indeterminate transaction is not an anomaly. It proves that the writer committed.
    """
    if not history.failed_writers:
        return
    for place, key, value, _ in history.reads:
        failed = history.failed_writers.get(key)
        if not failed:
            continue
        for element in history.seen(value):
            if failed and element in failed:
                reader, writer = history.possible[place], failed[element]
                yield Anomaly(
                    "G1a",
                    f"{reader.words()} read {key_name(key)} = {shown(value)}, but {literal(element)} was written by "
                    f"{writer.words()}, which failed",
                    (writer.number, reader.number),
                    {"key": plain_value(key), "value": plain_value(element)},
                )


def intermediate_reads(history: Observations) -> Iterator[Anomaly]:
    """Find G1b: an `ok` transaction read a version that its writer replaced before committing.

    A transaction may read its own intermediate versions. The writer may be indeterminate.
    """
    overwriting = {place for places in history.intermediate.values() for place in places.values()}
    for place, key, value, source in history.reads:
        if source not in overwriting or source == place:
            continue
        elements = history.seen(value)
        if (writer_place := history.intermediate.get(key, {}).get(elements[-1])) is not None:
            reader, writer = history.possible[place], history.possible[writer_place]
            yield Anomaly(
                "G1b",
                f"{reader.words()} read {key_name(key)} = {shown(value)}, an intermediate version of {writer.words()}, "
                f"which wrote to {key_name(key)} again after {literal(elements[-1])}",
                (writer.number, reader.number),
                {"key": plain_value(key), "value": plain_value(elements[-1])},
            )


def missed_own_writes(history: Observations, forbidden: Container[str]) -> Iterator[Anomaly]:
    """Find missed-own-write, unless `internal` is among the forbidden kinds, which includes it."""
    if "internal" in forbidden or MISSED_OWN_WRITE not in forbidden:
        return
    for transaction in history.revisiting:
        own: dict[Any, tuple[Any, ...]] = {}
        for f, key, value in transaction.operations:
            if f != READ:
                own[key] = (*own.get(key, ()), value) if f == "append" else (value,)
            elif key in own and history.seen(value)[-len(own[key]) :] != own[key]:
                yield Anomaly(
                    MISSED_OWN_WRITE,
                    f"{transaction.words()} read {key_name(key)} = {shown(value)}, but had written "
                    f"{', '.join(map(shown, own[key]))} before",
                    (transaction.number,),
                    {"key": plain_value(key), "value": plain_value(value), "expected": plain_value(own[key][-1])},
                )
                break


def lost_updates(history: Observations) -> Iterator[Anomaly]:
    """Find lost-update: several transactions read the same version of a key and then wrote the key.

    This needs no version order. Only `ok` transactions count, because the others may have aborted.
    """
    updates: dict[Any, dict[Any, list[Transaction]]] = {}
    for transaction in history.revisiting:
        if transaction.type == OK:
            for key, value in _updated(transaction).items():
                updates.setdefault(key, {}).setdefault(value, []).append(transaction)
    for key, by_value in updates.items():
        for value, transactions in by_value.items():
            if len(transactions) > 1:
                yield Anomaly(
                    "lost-update",
                    f"{len(transactions)} transactions read {key_name(key)} = {shown(value)} and then "
                    f"wrote {key_name(key)}: {', '.join([transaction.words() for transaction in transactions])}",
                    tuple([transaction.number for transaction in transactions]),
                    {"key": plain_value(key), "value": plain_value(value)},
                )


def _updated(transaction: Transaction) -> dict[Any, Any]:
    """Return key -> the first version read, for the keys that the transaction read before writing them."""
    first_read: dict[Any, Any] = {}
    updated: dict[Any, Any] = {}
    written: dict[Any, None] = {}
    for f, key, value in transaction.operations:
        if f == READ:
            if key not in written:
                first_read.setdefault(key, value)
        else:
            if key in first_read:
                updated[key] = first_read[key]
            written[key] = None
    return updated
