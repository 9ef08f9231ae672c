"""Checks a known order of operations against real time."""

from collections.abc import Iterable

from fencepost.checkers.linearizability.operation import Operation


def out_of_order(groups: Iterable[Iterable[Operation]]) -> tuple[Operation, Operation] | None:
    """Return (earlier, later) if `earlier` returned before `later` was called, but is in a later group. Else None.

    The groups are in their required order. The operations inside a group may be in any order. Real time allows this
    exactly if there is no such pair.
    """
    latest: Operation | None = None
    for group in groups:
        newest = latest
        for operation in group:
            if latest is not None and operation.ret is not None and operation.ret < latest.call:
                return operation, latest
            if newest is None or operation.call > newest.call:
                newest = operation
        latest = newest
    return None
