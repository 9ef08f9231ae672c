"""Which code of Kafka a run uses, as a part of its spec. Only names and digests are stored."""

import re
import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from typing import Any, NamedTuple, Self

from fencepost.harness.runtime.text.words import joined
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.histories.values import BOOLEAN, LIST_OF_TEXTS, OBJECT, TEXT, FieldReader, or_null


class NoBridgeError(InputError):
    """No bridge can run the code in the model. Whole Kafka may."""


class Part(StrEnum):
    """A part of the simulated cluster that Kafka's classes can replace. Its folder has its name."""

    CONTROLLER = "controller"
    COORDINATOR = "coordinator"
    RAFT = "raft"


def parts_in(names: str | Iterable[str], where: str = "--kafka-parts") -> tuple[Part, ...]:
    """Read names such as "controller,coordinator" or "all". Raises InputError."""
    given = [name.strip().lower() for name in (names.split(",") if isinstance(names, str) else map(str, names))]
    for name in given or [""]:
        if name not in ("all", *Part):
            raise InputError(f"{where}: {name!r} is no part; give all, or some of {','.join(Part)}")
    return tuple(part for part in Part if part in given or "all" in given)


def part_words(parts: Iterable[str]) -> str:
    """Name the parts, as in "controller and group coordinator"."""
    return joined([{"coordinator": "group coordinator", "raft": "Raft"}.get(part, str(part)) for part in parts])


def is_version(name: str) -> bool:
    """Return whether a value of --kafka-code names a release, and not a path."""
    return re.fullmatch(r"[0-9]+\.[0-9]+(\.[0-9]+)?", name) is not None


@dataclass(frozen=True, slots=True)
class Build:
    """Compiled classes of Kafka.

    name: a release, or a path as the user gave it. A path is only shown.
    entries: the user's jars and folders, in the order of the class path. A stored run has none.
    release: the release whose jars follow them, if any.
    stamp: covers the sizes and times of the user's files, so that a rebuild during a command is noticed.
    """

    name: str
    digest: str
    entries: tuple[str, ...] = ()
    release: str | None = None
    stamp: str = field(default="", repr=False)

    @property
    def words(self) -> str:
        """Its path, or "Kafka 4.4.0"."""
        return f"Kafka {self.name}" if is_version(self.name) else self.name

    def to_data(self) -> dict[str, str]:
        return {"name": self.name, "digest": self.digest}

    @classmethod
    def from_data(cls, data: object, where: str) -> Self:
        """Read the result of `to_data`. Raises InputError."""
        reader = FieldReader(data, where, "a build of kafka_code")
        name, digest = reader.take("name", TEXT), reader.take("digest", TEXT)
        reader.finish()
        return cls(name, digest, release=name if is_version(name) else None)


class Experiment(NamedTuple):
    """How an extra run differs from the run that it examines. Such a run is never stored.

    baseline_from_us: from this time on, the baseline decides.
    traces: the Python controller is asked too, to see where known flaws act.
    repairs, objects: where one of these flaws acts on one of these objects, the repaired Python controller decides.
    """

    baseline_from_us: int | None = None
    traces: bool = False
    repairs: frozenset[str] = frozenset()
    objects: frozenset[str] = frozenset()


@dataclass(frozen=True, slots=True)
class KafkaCode:
    """The classes that take the place of some parts of the model. With a baseline, they are a patch.

    release: the one that the rest of the cluster simulates, and whose known flaws apply.
    excluded: patterns of the changed classes and methods that need not run.
    is_refactoring: the user says that the patch behaves as its baseline does.
    debug_port: the JVM of `build` waits there for a debugger.
    reports_coverage: the header gets JaCoCo's probes, also of unchanged classes.
    is_extra_run: the run only examines another one, so what it runs does not count.
    parts: none stands for whole Kafka in virtual time.
    added_parts: those of `parts` that nobody has named. A run that needs the model of one leaves it out.
    """

    build: Build
    release: str
    baseline: Build | None = None
    excluded: tuple[str, ...] = ()
    debug_port: int | None = None
    experiment: Experiment = field(default_factory=Experiment)
    reports_coverage: bool = False
    is_extra_run: bool = False
    parts: tuple[Part, ...] = (Part.CONTROLLER,)
    added_parts: tuple[Part, ...] = field(default=(), compare=False)
    is_refactoring: bool = False

    @property
    def options(self) -> str:
        """The options that a stored run needs again, each with a leading space."""
        builds = {"--kafka-code": self.build}
        if self.baseline is not None and (is_version(self.build.name) or not is_version(self.baseline.name)):
            builds["--kafka-baseline"] = self.baseline
        return "".join(f" {flag} {shlex.quote(build.name)}" for flag, build in builds.items())

    @property
    def running_build(self) -> Build:
        """The build that a run begins with. In the extra run without a patch, that is the baseline."""
        return self.baseline if self.baseline and self.experiment.baseline_from_us == 0 else self.build

    def require_paths(self) -> None:
        """Raise InputError if only a stored run names one of the paths."""
        if any(build and not build.entries and not build.release for build in (self.build, self.baseline)):
            raise InputError(f"the run needs a build of Kafka, and a stored run loads no path; add{self.options}")

    def in_experiment(self, experiment: Experiment) -> Self:
        """Return the code for an extra run, which stops at no breakpoint."""
        return replace(self, experiment=experiment, debug_port=None, is_extra_run=True)

    def to_data(self) -> dict[str, Any]:
        """Return the field `kafka_code` of a spec, a header and a result."""
        return {
            "build": self.build.to_data(),
            "release": self.release,
            "baseline": self.baseline and self.baseline.to_data(),
            "excluded": list(self.excluded),
            **({} if self.parts == (Part.CONTROLLER,) else {"parts": list(map(str, self.parts))}),
            **({"refactoring": True} if self.is_refactoring else {}),
        }

    @classmethod
    def from_data(cls, data: object, where: str) -> Self | None:
        """Read the result of `to_data`, or None. Raises InputError."""
        if data is None:
            return None
        reader = FieldReader(data, where, "kafka_code")
        build, release = Build.from_data(reader.take("build", OBJECT), where), reader.take("release", TEXT)
        baseline, excluded = reader.take("baseline", or_null(OBJECT), None), reader.take("excluded", LIST_OF_TEXTS, [])
        names = reader.take("parts", LIST_OF_TEXTS, [Part.CONTROLLER])
        parts = parts_in(names, f"{where}: kafka_code: parts") if names else ()
        is_refactoring = reader.take("refactoring", BOOLEAN, False)
        reader.finish()
        if not is_version(release):
            raise InputError(f"{where}: kafka_code: the release must be a version such as 4.4.0")
        other = None if baseline is None else Build.from_data(baseline, where)
        return cls(build, release, other, tuple(excluded), parts=parts, is_refactoring=is_refactoring)


def kafka_code_in(header: Mapping[str, Any]) -> KafkaCode | None:
    """Return the code that a history's header names. Raises InputError."""
    return KafkaCode.from_data(Header.of(header).kafka_code, "the stored run")


def other_build(stored: KafkaCode | None, given: KafkaCode | None) -> list[str]:
    """Return a sentence if the given code is not that of a stored run."""
    if given is None:
        return []
    if stored is not None and stored.build.digest == given.build.digest:
        if given.is_refactoring and not stored.is_refactoring:
            return ["the run was stored without --refactoring"]
        return [] if stored.parts == given.parts else [f"the run was stored with Kafka's {part_words(stored.parts)}"]
    if stored is not None and stored.build.name == given.build.name:
        return [f"{given.build.words} has changed since this run was stored"]
    replaced = f"the simulated {part_words(given.parts)}" if given.parts else f"Kafka {given.release}"
    earlier = stored.build.words if stored else replaced
    return [f"{given.build.words} takes the place of {earlier}"]
