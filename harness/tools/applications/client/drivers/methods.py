"""Reports which public methods of a library the driver has used. The library's calls of its own do not count."""

from __future__ import annotations

import inspect
from typing import Any

from .job import say

_used: set[str] = set()


def public_methods(*classes: Any) -> list[str]:
    """Return the public methods of these classes, each as `CLASS.METHOD`."""
    return [
        f"{owner.__name__}.{name}"
        for owner in classes
        for name, _ in inspect.getmembers(owner, inspect.isroutine)
        if not name.startswith("_")
    ]


class Watched:
    """A proxy for a Kafka client that reports the first use of each of its methods."""

    def __init__(self, client: Any) -> None:
        self._client = client

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._client, name)
        if (method := f"{type(self._client).__name__}.{name}") not in _used:
            _used.add(method)
            say("method_used", method=method)
        return attribute

    def __next__(self) -> Any:
        return next(self._client)
