"""Builds patches of Kafka 4.3.0 from edits of its source, which is fetched."""

import re
import zipfile
from pathlib import Path

from suite.prerequisites import providing

from fencepost.harness.java.distributions import kafka_artifacts, kafka_sources
from fencepost.harness.java.programs import compile_java


def build(*edits, package="controller", module="metadata"):
    """Compile into the folder `classes`. An edit is a class, a line, a pattern and its replacement."""
    with providing("kafka"):
        jars, sources = kafka_artifacts("4.3.0"), kafka_sources("4.3.0") / f"kafka-{module}-4.3.0-sources.jar"
    with zipfile.ZipFile(sources) as jar:
        files = {name: jar.read(f"org/apache/kafka/{package}/{name}.java").decode().split("\n") for name, *_ in edits}
    for name, line, pattern, replacement in edits:
        files[name][line - 1], found = re.subn(pattern, replacement, files[name][line - 1], count=1)
        assert found
    for name, lines in files.items():
        Path(f"{name}.java").write_text("\n".join(lines), "utf-8")
    compile_java(
        [Path(f"{name}.java") for name in files], f"{jars}/*", Path("classes"), options=("-g", "--release", "17")
    )
