"""Refuses a procedure that does not fit its cluster. What Kafka itself would refuse is left to the run."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.procedures.nemesis import target_of
from fencepost.harness.spec.procedures.reading import is_of_zookeeper
from fencepost.harness.spec.procedures.releases import check_levels, check_other_release, spec_on_release
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.header import FIRST_CLIENT_ID
from fencepost.histories.modes import Mode
from fencepost.histories.tiered_storage import STORE_ID
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.startup import is_only_checked
from fencepost.model.procedures.operator import OF_FORMER_NODES
from fencepost.model.procedures.settings import (
    ROLES,
    SERVER_LISTS,
    NodeSettings,
    first_settings,
    listed_ids,
    settings_of_new,
)
from fencepost.model.procedures.steps import (
    RELEASE,
    REMOVALS,
    Action,
    Changes,
    Condition,
    Group,
    NodeRole,
    ProcedureStep,
)
from fencepost.nemesis.kinds import KINDS

_MOST_NODES = 60


def config_of_node(spec: RunSpec, settings: NodeSettings) -> EffectiveConfig:
    """Return the configuration of one node. Raises InputError if its settings contradict each other."""
    if settings.is_zookeeper:
        return config_of(replace(spec, zookeeper_properties=settings.over(spec.zookeeper_properties)))
    spec = spec_on_release(spec, settings[RELEASE]) if settings[RELEASE] else spec
    settings = NodeSettings(
        {name: value for name, value in settings.values.items() if not is_only_checked(name, value)}
    )
    properties = settings.over(spec.properties)
    # A node starts even if its defaults ask for more replicas than there are brokers yet.
    factors = [
        int(value) for name, value in settings.over({}).items() if name.endswith(("replication.factor", ".replicas"))
    ]
    shape = replace(spec.shape, brokers=max([spec.shape.brokers, *factors]))
    return config_of(replace(spec, properties=properties, shape=shape))


def all_settings(spec: RunSpec, where: str = "the spec") -> Iterator[tuple[int, NodeSettings]]:
    """Yield each node with each file that it can have during the procedure. Raises InputError."""
    return ((node_id, settings) for _, node_id, settings in settings_by_step(spec, where))


def settings_by_step(spec: RunSpec, where: str = "the spec") -> Iterator[tuple[int, int, NodeSettings]]:
    """Like `all_settings`, with the number of each step that can act on the node first. The start is step 0."""
    assert spec.procedure is not None
    nodes = first_settings(spec.procedure, spec.mode, spec.shape, config_of(spec).kafka.quorum_dynamic)
    for node_id, changes in spec.procedure.nodes.items():
        _check_known([node_id], nodes, f"{where}: nodes")
        check_settings(spec, nodes[node_id], changes, f"{where}: node {node_id}")
    yield from ((0, *node) for node in nodes.items())
    present = dict(nodes)
    for number, step in enumerate(spec.procedure.steps, 1):
        at_step = f"{where}: step {number}"
        _check_mode(step, spec.mode, at_step)
        node_ids = _candidates(step.nodes, present) if isinstance(step.nodes, Group) else step.nodes
        if step.target:
            node_ids = _fitting(
                target_of(step.target, at_step), nodes if step.action in OF_FORMER_NODES else present, at_step
            )
        _check_known(step.request.get("replicas") or (), present, at_step)
        if step.role is not None:
            _check_new(step, present, at_step)
            present |= dict.fromkeys(node_ids, settings_of_new(step.role, nodes))
        _check_known([*node_ids, *step.initial_voters], nodes if step.action in OF_FORMER_NODES else present, at_step)
        for node_id in (node_id for node_id in node_ids if node_id in present):
            nodes[node_id] = present[node_id] = present[node_id].changed(step.settings)
            check_settings(spec, nodes[node_id], step.settings, f"{at_step}: node {node_id}")
            yield number, node_id, nodes[node_id]
            if step.action in REMOVALS and step.nodes in (
                node_ids,
                Group.BROKERS,
                Group.CONTROLLERS,
                Group.ZOOKEEPERS,
            ):
                del present[node_id]


def check_procedure(spec: RunSpec, where: str) -> None:
    """Raise InputError for a step or a fault that the procedure cannot have."""
    if len(dict(all_settings(spec, where))) > _MOST_NODES:
        raise InputError(f"{where}: a procedure can have at most {_MOST_NODES} nodes; add fewer")
    for index, fault in enumerate(spec.schedule):
        if KINDS[fault.kind].modes == ("migration",):
            raise InputError(
                f"{where}: fault {index}: {fault.kind} steers a generated migration; in a procedure, use steps"
            )
    check_levels(spec, where)
    check_other_release(spec, [settings for _, settings in all_settings(spec, where)], where)


def _candidates(group: Group, nodes: dict[int, NodeSettings]) -> list[int]:
    if group in (Group.ZOOKEEPERS, Group.ZOOKEEPER_LEADER):
        return [node_id for node_id, settings in nodes.items() if settings.is_zookeeper]
    controllers = [node_id for node_id, settings in nodes.items() if settings.is_controller]
    brokers = [node_id for node_id, settings in nodes.items() if settings.is_broker]
    return brokers if group is Group.BROKERS else controllers or brokers


def _fitting(target: Mapping[str, Any], nodes: dict[int, NodeSettings], where: str) -> list[int]:
    """Return the nodes that a target can mean."""
    role = target.get("type", target["role"])
    group = Group.ZOOKEEPERS if "zookeeper" in role else Group.CONTROLLERS if "controller" in role else Group.BROKERS
    candidates = list(nodes) if role == "node" else _candidates(group, nodes)
    fitting = [node_id for node_id in candidates if target.get("id", node_id) == node_id]
    if not fitting:
        raise InputError(f"{where}: there is no such {role}; the nodes are {', '.join(map(str, sorted(nodes)))}")
    return fitting


def _check_known(node_ids: Sequence[int], nodes: dict[int, NodeSettings], where: str) -> None:
    for node_id in node_ids:
        if node_id not in nodes:
            raise InputError(f"{where}: there is no node {node_id}; there are {', '.join(map(str, sorted(nodes)))}")


def _check_new(step: ProcedureStep, nodes: dict[int, NodeSettings], where: str) -> None:
    if isinstance(step.nodes, Group) or step.target:
        raise InputError(f"{where}: add needs the ids of the new nodes, not {step.nodes or step.target}")
    for node_id in step.nodes:
        if node_id in nodes:
            raise InputError(f"{where}: node {node_id} exists already; start it, or give another id")
    _check_ids(step.nodes, where)


def _check_ids(node_ids: Sequence[int], where: str) -> None:
    for node_id in node_ids:
        if not 0 <= node_id < FIRST_CLIENT_ID or node_id == STORE_ID:
            raise InputError(
                f"{where}: the simulation cannot give a server the id {node_id}; use one from 0 to {STORE_ID - 1}"
            )


def _check_mode(step: ProcedureStep, mode: Mode, where: str) -> None:
    modes = ["kraft", "zk", "migration"]
    if step.action is Action.STOP_QUORUM or step.until is Condition.DUAL_WRITES:
        modes = ["migration"]
    elif step.action in (Action.ADD_VOTER, Action.REMOVE_VOTER, Action.MOVE_CONTROLLER) or step.initial_voters:
        modes = ["kraft"]
    elif step.path or step.role is NodeRole.ZOOKEEPER or step.nodes in (Group.ZOOKEEPERS, Group.ZOOKEEPER_LEADER):
        modes = ["zk", "migration"]
    elif step.nodes in (Group.CONTROLLERS, Group.STANDBY_CONTROLLERS) or step.action is Action.UNREGISTER_BROKER:
        modes = ["kraft", "migration"]
    if mode not in modes:
        raise InputError(f'{where}: {step.words} needs the "mode" {" or ".join(modes)}, and this run has {mode}')


def check_settings(spec: RunSpec, settings: NodeSettings, changes: Changes, where: str) -> None:
    """Raise InputError if a node's file cannot be simulated after these changes."""
    for name in changes:
        if is_of_zookeeper(name) != settings.is_zookeeper:
            raise InputError(f"{where}: {name} is no setting of this kind of node; take it out")
    _check_ids([node_id for name in SERVER_LISTS for node_id in listed_ids(settings[name])], where)
    if spec.mode != "migration" and (settings.is_migrating or bool(settings[ROLES]) != (spec.mode == "kraft")):
        raise InputError(f'{where}: these settings mix ZooKeeper and KRaft; give the schedule "mode": "migration"')
    if spec.mode == "migration" and settings[ROLES] and not (settings[RELEASE] or "3.").startswith("3."):
        raise InputError(f'{where}: a migration runs on Kafka 3.9; rehearse the upgrade after it with "mode": "kraft"')
    if spec.mode == "migration" and settings.is_broker and settings.is_controller:
        raise InputError(f"{where}: a migration has no combined nodes; give it one role")
    try:
        config_of_node(spec, settings)
    except InputError as error:
        raise InputError(f"{where}: {error}") from None
