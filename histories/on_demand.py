"""Registries that import an entry when it is first used, so that a command pays only for what it needs."""

from collections.abc import Callable, Iterable, Iterator, MutableMapping
from importlib import import_module
from typing import Any


def imported(package: str, place: str) -> Any:
    """Return the object at "module:name" in a package."""
    module, _, name = place.partition(":")
    return getattr(import_module(f"{package}.{module}"), name)


class OnDemand[V](MutableMapping[str, V]):
    """A mapping whose names are known at once. load: returns the value of a name."""

    def __init__(self, names: Iterable[str], load: Callable[[str], V]) -> None:
        self._values: dict[str, V | None] = dict.fromkeys(names)
        self._load = load

    def __getitem__(self, name: str) -> V:
        if (value := self._values[name]) is None:
            value = self._values[name] = self._load(name)
        return value

    def __setitem__(self, name: str, value: V) -> None:
        self._values[name] = value

    def __delitem__(self, name: str) -> None:
        del self._values[name]

    def __contains__(self, name: object) -> bool:
        return name in self._values

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)
