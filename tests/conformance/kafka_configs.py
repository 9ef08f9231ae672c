"""What releases of Kafka say of their own properties, read from their jars.

`python tests/conformance/kafka_configs.py` writes the table that `fencepost.model.configuration.known` reads.
"""

import subprocess
from collections.abc import Iterable
from pathlib import Path

from fencepost.harness.real.java.distributions import java_command, kafka_artifacts

#: A modelled release, as the table calls it -> the version whose jars are read.
RELEASES = {"3.9": "3.9.1", "4.0": "4.0.0", "4.1": "4.1.0"}
TABLE = Path(__file__).parents[2] / "model/configuration/kafka_properties.tsv"
_PROGRAM = Path(__file__).with_name("KafkaConfigs.java")


def definitions(version: str) -> list[tuple[str, ...]]:
    """(scope, name, type, default, valid values) of every property of a release, in order."""
    return sorted(tuple(line.split("\t")) for line in _kafka(version))


def answers(version: str, files: Iterable[Path]) -> list[str]:
    """For each server.properties file "starts", or why that release refuses it."""
    return _kafka(version, *map(str, files))


def table() -> str:
    """Every property of every modelled release; one line for releases that agree on it."""
    releases: dict[tuple[str, ...], list[str]] = {}
    for release, version in RELEASES.items():
        for definition in definitions(version):
            releases.setdefault(definition, []).append(release)
    lines = ["scope\tname\treleases\ttype\tdefault\tvalid"]
    for (scope, name, kind, default, valid), known in sorted(releases.items()):
        lines.append("\t".join((scope, name, " ".join(known), kind, default, valid)))
    return "\n".join(lines) + "\n"


def _kafka(version: str, *arguments: str) -> list[str]:
    """What the program prints with the jars of that release. Raises RuntimeError where it cannot run."""
    command = java_command(f"{kafka_artifacts(version)}/*", str(_PROGRAM))
    done = subprocess.run([*command, *arguments], capture_output=True, text=True)
    if done.returncode:
        raise RuntimeError(f"Kafka {version} does not tell its properties: {(done.stderr.splitlines() or ['?'])[0]}")
    return done.stdout.splitlines()


if __name__ == "__main__":
    TABLE.write_text(table(), encoding="ascii")
