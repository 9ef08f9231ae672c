"""Finds Java, and the jars of Kafka, ZooKeeper and JaCoCo.

Published releases are fetched once, into a cache outside any checkout. Anything missing raises an InputError of one
line that says what to do.
"""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from fencepost.harness.java.class_paths import class_path_in, class_path_of_fetched, is_before, release_of
from fencepost.histories.errors import InputError

#: The default releases. Kafka 3.9 is the last that can use ZooKeeper.
KAFKA_WITH_ZOOKEEPER, ZOOKEEPER = "3.9.1", "3.9.4"
#: The comparison of two builds uses internal classes of this version.
_JACOCO = "0.8.14"
_FETCH_S = 1_800
#: Options for a quick start and little memory, and no files left in the temporary folder.
_JVM = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true")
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


def cache() -> Path:
    """Return the folder of fetched releases."""
    return Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser() / "fencepost"


def java_command(
    class_path: str, main: str, *arguments: str, heap_mb: int = 256, options: Sequence[str] = ()
) -> list[str]:
    """Return the command line that runs the class `main`. `options` are for the JVM."""
    heap = (f"-Xms{min(heap_mb, 64)}m", f"-Xmx{heap_mb}m")
    return [_java(), *heap, *_JVM, *options, "-cp", class_path, main, *arguments]


def javac_command(class_path: str, sources: Sequence[Path], folder: Path) -> list[str]:
    """Return the command line that compiles the sources into a folder, for Java 17."""
    javac = shutil.which("javac", path=Path(_java()).resolve().parent) or shutil.which("javac")
    if javac is None:
        raise InputError("javac was not found; install a JDK (17 or newer), or set JAVA_HOME")
    options = ("--release", "17", "-proc:none", "-nowarn", *(f"-J{option}" for option in _JVM))
    return [javac, *options, "-cp", class_path, "-d", str(folder), *map(str, sources)]


def _java() -> str:
    home = os.environ.get("JAVA_HOME")
    found = (home and shutil.which("java", path=f"{home}/bin")) or shutil.which("java")
    if not found:
        raise InputError("java was not found; install a JDK (17 or newer for Kafka 4), or set JAVA_HOME")
    return found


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
    """Return the folder with the source jars of the modules that --kafka-code runs. Raises InputError."""
    return _artifacts("kafka-code-sources", version, "because no distribution has the source")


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
    folder = cache() / f"{name}-{version}"
    if (folder / "complete").exists():
        return folder
    _java()
    if shutil.which("mvn") is None:
        raise InputError(f"{name} {version} must be fetched, but Maven (mvn) was not found; install Maven, {hint}")
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with locked(folder / "lock"):
            if not (folder / "complete").exists():
                _fetch(name, version, folder, *defines)
    except OSError as error:
        raise InputError(f"{folder}: {name} cannot be cached there: {error.strerror}; set XDG_CACHE_HOME") from None
    return folder


@contextmanager
def locked(file: Path) -> Iterator[None]:
    """Hold an exclusive lock on the file, across processes."""
    import fcntl

    with file.open("a") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _fetch(name: str, version: str, folder: Path, *defines: str) -> None:
    pom = Path(__file__).with_name(f"{name}-artifacts.xml")
    # Without --strict-checksums, Maven 3 only warns of a wrong checksum.
    command = [
        "mvn",
        "-q",
        "-B",
        "--strict-checksums",
        "-f",
        str(pom),
        f"-D{name}.version={version}",
        *defines,
        "-DincludeScope=runtime",
        f"-DoutputDirectory={folder}",
        "dependency:copy-dependencies",
    ]
    # Otherwise Java leaves a folder in the temporary directory.
    options = f"{os.environ.get('MAVEN_OPTS', '')} -XX:-UsePerfData".strip()
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, env={**os.environ, "MAVEN_OPTS": options}, timeout=_FETCH_S
        )
    except subprocess.TimeoutExpired:
        raise InputError(f"{name} {version} was not fetched within {_FETCH_S // 60} minutes; try again") from None
    if done.returncode:
        why = next((line for line in done.stdout.splitlines() if "ERROR" in line), "no reason given")
        raise InputError(f"{name} {version} cannot be fetched from Maven Central: {why}")
    (folder / "complete").touch()
