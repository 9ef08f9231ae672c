"""Compiles Fencepost's Java sources at their first use, into the cache."""

import hashlib
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path

from fencepost.harness.java.distributions import cache, javac_command, locked
from fencepost.histories.errors import InputError


def cached(name: str, key: bytes, fill: Callable[[Path], object]) -> Path:
    """Return the cache's folder for this key, which one process fills once. Raises InputError."""
    folder = cache() / f"{name}-{hashlib.sha256(key).hexdigest()[:16]}"
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with locked(folder / "lock"):
            if not (folder / "complete").exists():
                fill(folder)
                (folder / "complete").touch()
    except OSError as error:
        raise InputError(f"{folder}: the {name} cannot be cached there: {error.strerror}; set XDG_CACHE_HOME") from None
    return folder


def source_of(package: Path) -> bytes:
    """Return the contents of a package's Java files."""
    return b"".join(file.read_bytes() for file in sorted(package.glob("*.java")))


def first_error(packages: Sequence[Path], class_path: str, folder: Path) -> str | None:
    """Compile these packages' Java files into a folder. Return the compiler's first message if that fails."""
    command = javac_command(class_path, sorted(file for one in packages for file in one.glob("*.java")), folder)
    done = subprocess.run(command, capture_output=True, text=True)
    return done.stderr.partition("\n")[0].removeprefix(f"{packages[0]}/") if done.returncode else None
