"""The cache of what is fetched or compiled once. It is outside any checkout, and any process may fill it."""

import hashlib
import json
import os
import shutil
import zipfile
import zlib
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import lru_cache
from pathlib import Path

from fencepost.histories.errors import InputError

#: Lists the files of a folder with their checksums. Releases before 0.9 left it empty.
_CONTENTS = "complete"


def cache() -> Path:
    """Return the cache's folder, as an absolute path."""
    return Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser().absolute() / "fencepost"


def folder_of(name: str, key: bytes | str) -> Path:
    """Return where `cached` keeps a folder."""
    return cache() / f"{name}-{key if isinstance(key, str) else hashlib.sha256(key).hexdigest()[:16]}"


def found(name: str, key: bytes | str) -> Path | None:
    """Return a folder of the cache, and note its use for `evict`. Return None if it is missing or damaged."""
    if not _is_whole(folder := folder_of(name, key)):
        return None
    with suppress(OSError):  # the cache may be read-only
        os.utime(folder)
    return folder


def evict(name: str, kept: int) -> None:
    """Delete the folders of one name, except for so many that were made or found last."""
    folders = [file.parent for file in cache().glob(f"{name}-*/{_CONTENTS}")]
    for folder in sorted(folders, key=lambda folder: folder.stat().st_mtime_ns, reverse=True)[kept:]:
        shutil.rmtree(folder, ignore_errors=True)


def cached(name: str, key: bytes | str, fill: Callable[[Path], object]) -> Path:
    """Return a folder of the cache, which is filled first if it is missing or damaged. Raises InputError.

    key: a version, or the bytes of everything that the contents depend on.
    fill: writes the contents into an empty folder. That is renamed afterwards, so they must not mention its path.
    """
    folder = folder_of(name, key)
    if _is_whole(folder):
        return folder
    try:
        cache().mkdir(parents=True, exist_ok=True)
        with locked(cache() / f".{folder.name}.lock"):
            if not _is_whole(folder):
                _replace(folder, fill)
    except OSError as error:
        raise InputError(f"{folder}: {name} cannot be cached there: {error.strerror}; set XDG_CACHE_HOME") from None
    return folder


@contextmanager
def locked(file: Path) -> Iterator[None]:
    """Hold an exclusive lock on the file, across processes."""
    import fcntl

    with file.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def has_readable_jars(folder: Path) -> bool:
    """Return whether a folder has jars, and none of them is cut short."""
    jars = list(folder.glob("*.jar"))
    return bool(jars) and all(map(zipfile.is_zipfile, jars))


def _replace(folder: Path, fill: Callable[[Path], object]) -> None:
    new = folder.with_name(f".{folder.name}.new")
    shutil.rmtree(new, ignore_errors=True)  # of a process that was killed
    new.mkdir()
    try:
        fill(new)
        files = sorted(file for file in new.rglob("*") if file.is_file())
        (new / _CONTENTS).write_text(json.dumps({str(file.relative_to(new)): _checksum(file) for file in files}))
        if folder.exists():
            shutil.rmtree(folder)
        new.rename(folder)
    finally:
        shutil.rmtree(new, ignore_errors=True)


def _is_whole(folder: Path) -> bool:
    try:
        if not (text := (folder / _CONTENTS).read_text()):
            return has_readable_jars(folder)
        return all(_checksum(folder / name) == checksum for name, checksum in dict(json.loads(text)).items())
    except OSError, ValueError, TypeError:
        return False


def _checksum(file: Path) -> int:
    status = file.stat()
    return _checksum_as_of(file, status.st_size, status.st_ctime_ns)


@lru_cache(maxsize=4096)
def _checksum_as_of(file: Path, _size: int, _changed_ns: int) -> int:
    checksum = 0
    with file.open("rb") as stream:
        while block := stream.read(1 << 18):  # a file may have hundreds of MB
            checksum = zlib.crc32(block, checksum)
    return checksum
