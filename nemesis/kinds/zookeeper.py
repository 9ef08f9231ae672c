"""Faults of the controller's event queue, and those that only ZooKeeper mode has: sessions and /controller."""

from typing import Any

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind
from fencepost.nemesis.kinds.process import ProcessKind

_SLOW_CONTROLLER = "slow controller"


@kind
class ExpireSession(ProcessKind):
    """The broker's ZooKeeper session ends at once.

    Stands for: an operator, a clock that jumps.
    """

    name = "expire-session"
    description = "the ZooKeeper session of {nodes} was ended"
    modes = ("zk",)

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """Only brokers have such a session."""
        return node in cluster.brokers

    def prevented(self, injection: Injection) -> str | None:
        """End the session, if there is one."""
        ended = injection.cluster.expire_session(injection.target)
        return None if ended else f"node {injection.target} has no session that somebody could end"


@kind
class SlowController(ProcessKind):
    """Each event of the controller takes `delay_us` longer. In KRaft mode its replica leads the quorum as before.

    Stands for: a controller that cannot keep up.
    """

    name = "slow-controller"
    description = "the controller of {nodes} took {delay_us} longer for each event"
    needs = ("delay_us",)
    heal_rank = 3

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """In ZooKeeper mode each broker has a controller."""
        return node in (cluster.controllers or cluster.brokers)

    def prevented(self, injection: Injection) -> str | None:
        """Slow it down, if it is there."""
        slowed = injection.cluster.slow_controller(injection.target, injection.fault.delay_us or 0)
        return None if slowed else f"node {injection.target} has no controller with a queue"

    def begin(self, injection: Injection) -> None:
        """Remember whom it slows down."""
        injection.hold(_SLOW_CONTROLLER, injection.target)

    def undo(self, injection: Injection) -> None:
        """It is quick again, unless another fault slows it down."""
        if injection.release(_SLOW_CONTROLLER, injection.target):
            injection.cluster.slow_controller(injection.target, 0)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"delay_us": draws.between(1, rhythm.session_timeout_us)}


@kind
class DeleteController(Kind):
    """/controller is deleted while its owner's session lives; it is done to the ensemble, once.

    Stands for: an operator forces an election.
    """

    name = "delete-controller"
    description = "somebody deleted /controller, the office of {nodes},"
    plane = "process"
    modes = ("zk",)
    has_target = False
    ignores = ("target",)

    def inject(self, injection: Injection) -> None:
        """Delete it; whose office it was is written down."""
        active = injection.cluster.roles()["active-controller"]
        if injection.cluster.delete_controller():
            injection.record(active)
        else:
            injection.skip("there is no /controller that somebody could delete")
