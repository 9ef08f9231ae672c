"""Looks up what orders the violations of a run: a rule's layer, and whether it is a deadline."""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import Assumption, Layer
from fencepost.checkers.suite.registry import CHECKERS, find_rule
from fencepost.checkers.suite.user_checker import USER_CHECKER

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


def layer_of(rule: str, checker: str) -> Layer:
    """Return the layer of a rule. A user's rule, and one that this release lacks, has the default.

    checker: the name of the result that reported it.
    """
    found = None if checker == USER_CHECKER else find_rule(rule, checker)
    return Layer.USER_RULES if found is None else found.layer


def is_deadline(rule: str) -> bool:
    """Return whether a rule demands that something happens in time. All others are safety rules."""
    return rule in _DEADLINES
