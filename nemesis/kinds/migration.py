"""What the operator of a migration from ZooKeeper to KRaft does wrong, or leaves for later."""

from typing import Any

from fencepost.nemesis.core.cluster import Cluster
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Kind, Strike, kind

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
    told = "the operator left the migration as it was"

    def strike(self, strike: Strike) -> None:
        """Stop where the operator is."""
        if strike.cluster.hold_migration(None, True):
            strike.hold(_HELD, 0)
            strike.record([])
        else:
            strike.skip(_NOBODY)

    def undo(self, strike: Strike) -> None:
        """Go on, unless another fault still says no."""
        if strike.release(_HELD, 0):
            strike.cluster.hold_migration(None, False)

    def drawn(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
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
    told = "the operator of the migration forgot {struck}"

    def applies_to(self, cluster: Cluster, node: int) -> bool:
        """The operator's list has only brokers."""
        return node in cluster.brokers

    def strike(self, strike: Strike) -> None:
        """Cross it off the list."""
        if strike.target not in strike.cluster.brokers:
            strike.skip(f"node {strike.target} is no broker")
        elif strike.cluster.hold_migration(strike.target, True):
            strike.hold(_HELD, strike.target)
            strike.record([strike.target])
        else:
            strike.skip(_NOBODY)

    def undo(self, strike: Strike) -> None:
        """Remember it, unless another fault has it forgotten as well."""
        if strike.release(_HELD, strike.target):
            strike.cluster.hold_migration(strike.target, False)

    def drawn(self, draws: RandomSource, rhythm: FaultTiming) -> dict[str, Any]:
        """See `Kind`."""
        return {"duration_us": draws.between(1, rhythm.end_us)}


@kind
class RushBroker(ForgetBroker):
    """The operator of the migration restarts a broker in KRaft mode when it should only join the migration. The quorum
    refuses it, and waits for it. Then the operator finds out, and restarts it on ZooKeeper.

    Stands for: restarts in the wrong order.
    """

    name = "rush-broker"
    told = "the operator of the migration gave {struck} the configuration for KRaft mode too early"

    def strike(self, strike: Strike) -> None:
        """Mix its files up."""
        is_broker = strike.target in strike.cluster.brokers
        why = strike.cluster.rush_migration(strike.target, True) if is_broker else f"node {strike.target} is no broker"
        if why is None:
            strike.record([strike.target])
        else:
            strike.skip(why)

    def undo(self, strike: Strike) -> None:
        """Find out."""
        strike.cluster.rush_migration(strike.target, False)


@kind
class FinaliseEarly(DelayMigration):
    """The operator of the migration restarts no more brokers, and ends the migration if the quorum has taken over.
    Brokers that are still on ZooKeeper are told nothing any more. Then the operator finds out, and restarts them.

    Stands for: "Completed migration of metadata" in the controller's log, taken for the end.
    """

    name = "finalise-early"
    told = "the operator went on to end the migration before all brokers had come over"

    def strike(self, strike: Strike) -> None:
        """Cross all brokers off the list."""
        strike.left = [broker for broker in strike.cluster.brokers if strike.cluster.hold_migration(broker, True)]
        for broker in strike.left:
            strike.hold(_HELD, broker)
        if strike.left:
            strike.record([])
        else:
            strike.skip(_NOBODY)

    def undo(self, strike: Strike) -> None:
        """Remember those that no other fault has forgotten."""
        for broker in strike.left:
            if strike.release(_HELD, broker):
                strike.cluster.hold_migration(broker, False)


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
    lasts = False
    told = "the operator rolled the migration back"
    is_hasty = False

    def strike(self, strike: Strike) -> None:
        """Turn round."""
        why = strike.cluster.roll_back_migration(self.is_hasty)
        if why is None:
            strike.record([])
        else:
            strike.skip(why)


@kind
class HastyRollBack(RollBack):
    """As `roll-back`, in the wrong order: each broker is restarted without the migration while the quorum is still in
    control, which does not know it any more. From the first on, more and more partitions have no leader, until the
    controllers have ended.

    Stands for: an operator who reads the manual from the end.
    """

    name = "hasty-roll-back"
    told = "the operator rolled the migration back in the wrong order"
    is_hasty = True
