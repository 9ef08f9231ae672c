"""Shrinks a failure in virtual time: first its faults, and then its clients' operations."""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.real.kafka.clients.final_reads import is_final_read
from fencepost.harness.search.shrinking.minimise import minimise
from fencepost.harness.search.shrinking.reducer import Reducer, Smaller, TriedRun
from fencepost.histories.text.plurals import count
from fencepost.histories.workload import Op
from fencepost.model.client.classification import FINAL_READS


def with_only(setup: VirtualSetup, only: Iterable[int]) -> VirtualSetup:
    """Return the setup with the operations at these positions. Without any positions, it has all."""
    operations = setup.operations or ()
    return replace(setup, operations=[operations[position] for position in only] or operations)


class OperationsReducer(Reducer[TriedRun]):
    """A candidate's `only` has the positions of its operations. The other arguments are those of `Reducer`."""

    def __init__(self, operations: Sequence[Op], *arguments: Any) -> None:
        super().__init__(*arguments)
        self.operations = operations

    def _shrink(self, failing: TriedRun) -> None:
        super()._shrink(failing)
        # Without its topic or its final read, an operation could break the same rule for another reason.
        needed = [position for position, one in enumerate(self.operations) if _is_needed(one)]
        others = sorted(set(range(len(self.operations))).difference(needed))

        def first_failing(lists: Iterable[list[int]]) -> int | None:
            return self._first_failing(Smaller(self.result.faults, sorted([*needed, *kept])) for kept in lists)

        if needed and others:
            minimise(others, first_failing)
        if self._only:
            self.result.part = f"{len(self._only)} of {count(len(self.operations), 'operation')}"


def _is_needed(operation: Op) -> bool:
    is_service_test = operation.insist or operation.quiet == "service" or operation.until_output_after_us is not None
    return is_service_test or is_final_read(operation) or operation.f in (*FINAL_READS, "create-topic")
