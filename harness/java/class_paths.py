"""Class paths of Kafka: those of a distribution and of a built source tree, and the release that one has."""

import re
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
        return ":".join(map(str, jars))
    if (folder / "gradlew").exists():
        raise InputError(f"{home}: this source tree is not built; run `./gradlew jar` there")
    raise InputError(f"{home}: not an unpacked Kafka distribution; it has no libs/kafka_*.jar")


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
    own, others = (tuple(map(int, re.findall(r"\d+", one)[:3])) for one in (release, other))
    return bool(own) and (not others or own < others)
