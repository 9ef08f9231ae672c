"""Ranks rules by how much it harms users if they break."""

from functools import cache

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import MECHANISM
from fencepost.checkers.suite.registry import CHECKERS, find_rule, kind_of

#: The claims whose rules are the worst to break, in that order. All others follow, and recovery comes last.
_WORST = (
    ClaimKind.ACKNOWLEDGED_RECORDS,
    ClaimKind.COMMITTED_OFFSETS,
    ClaimKind.SINGLE_CONTROLLER,
    ClaimKind.TRANSACTIONS,
    ClaimKind.REPLICATED_LOGS,
    ClaimKind.EPOCH_FENCING,
    ClaimKind.METADATA_CONSISTENCY,
)


@cache
def severity_rank(name: str, checker: str) -> tuple[bool, int]:
    """Return a key that sorts the worst rule first: guarantees before mechanisms, and lost data before an outage.

    checker: the name of the result that reported the rule.
    """
    rule = find_rule(name, checker)
    claims = (
        owner.other_claims.get(rule, owner.claim) for owner in CHECKERS if rule is not None and rule in owner.rules
    )
    claim = next(claims, None)
    order = (*_WORST, None, ClaimKind.RECOVERY)
    position = order.index(claim if claim in order else None)
    return kind_of(name, checker) is MECHANISM, position
