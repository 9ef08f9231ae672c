"""Asks about each field that the user requires, but whose values a run could not compare."""

from collections.abc import Iterator

from fencepost.checkers.kafka.application.effects import Difference, Severity, effects_line
from fencepost.harness.tools.applications.effects.comparing import EffectComparison
from fencepost.harness.tools.applications.effects.expected import column_of
from fencepost.harness.tools.applications.effects.places import Demand, matches

_UNSTEADY = (
    "its values differ between runs without faults, a database generates them, or they depend on an order that is not "
    "fixed, such as that between partitions"
)
_OTHER_INPUT = "its values depend on earlier input, which was not the same as without faults"
_OVERWRITTEN = "later input overwrites it"
_NOT_CHECKED = "its place is not checked, unless that is required too"
_UNKNOWN = "no checked output has such a field"


def uncompared_fields(comparison: EffectComparison) -> Iterator[Difference]:
    """Yield a question for each required field that was not compared."""
    if not comparison.demands.required_fields:
        return
    reasons = _reasons(comparison)
    uncompared = {name: why for name, why in reasons.items() if why and comparison.is_required(name)}
    for name in comparison.demands.required_fields:
        if not any(matches(known, name) for known in reasons):
            uncompared[name] = _UNKNOWN
    for name, why in sorted(uncompared.items()):
        remedy = "correct its name" if why == _UNKNOWN else "check it with verify"
        advice = f"{remedy}, or write {effects_line(name, Demand.IGNORED)}"
        yield Difference(Severity.QUESTION, f"{name} is required, but was not compared: {why}", advice)


def _reasons(comparison: EffectComparison) -> dict[str, str]:
    """Return each `PLACE#FIELD` of the outputs with why it was not compared; with nothing if it was."""
    reasons: dict[str, str] = {}
    for effect in comparison.expected.effects:
        own = dict.fromkeys(effect.values, "") | dict.fromkeys(comparison.skipped_fields(effect), _OTHER_INPUT)
        own |= dict.fromkeys(effect.varying, _OVERWRITTEN if effect.keeps_last else _UNSTEADY)
        for field, why in own.items():
            name = f"{effect.place}#{field}"
            # Where several consumers write a field, each one's values must have been compared.
            reasons[name] = reasons.get(name) or (why if comparison.counts(effect) else _NOT_CHECKED)
    for state in comparison.expected.states:
        why = "" if comparison.can_compare(state) else _OTHER_INPUT
        items = comparison.traces.dump.get(state.place, ())
        for field in {column_of(field) for item in items for field in item.fields}.union(state.fields):
            name = f"{state.place}#{field}"
            if field not in state.fields:
                reasons.setdefault(name, _UNSTEADY)
            elif reasons.get(name) != "":  # the final content covers what single inputs do not
                reasons[name] = why if comparison.counts(state) else _NOT_CHECKED
    return reasons
