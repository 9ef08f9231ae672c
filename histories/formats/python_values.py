"""Converts between the values of a history's file and the hashable values of a user's model or system."""

from typing import Any

from fencepost.histories.formats.edn import Elements, sorted_elements


class FrozenMap(dict[Any, Any]):
    """A map inside an argument or a result. It is hashable, so it must not be changed."""

    __slots__ = ()

    def __hash__(self) -> int:  # type: ignore[override]
        return hash(frozenset(self.items()))


def frozen(value: Any) -> Any:
    """Return a hashable form of a value that keeps the kinds of its collections."""
    if isinstance(value, Elements | set):
        return frozenset(map(frozen, value))
    if type(value) in (list, tuple):
        return tuple(map(frozen, value))
    return FrozenMap({key: frozen(item) for key, item in value.items()}) if type(value) is dict else value


def as_in_a_file(value: Any) -> Any:
    """Return a value of Python with the collections that a file has: lists in place of tuples and sets."""
    if isinstance(value, set | frozenset):
        return Elements(map(as_in_a_file, sorted_elements(list(value))))
    if isinstance(value, list | tuple):
        return list(map(as_in_a_file, value))
    return {key: as_in_a_file(item) for key, item in value.items()} if isinstance(value, dict) else value
