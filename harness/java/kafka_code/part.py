"""What the shared code must know about a part of Kafka that can run in the simulation."""

from collections.abc import Mapping
from typing import Any, NamedTuple

#: The object of an act or a difference that can affect each partition, group and node.
WHOLE_CLUSTER = "the cluster"


class Act(NamedTuple):
    """The effect of a known flaw of Kafka's controller on one object, such as "orders-0" or "broker 2"."""

    time_us: int
    flaw: str
    object: str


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
