"""Cuts the fault phase of a generated run short."""

from dataclasses import replace

from fencepost.harness.simulation.spec import MIN_DURATION_US, RunSpec
from fencepost.histories.workload import Op


def healed_at(spec: RunSpec, heal_us: int) -> RunSpec:
    """Return the complete spec of a run that is the same until `heal_us`, when all faults end and recovery begins.

    Of the operations in between, only those that must succeed stay, such as the removal of a DENY ACL. A migration is
    not changed, because its operator takes the pace of the steps from the length of the fault phase.
    """
    heal_us = max(heal_us, MIN_DURATION_US)
    saved_us = spec.duration_us - heal_us
    if saved_us <= 0 or spec.mode == "migration":
        return spec

    def sooner(operation: Op) -> Op:
        if operation.at_us > heal_us:
            operation |= Op(at_us=max(heal_us, operation.at_us - saved_us))
        if operation.repeat_until_us > heal_us:
            operation |= Op(repeat_until_us=max(heal_us, operation.repeat_until_us - saved_us))
        return operation

    kept = [
        operation
        for operation in spec.operations
        if operation.retry or not heal_us <= operation.at_us < spec.duration_us
    ]
    return replace(spec, duration_us=heal_us).with_operations(list(map(sooner, kept)))
