"""The operator's single steps: what is done to one node, and when that step is finished.

Processes restart one at a time. The next restart begins when the previous process is back and every ISR is complete, or
after a timeout. A process that does not stop in time is killed. A process that a fault has stopped is reconfigured
while it is down, and starts whenever it would have started anyway.
"""

from fencepost.model.cluster.actions import Actions, are_isrs_complete, is_up
from fencepost.model.kernel.composition import Composer
from fencepost.model.migration.driver import DUAL_WRITE
from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT, ZOOKEEPER, MixedCluster
from fencepost.model.migration.rollback import QuorumRemoval

#: The other steps. A broker's step has the name of its target mode.
START, AWAIT, FINALISE = "start-controller", "await-dual-writes", "finalise-controller"
REMOVE, REMOVE_ALL, DELETE = "remove-controller", "remove-quorum", "delete-znodes"


class Steps:
    """Performs single steps. `Operator` decides their order."""

    def __init__(self, cluster: MixedCluster, composer: Composer) -> None:
        self._cluster = cluster
        self._actions = Actions(cluster)
        self._removal = composer(QuorumRemoval)(cluster)
        self._rolls_back = False
        #: Whether the current step is premature.
        self._is_rushed = False
        #: The brokers that were restarted in KRaft mode prematurely.
        self._too_early: dict[int, None] = {}

    def _mode_of(self, broker_id: int) -> str:
        """Return a broker's mode. A premature KRaft broker counts as not migrated, because the quorum rejects it."""
        return ZOOKEEPER if broker_id in self._too_early else self._cluster.mode_of(broker_id)

    def _is_finished(self, step: str, node_id: int) -> bool:
        """Advance a step, and return whether it is finished."""
        if step == START:
            self._cluster.start_node(node_id)
            return True
        if step == AWAIT:
            if self._is_quorum_in_control():
                self._too_early.clear()  # they have no replicas, or the quorum would have waited
            return self._is_quorum_in_control()
        if step == REMOVE:
            return self._is_removed(node_id)
        if step == REMOVE_ALL:
            return self._removal.end_controllers()
        if step == DELETE:
            return self._removal.delete_znodes()
        if not self._is_set_up(step, node_id):
            self._restart(step, node_id)
            return False
        return self._actions.has_timed_out or (is_up(self._cluster, node_id) and are_isrs_complete(self._cluster))

    def _is_quorum_in_control(self) -> bool:
        return any(
            not node.is_migration_enabled or (node.driver is not None and node.driver.state == DUAL_WRITE)
            for node in self._cluster.migration_controllers.values()
        )

    def _restart(self, step: str, node_id: int) -> None:
        """Stop the process, reconfigure its host, and start it again."""
        cluster, node = self._cluster, self._cluster.node(node_id)
        if not node.running:
            was_asked = self._actions.has_stopped(node_id)
            self._set_up(step, node_id)
            if was_asked:
                cluster.start_node(node_id)
        else:
            self._actions.stop(node_id)

    def _is_removed(self, node_id: int) -> bool:
        """Stop the controller permanently, and return whether it is down."""
        controller = self._cluster.migration_controllers[node_id]
        controller.is_removed = True
        return self._actions.stop(node_id)

    def _is_set_up(self, step: str, node_id: int) -> bool:
        if step == FINALISE:
            return not self._cluster.migration_controllers[node_id].is_migration_enabled
        return self._cluster.mode_of(node_id) == step or (
            self._mode_of(node_id) == KRAFT and step == HYBRID and not self._rolls_back
        )

    def _set_up(self, step: str, node_id: int) -> None:
        if step == FINALISE:
            self._cluster.migration_controllers[node_id].is_migration_enabled = False
        else:
            self._cluster.set_up(node_id, step)
            self._too_early.pop(node_id, None)
            if self._is_rushed:
                self._too_early[node_id] = None
