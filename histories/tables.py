"""Holds the events and the calls of a long history in C (`native/table.c`), and makes their objects only on demand.

The table pairs only a *regular* history: each line has a process, the lines are in the order of their times or have
none, and nothing is wrong. `pairing.pair` pairs or refuses all others, and gives the same calls for a regular one.
Intervals may be in any order, if those of one process do not overlap.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import chain
from operator import attrgetter
from typing import Any, NamedTuple, overload

from fencepost.histories import compiled
from fencepost.histories.foreign.logical_time import NO_DISTINCT_TIMES, PLAIN_CLOCK, TIES_IN_FILE_ORDER, Clock
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp, IntervalOp
from fencepost.histories.pairing import Call, nemesis_note

#: So many calls are made at once. Their objects stay in the processor's cache.
_BATCH = 512


class Extent(NamedTuple):
    """The numbers of calls and nemesis lines in a regular history, and its first and last time.

    Without times, the first and the last are equal.
    """

    calls: int
    nemesis_lines: int
    first_time: int
    last_time: int
    moments_per_unit: int
    has_intervals: bool = False


class CallTable(Sequence[Call]):
    """The calls of a regular history, in the order of their invocations.

    Calls are of one *kind* if they have the same function, outcome and error, and agree in these points: the types of
    the key, the argument and the result, with those of a list's first and last items down two levels; which of these
    lists are pairs; whether the result equals the argument; whether both are pairs that begin alike; and whether there
    are extra fields other than the ignored ones. True and false count as two types.

    first_extras: the first value of each extra field.
    """

    def __init__(self, table: Any, extent: Extent, first_extras: dict[Any, Any]) -> None:
        self._table = table
        self.extent = extent
        self.first_extras = first_extras
        #: The argument and the result of the latest `first_of_each_kind`.
        self._kinds: tuple[frozenset[Any], list[int]] | None = None
        self._clock = Clock(extent.moments_per_unit, extent.first_time) if extent.moments_per_unit > 1 else PLAIN_CLOCK

    def __len__(self) -> int:
        return self.extent.calls

    @overload
    def __getitem__(self, number: int) -> Call: ...

    @overload
    def __getitem__(self, number: slice) -> list[Call]: ...

    def __getitem__(self, number: int | slice) -> Call | list[Call]:
        chosen = range(self.extent.calls)[number]
        if isinstance(chosen, range):
            return [self[each] for each in chosen]
        call: Call = self._table.calls(chosen, chosen + 1, self._clock, {}, False)[0]
        return call

    def __iter__(self) -> Iterator[Call]:
        return chain.from_iterable(batch for _, batch in self.batches({}, splits_keys=False))

    def batches(self, new_names: Mapping[str, str], splits_keys: bool) -> Iterator[tuple[int, list[Call]]]:
        """Yield all calls in lists, each with the number of its first call.

        new_names: for the functions that are renamed. splits_keys: whether values are [key value].
        """
        for start in range(0, len(self), _BATCH):
            yield start, self._table.calls(start, start + _BATCH, self._clock, dict(new_names), splits_keys)

    def operations(
        self,
        kind: type,
        frozen: Callable[[Any], Any],
        map_type: type,
        new_names: Mapping[str, str],
        keeps_all_results: bool,
        spend: Callable[[], None],
    ) -> list[Any]:
        """Return a tuple of this kind for each call that did not fail: (call, ret, f, argument, result, process, key).

        frozen: converts an argument or a result. For a map of plain values, it must give an equal `map_type`.
        keeps_all_results: whether an indeterminate call has its result too.
        """
        made: list[Any] = self._table.operations(kind, frozen, map_type, dict(new_names), keeps_all_results, spend)
        return made

    def first_of_each_kind(self, ignored_fields: frozenset[Any]) -> list[int]:
        """Sort the calls into kinds, and return the number of the first call of each."""
        if self._kinds is None or self._kinds[0] != ignored_fields:
            self._kinds = ignored_fields, self._table.classify(ignored_fields)
        return self._kinds[1]

    def select(self, is_plain: Sequence[bool], splits_keys: bool) -> list[int]:
        """Return the numbers of the calls that need interpretation (see `interpretation.samples`).

        These are all calls of a kind for which `is_plain` is false, and for each key the first other call to succeed.
        """
        others, first_returns = self._table.select(bytes(is_plain), splits_keys)
        return [*others, *first_returns.values()]

    def notes(self) -> list[str]:
        """Return the notes that `pair` has for this history."""
        notes = [nemesis_note(self.extent.nemesis_lines)] if self.extent.nemesis_lines else []
        if self.extent.first_time == self.extent.last_time:
            notes.append(NO_DISTINCT_TIMES)
        elif self.extent.moments_per_unit > 1:
            notes.append(TIES_IN_FILE_ORDER)
        return notes


class EventTable:
    """Stores the events of a history compactly in the C extension, if that is available.

    If the extension cannot store an event, that event and all later ones are kept as Python objects.
    is_one_file: False keeps all as objects, because the extension cannot store which file a line is from.
    """

    def __init__(self, is_one_file: bool = True) -> None:
        extension = compiled.extension() if is_one_file else None
        self._table = None if extension is None else extension.Table(HistoryOp, IntervalOp, Call)
        self._rest: list[HistoryOp] = []

    def __iter__(self) -> Iterator[HistoryOp]:
        return chain(self._table or (), self._rest)

    def extend(self, events: list[HistoryOp]) -> bool:
        """Add the next events. Return whether one of them is the nemesis'."""
        held, of_nemesis = (0, 0) if self._table is None or self._rest else self._table.extend(events)
        self._rest += events[held:]
        return of_nemesis > 0 or NEMESIS in map(attrgetter("process"), events[held:])

    def paired(self) -> CallTable | None:
        """Return the calls, or None if the history is not regular. Call this once, after the last event."""
        first_extras: dict[Any, Any] = {}
        extent = None if self._table is None or self._rest else self._table.pair(first_extras)
        return None if extent is None else CallTable(self._table, Extent(*extent), first_extras)
