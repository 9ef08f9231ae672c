"""Finds the fields of an output whose values each further run must repeat."""

from collections.abc import Collection

from fencepost.harness.tools.applications.effects.expected import EACH, Effect, values_in
from fencepost.harness.tools.applications.effects.orders import in_same_order, order_of
from fencepost.harness.tools.applications.effects.traces import Traces

#: By input and field, the hashed values.
_Values = dict[int, dict[str, set[str]]]


def with_values(effect: Effect, first: Traces, second: Traces) -> Effect:
    """Return an effect with the values on which two runs without faults agree, and the names of the other fields."""
    own, other = _values(effect, first), _values(effect, second)
    agreed = _agreed(own, other)
    return effect._replace(values=agreed, varying=sorted((_fields(own) | _fields(other)) - agreed.keys()))


def with_ordered_values(effect: Effect, fields: Collection[str], first: Traces, repeated: Traces) -> Effect:
    """Return an effect with those of the varying `fields` that are the same again if the input has the same order."""
    agreed = _agreed(_values(effect, first), _values(effect, repeated))
    # One value for all inputs is a choice of the process, and has come up twice by chance.
    ordered = {field: by_input for field, by_input in agreed.items() if field in fields and EACH not in by_input}
    if not ordered:
        return effect
    return effect._replace(
        values={**effect.values, **ordered},
        varying=[field for field in effect.varying if field not in ordered],
        ordered=sorted(ordered),
        order=order_of(first, effect.consumer.source),
    )


def with_later_values(effect: Effect, longer: Traces, known: Collection[int]) -> Effect:
    """Return an effect with the values of a longer run without faults, in the fields that agree for `known` inputs."""
    own = _values(effect, longer)
    common = own.keys() & known
    order = order_of(longer, effect.consumer.source) if effect.ordered else {}
    has_same_order = common <= in_same_order(effect.order, order)
    agreed = {
        field: by_input
        for field, by_input in _agreed(own, own).items()
        if field in effect.values
        and (has_same_order or field not in effect.ordered)
        and all(usual_values(effect, field, number) in (None, own[number].get(field, set())) for number in common)
    }
    varying = _fields(own).union(effect.varying, effect.values) - agreed.keys()
    ordered = [field for field in effect.ordered if field in agreed]
    return effect._replace(values=agreed, varying=sorted(varying), ordered=ordered, order=order if ordered else {})


def usual_values(effect: Effect, field: str, number: int) -> set[str] | None:
    """Return the hashed values that an input has in a field without faults, or None if they are not known."""
    by_input = effect.values[field]
    usual = by_input.get(EACH, by_input.get(str(number)))
    return None if usual is None else set(usual)


def _fields(values: _Values) -> set[str]:
    return {field for by_field in values.values() for field in by_field}


def _values(effect: Effect, traces: Traces) -> _Values:
    given = traces.given(effect.consumer.source)
    return {number: values_in(items) for number, items in effect.reached(traces).items() if number in given}


def _agreed(first: _Values, second: _Values) -> dict[str, dict[str, list[str]]]:
    agreed = {}
    common = sorted(first.keys() & second.keys())
    for field in sorted({field for number in common for field in first[number]}):
        if all(first[number].get(field) == second[number].get(field) for number in common):
            by_input = {str(number): sorted(first[number].get(field, ())) for number in common}
            usual = by_input[str(common[0])]
            agreed[field] = {EACH: usual} if all(values == usual for values in by_input.values()) else by_input
    return agreed
