"""The layer of the system that each rule is about. A failure in one layer usually breaks rules of those above it."""

from collections.abc import Iterable, Mapping
from enum import IntEnum, auto
from itertools import takewhile
from typing import Any, TypeVar

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.rule import Assumption
from fencepost.checkers.suite.registry import CHECKERS, ZOOKEEPER_SIDE

V = TypeVar("V", bound=Mapping[str, Any])


class Layer(IntEnum):
    """Each layer relies on those before it."""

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
    Layer.CONSENSUS: ("quorum", "promises.durability", "zookeeper.log", "zookeeper.sessions", "zookeeper.stats"),
    Layer.METADATA: (
        "metadata",
        "migration",
        "zookeeper",
        "stability",
        "derived.metadata",
        "derived.zk_caches",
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


def share_subject(first: Mapping[str, Any], second: Mapping[str, Any]) -> bool:
    """Return whether two violations name the same partition, group or id; if one names none, the same node."""
    if _keys(first) and _keys(second):
        return not _keys(first).isdisjoint(_keys(second))
    return not _nodes(first).isdisjoint(_nodes(second))


def _keys(violation: Mapping[str, Any]) -> set[str | None]:
    details = Details.of(violation)
    return {violation.get("key"), *details.keys, *details.row} - {None}


def _nodes(violation: Mapping[str, Any]) -> set[int | None]:
    return {violation.get("node"), *Details.of(violation).nodes} - {None}


def lowest_first(violations: Iterable[V]) -> list[V]:
    """Order the violations of `results.json` as an explanation does: by layer, and within one as they are.

    A missed deadline only says that something is stuck. So it does not lead if a safety rule broke on its subject.
    """
    ordered = sorted(violations, key=lambda one: layer_of(one["rule"], str(one.get("checker"))))
    deadlines = list(takewhile(lambda violation: is_deadline(violation["rule"]), ordered))
    for place, violation in enumerate(ordered):
        if not is_deadline(violation["rule"]) and any(share_subject(deadline, violation) for deadline in deadlines):
            return [violation, *ordered[:place], *ordered[place + 1 :]]
    return ordered
