"""The operator who plays a migration, step by step (docs/ops.html, "ZooKeeper to KRaft Migration").

1. Start the controllers, with the migration enabled.
2. Restart each broker, still on ZooKeeper, with the migration enabled.
3. Wait until the quorum is in control (dual writes).
4. Restart each broker in KRaft mode.
5. Restart each controller without the migration: it is over.

Before the last broker has joined in step 2 there is a short way back: restart those that have, without the migration,
and then end the controllers for good. The quorum has claimed nothing by then, so nothing is left in ZooKeeper.

After that, and before step 5, the way back begins with dual writes: restart the brokers that are in KRaft mode as in
step 2, take the quorum away (see `way_back`), and restart each broker without the migration.

Between two steps the operator takes a while, until `until_us`; then all that is left is done at once.
"""

from typing import TYPE_CHECKING, Any

from fencepost.model.kernel.composition import Composer
from fencepost.model.migration.steps import (
    AWAIT,
    DELETE,
    FINALISE,
    HYBRID,
    KRAFT,
    REMOVE,
    REMOVE_ALL,
    START,
    ZOOKEEPER,
    Steps,
)

if TYPE_CHECKING:
    from fencepost.model.migration.migration_cluster import MigrationCluster

PHASES = (START, HYBRID, AWAIT, KRAFT, FINALISE)
EARLY_WAY_BACK = (ZOOKEEPER, REMOVE)
LATE_WAY_BACK = (AWAIT, HYBRID, REMOVE_ALL, DELETE, ZOOKEEPER)
#: The same in the wrong order.
HASTY_WAY_BACK = (AWAIT, ZOOKEEPER, REMOVE_ALL, DELETE)
_OF_BROKERS = (ZOOKEEPER, HYBRID, KRAFT)
#: Those of the quorum as a whole.
_OF_QUORUM = (AWAIT, REMOVE_ALL, DELETE)

#: How often the operator looks.
_LOOK_US = 20_000
#: The whole migration is spread over so many pauses.
_PAUSES = 16


class Operator(Steps):
    """Works through the phases, in each of them node by node."""

    def __init__(self, cluster: "MigrationCluster", until_us: int, composer: Composer) -> None:
        super().__init__(cluster, composer)
        self._until_us = until_us
        self._stream = cluster.simulation.streams("operator")
        self._phases: tuple[str, ...] = PHASES
        self._phase = 0
        #: The way back, once it is wanted.
        self._way_back: tuple[str, ...] = ()
        #: Whose turn it is, and for which step.
        self._node: int | None = None
        self._step = START
        #: Who has had a turn in this phase.
        self._dealt_with: dict[int, None] = {}
        #: Whom the operator has forgotten; None: takes no further step.
        self._held: dict[int | None, None] = {}
        self._must_look_again = False
        #: For whom the operator takes step 4 in the place of step 2.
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
        """Go back to ZooKeeper after the step at hand (`is_hasty`: in the wrong order); or why that is not possible."""
        if self._rolls_back or self._way_back:
            return "the migration is rolled back already"
        if self._is_finalised or self._phases[self._phase:] in ((), (FINALISE,)):
            return "the migration is over, or about to be"
        is_early = not self._is_quorum_in_control() and any(
            self._mode_of(broker_id) == ZOOKEEPER for broker_id in self._cluster.brokers
            if broker_id != self._node or self._is_rushed)
        self._way_back = EARLY_WAY_BACK if is_early else HASTY_WAY_BACK if is_hasty else LATE_WAY_BACK
        return None

    def hold(self, node_id: int | None, held: bool) -> None:
        """Forget a broker, or (None) take no further step, or no longer."""
        if held:
            self._held[node_id] = None
            return
        self._held.pop(node_id, None)
        if node_id is not None:
            self._find_out()

    def rush(self, broker_id: int, rushed: bool) -> str | None:
        """Restart a broker in KRaft mode when it is to join the migration, or no longer; or why that cannot be."""
        if not rushed:
            del self._rushed[broker_id]
            self._find_out()
        elif self._cluster.mode_of(broker_id) != ZOOKEEPER or broker_id == self._node or broker_id in self._rushed:
            return "the broker has been restarted already"
        else:
            self._rushed[broker_id] = None
        return None

    def _find_out(self) -> None:
        self._must_look_again = True
        if self.is_done:
            self._look_again()
            self._cluster.schedule(_LOOK_US, self._work)

    def _look_again(self) -> None:
        """Make up for who was forgotten: go through all brokers once more."""
        self._must_look_again = False
        mode = self.mode_of_new_brokers
        first = self._phases.index(HYBRID if mode == ZOOKEEPER and not self._rolls_back else mode)
        if self._phase > first:
            self._phase = first
            self._node = None
        self._dealt_with.clear()

    @property
    def mode_of_new_brokers(self) -> str:
        """How a broker is set up that is added now."""
        if self._rolls_back:
            return HYBRID if HYBRID in self._phases[self._phase:] else ZOOKEEPER
        if self._is_finalised or any(self._mode_of(broker_id) == KRAFT for broker_id in self._cluster.brokers):
            return KRAFT
        is_early = self._phases[self._phase:self._phase + 1] == (START,) or self._way_back is EARLY_WAY_BACK
        return ZOOKEEPER if is_early else HYBRID

    def describe(self) -> dict[str, Any]:
        """How far the operator is."""
        next_step = None if self.is_done else self._phases[self._phase]
        return {"next": next_step, "node": self._node, "rolls_back": self._rolls_back}

    def _work(self) -> None:
        pause_us = _LOOK_US
        if self._must_look_again and (self._node is None or self._phases[self._phase] == AWAIT):
            self._look_again()
        if self._node is None:
            if None not in self._held:
                self._turn_back_if_wanted()
                self._begin_next()
        elif self._is_finished(self._step, self._node):
            self._dealt_with[self._node] = None
            self._node = None
            if self._phases[self._phase] != REMOVE_ALL:  # nobody controls the cluster then
                pause_us = self._pause_us()
        if not self.is_done:
            self._cluster.schedule(pause_us, self._work)

    def _turn_back_if_wanted(self) -> None:
        if self._way_back:
            self._phases, self._phase, self._way_back = self._way_back, 0, ()
            self._rolls_back = True
            self._dealt_with.clear()

    def _begin_next(self) -> None:
        """The next node of the phase, or the next phase."""
        cluster, what = self._cluster, self._phases[self._phase]
        left = [node_id for node_id in self._nodes(what) if node_id not in self._dealt_with]
        if what in _OF_BROKERS:
            left.sort(key=lambda node_id: self._is_set_up(what, node_id))
        self._node = left[0] if left else None
        if self._node is None:
            self._phase += 1
            self._dealt_with.clear()
            return
        self._begun_us, self._asked = cluster.now_us, -1
        self._is_rushed = what == HYBRID and self._node in self._rushed and not self._rolls_back
        self._step = KRAFT if self._is_rushed else what
        cluster.recorder.observe(
            cluster.now_us, "migration-step", None, None, {"step": self._step, "node": self._node}, None, None)

    def _nodes(self, what: str) -> tuple[int, ...]:
        """Whom a phase is about; that of the whole quorum is about its first controller."""
        controllers = self._cluster.controllers
        brokers = tuple(broker_id for broker_id in self._cluster.brokers if broker_id not in self._held)
        return brokers if what in _OF_BROKERS else controllers[:1] if what in _OF_QUORUM else controllers

    def _pause_us(self) -> int:
        longest_us = self._until_us // _PAUSES
        return _LOOK_US + (self._stream.below(longest_us) if self._cluster.now_us < self._until_us else 0)
