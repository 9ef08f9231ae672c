"""Flaws of coordinators' loads: each lets a load outlive its role, or acts on one that was cut short."""

from fencepost.model.broker.coordinator_loads import Load, LoadEnd, Unloading
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.broker.groups.partition import GroupPartition
from fencepost.model.broker.share.coordinator import ShareCoordinator
from fencepost.model.broker.share.state_log import StateShard
from fencepost.model.broker.transactions.coordinator import TransactionCoordinator
from fencepost.model.broker.transactions.state import TransactionShard
from fencepost.model.bugs.affected import Affected, Condition
from fencepost.model.bugs.registry import KnownBug, Origin, Stake
from fencepost.model.bugs.transactions import AnswersFromMemory
from fencepost.model.configuration.known import TRANSACTION_VERSION


def _ends_in_runtime(why: Unloading, is_current: bool) -> bool:
    """Return whether CoordinatorRuntime is rid of a load. It cancels none, but a removed log ends it.

    An election leaves a running load as it is. In the model, a new load takes its place.
    """
    return why is Unloading.REMOVAL or (why is Unloading.ELECTION and is_current)


class GroupLoadOutlivesRole(GroupCoordinator):
    """A resignation cancels no load, so its end activates the state of the next election."""

    def is_cancelled_by(self, load: Load[GroupPartition], why: Unloading) -> bool:
        return _ends_in_runtime(why, self.is_current(load.shard))


class ShareLoadOutlivesRole(ShareCoordinator):
    """A resignation cancels no load, so its end activates the state of the next election."""

    def is_cancelled_by(self, load: Load[StateShard], why: Unloading) -> bool:
        return _ends_in_runtime(why, self.is_current(load.shard))


class InstallsPartialLoad(TransactionCoordinator):
    """A lost leadership counts as the end of the log."""

    def may_install(self, end: LoadEnd) -> bool:
        return end is not LoadEnd.CANCELLED

    def is_replicated(self, shard: TransactionShard, high_watermark: int) -> bool:
        return high_watermark < 0 or super().is_replicated(shard, high_watermark)


class CancelsNoLoad(TransactionCoordinator):
    """A resignation looks for a load of its own epoch, and finds none."""

    def is_cancelled_by(self, load: Load[TransactionShard], why: Unloading) -> bool:
        return why is Unloading.REMOVAL and super().is_cancelled_by(load, why)


class CancelsOneLoad(TransactionCoordinator):
    """An election cancels no load, and a resignation only one."""

    def is_cancelled_by(self, load: Load[TransactionShard], why: Unloading) -> bool:
        is_found = why is Unloading.RESIGNATION and load is self.loads_of(load.shard.index)[0]
        return (is_found or why is Unloading.REMOVAL) and super().is_cancelled_by(load, why)


_TORN = ("TxnAtomicity", "NoAbortedRead", "MarkerEndsItsOwnTxn")
_VERSION_1 = ((TRANSACTION_VERSION, "1"),)
_SLOWLY = "move a coordinator again only after its load has ended"

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "GROUP-ELECTED-TWICE",
        "kraft",
        "A group coordinator that is elected twice during one load serves an empty state. The end of the first load "
        "activates the second, so consumers get no offsets or old ones, even with requireStable.",
        "CoordinatorRuntime.CoordinatorContext.load in 4.3.0; no JIRA found",
        ("CommittedOffsetReadable", "GroupStateMatchesLog", "StableOffsetFetch"),
        (GroupLoadOutlivesRole,),
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            read=("4.3.0",),
            note="If they ignore the end of an outdated load, the classes of 4.3.0 pass in a simulation. "
            "That patch was not tried on real servers.",
        ),
        condition=Condition.REPLICATED_OFFSETS,
        harm="a coordinator that is elected twice in one load has no offsets, so consumers repeat or skip records",
        workaround=_SLOWLY,
        stake=Stake.DELIVERY,
        trigger="A coordinator is elected again before its load has ended. It concerns the groups of that partition.",
        found_by=Origin.READING,
    ),
    KnownBug(
        "SHARE-ELECTED-TWICE",
        "kraft",
        "A share coordinator that is elected twice during one load serves an empty state. It has the runtime of "
        "GROUP-ELECTED-TWICE.",
        "ShareCoordinatorService.onElection and CoordinatorRuntime in 4.3.0; no JIRA found",
        (),
        (ShareLoadOutlivesRole,),
        releases=Affected(first="4.1", read=("4.3.0",)),
        condition=Condition.SHARE_GROUPS,
        harm="a share coordinator that is elected twice during a load returns an old state, or none",
        workaround=_SLOWLY,
        stake=Stake.DELIVERY,
    ),
    KnownBug(
        "TXN-PARTIAL-LOAD",
        "any",
        "A transaction coordinator acts on a load that was cut short. It sends markers for decisions that were "
        "completed long ago, and in protocol version 1 they end the producer's current transaction.",
        "TransactionStateManager.loadTransactionMetadata in 4.3.0; no JIRA found",
        (*_TORN, "TxnStateMatchesLog"),
        (InstallsPartialLoad,),
        kafka_config=_VERSION_1,
        workload="transactions",
        releases=Affected(
            first="0.11", seen=("3.9.1", "4.4.0"), caveat="the latter only with a small load buffer", read=("4.3.0",)
        ),
        condition=Condition.OLD_TRANSACTIONS,
        harm="a coordinator that is deposed during a load tears open transactions",
        workaround=f"use transaction protocol 2, or {_SLOWLY}",
        stake=Stake.ATOMICITY,
        trigger="A coordinator that has not loaded its log sends a marker for a transaction that is not being ended. "
        "It concerns what that marker ends.",
        report="partial-load.md",
    ),
    KnownBug(
        "KAFKA-18137",
        "any",
        "A resignation does not cancel a transaction coordinator's load. Every load that loses its leadership then "
        "has the effect of TXN-PARTIAL-LOAD.",
        "TransactionStateManager.removeTransactionsForTxnTopicPartition in 3.9.2 and 4.0.0",
        _TORN,
        (CancelsNoLoad, InstallsPartialLoad),
        kafka_config=_VERSION_1,
        workload="transactions",
        releases=Affected(fixed=("4.0.0",), seen=("3.9.1",), read=("3.9.2",)),
        condition=Condition.REPLICATED_TRANSACTIONS,
        harm="a coordinator that is deposed at any time during a load tears open transactions",
        workaround=_SLOWLY,
        stake=Stake.ATOMICITY,
        trigger="A coordinator that has not loaded its log sends a marker for a transaction that is not being ended. "
        "It concerns what that marker ends.",
    ),
    KnownBug(
        "TXN-SECOND-LOAD",
        "kraft",
        "A follower keeps an empty transaction cache. A new leader epoch during a load queues a second load, and a "
        "resignation cancels only one of them.",
        "TransactionStateManager.removeLoadingPartitionWithEpoch in 4.3.0; no JIRA found",
        ("NoSpuriousFatalError",),
        (CancelsOneLoad, InstallsPartialLoad, AnswersFromMemory),
        also=("TxnResponseIsTrue",),
        workload="transactions",
        releases=Affected(
            first="4.0",
            seen=("4.4.0",),
            caveat="the client's error was only simulated",
            read=("4.0.0", "4.3.0"),
        ),
        condition=Condition.REPLICATED_TRANSACTIONS,
        harm="a former coordinator has an empty cache, and gives a producer a fatal error",
        workaround="restart the producer",
        report="partial-load.md",
    ),
    KnownBug(
        "TXN-LOAD-WITHOUT-LOG",
        "kraft",
        "A transaction coordinator that is elected in a failed log directory knows no producer. It finds no log, and "
        "counts the partition as loaded.",
        "TransactionStateManager.loadTransactionMetadata; by its source, the unreleased fix of KAFKA-21181 prevents it",
        (),
        (),
        also=("TxnResponseIsTrue", "NoSpuriousFatalError"),
        releases=Affected(first="3.7", seen=("4.4.0",), caveat="only in virtual time; no command repeats it"),
        condition=Condition.REPLICATED_TRANSACTIONS,
        harm="a producer gets a fatal error after a log directory of its next coordinator has failed",
        workaround="restart the producer",
        trigger="A broker is elected for a partition of __transaction_state after its log directory has failed. It "
        "concerns that broker's INVALID_PRODUCER_ID_MAPPING for an id of that partition, until it restarts.",
        found_by=Origin.CAMPAIGN,
    ),
)
