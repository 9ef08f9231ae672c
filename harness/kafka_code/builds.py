"""Finds the classes that --kafka-code and --kafka-baseline name, and those in which two builds differ."""

import hashlib
import re
import shlex
import zipfile
import zlib
from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.java.class_paths import class_path_in, entries_of, is_before, release_of
from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.kafka_code.choice import Build, KafkaCode, is_version
from fencepost.harness.kafka_code.jvm import BridgeError, Jvm, jvm_of
from fencepost.histories.errors import InputError
from fencepost.model.configuration.releases import named_release

_PACKAGES = ("org/apache/kafka/", "kafka/")
#: No server runs these.
_OF_OTHER_PROGRAMS = re.compile(r"(org/apache/)?kafka/(tools|shell|trogdor|streams|connect|examples|jmh)/")
#: The constant that a class file has if any of its methods has a body.
_CODE_ATTRIBUTE = b"\x01\x00\x04Code"


class _ClassFile(NamedTuple):
    checksum: int
    entry: Path


def load_code(
    code: str, baseline: str | None, excluded: Sequence[str], version: str | None, stored: KafkaCode | None
) -> KafkaCode:
    """Return the code that the options name, after checking that the bridge fits it. Raises InputError.

    version: the value of --kafka-version.
    stored: the code of a stored run. It supplies the release and the exclusions, but never a path.
    """
    if is_version(code):
        if version is not None and _exact(version) != _exact(code) and not code.startswith(f"{version}."):
            raise InputError(f"--kafka-code {code}: --kafka-version is {version}; to compare, use --kafka-baseline")
        version = code
    elif stored is not None:
        if baseline is None and version is None and stored.baseline is not None:
            baseline = stored.baseline.name
            if not is_version(baseline):
                raise InputError(
                    f"the run's baseline is a path, which it does not load; add "
                    f"--kafka-baseline {shlex.quote(baseline)}"
                )
        version, excluded = version or stored.release, excluded or stored.excluded
    if baseline is None and not is_version(code) and (baseline := version) is None:
        raise InputError(
            f"--kafka-code {code}: a build needs a baseline; add --kafka-version with the release that it is based on, "
            "or --kafka-baseline with that release or a build without your change"
        )
    if baseline is None and excluded:
        raise InputError("--exclude-class: a release has no changed class; use it with --kafka-code PATH")
    if version is not None:
        named_release(version, "kraft", "--kafka-code" if version == code else "--kafka-version")
    other = None if baseline is None else _build(baseline, "--kafka-baseline", version)
    build = _build(code, "--kafka-code", other and (other.release or other))
    loaded = KafkaCode(build, _exact(version or _release_in(other or build)), other, tuple(excluded))
    for one in filter(None, (other, build)):
        _check_fit(one)
    return loaded


def _exact(version: str) -> str:
    return version if version.count(".") > 1 else f"{version}.0"


def _release_in(build: Build) -> str:
    version = release_of(class_path_of(build)).partition("-")[0]
    try:
        named_release(version, "kraft")
    except InputError:
        raise InputError(f"{build.name}: its version is {version}; add the nearest --kafka-version") from None
    return version


def _build(name: str, option: str, below: Build | str | None) -> Build:
    """Read a release or a path. A jar or a folder of classes goes before the build or the release `below`."""
    path, entries, release = Path(name), list[Path](), None
    if is_version(name):
        name = release = _exact(name)
    elif not name or not path.exists():
        raise InputError(f"{option} {name}: there is no such file or folder; give a path, or a release such as 4.4.0")
    elif ":" in str(path.resolve()):
        raise InputError(f"{option} {name}: a Java class path cannot have a colon; move it")
    elif (path / "gradlew").exists() or any(path.glob("libs/kafka_*.jar")):
        entries = _with_module_jars(path.resolve(), entries_of(class_path_in(path)))
    elif not _classes_in([path]):
        raise InputError(
            f"{option} {name}: has no class of Kafka; give a distribution, a built source tree, a jar, "
            "or the folder that has org/apache/kafka"
        )
    elif below is None:
        raise InputError(f"{option} {name}: is only a part of Kafka; add --kafka-version for the rest")
    elif isinstance(below, Build):
        entries = [path.resolve(), *map(Path, below.entries)]
    else:
        entries, release = [path.resolve()], _exact(below)
    if release is not None and is_before(release, "4.0"):
        raise InputError(f"--kafka-code: the bridge does not fit Kafka {release}; use 4.0.0 or later")
    own, stamp = tuple(map(str, entries)), _stamp(entries)
    classes = _classes_of(own, release, stamp)
    return Build(name, _hash((one, classes[one].checksum) for one in sorted(classes)), own, release, stamp)


def _with_module_jars(tree: Path, jars: Sequence[Path]) -> list[Path]:
    """Prefer each module's own jar, because `./gradlew :metadata:jar` leaves the server's copy of it outdated."""
    own = {jar.name: jar for jar in sorted(tree.glob("*/build/libs/*.jar"))}
    return list(dict.fromkeys(own.get(jar.name, jar) for jar in jars))


def _hash(parts: Iterable[object]) -> str:
    return hashlib.sha256(repr(list(parts)).encode()).hexdigest()[:16]


def _class_path(entries: Sequence[str], release: str | None) -> str:
    return ":".join([*entries, *([kafka_class_path(version=release)] if release else [])])


def class_path_of(build: Build) -> str:
    """Return a build's class path on this machine. Raises InputError if its release cannot be fetched."""
    return _class_path(build.entries, build.release)


def jvm_with(build: Build, debug_port: int | None = None) -> Jvm:
    """Return this process's JVM for a build. No two builds share one. Raises InputError."""
    return jvm_of(class_path_of(build), build.digest + build.stamp if build.entries else "", debug_port)


def _check_fit(build: Build) -> None:
    try:
        jvm_with(build).check_fit()
    except BridgeError as error:
        raise InputError(f"{build.words}: {error}") from None


def _files_in(folder: Path) -> Iterator[Path]:
    return (file for package in _PACKAGES for file in sorted((folder / package).rglob("*.class")))


def _stamp(entries: Iterable[Path]) -> str:
    files = (file for entry in entries for file in (_files_in(entry) if entry.is_dir() else [entry]))
    return _hash((status.st_size, status.st_mtime_ns) for status in (file.stat() for file in files if file.exists()))


def check_unchanged(build: Build) -> None:
    """Raise BridgeError if the user's files are no longer those of the digest. A JVM loads classes at any time."""
    if build.entries and _stamp(map(Path, build.entries)) != build.stamp:
        raise BridgeError(f"{build.name} was rebuilt or removed during the test; repeat the command")


def _classes_in(entries: Sequence[Path]) -> dict[str, _ClassFile]:
    """Return Kafka's classes by file name. The first entry that has a class supplies it."""
    classes: dict[str, _ClassFile] = {}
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
        classes |= {name: _ClassFile(sums[name], entry) for name in own}
    return classes


@lru_cache(maxsize=4)
def _classes_of(entries: tuple[str, ...], release: str | None, _stamp: str) -> dict[str, _ClassFile]:
    released = entries_of(kafka_class_path(version=release)) if release else []
    return _classes_in([*map(Path, entries), *(jar for jar in released if jar.name.startswith("kafka"))])


@lru_cache(maxsize=4)
def changed_classes(build: Build, baseline: Build) -> dict[str, list[str]]:
    """Return each top-level server class with new or changed code, and the changed classes of its source."""
    own, other = (_classes_of(one.entries, one.release, one.stamp) for one in (build, baseline))
    changed: dict[str, list[str]] = {}
    roots: dict[Path, Path | zipfile.Path] = {}
    for file, (checksum, entry) in sorted(own.items()):
        if _OF_OTHER_PROGRAMS.match(file) or (file in other and other[file].checksum == checksum):
            continue
        if entry not in roots:
            roots[entry] = entry if entry.is_dir() else zipfile.Path(entry)
        if _CODE_ATTRIBUTE in (roots[entry] / file).read_bytes():
            name = file.removesuffix(".class").replace("/", ".")
            changed.setdefault(name.partition("$")[0], []).append(name)
    return changed


def is_excluded(name: str, patterns: Iterable[str]) -> bool:
    """Return whether a pattern of --exclude-class matches a class, with or without its package."""
    return any(fnmatchcase(one, pattern) for pattern in patterns for one in (name, name.rpartition(".")[2]))
