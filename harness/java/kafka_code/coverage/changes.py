"""The lines in which a patch differs from its baseline, and those that --exclude-class names."""

import shlex
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from functools import lru_cache
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.plugin_claims import PART
from fencepost.harness.java.cache import cached
from fencepost.harness.java.kafka_code.choice import Build
from fencepost.harness.java.kafka_code.class_files import classes_of, different_files, jars_of
from fencepost.harness.java.kafka_code.coverage.hits import Hits, Place
from fencepost.harness.java.kafka_code.coverage.tools import run_tool, tools_class_path
from fencepost.histories.errors import InputError


class ChangedCode(NamedTuple):
    """Changed code of one line that runs as a whole. A line with branches can have several.

    name: as results show it, such as "PartitionChangeBuilder.electAnyLeader:264".
    method: the method in the source, which for a lambda is the one around it.
    is_removed: the code and its line are the baseline's.
    probes: a bit for each probe that shows that it has run. None if it only logs or throws.
    elsewhere: other classes with probes that show it too: the one with an inlined copy, or the readers of the static
        field that it sets. For a field, only those count.
    is_sync: it stands for the effect of a changed sync, which a bridge only simulates. There it never runs.
    """

    name: str
    place: Place
    method: str
    is_removed: bool
    probes: int | None
    elsewhere: tuple[tuple[str, int], ...] = ()
    is_sync: bool = False

    @property
    def outer_class(self) -> str:
        """The full name of its top-level class."""
        return self.place.class_name.replace("/", ".").partition("$")[0]

    def has_run(self, hits: Hits) -> bool:
        """Return whether it has run, or need not."""
        if self.is_sync:
            return False
        if any(bits & hits.probes.get(name, 0) for name, bits in self.elsewhere):
            return True
        if self.elsewhere and not self.probes:
            return False
        passed = hits.probes.get(self.place.class_name, 0)
        return self.probes is None or bool(self.probes & passed) or self.place in hits.interrupted

    def is_excluded(self, patterns: Iterable[str]) -> bool:
        """Return whether a pattern matches its class, with or without the package, or is CLASS.METHOD for it."""
        classes = _spellings(self.place.class_name)
        for pattern in patterns:
            owner, _, method = pattern.rpartition(".")
            of_class = [pattern, owner] if fnmatchcase(self.method, method) else [pattern]
            if any(fnmatchcase(name, pattern) for name in classes for pattern in of_class):
                return True
        return False


def _spellings(class_name: str) -> set[str]:
    full = class_name.replace("/", ".")
    simple = full.rpartition(".")[2]
    return {name for form in (full, simple) for name in (form, form.replace("$", "."), form.partition("$")[0])}


def check_exclusions(patterns: Iterable[str], build: Build, baseline: Build) -> None:
    """Raise InputError for a pattern that names nothing. It may name unchanged code, as in a gate for all patches."""
    for pattern in patterns:
        is_changed = any(change.is_excluded([pattern]) for change in changes_of(build, baseline))
        if not (is_changed or _is_in(build, pattern) or _is_in(baseline, pattern)):
            raise InputError(
                f"--exclude-class {shlex.quote(pattern)}: matches no class or method of the patch or its baseline; "
                "give CLASS or CLASS.METHOD, without a line number"
            )


def _is_in(build: Build, pattern: str) -> bool:
    def matching(part: str) -> list[str]:
        return [name for name in classes_of(build) if any(fnmatchcase(spelling, part) for spelling in _spellings(name))]

    if matching(pattern):
        return True
    owner, _, method = pattern.rpartition(".")
    if not (owners := matching(owner)):
        return False
    methods = run_tool("Methods", [jars_of(build), *owners], purpose=f"read {build.words}")
    return any(fnmatchcase(line, method) for line in methods.splitlines())


@lru_cache(maxsize=4)
def changes_of(build: Build, baseline: Build | None) -> Sequence[ChangedCode]:
    """Return the changed code of a build's server classes; none without a baseline. Raises InputError."""
    if baseline is None or not (classes := different_files(build, baseline)):
        return ()

    def fill(folder: Path) -> None:
        lines = [jars_of(build), jars_of(baseline), *classes]
        rows = run_tool("Comparison", lines, purpose=f"compare {build.words} with {baseline.words}")
        (folder / "rows").write_text(rows, "utf-8")

    folder = cached("comparison", f"{build.digest} {baseline.digest} {tools_class_path()}".encode(), fill)
    return tuple(_changes_in((folder / "rows").read_text("utf-8").splitlines()))


def _changes_in(rows: Iterable[str]) -> Iterator[ChangedCode]:
    changes, parts = [], Counter[str]()
    for row in rows:
        side, class_name, method, frame_method, line, probes, *field = row.split("\t")
        change = ChangedCode("", Place(class_name, frame_method, int(line)), method, side == "baseline", None)
        if field:
            change = change._replace(name=f" (a read of {field[0]})", probes=0, elsewhere=_by_class(probes))
        elif probes == "sync":
            change = change._replace(name=" (a sync, which only whole Kafka performs)", probes=0, is_sync=True)
        elif probes != "-":
            own = sum(1 << int(probe) for probe in probes.split() if ":" not in probe)
            change = change._replace(probes=own, elsewhere=_by_class(probes))
        changes.append(change)
    for change in sorted(changes, key=lambda change: (change.is_removed, change.outer_class, change.place.line)):
        place = change.place
        name = f"{place.class_name.rpartition('/')[2]}.{change.method}" + (f":{place.line}" if place.line else "")
        name += " of the baseline" if change.is_removed else ""
        if change.probes is not None:
            parts[name] += 1
        yield change._replace(name=(f"{name}{PART}{parts[name]}" if parts[name] > 1 else name) + change.name)


def _by_class(probes: str) -> tuple[tuple[str, int], ...]:
    bits = Counter[str]()
    for name, _, probe in (probe.rpartition(":") for probe in probes.split() if ":" in probe):
        bits[name] |= 1 << int(probe)
    return tuple(bits.items())
