"""Combines the settings that a test has at several levels, such as the markers of its module and its function."""

from collections.abc import Mapping
from typing import Any

_BY_NAME = ("properties", "topic_config")


def overridden(outer: Mapping[str, Any], inner: Mapping[str, Any]) -> dict[str, Any]:
    """Combine the arguments of two markers. Those of the inner marker win.

    Kafka's settings are merged by name, and rules and plugins add up.
    """
    arguments = {**outer, **inner}
    for name in _BY_NAME:
        if isinstance(outer.get(name), Mapping) and isinstance(inner.get(name), Mapping):
            arguments[name] = {key: value for key, value in {**outer[name], **inner[name]}.items() if value is not None}
    for name in ("user_rules", "plugin"):
        if inner.get(name):
            arguments[name] = (*as_tuple(outer.get(name)), *as_tuple(inner[name]))
    return arguments


def as_tuple(value: object) -> tuple[Any, ...]:
    """Return the items of an argument that may be None, one item or a list."""
    if value is None:
        return ()
    return tuple(value) if isinstance(value, list | tuple) else (value,)
