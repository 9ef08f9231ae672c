"""Views of a cluster that is still running. They refuse changes, because those would be missing from the run's spec."""

from typing import Any, cast

from fencepost.harness.simulation.cluster_state import ClusterState, HasCluster, PartitionState
from fencepost.histories.errors import InputError
from fencepost.histories.partition_names import topic_of
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.kernel.node import Node

#: The methods of clusters and of nodes that only look.
_LOOKING = frozenset(
    {
        *("describe", "directory_of", "header", "is_found", "is_running", "last_copy_on", "leaders_of", "node"),
        *("observations", "partitions", "replicas_of", "roles", "running_brokers", "voters"),
    }
)
#: The attributes through which the world around the nodes is changed.
_MACHINERY = ("network", "scheduler", "simulation")
_ADVICE = 'the cluster is only for looking; change it by a fault, such as inject("pause broker 1")'


class ReadOnly:
    """A read-only proxy of a cluster or a node. It raises InputError for anything that would change the original.

    replaced: methods that take the place of the object's own.
    """

    def __init__(self, watched: SimulatedCluster | Node, **replaced: Any) -> None:
        vars(self).update(replaced, _watched=watched)

    def __getattr__(self, name: str) -> Any:
        if name.startswith("_"):
            raise AttributeError(name)
        member = getattr(self._watched, name)
        if name in _MACHINERY or (callable(member) and name not in _LOOKING):
            raise InputError(f"{name}: {_ADVICE}")
        if callable(member):
            return lambda *arguments, **named: _guarded(member(*arguments, **named))
        return _guarded(member)

    def __setattr__(self, name: str, value: object) -> None:
        raise InputError(f"{name}: {_ADVICE}")


def _guarded(value: Any) -> Any:
    if type(value) is dict:
        return {key: _guarded(item) for key, item in value.items()}
    if type(value) is list:
        return list(map(_guarded, value))
    return ReadOnly(value) if isinstance(value, Node) else value


class RunningState(ClusterState):
    """The state of a cluster that will run on. It is read from the nodes on demand, until `freeze` copies it."""

    def __init__(self, execution: HasCluster) -> None:
        super().__init__(execution)
        self.cluster = cast("SimulatedCluster", ReadOnly(self.cluster))
        self._frozen_partitions: dict[str, PartitionState] = {}
        self._frozen_topics: dict[str, tuple[str, dict[str, str]]] = {}

    def freeze(self) -> None:
        """Read everything, so that the state stays that of its time."""
        _ = self.nodes, self.controller
        self._frozen_partitions = {name: self.partition(name) for name in self.partitions}
        self._frozen_topics = {name: self.topic(name) for name in map(topic_of, self.partitions)}

    def partition(self, name: str) -> PartitionState:
        return self._frozen_partitions.get(name) or super().partition(name)

    def topic(self, name: str) -> tuple[str, dict[str, str]]:
        return self._frozen_topics.get(name) or super().topic(name)
