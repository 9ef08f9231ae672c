"""The class files of a build of Kafka: where they are, their digest, and those in which two builds differ."""

import hashlib
import re
import zipfile
import zlib
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.java.class_paths import entries_of, release_of
from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.java.kafka_code.choice import Build
from fencepost.histories.errors import InputError

_PACKAGES = ("org/apache/kafka/", "kafka/")
#: No server runs these.
_OF_OTHER_PROGRAMS = re.compile(r"(org/apache/)?kafka/(tools|shell|trogdor|streams|connect|examples|jmh)/")


class ClassFile(NamedTuple):
    """One class of a build. entry: the jar or the folder that has it."""

    checksum: int
    entry: Path


def build_of(name: str, entries: Sequence[Path], release: str | None) -> Build:
    """Return the build that has these jars and folders before those of a release. Raises InputError."""
    own, stamp = tuple(map(str, entries)), _stamp(entries)
    classes = _classes_of(own, release, stamp)
    return Build(
        name,
        _hash((_file(class_name), classes[class_name].checksum) for class_name in sorted(classes, key=_file)),
        own,
        release,
        stamp,
    )


def _file(name: str) -> str:
    return f"{name}.class"


def _hash(parts: Iterable[object]) -> str:
    return hashlib.sha256(repr(list(parts)).encode()).hexdigest()[:16]


def class_path_of(build: Build) -> str:
    """Return a build's class path on this machine. Raises InputError if its release cannot be fetched."""
    return ":".join([*build.entries, *([kafka_class_path(version=build.release)] if build.release else [])])


@lru_cache(maxsize=4)
def version_of(build: Build) -> str:
    """Return the version of Kafka that a build has, without a suffix such as -SNAPSHOT."""
    return build.release or release_of(class_path_of(build)).partition("-")[0]


def jars_of(build: Build) -> str:
    """Return its class path without wildcards."""
    return ":".join(map(str, entries_of(class_path_of(build))))


def _files_in(folder: Path) -> Iterator[Path]:
    return (file for package in _PACKAGES for file in sorted((folder / package).rglob("*.class")))


def _stamp(entries: Iterable[Path]) -> str:
    files = (file for entry in entries for file in (_files_in(entry) if entry.is_dir() else [entry]))
    return _hash((status.st_size, status.st_mtime_ns) for status in (file.stat() for file in files if file.exists()))


def was_rebuilt(build: Build) -> bool:
    """Return whether the user's files are no longer those of the digest. A JVM loads classes at any time."""
    return bool(build.entries) and _stamp(map(Path, build.entries)) != build.stamp


def classes_in(entries: Sequence[Path]) -> dict[str, ClassFile]:
    """Return Kafka's classes by their names, which have slashes. The first entry that has a class supplies it."""
    classes: dict[str, ClassFile] = {}
    for entry in reversed(entries):
        try:
            if entry.is_dir():
                sums = {file.relative_to(entry).as_posix(): zlib.crc32(file.read_bytes()) for file in _files_in(entry)}
            else:
                with zipfile.ZipFile(entry) as jar:
                    sums = {member.filename: member.CRC for member in jar.infolist()}
        except (OSError, ValueError, NotImplementedError, zipfile.BadZipFile) as error:
            raise InputError(f"{entry}: cannot be read as a jar or as classes ({error}); build it again") from None
        own = (name for name in sums if name.startswith(_PACKAGES) and name.endswith(".class"))
        classes |= {name.removesuffix(".class"): ClassFile(sums[name], entry) for name in own}
    return classes


@lru_cache(maxsize=4)
def _classes_of(entries: tuple[str, ...], release: str | None, _stamp: str) -> dict[str, ClassFile]:
    released = entries_of(kafka_class_path(version=release)) if release else []
    return classes_in([*map(Path, entries), *(jar for jar in released if jar.name.startswith("kafka"))])


def classes_of(build: Build) -> dict[str, ClassFile]:
    """Return a build's classes of Kafka."""
    return _classes_of(build.entries, build.release, build.stamp)


def different_files(build: Build, baseline: Build) -> list[str]:
    """Return the server classes that only one build has, or whose bytes differ."""
    own, other = ({name: file.checksum for name, file in classes_of(classes).items()} for classes in (build, baseline))
    # The cases of a switch over an enum are in a class of their own, such as Partition$1.
    different = {name.partition("$")[0] for name in own | other if own.get(name) != other.get(name)}
    return sorted(
        name for name in own | other if name.partition("$")[0] in different and not _OF_OTHER_PROGRAMS.match(name)
    )
