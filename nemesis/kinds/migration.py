"""What the operator of a migration from ZooKeeper to KRaft does wrong, or leaves for later."""

from typing import Any

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, kind

_HELD = "left out of the migration"
_NOBODY = "nobody migrates this cluster"


@kind
class DelayMigration(Kind):
    """The operator of the migration takes no further step.

    Stands for: a night, or a month, between two steps.
    """

    name = "delay-migration"
    plane = "administration"
    modes = ("migration",)
    has_target = False
    ignores = ("target",)
    description = "the operator left the migration as it was"

    def inject(self, injection: Injection) -> None:
        """Stop where the operator is."""
        if injection.cluster.hold_migration(None, True):
            injection.hold(_HELD, 0)
            injection.record([])
        else:
            injection.skip(_NOBODY)

    def undo(self, injection: Injection) -> None:
        """Go on, unless another fault still says no."""
        if injection.release(_HELD, 0):
            injection.cluster.hold_migration(None, False)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"duration_us": draws.between(1, rhythm.end_us)}


@kind
class ForgetBroker(Kind):
    """The operator of the migration leaves a broker as it is, and takes the next steps without it: ends the migration
    while it is still on ZooKeeper, at worst. Then the operator finds out, and makes up for it.

    Stands for: a host that is not on the list.
    """

    name = "forget-broker"
    plane = "administration"
    modes = ("migration",)
    description = "the operator of the migration forgot {nodes}"

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """The operator's list has only brokers."""
        return node in cluster.brokers

    def inject(self, injection: Injection) -> None:
        """Cross it off the list."""
        if injection.target not in injection.cluster.brokers:
            injection.skip(f"node {injection.target} is no broker")
        elif injection.cluster.hold_migration(injection.target, True):
            injection.hold(_HELD, injection.target)
            injection.record([injection.target])
        else:
            injection.skip(_NOBODY)

    def undo(self, injection: Injection) -> None:
        """Remember it, unless another fault has it forgotten as well."""
        if injection.release(_HELD, injection.target):
            injection.cluster.hold_migration(injection.target, False)

    def random_fields(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"duration_us": draws.between(1, rhythm.end_us)}


@kind
class RushBroker(ForgetBroker):
    """The operator of the migration restarts a broker in KRaft mode when it should only join the migration. The quorum
    refuses it, and waits for it. Then the operator finds out, and restarts it on ZooKeeper.

    Stands for: restarts in the wrong order.
    """

    name = "rush-broker"
    description = "the operator of the migration gave {nodes} the configuration for KRaft mode too early"

    def inject(self, injection: Injection) -> None:
        """Mix its files up."""
        cluster, node = injection.cluster, injection.target
        why = cluster.rush_migration(node, True) if node in cluster.brokers else f"node {node} is no broker"
        if why is None:
            injection.record([injection.target])
        else:
            injection.skip(why)

    def undo(self, injection: Injection) -> None:
        """Find out."""
        injection.cluster.rush_migration(injection.target, False)


@kind
class FinaliseEarly(DelayMigration):
    """The operator of the migration restarts no more brokers, and ends the migration if the quorum has taken over.
    Brokers that are still on ZooKeeper are told nothing any more. Then the operator finds out, and restarts them.

    Stands for: "Completed migration of metadata" in the controller's log, taken for the end.
    """

    name = "finalise-early"
    description = "the operator went on to end the migration before all brokers had come over"

    def inject(self, injection: Injection) -> None:
        """Cross all brokers off the list."""
        cluster = injection.cluster
        injection.left = [broker for broker in cluster.brokers if cluster.hold_migration(broker, True)]
        for broker in injection.left:
            injection.hold(_HELD, broker)
        if injection.left:
            injection.record([])
        else:
            injection.skip(_NOBODY)

    def undo(self, injection: Injection) -> None:
        """Remember those that no other fault has forgotten."""
        for broker in injection.left:
            if injection.release(_HELD, broker):
                injection.cluster.hold_migration(broker, False)


@kind
class RollBack(Kind):
    """The operator of the migration goes back to ZooKeeper, from whatever step but the last: brokers that are in KRaft
    mode already leave it, the controllers end for good, and each broker is restarted without the migration. With
    `delay-migration` it stops half way.

    Stands for: second thoughts.
    """

    name = "roll-back"
    plane = "administration"
    modes = ("migration",)
    has_target = False
    ignores = ("target",)
    description = "the operator rolled the migration back"
    is_hasty = False

    def inject(self, injection: Injection) -> None:
        """Turn round."""
        why = injection.cluster.roll_back_migration(self.is_hasty)
        if why is None:
            injection.record([])
        else:
            injection.skip(why)


@kind
class HastyRollBack(RollBack):
    """As `roll-back`, in the wrong order: each broker is restarted without the migration while the quorum is still in
    control, which does not know it any more. From the first on, more and more partitions have no leader, until the
    controllers have ended.

    Stands for: an operator who reads the manual from the end.
    """

    name = "hasty-roll-back"
    description = "the operator rolled the migration back in the wrong order"
    is_hasty = True
