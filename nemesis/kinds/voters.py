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
from fencepost.nemesis.kinds.kind import Kind, Strike, kind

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


def ask_for(strike: Strike, f: str, node: int, directory: str) -> None:
    """Operators ask for it, again and again until the quorum has decided."""
    strike.cluster.administer(_request(f, node, directory))


def _request(f: str, node: int, directory: str) -> dict[str, Any]:
    return {"f": f, "key": str(node), "directory": directory, "retry": True}


def _take_back(strike: Strike, f: str, node: int, directory: str) -> None:
    """Do the contrary of what was asked for, and leave that out if nobody has begun with it."""
    contrary = {"add-controller": "remove-controller", "remove-controller": "add-controller"}[f]
    strike.cluster.withdraw(_request(f, node, directory))
    ask_for(strike, contrary, node, strike.cluster.directory_of(node) if f == "remove-controller" else directory)


def _drawn_target(draws: RandomSource) -> dict[str, Any]:
    """Brokers are no voters."""
    return {"role": draws.weighted((("active-controller", 2), ("controller", 3)))}


def replace_lost_voter(strike: Strike, node: int) -> None:
    """What is left to do for operators who have replaced the disk of a voter: the old one goes, the new one comes."""
    voters = strike.cluster.voters()
    if node in voters and voters[node] != strike.cluster.directory_of(node):
        ask_for(strike, "remove-controller", node, voters[node])
        ask_for(strike, "add-controller", node, strike.cluster.directory_of(node))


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
    told = "operators asked to make {struck} a voter of the quorum"

    def strike(self, strike: Strike) -> None:
        """Start it, if need be, and ask for it."""
        cluster = strike.cluster
        voters = cluster.voters()
        if not voters:
            strike.skip(_STATIC)
            return
        spare = [node for node in cluster.controllers if node not in voters and cluster.is_running(node)]
        if not spare and len(cluster.controllers) >= MOST_CONTROLLERS:
            strike.skip(f"there are {MOST_CONTROLLERS} controllers already")
            return
        strike.state = spare[0] if spare else cluster.add_controller()
        strike.record([strike.state])
        ask_for(strike, self.name, strike.state, cluster.directory_of(strike.state))

    def undo(self, strike: Strike) -> None:
        """Ask for the contrary."""
        _take_back(strike, self.name, strike.state, strike.cluster.directory_of(strike.state))


@kind
class RemoveController(VotersKind):
    """A controller is removed from the voters, the active one too, and goes on as an observer; at the end it is made a
    voter again. The last voter cannot be removed.

    Stands for: a quorum that shrinks, or replaces a voter (kafka-metadata-quorum remove-controller).
    """

    name = "remove-controller"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "controller"}
    told = "operators asked to remove {struck} from the quorum's voters"

    def drawn(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"target": _drawn_target(draws)}

    def strike(self, strike: Strike) -> None:
        """Ask for it."""
        voters = strike.cluster.voters()
        if not voters or strike.target not in voters:
            strike.skip(f"node {strike.target} is no voter" if voters else _STATIC)
            return
        strike.record([strike.target])
        ask_for(strike, self.name, strike.target, voters[strike.target])

    def undo(self, strike: Strike) -> None:
        """Ask for the contrary."""
        _take_back(strike, self.name, strike.target, strike.cluster.directory_of(strike.target))


@kind
class MoveController(VotersKind):
    """The process of a voter ends and is started on another host, with its disk. The other voters look for it at its
    old address until it has fetched for a while and told the leader. Unless it is asked, it is skipped while they look
    for another voter elsewhere, too: if a majority moves at once, nobody is elected ever again.

    Stands for: a rescheduled pod, a controller whose DNS name changes (UpdateRaftVoter).
    """

    name = "move-controller"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "controller"}
    lasts = False
    told = "{struck} was moved to another host, with its disk,"

    def drawn(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"target": _drawn_target(draws)}

    def strike(self, strike: Strike) -> None:
        """Move it."""
        cluster, voters = strike.cluster, strike.cluster.voters()
        if strike.target not in voters:
            strike.skip(f"node {strike.target} is no voter" if voters else _STATIC)
        elif not cluster.is_running(strike.target):
            strike.skip(f"node {strike.target} is down already")
        elif not strike.fault.asked and not all(map(cluster.is_found, voters)):
            strike.skip("another voter has moved, and the others do not know it yet")
        else:
            strike.record([strike.target])
            cluster.move_controller(strike.target)
