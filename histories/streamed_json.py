"""JSON whose long arrays and objects are read while they are written, so that they need not fit in memory."""

import json
from collections.abc import Callable, Iterable, Iterator
from typing import Any


class StreamedArray(list[Any]):
    """An array for `json_chunks` or `json_rows`. `items` returns its elements, and may be called twice."""

    def __init__(self, items: Callable[[], Iterable[Any]]) -> None:
        self._items = items

    def __iter__(self) -> Iterator[Any]:
        return iter(self._items())

    def __bool__(self) -> bool:
        return any(True for _ in self._items())


class StreamedObject(dict[str, Any]):
    """An object for `json_chunks`. `pairs` returns its names and values, and may be called twice."""

    def __init__(self, pairs: Callable[[], Iterable[tuple[str, Any]]]) -> None:
        self._pairs = pairs

    def items(self) -> Any:
        return self._pairs()

    def __bool__(self) -> bool:
        return any(True for _ in self._pairs())


def to_json_data(value: Any) -> Any:
    """Return the JSON data of an object with a method `to_data`, such as a violation. Raises TypeError for others."""
    if not hasattr(value, "to_data"):
        raise TypeError(f"an object of type {type(value).__name__} cannot be written as JSON")
    return value.to_data()


_encode = json.JSONEncoder(default=to_json_data).encode


def json_chunks(data: Any, indent: int) -> Iterator[str]:
    """Yield the text of `json.dumps`, and a newline. `json.dumps` itself would take streamed values as empty."""
    yield from json.JSONEncoder(indent=indent, default=to_json_data).iterencode(data)
    yield "\n"


def json_rows(data: dict[str, Any]) -> Iterator[str]:
    """Yield an object with a line for each value, and for each element of a `StreamedArray` among them.

    This is several times faster than `json_chunks`, because only Python code can indent.
    """
    yield "{"
    for number, (name, value) in enumerate(data.items()):
        yield f"{',' if number else ''}\n {json.dumps(name)}: "
        if isinstance(value, StreamedArray):
            yield "["
            yield from (f"{',' if row else ''}\n  {_encode(element)}" for row, element in enumerate(value))
            yield "\n ]"
        else:
            yield _encode(value)
    yield "\n}\n"
