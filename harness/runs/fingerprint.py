"""Which state of the model a run was made by: a fingerprint of the sources that decide how a run goes.

It is the same on every platform, in checkouts with other line ends, and in installed packages. Runs of one fingerprint
and one spec are the same; where fingerprints differ they may still be, for any change of the sources gives another one.
"""

import hashlib
from functools import cache
from pathlib import Path

import fencepost

#: Folders and files of the package, by their path in it.
SOURCES = (
    "harness/simulation", "histories/event.py", "histories/fault_traits.py", "histories/recorder.py", "model",
    "nemesis")


@cache
def written_by() -> dict[str, str]:
    """What stored results say of their writer: the version, and the state of the model. Costs milliseconds, once."""
    return {"fencepost": fencepost.__version__, "model": fingerprint(Path(fencepost.__file__).parent)}


def fingerprint(package: Path) -> str:
    """Of the sources in a package's folder."""
    hasher = hashlib.sha256()
    for source in SOURCES:
        path = package / source
        files = path.rglob("*.py") if path.is_dir() else [path]
        for name in sorted(file.relative_to(package).as_posix() for file in files):
            hasher.update(f"{name}\n".encode() + (package / name).read_bytes().replace(b"\r\n", b"\n"))
    return hasher.hexdigest()[:16]
