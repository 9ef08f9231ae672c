"""Finds how many items each input leaves in a place, unless the user has stated that.

A run without faults can have duplicates too. So identical copies do not raise the number, and neither do the items
that only a second instance adds. Both give a question.
"""

import math
from collections.abc import Sequence

from fencepost.checkers.kafka.application.effects import number_line
from fencepost.harness.application.effects.expected import Effect, ExpectedEffects
from fencepost.harness.application.effects.items import DATE, Item
from fencepost.harness.application.effects.places import Demands, Kind, PerInput, kind_of
from fencepost.harness.application.effects.traces import Traces


def is_counted(place: str, demands: Demands) -> bool:
    """Return whether duplicates in a place matter.

    A repeated call may have an idempotency key, and a repeated log line does no harm. So those matter only if the user
    has stated their number.
    """
    may_repeat = kind_of(place) in (Kind.CALLS, Kind.QUERIES, Kind.LOG, Kind.CACHE)
    return not may_repeat or demands.per_input(place) is not None


def counts_rows(items: Sequence[Item], field: str) -> bool:
    """Return whether a field only numbers the rows of a table."""
    return {item.fields.get(field) for item in items} == {str(number + 1) for number in range(len(items))}


def with_number(effect: Effect, controls: Sequence[Traces], demands: Demands) -> Effect:
    """Return an effect with the fewest and the most items of an input: as stated, or as in these runs."""
    seen = _number_in(effect, controls, counts_copies=True)
    if (stated := demands.per_input(effect.place)) is not None:
        return effect._replace(least=stated.least or min(seen.least, stated.most), most=stated.most)
    effect = effect._replace(least=seen.least, most=seen.most)
    if not is_counted(effect.place, demands):
        return effect
    return _lowered(effect, _number_in(effect, controls, counts_copies=False), "identical copies for one input")


def may_depend_on_instances(effect: Effect, demands: Demands) -> bool:
    """Return whether a number that was learnt with several instances may include their duplicates."""
    is_learnt = demands.per_input(effect.place) is None
    return is_learnt and effect.most > 1 and is_counted(effect.place, demands) and demands.counts(effect.place)


def with_one_instance(expected: ExpectedEffects, alone: Traces, demands: Demands) -> ExpectedEffects:
    """Lower each learnt number to that of a run with one instance of each service."""
    effects = [
        _lowered(effect, _number_in(effect, [alone], counts_copies=True), "more for one input than with one instance")
        if may_depend_on_instances(effect, demands)
        else effect
        for effect in expected.effects
    ]
    return expected._replace(effects=effects)


def _lowered(effect: Effect, sure: PerInput, surplus: str) -> Effect:
    if sure.most >= effect.most:
        return effect
    meant = PerInput(effect.least if effect.is_for_all else 0, effect.most)
    question = (
        f"without faults, {effect.place} gets {surplus}; if that is meant, add "
        f"{number_line(effect.place, str(meant))}; otherwise correct the service"
    )
    return effect._replace(least=min(effect.least, sure.least), most=sure.most, copies=effect.copies or question)


def _number_in(effect: Effect, controls: Sequence[Traces], counts_copies: bool) -> PerInput:
    sizes = []
    for traces in controls:
        given, rows = traces.given(effect.consumer.source), traces.dump.get(effect.place, ())
        row_numbers = {field for row in rows[:1] for field in row.fields if counts_rows(rows, field)}
        sizes += [
            (len(items) if counts_copies else _distinct(items, row_numbers), len(given[number]))
            for number, items in effect.reached(traces).items()
            if number in given
        ]
    return PerInput(
        least=min((items for items, _ in sizes), default=1),
        most=max((math.ceil(items / records) for items, records in sizes), default=1),
    )


def _distinct(items: Sequence[Item], row_numbers: set[str]) -> int:
    """Count the items that differ in more than their row number and their time. Parts of a batch have no fields."""
    contents = {
        (
            item.context,
            *((field, DATE.sub("*", text)) for field, text in item.fields.items() if field not in row_numbers),
        )
        for item in items
        if item.fields
    }
    return len(contents) + sum(not item.fields for item in items)
