"""Reads the fields of a stored JSON object, each with a check of its value."""

from collections.abc import Callable
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean

#: Returns what the value should have been, or None if it is valid.
Check = Callable[[Any], str | None]
_REQUIRED = object()


class FieldReader:
    """Reads the fields of one JSON object, and refuses unknown fields."""

    def __init__(self, data: Any, where: str, what: str) -> None:
        if not isinstance(data, dict):
            raise InputError(f"{where}: {what} must be a JSON object, not {type(data).__name__}")
        self._rest = dict(data)
        self._known: list[str] = []
        self._where = where
        self._what = what

    def take(self, name: str, check: Check, default: Any = _REQUIRED) -> Any:
        """Return the field's value or its default. Raises InputError if it is invalid or missing."""
        self._known.append(name)
        if name not in self._rest:
            if default is _REQUIRED:
                raise InputError(f"{self._where}: {self._what} has no {name}")
            return default
        value = self._rest.pop(name)
        expected = check(value)
        if expected is not None:
            raise InputError(f"{self._where}: {name} is {value!r:.60}; it must be {expected}")
        return value

    def finish(self) -> None:
        """Raise InputError if the object has a field that was not taken."""
        if self._rest:
            name = next(iter(self._rest))
            raise InputError(
                f"{self._where}: {self._what} has an unknown field {name!r}; {did_you_mean(name, self._known)}"
            )


def whole(low: int) -> Check:
    expected = f"a whole number from {low}"
    return lambda value: None if isinstance(value, int) and not isinstance(value, bool) and value >= low else expected


def one_of(names: tuple[str, ...]) -> Check:
    return lambda value: None if value in names else " or ".join(names)


def is_a(kind: type | tuple[type, ...], expected: str) -> Check:
    return lambda value: None if isinstance(value, kind) else expected


def texts(value: Any) -> str | None:
    fine = isinstance(value, dict) and all(isinstance(text, str) for text in value.values())
    return None if fine else "an object of texts"


def whole_numbers(value: Any) -> str | None:
    fine = isinstance(value, list) and all(type(node_id) is int for node_id in value)
    return None if fine else "a list of whole numbers"


def list_of_texts(value: Any) -> str | None:
    return None if isinstance(value, list) and all(isinstance(text, str) for text in value) else "a list of texts"
