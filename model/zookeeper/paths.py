"""Paths of znodes (org.apache.zookeeper.common.PathUtils)."""

import re
from functools import lru_cache

#: The znodes that every tree has and that cannot be deleted.
SPECIAL_PATHS = ("/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config")
_INVALID = re.compile(r"/\.{0,2}(/|\Z)|[\x00-\x1f\x7f-\x9f]")


@lru_cache(maxsize=1024)
def is_valid_path(path: str) -> bool:
    """Return whether the path is absolute, without empty or relative parts, control characters or a final slash."""
    return path == "/" or (path.startswith("/") and _INVALID.search(path) is None)


@lru_cache(maxsize=1024)
def parent_of(path: str) -> str:
    """Return the parent's path. The parent of "/" is "/"."""
    return path[: path.rfind("/")] or "/"


@lru_cache(maxsize=1024)
def name_of(path: str) -> str:
    """Return the last component of the path."""
    return path[path.rfind("/") + 1 :]


def in_chroot(chroot: str, path: str) -> str:
    """Return the server path for a client's path. `chroot` is "" or an absolute path without a final slash."""
    if not chroot:
        return path
    return chroot if path == "/" else chroot + path


def out_of_chroot(chroot: str, path: str) -> str:
    """Return the client's path for a server path."""
    return path[len(chroot) :] or "/"
