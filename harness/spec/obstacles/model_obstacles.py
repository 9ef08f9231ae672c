"""Refuses the faults and the clients' calls that only whole Kafka has."""

from collections.abc import Iterable, Sequence

from fencepost.harness.spec.abilities import OF_MODEL
from fencepost.harness.spec.operations.kinds import ONLY_OF_JAVA
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.nemesis.generators.selection import named_kinds


def refuse_for_model(spec: RunSpec) -> None:
    """Raise InputError unless the model can follow a spec's faults and operations."""
    kinds = named_kinds(spec.draw_from) if spec.faults is None else [fault.kind for fault in spec.schedule]
    _refuse(f"the fault {kind}" for kind in kinds if kind in OF_MODEL.lacked_kinds)
    refuse_java_calls(spec.operations)


def refuse_java_calls(operations: Sequence[Op]) -> None:
    """Raise InputError for an operation that only Java's clients can perform."""
    _refuse(f"the operation {operation.f}" for operation in operations if operation.f in ONLY_OF_JAVA)
    _refuse(
        f"the field {name.removesuffix('_us')} of {operation.f}"
        for operation in operations
        for name in operation.java_calls
    )


def _refuse(obstacles: Iterable[str]) -> None:
    if (obstacle := next(iter(obstacles), None)) is not None:
        raise InputError(f"the model cannot follow {obstacle}; take that out, or add --real-kafka")
