"""Cuts the fault phase of a generated run short."""

from collections.abc import Iterable
from dataclasses import replace
from operator import attrgetter

from fencepost.harness.spec.run_spec import MIN_DURATION_US, RunSpec
from fencepost.histories.workload import Op


def healed_at(spec: RunSpec, heal_us: int) -> RunSpec:
    """Return the complete spec of a run that is the same until `heal_us`, when all faults end and recovery begins.

    Of the operations in between, only those that must succeed stay, such as the removal of a DENY ACL. A migration is
    not changed, because its operator takes the pace of the steps from the length of the fault phase.
    """
    heal_us = max(heal_us, MIN_DURATION_US)
    if heal_us >= spec.duration_us or spec.mode == "migration":
        return spec
    return replace(spec, duration_us=heal_us).with_operations(
        with_earlier_heal(spec.operations, spec.duration_us, heal_us)
    )


def with_earlier_heal(operations: Iterable[Op], planned_us: int, heal_us: int, slower_us: int = 0) -> list[Op]:
    """Return the operations of a run that heals at `heal_us` instead of `planned_us`.

    slower_us: how much longer the tests of the recovery must wait.
    """
    saved_us = planned_us - heal_us

    def sooner(operation: Op) -> Op:
        if operation.at_us > heal_us:
            operation |= Op(at_us=max(heal_us, operation.at_us - saved_us))
        if operation.quiet == "service":
            operation |= Op(at_us=operation.at_us + slower_us)
        if operation.repeat_until_us > heal_us:
            operation |= Op(repeat_until_us=max(heal_us, operation.repeat_until_us - saved_us))
        return operation

    kept = (operation for operation in operations if operation.retry or not heal_us <= operation.at_us < planned_us)
    return sorted(map(sooner, kept), key=attrgetter("at_us"))
