"""The layer of the system that each rule is about. A failure in one layer usually breaks rules of those above it."""

from enum import IntEnum, auto

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import Assumption
from fencepost.checkers.suite.registry import CHECKERS, ZOOKEEPER_SIDE


class Layer(IntEnum):
    """A layer of the system under test. Each relies on those before it."""

    #: What an operator has done to the cluster.
    PROCEDURE = auto()
    #: Raft, Zab, and what a node has promised to keep.
    CONSENSUS = auto()
    METADATA = auto()
    REPLICATION = auto()
    #: Groups, their offsets, and transactions.
    COORDINATORS = auto()
    #: What only clients see.
    CLIENTS = auto()
    #: The user's application or client library.
    PROGRAM = auto()


#: By the package or module of a checker, within `checkers.kafka`. All others are about `Layer.CLIENTS`.
_SOURCES = {
    Layer.PROCEDURE: ("procedures",),
    Layer.CONSENSUS: ("quorum", "promises.durability", "zookeeper.log", "zookeeper.sessions", "zookeeper.stats"),
    Layer.METADATA: (
        "metadata",
        "registers",
        "migration",
        "zookeeper",
        "stability",
        "derived.metadata",
        "derived.zk_caches",
        "derived.broker_caches",
        "derived.rows",
    ),
    Layer.REPLICATION: ("replication", "derived", "tiered_storage"),
    Layer.COORDINATORS: ("groups", "share_groups", "offsets", "transactions", "promises"),
    Layer.PROGRAM: ("application", "client_library"),
}
#: The rules of checkers that span several layers, as those of recovery do.
RULE_NAMES = {
    Layer.METADATA: (
        *("ControllerBoundedTime", "UnfencedBoundedTime", "LeaderBoundedTime", "AcceptedOperationEnds"),
        *("EventuallyLeaderElected", "ControllerAvailability", "EventuallyMetadataConverges", "EventuallyUnfenced"),
        *("LiveBrokerEventuallyRegistered", "ServerEventuallyReturns", "NoUnexplainedExit", "MetadataGoesForward"),
        "VoterAdditionEnds",
    ),
    Layer.REPLICATION: (
        *("IsrBoundedTime", "IsrEventuallyConverges", "ReassignmentEnds", "ReassignmentTakesEffect", "NoStrayReplica"),
        *("LaggingFollowerRemoved", "PreferredLeaderRestored", "AtMostOneLeaderPerLeaderEpoch"),
    ),
    Layer.COORDINATORS: (
        *("CoordinatorBoundedTime", "CommitBoundedTime", "CoordinatorResigns", "RebalanceCompletes"),
        *("GroupStateMatchesLog", "TxnStateMatchesLog", "ReplayEqualsMemory"),
    ),
}
#: These rules of time and recovery forbid an act. The others demand that something happens in time.
_FORBIDDING = (
    *("LeaderStability", "NoSpuriousFencing", "OffsetKeptForRetention", "NoSpuriousFatalError", "NoEarlyTimeout"),
    *("NoUnexplainedExit", "NoFalseRefusal", "NoNeedlessDisruption", "ShutdownIsControlled", "RolledBackForGood"),
)
_DEADLINES = {
    rule.name
    for checker in CHECKERS
    for rule in checker.rules
    if Assumption.TIME in rule.assumes or checker.other_claims.get(rule, checker.claim) is ClaimKind.RECOVERY
}.difference(_FORBIDDING)
_MODULES = {checker.name: checker.__module__.removeprefix("fencepost.checkers.kafka.") for checker in CHECKERS}


def layer_of(rule: str, checker: str) -> Layer:
    """Return the layer of a rule. checker: the name of the result that reported it."""
    module = _MODULES.get(checker.removesuffix(ZOOKEEPER_SIDE), "")
    layers = [layer for layer, names in RULE_NAMES.items() if rule in names]
    layers += [layer for layer, sources in _SOURCES.items() if module.startswith(sources)]
    return layers[0] if layers else Layer.CLIENTS


def is_deadline(rule: str) -> bool:
    """Return whether a rule demands that something happens in time. All others are safety rules."""
    return rule in _DEADLINES
