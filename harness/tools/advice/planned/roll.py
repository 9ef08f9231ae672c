"""The steps by which a deployment gets from today's nodes to the planned ones, and back.

- On hosts, new nodes start first. Then the changed ones restart one at a time: ZooKeeper, controllers, brokers.
- Kubernetes does the same from the highest ordinal down, and first removes the pods that are no longer wanted.
- Strimzi goes from the lowest id up, takes the active controller last, and waits for the ISRs (KafkaRoller).
- Compose recreates all changed containers at once.

A pod or a container on ephemeral storage comes back with an empty disk.
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from itertools import groupby
from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.description import Platform
from fencepost.harness.options.cluster_files.described.own_settings import checked_lines
from fencepost.harness.options.cluster_files.described.storage import DIRECTORY_SETTINGS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.planned.nodes import DeployedNode, Nodes
from fencepost.histories.tiered_storage import STORE_ID
from fencepost.model.configuration.shape import FIRST_CONTROLLER_ID, FIRST_ZOOKEEPER_ID
from fencepost.model.configuration.startup import Directories, directories_of
from fencepost.model.procedures.settings import (
    ALL_ZOOKEEPERS,
    BOOTSTRAP_SERVERS,
    CONNECT,
    MIGRATION,
    ROLES,
    VOTERS,
)
from fencepost.model.procedures.steps import Action, Changes, Condition, NodeRole, ProcedureStep

FOLDER_SETTINGS = (*DIRECTORY_SETTINGS, "dataDir", "dataLogDir")
_ORDER = (NodeRole.ZOOKEEPER, NodeRole.CONTROLLER, NodeRole.COMBINED, NodeRole.BROKER)


class Move(NamedTuple):
    """Steps that the deployment takes without a break, and those that bring today's files back."""

    steps: Sequence[ProcedureStep]
    undo: Sequence[ProcedureStep]


class Roll:
    """Computes the steps of a rolling update from the differences between today's nodes and the planned ones.

    spec: today's cluster.
    fixed: the settings that options give to all nodes.
    ids: the name of each node -> its id in the simulation.
    """

    def __init__(self, today: Nodes, planned: Nodes, spec: RunSpec, fixed: Collection[str]) -> None:
        self._today, self._planned, self._spec, self._fixed = today, planned, spec, fixed
        self._all = {**planned, **today}
        self.ids: dict[str, int] = {}
        shape = spec.shape
        controllers = () if spec.mode == "zk" else shape.controller_ids()
        # The controllers of a migration exist from the start.
        self._number(
            self._all if spec.mode == "migration" else today, (NodeRole.CONTROLLER, NodeRole.COMBINED), controllers
        )
        self._number(today, (NodeRole.BROKER,), [broker for broker in shape.broker_ids() if broker not in controllers])
        self._number(today, (NodeRole.ZOOKEEPER,), shape.zookeeper_ids())
        self._existing = set(self.ids)
        for name in (*planned, *(name for node in self._all.values() for name in node.lists.get(VOTERS, ()))):
            self._id(name)

    def _number(self, nodes: Nodes, roles: Sequence[NodeRole], node_ids: Sequence[int]) -> None:
        names = [name for name, node in nodes.items() if node.role in roles]
        names.sort(key=lambda name: (nodes[name].node_id is None, nodes[name].node_id))
        self.ids |= dict(zip(names, node_ids, strict=False))

    def _id(self, name: str) -> int:
        if name not in self.ids:
            node = self._all.get(name, DeployedNode(NodeRole.CONTROLLER))
            first = {NodeRole.ZOOKEEPER: FIRST_ZOOKEEPER_ID, NodeRole.CONTROLLER: FIRST_CONTROLLER_ID}.get(node.role, 1)
            own = [node.node_id] if node.node_id is not None and node.node_id < STORE_ID else []
            self.ids[name] = next(free for free in (*own, *range(first, STORE_ID)) if free not in self.ids.values())
        return self.ids[name]

    def file_of(self, node: DeployedNode) -> dict[str, str | None]:
        """Return a node's settings, with None for each that only others have."""
        is_zookeeper = node.role is NodeRole.ZOOKEEPER
        alike = [
            other
            for other in (*self._today.values(), *self._planned.values())
            if (other.role is NodeRole.ZOOKEEPER) == is_zookeeper
        ]
        names = {name for other in alike for name in (*_lines(other), *other.lists)}
        names.update(() if is_zookeeper else (VOTERS, BOOTSTRAP_SERVERS, MIGRATION))
        values = _lines(node)
        for name, servers in node.lists.items():
            values[name] = ",".join(str(self._id(server)) for server in servers) + (
                node.chroot if name == CONNECT else ""
            )
        return {name: values.get(name) for name in sorted(names) if name not in self._fixed}

    def first_files(self) -> dict[int, Changes]:
        """Return the files with which the simulation starts: today's, or in a migration those before it."""
        files = {self.ids[name]: self.file_of(node) for name, node in self._today.items()}
        for name, node in self._today.items():
            if self._spec.mode == "migration" and node.role is not NodeRole.ZOOKEEPER:
                file = files[self.ids[name]]
                file |= {ROLES: None, MIGRATION: None} if node.role is NodeRole.BROKER else {MIGRATION: "true"}
                file[CONNECT] = file.get(CONNECT) or ALL_ZOOKEEPERS
        return dict(files)

    def steps_until_today(self) -> Iterator[ProcedureStep]:
        """Yield the steps of a migration that today's files have taken already."""
        if self._spec.mode != "migration":
            return
        controllers = {self.ids[name]: node for name, node in self._today.items() if node.role is NodeRole.CONTROLLER}
        brokers = {self.ids[name]: node for name, node in self._today.items() if node.role is NodeRole.BROKER}
        joined = tuple(broker for broker, node in brokers.items() if node.settings.keys() & {ROLES, MIGRATION})
        if controllers:
            yield ProcedureStep(Action.START, tuple(controllers), until=Condition.LEADER)
        if joined:
            yield ProcedureStep(Action.RESTART, joined, {MIGRATION: "true"})
        if len(joined) == len(brokers):
            yield ProcedureStep(Action.WAIT, until=Condition.DUAL_WRITES)
        for node_id, node in (brokers | controllers).items():
            if ROLES in node.settings and (node_id in brokers or MIGRATION not in node.settings):
                yield ProcedureStep(Action.RESTART, (node_id,), self.file_of(node))

    @property
    def has_dual_writes_today(self) -> bool:
        """Whether the quorum has taken over, and no controller's file ends the migration."""
        return any(step.until is Condition.DUAL_WRITES for step in self.steps_until_today()) and all(
            MIGRATION in node.settings for node in self._today.values() if node.role is NodeRole.CONTROLLER
        )

    def moves(self, platform: Platform, is_strimzi: bool) -> list[Move]:
        """Return the moves of the rolling update."""
        today, planned = self._today, self._planned
        names = sorted(self._all, key=self._id, reverse=platform is Platform.KUBERNETES and not is_strimzi)
        names.sort(key=lambda name: _ORDER.index(self._all[name].role))
        changed = [
            name
            for name in names
            if name in today
            and name in planned
            and (self.changed_settings(name) or today[name].release != planned[name].release)
        ]
        new = groupby(
            (name for name in names if name not in today),
            lambda name: (planned[name].role, self.file_of(planned[name])),
        )
        additions = [self._addition(list(alike)) for _, alike in new]
        leaving = [
            (self.ids[name],)
            for name in sorted(today, key=lambda name: (_ORDER.index(today[name].role), self.ids[name]), reverse=True)
            if name not in planned
        ]
        removals = [Move([ProcedureStep(Action.STOP, node)], [ProcedureStep(Action.START, node)]) for node in leaving]
        restarts = [Move(self._restart(name, today, planned), self._restart(name, planned, today)) for name in changed]
        if is_strimzi:
            restarts = [Move(*map(_with_waits, move)) for move in restarts]
        if platform is Platform.COMPOSE:
            moves, stopped = [*removals, *additions, *restarts], tuple(self.ids[name] for name in changed)
            steps = _at_once([step for move in moves for step in move.steps], stopped)
            undo = [step for move in additions for step in move.undo]
            undo += _at_once([step for move in (*removals, *restarts) for step in move.undo], stopped)
            return [Move(steps, undo)] if moves else []
        return (
            [*removals, *additions, *restarts]
            if platform is Platform.KUBERNETES
            else [*additions, *restarts, *removals]
        )

    def with_last(self, moves: Sequence[Move], active: int) -> list[Move]:
        """Return the moves with the active controller's restart after those of all nodes that can take its place."""
        roles = (NodeRole.CONTROLLER, NodeRole.COMBINED) if self._spec.mode == "kraft" else (self._role_of(active),)
        places = [
            index
            for index, ((step, *_), _) in enumerate(moves)
            if step.action in (Action.RESTART, Action.FORMAT) and self._role_of(step.nodes[0]) in roles
        ]
        ordered = iter(sorted(places, key=lambda index: moves[index].steps[0].nodes == (active,)))
        return [moves[next(ordered) if index in places else index] for index in range(len(moves))]

    def _role_of(self, node_id: object) -> NodeRole | None:
        return next((node.role for name, node in self._all.items() if self.ids[name] == node_id), None)

    def changed_settings(self, name: str) -> list[str]:
        """Return the names of the settings that change on a node, simulated or not."""
        if name not in self._today or name not in self._planned:
            return []
        old, new = ({**nodes[name].others, **self.file_of(nodes[name])} for nodes in (self._today, self._planned))
        return sorted(setting for setting in old.keys() | new.keys() if old.get(setting) != new.get(setting))

    def _addition(self, names: Sequence[str]) -> Move:
        node, node_ids = self._planned[names[0]], tuple(sorted(self.ids[name] for name in names))
        file = self.file_of(node)
        step = (
            ProcedureStep(Action.START, node_ids, file)
            if names[0] in self._existing
            else ProcedureStep(Action.ADD, node_ids, file, node.role)
        )
        drain = [ProcedureStep(Action.DRAIN, node_ids)] if "broker" in node.role else []
        return Move([step], [*drain, ProcedureStep(Action.REMOVE, node_ids)])

    def _restart(self, name: str, before: Nodes, after: Nodes) -> list[ProcedureStep]:
        old, new = self.file_of(before[name]), self.file_of(after[name])
        restart = ProcedureStep(
            Action.RESTART, (self.ids[name],), {key: value for key, value in new.items() if old[key] != value}
        )
        is_ephemeral = before[name].is_ephemeral or after[name].is_ephemeral
        if not is_ephemeral and not folder_change(self._today[name], self._planned[name]).empties_disk:
            return [restart]
        return [replace(restart, action=Action.FORMAT), ProcedureStep(Action.START, restart.nodes)]


def _lines(node: DeployedNode) -> dict[str, str]:
    return {**node.settings, **({} if node.role is NodeRole.ZOOKEEPER else checked_lines(node.others))}


def _with_waits(steps: Sequence[ProcedureStep]) -> list[ProcedureStep]:
    starts = (Action.RESTART, Action.START)
    return [replace(step, until=Condition.IN_SYNC) if step.action in starts else step for step in steps]


class FolderChange(NamedTuple):
    """What a node's planned folders mean for its simulated disk, and whether a run can show their harm."""

    empties_disk: bool
    is_simulated: bool


def folder_change(today: DeployedNode, planned: DeployedNode) -> FolderChange:
    """Compare a node's folders. A simulated disk is kept or replaced as a whole, and default folders are unknown."""
    old, new = _folders(today), _folders(planned)
    # A node in KRaft mode does not start if its metadata log is left among its partitions.
    if old == new or (ROLES in today.settings and old.metadata in new.data - {new.metadata}):
        return FolderChange(empties_disk=False, is_simulated=True)
    before, after = old.data | {old.metadata}, new.data | {new.metadata}
    is_known = "" not in before ^ after
    return FolderChange(is_known and not old.data <= after, is_known and before.isdisjoint(after))


def _folders(node: DeployedNode) -> Directories:
    if node.role is not NodeRole.ZOOKEEPER:
        return directories_of(node.others)
    return directories_of(
        {"log.dirs": node.others.get("dataDir", ""), "metadata.log.dir": node.others.get("dataLogDir", "")}
    )


def _at_once(steps: Sequence[ProcedureStep], restarted: tuple[int, ...]) -> list[ProcedureStep]:
    """Return the steps with one stop of all restarted nodes before them, and without any wait."""
    hasty = [ProcedureStep(Action.STOP, restarted)] if restarted else []
    for step in steps:
        action = Action.START if step.action is Action.RESTART else step.action
        hasty.append(
            replace(step, action=action, until=Condition.STARTED) if action in (Action.START, Action.ADD) else step
        )
    return hasty
