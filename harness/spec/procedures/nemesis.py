"""Gives the operator the targets and the admin requests of the faults, so that steps and faults mean the same."""

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.procedures.operator import Nemesis
from fencepost.model.procedures.steps import ProcedureStep
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.spellings import stored_form
from fencepost.nemesis.core.targets import TargetBindings, check_target, is_set, resolve_all
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.administration import AdministrationKind
from fencepost.nemesis.kinds.kind import Injection
from fencepost.nemesis.schedule.injector import Injector
from fencepost.nemesis.schedule.reading import parse_fault


def fault_of(step: ProcedureStep, where: str) -> Fault:
    """Return the fault with the name and the fields of a step that is one admin request. Raises InputError."""
    return parse_fault({"kind": str(step.action), "at_us": 0, "duration_us": 0, **step.request}, where)


def target_of(text: str, where: str) -> Mapping[str, Any]:
    """Read the target of a step as that of a fault. Raises InputError."""
    target: Mapping[str, Any] = stored_form({"target": text}, where)["target"]
    if problem := check_target(target):
        raise InputError(f"{where}: {problem}")
    if (
        is_set(target)
        or target["role"] in ("client", "server", "here", "peer", "previous", "struck", "plugin")
        or "but" in target
        or target.get("type") == "client"
    ):
        raise InputError(f"{where}: {text!r:.60} is a target only for a fault; name a server by its id or its role")
    return target


class RunNemesis(Nemesis):
    """The nemesis of a run, as its operator uses it."""

    def __init__(self, cluster: SimulatedCluster, injector: Injector) -> None:
        self._cluster, self._injector = cluster, injector
        self._random = cluster.simulation.streams("steps")

    def kept_down(self) -> Collection[int]:
        return self._injector.kept_down()

    def outside(self) -> Collection[int]:
        return self._injector.outside()

    def resolve(self, target: str) -> Sequence[int]:
        return resolve_all(target_of(target, "a step"), self._cluster, self._random, TargetBindings())

    def operation_of(self, step: ProcedureStep) -> Op | str:
        kind = KINDS[step.action]
        assert isinstance(kind, AdministrationKind)
        return kind.operation(Injection(self._cluster, 0, fault_of(step, "a step"), self._random, TargetBindings(), {}))
