"""Checks FIFO queues with unique elements, by looking for the few patterns that make such a history invalid.

Henzinger, Sezgin and Vafeiadis, "Aspect-oriented linearizability proofs" (CONCUR 2013): if every element is enqueued
once, the history is linearizable unless:
- an element is dequeued twice, or before it was enqueued, or was never enqueued;
- a was enqueued before b, and b was dequeued before a, or a was never dequeued;
- a dequeue found the queue empty, but some element was certainly in the queue throughout its interval.

A crashed enqueue took effect if its element was dequeued; otherwise it may not have. A crashed dequeue may have taken
any element that no other dequeue took. So if there is one, the checker does not decide a violation that depends on an
element never being dequeued. It also does not decide a history that enqueues an element twice.
"""

from bisect import bisect_left
from collections.abc import Iterable
from math import inf
from typing import Any, NamedTuple

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.text.notation import literal

NAME = "queue order"


class _Element(NamedTuple):
    """One element of the queue, with the operations that added and removed it.

    enqueued: None for an initial element.
    dequeued: None if no dequeue returned the element.
    """

    enqueued: Operation | None
    dequeued: Operation | None
    #: The enqueue's interval. Initial elements come before all other times.
    call: float
    ret: float

    @property
    def taken(self) -> float:
        """The earliest time at which the element can have been dequeued."""
        return inf if self.dequeued is None else self.dequeued.call


def decide(operations: Iterable[Operation], initial: tuple[Any, ...], spend: Spend) -> PartOutcome | None:
    """Check the enqueues and dequeues of a queue that starts with the elements `initial`, oldest first."""
    enqueued: dict[Any, Operation | None] = dict.fromkeys(initial)
    if len(enqueued) != len(initial):
        return None
    dequeued: dict[Any, Operation] = {}
    empty: list[Operation] = []
    crashed = False
    twice: PartOutcome | None = None
    for operation in paced(operations, spend):
        if operation.f == "enqueue":
            if operation.argument in enqueued or operation.argument is None:
                return None
            enqueued[operation.argument] = operation
        elif operation.f != "dequeue":
            return None
        elif operation.ret is None:
            crashed = True
        elif operation.result is None:
            empty.append(operation)
        else:
            other = dequeued.setdefault(operation.result, operation)
            if other is not operation and twice is None:
                twice = _invalid(
                    f"{other.words()} and {operation.words()} took the same element, which was enqueued once",
                    other,
                    operation,
                )
    if twice is not None:
        return twice
    return _element_by_element(enqueued, dequeued, spend) or _in_order(
        enqueued, dequeued, empty, crashed, len(initial), spend
    )


def _element_by_element(
    enqueued: dict[Any, Operation | None],
    dequeued: dict[Any, Operation],
    spend: Spend,
) -> PartOutcome | None:
    for element, dequeue in paced(dequeued.items(), spend):
        if element not in enqueued:
            return _invalid(f"{dequeue.words()}, but {literal(element)} was never enqueued", dequeue)
        enqueue = enqueued[element]
        if enqueue is not None and dequeue.ret is not None and dequeue.ret < enqueue.call:
            return _invalid(
                f"{dequeue.words()} returned at {dequeue.ret}, before {enqueue.words()} was called at {enqueue.call}",
                dequeue,
                enqueue,
            )
    return None


def _in_order(
    enqueued: dict[Any, Operation | None],
    dequeued: dict[Any, Operation],
    empty: list[Operation],
    crashed: bool,
    first: int,
    spend: Spend,
) -> PartOutcome | None:
    elements = []
    for position, (element, enqueue) in enumerate(paced(enqueued.items(), spend)):
        dequeue = dequeued.get(element)
        if enqueue is None:
            # Initial elements come before all other times, in their order.
            elements.append((_Element(None, dequeue, -inf, -inf), position - first))
        elif enqueue.ret is not None:
            elements.append((_Element(enqueue, dequeue, enqueue.call, enqueue.ret), 0))
        elif dequeue is not None:
            elements.append((_Element(enqueue, dequeue, enqueue.call, inf), 0))
    overtaken = _overtaken(elements, spend)
    if overtaken is not None:
        older, newer = overtaken
        return None if crashed and older.dequeued is None else _overtaking(older, newer)
    never_empty = _never_empty([element for element, _ in elements], empty)
    if never_empty is None:
        return PartOutcome(NAME, True)
    return (
        None
        if crashed
        else _invalid(
            f"{never_empty.words()} found the queue empty, but from its call at {never_empty.call} to its return at "
            f"{never_empty.ret} some element was always in it",
            never_empty,
        )
    )


def _overtaken(elements: list[tuple[_Element, int]], spend: Spend) -> tuple[_Element, _Element] | None:
    """Return (older, newer) if `newer` was enqueued after `older`, but certainly dequeued before it.

    A pair whose older element was dequeued is preferred.

    Each element comes with a number that orders the initial elements, whose times are equal; it is 0 for the others.
    The sweep goes through the enqueues by their calls. Of the elements that were enqueued before, `last` leaves
    latest.
    """
    by_ret = sorted(elements, key=lambda item: (item[0].ret, item[1]))
    by_call = sorted(elements, key=lambda item: (item[0].call, item[1]))
    for only_dequeued in (True, False):
        last: _Element | None = None
        place = 0
        for newer, order in paced(by_call, spend):
            if newer.dequeued is None or newer.dequeued.ret is None:
                continue
            while place < len(by_ret) and (by_ret[place][0].ret, by_ret[place][1]) < (newer.call, order):
                older = by_ret[place][0]
                if (not only_dequeued or older.dequeued is not None) and (last is None or older.taken > last.taken):
                    last = older
                place += 1
            if last is not None and newer.dequeued.ret < last.taken:
                return last, newer
    return None


def _overtaking(older: _Element, newer: _Element) -> PartOutcome:
    assert newer.dequeued is not None
    first = (
        "an older element was in the initial queue"
        if older.enqueued is None
        else f"{older.enqueued.words()} returned at {older.ret}, before "
        + ("" if newer.enqueued is None else f"{newer.enqueued.words()} was called at {newer.call}")
    )
    then = "was never dequeued" if older.dequeued is None else f"was dequeued no earlier than {older.dequeued.call}"
    operations = [
        operation
        for operation in (older.enqueued, newer.enqueued, older.dequeued, newer.dequeued)
        if operation is not None
    ]
    operations.sort(key=lambda operation: operation.call)
    return _invalid(
        f"{first}; but the older element {then}, and {newer.dequeued.words()} returned at {newer.dequeued.ret}",
        *operations,
    )


def _never_empty(elements: list[_Element], empty: list[Operation]) -> Operation | None:
    """Return the first dequeue that found the queue empty although it certainly was not, throughout the interval."""
    # Merge the intervals in which some element was certainly in the queue.
    starts: list[float] = []
    ends: list[float] = []
    for start, end in sorted((element.ret, element.taken) for element in elements if element.ret < element.taken):
        if starts and start < ends[-1]:
            ends[-1] = max(ends[-1], end)
        else:
            starts.append(start)
            ends.append(end)
    for dequeue in empty:
        place = bisect_left(starts, dequeue.call) - 1
        if place >= 0 and dequeue.ret is not None and dequeue.ret < ends[place]:
            return dequeue
    return None


def _invalid(reason: str, *operations: Operation) -> PartOutcome:
    return PartOutcome(NAME, False, operations, reason)
