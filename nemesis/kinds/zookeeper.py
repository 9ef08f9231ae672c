"""Faults of ZooKeeper sessions, of the /controller znode and of the controller's event queue."""

from typing import Any

from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, Nodes, kind
from fencepost.nemesis.kinds.process import ProcessKind

_SLOW_CONTROLLER = "slow controller"


@kind
class ExpireSession(ProcessKind):
    """Ends the ZooKeeper session of a broker, or of a migration's controller, at once.

    Stands for: an operator ends the session, or a clock jumps.
    """

    name = "expire-session"
    example = "expire-session broker 1"
    description = "the ZooKeeper session of {nodes} was ended"
    modes = ("zk",)

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        return node not in cluster.zookeepers

    def attempt(self, injection: Injection) -> str | None:
        """End the node's session, or return why that failed."""
        ended = injection.cluster.expire_session(injection.target)
        return None if ended else SkipReason.of("{node} has no session that somebody could end", injection.target)


@kind
class SlowController(ProcessKind):
    """Each controller event takes `delay_us` longer. In KRaft mode its Raft replica is not affected.

    Stands for: a controller that cannot keep up.
    """

    name = "slow-controller"
    example = "slow-controller active-controller by 50ms for 5s"
    description = "the controller of {nodes} took {delay_us} longer for each event"
    needs = ("delay_us",)
    heal_rank = 3

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        """Return whether the node runs a controller. In ZooKeeper mode every broker does."""
        return node in cluster.controllers or (bool(cluster.zookeepers) and node in cluster.brokers)

    def attempt(self, injection: Injection) -> str | None:
        """Slow the node's controller down, or return why that failed."""
        slowed = injection.cluster.slow_controller(injection.target, injection.fault.delay_us or 0)
        return None if slowed else SkipReason.of("{node} has no controller with a queue", injection.target)

    def begin(self, injection: Injection) -> None:
        injection.hold(_SLOW_CONTROLLER, injection.target)

    def undo(self, injection: Injection) -> None:
        if injection.release(_SLOW_CONTROLLER, injection.target):
            injection.cluster.slow_controller(injection.target, 0)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"delay_us": rng.between(1, timing.session_timeout_us)}


@kind
class DeleteController(Kind):
    """Deletes `/controller` while its owner's session is alive.

    Stands for: an operator forces a controller election.
    """

    name = "delete-controller"
    example = "delete-controller at 3s"
    description = "an operator deleted /controller, which {nodes} held,"
    plane = "process"
    modes = ("zk",)
    has_target = False
    ignores = ("target",)

    def inject(self, injection: Injection) -> None:
        """Delete the znode, and record which broker was the active controller."""
        active = injection.cluster.roles()["active-controller"]
        if injection.cluster.delete_controller():
            injection.record(active)
        else:
            injection.skip("there is no /controller that somebody could delete")
