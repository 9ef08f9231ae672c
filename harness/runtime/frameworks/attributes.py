"""Finds private attributes that may be gone. PYTEST_DONT_REWRITE"""

from functools import reduce
from typing import Any


def reach(owner: object, path: str, default: Any = None) -> Any:
    """Return the attribute at a path such as `_request._fixture_defs`, or the default."""
    try:
        return reduce(getattr, path.split("."), owner)
    except AttributeError:
        return default


def missing(owner: object, expected: dict[str, Any]) -> list[str]:
    """Return the paths that do not lead to an instance of their class."""
    return [path for path, kind in expected.items() if not isinstance(reach(owner, path), kind)]
