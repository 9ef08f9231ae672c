"""Finds how many items each input leaves in a place. A stated number can only narrow that.

A run without faults can have duplicates too. So identical copies do not raise the number, and neither do the items
that only a second instance adds. Both give a question.
"""

import math
from collections.abc import Mapping, Sequence

from fencepost.checkers.kafka.application.effects import number_line
from fencepost.harness.tools.applications.effects.expected import Effect, ExpectedEffects
from fencepost.harness.tools.applications.effects.items import DATE, Item
from fencepost.harness.tools.applications.effects.places import Demands, Kind, PerInput, kind_of
from fencepost.harness.tools.applications.effects.traces import Traces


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
    """Return an effect with the number of items that each input has in these runs, within the stated number."""
    seen = _number_in(effect, controls, counts_copies=True)
    counts, *others = (_counts_in(effect, traces) for traces in controls)
    effect = effect._replace(counts=counts if all(_agree(counts, other) for other in others) else {})
    if (stated := demands.per_input(effect.place)) is not None:
        least = seen.least if seen.most <= stated.most else min(seen.least, stated.most)
        return effect._replace(least=max(stated.least, least), most=min(stated.most, seen.most))
    effect = effect._replace(least=seen.least, most=seen.most)
    if not is_counted(effect.place, demands):
        return effect
    return _lowered(effect, _number_in(effect, controls, counts_copies=False), "identical copies for one input")


def with_later_counts(effect: Effect, longer: Traces, demands: Demands) -> Effect:
    """Return an effect with the numbers of a run without faults that had more input."""
    if effect.copies:  # the user has yet to say which number is right
        return effect
    later = with_number(effect, [longer], demands)
    counts = {**effect.counts, **later.counts} if effect.counts and _agree(effect.counts, later.counts) else {}
    return later._replace(counts=counts, least=min(effect.least, later.least), most=max(effect.most, later.most))


def allowed_items(effect: Effect, number: int | None, records: int) -> PerInput:
    """Return how many items an input may have, if the consumer's source has so many records of it.

    number: None if the input cannot be compared with itself in a run without faults, but only with all inputs.
    """
    items, usual_records = effect.counts.get(str(number), (0, 0))
    if not items:
        return PerInput(effect.least, effect.most * records)
    items = min(items, effect.most * usual_records)
    # If an earlier stage has repeated a record, this one may rightly process both copies.
    return PerInput(max(effect.least, items), items + max(0, records - usual_records) * min(items, effect.most))


def number_to_state(effects: Sequence[Effect]) -> PerInput:
    """Return the `effects-per-input` of a place. After a fan-out, it is for each record that the consumer reads."""
    least = min(
        min(effect.least, effect.most) if effect.is_for_all and not effect.alternatives else 0 for effect in effects
    )
    return PerInput(least, max(effect.most for effect in effects))


def _counts_in(effect: Effect, traces: Traces) -> dict[str, list[int]]:
    reached, given = effect.reached(traces), traces.given(effect.consumer.source)
    return {str(number): [len(reached.get(number, ())), len(records)] for number, records in sorted(given.items())}


def _agree(first: Mapping[str, Sequence[int]], second: Mapping[str, Sequence[int]]) -> bool:
    return all(first[number][0] == second[number][0] for number in first.keys() & second.keys())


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
    meant = number_to_state([effect])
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
