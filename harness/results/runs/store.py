"""The store as a whole: whether it can be written, and its runs."""

import tempfile
from pathlib import Path

from fencepost.histories.errors import InputError, StoreError
from fencepost.histories.store import REPLAY, SPEC, UNFINISHED
from fencepost.histories.text import flags


def check_store(store: Path) -> None:
    """Raise StoreError if the store is not writable. Call it before anything is run."""
    try:
        store.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=store).close()
    except OSError as error:
        raise StoreError(
            f"{store}: the store cannot be written: {error.strerror or error}; give another directory by {flags.STORE}"
        ) from None


def stored_runs(store: Path) -> list[Path]:
    """Return the directories of complete runs, newest first. The list is empty if the store does not exist."""
    # The replay file is written last, just before the run becomes visible.
    runs = [
        line.parent
        for line in store.glob(f"*/{REPLAY}")
        if not line.parent.name.startswith(UNFINISHED) and (line.parent / SPEC).is_file()
    ]
    return sorted(runs, key=lambda run: ((run / REPLAY).stat().st_mtime_ns, run.name), reverse=True)


def latest_run(store: Path) -> Path:
    """Return the most recently stored run, whatever its verdict. Raises InputError if there is none."""
    runs = stored_runs(store)
    if not runs:
        what = "there is no run in it" if store.is_dir() else "there is no such store"
        raise InputError(f"{store}: {what}; run one with `fencepost run`, or name another store with --store")
    return runs[0]
