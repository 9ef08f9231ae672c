"""The model's fingerprint: a hash of the source and data files that determine a run.

It is the same on every platform, with any line endings, and in installed packages. The same fingerprint and spec give
the same run. Different fingerprints may also give the same run, because any edit of the sources changes the hash.
"""

import hashlib
from functools import cache
from pathlib import Path
from typing import NamedTuple

import fencepost

#: The folders that are hashed, relative to the package: the simulation, the wire protocol and all that they import.
SOURCES = (
    "harness/java",
    "harness/runtime",
    "harness/simulation",
    "harness/spec",
    "harness/wire",
    "histories",
    "model",
    "nemesis",
)
#: Compiled files differ between platforms, and C sources are not installed.
_SUFFIXES = (".py", ".java", ".json", ".properties", ".tsv")


class Writer(NamedTuple):
    """The version of Fencepost that stored a run, and the fingerprint of its model."""

    fencepost: str | None
    model: str


@cache
def written_by() -> Writer:
    """Return the version and the model's fingerprint, as stored in results. The first call takes milliseconds."""
    return Writer(fencepost.__version__, fingerprint(Path(fencepost.__file__).parent))


@cache
def code_version() -> str:
    """Name all code that decides a run's result. Unlike the model's fingerprint, it includes the checkers."""
    sources = ("checkers", "harness", "histories", "model", "nemesis")
    return f"Fencepost {fencepost.__version__} ({fingerprint(Path(fencepost.__file__).parent, sources)})"


def hashed_files(package: Path, sources: tuple[str, ...] = SOURCES) -> list[str]:
    """Return the files in these folders of a package that `fingerprint` hashes: relative paths, sorted."""
    files = (file for source in sources for file in (package / source).rglob("*") if file.suffix in _SUFFIXES)
    return sorted(file.relative_to(package).as_posix() for file in files)


def fingerprint(package: Path, sources: tuple[str, ...] = SOURCES) -> str:
    """Hash the source and data files in these folders of a package."""
    hasher = hashlib.sha256()
    for name in hashed_files(package, sources):
        hasher.update(f"{name}\n".encode() + (package / name).read_bytes().replace(b"\r\n", b"\n"))
    return hasher.hexdigest()[:16]
