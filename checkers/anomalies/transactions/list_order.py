"""Infers the version order of append-only lists from reads.

A read shows all earlier appends in order: `[1, 3]` means that 1 was appended before 3. So the longest read of a key
gives its version order. Appends that it does not show came later, in an unknown order. If another read is not a prefix
of the longest one, no such order exists: that is incompatible-order.
"""

from collections import Counter
from collections.abc import Iterator
from itertools import pairwise
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.anomalies.transactions.observations import Observations
from fencepost.checkers.anomalies.transactions.transaction import READ, Transaction, shown
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import FAIL, OK
from fencepost.histories.text.notation import key_name, literal

type Elements = tuple[Any, ...]


class ListOrder:
    """The version order of every key. `longest` maps each key to its longest read and the reader."""

    def __init__(self, history: Observations) -> None:
        self.history = history
        self.longest: dict[Any, tuple[Elements, Transaction]] = {}
        for transaction in history.possible:
            for f, key, value in transaction.operations:
                if f == READ and value and (key not in self.longest or len(value) > len(self.longest[key][0])):
                    self.longest[key] = value, transaction
        self._preceding = {key: _preceding(elements) for key, (elements, _) in self.longest.items()}
        self._last = {key: elements[-1:] for key, (elements, _) in self.longest.items()}

    def preceding(self, key: Any, element: Any) -> Elements:
        """Return the element that precedes this one in the key's list, as a 1-tuple; () if it is the first.

        An element that no read shows is taken to follow the last element of the longest read.
        """
        preceding: Elements | None = self._preceding.get(key, {}).get(element)
        return self._last.get(key, ()) if preceding is None else preceding

    def following_writers(self) -> dict[Any, dict[int, list[int]]]:
        """Return key -> a writer -> the writers that appended next. Writers are indexes into `history.possible`."""
        following: dict[Any, dict[int, list[int]]] = {}
        for key, (elements, _) in self.longest.items():
            writers = self.history.writers.get(key, {})
            read = dict.fromkeys(writers[element] for element in elements if element in writers)
            following[key] = {earlier: [later] for earlier, later in pairwise(read)}
            if read:
                following[key][next(reversed(read))] = [
                    writer for writer in dict.fromkeys(writers.values()) if writer not in read
                ]
        return following


def _preceding(elements: Elements) -> dict[Any, Elements]:
    distinct = list(dict.fromkeys(elements))
    return {element: tuple(distinct[max(position - 1, 0) : position]) for position, element in enumerate(distinct)}


def incompatible_orders(order: ListOrder) -> Iterator[Anomaly]:
    """Find incompatible-order: neither of two reads of a list is a prefix of the other. One case per key.

    Elle treats it as a dirty read.
    """
    reported: set[Any] = set()
    for transaction in order.history.possible:
        for f, key, value in transaction.operations:
            if f == READ and value and key not in reported:
                longest, reader = order.longest[key]
                if longest[: len(value)] != value:
                    reported.add(key)
                    yield Anomaly(
                        "incompatible-order",
                        f"{transaction.words()} read {key_name(key)} = {shown(value)} and {reader.words()} "
                        f"read {shown(longest)}: no order of appends gives both",
                        (transaction.number, reader.number),
                        {"key": plain_value(key), "values": [plain_value(value), plain_value(longest)]},
                    )


def duplicate_elements(order: ListOrder) -> Iterator[Anomaly]:
    """Find duplicate-elements: a read shows an element twice, although it was appended once."""
    for transaction in order.history.possible:
        for f, key, value in transaction.operations:
            if f == READ and len(set(value)) != len(value):
                repeated = [element for element, times in Counter[Any](value).items() if times > 1]
                yield Anomaly(
                    "duplicate-elements",
                    f"{transaction.words()} read {key_name(key)} = {shown(value)}, with "
                    f"{', '.join(map(literal, repeated))} more than once",
                    (transaction.number,),
                    {"key": plain_value(key), "elements": plain_value(repeated)},
                )


def dirty_updates(order: ListOrder) -> Iterator[Anomaly]:
    """Find dirty-update: an `ok` append follows an append of a failed transaction.

    Appends of indeterminate transactions may lie between the two.
    """
    for key, (elements, reader) in order.longest.items():
        failed: Transaction | None = None
        for element in dict.fromkeys(elements):
            writer = _writer(order.history, key, element)
            if writer is not None and writer.type == FAIL:
                failed = failed or writer
            elif writer is not None and writer.type == OK:
                if failed is not None:
                    yield Anomaly(
                        "dirty-update",
                        f"{writer.words()} appended {literal(element)} to {key_name(key)} after {failed.words()} had "
                        f"appended to it and failed: {reader.words()} read {shown(elements)}",
                        (failed.number, writer.number, reader.number),
                        {"key": plain_value(key), "element": plain_value(element)},
                    )
                failed = None


def garbage_reads(order: ListOrder) -> Iterator[Anomaly]:
    """Find garbage-read: an element that no transaction appended follows an appended one. One case per key.

    Unknown elements at the start of a list may be older than the history, so they only make the verdict UNKNOWN.
    """
    for key, (elements, reader) in order.longest.items():
        appended = False
        for element in elements:
            if _writer(order.history, key, element) is not None:
                appended = True
            elif appended:
                yield Anomaly(
                    "garbage-read",
                    f"{reader.words()} read {key_name(key)} = {shown(elements)}, but no transaction appended "
                    f"{literal(element)} to {key_name(key)}",
                    (reader.number,),
                    {"key": plain_value(key), "value": plain_value(element)},
                )
                break


def misordered_appends(order: ListOrder) -> Iterator[Anomaly]:
    """Find misordered-appends: an append is not preceded by its transaction's earlier append. One case per key."""
    for key, (elements, reader) in order.longest.items():
        previous = order.history.previous.get(key)
        if not previous:
            continue
        earlier: set[Any] = set()
        for element in elements:
            if element in previous and previous[element] not in earlier:
                writer = order.history.possible[order.history.writers[key][element]]
                yield Anomaly(
                    "misordered-appends",
                    f"{writer.words()} appended {literal(previous[element])} and then {literal(element)} to "
                    f"{key_name(key)}, but {reader.words()} read {shown(elements)}",
                    (writer.number, reader.number),
                    {"key": plain_value(key), "elements": plain_value((previous[element], element))},
                )
                break
            earlier.add(element)


def _writer(history: Observations, key: Any, element: Any) -> Transaction | None:
    place = history.writers.get(key, {}).get(element)
    return history.failed_writers.get(key, {}).get(element) if place is None else history.possible[place]
