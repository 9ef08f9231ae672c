"""Checks two kinds of histories of a set.

Only adds and reads of the whole set. Each read must contain all smaller reads, which gives the order of the reads. An
element was added before the first read that contains it, and after the last read that does not.
    add(1), add(2), read() -> (2,) and read() -> (1, 2)        valid if the adds overlap the first read
    add(1), add(2), read() -> (2,) and read() -> (1,)          invalid: neither read can be the earlier one

Only operations on single elements, each added and removed at most once. The elements are independent, and each goes
from absent to present to absent.

The checker does not decide a history that adds an element twice, or that has both removes and reads of the whole set.
"""

from collections.abc import Iterable, Sequence
from math import inf
from typing import Any

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.operation import Operation, PartOutcome, out_of_order
from fencepost.histories.text.notation import literal

NAME = "set elements"
_MOST_NAMED = 8


def decide(operations: Iterable[Operation], initial: tuple[Any, ...], spend: Spend) -> PartOutcome | None:
    """Check the operations of a set that starts with the elements `initial`."""
    # An initial element has None for its add.
    adds: dict[Any, Operation | None] = dict.fromkeys(initial)
    removes: dict[Any, Operation] = {}
    lookups: dict[Any, list[Operation]] = {}
    reads: list[Operation] = []
    for operation in paced(operations, spend):
        if operation.f == "add":
            if operation.argument in adds or operation.result is False:
                return None
            adds[operation.argument] = operation
        elif operation.f == "remove":
            if operation.result is False or removes.setdefault(operation.argument, operation) is not operation:
                return None
        elif operation.f not in ("contains", "read"):
            return None
        elif operation.ret is not None:
            if operation.f == "read":
                reads.append(operation)
            else:
                lookups.setdefault(operation.argument, []).append(operation)
    if not reads:
        return _one_by_one(adds, removes, lookups, spend)
    return None if removes or lookups else _all_together(adds, reads, spend)


# --- added only, read all together -----------------------------------------------------------------------------------


def _all_together(
    adds: dict[Any, Operation | None],
    reads: list[Operation],
    spend: Spend,
) -> PartOutcome | None:
    """Check a set that only grows. `groups` alternates between adds and the equal reads that first have them."""
    reads.sort(key=lambda read: (len(read.result), read.call))
    groups: list[list[Operation]] = []
    seen = {element: None for element, add in adds.items() if add is None}
    before: Operation | None = None
    for read in reads:
        spend(0)
        held = dict.fromkeys(read.result)
        if len(held) != len(read.result):
            return _invalid(f"{read.words()} holds an element twice", read)
        if missing := [element for element in seen if element not in held]:
            return _missing(missing[0], before, read)
        new = [element for element in read.result if element not in seen]
        if unknown := [element for element in new if element not in adds]:
            return _invalid(f"{read.words()} holds {literal(unknown[0])}, which was never added", read)
        if new or not groups:
            groups += [[add for element in new if (add := adds[element]) is not None], []]
            seen = held
        groups[-1].append(read)
        before = read
    groups.append(
        [add for element, add in adds.items() if element not in seen and add is not None and add.ret is not None]
    )
    found = out_of_order(paced(groups, spend))
    return PartOutcome(NAME, True) if found is None else _out_of_time(*found)


def _missing(element: Any, before: Operation | None, read: Operation) -> PartOutcome:
    if before is None:
        return _invalid(f"{read.words()} lacks {literal(element)}, which is an initial element", read)
    return _invalid(
        f"{before.words()} holds {literal(element)}, which {read.words()} lacks though it is not smaller: "
        "neither can be the earlier one",
        before,
        read,
    )


def _out_of_time(earlier: Operation, later: Operation) -> PartOutcome:
    if earlier.f == "add" and later.f == "read":
        why = f"the read lacks {literal(earlier.argument)}"
    elif earlier.f == "add":
        why = "a read holds the second element without the first"
    elif later.f == "add":
        why = f"the read holds {literal(later.argument)}"
    else:
        why = "the later read lacks an earlier element"
    return _invalid(
        f"{earlier.words()} returned at {earlier.ret}, before {later.words()} was called at {later.call}; but {why}",
        earlier,
        later,
    )


# --- one by one ------------------------------------------------------------------------------------------------------


def _one_by_one(
    adds: dict[Any, Operation | None],
    removes: dict[Any, Operation],
    lookups: dict[Any, list[Operation]],
    spend: Spend,
) -> PartOutcome | None:
    for element in paced(dict.fromkeys([*adds, *removes, *lookups]), spend):
        add, remove = adds.get(element), removes.get(element)
        present = [lookup for lookup in lookups.get(element, ()) if lookup.result is True]
        absent = [lookup for lookup in lookups.get(element, ()) if lookup.result is not True]
        is_initial = element in adds and add is None
        if not any(_possible(is_initial, kept, gone, present, absent) for kept, gone in _choices(add, remove)):
            related = [*present, *absent, *(operation for operation in (add, remove) if operation is not None)]
            related.sort(key=lambda operation: operation.call)
            return _invalid(
                f"no order of the operations on {literal(element)} explains their results: "
                + ", ".join(
                    f"{operation.words()} from {operation.call} to {operation.ret}"
                    for operation in related[:_MOST_NAMED]
                ),
                *related,
            )
    return PartOutcome(NAME, True)


def _choices(add: Operation | None, remove: Operation | None) -> list[tuple[Operation | None, Operation | None]]:
    """Return the possible (add, remove) pairs. A crashed operation may not have happened."""
    kept = [add] if add is None or add.ret is not None else [add, None]
    gone = [remove] if remove is None or remove.ret is not None else [remove, None]
    return [(element, other) for element in kept for other in gone]


def _possible(
    is_initial: bool,
    add: Operation | None,
    remove: Operation | None,
    present: Sequence[Operation],
    absent: Sequence[Operation],
) -> bool:
    """Return whether the add and the remove have linearization points that explain the lookups."""
    if (
        remove is not None
        and remove.ret is not None
        and remove.result is None
        and not is_initial
        and _possible(is_initial, add, None, present, [*absent, remove])
    ):
        # The remove came first and removed nothing.
        return True
    if not is_initial and add is None:
        return remove is None and not present
    if add is None and remove is None:
        return not absent
    # The add takes effect after its call, and before it or any lookup that finds the element returns.
    added_from = -inf if add is None else add.call
    added_by = -inf if add is None else min(map(_return, (add, *present)))
    if remove is None:
        return added_from <= added_by and all(absence.call <= added_by for absence in absent)
    added_by = min(added_by, _return(remove))
    removed_from = max([remove.call, added_from, *(lookup.call for lookup in present)])
    if added_from > added_by or removed_from > _return(remove):
        return False
    if removed_from <= added_by:
        return True  # the element need be present only for an instant
    # It was certainly present from `added_by` to `removed_from`, so no lookup that misses it may lie within that time.
    return all(absence.call <= added_by or _return(absence) >= removed_from for absence in absent)


def _return(operation: Operation) -> float:
    return inf if operation.ret is None else operation.ret


def _invalid(reason: str, *operations: Operation) -> PartOutcome:
    return PartOutcome(NAME, False, operations, reason)
