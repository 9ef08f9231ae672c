"""Settings that change placement, durability or availability, and that the model does not have.

Sources: KIP-405 (tiered storage), KIP-1066 (cordoned directories), KIP-1150 (diskless topics), and the manuals of
Confluent Platform, AutoMQ and ZooKeeper.
"""

from enum import Enum
from typing import NamedTuple

from fencepost.histories.tiered_storage import TIERED_BROKERS, TIERED_TOPIC
from fencepost.model.configuration.properties_file import Property


class Reach(Enum):
    """Which results of a simulation a setting makes unreliable."""

    #: None: it only deserves a warning.
    NOTHING = "nothing"
    #: That data survives the loss of a disk.
    DISKS = "disks"
    #: That data survives.
    SURVIVAL = "survival"
    #: All of them, losses too, because the real replicas are not the simulated ones.
    EVERYTHING = "everything"


class Unmodelled(NamedTuple):
    """A setting that the model lacks.

    effect: what it does in Kafka.
    reach: which results it makes unreliable.
    off: the values, in lower case, with which it does nothing.
    """

    effect: str
    reach: Reach
    off: tuple[str, ...] = ("", "false")


#: No property has these names. They stand for what other input shows.
OBSERVERS, MSK_EXPRESS = "Observers", "MSK Express brokers"
COMPUTED_OPTIONS = "kafka-topics --create"
PLACEMENT_OF_TOPIC = "confluent.placement.constraints"
PLACEMENT_OF_TRANSACTIONS = "confluent.transaction.state.log.placement.constraints"
_PLACED = Unmodelled("a placement constraint decides the replicas", Reach.EVERYTHING, ("", "{}"))
#: The model has Kafka's own tiered storage, but only in KRaft mode.
_TIERED = Unmodelled("old records are moved to tiered storage", Reach.DISKS)
_DISKLESS = Unmodelled("records are kept in object storage, not on replicas", Reach.EVERYTHING)

OF_BROKERS = {
    "group.max.size": Unmodelled("a group that is full refuses members", Reach.NOTHING, (str(2**31 - 1),)),
    "zookeeper.metadata.migration.enable": Unmodelled("the migration to KRaft", Reach.NOTHING),
    "offsets.commit.required.acks": Unmodelled(
        "offsets are acknowledged before they are replicated", Reach.SURVIVAL, ("-1",)
    ),
    "cordoned.log.dirs": Unmodelled("new replicas avoid some log directories", Reach.SURVIVAL),
    **dict.fromkeys((TIERED_BROKERS, "confluent.tier.feature", "confluent.tier.enable"), _TIERED),
    **dict.fromkeys(
        (
            "confluent.log.placement.constraints",
            "confluent.offsets.topic.placement.constraints",
            PLACEMENT_OF_TRANSACTIONS,
        ),
        _PLACED,
    ),
    **dict.fromkeys(("log.diskless.enable", "diskless.storage.system.enable", "elasticstream.enable"), _DISKLESS),
}
OF_TOPICS = {
    **dict.fromkeys((TIERED_TOPIC, "confluent.tier.enable"), _TIERED),
    PLACEMENT_OF_TOPIC: _PLACED,
    "diskless.enable": _DISKLESS,
}
UNMODELLED = {
    **OF_BROKERS,
    **OF_TOPICS,
    OBSERVERS: Unmodelled("writes do not wait for observers, which can be promoted", Reach.EVERYTHING),
    COMPUTED_OPTIONS: Unmodelled("a script computes its replicas or settings", Reach.EVERYTHING),
    MSK_EXPRESS: Unmodelled("the service manages their storage", Reach.DISKS),
    "forceSync": Unmodelled("ZooKeeper acknowledges writes before they are on disk", Reach.SURVIVAL, ("yes",)),
}


def is_unmodelled(item: Property) -> bool:
    """Return whether the property is one of these settings, and is switched on."""
    return item.name in UNMODELLED and item.value.strip().lower() not in UNMODELLED[item.name].off
