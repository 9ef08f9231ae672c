"""Compares a failing run with runs that pass, and finds where they diverge.

Times and offsets shift with any change, so events are compared by what they mean: who did what, to which partition,
with which result.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from fencepost.harness.results.analysis.history_index import fields_of, records_of
from fencepost.histories.event import Event

#: The fields by which events of any kind are compared, and those that make a repetition a new event.
_MEANING = ("state", "isr", "leader", "deleted", "request", "to", "broker", "why", "step", "marker", "operation")
_PROGRESS = ("end_offset",)


class PassingRun(NamedTuple):
    """A variation of the failing run that breaks no rule.

    words: what was changed.
    """

    words: str
    events: Sequence[Event]


def _meaning(event: Event) -> tuple[Any, ...]:
    fields, kinds = map(fields_of(event).get, _MEANING), (kind for kind, _ in records_of(event))
    return event.type, event.f, event.node, event.key, event.error, *map(str, fields), *kinds


def unmatched(events: Iterable[Event], others: Iterable[Event]) -> list[Event]:
    """Return the events of one run that another run lacks, ignoring times and offsets. Repetitions count."""
    left = Counter(map(_meaning, others))
    without_match = []
    for event in events:
        meaning = _meaning(event)
        left[meaning] -= 1
        if left[meaning] < 0:
            without_match.append(event)
    return without_match


def repetitions(events: Iterable[Event]) -> Iterator[int]:
    """Yield the indexes of the events that their node has already recorded twice, with the same epochs."""
    seen: Counter[tuple[Any, ...]] = Counter()
    for event in events:
        meaning = *_meaning(event), str(event.epochs), str(records_of(event)), *map(fields_of(event).get, _PROGRESS)
        seen[meaning] += 1
        if seen[meaning] > 2:
            yield event.index
