"""Finds the fields whose values a database generates, such as a serial id.

Such a value follows the order of the input in runs without faults. But a sequence skips the numbers of a transaction
that was rolled back, so a correct service gets others after a crash.
"""

import re
from collections.abc import Sequence

from fencepost.harness.tools.applications.effects.items import ID_NAME, Item
from fencepost.harness.tools.applications.effects.places import Kind, kind_of
from fencepost.harness.tools.applications.effects.traces import Traces

_NUMBER = re.compile(r"\d+")
_WHOLE_NUMBER = re.compile(r"\d{1,20}")


def generated_fields(place: str, traces: Traces) -> set[str]:
    """Return the fields of a place that a database has numbered, or that repeat such a number from another place."""
    numbered: dict[int, set[str]] = {}
    for other in (other for other in traces.places if other != place):
        for field in _numbered_fields(other, traces.new[other]):
            for number, items in traces.at(other).items():
                numbered.setdefault(number, set()).update(item.fields.get(field, "") for item in items)
    is_copy: dict[str, bool] = {}
    for number, items in traces.at(place).items():
        for field, text in (pair for item in items for pair in item.fields.items()):
            has_number = not numbered.get(number, set()).isdisjoint(_NUMBER.findall(text))
            is_copy[field] = has_number and is_copy.get(field, True)
    return _numbered_fields(place, traces.new.get(place, ())).union(filter(is_copy.__getitem__, is_copy))


def _numbered_fields(place: str, items: Sequence[Item]) -> set[str]:
    """Ask the table's definition. Without one, take the fields that count up: of a table all, and elsewhere the ids."""
    if items and items[0].generated is not None:
        return set(items[0].generated)
    is_table = kind_of(place) in (Kind.TABLE, Kind.DUMP)
    fields = {field for item in items for field in item.fields if is_table or ID_NAME.search(field)}
    return {field for field in fields if _counts_up([item.fields[field] for item in items if field in item.fields])}


def _counts_up(texts: Sequence[str]) -> bool:
    if not all(map(_WHOLE_NUMBER.fullmatch, texts)):
        return False
    numbers = sorted(map(int, texts))
    return numbers == list(range(numbers[0], numbers[0] + len(numbers)))
