"""Chooses the operator's steps in a generated migration (docs/ops.html, "ZooKeeper to KRaft Migration").

1. Start the controllers, with the migration enabled.
2. Restart each broker, still in ZooKeeper mode, with the migration enabled.
3. Wait until the quorum is in control (dual writes).
4. Restart each broker in KRaft mode.
5. Restart each controller without the migration, which finalizes it.

Before the last broker has joined in step 2, a rollback is short: restart the joined brokers without the migration, then
remove the controllers. The quorum has not claimed anything yet, so ZooKeeper needs no cleanup.

After that, and before step 5, a rollback starts from dual writes: restart the KRaft brokers as in step 2, remove the
quorum (see `rollback`), and restart each broker without the migration.

The operator pauses between steps until `until_us`. After that, the remaining steps follow without pauses.
"""

from typing import Any, Protocol

from fencepost.model.kernel.randomness import Stream
from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT, ZOOKEEPER
from fencepost.model.migration.rollback import MigratingQuorum
from fencepost.model.procedures.base_operator import BaseOperator
from fencepost.model.procedures.migration_steps import (
    AWAIT,
    DELETE,
    FINALISE,
    REMOVE,
    REMOVE_ALL,
    SETTINGS_AT,
    START,
    stage_of,
)
from fencepost.model.procedures.operated import OperatedCluster
from fencepost.model.procedures.steps import ABOVE_QUORUM, Action, Condition, ProcedureStep
from fencepost.model.zk_controller import znodes

PHASES = (START, HYBRID, AWAIT, KRAFT, FINALISE)
#: The restart of the controllers would cure most flaws of the dual writes, and so hide them.
CHECKED_PHASES = (START, HYBRID, AWAIT, KRAFT, AWAIT, FINALISE)
EARLY_ROLLBACK = (ZOOKEEPER, REMOVE)
LATE_ROLLBACK = (AWAIT, HYBRID, REMOVE_ALL, DELETE, ZOOKEEPER)
#: The late rollback in the wrong order: the brokers leave before the quorum is removed.
HASTY_ROLLBACK = (AWAIT, ZOOKEEPER, REMOVE_ALL, DELETE)
_BROKER_STAGES = (ZOOKEEPER, HYBRID, KRAFT)
#: The steps that concern the quorum as a whole.
_QUORUM_STAGES = (AWAIT, REMOVE_ALL, DELETE)

#: The operator's polling interval.
_POLL_US = 20_000
#: The longest pause is `until_us` divided by this.
_PAUSES = 16


class MigratedCluster(OperatedCluster, MigratingQuorum, Protocol):
    """A cluster of either engine."""


class MigrationPlan:
    """Works through the phases, in each of them node by node. Faults can change the plan while it runs.

    stream: chooses the pauses.
    """

    def __init__(
        self,
        cluster: MigratedCluster,
        operator: BaseOperator,
        stream: Stream,
        until_us: int,
        phases: tuple[str, ...] = PHASES,
    ) -> None:
        self._cluster, self._operator = cluster, operator
        self._until_us = until_us
        self._stream = stream
        self._phases = phases
        self._phase = 0
        #: The phases of a requested rollback that has not begun yet.
        self._requested_rollback: tuple[str, ...] = ()
        #: The current node, and the steps that follow the operator's current one.
        self._node: int | None = None
        self._later_steps: list[ProcedureStep] = []
        self._rolls_back = False
        #: The brokers that were restarted in KRaft mode prematurely.
        self._too_early: dict[int, None] = {}
        #: The nodes that are done in this phase.
        self._done_nodes: dict[int, None] = {}
        #: The brokers that the operator forgets. The key None suspends all steps.
        self._held: dict[int | None, None] = {}
        self._must_revisit = False
        self._has_deleted_znodes = False
        #: The brokers that get step 4 instead of step 2.
        self._rushed: dict[int, None] = {}

    def start(self) -> None:
        """Begin, once the cluster is up."""
        self._cluster.schedule(2 * self._cluster.config.broker_session_timeout_us, self._work)

    @property
    def is_done(self) -> bool:
        """Whether nothing is left to do."""
        return self._phase == len(self._phases)

    @property
    def _is_finalised(self) -> bool:
        return any(self._is_set_up(FINALISE, node_id) for node_id in self._cluster.controllers)

    def roll_back(self, is_hasty: bool) -> str | None:
        """Roll back after the current step, in the wrong order if `is_hasty`. Return a reason if that is impossible."""
        if self._rolls_back or self._requested_rollback:
            return "the migration is rolled back already"
        if self._is_finalised or self._phases[self._phase :] in ((), (FINALISE,)):
            return "the migration is over, or about to be"
        is_early = not self._cluster.dual_writers() and any(
            self._mode_of(broker_id) == ZOOKEEPER
            for broker_id in self._cluster.brokers
            if broker_id != self._node or broker_id in self._rushed
        )
        self._requested_rollback = EARLY_ROLLBACK if is_early else HASTY_ROLLBACK if is_hasty else LATE_ROLLBACK
        return None

    def hold(self, node_id: int | None, held: bool) -> None:
        """Start or stop skipping a broker. With None, suspend or resume all steps."""
        if held:
            self._held[node_id] = None
            return
        self._held.pop(node_id, None)
        if node_id is not None:
            self._request_revisit()

    def rush(self, broker_id: int, rushed: bool) -> str | None:
        """Start or stop giving a broker step 4 instead of step 2. Return a reason if that is impossible."""
        if not rushed:
            del self._rushed[broker_id]
            self._request_revisit()
        elif self._stage_of(broker_id) != ZOOKEEPER or broker_id == self._node or broker_id in self._rushed:
            return "the broker has been restarted already"
        else:
            self._rushed[broker_id] = None
        return None

    def _request_revisit(self) -> None:
        self._must_revisit = True
        if self.is_done:
            self._revisit_brokers()
            self._cluster.schedule(_POLL_US, self._work)

    def _revisit_brokers(self) -> None:
        """Go through all brokers again, to catch up on those that were skipped or rushed."""
        self._must_revisit = False
        mode = self.mode_of_new_brokers
        first = self._phases.index(HYBRID if mode == ZOOKEEPER and not self._rolls_back else mode)
        if self._phase > first:
            self._phase = first
            self._node = None
        self._done_nodes.clear()

    @property
    def mode_of_new_brokers(self) -> str:
        """The mode of a broker that is added now."""
        if self._rolls_back:
            return HYBRID if HYBRID in self._phases[self._phase :] else ZOOKEEPER
        if self._is_finalised or any(self._mode_of(node_id) == KRAFT for node_id in self._operator.hosts.nodes):
            return KRAFT
        is_early = self._phases[self._phase : self._phase + 1] == (START,) or self._requested_rollback is EARLY_ROLLBACK
        return ZOOKEEPER if is_early else HYBRID

    def describe(self) -> dict[str, Any]:
        """Return the operator's progress as plain data."""
        next_step = None if self.is_done else self._phases[self._phase]
        return {"next": next_step, "node": self._node, "rolls_back": self._rolls_back}

    def _work(self) -> None:
        pause_us = _POLL_US
        if self._must_revisit and (self._node is None or self._phases[self._phase] == AWAIT):
            self._revisit_brokers()
        if self._node is None:
            if None not in self._held:
                self._begin_requested_rollback()
                self._begin_next()
        elif self._advance():
            self._done_nodes[self._node] = None
            self._node = None
            self._has_deleted_znodes |= self._phases[self._phase] == DELETE
            if self._phases[self._phase] != REMOVE_ALL:  # no pause while the cluster has no controller
                pause_us = self._pause_us()
        if not self.is_done:
            self._cluster.schedule(pause_us, self._work)

    def _begin_requested_rollback(self) -> None:
        if self._requested_rollback:
            self._phases, self._phase, self._requested_rollback = self._requested_rollback, 0, ()
            self._rolls_back = True
            self._done_nodes.clear()

    def _begin_next(self) -> None:
        """Move to the next node of the phase, or to the next phase."""
        step = self._phases[self._phase]
        left = [node_id for node_id in self._nodes(step) if node_id not in self._done_nodes]
        if step in _BROKER_STAGES:
            left.sort(key=lambda node_id: self._is_set_up(step, node_id))
        self._node = left[0] if left else None
        if self._node is None:
            self._phase += 1
            self._done_nodes.clear()
            return
        is_rushed = step == HYBRID and self._node in self._rushed and not self._rolls_back
        stage = KRAFT if is_rushed else step
        self._operator.announce_stage(stage, self._node)
        first, *self._later_steps = self._steps_of(stage, self._node)
        if is_rushed and first.action is Action.RESTART:
            self._too_early[self._node] = None
        self._operator.begin(first)

    def _advance(self) -> bool:
        """Let the operator work, and return whether the current node is done."""
        while self._operator.advance() is None:
            if not self._later_steps:
                # Once the quorum is in control, such a broker has no replicas, or the quorum would have waited.
                is_awaited = self._phases[self._phase] == AWAIT
                self._too_early = {
                    node: None for node in self._too_early if self._stage_of(node) == KRAFT and not is_awaited
                }
                return True
            self._operator.begin(self._later_steps.pop(0))
        return False

    def _steps_of(self, stage: str, node_id: int) -> list[ProcedureStep]:
        if stage == START:
            return [ProcedureStep(Action.START, (node_id,), until=Condition.STARTED)]
        if stage == AWAIT:
            return [
                ProcedureStep(Action.WAIT, until=Condition.STARTED if self._is_finalised else Condition.DUAL_WRITES)
            ]
        if stage in (REMOVE, REMOVE_ALL):
            return [ProcedureStep(Action.STOP, (node_id,)) if stage == REMOVE else ProcedureStep(Action.STOP_QUORUM)]
        if stage == DELETE:
            steps = [ProcedureStep(Action.DELETE_ZNODE, path=path) for path in (znodes.CONTROLLER, znodes.MIGRATION)]
            if self._operator.quorum_removal().must_compare_epochs():
                steps.insert(0, ProcedureStep(Action.SET_ZNODE, path=znodes.CONTROLLER_EPOCH, value=ABOVE_QUORUM))
            return steps
        action = Action.WAIT if self._is_set_up(stage, node_id) else Action.RESTART
        return [ProcedureStep(action, (node_id,), SETTINGS_AT[stage], until=Condition.FULL_ISRS, may_time_out=True)]

    def _stage_of(self, node_id: int) -> str:
        return stage_of(self._operator.hosts.nodes[node_id].settings)

    def _mode_of(self, broker_id: int) -> str:
        """Return a broker's mode. A premature KRaft broker counts as not migrated, because the quorum rejects it."""
        mode = self._stage_of(broker_id)
        return ZOOKEEPER if mode == KRAFT and broker_id in self._too_early else mode

    def _is_set_up(self, stage: str, node_id: int) -> bool:
        is_ahead = self._mode_of(node_id) == KRAFT and stage == HYBRID and not self._rolls_back
        return is_ahead or self._stage_of(node_id) == stage

    def _nodes(self, step: str) -> tuple[int, ...]:
        """Return the nodes of a phase. The first controller stands for the whole quorum."""
        if step == DELETE and self._has_deleted_znodes:
            return ()  # The operator has only gone back for a broker.
        controllers = tuple(self._cluster.controllers)
        brokers = tuple(broker_id for broker_id in self._cluster.brokers if broker_id not in self._held)
        return brokers if step in _BROKER_STAGES else controllers[:1] if step in _QUORUM_STAGES else controllers

    def _pause_us(self) -> int:
        longest_us = self._until_us // _PAUSES
        return _POLL_US + (self._stream.below(longest_us) if self._cluster.now_us < self._until_us else 0)
