"""The nodes that have another id in a run than in the user's files. Written faults and operations take either id.

A run keeps the ids from 1001 for clients, and numbers the nodes itself if one file stands for all of them.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, NamedTuple, Self

from fencepost.histories.errors import InputError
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
    # A single file of broker 0 stands for 0, 1 and 2. With the last id, broker 0 leaves the others their own.
    broker_ids = shape.broker_ids()[::-1] if tuple(brokers) == (0,) else shape.broker_ids()
    return (
        *_renumbered(_BROKER, brokers, broker_ids),
        *_renumbered(_CONTROLLER, controllers, shape.controller_ids()),
    )


def _renumbered(role: str, given: Sequence[int | None], used: Sequence[int]) -> Iterator[RenumberedNode]:
    lacking, added = (node for node in given if node not in used), (node for node in used if node not in given)
    return (RenumberedNode(role, old, new) for old, new in zip(lacking, added, strict=False) if old is not None)


class RunIds:
    """Gives the faults or operations of one input the run's ids.

    Its methods raise InputError if the input names a node by both ids, because the user then means two nodes.
    """

    def __init__(self, nodes: Sequence[RenumberedNode], where: str) -> None:
        self._nodes = nodes
        self._where = where
        #: The run's id -> the id by which the input has named that node.
        self._written: dict[int, int] = {}

    def in_fault(self, fault: Mapping[str, Any]) -> dict[str, Any]:
        """Return a valid fault in the form of `spec.json`, with the run's ids. A plugin's or a seed's has those."""
        changed = dict(fault)
        if not self._nodes or fault.get("part_of") or fault.get("draws") is not None:
            return changed
        for name, value in fault.items():
            if name in ("target", "other", "on") and value:
                changed[name] = self._in_target(value)
            elif name in ("replicas", "peers") and value:
                changed[name] = [self._run_id(node, _BROKER if name == "replicas" else None) for node in value]
            elif name in TRIGGER_FIELDS and value:
                changed[name] = self.in_fault(value)
        return changed

    def in_operation(self, operation: Op) -> Op:
        """Return a written operation with the run's ids."""
        if not self._nodes:
            return operation
        if operation.f in _KEY_ROLES and operation.key.isdecimal():
            return operation | Op(key=str(self._run_id(int(operation.key), _KEY_ROLES[operation.f])))
        if operation.replicas:
            return operation | Op(replicas=self._brokers(operation.replicas))
        if operation.assignments:
            return operation | Op(assignments=list(map(self._brokers, operation.assignments)))
        return operation

    def _in_target(self, target: Mapping[str, Any]) -> dict[str, Any]:
        changed = dict(target)
        if "id" in target and target.get("type") in (None, _BROKER, _CONTROLLER):
            changed["id"] = self._run_id(target["id"], target.get("type"))
        if "and" in target:
            changed["and"] = [self._in_target(member) for member in target["and"]]
        return changed

    def _brokers(self, replicas: Sequence[int]) -> list[int]:
        return [self._run_id(replica, _BROKER) for replica in replicas]

    def _run_id(self, node_id: int, role: str | None) -> int:
        """Return the run's id of a server with this role, or with any for None."""
        roles = (_BROKER, _CONTROLLER, _ANY) if role is None else (role, _ANY)
        used = next((node.used for node in self._nodes if node.given == node_id and node.role in roles), node_id)
        if self._written.setdefault(used, node_id) != node_id:
            node = next(node for node in self._nodes if node.used == used)
            raise InputError(
                f"{self._where}: {self._written[used]} and {node_id} name the same node, because your {node.words()} "
                "in the run; use one of these ids, or give a file for each node"
            )
        return used
