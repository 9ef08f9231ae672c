"""Changes to the voters of the metadata quorum (KIP-853). These kinds are opt-in.

They need a dynamic quorum (`kraft.version` 1), so a run that has one of these kinds gets one. In a static quorum they
are skipped.

A voter is identified by its node id and its log directory. A controller that has lost its disk is not a voter until the
operator has removed the old voter and added the new one.
"""

from collections.abc import Mapping
from typing import Any, ClassVar

from fencepost.histories.recorder import SkipReason
from fencepost.histories.workload import Op
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, Nodes, kind

#: `add-controller` does not grow a cluster beyond this size.
MOST_CONTROLLERS = 7
_STATIC = "the quorum's voters are fixed: kraft.version is 0"


class VotersKind(Kind):
    """Changes the voters of a dynamic quorum."""

    plane = "administration"
    modes = ("kraft",)
    only_if_named = True

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        return node in cluster.controllers


def request_change(injection: Injection, f: str, node: int, directory: str) -> None:
    """Request the voter change `f`."""
    injection.request(_request(f, node, directory))


def _request(f: str, node: int, directory: str) -> Op:
    return Op(f, key=str(node), directory=directory)


def _reverse_change(injection: Injection, f: str, node: int, directory: str) -> None:
    """Withdraw the request if it has not been sent yet, and request the opposite."""
    opposite = {"add-controller": "remove-controller", "remove-controller": "add-controller"}[f]
    injection.withdraw(_request(f, node, directory))
    if f == "remove-controller":
        directory = injection.cluster.directory_of(node)
    request_change(injection, opposite, node, directory)


def _random_voter(rng: RandomSource) -> dict[str, Any]:
    return {"role": rng.weighted((("active-controller", 2), ("controller", 3)))}


def replace_lost_voter(injection: Injection, node: int) -> None:
    """If the node is a voter whose disk was replaced, remove the old voter and add the new one."""
    voters = injection.cluster.voters()
    if node in voters and voters[node] != injection.cluster.directory_of(node):
        request_change(injection, "remove-controller", node, voters[node])
        request_change(injection, "add-controller", node, injection.cluster.directory_of(node))


@kind
class AddController(VotersKind):
    """Adds a controller to the voters once it has caught up.

    The fault reuses a removed controller, or else starts a new one, up to 7 controllers in all. At the end, the
    controller is removed from the voters but keeps running.

    Stands for: a quorum that grows (kafka-metadata-quorum add-controller).
    """

    name = "add-controller"
    example = "add-controller for 5s"
    has_target = False
    ignores = ("target",)
    description = "operators asked to make {nodes} a voter of the quorum"

    def inject(self, injection: Injection) -> None:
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
        request_change(injection, self.name, injection.state, cluster.directory_of(injection.state))

    def undo(self, injection: Injection) -> None:
        _reverse_change(injection, self.name, injection.state, injection.cluster.directory_of(injection.state))


@kind
class RemoveController(VotersKind):
    """Removes a voter, which may be the leader but not the last voter. It is an observer until it is added again at the
    end.

    Stands for: a quorum that shrinks or replaces a voter (kafka-metadata-quorum remove-controller).
    """

    name = "remove-controller"
    example = "remove-controller standby-controller for 5s"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "controller"}
    description = "operators asked to remove {nodes} from the quorum's voters"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"target": _random_voter(rng)}

    def inject(self, injection: Injection) -> None:
        voters = injection.cluster.voters()
        if not voters or injection.target not in voters:
            injection.skip(SkipReason.of("{node} is no voter", injection.target) if voters else _STATIC)
            return
        injection.record([injection.target])
        request_change(injection, self.name, injection.target, voters[injection.target])

    def undo(self, injection: Injection) -> None:
        _reverse_change(injection, self.name, injection.target, injection.cluster.directory_of(injection.target))


@kind
class MoveController(VotersKind):
    """Restarts a voter on another host, with its disk. The other nodes use its old address until it has sent the new
    one to the leader.

    Unless `asked` is true, the fault is skipped while another move is pending. If a majority moves at once, the quorum
    never elects a leader again.

    Stands for: a rescheduled pod, or a controller whose DNS name changes (UpdateRaftVoter).
    """

    name = "move-controller"
    example = "move-controller standby-controller"
    default_target: ClassVar[Mapping[str, Any]] = {"role": "controller"}
    description = "{nodes} was moved to another host, with its disk,"

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"target": _random_voter(rng)}

    def inject(self, injection: Injection) -> None:
        cluster, voters = injection.cluster, injection.cluster.voters()
        if injection.target not in voters:
            injection.skip(SkipReason.of("{node} is no voter", injection.target) if voters else _STATIC)
        elif not cluster.is_running(injection.target):
            injection.skip(SkipReason.of("{node} is down already", injection.target))
        elif not injection.fault.asked and not all(map(cluster.is_found, voters)):
            injection.skip("another voter has moved, and the others do not know it yet")
        else:
            injection.record([injection.target])
            cluster.move_controller(injection.target)
