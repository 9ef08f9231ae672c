"""Repeats in C (`../native/templates.c`) what `intervals` has done with one line, for all lines of the same shape.

A value is *free* if the reader only moves it to its place in an event. Two lines have the same *shape* if they differ
only in free values of equal types. Values that the reader may test are never free: false or empty ones, true, the
numbers that mean "never returned", and strings that begin with "Err".

To learn where the free values go, the reader gets a copy of the line with a distinct object for each. So the Python
reader alone defines the format.
"""

from collections.abc import Callable, Collection, Iterator, Mapping
from enum import IntEnum
from typing import Any

from fencepost.histories import compiled
from fencepost.histories.foreign.operations import IntervalOp
from fencepost.histories.formats.json_values import PLAIN_JSON_NOTATION
from fencepost.histories.formats.outputs import Batch
from fencepost.histories.formats.python_values import FrozenMap
from fencepost.histories.formats.source import Lines

#: Each line is compared with the templates one by one, so there must be few.
_MOST_TEMPLATES = 200
#: As in the C code.
_MOST_FREE_VALUES = 64
#: Python shares the objects of small integers.
_FIRST_STAND_IN = 1_000


class _Node(IntEnum):
    """The first item of each node of a shape or of an event's recipe, as in the C code."""

    CONSTANT = 0
    FREE = 1
    MAP = 2
    LIST = 3


class Templates:
    """The shapes of one file's lines, each with the recipes of its two events. It needs the C extension."""

    def __init__(self, lines: Lines) -> None:
        self._lines, self._native = lines, compiled.extension()
        self._scanner = self._native.Scanner(IntervalOp, None, None, True, *PLAIN_JSON_NOTATION)
        self._templates: list[tuple[Any, ...]] = []
        self._attempts = 0

    @property
    def is_full(self) -> bool:
        """Whether no more shapes should be learnt."""
        return self._attempts >= _MOST_TEMPLATES

    def apply(self, line: Any, number: int, position: int) -> Batch | None:
        """Return the events of a parsed line, or None if its shape is unknown. `position` is the first one's index."""
        batch: Batch | None = self._native.apply_templates(self._templates, IntervalOp, line, number, position)
        return batch

    def scan(self, position: int) -> Iterator[Batch]:
        """Read lines of JSON for as long as their shapes are known, and yield their events."""
        batch: Batch = [], []

        def scan(text: bytes) -> tuple[int, int]:
            size = self._scanner.scan_by_templates(text, self._templates, self._lines.number + 1, position, *batch)
            return size, len(batch[0]) // 2

        for _ in self._lines.scanned_by(scan) if self._templates else ():
            yield batch
            position, batch = position + len(batch[0]), ([], [])

    def learn(
        self,
        line: dict[str, Any],
        free: Mapping[str, Collection[str] | None],
        read: Callable[[dict[str, Any]], Batch],
        expected: Batch,
    ) -> None:
        """Add the shape of a line, for which `read` has returned `expected`.

        free: the fields that may have free values. A struct has those of its own fields, and any other has None.
        """
        self._attempts += 1
        stand_ins: list[Any] = []
        shape, copy = self._traced(line, free, stand_ins)
        if len(stand_ins) <= _MOST_FREE_VALUES:
            events, oks = read(copy)
            flat_type = FrozenMap if self._lines.reading.is_verbatim else dict  # that saves a copy of each struct
            recipes = [tuple(_recipe(value, stand_ins, flat_type) for value in event) for event in events]
            template, first = (shape, *recipes, oks[1]), expected[0][0]
            if self._native.apply_templates([template], IntervalOp, line, first.line, first.index) == expected:
                self._templates.append(template)

    def _traced(
        self, struct: dict[str, Any], free: Mapping[str, Collection[str] | None], stand_ins: list[Any]
    ) -> tuple[Any, dict[str, Any]]:
        """Return the shape of a struct, and its copy with a new object for each free value."""
        fields, copy = [], dict(struct)
        for name, value in struct.items():
            if (inner := free.get(name)) is not None:
                node, copy[name] = self._traced(value, dict.fromkeys(inner), stand_ins)
            elif name in free and self._native.may_be_free(value):
                kind = type(value)
                copy[name] = kind(value if kind in (list, dict) else _FIRST_STAND_IN + len(stand_ins))
                stand_ins.append(copy[name])
                node = _Node.FREE, kind
            else:
                node = _Node.CONSTANT, value
            fields.append((name, node))
        return (_Node.MAP, tuple(fields)), copy


def _recipe(value: Any, stand_ins: list[Any], flat_type: type = dict) -> tuple[Any, ...]:
    """Return how a field of an event is made of the free values. `flat_type` is for a map without collections."""
    for number, stand_in in enumerate(stand_ins):
        if value is stand_in:
            return _Node.FREE, number
    if type(value) in (dict, list):
        items = value.items() if type(value) is dict else enumerate(value)
        parts = tuple((name, _recipe(item, stand_ins)) for name, item in items)
        if any(recipe[0] is not _Node.CONSTANT for _, recipe in parts):
            if type(value) is list:
                return _Node.LIST, parts, list
            is_flat = all(isinstance(item, int | float | str | None) for item in value.values())
            return _Node.MAP, parts, flat_type if is_flat else dict
    return _Node.CONSTANT, value
