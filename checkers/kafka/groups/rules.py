"""The rules of this package. The first four names are those of the TLA+ specification of KIP-848."""

from fencepost.checkers.core.rule import INTACT_RECORDS, KRAFT, Assumption, Rule

_SOURCE = "KIP-848"

LEGAL_TARGET = Rule(
    "LegalTargetAssignment",
    "A group's target gives each subscribed partition to exactly one subscriber.",
    _SOURCE,
    (KRAFT,),
    (),
)
PARTITION_EPOCH = Rule(
    "ValidPartitionEpoch",
    "One member at most holds a partition, and the coordinator's index names it.",
    _SOURCE,
    (KRAFT,),
    (),
)
STABLE_STATE = Rule(
    "ValidStableGroupState", "A reconciled member has the group epoch and exactly its target.", _SOURCE, (KRAFT,), ()
)
DOUBLE_OWNER = Rule(
    "NoDoubleClientAssignment",
    "No two consumers that are both still members own a partition.",
    _SOURCE,
    assumes=INTACT_RECORDS,
)
ONE_OWNER = Rule("OneOwnerPerEpoch", "A partition's successive owners hold it in rising epochs.", _SOURCE, (KRAFT,), ())
MONOTONE = Rule(
    "EpochsMonotone",
    "Member, assignment and group epochs never fall, and none exceeds the next.",
    _SOURCE,
    (KRAFT,),
    (),
)
REPLAY = Rule(
    "ReplayEqualsMemory",
    "A coordinator's consumer groups equal a replay of its log, which never fails.",
    _SOURCE,
    (KRAFT,),
    (),
)
SPURIOUS = Rule(
    "NoSpuriousMemberFencing", "A member that follows the protocol is not refused or removed.", _SOURCE, (KRAFT,)
)
LEAVES = Rule("LeaveTakesEffect", "A closing consumer leaves, and an acknowledged leave removes it.", "manual")
CONVERGES = Rule(
    "GroupEventuallyConverges",
    "After the faults, one consumer owns each subscribed partition.",
    _SOURCE,
    assumes=(*INTACT_RECORDS, Assumption.TIME),
)
AFTER_REVOCATION = Rule(
    "NoRecordAfterRevocation",
    "A poll returns records only of partitions that the consumer owns.",
    "KIP-429",
    assumes=(),
)
NOT_AHEAD = Rule(
    "AutoCommitNotAhead",
    "No committed offset passes a record that no poll has returned.",
    "KAFKA-2942",
    assumes=INTACT_RECORDS,
)
HAND_OVER = Rule(
    "CleanHandOver",
    "If the commit for a revocation succeeds, the next owner repeats and skips nothing.",
    "KAFKA-14196",
    assumes=INTACT_RECORDS,
)
