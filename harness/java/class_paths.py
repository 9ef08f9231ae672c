"""Class paths of Kafka: those of a distribution and of a built source tree, and the release that one has."""

import re
from collections.abc import Iterable
from pathlib import Path

from fencepost.histories.errors import InputError

#: Gradle writes these beside the jars that a server needs.
_BY_PRODUCT = re.compile(r"-(test|test-sources|test-fixtures|sources|src|javadoc|scaladoc)\.jar$")
#: The jars of a source tree, the server's first. The last two have tools, and the logging of older releases.
_OF_SOURCE_TREE = (
    "core/build/libs/*.jar",
    "clients/build/libs/*.jar",
    "core/build/dependant-libs*/*.jar",
    "tools/build/libs/*.jar",
    "tools/build/dependant-libs*/*.jar",
)


def class_path_in(home: Path) -> str:
    """Return the class path of an unpacked distribution, or of a built source tree. Raises InputError."""
    folder = home.resolve()
    if list(folder.glob("libs/kafka_*.jar")):
        return f"{folder}/libs/*"
    found = (jar for pattern in _OF_SOURCE_TREE for jar in sorted(folder.glob(pattern)))
    jars = [jar for jar in found if not _BY_PRODUCT.search(jar.name)]
    servers = sorted({jar.name for jar in jars if jar.name.startswith("kafka_")})
    if len(servers) > 1:
        raise InputError(f"{home}: has several builds ({', '.join(servers)}); run `./gradlew clean jar` there")
    if servers:
        return ":".join(map(str, _with_latest_output(folder, jars)))
    if (folder / "gradlew").exists():
        raise InputError(f"{home}: this source tree is not built; run `./gradlew jar` there")
    raise InputError(f"{home}: not an unpacked Kafka distribution; it has no libs/kafka_*.jar")


def _with_latest_output(tree: Path, jars: list[Path]) -> list[Path]:
    """Put each module's compiled classes first, and its own jar in place of the server's copy.

    `./gradlew :metadata:classes` renews neither jar, and `:metadata:jar` not the copy.
    """
    classes: list[Path] = []
    entries = {jar.name: jar for jar in reversed(jars)}
    for build in sorted(build for depth in (1, 2, 3) for build in tree.glob("*/" * depth + "build")):
        own = {jar.name: jar for jar in build.glob("libs/*.jar") if jar.name in entries}
        module = "-".join(build.parent.relative_to(tree).parts)
        if own or any(re.match(rf"kafka-{re.escape(module)}-\d", name) for name in entries):
            entries |= own
            folders = [folder for name in ("java", "scala") if (folder := build / "classes" / name / "main").is_dir()]
            # The jar of the clients renames their libraries, so its classes differ even without a change.
            if module != "clients" or _has_newer_class(folders, own.values()):
                classes += folders
    return [*classes, *(entries[name] for name in dict.fromkeys(jar.name for jar in jars))]


def _has_newer_class(folders: Iterable[Path], jars: Iterable[Path]) -> bool:
    packed_ns = max((jar.stat().st_mtime_ns for jar in jars), default=0)
    return any(file.stat().st_mtime_ns >= packed_ns for folder in folders for file in folder.rglob("*.class"))


def class_path_of_fetched(folder: Path) -> str:
    """Return the class path of fetched jars. Before 3.2 they have a second logging library, which is left out."""
    second = {*folder.glob("log4j-1.2.*.jar"), *folder.glob("slf4j-log4j12-*.jar")}
    return ":".join(map(str, sorted({*folder.glob("*.jar")} - second))) if second else f"{folder}/*"


def entries_of(class_path: str) -> list[Path]:
    """Return the jars and folders of a class path, with its wildcards expanded."""
    jars: list[Path] = []
    for entry in map(Path, class_path.split(":")):
        jars += sorted(entry.parent.glob("*.jar")) if entry.name == "*" else [entry]
    return jars


def _jars_named(class_path: str, name: str) -> list[Path]:
    jars = entries_of(class_path)
    return [jar for jar in jars if re.match(rf"{name}-\d", jar.name) and not _BY_PRODUCT.search(jar.name)]


def jar_of(class_path: str, name: str) -> Path:
    """Return the jar of a module, such as kafka-metadata. Raises InputError if there is none."""
    if jars := _jars_named(class_path, name):
        return jars[0]
    raise InputError(f"this build of Kafka has no {name}-*.jar; build all of it")


def release_of(class_path: str) -> str:
    """Return Kafka's version from the names of the jars, or "unknown"."""
    jars = _jars_named(class_path, "kafka-clients")
    return jars[0].stem.removeprefix("kafka-clients-") if jars else "unknown"


def is_before(release: str, other: str) -> bool:
    """Return whether a release is older than another. One without a number is taken for the newest."""
    own, others = (tuple(map(int, re.findall(r"\d+", version)[:3])) for version in (release, other))
    return bool(own) and (not others or own < others)
