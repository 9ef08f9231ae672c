"""The parts of Kafka that can run in the simulation."""

from collections.abc import Iterable

from fencepost.harness.kafka_code.choice import Part
from fencepost.harness.kafka_code.controller.part import CONTROLLER_PART
from fencepost.harness.kafka_code.coordinator.part import COORDINATOR_PART
from fencepost.harness.kafka_code.part import BridgedPart
from fencepost.harness.kafka_code.raft.part import RAFT_PART

PARTS: dict[Part, BridgedPart] = {
    Part.CONTROLLER: CONTROLLER_PART,
    Part.COORDINATOR: COORDINATOR_PART,
    Part.RAFT: RAFT_PART,
}


def packages_of(parts: Iterable[Part]) -> tuple[str, ...]:
    """Return the Java packages of these parts, each with a slash at its end."""
    return tuple(package for part in parts for package in PARTS[part].packages)


def variants_of(parts: Iterable[Part]) -> dict[type, type]:
    """Return the variants with which a run's `Composer` lets Kafka's classes take the place of these parts."""
    return {component: variant for part in parts for component, variant in PARTS[part].variants.items()}
