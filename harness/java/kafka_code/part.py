"""What the shared code must know about a part of Kafka that can run in the simulation."""

from collections.abc import Mapping
from typing import Any, NamedTuple

#: The object of an act or a difference that can affect each partition, group and node.
WHOLE_CLUSTER = "the cluster"
#: The object of the violations that name no partition, group or topic.
QUORUM = "the quorum"


class Act(NamedTuple):
    """A known flaw's effect or trigger on one object, such as "orders-0", "broker 2" or a group.

    until_us: the end of the time in which it can explain a violation; None if its effect can last.
    through: the object that has passed the effect on to this one, such as a group's partition of __consumer_offsets.
    node, rules, events: if given, it explains only a violation that names this node, has one of these rules, and cites
        an event with one of these indexes.
    """

    time_us: int
    flaw: str
    object: str
    until_us: int | None = None
    through: str | None = None
    node: int | None = None
    rules: tuple[str, ...] | None = None
    events: range | None = None


class BridgedPart(NamedTuple):
    """How Kafka's classes take the place of one part of the model.

    java_class: the implementation of `Bridged`, among the Java files in the part's folder.
    first_input: an input that builds Kafka's objects, to see whether the bridge fits a build.
    packages: the part's Java packages, each with a slash at its end. A patch of one adds the part.
    variants: component of the model -> the subclass that asks Kafka's classes.
    replaced: the components whose code then decides nothing, so that a bug or a plugin cannot change them.
    """

    java_class: str
    first_input: Mapping[str, Any]
    packages: tuple[str, ...]
    variants: Mapping[type, type]
    replaced: tuple[type, ...]
