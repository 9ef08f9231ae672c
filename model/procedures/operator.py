"""The operator who takes the steps of a procedure.

A step becomes a list of *tasks*. Each is polled until it returns None; until then it returns what it waits for. A
restart, for example, has three tasks for each node: stop it, start it with its new file, and wait for it.
"""

from collections.abc import Callable, Mapping, Sequence
from functools import partial

from fencepost.histories.vocabulary import StepBegan
from fencepost.histories.workload import Op
from fencepost.model.cluster.actions import Actions
from fencepost.model.migration.mixed_cluster import MixedCluster
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.procedures.health import Health
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.procedures.steps import ABOVE_QUORUM, Action, Condition, Files, Group, Step
from fencepost.model.protocol.zookeeper import DeleteOp, SetDataOp

_Task = Callable[[], str | None]
_NO_ENSEMBLE = "ZooKeeper has no leader"
_UNMET = {
    Condition.READY: "not all nodes are ready",
    Condition.LEADER: "no leader is elected",
    Condition.CAUGHT_UP: "the quorum does not catch up",
    Condition.IN_SYNC: "partitions stay under-replicated or offline",
    Condition.DUAL_WRITES: "the quorum does not take over from ZooKeeper",
}
#: These take their nodes one after the other.
ROLLING = (Action.RESTART, Action.DRAIN, Action.ADD_VOTER, Action.REMOVE_VOTER)


class ProcedureOperator:
    """Takes one step at a time.

    number: that of the current or last step, counted from 1.
    progress_us: when the operator last got further.
    """

    def __init__(self, hosts: Hosts, steps: Sequence[Step], removal: type[QuorumRemoval]) -> None:
        self._hosts, self._cluster, self._steps, self._removal = hosts, hosts.cluster, steps, removal
        self._actions = Actions(hosts.cluster)
        self._tasks: list[_Task] = []
        self._health = Health(hosts)
        self._faulty: Sequence[int] = ()
        self._has_requested = False
        #: When the znode of the current step was created or written, before the step changed it.
        self._seen_zxid: int | None = None
        #: The reassignment of each partition that the current task moves.
        self._moves: dict[str, Op] = {}
        #: The brokers that must get no new replicas.
        self.drained: list[int] = []
        self.number = self.progress_us = 0

    @property
    def _step(self) -> Step:
        return self._steps[self.number - 1]

    def begin_next(self) -> None:
        """Begin the next step."""
        self.number += 1
        self._cluster.recorder.fault(
            self._cluster.now_us, StepBegan.F, None, {"step": self.number, "action": self._step.words}
        )
        self._tasks = [self._plan]
        self._begin_task()

    def advance(self, health: Health, faulty: Sequence[int]) -> str | None:
        """Work on the current step. Return what it waits for, or None if it is done.

        faulty: the nodes that a fault keeps down.
        """
        self._health, self._faulty = health, faulty
        if self._tasks and (obstacle := self._tasks[0]()):
            return obstacle
        if self._tasks:
            del self._tasks[0]
            self._begin_task()
        return "it is under way" if self._tasks else None

    def _begin_task(self) -> None:
        self._actions.begin()
        self._moves.clear()
        self.progress_us, self._has_requested, self._seen_zxid = self._cluster.now_us, False, None

    def _plan(self) -> str | None:
        step = self._step
        node_ids = self._members(step.nodes) if isinstance(step.nodes, Group) else step.nodes
        if step.nodes and not node_ids:
            return f"no node fits {step.nodes}"
        for node_id in node_ids if step.action is not Action.REMOVE_VOTER else ():
            if (node_id in self._hosts.nodes) == (step.action is Action.ADD):
                return f"node {node_id} {'exists already' if step.action is Action.ADD else 'was removed'}"
        if step.action is Action.DRAIN:
            self.drained += node_ids
        for part in [[node_id] for node_id in node_ids] if step.action in ROLLING else [node_ids]:
            self._tasks += [partial(self._reach_point, part), *self._tasks_for(part)]
        return None

    def _members(self, group: Group) -> Sequence[int]:
        cluster, health = self._cluster, self._health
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

    def _tasks_for(self, node_ids: Sequence[int]) -> list[_Task]:
        if self._step.action is Action.STOP_QUORUM:
            assert isinstance(self._cluster, MixedCluster)
            return [partial(self._stop_quorum, self._removal(self._cluster))]
        tasks: dict[Action, Sequence[Callable[[Sequence[int]], str | None]]] = {
            Action.START: (self._start, self._wait),
            Action.STOP: (self._stop,),
            Action.KILL: (self._stop,),
            Action.RESTART: (self._stop, self._start, self._wait),
            Action.ADD: (self._add, self._start, self._wait),
            Action.REMOVE: (self._stop, self._remove),
            Action.DRAIN: (self._drain,),
            Action.ADD_VOTER: (self._change_voters,),
            Action.REMOVE_VOTER: (self._change_voters,),
            Action.FORMAT: (self._stop, self._change_disks),
            Action.WIPE: (self._stop, self._change_disks),
            Action.RESTORE: (self._stop, self._change_disks),
            Action.BACK_UP: (self._change_disks,),
            Action.SET_ZNODE: (self._set_znode,),
            Action.DELETE_ZNODE: (self._delete_znode,),
            Action.WAIT: (self._wait,),
        }
        return [partial(task, node_ids) for task in tasks[self._step.action]]

    def _reach_point(self, node_ids: Sequence[int]) -> None:
        """Report the point `step:N`, for which faults can wait."""
        here = next((node_id for node_id in (*node_ids, *self._hosts.nodes) if node_id in self._hosts.nodes), None)
        if (probes := self._cluster.simulation.scheduler.probes) is not None and here is not None:
            probes.reached(f"step:{self.number}", here, here, None)

    # --- processes and disks ------------------------------------------------------------------------------------------

    def _stop(self, node_ids: Sequence[int]) -> str | None:
        for node_id in node_ids:
            self._hosts.nodes[node_id].is_enabled = False
            if self._step.action is Action.KILL:
                self._cluster.kill(node_id)
        running = [node_id for node_id in node_ids if not self._actions.stop(node_id)]
        return f"node {running[0]} does not stop" if running else None

    def _start(self, node_ids: Sequence[int]) -> str | None:
        for node_id in node_ids:
            if self._step.settings and self._hosts.nodes[node_id].is_enabled:
                return f"node {node_id} is started already, so it does not read its new settings; restart it"
        for node_id in node_ids:
            if not self._hosts.nodes[node_id].is_enabled:
                self._hosts.configure(node_id, self._step.settings)
                self._hosts.nodes[node_id].is_enabled = True
                if node_id not in self._faulty:
                    self._cluster.start_node(node_id)
        return None

    def _add(self, node_ids: Sequence[int]) -> None:
        assert self._step.role is not None
        self._hosts.add(node_ids, self._step.role, self._step.settings)
        self._hosts.format(node_ids, Files.ALL, self._step.initial_voters)

    def _remove(self, node_ids: Sequence[int]) -> None:
        for node_id in node_ids:
            self._hosts.remove(node_id)

    def _change_disks(self, node_ids: Sequence[int]) -> str | None:
        hosts, step, files = self._hosts, self._step, self._step.files or Files.ALL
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
        if step.action is Action.FORMAT:
            hosts.format(node_ids, files, step.initial_voters)
        return None

    def _wait(self, node_ids: Sequence[int]) -> str | None:
        step, health = self._step, self._health
        if step.until is not None:
            return None if health.holds(step.until, node_ids) else _UNMET[step.until]
        if step.action is Action.WAIT:
            if not self._has_requested:
                self._has_requested, self.progress_us = True, self._cluster.now_us + step.duration_us
            return None if self._cluster.now_us >= self.progress_us else "its time has not passed"
        # Like a script, the operator goes on after a timeout.
        has_replicas = any(node_id in self._cluster.brokers for node_id in node_ids)
        condition = Condition.IN_SYNC if has_replicas else Condition.READY
        return None if self._actions.has_timed_out or health.holds(condition, node_ids) else _UNMET[condition]

    # --- Kafka's tools ------------------------------------------------------------------------------------------------

    def _request(self, operations: Sequence[Op]) -> None:
        """Send admin operations, and again after each timeout."""
        if not self._has_requested or self._actions.has_timed_out:
            self._has_requested = True
            self._actions.begin()
            for operation in operations:
                self._cluster.withdraw(operation)
                self._cluster.administer(operation)

    def _drain(self, node_ids: Sequence[int]) -> str | None:
        cluster, (broker,) = self._cluster, node_ids
        staying = [
            other for other in cluster.brokers if other not in self.drained and self._hosts.nodes[other].is_enabled
        ]
        hosted = {name: replicas for name in cluster.partitions() if broker in (replicas := cluster.replicas_of(name))}
        for name, replicas in hosted.items():
            if name not in self._moves:
                free = [other for other in staying if other not in replicas]
                if not free:
                    return f"no other broker can take its replica of {name}"
                target = [free[0] if replica == broker else replica for replica in replicas]
                self._moves[name] = Op("reassign", key=name, replicas=target)
        self._request([self._moves[name] for name in hosted])
        return f"broker {broker} keeps replicas" if hosted or not cluster.partitions() else None

    def _change_voters(self, node_ids: Sequence[int]) -> str | None:
        cluster, (node_id,) = self._cluster, node_ids
        if not self._health.quorum_leaders:
            return _UNMET[Condition.LEADER]
        raft = cluster.servers[self._health.quorum_leaders[0]].raft
        if (latest := raft.log.voters.latest) is None:
            return "the quorum is static (kraft.version 0), so Kafka refuses to change its voters"
        listed = next((voter.directory_id for voter in raft.voter_set if voter.node_id == node_id), None)
        wanted = cluster.directory_of(node_id) if self._step.action is Action.ADD_VOTER else None
        if listed == wanted:
            return None if raft.high_watermark > latest.offset else "the new voters are not committed"
        if listed and wanted:
            return f"node {node_id} is a voter with its former disk; remove that voter first"
        self._request(
            [Op("add-controller" if wanted else "remove-controller", key=str(node_id), directory=str(wanted or listed))]
        )
        return "the quorum does not accept the change"

    def _stop_quorum(self, removal: QuorumRemoval) -> str | None:
        if not removal.end_controllers():
            return "no controller has written all metadata to ZooKeeper"
        return self._stop(self._cluster.controllers)

    def _delete_znode(self, _: Sequence[int]) -> str | None:
        """Delete a znode with all below it, as `deleteall` does. A broker may create it again at once."""
        if not self._health.ensemble_leaders:
            return _NO_ENSEMBLE
        leader, path = self._cluster.servers[self._health.ensemble_leaders[0]], self._step.path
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
        if not self._health.ensemble_leaders:
            return _NO_ENSEMBLE
        leader, path, value = self._cluster.servers[self._health.ensemble_leaders[0]], self._step.path, self._step.value
        if (znode := leader.peer.tree.get(path)) is None:
            return f"there is no znode {path}"
        if isinstance(value, Mapping):
            value = znode.data._replace(
                **{name: tuple(own) if isinstance(own, list) else own for name, own in value.items()}
            )
        operation = QuorumRemoval.raised_epoch(leader.peer.tree) if value == ABOVE_QUORUM else SetDataOp(path, value)
        if operation is None or znode.data == value or self._seen_zxid not in (None, znode.mzxid):
            return None
        self._seen_zxid = znode.mzxid
        self._actions.write_znode(leader, operation)
        return f"{path} is not written"
