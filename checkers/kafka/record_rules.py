"""The rules about the records of clients. `guarantees` checks most of them, and other packages report some too."""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule

ACKED = Rule(
    "NoAckedRecordLost",
    "At the end of the run, every acknowledged record is still in its partition.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
DUPLICATE = Rule(
    "duplicate",
    "A record that the application sent once is in the log at most once.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
ORDER = Rule(
    "ProducerOrder",
    "The records of an idempotent producer are in a partition in the order in which it sent them.",
    "KIP-98",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
REFUSED = Rule(
    "RefusedRecordAbsent",
    "No consumer reads a record whose write definitely failed.",
    "Adya's G1a",
    layer=Layer.CLIENTS,
)
LINEARIZABLE = Rule(
    "PartitionLogLinearizable",
    "The acknowledged writes and the reads of a partition fit one append-only log, in real-time order.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
POLL_SKIP = Rule(
    "int-poll-skip",
    "One poll skips no record between those that it returns.",
    "Jepsen's Kafka workload",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
POLL_ORDER = Rule(
    "int-nonmonotonic-poll",
    "One poll returns the records of a partition in the order of their offsets.",
    "Jepsen's Kafka workload",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
FETCHED = Rule(
    "OnlyCommittedOffsetsFetched",
    "A fetch of offsets returns only commits below a high watermark.",
    "KIP-447",
    assumes=(),
    layer=Layer.REPLICATION,
    refutes=(ClaimKind.COMMITTED_OFFSETS,),
)
LISTED = Rule(
    "LatestOffsetCommitted",
    "ListOffsets covers all committed records, and no others.",
    "KIP-207",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
