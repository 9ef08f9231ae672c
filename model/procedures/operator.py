"""The operator, who takes the steps of a procedure or of a generated migration."""

from collections.abc import Collection, Mapping, Sequence
from functools import partial

from fencepost.histories.vocabulary.procedures import StepBegan, StopRequested
from fencepost.histories.vocabulary.zookeeper import MigrationStep
from fencepost.histories.workload import Op
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.migration.mixed_cluster import ZOOKEEPER, MixedCluster
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.procedures.actions import are_isrs_complete, is_up
from fencepost.model.procedures.base_operator import UNMET, BaseOperator, NodeTask, Task
from fencepost.model.procedures.health import Health
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.procedures.migration_steps import stage_of
from fencepost.model.procedures.requests import Requests
from fencepost.model.procedures.settings import MIGRATION, ROLES
from fencepost.model.procedures.steps import ABOVE_QUORUM, Action, Condition, Files, Group, ProcedureStep
from fencepost.model.procedures.upgrades import UPDATE_FEATURE
from fencepost.model.protocol.zookeeper import DeleteOp, SetDataOp
from fencepost.model.zk_controller import znodes
from fencepost.model.zookeeper.data_tree import DataTree

_NO_ENSEMBLE = "ZooKeeper has no leader"
#: These can name a node that was removed.
OF_FORMER_NODES = (Action.REMOVE_VOTER, Action.UNREGISTER_BROKER)
#: These take their nodes one after the other.
ROLLING = (
    Action.RESTART,
    Action.DRAIN,
    Action.ADD_VOTER,
    Action.REMOVE_VOTER,
    Action.REMOVE_BROKER,
    Action.UNREGISTER_BROKER,
    Action.MOVE_CONTROLLER,
)


class Nemesis:
    """What the operator needs from the nemesis. This base class stands for a run without one."""

    def kept_down(self) -> Collection[int]:
        """Return the nodes that a fault has stopped, and will start at its end."""
        return ()

    def outside(self) -> Collection[int]:
        """Return the nodes that a fault has removed for good."""
        return ()

    def resolve(self, target: str) -> Sequence[int]:
        """Return the nodes that a fault with this target would hit now."""
        raise NotImplementedError

    def operation_of(self, step: ProcedureStep) -> Op | str:
        """Return the request that the fault with this step's name and fields would send now, or why there is none."""
        raise NotImplementedError


class Operator(BaseOperator):
    """Takes all kinds of step, in the model."""

    hosts: Hosts
    _cluster: SimulatedCluster

    def __init__(self, hosts: Hosts) -> None:
        super().__init__(hosts.cluster, hosts)
        self.nemesis = Nemesis()
        self._requests = Requests(hosts, self._actions)
        self._number = 0
        #: node -> the stage of a migration with which a procedure last started it
        self._stages: dict[int, str] = {}
        self._begin_task()

    @property
    def health(self) -> Health:
        """What the operator sees of the cluster now."""
        return Health(self.hosts, self.nemesis.outside())

    def begin(self, step: ProcedureStep, number: int = 0) -> None:
        """Begin a step. number: its number in a procedure, from 1. Only such a step is recorded, and has a point."""
        self._number = number
        if number:
            self._cluster.recorder.fault(
                self._cluster.now_us, StepBegan.F, None, {"step": number, "action": step.words}
            )
        super().begin(step)

    def supervise(self, node_id: int) -> None:
        """Start a node that should run, unless a fault keeps it down."""
        if node_id not in self.nemesis.kept_down() and self._cluster.node(node_id).disk.failure is None:
            self._cluster.start_node(node_id)

    def announce_stage(self, stage: str, node_id: int) -> None:
        super().announce_stage(stage, node_id)
        probes = self._cluster.simulation.scheduler.probes
        if probes is not None and MigrationStep.F in probes.observations:
            probes.observed(MigrationStep.F, node_id)

    def _begin_task(self) -> None:
        super()._begin_task()
        self._requests.begin()
        #: When the znode of the current step was created or written, before the step changed it.
        self._seen_zxid: int | None = None

    def _plan(self) -> str | None:
        step = self._step
        node_ids = self._members(step.nodes) if isinstance(step.nodes, Group) else step.nodes
        if step.target:
            node_ids = self.nemesis.resolve(step.target)
        if (step.nodes or step.target) and not node_ids:
            return f"no node fits {step.nodes or step.target}"
        for node_id in node_ids if step.action not in OF_FORMER_NODES else ():
            if (node_id in self.hosts.nodes) == (step.action is Action.ADD):
                return f"node {node_id} {'exists already' if step.action is Action.ADD else 'was removed'}"
        if step.action is Action.DRAIN:
            self._requests.drained += node_ids
        for part in [[node_id] for node_id in node_ids] if step.action in ROLLING else [node_ids]:
            if self._number:
                self._tasks += [partial(self._reach_point, part), self._next_poll]
            self._tasks += self._tasks_for(part)
        return None

    def _members(self, group: Group) -> Sequence[int]:
        cluster, health = self._cluster, self.health
        active = (health.quorum_leaders or cluster.roles()["active-controller"])[:1]
        members: dict[Group, Sequence[int]] = {
            Group.BROKERS: cluster.brokers,
            Group.CONTROLLERS: cluster.controllers,
            Group.ZOOKEEPERS: cluster.zookeepers,
            Group.ACTIVE_CONTROLLER: active,
            Group.STANDBY_CONTROLLERS: [node_id for node_id in cluster.controllers if active and node_id not in active],
            Group.ZOOKEEPER_LEADER: health.ensemble_leaders[:1],
        }
        return members[group]

    def _tasks_for(self, node_ids: Sequence[int]) -> list[Task]:
        if self._step.request:
            return [self._administer]
        if self._step.feature:
            return [self._plan_update]
        return super()._tasks_for(node_ids)

    def _node_tasks(self) -> dict[Action, Sequence[NodeTask]]:
        return {
            **super()._node_tasks(),
            Action.KILL: (self._stop,),
            Action.ADD: (self._add, self._format, self._start, self._wait),
            Action.REMOVE: (self._stop, self._remove),
            Action.DRAIN: (self._requests.drain,),
            Action.REMOVE_BROKER: (self._stop, self._remove, self._unregister),
            Action.UNREGISTER_BROKER: (self._unregister,),
            Action.MOVE_CONTROLLER: (self._move, self._wait),
            Action.ADD_VOTER: (self._change_voters,),
            Action.REMOVE_VOTER: (self._change_voters,),
            Action.FORMAT: (self._stop, self._change_disks, self._format),
            Action.WIPE: (self._stop, self._change_disks),
            Action.RESTORE: (self._stop, self._change_disks),
            Action.BACK_UP: (self._change_disks,),
        }

    def quorum_removal(self) -> QuorumRemoval:
        assert isinstance(self._cluster, MixedCluster)
        return self._cluster.composer(QuorumRemoval)(self._cluster)

    def _reach_point(self, node_ids: Sequence[int]) -> None:
        """Report the point `step:N`, for which faults can wait."""
        here = next((node_id for node_id in (*node_ids, *self.hosts.nodes) if node_id in self.hosts.nodes), None)
        if (probes := self._cluster.simulation.scheduler.probes) is not None and here is not None:
            probes.reached(f"step:{self._number}", here, here, None)

    # --- processes and disks ------------------------------------------------------------------------------------------

    def _disable(self, node_id: int) -> None:
        node = self.hosts.nodes[node_id]
        was_enabled, node.is_enabled = node.is_enabled, False
        if self._step.action is Action.KILL:
            self._cluster.kill(node_id)
        elif self._number and was_enabled and node.running:
            node.observe(StopRequested.F)

    def _launch(self, node_id: int) -> None:
        node, cluster = self.hosts.nodes[node_id], self._cluster
        if self._number and isinstance(cluster, MixedCluster) and not node.settings.is_zookeeper:
            stage = stage_of(node.settings)
            if stage != self._stages.get(node.node_id, ZOOKEEPER):
                self._stages[node.node_id] = stage
                self.announce_stage(stage, node.node_id)
        if not self.hosts.procedure.varies_starts:
            self.supervise(node.node_id)
            return
        # Together they leave a default wait enough time for the registration and the ISR changes.
        random, longest_us = cluster.simulation.streams(f"start {node.node_id}"), self._actions.timeout_us // 4
        # A controller that does not fetch for longer would start an election.
        copy_us = longest_us if node.settings.is_broker else cluster.config.controller_quorum_fetch_timeout_us // 2
        node.starts_us = cluster.now_us + random.below(longest_us + 1)
        node.catches_up_us = node.starts_us + random.below(min(longest_us, copy_us) + 1)
        cluster.schedule(node.starts_us - cluster.now_us, self.supervise, node.node_id)

    def _move(self, node_ids: Sequence[int]) -> str | None:
        if not self._cluster.voters():
            return "only the voter of a running dynamic quorum can change its address"
        self._cluster.move_controller(node_ids[0])
        return None

    def _add(self, node_ids: Sequence[int]) -> None:
        assert self._step.role is not None
        self.hosts.add(node_ids, self._step.role, self._step.settings)

    def _format(self, node_ids: Sequence[int]) -> str | None:
        for node_id in node_ids:
            if refusal := self.hosts.format_refusal(node_id, self._step.initial_voters):
                return f"kafka-storage does not format node {node_id}: {refusal}"
        self.hosts.format(node_ids, self._step.files or Files.ALL, self._step.initial_voters)
        return None

    def _remove(self, node_ids: Sequence[int]) -> None:
        for node_id in node_ids:
            self.hosts.remove(node_id)

    def _change_disks(self, node_ids: Sequence[int]) -> str | None:
        hosts, step, files = self.hosts, self._step, self._step.files or Files.ALL
        for node_id in node_ids:
            source = node_id if step.source is None else step.source
            if step.action is Action.BACK_UP:
                hosts.back_up(node_id)
            elif step.action is Action.WIPE:
                hosts.wipe(node_id, files)
            elif step.action is Action.FORMAT:
                hosts.configure(node_id, step.settings)
            elif hosts.has_copy(source):
                hosts.restore(node_id, source, files)
            else:
                return f"no step has backed up node {source}"
        return None

    def _holds(self, condition: Condition, node_ids: Sequence[int]) -> bool:
        if condition is Condition.FULL_ISRS:
            return all(is_up(self._cluster, node_id) for node_id in node_ids) and are_isrs_complete(self._cluster)
        return self.health.holds(condition, node_ids)

    def _why_unmet(self, condition: Condition) -> str:
        return UNMET[condition] + (self._without_migration() if condition is Condition.DUAL_WRITES else "")

    def _without_migration(self) -> str:
        """Name the nodes that the quorum waits for because of their files (KIP-866)."""
        lacking = [
            str(node_id)
            for node_id, node in self.hosts.nodes.items()
            if (node.settings.is_controller or (node.settings.is_broker and not node.settings[ROLES]))
            and not node.settings.is_migrating
        ]
        return f", because {MIGRATION} is not true on node {', '.join(lacking)}" if lacking else ""

    # --- Kafka's tools ------------------------------------------------------------------------------------------------

    def _administer(self) -> str | None:
        operation = self.nemesis.operation_of(self._step)
        if isinstance(operation, str):
            return operation
        # After a retry, Kafka's refusal of such a request could not be told from its success.
        if (topics := self.health.topics) is None:
            return "no controller has the metadata"
        if self._step.action is Action.CREATE_TOPIC and operation.key in topics:
            return f"the topic {operation.key} exists already"
        if self._step.action is Action.DELETE_TOPIC and operation.key not in topics:
            return f"there is no topic {operation.key}"
        self._tasks.append(partial(self._requests.send, operation))
        return None

    def _plan_update(self) -> str | None:
        step = self._step
        if not (leaders := self.health.quorum_leaders):
            return UNMET[Condition.LEADER]
        level = self.hosts.nodes[leaders[0]].own_config.supported[step.feature] if step.level is None else step.level
        direction = "upgrade" if step.action is Action.UPGRADE_FEATURE else "downgrade"
        operation = Op(UPDATE_FEATURE, key=step.feature, name=direction, value=str(level))
        self._tasks.append(partial(self._requests.update_feature, operation))
        return None

    def _unregister(self, node_ids: Sequence[int]) -> str | None:
        """Unregister an id, whatever roles its node has now. In ZooKeeper a registration ends with its session."""
        settings = self._cluster.servers[node_ids[0]].settings
        if settings.is_zookeeper:
            return f"node {node_ids[0]} is no broker"
        return self._requests.send(Op("unregister-broker", key=str(node_ids[0]))) if settings[ROLES] else None

    def _change_voters(self, node_ids: Sequence[int]) -> str | None:
        if not (leaders := self.health.quorum_leaders):
            return UNMET[Condition.LEADER]
        return self._requests.change_voter(node_ids[0], self._step.action is Action.ADD_VOTER, leaders[0])

    def _delete_znode(self, _: Sequence[int]) -> str | None:
        """Delete a znode with all below it, as `deleteall` does. A broker may create it again at once."""
        if not (leaders := self.health.ensemble_leaders):
            return _NO_ENSEMBLE
        leader, path = self._cluster.servers[leaders[0]], self._step.path
        znode = leader.peer.tree.get(path)
        if self._seen_zxid is not None and (znode is None or znode.czxid != self._seen_zxid):
            return None
        if znode is None:
            return f"there is no znode {path}"
        self._seen_zxid = znode.czxid
        while children := leader.peer.tree.children(path):
            path = f"{path}/{children[0]}"
        self._actions.write_znode(leader, DeleteOp(path))
        return f"{path} is not deleted"

    def _set_znode(self, _: Sequence[int]) -> str | None:
        if not (leaders := self.health.ensemble_leaders):
            return _NO_ENSEMBLE
        leader, path, value = self._cluster.servers[leaders[0]], self._step.path, self._step.value
        if (znode := leader.peer.tree.get(path)) is None:
            return f"there is no znode {path}"
        if isinstance(value, Mapping):
            value = znode.data._replace(
                **{name: tuple(own) if isinstance(own, list) else own for name, own in value.items()}
            )
        operation = _raised_epoch(leader.peer.tree) if value == ABOVE_QUORUM else SetDataOp(path, value)
        if operation is None or znode.data == value or self._seen_zxid not in (None, znode.mzxid):
            return None
        self._seen_zxid = znode.mzxid
        self._actions.write_znode(leader, operation)
        return f"{path} is not written"


def _raised_epoch(tree: DataTree) -> SetDataOp | None:
    stored, migration = tree.get(znodes.CONTROLLER_EPOCH), tree.get(znodes.MIGRATION)
    if stored is None or migration is None:
        return None
    return QuorumRemoval.raised_epoch(int(stored.data), migration.data)
