"""Merges a later definition over an earlier one, as in the chapter "Merge and override" of Compose's specification."""

from collections.abc import Hashable, Iterable, Iterator
from typing import Any

from fencepost.harness.options.formats.compose.dotenv import EnvFile
from fencepost.harness.options.formats.compose.long_syntax import Listed, Mount
from fencepost.harness.options.formats.yaml_tree import mapping_at

type KeyPath = tuple[str, ...]

_RESET = "!reset"
_OVERRIDE = "!override"
#: The keys of a service that are replaced as a whole, and those that hold variables.
_COMMANDS = (("command",), ("entrypoint",), ("healthcheck", "test"))
_VARIABLES = (("environment",), ("build", "args"))


def tagged_paths(value: Any) -> Iterator[KeyPath]:
    """Yield the keys whose earlier values a document discards."""
    for key, inner in mapping_at(value).items():
        if key.tag_of_value in (_RESET, _OVERRIDE):
            yield (key,)
        else:
            yield from ((key, *path) for path in tagged_paths(inner))


def without_resets(value: Any) -> Any:
    """Return a document without the values that only carry the tag `!reset`."""
    if not isinstance(value, dict):
        return value
    return {key: without_resets(inner) for key, inner in value.items() if key.tag_of_value != _RESET}


def without(value: Any, paths: Iterable[KeyPath]) -> Any:
    """Return a value without these keys."""
    for first, *rest in paths:
        if isinstance(value, dict) and not isinstance(value, Listed) and first in value:
            value = dict(value)
            if rest:
                value[first] = without(value[first], [tuple(rest)])
            else:
                del value[first]
    return value


def merged(base: Any, other: Any, path: KeyPath = ()) -> Any:
    """Merge two values in long syntax. `path` leads to them from the top of the document."""
    if path[2:] in _COMMANDS:
        return other
    if isinstance(base, list) and isinstance(other, list):
        return list({_identity(entry): entry for entry in (*base, *other)}.values())
    if not (isinstance(base, dict) and isinstance(other, dict)):
        return base if other is None else other
    # A key has the position of its last definition, except that a service stays where it began.
    kept = base if len(path) < 2 else {key: value for key, value in base.items() if key not in other}
    if path[2:] in _VARIABLES:
        return Listed(kept | other)
    return kept | {key: merged(base.get(key), value, (*path, key)) for key, value in other.items()}


def _identity(entry: object) -> Hashable:
    if isinstance(entry, Mount):
        return entry.target
    return entry.path if isinstance(entry, EnvFile) else repr(entry)
