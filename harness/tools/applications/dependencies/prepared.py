"""Fills the data directory of a database from a copy, because creating its system tables takes seconds."""

import contextlib
import hashlib
import os
import shutil
import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

#: The environment variable with a private folder that outlives the run.
_PREPARED = "FENCEPOST_PREPARED_DIR"


@contextlib.contextmanager
def preparing_once() -> Iterator[None]:
    """Let the databases of all runs in the block, also those of workers, start from one prepared copy."""
    with tempfile.TemporaryDirectory(prefix="fencepost-prepared-", ignore_cleanup_errors=True) as folder:
        os.environ[_PREPARED] = folder
        try:
            yield
        finally:
            os.environ.pop(_PREPARED, None)


def fill(data: Path, create: Callable[[], object], settings: Sequence[str]) -> None:
    """Call `create` to fill a directory, or copy what an earlier call with the same settings has made."""
    if (folder := os.environ.get(_PREPARED)) is None:
        create()
        return
    prepared = Path(folder, hashlib.sha256(repr(settings).encode()).hexdigest())
    if prepared.exists():
        shutil.copytree(prepared, data, symlinks=True, dirs_exist_ok=True, copy_function=shutil.copyfile)
        return
    create()
    # Another run may be first, or the disk may be full. This run has its data either way.
    with contextlib.suppress(OSError), tempfile.TemporaryDirectory(dir=folder) as unfinished:
        shutil.copytree(data, Path(unfinished, "data"), symlinks=True).rename(prepared)
