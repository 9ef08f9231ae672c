"""Finds the versions of Bitnami's chart that may be deployed.

The chart's version comes from `--chart-version`, or else from `Chart.lock` or `Chart.yaml` beside the values, or else
from `image.tag`. Keys do not show it, because Helm ignores those of another version without a word. If the possible
versions give different clusters, the one that fits the keys best is shown, and passes no gate.
"""

import os
import re
from dataclasses import dataclass
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.options.formats.yaml_tree import YamlText, at, list_at, text_at, yaml_documents
from fencepost.model.configuration.properties_file import PropertyError, read_text

Version = tuple[int, ...]

#: The first versions with each behaviour, from the chart's tags.
PROVISIONING = (12, 6, 0)
STARTUP_PROBE = (15, 0, 0)
OLD_RACKS = (19, 1, 0)
KRAFT = (21, 3, 0)
KRAFT_BY_DEFAULT = (22, 0, 0)
NODE_GROUPS = (24, 0, 0)
SECRET_CONFIG = (25, 1, 6)
PRESETS = (26, 10, 0)
SMALL_BY_DEFAULT = (28, 0, 0)
PROBES_THE_PROCESS = (28, 2, 6)
RACKS = (29, 1, 0)
YAML_CONFIG = (29, 2, 0)
AZURE_RACKS = (31, 3, 0)
ONLY_YAML = (32, 0, 0)
RELATIVE_HEAP = (32, 3, 6)
_UNKNOWN = (33, 0, 0)
#: The first version with each release of Kafka.
_RELEASES: dict[Version, str] = {
    (12, 4, 1): "2.7",
    (12, 17, 4): "2.8",
    (15, 0, 0): "3.0",
    (15, 0, 1): "3.1",
    (17, 0, 0): "3.2",
    (19, 0, 0): "3.3",
    (20, 1, 0): "3.4",
    (23, 0, 0): "3.5",
    (26, 0, 0): "3.6",
    (27, 0, 0): "3.7",
    (30, 0, 0): "3.8",
    (31, 0, 0): "3.9",
    (32, 0, 0): "4.0",
}
#: Each stands for all versions up to the next.
_STEPS = sorted(
    {
        *_RELEASES,
        *(PROVISIONING, OLD_RACKS, KRAFT, KRAFT_BY_DEFAULT, NODE_GROUPS, SECRET_CONFIG, PRESETS, SMALL_BY_DEFAULT),
        *(PROBES_THE_PROCESS, RACKS, YAML_CONFIG, AZURE_RACKS, RELATIVE_HEAP),
    }
)
_TAG_WITH_RELATIVE_HEAP = re.compile(r"4\.0\.0-debian-12-r(?:9|\d\d)")
_TERM = re.compile(r"(>=|<=|[<>=^~]|) *v?(\d{1,4}(?:\.\d{1,4}){0,2})(?:\.[xX*])*")
#: Each file with dependencies, and its lock.
_LOCKS = {"Chart.yaml": "Chart.lock", "requirements.yaml": "requirements.lock"}
CHART_FILES = (*_LOCKS, *_LOCKS.values())


class ChartOptions(NamedTuple):
    """What the user has named: the chart's version, and the folder of a `Chart.yaml`."""

    version: str | None = None
    folder: Path | None = None


@dataclass(frozen=True, slots=True)
class Dependency:
    """What a `Chart.yaml` says of Kafka's chart.

    key: the one under which its values are; None if it is that chart itself.
    versions: those that its constraint and its lock allow.
    """

    key: str | None
    versions: list[Version]
    origin: str
    is_bitnamis: bool


def dependency_in(folder: Path) -> Dependency | None:
    """Return Kafka's chart, if a `Chart.yaml` in this folder names it. Raises PropertyError."""
    for name, lock in _LOCKS.items():
        entries = _entries(folder / name)
        if len(entries) > 1:
            raise PropertyError(f"{folder / name}: it has Kafka's chart twice; give the manifests of one cluster")
        for entry in entries:
            constraint = text_at(entry, "version") or YamlText("*", entry["name"].source, entry["name"].line)
            for locked in filter(None, (text_at(pinned, "version") for pinned in _entries(folder / lock))):
                # Helm refuses a lock that no longer fits.
                if any(_allows(constraint, version) for version in versions_of(locked)):
                    constraint = locked
            is_bitnamis = "bitnami" in (text_at(entry, "repository") or "")
            return Dependency(
                text_at(entry, "alias") or "kafka", versions_of(constraint), constraint.origin, is_bitnamis
            )
    chart = _document(folder / "Chart.yaml")
    if at(chart, "name") == "kafka" and (version := text_at(chart, "version")):
        return Dependency(
            None, versions_of(version), version.origin, "bitnami" in str([at(chart, "home"), at(chart, "sources")])
        )
    return None


def _document(path: Path) -> Any:
    return next(iter(yaml_documents(read_text(path), str(path))), None) if os.path.isfile(path) else None


def _entries(path: Path) -> list[Any]:
    return [entry for entry in list_at(_document(path), "dependencies") if at(entry, "name") == "kafka"]


def versions_of(constraint: str) -> list[Version]:
    """Return a version for each behaviour that a constraint such as 30.x.x allows. Empty if it is no constraint."""
    named = [(*_numbers(text), 0, 0)[:3] for _, text in _TERM.findall(constraint)]
    after = [(*version[:2], version[2] + 1) for version in named if re.search(">(?!=)", constraint)]
    return [version for version in sorted({*_STEPS, *named, *after}) if _allows(constraint, version)]


def _numbers(text: str) -> Version:
    return tuple(map(int, text.split(".")))


def _allows(constraint: str, version: Version) -> bool:
    def holds(operator: str, bound: Version) -> bool:
        own = version[: len(bound)]
        if operator in ("^", "~"):
            fixed = bound[: 1 if operator == "^" else 2]
            return own >= bound and own[: len(fixed)] == fixed
        return {">": own > bound, ">=": own >= bound, "<": own < bound, "<=": own <= bound}.get(operator, own == bound)

    constraint = re.sub(r"(\S+) - (\S+)", r">=\1 <=\2", constraint)
    return not _TERM.sub("", constraint).strip(" ,|*") and any(
        all(holds(operator, _numbers(text)) for operator, text in _TERM.findall(part))
        for part in constraint.split("||")
    )


def versions_with_tag(tag: str) -> list[Version]:
    """Return the versions that came with an image's release of Kafka."""
    if _TAG_WITH_RELATIVE_HEAP.fullmatch(tag):
        return [RELATIVE_HEAP]
    return [version for version in _STEPS if re.match(rf"{release_of(version)}\b", tag)]


def release_of(version: Version) -> str | None:
    """Return the release of Kafka in the chart's default image; None for a version that is not in our table."""
    known = (release for first, release in reversed(_RELEASES.items()) if first <= version < _UNKNOWN)
    return next(known, None)
