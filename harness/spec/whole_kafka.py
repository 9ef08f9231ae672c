"""The part of a spec that chooses whole Kafka in virtual time as its engine, in place of the model."""

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple, Self

from fencepost.harness.java.class_paths import is_before
from fencepost.histories.errors import InputError
from fencepost.histories.values import (
    BOOLEAN,
    LIST_OF_TEXTS,
    OBJECT,
    TEXT,
    WHOLE_NUMBERS,
    FieldReader,
    ValueType,
    WrongValueError,
    each,
    or_null,
    whole,
)
from fencepost.nemesis.core.faults import Fault

#: Each operation of the load is an object in memory, and costs the JVM about a millisecond.
DEFAULT_RATE, MAX_RATE = 10, 10_000
#: What runs unless the user names a release, by the mode of the brokers: the newest that has it.
DEFAULT_RELEASES = {"kraft": "4.4.0", "zk": "3.9.1"}
#: In 4.1 they are a preview, whose consumer cannot renew a lock.
FIRST_WITH_SHARE_GROUPS = "4.2"
_VERSION = re.compile(r"\d+\.\d+\.\d+[\w.-]*", re.ASCII)
_RELEASE = TEXT.only_if(_VERSION.fullmatch).described_as("a release such as 4.4.0")


def with_patch(version: str) -> str:
    """Complete a release such as 4.1, which is how the model names it."""
    if not re.fullmatch(r"\d+\.\d+", version):
        return version
    defaults = (release for release in DEFAULT_RELEASES.values() if release.startswith(f"{version}."))
    return next(defaults, f"{version}.0")


class Creation(NamedTuple):
    """The simulation has created a topic, with these replicas for its partitions."""

    at_us: int
    topic: str
    assignments: list[list[int]]


class FollowedStep(NamedTuple):
    """A fault or a write of a run, such as "fault 2 (kill)", and its outcome, such as "succeeded"."""

    at_us: int
    name: str
    outcome: str


def _rows(*columns: ValueType[Any]) -> ValueType[Any]:
    def read(row: Any) -> list[Any]:
        if not isinstance(row, list) or len(row) != len(columns):
            raise WrongValueError
        return [column.read(value) for column, value in zip(columns, row, strict=True)]

    return each(ValueType("", read), f"a list of rows of {len(columns)} values")


@dataclass(frozen=True, slots=True)
class Followed:
    """What a run of whole Kafka knows of the simulated failure that it follows.

    rules: those that the failure breaks.
    controller: the first active one.
    internal_topics: Kafka would create them by itself, on other brokers.
    seed: that of the faults' random choices, such as the sides of a network partition. The run's own only times it.
    hits_start: a fault came while the cluster was starting, so the run's times count from the servers' start.
    pinned: the faults with the times and nodes that they had there. It is not stored: a run has the form that it used.
    """

    rules: Sequence[str]
    controller: int | None
    internal_topics: Sequence[Creation]
    steps: Sequence[FollowedStep]
    seed: int | None = None
    hits_start: bool = False
    pinned: Sequence[Fault] = field(default=(), compare=False)

    def to_data(self) -> dict[str, Any]:
        """Return it as plain data."""
        return {
            "rules": list(self.rules),
            "controller": self.controller,
            "internal_topics": list(map(list, self.internal_topics)),
            "steps": list(map(list, self.steps)),
            "seed": self.seed,
            "hits_start": self.hits_start,
        }

    @classmethod
    def from_data(cls, data: object, where: str) -> Self:
        """Read what `to_data` has returned. Raises InputError."""
        reader, number = FieldReader(data, where, "followed"), whole(0, 2**63)
        topics = reader.take("internal_topics", _rows(number, TEXT, each(WHOLE_NUMBERS, "")))
        followed = cls(
            reader.take("rules", LIST_OF_TEXTS),
            reader.take("controller", or_null(number)),
            list(map(Creation._make, topics)),
            list(map(FollowedStep._make, reader.take("steps", _rows(number, TEXT, TEXT)))),
            reader.take("seed", or_null(number), None),
            reader.take("hits_start", BOOLEAN, False),
        )
        reader.finish()
        return followed


class Inspection(NamedTuple):
    """How a replay looks closer at a run. It changes no decision of Kafka.

    log_levels: each is `LOGGER=LEVEL`. Of those that name a logger, the last applies.
    debug_port: the JVM waits for a debugger on this port of the loopback address.
    lists_messages: the run keeps all messages of Kafka's protocol, decoded.
    """

    log_levels: tuple[str, ...] = ()
    debug_port: int | None = None
    lists_messages: bool = False


@dataclass(frozen=True, slots=True)
class WholeKafka:
    """Unmodified servers and Java clients of one release, in one JVM.

    release: Kafka's exact version, which the model may lack.
    is_local_build: the servers are those of a folder. A stored run may be someone else's, so it does not name that.
    home: that folder, if the user has named it. Otherwise it is KAFKA_HOME.
    rate: the writes per second, of various sizes, that a generated workload adds.
    has_given_duration: the user has set the fault period, so no seed has a longer one. Not stored.
    has_generated_load: the seed has generated the operations. Those of a blocked client may be skipped.
    has_generated_faults: they may replace all first voters, so each node also knows the addresses of later ones.
    inspection: not stored.
    upgrade_to: the release to which the servers are upgraded during the run.
    """

    release: str
    is_local_build: bool = False
    home: Path | None = None
    rate: int = DEFAULT_RATE
    has_given_duration: bool = False
    has_generated_load: bool = False
    has_generated_faults: bool = False
    followed: Followed | None = None
    inspection: Inspection = field(default_factory=Inspection)
    upgrade_to: str | None = None

    @property
    def has_share_groups(self) -> bool:
        """Whether a workload can use the share groups of this release."""
        return not is_before(self.release, FIRST_WITH_SHARE_GROUPS)

    @classmethod
    def named(cls, release: str, where: str) -> Self:
        """Return a release that the user has named. Raises InputError."""
        if not _VERSION.fullmatch(release):
            raise InputError(f"{where} {release!r:.60}: must be a release such as 4.4.0")
        return cls(release)

    def to_data(self) -> dict[str, Any]:
        """Return the field `whole_kafka` of `spec.json`."""
        flags = ("is_local_build", "has_generated_load", "has_generated_faults")
        return {
            "release": self.release,
            "rate": self.rate,
            **{name: True for name in flags if getattr(self, name)},
            **({} if self.upgrade_to is None else {"upgrade_to": self.upgrade_to}),
            **({} if self.followed is None else {"followed": self.followed.to_data()}),
        }

    @classmethod
    def from_data(cls, data: object, where: str) -> Self:
        """Read what `to_data` has returned. Raises InputError."""
        reader = FieldReader(data, where, "whole_kafka")
        followed = reader.take("followed", or_null(OBJECT), None)
        read = cls(
            reader.take("release", _RELEASE),
            reader.take("is_local_build", BOOLEAN, False),
            rate=reader.take("rate", whole(0, MAX_RATE), DEFAULT_RATE),
            has_generated_load=reader.take("has_generated_load", BOOLEAN, False),
            has_generated_faults=reader.take("has_generated_faults", BOOLEAN, False),
            followed=None if followed is None else Followed.from_data(followed, where),
            upgrade_to=reader.take("upgrade_to", or_null(_RELEASE), None),
        )
        reader.finish()
        return read
