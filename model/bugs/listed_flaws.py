"""Flaws of Kafka that no switch of the model turns on or off, and that no trigger recognises.

They are listed, so that a user can look up what a run has shown. A result does not name them, and `--accept known` does
not accept their violations.
"""

from fencepost.model.bugs.affected import Affected, Condition, Product
from fencepost.model.bugs.registry import KnownBug, Stake

_WITHOUT_COMMAND = "only in virtual time; no command repeats it"

BUGS: tuple[KnownBug, ...] = (
    KnownBug(
        "KAFKA-17375",
        "any",
        "After segment.bytes is lowered, a follower refuses older batches that are larger.",
        "PR apache/kafka#23162; UnifiedLog.append",
        (),
        (),
        releases=Affected(
            first="3.9",
            read=("3.9.0", "3.9.2", "4.0.0", "4.4.0"),
            merged=("trunk",),
            is_reported=True,
            note="Releases before 3.9 were not examined.",
        ),
        condition=Condition.REPLICAS,
        feature="a segment.bytes that was lowered",
        harm="after segment.bytes is lowered, a follower refuses older batches",
        workaround="keep segment.bytes above the largest batch of the log",
    ),
    KnownBug(
        "KAFKA-20960",
        "migration",
        "A controller finalises the migration although brokers are still on ZooKeeper. It does so when it becomes "
        "active without zookeeper.metadata.migration.enable.",
        "PR apache/kafka#23338; ActivationRecordsGenerator.recordsForNonEmptyLog",
        (),
        (),
        releases=Affected(
            first="3.9",
            read=("3.9.2",),
            merged=("3.9",),
            is_reported=True,
            is_always_on=True,
            note="The fault finalise-early does that. The checkers take it for the operator's mistake, so such a run "
            "can be VALID. Releases before 3.9 were not examined.",
        ),
        circumstances="an operator who finalises too early",
        harm="brokers on ZooKeeper get no metadata after an early finalisation, and no rollback is possible",
        workaround="restart every broker in KRaft mode before a controller loses its migration settings",
        stake=Stake.SERVICE,
    ),
    KnownBug(
        "KAFKA-20673",
        "kraft",
        "The Java admin client waits for a cached partition leader that has left the cluster. It does not look the "
        "leader up again, so listOffsets and deleteRecords time out.",
        "PR apache/kafka#22493; AdminApiDriver",
        (),
        (),
        releases=Affected(
            first="4.0",
            fixed=("4.2.2", "4.3.1"),
            seen=("4.3.0",),
            caveat=_WITHOUT_COMMAND,
            read=("4.0.0", "4.1.0"),
            merged=("4.0", "4.1"),
            product=Product.CLIENT,
            note="The same steps get an answer at once on 4.4.0.",
        ),
        harm="an admin client's calls time out after a leader has died",
        workaround="create a new admin client",
    ),
    KnownBug(
        "KAFKA-21775",
        "kraft",
        "A transactional Java producer looks up an unreachable coordinator without a backoff.",
        "PR apache/kafka#24608; Sender.maybeFindCoordinatorAndRetry",
        (),
        (),
        releases=Affected(
            first="4.2",
            seen=("4.4.0",),
            caveat=_WITHOUT_COMMAND,
            merged=("4.2", "4.3", "4.4", "trunk"),
            is_reported=True,
            product=Product.CLIENT,
            note="It breaks no rule. Releases before 4.2 were not examined.",
        ),
        condition=Condition.TRANSACTIONS,
        harm="a producer sends hundreds of FindCoordinator requests a second",
    ),
)
