"""Changes of the metadata quorum's voters (KIP-853), which operators ask for while the cluster is struck.

There are none with a static quorum (`kraft.version` 0), where every node has the voters in its configuration. A run
whose schedule has such a fault, or is drawn from these kinds, has a dynamic one. They are drawn only where `--faults`
names them.

A voter is a node with a log directory. Who has lost its disk is no voter any more until operators have removed the old
one and added the new one.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind

#: A cluster that grows has no more.
MOST_CONTROLLERS = 7
_STATIC = "the quorum's voters are fixed: kraft.version is 0"


class VotersKind(Kind):
    """Has the voters changed, and changed back at the end."""

    plane = "administration"
    modes = ("kraft",)
    only_if_named = True

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """Only controllers vote."""
        return node in cluster.controllers


def ask_for(injection: Injection, f: str, node: int, directory: str) -> None:
    """Operators ask for it, again and again until the quorum has decided."""
    injection.cluster.administer(_request(f, node, directory))


def _request(f: str, node: int, directory: str) -> dict[str, Any]:
    return {"f": f, "key": str(node), "directory": directory, "retry": True}


def _take_back(injection: Injection, f: str, node: int, directory: str) -> None:
    """Do the contrary of what was asked for, and leave that out if nobody has begun with it."""
    contrary = {"add-controller": "remove-controller", "remove-controller": "add-controller"}[f]
    injection.cluster.withdraw(_request(f, node, directory))
    ask_for(injection, contrary, node, injection.cluster.directory_of(node) if f == "remove-controller" else directory)


def _drawn_target(draws: RandomSource) -> dict[str, Any]:
    """Brokers are no voters."""
    return {"role": draws.weighted((("active-controller", 2), ("controller", 3)))}


def replace_lost_voter(injection: Injection, node: int) -> None:
    """What is left to do for operators who have replaced the disk of a voter: the old one goes, the new one comes."""
    voters = injection.cluster.voters()
    if node in voters and voters[node] != injection.cluster.directory_of(node):
        ask_for(injection, "remove-controller", node, voters[node])
        ask_for(injection, "add-controller", node, injection.cluster.directory_of(node))


@kind
class AddController(VotersKind):
    """A controller that is no voter is made one, once it has caught up: one that was removed before, or else a new one,
    with an empty disk. At the end it is removed from the voters; its process stays. A cluster grows to 7 controllers at
    most.

    Stands for: a quorum that grows (kafka-metadata-quorum add-controller).
    """

    name = "add-controller"
    has_target = False
    ignores = ("target",)
    description = "operators asked to make {nodes} a voter of the quorum"

    def inject(self, injection: Injection) -> None:
        """Start it, if need be, and ask for it."""
        cluster = injection.cluster
        voters = cluster.voters()
        if not voters:
            injection.skip(_STATIC)
            return
        spare = [node for node in cluster.controllers if node not in voters and cluster.is_running(node)]
        if not spare and len(cluster.controllers) >= MOST_CONTROLLERS:
            injection.skip(f"there are {MOST_CONTROLLERS} controllers already")
            return
        injection.state = spare[0] if spare else cluster.add_controller()
        injection.record([injection.state])
        ask_for(injection, self.name, injection.state, cluster.directory_of(injection.state))

    def undo(self, injection: Injection) -> None:
        """Ask for the contrary."""
        _take_back(injection, self.name, injection.state, injection.cluster.directory_of(injection.state))


@kind
class RemoveController(VotersKind):
    """A controller is removed from the voters, the active one too, and goes on as an observer; at the end it is made a
    voter again. The last voter cannot be removed.

    Stands for: a quorum that shrinks, or replaces a voter (kafka-metadata-quorum remove-controller).
    """

    name = "remove-controller"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "controller"}
    description = "operators asked to remove {nodes} from the quorum's voters"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"target": _drawn_target(draws)}

    def inject(self, injection: Injection) -> None:
        """Ask for it."""
        voters = injection.cluster.voters()
        if not voters or injection.target not in voters:
            injection.skip(f"node {injection.target} is no voter" if voters else _STATIC)
            return
        injection.record([injection.target])
        ask_for(injection, self.name, injection.target, voters[injection.target])

    def undo(self, injection: Injection) -> None:
        """Ask for the contrary."""
        _take_back(injection, self.name, injection.target, injection.cluster.directory_of(injection.target))


@kind
class MoveController(VotersKind):
    """The process of a voter ends and is started on another host, with its disk. The other voters look for it at its
    old address until it has fetched for a while and told the leader. Unless it is asked, it is skipped while they look
    for another voter elsewhere, too: if a majority moves at once, nobody is elected ever again.

    Stands for: a rescheduled pod, a controller whose DNS name changes (UpdateRaftVoter).
    """

    name = "move-controller"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "controller"}
    description = "{nodes} was moved to another host, with its disk,"

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"target": _drawn_target(draws)}

    def inject(self, injection: Injection) -> None:
        """Move it."""
        cluster, voters = injection.cluster, injection.cluster.voters()
        if injection.target not in voters:
            injection.skip(f"node {injection.target} is no voter" if voters else _STATIC)
        elif not cluster.is_running(injection.target):
            injection.skip(f"node {injection.target} is down already")
        elif not injection.fault.asked and not all(map(cluster.is_found, voters)):
            injection.skip("another voter has moved, and the others do not know it yet")
        else:
            injection.record([injection.target])
            cluster.move_controller(injection.target)
