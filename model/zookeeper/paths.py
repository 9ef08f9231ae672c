"""Paths of znodes (org.apache.zookeeper.common.PathUtils)."""

from functools import lru_cache

#: The znodes that every tree has and that cannot be deleted.
SPECIAL_PATHS = ("/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config")


@lru_cache(maxsize=1024)
def is_valid_path(path: str) -> bool:
    """Return whether the path is absolute, without empty or relative parts, control characters or a final slash."""
    if path == "/":
        return True
    if not path.startswith("/") or path.endswith("/"):
        return False
    if any(component in ("", ".", "..") for component in path.split("/")[1:]):
        return False
    return all(character >= " " and not "\x7f" <= character <= "\x9f" for character in path)


def parent_of(path: str) -> str:
    """Return the parent's path. The parent of "/" is "/"."""
    return path[: path.rfind("/")] or "/"


def name_of(path: str) -> str:
    """Return the last component of the path."""
    return path[path.rfind("/") + 1:]


def in_chroot(chroot: str, path: str) -> str:
    """Return the server path for a client's path. `chroot` is "" or an absolute path without a final slash."""
    if not chroot:
        return path
    return chroot if path == "/" else chroot + path


def out_of_chroot(chroot: str, path: str) -> str:
    """Return the client's path for a server path."""
    return path[len(chroot):] or "/"
