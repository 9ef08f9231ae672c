"""The kinds of connection between two servers. A held message blocks only its own connection."""

from enum import IntFlag, auto

from fencepost.histories import vocabulary as ev
from fencepost.histories.fault_traits import Trait, has_trait


class Traffic(IntFlag):
    """What a connection carries."""

    #: The messages of controllers, the quorum and ZooKeeper, and all others that have no kind of their own.
    CONTROL = auto()
    #: The same between a controller and the broker on its own node.
    OWN_CONTROL = auto()
    #: The fetches of followers.
    REPLICATION = auto()
    #: What the coordinators of transactions and share groups exchange with the leaders of partitions.
    COORDINATION = auto()
    ANY = CONTROL | OWN_CONTROL | REPLICATION | COORDINATION


_BY_API = {
    **dict.fromkeys(("FollowerFetch", "OffsetsForLeaderEpoch"), Traffic.REPLICATION),
    **dict.fromkeys(("AddPartitionsToTxn", "WriteTxnMarkers"), Traffic.COORDINATION),
    **dict.fromkeys(("InitializeShareState", "ReadShareState", "WriteShareState", "ShareState"), Traffic.COORDINATION),
}


def traffic_hit_by(fault: ev.Injected, source: int, destination: int) -> Traffic:
    """Return the connections that a fault affects on one of its links."""
    if fault.message is None or not has_trait(fault.f, Trait.NEEDS_MESSAGE):
        return Traffic.ANY
    api = fault.message.removesuffix("Request").removesuffix("Response")
    return _BY_API.get(api, Traffic.OWN_CONTROL if source == destination else Traffic.CONTROL)
