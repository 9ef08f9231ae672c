"""The facts by which a real run is compared with its simulation. Most of them come from the committed metadata.

Leaders and fencing are kept as the list of all their values so far, so that a brief detour shows too. Offsets, groups,
snapshots and timers are not compared.
"""

from collections.abc import Mapping
from enum import Enum
from typing import Any, NamedTuple

from fencepost.histories.partition_names import topic_of
from fencepost.model.metadata.records import NO_LEADER_CHANGE


class Aspect(Enum):
    """What a fact says about its subject. The values are for messages."""

    LEADERS = "the leaders of {}"
    ISR = "the ISR of {}"
    REPLICAS = "the replicas of {}"
    LIVES = "the creations and deletions of {}"
    REGISTRATIONS = "the registrations of broker {}"
    FENCED = "whether broker {} was fenced"
    RUNNING = "whether server {} ran"
    ELECTIONS = "the elections of a controller"
    OPERATIONS = "the finished operations of client {}"
    PAUSES = "the pauses in the transactions of client {}"
    REQUESTS = "whether the operator had all answers"


class Fact(NamedTuple):
    """One aspect of a partition, a topic, a node or a client."""

    aspect: Aspect
    subject: str | int = ""

    def __str__(self) -> str:
        return self.aspect.value.format(self.subject)


State = Mapping[Fact, Any]
#: A real client may be ahead of the simulated one. All other facts must be equal.
_PROGRESS = (Aspect.OPERATIONS, Aspect.PAUSES, Aspect.REQUESTS)
_SERIES = (Aspect.LEADERS, Aspect.FENCED)
_OF_PARTITIONS = (Aspect.LEADERS, Aspect.ISR, Aspect.REPLICAS)


def agrees(fact: Fact, real: Any, simulated: Any) -> bool:
    """Whether the real run has reached the simulation's value."""
    return bool((real or 0) >= simulated if fact.aspect in _PROGRESS else real == simulated)


def is_in_vain(fact: Fact, real: Any, simulated: Any) -> bool:
    """Whether a wait cannot bring the real run to the simulation's value, or any nearer to it."""
    if real is None:
        return False
    if fact.aspect in _SERIES:
        return bool(real[-1] == simulated[-1] and real != simulated[: len(real)]) or real[: len(simulated)] == simulated
    return fact.aspect in (Aspect.LIVES, Aspect.REGISTRATIONS, Aspect.ELECTIONS) and real > simulated


def in_words(value: Any) -> str:
    """Describe the value of a fact."""
    if isinstance(value, tuple):
        return " then ".join(map(in_words, value))
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "none" if value in (None, -1) else str(value)


class MetadataFacts:
    """Applies metadata records, simulated or real, to `facts`."""

    def __init__(self) -> None:
        self.facts: dict[Fact, Any] = {}
        self._names: dict[str, str] = {}
        self._incarnations: dict[int, set[str]] = {}

    def partition_of(self, record: Mapping[str, Any]) -> str:
        """Return the name of the partition that a record is about."""
        return f"{self._names[record['topic_id']]}-{record['partition']}"

    def leader_of(self, partition: str) -> int | None:
        """Return the partition's leader, or None if it has none or does not exist."""
        leader: int = self.facts.get(Fact(Aspect.LEADERS, partition), (-1,))[-1]
        return None if leader < 0 else leader

    def partitions(self) -> list[str]:
        """Return the names of all partitions."""
        return [str(fact.subject) for fact in self.facts if fact.aspect is Aspect.LEADERS]

    def take(self, kind: str, record: Mapping[str, Any]) -> None:
        """Apply a record with the field names of histories."""
        match kind:
            case "TopicRecord":
                self._names[record["topic_id"]] = record["name"]
                self._count(Fact(Aspect.LIVES, record["name"]))
            case "RemoveTopicRecord":
                self._remove(self._names[record["topic_id"]])
            case "PartitionRecord" | "PartitionChangeRecord":
                self._change_partition(self.partition_of(record), record)
            case "RegisterBrokerRecord":
                incarnations = self._incarnations.setdefault(record["broker_id"], set())
                incarnations.add(str(record["incarnation_id"]))
                self.facts[Fact(Aspect.REGISTRATIONS, record["broker_id"])] = len(incarnations)
                self._append(Fact(Aspect.FENCED, record["broker_id"]), record["fenced"])
            case "BrokerRegistrationChangeRecord" if record["fenced"] is not None:
                self._append(Fact(Aspect.FENCED, record["broker_id"]), record["fenced"])

    def have_joined(self, brokers: tuple[int, ...]) -> bool:
        """Whether all these brokers are registered and not fenced."""
        return not any(self.facts.get(Fact(Aspect.FENCED, broker), (True,))[-1] for broker in brokers)

    def forget_start(self) -> None:
        """Drop what has happened to the brokers while the cluster formed."""
        self.facts |= {fact: value[-1:] for fact, value in self.facts.items() if fact.aspect is Aspect.FENCED}

    def _remove(self, topic: str) -> None:
        self._count(Fact(Aspect.LIVES, topic))
        for fact in list(self.facts):
            if fact.aspect in _OF_PARTITIONS and topic_of(str(fact.subject)) == topic:
                del self.facts[fact]

    def _change_partition(self, partition: str, record: Mapping[str, Any]) -> None:
        if record["leader"] != NO_LEADER_CHANGE:
            self._append(Fact(Aspect.LEADERS, partition), record["leader"])
        if record["isr"] is not None:
            self.facts[Fact(Aspect.ISR, partition)] = sorted(record["isr"])
        if record["replicas"] is not None:
            self.facts[Fact(Aspect.REPLICAS, partition)] = list(record["replicas"])

    def _count(self, fact: Fact) -> None:
        self.facts[fact] = self.facts.get(fact, 0) + 1

    def _append(self, fact: Fact, value: Any) -> None:
        if (series := self.facts.get(fact, ()))[-1:] != (value,):
            self.facts[fact] = (*series, value)
