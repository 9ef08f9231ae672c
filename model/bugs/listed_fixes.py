"""Fixes of Kafka whose bugs the model cannot switch on. They are listed, so that `bugs --kafka-version` names them.

The recent ones are a model-labelled selection from the servers' commits since 3.9.0: fixes of safety or liveness,
without those of clients, share groups, streams and tiered storage. The older ones are fixes that the model cites.
"""

from typing import Literal

from fencepost.histories.modes import Mode
from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Stake


def _fix(
    ticket: str,
    fixed: str,
    harm: str,
    condition: Condition = Condition.NONE,
    mode: Literal[Mode, "any"] = "kraft",
    first: str = "",
    product: Product = Product.KAFKA,
    note: str = "",
    stake: Stake = Stake.OTHER,
) -> KnownBug:
    """Return the entry of a ticket. fixed: the first release with the fix on each branch, separated by spaces."""
    releases = Affected(first=first, fixed=tuple(fixed.split()), is_reported=not fixed, product=product, note=note)
    sentence = f"{harm[0].upper()}{harm[1:]}."
    return KnownBug(
        ticket, mode, sentence, ticket, (), (), releases=releases, condition=condition, harm=harm, stake=stake
    )


_TXN, _NEW_GROUPS, _VOTERS = Condition.TRANSACTIONS, Condition.CONSUMER_PROTOCOL, Condition.DYNAMIC_QUORUM
_OLD_TIMING = "The model has the timeouts and backoffs of 4.0.0 in every release."

#: The group coordinator that KRaft clusters use from 4.0 on.
_COORDINATOR = (
    _fix(
        "KAFKA-19274", "4.0.1 4.1.0", "a coordinator keeps its groups after __consumer_offsets is deleted", first="4.0"
    ),
    _fix(
        "KAFKA-20115", "4.0.2 4.1.2 4.2.0", "a deposed coordinator with a pending batch keeps its groups", first="4.0"
    ),
    _fix("KAFKA-19857", "4.0.2 4.1.2 4.2.0", "a coordinator fails to cancel its background tasks", first="4.0"),
    _fix("KAFKA-19760", "4.0.2 4.1.1 4.2.0", "with compression, a coordinator's large writes fail", first="4.0"),
    _fix(
        "KAFKA-20845",
        "4.2.2 4.3.2 4.4.0",
        "a large write can make a coordinator forget what it has written",
        first="4.0.2",
        stake=Stake.DELIVERY,
    ),
    _fix("KAFKA-19716", "4.0.2 4.1.1 4.2.0", "a coordinator can run out of memory while it loads", first="4.0"),
    _fix("KAFKA-19064", "4.1.0", "one failed response stops a coordinator's other responses", first="4.0"),
    _fix("KAFKA-19449", "4.0.2 4.1.2 4.2.0", "a member waits for a partition that it holds itself", _NEW_GROUPS),
    _fix("KAFKA-20747", "4.4.0", "a member's former instance id stays in its group", _NEW_GROUPS),
    _fix("KAFKA-19431", "4.2.0", "a member keeps partitions of a topic that it has unsubscribed from", _NEW_GROUPS),
    _fix("KAFKA-17228", "4.0.0", "a static member cannot replace its classic predecessor", _NEW_GROUPS),
    _fix(
        "KAFKA-19456",
        "4.2.0",
        "a write can change the epochs of a share partition",
        Condition.SHARE_GROUPS,
        first="4.1",
    ),
)
_OFFSETS_AND_TRANSACTIONS = (
    _fix("KAFKA-19439", "3.9.2 4.0.2 4.1.0", "version 1 of OffsetFetch hides an error of the group", mode="any"),
    _fix(
        "KAFKA-18263",
        "3.9.1 4.0.0",
        "a static member's failed rejoin races with other changes of its group",
        mode="any",
    ),
    _fix(
        "KAFKA-17877",
        "4.0.0",
        "a transaction can complete before all of its markers are written",
        _TXN,
        "any",
        stake=Stake.ATOMICITY,
    ),
    _fix(
        "KAFKA-17941",
        "3.9.2",
        "an empty batch makes a transaction coordinator load for ever",
        _TXN,
        "any",
        stake=Stake.SERVICE,
    ),
    _fix("KAFKA-19367", "4.0.1 4.1.0", "InitProducerId raises the epoch twice when it aborts", _TXN, first="4.0"),
    _fix("KAFKA-18202", "4.1.0", "a transaction's first batch may have any sequence number", _TXN, first="4.0"),
    _fix("KAFKA-20322", "4.2.1 4.3.0", "during an upgrade, older brokers cannot read markers", _TXN, first="4.2"),
    _fix("KAFKA-19990", "3.9.2 4.0.2 4.1.2 4.2.0", "a refused request for producer ids can stop a broker", mode="any"),
)
_METADATA = (
    _fix(
        "KAFKA-19383",
        "4.0.1 4.1.0",
        "a deleted topic can return in a broker's metadata",
        Condition.ELIGIBLE_LEADERS,
        stake=Stake.METADATA,
    ),
    _fix("KAFKA-19497", "4.2.0", "a topic that is deleted at once is still published as created"),
    _fix("KAFKA-17713", "4.0.0", "a metadata snapshot can end in the middle of a batch"),
    _fix("KAFKA-18844", "3.9.1 4.0.0", "a broker's registration can be checked against old feature levels"),
    _fix("KAFKA-18920", "3.9.1 4.0.0", "controllers report kraft.version 0 for a dynamic quorum", _VOTERS),
    _fix("KAFKA-18979", "4.0.0", "a stray metadata record hides the real kraft.version", _VOTERS),
    _fix("KAFKA-19964", "4.4.0", "a node that is still catching up reports a wrong metadata.version"),
    _fix(
        "KAFKA-19294",
        "3.9.2 4.0.1 4.1.0",
        "one slow heartbeat is enough to get a healthy broker fenced",
        note=_OLD_TIMING,
    ),
    _fix("KAFKA-19350", "4.2.0", "an exception in a topic policy makes the controller fail over"),
    _fix(
        "KAFKA-20247", "4.2.1 4.3.0", "a controller whose registration times out never tries again", stake=Stake.SERVICE
    ),
    _fix(
        "KAFKA-19192",
        "4.0.1 4.1.0",
        "an upgraded node does not start with an old bootstrap file",
        first="4.0",
        stake=Stake.SERVICE,
    ),
    _fix("KAFKA-19851", "4.2.1 4.3.0", "a stored setting that 4.0 has removed blocks changes of others", first="4.0"),
    _fix(
        "KAFKA-19480", "3.9.2", "an empty znode /migration blocks the migration", mode="migration", stake=Stake.SERVICE
    ),
)
_QUORUM = (
    _fix("KAFKA-17973", "3.9.1 4.0.0", "a replica refuses a voter set that has changed by several voters", _VOTERS),
    _fix("KAFKA-18001", "3.9.1 4.0.0", "a voter cannot report its new address", _VOTERS),
    _fix("KAFKA-20380", "4.2.1 4.3.0", "a controller can advertise a wrong address", Condition.CONTROLLERS),
    _fix(
        "KAFKA-18345",
        "3.9.2 4.0.1 4.1.0",
        "candidates can keep splitting the vote",
        Condition.CONTROLLERS,
        note=_OLD_TIMING,
    ),
    _fix(
        "KAFKA-19354", "4.2.0", "a broker can keep fetching metadata from nodes that do not lead", Condition.CONTROLLERS
    ),
)
_LOGS = (
    _fix(
        "KAFKA-17076",
        "3.9.2 4.0.0",
        "compaction can drop the batch that shows a log's end offset",
        mode="any",
        note="From 4.4.0 on, COMPACTED-TAIL has a similar effect.",
    ),
    _fix(
        "KAFKA-19407",
        "4.0.1 4.1.0",
        "a damaged time index stops a partition's replication",
        Condition.REPLICAS,
        stake=Stake.SERVICE,
    ),
    _fix("KAFKA-19221", "4.0.1 4.1.0", "an index that fails to close is not recovered at the next start"),
    _fix(
        "KAFKA-19571",
        "4.0.2 4.1.2 4.2.0",
        "a flush of a deleted segment takes its log directory offline",
        stake=Stake.SERVICE,
    ),
)
_OLDER = (
    _fix(
        "KAFKA-7415", "2.0.1 2.1.0", "an epoch without records is not stored, so followers truncate wrongly", mode="any"
    ),
    _fix("KAFKA-7190", "2.3.0", "a producer is forgotten when its records are deleted", mode="any"),
    _fix("KAFKA-7235", "2.2.0", "the controller misses a broker's quick restart", mode="zk"),
    _fix("KAFKA-12460", "3.0.0", "a voter can truncate its log below its high watermark"),
    _fix("KAFKA-14904", "3.5.0", "a pending change of a transaction makes its verification fail", _TXN, "any", "3.5"),
    _fix("KAFKA-15583", "3.7.0", "the high watermark advances below min.insync.replicas", Condition.REPLICAS, "any"),
    _fix("KAFKA-16144", "3.7.0", "the only voter resigns, because nobody fetches from it", first="3.7"),
    _fix("KAFKA-15450", "3.5.2 3.6.0", "a migration starts with several log directories", mode="migration"),
    _fix("KAFKA-15799", "3.6.1 3.7.0", "a broker keeps topics that a full update lacks", mode="migration"),
    _fix("KAFKA-16463", "3.7.1 3.8.0", "a broker keeps the metadata log of an abandoned quorum", mode="migration"),
    _fix("KAFKA-16757", "3.7.1 3.8.0", "a broker does not register its log directories after an upgrade", first="3.7"),
    _fix("KAFKA-17457", "3.8.1 3.9.0", "a migration starts without metadata transactions", mode="migration"),
    _fix("KAFKA-18635", "4.0.0", "a replica stays eligible after a crash", Condition.ELIGIBLE_LEADERS, first="4.0"),
    _fix("KAFKA-10687", "2.7.0", "a timed-out transaction fences its producer", _TXN, "any"),
    _fix("KAFKA-12984", "3.0.0", "two members can keep one partition", mode="any", product=Product.CLIENT),
    _fix("KAFKA-16178", "3.8.0", "a consumer stops its heartbeats after an error", product=Product.CLIENT),
    _fix("ZOOKEEPER-2985", "", "a session's ephemeral znodes can outlive it", mode="zk", product=Product.ZOOKEEPER),
)

BUGS: tuple[KnownBug, ...] = (*_COORDINATOR, *_OFFSETS_AND_TRANSACTIONS, *_METADATA, *_QUORUM, *_LOGS, *_OLDER)
