"""What must be true of a deployment for its simulation to count, and how that is known.

`fencepost advise` simulates failures under assumptions that Kafka's settings do not show: for example, that a
broker's disk survives a restart. Each assumption is a `Fact`. The readers of Compose files, Helm values and so on
record whether the input confirms it, contradicts it or leaves it open (unverified). A result that relies on a fact
cannot pass unless the fact holds, or the user vouches for it with `--assume`.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace
from enum import Enum, StrEnum, auto
from typing import Self

from fencepost.harness.runtime.text.words import joined

#: Stands for the names of the nodes in `Fact.finding`.
NODES = "{nodes}"
#: The sure ways to settle what a tool makes of its files.
PIPE_COMPOSE = "pipe `docker compose config` into --cluster-file -"
PIPE_HELM = "pipe `helm template` into --cluster-file -"
PIPE_KUSTOMIZE = "pipe `kustomize build` into --cluster-file -"
PIPE_TERRAFORM = "pipe `terraform show -json` into --cluster-file -"


class FactName(StrEnum):
    """The assumptions about a deployment, by their names for `--assume`, the gravest first."""

    ALL_READ = "all-input-read"
    GUESSES = "right-guesses"
    CLUSTER = "one-cluster"
    ENSEMBLE = "one-ensemble"
    STORAGE = "lasting-storage"
    ZOOKEEPER_STORAGE = "lasting-zookeeper-storage"
    STAYS_UP = "nodes-stay-up"
    MACHINES = "separate-machines"
    DISKS = "separate-disks"
    PARTITIONS_FIT = "partitions-fit"
    NO_OTHER_TOPICS = "no-other-topics"
    NO_REASSIGNMENT = "no-reassignment"


class Affects(Enum):
    """The kinds of failure whose results depend on a fact about the deployment."""

    ALL = auto()
    RACKS = auto()
    FULL_DISKS = auto()
    CRASHES = auto()


class Guess(str):
    """The origin of a value that is neither read from a line nor a known default.

    fact: stays unverified for as long as the guessed value is in effect.
    """

    fact: Fact

    @classmethod
    def of(cls, fact: Fact) -> Self:
        """Return the origin for guessed values, with the unverified fact that reports the guess."""
        origin = cls("a guess")
        origin.fact = fact
        return origin


class NotApplied(str):
    """A note about unread input or a guessed value, for the commands that do not report `Fact`s."""


class FactSource(StrEnum):
    """How a fact is known. A default is that of Kafka, a chart or a service, or one that our manual states."""

    FILE = "file"
    DEFAULT = "default"
    CLUSTER = "cluster"
    USER = "user"
    NONE = "none"


@dataclass(frozen=True, slots=True)
class Fact:
    """One assumption about the deployment, and whether the input confirms it, contradicts it or leaves it open."""

    name: FactName
    source: FactSource
    #: What was found, as a clause.
    finding: str
    #: Where it was found or is missing, such as "compose.yaml line 3".
    origin: str = ""
    #: None if the fact has no source.
    holds: bool | None = True
    #: What to do at `origin` if it does not hold, in the words of that file.
    remedy: str = ""
    #: It holds without proof, so every answer names it.
    is_assumed: bool = False
    #: The nodes that it is about.
    nodes: tuple[str, ...] = ()
    affects: Affects = Affects.ALL

    @property
    def words(self) -> str:
        """The finding with the names of its nodes."""
        return self.finding.replace(NODES, joined(self.nodes)) if self.nodes else self.finding

    def about(self, *nodes: str) -> Fact:
        """The same fact for these nodes."""
        return replace(self, nodes=tuple(dict.fromkeys(nodes)))


def shown(name: FactName, finding: str, origin: str) -> Fact:
    """A fact that a file states."""
    return Fact(name, FactSource.FILE, finding, origin)


def assumed(name: FactName, finding: str, origin: str = "") -> Fact:
    """A fact that the manual takes for granted with this kind of input."""
    return Fact(name, FactSource.DEFAULT, finding, origin, is_assumed=True)


def refuted(name: FactName, finding: str, origin: str, remedy: str) -> Fact:
    """A fact that a file contradicts."""
    return Fact(name, FactSource.FILE, finding, origin, holds=False, remedy=remedy)


def without_source(name: FactName, finding: str, origin: str, remedy: str) -> Fact:
    """A fact that the input neither shows nor contradicts."""
    return Fact(name, FactSource.NONE, finding, origin, holds=None, remedy=remedy)


def unread(finding: str, origin: str, remedy: str) -> Fact:
    """Return an unverified fact for a part of the input that may change the cluster, and was not applied."""
    return without_source(FactName.ALL_READ, finding, origin, remedy)


def guessed(finding: str, origin: str, remedy: str, affects: Affects = Affects.ALL) -> Fact:
    """Return an unverified fact for something that the simulation needs, and the input does not show."""
    return replace(without_source(FactName.GUESSES, finding, origin, remedy), affects=affects)


def merged_facts(facts: Iterable[Fact]) -> list[Fact]:
    """Join the facts that differ only in their nodes. Each keeps the origin of its first node."""
    alike: dict[Fact, Fact] = {}
    for fact in facts:
        key = replace(fact, origin="", nodes=())
        first = alike.get(key, fact)
        alike[key] = first.about(*first.nodes, *fact.nodes)
    return list(alike.values())
