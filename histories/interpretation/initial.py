"""Matches `--initial` with the keys of a history.

A JSON object gives each key its own initial value, in every model that has one: `--initial '{"x": 0, "1": 5}'`. JSON
has only strings as names, so `"1"` also names the number 1. A name that is no key gets a note, and the verdict is
`unknown` if none is a key. A name that differs from a key only in case, or that fits two keys, is refused. For a
register, an object that names no key or that a read returns is the value of every key.
"""

import json
import shlex
from collections.abc import Hashable, Iterable, Mapping
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.text.notation import literal


class InitialByKey(dict[Any, Any]):
    """The initial value of each key. Other keys begin as the model has it by default."""


def initial_of(initial: Any, key: Any) -> Any:
    """Return the initial value of one key, or None for the model's default."""
    if not isinstance(initial, InitialByKey):
        return initial
    return initial.get(_frozen(key))


def matched(given: Mapping[Any, Any], keys: Iterable[Any]) -> tuple[InitialByKey, list[Any]]:
    """Return the values under the history's own keys, and the names that are no key. Raises InputError."""
    known = dict.fromkeys(_frozen(key) for key in keys if key is not None)
    found, unknown = InitialByKey(), []
    for name, value in given.items():
        fitting = [key for key in dict.fromkeys(_spellings(name)) if key in known]
        if len(fitting) > 1 or (fitting and fitting[0] in found):
            raise InputError(f"--initial: the key {literal(name):.40} is written in two ways; write each key in one")
        if fitting:
            found[fitting[0]] = value
        else:
            unknown.append(name)
    similar = {str(key).strip().casefold(): key for key in known if key not in found}
    for name in unknown:
        if (key := similar.get(str(name).strip().casefold())) is not None:
            raise InputError(f"--initial: the history has no key {literal(name):.40}; did you mean {literal(key):.40}?")
    return found, unknown


def _spellings(name: Any) -> list[Hashable]:
    if not isinstance(name, str):
        return [name]
    try:
        return [name, _frozen(json.loads(name))]
    except RecursionError, ValueError:
        return [name, name.removeprefix(":")]  # a keyword of EDN


def _frozen(key: Any) -> Hashable:
    if isinstance(key, dict):
        key = sorted(key.items(), key=repr)
    return tuple(map(_frozen, key)) if isinstance(key, list | tuple | set) else key


def initial_advice(unwritten: Iterable[Any]) -> str | None:
    """Return the advice to give `--initial`, if all reads of values that nobody wrote have the same plain value."""
    values = list(unwritten)
    if not values or not isinstance(values[0], str | int | float) or any(value != values[0] for value in values):
        return None
    return (
        f"if the keys start with the value {literal(values[0]):.60}, add --initial {shlex.quote(json.dumps(values[0]))}"
    )
