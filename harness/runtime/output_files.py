"""Writes a file at a path that the user chose, without destroying a file that Fencepost did not write.

An existing file is replaced only if it is empty, as `mktemp` leaves it, or if its content shows that it is an earlier
output of the same kind. A symbolic link stays, and its target is written. A pipe, a terminal or `/dev/stdout` is
written to directly.
"""

import contextlib
import os
import re
import shutil
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any

from fencepost.histories.errors import InputError, StoreError
from fencepost.histories.store import HEAD_BYTES, unfinished_path

_OPEN_DESCRIPTOR = re.compile(r"/dev/std(out|err)|/(dev|proc/self)/fd/\d+")


@dataclass(frozen=True, slots=True)
class OutputKind:
    """A kind of file that Fencepost writes.

    name: for messages, such as "a report".
    signature: a regular expression that matches the start of every such file, also of one from an earlier version, and
    of no other program's file. With None, no existing file is replaced, not even an empty one.
    """

    name: str
    signature: bytes | None

    def wrote(self, path: Path) -> bool:
        """Return whether the path is a readable file of this kind."""
        with contextlib.suppress(OSError):
            if self.signature is not None and path.is_file():
                with path.open("rb") as file:
                    return re.match(self.signature, file.read(HEAD_BYTES), re.DOTALL) is not None
        return False


def check_output(path: Path, kind: OutputKind, option: str = "") -> None:
    """Raise InputError unless a file of this kind may be written to the path. It changes nothing.

    Call it before the work whose result is written.
    option: such as "--junit", for the message.
    """
    try:
        refusal = _refusal(path, kind)
    except OSError as error:
        refusal = f"cannot be written: {error.strerror or error}"
    if refusal is not None:
        raise InputError(f"{option} {path}: {refusal}; give another name".lstrip())


def require_directory(path: Path, what: str) -> None:
    """Raise StoreError if the directory is missing, for an output that creates none.

    what: such as "the report".
    """
    if not os.path.exists(path.parent):
        raise StoreError(f"{path}: {what} cannot be written: No such file or directory; create {path.parent} first")


@contextlib.contextmanager
def output_file(path: Path, kind: OutputKind, option: str = "", binary: bool = False) -> Iterator[IO[Any]]:
    """Open a file, UTF-8 unless `binary`, that gets its name only when the block ends without an error.

    Missing directories are created. Raises InputError as `check_output` does, and StoreError if writing fails.
    """
    check_output(path, kind, option)
    suffix, encoding = ("b", None) if binary else ("", "utf-8")
    try:
        if _is_stream(path):
            with path.open(f"a{suffix}", encoding=encoding) as file:
                yield file
            return
        target = Path(os.path.realpath(path))
        target.parent.mkdir(parents=True, exist_ok=True)
        unfinished = unfinished_path(target.parent, target.name)
        file = unfinished.open(f"x{suffix}", encoding=encoding)
        try:
            with file:
                if target.exists():
                    shutil.copymode(target, unfinished)
                yield file
            check_output(path, kind, option)  # a file may have appeared meanwhile
            unfinished.replace(target)
        finally:
            unfinished.unlink(missing_ok=True)
    except OSError as error:
        raise StoreError(f"{option} {path}: cannot be written: {error.strerror or error}".lstrip()) from None


def remove_output(path: Path, kind: OutputKind, option: str = "") -> None:
    """Remove an earlier output, so that a command that crashes leaves no old results. Raises InputError.

    Call it only after all arguments are accepted. The target of a symbolic link is emptied instead.
    """
    check_output(path, kind, option)
    try:
        if not _is_stream(path) and kind.wrote(path):
            if path.is_symlink():
                os.truncate(path, 0)
            else:
                path.unlink()
    except OSError as error:
        raise InputError(f"{option} {path}: cannot be removed: {error.strerror or error}".lstrip()) from None


def _refusal(path: Path, kind: OutputKind) -> str | None:
    """Return why the path must not be written, or None. Raises OSError."""
    if _is_stream(path):
        return None
    target = Path(os.path.realpath(path))
    with contextlib.suppress(FileNotFoundError):
        found = target.stat()
        if stat.S_ISDIR(found.st_mode):
            return "cannot be written: it is a directory"
        if kind.signature is None:
            return "this file exists already"
        if not stat.S_ISREG(found.st_mode) or (found.st_size and not kind.wrote(target)):
            return f"the file exists and is not {kind.name} that Fencepost wrote"
    directory = next(parent for parent in target.parents if parent.exists())
    return None if os.access(directory, os.W_OK | os.X_OK) else "cannot be written: its directory is read-only"


def _is_stream(path: Path) -> bool:
    return bool(_OPEN_DESCRIPTOR.fullmatch(str(path))) or path.is_char_device() or path.is_fifo()
