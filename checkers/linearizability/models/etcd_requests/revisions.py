"""Prepares a report of etcd's robustness tests for the linearizability search, using its revisions and watches.

A *failed* (`crashed`) write is one whose result is unknown.

A failed write may take effect at any later time, and hundreds of them make a search endless. But each change makes
exactly one revision. So a failed write has made one that no acknowledged write has made, and that fits what watches and
reads have seen of it. Otherwise nobody has seen its effect, and the verdict is the same without it.

Example: acknowledged writes have made revisions 2 and 4, and a watch saw a put of x at revision 3. A failed put of that
value to x is kept, and may make only revision 3. A failed put to y is dropped.

What a watch or a read has seen of an old revision becomes an operation that is legal only at that revision.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate, islice

from fencepost.checkers.core.budget import paced
from fencepost.checkers.linearizability.models.etcd_requests.layouts import value_of
from fencepost.checkers.linearizability.models.etcd_requests.messages import (
    COMPACTED,
    FUTURE,
    OLD_RANGE,
    WATCH,
    Found,
    KeyChange,
    Range,
    StepResult,
    Txn,
    TxnResult,
    TxnStep,
)
from fencepost.checkers.linearizability.operation import Operation, Recorded
from fencepost.histories.foreign.context import WATCH_FILES, ReadContext
from fencepost.histories.text.plurals import count

#: An empty store is at revision 1.
_FIRST_CHANGE = 2


class _Times:
    """When the store can have been at each revision, by the operations that have returned.

    last: the highest revision that any of them shows.
    """

    def __init__(self, returned: Sequence[Operation]) -> None:
        dated = sorted(
            (operation.result.revision, operation.call, operation.ret or 0)
            for operation in returned
            if operation.result.revision
        )
        self._revisions = [revision for revision, _, _ in dated]
        begin, end = min(operation.call for operation in returned), max(operation.ret or 0 for operation in returned)
        #: For each place in `_revisions`: the latest call before it, and the earliest return from it on.
        self._calls = list(accumulate((call for _, call, _ in dated), max, initial=begin))
        self._returns = list(accumulate((ret for _, _, ret in reversed(dated)), min, initial=end))[::-1]
        asked = [_asked_revision(operation) for operation in returned if operation.result.body != FUTURE]
        self.last = max([1, *self._revisions, *asked])

    def made_by(self, revision: int) -> int:
        """Return the time by which the revision was made."""
        return self._returns[bisect_left(self._revisions, revision)]

    def seen(self, f: str, argument: KeyChange | Range, result: object, process: object) -> Operation:
        """Turn what a watch or a read saw of an old revision into an operation.

        Its interval covers the time in which that revision was made, so that the search can place it directly after.
        """
        call = self._calls[bisect_left(self._revisions, argument.revision)]
        # It returns after the request that shows the revision, so that a request that is wrong is found first.
        return Operation(call, max(call, self.made_by(argument.revision)) + 1, f, argument, result, process)


def use_revisions(operations: Recorded, reading: ReadContext) -> None:
    """Narrow down the failed writes, and add what was seen of old revisions."""
    if not (returned := [operation for operation in operations if not operation.crashed]):
        return
    results = [found for operation in returned for found in _results(operation)]
    _account_for_fields(results, reading)
    times = _Times(returned)
    acknowledged = dict.fromkeys(change for operation in returned for change in _changes(operation))
    watched = _watched(times.last, reading)
    made = {change.revision for change in acknowledged}
    refused = [_asked_revision(operation) for operation in returned if operation.result.body == COMPACTED]
    # A refusal may be due to a failed compaction, at a revision that no answer shows.
    last = max([times.last, *map(_asked_revision, operations)]) if refused else times.last
    # Each needs a write of its own, so no more of them can be reached than there are operations.
    others = islice((number for number in range(_FIRST_CHANGE, last + 1) if number not in made), len(operations))
    unexplained = _changes_seen_at(others, watched, results)
    kept = []
    for operation in operations:
        if not operation.crashed:
            kept.append(operation)
            continue
        reading.spend()
        narrowed = _narrowed(operation, unexplained, times, refused)
        if narrowed is None:
            reading.left_out["failed writes without a visible effect"] += 1
        else:
            kept.append(narrowed)
    seen = [
        times.seen(WATCH, revision, None, client)
        for revision, client in watched.items()
        if revision not in acknowledged
    ]
    seen += _old_ranges(returned, times)
    if seen:
        reading.note(f"watch events and reads of old revisions are checked as {count(len(seen), 'more operation')}")
    operations[:] = [*kept, *seen]


def _changes_seen_at(
    revisions: Iterable[int], watched: dict[KeyChange, str], results: Sequence[Found | StepResult]
) -> dict[int, dict[KeyChange, None]]:
    """Return what watches and reads have seen of each of these revisions, as an ordered set of changes."""
    seen: dict[int, dict[KeyChange, None]] = {revision: {} for revision in revisions}
    # A wrong read would rule out the right write, and another operation would be blamed. So watches come first.
    in_watches = {change.revision for change in watched}
    only_read = [change for change in _read_changes(results) if change.revision not in in_watches]
    for change in (*watched, *only_read):
        if change.revision in seen:
            seen[change.revision][change] = None
    return seen


def _watched(last: int, reading: ReadContext) -> dict[KeyChange, str]:
    """Return the changes up to this revision that watches have reported, each with its first client."""
    del reading.left_out[WATCH_FILES]
    watched: dict[KeyChange, str] = {}
    for event in paced(reading.watch_events, reading.spend):
        if event.revision > last:
            reading.left_out["watch events after the last response"] += 1
        else:
            value = None if event.is_deletion else value_of(event.value)
            watched.setdefault(KeyChange(event.revision, event.key, event.is_deletion, value), event.client)
    return watched


def _narrowed(
    failed: Operation, unexplained: dict[int, dict[KeyChange, None]], times: _Times, refused: Sequence[int]
) -> Operation | None:
    """Return the failed operation with the revisions that it may have made, or None if no answer can depend on it.

    unexplained: the revisions that no acknowledged write has made, with what was seen of each.
    refused: the revisions that were said to be compacted.
    """
    request = failed.argument
    if failed.f == "compact":
        return failed if any(revision <= request for revision in refused) else None
    if not isinstance(request, Txn):
        return failed
    possible = [
        revision
        for revision, changes in unexplained.items()
        if failed.call <= times.made_by(revision)
        and (_can_make(request.on_success, changes) or _can_make(request.on_failure, changes))
    ]
    return failed._replace(argument=request._replace(may_make=tuple(possible))) if possible else None


def _can_make(steps: Sequence[TxnStep], changes: Iterable[KeyChange]) -> bool:
    """Whether one branch of a transaction writes, and has a step for each of these changes."""
    writes = [step for step in steps if step[0] != "range"]
    return bool(writes) and all(any(_is_step(change, step) for step in writes) for change in changes)


def _is_step(change: KeyChange, step: TxnStep) -> bool:
    match step:
        case ("put", change.key, value, _):
            return not change.is_deletion and change.value in (None, value)
    return change.is_deletion and step == ("delete", change.key)


def _asked_revision(operation: Operation) -> int:
    """Return the revision that a range or a compaction names, or else 0."""
    request = operation.argument
    if isinstance(request, Range):
        return request.revision
    return int(request) if operation.f == "compact" else 0


def _changes(operation: Operation) -> Iterator[KeyChange]:
    """Yield what the operation has certainly changed. A put with a lease does nothing if the lease has gone."""
    revision, body = operation.result
    if isinstance(body, TxnResult):
        steps = operation.argument.on_failure if body.failure else operation.argument.on_success
        for step, result in zip(steps, body.results, strict=False):
            match step:
                case ("put", key, value, 0):
                    yield KeyChange(revision, key, False, value)
                case ("delete", key) if result.deleted:
                    yield KeyChange(revision, key, True)


def _results(operation: Operation) -> Sequence[Found | StepResult]:
    body = operation.result.body
    if isinstance(body, TxnResult):
        return body.results
    return [body] if isinstance(body, Found) else []


def _read_changes(results: Iterable[Found | StepResult]) -> Iterator[KeyChange]:
    for stored in dict.fromkeys(entry for found in results for entry in found.kvs):
        if stored.mod_revision is not None:
            yield KeyChange(stored.mod_revision, stored.key, False, stored.value)


def _old_ranges(returned: Sequence[Operation], times: _Times) -> Iterator[Operation]:
    for operation in returned:
        if isinstance(operation.result.body, Found) and 0 < operation.argument.revision < operation.result.revision:
            yield times.seen(OLD_RANGE, operation.argument, operation.result.body, operation.process)


def _account_for_fields(results: Sequence[Found | StepResult], reading: ReadContext) -> None:
    """Add a note for a field that all responses lack, and a gap for one that only some lack.

    Reports of older etcd versions lack some fields everywhere, which is harmless. Current ones omit a field whose value
    is zero. No key can have a zero there, so a field that is only sometimes missing may hide a bug.
    """
    kvs = [entry for found in results for entry in found.kvs]
    for name, values in (
        ("Version", [entry.version for entry in kvs]),
        ("ModRevision", [entry.mod_revision for entry in kvs]),
        ("Count", [result.total for result in results]),
    ):
        missing = values.count(None)
        if 0 < missing < len(values):
            reading.gap(f"{name} is missing {count(missing, 'time')}, although other responses have it")
        elif missing:
            reading.note(f"the responses have no {name}, so that is not checked")
