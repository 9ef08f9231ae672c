"""Reads the definitions of Kafka's properties from the jars of its releases.

`python tests/conformance/kafka_configs.py` writes the table that `fencepost.model.configuration.known` reads.
"""

import subprocess
from collections.abc import Iterable
from pathlib import Path

from fencepost.harness.java.distributions import java_command, kafka_artifacts

#: A modelled release, as the table names it -> the version whose jars are read.
RELEASES = {"3.9": "3.9.1", "4.0": "4.0.0", "4.1": "4.1.0", "4.2": "4.2.0", "4.3": "4.3.1", "4.4": "4.4.0"}
TABLE = Path(__file__).parents[2] / "model/configuration/kafka_properties.tsv"
_PROGRAM = Path(__file__).with_name("KafkaConfigs.java")


def definitions(version: str) -> list[tuple[str, ...]]:
    """Return (scope, name, type, default, valid values) of every property of a release, sorted."""
    return sorted(tuple(line.split("\t")) for line in _kafka(version))


def answers(version: str, files: Iterable[Path]) -> list[str]:
    """Return, for each server.properties file, "starts" or why the release refuses it."""
    return _kafka(version, *map(str, files))


def table() -> str:
    """Return the table of all properties. Releases that agree on a property share its line."""
    releases: dict[tuple[str, ...], list[str]] = {}
    for release, version in RELEASES.items():
        for definition in definitions(version):
            releases.setdefault(definition, []).append(release)
    lines = ["scope\tname\treleases\ttype\tdefault\tvalid"]
    for (scope, name, kind, default, valid), known in sorted(releases.items()):
        lines.append("\t".join((scope, name, " ".join(known), kind, default, valid)))
    return "\n".join(lines) + "\n"


def _kafka(version: str, *arguments: str) -> list[str]:
    """Run KafkaConfigs.java with the release's jars and return its output. Raises RuntimeError if it fails."""
    command = java_command(f"{kafka_artifacts(version)}/*", str(_PROGRAM))
    done = subprocess.run([*command, *arguments], capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"Kafka {version} cannot list its properties: {(done.stderr.splitlines() or ['?'])[0]}")
    return done.stdout.splitlines()


if __name__ == "__main__":
    TABLE.write_text(table(), encoding="ascii")
