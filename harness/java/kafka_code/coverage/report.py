"""Writes what --kafka-coverage asks for: JaCoCo's data and HTML, with the source if it can be had."""

import os
import re
import tempfile
import zipfile
from collections.abc import Container, Iterator, Mapping
from itertools import chain
from pathlib import Path

from fencepost.harness.java.distributions import kafka_sources
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.java.kafka_code.class_files import classes_of, jars_of
from fencepost.harness.java.kafka_code.coverage.changes import changes_of
from fencepost.harness.java.kafka_code.coverage.hits import Hits
from fencepost.harness.java.kafka_code.coverage.tools import run_tool
from fencepost.histories.errors import InputError
from fencepost.histories.text.plurals import count

#: Marks a folder as ours. Build tools write a jacoco.exec too.
_MARK = ".fencepost-coverage"
#: Kafka's build generates these packages from the schemas of its records. Most of their branches compare or print.
_GENERATED = "/generated/"


def check_folder(folder: Path) -> None:
    """Raise InputError unless a report can be written there without replacing other files."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        is_foreign = any(folder.iterdir()) and not (folder / _MARK).exists()
    except OSError as error:
        raise InputError(f"--kafka-coverage {folder}: {error.strerror}; give a folder that can be written") from None
    if is_foreign or not os.access(folder, os.W_OK):
        raise InputError(f"--kafka-coverage {folder}: has other files, or cannot be written; give a new folder")


def write_report(code: KafkaCode, parts: Mapping[str, tuple[str, ...]], hits: Hits, folder: Path) -> str:
    """Write the report on the parts' packages and the changed classes, and return a sentence. Raises InputError."""
    packages = tuple(chain.from_iterable(parts.values()))
    changed = {change.place.class_name for change in changes_of(code.build, code.baseline) if not change.is_removed}
    names = sorted(name for name in classes_of(code.build) if name.startswith(packages) or name in changed)
    probes = hits.to_data()
    rows = [jars_of(code.build), *(f"{name}\t{probes.get(name, '')}" for name in names)]
    (folder / _MARK).touch()
    with tempfile.TemporaryDirectory() as sources:
        missing = _gather_sources(code, names, Path(sources))
        purpose = f"write the coverage into {folder}"
        branches = run_tool("Report", rows, str(folder), code.build.words, sources, purpose=purpose)
    present = {part: own for part, own in parts.items() if any(name.startswith(own) for name in names)}
    shares = ", ".join(f"{part} {_percent_reached(branches, own)} %" for part, own in present.items())
    lacks = f"; the source of {count(missing, 'file')} was not found" if missing else ""
    reached = f"branches reached, without generated message classes: {shares}"
    return f"the coverage of Kafka's code is in {folder / 'index.html'}; {reached}{lacks}"


def _percent_reached(branches: str, packages: tuple[str, ...]) -> int:
    """Return the share of these packages' branches that ran, rounded down. branches: the output of Report.java."""
    rows = [row.split("\t") for row in branches.splitlines() if row.startswith(packages) and _GENERATED not in row]
    return 100 * sum(int(reached) for _, reached, _ in rows) // sum(int(total) for *_, total in rows)


def _gather_sources(code: KafkaCode, names: list[str], folder: Path) -> int:
    """Copy the source of these classes into a folder. Return the number of files that are missing."""
    own = classes_of(code.build)
    released, missing = _released_sources(code.release), 0
    entries = {_file_of(name, released): own[name].entry for name in names}
    for file, entry in entries.items():
        # The release's source would show other lines for a class that the user has compiled.
        is_released = str(entry) not in code.build.entries or entry.name.endswith(f"-{code.release}.jar")
        text = next(_sources_near(entry, file), None) if str(entry) in code.build.entries else None
        if text is None and is_released and not _is_changed(code, file):
            text = released.get(file)
        if text is None:
            missing += 1
        else:
            (folder / file).parent.mkdir(parents=True, exist_ok=True)
            (folder / file).write_bytes(text)
    return missing


def _file_of(name: str, released: Container[str]) -> str:
    outer = name.partition("$")[0]
    return f"{outer}.scala" if f"{outer}.scala" in released else f"{outer}.java"


def _is_changed(code: KafkaCode, file: str) -> bool:
    name = file.rpartition(".")[0].replace("/", ".")
    return any(change.outer_class == name for change in changes_of(code.build, code.baseline))


def _released_sources(release: str) -> dict[str, bytes]:
    try:
        jars = sorted(kafka_sources(release).glob("*.jar"))
    except InputError:  # The report then has the figures of each method, without the lines.
        return {}
    sources: dict[str, bytes] = {}
    for path in jars:
        with zipfile.ZipFile(path) as jar:
            sources |= {name: jar.read(name) for name in jar.namelist() if name.endswith((".java", ".scala"))}
    return sources


def _sources_near(entry: Path, file: str) -> Iterator[bytes]:
    """Yield a source file from the module that has built a jar or a folder of classes, or from a folder beside it."""
    package, _, name = file.rpartition("/")
    declaration = re.compile(rf"\bpackage\s+{package.replace('/', '[.]')}\s*;".encode())
    in_modules = [parent / "src/main/java" / file for parent in entry.parents]
    beside = [path for pattern in (file, f"*/{file}", name, f"*/{name}") for path in sorted(entry.parent.glob(pattern))]
    for path in (*in_modules, *beside):
        if os.access(path, os.R_OK) and path.is_file() and declaration.search(text := path.read_bytes()):
            yield text
