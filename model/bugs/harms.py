"""The rules that one kind of harm can break, whichever flaw has caused it."""

#: A replica that may be elected lacks committed records, or has others.
WRONG_CANDIDATE = (
    *("StrongIsr", "WeakIsr", "LeaderCandidateCompleteness", "UncleanReplicaExcluded", "ReplicationQuorumSuperset"),
    *("LeaderCompleteness", "LogMatching", "AnsweredOnceCommitted"),
)
#: A partition has gone back to an earlier leader and ISR.
FORMER_STATE = ("MetadataGoesForward", *WRONG_CANDIDATE)
#: A partition has lost committed records. They can be a group's offsets, or a transaction's markers or states.
LOST_RECORDS = (
    *WRONG_CANDIDATE,
    *("NoAckedRecordLost", "NoCommittedRecordLostGlobally", "SyncedRecordsSurvive", "MonotonicHighWatermark"),
    *("PartitionLogLinearizable", "ConsistentRead", "int-poll-skip", "LatestOffsetCommitted", "RetainedRecordsKept"),
    *("NoOffsetReused", "PollContinuesAtPosition", "AutoCommitNotAhead", "CleanHandOver", "ShareRecordDelivered"),
    *("CommittedOffsetReadable", "CommittedOffsetLinearizable", "GroupStateMatchesLog", "EpochsMonotone"),
    *("TxnAtomicity", "NoCommittedRecordSkipped", "ExactlyOnceTransform", "NoHangingTransaction", "DecisionIsFinal"),
    *("ShareAcknowledgementKept", "ShareReadsCommitted"),
)
#: A leader that has lost records goes on in its epoch. It overwrites offsets, so its followers may never fetch again.
RESUMED_EPOCH = (
    *LOST_RECORDS,
    *("ProducerOrder", "IsrEventuallyConverges", "EventuallyReadable", "NoLastingFailure"),
)
#: A partition has no leader, so neither its clients nor the groups and transactions that it stores are served.
OFFLINE_PARTITION = (
    *("IsrEventuallyConverges", "IsrBoundedTime", "LeaderBoundedTime", "ReassignmentEnds", "EventuallyWriteAcked"),
    *("EventuallyReadable", "EventuallyConsumed", "GroupEventuallyJoined", "CommitEventuallyAccepted"),
    *("CommitEventuallyReadable", "TxnEventuallyEnds", "NoHangingTransaction", "NoLastingFailure"),
)
#: A broker does not return, and its partitions lack their replica.
MISSING_BROKER = (
    *OFFLINE_PARTITION,
    *("ServerEventuallyReturns", "EventuallyUnfenced", "UnfencedBoundedTime", "LiveBrokerEventuallyRegistered"),
    "EventuallyMetadataConverges",
)
#: The quorum commits nothing, so the cluster cannot recover from any fault.
NO_QUORUM = (
    *MISSING_BROKER,
    *("EventuallyLeaderElected", "ControllerBoundedTime", "ControllerAvailability", "EventuallyAdministered"),
    *("AcceptedOperationEnds", "VoterAdditionEnds", "ServesAfterHeal", "StaleLeaderBoundedTime"),
)
#: The quorum has lost committed records, or has two logs.
LOST_METADATA = (
    *("MajorityReachedHighWatermark", "ConsistentCommittedData", "CommittedMetadataKept", "CommittedMetadataRead"),
    *("NoTruncationBelowHighWatermark", "LeaderCompleteness", "LogMatching", "MonotonicHighWatermark", "PromiseKept"),
    *("NoSplitBrain", "ElectionSafety", "SingleLeader", "SingleControllerPerEpoch", "ControllerStateIsPrefix"),
    *("StateMachineDeterminism", "MetadataLogMatching", "MetadataMatchesRecords", "SnapshotEquivalence"),
    *("AcknowledgedMetadataWrite", "MetadataWritesLinearizable", "MetadataGoesForward", "MonotonicMetadataRead"),
    *("EventuallyMetadataConverges", "DecidedBeforeUsed", "NamedStateExists", "NoIllegalState"),
    *("MetadataChangeRequested", "NoFencedBrokerInIsr", "TopicIdConsistency"),
)
#: A transaction has ended differently in its partitions, or not at all in one.
TORN_TRANSACTION = (
    *("TxnAtomicity", "NoAbortedRead", "NoPrecommittedRead", "NoCommittedRecordSkipped", "ExactlyOnceTransform"),
    *("NoHangingTransaction", "MarkerEndsItsOwnTxn", "DecisionIsFinal", "LsoIsRight", "EventuallyReadable"),
    *("CommitEventuallyReadable", "StableOffsetFetch", "CommittedOffsetReadable", "CommittedOffsetLinearizable"),
)
#: A coordinator serves an older state of its groups than its log has.
FORGOTTEN_GROUPS = (
    *("GroupStateMatchesLog", "ReplayEqualsMemory", "EpochsMonotone", "GroupResponseIsTrue", "GroupFollowsRequests"),
    *("CommittedOffsetReadable", "CommittedOffsetLinearizable", "CommitGenerationLinearizable", "StableOffsetFetch"),
    *("NoSpuriousMemberFencing", "OneOwnerPerEpoch", "AtMostOnceOwner", "NoDoubleClientAssignment", "CleanHandOver"),
    *("PollContinuesAtPosition", "ExactlyOnceTransform", "DeletedOffsetStaysDeleted", "DecidedBeforeUsed"),
)
#: A group's members do not get the partitions that they should have.
WRONG_ASSIGNMENT = (
    *("LegalTargetAssignment", "ValidStableGroupState", "GroupEventuallyConverges", "GroupEventuallyJoined"),
    *("GroupResponseIsTrue", "EventuallyConsumed", "RebalanceCompletes"),
)
