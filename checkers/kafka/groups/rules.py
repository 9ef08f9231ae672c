"""The rules of this package. The first four names are those of the TLA+ specification of KIP-848."""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import INTACT_RECORDS, KRAFT, MECHANISM, MESSAGES_AND_FILES, Assumption, Layer, Rule

_SOURCE = "KIP-848"
#: The errors that tell a consumer that it is no member any more.
FENCED = ("FENCED_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID")


def _of_coordinators(name: str, statement: str) -> Rule:
    """Return a mechanism that a coordinator of the consumer protocol keeps on its own, whatever else fails."""
    return Rule(name, statement, _SOURCE, modes=(KRAFT,), assumes=(), kind=MECHANISM, layer=Layer.COORDINATORS)


LEGAL_TARGET = _of_coordinators(
    "LegalTargetAssignment", "A group's target gives each subscribed partition to exactly one subscriber."
)
PARTITION_EPOCH = _of_coordinators(
    "ValidPartitionEpoch", "One member at most holds a partition, and the coordinator's index names it."
)
STABLE_STATE = _of_coordinators(
    "ValidStableGroupState", "A reconciled member has the group epoch and exactly its target."
)
DOUBLE_OWNER = Rule(
    "NoDoubleClientAssignment",
    "No two consumers that are both still members own a partition.",
    _SOURCE,
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    evidence=MESSAGES_AND_FILES,
)
LOST = Rule(
    "LostIsNotRevoked",
    "A consumer that knows of its removal reports its partitions as lost, and not as revoked.",
    "KIP-429",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    evidence=MESSAGES_AND_FILES,
)
AFTER_UNSUBSCRIBE = Rule(
    "NoCallbackAfterUnsubscribe",
    "Once a consumer has unsubscribed, no rebalance callback has a partition.",
    "manual",
    layer=Layer.CLIENTS,
)
STAYS = Rule(
    "PollingMemberStays",
    "A consumer that is polled within max.poll.interval.ms does not leave its group by itself.",
    "KIP-62",
    assumes=(Assumption.TIME,),
    layer=Layer.CLIENTS,
)
ONE_OWNER = _of_coordinators("OneOwnerPerEpoch", "A partition's successive owners hold it in rising epochs.")
MONOTONE = _of_coordinators(
    "EpochsMonotone", "Member, assignment and group epochs never fall, and none exceeds the next."
)
REPLAY = _of_coordinators(
    "ReplayEqualsMemory", "A coordinator's consumer groups equal a replay of its log, which never fails."
)
SPURIOUS = Rule(
    "NoSpuriousMemberFencing",
    "A member that follows the protocol is not refused or removed.",
    _SOURCE,
    layer=Layer.COORDINATORS,
)
FOLLOWS = Rule(
    "GroupFollowsRequests",
    "A group's members, subscriptions, assignments and timeouts are those that its members' requests ask for.",
    "KIP-345, KIP-848",
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)
TRUE_RESPONSE = Rule(
    "GroupResponseIsTrue",
    "A coordinator accepts only requests of current members, and answers with the group's generation and assignment.",
    "KIP-345, KIP-848",
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.EPOCH_FENCING,),
)
LEAVES = Rule(
    "LeaveTakesEffect",
    "A closing consumer leaves, and an acknowledged leave removes it.",
    "manual",
    layer=Layer.COORDINATORS,
)
CONVERGES = Rule(
    "GroupEventuallyConverges",
    "Within the deadline of a rebalance, all consumers join, and one of them owns each subscribed partition.",
    _SOURCE,
    assumes=(*INTACT_RECORDS, Assumption.TIME),
    layer=Layer.COORDINATORS,
    evidence=MESSAGES_AND_FILES,
)
AFTER_REVOCATION = Rule(
    "NoRecordAfterRevocation",
    "A poll returns records only of partitions that the consumer owns, and whose topics it subscribes to.",
    "KIP-429",
    assumes=(),
    layer=Layer.COORDINATORS,
)
NOT_AHEAD = Rule(
    "AutoCommitNotAhead",
    "No committed offset passes a record that no poll has returned.",
    "KAFKA-2942",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)
HAND_OVER = Rule(
    "CleanHandOver",
    "If the commit for a revocation succeeds, the next owner repeats and skips nothing.",
    "KAFKA-14196",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)
