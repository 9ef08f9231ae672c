"""Delays and mistakes of the operator who migrates a cluster from ZooKeeper to KRaft."""

from typing import Any

from fencepost.histories.recorder import SkipReason
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.kind import Injection, Kind, Nodes, kind

_HELD = "left out of the migration"
_NO_MIGRATION = "nobody migrates this cluster"


@kind
class DelayMigration(Kind):
    """The operator takes no further step.

    Stands for: a night, or a month, between two steps of a migration.
    """

    name = "delay-migration"
    example = "delay-migration for 5s"
    plane = "administration"
    modes = ("migration",)
    has_target = False
    ignores = ("target",)
    description = "the operator paused the migration"

    def inject(self, injection: Injection) -> None:
        if injection.cluster.hold_migration(None, True):
            injection.hold(_HELD, 0)
            injection.record([])
        else:
            injection.skip(_NO_MIGRATION)

    def undo(self, injection: Injection) -> None:
        if injection.release(_HELD, 0):
            injection.cluster.hold_migration(None, False)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"duration_us": rng.between(1, timing.end_us)}


@kind
class ForgetBroker(Kind):
    """The operator skips a broker, and may even finalise the migration without it. At the end the operator migrates it.

    Stands for: a host that is missing from the operator's list.
    """

    name = "forget-broker"
    example = "forget-broker 3 for 5s"
    plane = "administration"
    modes = ("migration",)
    description = "the operator of the migration forgot {nodes}"

    def applies_to(self, cluster: Nodes, node: int) -> bool:
        return node in cluster.brokers

    def inject(self, injection: Injection) -> None:
        if injection.target not in injection.cluster.brokers:
            injection.skip(SkipReason.of("{node} is no broker", injection.target))
        elif injection.cluster.hold_migration(injection.target, True):
            injection.hold(_HELD, injection.target)
            injection.record([injection.target])
        else:
            injection.skip(_NO_MIGRATION)

    def undo(self, injection: Injection) -> None:
        if injection.release(_HELD, injection.target):
            injection.cluster.hold_migration(injection.target, False)

    def random_fields(self, rng: RandomSource, timing: FaultTiming) -> dict[str, Any]:
        return {"duration_us": rng.between(1, timing.end_us)}


@kind
class RushBroker(ForgetBroker):
    """The operator restarts a broker in KRaft mode too early. The quorum rejects the broker and waits for it. At the
    end, the broker is restarted in ZooKeeper mode.

    Stands for: restarts in the wrong order.
    """

    name = "rush-broker"
    example = "rush-broker 3 for 5s"
    description = "the operator of the migration gave {nodes} the configuration for KRaft mode too early"

    def inject(self, injection: Injection) -> None:
        cluster, node = injection.cluster, injection.target
        why = (
            cluster.rush_migration(node, True)
            if node in cluster.brokers
            else SkipReason.of("{node} is no broker", node)
        )
        if why is None:
            injection.record([injection.target])
        else:
            injection.skip(why)

    def undo(self, injection: Injection) -> None:
        injection.cluster.rush_migration(injection.target, False)


@kind
class FinaliseEarly(DelayMigration):
    """The operator stops restarting brokers, and finalises the migration if the quorum has taken over. Brokers on
    ZooKeeper get no updates until they are restarted at the end.

    Stands for: an operator mistakes the log line "Completed migration of metadata" for the end.
    """

    name = "finalise-early"
    example = "finalise-early for 5s"
    description = "the operator began to finalise the migration before all brokers were migrated"

    def inject(self, injection: Injection) -> None:
        cluster = injection.cluster
        injection.remaining = [broker for broker in cluster.brokers if cluster.hold_migration(broker, True)]
        for broker in injection.remaining:
            injection.hold(_HELD, broker)
        if injection.remaining:
            injection.record([])
        else:
            injection.skip(_NO_MIGRATION)

    def undo(self, injection: Injection) -> None:
        for broker in injection.remaining:
            if injection.release(_HELD, broker):
                injection.cluster.hold_migration(broker, False)


@kind
class RollBack(Kind):
    """The operator returns to ZooKeeper from any step but the last: brokers leave KRaft mode, the controllers stop, and
    brokers restart without the migration. `delay-migration` pauses it.

    Stands for: an operator abandons the migration.
    """

    name = "roll-back"
    example = "roll-back at 3s"
    plane = "administration"
    modes = ("migration",)
    has_target = False
    ignores = ("target",)
    description = "the operator rolled the migration back"
    is_hasty = False

    def inject(self, injection: Injection) -> None:
        why = injection.cluster.roll_back_migration(self.is_hasty)
        if why is None:
            injection.record([])
        else:
            injection.skip(why)


@kind
class HastyRollBack(RollBack):
    """A rollback in the wrong order: brokers restart without the migration while the quorum is still in control.
    Partitions lose their leaders until the controllers stop.

    Stands for: an operator does the steps of a rollback in the wrong order.
    """

    name = "hasty-roll-back"
    example = "hasty-roll-back at 3s"
    description = "the operator rolled the migration back in the wrong order"
    is_hasty = True
