"""Finds the fields of an output whose values each further run must repeat."""

from fencepost.harness.application.effects.expected import EACH, Effect, values_in
from fencepost.harness.application.effects.traces import Traces

#: By input and field, the hashed values.
_Values = dict[int, dict[str, set[str]]]


def with_values(effect: Effect, first: Traces, second: Traces) -> Effect:
    """Return an effect with the values on which two runs without faults agree.

    If both are the same run, only the fields count that are equal for all inputs, or are copied from the input.
    """
    own, given = _values(effect, first), first.given(effect.consumer.source)
    of_input = {number: set[str]().union(*values_in(given[number]).values()) for number in own}
    steady = {
        field: usual
        for field, usual in _agreed(own, own).items()
        if EACH in usual or all(own[number].get(field, set()) <= of_input[number] for number in own)
    }
    agreed = steady if second is first else _agreed(own, _values(effect, second))
    return effect._replace(values=agreed, varying=sorted(steady.keys() - agreed.keys()))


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
