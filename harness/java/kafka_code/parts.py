"""The parts of Kafka that can run in the simulation."""

from collections.abc import Iterable, Sequence

from fencepost.harness.java.kafka_code.choice import Part
from fencepost.harness.java.kafka_code.controller.part import CONTROLLER_PART
from fencepost.harness.java.kafka_code.coordinator.part import COORDINATOR_PART
from fencepost.harness.java.kafka_code.part import BridgedPart
from fencepost.harness.java.kafka_code.raft.part import RAFT_PART

PARTS: dict[Part, BridgedPart] = {
    Part.CONTROLLER: CONTROLLER_PART,
    Part.COORDINATOR: COORDINATOR_PART,
    Part.RAFT: RAFT_PART,
}


#: What --kafka-coverage reports on with whole Kafka, by module. The controller and the coordinators are in several.
_OF_WHOLE_KAFKA = {
    "core": ("kafka/server/", "kafka/cluster/", "kafka/log/"),
    "server": ("org/apache/kafka/server/",),
    "storage": ("org/apache/kafka/storage/",),
    "controller": (*CONTROLLER_PART.packages, "kafka/controller/", "kafka/zk/"),
    "raft": (*RAFT_PART.packages, "kafka/raft/"),
    "group coordinator": (
        "kafka/coordinator/group/",
        *(f"org/apache/kafka/coordinator/{package}/" for package in ("group", "common")),
    ),
    "transaction coordinator": ("kafka/coordinator/transaction/", "org/apache/kafka/coordinator/transaction/"),
    "share coordinator": ("org/apache/kafka/coordinator/share/",),
}


def reported_packages(parts: Sequence[Part]) -> dict[str, tuple[str, ...]]:
    """Return the packages in the coverage report, by the names of their groups. Without parts, whole Kafka runs."""
    return {str(part): PARTS[part].packages for part in parts} or _OF_WHOLE_KAFKA


def packages_of(parts: Iterable[Part]) -> tuple[str, ...]:
    """Return the Java packages of these parts, each with a slash at its end."""
    return tuple(package for part in parts for package in PARTS[part].packages)


def variants_of(parts: Iterable[Part]) -> dict[type, type]:
    """Return the variants with which a run's `Composer` lets Kafka's classes take the place of these parts."""
    return {component: variant for part in parts for component, variant in PARTS[part].variants.items()}
