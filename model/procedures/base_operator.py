"""The part of the operator that is the same for the model and for whole Kafka: it stops, starts and awaits nodes.

A step becomes a list of *tasks*. Each is polled until it returns None; until then it returns what it waits for. A
restart, for example, has three tasks for each node: stop it, start it with its new file, and wait for it.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from functools import partial

from fencepost.histories.vocabulary.zookeeper import MigrationStep
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.procedures.actions import Actions
from fencepost.model.procedures.operated import OperatedCluster, OperatedHosts
from fencepost.model.procedures.steps import Action, Condition, ProcedureStep

Task = Callable[[], str | None]
NodeTask = Callable[[Sequence[int]], str | None]
UNMET = {
    Condition.READY: "not all nodes are ready",
    Condition.LEADER: "no leader is elected",
    Condition.CAUGHT_UP: "the quorum does not catch up",
    Condition.IN_SYNC: "partitions stay under-replicated or offline",
    Condition.FULL_ISRS: "partitions stay under-replicated",
    Condition.DUAL_WRITES: "the quorum does not take over from ZooKeeper",
}


class BaseOperator(ABC):
    """Takes one step at a time. It knows the steps of a migration and its rollback.

    progress_us: when the operator last got further.
    """

    _step: ProcedureStep

    def __init__(self, cluster: OperatedCluster, hosts: OperatedHosts) -> None:
        self.hosts, self._cluster = hosts, cluster
        self._actions = Actions(cluster)
        self._tasks: list[Task] = []

    def begin(self, step: ProcedureStep) -> None:
        """Begin a step."""
        self._step, self._tasks = step, [self._plan]
        self._begin_task()

    def advance(self) -> str | None:
        """Work on the current step. Return what it waits for, or None if it is done."""
        while self._tasks:
            if obstacle := self._tasks[0]():
                return obstacle
            del self._tasks[0]
            self._begin_task()
        return None

    def announce_stage(self, stage: str, node_id: int) -> None:
        """Record that a stage of a migration begins."""
        cluster, value = self._cluster, {"step": stage, "node": node_id}
        cluster.recorder.observe(cluster.now_us, MigrationStep.F, None, None, value, None, None)

    def _begin_task(self) -> None:
        self._actions.begin()
        self.progress_us, self._has_waited = self._cluster.now_us, False

    def _plan(self) -> str | None:
        assert isinstance(self._step.nodes, tuple)
        self._tasks += self._tasks_for(self._step.nodes)
        return None

    def _tasks_for(self, node_ids: Sequence[int]) -> list[Task]:
        if self._step.action is Action.STOP_QUORUM:
            return [partial(self._stop_quorum, self.quorum_removal())]
        return [partial(task, node_ids) for task in self._node_tasks()[self._step.action]]

    def _node_tasks(self) -> dict[Action, Sequence[NodeTask]]:
        return {
            Action.START: (self._start, self._wait),
            Action.STOP: (self._stop,),
            Action.RESTART: (self._stop, self._start, self._wait),
            Action.SET_ZNODE: (self._set_znode,),
            Action.DELETE_ZNODE: (self._delete_znode,),
            Action.WAIT: (self._wait,),
        }

    def _next_poll(self) -> str | None:
        had_waited, self._has_waited = self._has_waited, True
        return None if had_waited else "it is under way"

    def _stop(self, node_ids: Sequence[int]) -> str | None:
        running = [node_id for node_id in node_ids if self._cluster.node(node_id).running]
        for node_id in node_ids:
            self._disable(node_id)
            self._actions.stop(node_id)
        return f"node {running[0]} does not stop" if running else None

    def _disable(self, node_id: int) -> None:
        self.hosts.nodes[node_id].is_enabled = False

    def _start(self, node_ids: Sequence[int]) -> str | None:
        for node_id in node_ids:
            if self._step.settings and self.hosts.nodes[node_id].is_enabled:
                return f"node {node_id} is started already, so it does not read its new settings; restart it"
        for node_id in node_ids:
            if not self.hosts.nodes[node_id].is_enabled:
                self.hosts.configure(node_id, self._step.settings)
                self.hosts.nodes[node_id].is_enabled = True
                self._launch(node_id)
        if self._step.until is not Condition.STARTED:
            self._tasks.insert(1, self._next_poll)
        return None

    def _wait(self, node_ids: Sequence[int]) -> str | None:
        step, cluster = self._step, self._cluster
        if step.duration_us:
            if not self._has_waited:
                self._has_waited, self.progress_us = True, cluster.now_us + step.duration_us
            return None if cluster.now_us >= self.progress_us else "its time has not passed"
        # Like a script, the operator goes on after a timeout.
        if (step.until is None or step.may_time_out) and self._actions.has_timed_out:
            return None
        has_replicas = any(node_id in cluster.brokers for node_id in node_ids)
        condition = step.until or (Condition.IN_SYNC if has_replicas else Condition.READY)
        return None if self._holds(condition, node_ids) else self._why_unmet(condition)

    def _why_unmet(self, condition: Condition) -> str:
        return UNMET[condition]

    def _stop_quorum(self, removal: QuorumRemoval) -> str | None:
        if not removal.end_controllers():
            return "no controller has written all metadata to ZooKeeper"
        return self._stop(self._cluster.controllers)

    # --- defined by the engine ----------------------------------------------------------------------------------------

    @abstractmethod
    def quorum_removal(self) -> QuorumRemoval:
        """Return a new removal of the quorum."""

    @abstractmethod
    def _launch(self, node_id: int) -> None:
        """Start a node that has its new file."""

    @abstractmethod
    def _holds(self, condition: Condition, node_ids: Sequence[int]) -> bool:
        """Return whether the condition is met, and these nodes are ready."""

    @abstractmethod
    def _set_znode(self, _: Sequence[int]) -> str | None:
        """The task that writes the step's znode."""

    @abstractmethod
    def _delete_znode(self, _: Sequence[int]) -> str | None:
        """The task that deletes the step's znode."""
