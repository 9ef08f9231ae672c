"""Where the servers' programs come from: Java, and the jars of Kafka and ZooKeeper.

What is published goes into a cache outside of any checkout, once. Whatever cannot be had is an InputError of one line
that says what to do.
"""

import os
import shutil
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from fencepost.histories.errors import InputError

#: The last line of Kafka's releases that can use ZooKeeper, and the ZooKeeper that is tried if nobody names another.
KAFKA_WITH_ZOOKEEPER, ZOOKEEPER = "3.9.1", "3.9.4"
_FETCH_S = 1_800
#: For servers that shall start soon and need little; Java leaves no file behind.
_JVM = ("-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData", "-Djava.net.preferIPv4Stack=true")
#: What ZooKeeper needs of Debian's jars, which lie in one folder with those of all other programs.
_DEBIAN_JARS = (
    "zookeeper", "zookeeper-jute", "slf4j-api", "slf4j-simple", "metrics-core", "commons-io", "netty-handler",
    "netty-common", "netty-buffer", "netty-transport", "snappy-java",
)


def cache() -> Path:
    """Where what was fetched is kept."""
    return Path(os.environ.get("XDG_CACHE_HOME") or "~/.cache").expanduser() / "fencepost"


def java_command(class_path: str, main: str, *arguments: str, heap_mb: int = 256, options: Sequence[str] = ()
                 ) -> list[str]:
    """The command line that runs a class; `options` are Java's own."""
    heap = (f"-Xms{min(heap_mb, 64)}m", f"-Xmx{heap_mb}m")
    return [_java(), *heap, *_JVM, *options, "-cp", class_path, main, *arguments]


def _java() -> str:
    home = os.environ.get("JAVA_HOME")
    found = (home and shutil.which("java", path=f"{home}/bin")) or shutil.which("java")
    if not found:
        raise InputError("there is no java; install a Java runtime (17 or newer for Kafka 4), or set JAVA_HOME")
    return found


# --- Kafka ------------------------------------------------------------------------------------------------------------


def kafka_class_path(home: Path | None = None, version: str | None = None) -> str:
    """Kafka's jars: of an unpacked distribution (`home`, or KAFKA_HOME unless a version is asked for), or published."""
    if home is None and version is None and os.environ.get("KAFKA_HOME"):
        home = Path(os.environ["KAFKA_HOME"])
    if home is None:
        return f"{kafka_artifacts(version or KAFKA_WITH_ZOOKEEPER)}/*"
    if not list(home.glob("libs/kafka_*.jar")):
        raise InputError(f"{home}: no unpacked Kafka distribution: it has no libs/kafka_*.jar")
    return f"{home.resolve()}/libs/*"


def kafka_artifacts(version: str) -> Path:
    """The folder with the jars of that version from Maven Central, fetched if it is not there."""
    return _artifacts("kafka", version, "KAFKA_HOME")


# --- ZooKeeper --------------------------------------------------------------------------------------------------------


def zookeeper_class_path(home: Path | None = None, version: str | None = None) -> str:
    """ZooKeeper's jars: of an unpacked distribution (`home`, or ZOOKEEPER_HOME unless a version is asked for), or
    published ones, or, where these cannot be had and nobody asked for them, Debian's."""
    if home is None and version is None and os.environ.get("ZOOKEEPER_HOME"):
        home = Path(os.environ["ZOOKEEPER_HOME"])
    if home is not None:
        if not list(home.glob("lib/zookeeper-*.jar")):
            raise InputError(f"{home}: no unpacked ZooKeeper distribution: it has no lib/zookeeper-*.jar")
        return f"{home.resolve()}/lib/*"
    try:
        return f"{_artifacts('zookeeper', version or ZOOKEEPER, 'ZOOKEEPER_HOME')}/*"
    except InputError:
        if version is not None or debian_class_path() is None:
            raise
    return str(debian_class_path())


def debian_class_path() -> str | None:
    """The jars of Debian's ZooKeeper, installed or unpacked into the cache; None where there are none."""
    for folder in (cache() / "zookeeper/usr/share/java", Path("/usr/share/java")):
        jars = [folder / f"{name}.jar" for name in _DEBIAN_JARS]
        if all(jar.is_file() for jar in jars):
            return ":".join(map(str, jars))
    return None


# --- Maven Central ----------------------------------------------------------------------------------------------------


def _artifacts(name: str, version: str, variable: str) -> Path:
    folder = cache() / f"{name}-{version}"
    if (folder / "complete").exists():
        return folder
    _java()
    if shutil.which("mvn") is None:
        raise InputError(f"{name} {version} is not there, and without Maven (mvn) it cannot be fetched; install Maven, "
                         f"or unpack a distribution and set {variable}")
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with locked(folder / "lock"):
            if not (folder / "complete").exists():
                _fetch(name, version, folder)
    except OSError as error:
        raise InputError(f"{folder}: {name} cannot be kept there: {error.strerror}; set XDG_CACHE_HOME") from None
    return folder


@contextmanager
def locked(file: Path) -> Iterator[None]:
    """One process at a time, for what all of them share."""
    import fcntl

    with file.open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def _fetch(name: str, version: str, folder: Path) -> None:
    pom = Path(__file__).with_name(f"{name}-artifacts.xml")
    # Without --strict-checksums Maven 3 only warns of a file that is not what was published.
    command = ["mvn", "-q", "-B", "--strict-checksums", "-f", str(pom), f"-D{name}.version={version}",
               "-DincludeScope=runtime", f"-DoutputDirectory={folder}", "dependency:copy-dependencies"]
    # Java would leave a folder among the temporary ones.
    options = f"{os.environ.get('MAVEN_OPTS', '')} -XX:-UsePerfData".strip()
    try:
        done = subprocess.run(
            command, capture_output=True, text=True, env={**os.environ, "MAVEN_OPTS": options}, timeout=_FETCH_S)
    except subprocess.TimeoutExpired:
        raise InputError(f"{name} {version} was not fetched within {_FETCH_S // 60} minutes; try again") from None
    if done.returncode:
        why = next((line for line in done.stdout.splitlines() if "ERROR" in line), "no reason given")
        raise InputError(f"{name} {version} cannot be fetched from Maven Central: {why}")
    (folder / "complete").touch()
