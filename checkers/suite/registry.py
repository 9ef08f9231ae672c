"""The registry: all checkers and their rules. The suite, the report and the reference are made from it."""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import GUARANTEE, Rule, RuleKind
from fencepost.checkers.kafka.application.checker import Application
from fencepost.checkers.kafka.black_box.exits import Exits
from fencepost.checkers.kafka.black_box.faults import ServerFaults
from fencepost.checkers.kafka.black_box.leaders import ReportedEpochs, ReportedLeaders, StaleRequests
from fencepost.checkers.kafka.black_box.owners import DescribedOwners
from fencepost.checkers.kafka.black_box.refusals import Refusals
from fencepost.checkers.kafka.black_box.remote_records import RemoteRecords
from fencepost.checkers.kafka.black_box.returns import Returns
from fencepost.checkers.kafka.black_box.services import Services
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.client_library.checker import ClientLibrary
from fencepost.checkers.kafka.clients.busy_loops import BusyLoops
from fencepost.checkers.kafka.clients.consistent_read import ConsistentRead
from fencepost.checkers.kafka.clients.consulted_acls import ConsultedAcls
from fencepost.checkers.kafka.clients.latest_offsets import LatestOffsets
from fencepost.checkers.kafka.clients.metadata import ClientMetadata
from fencepost.checkers.kafka.clients.validation import InvalidRequestRefused
from fencepost.checkers.kafka.derived.broker_caches import BrokerCaches
from fencepost.checkers.kafka.derived.compaction import Compactions
from fencepost.checkers.kafka.derived.logs import DerivedFromLogs
from fencepost.checkers.kafka.derived.metadata import Images
from fencepost.checkers.kafka.derived.rows import Indexes
from fencepost.checkers.kafka.derived.stable_offsets import StableOffsets
from fencepost.checkers.kafka.derived.zk_caches import ZkCaches
from fencepost.checkers.kafka.groups.classic_requests import ClassicRequests
from fencepost.checkers.kafka.groups.consumer_requests import ConsumerRequests
from fencepost.checkers.kafka.groups.coordinators import ConsumerGroupStates
from fencepost.checkers.kafka.groups.delivery import Delivery
from fencepost.checkers.kafka.groups.java_members import JavaMembers
from fencepost.checkers.kafka.groups.leaves import Leaves
from fencepost.checkers.kafka.groups.logged_groups import LoggedGroups
from fencepost.checkers.kafka.groups.logged_sessions import LoggedSessions
from fencepost.checkers.kafka.groups.ownership import Ownership
from fencepost.checkers.kafka.groups.sessions import Sessions
from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.checkers.kafka.metadata.added_partitions import AddedPartitions
from fencepost.checkers.kafka.metadata.authorisation import AclEnforced
from fencepost.checkers.kafka.metadata.broker_admission import BrokerAdmission
from fencepost.checkers.kafka.metadata.broker_epochs import BrokerEpochs
from fencepost.checkers.kafka.metadata.broker_process import BrokerProcess
from fencepost.checkers.kafka.metadata.client_epochs import ClientEpochs
from fencepost.checkers.kafka.metadata.consistency import MetadataConsistency
from fencepost.checkers.kafka.metadata.controller_fencing import ControllerFencing
from fencepost.checkers.kafka.metadata.epoch_fencing import EpochFencing
from fencepost.checkers.kafka.metadata.epoch_order import EpochOrder
from fencepost.checkers.kafka.metadata.resignation import Resignations
from fencepost.checkers.kafka.metadata.served_metadata import ServedMetadata
from fencepost.checkers.kafka.metadata.single_controller import ControllerState, SingleController
from fencepost.checkers.kafka.metadata.split_brain import SplitBrain
from fencepost.checkers.kafka.metadata.stale_authority import StaleAuthority
from fencepost.checkers.kafka.metadata.superseded_roles import SupersededRoles
from fencepost.checkers.kafka.metadata.topic_records import TopicRecords
from fencepost.checkers.kafka.migration.dual_writes import DualWrites
from fencepost.checkers.kafka.migration.first_updates import FirstUpdates
from fencepost.checkers.kafka.migration.handover import Handover
from fencepost.checkers.kafka.migration.progress import DuringMigration, MigrationProgress
from fencepost.checkers.kafka.migration.strays import StrayReplicas
from fencepost.checkers.kafka.offsets.commit_requests import CommitRequests
from fencepost.checkers.kafka.offsets.committed_offsets import CommittedOffsets
from fencepost.checkers.kafka.offsets.deletions import OffsetDeletions
from fencepost.checkers.kafka.offsets.generations import Generations
from fencepost.checkers.kafka.offsets.owners import OffsetOwners
from fencepost.checkers.kafka.offsets.served_offsets import ServedOffsets
from fencepost.checkers.kafka.procedures.data import ProcedureData
from fencepost.checkers.kafka.procedures.outcome import ProcedureOutcome
from fencepost.checkers.kafka.procedures.writes import ProcedureWrites
from fencepost.checkers.kafka.promises.decisions import Decisions
from fencepost.checkers.kafka.promises.durability import Promises
from fencepost.checkers.kafka.quorum.check_quorum import StaleLeader
from fencepost.checkers.kafka.quorum.elections import RaftElections
from fencepost.checkers.kafka.quorum.log import RaftLogRules
from fencepost.checkers.kafka.quorum.pre_vote import LeaderStability
from fencepost.checkers.kafka.quorum.snapshots import RaftSnapshots
from fencepost.checkers.kafka.recovery.accepted_operations import AcceptedOperations
from fencepost.checkers.kafka.recovery.committed_state import CommittedRecovery
from fencepost.checkers.kafka.recovery.during_faults import DuringFaults
from fencepost.checkers.kafka.recovery.liveness import Liveness
from fencepost.checkers.kafka.recovery.liveness_zookeeper import ZkLiveness
from fencepost.checkers.kafka.recovery.periodic_work import LaggingFollowers, PreferredLeaders
from fencepost.checkers.kafka.recovery.settings_arrival import SettingsArrival
from fencepost.checkers.kafka.recovery.unfinished_work import UnfinishedWork
from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.checkers.kafka.refusals.unnamed_causes import UnnamedCauses
from fencepost.checkers.kafka.registers.reads import MetadataReads, ZooKeeperReads
from fencepost.checkers.kafka.registers.records import RequestedRecords
from fencepost.checkers.kafka.registers.writes import MetadataEntries
from fencepost.checkers.kafka.replication.commitment import Commitment
from fencepost.checkers.kafka.replication.committed_records import CommittedRecords
from fencepost.checkers.kafka.replication.elections import Elections
from fencepost.checkers.kafka.replication.isr_membership import IsrMembership
from fencepost.checkers.kafka.replication.logs import Replication
from fencepost.checkers.kafka.replication.min_isr import MinIsr
from fencepost.checkers.kafka.replication.named_state import NamedState
from fencepost.checkers.kafka.replication.overdue_retention import OverdueRetention
from fencepost.checkers.kafka.replication.producer_expiry import ProducerExpiry
from fencepost.checkers.kafka.replication.reassignments import Reassignments
from fencepost.checkers.kafka.replication.retention import Retention
from fencepost.checkers.kafka.replication.synced_records import SyncedRecords
from fencepost.checkers.kafka.run.gaps import CatastrophicFaults, ImpossibleRecovery, RunGaps
from fencepost.checkers.kafka.run.paired_operations import PairedOperations
from fencepost.checkers.kafka.run.requested_faults import RequestedFaults
from fencepost.checkers.kafka.run.served_clients import ServedClients
from fencepost.checkers.kafka.share_groups.clients import ShareClients
from fencepost.checkers.kafka.share_groups.coordinators import ShareCoordinators
from fencepost.checkers.kafka.share_groups.locks import ShareLocks
from fencepost.checkers.kafka.share_groups.records import ShareRecords
from fencepost.checkers.kafka.specification.access import Access
from fencepost.checkers.kafka.specification.compacted_topics import CompactedTopics
from fencepost.checkers.kafka.specification.convergence import Convergence
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.checkers.kafka.specification.generations import KeptGenerations
from fencepost.checkers.kafka.specification.java_calls import JavaCalls
from fencepost.checkers.kafka.specification.listings import ListedGroups, ListedTransactions
from fencepost.checkers.kafka.specification.logs import KeptLogs
from fencepost.checkers.kafka.specification.members import KeptMembers
from fencepost.checkers.kafka.specification.metadata import KeptMetadata
from fencepost.checkers.kafka.specification.offsets import KeptOffsets
from fencepost.checkers.kafka.specification.retries import Retries
from fencepost.checkers.kafka.specification.share_members import ShareService
from fencepost.checkers.kafka.stability.disruptions import Disruptions
from fencepost.checkers.kafka.stability.timeouts import Timeouts
from fencepost.checkers.kafka.tiered_storage.local_retention import LocalRetention
from fencepost.checkers.kafka.tiered_storage.progress import TieringProgress
from fencepost.checkers.kafka.tiered_storage.segments import RemoteSegments
from fencepost.checkers.kafka.transactions.exactly_once import ExactlyOnce
from fencepost.checkers.kafka.transactions.fencing import ReplacedProducers
from fencepost.checkers.kafka.transactions.markers import Markers
from fencepost.checkers.kafka.transactions.offsets import TransactionalOffsets
from fencepost.checkers.kafka.transactions.progress import TransactionProgress
from fencepost.checkers.kafka.transactions.reads import TransactionReads
from fencepost.checkers.kafka.transactions.requests import TransactionRequests
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.checkers.kafka.zookeeper.client_locks import ClientLocks
from fencepost.checkers.kafka.zookeeper.client_losses import ClientLosses
from fencepost.checkers.kafka.zookeeper.client_reads import ClientReads
from fencepost.checkers.kafka.zookeeper.client_service import ClientService
from fencepost.checkers.kafka.zookeeper.client_writes import ClientWrites
from fencepost.checkers.kafka.zookeeper.failover import Failover
from fencepost.checkers.kafka.zookeeper.log import ZooKeeperLog
from fencepost.checkers.kafka.zookeeper.registration import EligibleMembers, ZkRegistration
from fencepost.checkers.kafka.zookeeper.sessions import ZooKeeperSessions
from fencepost.checkers.kafka.zookeeper.snapshots import ZooKeeperSnapshots
from fencepost.checkers.kafka.zookeeper.stats import ZooKeeperStats
from fencepost.checkers.kafka.zookeeper.write_fencing import ZkWriteFencing
from fencepost.checkers.suite.user_checker import USER_CHECKER

#: In the order of their results.
CHECKERS: tuple[type[BaseChecker], ...] = (
    RaftElections,
    RaftLogRules,
    RaftSnapshots,
    StaleLeader,
    LeaderStability,
    SingleController,
    SplitBrain,
    ControllerState,
    ZkWriteFencing,
    EpochFencing,
    ControllerFencing,
    EpochOrder,
    StaleAuthority,
    SupersededRoles,
    BrokerAdmission,
    MetadataConsistency,
    BrokerEpochs,
    TopicRecords,
    AddedPartitions,
    ServedMetadata,
    MetadataReads,
    ZooKeeperReads,
    AclEnforced,
    CommittedRecords,
    SyncedRecords,
    MinIsr,
    ConsistentRead,
    Replication,
    IsrMembership,
    CommittedOffsets,
    Generations,
    ClientGuarantees,
    Commitment,
    OffsetOwners,
    MetadataEntries,
    RequestedRecords,
    Resignations,
    OffsetDeletions,
    CommitRequests,
    ServedOffsets,
    LatestOffsets,
    ConsultedAcls,
    Reassignments,
    Elections,
    NamedState,
    BrokerProcess,
    TransactionReads,
    ExactlyOnce,
    ReplacedProducers,
    TransactionProgress,
    Markers,
    TransactionalOffsets,
    TransactionTimeouts,
    TransactionRequests,
    ConsumerGroupStates,
    ClassicRequests,
    ConsumerRequests,
    LoggedGroups,
    LoggedSessions,
    Sessions,
    Ownership,
    Leaves,
    Delivery,
    Convergence,
    ShareLocks,
    ShareRecords,
    ShareCoordinators,
    ShareClients,
    ShareService,
    Refusals,
    RemoteRecords,
    ReportedLeaders,
    ReportedEpochs,
    Services,
    Exits,
    ServerFaults,
    Returns,
    StaleRequests,
    DescribedOwners,
    ClientMetadata,
    InvalidRequestRefused,
    FalseRefusals,
    KeptOffsets,
    KeptGenerations,
    KeptLogs,
    CompactedTopics,
    JavaCalls,
    JavaMembers,
    BusyLoops,
    Retries,
    KeptMembers,
    ListedGroups,
    ListedTransactions,
    UnnamedCauses,
    KeptMetadata,
    Access,
    Failures,
    DuringFaults,
    DuringMigration,
    AcceptedOperations,
    OverdueRetention,
    Liveness,
    ZkLiveness,
    CommittedRecovery,
    UnfinishedWork,
    SettingsArrival,
    LaggingFollowers,
    PreferredLeaders,
    ZkRegistration,
    Failover,
    ZooKeeperSnapshots,
    EligibleMembers,
    ZooKeeperLog,
    ZooKeeperSessions,
    ZooKeeperStats,
    Handover,
    DualWrites,
    MigrationProgress,
    FirstUpdates,
    StrayReplicas,
    DerivedFromLogs,
    StableOffsets,
    Compactions,
    Retention,
    ProducerExpiry,
    RemoteSegments,
    TieringProgress,
    LocalRetention,
    Images,
    ZkCaches,
    BrokerCaches,
    Indexes,
    Promises,
    Decisions,
    Timeouts,
    ClientEpochs,
    Disruptions,
    ClientLosses,
    ClientWrites,
    ClientReads,
    ClientLocks,
    ClientService,
    ProcedureData,
    ProcedureOutcome,
    ProcedureWrites,
    Application,
    ClientLibrary,
    ServedClients,
    PairedOperations,
    RequestedFaults,
    CatastrophicFaults,
    ImpossibleRecovery,
    RunGaps,
)

RULES: tuple[Rule, ...] = tuple(dict.fromkeys(rule for checker in CHECKERS for rule in checker.rules))
#: The names of the rules that a run on real brokers checks.
REAL_KAFKA_RULES: frozenset[str] = frozenset(
    rule.name for checker in CHECKERS if HistorySource.REAL_KAFKA in checker.targets for rule in checker.rules
)
#: The same in virtual time, where the history has the servers' messages and files too.
WHOLE_KAFKA_RULES: frozenset[str] = frozenset(
    rule.name for checker in CHECKERS for rule in checker.rules_on_whole_kafka()
)
#: The rules that are checked only in part on whole Kafka, because it lacks the evidence for some clause.
PARTIAL_RULES = WHOLE_KAFKA_RULES & {
    rule.name
    for checker in CHECKERS
    if HistorySource.SIMULATION in checker.targets
    for rule in checker.rules
    if rule in checker.partial_rules or rule not in checker.rules_on_whole_kafka()
}

#: In a migration, the results of the ZooKeeper side have this suffix.
ZOOKEEPER_SIDE = "-in-zookeeper"


def find_rule(name: str, checker: str | None = None) -> Rule | None:
    """Return the rule of this name. None if there is none, or if there are two and `checker` does not decide.

    checker: the name of the result that reported it.
    """
    found = [rule for rule in RULES if rule.name == name]
    if len(found) > 1:
        reporter = (checker or "").removesuffix(ZOOKEEPER_SIDE)
        found = [
            rule for rule in found if any(checker.name == reporter and rule in checker.rules for checker in CHECKERS)
        ]
    return found[0] if len(found) == 1 else None


def claims_of(name: str) -> set[ClaimKind]:
    """Return the claims that a breach of a rule of this name refutes."""
    return {
        claim
        for checker in CHECKERS
        for rule in checker.rules
        if rule.name == name
        for claim in (checker.other_claims.get(rule, checker.claim), *rule.refutes)
    }


def kind_of(name: str, checker: str | None = None) -> RuleKind:
    """Return whether the rule of this name is a guarantee or a mechanism. A user's rule is a guarantee.

    checker: the name of the result that reported it.
    """
    rule = None if checker == USER_CHECKER else find_rule(name, checker)
    return GUARANTEE if rule is None else rule.kind
