"""The model's fingerprint: a hash of the source files that determine a run.

It is the same on every platform, with any line endings, and in installed packages. The same fingerprint and spec give
the same run. Different fingerprints may also give the same run, because any edit of the sources changes the hash.
"""

import hashlib
from functools import cache
from pathlib import Path

import fencepost

#: The folders and files that are hashed, relative to the package.
SOURCES = (
    "harness/simulation",
    "harness/wire",
    "histories/event.py",
    "histories/fault_traits.py",
    "histories/recorder.py",
    "model",
    "nemesis",
)


@cache
def written_by() -> dict[str, str]:
    """Return the version and the model's fingerprint, as stored in results. The first call takes milliseconds."""
    return {"fencepost": fencepost.__version__, "model": fingerprint(Path(fencepost.__file__).parent)}


@cache
def code_version() -> str:
    """Name all code that decides a run's result. Unlike the model's fingerprint, it includes the checkers."""
    sources = ("checkers", "harness", "histories", "model", "nemesis")
    return f"Fencepost {fencepost.__version__} ({fingerprint(Path(fencepost.__file__).parent, sources)})"


def fingerprint(package: Path, sources: tuple[str, ...] = SOURCES) -> str:
    """Hash the sources in the folder of a package."""
    hasher = hashlib.sha256()
    for source in sources:
        path = package / source
        files = path.rglob("*.py") if path.is_dir() else [path]
        for name in sorted(file.relative_to(package).as_posix() for file in files):
            hasher.update(f"{name}\n".encode() + (package / name).read_bytes().replace(b"\r\n", b"\n"))
    return hasher.hexdigest()[:16]
