"""The nodes that have another id in a run than in the user's files. Written faults and operations take either id.

A run keeps the ids from 1001 for clients, and numbers the nodes itself if one file stands for all of them.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Self

from fencepost.histories.values import FieldReader, one_of, whole
from fencepost.histories.workload import Op
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.spellings import TRIGGER_FIELDS

_BROKER, _CONTROLLER = "broker", "controller"
#: The role of a node in a cluster whose controllers are brokers too.
_ANY = "node"
#: The operations whose key is a node's id -> the role of that node.
_KEY_ROLES = {
    "alter-broker-config": _BROKER,
    "unregister-broker": _BROKER,
    "add-controller": _CONTROLLER,
    "remove-controller": _CONTROLLER,
}


class RenumberedNode(NamedTuple):
    """A node with its id in the user's files, and the id that the run has `used`."""

    role: str
    given: int
    used: int

    @classmethod
    def from_data(cls, data: object, where: str) -> Self:
        """Read one item of `renumbered_nodes` in a spec. Raises InputError."""
        reader = FieldReader(data, where, "renumbered_nodes")
        role = reader.take("role", one_of(_BROKER, _CONTROLLER, _ANY))
        node = cls(role, reader.take("given", whole(0)), reader.take("used", whole(0)))
        reader.finish()
        return node

    def words(self) -> str:
        """Return such as "broker 2001 is 1"."""
        return f"{self.role} {self.given} is {self.used}"


def renumbered_nodes(
    brokers: Sequence[int | None], controllers: Sequence[int | None], shape: Shape
) -> tuple[RenumberedNode, ...]:
    """Return the nodes of the user's files whose ids the shape lacks. None stands for a file without an id."""
    if shape.combined:
        return tuple(_renumbered(_ANY, brokers, shape.broker_ids()))
    return (
        *_renumbered(_BROKER, brokers, shape.broker_ids()),
        *_renumbered(_CONTROLLER, controllers, shape.controller_ids()),
    )


def _renumbered(role: str, given: Sequence[int | None], used: Sequence[int]) -> Iterator[RenumberedNode]:
    lacking, added = (node for node in given if node not in used), (node for node in used if node not in given)
    return (RenumberedNode(role, old, new) for old, new in zip(lacking, added, strict=False) if old is not None)


def _run_id(node_id: int, role: str | None, nodes: Sequence[RenumberedNode]) -> int:
    """Return the run's id of a server with this role, or with any for None."""
    roles = (_BROKER, _CONTROLLER, _ANY) if role is None else (role, _ANY)
    return next((node.used for node in nodes if node.given == node_id and node.role in roles), node_id)


def fault_with_run_ids(fault: Mapping[str, Any], nodes: Sequence[RenumberedNode]) -> dict[str, Any]:
    """Return a valid fault in the form of `spec.json`, with the run's ids. A plugin and a seed use those already."""
    changed = dict(fault)
    if not nodes or fault.get("part_of") or fault.get("draws") is not None:
        return changed
    for name, value in fault.items():
        if name in ("target", "other", "on") and value:
            changed[name] = _target_with_run_ids(value, nodes)
        elif name in ("replicas", "peers") and value:
            changed[name] = [_run_id(node, _BROKER if name == "replicas" else None, nodes) for node in value]
        elif name in TRIGGER_FIELDS and value:
            changed[name] = fault_with_run_ids(value, nodes)
    return changed


def _target_with_run_ids(target: Mapping[str, Any], nodes: Sequence[RenumberedNode]) -> dict[str, Any]:
    changed = dict(target)
    if "id" in target and target.get("type") in (None, _BROKER, _CONTROLLER):
        changed["id"] = _run_id(target["id"], target.get("type"), nodes)
    if "and" in target:
        changed["and"] = [_target_with_run_ids(member, nodes) for member in target["and"]]
    return changed


def operation_with_run_ids(operation: Op, nodes: Sequence[RenumberedNode]) -> Op:
    """Return a written operation with the run's ids."""

    def brokers(replicas: Sequence[int]) -> list[int]:
        return [_run_id(replica, _BROKER, nodes) for replica in replicas]

    if not nodes:
        return operation
    if operation.f in _KEY_ROLES and operation.key.isdecimal():
        return operation | Op(key=str(_run_id(int(operation.key), _KEY_ROLES[operation.f], nodes)))
    if operation.replicas:
        return operation | Op(replicas=brokers(operation.replicas))
    return operation | Op(assignments=list(map(brokers, operation.assignments))) if operation.assignments else operation
