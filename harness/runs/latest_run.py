"""The run that is meant where none is named: the one that was stored last."""

from pathlib import Path

from fencepost.histories.errors import InputError
from fencepost.histories.store import REPLAY, SPEC, UNFINISHED


def stored_runs(store: Path) -> list[Path]:
    """The directories of whole runs, the one stored last first; none where there is no store."""
    # The replay line is written last of all, as the run is made visible.
    runs = [line.parent for line in store.glob(f"*/{REPLAY}")
            if not line.parent.name.startswith(UNFINISHED) and (line.parent / SPEC).is_file()]
    return sorted(runs, key=lambda run: ((run / REPLAY).stat().st_mtime_ns, run.name), reverse=True)


def latest_run(store: Path) -> Path:
    """The run that was stored last, whatever its verdict. Raises InputError, in one line, when there is none."""
    runs = stored_runs(store)
    if not runs:
        what = "there is no run in it" if store.is_dir() else "there is no such store"
        raise InputError(f"{store}: {what}; run one with `fencepost run`, or say with --store where runs are kept")
    return runs[0]
