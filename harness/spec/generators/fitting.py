"""Fits generated faults and operations to the abilities of the run's engine."""

from collections.abc import Iterable
from dataclasses import replace

from fencepost.harness.spec.obstacles.virtual_obstacles import possible_faults, possible_operations, within_range
from fencepost.harness.spec.operations.kinds import KRAFT_ONLY
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.fault_traits import Trait, has_trait, kinds_with
from fencepost.histories.workload import Op
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.selection import named_kinds
from fencepost.nemesis.kinds.process import REBOOT_US, Kill, PowerLoss
from fencepost.nemesis.schedule.reading import without_dangling


def lacked_kinds(spec: RunSpec) -> tuple[str, ...]:
    """Return the kinds of fault that are not drawn. Nobody sees whether a real disk has the last copy of a record."""
    wipes = () if spec.abilities.sees_memory else kinds_with(Trait.WIPES_DISK)
    return (*spec.abilities.lacked_kinds, *(kind for kind in wipes if kind not in named_kinds(spec.draw_from)))


def fitted_faults(faults: Iterable[Fault], spec: RunSpec) -> list[Fault]:
    """Return generated faults as the engine can inject them. A written sequence may have a step that it lacks."""
    if not spec.abilities.has_real_servers:
        return list(faults)
    faults, lacked = list(faults), lacked_kinds(spec)
    # A server that stays down can become one of the last two voters. Only the model's operator can foresee that.
    may_remain = not any(has_trait(fault.kind, Trait.CHANGES_VOTERS) for fault in faults)
    may_remain &= spec.abilities.keeps_nodes_down
    kept = without_dangling(fault for fault in faults if fault.kind not in lacked and (may_remain or not fault.remains))
    return [_with_reboot(_in_range(fault, spec), spec.duration_us) for fault in possible_faults(kept, spec.mode)]


def fitted_operations(operations: Iterable[Op], spec: RunSpec) -> list[Op]:
    """Return generated operations as the engine's clients can perform them."""
    if not spec.abilities.has_java_clients:
        return list(operations)
    possible = (
        possible_operation
        for possible_operation in possible_operations(operations)
        if spec.mode == "kraft" or possible_operation.f not in KRAFT_ONLY
    )
    return [_with_values_in_range(operation, spec) for operation in possible]


def _with_values_in_range(operation: Op, spec: RunSpec) -> Op:
    if operation.configs:
        operation |= Op(configs={name: within_range(name, text, spec) for name, text in operation.configs.items()})
    if operation.f in ("alter-config", "alter-broker-config") and operation.value is not None:
        operation |= Op(value=within_range(operation.name, operation.value, spec))
    return operation


def _in_range(fault: Fault, spec: RunSpec) -> Fault:
    name, _, text = (fault.setting or "").partition("=")
    return replace(fault, setting=f"{name}={within_range(name, text, spec)}") if text else fault


def _with_reboot(fault: Fault, heal_us: int) -> Fault:
    """Return a generated power loss that lasts long enough, or a kill if the heal would end it too soon."""
    if fault.kind != PowerLoss.name or fault.remains or fault.part_of:
        return fault
    if fault.at_us is not None and fault.at_us + REBOOT_US > heal_us:
        return replace(fault, kind=Kill.name)
    return replace(fault, duration_us=max(fault.duration_us, REBOOT_US), until=None)
