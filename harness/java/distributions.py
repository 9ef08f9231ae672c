"""Finds the jars of Kafka, ZooKeeper and JaCoCo.

Published releases are fetched once, into a cache outside any checkout. Anything missing raises an InputError that
says what to do.
"""

import os
import re
import shutil
from collections.abc import Sequence
from pathlib import Path

from fencepost.harness.java.cache import cache, cached, has_readable_jars
from fencepost.harness.java.class_paths import class_path_in, class_path_of_fetched, is_before, release_of
from fencepost.harness.java.programs import JVM_OPTIONS, java_program, run_build_tool
from fencepost.histories.errors import InputError

#: The default releases. Kafka 3.9 is the last that can use ZooKeeper.
KAFKA_WITH_ZOOKEEPER, ZOOKEEPER = "3.9.1", "3.9.4"
#: The comparison of two builds uses internal classes of this version.
_JACOCO = "0.8.16"
#: The jars that ZooKeeper needs. Debian keeps the jars of all programs in one folder.
_DEBIAN_JARS = (
    "zookeeper",
    "zookeeper-jute",
    "slf4j-api",
    "slf4j-simple",
    "metrics-core",
    "commons-io",
    "netty-handler",
    "netty-common",
    "netty-buffer",
    "netty-transport",
    "snappy-java",
)


def java_command(
    class_path: str,
    main: str,
    *arguments: str,
    heap_mb: int = 256,
    options: Sequence[str] = (),
    java: Path | None = None,
) -> list[str]:
    """Return the command line that runs the class `main`. `options` are for the JVM.

    java: that of a certain JDK. The default is `java_program`.
    """
    heap = (f"-Xms{min(heap_mb, 64)}m", f"-Xmx{heap_mb}m")
    return [str(java or java_program()), *heap, *JVM_OPTIONS, *options, "-cp", class_path, main, *arguments]


# --- Kafka ------------------------------------------------------------------------------------------------------------


def kafka_class_path(home: Path | None = None, version: str | None = None) -> str:
    """Return Kafka's class path: from `home`, from KAFKA_HOME if no version is given, or else from Maven Central."""
    if home is None and version is None and os.environ.get("KAFKA_HOME"):
        home = Path(os.environ["KAFKA_HOME"])
    if home is None:
        return class_path_of_fetched(kafka_artifacts(version or KAFKA_WITH_ZOOKEEPER))
    return class_path_in(home)


def kafka_artifacts(version: str) -> Path:
    """Return the folder with the jars of that version, fetching them from Maven Central if necessary."""
    return _artifacts("kafka", version, "or unpack a distribution and set KAFKA_HOME")


def with_local_store(class_path: str) -> str:
    """Return the class path with the jar of `LocalTieredStorage`, which is one of Kafka's tests. Raises InputError."""
    release = release_of(class_path)
    classifier = "test" if is_before(release, "4.4") else "test-fixtures"
    option = f"-Dkafka-store.classifier={classifier}"
    return f"{class_path}:{_artifacts('kafka-store', release, 'because no distribution has that jar', option)}/*"


def kafka_sources(version: str) -> Path:
    """Return the folder with the source jars of the modules in a coverage report. Raises InputError."""
    return _artifacts("kafka-sources", version, "because no distribution has the source")


def jacoco_class_path() -> str:
    """Return the class path of JaCoCo and ASM, fetching them from Maven Central if necessary. Raises InputError."""
    return f"{_artifacts('jacoco', _JACOCO, 'because JaCoCo measures which code has run')}/*"


# --- ZooKeeper --------------------------------------------------------------------------------------------------------


def zookeeper_class_path(home: Path | None = None, version: str | None = None) -> str:
    """Return ZooKeeper's class path: from `home`, from ZOOKEEPER_HOME if no version is given, or from Maven Central.

    If fetching fails and no version is given, Debian's jars are used.
    """
    if home is None and version is None and os.environ.get("ZOOKEEPER_HOME"):
        home = Path(os.environ["ZOOKEEPER_HOME"])
    if home is not None:
        if not list(home.glob("lib/zookeeper-*.jar")):
            raise InputError(f"{home}: not an unpacked ZooKeeper distribution; it has no lib/zookeeper-*.jar")
        return f"{home.resolve()}/lib/*"
    try:
        return f"{_artifacts('zookeeper', version or ZOOKEEPER, 'or unpack a distribution and set ZOOKEEPER_HOME')}/*"
    except InputError:
        if version is not None or debian_class_path() is None:
            raise
    return str(debian_class_path())


def debian_class_path() -> str | None:
    """Return the class path of Debian's ZooKeeper, installed or unpacked into the cache; None if it is missing."""
    for folder in (cache() / "zookeeper/usr/share/java", Path("/usr/share/java")):
        jars = [folder / f"{name}.jar" for name in _DEBIAN_JARS]
        if all(jar.is_file() for jar in jars):
            return ":".join(map(str, jars))
    return None


# --- Maven Central ----------------------------------------------------------------------------------------------------


def _artifacts(name: str, version: str, hint: str, *defines: str) -> Path:
    if not re.fullmatch(r"[\w.+-]+", version):  # it becomes part of a path
        raise InputError(f"--{name}-version: {version!r:.60} is not a version; give one such as 3.9.1")
    return cached(name, version, lambda folder: _fetch(name, version, hint, defines, folder))


def _fetch(name: str, version: str, hint: str, defines: Sequence[str], folder: Path) -> None:
    java_program()
    if shutil.which("mvn") is None:
        raise InputError(f"{name} {version} must be fetched, but Maven (mvn) was not found; install Maven, {hint}")
    # Without --strict-checksums, Maven 3 only warns of a wrong checksum. With -q, it omits why a mirror has failed.
    command = [
        "mvn",
        "-B",
        "--strict-checksums",
        "-f",
        str(Path(__file__).with_name(f"{name}-artifacts.xml")),
        f"-D{name}.version={version}",
        *defines,
        "-DincludeScope=runtime",
        f"-DoutputDirectory={folder}",
        "dependency:copy-dependencies",
    ]
    # Otherwise Java leaves a folder in the temporary directory.
    options = f"{os.environ.get('MAVEN_OPTS', '')} -XX:-UsePerfData".strip()
    run_build_tool(command, f"{name} {version} cannot be fetched from Maven Central", {"MAVEN_OPTS": options})
    if not has_readable_jars(folder):
        raise InputError(f"{name} {version}: jars from Maven are missing or damaged; check the disk, and ~/.m2")
