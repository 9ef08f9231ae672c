"""Whose value of a setting Kafka uses. `RULES` is the table.

A setting can be made on a topic, as a cluster default (`kafka-configs --entity-default`), in a broker's file or in a
controller's file. Kafka takes the first place in the table that sets it, or else its own default. A value anywhere else
has no effect. A combined node is both broker and controller. With ZooKeeper, any broker can be the controller.

tests/conformance/test_precedence.py confirms the table on Kafka 3.9.1 in both modes, 4.1.0, and 4.4.0 with and without
eligible leader replicas, on clusters whose nodes differ. Flush intervals are confirmed as brokers report them. Older
releases are not tested. KRaft before 3.9 held no unclean elections by itself; Fencepost still assumes that it does.

Sources: KIP-226 (dynamic defaults), KIP-464 (CreateTopics without a replication factor), KIP-966 (eligible leader
replicas) and KAFKA-19655 (topics that are created on first use).
"""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum

from fencepost.histories.modes import Mode

Version = tuple[int, int]
ELR = "eligible.leader.replicas.enable"
MIN_ISR, REPLICATION, UNCLEAN = "min.insync.replicas", "default.replication.factor", "unclean.leader.election.enable"
OFFSETS_REPLICATION = "offsets.topic.replication.factor"
TRANSACTIONS_REPLICATION = "transaction.state.log.replication.factor"
TRANSACTIONS_MIN_ISR = "transaction.state.log.min.isr"
#: From this release, a minimum above the number of replicas is lowered to it. Before, every write is refused.
MIN_ISR_CAPPED: Version = (3, 7)
#: From this release, new clusters have eligible leader replicas.
ELR_BY_DEFAULT: Version = (4, 1)
#: From this release, a broker leaves the defaults that its file does not set to the controller (KAFKA-19655).
_BROKERS_DEFER: Version = (4, 3)
_OLDEST, _NEWEST = (0, 0), (99, 0)


class Holder(Enum):
    """A place where a setting can be made. With ZooKeeper, the controller is one of the brokers."""

    TOPIC = "topic"
    CLUSTER = "cluster default"
    BROKER = "broker"
    CONTROLLER = "controller"


class Creation(Enum):
    """How a topic without its own replication factor is created."""

    REQUEST = "by an admin client"
    FIRST_USE = "on first use"


@dataclass(frozen=True, slots=True)
class Situation:
    """What selects the rules. mode: "kraft" or "zk". has_elr: eligible leader replicas are enabled."""

    mode: Mode
    version: Version
    has_elr: bool = False


@dataclass(frozen=True, slots=True)
class Rule:
    """The first of `holders` that sets one of `names` decides it. If none does, Kafka's default applies.

    mode, has_elr, creation: when the rule holds; None means always. It holds from the release `since`, and before the
    release `before`.
    """

    names: tuple[str, ...]
    holders: tuple[Holder, ...]
    mode: Mode | None = None
    creation: Creation | None = None
    has_elr: bool | None = None
    since: Version = _OLDEST
    before: Version = _NEWEST

    def holds_in(self, situation: Situation) -> bool:
        """Return whether the rule is in force in such a cluster."""
        return (
            self.mode in (None, situation.mode)
            and self.has_elr in (None, situation.has_elr)
            and self.since <= situation.version < self.before
        )


_OF_NEW_TOPICS = (REPLICATION, "num.partitions")
_DYNAMIC = (Holder.TOPIC, Holder.CLUSTER)
RULES = (
    Rule(_OF_NEW_TOPICS, (Holder.BROKER,), "zk"),
    Rule(_OF_NEW_TOPICS, (Holder.CONTROLLER,), "kraft", Creation.REQUEST),
    Rule(_OF_NEW_TOPICS, (Holder.BROKER,), "kraft", Creation.FIRST_USE, before=_BROKERS_DEFER),
    Rule(_OF_NEW_TOPICS, (Holder.BROKER, Holder.CONTROLLER), "kraft", Creation.FIRST_USE, since=_BROKERS_DEFER),
    Rule((MIN_ISR,), (*_DYNAMIC, Holder.BROKER), has_elr=False),
    Rule((MIN_ISR,), (*_DYNAMIC, Holder.CONTROLLER), "kraft", has_elr=True),
    Rule((UNCLEAN,), (*_DYNAMIC, Holder.BROKER), "zk"),
    Rule((UNCLEAN,), (*_DYNAMIC, Holder.CONTROLLER), "kraft"),
    Rule(("log.flush.interval.messages", "log.flush.interval.ms"), (*_DYNAMIC, Holder.BROKER)),
    Rule((OFFSETS_REPLICATION, TRANSACTIONS_REPLICATION, TRANSACTIONS_MIN_ISR), (Holder.BROKER,)),
    Rule(("replica.lag.time.max.ms",), (Holder.BROKER,)),
    Rule(("broker.session.timeout.ms", "unclean.leader.election.interval.ms"), (Holder.CONTROLLER,), "kraft"),
)
#: Outside the table, controllers read the settings that begin like this, and brokers read the rest.
OF_CONTROLLERS = ("controller.", "metadata.", "leader.imbalance.check.interval.seconds", "auto.leader.rebalance.")


def rules_for(name: str, situation: Situation) -> list[Rule]:
    """Return the rules that decide a setting: one for each way of creating a topic if that matters, else one."""
    found = [rule for rule in RULES if name in rule.names and rule.holds_in(situation)]
    by_controllers = situation.mode == "kraft" and name.startswith(OF_CONTROLLERS)
    return found or [Rule((name,), (Holder.CONTROLLER if by_controllers else Holder.BROKER,))]


def situations(mode: Mode, version: Version | None, has_elr: bool | None) -> Iterator[Situation]:
    """Yield the situations that a cluster can be in: one, unless its release is unknown.

    has_elr: None if the files do not say; the cluster is then taken for a new one.
    """
    for candidate in (
        [version] if version else [(4, 0), ELR_BY_DEFAULT, _BROKERS_DEFER] if mode == "kraft" else [(3, 9)]
    ):
        yield Situation(
            mode, candidate, mode == "kraft" and (candidate >= ELR_BY_DEFAULT if has_elr is None else has_elr)
        )
